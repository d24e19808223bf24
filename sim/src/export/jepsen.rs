//! A history as Jepsen's workload for Kafka has it, judged by `klamm jepsen check` and by Jepsen's own checker.
//!
//! A client of a run does several things at once, and a process of a history does not: each send takes a process that is free, and each
//! partition that a client reads has one. What the contract lets go, and what was never read back, ends with `info`: nobody may demand it.
//! What was read before it was legally lost is left out, and so are partitions that are compacted: a history has no words for either.

use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_jepsen::history::{Function, Kind, Op, Record, write_edn, write_json};

use super::About;
use crate::chronicle::{Chronicle, Datum, Entry};
use crate::clock::Time;
use crate::network::Host;

pub(super) fn write(chronicle: &Chronicle, about: &About<'_>) -> String {
    let notation = if about.file.ends_with(".edn") { write_edn } else { write_json };
    let mut text = String::new();
    history(chronicle).iter().for_each(|op| notation(op, &mut text));
    text
}

/// What has to be known of the end before the beginning is written.
struct Known<'a> {
    /// Records that may be gone.
    excused: SortedSet<&'a str>,
    /// Those of them that were not removed but lost: others may stand in their places now.
    lost: SortedSet<&'a str>,
    /// Where somebody has read a lost record, and need not read again: partition and offset.
    read_and_lost: SortedSet<(&'a str, i64)>,
    /// Partitions whose transactions may be gone.
    partitions: SortedSet<&'a str>,
    /// Records that stand in several places because their producer, which is not idempotent, has sent them again: the first place.
    repeated: SortedMap<&'a str, i64>,
    /// Everything was read at the end.
    is_read_back: bool,
    /// Behind the last record that anybody has read, by partition.
    read_to: SortedMap<&'a str, i64>,
}

impl<'a> Known<'a> {
    fn of(chronicle: &'a Chronicle) -> Self {
        let entries = || chronicle.entries.iter();
        let named =
            |event, field| entries().filter(move |it| it.event == event).map(move |it| it.text(field));
        let plain = entries().filter(|it| it.event == "record-sent" && !it.is("is_idempotent"));
        let plain: SortedSet<&str> = plain.map(|it| it.text("record")).collect();
        let lost = entries().filter(|it| it.event == "record-excused" && it.text("why") == "lost");
        let lost: SortedSet<&str> = lost.map(|it| it.text("record")).collect();
        let mut read_and_lost = SortedSet::new();
        let (mut places, mut repeated) = (SortedMap::new(), SortedMap::new());
        let mut read_to: SortedMap<&str, i64> = SortedMap::new();
        for read in entries().filter(|it| it.event == "record-read") {
            let (record, offset) = (read.text("record"), read.number("offset").unwrap_or(0));
            let first: &mut i64 = places.entry(record).or_insert(offset);
            if *first != offset && plain.contains(record) {
                *first = offset.min(*first);
                repeated.insert(record, *first);
            }
            if lost.contains(record) {
                read_and_lost.insert((read.text("partition"), offset));
            }
            let end = read_to.entry(read.text("partition")).or_default();
            *end = (*end).max(offset + 1);
        }
        Self {
            excused: named("record-excused", "record").collect(),
            lost,
            read_and_lost,
            partitions: named("partition-excused", "partition").collect(),
            repeated,
            is_read_back: entries().any(|it| it.event == "read-back"),
            read_to,
        }
    }

    /// Whether what was read counts.
    fn shows(&self, read: &Entry) -> bool {
        let record = read.text("record");
        let first = self.repeated.get(record).copied();
        !self.excused.contains(record) && first.is_none_or(|first| read.number("offset") == Some(first))
    }

    /// Whether nobody may demand an acknowledged record.
    fn excuses(&self, record: &str, partition: &str, offset: Option<i64>) -> bool {
        let read_to = self.read_to.get(partition).copied().unwrap_or(0);
        let is_unread = |offset| offset >= read_to || self.read_and_lost.contains(&(partition, offset));
        self.excused.contains(record) || !self.is_read_back && offset.is_none_or(is_unread)
    }
}

/// A process that reads a partition, and where it goes on. That is nowhere if what it has read last was lost.
struct Place {
    process: i64,
    next: Option<i64>,
}

/// Who sends something, and where to.
struct Sending<'a> {
    process: i64,
    partitions: Vec<&'a str>,
    function: Function,
}

impl Sending<'_> {
    fn op(&self, name: &str, kind: Kind, offset: Option<i64>) -> Op {
        let op = Op::new(kind, self.process, self.function.clone());
        self.partitions.iter().fold(op, |op, partition| op.send(*partition, offset, name))
    }
}

#[derive(Default)]
struct History<'a> {
    ops: Vec<Op>,
    processes: i64,
    /// Processes of a client that have ended what they did.
    free: SortedMap<Host, Vec<i64>>,
    /// Records and transactions that are being sent.
    open: SortedMap<&'a str, Sending<'a>>,
    places: SortedMap<(Host, &'a str), Place>,
}

/// The history of a run.
pub(crate) fn history(chronicle: &Chronicle) -> Vec<Op> {
    let known = Known::of(chronicle);
    let mut history = History::default();
    let mut entries = chronicle.entries.iter().peekable();
    while let Some(entry) = entries.next() {
        let Some(client) = entry.place else { continue };
        let (record, partition) = (entry.text("record"), entry.text("partition"));
        if known.partitions.contains(partition) {
            continue;
        }
        match entry.event {
            "record-sent" => {
                history.begin(entry.time, client, record, vec![partition], Function::Send);
                if known.repeated.contains_key(record) {
                    let process = history.new_process();
                    let send = |kind| Op::new(kind, process, Function::Send).send(partition, None, record);
                    history.push(entry.time, send(Kind::Invoke));
                    history.push(entry.time, send(Kind::Info));
                }
            }
            "record-acknowledged" => {
                let offset = entry.number("offset");
                let kind = if known.excuses(record, partition, offset) { Kind::Info } else { Kind::Ok };
                // Which of its places it is says nothing about the order.
                let offset = offset.filter(|_| !known.repeated.contains_key(record));
                history.end(entry.time, client, record, kind, offset);
            }
            "record-refused" => history.end(entry.time, client, record, Kind::Fail, None),
            "transaction-begun" => {
                let Some(Datum::Texts(partitions)) = entry.get("partitions") else { continue };
                let partitions = partitions.iter().map(String::as_str).collect();
                history.begin(entry.time, client, entry.text("transaction"), partitions, Function::Txn);
            }
            "transaction-ended" => {
                let name = entry.text("transaction");
                let is_excused = history.open.get(name).is_none_or(|sending| {
                    sending.partitions.iter().any(|partition| known.partitions.contains(partition))
                });
                let kind = match entry.text("outcome") {
                    "committed" if !is_excused && known.is_read_back => Kind::Ok,
                    "aborted" if !is_excused => Kind::Fail,
                    _ => Kind::Info,
                };
                history.end(entry.time, client, name, kind, None);
            }
            "record-read" => {
                let mut read = vec![entry];
                let goes_on = |next: &&Entry| {
                    let is_same =
                        next.event == entry.event && next.place == entry.place && next.time == entry.time;
                    is_same && next.text("partition") == partition
                };
                while let Some(next) = entries.next_if(goes_on) {
                    read.push(next);
                }
                let is_lost = read.iter().any(|entry| known.lost.contains(entry.text("record")));
                read.retain(|entry| known.shows(entry));
                if !read.is_empty() {
                    history.poll(client, partition, &read);
                }
                if let Some(place) = history.places.get_mut(&(client, partition)).filter(|_| is_lost) {
                    place.next = None;
                }
            }
            _ => {}
        }
    }
    let end = chronicle.entries.last().map_or(Time::default(), |entry| entry.time);
    history.finish(end);
    history.ops
}

impl<'a> History<'a> {
    fn new_process(&mut self) -> i64 {
        self.processes += 1;
        self.processes - 1
    }

    fn push(&mut self, time: Time, mut op: Op) {
        op.time = i64::try_from(time.0).ok();
        op.index = Some(self.ops.len() as u64);
        self.ops.push(op);
    }

    fn begin(
        &mut self,
        time: Time,
        client: Host,
        name: &'a str,
        partitions: Vec<&'a str>,
        function: Function,
    ) {
        let process = self.free.get_mut(&client).and_then(Vec::pop).unwrap_or_else(|| self.new_process());
        let sending = Sending { process, partitions, function };
        self.push(time, sending.op(name, Kind::Invoke, None));
        self.open.insert(name, sending);
    }

    fn end(&mut self, time: Time, client: Host, name: &str, kind: Kind, offset: Option<i64>) {
        let Some(sending) = self.open.remove(name) else { return };
        self.push(time, sending.op(name, kind, offset.filter(|_| kind == Kind::Ok)));
        // Whoever does not know how something has ended is not heard of again.
        if kind != Kind::Info {
            self.free.entry(client).or_default().push(sending.process);
        }
    }

    fn assign(&mut self, time: Time, process: i64, partition: Option<&str>) {
        for kind in [Kind::Invoke, Kind::Ok] {
            let mut op = Op::new(kind, process, Function::Assign);
            op.keys = partition.into_iter().map(Into::into).collect();
            self.push(time, op);
        }
    }

    fn poll(&mut self, client: Host, partition: &'a str, read: &[&Entry]) {
        let (time, first) = (read[0].time, read[0].number("offset").unwrap_or(0));
        let start = read[0].number("log_start").unwrap_or(0);
        if !self.places.contains_key(&(client, partition)) {
            let process = self.new_process();
            self.assign(time, process, Some(partition));
            self.places.insert((client, partition), Place { process, next: Some(0) });
        }
        let Place { process, next } = self.places[&(client, partition)];
        // It reads something again, or what comes next was removed or lost: it has begun elsewhere.
        if next.is_none_or(|next| first < next || next < start) {
            self.assign(time, process, None);
            self.assign(time, process, Some(partition));
        }
        let record =
            |entry: &&Entry| Record { offset: entry.number("offset"), value: entry.text("record").into() };
        let records: Vec<Record> = read.iter().map(record).collect();
        let nothing: [(&str, Vec<Record>); 0] = [];
        self.push(time, Op::new(Kind::Invoke, process, Function::Poll).poll(nothing));
        self.push(time, Op::new(Kind::Ok, process, Function::Poll).poll([(partition, records)]));
        let last = read.last().and_then(|entry| entry.number("offset")).unwrap_or(first);
        self.places.insert((client, partition), Place { process, next: Some(last + 1) });
    }

    /// Nobody knows what has become of the rest.
    fn finish(&mut self, time: Time) {
        for (name, sending) in core::mem::take(&mut self.open) {
            self.push(time, sending.op(name, Kind::Info, None));
        }
    }
}
