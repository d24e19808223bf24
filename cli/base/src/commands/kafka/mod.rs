//! Those of Kafka's tools that read or write records, and the options that all of its tools share.

mod console_share_consumer;
mod consumer_perf;
mod dump_log;
mod e2e_latency;
mod producer_perf;
mod share_consumer_perf;
mod verifiable_consumer;
mod verifiable_producer;
mod verifiable_share_consumer;

pub use console_share_consumer::KafkaConsoleShareConsumer;
pub use consumer_perf::KafkaConsumerPerfTest;
pub use dump_log::KafkaDumpLog;
pub use e2e_latency::KafkaE2eLatency;
use klamm_cli_common::kafka_tools::formatter;
pub use klamm_cli_common::kafka_tools::{
    KafkaConsoleConsumer, KafkaConsoleProducer, KafkaServer, TopicFilter, parse_property,
};
pub use producer_perf::KafkaProducerPerfTest;
pub use share_consumer_perf::KafkaShareConsumerPerfTest;
pub use verifiable_consumer::KafkaVerifiableConsumer;
pub use verifiable_producer::KafkaVerifiableProducer;
pub use verifiable_share_consumer::KafkaVerifiableShareConsumer;
