//! A share-partition against a naive model, and the cases that KIP-932 tells.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use super::partition::{Acknowledgement, AcquireRequest, Outcome, SharePartition, Span, StateBatch, Write};
use crate::rng::Rng;
use crate::sorted::SortedMap;
use crate::time::Timestamp;
use crate::types::Offset;

const LIMIT: i16 = 3;
const LOCKS: u32 = 100;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

fn at(seconds: u64) -> Timestamp {
    Timestamp(seconds * 1_000_000_000)
}

fn span(base: Offset, last: Offset) -> Span {
    Span { base, last, is_void: false }
}

fn request(member: &Str, records_max: usize) -> AcquireRequest<'_> {
    AcquireRequest {
        member,
        until: at(30),
        records_max,
        is_strict: false,
        batch_size: usize::MAX,
        deliveries_max: LIMIT,
    }
}

fn begun(start: Offset) -> SharePartition {
    let mut partition = SharePartition::begin(start);
    assert_eq!(
        partition.next_fetch_offset(LOCKS),
        None,
        "nobody is given anything before the start is written"
    );
    let write = partition.take_write().expect("the start is to be written");
    assert_eq!(write, Write { start_offset: start, done: 0, batches: vec![] });
    partition.written();
    partition
}

/// What a member gets: first, last, deliveries.
fn acquire(
    partition: &mut SharePartition,
    member: &str,
    spans: &[Span],
    max: usize,
) -> Vec<(Offset, Offset, i16)> {
    let Some(from) = partition.next_fetch_offset(LOCKS) else { return Vec::new() };
    let spans: Vec<Span> = spans.iter().copied().filter(|span| span.last >= from).collect();
    let got = partition.acquire(from, &spans, &request(&member.into(), max), LOCKS);
    got.iter().map(|it| (it.first_offset, it.last_offset, it.delivery_count)).collect()
}

fn decide(
    partition: &mut SharePartition,
    member: &str,
    range: (Offset, Offset),
    kind: i8,
) -> Result<bool, ErrorCode> {
    let all = [Acknowledgement { first: range.0, last: range.1, types: vec![kind] }];
    partition.acknowledge(&member.into(), at(60), LIMIT, &all)
}

/// Goal: a record is kept for one member, and what it accepts is given to nobody again once that is written. Source: the
/// example of KIP-932.
#[test]
fn a_record_has_one_holder_until_it_is_done() {
    let mut partition = begun(0);
    let log = [span(0, 4), span(5, 9)];
    assert_eq!(
        acquire(&mut partition, "a", &log, 5),
        [(0, 4, 1)],
        "a whole batch, and no more than asked for"
    );
    assert_eq!(acquire(&mut partition, "b", &log, 5), [(5, 9, 1)]);
    assert_eq!(decide(&mut partition, "b", (3, 6), ACCEPT), Err(ErrorCode::INVALID_RECORD_STATE));
    assert_eq!(decide(&mut partition, "a", (0, 2), ACCEPT), Ok(true));
    assert_eq!(partition.start_offset(), 0, "nothing counts before it is written");
    let write = partition.take_write().expect("there is something to write");
    let batch = |first, last, outcome| StateBatch { first, last, outcome, deliveries: 1 };
    assert_eq!((write.start_offset, write.done, &write.batches[..]), (3, 0, &[][..]));
    assert_eq!(decide(&mut partition, "b", (5, 9), RELEASE), Ok(true));
    assert_eq!(partition.take_write(), None, "one write at a time");
    partition.written();
    assert_eq!(partition.start_offset(), 3);
    let write = partition.take_write().expect("there is more to write");
    assert_eq!(write.batches, [batch(5, 9, Outcome::Available)]);
    partition.written();
    assert_eq!(acquire(&mut partition, "c", &log, 1), [(5, 9, 2)], "released, and counted");
    assert_eq!(decide(&mut partition, "a", (0, 2), ACCEPT), Ok(false), "done with does not matter any more");
}

/// Goal: a record that nobody can do is archived when it was given as often as it may be, also if members just die.
#[test]
fn a_record_is_given_so_often_and_no_more() {
    let mut partition = begun(7);
    for delivery in 1..=LIMIT {
        assert_eq!(acquire(&mut partition, "a", &[span(7, 7)], 1), [(7, 7, delivery)]);
        match delivery {
            1 => assert!(partition.expire(at(30), LIMIT), "its lock is over"),
            2 => assert!(partition.release(&"a".into(), LIMIT), "its member is gone"),
            _ => assert_eq!(decide(&mut partition, "a", (7, 7), RELEASE), Ok(true)),
        }
        assert!(partition.take_write().is_some());
        partition.written();
    }
    assert_eq!(partition.start_offset(), 8);
}

/// Goal: of all records that are given together with one that its members die of, only that one is archived. Method: whoever is
/// given it dies, others accept; with limits and parts of many sizes. Source: KIP-932, `SharePartition.acquireSubsetBatchRecords`.
#[test]
fn only_the_record_that_kills_is_lost() {
    for (limit, count, poisoned) in [(5, 500, 123), (3, 40, 0), (10, 500, 499), (4, 7, 3)] {
        let mut partition = begun(0);
        let log: Vec<Span> = (0..count / 2).map(|index| span(index * 2, index * 2 + 1)).collect();
        let member: Str = "a".into();
        let (mut accepted, mut deaths) = (0, 0);
        while let Some(from) = partition.next_fetch_offset(1000).filter(|from| *from < count / 2 * 2) {
            let request = AcquireRequest { deliveries_max: limit, ..request(&member, 500) };
            let spans: Vec<Span> = log.iter().copied().filter(|span| span.last >= from).collect();
            let got = partition.acquire(from, &spans, &request, 1000);
            let kills = got.iter().any(|it| (it.first_offset..=it.last_offset).contains(&poisoned));
            if kills {
                deaths += 1;
                assert!(partition.release(&member, limit));
            } else {
                for it in &got {
                    accepted += it.last_offset - it.first_offset + 1;
                    assert_eq!(
                        decide(&mut partition, "a", (it.first_offset, it.last_offset), ACCEPT),
                        Ok(true)
                    );
                }
            }
            partition.take_write().expect("something was decided");
            partition.written();
        }
        assert_eq!((accepted, deaths), (count / 2 * 2 - 1, limit), "{limit} {count} {poisoned}");
    }
}

/// Goal: who renews its lock keeps the record, and who is late has lost it.
#[test]
fn a_lock_can_be_renewed_while_it_lasts() {
    let mut partition = begun(0);
    assert_eq!(acquire(&mut partition, "a", &[span(0, 1)], 2), [(0, 1, 1)]);
    assert_eq!(decide(&mut partition, "a", (1, 1), RENEW), Ok(false), "nothing has to be written");
    assert_eq!(partition.next_deadline(), Some(at(30)));
    assert!(partition.expire(at(30), LIMIT));
    assert_eq!(decide(&mut partition, "a", (0, 0), RENEW), Err(ErrorCode::INVALID_RECORD_STATE));
    assert_eq!((partition.next_deadline(), partition.expire(at(59), LIMIT)), (Some(at(60)), false));
}

/// Goal: what lies in no batch, or is void, is given to nobody and holds up nothing.
#[test]
fn gaps_are_nobodys_business() {
    let mut partition = begun(0);
    let marker = Span { base: 6, last: 6, is_void: true };
    assert_eq!(acquire(&mut partition, "a", &[span(3, 5), marker, span(9, 9)], 9), [(3, 5, 1), (9, 9, 1)]);
    assert_eq!(decide(&mut partition, "a", (3, 5), REJECT), Ok(true));
    let write = partition.take_write().expect("there is something to write");
    assert_eq!(write.start_offset, 9);
    partition.written();
    partition.raise_start(20);
    assert_eq!((partition.start_offset(), partition.next_fetch_offset(LOCKS)), (20, Some(20)));
}

/// Goal: who accepts a record that was deleted meanwhile is answered when the new start is stored, whether that is on its way or not.
#[test]
fn a_decision_about_a_deleted_record_waits_for_the_start() {
    for is_on_its_way in [false, true] {
        let mut partition = begun(0);
        assert_eq!(acquire(&mut partition, "a", &[span(0, 1)], 2), [(0, 1, 1)]);
        partition.raise_start(5);
        let earlier = is_on_its_way.then(|| partition.take_write());
        assert_eq!(decide(&mut partition, "a", (0, 0), ACCEPT), Ok(true));
        if earlier.is_some() {
            partition.written();
        }
        assert_eq!(partition.take_write().map(|write| write.start_offset), Some(5));
        partition.written();
        assert_eq!(decide(&mut partition, "a", (1, 1), ACCEPT), Ok(false), "it is stored");
    }
}

/// Goal: released records that compaction takes hold up nothing, however much is begun. Method: as much is begun as may
/// be, the first record is released, and the log has only what lies behind all of that.
#[test]
fn what_is_gone_makes_room() {
    let mut partition = begun(0);
    assert_eq!(partition.acquire(0, &[span(0, 4)], &request(&"a".into(), 5), 5).len(), 1);
    assert_eq!(decide(&mut partition, "a", (0, 0), RELEASE), Ok(true));
    assert_eq!(decide(&mut partition, "a", (1, 4), REJECT), Ok(true));
    partition.take_write().expect("there is something to write");
    partition.written();
    assert_eq!(partition.next_fetch_offset(5), Some(0));
    assert!(partition.acquire(0, &[span(5, 9)], &request(&"a".into(), 5), 5).is_empty());
    assert_eq!((partition.start_offset(), partition.next_fetch_offset(5)), (5, Some(5)));
}

/// Goal: a released record is given again although its batch reaches behind what may be begun.
#[test]
fn a_released_part_of_a_batch_is_given_again() {
    let mut partition = begun(0);
    let member: Str = "a".into();
    let strict = AcquireRequest { is_strict: true, ..request(&member, 3) };
    assert_eq!(partition.acquire(0, &[span(0, 9)], &strict, 3).len(), 1);
    assert_eq!(decide(&mut partition, "a", (0, 0), RELEASE), Ok(true));
    partition.take_write().expect("there is something to write");
    partition.written();
    let got = partition.acquire(0, &[span(0, 9)], &request(&member, 3), 3);
    assert_eq!((got.len(), got[0].first_offset, got[0].last_offset), (1, 0, 0));
}

/// Goal: a member that wants so many records and not one more gets them.
#[test]
fn a_strict_member_gets_what_it_asks_for() {
    let mut partition = begun(0);
    let member: Str = "a".into();
    let strict = AcquireRequest { is_strict: true, ..request(&member, 3) };
    let got = partition.acquire(0, &[span(0, 9)], &strict, LOCKS);
    assert_eq!((got.len(), got[0].first_offset, got[0].last_offset), (1, 0, 2));
    assert_eq!(partition.next_fetch_offset(LOCKS), Some(3));
    assert_eq!(partition.next_fetch_offset(3), None, "as much is begun as may be");
}

/// One record of the model.
#[derive(Clone, Debug, PartialEq)]
enum Fate {
    Free,
    Held(u8),
    Deciding(Outcome),
    Done,
}

/// Goal: whatever members do, the runs say of each record what a table of records says; and a new leader that reads what
/// was written gives nobody what was done. Method: random steps on both.
#[test]
fn runs_say_what_a_table_of_records_says() {
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let mut partition = begun(0);
        let mut table: SortedMap<Offset, (Fate, i16)> = SortedMap::new();
        let mut kept: SortedMap<Offset, (Outcome, i16)> = SortedMap::new();
        let mut kept_start = 0;
        let log: Vec<Span> = (0..12).map(|index| span(index * 3, index * 3 + 2)).collect();
        for _ in 0..120 {
            let who = u8::try_from(rng.below(3)).unwrap();
            let name = alloc::format!("m{who}");
            match rng.below(8) {
                0..=2 => {
                    let max = usize::try_from(rng.below(7) + 1).unwrap();
                    for (first, last, deliveries) in acquire(&mut partition, &name, &log, max) {
                        for offset in first..=last {
                            let entry = table.entry(offset).or_insert((Fate::Free, 0));
                            assert_eq!(entry.0, Fate::Free, "seed {seed}: {offset} was free");
                            *entry = (Fate::Held(who), entry.1 + 1);
                            assert_eq!(entry.1, deliveries, "seed {seed}");
                        }
                    }
                }
                3..=4 => {
                    let first = Offset::try_from(rng.below(36)).unwrap();
                    let last = first + Offset::try_from(rng.below(4)).unwrap();
                    let kind = [ACCEPT, RELEASE, REJECT][usize::try_from(rng.below(3)).unwrap()];
                    let range = (first.max(partition.start_offset())..=last).collect::<Vec<_>>();
                    let is_held = |offset: &Offset| matches!(table.get(offset), Some((Fate::Held(by), _)) if *by == who);
                    let may = range.iter().all(is_held);
                    let taken = decide(&mut partition, &name, (first, last), kind);
                    assert_eq!(taken.is_ok(), may, "seed {seed}: {first}..={last} {kind}");
                    for offset in range.into_iter().filter(|_| may) {
                        let entry = table.get_mut(&offset).unwrap();
                        entry.0 = Fate::Deciding(match kind {
                            ACCEPT => Outcome::Acknowledged,
                            RELEASE if entry.1 < LIMIT => Outcome::Available,
                            _ => Outcome::Archived,
                        });
                    }
                }
                5 => {
                    partition.release(&name.as_str().into(), LIMIT);
                    for entry in table.values_mut().filter(|(fate, _)| *fate == Fate::Held(who)) {
                        let outcome = if entry.1 < LIMIT { Outcome::Available } else { Outcome::Archived };
                        entry.0 = Fate::Deciding(outcome);
                    }
                }
                _ => {
                    let Some(write) = partition.take_write() else { continue };
                    partition.written();
                    assert!(write.start_offset >= kept_start, "seed {seed}: the start never goes back");
                    kept_start = write.start_offset;
                    for batch in &write.batches {
                        kept.extend(
                            (batch.first..=batch.last).map(|it| (it, (batch.outcome, batch.deliveries))),
                        );
                    }
                    for (fate, _) in table.values_mut() {
                        match fate {
                            Fate::Deciding(Outcome::Available) => *fate = Fate::Free,
                            Fate::Deciding(_) => *fate = Fate::Done,
                            _ => {}
                        }
                    }
                }
            }
            let first_open =
                table.iter().find(|(_, (fate, _))| *fate != Fate::Done).map(|(offset, _)| *offset);
            let end = table.last_key_value().map_or(0, |(last, _)| last + 1);
            assert_eq!(partition.start_offset(), first_open.unwrap_or(end), "seed {seed}");
        }
        let batches: Vec<StateBatch> = kept
            .iter()
            .map(|(at, (outcome, deliveries))| StateBatch {
                first: *at,
                last: *at,
                outcome: *outcome,
                deliveries: *deliveries,
            })
            .filter(|batch| batch.first >= kept_start)
            .collect();
        let mut next = SharePartition::load(kept_start, &batches);
        for (first, last, _) in acquire(&mut next, "next", &log, 1000) {
            for offset in first..=last {
                let is_done =
                    offset < kept_start || kept.get(&offset).is_some_and(|it| it.0 != Outcome::Available);
                assert!(!is_done, "seed {seed}: {offset} is given again although it is done");
            }
        }
    }
}
