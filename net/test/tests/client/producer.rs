//! Sending, backpressure and transactions.

use std::time::Duration;

use klamm_net_client::{Acks, Codec, ErrorKind, Record};
use klamm_test::TestBroker;
use tokio::time::timeout;

use crate::{bounded, fill, group, partition, reader, text};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_share_a_small_buffer_and_each_record_gets_its_offset() {
    let broker = TestBroker::start().await;
    bounded(async {
        let producer = broker.config().set("buffer.memory", 4096).compression(Codec::Lz4).producer().await?;
        let task = |task| {
            let producer = producer.clone();
            tokio::spawn(async move {
                let mut deliveries = Vec::new();
                for number in 0..300 {
                    let value = format!("{task}-{number}");
                    deliveries.push((
                        producer.enqueue(Record::to("t").value(&value).header("h", "x")).await?,
                        value,
                    ));
                    assert!(producer.metrics().buffered_bytes <= 4096);
                }
                Ok::<_, klamm_net_client::Error>(deliveries)
            })
        };
        let mut written = Vec::new();
        for task in [0, 1, 2].map(task) {
            let first = written.len();
            for (delivery, value) in task.await.expect("it does not panic")? {
                written.push((delivery.await?.offset.expect("an offset"), value));
            }
            assert!(written[first..].is_sorted(), "the order of a task is kept");
        }
        written.sort();
        let mut consumer = reader(&broker, "t").await?;
        for expected in written {
            let record = consumer.recv().await?;
            assert_eq!(((record.offset, text(&record)), record.headers.len()), (expected, 1));
        }
        producer.close().await?;
        assert_eq!(producer.send(Record::to("t")).await.expect_err("closed").kind(), ErrorKind::Closed);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_record_that_found_no_room_is_never_sent() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "t", 1, 0).await?;
        let config = broker.config().set("buffer.memory", 200).set("max.block.ms", 1000);
        let producer = config.producer().await?;
        producer.send(Record::to("t").value("first")).await?;
        broker.server().pause();
        let (large, other) = ("a".repeat(120), "b".repeat(120));
        let accepted = producer.enqueue(Record::to("t").value(&large)).await?;
        let cancelled =
            timeout(Duration::from_millis(10), producer.enqueue(Record::to("t").value(&other))).await;
        assert!(cancelled.is_err());
        let error = producer.enqueue(Record::to("t").value(&other)).await.expect_err("the buffer is full");
        assert_eq!((error.kind(), error.is_retriable()), (ErrorKind::BufferFull, true));
        broker.server().resume();
        assert_eq!(accepted.await?.offset, Some(1));
        assert_eq!(producer.send(Record::to("t").value("last")).await?.offset, Some(2));
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_dropped_producer_sends_its_records_also_without_acknowledgements() {
    let broker = TestBroker::start().await;
    bounded(async {
        let config = broker.config().acks(Acks::None).set("buffer.memory", 2000).set("linger.ms", 1);
        let producer = config.producer().await?;
        for number in 0..200 {
            producer.enqueue(Record::to("t").value(&number.to_string())).await?;
        }
        drop(producer);
        let mut consumer = reader(&broker, "t").await?;
        for number in 0..200 {
            assert_eq!(text(&consumer.recv().await?), number.to_string());
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_transaction_commits_records_and_offsets_together() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "in", 1, 3).await?;
        let mut consumer = group(&broker).set("enable.auto.commit", false).consumer().await?;
        consumer.subscribe(["in"])?;
        let config = broker.config().transactional_id("x");
        let producer = config.producer().await?;
        assert_eq!(
            producer.commit_transaction().await.expect_err("none is open").kind(),
            ErrorKind::InvalidUse
        );
        for commits in [true, false, true] {
            let record = consumer.recv().await?;
            producer.begin_transaction()?;
            producer.send(Record::to("out").value(&format!("{}-{commits}", text(&record)))).await?;
            producer.send_offsets(consumer.group_offsets()?)?;
            if commits {
                // A commit whose future is dropped continues.
                let _ = timeout(Duration::ZERO, producer.commit_transaction()).await;
                producer.commit_transaction().await?;
                consumer.mark_committed();
            } else {
                producer.abort_transaction().await?;
                consumer.rewind();
            }
        }
        let mut output = reader(&broker, "out").await?;
        assert_eq!([text(&output.recv().await?), text(&output.recv().await?)], ["0-true", "1-true"]);
        let committed = consumer.committed(vec![partition("in", 0)]).await?;
        assert_eq!(committed[&partition("in", 0)].as_ref().map(|committed| committed.offset), Some(2));

        producer.begin_transaction()?;
        producer.send(Record::to("out")).await?;
        let _successor = config.producer().await?;
        let fenced = producer.commit_transaction().await.expect_err("it is fenced");
        assert_eq!((fenced.kind(), fenced.is_retriable()), (ErrorKind::TransactionFatal, false));
        Ok(())
    })
    .await;
}
