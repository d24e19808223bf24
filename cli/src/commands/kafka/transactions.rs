//! `kafka-transactions`.

use clap::{Args, Subcommand};
use klamm_client::admin::{HangingTransaction, ProducerState, TransactionDescription, TransactionFilter};
use klamm_client::producer::{Producer, ProducerCommand, ProducerConfig, ProducerOutcome};
use klamm_core::types::{BrokerId, TopicPartition};
use klamm_wire::Str;

use super::{KafkaServer, print_columns};
use crate::connection::{AdminSession, entropy, spawn, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::hanging;
use crate::when::now_ms;

const MINUTE_MS: i64 = 60_000;

/// Lists and describes transactions, finds those that nobody ends, and aborts them, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaTransactions {
    #[command(flatten)]
    server: KafkaServer,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List transactions
    List {
        /// Only transactions open for longer than this many milliseconds; all if negative
        #[arg(long, value_name = "MS", allow_negative_numbers = true)]
        duration_filter: Option<i64>,
        /// Only transactional ids that fully match this regular expression
        #[arg(long, value_name = "REGEX")]
        transactional_id_pattern: Option<String>,
    },
    /// Describe the state of an active transactional id
    Describe {
        /// The transactional id
        #[arg(long)]
        transactional_id: String,
    },
    /// Describe the active producers of a partition
    DescribeProducers {
        /// Query this broker instead of the leader
        #[arg(long)]
        broker_id: Option<BrokerId>,
        /// Name of the topic
        #[arg(long)]
        topic: String,
        /// The partition number
        #[arg(long)]
        partition: i32,
    },
    /// Find hanging transactions: open in a partition, but unknown to their coordinator
    FindHanging(FindHanging),
    /// Abort a hanging transaction in one partition
    Abort(Abort),
    /// Abort the open transaction of a transactional id, and fence its producer
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// The transactional id
        #[arg(long = "transactionalId", value_name = "ID")]
        transactional_id: String,
    },
}

#[derive(Debug, Args)]
struct FindHanging {
    /// Search the partitions of this broker
    #[arg(long, required_unless_present = "topic")]
    broker_id: Option<BrokerId>,
    /// Maximum transaction timeout in minutes
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: i64,
    /// Search only this topic
    #[arg(long)]
    topic: Option<String>,
    /// Search only this partition
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
}

#[derive(Debug, Args)]
struct Abort {
    /// Name of the topic
    #[arg(long)]
    topic: String,
    /// The partition number
    #[arg(long)]
    partition: i32,
    /// The first offset of the transaction
    #[arg(long, required_unless_present = "producer_id", conflicts_with = "producer_id")]
    start_offset: Option<i64>,
    /// The producer id, for brokers before 3.0
    #[arg(long, requires = "producer_epoch", requires = "coordinator_epoch")]
    producer_id: Option<i64>,
    /// The producer epoch, for brokers before 3.0
    #[arg(long)]
    producer_epoch: Option<i16>,
    /// The coordinator epoch, for brokers before 3.0
    #[arg(long, allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

/// As Java prints an empty `Optional`.
fn or_none(value: Option<i64>) -> String {
    value.map_or_else(|| "None".to_owned(), |value| value.to_string())
}

impl KafkaTransactions {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let options = self.server.options()?;
        if let Action::ForceTerminate { transactional_id } = &self.action {
            return terminate(&options, transactional_id);
        }
        let admin = &mut AdminSession::open(&options)?;
        match self.action {
            Action::List { duration_filter, transactional_id_pattern } => {
                list(admin, duration_filter, transactional_id_pattern)
            }
            Action::Describe { transactional_id } => describe(admin, &transactional_id),
            Action::DescribeProducers { broker_id, topic, partition } => {
                describe_producers(admin, broker_id, TopicPartition { topic: topic.into(), partition })
            }
            Action::FindHanging(what) => find_hanging(admin, &what),
            Action::Abort(what) => abort(admin, &what),
            Action::ForceTerminate { .. } => unreachable!("done above"),
        }
    }
}

fn list(admin: &mut AdminSession, duration: Option<i64>, pattern: Option<String>) -> Outcome {
    let filter = TransactionFilter {
        open_for_ms: duration.filter(|duration| *duration >= 0),
        pattern: pattern.map(Str::from),
        ..TransactionFilter::default()
    };
    let mut rows = Vec::new();
    for (broker, listings) in admin.list_transactions(filter)? {
        for listed in listings {
            rows.push(vec![
                listed.transactional_id.to_string(),
                broker.to_string(),
                listed.producer_id.to_string(),
                listed.state.to_string(),
            ]);
        }
    }
    print_columns(&["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], &rows);
    Ok(())
}

fn describe(admin: &mut AdminSession, id: &str) -> Outcome {
    let described = admin.describe_transactions(vec![id.into()])?;
    let what = format!("Failed to describe transaction state of transactional-id `{id}`");
    let (found, failure) = split(&what, described, Str::to_string);
    if let Some(failure) = failure {
        return Err(failure);
    }
    let now_ms = now_ms();
    let row = |(id, it): (&Str, &TransactionDescription)| {
        let partitions: Vec<String> = it.partitions.iter().map(ToString::to_string).collect();
        vec![
            it.coordinator.unwrap_or(-1).to_string(),
            id.to_string(),
            it.producer_id.to_string(),
            it.producer_epoch.to_string(),
            it.state.to_string(),
            it.timeout_ms.to_string(),
            or_none(it.start_ms),
            or_none(it.start_ms.map(|start| now_ms - start)),
            partitions.join(","),
        ]
    };
    let headers = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    print_columns(&headers, &found.iter().map(row).collect::<Vec<_>>());
    Ok(())
}

fn producers_of(
    admin: &mut AdminSession,
    broker: Option<BrokerId>,
    name: TopicPartition,
) -> Result<Vec<ProducerState>, Failure> {
    let whose = broker.map_or_else(|| "leader".to_owned(), |id| format!("broker {id}"));
    let what = format!("Failed to describe producers for partition {name} on {whose}");
    let (found, failure) = split(&what, admin.describe_producers(broker, vec![name])?, ToString::to_string);
    match failure {
        Some(failure) => Err(failure),
        None => Ok(found.into_values().flatten().collect()),
    }
}

fn describe_producers(admin: &mut AdminSession, broker: Option<BrokerId>, name: TopicPartition) -> Outcome {
    let row = |state: ProducerState| {
        vec![
            state.producer_id.to_string(),
            state.producer_epoch.to_string(),
            state.coordinator_epoch.to_string(),
            state.last_sequence.to_string(),
            state.last_timestamp_ms.to_string(),
            or_none(state.transaction_start),
        ]
    };
    let rows: Vec<_> = producers_of(admin, broker, name)?.into_iter().map(row).collect();
    let headers = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    print_columns(&headers, &rows);
    Ok(())
}

/// Partitions of the topic, or of all, as far as the broker has a replica.
fn searched(admin: &mut AdminSession, what: &FindHanging) -> Result<Vec<TopicPartition>, Failure> {
    if let (Some(topic), Some(partition)) = (&what.topic, what.partition) {
        return Ok(vec![TopicPartition { topic: topic.as_str().into(), partition }]);
    }
    let asked = what.topic.as_deref().map(|topic| vec![topic.into()]);
    let described = admin.describe_topics(asked)?;
    let (topics, failure) = split("Failed to describe topics", described, Str::to_string);
    if let Some(failure) = failure {
        return Err(failure);
    }
    let mut names = Vec::new();
    for (topic, described) in topics {
        for (partition, found) in described.partitions {
            if what.broker_id.is_none_or(|id| found.replicas.contains(&id)) {
                names.push(TopicPartition { topic: topic.clone(), partition });
            }
        }
    }
    Ok(names)
}

fn find_hanging(admin: &mut AdminSession, what: &FindHanging) -> Outcome {
    let names = searched(admin, what)?;
    let late_ms = what.max_transaction_timeout.saturating_mul(MINUTE_MS);
    let (open, failure) = hanging::find(admin, what.broker_id, names, late_ms)?;
    let now_ms = now_ms();
    let row = |(name, state): &(TopicPartition, ProducerState)| {
        vec![
            name.topic.to_string(),
            name.partition.to_string(),
            state.producer_id.to_string(),
            state.producer_epoch.to_string(),
            state.coordinator_epoch.to_string(),
            state.transaction_start.unwrap_or(-1).to_string(),
            state.last_timestamp_ms.to_string(),
            ((now_ms - state.last_timestamp_ms) / MINUTE_MS).to_string(),
        ]
    };
    let headers = [
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ];
    print_columns(&headers, &open.iter().map(row).collect::<Vec<_>>());
    failure.map_or(Ok(()), Err)
}

fn abort(admin: &mut AdminSession, what: &Abort) -> Outcome {
    let name = TopicPartition { topic: what.topic.as_str().into(), partition: what.partition };
    let transaction = match what.start_offset {
        Some(start) => {
            let states = producers_of(admin, None, name.clone())?;
            let found = states.iter().find(|state| state.transaction_start == Some(start));
            let Some(state) = found else {
                let what = format!(
                    "Could not find any open transactions starting at offset {start} on partition {name}"
                );
                return Err(Failure::new(Exit::Failure, what, "see describe-producers"));
            };
            HangingTransaction {
                producer_id: state.producer_id,
                producer_epoch: i16::try_from(state.producer_epoch).unwrap_or(-1),
                coordinator_epoch: state.coordinator_epoch.max(0),
            }
        }
        None => HangingTransaction {
            producer_id: what.producer_id.expect("one of the two is required"),
            producer_epoch: what.producer_epoch.expect("required with the id"),
            coordinator_epoch: what.coordinator_epoch.expect("required with the id").max(0),
        },
    };
    let aborted = admin.abort_transaction(name, transaction)?;
    split("Failed to abort transaction", aborted, ToString::to_string).1.map_or(Ok(()), Err)
}

/// Takes the id, which aborts what is open and fences whoever has it.
fn terminate(options: &crate::connection::ClusterOptions, id: &str) -> Outcome {
    options.knock()?;
    let config = ProducerConfig {
        cluster: options.config("klamm-transactions")?,
        transactional_id: Some(id.into()),
        max_block_ms: options.timeout_ms(),
        ..ProducerConfig::default()
    };
    let runtime = crate::connection::runtime(options)?;
    let mut client = spawn(&runtime, Producer::new(config, entropy()));
    runtime.block_on(async {
        client.command(ProducerCommand::InitTransactions).await;
        match client.outcome().await {
            Some(ProducerOutcome::Initialized) => Ok(()),
            Some(ProducerOutcome::TransactionFailed { error, .. }) => {
                let what = format!("Failed to force terminate transactionalId `{id}`");
                Err(Failure::new(Exit::Failure, what, error))
            }
            other => unreachable!("{other:?} does not answer the request for an id"),
        }
    })
}
