//! Creates the audit topic, and writes each line to it at least once.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use klamm_net_client::klamm_client::ClusterConfig;
use klamm_net_client::klamm_client::admin::NewTopic;
use klamm_net_client::klamm_client::producer::ProducerConfig;
use klamm_net_client::{Admin, Connector, ErrorCode, Producer, Record};

use crate::RETRY;
use crate::queue::Queue;

const TIMEOUT_MS: u32 = 30_000;
/// How often a lasting failure is logged.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// 90 days, and 1 GiB.
const CONFIGS: [(&str, &str); 4] = [
    ("cleanup.policy", "delete"),
    ("retention.ms", "7776000000"),
    ("retention.bytes", "1073741824"),
    ("segment.bytes", "104857600"),
];

type Error = Box<dyn std::error::Error + Send + Sync>;

pub(crate) fn check_name(name: &str) -> io::Result<()> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    match name.len() <= 249 && name.bytes().all(is_legal) && !matches!(name, "." | "..") {
        true => Ok(()),
        false => Err(io::Error::other(format!("'{}' is not a valid topic name", name.escape_debug()))),
    }
}

pub(crate) async fn write(connector: Connector, cluster: ClusterConfig, topic: String, queue: Arc<Queue>) {
    let cluster =
        ClusterConfig { client_id: "klamm-audit".into(), allow_auto_create_topics: false, ..cluster };
    let mut warned: Option<Instant> = None;
    loop {
        queue.front().await;
        let Err(error) = deliver(&connector, &cluster, &topic, &queue).await;

        if warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            warned = Some(Instant::now());
            tracing::error!(%topic, %error, waiting = queue.unwritten(), "cannot write the audit topic; retrying");
        }
        tokio::time::sleep(RETRY).await;
    }
}

async fn deliver(
    connector: &Connector,
    cluster: &ClusterConfig,
    topic: &str,
    queue: &Queue,
) -> Result<Infallible, Error> {
    create(&Admin::new(connector, cluster.clone(), TIMEOUT_MS), topic).await?;

    let producer =
        Producer::new(connector, ProducerConfig { cluster: cluster.clone(), ..ProducerConfig::default() })?;
    loop {
        let mut deliveries = Vec::new();
        for line in queue.front().await {
            deliveries.push(producer.enqueue(Record::to(topic).value(&*line)).await?);
        }
        for delivery in deliveries {
            delivery.await?;
            queue.remove(1);
        }
    }
}

async fn create(admin: &Admin, topic: &str) -> Result<(), Error> {
    if admin.describe_topics(Some(vec![topic.into()])).await?.values().any(Result::is_ok) {
        return Ok(());
    }

    let configs = CONFIGS.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
    let new = NewTopic {
        name: topic.into(),
        partitions: 1,
        replication_factor: -1,
        configs,
        ..NewTopic::default()
    };
    match admin.create_topics(vec![new], false).await?.into_values().find_map(Result::err) {
        Some(error) if error.code != ErrorCode::TOPIC_ALREADY_EXISTS => Err(error.to_string().into()),
        _ => Ok(()),
    }
}
