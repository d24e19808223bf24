//! The metrics of one mirrored partition, under the names that Kafka's have after the JMX exporter's usual rules.

use std::time::Duration;

use klamm_service::Metrics;

/// Rates, averages and extremes are those of the last complete window.
pub(super) const WINDOW_MS: i64 = 10_000;

macro_rules! name {
    ($($part:literal),+) => { concat!("kafka_connect_mirror_mirrorsourceconnector_", $($part),+) };
}

macro_rules! summary_names {
    ($name:literal) => {
        [name!($name), name!($name, "_avg"), name!($name, "_min"), name!($name, "_max")]
    };
}

#[derive(Clone, Debug, Default)]
pub(super) struct PartitionMetrics {
    pub(super) current: Window,
    /// With its length in seconds.
    previous: (Window, f64),
    /// Of the complete windows.
    records: u64,
    bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Window {
    /// Acknowledged by the target.
    pub(super) records: u64,
    /// Of the values that were read.
    pub(super) bytes: u64,
    pub(super) age_ms: Summary,
    pub(super) latency_ms: Summary,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Summary {
    count: u64,
    sum: f64,
    /// The last value, the least and the greatest.
    values: [f64; 3],
}

impl Summary {
    /// Counts the time since a record's timestamp, if it has one.
    pub(super) fn observe(&mut self, now_ms: i64, timestamp_ms: i64) {
        if timestamp_ms >= 0 {
            let value = now_ms.saturating_sub(timestamp_ms) as f64;
            let [_, least, most] = if self.count == 0 { [value; 3] } else { self.values };
            self.values = [value, least.min(value), most.max(value)];
            (self.count, self.sum) = (self.count + 1, self.sum + value);
        }
    }

    fn report(
        &self,
        into: &mut Metrics,
        names: [&'static str; 4],
        help: &'static str,
        labels: &[(&str, &str)],
    ) {
        if self.count > 0 {
            let [last, least, most] = self.values;
            let values = [last, self.sum / self.count as f64, least, most];
            names.into_iter().zip(values).for_each(|(name, value)| into.gauge(name, help, labels, value));
        }
    }
}

impl PartitionMetrics {
    pub(super) fn end_window(&mut self, length: Duration) {
        (self.records, self.bytes) = (self.records + self.current.records, self.bytes + self.current.bytes);
        self.previous = (std::mem::take(&mut self.current), length.as_secs_f64());
    }

    pub(super) fn report(&self, into: &mut Metrics, labels: &[(&str, &str)]) {
        let (window, seconds) = &self.previous;
        let rate = |count: u64| count as f64 / seconds.max(1.0);
        into.counter(name!("record_count"), "Records mirrored.", labels, self.records + self.current.records);
        into.counter(name!("byte_count"), "Bytes of values read.", labels, self.bytes + self.current.bytes);
        into.gauge(name!("record_rate"), "Records mirrored per second.", labels, rate(window.records));
        into.gauge(name!("byte_rate"), "Bytes of values read per second.", labels, rate(window.bytes));
        window.age_ms.report(into, summary_names!("record_age_ms"), "Age of records when read.", labels);
        let help = "Age of records when the target has acknowledged them.";
        window.latency_ms.report(into, summary_names!("replication_latency_ms"), help, labels);
    }
}
