//! The settings of one query that change its Kafka clients.

use klamm_client::consumer::Isolation;
use klamm_sql::Settings;
use klamm_streams_runtime::ThreadConfig;
use klamm_wire::batch::Codec;

/// The limits of what a request can set. Larger values are lowered to them, because all queries share the server's memory.
const BATCH_BYTES_MAX: i64 = 4 << 20;
const REQUEST_BYTES_MAX: i64 = 64 << 20;
/// Well below the timeout of a request.
const WAIT_MS_MAX: i64 = 5_000;
const TIMEOUT_MS_MAX: i64 = i32::MAX as i64;

pub(crate) fn apply(settings: &Settings, thread: &mut ThreadConfig) {
    let ThreadConfig { producer, consumer, task_timeout_ms, .. } = thread;
    set(settings, "task.timeout.ms", TIMEOUT_MS_MAX, task_timeout_ms);

    set(settings, "batch.size", BATCH_BYTES_MAX, &mut producer.batch_size);
    set(settings, "delivery.timeout.ms", TIMEOUT_MS_MAX, &mut producer.delivery_timeout_ms);
    set(settings, "linger.ms", WAIT_MS_MAX, &mut producer.linger_ms);
    set(settings, "max.request.size", REQUEST_BYTES_MAX, &mut producer.max_request_size);
    set(settings, "transaction.timeout.ms", TIMEOUT_MS_MAX, &mut producer.transaction_timeout_ms);
    producer.compression =
        settings.get("compression.type").and_then(Codec::from_name).unwrap_or(producer.compression);

    set(settings, "fetch.max.wait.ms", WAIT_MS_MAX, &mut consumer.fetch_max_wait_ms);
    set(settings, "fetch.min.bytes", BATCH_BYTES_MAX, &mut consumer.fetch_min_bytes);
    set(settings, "max.partition.fetch.bytes", BATCH_BYTES_MAX, &mut consumer.max_partition_fetch_bytes);
    consumer.isolation = match settings.get("isolation.level") {
        Some("read_committed") => Isolation::ReadCommitted,
        Some(_) => Isolation::ReadUncommitted,
        None => consumer.isolation,
    };
}

/// The least value is 1: without a wait or a size, a consumer would fetch in a busy loop.
fn set<T: TryFrom<i64>>(settings: &Settings, name: &str, max: i64, target: &mut T) {
    if let Some(value) = settings.number(name).and_then(|value| value.clamp(1, max).try_into().ok()) {
        *target = value;
    }
}
