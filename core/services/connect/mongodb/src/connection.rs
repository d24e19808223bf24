//! Makes the calls to one deployment.

use std::sync::Arc;

use bson::{RawDocumentBuf, rawdoc};
use klamm_common::config::SecretText;
use klamm_connect_api::remote::{ProbeStep, Tls, TlsMode};
use klamm_connect_api::{Access, Call, ConfigType, Payload, Reply};
use klamm_connect_sinks::destination::{Trouble, content, probed};
use klamm_service::CallError;
use klamm_service::config::Format;

use crate::calls::{Deployment, Failure, MongoCall, MongoReply, Operation};

pub(crate) fn uri() -> Format<Option<SecretText>> {
    let is_valid =
        |text: &str| ["mongodb://", "mongodb+srv://"].iter().any(|scheme| text.starts_with(scheme));
    let parse = move |text: &str| {
        if is_valid(text) {
            Ok(Some(SecretText::new(text)))
        } else {
            Err("expected mongodb://HOST:PORT or mongodb+srv://HOST".into())
        }
    };
    Format::with(parse).kind(ConfigType::Password).required()
}

impl Deployment {
    pub(crate) fn new(uri: Option<&SecretText>, access: &Access) -> Self {
        Self {
            uri: uri.expect("the key is required").clone(),
            login: None,
            tls: Tls::new(TlsMode::Disabled, access),
        }
    }
}

impl From<Failure> for Trouble {
    fn from(failure: Failure) -> Self {
        let reason = format!("MongoDB has responded with error {}: {}", failure.code, failure.message);
        if failure.is_retriable() { Self::unavailable(reason) } else { Self::Fatal(reason) }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Connection {
    /// The key of the URI.
    key: &'static str,
    deployment: Arc<Deployment>,
    client: Option<Payload>,
}

impl Connection {
    pub(crate) fn new(key: &'static str, deployment: Deployment) -> Self {
        Self { key, deployment: Arc::new(deployment), client: None }
    }

    pub(crate) fn call(&self, operation: Operation) -> Call {
        Call::new(MongoCall { deployment: self.deployment.clone(), client: self.client.clone(), operation })
    }

    pub(crate) fn reply(&mut self, reply: Result<Reply, CallError>) -> Result<MongoReply, Trouble> {
        content(reply).inspect(|reply: &MongoReply| self.client = Some(reply.client.clone()))
    }

    pub(crate) fn probe(&mut self, reply: Option<Result<Reply, CallError>>, needs_oplog: bool) -> ProbeStep {
        let Some(reply) = reply else {
            return ProbeStep::Call(self.call(Operation::Run(vec![("admin".into(), rawdoc! {"ping": 1})])));
        };
        let has_oplog = |response: &RawDocumentBuf| response.get_timestamp("operationTime").is_ok();
        let check = |reply: MongoReply| match reply.responses?.iter().all(has_oplog) || !needs_oplog {
            true => Ok(()),
            false => Err(Trouble::Fatal(
                "Change streams need a replica set or a sharded cluster. Start the server with --replSet"
                    .into(),
            )),
        };
        probed(self.key, self.reply(reply).and_then(check))
    }
}
