//! The boundaries of the waivers for groups, share groups and transactions.

use klamm_core::sorted::SortedMap;
use klamm_core::types::{OFFSETS_TOPIC, TRANSACTION_TOPIC};
use klamm_wire::Str;
use klamm_wire::messages::WriteTxnMarkersRequest;
use klamm_wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};

use super::scene::{Scene, boundary, name};
use crate::checkers::groups::{self, Membership};
use crate::checkers::transactions::{self, Outcome, Transaction, Transactor};
use crate::checkers::{commits, shares};
use crate::clients::offsets::commit_request;
use crate::ledger::GivenUp;
use crate::waivers::*;

fn group() -> Str {
    "a".into()
}

fn member(id: &str, generation: i32) -> Membership {
    Membership { group: group(), generation, member_id: id.into(), instance: None }
}

impl Scene {
    /// The group commits an offset in `t-0`.
    fn commit(&mut self, offset: i64) {
        let now = self.tick();
        let facts = self.ledger.commits.entry((group(), 0)).or_default();
        facts.asked = offset;
        facts.first_asked.insert(offset, now);
        self.ledger.confirm_offset(&group(), None, 0, offset);
    }

    fn assign(&mut self, member: &Membership) {
        let now = self.tick();
        groups::assigned(&mut self.ledger, (now, now), member, &[0]);
    }

    /// A share group is given a record of `t-0` for the so-manieth time.
    fn deliver(&mut self, offset: i64, deliveries: i16) {
        let stamp = self.stamp(0);
        let line = shares::Line { member: "m".into(), node: 0, losses: 0 };
        let given = shares::Given {
            first: offset,
            last: offset,
            deliveries,
            sent: stamp.at,
            certain_until: stamp.at,
        };
        shares::given(&mut self.ledger, stamp.at, (&group(), 0), &line, &given, &stamp);
    }

    /// Judges committed transactions of the id `a`, of which the first is missing in `t-0`.
    fn miss_first(&mut self, partitions: &[usize], transactions: &[Transaction]) {
        let shown = |partition: &usize| -> SortedMap<u32, u32> {
            let numbers = (0..).take(transactions.len());
            numbers.filter(|number| (*partition, *number) != (0, 0)).map(|number| (number, 1)).collect()
        };
        let (now, shown) = (self.tick(), partitions.iter().map(shown).collect::<Vec<_>>());
        transactions::check(&mut self.ledger, now, &Transactor { id: "a", partitions }, transactions, &shown);
    }
}

#[test]
fn a_late_commit_covers_its_offset_until_the_next_commit() {
    boundary(&LATE_COMMIT, (1, 2), &[(0, 2), (1, 3)], |scene, (late, last)| {
        scene.commit(1);
        scene.commit(2);
        let now = scene.tick();
        scene.ledger.commit_arrived(now, &commit_request(&group(), &name("t", 0), late));
        let facts = scene.ledger.commits.get_mut(&(group(), 0)).expect("it has committed");
        facts.given_up.insert(1, GivenUp { node: (0, 1), generation: -1 });
        (3..=last).for_each(|offset| scene.commit(offset));
        let now = scene.tick();
        commits::read_back(&mut scene.ledger, now, &group(), 0, 1, last);
    });
}

#[test]
fn an_offset_expires_only_after_its_retention() {
    boundary(&EXPIRED_OFFSET, 50, &[49], |scene, age_ms| {
        scene.ledger.expiry.offsets_ms = Some(50);
        scene.commit(1);
        let now = (0..age_ms).map(|_| scene.tick()).max().expect("time passes");
        commits::read_back(&mut scene.ledger, now, &group(), 0, -1, 1);
    });
}

#[test]
fn only_a_group_without_offsets_is_recreated() {
    boundary(&RECREATED_GROUP, false, &[true], |scene, has_committed| {
        if has_committed {
            scene.commit(1);
        }
        scene.assign(&member("m1", 1));
        scene.assign(&member("m2", 1));
    });
}

#[test]
fn lost_group_state_covers_only_its_groups_and_earlier_epochs() {
    boundary(&LOST_GROUP_STATE, (1, false), &[(2, false), (1, true)], |scene, (lost, is_earlier)| {
        if is_earlier {
            scene.lose(OFFSETS_TOPIC, lost);
        }
        scene.commit(1);
        scene.assign(&member("m2", 2));
        let known = groups::known(&scene.ledger, &member("m1", 1));
        if !is_earlier {
            scene.lose(OFFSETS_TOPIC, lost);
        }
        let now = scene.tick();
        groups::committed(&mut scene.ledger, now, &member("m1", 1), &known, 0);
    });
}

#[test]
fn lost_share_state_covers_only_its_partition() {
    boundary(&LOST_SHARE_STATE, 0, &[1], |scene, lost| {
        scene.lose("t", lost);
        scene.deliver(0, 3);
    });
}

#[test]
fn lost_transaction_state_covers_only_its_ids_and_partitions() {
    for topic in [TRANSACTION_TOPIC, "t"] {
        let own = i32::from(topic == TRANSACTION_TOPIC);
        boundary(&LOST_TRANSACTION_STATE, own, &[own + 1], |scene, lost| {
            let transaction = Transaction {
                outcome: Outcome::Committed,
                producer: (7, 0),
                begun: scene.tick(),
                is_old: false,
            };
            scene.lose(topic, lost);
            scene.miss_first(&[0], &[transaction]);
        });
    }
}

#[test]
fn lost_share_state_covers_only_the_records_that_were_lost_or_delivered() {
    boundary(&LOST_SHARE_STATE, 5, &[4], |scene, offset| {
        scene.ledger.grant_lost_state(&name("t", 0), 5);
        scene.deliver(offset, 3);
    });
    boundary(&LOST_SHARE_STATE, 5, &[6], |scene, offset| {
        scene.deliver(5, 1);
        scene.lose(klamm_core::types::SHARE_TOPIC, 0);
        scene.deliver(offset, 3);
    });
}

#[test]
fn lost_transaction_state_ends_with_the_next_sound_transaction() {
    boundary(&LOST_TRANSACTION_STATE, 1, &[0], |scene, visible| {
        scene.lose("t", 0);
        let all = [0, 1].map(|epoch| Transaction {
            outcome: Outcome::Committed,
            producer: (7, epoch),
            begun: scene.tick(),
            is_old: false,
        });
        let (now, shown) = (scene.tick(), [(visible, 1)].into_iter().collect());
        transactions::check(
            &mut scene.ledger,
            now,
            &Transactor { id: "a", partitions: &[0] },
            &all,
            &[shown],
        );
    });
}

/// What a late marker meets.
#[derive(Clone, Copy, Debug)]
struct Late {
    /// How many transactions had begun.
    begun: usize,
    partition: i32,
    epoch: i16,
    is_commit: bool,
    is_old: bool,
}

#[test]
fn a_late_marker_covers_only_its_partition_result_epoch_and_time() {
    let inside = Late { begun: 2, partition: 0, epoch: 0, is_commit: false, is_old: true };
    let outside = [
        Late { begun: 0, ..inside },
        Late { begun: 3, ..inside },
        Late { partition: 1, ..inside },
        Late { epoch: 1, ..inside },
        Late { is_commit: true, ..inside },
        Late { is_old: false, ..inside },
    ];
    boundary(&LATE_MARKER, inside, &outside, |scene, late| {
        let marker = WritableTxnMarker {
            producer_id: 7,
            producer_epoch: late.epoch,
            transaction_result: late.is_commit,
            topics: vec![WritableTxnMarkerTopic {
                name: "t".into(),
                partition_indexes: vec![late.partition],
            }],
            ..WritableTxnMarker::default()
        };
        let request = WriteTxnMarkersRequest { markers: vec![marker] };
        let mut transactions = Vec::new();
        for begun in 0..4 {
            if begun == late.begun {
                let now = scene.tick();
                scene.ledger.late_markers_arrived(now, &request);
            }
            transactions.push(Transaction {
                outcome: Outcome::Committed,
                producer: (7, 0),
                begun: scene.tick(),
                is_old: late.is_old,
            });
        }
        scene.miss_first(&[0, 1], &transactions);
    });
}

#[test]
fn lost_deliveries_covers_only_a_record_that_has_reached_the_limit() {
    boundary(&LOST_DELIVERIES, (0, 1), &[(0, 2), (1, 1)], |scene, (partition, offset)| {
        scene.acknowledge(1, 1, crate::ledger::Level::Committed);
        scene.deliver(0, 1);
        let sent = klamm_core::types::TopicIdPartition { topic_id: klamm_wire::Uuid::ZERO, partition };
        scene.ledger.share_accesses.last_deliveries.push((sent, offset..=offset));
        let now = scene.tick();
        shares::finished(&mut scene.ledger, now, &group(), 0, 2);
    });
}

#[test]
fn lost_share_state_covers_a_partition_that_is_initialized_again_after_a_loss() {
    boundary(
        &LOST_SHARE_STATE,
        (1, 0, 5),
        &[(2, 0, 5), (1, 1, 5), (1, 0, 6)],
        |scene, (lost, partition, offset)| {
            scene.deliver(5, 1);
            scene.lose(OFFSETS_TOPIC, lost);
            shares::initialized(&mut scene.ledger, &group(), &name("t", partition));
            scene.deliver(offset, 3);
        },
    );
}
