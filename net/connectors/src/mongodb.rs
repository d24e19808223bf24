//! Commands and cursors of MongoDB, with its driver.

use std::fmt;
use std::time::Duration;

use futures_util::StreamExt as _;
use klamm_connect_api::remote::TlsMode;
use klamm_connect_api::{Payload, Reply};
use klamm_connect_mongodb::calls::{Deployment, Failure, MongoCall, MongoReply, Operation};
use klamm_service::CallError;
use mongodb::Client;
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawDocumentBuf, serialize_to_raw_document_buf};
use mongodb::error::{Error, ErrorKind};
use mongodb::options::{AuthMechanism, ClientOptions, Tls, WriteConcern};
use mongodb::raw_batch_cursor::RawBatchCursor;
use tokio::sync::Mutex;

/// The driver has no timeout for a response.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Keeps credentials out of `Debug`.
struct Handle<T>(T);

impl<T> fmt::Debug for Handle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handle")
    }
}

pub(crate) async fn execute(call: &MongoCall) -> Result<Reply, CallError> {
    let client: Client = match call.client.as_ref().and_then(Payload::get) {
        Some(Handle(client)) => Client::clone(client),
        None => open(&call.deployment).await?,
    };

    let mut cursor = None;
    let result = tokio::time::timeout(TIMEOUT, Box::pin(run(&client, &call.operation, &mut cursor))).await;
    let responses = match result
        .map_err(|_| CallError::Unknown("MongoDB has not responded in time".into()))?
    {
        Ok(responses) => Ok(responses.into()),
        Err(error) => match &*error.kind {
            ErrorKind::Command(error) => Err(Failure { code: error.code, message: error.message.clone() }),
            _ => return Err(failure(error)),
        },
    };
    Ok(Reply::new(MongoReply { client: Payload::new(Handle(client)), cursor, responses }))
}

async fn run(
    client: &Client,
    operation: &Operation,
    cursor: &mut Option<Payload>,
) -> Result<Vec<RawDocumentBuf>, Error> {
    let cursor = cursor.insert(match operation {
        Operation::Run(commands) => return run_all(client, commands).await,
        Operation::Next(cursor) => cursor.clone(),
        Operation::Open(database, command) => {
            let size = command
                .get_document("cursor")
                .and_then(|cursor| cursor.get_i32("batchSize"))
                .map_or(1_000, i32::unsigned_abs);
            Payload::new(Handle(Mutex::new(
                client
                    .database(database)
                    .run_raw_cursor_command(command.clone())
                    .batch_size(size)
                    .batch()
                    .await?,
            )))
        }
    });

    let Handle::<Mutex<RawBatchCursor>>(batches) = cursor.get().expect("only this module makes cursors");
    let batch = batches.lock().await.next().await.transpose()?;
    Ok(batch.map(|batch| batch.as_raw_document().to_owned()).into_iter().collect())
}

async fn run_all(
    client: &Client,
    commands: &[(klamm_service::Str, RawDocumentBuf)],
) -> Result<Vec<RawDocumentBuf>, Error> {
    let mut responses = Vec::new();
    for (database, mut command) in commands.iter().cloned() {
        if ["insert", "update", "delete"].iter().any(|name| command.get_str(name).is_ok()) {
            // With less than a majority, an election can roll back records whose offsets are committed.
            command.append(
                cstr!("writeConcern"),
                serialize_to_raw_document_buf(
                    &client.write_concern().cloned().unwrap_or_else(WriteConcern::majority),
                )?,
            );
        }
        let mut response = client.database(&database).run_raw_command(command).await?;
        response.remove("upserted");
        responses.push((&response).try_into()?);
        if response.contains_key("writeErrors") || response.contains_key("writeConcernError") {
            break;
        }
    }
    Ok(responses)
}

async fn open(deployment: &Deployment) -> Result<Client, CallError> {
    let mut options = ClientOptions::parse(deployment.uri.reveal()).await.map_err(failure)?;
    options.server_selection_timeout.get_or_insert(Duration::from_secs(10));
    options.app_name.get_or_insert("klamm".into());
    if let Some((user, password, database)) = &deployment.login {
        let credential = options.credential.get_or_insert_default();
        (credential.username, credential.password) =
            (Some(user.clone()), password.as_ref().map(|password| password.reveal().into()));
        credential.source = database.clone().or(credential.source.take());
    }
    // It would send a token of the worker's environment to any server.
    if options
        .credential
        .as_ref()
        .is_some_and(|credential| credential.mechanism == Some(AuthMechanism::MongoDbOidc))
    {
        return Err(CallError::Refused("The mechanism MONGODB-OIDC is not supported".into()));
    }

    match &options.tls {
        Some(Tls::Enabled(tls)) => {
            for path in tls.ca_file_path.iter().chain(&tls.cert_key_file_path) {
                crate::tls::read(&deployment.tls, &path.to_string_lossy())?;
            }
        }
        _ if deployment.tls.mode != TlsMode::Disabled => options.tls = Some(Tls::Enabled(Default::default())),
        _ => {}
    }
    Client::with_options(options).map_err(failure)
}

fn failure(error: Error) -> CallError {
    let message = format!("Cannot use MongoDB: {}", error.kind).into();
    match *error.kind {
        ErrorKind::ServerSelection { .. } | ErrorKind::DnsResolve { .. } => CallError::NotSent(message),
        ErrorKind::Io(_) | ErrorKind::ConnectionPoolCleared { .. } | ErrorKind::Write(_) => {
            CallError::Unknown(message)
        }
        _ => CallError::Refused(message),
    }
}
