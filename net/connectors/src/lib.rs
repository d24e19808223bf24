//! Files, child processes and the drivers of external systems for the connectors of Klamm's Kafka Connect.

#![forbid(unsafe_code)]

mod binlog;
mod files;
mod http;
#[cfg(feature = "mongodb")]
mod mongodb;
#[cfg(feature = "mqtt")]
mod mqtt;
mod objects;
mod offsets;
mod process;
mod redis;
mod replication;
mod sql;
mod streams;
mod tls;

use klamm_connect_api::offset_file::OffsetFileCall;
use klamm_connect_api::{Call, Reply};
use klamm_connect_builtin::calls::{FileCall, ProcessCall};
use klamm_connect_cdc::mysql::calls::BinlogCall;
use klamm_connect_cdc::postgres::replication::ReplicationCall;
use klamm_connect_database::SqlCall;
use klamm_connect_objects::calls::ObjectCall;
use klamm_connect_sinks::calls::{Computation, HttpCall, RedisCall};
use klamm_service::CallError;

pub use files::read_file;

/// Executes a call of a worker or a built-in connector, for the host's `Builder::calls`. It needs a tokio runtime with I/O and
/// timers.
///
/// # Errors
/// The call has failed, or has a type that this crate does not know.
pub async fn execute(call: Call) -> Result<Reply, CallError> {
    #[cfg(feature = "mongodb")]
    if let Some(call) = call.get() {
        return mongodb::execute(call).await;
    }
    #[cfg(feature = "mqtt")]
    if let Some(call) = call.get() {
        return mqtt::execute(call).await;
    }
    if let Some(Computation(compute)) = call.get().cloned() {
        blocking(move || Ok(compute())).await
    } else if let Some(call) = call.get::<FileCall>() {
        file(call.clone()).await
    } else if let Some(call) = call.get::<ProcessCall>() {
        process::execute(call).await
    } else if let Some(call) = call.get::<ObjectCall>() {
        objects::execute(call).await.map(Reply::new)
    } else if let Some(call) = call.get::<SqlCall>() {
        sql::execute(call).await
    } else if let Some(call) = call.get::<OffsetFileCall>().cloned() {
        blocking(move || offsets::execute(&call)).await
    } else if let Some(call) = call.get::<HttpCall>() {
        http::execute(call).await
    } else if let Some(call) = call.get::<RedisCall>() {
        redis::execute(call).await
    } else if let Some(call) = call.get::<ReplicationCall>() {
        replication::execute(call).await
    } else if let Some(call) = call.get::<BinlogCall>() {
        binlog::execute(call).await
    } else {
        Err(unsupported())
    }
}

async fn file(call: FileCall) -> Result<Reply, CallError> {
    match call {
        FileCall::Read { file, position, bytes_max } => {
            blocking(move || read_file(&file, position, bytes_max)).await.map(Reply::new)
        }
        FileCall::Append(file, bytes) => blocking(move || files::append(&file, &bytes)).await.map(Reply::new),
        FileCall::ReadInput => Ok(Reply::new(Some(streams::read_input().await))),
        FileCall::WriteOutput(bytes) => blocking(move || streams::write_output(&bytes)).await.map(Reply::new),
        _ => Err(unsupported()),
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, CallError> + Send + 'static,
) -> Result<T, CallError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| CallError::Unknown(error.to_string().into()))?
}

fn unsupported() -> CallError {
    CallError::NotSent("this worker cannot execute the connector's call".into())
}
