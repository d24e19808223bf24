//! Which registry the broker validates schemas with: that of its configuration, or else the one in its process.

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::properties::Properties;
use klamm_cli_common::schemas::{START_VALIDATOR, URL_KEY};
use klamm_cli_common::services::Security;
use klamm_core::schema_validation::{SchemaVerdict, client_key};
use klamm_net::schema_validation::install;
use klamm_net_client::config::ClientProperties;

/// The properties of the validator's registry client.
pub(super) struct Validation(Vec<(String, String)>);

impl Validation {
    pub(super) fn read(given: &Properties) -> Self {
        let set = given.pairs().filter(|(_, value)| !value.is_empty());
        Self(set.filter_map(|(key, value)| Some(property(client_key(key)?, value))).collect())
    }

    /// Called before the broker accepts clients.
    pub(super) fn start(&self, has_own_registry: bool) {
        if self.has_url() {
            connect(self.0.clone());
        } else if has_own_registry {
            answer_all(SchemaVerdict::Unavailable("the schema registry is starting".into()));
        }
    }

    /// The registry of this process is ready. `login` has the credentials that it accepts.
    pub(super) fn on_registry(&self, url: &str, trust: &[(String, String)], login: Option<&Security>) {
        if self.has_url() {
            return;
        }

        let credentials =
            login.and_then(|login| ClientProperties::given(login.client.clone()).ok()?.credentials().ok()?);
        let user = credentials.and_then(|it| {
            Some(property("basic.auth.user.info", &format!("{}:{}", it.username, it.password.text()?)))
        });
        let user = user.filter(|_| !self.0.iter().any(|(key, _)| key.contains(".auth.")));
        let trust = trust.iter().map(|(key, value)| property(key, value));
        connect(trust.chain(user).chain([property("url", url)]).chain(self.0.clone()).collect());
    }

    fn has_url(&self) -> bool {
        self.0.iter().any(|(key, _)| key == URL_KEY)
    }
}

fn property(key: &str, value: &str) -> (String, String) {
    (format!("schema.registry.{key}"), value.to_owned())
}

/// A wrong setting affects only the topics that validate schemas, so the broker still starts.
fn connect(properties: Vec<(String, String)>) {
    let missing = || {
        Failure::new(
            Exit::Usage,
            "cannot use a schema registry",
            "this binary lacks the Cargo feature `schema`",
        )
    };
    match START_VALIDATOR.get().ok_or_else(missing).and_then(|start| start(properties)) {
        Ok(validator) => install(validator),
        Err(failure) => {
            tracing::error!(reason = %failure.why, "topics with schema validation will reject all records");
            answer_all(SchemaVerdict::Misconfigured("its registry settings are invalid; see its log".into()));
        }
    }
}

fn answer_all(verdict: SchemaVerdict) {
    install(Box::new(move |_, respond| respond(verdict.clone())));
}
