//! The calls to MongoDB. The driver finds the primary. Its failures are a `CallError`, and those of a command are in the reply.

use std::sync::Arc;

use bson::RawDocumentBuf;
use klamm_common::config::SecretText;
use klamm_connect_api::Payload;
use klamm_connect_api::remote::Tls;
use klamm_service::Str;

#[derive(Debug)]
pub struct Deployment {
    pub uri: SecretText,
    /// A user, the password and the user's database, instead of those of the URI.
    pub login: Option<(String, Option<SecretText>, Option<String>)>,
    /// It can turn TLS on, and confines the files that the URI names.
    pub tls: Tls,
}

/// Replies with a [`MongoReply`].
#[derive(Clone, Debug)]
pub struct MongoCall {
    pub deployment: Arc<Deployment>,
    /// From an earlier reply.
    pub client: Option<Payload>,
    pub operation: Operation,
}

#[derive(Clone, Debug)]
pub enum Operation {
    /// Commands with their databases. They run in order, until one has a write error.
    Run(Vec<(Str, RawDocumentBuf)>),
    /// A command that has a cursor.
    Open(Str, RawDocumentBuf),
    /// `getMore`, which waits for at most a second on a change stream.
    Next(Payload),
}

#[derive(Clone, Debug)]
pub struct MongoReply {
    pub client: Payload,
    pub cursor: Option<Payload>,
    /// One for each command that has run.
    pub responses: Result<Arc<[RawDocumentBuf]>, Failure>,
}

/// The error of a command.
#[derive(Clone, Debug)]
pub struct Failure {
    pub code: i32,
    pub message: String,
}

pub const HISTORY_LOST: i32 = 286;

impl Failure {
    /// The codes that the drivers' specifications retry or resume after, a write concern's timeout, and a killed operation.
    pub fn is_retriable(&self) -> bool {
        [
            6, 7, 43, 63, 64, 89, 91, 112, 133, 134, 136, 150, 175, 189, 234, 237, 262, 9001, 10107, 11600,
            11601, 11602, 13388, 13435, 13436,
        ]
        .contains(&self.code)
    }
}
