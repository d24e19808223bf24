//! `klamm serve --demo`: two connectors, three queries, and a consumer group that stays behind.

use std::time::{Duration, Instant};

use klamm_cli_common::connection::{AdminSession, ClusterOptions};
use klamm_cli_common::services::{Error, Place, Started, Starting};
use klamm_client::admin::NewTopic;
use klamm_client::consumer::{ConsumerConfig, ConsumerOptions, GroupConfig, OffsetReset};
use klamm_net_client::connector::Connector;
use klamm_net_client::{Consumer, PollOptions, TokioPlatform};
use klamm_service::http::Method;
use serde_json::json;

use crate::http::Http;

const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the group takes for each batch.
const DELAY: Duration = Duration::from_secs(2);
/// Datagen's quickstarts, and the longest pause between their records in milliseconds.
const SOURCES: [(&str, u32); 2] = [("users", 500), ("pageviews", 100)];
const STATEMENTS: [&str; 5] = [
    "CREATE STREAM IF NOT EXISTS pageviews WITH (KAFKA_TOPIC='pageviews', VALUE_FORMAT='AVRO');",
    "CREATE TABLE IF NOT EXISTS users (id STRING PRIMARY KEY) WITH (KAFKA_TOPIC='users', VALUE_FORMAT='AVRO');",
    "CREATE STREAM IF NOT EXISTS visits WITH (KAFKA_TOPIC='visits') AS \
     SELECT users.id AS userid, pageid, regionid, gender FROM pageviews JOIN users ON pageviews.userid = users.id;",
    "CREATE TABLE IF NOT EXISTS regions WITH (KAFKA_TOPIC='regions') AS \
     SELECT regionid, COUNT(*) AS visits FROM visits WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY regionid;",
    "CREATE TABLE IF NOT EXISTS pages WITH (KAFKA_TOPIC='pages') AS SELECT pageid, COUNT(*) AS visits FROM visits GROUP BY pageid;",
];

pub(crate) fn start(place: Place) -> Starting {
    Box::pin(async move {
        let (host, port) = place.brokers.first().ok_or("the node is not a broker")?;
        let cluster = ClusterOptions::of(&if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        });
        let config = ConsumerConfig {
            cluster: cluster.config("analytics")?,
            group: Some(GroupConfig::new("analytics".into())),
            auto_offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::default()
        };
        tokio::task::spawn_blocking(move || create(&cluster, &place)).await??;

        let connector = Connector::from_parts(TokioPlatform::current(), None, None, None);

        let mut consumer =
            Consumer::new(&connector, config, ConsumerOptions::default(), PollOptions::default());
        consumer.subscribe(["visits"])?;
        Ok(Started::new(String::new(), |stopped| async move {
            tokio::select! {
                _ = stopped => {}
                () = follow(&mut consumer) => {}
            }
            // Without a last commit, the next start repeats a few records.
            _ = tokio::time::timeout(Duration::from_secs(2), consumer.close()).await;
            Ok(())
        }))
    })
}

/// What an earlier start has created stays.
fn create(cluster: &ClusterOptions, place: &Place) -> Result<(), Error> {
    let url =
        |service: &str| place.services.iter().find(|(name, _)| *name == service).map(|(_, url)| url.clone());
    let mut admin = AdminSession::open(cluster)?;
    for (topic, interval) in SOURCES {
        let configs = [("retention.ms", "3600000"), ("segment.ms", "600000")]
            .map(|(key, value)| (key.into(), value.into()))
            .into();
        _ = admin.create_topic(
            NewTopic {
                name: topic.into(),
                partitions: 3,
                replication_factor: -1,
                configs,
                ..NewTopic::default()
            },
            false,
        )?;
        let config = json!({
            "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector",
            "kafka.topic": topic,
            "quickstart": topic,
            "max.interval": interval.to_string(),
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "io.confluent.connect.avro.AvroConverter",
        });
        crate::connect::put(url("connect"), &format!("datagen-{topic}"), &config)?;
    }

    let (http, sql, started) =
        (Http::new(Vec::new(), TIMEOUT)?, url("sql").unwrap_or_default() + "/ksql", Instant::now());
    for statement in STATEMENTS {
        let request = json!({"ksql": statement, "streamsProperties": {"auto.offset.reset": "earliest"}});
        // A schema exists only after its connector's first record.
        loop {
            match http.json(Method::POST, &sql, None, Some(&request))? {
                response if response.status().is_success() => break,
                response if started.elapsed() > TIMEOUT => {
                    return Err(String::from_utf8_lossy(response.body()).into());
                }
                _ => std::thread::sleep(Duration::from_millis(200)),
            }
        }
    }
    Ok(())
}

async fn follow(consumer: &mut Consumer) {
    while consumer.poll().await.is_ok() {
        tokio::time::sleep(DELAY).await;
    }
}
