//! The names that Kafka's own figures get from the JMX exporter, with the rules of Strimzi and most others: small letters.

use klamm_core::figures::{Histogram, LeaderFigures, PartitionFigures, RequestKind, RequestTimes, Traffic};
use klamm_core::types::METADATA_PARTITION;

use super::collect::Reading;
use super::recent::Recent;
use super::text::Kind::{Counter, Gauge};
use super::text::{Labels, Text};

/// Thousandths that Kafka's histograms tell, as their labels are spelt.
const QUANTILES: [(u32, &str); 6] =
    [(500, "0.50"), (750, "0.75"), (950, "0.95"), (980, "0.98"), (990, "0.99"), (999, "0.999")];

/// `names` are the labels of the partitions.
pub(super) fn write(text: &mut Text, reading: &Reading, recent: &Recent, names: &[Labels]) {
    partitions(text, reading, names);
    replica_manager(text, reading, recent);
    controller(text, reading);
    traffic(text, recent);
    requests(text, reading, recent);
    quorum(text, reading, recent);
    machine(text, reading, recent);
}

/// What is told of a partition that is led here.
type OfLeader = (&'static str, &'static str, fn(&PartitionFigures, LeaderFigures) -> usize);
/// What is told of a log.
type OfLog = (&'static str, &'static str, fn(&PartitionFigures) -> i64);

const OF_LEADER: [OfLeader; 5] = [
    ("replicascount", "Number of replicas of a partition that this broker leads.", |_, led| led.replicas),
    ("insyncreplicascount", "Number of in-sync replicas of a partition that this broker leads.", |_, led| {
        led.in_sync
    }),
    ("underreplicated", "1 if the partition is under-replicated.", |_, led| {
        usize::from(led.is_under_replicated())
    }),
    ("atminisr", "1 if the ISR size equals min.insync.replicas.", |_, led| usize::from(led.is_at_min_isr())),
    ("underminisr", "1 if the ISR is smaller than min.insync.replicas.", |_, led| {
        usize::from(led.is_under_min_isr())
    }),
];

const OF_LOG: [OfLog; 3] = [
    ("size", "Size of a replica's log in bytes.", |it| i64::try_from(it.size_bytes).unwrap_or(i64::MAX)),
    ("logstartoffset", "Log start offset.", |it| it.log_start_offset),
    ("logendoffset", "Log end offset.", |it| it.log_end_offset),
];

fn partitions(text: &mut Text, reading: &Reading, names: &[Labels]) {
    let all = || names.iter().zip(&reading.partitions);
    let led: Vec<_> = all().filter_map(|(labels, it)| Some((labels, it, it.led?))).collect();
    for (name, help, value) in OF_LEADER {
        let name = format!("kafka_cluster_partition_{name}");
        let mut family = text.family(&name, Gauge, help);
        led.iter().for_each(|(labels, it, led)| family.count(labels, value(it, *led)));
    }
    let help = "Records between the last stable offset and the high watermark.";
    let mut family = text.family("kafka_cluster_partition_laststableoffsetlag", Gauge, help);
    led.iter().for_each(|(labels, it, _)| family.count(labels, it.high_watermark - it.last_stable_offset));
    for (name, help, value) in OF_LOG {
        let name = format!("kafka_log_log_{name}");
        let mut family = text.family(&name, Gauge, help);
        all().for_each(|(labels, it)| family.count(labels, value(it)));
    }
}

fn replica_manager(text: &mut Text, reading: &Reading, recent: &Recent) {
    let led = || reading.partitions.iter().filter_map(|partition| partition.led);
    let Traffic { isr_expands, isr_shrinks, failed_isr_updates, .. } = recent.now.total;
    let held = reading.partitions.iter().filter(|partition| partition.id != METADATA_PARTITION).count();
    let replicas = held + reading.node.offline_replicas;
    for (name, help, value) in [
        ("leadercount", "Partitions that this broker leads.", led().count()),
        ("partitioncount", "Replicas on this broker.", replicas),
        (
            "underreplicatedpartitions",
            "Under-replicated partitions that this broker leads.",
            led().filter(LeaderFigures::is_under_replicated).count(),
        ),
        (
            "underminisrpartitioncount",
            "Partitions led by this broker whose ISR is below min.insync.replicas, and which \
             reject acks=all.",
            led().filter(LeaderFigures::is_under_min_isr).count(),
        ),
        (
            "atminisrpartitioncount",
            "Partitions led by this broker whose ISR size equals min.insync.replicas.",
            led().filter(LeaderFigures::is_at_min_isr).count(),
        ),
        ("offlinereplicacount", "Replicas in offline log directories.", reading.node.offline_replicas),
    ] {
        text.one(&format!("kafka_server_replicamanager_{name}"), Gauge, help, value);
    }
    for (name, help, value) in [
        ("isrexpands", "ISR expansions of partitions that this broker leads.", isr_expands),
        ("isrshrinks", "ISR shrinks of partitions that this broker leads.", isr_shrinks),
        ("failedisrupdates", "ISR updates that the controller rejected.", failed_isr_updates),
    ] {
        text.one(&format!("kafka_server_replicamanager_{name}_total"), Counter, help, value);
    }
    text.one(
        "kafka_log_logmanager_offlinelogdirectorycount",
        Gauge,
        "Offline log directories.",
        reading.node.offline_directories,
    );
    let delayed = reading.node.delayed;
    let help = "Delayed requests: produce requests waiting for replicas or the disk, fetch requests \
         waiting for records.";
    let mut family = text.family("kafka_server_delayedoperationpurgatory_purgatorysize", Gauge, help);
    for (name, count) in
        [("Produce", delayed.produces), ("Fetch", delayed.fetches), ("Other", delayed.others)]
    {
        family.add(&Labels::new(&[("delayedOperation", &name)]), count);
    }
}

fn controller(text: &mut Text, reading: &Reading) {
    let cluster = reading.node.cluster;
    for (name, help, value) in [
        ("activecontrollercount", "1 on the active controller.", usize::from(cluster.is_some())),
        (
            "offlinepartitionscount",
            "Partitions without a leader; 0 except on the active controller.",
            reading.cluster.leaderless().count(),
        ),
        (
            "globaltopiccount",
            "Topics in the cluster; 0 except on the active controller.",
            cluster.unwrap_or_default().topics,
        ),
        (
            "globalpartitioncount",
            "Partitions in the cluster; 0 except on the active controller.",
            reading.cluster.count,
        ),
        (
            "preferredreplicaimbalancecount",
            "Partitions whose leader is not the preferred replica; 0 except on the active \
             controller.",
            reading.cluster.imbalanced,
        ),
        (
            "activebrokercount",
            "Online brokers; 0 except on the active controller.",
            cluster.unwrap_or_default().active_brokers,
        ),
        (
            "fencedbrokercount",
            "Fenced brokers; 0 except on the active controller.",
            cluster.unwrap_or_default().fenced_brokers,
        ),
    ] {
        text.one(&format!("kafka_controller_kafkacontroller_{name}"), Gauge, help, value);
    }
    let help = "Unclean leader elections by this controller.";
    let unclean = super::own::count_of(reading, "unclean_election");
    text.one("kafka_controller_controllerstats_uncleanleaderelections_total", Counter, help, unclean);
}

/// What is counted by topic.
type OfTopic = (&'static str, &'static str, fn(&Traffic) -> u64);

const OF_TOPIC: [OfTopic; 9] = [
    ("messagesin", "Records received from producers.", |it| it.records_in),
    ("bytesin", "Bytes received from producers.", |it| it.bytes_in),
    ("bytesout", "Bytes sent to consumers.", |it| it.bytes_out),
    ("replicationbytesin", "Bytes replicated from leaders.", |it| it.replicated_in),
    ("replicationbytesout", "Bytes replicated to followers.", |it| it.replicated_out),
    ("totalproducerequests", "Produce requests, counted once per partition.", |it| it.produces),
    ("failedproducerequests", "Failed produce requests, counted once per partition.", |it| {
        it.failed_produces
    }),
    ("totalfetchrequests", "Fetch requests, counted once per partition.", |it| it.fetches),
    ("failedfetchrequests", "Failed fetch requests, counted once per partition.", |it| it.failed_fetches),
];

fn traffic(text: &mut Text, recent: &Recent) {
    let topics = recent.now.topics.iter();
    let topics: Vec<_> = topics.map(|(topic, traffic)| (Labels::new(&[("topic", topic)]), traffic)).collect();
    for (name, help, value) in OF_TOPIC {
        let name = format!("kafka_server_brokertopicmetrics_{name}_total");
        let mut family = text.family(&name, Counter, help);
        family.add(&Labels::default(), value(&recent.now.total));
        topics.iter().for_each(|(labels, traffic)| family.count(labels, value(traffic)));
    }
}

/// What Kafka calls a kind of request.
pub(super) fn name_of(kind: RequestKind) -> &'static str {
    match kind {
        RequestKind::FetchFollower => "FetchFollower",
        RequestKind::Api(klamm_wire::ApiKey::Fetch) => "FetchConsumer",
        RequestKind::Api(key) => key.name(),
    }
}

fn requests(text: &mut Text, reading: &Reading, recent: &Recent) {
    let kinds: Vec<_> =
        reading.node.requests.iter().map(|(kind, times)| (name_of(*kind), *kind, times)).collect();
    let help = "Completed requests.";
    let mut family = text.family("kafka_network_requestmetrics_requests_total", Counter, help);
    for (name, _, times) in &kinds {
        family.add(&Labels::new(&[("request", name)]), times.total.count());
    }
    for (family_name, help, pick) in [
        (
            "kafka_network_requestmetrics_totaltimems",
            "Total request time in milliseconds over the last one to two minutes, including the \
             wait of long polls.",
            (|times| &times.total) as fn(&RequestTimes) -> &Histogram,
        ),
        (
            "kafka_network_requestmetrics_requestqueuetimems",
            "Request queue time in milliseconds over the last one to two minutes.",
            |times| &times.queued,
        ),
    ] {
        let lately: Vec<_> = kinds
            .iter()
            .map(|(name, kind, times)| {
                let before = recent.before.requests.get(kind);
                (name, before.map_or_else(|| pick(times).clone(), |before| pick(times).since(pick(before))))
            })
            .collect();
        let mut family = text.family(family_name, Gauge, help);
        for (name, times) in &lately {
            for (thousandths, quantile) in QUANTILES {
                let labels = Labels::new(&[("request", *name), ("quantile", &quantile)]);
                family.add(&labels, ms(times.quantile_ns(thousandths)));
            }
        }
        let count = format!("{family_name}_count");
        let mut family = text.family(&count, Counter, "Number of requests.");
        for (name, _, times) in &kinds {
            family.add(&Labels::new(&[("request", name)]), pick(times).count());
        }
    }
}

/// Nanoseconds as milliseconds.
pub(super) fn ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

fn quorum(text: &mut Text, reading: &Reading, recent: &Recent) {
    let quorum = &reading.node.quorum;
    let help = "Always 1; the label is this node's state in the controller quorum.";
    text.family("kafka_server_raftmetrics_current_state", Gauge, help)
        .add(&Labels::new(&[("current_state", &quorum.state)]), 1);
    for (name, help, value) in [
        ("current_leader", "Node id of the quorum leader; -1 if unknown.", quorum.leader.unwrap_or(-1)),
        (
            "current_vote",
            "Node id that this node voted for in the current epoch; -1 for none.",
            quorum.voted.unwrap_or(-1),
        ),
        ("current_epoch", "Current epoch of the controller quorum.", quorum.epoch),
    ] {
        text.one(&format!("kafka_server_raftmetrics_{name}"), Gauge, help, value);
    }
    for (name, help, value) in [
        ("high_watermark", "High watermark of the metadata log.", quorum.high_watermark),
        ("log_end_offset", "Log end offset of the metadata log on this node.", quorum.log_end_offset),
    ] {
        text.one(&format!("kafka_server_raftmetrics_{name}"), Gauge, help, value);
    }
    let new = (recent.now.log_end_offset - recent.before.log_end_offset).max(0) as f64 / recent.seconds();
    let leads = quorum.state == "leader";
    let commits = recent.now.commits.since(&recent.before.commits);
    for (name, help, value) in [
        (
            "append_records_rate",
            "Metadata records per second that this node appended as the leader.",
            if leads { new } else { 0.0 },
        ),
        (
            "fetch_records_rate",
            "Metadata records per second that this node fetched from the leader.",
            if leads { 0.0 } else { new },
        ),
        (
            "commit_latency_avg",
            "Average commit latency of metadata records on the leader, in milliseconds.",
            ms(commits.mean_ns()),
        ),
        (
            "commit_latency_max",
            "Maximum commit latency of metadata records on the leader, in milliseconds.",
            ms(commits.max_ns()),
        ),
    ] {
        text.one(&format!("kafka_server_raftmetrics_{name}"), Gauge, help, value);
    }
    let [requests, responses, bytes_out, bytes_in] = reading.quorum_channel;
    for (name, help, value) in [
        ("request", "Requests sent to other nodes of the controller quorum.", requests),
        ("response", "Responses received from other nodes of the controller quorum.", responses),
        ("outgoing_byte", "Bytes of quorum requests sent.", bytes_out),
        ("incoming_byte", "Bytes of quorum responses received.", bytes_in),
    ] {
        text.one(&format!("kafka_server_raftchannelmetrics_{name}_total"), Counter, help, value);
    }
    let behind = (quorum.high_watermark - quorum.applied_end).max(0);
    let help = "Committed metadata records that this node has not applied yet.";
    text.one("kafka_server_brokermetadatametrics_last_applied_record_lag", Gauge, help, behind);
}

fn machine(text: &mut Text, reading: &Reading, recent: &Recent) {
    let syncs = recent.now.syncs.since(&recent.before.syncs);
    let help = "Log sync time in milliseconds over the last one to two minutes.";
    let mut family = text.family("kafka_log_logflushstats_logflushrateandtimems", Gauge, help);
    for (thousandths, quantile) in QUANTILES {
        family.add(&Labels::new(&[("quantile", &quantile)]), ms(syncs.quantile_ns(thousandths)));
    }
    let count = recent.now.syncs.count();
    text.one("kafka_log_logflushstats_logflushrateandtimems_count", Counter, "Number of log syncs.", count);
    let help = "Open connections of a listener.";
    let mut family = text.family("kafka_server_socket_server_metrics_connection_count", Gauge, help);
    for (listener, open) in &reading.connections {
        family.add(&Labels::new(&[("listener", listener), ("networkProcessor", &0)]), open);
    }
    let Some(process) = &reading.process else { return };
    text.one(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        Gauge,
        "Fraction of time that the network threads are idle, from 0 to 1.",
        recent.idle(|sample| sample.busy.1, process.network.1),
    );
    text.one(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        Gauge,
        "Fraction of time that the single request thread is idle, from 0 to 1.",
        recent.idle(|sample| sample.busy.0, 1),
    );
    if let Some((read, written)) = process.disk {
        let name = "kafka_server_kafkaserver_linux_disk_read_bytes";
        text.one(name, Counter, "Bytes that this process has read from disk.", read);
        let name = "kafka_server_kafkaserver_linux_disk_write_bytes";
        text.one(name, Counter, "Bytes that this process has written to disk.", written);
    }
}
