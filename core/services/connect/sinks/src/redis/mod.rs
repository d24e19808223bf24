//! The Redis sink: one pipeline for each batch.

mod commands;
mod config;

use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, ConfigError, ConnectorClass, Error, Payload, Reply, SinkRecord};
use klamm_service::CallError;

use crate::calls::{RedisCall, RedisCommand, RedisReply, RedisResult, RedisServer};
use crate::class::class;
use crate::destination::{self, Destination, Limits, Trouble, Verdict};
use commands::Encoder;

const LIMITS: Limits =
    Limits { batch_records: 1_000, batch_bytes: 4 << 20, linger_ms: 0, retries: 10, backoff_ms: 100 };
/// Errors that pass without a change to the connector.
const TEMPORARY: [&str; 8] =
    ["LOADING", "BUSY", "READONLY", "OOM", "MASTERDOWN", "MISCONF", "NOREPLICAS", "TRYAGAIN"];
/// Errors that every record would get.
const FATAL: [&str; 6] = ["NOAUTH", "NOPERM", "MOVED", "CLUSTERDOWN", "EXECABORT", "ERR unknown command"];

pub(crate) fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        class("com.redis.kafka.connect.RedisSinkConnector", &config::REDIS),
        class("com.github.jcustenborder.kafka.connect.redis.RedisSinkConnector", &config::CUSTENBORDER),
    ]
}

#[derive(Clone, Debug)]
struct Redis {
    /// The key that names the server.
    server_key: &'static str,
    server: Arc<RedisServer>,
    connection: Option<Payload>,
    encoder: Encoder,
    is_atomic: bool,
    /// The number of replicas to wait for, and the milliseconds.
    replicas: Option<(u32, u32)>,
}

impl Redis {
    fn new(
        server_key: &'static str,
        server: RedisServer,
        encoder: Encoder,
        is_atomic: bool,
        replicas: Option<(u32, u32)>,
    ) -> Self {
        Self { server_key, server: Arc::new(server), connection: None, encoder, is_atomic, replicas }
    }

    fn call(&mut self, commands: Vec<RedisCommand>) -> Call {
        Call::new(RedisCall { server: self.server.clone(), connection: self.connection.take(), commands })
    }

    /// The connection is dropped after any trouble, because the address may now belong to a new primary.
    fn results(&mut self, reply: Result<Reply, CallError>) -> Result<Vec<RedisResult>, Trouble> {
        let RedisReply { connection, results } = destination::content(reply)?;
        for result in &results {
            let RedisResult::Error(error) = result else { continue };
            let (has_code, reason) =
                (|code: &&str| error.starts_with(code), format!("Redis has responded with {error}"));
            if TEMPORARY.iter().any(has_code) {
                return Err(Trouble::unavailable(reason));
            } else if FATAL.iter().any(has_code) {
                return Err(Trouble::Fatal(reason));
            }
        }
        self.connection = Some(connection);
        Ok(results)
    }
}

impl Destination for Redis {
    type Item = Arc<[RedisCommand]>;

    fn limits(&self) -> Limits {
        LIMITS
    }

    fn encode(&mut self, record: &SinkRecord) -> Result<(Self::Item, usize), Verdict> {
        let commands = self.encoder.commands(&record.record)?;
        let bytes = commands.iter().flatten().map(|argument| argument.len() + size_of_val(argument)).sum();
        if commands.is_empty() { Err(Verdict::Done) } else { Ok((commands.into(), bytes)) }
    }

    fn request(&mut self, items: &[Self::Item]) -> (Call, usize) {
        let mut commands: Vec<RedisCommand> =
            items.iter().flat_map(|commands| commands.iter().cloned()).collect();
        if self.is_atomic {
            commands.insert(0, vec!["MULTI".into()]);
            commands.push(vec!["EXEC".into()]);
        }
        commands.extend(
            self.replicas
                .map(|(count, ms)| vec!["WAIT".into(), count.to_string().into(), ms.to_string().into()]),
        );
        (self.call(commands), items.len())
    }

    fn response(
        &mut self,
        items: &[Self::Item],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble> {
        let mut results = self.results(reply)?;
        if let Some((wanted, _)) = self.replicas
            && !matches!(results.pop(), Some(RedisResult::Integer(count)) if count >= wanted.into())
        {
            return Err(Trouble::Failed(
                format!("Fewer than {wanted} replicas have confirmed the batch"),
                None,
            ));
        }
        if self.is_atomic {
            let Some(RedisResult::List(executed)) = results.pop() else {
                return Err(Trouble::Fatal("Redis has not executed the transaction".into()));
            };
            results = executed;
        }
        let mut results = results.into_iter();
        let verdict = |commands: &Self::Item| {
            results.by_ref().take(commands.len()).fold(Verdict::Done, |verdict, result| match result {
                RedisResult::Error(error) => {
                    Error::data(format!("Redis has refused the record: {error}")).into()
                }
                _ => verdict,
            })
        };
        Ok(items.iter().map(verdict).collect())
    }
}

/// Checks the connection, and that the server has the command. Without arguments, the command has no effect.
impl Probe for Redis {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let Some(reply) = reply else {
            // Redis checks the number of arguments before the authentication, so a second command reveals a missing password.
            let commands = vec![vec![self.encoder.structure.command().into()], vec!["PING".into()]];
            return ProbeStep::Call(self.call(commands));
        };
        let reason = self.results(reply).err().map(Trouble::into_reason).filter(|it| !it.contains("NOPERM"));
        ProbeStep::Done(reason.map(|reason| ConfigError::new(self.server_key, reason)).into_iter().collect())
    }
}
