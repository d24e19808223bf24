//! The choice of a proxy: by Java's system properties, or else by the environment variables that curl reads.

use std::{fmt, io};

use hyper::Uri;
use hyper::header::HeaderValue;
use hyper_util::client::proxy::matcher::Matcher;
use klamm_common::security::token_source::form_encoded;

use super::url;

/// Java never uses a proxy for these, unless `http.nonProxyHosts` is empty. Source: `sun.net.spi.DefaultProxySelector`.
const LOCAL_HOSTS: &str = "localhost|127.*|[::1]|0.0.0.0|[::0]";

/// Which proxy, if any, is used for a URL.
pub struct Proxies {
    /// For HTTP and for HTTPS.
    schemes: [Option<Choice>; 2],
}

struct Choice {
    /// The variable or property that names the proxy.
    setting: String,
    matcher: Matcher,
    is_valid: bool,
    /// Java's patterns of hosts that are reached directly.
    exceptions: String,
}

/// How a server is reached.
pub(super) enum Route {
    Direct,
    Http { proxy: Uri, authorization: Option<HeaderValue> },
    Socks { proxy: Uri, user: Option<(String, String)> },
}

/// Without the proxies' URLs, which may contain passwords.
impl fmt::Debug for Proxies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.schemes.iter().flatten().map(|choice| &choice.setting)).finish()
    }
}

impl Proxies {
    /// The proxies of this process.
    #[must_use]
    pub fn from_environment() -> Self {
        Self::read(&|name| std::env::var(name).ok(), &|name| crate::java::property(name).map(str::to_owned))
    }

    /// The proxies that these environment variables and Java system properties name.
    pub fn read(
        variable: &dyn Fn(&str) -> Option<String>,
        property: &dyn Fn(&str) -> Option<String>,
    ) -> Self {
        let present =
            |value: Option<String>| value.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
        let of_java = |prefix: &str, scheme: &str, default_port: &str| {
            let setting = format!("{prefix}Host");
            let host = present(property(&setting))?;
            let host = if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host };
            let port = present(property(&format!("{prefix}Port"))).unwrap_or_else(|| default_port.into());
            let encoded = |name: &str| {
                Some(form_encoded(&property(&format!("{prefix}{name}"))?, "").replace('+', "%20"))
            };
            let user =
                encoded("User").map(|user| format!("{user}:{}@", encoded("Password").unwrap_or_default()));
            let host = user.unwrap_or_default() + &host;
            let exceptions = match property("http.nonProxyHosts") {
                Some(hosts) if hosts.is_empty() => hosts,
                hosts => format!("{}|{LOCAL_HOSTS}", hosts.unwrap_or_default()),
            };
            Some(Choice::new(setting, format!("{scheme}://{host}:{port}"), String::new(), exceptions))
        };
        let either_case = |name: &str| {
            let names = [name.to_owned(), name.to_uppercase()];
            names.into_iter().find_map(|name| Some((present(variable(&name))?, name)))
        };
        let of_variable = |name: &str| {
            let (proxy, setting) = either_case(name)?;
            let direct = either_case("no_proxy").unwrap_or_default().0;
            let everything = if direct.split(',').any(|host| host.trim() == "*") { "*" } else { "" };
            Some(Choice::new(setting, proxy, direct, everything.into()))
        };
        let choose = |(scheme, port): (&str, &str)| {
            of_java(&format!("{scheme}.proxy"), "http", port)
                .or_else(|| of_java("proxy", "http", port))
                .or_else(|| of_java("socksProxy", "socks5h", "1080"))
                .or_else(|| of_variable(&format!("{scheme}_proxy")))
                .or_else(|| of_variable("all_proxy"))
        };
        Self { schemes: [("http", "80"), ("https", "443")].map(choose) }
    }

    /// Fails for a proxy that cannot be used: connecting directly instead would bypass it.
    pub(super) fn route(&self, uri: &Uri) -> io::Result<Route> {
        let Some(choice) = &self.schemes[usize::from(url::is_https(uri))] else { return Ok(Route::Direct) };
        let host = uri.host().unwrap_or_default().to_ascii_lowercase();
        if choice.exceptions.to_ascii_lowercase().split('|').any(|pattern| matches(pattern.trim(), &host)) {
            return Ok(Route::Direct);
        }
        let Some(found) = choice.matcher.intercept(uri) else { return Ok(Route::Direct) };
        let proxy = found.uri().clone();
        match proxy.scheme_str().filter(|_| choice.is_valid) {
            Some("http") => Ok(Route::Http { proxy, authorization: found.basic_auth().cloned() }),
            Some("socks5" | "socks5h") => {
                let user = found.raw_auth().map(|(name, password)| (name.to_owned(), password.to_owned()));
                Ok(Route::Socks { proxy, user })
            }
            _ => {
                let reason = format!(
                    "{} must name an http:// or socks5:// proxy with a valid host and port",
                    choice.setting
                );
                Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
            }
        }
    }
}

impl Choice {
    fn new(setting: String, proxy: String, direct: String, exceptions: String) -> Self {
        let found =
            Matcher::builder().all(proxy.clone()).build().intercept(&Uri::from_static("http://host/"));
        let authority = found.as_ref().and_then(|found| found.uri().authority());
        let is_valid = authority.is_some_and(|authority| url::parse(&format!("http://{authority}")).is_ok());
        // The matcher ignores a proxy that it cannot parse. With a placeholder it still tells which hosts would have used it.
        let proxy = if is_valid { proxy } else { "http://proxy.invalid".into() };
        Self { setting, matcher: Matcher::builder().all(proxy).no(direct).build(), is_valid, exceptions }
    }
}

/// A pattern of `http.nonProxyHosts`, which may start and end with `*`.
fn matches(pattern: &str, host: &str) -> bool {
    let core = pattern.trim_matches('*');
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => host.contains(core),
        (true, false) => host.ends_with(core),
        (false, true) => host.starts_with(core),
        (false, false) => host == core,
    }
}
