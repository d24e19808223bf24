//! The names that Cruise Control's Prometheus sampler asks for: those of the JMX exporter without rules. The class and attribute of a
//! figure stand in the name, the rest is in labels.

use klamm_core::figures::{Histogram, RequestTimes, Traffic};

use super::collect::Reading;
use super::recent::Recent;
use super::strimzi::{ms, name_of};
use super::text::Kind::Gauge;
use super::text::{Labels, Text};

/// One figure of several.
type Pick<T> = fn(&T) -> u64;

/// What of the traffic is told as a rate.
const RATES: [(&str, Pick<Traffic>); 7] = [
    ("BytesInPerSec", |traffic| traffic.bytes_in),
    ("BytesOutPerSec", |traffic| traffic.bytes_out),
    ("MessagesInPerSec", |traffic| traffic.records_in),
    ("ReplicationBytesInPerSec", |traffic| traffic.replicated_in),
    ("ReplicationBytesOutPerSec", |traffic| traffic.replicated_out),
    ("TotalFetchRequestsPerSec", |traffic| traffic.fetches),
    ("TotalProduceRequestsPerSec", |traffic| traffic.produces),
];

/// The requests it asks for.
const REQUESTS: [&str; 3] = ["Produce", "FetchConsumer", "FetchFollower"];

/// Attributes of a histogram, in milliseconds.
const ATTRIBUTES: [(&str, Pick<Histogram>); 4] = [
    ("Max", Histogram::max_ns),
    ("Mean", Histogram::mean_ns),
    ("50thPercentile", |times| times.quantile_ns(500)),
    ("999thPercentile", |times| times.quantile_ns(999)),
];

/// `names` are the labels of the partitions.
pub(super) fn write(text: &mut Text, reading: &Reading, recent: &Recent, names: &[Labels]) {
    traffic(text, recent);
    requests(text, recent);
    let help = "Inputs queued for the request thread. Responses have no shared queue: they go directly \
         to their connection.";
    let mut family = text.family("kafka_network_RequestChannel_Value", Gauge, help);
    for (name, size) in [("RequestQueueSize", reading.queued), ("ResponseQueueSize", 0)] {
        family.add(&Labels::new(&[("name", &name)]), size);
    }
    let syncs = recent.now.syncs.since(&recent.before.syncs);
    let label = Labels::new(&[("name", &"LogFlushRateAndTimeMs")]);
    let rate = recent.rate(recent.now.syncs.count(), recent.before.syncs.count());
    text.family("kafka_log_LogFlushStats_OneMinuteRate", Gauge, "Log syncs per second.").add(&label, rate);
    for (attribute, pick) in ATTRIBUTES {
        let name = format!("kafka_log_LogFlushStats_{attribute}");
        text.family(&name, Gauge, "Log sync time in milliseconds.").add(&label, ms(pick(&syncs)));
    }
    let mut family = text.family("kafka_log_Log_Value", Gauge, "Size of a replica's log in bytes.");
    let mut sizes = family.with("name", "Size");
    for (partition, labels) in reading.partitions.iter().zip(names) {
        sizes.count(labels, partition.size_bytes);
    }
    if reading.process.is_some() {
        let help = "Fraction of time that the request thread is idle, from 0 to 1.";
        let idle = recent.idle(|sample| sample.busy.0, 1);
        text.family("kafka_server_KafkaRequestHandlerPool_OneMinuteRate", Gauge, help)
            .add(&Labels::new(&[("name", &"RequestHandlerAvgIdlePercent")]), idle);
    }
}

fn traffic(text: &mut Text, recent: &Recent) {
    let help = "Rate per second over the last one to two minutes. Without a topic label, the total of \
         all topics.";
    let mut family = text.family("kafka_server_BrokerTopicMetrics_OneMinuteRate", Gauge, help);
    let name = |topic| Labels::new(&[("topic", topic)]);
    let topics: Vec<_> = recent
        .now
        .topics
        .iter()
        .enumerate()
        .map(|(place, (topic, traffic))| (name(topic), traffic, recent.before.topics.get(topic, place)))
        .collect();
    for (name, pick) in RATES {
        let rate = recent.rate(pick(&recent.now.total), pick(&recent.before.total));
        family.add(&Labels::new(&[("name", &name)]), rate);
        let mut of_topics = family.with("name", name);
        for (topic, traffic, before) in &topics {
            of_topics.measure(topic, recent.rate(pick(traffic), before.map_or(0, pick)));
        }
    }
}

fn requests(text: &mut Text, recent: &Recent) {
    let lately: Vec<(&str, RequestTimes)> = REQUESTS
        .into_iter()
        .map(|name| {
            let find = |sample: &super::recent::Sample| {
                let found = sample.requests.iter().find(|(kind, _)| name_of(**kind) == name);
                found.map(|(_, times)| times.clone()).unwrap_or_default()
            };
            let (now, before) = (find(&recent.now), find(&recent.before));
            let since = RequestTimes {
                queued: now.queued.since(&before.queued),
                total: now.total.since(&before.total),
            };
            (name, since)
        })
        .collect();
    let help = "Requests per second over the last one to two minutes.";
    let mut family = text.family("kafka_network_RequestMetrics_OneMinuteRate", Gauge, help);
    for (request, times) in &lately {
        let rate = times.total.count() as f64 / recent.seconds();
        family.add(&Labels::new(&[("name", &"RequestsPerSec"), ("request", request)]), rate);
    }
    let help = "Request time in milliseconds. All time until the response counts as local time.";
    for (attribute, pick) in ATTRIBUTES {
        let name = format!("kafka_network_RequestMetrics_{attribute}");
        let mut family = text.family(&name, Gauge, help);
        for (request, times) in &lately {
            let (queued, total) = (ms(pick(&times.queued)), ms(pick(&times.total)));
            for (name, value) in [
                ("RequestQueueTimeMs", queued),
                ("LocalTimeMs", (total - queued).max(0.0)),
                ("TotalTimeMs", total),
            ] {
                family.add(&Labels::new(&[("name", &name), ("request", request)]), value);
            }
        }
    }
}
