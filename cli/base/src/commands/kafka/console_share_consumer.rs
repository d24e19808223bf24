//! `kafka-console-share-consumer`.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::share::{Decision, ShareCommand, ShareConsumer, ShareOutcome};
use klamm_net::client::Client;

use super::formatter::Formatter;
use super::{KafkaServer, parse_property};
use crate::commands::serve::signals::Signals;
use crate::connection::{entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::properties::Properties;
use crate::render::print_line;
use crate::sharing;
use crate::waiting::watch;

/// How long one poll waits.
const POLL_MS: u32 = 1_000;

/// Prints the records of a topic as a member of a share group, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaConsoleShareConsumer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long)]
    topic: String,
    /// Share group id [default: console-share-consumer]
    #[arg(long)]
    group: Option<String>,
    /// Exit after this many records
    #[arg(long, value_name = "COUNT")]
    max_messages: Option<u64>,
    /// Exit if no record arrives for this many milliseconds
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<u64>,
    /// Reject the records, so that they are not delivered again
    #[arg(long, conflicts_with = "release")]
    reject: bool,
    /// Release the records, so that they are delivered again
    #[arg(long)]
    release: bool,
    /// Reject a record that cannot be formatted instead of exiting
    #[arg(long)]
    reject_message_on_error: bool,
    /// Formatter class, as for kafka-console-consumer
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// Formatter property, as for kafka-console-consumer; also print.delivery
    #[arg(long = "formatter-property", alias = "property", value_name = "NAME=VALUE", value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// A file of formatter properties
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// Deserializer class for keys, such as org.apache.kafka.common.serialization.LongDeserializer
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// Deserializer class for values
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// Print lifecycle events for Kafka's system tests
    #[arg(long, hide = true)]
    enable_systest_events: bool,
    /// A consumer property, such as client.id=x; overrides --command-config
    #[arg(long = "command-property", alias = "consumer-property", value_name = "NAME=VALUE",
          value_parser = parse_property)]
    consumer_properties: Vec<(String, String)>,
}

impl KafkaConsoleShareConsumer {
    /// Kafka: `ConsoleShareConsumer`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        let formatter = self.formatter()?;
        let options = self.server.options_with(&self.consumer_properties)?;
        let (named, known) = (self.group.as_deref(), options.properties.get("group.id"));
        if let (Some(named), Some(known)) = (named, known)
            && named != known
        {
            let what = "The group ids provided in different places do not match";
            return Err(Failure::new(Exit::Usage, what, format!("'{named}' and '{known}'")));
        }
        let group = named.or(known).unwrap_or("console-share-consumer");
        let config = sharing::config(&options, "console-share-consumer", group)?;
        options.knock()?;
        let runtime = runtime(&options)?;
        let mut client = spawn(&runtime, ShareConsumer::new(config, entropy()));
        watch(&runtime, &client);
        let mut count = 0;
        let done = runtime.block_on(async {
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
            client.command(ShareCommand::Subscribe([self.topic.as_str().into()].into())).await;
            let done = tokio::select! {
                done = self.read(&mut client, &formatter, &mut count) => done,
                () = signals.next() => Ok(()),
            };
            sharing::close(&mut client, |_| {}).await;
            done
        });
        eprintln!("Processed a total of {count} messages");
        if self.enable_systest_events {
            print_line("shutdown_complete");
        }
        done
    }

    async fn read(
        &self,
        client: &mut Client<ShareConsumer>,
        formatter: &Formatter,
        count: &mut u64,
    ) -> Outcome {
        let decision = match (self.reject, self.release) {
            (true, _) => Decision::Reject,
            (_, true) => Decision::Release,
            _ => Decision::Accept,
        };
        let mut last = Instant::now();
        loop {
            let left = self.max_messages.map_or(u64::MAX, |end| end.saturating_sub(*count));
            if left == 0 || self.timeout_ms.is_some_and(|ms| last.elapsed() >= Duration::from_millis(ms)) {
                return Ok(());
            }
            let max_records = usize::try_from(left.min(500)).expect("at most 500");
            client.command(ShareCommand::Poll { max_records, timeout_ms: POLL_MS }).await;
            let records = loop {
                if let ShareOutcome::Polled(records) = sharing::next(client).await? {
                    break records;
                }
            };
            if !records.is_empty() {
                last = Instant::now();
            }
            for (index, shared) in records.iter().enumerate() {
                let written = {
                    let mut stdout = klamm_net_client::terminal::RecordOutput::lock();
                    let written = formatter.write(&mut stdout, &shared.record, Some(shared.delivery_count));
                    written.and_then(|()| stdout.flush())
                };
                let Err(error) = written else {
                    sharing::decide(client, shared, decision).await;
                    *count += 1;
                    continue;
                };
                if self.reject_message_on_error && error.kind() == io::ErrorKind::InvalidData {
                    let (partition, offset) = (&shared.record.partition, shared.record.offset);
                    say(&format!("rejecting {partition} at offset {offset}: {error}"));
                    sharing::decide(client, shared, Decision::Reject).await;
                    *count += 1;
                    continue;
                }
                // Somebody else may have more luck with it, and with what comes behind it.
                for shared in &records[index..] {
                    sharing::decide(client, shared, Decision::Release).await;
                }
                return match error.kind() {
                    io::ErrorKind::BrokenPipe => Ok(()),
                    _ => Err(Failure::new(Exit::Failure, "cannot write the output", error)),
                };
            }
        }
    }

    fn formatter(&self) -> Result<Formatter, Failure> {
        let mut properties = Vec::new();
        if let Some(file) = &self.formatter_config {
            let file = Properties::read(file)?;
            properties.extend(file.pairs().map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        let classes =
            [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        for (name, class) in classes {
            properties.extend(class.clone().map(|class| (name.to_owned(), class)));
        }
        properties.extend(self.properties.iter().cloned());
        Formatter::new(self.formatter.as_deref(), &properties)
    }
}
