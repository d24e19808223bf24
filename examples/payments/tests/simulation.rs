//! The three versions of the payment service against simulated brokers and a model of the bank.
//!
//!     cargo test -p klamm-example-payments

use std::collections::{BTreeMap, BTreeSet};

use klamm_example_payments::{Charge, ORDERS, Payments, Version};
use klamm_service::CallError;
use klamm_sim_host::{Checker, External, Model, Origin, Process, Simulation, Source, Stage, Topic};

#[derive(Default)]
struct Bank {
    /// How often each order was charged.
    charges: BTreeMap<u64, u32>,
    keys: BTreeSet<String>,
}

impl Model for Bank {
    type Call = Charge;
    type Reply = ();

    fn execute(&mut self, _: &Origin, charge: Charge) -> Result<(), CallError> {
        if charge.idempotency_key.is_none_or(|key| self.keys.insert(key)) {
            *self.charges.entry(charge.order).or_default() += 1;
        }
        Ok(())
    }
}

const ORDER_COUNT: u32 = 60;

struct ChargedOnce(External<Bank>);

impl Checker for ChargedOnce {
    /// After half a minute without faults, `check` names an order that is still missing.
    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let missing = ORDER_COUNT as usize - self.0.state().charges.len();
        let waits = missing > 0 && stage.now() < stage.faults_end().after_ms(30_000);
        waits.then(|| format!("{missing} orders are not charged"))
    }

    fn check(&mut self, _: &mut Stage) {
        let charges = &self.0.state().charges;
        for order in 0..ORDER_COUNT.into() {
            assert!(charges.contains_key(&order), "order {order} was never charged");
        }
        for (order, times) in charges {
            assert!(*times == 1, "order {order} was charged more than once");
        }
    }
}

fn simulation(version: Version) -> Simulation {
    let simulation = Simulation::new(move |stage| {
        let bank = External::new(Bank::default());
        let worker = |name| Process::with_model(name, &bank, move |cx| Payments::new(cx, version));
        let processes =
            vec![Source::new(ORDERS, ORDER_COUNT).process(stage), worker("payments-0"), worker("payments-1")];
        (processes, ChargedOnce(bank))
    });
    simulation.topic(Topic::new(ORDERS, 2))
}

#[test]
fn committing_before_the_side_effect_loses_it() {
    // A retry after a failed call would add duplicates to the losses.
    let simulation = simulation(Version::CommitFirst).without("call-failure").without("process-partition");
    let failure = simulation.try_run().expect_err("a crash loses a charge");
    assert!(failure.to_string().contains("was never charged"), "{failure}");
}

#[test]
fn committing_after_the_side_effect_repeats_it() {
    let failure = simulation(Version::ChargeFirst).try_run().expect_err("a crash repeats a charge");
    assert!(failure.to_string().contains("was charged more than once"), "{failure}");
}

#[test]
fn an_idempotency_key_charges_each_order_exactly_once() {
    simulation(Version::Idempotent).seeds(20).run();
}
