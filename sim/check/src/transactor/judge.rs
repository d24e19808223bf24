//! What consumers are shown, held against what the client knows of its transactions.

use klamm_sim::checkers::Check;
use klamm_sim::checkers::transactions::Outcome;

use super::{OFFSET, PARTITIONS, Transactor, label};
use crate::onlooker::Sight;
use crate::truth::Rule;

impl Transactor {
    /// Holds what consumers of committed records are shown against what this client knows. `is_over`: nothing is under
    /// way, and the coordinator knows of no transaction that is open or still to be ended.
    ///
    /// # Errors
    /// What is broken, and how.
    pub(crate) fn judge(&mut self, sight: &Sight, is_over: bool) -> Result<(), (Rule, String)> {
        self.judge_offset(sight)?;
        for (number, transaction) in self.transactions.iter_mut().enumerate() {
            let mut names: Vec<String> = (0..PARTITIONS).map(|partition| label(number, partition)).collect();
            if self.processes {
                names[OFFSET] = format!("offset {}", number + 1);
            }
            let was_shown = transaction.shown[OFFSET];
            let is_committed = transaction.outcome == Outcome::Committed;
            let times = |partition: usize| {
                if self.processes && partition == OFFSET {
                    // What a later transaction has committed says nothing against this one.
                    let own = i64::try_from(number + 1).expect("few transactions");
                    let is_told = sight.offset.map_or(was_shown, |offset| {
                        offset == own || (offset > own && (was_shown || is_committed))
                    });
                    return usize::from(is_told);
                }
                let records = sight.records[partition].iter();
                records.filter(|record| ***record == *names[partition].as_bytes()).count()
            };
            let outcome = transaction.outcome;
            for (partition, name) in names.iter().enumerate() {
                let times = times(partition);
                if times > 1 {
                    return Err((Rule::Sequence, format!("{name} appears {times} times")));
                }
                if transaction.shown[partition] && times == 0 {
                    return Err((Rule::Acknowledged, format!("{name} was visible and has disappeared")));
                }
                transaction.shown[partition] = times > 0;
            }
            let (some, all) = (transaction.shown.contains(&true), !transaction.shown.contains(&false));
            let shown: Vec<&str> =
                (0..PARTITIONS).filter(|at| transaction.shown[*at]).map(|at| names[at].as_str()).collect();
            match outcome.breaks(some, all) {
                Some(Check::Abr) => {
                    let sentence = format!("{} of a transaction is visible: {outcome}", shown.join(" and "));
                    return Err((Rule::AbortedRead, sentence));
                }
                Some(_) if is_over && !sight.hangs => {
                    let shown = if some { shown.join(" and ") } else { "nothing".to_owned() };
                    let sentence = format!(
                        "of a transaction with {}, the visible part is {shown}: {outcome}",
                        names.join(" and ")
                    );
                    return Err((Rule::Atomicity, sentence));
                }
                _ => {}
            }
        }
        if is_over && sight.hangs {
            let sentence = "hanging transaction: it is open in a partition, but unknown to its coordinator";
            return Err((Rule::Ends, sentence.to_owned()));
        }
        Ok(())
    }

    /// While an offset waits for the end of its transaction, nobody may be told that another one is stable.
    fn judge_offset(&self, sight: &Sight) -> Result<(), (Rule, String)> {
        let waits = self.processes && self.open().is_some_and(|open| open.acknowledged[OFFSET]);
        match sight.offset {
            Some(offset) if waits && sight.state == "Ongoing" => {
                let next = self.transactions.len();
                let sentence = format!(
                    "offset {offset} is returned as stable, but an open transaction has committed \
                         offset {next}"
                );
                Err((Rule::StableOffset, sentence))
            }
            _ => Ok(()),
        }
    }
}
