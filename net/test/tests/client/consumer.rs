//! Polling, commits, rebalances and share groups.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use futures_core::Stream as _;
use klamm_net_client::klamm_client::admin::{ConfigChange, ConfigResource, ConfigResourceType};
use klamm_net_client::{Decision, Event, GroupProtocol, StartAt};
use klamm_test::TestBroker;

use crate::{bounded, fill, group, partition, text};

#[tokio::test]
async fn commits_cover_exactly_the_returned_records() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "t", 1, 20).await?;
        let admin = broker.config().admin().await?;
        let committed = async || {
            let offsets = admin.list_group_offsets("g").await.expect("the offsets");
            offsets[&partition("t", 0)].as_ref().expect("an offset").offset
        };
        let config = group(&broker).set("auto.commit.interval.ms", 3_600_000);
        let mut consumer = config.consumer().await?;
        consumer.subscribe(["t"])?;
        assert_eq!(consumer.recv().await?.offset, 0);
        consumer.commit().await?;
        assert_eq!(committed().await, 1);

        // A poll that is dropped after it has asked the machine.
        consumer.seek(&partition("t", 0), StartAt::Offset(5))?;
        assert!(poll_fn(|cx| Poll::Ready(Pin::new(&mut consumer).poll_next(cx).is_pending())).await);
        tokio::time::sleep(Duration::from_millis(100)).await;
        consumer.commit().await?;
        assert_eq!(committed().await, 5);
        let record = poll_fn(|cx| Pin::new(&mut consumer).poll_next(cx)).await.expect("it is open")?;
        assert_eq!(record.offset, 5);
        consumer.close().await?;
        assert_eq!(committed().await, 6);
        assert!(poll_fn(|cx| Pin::new(&mut consumer).poll_next(cx)).await.is_none());

        let mut dropped = config.consumer().await?;
        dropped.subscribe(["t"])?;
        assert_eq!(dropped.poll().await?[0].offset, 6);
        drop(dropped);
        let mut successor = config.consumer().await?;
        successor.subscribe(["t"])?;
        assert_eq!(successor.recv().await?.offset, 6, "a dropped consumer does not commit");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_paused_partition_keeps_its_place() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "log-a", 2, 20).await?;
        fill(&broker.config(), "other", 1, 5).await?;
        let mut consumer = group(&broker).consumer().await?;
        consumer.subscribe_pattern("log-.*")?;
        let paused = consumer.recv().await?.partition;
        consumer.pause([paused.clone()]);
        for _ in 0..10 {
            assert_ne!(consumer.recv().await?.partition, paused);
        }
        consumer.resume([paused.clone()]);
        let record = consumer.recv().await?;
        assert_eq!((record.partition, record.offset), (paused, 1));
        assert_eq!(consumer.assignment(), [partition("log-a", 0), partition("log-a", 1)]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_commit_during_revocation_reaches_the_next_owner() {
    for protocol in [GroupProtocol::Classic, GroupProtocol::Consumer] {
        let heartbeats = [
            ("group.consumer.min.heartbeat.interval.ms", "50"),
            ("group.consumer.heartbeat.interval.ms", "50"),
        ];
        let broker = TestBroker::start_with(&heartbeats).await;
        bounded(async {
            fill(&broker.config(), "t", 2, 10).await?;
            let config = group(&broker).group_protocol(protocol).set("enable.auto.commit", false);
            let (mut first, mut second) = (config.consumer().await?, config.consumer().await?);
            first.subscribe(["t"])?;
            for _ in 0..10 {
                first.recv().await?;
            }
            second.subscribe(["t"])?;
            let mut has_committed = false;
            while !second.positions().values().any(Option::is_some) {
                tokio::select! {
                    event = first.next_event() => if let Event::Revoking(_) = event? {
                        assert_eq!(second.assignment(), [], "{protocol:?}");
                        first.commit().await?;
                        has_committed = true;
                    },
                    records = second.poll_timeout(Duration::from_millis(20)) => assert_eq!(records?, [], "{protocol:?}"),
                }
            }
            assert!(has_committed, "{protocol:?}");
            assert_eq!(second.positions().into_values().collect::<Vec<_>>(), [Some(5)], "{protocol:?}");
            Ok(())
        })
        .await;
    }
}

#[tokio::test]
async fn a_share_group_delivers_released_records_again() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "t", 1, 4).await?;
        let resource = ConfigResource { kind: ConfigResourceType::Group, name: "g".into() };
        let earliest = ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into());
        let altered = broker.config().admin().await?.alter_configs(resource, vec![earliest], false).await?;
        assert!(altered.values().all(Result::is_ok));
        let mut consumer = group(&broker).share_consumer().await?;
        consumer.subscribe(["t"])?;
        let mut seen = BTreeSet::new();
        while seen.len() < 5 {
            for shared in consumer.poll().await? {
                if (shared.record.offset, shared.delivery_count) == (2, 1) {
                    consumer.acknowledge(&shared, Decision::Release);
                }
                assert!(seen.insert((text(&shared.record), shared.delivery_count)));
            }
            consumer.commit().await?;
        }
        assert_eq!(
            seen,
            [("0", 1), ("1", 1), ("2", 1), ("2", 2), ("3", 1)]
                .map(|(text, count)| (text.into(), count))
                .into()
        );
        consumer.close().await
    })
    .await;
}
