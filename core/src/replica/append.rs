//! What a leader checks before it appends a produced batch, in Kafka's order.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::ErrorCode;
use klamm_wire::batch::{BatchView, Codec, Inspected, Rebuild};

use crate::config::{CompressionType, TimestampType};
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::log::Verdict;
use crate::replica::{About, Guard, Partition};
use crate::types::Offset;

/// The largest batch that the broker decompresses as a whole, unless `max.message.bytes` is larger. The default limit of consumers.
const DECOMPRESSED_MAX: usize = 128 << 20;

/// Why a batch was refused. Nothing was written and no offset was used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AppendError {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<String>,
    /// Index within the batch and what is wrong with that record.
    pub(crate) records: Vec<(i32, String)>,
}

impl From<ErrorCode> for AppendError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None, records: Vec::new() }
    }
}

impl AppendError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()), records: Vec::new() }
    }
}

/// A batch that may be appended as it is, or must be written anew first.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Prepared {
    /// Append it.
    Ready,
    /// Have it rebuilt outside the logic thread, then append the result.
    Rebuild(Rebuild),
}

/// Where a produced batch stands in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Appended {
    pub(crate) base_offset: Offset,
    /// The high watermark that makes it committed.
    pub(crate) required: Offset,
    /// -1 unless the broker's clock was written into the batch.
    pub(crate) log_append_time_ms: i64,
}

impl Partition {
    /// Checks a produced batch against the topic's settings. Source: Kafka's `LogValidator`.
    ///
    /// # Errors
    /// The code and, where single records are at fault, which; a client must not send the batch again as it is.
    pub(crate) fn prepare(
        &self,
        cx: &Cx<'_>,
        batch: &Bytes,
        facts: &Inspected,
    ) -> Result<Prepared, AppendError> {
        let view =
            BatchView::parse_first(batch).map_err(|_| AppendError::from(ErrorCode::CORRUPT_MESSAGE))?;
        let header = view.header();
        if header.base_offset != 0 {
            return Err(AppendError::new(
                ErrorCode::INVALID_RECORD,
                "the base offset of a produced batch must be 0",
            ));
        }
        self.check_size(batch)?;
        if view.is_control() {
            return Err(AppendError::new(ErrorCode::INVALID_RECORD, "clients may not write control batches"));
        }
        if view.is_transactional() && header.producer_id < 0 {
            return Err(AppendError::new(
                ErrorCode::INVALID_RECORD,
                "a transactional batch needs a producer id",
            ));
        }
        // The client wrote the delta: one more than it may be more than there is.
        if facts.record_count < 1 || header.last_offset_delta != facts.record_count - 1 {
            return Err(AppendError::new(
                ErrorCode::INVALID_RECORD,
                "the record count does not match the last offset delta",
            ));
        }
        if header.producer_id >= 0 && header.base_sequence < 0 {
            return Err(AppendError::new(
                ErrorCode::INVALID_RECORD,
                "a batch with a producer id needs a sequence number",
            ));
        }
        self.check_keys(&view, facts)?;
        self.check_timestamps(cx, &view, facts)?;
        let rebuild = self.needs_rebuild(cx, facts);
        if rebuild.is_some() || self.config.cleanup_policy.compact || self.schema_rules.are_enabled() {
            self.check_decompressed_size(facts)?;
        }
        Ok(rebuild.map_or(Prepared::Ready, Prepared::Rebuild))
    }

    /// Recompression, compaction and schema validation hold all records of a batch in memory.
    fn check_decompressed_size(&self, facts: &Inspected) -> Result<(), AppendError> {
        let limit = usize::try_from(self.config.max_message_bytes).unwrap_or(0).max(DECOMPRESSED_MAX);
        if facts.decompressed_size <= limit {
            return Ok(());
        }
        let message = format!(
            "the batch has {} bytes when decompressed, and a topic that compacts, recompresses or validates schemas accepts {limit}",
            facts.decompressed_size
        );
        Err(AppendError::new(ErrorCode::MESSAGE_TOO_LARGE, message))
    }

    fn check_size(&self, batch: &Bytes) -> Result<(), AppendError> {
        let limit = usize::try_from(self.config.max_message_bytes).unwrap_or(0);
        if batch.len() > limit {
            let message = format!("a batch of {} bytes exceeds max.message.bytes={limit}", batch.len());
            return Err(AppendError::new(ErrorCode::MESSAGE_TOO_LARGE, message));
        }
        if batch.len() > usize::try_from(self.config.segment_bytes).unwrap_or(0) {
            return Err(AppendError::new(
                ErrorCode::RECORD_LIST_TOO_LARGE,
                "the batch exceeds segment.bytes",
            ));
        }
        Ok(())
    }

    /// Compaction needs keys.
    fn check_keys(&self, view: &BatchView, facts: &Inspected) -> Result<(), AppendError> {
        if !self.config.cleanup_policy.compact || !facts.has_null_key {
            return Ok(());
        }
        let message = "a compacted topic does not accept records without a key";
        let records = offending(view, |_, key| key.is_none().then(|| String::from(message)));
        Err(AppendError { code: ErrorCode::INVALID_RECORD, message: Some(message.into()), records })
    }

    fn check_timestamps(&self, cx: &Cx<'_>, view: &BatchView, facts: &Inspected) -> Result<(), AppendError> {
        if view.is_log_append_time() {
            let message = "producers may not set the log-append-time bit";
            return Err(AppendError::new(ErrorCode::INVALID_TIMESTAMP, message));
        }
        if self.config.timestamp_type == TimestampType::LogAppendTime {
            return Ok(());
        }
        let earliest = cx.now.wall_ms.saturating_sub(self.config.timestamp_before_max_ms);
        let latest = cx.now.wall_ms.saturating_add(self.config.timestamp_after_max_ms);
        let allowed = |timestamp: i64| timestamp == -1 || (earliest..=latest).contains(&timestamp);
        if allowed(facts.max_timestamp)
            && (allowed(facts.min_timestamp) || cx.config.has_flaw(Flaw::OldTimestampAccepted))
        {
            return Ok(());
        }
        let records = offending(view, |timestamp, _| {
            (!allowed(timestamp)).then(|| {
                format!("timestamp {timestamp} is outside the allowed range of {earliest} to {latest}")
            })
        });
        let message = Some(String::from("a timestamp is outside the range that the topic allows"));
        Err(AppendError { code: ErrorCode::INVALID_TIMESTAMP, message, records })
    }

    fn needs_rebuild(&self, cx: &Cx<'_>, facts: &Inspected) -> Option<Rebuild> {
        let codec = match self.config.compression_type {
            CompressionType::Producer => facts.codec,
            CompressionType::Codec(codec) => codec,
        };
        let stamp = self.config.timestamp_type == TimestampType::LogAppendTime;
        // Kafka leaves inner deltas of an uncompressed batch as they are.
        let renumber = facts.codec != Codec::None && !facts.consecutive_offset_deltas;
        let wanted = codec != facts.codec || renumber;
        wanted.then(|| Rebuild { codec, log_append_time_ms: stamp.then_some(cx.now.wall_ms) })
    }

    /// Appends a prepared batch, or recognises it as one that was appended before.
    ///
    /// # Errors
    /// Sequence and epoch errors of the idempotent producer (`OUT_OF_ORDER_SEQUENCE_NUMBER`,
    /// `INVALID_PRODUCER_EPOCH`), `INVALID_TXN_STATE` for a transaction that the coordinator does not know of, or that
    /// has ended since `guard` was asked for; sizes that a rebuild has changed, lost leadership.
    pub(crate) fn append_as_leader(
        &mut self,
        cx: &mut Cx<'_>,
        mut batch: Bytes,
        facts: &Inspected,
        guard: Option<Guard>,
    ) -> Result<Appended, AppendError> {
        let epoch = self.leadership().ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        self.check_size(&batch)?;
        let bytes = batch.len() as u64;
        let view = BatchView::parse_first(&batch).expect("a batch that was inspected is valid");
        let header = view.header();
        if header.producer_id >= 0 {
            let verdict = self.log.producers().check(cx, &header);
            if let Verdict::Duplicate { base_offset, last_offset, timestamp } = verdict {
                let required =
                    if cx.config.has_flaw(Flaw::DuplicateAckedEarly) { 0 } else { last_offset + 1 };
                return Ok(Appended { base_offset, required, log_append_time_ms: timestamp });
            }
            if header.attributes.is_transactional() {
                self.check_transaction(cx, About::batch(&header), guard)?;
            }
            if let Verdict::Refuse(code) = verdict {
                return Err(code.into());
            }
            self.settle_verification(header.producer_id);
        }
        let mut facts = facts.clone();
        let mut log_append_time_ms = -1;
        if self.config.timestamp_type == TimestampType::LogAppendTime {
            log_append_time_ms = cx.now.wall_ms;
            batch = view.with_log_append_time(log_append_time_ms);
            facts.min_timestamp = log_append_time_ms;
            facts.max_timestamp = log_append_time_ms;
            facts.offset_of_max_timestamp = 0;
        } else if header.max_timestamp != facts.max_timestamp {
            // The header is the producer's word, the records are what was sent.
            batch = view.with_max_timestamp(false, facts.max_timestamp);
        }
        let appended = self.log.append(cx, batch, &facts, epoch);
        assert!(appended.base_offset <= appended.last_offset, "a batch must cover at least one offset");
        assert_eq!(
            appended.last_offset + 1,
            self.log.log_end_offset(),
            "an append must end at the log end offset"
        );
        assert!(
            appended.base_offset >= self.high_watermark(),
            "an append must not replace committed records"
        );
        self.traffic.bytes_in += bytes;
        self.traffic.records_in += u64::from(facts.record_count.unsigned_abs());
        self.maybe_advance_high_watermark(cx);
        Ok(Appended {
            base_offset: appended.base_offset,
            required: appended.last_offset + 1,
            log_append_time_ms,
        })
    }

    /// Appends a batch this node has made itself: records of a coordinator, control records.
    pub(crate) fn append_own(&mut self, cx: &mut Cx<'_>, batch: Bytes, facts: &Inspected) -> Offset {
        let epoch = self.leadership().expect("only a leader can write records of its own");
        let appended = self.log.append(cx, batch, facts, epoch);
        self.maybe_advance_high_watermark(cx);
        appended.base_offset
    }
}

/// Records that are named at most when a batch is refused, and how much is unpacked to find them: everybody waits meanwhile, and
/// whoever has sent a million wrong ones sees by the first what is wrong.
const OFFENDING_MAX: usize = 1000;
const OFFENDING_UNPACKED: usize = 4 << 20;

/// Index and complaint of each record that `complain` objects to, given timestamp and key. None of a batch that is too large to be
/// looked through.
fn offending(
    view: &BatchView,
    complain: impl Fn(i64, Option<&Bytes>) -> Option<String>,
) -> Vec<(i32, String)> {
    let header = view.header();
    let Ok(records) = view.records_decompressed(OFFENDING_UNPACKED) else { return Vec::new() };
    let complaints = records.without_headers().enumerate().filter_map(|(index, record)| {
        let record = record.ok()?;
        let complaint = complain(header.base_timestamp + record.timestamp_delta, record.key.as_ref())?;
        Some((i32::try_from(index).ok()?, complaint))
    });
    complaints.take(OFFENDING_MAX).collect()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use klamm_wire::batch::BatchBuilder;

    use super::super::sample::led_alone;
    use super::*;
    use crate::config::{CleanupPolicy, Config, TopicConfig};
    use crate::log::Read;
    use crate::log::facts_of;
    use crate::testing::Stage;

    /// What a [`Stage`] begins with.
    const NOW: i64 = 1_700_000_000_000;

    fn new() -> BatchBuilder {
        BatchBuilder::new(Codec::None)
    }

    /// Records of these times; the last one has no key.
    fn finish(mut builder: BatchBuilder, timestamps: &[i64]) -> Bytes {
        for (index, timestamp) in timestamps.iter().enumerate() {
            let key = (index + 1 < timestamps.len()).then_some(&b"key"[..]);
            builder.append(*timestamp, key, Some(b"value"), &[]);
        }
        builder.build().expect("small")
    }

    fn judge(config: TopicConfig, batch: &Bytes, facts: &Inspected) -> Result<Prepared, AppendError> {
        let mut stage = Stage::new(Config::default());
        let partition = led_alone(&mut stage, config);
        partition.prepare(&stage.cx(), batch, facts)
    }

    fn error_of(config: TopicConfig, batch: &Bytes) -> Option<ErrorCode> {
        judge(config, batch, &facts_of(batch)).err().map(|error| error.code)
    }

    /// Goal: a batch that the broker would have to decompress as a whole has a size limit, and any other batch has none.
    #[test]
    fn compaction_and_recompression_limit_the_decompressed_size() {
        let mut builder = new();
        builder.append(NOW, Some(b"key"), Some(b"value"), &[]);
        let batch = builder.build().expect("small");
        let error_of = |config: &TopicConfig, size| {
            let mut facts = facts_of(&batch);
            facts.decompressed_size = size;
            judge(config.clone(), &batch, &facts).err().map(|error| error.code)
        };
        let (mut compacted, mut recompressed) = (TopicConfig::default(), TopicConfig::default());
        compacted.cleanup_policy.compact = true;
        recompressed.compression_type = CompressionType::Codec(Codec::Lz4);

        for config in [&compacted, &recompressed] {
            assert_eq!(error_of(config, DECOMPRESSED_MAX), None);
            assert_eq!(error_of(config, DECOMPRESSED_MAX + 1), Some(ErrorCode::MESSAGE_TOO_LARGE));
        }
        assert_eq!(error_of(&TopicConfig::default(), DECOMPRESSED_MAX + 1), None);
    }

    /// Goal: what no client may write is refused, each for one reason alone. Source: Kafka's `LogValidator`.
    #[test]
    fn a_batch_that_contradicts_itself_is_refused() {
        let error_of = |builder| error_of(TopicConfig::default(), &finish(builder, &[NOW, NOW]));
        let invalid = Some(ErrorCode::INVALID_RECORD);
        assert_eq!(error_of(new()), None);
        assert_eq!(error_of(new().producer(0, 0, 0).transactional()), None);
        assert_eq!(error_of(new().base_offset(1)), invalid);
        assert_eq!(error_of(new().control()), invalid);
        assert_eq!(error_of(new().transactional()), invalid, "nobody's transaction");
        assert_eq!(error_of(new().producer(0, 0, -1)), invalid, "a producer counts its records");
        assert_eq!(error_of(new().last_offset_delta(2)), invalid, "three offsets for two records");
    }

    /// Goal: the largest batch that a topic allows is taken, and no larger one.
    #[test]
    fn a_batch_fits_the_topic_and_its_segments() {
        let batch = finish(new(), &[NOW]);
        let size = i32::try_from(batch.len()).expect("small");
        let error_of = |max_message_bytes, segment_bytes| {
            error_of(TopicConfig { max_message_bytes, segment_bytes, ..TopicConfig::default() }, &batch)
        };
        assert_eq!(error_of(size, size), None);
        assert_eq!(error_of(size - 1, size), Some(ErrorCode::MESSAGE_TOO_LARGE));
        assert_eq!(error_of(size, size - 1), Some(ErrorCode::RECORD_LIST_TOO_LARGE));
    }

    /// Goal: a producer learns which of its records are at fault. Source: KIP-467.
    #[test]
    fn complaints_name_the_records() {
        let batch = finish(new(), &[NOW, NOW]);
        assert_eq!(error_of(TopicConfig::default(), &batch), None, "keys are for compaction");
        let compacted = CleanupPolicy { delete: false, compact: true };
        let config = TopicConfig { cleanup_policy: compacted, ..TopicConfig::default() };
        let error = judge(config.clone(), &batch, &facts_of(&batch)).expect_err("no key");
        let message = String::from("a compacted topic does not accept records without a key");
        assert_eq!((error.code, error.records), (ErrorCode::INVALID_RECORD, vec![(1, message)]));
        let facts = Inspected { has_null_key: false, ..facts_of(&batch) };
        assert_eq!(judge(config, &batch, &facts), Ok(Prepared::Ready));

        let config = TopicConfig {
            timestamp_before_max_ms: 1000,
            timestamp_after_max_ms: 1000,
            ..TopicConfig::default()
        };
        assert_eq!(error_of(config.clone(), &finish(new(), &[NOW - 1000, NOW + 1000, -1])), None);
        let batch = finish(new(), &[NOW - 1000, NOW + 1001, -1, NOW + 1000]);
        let error = judge(config.clone(), &batch, &facts_of(&batch)).expect_err("one is from the future");
        let named: Vec<_> = error.records.iter().map(|(index, _)| *index).collect();
        assert_eq!((error.code, named), (ErrorCode::INVALID_TIMESTAMP, vec![1]));
        let stamped = TopicConfig { timestamp_type: TimestampType::LogAppendTime, ..config };
        assert_eq!(error_of(stamped.clone(), &batch), None, "they are not kept");
        let batch = finish(new().log_append_time(NOW), &[NOW]);
        assert_eq!(
            error_of(stamped, &batch),
            Some(ErrorCode::INVALID_TIMESTAMP),
            "that is for the broker to say"
        );
    }

    /// Goal: a batch stays as the producer made it, unless the topic has a codec of its own, or the offsets of compressed records
    /// are not those they will have.
    #[test]
    fn a_batch_is_written_anew_only_if_it_has_to_be() {
        let prepared = |compression_type, timestamp_type, codec, consecutive_offset_deltas| {
            let batch = finish(BatchBuilder::new(codec), &[NOW, NOW]);
            let facts = Inspected { consecutive_offset_deltas, ..facts_of(&batch) };
            let config = TopicConfig { compression_type, timestamp_type, ..TopicConfig::default() };
            judge(config, &batch, &facts).expect("it is fine")
        };
        let rebuild = |codec, log_append_time_ms| Prepared::Rebuild(Rebuild { codec, log_append_time_ms });
        let (as_sent, gzip) = (CompressionType::Producer, CompressionType::Codec(Codec::Gzip));
        let (created, appended) = (TimestampType::CreateTime, TimestampType::LogAppendTime);
        assert_eq!(prepared(as_sent, created, Codec::Gzip, true), Prepared::Ready);
        assert_eq!(prepared(as_sent, appended, Codec::None, false), Prepared::Ready);
        assert_eq!(prepared(as_sent, created, Codec::Gzip, false), rebuild(Codec::Gzip, None));
        assert_eq!(prepared(gzip, created, Codec::Gzip, true), Prepared::Ready);
        assert_eq!(prepared(gzip, appended, Codec::None, true), rebuild(Codec::Gzip, Some(NOW)));
    }

    /// Goal: a producer that sends a batch again learns where it is, and what has to be committed first. Source: KIP-98.
    #[test]
    fn a_batch_that_comes_again_is_where_it_was() {
        let mut stage = Stage::new(Config::default());
        let mut partition = led_alone(&mut stage, TopicConfig::default());
        let mut append = |batch: Bytes| {
            let facts = facts_of(&batch);
            partition.append_as_leader(&mut stage.cx(), batch, &facts, None)
        };
        let first = Appended { base_offset: 0, required: 2, log_append_time_ms: -1 };
        assert_eq!(append(finish(new(), &[NOW, NOW])), Ok(first));
        let next = Appended { base_offset: 2, required: 4, log_append_time_ms: -1 };
        let batch = finish(new().producer(7, 0, 0), &[NOW, NOW]);
        assert_eq!(append(batch.clone()), Ok(next));
        assert_eq!(append(batch), Ok(Appended { log_append_time_ms: NOW, ..next }));
        let early = append(finish(new().producer(7, 0, 3), &[NOW]));
        assert_eq!(early, Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER.into()));
        let own = finish(new(), &[NOW]);
        assert_eq!(
            partition.append_own(&mut stage.cx(), own.clone(), &facts_of(&own)),
            4,
            "nothing came between"
        );
    }

    /// Goal: the header of a batch has the time of its newest record, or that of the append, whatever the producer says.
    #[test]
    fn the_log_believes_records_and_its_own_clock() {
        for (timestamp_type, answered, newest) in
            [(TimestampType::CreateTime, -1, NOW - 5), (TimestampType::LogAppendTime, NOW, NOW)]
        {
            let mut stage = Stage::new(Config::default());
            let config = TopicConfig { timestamp_type, ..TopicConfig::default() };
            let mut partition = led_alone(&mut stage, config);
            let batch = finish(new(), &[NOW - 5, NOW - 9]);
            let lie = BatchView::parse_first(&batch).expect("a batch").with_max_timestamp(false, NOW + 99);
            let facts = facts_of(&lie);
            let appended = partition.append_as_leader(&mut stage.cx(), lie, &facts, None);
            assert_eq!(appended.map(|appended| appended.log_append_time_ms), Ok(answered));
            let read = partition.log.read(&mut stage.cx(), 0, 2, u32::MAX, true);
            let Read::Records { records, .. } = read else { panic!("{read:?}") };
            let view = BatchView::parse_first(&records.to_bytes()).expect("a batch");
            assert_eq!((view.max_timestamp(), view.verify_crc()), (newest, Ok(())));
        }
    }
}
