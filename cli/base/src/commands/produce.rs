//! `klamm produce`.

mod copies;
mod input;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::PathBuf;

use bytes::Bytes;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use klamm_client::producer::{ProducerConfig, ProducerOutcome, ProducerRecord};
use klamm_wire::ErrorCode;
use klamm_wire::batch::Codec;
use serde_json::{Value, json};

use self::copies::Copies;
use self::input::{Charset, Text};
use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
pub(super) use crate::producing::AcksChoice;
use crate::producing::{ParseLine, Records, produce_lines, split_key};
use crate::properties::parse_setting;
use crate::render::counted;
use crate::schemas::{Encoder, Part, ProduceSchemas};

/// Writes the lines of stdin, or of a file, as records.
#[derive(Debug, Args)]
pub struct Produce {
    /// Topic to produce to; created automatically if the broker allows it
    topic: String,
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Split each line into key and value at the first occurrence of this text
    #[arg(short = 'K', long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Key for all records
    #[arg(short, long, conflicts_with = "key_separator")]
    key: Option<String>,
    /// Header for all records; may be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = parse_setting)]
    headers: Vec<(String, String)>,
    /// Produce to this partition instead of partitioning by key
    #[arg(short, long)]
    partition: Option<i32>,
    /// Lines with exactly this value become tombstones
    #[arg(long, value_name = "TEXT")]
    null: Option<String>,
    /// Compression codec
    #[arg(short = 'z', long, value_enum, default_value_t = Compression::None)]
    compression: Compression,
    /// Required acknowledgements
    #[arg(long, value_enum, default_value_t = AcksChoice::All)]
    acks: AcksChoice,
    /// Disable idempotence; a retry may then duplicate a record
    #[arg(long)]
    no_idempotence: bool,
    /// Produce all records in one transaction with this transactional id; fences any earlier producer with the same id
    #[arg(long, value_name = "ID", conflicts_with = "no_idempotence")]
    transactional_id: Option<String>,
    /// Commit after every COUNT records instead of once at the end
    #[arg(long, value_name = "COUNT", requires = "transactional_id", value_parser = clap::value_parser!(u64).range(1..))]
    transaction_records: Option<u64>,
    /// Transaction timeout in milliseconds
    #[arg(long, value_name = "MS", requires = "transactional_id", default_value_t = 60_000)]
    transaction_timeout_ms: u32,
    /// Time to wait for more records before sending a batch, in milliseconds
    #[arg(long, default_value_t = 5)]
    linger_ms: u32,
    /// Batch size in bytes
    #[arg(long, default_value_t = 16_384)]
    batch_size: usize,
    /// Read from this file instead of stdin
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// The encoding of the input, such as windows-1252. `auto` knows UTF-8 and UTF-16; `binary` keeps all bytes and empty lines
    #[arg(long, value_name = "NAME", default_value = "auto", value_parser = Charset::parse)]
    encoding: Charset,
    /// Read the output of `consume -o json`: keys, values, headers and timestamps
    #[arg(long, conflicts_with_all = ["key", "key_separator", "null"])]
    from_json: bool,
    #[command(flatten)]
    schemas: ProduceSchemas,
}

/// Codecs by name.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    pub(super) fn codec(self) -> Codec {
        match self {
            Self::None => Codec::None,
            Self::Gzip => Codec::Gzip,
            Self::Snappy => Codec::Snappy,
            Self::Lz4 => Codec::Lz4,
            Self::Zstd => Codec::Zstd,
        }
    }
}

impl Produce {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        if self.transactional_id.is_some() && self.acks != AcksChoice::All {
            let why = "transactions require acknowledgement by all in-sync replicas";
            return Err(Failure::new(Exit::Usage, "--transactional-id needs --acks all", why));
        }
        let mut cluster = self.cluster.config("klamm-produce")?;
        self.cluster.knock()?;
        let copies = self.from_json.then(|| self.schemas.registry.connect().map(Copies::new)).transpose()?;
        let encoders = self
            .schemas
            .encoders(&self.topic, self.key.is_some() || self.from_json || self.key_separator.is_some())?;
        if !context.is_json() {
            self.say_if_new()?;
        }
        let timeout_ms = self.cluster.timeout_ms();
        cluster.request_timeout_ms = cluster.request_timeout_ms.min(timeout_ms);
        let config = ProducerConfig {
            acks: self.acks.acks(),
            enable_idempotence: self.acks == AcksChoice::All && !self.no_idempotence,
            compression: self.compression.codec(),
            linger_ms: self.linger_ms,
            batch_size: self.batch_size,
            max_block_ms: timeout_ms,
            delivery_timeout_ms: timeout_ms
                .saturating_add(cluster.request_timeout_ms)
                .saturating_add(self.linger_ms),
            cluster,
            transactional_id: self.transactional_id.as_deref().map(Into::into),
            transaction_timeout_ms: self.transaction_timeout_ms,
            ..ProducerConfig::default()
        };
        let records = Records { per_transaction: self.transaction_records, ..Records::default() };
        let is_json = context.is_json();
        // Whoever reads may stop early (`| head`). The records are written all the same, and only not told any more.
        let mut untold = None;
        let tell = |outcome: &ProducerOutcome| {
            if is_json
                && untold.is_none()
                && let Some(told) = as_json(outcome)
            {
                untold = writeln!(io::stdout(), "{told}").err();
            }
        };
        let cluster = self.cluster.clone();
        let input: Box<dyn io::Read + Send> = match self.file.clone() {
            Some(path) => {
                let file = std::fs::File::open(&path).map_err(|error| {
                    Failure::new(Exit::Failure, format!("cannot read {}", path.display()), error)
                })?;
                Box::new(file)
            }
            None => {
                if io::stdin().is_terminal() {
                    say("Type one record per line; press Ctrl-D to finish.");
                }
                Box::new(io::stdin())
            }
        };
        let input = Text::open(input, self.encoding, self.file.is_some());
        let tally = produce_lines(&cluster, config, input, self.parser(encoders, copies), records, tell)?;
        tally.outcome()?;
        if let Some(error) = untold.filter(|error| error.kind() != io::ErrorKind::BrokenPipe) {
            return Err(Failure::new(Exit::Failure, "cannot write the output", error)
                .next("the records were still written to the topic"));
        }
        if !is_json {
            let transactions = match tally.committed {
                0 => String::new(),
                count => format!(" in {}", counted(count, "transaction")),
            };
            say(&format!("{} written{transactions}.", counted(tally.delivered, "record")));
        }
        if tally.interrupted {
            return Err(Failure::new(
                Exit::Interrupted,
                "stopped",
                "interrupted; all records read so far were written",
            ));
        }
        Ok(())
    }

    /// Brokers create topics that do not exist, also those that somebody has mistyped.
    fn say_if_new(&self) -> Outcome {
        let mut admin = AdminSession::open(&self.cluster)?;
        let name: klamm_wire::Str = self.topic.as_str().into();
        let described = admin.describe_topics(Some(vec![name.clone()]))?.remove(&name);
        let is_new =
            matches!(described, Some(Err(error)) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        if is_new {
            say(&match admin.similar_topic(&name) {
                Some(meant) => format!("topic {name} did not exist before; did you mean {meant}?"),
                None => format!("Topic {name} did not exist before."),
            });
        }
        Ok(())
    }

    /// How a line becomes a record.
    fn parser(self, encoders: Vec<(Part, Encoder)>, mut copies: Option<Copies>) -> Box<ParseLine> {
        let headers: Vec<_> = self
            .headers
            .iter()
            .map(|(name, value)| (name.as_str().into(), Some(Bytes::from(value.clone()))))
            .collect();
        let fixed_key = self.key.map(Bytes::from);
        let topic: klamm_wire::Str = self.topic.into();
        let is_text_file = self.file.is_some() && self.encoding != Charset::Binary;
        let skips_empty = self.key_separator.is_some()
            || (is_text_file || self.from_json || !encoders.is_empty()) && self.null.as_deref() != Some("");
        let mut separator = self.key_separator;
        let mut may_be_escaped = true;
        Box::new(move |line| {
            if skips_empty
                && line.trim_ascii().is_empty()
                && separator.as_ref().is_none_or(|text| text.as_bytes() != line)
            {
                return Ok(None);
            }
            if is_text_file && input::is_legacy_text(&line) {
                return Err(
                    "it is not UTF-8: use --encoding windows-1252, another encoding, or --encoding binary"
                        .into(),
                );
            }
            if let Some(copies) = &mut copies {
                let mut record = ProducerRecord {
                    topic: topic.clone(),
                    partition: self.partition,
                    headers: headers.clone(),
                    ..ProducerRecord::default()
                };
                return copies.read(&line, &encoders, &mut record).map(|()| Some(record));
            }
            // The first line decides whether `\t` is a tab or two characters.
            if std::mem::take(&mut may_be_escaped) && line.contains(&b'\t') {
                separator = separator.take().map(|text| text.replace("\\t", "\t"));
            }
            let (key, value) = match &separator {
                Some(separator) => {
                    let (key, value) = split_key(line, separator)?;
                    (Some(key), value)
                }
                None => (fixed_key.clone(), Bytes::from(line)),
            };
            let is_null = self.null.as_ref().is_some_and(|null| null.as_bytes() == value);
            let mut record = ProducerRecord {
                topic: topic.clone(),
                partition: self.partition,
                key,
                value: (!is_null).then_some(value),
                headers: headers.clone(),
                ..ProducerRecord::default()
            };
            encoders.iter().try_for_each(|(part, encoder)| part.encode(&mut record, encoder))?;
            Ok(Some(record))
        })
    }
}

/// What a program is told of an outcome.
fn as_json(outcome: &ProducerOutcome) -> Option<Value> {
    Some(match outcome {
        ProducerOutcome::Delivered { record, partition, offset, timestamp_ms } => json!({
            "record": record.0,
            "topic": &*partition.topic,
            "partition": partition.partition,
            "offset": offset,
            "timestamp": timestamp_ms,
        }),
        ProducerOutcome::Failed { record, reason, maybe_written } => {
            json!({"record": record.0, "error": reason.to_string(), "maybe_written": maybe_written})
        }
        ProducerOutcome::TransactionEnded { committed } => {
            json!({"transaction": if *committed { "committed" } else { "aborted" }})
        }
        ProducerOutcome::TransactionFailed { error, maybe_committed, .. } => {
            json!({"transaction": "failed", "error": error.to_string(), "maybe_committed": maybe_committed})
        }
        ProducerOutcome::Initialized | ProducerOutcome::Flushed | ProducerOutcome::Closed => return None,
    })
}
