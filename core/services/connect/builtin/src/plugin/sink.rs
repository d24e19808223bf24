//! The task of a sink plugin. An offset is durable when the process has answered a `flush` that followed its record.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_connect_api::{Cx, Error, Input, Machine, SinkProgress, SinkRecord, SinkTask};
use klamm_service::{Str, Timestamp};

use super::channel::Channel;
use super::messages::{Request, Response};

/// A `put` takes no further record once it has this size.
const PUT_BYTES: usize = 1024 * 1024;

type Partition = (Str, i32);

#[derive(Clone, Debug)]
pub(super) struct PluginSink {
    channel: Channel,
    /// At most one delivery of the worker.
    queue: VecDeque<SinkRecord>,
    /// The origin of each record in the open `put`; `None` if its partition has been revoked.
    sent: Vec<Option<(Partition, i64)>>,
    /// The offsets that the next response to `flush` makes durable.
    unflushed: BTreeMap<Partition, i64>,
    wants_flush: bool,
    progress: SinkProgress,
}

impl PluginSink {
    pub(super) fn new(channel: Channel) -> Self {
        let (queue, sent, unflushed, progress) = Default::default();
        Self { channel, queue, sent, unflushed, wants_flush: false, progress }
    }

    fn maybe_send(&mut self, cx: &mut Cx<'_>) {
        if !self.channel.is_idle() {
            return;
        }
        let records = self.take_batch(cx);
        if !records.is_empty() {
            self.channel.send(cx, Request::put(&records));
        } else if std::mem::take(&mut self.wants_flush) && !self.unflushed.is_empty() {
            self.channel.send(cx, Request::flush());
        } else if self.channel.is_stopping() {
            self.channel.send(cx, Request::stop());
        }
    }

    fn take_batch(&mut self, cx: &mut Cx<'_>) -> Vec<Vec<u8>> {
        let (mut batch, mut size) = (Vec::new(), 0);
        while size < PUT_BYTES
            && let Some(record) = self.queue.pop_front()
        {
            let partition = (record.topic.clone(), record.partition);
            self.unflushed.insert(partition.clone(), record.offset + 1);
            match self.channel.format.write(cx, &record) {
                Ok(json) => {
                    size += json.len();
                    batch.push(json);
                    self.sent.push(Some((partition, record.offset)));
                }
                Err(error) => {
                    self.progress.rejected.push((record.topic, record.partition, record.offset, error))
                }
            }
        }
        batch
    }

    fn on_response(&mut self, cx: &mut Cx<'_>, request: &str, response: Response) {
        let mut sent = std::mem::take(&mut self.sent);
        for rejected in response.rejected {
            let Some(origin) = sent.get_mut(rejected.index) else {
                let index = rejected.index;
                return self
                    .channel
                    .fail(cx, format!("rejected the index {index}, which '{request}' does not have"));
            };
            if let Some(((topic, partition), offset)) = origin.take() {
                self.progress.rejected.push((topic, partition, offset, Error::data(rejected.message)));
            }
        }
        if request == "flush" {
            self.progress.durable.append(&mut self.unflushed);
        }
    }
}

impl Machine for PluginSink {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        if let Some((request, response)) = self.channel.handle(cx, input)? {
            self.on_response(cx, request, response);
        }
        self.maybe_send(cx);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.channel.next_deadline()
    }

    fn has_stopped(&self) -> bool {
        self.channel.has_ended()
    }
}

impl SinkTask for PluginSink {
    fn is_ready(&self) -> bool {
        self.queue.is_empty() && !self.wants_flush
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        self.queue.extend(records);
        self.maybe_send(cx);
        Ok(())
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.wants_flush = true;
        self.maybe_send(cx);
        Ok(())
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        into.durable.append(&mut self.progress.durable);
        into.rejected.append(&mut self.progress.rejected);
    }

    fn revoked(&mut self, _: &mut Cx<'_>, partitions: &[Partition]) -> Result<(), Error> {
        let revoked: BTreeSet<_> = partitions.iter().collect();
        self.queue.retain(|record| !revoked.contains(&(record.topic.clone(), record.partition)));
        self.unflushed.retain(|partition, _| !revoked.contains(partition));
        for origin in &mut self.sent {
            origin.take_if(|(partition, _)| revoked.contains(partition));
        }
        Ok(())
    }
}
