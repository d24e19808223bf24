//! One log directory: who it belongs to, what lies in it, and the checkpoints over all its logs.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::Response;
use klamm_wire::{ClusterId, Uuid};

use crate::connection::Ticket;
use crate::disk::{Checkpoint, DirIndex, DiskErrorKind, Path};
use crate::properties;
use crate::sorted::{SortedMap, SortedSet};
use crate::types::{BrokerId, Offset, TopicIdPartition, TopicPartition};

/// Names of the files of a directory that are not logs.
pub(crate) const META_PROPERTIES: &str = "meta.properties";
pub(crate) const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
pub(crate) const BROKER_EPOCH: &str = "klamm.broker.epoch";
/// Names the logs that Kafka has written, one in a line.
pub(crate) const KAFKAS_LOGS: &str = "klamm.logs-from-kafka";
/// What a fresh cluster begins with. Kafka: `BootstrapDirectory`.
pub(crate) const BOOTSTRAP: &str = "bootstrap.checkpoint";
/// Present while `klamm backup restore` writes the directory.
pub(crate) const RESTORE_MARKER: &str = "klamm.restore-incomplete";
pub(crate) const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";

/// What is known of a log directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Directory {
    pub(crate) index: DirIndex,
    /// Why it is not touched any more.
    pub(crate) failed: Option<DiskErrorKind>,
    pub(crate) standing: Standing,
    pub(crate) meta: Option<MetaProperties>,
    /// Whether the last stop was orderly.
    pub(crate) clean: bool,
    /// Broker epoch of the life that stopped in order; -1 if none did.
    pub(crate) previous_broker_epoch: i64,
    /// Broker epoch of the last life that has held anything here, however it ended; -1 if none did.
    pub(crate) synced_broker_epoch: i64,
    /// Logs found: directory name to topic and, if its file could be read, topic id.
    pub(crate) logs: SortedMap<TopicPartition, Option<Uuid>>,
    /// Of these, the ones that held something.
    pub(crate) written: SortedSet<TopicPartition>,
    /// Logs that were there before Klamm had written anything: see [`Opening`](crate::log::Opening::is_from_kafka).
    pub(crate) from_kafka: SortedSet<TopicPartition>,
    /// How many partitions of this broker lie here and are not in `logs` any more.
    pub(crate) held: usize,
    /// Names to remove before anything is opened.
    pub(crate) rubbish: Vec<String>,
    /// Logs that have no place here are on their way out.
    pub(crate) clearing: bool,
    /// Whether this start has made it a log directory: no life before has held anything here.
    pub(crate) is_new: bool,
    /// A file from when the directory was formatted: with which features and settings a cluster begins. Empty without one.
    pub(crate) beginning: Bytes,
    /// How often it is being told which life it belongs to.
    pub(crate) signing: u32,
    /// As read at start.
    pub(crate) recovery_points: SortedMap<TopicPartition, Offset>,
    pub(crate) log_start_offsets: SortedMap<TopicPartition, Offset>,
    pub(crate) high_watermarks: SortedMap<TopicPartition, Offset>,
    pub(crate) first_dirty_offsets: SortedMap<TopicPartition, Offset>,
    /// Logs that were synced since it was last written down, and those it was written down of since all recovery points were.
    pub(crate) synced: SortedSet<TopicIdPartition>,
    pub(crate) synced_before: SortedSet<TopicIdPartition>,
    /// Whether the last life has left such a file.
    pub(crate) has_synced_offsets: bool,
    /// What the checkpoint of compaction says, or is about to.
    pub(crate) first_dirty_written: SortedMap<TopicPartition, Offset>,
    /// Checkpoints on their way to the disk.
    pub(crate) writing: SortedSet<Checkpoint>,
    /// Of these, the ones that have to be written again.
    pub(crate) stale: SortedSet<Checkpoint>,
    /// Of the checkpoints by which a log is opened, those that may still speak of a log of an earlier topic.
    /// Until there are none, no log is created: it could be opened by what was true of its namesake.
    pub(crate) forgetting: SortedSet<Checkpoint>,
    /// Deleted logs that the checkpoints on the disk may still list. They are dropped with the next periodic checkpoints, or as soon
    /// as a new log needs one of the names.
    pub(crate) deleted_names: SortedSet<TopicPartition>,
    /// Answers that leave once the log starts that are written next, or now, are durable.
    pub(crate) after_log_starts: Vec<(Ticket, Response)>,
    pub(crate) after_next_log_starts: Vec<(Ticket, Response)>,
    /// Logs that begin lower than before, and are emptied once the log starts that are written next, or now, are durable, and then
    /// the recovery points.
    pub(crate) begin_lower: Vec<TopicIdPartition>,
    pub(crate) begin_lower_next: Vec<TopicIdPartition>,
    /// Logs that are cut once the recovery points that are written next, or now, are durable.
    pub(crate) after_recovery_points: Vec<TopicIdPartition>,
    pub(crate) after_next_recovery_points: Vec<TopicIdPartition>,
}

/// How far this start has come with a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Standing {
    /// It is being read.
    Unread,
    /// It is empty, and gets its `meta.properties` once the others have said which cluster this is.
    New,
    /// It is ours.
    Ready,
}

/// `meta.properties`: whose directory this is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct MetaProperties {
    pub(crate) cluster_id: ClusterId,
    pub(crate) node_id: BrokerId,
    pub(crate) directory_id: Uuid,
}

impl Directory {
    /// A log of that name is made: what was read at start speaks of one before, and must not be written down for this one.
    pub(crate) fn forget(&mut self, name: &TopicPartition) {
        for known in [
            &mut self.recovery_points,
            &mut self.log_start_offsets,
            &mut self.high_watermarks,
            &mut self.first_dirty_offsets,
        ] {
            known.remove(name);
        }
    }

    pub(crate) fn new(index: DirIndex) -> Self {
        Self {
            index,
            failed: None,
            standing: Standing::Unread,
            meta: None,
            clean: false,
            previous_broker_epoch: -1,
            synced_broker_epoch: -1,
            logs: SortedMap::new(),
            written: SortedSet::new(),
            from_kafka: SortedSet::new(),
            held: 0,
            rubbish: Vec::new(),
            clearing: false,
            is_new: false,
            beginning: Bytes::new(),
            signing: 0,
            recovery_points: SortedMap::new(),
            log_start_offsets: SortedMap::new(),
            high_watermarks: SortedMap::new(),
            first_dirty_offsets: SortedMap::new(),
            synced: SortedSet::new(),
            synced_before: SortedSet::new(),
            has_synced_offsets: false,
            first_dirty_written: SortedMap::new(),
            writing: SortedSet::new(),
            stale: SortedSet::new(),
            forgetting: SortedSet::new(),
            deleted_names: SortedSet::new(),
            after_log_starts: Vec::new(),
            after_next_log_starts: Vec::new(),
            begin_lower: Vec::new(),
            begin_lower_next: Vec::new(),
            after_recovery_points: Vec::new(),
            after_next_recovery_points: Vec::new(),
        }
    }

    /// Whether it can be used, as far as is known.
    pub(crate) fn is_online(&self) -> bool {
        self.failed.is_none()
    }

    /// Whether it was added to a node that had others: it holds nothing, and says nothing about the last life.
    pub(crate) fn is_added(&self) -> bool {
        self.is_new && self.index > 0
    }

    /// The id in its `meta.properties`, if that was read.
    pub(crate) fn id(&self) -> Option<Uuid> {
        self.meta.as_ref().map(|meta| meta.directory_id)
    }

    /// A path below this directory.
    pub(crate) fn path(&self, name: &str) -> Path {
        Path::new(self.index, name)
    }

    /// The root of this directory.
    pub(crate) fn root(&self) -> Path {
        self.path("")
    }
}

/// The file of a checkpoint.
pub(crate) fn checkpoint_name(checkpoint: Checkpoint) -> &'static str {
    match checkpoint {
        Checkpoint::RecoveryPoint => "recovery-point-offset-checkpoint",
        Checkpoint::LogStartOffset => "log-start-offset-checkpoint",
        Checkpoint::HighWatermark => "replication-offset-checkpoint",
    }
}

impl MetaProperties {
    /// The file's content, in Java's properties format.
    pub(crate) fn encode(&self) -> Bytes {
        let Self { cluster_id, node_id, directory_id } = self;
        let cluster_id = properties::escape(&cluster_id.text());
        let text = format!(
            "#\nversion=1\ncluster.id={cluster_id}\nnode.id={node_id}\ndirectory.id={directory_id}\n"
        );
        Bytes::from(text)
    }

    /// Reads the file.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub(crate) fn parse(content: &[u8]) -> Result<Self, String> {
        let text = core::str::from_utf8(content).map_err(|_| String::from("it is not a text file"))?;
        let entries = properties::parse(text)
            .map_err(|at| format!("line {} has an invalid escape sequence", at.line))?;
        let values: SortedMap<&str, &str> =
            entries.iter().map(|entry| (&*entry.key, entry.value.trim())).collect();
        let value = |key: &str| values.get(key).copied().ok_or_else(|| format!("{key} is missing"));
        let node_id = values.get("node.id").or_else(|| values.get("broker.id"));
        let node_id = node_id.ok_or("node.id is missing")?;
        let id = |key: &str, text: &str| {
            Uuid::from_base64(text).ok_or_else(|| format!("{key} {text:?} is not a valid id"))
        };
        Ok(Self {
            cluster_id: match value("cluster.id")? {
                "" => return Err("cluster.id is empty".into()),
                text => text.into(),
            },
            node_id: node_id.parse().map_err(|_| format!("node.id {node_id:?} is not a number"))?,
            directory_id: match values.get("directory.id") {
                Some(text) => id("directory.id", text)?,
                None => Uuid::ZERO,
            },
        })
    }
}

/// The topic and partition that a directory name stands for.
pub(crate) fn parse_log_name(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    let digits = !partition.is_empty() && partition.bytes().all(|byte| byte.is_ascii_digit());
    let partition = digits.then(|| partition.parse().ok())??;
    (!topic.is_empty()).then(|| TopicPartition { topic: topic.into(), partition })
}

/// The file of the logs that Kafka has written.
pub(crate) fn encode_names<'a>(names: impl Iterator<Item = &'a TopicPartition>) -> Bytes {
    names.map(|name| format!("{name}\n")).collect::<String>().into()
}

/// The other way round. A line that is no name is left out.
pub(crate) fn parse_names(content: &[u8]) -> SortedSet<TopicPartition> {
    String::from_utf8_lossy(content).lines().filter_map(parse_log_name).collect()
}

/// The topic id in a `partition.metadata` file.
pub(crate) fn parse_partition_metadata(content: &[u8]) -> Option<Uuid> {
    let text = core::str::from_utf8(content).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("topic_id:"))?;
    Uuid::from_base64(line.trim())
}

/// The file that says which life a directory belongs to.
pub(crate) fn encode_epoch(broker_epoch: i64) -> Bytes {
    Bytes::from(format!("0\n{broker_epoch}\n"))
}

/// The broker epoch in such a file; -1 if it cannot be read: then nobody vouches for what lies beside it.
pub(crate) fn parse_epoch(content: &[u8]) -> i64 {
    let text = core::str::from_utf8(content).unwrap_or_default();
    match text.split('\n').collect::<Vec<_>>()[..] {
        ["0", epoch, ""] => epoch.parse().unwrap_or(-1),
        _ => -1,
    }
}

/// The clean-shutdown marker of this broker epoch.
pub(crate) fn encode_marker(broker_epoch: i64) -> Bytes {
    Bytes::from(format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}"))
}

/// The broker epoch in a clean-shutdown marker; -1 if it cannot be read.
pub(crate) fn parse_marker(content: &[u8]) -> i64 {
    let text = core::str::from_utf8(content).unwrap_or_default().to_string();
    let digits = text.split("\"brokerEpoch\"").nth(1).unwrap_or_default();
    let digits: String = digits
        .chars()
        .skip_while(|c| matches!(c, ':' | ' '))
        .take_while(|c| *c != '}' && *c != ',')
        .collect();
    digits.trim().parse().unwrap_or(-1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a directory written here is recognised here, and by Kafka's names.
    #[test]
    fn meta_properties_read_back_as_written() {
        let meta =
            MetaProperties { cluster_id: Uuid([7; 16]).into(), node_id: 7, directory_id: Uuid([9; 16]) };
        assert_eq!(MetaProperties::parse(&meta.encode()), Ok(meta.clone()));
        for id in ["MkU3OEVBNTcwNTJENDM2Qk", "my-cluster", "a=b: c\\ü"] {
            let meta = MetaProperties { cluster_id: id.into(), ..meta.clone() };
            assert_eq!(MetaProperties::parse(&meta.encode()), Ok(meta));
        }
    }

    /// Goal: a damaged file is refused with the reason, never guessed at.
    #[test]
    fn damaged_meta_properties_say_what_is_wrong() {
        assert_eq!(MetaProperties::parse(b"version=1\nnode.id=1\n").unwrap_err(), "cluster.id is missing");
        assert!(
            MetaProperties::parse(b"cluster.id=AAAAAAAAAAAAAAAAAAAAAQ\nnode.id=x\n")
                .unwrap_err()
                .contains("not a number")
        );
        assert!(MetaProperties::parse(&[0xff, 0xfe]).unwrap_err().contains("not a text file"));
    }

    /// Goal: topics may hold dashes; what is not `<topic>-<n>` is no log.
    #[test]
    fn log_names_split_at_the_last_dash() {
        let name = parse_log_name("a-b-12").expect("a log");
        assert_eq!((&*name.topic, name.partition), ("a-b", 12));
        for other in ["a", "a-", "-1", "a-b", "a-1.uuid-delete", "a-+1"] {
            assert_eq!(parse_log_name(other), None, "{other}");
        }
    }

    /// Goal: a directory says whose it was, or nothing.
    #[test]
    fn broker_epoch_reads_back() {
        assert_eq!(parse_epoch(&encode_epoch(42)), 42);
        for damaged in [&b""[..], b"0\n4", b"1\n42\n", b"0\n4 2\n", b"0\n\xff\n"] {
            assert_eq!(parse_epoch(damaged), -1, "{damaged:?}");
        }
    }

    /// Goal: the marker's epoch survives; a marker of unknown form counts as epoch -1.
    #[test]
    fn clean_shutdown_marker_reads_back() {
        assert_eq!(parse_marker(&encode_marker(42)), 42);
        assert_eq!(parse_marker(b"{\"version\": 0, \"brokerEpoch\": 17}"), 17);
        assert_eq!(parse_marker(b""), -1);
    }
}
