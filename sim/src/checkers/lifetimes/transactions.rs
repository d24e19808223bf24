//! EXP: a transaction stays open for its timeout, and an unused transactional id stays for `transactional.id.expiration.ms`.

use klamm_core::probe::took_effect;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;
use klamm_wire::Str;
use klamm_wire::transaction_records::{TransactionLogValue, TransactionRecord};

use super::clock::Due;
use super::context::{About, Context};
use super::log::Batch;
use crate::checkers::Check;

const KEY: &str = "transactional.id.expiration.ms";

/// `TransactionState`: Ongoing; and Empty, CompleteCommit and CompleteAbort.
const ONGOING: i8 = 1;
const IDLE: [i8; 3] = [0, 4, 5];

/// The latest record of a transactional id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transaction {
    offset: Offset,
    written_ms: i64,
    state: i8,
    start_ms: i64,
    timeout_ms: i32,
}

impl Transaction {
    fn new(batch: &Batch, value: &TransactionLogValue) -> Self {
        Self {
            offset: batch.base,
            written_ms: batch.max_timestamp,
            state: value.transaction_status,
            start_ms: value.transaction_start_timestamp_ms,
            timeout_ms: value.transaction_timeout_ms,
        }
    }

    /// A transaction that began in the future by more than its timeout is aborted too: the clock was set back.
    fn has_timed_out(&self, now_ms: i64) -> bool {
        self.state == ONGOING && (now_ms - self.start_ms).abs() > self.timeout_ms.into()
    }
}

/// The model of a transaction coordinator: what the records in its partition of `__transaction_state` add up to.
#[derive(Clone, Debug, Default)]
pub(super) struct Transactions(SortedMap<Str, Transaction>);

fn records(batch: &Batch) -> impl Iterator<Item = (Str, Option<Transaction>)> {
    batch.records.iter().filter_map(|record| {
        let decoded = TransactionRecord::decode(record.key.as_ref()?, record.value.as_ref()).ok()??;
        let TransactionRecord::TransactionLog(key, value) = decoded;
        Some((key.transactional_id, value.map(|value| Transaction::new(batch, &value))))
    })
}

impl Transactions {
    pub(super) fn replay<'a>(batches: impl Iterator<Item = &'a Batch>) -> Self {
        let mut transactions = Self::default();
        batches.flat_map(records).for_each(|(id, next)| transactions.apply(id, next));
        transactions
    }

    pub(super) fn get(&self, id: &Str) -> Option<&Transaction> {
        self.0.get(id)
    }

    fn apply(&mut self, id: Str, next: Option<Transaction>) {
        match next {
            Some(next) => self.0.insert(id, next),
            None => self.0.remove(&id),
        };
    }

    /// The coordinator appends a batch.
    pub(super) fn append(&mut self, cx: &mut Context<'_>, batch: &Batch) {
        for (id, next) in records(batch) {
            if let Some(sentence) = judge(cx, &id, self.0.get(&id), next.as_ref()) {
                cx.raise(Check::Exp, About::TransactionalId(id.clone()), sentence);
            }
            self.apply(id, next);
        }
    }

    /// Notes the transactions that have timed out, and the ids that have expired.
    pub(super) fn sweep(&self, cx: &Context<'_>, due: &mut Vec<Due>) {
        let (config, now_ms) = (cx.config, cx.now.wall_ms);
        for (id, it) in &self.0 {
            let (what, key, version, grace_ms) = if it.has_timed_out(now_ms) {
                // It must not pass from the future into the past unnoticed.
                let version = (it.start_ms, (now_ms - it.start_ms).signum());
                let interval_ms = config.transaction_timeout_check_interval_ms;
                ("its open transaction", "transaction.timeout.ms", version, interval_ms)
            } else if IDLE.contains(&it.state)
                && now_ms - it.written_ms >= config.transactional_id_expiration_ms
            {
                ("the id", KEY, (it.offset, 0), config.transactional_id_check_interval_ms)
            } else {
                continue;
            };
            let resource = About::TransactionalId(id.clone());
            due.push(Due { resource, what: what.to_owned(), key, version, grace_ms });
        }
    }
}

/// What is wrong with a change of a transactional id.
fn judge(
    cx: &Context<'_>,
    id: &Str,
    before: Option<&Transaction>,
    next: Option<&Transaction>,
) -> Option<String> {
    let now_ms = cx.now.wall_ms;
    let Some(next) = next else {
        let (before, expiration_ms) = (before?, cx.config.transactional_id_expiration_ms);
        let unused_ms = now_ms - before.written_ms;
        if !IDLE.contains(&before.state) {
            return Some("removed the id before its transaction had ended".to_owned());
        } else if unused_ms < expiration_ms {
            return Some(format!(
                "removed the id {unused_ms} ms after its last use, but {KEY} is {expiration_ms}"
            ));
        }
        took_effect(KEY);
        return None;
    };
    if !cx.cluster.transaction_timeouts.contains(&(id.clone(), next.timeout_ms)) {
        return Some(format!("recorded a timeout of {} ms, which no producer requested", next.timeout_ms));
    }
    let start_ms = before.filter(|before| before.state == ONGOING).map_or(now_ms, |before| before.start_ms);
    (next.state == ONGOING && next.start_ms != start_ms)
        .then(|| format!("recorded {} as the start of a transaction that began at {start_ms}", next.start_ms))
}

/// The coordinator aborts a transaction because of its timeout.
pub(super) fn timed_out(cx: &mut Context<'_>, id: &Str, transaction: &Transaction) {
    if !transaction.has_timed_out(cx.now.wall_ms) {
        let (open_ms, timeout_ms) = (cx.now.wall_ms - transaction.start_ms, transaction.timeout_ms);
        let sentence =
            format!("aborted a transaction {open_ms} ms after its start, but its timeout is {timeout_ms} ms");
        cx.raise(Check::Exp, About::TransactionalId(id.clone()), sentence);
    }
}
