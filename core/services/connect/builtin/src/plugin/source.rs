//! The task of a source plugin. It reads one response ahead of the worker.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use klamm_connect_api::{
    Cx, Error, Input, Machine, Position, SourceOffsets, SourceRecord, SourceTask, Written,
};
use klamm_service::{Timestamp, earliest};

use super::channel::Channel;
use super::messages::{Request, Response};

/// The wait after a poll without records.
const BACKOFF: Duration = Duration::from_millis(200);

#[derive(Clone, Debug)]
pub(super) struct PluginSource {
    channel: Channel,
    records: Vec<SourceRecord>,
    /// Whether the worker has asked for records that it has not got.
    is_wanted: bool,
    backoff: Option<Timestamp>,
    acknowledged: SourceOffsets,
    /// The offsets that the process has not been told about.
    committed: SourceOffsets,
}

impl PluginSource {
    pub(super) fn new(channel: Channel) -> Self {
        let (acknowledged, committed) = Default::default();
        Self { channel, records: Vec::new(), is_wanted: false, backoff: None, acknowledged, committed }
    }

    fn on_records(&mut self, cx: &mut Cx<'_>, response: Response) {
        if response.records.is_empty() {
            self.backoff = Some(cx.now.monotonic.after(BACKOFF));
        }
        let records = response.records.into_iter().enumerate();
        let records = records.map(|(at, it)| self.channel.format.read(cx, it).map_err(|error| (at, error)));
        match records.collect() {
            Ok(records) => self.records = records,
            Err((at, error)) => {
                self.channel.fail(cx, format!("sent an invalid record at index {at}: {error}"))
            }
        }
    }

    fn maybe_send(&mut self, cx: &mut Cx<'_>) {
        if !self.channel.is_idle() {
            return;
        }
        if self.committed.iter().next().is_some() {
            self.channel.send(cx, Request::commit(&mem::take(&mut self.committed)));
        } else if self.channel.is_stopping() {
            self.channel.send(cx, Request::stop());
        } else if self.records.is_empty() && self.backoff.is_none() && mem::take(&mut self.is_wanted) {
            self.channel.send(cx, Request::poll());
        }
    }
}

impl Machine for PluginSource {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        self.backoff.take_if(|until| *until <= cx.now.monotonic);
        if let Some(("poll", response)) = self.channel.handle(cx, input)? {
            self.on_records(cx, response);
        }
        self.maybe_send(cx);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.channel.next_deadline(), self.backoff])
    }

    fn has_stopped(&self) -> bool {
        self.channel.has_ended()
    }
}

impl SourceTask for PluginSource {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        into.append(&mut self.records);
        self.is_wanted = true;
        self.maybe_send(cx);
        Ok(())
    }

    fn acknowledged(&mut self, partition: &Arc<Position>, offset: &Position, _: Option<Written>) {
        if !offset.is_empty() {
            self.acknowledged.set(Position::clone(partition), Some(offset.clone()));
        }
    }

    fn committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        for (partition, offset) in mem::take(&mut self.acknowledged).iter() {
            self.committed.set(partition.clone(), Some(offset.clone()));
        }
        self.maybe_send(cx);
        Ok(())
    }
}
