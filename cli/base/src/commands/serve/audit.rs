//! The audit log of a node's process.

use std::path::{Path, PathBuf};

use klamm_audit::{AuditLog, FILE_KEY, Settings, TOPIC_KEY};
use klamm_net_client::{Connector, TokioPlatform};

use super::own_client::OwnClient;
use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::exit::{Exit, Failure, Outcome};
use crate::properties::Properties;

const CLIENT_KEY: &str = "klamm.audit.client.config";

/// The settings of the log.
pub(super) struct Audit {
    settings: Settings,
    client: Option<ClientProperties>,
}

impl Audit {
    pub(super) fn read(
        given: &Properties,
        own: Option<&OwnClient>,
        is_broker: bool,
    ) -> Result<Self, Failure> {
        let get = |key| given.get(key).map(str::trim).filter(|value| !value.is_empty());
        let mut settings =
            Settings { topic: get(TOPIC_KEY).map(str::to_owned), file: get(FILE_KEY).map(PathBuf::from) };
        let refuse = |key: &str, why: &str| Failure::new(Exit::Usage, format!("cannot use {key}"), why);

        let client = match (&settings.topic, get(CLIENT_KEY), own) {
            (None, None, _) => None,
            (None, Some(_), _) => return Err(refuse(CLIENT_KEY, "klamm.audit.topic is not set")),
            (Some(_), Some(file), _) => {
                let client = ClientProperties::read(Some(Path::new(file)), &[])?;
                client
                    .get("bootstrap.servers")
                    .ok_or_else(|| refuse(CLIENT_KEY, "the file has no bootstrap.servers"))?;
                Some(client)
            }
            (Some(_), None, Some(own)) => Some(ClientProperties::given(own.properties.clone())?),
            // Brokers and controllers often share their settings. The brokers audit the requests that they forward.
            (Some(_), None, None) if !is_broker => {
                crate::logging::say(&format!(
                    "warning: a controller writes to {TOPIC_KEY} only with {CLIENT_KEY}"
                ));
                settings.topic = None;
                None
            }
            (Some(_), None, None) => {
                return Err(refuse(TOPIC_KEY, "the node has no credentials for its own listener")
                    .next(format!("set {CLIENT_KEY}")));
            }
        };
        Ok(Self { settings, client })
    }

    /// Opens the log, on a runtime and before the node starts.
    pub(super) fn open(&self) -> Outcome {
        let log = AuditLog::open(&self.settings)
            .map_err(|error| Failure::new(Exit::Usage, "cannot open the audit log", error))?;
        log.into_iter().for_each(AuditLog::install);
        Ok(())
    }

    /// Starts to write to the topic, by default through these brokers.
    pub(super) fn connect(&self, brokers: &str) -> Outcome {
        let Some((log, client)) = klamm_audit::installed().zip(self.client.as_ref()) else { return Ok(()) };
        let cluster = ClusterOptions::of(client.get("bootstrap.servers").unwrap_or(brokers))
            .with(client.clone())?
            .config("")?;
        log.connect(
            Connector::from_parts(
                TokioPlatform::current(),
                client.tls()?,
                client.tickets()?,
                client.bearer()?,
            ),
            cluster,
        );
        Ok(())
    }
}
