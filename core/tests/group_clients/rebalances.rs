//! Consumers in groups of both protocols.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_client::Metadata;
use klamm_client::consumer::{
    CommittedOffset, ConsumerAction, ConsumerCommand, ConsumerError, ConsumerEvent, ConsumerOutcome,
    PartitionAssignor, RequestId, Subscriber, TopicPattern,
};
use klamm_client::flaw::ClientFlaw;
use klamm_client::group::RevocationId;
use klamm_core::types::TopicPartition;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::rig::*;
use crate::link::{Fault, Link, pass};
use crate::support::Broker;

#[test]
fn partitions_move_without_a_record_being_repeated() {
    for kind in KINDS {
        let broker = &mut broker(4);
        fill(broker, 0..4, 5);
        let mut a = subscribed(broker, consumer(settings(kind), 1));
        assert_eq!(poll(broker, &mut [&mut a], 2_000).len(), 20, "{kind:?}");
        let mut b = subscribed(broker, consumer(settings(kind), 2));
        assert_eq!(poll(broker, &mut [&mut a, &mut b], 3_000), [], "{kind:?}");
        assert_eq!((owned(&a).len(), owned(&b).len()), (2, 2), "{kind:?}");
        assert!(owned(&a).is_disjoint(&owned(&b)) && a.machine.is_stable() && b.machine.is_stable());
        fill(broker, 0..4, 1);
        assert_eq!(offsets(&poll(broker, &mut [&mut a, &mut b], 1_000)), [5; 4], "{kind:?}");
        let leave =
            if kind == Kind::Eager { ConsumerAction::Unsubscribe } else { ConsumerCommand::Close.into() };
        b.command(broker, leave);
        assert_eq!(poll(broker, &mut [&mut a], 2_000), [], "{kind:?}");
        assert_eq!(owned(&a).len(), 4, "{kind:?}");
        assert!(!has_lost(&a) && !has_lost(&b));
        assert_eq!(a.sent.contains_key(&ApiKey::JoinGroup), kind != Kind::Consumer);
    }
}

/// A member that has read five records of each of two partitions and is asked to release some, and the newcomer.
fn revoking(kind: Kind, flaw: Option<ClientFlaw>) -> (Broker, Member, Member, RevocationId) {
    let mut broker = broker(2);
    fill(&mut broker, 0..2, 5);
    let (mut config, mut options) = settings(kind);
    (config.enable_auto_commit, options.flaw) = (false, flaw);
    let mut a = subscribed(&mut broker, consumer((config, options), 1).with_two_step_revocation(5_000));
    assert_eq!(poll(&mut broker, &mut [&mut a], 2_000).len(), 10);
    let mut b = subscribed(&mut broker, consumer(settings(kind), 2));
    poll(&mut broker, &mut [&mut a, &mut b], 3_000);
    let id = a
        .outcomes
        .iter()
        .find_map(|event| if let ConsumerEvent::Revoking(id, _) = event { Some(*id) } else { None });
    (broker, a, b, id.expect("the owner is asked"))
}

#[test]
fn a_revocation_waits_for_the_owner_and_its_commit() {
    for kind in KINDS {
        let (mut broker, mut a, mut b, id) = revoking(kind, None);
        assert_eq!((owned(&a).len(), owned(&b).len()), (2, 0), "{kind:?}");
        a.strike(ApiKey::OffsetCommit, Fault::LoseRequest);
        a.command(&mut broker, ConsumerAction::Commit(RequestId(1), None));
        a.command(&mut broker, ConsumerAction::ConfirmRevocation(id));
        assert_eq!(poll(&mut broker, &mut [&mut a, &mut b], 3_000), [], "{kind:?}");
        assert!(a.outcomes.contains(&ConsumerEvent::Committed(RequestId(1), ErrorCode::NONE)), "{kind:?}");
        assert_eq!((owned(&a).len(), owned(&b).len(), has_lost(&a)), (1, 1, false), "{kind:?}");
    }
}

#[test]
fn a_revocation_without_a_confirmation_is_a_loss() {
    for kind in KINDS {
        let (mut broker, mut a, mut b, id) = revoking(kind, None);
        a.command(&mut broker, ConsumerAction::ConfirmRevocation(RevocationId(id.0 + 1)));
        poll(&mut broker, &mut [&mut a, &mut b], 5_000);
        assert_eq!((owned(&a).len(), owned(&b).len(), has_lost(&a)), (1, 1, true), "{kind:?}");
    }
}

#[test]
fn injected_bugs_hand_partitions_over_too_early() {
    if !ClientFlaw::ARE_BUILT {
        return;
    }
    for kind in KINDS {
        assert_eq!(owned(&revoking(kind, Some(ClientFlaw::RevocationNotAwaited)).2).len(), 1, "{kind:?}");
    }
    let (_, a, b, _) = revoking(Kind::Consumer, Some(ClientFlaw::AcknowledgedWhileFetching));
    assert!(!owned(&a).is_disjoint(&owned(&b)));
}

#[test]
fn a_member_survives_lost_heartbeats_and_a_new_coordinator() {
    for (is_static, fault) in
        [(false, Fault::LoseRequest), (false, Fault::LoseResponse), (true, Fault::LoseResponse)]
    {
        let mut old = broker(2);
        let (mut config, options) = settings(Kind::Consumer);
        config.group.as_mut().unwrap().instance_id = is_static.then(|| "i".into());
        let mut a = subscribed(&mut old, consumer((config, options), 1));
        let mut b = subscribed(&mut old, consumer(settings(Kind::Consumer), 2));
        // The coordinator's topic is created first, so that the first lost response is that of a successful join.
        poll(&mut old, &mut [&mut b], 1_000);
        for _ in 0..8 {
            a.strike(ApiKey::ConsumerGroupHeartbeat, fault);
            b.strike(ApiKey::ConsumerGroupHeartbeat, fault);
            poll(&mut old, &mut [&mut a, &mut b], 750);
            assert!(owned(&a).is_disjoint(&owned(&b)));
        }
        let broker = &mut restarted(&old);
        a.break_all(&mut old);
        b.break_all(&mut old);
        a.rewrite = |response| {
            if let Response::ConsumerGroupHeartbeat(response) = response {
                response.error_code = ErrorCode::NOT_COORDINATOR;
            }
        };
        poll(broker, &mut [&mut a, &mut b], 2_000);
        a.rewrite = |_| ();
        fill(broker, 0..2, 1);
        assert_eq!(poll(broker, &mut [&mut a, &mut b], 4_000).len(), 2);
        assert_eq!((owned(&a).len(), owned(&b).len(), has_lost(&a), has_lost(&b)), (1, 1, false, false));
    }
}

#[test]
fn a_fenced_member_loses_its_partitions_and_joins_again() {
    for flaw in [None, Some(ClientFlaw::FencedMemberKeepsPartitions).filter(|_| ClientFlaw::ARE_BUILT)] {
        let broker = &mut broker(2);
        let (config, mut options) = settings(Kind::Consumer);
        options.flaw = flaw;
        let mut a = subscribed(broker, consumer((config, options), 1));
        poll(broker, &mut [&mut a], 1_000);
        let mut b = subscribed(broker, consumer(settings(Kind::Consumer), 2));
        poll(broker, &mut [&mut b], 8_000);
        assert_eq!(owned(&b).len(), 2);
        poll(broker, &mut [&mut a, &mut b], 3_000);
        assert_eq!((has_lost(&a), owned(&a).is_disjoint(&owned(&b))), (flaw.is_none(), flaw.is_none()));
        assert_eq!(owned(&b).len(), 1);
    }
}

#[test]
fn a_member_that_does_not_poll_leaves_and_a_static_one_keeps_its_place() {
    let broker = &mut broker(2);
    let fixed = |seed| {
        let (mut config, options) = settings(Kind::Consumer);
        config.group.as_mut().unwrap().instance_id = Some("i".into());
        consumer((config, options), seed)
    };
    let (mut a, mut b) =
        (subscribed(broker, fixed(1)), subscribed(broker, consumer(settings(Kind::Consumer), 2)));
    poll(broker, &mut [&mut a, &mut b], 3_000);
    let before = owned(&a);
    let mut duplicate = subscribed(broker, fixed(3));
    poll(broker, &mut [&mut duplicate], 500);
    let rejected = ConsumerOutcome::Error(ConsumerError::Group(ErrorCode::UNRELEASED_INSTANCE_ID));
    assert!(has_told(&duplicate, |outcome| *outcome == rejected));
    a.command(broker, ConsumerCommand::Close.into());
    poll(broker, &mut [&mut b], 2_000);
    assert_eq!(owned(&b).len(), 1);
    let mut a = subscribed(broker, fixed(4));
    poll(broker, &mut [&mut a, &mut b], 1_000);
    assert_eq!(owned(&a), before);
    for _ in 0..22 {
        poll(broker, &mut [&mut a], 250);
        pass(broker, &mut [&mut a, &mut b], 750);
    }
    assert!(
        has_lost(&b)
            && has_told(&b, |outcome| *outcome == ConsumerOutcome::Error(ConsumerError::PollTooLate))
    );
    assert_eq!(owned(&a).len(), 2);
}

#[test]
fn a_commit_keeps_its_metadata_and_outlasts_a_stale_epoch() {
    let broker = &mut broker(2);
    let mut a = subscribed(broker, consumer(settings(Kind::Consumer), 1));
    poll(broker, &mut [&mut a], 1_000);
    let offset = CommittedOffset { offset: 7, leader_epoch: -1, metadata: "state".into() };
    a.rewrite = |response| {
        if let Response::OffsetCommit(response) = response {
            response.topics[0].partitions[0].error_code = ErrorCode::STALE_MEMBER_EPOCH;
        }
    };
    a.command(broker, ConsumerAction::Commit(RequestId(1), Some([(at(0), offset.clone())].into())));
    a.rewrite = |_| ();
    pass(broker, &mut [&mut a], 500);
    assert_eq!(a.outcomes.pop_back(), Some(ConsumerEvent::Committed(RequestId(1), ErrorCode::NONE)));
    assert_eq!(a.sent[&ApiKey::OffsetCommit], 2);
    a.strike(ApiKey::OffsetFetch, Fault::LoseResponse);
    let found = ask(broker, &mut a, ConsumerAction::FetchCommitted(RequestId(2), vec![at(0), at(1)]));
    assert_eq!(
        found,
        ConsumerEvent::CommittedOffsets(RequestId(2), Ok([(at(0), Some(offset)), (at(1), None)].into()))
    );
}

#[test]
fn a_pattern_finds_topics_that_come_later() {
    assert!(["", "a)(b", "(a{1000}){1000}"].iter().all(|text| TopicPattern::new(text).is_err()));
    for kind in KINDS {
        let broker = &mut broker(1);
        create(broker, "not-t", 1);
        let (mut config, options) = settings(kind);
        config.cluster.metadata_max_age_ms = 2_000;
        let mut a = Link::new(consumer((config, options), 1));
        a.command(broker, ConsumerAction::SubscribePattern(TopicPattern::new(r"t\d*").unwrap()));
        poll(broker, &mut [&mut a], 2_000);
        assert_eq!(owned(&a), [at(0)].into(), "{kind:?}");
        create(broker, "t2", 2);
        poll(broker, &mut [&mut a], 12_000);
        assert_eq!(owned(&a).len(), 3, "{kind:?}");
        a.command(broker, ConsumerCommand::Subscribe(["not-t".into()].into()).into());
        poll(broker, &mut [&mut a], 3_000);
        assert_eq!(owned(&a), [TopicPartition { topic: "not-t".into(), partition: 0 }].into(), "{kind:?}");
    }
}

#[test]
fn the_client_matches_a_pattern_of_another_syntax_and_reports_an_abandoned_match() {
    let matches = |prefix: &String, topic: &str| match topic {
        "hard" => Err("too many steps"),
        _ => Ok(topic.starts_with(prefix.as_str())),
    };
    for kind in KINDS {
        let broker = &mut broker(1);
        let (mut config, options) = settings(kind);
        config.cluster.metadata_max_age_ms = 2_000;
        let mut a = Link::new(consumer((config, options), 1));
        let pattern = TopicPattern::with_engine("u(", |text| Ok(text.replace('(', "")), matches).unwrap();
        a.command(broker, ConsumerAction::SubscribePattern(pattern));
        poll(broker, &mut [&mut a], 2_000);
        assert_eq!(owned(&a), [].into(), "{kind:?}");

        create(broker, "u2", 2);
        poll(broker, &mut [&mut a], 12_000);
        assert_eq!((owned(&a).len(), a.machine.pattern_error()), (2, None), "{kind:?}");

        create(broker, "hard", 1);
        poll(broker, &mut [&mut a], 4_000);
        assert!(a.machine.pattern_error().unwrap().to_string().contains("hard, too many steps"), "{kind:?}");
        assert_eq!(owned(&a).len(), 2, "{kind:?}");
    }
}

/// Gives everything to the member with the highest user data.
#[derive(Debug)]
struct Highest(u8);

impl PartitionAssignor for Highest {
    fn name(&self) -> &str {
        "highest"
    }

    fn assign(&self, members: &[Subscriber], metadata: &Metadata) -> BTreeMap<Str, Vec<TopicPartition>> {
        let winner = members.iter().max_by_key(|member| &member.user_data).unwrap();
        [(winner.member_id.clone(), (0..metadata.topics["t"].partition_count()).map(at).collect())].into()
    }

    fn user_data(&self) -> Option<bytes::Bytes> {
        Some(vec![self.0].into())
    }
}

#[test]
fn the_configured_assignor_decides() {
    let broker = &mut broker(3);
    let [mut a, mut b] = [1, 2].map(|rank| {
        let (config, mut options) = settings(Kind::Eager);
        options.custom_assignors.push(Arc::new(Highest(rank)));
        subscribed(broker, consumer((config, options), rank.into()))
    });
    poll(broker, &mut [&mut a, &mut b], 3_000);
    assert_eq!((owned(&a).len(), owned(&b).len()), (0, 3));
    let (config, mut options) = settings(Kind::Consumer);
    options.remote_assignor = Some("unknown".into());
    let mut c = subscribed(broker, consumer((config, options), 3));
    poll(broker, &mut [&mut c], 500);
    assert!(has_told(&c, |it| *it
        == ConsumerOutcome::Error(ConsumerError::Group(ErrorCode::UNSUPPORTED_ASSIGNOR))));
}
