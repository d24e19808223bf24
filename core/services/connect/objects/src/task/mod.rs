//! The task of both classes. It divides one buffer between its partitions.

mod committer;
mod partition;
mod requests;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem;

use klamm_connect_api::{Cx, Error, Input, Machine, SinkProgress, SinkRecord, SinkTask, TaskId};
use klamm_service::{Event, Metrics, Timestamp, earliest};

use crate::config::SinkConfig;
use crate::flaw::Flaw;
use crate::format::Encoder;
use crate::naming;
use committer::{Committer, Uploads};
use partition::{Outcome, Partition, Router};
use requests::{Completion, Name, Requests};

/// The least time between two searches for partitions whose deadline has passed.
const SEARCH_GAP_MS: i64 = 50;

/// Sums over partitions.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    open_bytes: usize,
    closed_bytes: usize,
    held_records: usize,
}

impl Usage {
    fn change(&mut self, partition: &Partition, change: fn(usize, usize) -> usize) {
        self.open_bytes = change(self.open_bytes, partition.open_size());
        self.closed_bytes = change(self.closed_bytes, partition.committer.size());
        self.held_records = change(self.held_records, partition.held.len());
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ObjectSink {
    id: TaskId,
    /// With a final slash.
    journal_directory: String,
    buffer_bytes: usize,
    router: Router,
    uploads: Uploads,
    partitions: BTreeMap<Name, Partition>,
    usage: Usage,
    /// No partition has an earlier deadline, apart from [`SEARCH_GAP_MS`].
    search_at: Option<Timestamp>,
    progress: SinkProgress,
    skipped_count: u64,
}

impl ObjectSink {
    pub(crate) fn new(id: TaskId, config: SinkConfig, flaw: Option<Flaw>) -> Result<Self, Error> {
        let journal_directory = config.journal_directory(&id.connector)?;
        let SinkConfig { store, template, clock, output, rotation, null_values, common } = config;
        let is_by_key = template.is_by_key();
        let requests = Requests::new(id.clone(), store, common.backoff, flaw);
        Ok(Self {
            id,
            journal_directory,
            buffer_bytes: common.buffer_bytes,
            router: Router {
                template,
                clock,
                encoder: Encoder::new(output),
                rotation,
                null_values,
                is_by_key,
                flaw,
            },
            uploads: Uploads {
                requests,
                overwrites: common.overwrites || is_by_key,
                flaw,
                object_count: 0,
                multipart_bytes: common.multipart_bytes,
            },
            partitions: BTreeMap::new(),
            usage: Usage::default(),
            search_at: None,
            progress: SinkProgress::default(),
            skipped_count: 0,
        })
    }

    fn add(&mut self, name: &Name) {
        let mut key = self.journal_directory.clone();
        naming::escape(&name.0, &mut key);
        let key = format!("{key}/{}.journal", name.1);
        let committer = Committer::new(name.clone(), key.into(), &mut self.uploads);
        self.partitions.insert(name.clone(), Partition::new(committer));
    }

    /// Changes a partition, and then does what has become possible for it.
    fn update(
        &mut self,
        cx: &mut Cx<'_>,
        name: &Name,
        change: impl FnOnce(&mut Partition, &mut Uploads) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let Some(partition) = self.partitions.get_mut(name) else { return Ok(()) };
        let (durable_before, skipped_before) = (partition.durable_offset(), self.skipped_count);
        self.usage.change(partition, usize::strict_sub);
        change(partition, &mut self.uploads)?;
        if partition.committer.journal().is_some() {
            for record in mem::take(&mut partition.held) {
                let offset = record.offset;
                match partition.put(&mut self.router, cx.now, record)? {
                    Outcome::Taken => {}
                    Outcome::Skipped => self.skipped_count += 1,
                    Outcome::Rejected(error) => {
                        self.progress.rejected.push((name.0.clone(), name.1, offset, error))
                    }
                }
            }
            if mem::take(&mut partition.is_flush_pending) {
                partition.close();
            }
        }
        partition.committer.maybe_commit(&mut self.uploads);
        self.usage.change(partition, usize::strict_add);
        self.search_at = earliest([self.search_at, partition.deadline()]);
        if partition.durable_offset() > durable_before {
            self.progress.durable.insert(name.clone(), partition.durable_offset());
        }
        if skipped_before == 0 && self.skipped_count > 0 {
            let event = Event::info("skipping records that are in objects already");
            let event = event.with("connector", self.id.connector.clone()).with("task", self.id.task);
            cx.observe(event.with("journal", partition.committer.key()));
        }
        Ok(())
    }

    /// Closes the files of a partition, with the records that it holds.
    fn close(&mut self, cx: &mut Cx<'_>, name: &Name) -> Result<(), Error> {
        self.update(cx, name, |partition, _| {
            partition.is_flush_pending = true;
            Ok(())
        })
    }

    fn close_matching(&mut self, cx: &mut Cx<'_>, matches: impl Fn(&Partition) -> bool) -> Result<(), Error> {
        let names: Vec<Name> =
            self.partitions.iter().filter(|(_, it)| matches(it)).map(|it| it.0.clone()).collect();
        names.iter().try_for_each(|name| self.close(cx, name))
    }

    /// Open files may take half of the buffer, so that the task can fill the other half during their upload.
    fn close_largest(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        if self.usage.open_bytes <= self.buffer_bytes / 2 {
            return Ok(());
        }
        let open = self.partitions.iter().filter(|(_, partition)| partition.open_size() > 0);
        let mut open: Vec<_> =
            open.map(|(name, partition)| (Reverse(partition.open_size()), name.clone())).collect();
        open.sort_unstable();
        for (_, name) in &open {
            if self.usage.open_bytes <= self.buffer_bytes / 8 * 3 {
                break;
            }
            self.close(cx, name)?;
        }
        Ok(())
    }

    /// Ends each input.
    fn proceed(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        let now = cx.now.monotonic;
        if self.search_at.is_some_and(|at| at <= now) {
            self.close_matching(cx, |partition| partition.deadline().is_some_and(|at| at <= now))?;
            let next = earliest(self.partitions.values().map(Partition::deadline));
            self.search_at = next.map(|at| at.max(now.after_ms(SEARCH_GAP_MS)));
        }
        self.close_largest(cx)?;
        self.uploads.requests.start(cx);
        Ok(())
    }
}

impl Machine for ObjectSink {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Stop => return Ok(()),
            Input::Reply(id, reply) => {
                if let Some(Completion { partition, key, reply }) =
                    self.uploads.requests.on_reply(cx, id, reply)?
                {
                    self.update(cx, &partition, |it, uploads| it.committer.on_reply(uploads, key, reply))?;
                }
            }
            _ => {}
        }
        self.proceed(cx)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.search_at, self.uploads.requests.next_deadline()])
    }

    fn metrics(&self, into: &mut Metrics) {
        let task = self.id.task.to_string();
        let labels = &[("connector", &*self.id.connector), ("task", &task)];
        let buffered = (self.usage.open_bytes + self.usage.closed_bytes) as f64;
        into.gauge(
            "klamm_connect_s3_buffered_bytes",
            "Memory of the files that are not written",
            labels,
            buffered,
        );
        into.counter("klamm_connect_s3_objects_total", "Objects written", labels, self.uploads.object_count);
        into.counter(
            "klamm_connect_s3_retries_total",
            "Requests that failed and were retried",
            labels,
            self.uploads.requests.failure_count,
        );
        into.counter(
            "klamm_connect_s3_skipped_records_total",
            "Records that were in objects already",
            labels,
            self.skipped_count,
        );
    }
}

impl SinkTask for ObjectSink {
    fn is_ready(&self) -> bool {
        self.usage.held_records == 0 && self.usage.open_bytes + self.usage.closed_bytes < self.buffer_bytes
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        let mut records = records.into_iter().peekable();
        while let Some(first) = records.peek() {
            let name = (first.topic.clone(), first.partition);
            if !self.partitions.contains_key(&name) {
                self.add(&name);
            }
            let same =
                std::iter::from_fn(|| records.next_if(|it| it.partition == name.1 && it.topic == name.0));
            self.update(cx, &name, |partition, _| {
                partition.held.extend(same);
                Ok(())
            })?;
        }
        self.proceed(cx)
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.close_matching(cx, |partition| partition.open_size() > 0 || !partition.held.is_empty())?;
        self.proceed(cx)
    }

    fn flushes_at_interval(&self) -> bool {
        self.router.rotation.at_commits
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        *into = mem::take(&mut self.progress);
    }

    fn revoked(&mut self, cx: &mut Cx<'_>, partitions: &[Name]) -> Result<(), Error> {
        for partition in partitions.iter().filter_map(|name| self.partitions.remove(name)) {
            self.usage.change(&partition, usize::strict_sub);
        }
        self.uploads.requests.cancel(cx, partitions);
        self.proceed(cx)
    }
}
