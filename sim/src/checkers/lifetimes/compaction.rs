//! EXP: compaction keeps records for `min.compaction.lag.ms`, and tombstones and markers for `delete.retention.ms`.
//!
//! Each segment that compaction writes is compared with the segments that it replaces, on every replica and in the internal topics
//! too.

use core::ops::Range;

use bytes::Bytes;
use klamm_core::probe::took_effect;
use klamm_core::time::Timestamp;
use klamm_core::types::Offset;

use super::clock::Moment;
use super::context::{About, Context};
use super::log::{Batch, Log};
use super::settings::{AlteredTopics, TopicLimits};
use crate::checkers::Check;
use crate::clients::record::ReadRecord;

/// A pass of compaction.
#[derive(Clone, Debug)]
pub(super) struct Pass {
    began: Moment,
    /// The segment that it is writing.
    pub(super) output: Vec<Batch>,
}

/// A pass submits a disk operation, which may write batches at a position of its new segment. Returns whether they are readable.
pub(super) fn step(
    cx: &Context<'_>,
    log: &mut Log,
    began: Timestamp,
    write: Option<(u64, &[Bytes])>,
) -> bool {
    if began == cx.now.monotonic && log.pass.as_ref().is_none_or(|pass| pass.began.monotonic != began) {
        log.pass = Some(Pass { began: cx.now, output: Vec::new() });
    }
    let (Some(pass), Some((position, data))) = (&mut log.pass, write) else { return true };
    if position == 0 {
        pass.output.clear();
    }
    let batches = Batch::all(&data.concat(), Offset::MAX, log.has_records);
    batches.map(|batches| pass.output.extend(batches)).is_some()
}

/// The segments in a range of offsets are about to be replaced with the output of the pass.
pub(super) fn replaced(cx: &mut Context<'_>, topics: &AlteredTopics, log: &Log, range: Range<Offset>) {
    let Some(pass) = &log.pass else { return };
    let Some(limits) = topics.limits(cx, &log.name.topic, pass.began.monotonic) else { return };
    let during_ms = cx.clock.between(pass.began, cx.now);
    let judge = Judge { limits, log, during_ms, latest_ms: cx.clock.highest_ms };
    let old = log.batches().skip_while(|it| it.base < range.start).take_while(|it| it.base < range.end);
    for batch in old.filter(|batch| batch.end > log.start) {
        let kept = pass.output.binary_search_by_key(&batch.base, |it| it.base).ok();
        if let Err(sentence) = judge.batch(batch, kept.map(|index| &pass.output[index])) {
            return cx.raise(Check::Exp, About::Partition(log.name.clone()), sentence);
        }
    }
}

/// What decides whether a pass may remove a record.
pub(super) struct Judge<'a> {
    pub(super) limits: TopicLimits,
    pub(super) log: &'a Log,
    /// The lowest and the highest time on the node's clock during the pass.
    pub(super) during_ms: (i64, i64),
    /// The highest time that it has ever shown.
    pub(super) latest_ms: i64,
}

impl Judge<'_> {
    /// Compares a batch with what is left of it.
    pub(super) fn batch(&self, old: &Batch, new: Option<&Batch>) -> Result<(), String> {
        let offset = old.base;
        if !self.limits.compacts {
            return Err(format!("compacted offset {offset}, but cleanup.policy does not include compact"));
        }
        let kept = new.map_or(&[][..], |new| &new.records);
        if let Some(new) = new.filter(|new| !new.is_empty) {
            self.horizon(old, new)?;
        }
        let mut kept = kept.iter().peekable();
        for record in &old.records {
            match kept.next_if(|kept| kept.offset == record.offset) {
                Some(kept) if kept == record => {}
                Some(_) => {
                    return Err(format!("changed the record at offset {} in compaction", record.offset));
                }
                None => self.removed(old, record)?,
            }
        }
        Ok(())
    }

    /// A delete horizon is set once, to `delete.retention.ms` after the pass.
    fn horizon(&self, old: &Batch, new: &Batch) -> Result<(), String> {
        let (offset, retention_ms) = (old.base, self.limits.delete_retention_ms);
        let (first_ms, last_ms) = self.during_ms;
        match (old.delete_horizon(), new.delete_horizon()) {
            (Some(before), Some(after)) if before != after => {
                Err(format!("moved the delete horizon of offset {offset} by {} ms", after - before))
            }
            (None, Some(horizon))
                if !(first_ms..=last_ms).contains(&horizon.saturating_sub(retention_ms)) =>
            {
                Err(format!(
                    "set the delete horizon of offset {offset} to {} ms after the start of the compaction, but \
                     delete.retention.ms is {retention_ms}",
                    horizon - first_ms
                ))
            }
            _ => Ok(()),
        }
    }

    fn removed(&self, batch: &Batch, record: &ReadRecord) -> Result<(), String> {
        let offset = record.offset;
        if batch.is_marker() {
            return self.outlived(batch, offset, "transaction marker");
        }
        let (lag_ms, age_ms) =
            (self.limits.min_compaction_lag_ms, self.latest_ms.saturating_sub(record.timestamp));
        if lag_ms > 0 && age_ms < lag_ms {
            return Err(format!(
                "compacted offset {offset}, which is {age_ms} ms old, but min.compaction.lag.ms is {lag_ms}"
            ));
        }
        if record.key.is_none() || self.is_superseded(record) || self.log.is_aborted(batch) {
            return Ok(());
        }
        match record.value {
            None => self.outlived(batch, offset, "tombstone"),
            Some(_) => Err(format!("compacted offset {offset}, which is the latest record of its key")),
        }
    }

    fn is_superseded(&self, record: &ReadRecord) -> bool {
        let is_later = |other: &ReadRecord| other.offset > record.offset && other.key == record.key;
        let mut later = self.log.batches().rev().take_while(|batch| batch.end > record.offset);
        later.any(|batch| {
            !batch.is_marker() && batch.records.iter().any(is_later) && !self.log.is_aborted(batch)
        })
    }

    fn outlived(&self, batch: &Batch, offset: Offset, what: &str) -> Result<(), String> {
        let retention_ms = self.limits.delete_retention_ms;
        let when = match batch.delete_horizon().map(|horizon| horizon - self.during_ms.1) {
            Some(left_ms @ 1..) => format!("{left_ms} ms before its delete horizon"),
            None => "in the first compaction that could remove it".to_owned(),
            Some(_) => {
                took_effect("delete.retention.ms");
                return Ok(());
            }
        };
        Err(format!("removed the {what} at offset {offset} {when} (delete.retention.ms={retention_ms})"))
    }
}
