//! `kafka-console-producer`.

use std::collections::BTreeMap;
use std::io::{self, BufReader};
use std::path::PathBuf;

use bytes::Bytes;
use clap::Args;
use klamm_client::producer::{Acks, ProducerConfig, ProducerOutcome, ProducerRecord};
use klamm_common::config::parse_boolean;
use klamm_wire::Str;
use klamm_wire::batch::Codec;

use super::{KafkaServer, parse_property};
use crate::connection::ClusterOptions;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::producing::AcksChoice;
use crate::producing::{ParseLine, Records, produce_lines};
use crate::properties::Properties;
use crate::schemas::{Encoder, Part};

/// Writes the lines of stdin as records, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaConsoleProducer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to produce to
    #[arg(long)]
    topic: String,
    /// Reader property: parse.key, key.separator, parse.headers, headers.delimiter, headers.separator,
    /// headers.key.separator, null.marker, ignore.error
    #[arg(long = "reader-property", alias = "property", value_name = "NAME=VALUE", value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// Compression codec; gzip if the option has no value
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// A file of reader properties
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// A producer property, such as acks=1; overrides --command-config
    #[arg(long = "command-property", alias = "producer-property", value_name = "NAME=VALUE",
          value_parser = parse_property)]
    producer_properties: Vec<(String, String)>,
    /// Wait for each acknowledgement before reading the next line
    #[arg(long)]
    sync: bool,
    /// Required acknowledgements: 0, 1 or all (the default)
    #[arg(long, value_enum)]
    request_required_acks: Option<AcksChoice>,
    /// Batch size in bytes [default: 16384]
    #[arg(long, alias = "max-partition-memory-bytes")]
    batch_size: Option<usize>,
    /// Time to wait for more records before sending a batch, in milliseconds [default: 1000]
    #[arg(long = "timeout", value_name = "MS")]
    linger_ms: Option<u32>,
    /// Maximum time to wait for topic metadata, in milliseconds [default: 60000]
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u32>,
    /// Request timeout in milliseconds [default: 30000]
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u32>,
    /// Maximum number of retries [default: until the delivery timeout]
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<u32>,
    /// Delay before a retry, in milliseconds [default: 100]
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<u32>,
    /// Maximum age of metadata, in milliseconds [default: 300000]
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<u32>,
    /// Buffer size for unsent records, in bytes [default: 33554432]
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<usize>,
    /// Ignored: the operating system chooses the size
    #[arg(long, hide = true, value_name = "BYTES")]
    socket_buffer_size: Option<usize>,
    /// Reader class; only Kafka's LineMessageReader is supported
    #[arg(long, hide = true, value_name = "CLASS")]
    line_reader: Option<String>,
}

/// Kafka's `LineMessageReader`.
#[derive(Debug)]
struct LineReader {
    topic: Str,
    parse_key: bool,
    key_separator: String,
    parse_headers: bool,
    headers_delimiter: String,
    headers_separator: String,
    headers_key_separator: String,
    null_marker: Option<String>,
    ignore_error: bool,
}

impl LineReader {
    fn new(topic: &str, properties: &[(String, String)]) -> Result<Self, Failure> {
        let mut given: BTreeMap<&str, &str> =
            properties.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let mut take = |name: &str, default: &str| given.remove(name).unwrap_or(default).to_owned();
        let is_true = |text: String| parse_boolean(&text) == Some(true);
        let reader = Self {
            topic: topic.into(),
            parse_key: is_true(take("parse.key", "false")),
            key_separator: take("key.separator", "\t"),
            parse_headers: is_true(take("parse.headers", "false")),
            headers_delimiter: take("headers.delimiter", "\t"),
            headers_separator: take("headers.separator", ","),
            headers_key_separator: take("headers.key.separator", ":"),
            null_marker: Some(take("null.marker", "")).filter(|marker| !marker.is_empty()),
            ignore_error: is_true(take("ignore.error", "false")),
        };
        match given.keys().next() {
            None => Ok(reader),
            Some(name) => {
                Err(Failure::new(Exit::Usage, format!("unknown reader property `{name}`"), "see --help"))
            }
        }
    }

    fn parse(&self, line: Vec<u8>) -> Result<ProducerRecord, String> {
        let text = String::from_utf8(line).map_err(|error| error.to_string())?;
        let mut rest = text.as_str();
        let mut cut = |wanted: bool, separator: &str, what: &str| {
            if !wanted {
                return Ok(None);
            }
            match rest.split_once(separator) {
                Some((before, after)) => {
                    rest = after;
                    Ok(Some(before))
                }
                None if self.ignore_error => Ok(None),
                None => Err(format!("No {what} separator found in it")),
            }
        };
        let headers = cut(self.parse_headers, &self.headers_delimiter, "header")?;
        let key = cut(self.parse_key, &self.key_separator, "key")?;
        let bytes = |text: &str| {
            let is_null = self.null_marker.as_deref() == Some(text);
            (!is_null).then(|| Bytes::copy_from_slice(text.as_bytes()))
        };
        let header = |pair: &str| match pair.split_once(&self.headers_key_separator) {
            Some((name, value)) => Ok((name.into(), bytes(value))),
            None if self.ignore_error => Ok((pair.into(), None)),
            None => Err(format!("No header key separator found in pair '{pair}'")),
        };
        let headers = headers.filter(|headers| self.null_marker.as_deref() != Some(headers));
        let headers = headers.into_iter().flat_map(|headers| headers.split(&self.headers_separator));
        Ok(ProducerRecord {
            topic: self.topic.clone(),
            key: key.and_then(bytes),
            value: bytes(rest),
            headers: headers.map(header).collect::<Result<_, _>>()?,
            ..ProducerRecord::default()
        })
    }
}

impl KafkaConsoleProducer {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        self.run_encoded(|_, _| Ok(Vec::new()))
    }

    /// The same with encoders. `encoders` gets the topic and the reader's properties, and removes those that it uses.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run_encoded(
        self,
        encoders: impl FnOnce(&str, &mut Vec<(String, String)>) -> Result<Vec<(Part, Encoder)>, Failure>,
    ) -> Outcome {
        if let Some(class) = self.line_reader.as_deref().filter(|class| !class.ends_with("LineMessageReader"))
        {
            let why = "only Kafka's LineMessageReader is built in";
            return Err(Failure::new(Exit::Usage, format!("cannot read lines with `{class}`"), why));
        }
        let mut reading = Vec::new();
        if let Some(file) = &self.reader_config {
            let file = Properties::read(file)?;
            reading.extend(file.pairs().map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        reading.extend(self.properties.iter().cloned());
        let encoders = encoders(&self.topic, &mut reading)?;
        let reader = LineReader::new(&self.topic, &reading)?;
        let options = self.server.options_with(&self.producer_properties)?;
        let config = self.config(&options)?;
        let in_flight = self.sync.then_some(1);
        let parse: Box<ParseLine> = Box::new(move |line| {
            let mut record = reader.parse(line)?;
            encoders.iter().try_for_each(|(part, encoder)| part.encode(&mut record, encoder))?;
            Ok(Some(record))
        });
        let tell = |outcome: &ProducerOutcome| {
            if let ProducerOutcome::Failed { reason, .. } = outcome {
                eprintln!("ERROR Error when sending message to topic {}: {reason}", self.topic);
            }
        };
        let records = Records { per_transaction: None, in_flight };
        produce_lines(&options, config, BufReader::new(io::stdin()), parse, records, tell)?.outcome()
    }

    /// Settings from everywhere; options are stronger than properties.
    fn config(&self, options: &ClusterOptions) -> Result<ProducerConfig, Failure> {
        let mut config = ProducerConfig {
            cluster: options.config("console-producer")?,
            // Nothing else would come that is worth waiting for.
            linger_ms: if self.sync { 0 } else { 1_000 },
            ..ProducerConfig::default()
        };
        let over = |target: &mut u32, value: Option<u32>| *target = value.unwrap_or(*target);
        over(&mut config.cluster.request_timeout_ms, self.request_timeout_ms);
        over(&mut config.cluster.retry_backoff_ms, self.retry_backoff_ms);
        over(&mut config.cluster.metadata_max_age_ms, self.metadata_expiry_ms);
        options.properties.producer(&mut config)?;
        over(&mut config.linger_ms, self.linger_ms);
        over(&mut config.max_block_ms, self.max_block_ms);
        over(&mut config.retries, self.message_send_max_retries);
        config.batch_size = self.batch_size.unwrap_or(config.batch_size);
        config.buffer_memory = self.max_memory_bytes.unwrap_or(config.buffer_memory);
        if let Some(acks) = self.request_required_acks {
            config.acks = acks.acks();
        }
        config.enable_idempotence &= config.acks == Acks::All && config.retries > 0;
        config.compression = match &self.compression_codec {
            None => config.compression,
            Some(name) => Codec::from_name(name).ok_or_else(|| {
                let what = format!("unknown compression codec `{name}`");
                Failure::new(Exit::Usage, what, "expected none, gzip, snappy, lz4 or zstd")
            })?,
        };
        let least = config.linger_ms.saturating_add(config.cluster.request_timeout_ms);
        config.delivery_timeout_ms = config.delivery_timeout_ms.max(least);
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(properties: &[(&str, &str)]) -> LineReader {
        let owned: Vec<_> = properties.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        LineReader::new("t", &owned).unwrap()
    }

    /// Goal: headers, key and value come apart as in Kafka's tool. Source: `LineMessageReaderTest`.
    #[test]
    fn a_line_is_cut_into_headers_key_and_value() {
        let reader = reader(&[("parse.key", "True"), ("parse.headers", " TRUE "), ("null.marker", "NULL")]);
        let record = reader.parse(b"h0:v0,h1:NULL\tkey\tvalue\twith tab".to_vec()).unwrap();
        assert_eq!(record.key.as_deref(), Some(&b"key"[..]));
        assert_eq!(record.value.as_deref(), Some(&b"value\twith tab"[..]));
        assert_eq!(record.headers, [("h0".into(), Some(Bytes::from_static(b"v0"))), ("h1".into(), None)]);
        assert_eq!(reader.parse(b"NULL\tkey\tNULL".to_vec()).unwrap().value, None);
        assert!(reader.parse(b"no separator".to_vec()).is_err());
    }

    /// Goal: a property that nobody reads is told rather than ignored.
    #[test]
    fn an_unknown_property_is_refused() {
        assert!(LineReader::new("t", &[("parse.kye".into(), "true".into())]).is_err());
    }
}
