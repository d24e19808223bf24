//! Pipelines on a Redis connection.

use std::time::Duration;

use klamm_connect_api::{Payload, Reply};
use klamm_connect_sinks::calls::{RedisCall, RedisReply, RedisResult, RedisServer};
use klamm_net_client::TokioPlatform;
use klamm_net_client::tls::Secured;
use klamm_service::{CallError, Secret};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Cmd, Pipeline, RedisConnectionInfo, Value};

pub(crate) async fn execute(call: &RedisCall) -> Result<Reply, CallError> {
    let mut connection = match call.connection.as_ref().and_then(Payload::get::<MultiplexedConnection>) {
        Some(connection) => connection.clone(),
        None => connect(&call.server).await?,
    };
    let mut pipeline = Pipeline::with_capacity(call.commands.len());
    for arguments in &call.commands {
        let mut command = Cmd::new();
        arguments.iter().for_each(|argument| _ = command.arg(&argument[..]));
        pipeline.add_command(command);
    }
    match connection.send_packed_commands(&pipeline, 0, call.commands.len()).await {
        Ok(values) => Ok(Reply::new(RedisReply {
            connection: Payload::new(connection),
            results: values.into_iter().map(result).collect(),
        })),
        Err(error) => Err(CallError::Unknown(format!("A request to Redis has failed: {error}").into())),
    }
}

async fn connect(server: &RedisServer) -> Result<MultiplexedConnection, CallError> {
    let RedisServer { host, port, .. } = server;
    let failure = |is_permanent: bool, error: &dyn std::fmt::Display| {
        let message = format!("Cannot connect to Redis at {host}:{port}: {error}").into();
        if is_permanent { CallError::Refused(message) } else { CallError::NotSent(message) }
    };
    let (tls, stream) = (crate::tls::open(&server.tls).await?, crate::tls::connect(host, *port).await?);
    let stream = match tls {
        Some(tls) => tls
            .begin(&TokioPlatform::current(), stream, host)
            .await
            .map_err(|error| failure(error.kind() == std::io::ErrorKind::InvalidData, &error))?,
        None => Secured::Plain(stream),
    };
    let mut info = RedisConnectionInfo::default().set_db(server.database).set_skip_set_lib_name();
    if let Some(user) = &server.user {
        info = info.set_username(user);
    }
    if let Some(password) = server.password.as_ref().and_then(Secret::text) {
        info = info.set_password(password);
    }
    let timeout = Duration::from_millis(server.timeout_ms.into());
    let config = AsyncConnectionConfig::new().set_response_timeout(Some(timeout));
    let (connection, driver) = MultiplexedConnection::new_with_config(&info, stream, config)
        .await
        .map_err(|error| failure(!error.is_io_error(), &error))?;
    // It ends when the last clone of the connection is dropped.
    tokio::spawn(driver);
    Ok(connection)
}

fn result(value: Value) -> RedisResult {
    match value {
        Value::Int(number) => RedisResult::Integer(number),
        Value::Array(values) => RedisResult::List(values.into_iter().map(result).collect()),
        Value::ServerError(error) => {
            RedisResult::Error(format!("{} {}", error.code(), error.details().unwrap_or_default()))
        }
        _ => RedisResult::Other,
    }
}
