//! The boundaries of the waivers for records, disks and progress.

use klamm_core::config::Config;
use klamm_core::edge::Effect;
use klamm_core::event::Reason;
use klamm_wire::Uuid;

use super::scene::{boundary, name, record};
use crate::checkers::duplicates::{self, Rejected};
use crate::checkers::{Check, Violation, metadata};
use crate::clients::auditor::Audit;
use crate::clients::record::{BatchProducer, decode, encode};
use crate::clock::{Clock, Time};
use crate::disk::Latency;
use crate::ledger::{Excuse, Existence, Level, TopicFacts};
use crate::network::NetworkConfig;
use crate::replicas::{Replicas, VoterKey};
use crate::run::liveness::core_subject;
use crate::waivers::*;
use crate::world::World;

#[test]
fn a_failover_covers_only_acks_1_of_another_replica() {
    boundary(
        &FAILOVER,
        (Level::Leader, 1),
        &[(Level::Committed, 1), (Level::Leader, 0)],
        |scene, (level, leader)| {
            scene.acknowledge(0, 0, level);
            scene.elect(leader, 0, |_| {});
        },
    );
}

#[test]
fn an_allowed_loss_covers_only_its_offsets_and_its_election() {
    for excuse in [Excuse::Power, Excuse::Unclean, Excuse::Damage] {
        boundary(excuse.waiver(), (5, 5), &[(5, 4)], |scene, (from, end)| {
            scene.acknowledge(0, 4, Level::Committed);
            scene.acknowledge(1, 5, Level::Committed);
            scene.elect(1, from, |election| election.lost = Some((from, excuse)));
            scene.elect(2, end, |_| {});
        });
    }
    for excuse in [Excuse::Power, Excuse::Damage] {
        boundary(excuse.waiver(), 5, &[6], |scene, from| {
            scene.acknowledge(0, 5, Level::Committed);
            scene.elect(1, 5, |election| election.lost = Some((from, excuse)));
        });
    }
}

#[test]
fn a_lost_disk_covers_only_what_its_leader_acknowledged_alone() {
    boundary(
        &DISK_LOSS,
        (Level::Leader, 5),
        &[(Level::Committed, 5), (Level::Leader, 6)],
        |scene, (level, from)| {
            scene.acknowledge(0, 5, level);
            scene.elect(0, 5, |election| election.own_lost = Some((from, Excuse::Disk)));
        },
    );
}

#[test]
fn lost_producer_state_covers_reordering_from_its_offset_on() {
    boundary(&LOST_PRODUCER_STATE, 5, &[6], |scene, from| {
        scene.elect(1, from, |election| election.lost = Some((from, Excuse::Power)));
        scene.audit(0, &[(5, 1), (6, 0)]);
    });
}

#[test]
fn a_leader_forgets_only_what_was_before_its_log() {
    boundary(&FORGOTTEN_PRODUCER, 4, &[3], |scene, begun| {
        scene.acknowledge(0, 3, Level::Committed);
        scene.elect(1, 5, |election| election.begun = begun);
        scene.audit(5, &[(5, 0)]);
    });
}

#[test]
fn only_a_deposed_leader_may_reject_the_next_batch() {
    boundary(&DEPOSED_LEADER, 0, &[1], |scene, node| {
        scene.elect(1, 5, |_| {});
        let stamp = scene.stamp(node);
        let batch =
            Rejected { id: record(1), partition: 0, response: (&stamp, -1), earlier: vec![], previous: 4 };
        duplicates::rejected(&mut scene.ledger, stamp.at, &batch);
    });
}

#[test]
fn a_lost_successor_covers_only_its_own_key() {
    let same_key =
        (1..).find(|number| record(*number).kept_key() == record(0).kept_key()).expect("keys repeat");
    boundary(&LOST_SUCCESSOR, same_key, &[1], |scene, lost| {
        scene.ledger.partitions[0].is_compacted = true;
        (4..=same_key).for_each(|number| scene.ledger.sent(record(number), 0, 7));
        scene.acknowledge(0, 0, Level::Committed);
        scene.acknowledge(lost, 1, Level::Leader);
        scene.elect(1, 1, |_| {});
        scene.audit(0, &[]);
    });
}

#[test]
fn a_late_creation_has_a_new_topic_id() {
    boundary(&LATE_TOPIC_CREATION, (2, true), &[(1, true), (2, false)], |scene, (id, creation_given_up)| {
        let facts = TopicFacts {
            id: Some(Uuid([1; 16])),
            existence: Existence::Gone,
            partitions: (1, 1),
            creation_given_up,
        };
        scene.ledger.topics.insert("u".into(), facts);
        let audit = Audit { topics: [("u".into(), (Uuid([id; 16]), 1))].into(), ..Audit::default() };
        let mut found = Vec::new();
        metadata::check(&scene.ledger, &audit, &mut found);
        scene.ledger.violations = found;
    });
}

#[test]
fn a_damaged_log_covers_no_other_partition() {
    boundary(&DAMAGED_LOG, 0, &[1], |scene, damaged| {
        scene.acknowledge(0, 0, Level::Committed);
        scene.ledger.damage_logs(0, &[name("t", damaged)]);
        scene.audit(0, &[]);
    });
}

#[test]
fn damaged_metadata_covers_nothing_earlier() {
    boundary(&DAMAGED_METADATA, 0, &[1], |scene, damaged_before| {
        for leader in 0..3 {
            let now = scene.tick();
            if leader == damaged_before + 1 {
                scene.ledger.damage();
            }
            scene.ledger.leader_told(now, 0, leader, 1);
        }
    });
}

#[test]
fn only_the_misdirected_record_may_be_served() {
    let batch = |number| encode(record(number), 1, 7, BatchProducer::NONE, 20);
    boundary(&MISDIRECTED_WRITE, 0, &[1], |scene, misdirected| {
        scene.ledger.damage();
        scene.ledger.gone_astray(batch(misdirected));
        let (read, stamp) = (decode(batch(0)).expect("it is valid").remove(0), scene.stamp(0));
        scene.ledger.saw(stamp.at, 1, &read, &read.records[0], &stamp);
    });
}

#[test]
fn only_the_damaged_node_may_refuse_to_start() {
    boundary(&DAMAGED_DISK, 0, &[1], |scene, damaged| {
        let mut world = World::new(7, NetworkConfig { latency: (1, 2), per_kib: 1, encode: false });
        world.add_machine(Config::default(), Latency::default(), Clock::new(0, 0));
        world.ledger.damage_logs(damaged, &[]);
        world.perform(0, Effect::Halt(Reason::Refused("a file is damaged".into())));
        scene.ledger = world.ledger;
    });
}

fn three_voters() -> Replicas {
    let voters = [1, 2, 3].map(|id| (i32::from(id), Uuid([id; 16])));
    let keys =
        voters.iter().map(|(id, directory)| (*id, VoterKey { directory: *directory, host: "n".into() }));
    let mut replicas = Replicas::default();
    replicas.set_voters(voters.to_vec(), keys.collect());
    replicas
}

#[test]
fn a_majority_of_the_voters_has_to_make_progress() {
    boundary(&CHANGED_VOTERS, &[0][..], &[&[0, 1]], |scene, core| {
        let stuck = Violation::new(Check::Live, Time(1), "world", "no leader is elected");
        scene.ledger.raise(stuck, &core_subject(&three_voters(), core));
    });
}
