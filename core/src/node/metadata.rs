//! The image of the metadata: what is committed of the metadata log, on every node, whoever decides.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::Batches;
use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{ClusterId, ErrorCode};

use crate::config::{Config, FlushPolicy, TopicConfig};
use crate::connection::Ticket;
use crate::controller::Controller;
use crate::coordinator::{Hosted, ReplicatedState};
use crate::edge::{Effect, Effects, ListenerKind};
use crate::event::Event;
use crate::figures::{Aside, Histogram, Timeline};
use crate::flaw::Flaw;
use crate::image::MetadataImage;
use crate::log::Read;
use crate::node::provisional::Provisional;
use crate::node::{Node, Phase};
use crate::quorum::{FetchPlan, LogView, Quorum};
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, Offset};

/// The quorum, what this node knows of the metadata, and the controller while it decides.
///
/// - The image holds every record below `next` and nothing else.
/// - The controller is here only while this node is active in the quorum and the image holds all that is committed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Metadata {
    pub(crate) quorum: Quorum,
    pub(crate) hosted: Option<Hosted<Controller>>,
    /// This node is to decide, as soon as it knows everything that was decided before.
    pub(crate) is_activating: bool,
    /// The start has read the log up to here; `None` before and after.
    pub(crate) scanned: Option<Offset>,
    is_started: bool,
    /// First offset whose record is not in the image.
    next: Offset,
    /// The users and ACLs of controller listeners, from the start until a leader has said what is committed.
    pub(crate) provisional: Option<Provisional>,
    /// Fetches of others that wait for the disk.
    pub(crate) reads: Vec<(Ticket, FetchPlan)>,
    /// Bytes of the metadata log since the newest snapshot.
    pub(crate) bytes_since_snapshot: u64,
    pub(crate) commits: Aside<Commits>,
    pub(crate) timeline: Aside<Timeline>,
}

/// How long records take to be committed. One offset is watched at a time, as in Kafka's `KafkaRaftMetrics`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commits {
    /// Where the log ended when this node had appended to it, and when that was.
    watched: Option<(Offset, Timestamp)>,
    pub(crate) times: Histogram,
}

impl Commits {
    /// This node leads, and its log ends here.
    pub(crate) fn appended(&mut self, now: Timestamp, end: Offset) {
        self.watched.get_or_insert((end, now));
    }

    fn committed(&mut self, now: Timestamp, end: Offset) {
        if let Some((_, since)) = self.watched.take_if(|(watched, _)| *watched <= end) {
            self.times.record(now.0 - since.0);
        }
    }

    /// This node leads no more.
    pub(crate) fn forget(&mut self) {
        self.watched = None;
    }
}

impl Metadata {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            quorum: Quorum::new(config),
            hosted: None,
            is_activating: false,
            scanned: None,
            is_started: false,
            next: 0,
            provisional: None,
            reads: Vec::new(),
            bytes_since_snapshot: 0,
            commits: Aside::default(),
            timeline: Aside::default(),
        }
    }

    /// Whether this node takes part in the quorum.
    pub(crate) fn is_started(&self) -> bool {
        self.is_started
    }

    pub(crate) fn on_started(&mut self) {
        self.scanned = None;
        self.is_started = true;
    }

    /// First offset whose record is not in the image. Exclusive end of what this node knows.
    pub(crate) fn next(&self) -> Offset {
        self.next
    }

    /// How the metadata log is kept: always synced, whatever the broker does with records.
    pub(crate) fn log_config(config: &Config) -> TopicConfig {
        TopicConfig {
            flush_policy: FlushPolicy::Synced,
            retention_ms: -1,
            retention_bytes: -1,
            max_message_bytes: i32::MAX,
            ..config.topic.clone()
        }
    }
}

impl Node {
    pub(crate) fn cluster_id(&self) -> ClusterId {
        self.directories[0]
            .meta
            .as_ref()
            .expect("directories are read before the metadata")
            .cluster_id
            .clone()
    }

    /// The users and ACLs that apply to a listener instead of the committed ones, if any do.
    pub(crate) fn provisional_image(&self, kind: ListenerKind) -> Option<&MetadataImage> {
        self.metadata
            .provisional
            .as_ref()
            .filter(|_| kind == ListenerKind::Controller)
            .map(Provisional::image)
    }

    /// The image of the newest snapshot; the log has to say what came after.
    pub(crate) fn begin_loading_metadata(&mut self, image: MetadataImage, end: Offset) {
        self.metadata.provisional = Provisional::new(&self.env.config, &image);
        self.env.image = Arc::new(image);
        self.metadata.next = end;
        self.metadata.scanned = Some(end);
    }

    /// A snapshot of another leader replaces what this node knew.
    pub(crate) fn install_snapshot(
        &mut self,
        now: Now,
        fx: &mut Effects,
        end: Offset,
        records: &[MetadataRecord],
    ) {
        let image = MetadataImage::from_snapshot(self.cluster_id(), end, records);
        let before = core::mem::replace(&mut self.env.image, Arc::new(image));
        if before.acls() != self.env.image.acls() && self.env.config.authorizer.is_some() {
            if !self.env.config.has_flaw(Flaw::SnapshotKeepsDecisions) {
                self.access.forget_decisions(&self.env.config);
            }
            let count = self.env.image.acls().len();
            fx.push(Effect::Observe(Event::AccessRules { count }));
        }
        self.metadata.timeline.adopt(&self.env.image);
        self.metadata.provisional = None;
        self.metadata.next = end;
        self.metadata.bytes_since_snapshot = 0;
        self.on_image_replaced(now, fx, &before);
        self.on_image_moved(now, fx);
    }

    /// More of the metadata log is committed.
    pub(crate) fn on_metadata_committed(&mut self, now: Now, fx: &mut Effects, end: Offset) {
        let partition = self.partitions.get_mut(&METADATA_PARTITION).expect("the metadata log is open");
        partition.raise_high_watermark(&mut self.env.cx(now, fx), end);
        self.metadata.commits.committed(now.monotonic, end);
        self.follow_log(now, fx);
    }

    /// Takes into the image what is committed and can be read now.
    pub(crate) fn follow_log(&mut self, now: Now, fx: &mut Effects) {
        let end = self.metadata.quorum.high_watermark();
        if !self.metadata.is_started() || self.phase == Phase::Halted {
            return;
        }
        if self.metadata.hosted.is_some() {
            self.commit_controller(now, fx, end);
        } else if let Err(code) = self.read_committed(now, fx, end) {
            return self.refuse_log(fx, METADATA_PARTITION, code);
        }
        self.on_image_moved(now, fx);
    }

    /// Reads on in the metadata log, to `end` or to where the disk has to bring it first.
    ///
    /// # Errors
    /// As [`Node::refuse_log`] takes them.
    fn read_committed(&mut self, now: Now, fx: &mut Effects, end: Offset) -> Result<(), ErrorCode> {
        while self.metadata.next < end {
            let partition = self.partitions.get_mut(&METADATA_PARTITION).expect("the metadata log is open");
            if !partition.log.is_open() {
                return Ok(());
            }
            let mut cx = self.env.cx(now, fx);
            let chunk = cx.config.read_chunk_bytes;
            match partition.log.read(&mut cx, self.metadata.next, end, chunk, true) {
                Read::Records { records, next_offset, .. } => {
                    for (offset, at_ms, record) in records_of(records.to_bytes(), self.metadata.next)? {
                        self.take_in_record(now, fx, (offset, at_ms), &record);
                    }
                    self.metadata.next = next_offset;
                }
                Read::Pending => return Ok(()),
                Read::Corrupt | Read::OutOfRange => return Err(ErrorCode::CORRUPT_MESSAGE),
                Read::Failed(_) => return Err(ErrorCode::KAFKA_STORAGE_ERROR),
            }
        }
        Ok(())
    }

    /// What this node has decided itself is committed.
    fn commit_controller(&mut self, now: Now, fx: &mut Effects, end: Offset) {
        let hosted = self.metadata.hosted.as_mut().expect("it was just here");
        let committed = hosted.commit(end);
        for (offset, record) in &committed.records {
            self.take_in_record(now, fx, (*offset, now.wall_ms), record);
        }
        self.metadata.next = end;
        for (ticket, answer) in committed.answers {
            self.controller_answered(fx, ticket, answer);
        }
    }

    /// The record stands at an offset, since a time of the wall clock.
    fn take_in_record(
        &mut self,
        now: Now,
        fx: &mut Effects,
        (offset, at_ms): (Offset, i64),
        record: &MetadataRecord,
    ) {
        let removed = match record {
            // Afterwards nobody knows what it was called.
            MetadataRecord::RemoveTopic(removed) => self.env.image.topic_by_id(removed.topic_id),
            _ => None,
        };
        let removed = removed.map(|topic| topic.name.clone());
        self.metadata.timeline.note(&self.env.config, &self.env.image, (at_ms, offset), record);
        self.state_changes.count(&self.env.image, record);
        Arc::make_mut(&mut self.env.image).apply(offset, record);
        self.on_rules_changed(fx, record);
        self.on_metadata_record(now, fx, record, removed);
    }

    /// The image has everything up to `next`: looks at what waits for that.
    fn on_image_moved(&mut self, now: Now, fx: &mut Effects) {
        let committed = self.metadata.quorum.high_watermark();
        if committed > 0 && self.metadata.next >= committed {
            self.access.loaded();
            self.metadata.provisional.take_if(|provisional| provisional.is_superseded_by(committed));
        }
        self.maybe_host_controller(now, fx);
        self.maybe_register_controller(now, fx);
        self.on_image_of_lifecycle(now, fx);
        if self.metadata.bytes_since_snapshot >= self.env.config.metadata_snapshot_bytes {
            crate::probe::took_effect("metadata.log.max.record.bytes.between.snapshots");
            self.write_metadata_snapshot(now, fx);
        }
    }

    /// Arms the next snapshot by time.
    pub(crate) fn arm_snapshot(&mut self, now: Now) {
        let interval = self.env.config.metadata_snapshot_interval_ms;
        if interval > 0 {
            self.env.timers.arm(Timer::MetadataSnapshot, now.monotonic.after_ms(interval));
        }
    }

    fn write_metadata_snapshot(&mut self, now: Now, fx: &mut Effects) {
        let image = Arc::clone(&self.env.image);
        if image.has_open_transaction() || image.offset < 0 {
            return;
        }
        let log = LogView::of(&self.partitions[&METADATA_PARTITION].log);
        let mut cx = self.env.cx(now, fx);
        let mut records = image.to_records();
        records.retain(|record| match record {
            MetadataRecord::ClientQuota(_) => !cx.config.has_flaw(Flaw::SnapshotOmitsQuotas),
            MetadataRecord::UserScramCredential(_) => !cx.config.has_flaw(Flaw::SnapshotOmitsCredentials),
            _ => true,
        });
        if self.metadata.quorum.write_snapshot(&mut cx, log, image.offset, &records) {
            self.metadata.bytes_since_snapshot = 0;
        }
    }

    /// Time for a snapshot, however little has changed.
    pub(crate) fn on_snapshot_timer(&mut self, now: Now, fx: &mut Effects) {
        self.write_metadata_snapshot(now, fx);
        self.arm_snapshot(now);
    }
}

/// The metadata records in these batches, from `from` on, with their offsets and timestamps. Kinds that this version does not know are passed over.
///
/// # Errors
/// `CORRUPT_MESSAGE`.
pub(super) fn records_of(
    batches: Bytes,
    from: Offset,
) -> Result<Vec<(Offset, i64, MetadataRecord)>, ErrorCode> {
    let corrupt = |_| ErrorCode::CORRUPT_MESSAGE;
    let mut found = Vec::new();
    for batch in Batches::new(batches) {
        let batch = batch.map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        if batch.is_control() {
            continue;
        }
        let base = batch.base_offset();
        for record in batch.records_decompressed(usize::MAX).map_err(corrupt)? {
            let record = record.map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
            let offset = base + i64::from(record.offset_delta);
            let at_ms = batch.timestamp(record.timestamp_delta);
            let decoded = Controller::decode(record.key.as_ref(), record.value.as_ref());
            found.extend(decoded.filter(|_| offset >= from).map(|record| (offset, at_ms, record)));
        }
    }
    Ok(found)
}
