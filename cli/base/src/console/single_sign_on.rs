//! The settings of the console's login with OpenID Connect.

use std::path::Path;
use std::sync::OnceLock;

use klamm_core::config::TlsSettings;
use klamm_wire::Secret;

use crate::exit::{Exit, Failure, Outcome};
use crate::properties::Properties;

const KEYS: [&str; 7] =
    ["issuer", "client.id", "client.secret", "scope", "audience", "resource", "user.claim"];

static SETTINGS: OnceLock<SingleSignOn> = OnceLock::new();

/// The file of `--oidc-config`.
#[derive(Debug)]
pub struct SingleSignOn {
    /// The provider, as its tokens name it.
    pub issuer: String,
    /// The console's id at the provider.
    pub client_id: String,
    /// `None` for a public client.
    pub client_secret: Option<Secret>,
    /// The scopes, separated by spaces.
    pub scope: String,
    /// Parameters with which the provider is asked for a token that the brokers accept.
    pub target: Vec<(&'static str, String)>,
    /// The claim by which the brokers name a user, for a console without a node.
    pub user_claim: String,
    /// For the provider's HTTPS.
    pub tls: TlsSettings,
}

/// Those of this process.
pub fn single_sign_on() -> Option<&'static SingleSignOn> {
    SETTINGS.get()
}

impl SingleSignOn {
    /// Whether secrets may be sent to a URL: it uses HTTPS, or stays on this machine.
    pub fn is_private(url: &str) -> bool {
        url.parse::<axum::http::Uri>().is_ok_and(|uri| match uri.scheme_str() {
            Some("http") => matches!(uri.host(), Some("localhost" | "127.0.0.1" | "[::1]")),
            scheme => scheme == Some("https"),
        })
    }

    pub(super) fn install(path: &Path) -> Outcome {
        let file = Properties::read(path)?;
        let refuse = |why: String| Failure::new(Exit::Usage, "cannot use --oidc-config", why);
        if let Some((key, value)) =
            file.pairs().find(|(key, _)| !KEYS.contains(key) && !key.starts_with("ssl.truststore."))
        {
            let key = crate::secrets::shown_key(key, value, false);
            return Err(refuse(format!("{key} is unknown"))
                .next(format!("use {} and ssl.truststore.*", KEYS.join(", "))));
        }

        let get = |key| file.get(key).map(str::trim).filter(|value| !value.is_empty());
        let required = |key| get(key).map(str::to_owned).ok_or_else(|| refuse(format!("{key} is missing")));
        let settings = Self {
            issuer: required("issuer")?,
            client_id: required("client.id")?,
            client_secret: get("client.secret").map(Secret::from),
            scope: get("scope").unwrap_or("openid").into(),
            target: ["audience", "resource"]
                .into_iter()
                .filter_map(|key| Some((key, get(key)?.to_owned())))
                .collect(),
            user_claim: get("user.claim").unwrap_or("sub").into(),
            tls: TlsSettings::read(|key| file.get(key).map(|value| (key.into(), value)))
                .map_err(|errors| refuse(errors[0].to_string()))?,
        };
        if !Self::is_private(&settings.issuer) {
            return Err(refuse("issuer must be an https URL".into()));
        }
        if !settings.scope.split(' ').any(|scope| scope == "openid") {
            return Err(refuse("scope must include openid".into()));
        }

        SETTINGS.get_or_init(|| settings);
        Ok(())
    }
}
