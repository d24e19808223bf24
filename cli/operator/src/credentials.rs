//! Where the API server is, and how the operator authenticates: a kubeconfig, or the service account of its Pod.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::text;
use yaml_rust2::{Yaml, YamlLoader};

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The keys of a cluster and of a user that are honoured or have no bearing on security. Any other one is refused.
const CLUSTER_KEYS: [&str; 5] =
    ["server", "certificate-authority", "certificate-authority-data", "disable-compression", "extensions"];
const USER_KEYS: [&str; 7] = [
    "token",
    "tokenFile",
    "client-certificate",
    "client-certificate-data",
    "client-key",
    "client-key-data",
    "extensions",
];

pub(crate) enum Token {
    /// Empty if there is none.
    Text(String),
    /// Read again from time to time, because it is rotated.
    File(PathBuf),
}

pub(crate) struct Credentials {
    pub(crate) server: String,
    pub(crate) namespace: String,
    pub(crate) token: Token,
    /// `ssl.*` settings of the host.
    pub(crate) tls: Vec<(&'static str, String)>,
}

impl Credentials {
    /// `~/.kube/config` is used only if it is named, so that an operator never starts on a cluster by accident.
    pub(crate) fn find(file: Option<PathBuf>, context: Option<&str>) -> Result<Self, Failure> {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        if let Some(file) = file.or_else(|| variable("KUBECONFIG").map(PathBuf::from)) {
            return Self::from_kubeconfig(&file, &text::read(&file)?, context);
        }
        let address = variable("KUBERNETES_SERVICE_HOST").zip(variable("KUBERNETES_SERVICE_PORT"));
        let Some((host, port)) = address.filter(|_| context.is_none()) else {
            let why = "no kubeconfig is named, and this is not a Pod with a service account";
            return Err(Failure::new(Exit::Usage, "cannot find the Kubernetes API server", why)
                .next("pass --kubeconfig FILE"));
        };
        let (directory, host) =
            (Path::new(SERVICE_ACCOUNT), if host.contains(':') { format!("[{host}]") } else { host });
        Ok(Self {
            server: format!("https://{host}:{port}"),
            namespace: text::read(&directory.join("namespace"))?.trim().to_owned(),
            token: Token::File(directory.join("token")),
            tls: truststore(text::read(&directory.join("ca.crt"))?).into(),
        })
    }

    fn from_kubeconfig(file: &Path, content: &str, context: Option<&str>) -> Result<Self, Failure> {
        let documents = YamlLoader::load_from_str(content).map_err(|error| unusable(file, error))?;
        let root = documents.first().unwrap_or(&Yaml::Null);
        let entry = |kind: &str, name: Option<&str>| {
            let name = name
                .filter(|name| !name.is_empty())
                .ok_or_else(|| unusable(file, format!("it selects no {kind}")))?;
            let entries = root[format!("{kind}s").as_str()].as_vec().into_iter().flatten();
            let found = entries.into_iter().find(|entry| entry["name"].as_str() == Some(name));
            found.map(|entry| &entry[kind]).ok_or_else(|| unusable(file, format!("it has no {kind} {name}")))
        };
        let context = entry("context", context.or(root["current-context"].as_str()))?;
        let cluster = entry("cluster", context["cluster"].as_str())?;
        let user = context["user"].as_str().filter(|name| !name.is_empty());
        let user = if user.is_some() { entry("user", user)? } else { &Yaml::Null };
        check_keys(file, cluster, &CLUSTER_KEYS)?;
        check_keys(file, user, &USER_KEYS)?;
        let mut tls =
            Vec::from_iter(pem(file, cluster, "certificate-authority")?.into_iter().flat_map(truststore));
        match (pem(file, user, "client-certificate")?, pem(file, user, "client-key")?) {
            (Some(chain), Some(key)) => {
                tls.extend([
                    ("ssl.keystore.type", "PEM".into()),
                    ("ssl.keystore.certificate.chain", chain),
                    ("ssl.keystore.key", key),
                ]);
            }
            (None, None) => {}
            _ => return Err(unusable(file, "a client certificate and its key are needed together")),
        }
        let token = match user["tokenFile"].as_str() {
            Some(path) => Token::File(beside(file, path)),
            None => Token::Text(user["token"].as_str().unwrap_or_default().to_owned()),
        };
        let server = cluster["server"].as_str().unwrap_or_default().to_owned();
        let is_anonymous = tls.is_empty() && matches!(&token, Token::Text(text) if text.is_empty());
        if !(server.starts_with("https://") || server.starts_with("http://") && is_anonymous) {
            return Err(unusable(
                file,
                "the server must be an https:// URL, or an http:// URL without credentials",
            ));
        }
        let namespace =
            context["namespace"].as_str().filter(|name| !name.is_empty()).unwrap_or("default").to_owned();
        Ok(Self { server, namespace, token, tls })
    }
}

fn check_keys(file: &Path, entry: &Yaml, known: &[&str]) -> Result<(), Failure> {
    let set = entry
        .as_hash()
        .into_iter()
        .flatten()
        .filter(|(_, value)| !matches!(value, Yaml::Null | Yaml::Boolean(false)));
    match set.filter_map(|(key, _)| key.as_str()).find(|key| !known.contains(key)) {
        Some(key) => Err(unusable(file, format!("{key} is not supported"))
            .next("use a CA with a token or a client certificate")),
        None => Ok(()),
    }
}

/// The text in `KEY-data`, or in the file that `KEY` names.
fn pem(file: &Path, entry: &Yaml, key: &str) -> Result<Option<String>, Failure> {
    if let Some(data) = entry[format!("{key}-data").as_str()].as_str() {
        let decoded = STANDARD
            .decode(data.split_whitespace().collect::<String>())
            .ok()
            .and_then(|it| String::from_utf8(it).ok());
        return decoded
            .map(Some)
            .ok_or_else(|| unusable(file, format!("{key}-data is not PEM text in Base64")));
    }
    entry[key].as_str().map(|path| text::read(&beside(file, path))).transpose()
}

/// Relative paths start at the kubeconfig.
fn beside(file: &Path, path: &str) -> PathBuf {
    file.parent().unwrap_or(file).join(path)
}

fn truststore(certificates: String) -> [(&'static str, String); 2] {
    [("ssl.truststore.type", "PEM".into()), ("ssl.truststore.certificates", certificates)]
}

fn unusable(file: &Path, why: impl Display) -> Failure {
    Failure::new(Exit::Usage, format!("cannot use the kubeconfig {}", file.display()), why)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only parses: nothing is contacted.
    fn parse(cluster: &str, user: &str, context: Option<&str>) -> Result<Credentials, String> {
        let content = format!(
            "current-context: a\r\n\
             contexts: [{{name: a, context: {{cluster: c, user: u}}}}, {{name: b, context: {{cluster: c, namespace: kafka}}}}]\r\n\
             clusters: [{{name: c, cluster: {{{cluster}}}}}]\r\nusers: [{{name: u, user: {{{user}}}}}]\r\n"
        );
        Credentials::from_kubeconfig(Path::new("/directory/config"), &content, context)
            .map_err(|failure| failure.why)
    }

    const SERVER: &str = "server: 'https://127.0.0.1:1'";

    #[test]
    fn a_context_selects_the_user_and_the_namespace() {
        let first =
            parse(&format!("{SERVER}, certificate-authority-data: Q0E="), "tokenFile: token", None).unwrap();
        assert_eq!((&*first.namespace, &*first.tls[1].1), ("default", "CA"));
        assert!(matches!(first.token, Token::File(path) if path == Path::new("/directory/token")));
        let second = parse(SERVER, "token: secret", Some("b")).unwrap();
        assert_eq!(second.namespace, "kafka");
        assert!(matches!(second.token, Token::Text(text) if text.is_empty()));
    }

    #[test]
    fn a_security_setting_is_honoured_or_refused() {
        let insecure = format!("{SERVER}, insecure-skip-tls-verify: true");
        let cases = [
            (parse(&insecure, "", None), "insecure-skip-tls-verify is not supported"),
            (parse(SERVER, "exec: {command: login}", None), "exec is not supported"),
            (parse(SERVER, "token: t, as: admin", None), "as is not supported"),
            (parse(SERVER, "client-key-data: Q0E=", None), "needed together"),
            (parse(SERVER, "client-key-data: '!'", None), "not PEM text"),
            (parse("server: 'http://127.0.0.1:1'", "token: t", None), "https://"),
            (parse(SERVER, "", Some("z")), "no context z"),
        ];
        for (result, expected) in cases {
            let why = result.err().expect(expected);
            assert!(why.contains(expected), "{why}");
        }
    }
}
