//! A machine that keeps its disk busy and knows what every answer has to be.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_core::connection::Ticket;
use klamm_core::disk::{DiskDone, DiskError, DiskOp, DiskStep, LogOp, Owner, Path, StepDone};
use klamm_core::edge::{ConnId, Effect, Effects, Input, Reply};
use klamm_core::event::{Event, Reason};
use klamm_core::job::Job;
use klamm_core::time::{Now, Timestamp};
use klamm_core::types::{METADATA_PARTITION, TopicIdPartition};
use klamm_net::pump::StateMachine;
use klamm_wire::batch::Rebuild;
use klamm_wire::compression::Codec;
use klamm_wire::messages::{ApiVersionsResponse, Response};

use crate::files::Memory;

/// How often somebody else reads a log's file.
const LOOKS: u64 = 3;

/// Two logs that write, sync, begin new files and read, and a computation beside them.
pub(crate) struct Logs {
    files: Memory,
    logs: Vec<Log>,
    /// Begun when nothing else is under way.
    computation: Computation,
    stop: Stop,
    is_stopping: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Computation {
    ToDo,
    UnderWay,
    Done,
}

/// What the machine does when it is told to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It ends when everything is answered.
    InOrder,
    /// It ends at once.
    AtOnce,
}

struct Log {
    id: TopicIdPartition,
    /// The append after the roll goes by another lane, although it is about the same file: a planted fault.
    has_two_lanes: bool,
    /// Operations that may be without answer. With one of them nobody else's wake-up can stand in for a lost one.
    under_way_max: usize,
    next_step: u8,
    next_byte: u8,
    /// What the file holds once everything is done.
    content: Vec<u8>,
    under_way: VecDeque<(DiskOp, Expected)>,
    looks: u64,
    is_looked_at: bool,
}

/// What has to be true once an operation is answered.
enum Expected {
    Written,
    Read(Vec<u8>),
    /// The last byte that was there to be synced.
    Durable(u8),
}

impl Logs {
    pub(crate) fn new(files: Memory, stop: Stop, have_two_lanes: bool) -> Self {
        let log = |number: u8| Log {
            id: TopicIdPartition { partition: number.into(), ..METADATA_PARTITION },
            has_two_lanes: have_two_lanes,
            under_way_max: if number == 0 { 3 } else { 1 },
            next_step: 0,
            // No byte is written twice.
            next_byte: number * 100,
            content: Vec::new(),
            under_way: VecDeque::new(),
            looks: 0,
            is_looked_at: false,
        };
        let logs = (0..2).map(log).collect();
        Self { files, logs, computation: Computation::ToDo, stop, is_stopping: false }
    }

    fn go_on(&mut self, fx: &mut Effects) {
        for log in &mut self.logs {
            while log.under_way.len() < log.under_way_max
                && let Some(op) = log.next()
            {
                fx.push(Effect::Disk(op));
            }
            fx.extend(log.look().map(Effect::Disk));
        }
        let is_idle = |log: &Log| log.under_way.is_empty() && !log.is_looked_at;
        if self.computation == Computation::ToDo && self.logs.iter().all(is_idle) {
            self.computation = Computation::UnderWay;
            fx.push(Effect::Job(job()));
        }
        let is_done = self.computation == Computation::Done;
        if self.is_stopping && (is_done || self.stop == Stop::AtOnce) {
            fx.push(Effect::Halt(Reason::Shutdown));
        }
    }

    fn on_disk(&mut self, op: &DiskOp, answer: Result<DiskDone, DiskError>) {
        let Owner::Log(id, purpose) = &op.owner else { unreachable!("only logs ask") };
        let log = &mut self.logs[usize::try_from(id.partition % 100).expect("no partition is below 0")];
        if let LogOp::Compact { .. } = purpose {
            // There may be no file of that name just now.
            assert!(std::mem::take(&mut log.is_looked_at), "an answer to nothing");
            return;
        }
        let done = answer.expect("the disk is healthy");
        let at = log.under_way.iter().position(|(asked, _)| asked == op).expect("an answer to nothing");
        let is_first = log.under_way.range(..at).all(|(earlier, _)| earlier.is_sync());
        assert!(is_first || op.is_sync(), "an answer has overtaken another one");
        match log.under_way.remove(at).expect("it was found").1 {
            Expected::Written => {}
            Expected::Read(bytes) => assert_eq!(done, [StepDone::Read(bytes.into())]),
            Expected::Durable(byte) => assert!(self.files.is_durable(byte), "synced, and not durable"),
        }
    }
}

impl Log {
    fn next(&mut self) -> Option<DiskOp> {
        let path = |suffix| Path::new(0, format!("{}{suffix}", self.id.partition));
        let file = path("");
        let end = i64::from(self.next_step);
        let (purpose, steps, expected) = match self.next_step {
            // Small enough to be done at once.
            0 | 4 => (LogOp::Append { end }, vec![self.write(file, 1)], Expected::Written),
            1 => (LogOp::Append { end }, vec![self.write(file, 2)], Expected::Written),
            2 | 5 => {
                let last = *self.content.last().expect("something was written");
                (LogOp::Sync { end }, vec![DiskStep::Sync { path: file }], Expected::Durable(last))
            }
            3 => {
                let rename = DiskStep::Rename { from: file.clone(), to: path("-old") };
                self.content.clear();
                (LogOp::Roll { end }, vec![rename, self.write(file, 1)], Expected::Written)
            }
            6 => {
                let steps = vec![DiskStep::Read { path: file, position: 0, length: u64::MAX }];
                (LogOp::Read { offset: end, max_bytes: 0 }, steps, Expected::Read(self.content.clone()))
            }
            _ => return None,
        };
        let mut id = self.id;
        if self.has_two_lanes && self.next_step == 4 {
            id.partition += 100;
        }
        self.next_step += 1;
        let op = DiskOp { owner: Owner::Log(id, purpose), steps };
        self.under_way.push_back((op.clone(), expected));
        Some(op)
    }

    /// As compaction does: in a lane of its own, whatever becomes of the file.
    fn look(&mut self) -> Option<DiskOp> {
        if self.is_looked_at || self.looks == LOOKS {
            return None;
        }
        self.looks += 1;
        self.is_looked_at = true;
        let path = Path::new(0, self.id.partition.to_string());
        let owner = Owner::Log(self.id, LogOp::Compact { began: Timestamp(self.looks) });
        Some(DiskOp { owner, steps: vec![DiskStep::Read { path, position: 0, length: u64::MAX }] })
    }

    fn write(&mut self, path: Path, length: u8) -> DiskStep {
        let position = self.content.len() as u64;
        let bytes: Vec<u8> = (self.next_byte..self.next_byte + length).collect();
        self.next_byte += length;
        self.content.extend(&bytes);
        DiskStep::Write { path, position, data: vec![bytes.into()] }
    }
}

impl StateMachine for Logs {
    fn handle(&mut self, _: Now, input: Input, fx: &mut Effects) {
        match input {
            Input::Start => fx.push(Effect::Observe(Event::Ready)),
            Input::Job(..) => {
                assert_eq!(self.computation, Computation::UnderWay, "an answer to nothing");
                self.computation = Computation::Done;
            }
            Input::Disk(op, answer) => self.on_disk(&op, answer),
            Input::Request(id, request) => fx.push(Effect::Reply(id, reply(&request.header))),
            Input::Shutdown => self.is_stopping = true,
            Input::Opened(..) | Input::Closed(_) => {}
            other => unreachable!("nobody has anything else to say: {other:?}"),
        }
        self.go_on(fx);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }
}

/// One that fails soon.
fn job() -> Job {
    let ticket = Ticket { connection: ConnId(0), sequence: 0 };
    let options = Rebuild { codec: Codec::None, log_append_time_ms: None };
    Job::Rebuild { ticket, index: 0, batch: Bytes::new(), options }
}

fn reply(header: &klamm_wire::frame::RequestHeader) -> Reply {
    Reply {
        correlation_id: header.correlation_id,
        api_key: header.api_key,
        api_version: header.api_version,
        body: Some(Response::from(ApiVersionsResponse::default())),
    }
}
