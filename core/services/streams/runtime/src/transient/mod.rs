//! A topology that runs in one process, without a group, offsets or internal topics.

mod feed;
mod tasks;

use std::collections::BTreeMap;

use klamm_service::{Cx, Input, Str, Timestamp, earliest};
use klamm_streams_core::{OutputRecord, Topology};

use crate::config::ThreadConfig;
use crate::interrupt::Result;
use crate::pace::Pace;
use crate::schemas::Schemas;
use feed::Feed;
use tasks::Tasks;

/// The input records of one round.
const ROUND_RECORDS: usize = 512;

/// How far a [`TransientRun`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Extent {
    /// Up to the ends that its topics have when it starts.
    Snapshot,
    /// Without an end.
    Endless,
}

/// Runs all tasks of a topology, and gives their output to its owner. It leaves nothing on the brokers, and cannot be resumed.
///
/// Input records are processed in the order of their timestamps. Records for repartition topics go straight to their tasks.
/// State that exceeds the memory is written to the store, where the owner deletes it: see [`TransientRun::has_spilled`].
#[derive(Clone, Debug)]
pub struct TransientRun {
    feed: Feed,
    tasks: Tasks,
    schemas: Schemas,
    flush_interval_ms: i64,
    /// Set while the record caches may hold updates.
    flush_at: Option<Timestamp>,
    work_at: Option<Timestamp>,
    pace: Pace,
}

impl TransientRun {
    /// `partitions` has the number of partitions of each input topic. Of `config`, the client, the consumer, the task, the
    /// registry, the start offsets, the commit interval and the key prefix apply.
    ///
    /// # Errors
    /// The topology has a global store, or the configuration is invalid.
    pub fn new<C>(
        cx: &mut Cx<'_, C>,
        topology: &Topology,
        config: &ThreadConfig,
        partitions: BTreeMap<Str, i32>,
        extent: Extent,
    ) -> std::result::Result<Self, String> {
        let plan = topology.plan(&config.application_id);
        if plan.global.is_some() {
            return Err("a transient run cannot have a global store".into());
        }
        let schemas = Schemas::new(config, &plan)?;
        let tasks = Tasks::open(cx, config, &plan, partitions, &schemas).map_err(|it| it.to_string())?;
        let feed = Feed::open(cx, config, tasks.sources(), extent).map_err(|it| it.to_string())?;
        let flush_interval_ms = config.commit_interval();
        Ok(Self {
            feed,
            tasks,
            schemas,
            flush_interval_ms,
            flush_at: None,
            work_at: None,
            pace: Pace::default(),
        })
    }

    /// Takes its share of an input, which [`Input::Wake`] then replaces.
    ///
    /// # Errors
    /// A topic or a schema cannot be read. Close the run.
    pub fn drive<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        input: &mut Input<R>,
    ) -> std::result::Result<(), String> {
        let was_waiting = self.schemas.is_waiting();
        self.schemas.drive(cx, input);
        self.schemas.advance(cx).map_err(|it| it.to_string())?;
        if self.feed.drive(cx, input)? || was_waiting && !self.schemas.is_waiting() {
            self.work_at = Some(cx.now.monotonic);
        }
        Ok(())
    }

    /// When the run must be driven with [`Input::Wake`].
    pub fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.feed.next_deadline(), self.schemas.next_deadline()])
    }

    /// When [`TransientRun::work`] has something to do. An owner that has no room for output ignores it, which stops the
    /// fetches.
    pub fn work_at(&self) -> Option<Timestamp> {
        self.work_at.map(|at| self.pace.delay(at))
    }

    /// Processes some records. `emit` gets each record for a sink topic, with the partition of the task that has written it.
    ///
    /// # Errors
    /// A task has failed. Close the run.
    pub fn work<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        mut emit: impl FnMut(i32, OutputRecord<'_>),
    ) -> std::result::Result<(), String> {
        self.round(cx, &mut emit).map_err(|it| it.to_string())
    }

    /// Whether its start offsets are fixed, so that it will see every record that is written from now on.
    pub fn is_positioned(&self) -> bool {
        self.feed.is_positioned()
    }

    /// Whether it has emitted all output of its [`Extent::Snapshot`].
    pub fn is_complete(&self) -> bool {
        self.feed.is_exhausted() && self.flush_at.is_none()
    }

    /// Whether the store has keys with its prefix.
    pub fn has_spilled(&self) -> bool {
        self.tasks.has_spilled
    }

    /// Closes its connections.
    pub fn close<C>(self, cx: &mut Cx<'_, C>) {
        self.feed.close(cx);
    }

    fn round<C>(&mut self, cx: &mut Cx<'_, C>, emit: &mut dyn FnMut(i32, OutputRecord<'_>)) -> Result {
        let now = cx.now.monotonic;
        if !self.pace.may_work(now) {
            return Ok(());
        }
        let mut round = self.tasks.round(cx, &self.schemas, emit);
        let mut records = 0;
        while records < ROUND_RECORDS
            && !round.is_full()
            && !self.schemas.is_waiting()
            && self.feed.process_next(&mut round)?
        {
            records += 1;
        }
        let (has_more, is_caught_up) =
            (records == ROUND_RECORDS || round.is_full(), self.feed.is_caught_up());
        if round.punctuate(is_caught_up)? || records > 0 {
            self.flush_at.get_or_insert(now.after_ms(self.flush_interval_ms));
        }
        let must_spill = round.must_spill();
        if self.flush_at.take_if(|at| is_caught_up || must_spill || *at <= now).is_some() {
            round.flush()?;
        }
        self.pace.on_round(round.steps);
        if must_spill {
            self.tasks.spill(cx)?;
        }
        self.feed.poll(cx);
        let punctuation_at =
            self.tasks.next_punctuation_ms().map(|ms| ms.saturating_sub(cx.now.wall_ms).max(0));
        self.work_at =
            earliest([has_more.then_some(now), self.flush_at, punctuation_at.map(|ms| now.after_ms(ms))]);
        Ok(())
    }
}
