//! Every client against the broker in `KLAMM_TEST_BOOTSTRAP`, or else an embedded one. `net/client/kafka` runs this against Apache
//! Kafka.

use std::collections::BTreeSet;

use klamm_net_client::klamm_client::admin::{ConfigChange, ConfigResource, ConfigResourceType};
use klamm_net_client::{ClientConfig, Decision, GroupProtocol, OffsetReset, Record, Result, StartAt};
use klamm_test::TestBroker;

use crate::{bounded, fill, partition, text};

const RECORDS: i32 = 30;

#[tokio::test]
async fn every_client_works() {
    let broker = TestBroker::start().await;
    let config = std::env::var("KLAMM_TEST_BOOTSTRAP").map_or_else(|_| broker.config(), ClientConfig::new);
    bounded(async {
        fill(&config, "in", 3, RECORDS).await?;
        copy_in_a_transaction(&config, GroupProtocol::Classic, "classic").await?;
        copy_in_a_transaction(&config, GroupProtocol::Consumer, "consumer").await?;
        share(&config).await?;
        administer(&config).await
    })
    .await;
}

async fn copy_in_a_transaction(config: &ClientConfig, protocol: GroupProtocol, name: &str) -> Result<()> {
    let admin = config.admin().await?;
    admin.create_topic(name, 1, 1).await?;
    let member = config.clone().group_id(name).group_protocol(protocol).set("enable.auto.commit", false);
    let mut consumer = member.auto_offset_reset(OffsetReset::Earliest).consumer().await?;
    consumer.subscribe(["in"])?;
    let producer = config.clone().transactional_id(name).set("compression.type", "zstd").producer().await?;
    producer.begin_transaction()?;
    producer.send(Record::to(name).value("aborted")).await?;
    producer.abort_transaction().await?;
    producer.begin_transaction()?;
    for _ in 0..RECORDS {
        producer.enqueue(Record::to(name).value(&text(&consumer.recv().await?))).await?;
    }
    producer.send_offsets(consumer.group_offsets()?)?;
    producer.commit_transaction().await?;

    let mut reader = config.clone().set("isolation.level", "read_committed").consumer().await?;
    reader.assign([(partition(name, 0), StartAt::Earliest)])?;
    let mut copies = BTreeSet::new();
    for _ in 0..RECORDS {
        copies.insert(text(&reader.recv().await?));
    }
    assert_eq!(copies, (0..RECORDS).map(|number| number.to_string()).collect());
    let committed = consumer.committed((0..3).map(|index| partition("in", index)).collect()).await?;
    assert_eq!(committed.values().flatten().map(|it| it.offset).collect::<Vec<_>>(), [10, 10, 10]);
    assert!(admin.list_groups().await?.contains_key(name));
    consumer.close().await
}

async fn share(config: &ClientConfig) -> Result<()> {
    let resource = ConfigResource { kind: ConfigResourceType::Group, name: "shared".into() };
    let earliest = ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into());
    let altered = config.admin().await?.alter_configs(resource, vec![earliest], false).await?;
    assert!(altered.values().all(|result| result.is_ok()));
    let mut consumer = config.clone().group_id("shared").share_consumer().await?;
    consumer.subscribe(["in"])?;
    let mut seen = BTreeSet::new();
    while seen.len() <= RECORDS as usize {
        for shared in consumer.poll().await? {
            let delivery = (text(&shared.record), shared.delivery_count);
            if delivery == ("7".into(), 1) {
                consumer.acknowledge(&shared, Decision::Release);
            }
            assert!(seen.insert(delivery));
        }
        consumer.commit().await?;
    }
    assert!(seen.contains(&("7".into(), 2)));
    consumer.close().await
}

async fn administer(config: &ClientConfig) -> Result<()> {
    let (admin, first) = (config.admin().await?, partition("in", 0));
    assert_eq!(admin.delete_records([(first.clone(), 4)].into()).await?[&first], Ok(4));
    let earliest = admin.list_offsets([(first.clone(), -2)].into()).await?;
    assert_eq!(earliest[&first].as_ref().map(|listed| listed.offset), Ok(4));
    assert_eq!(admin.list_group_offsets("classic").await?.len(), 3);
    assert_eq!(admin.create_partitions([("in".into(), 4)].into(), false).await?["in"], Ok(()));
    assert_eq!(admin.delete_groups(vec!["classic".into()]).await?["classic"], Ok(()));
    assert_eq!(admin.delete_topics(vec!["in".into()]).await?["in"], Ok(()));
    Ok(())
}
