//! The async clients against an embedded broker.

mod any_broker;
mod consumer;
mod errors;
mod mechanisms;
#[allow(dead_code, reason = "its main function")]
#[path = "../../../client/examples/orders.rs"]
mod orders;
mod producer;

use std::time::Duration;

use klamm_net_client::{
    ClientConfig, Consumer, ConsumerRecord, OffsetReset, Record, StartAt, TopicPartition,
};
use klamm_test::TestBroker;

/// Ends a test that would hang.
async fn bounded<T>(test: impl Future<Output = klamm_net_client::Result<T>>) -> T {
    tokio::time::timeout(Duration::from_secs(120), test).await.expect("the test ends").expect("no call fails")
}

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

fn text(record: &ConsumerRecord) -> String {
    String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned()
}

/// Creates a topic, and writes the numbers below `count` to its partitions in turn.
async fn fill(
    config: &ClientConfig,
    topic: &str,
    partitions: i32,
    count: i32,
) -> klamm_net_client::Result<()> {
    config.admin().await?.create_topic(topic, partitions, 1).await?;
    let producer = config.producer().await?;
    for number in 0..count {
        producer.enqueue(Record::to(topic).partition(number % partitions).value(&number.to_string())).await?;
    }
    producer.close().await
}

fn group(broker: &TestBroker) -> ClientConfig {
    broker
        .config()
        .group_id("g")
        .auto_offset_reset(OffsetReset::Earliest)
        .set("heartbeat.interval.ms", 50)
        .set("fetch.max.wait.ms", 20)
}

/// A consumer of the committed records of partition 0.
async fn reader(broker: &TestBroker, topic: &str) -> klamm_net_client::Result<Consumer> {
    let mut consumer = broker.config().set("isolation.level", "read_committed").consumer().await?;
    consumer.assign([(partition(topic, 0), StartAt::Earliest)])?;
    Ok(consumer)
}

#[tokio::test]
async fn the_example_reads_only_its_own_orders() {
    let broker = TestBroker::start().await;
    for _ in 0..2 {
        let totals = bounded(orders::run(broker.config())).await;
        assert_eq!(totals, [("ada".into(), 42), ("bo".into(), 5), ("cy".into(), 7)].into());
    }
}
