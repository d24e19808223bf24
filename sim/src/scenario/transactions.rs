//! What transactions of a script have come to, held against what `read_committed` shows.

use klamm_core::sorted::SortedMap;

use super::actor::{Actor, Task, Transaction};
use super::stage::{Stage, leader, loaded, transactional};
use super::story::{Client, ClientKind};
use crate::checkers::transactions::Outcome;
use crate::checkers::{Check, Violation};
use crate::clients::record::RecordId;
use crate::ledger::PartitionId;
use crate::run::phases::demand;
use crate::world::World;

impl Stage<'_> {
    /// Every transaction of every actor.
    fn transactions(&self, world: &mut World) -> Vec<(String, usize, Transaction)> {
        let mut found = Vec::new();
        for (client, actor) in self.scenario.clients.iter().zip(world.clients()) {
            let transactions = actor.as_actor().map(|actor| actor.transactions.clone()).unwrap_or_default();
            let named = transactions.into_iter().enumerate();
            found.extend(named.map(|(number, transaction)| (client.name.clone(), number + 1, transaction)));
        }
        found
    }

    /// ABR: a consumer that wants committed records only was given these.
    pub(super) fn check_shown(&self, world: &mut World, shown: &[RecordId]) -> Result<(), Violation> {
        for (name, number, transaction) in self.transactions(world) {
            let outcome = transaction.outcome;
            if outcome.breaks(true, true).is_none() {
                continue;
            }
            if let Some(id) = shown.iter().find(|id| transaction.records.contains_key(id)) {
                let object = format!("transaction {number} of {name}");
                let sentence = format!("{outcome}, but a read_committed consumer read {}", self.label(*id));
                return Err(Violation::new(Check::Abr, world.now(), object, sentence));
            }
        }
        Ok(())
    }

    /// GRP: an offset that is to be stable was told while a transaction that commits one is not decided.
    pub(super) fn check_stable(
        &self,
        world: &mut World,
        partition: usize,
        group: &str,
    ) -> Result<(), Violation> {
        for (name, number, transaction) in self.transactions(world) {
            if self.is_superseded(world, &name) {
                continue;
            }
            let client = self.scenario.clients.iter().find(|client| client.name == name);
            let is_group = matches!(client.map(|client| &client.kind),
                Some(ClientKind::Transactor { group: Some(own), .. }) if **own == *group);
            let pends = transaction.outcome == Outcome::Open && transaction.offsets.contains_key(&partition);
            if is_group && pends {
                let object = format!("{group} and {}", self.scenario.partitions[partition]);
                let sentence = format!(
                    "an offset was returned as stable while open transaction {number} of {name} had committed another one"
                );
                return Err(Violation::new(Check::Grp, world.now(), object, sentence));
            }
        }
        Ok(())
    }

    /// Whether another client has taken over a transactor's id since: whatever was open is aborted then, and nobody told it.
    fn is_superseded(&self, world: &World, name: &str) -> bool {
        let transactors =
            self.scenario.clients.iter().enumerate().filter_map(|(client, told)| match &told.kind {
                ClientKind::Transactor { id, .. } => {
                    Some((&told.name, id, world.client(client).actor()?.identity()?))
                }
                _ => None,
            });
        let transactors: Vec<_> = transactors.collect();
        let own = transactors.iter().find(|(known, ..)| *known == name);
        own.is_some_and(|(_, own, since)| {
            transactors.iter().any(|(_, id, identity)| id == own && identity > since)
        })
    }

    /// What a record is called in the script.
    pub(super) fn label(&self, id: RecordId) -> String {
        let found = self.labels.iter().find(|(_, known)| **known == id);
        found.map_or_else(|| id.to_string(), |(label, _)| label.clone())
    }

    /// Reads every partition that is written in transactions to its end, and judges.
    pub(super) fn audit_transactions(&mut self, world: &mut World, number: u64) -> Result<(), Violation> {
        let mut partitions = transactional(self.scenario);
        for partition in loaded(self.scenario) {
            partitions.remove(&partition);
        }
        let judged: Vec<PartitionId> = partitions.iter().copied().collect();
        let Err(violation) = self.read_and_judge(world, number, &judged) else { return Ok(()) };
        // What nodes and clients have raised meanwhile stands.
        if let Some(raised) = world.violation() {
            return Err(raised.clone());
        }
        let subject = world.ledger.transaction_subject(None, &judged);
        world.ledger.unless_waived(violation, &subject).map_or(Ok(()), Err)
    }

    fn read_and_judge(
        &mut self,
        world: &mut World,
        number: u64,
        partitions: &[PartitionId],
    ) -> Result<(), Violation> {
        let mut shown: SortedMap<RecordId, u32> = SortedMap::new();
        for partition in partitions.iter().copied() {
            let kind = ClientKind::Consumer { partition, is_committed: true, group: None };
            let client = Client {
                name: format!("judge-{number}-{partition}"),
                kind,
                timeout_ms: 3_000,
                request_ms: None,
                user: None,
                login: None,
                token_of: None,
                former_name: None,
                is_program: false,
            };
            let mut actor = self.actor(&client, 0, world);
            actor.give(world.now(), (Task::Read { want: usize::MAX, until: None }, None), None, false);
            let index = world.add_client(Box::new(actor));
            let name = self.scenario.partitions[partition].clone();
            demand(
                world,
                "the end of every transaction",
                |world| {
                    // A new leader may know of less than there is, at first.
                    let end = leader(world, &name)
                        .and_then(|leader| world.view(leader, &name))
                        .map(|view| view.end);
                    let actor = actor_at(world, index);
                    actor.is_at_end && end.is_some_and(|end| actor.position >= end)
                },
                |_| format!("{name} has an open transaction that blocks all later records"),
            )?;
            for id in actor_at(world, index).take_read() {
                *shown.entry(id).or_default() += 1;
            }
        }
        for (name, number, transaction) in self.transactions(world) {
            self.judge(world, &format!("transaction {number} of {name}"), &transaction, &shown)?;
        }
        self.shown = shown;
        Ok(())
    }

    fn judge(
        &self,
        world: &World,
        object: &str,
        transaction: &Transaction,
        shown: &SortedMap<RecordId, u32>,
    ) -> Result<(), Violation> {
        let names = |test: &dyn Fn(&RecordId, bool) -> bool| {
            let found = transaction.records.iter().filter(|(id, acknowledged)| test(id, **acknowledged));
            found.map(|(id, _)| self.label(*id)).collect::<Vec<_>>().join(" ")
        };
        let there = names(&|id, _| shown.contains_key(id));
        let missing = names(&|id, acknowledged| acknowledged && !shown.contains_key(id));
        let twice = names(&|id, _| shown.get(id).is_some_and(|times| *times > 1));
        let violation = |check, sentence| Err(Violation::new(check, world.now(), object, sentence));
        if !twice.is_empty() {
            return violation(Check::Dup, format!("duplicate records: {twice}"));
        }
        let outcome = transaction.outcome;
        match outcome.breaks(!there.is_empty(), missing.is_empty()) {
            Some(check) => {
                let missing = if missing.is_empty() { missing } else { format!(" and [{missing}] is not") };
                let there = if there.is_empty() { "no record".to_owned() } else { format!("[{there}]") };
                violation(check, format!("{outcome}, but {there} is visible{missing}"))
            }
            None => Ok(()),
        }
    }
}

/// The client of that index, which is an actor.
pub(super) fn actor_at(world: &mut World, index: usize) -> &mut Actor {
    let client = world.clients().nth(index).expect("it was added");
    client.as_actor().expect("it is an actor")
}
