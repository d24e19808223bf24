//! What a history comes to in numbers: how many acknowledged records are gone, and how long nobody was answered.
//!
//! A [`Verdict`](crate::Verdict) names anomalies one by one. An account counts records, so that two systems can be compared.

use std::collections::{BTreeMap, BTreeSet};

use crate::contract::Circumstances;
use crate::history::{Atom, Function, Kind, Op, Step};

/// Nanoseconds since the history began.
pub type Nanos = i64;

/// Clients that wait for an answer for longer than that are told of; a busy machine makes them wait for less.
pub const AWAY_MIN: Nanos = 1_000_000_000;

/// The operation that says what was promised, as in [`Circumstances::promise`].
pub const PROMISE: &str = "promise";
/// The operation that says that everything was read back from the beginning by the consumer that began last: `complete` or not.
pub const READ_BACK: &str = "read-back";
/// A process of the cluster ended by itself.
pub const ENDED: &str = "ended";
/// The cluster was not whole again in time.
pub const NOT_RECOVERED: &str = "not-recovered";
/// The enabled faults that were not injected in time, separated by commas.
pub const NOT_TESTED: &str = "not-tested";
/// A fault is over.
pub const HEAL: &str = "heal";
/// Nodes are without power now. What that excuses is told later, as `power-loss`.
pub const POWER_OFF: &str = "power-off";

/// Something that was done to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struck {
    /// When.
    pub time: Nanos,
    /// When it was over, if the history says so.
    pub healed: Option<Nanos>,
    /// Which fault.
    pub name: String,
    /// What exactly.
    pub text: String,
}

/// A time in which nothing was acknowledged although clients wanted to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Silence {
    /// The last acknowledgement before it.
    pub from: Nanos,
    /// The next one, or when clients gave up.
    pub to: Nanos,
    /// Which of the account's faults it goes with: the first one that struck in it, else the last one before.
    pub fault: Option<usize>,
}

impl Silence {
    /// How long it lasted.
    pub const fn length(&self) -> Nanos {
        self.to - self.from
    }
}

/// The account of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// What was promised.
    pub circumstances: Circumstances,
    /// Which system it was, if the history says so.
    pub system: Option<String>,
    /// Records that were acknowledged.
    pub acknowledged: u64,
    /// Records that were refused.
    pub refused: u64,
    /// Records of which clients do not know.
    pub unknown: u64,
    /// Acknowledged records that are gone although they may not be.
    pub lost: u64,
    /// Acknowledged records that are gone, and why they may be.
    pub lost_allowed: BTreeMap<&'static str, u64>,
    /// Acknowledged records that stand behind the last one that could be read back of their partition.
    pub unread: u64,
    /// Records that stand at several offsets.
    pub doubled: u64,
    /// What was done to the cluster, in order.
    pub faults: Vec<Struck>,
    /// Times of more than [`AWAY_MIN`] without an acknowledgement, in order.
    pub silences: Vec<Silence>,
    /// When records were acknowledged, and how many.
    pub acknowledgements: Vec<(Nanos, u64)>,
    /// What processes said last that ended by themselves.
    pub ended: Vec<String>,
    /// What was missing when the cluster should have been whole again.
    pub not_recovered: Option<String>,
    /// When the last client wanted to send something.
    pub end: Nanos,
}

/// An acknowledged record.
#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    event: u32,
    offset: Option<i64>,
}

/// What was read of a partition: offsets by value.
type Read = BTreeMap<Atom, BTreeMap<Atom, BTreeSet<i64>>>;

/// Makes an account, event by event.
#[derive(Debug, Default)]
pub struct Accountant {
    account: Account,
    events: u32,
    acknowledged: BTreeMap<Atom, BTreeMap<Atom, Acknowledged>>,
    /// By anybody.
    read: Read,
    /// The consumer that began last, and what it has read.
    last: (Atom, Read),
    /// Whether that one was to read everything, and has.
    read_back: Option<bool>,
    begin: Option<Nanos>,
}

impl Accountant {
    /// Somebody who knows nothing yet. A history that says what was promised overrides these.
    pub fn new(circumstances: Circumstances) -> Self {
        Self { account: Account { circumstances, ..Account::default() }, ..Self::default() }
    }

    /// Takes the next event.
    pub fn push(&mut self, op: &Op) {
        let at = self.events;
        self.events = self.events.saturating_add(1);
        self.account.circumstances.learn(op, at);
        match &op.function {
            Function::Send | Function::Txn | Function::Poll => {
                self.sent(op, at);
                if op.kind == Kind::Ok {
                    self.polled(op);
                }
            }
            Function::Assign if op.kind == Kind::Ok => self.last = (op.process.clone(), Read::new()),
            Function::Other(name) if op.kind != Kind::Invoke => self.happened(name, op),
            _ => {}
        }
    }

    fn sent(&mut self, op: &Op, at: u32) {
        let sends = op.steps.iter().filter_map(|step| match step {
            Step::Send { key, record } => Some((key, record)),
            Step::Poll(_) => None,
        });
        let count = sends.clone().count() as u64;
        if count == 0 {
            return;
        }
        if let Some(time) = op.time {
            self.begin.get_or_insert(time);
            self.account.end = self.account.end.max(time);
        }
        match op.kind {
            Kind::Invoke => {}
            Kind::Fail => self.account.refused += count,
            Kind::Info => self.account.unknown += count,
            Kind::Ok => {
                self.account.acknowledged += count;
                self.account.acknowledgements.extend(op.time.map(|time| (time, count)));
                for (key, record) in sends {
                    let acknowledged = Acknowledged { event: at, offset: record.offset };
                    self.acknowledged
                        .entry(key.clone())
                        .or_default()
                        .insert(record.value.clone(), acknowledged);
                }
            }
        }
    }

    fn polled(&mut self, op: &Op) {
        for batch in &op.batches {
            for record in &op.polled[batch.records.clone()] {
                let offset = record.offset.unwrap_or(-1);
                let add = |read: &mut Read| {
                    let values = read.entry(batch.key.clone()).or_default();
                    values.entry(record.value.clone()).or_default().insert(offset);
                };
                add(&mut self.read);
                if op.process == self.last.0 {
                    add(&mut self.last.1);
                }
            }
        }
    }

    fn happened(&mut self, name: &str, op: &Op) {
        let time = op.time.unwrap_or(0);
        let text = if op.scalar.is_nil() { String::new() } else { op.scalar.to_string() };
        let account = &mut self.account;
        let is_open =
            |name: &str| account.faults.last().is_some_and(|last| last.name == name && last.healed.is_none());
        match name {
            PROMISE => {
                // The name comes last, as anything may stand in it.
                let (promise, system) =
                    text.split_once(" system=").map_or((&*text, None), |(it, name)| (it, Some(name)));
                account.circumstances.learn_promise(promise);
                account.system = system.map(str::to_owned);
            }
            READ_BACK => self.read_back = Some(text == "complete"),
            ENDED => account.ended.push(text),
            NOT_RECOVERED => account.not_recovered = Some(text),
            HEAL => {
                if let Some(last) = account.faults.last_mut() {
                    last.healed.get_or_insert(time);
                }
            }
            // What a fault excuses, told after it; or, without the fault, all that is known of it.
            "failover" | NOT_TESTED => {}
            "power-loss" if is_open(POWER_OFF) => {}
            _ => account.faults.push(Struck { time, healed: None, name: name.to_owned(), text }),
        }
    }

    /// The account of everything so far.
    pub fn finish(self) -> Account {
        let Self { mut account, acknowledged, read, last, read_back, begin, .. } = self;
        let there = if read_back.is_some() { &last.1 } else { &read };
        let nothing = BTreeMap::new();
        for (key, records) in &acknowledged {
            let there = there.get(key).unwrap_or(&nothing);
            let furthest = there.values().flatten().max().copied().unwrap_or(-1);
            for (value, record) in records {
                if there.contains_key(value) {
                    continue;
                }
                if read_back == Some(false) && record.offset.is_none_or(|offset| offset > furthest) {
                    account.unread += 1;
                    continue;
                }
                match account.circumstances.excuse(record.event) {
                    Some(excuse) => *account.lost_allowed.entry(excuse).or_default() += 1,
                    None => account.lost += 1,
                }
            }
        }
        account.doubled =
            there.values().flat_map(BTreeMap::values).filter(|offsets| offsets.len() > 1).count() as u64;
        account.acknowledgements.sort_unstable();
        account.silences = silences(&account, begin.unwrap_or(0));
        account
    }
}

fn silences(account: &Account, begin: Nanos) -> Vec<Silence> {
    let times = account.acknowledgements.iter().map(|(time, _)| *time).chain([account.end]);
    let mut silences = Vec::new();
    let mut from = begin;
    for to in times {
        if to - from > AWAY_MIN {
            let before = account.faults.partition_point(|fault| fault.time <= from);
            let within = account.faults.get(before).is_some_and(|fault| fault.time < to);
            let fault = if within { Some(before) } else { before.checked_sub(1) };
            silences.push(Silence { from, to, fault });
        }
        from = to;
    }
    silences
}

impl Account {
    /// Acknowledged records that are gone, whether they may be or not.
    pub fn lost_in_all(&self) -> u64 {
        self.lost + self.lost_allowed.values().sum::<u64>()
    }

    /// The longest time without an acknowledgement, and all of them together; of one fault if it is named.
    pub fn away(&self, fault: Option<&str>) -> (Nanos, Nanos) {
        let goes_with = |silence: &&Silence| {
            fault.is_none_or(|name| silence.fault.is_some_and(|fault| self.faults[fault].name == name))
        };
        let lengths = self.silences.iter().filter(goes_with).map(Silence::length);
        (lengths.clone().max().unwrap_or(0), lengths.sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Reader, Record};

    const SECOND: Nanos = 1_000_000_000;

    fn nemesis(time: Nanos, name: &str, value: impl Into<Atom>) -> Op {
        let mut op = Op::new(Kind::Info, Atom::from("nemesis"), Function::Other(name.into()));
        (op.time, op.scalar) = (Some(time * SECOND), value.into());
        op
    }

    fn acknowledged(time: Nanos, value: i64, offset: i64) -> Op {
        let mut op = Op::new(Kind::Ok, 1, Function::Send).send("x", Some(offset), value);
        op.time = Some(time * SECOND);
        op
    }

    fn polled(process: i64, records: &[(i64, i64)]) -> Op {
        let record = |&(offset, value): &(i64, i64)| Record { offset: Some(offset), value: value.into() };
        Op::new(Kind::Ok, process, Function::Poll).poll([("x", records.iter().map(record).collect())])
    }

    fn account(history: &[Op]) -> Account {
        let mut accountant = Accountant::new(Circumstances::default());
        history.iter().for_each(|op| accountant.push(op));
        accountant.finish()
    }

    /// Goal: what is gone at the end is lost, even if somebody had polled it before; the promise and the faults decide whether it may be.
    #[test]
    fn records_that_are_gone_are_counted_and_excused() {
        let assign = |process: i64| Op::new(Kind::Ok, process, Function::Assign);
        let history = |promise: &str| {
            account(&[
                nemesis(0, PROMISE, promise),
                assign(5),
                acknowledged(1, 10, 0),
                acknowledged(2, 11, 1),
                polled(5, &[(0, 10), (1, 11)]),
                nemesis(2, POWER_OFF, "node 1"),
                nemesis(3, "power-loss", 2),
                acknowledged(4, 12, 1),
                acknowledged(5, 13, 2),
                assign(6),
                polled(6, &[(0, 10), (1, 13), (2, 13)]),
                nemesis(9, READ_BACK, "complete"),
            ])
        };
        let written = history("acks=all flush=written min.insync.replicas=2 system=some broker 1.0");
        assert_eq!(
            (written.acknowledged, written.lost, written.lost_in_all(), written.doubled),
            (4, 1, 2, 1)
        );
        assert_eq!(written.system.as_deref(), Some("some broker 1.0"));
        let synced = history("acks=all flush=synced min.insync.replicas=2");
        assert_eq!((synced.lost, synced.lost_in_all()), (2, 2));
    }

    /// Goal: behind the place where reading ended nobody knows what is there.
    #[test]
    fn what_could_not_be_read_back_is_not_called_lost() {
        let history = |told: &str| {
            let sends = (0..5).map(|value| acknowledged(1, value, value));
            let read = [Op::new(Kind::Ok, 6, Function::Assign), polled(6, &[(0, 0), (2, 2)])];
            account(&sends.chain(read).chain([nemesis(9, READ_BACK, told)]).collect::<Vec<_>>())
        };
        let incomplete = history("incomplete");
        assert_eq!((incomplete.lost, incomplete.unread), (1, 2));
        assert_eq!((history("complete").lost, history("complete").unread), (3, 0));
    }

    /// Goal: each silence goes with the fault that struck in it, or with the one before; short ones are not told.
    #[test]
    fn silences_go_with_faults() {
        let account = account(&[
            acknowledged(1, 1, 0),
            nemesis(2, "partition", "node 1"),
            nemesis(3, HEAL, "partition"),
            acknowledged(5, 2, 1),
            acknowledged(6, 3, 2),
            acknowledged(9, 4, 3),
            nemesis(10, "disk-full", "node 2"),
            nemesis(11, "kill", "node 3"),
            acknowledged(12, 5, 4),
        ]);
        let told: Vec<_> = account.silences.iter().map(|it| (it.length() / SECOND, it.fault)).collect();
        assert_eq!(told, [(4, Some(0)), (3, Some(0)), (3, Some(1))]);
        assert_eq!(account.away(None), (4 * SECOND, 10 * SECOND));
        assert_eq!(account.away(Some("disk-full")), (3 * SECOND, 3 * SECOND));
        assert_eq!(account.away(Some("kill")), (0, 0));
        assert_eq!((account.faults[0].healed, account.faults[1].healed), (Some(3 * SECOND), None));
    }

    /// Goal: a history that was made elsewhere has an account, too: what anybody has polled is there.
    #[test]
    fn a_history_of_others_has_an_account() {
        let text = "{:process 0, :type :ok, :f :send, :value [[:send :x [0 :a]]]}
            {:process 0, :type :ok, :f :txn, :value [[:send :x [1 :b]] [:send :x [2 :c]]]}
            {:process 0, :type :info, :f :send, :value [[:send :x :d]]}
            {:process 1, :type :ok, :f :poll, :value [[:poll {:x [[0 :a]]}]]}
            {:process 2, :type :ok, :f :poll, :value [[:poll {:x [[2 :c]]}]]}";
        let (mut reader, mut op) = (Reader::new(text.as_bytes()), Op::default());
        let mut accountant = Accountant::new(Circumstances::default());
        while reader.read(&mut op).expect("readable") {
            accountant.push(&op);
        }
        let account = accountant.finish();
        assert_eq!((account.acknowledged, account.unknown, account.lost, account.end), (3, 1, 1, 0));
    }
}
