//! Fetching from one leader everything this node follows there: one request at a time, in an incremental session.
//!
//! A fetch tells the leader what this node holds, so it is sent when everything that was appended is held: written or
//! synced, as the topic's flush policy wants it. What the leader has meanwhile comes with the next one.
//!
//! Source: KIP-227, KIP-595 (divergence in fetches). Kafka: `ReplicaFetcherThread`, `FetchSessionHandler`.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::FetchRequest;
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};

use crate::config::Config;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;
use crate::types::{LeaderEpoch, Offset, TopicIdPartition};

/// What a fetch says about one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Position {
    pub(crate) fetch_offset: Offset,
    /// Of the newest record; -1 for none.
    pub(crate) last_fetched_epoch: LeaderEpoch,
    pub(crate) current_leader_epoch: LeaderEpoch,
    pub(crate) log_start_offset: Offset,
}

/// How long something rests that could not be fetched for the first time; later, twice as long each time.
///
/// Where leaders have just changed, the follower often knows of it first. Kafka waits for `replica.fetch.backoff.ms` at once,
/// and nothing is committed meanwhile.
const BACKOFF_MS_MIN: i64 = 10;

/// How long something rests that was left alone for so long before.
fn next_backoff(last_ms: i64, max_ms: i64) -> i64 {
    crate::probe::reached("replica.fetch.backoff.ms", last_ms >= max_ms / 2);
    last_ms.saturating_mul(2).max(BACKOFF_MS_MIN).min(max_ms)
}

/// A partition that is followed at this leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Followed {
    /// Not fetched before: something was wrong with it.
    delayed_until: Option<Timestamp>,
    /// How long that was for, in ms; 0 once it could be fetched.
    backoff_ms: i64,
    /// Not fetched until its leader epoch changes: the leader says that it is over.
    stopped: bool,
    /// Whether it had everything committed when it was fetched last.
    is_in_sync: bool,
}

/// Which partitions are ready to be fetched, as the node sees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    /// From here on.
    Ready(Position),
    /// What was appended is not held yet: nothing is fetched until it is.
    Waiting,
    /// Not now: more of such replicas has been fetched than may be.
    Throttled,
    /// Not now: loading, being cut, or not followed here any more.
    Absent,
}

/// The fetcher of one leader.
///
/// - One request is under way at most.
/// - What stands in the session at the leader is what `session` says, or the session is begun anew.
/// - A partition that is in no way unsettled stands in the session, at the place where it is. So a request costs what has
///   changed, however many partitions are followed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Fetcher {
    partitions: SortedMap<TopicIdPartition, Followed>,
    /// The next request looks at these: what is to be said of them may have changed, or they rest, or are not in sync.
    unsettled: SortedSet<TopicIdPartition>,
    session_id: i32,
    /// 0 if the next request begins a session, and ends the one before.
    session_epoch: i32,
    /// What the leader believes, by partition.
    session: SortedMap<TopicIdPartition, Position>,
    is_fetching: bool,
    /// The leader could not be reached or had no answer: nothing is sent before.
    retry_at: Option<Timestamp>,
    /// How long that was for, in ms; 0 once there was an answer.
    backoff_ms: i64,
    /// Something was too fast to be fetched: when to look again.
    retry_throttled_at: Option<Timestamp>,
}

impl Fetcher {
    /// Follows a partition from now on, afresh.
    pub(crate) fn add(&mut self, id: TopicIdPartition) {
        self.partitions.insert(id, Followed::default());
        self.unsettled.insert(id);
    }

    /// Where a partition stands may have changed.
    pub(crate) fn touch(&mut self, id: TopicIdPartition) {
        if self.partitions.contains_key(&id) {
            self.unsettled.insert(id);
        }
    }

    /// Follows a partition no longer. Returns whether it was followed.
    pub(crate) fn remove(&mut self, id: TopicIdPartition) -> bool {
        let was_followed = self.partitions.remove(&id).is_some();
        if was_followed {
            self.unsettled.insert(id);
        }
        was_followed
    }

    /// Whether nothing is followed at this leader.
    pub(crate) fn is_idle(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Lets a partition rest for a while, at most for so long.
    pub(crate) fn delay(&mut self, id: TopicIdPartition, now: Timestamp, max_ms: i64) {
        if let Some(followed) = self.partitions.get_mut(&id) {
            followed.backoff_ms = next_backoff(followed.backoff_ms, max_ms);
            followed.delayed_until = Some(now.after_ms(followed.backoff_ms));
            self.unsettled.insert(id);
        }
    }

    /// Leaves a partition alone until it is added again.
    pub(crate) fn stop(&mut self, id: TopicIdPartition) {
        if let Some(followed) = self.partitions.get_mut(&id) {
            followed.stopped = true;
            self.unsettled.insert(id);
        }
    }

    /// Whether a partition has everything that is committed, as its leader has just said.
    pub(crate) fn caught_up(&mut self, id: TopicIdPartition, is_in_sync: bool) {
        if let Some(followed) = self.partitions.get_mut(&id) {
            followed.is_in_sync = is_in_sync;
            followed.backoff_ms = 0;
            self.unsettled.insert(id);
        }
    }

    /// When to look again because something has rested long enough. What has already is looked at when the answer
    /// or the sync has come that it waits for now.
    pub(crate) fn next_deadline(&self, now: Timestamp) -> Option<Timestamp> {
        let delays = self.unsettled.iter().filter_map(|id| self.partitions.get(id));
        let delays = delays.filter(|followed| !followed.stopped);
        let delays = delays.filter_map(|followed| followed.delayed_until).chain(self.retry_at);
        let delays = delays.chain(self.retry_throttled_at);
        delays.filter(|at| *at > now).min()
    }

    /// The next request, if one is to be sent now. `readiness` says where each partition stands, told whether it was in
    /// sync when it was fetched last.
    pub(crate) fn next_request(
        &mut self,
        now: Timestamp,
        config: &Config,
        broker_epoch: i64,
        mut readiness: impl FnMut(TopicIdPartition, bool) -> Readiness,
    ) -> Option<FetchRequest> {
        if self.is_fetching || self.retry_at.is_some_and(|at| at > now) {
            return None;
        }
        (self.retry_at, self.retry_throttled_at) = (None, None);
        let full = self.session_epoch == 0;
        if full {
            self.unsettled = self.partitions.keys().copied().collect();
        }
        // Where each stands, if it is to be fetched, and whether it stays so until it is touched.
        let mut looks: Vec<(TopicIdPartition, Option<Position>, bool)> = Vec::new();
        for id in &self.unsettled {
            let Some(followed) = self.partitions.get_mut(id).filter(|followed| !followed.stopped) else {
                looks.push((*id, None, true));
                continue;
            };
            if followed.delayed_until.is_some_and(|until| until > now) {
                looks.push((*id, None, false));
                continue;
            }
            followed.delayed_until = None;
            looks.push(match readiness(*id, followed.is_in_sync) {
                Readiness::Ready(position) => (*id, Some(position), followed.is_in_sync),
                Readiness::Waiting => return None,
                // Looked at with every fetch of the others, and without others after the backoff.
                Readiness::Throttled => {
                    crate::probe::took_effect(crate::config::FOLLOWER_RATE);
                    self.retry_throttled_at = Some(now.after_ms(config.replica_fetch_backoff_ms.max(1)));
                    (*id, None, false)
                }
                Readiness::Absent => (*id, None, false),
            });
        }
        let goes = |(id, position, _): &&(TopicIdPartition, Option<Position>, bool)| {
            position.is_none() && self.session.contains_key(id)
        };
        let is_any_wanted = looks.iter().any(|(_, position, _)| position.is_some())
            || (!full && looks.iter().filter(goes).count() < self.session.len());
        if !is_any_wanted {
            return None;
        }
        if full {
            self.session.clear();
        }
        let (mut sent, mut forgotten) = (Vec::new(), Vec::new());
        let max_bytes = i32::try_from(config.replica_fetch_max_bytes).unwrap_or(i32::MAX);
        for (id, position, is_settled) in looks {
            match position {
                Some(position) if self.session.insert(id, position) != Some(position) => {
                    sent.push((id, fetch_of(id, position, max_bytes)));
                }
                Some(_) => {}
                None if self.session.remove(&id).is_some() => forgotten.push(id),
                None => {}
            }
            if is_settled {
                self.unsettled.remove(&id);
            }
        }
        let topics = by_topic(sent.into_iter());
        assert!(!self.session.is_empty(), "a fetch must ask for at least one partition");
        self.is_fetching = true;
        Some(FetchRequest {
            replica_state: ReplicaState { replica_id: config.node_id, replica_epoch: broker_epoch },
            max_wait_ms: config.replica_fetch_wait_max_ms,
            min_bytes: config.replica_fetch_min_bytes,
            max_bytes: i32::try_from(config.replica_fetch_response_max_bytes).unwrap_or(i32::MAX),
            session_id: self.session_id,
            session_epoch: self.session_epoch,
            topics: topics
                .into_iter()
                .map(|(topic_id, partitions)| FetchTopic { topic_id, partitions, ..FetchTopic::default() })
                .collect(),
            forgotten_topics_data: by_topic(forgotten.into_iter().map(|id| (id, id.partition)))
                .into_iter()
                .map(|(topic_id, partitions)| ForgottenTopic {
                    topic_id,
                    partitions,
                    ..ForgottenTopic::default()
                })
                .collect(),
            ..FetchRequest::default()
        })
    }

    /// Where a partition stood when it was fetched last.
    pub(crate) fn asked(&self, id: TopicIdPartition) -> Option<Position> {
        self.session.get(&id).copied()
    }

    /// The leader has answered. Returns whether the partitions of the answer mean something.
    pub(crate) fn on_answer(
        &mut self,
        now: Timestamp,
        error: ErrorCode,
        session_id: i32,
        backoff_ms_max: i64,
    ) -> bool {
        self.is_fetching = false;
        match error {
            ErrorCode::NONE => {
                self.backoff_ms = 0;
                self.session_epoch = match self.session_epoch {
                    _ if session_id == 0 => 0,
                    i32::MAX => 1,
                    epoch => epoch + 1,
                };
                self.session_id = session_id;
                true
            }
            // The leader has forgotten the session: a full fetch begins another one.
            ErrorCode::FETCH_SESSION_ID_NOT_FOUND | ErrorCode::INVALID_FETCH_SESSION_EPOCH => {
                self.forget_session();
                false
            }
            _ => {
                self.on_lost(now, backoff_ms_max);
                false
            }
        }
    }

    /// Part of an answer was not taken in. A leader tells its marks once in a session, so the next request begins another one.
    pub(crate) fn on_ignored(&mut self) {
        self.session_epoch = 0;
    }

    /// The answer is lost, and with it what the leader believes.
    pub(crate) fn on_lost(&mut self, now: Timestamp, backoff_ms_max: i64) {
        self.is_fetching = false;
        self.forget_session();
        self.backoff_ms = next_backoff(self.backoff_ms, backoff_ms_max);
        self.retry_at = Some(now.after_ms(self.backoff_ms));
    }

    fn forget_session(&mut self) {
        (self.session_id, self.session_epoch) = (0, 0);
        self.session.clear();
    }
}

fn fetch_of(id: TopicIdPartition, position: Position, partition_max_bytes: i32) -> FetchPartition {
    FetchPartition {
        partition: id.partition,
        current_leader_epoch: position.current_leader_epoch,
        fetch_offset: position.fetch_offset,
        last_fetched_epoch: position.last_fetched_epoch,
        log_start_offset: position.log_start_offset,
        partition_max_bytes,
        ..FetchPartition::default()
    }
}

/// Groups what belongs to partitions of one topic; partitions come ordered.
fn by_topic<T>(items: impl Iterator<Item = (TopicIdPartition, T)>) -> Vec<(klamm_wire::Uuid, Vec<T>)> {
    let mut topics: Vec<(klamm_wire::Uuid, Vec<T>)> = Vec::new();
    for (id, item) in items {
        match topics.last_mut() {
            Some((topic_id, items)) if *topic_id == id.topic_id => items.push(item),
            _ => topics.push((id.topic_id, vec![item])),
        }
    }
    topics
}

#[cfg(test)]
mod tests {
    use klamm_wire::Uuid;

    use super::*;

    fn id(partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic_id: Uuid([4; 16]), partition }
    }

    fn at(fetch_offset: Offset) -> Readiness {
        Readiness::Ready(Position {
            fetch_offset,
            last_fetched_epoch: 1,
            current_leader_epoch: 1,
            log_start_offset: 0,
        })
    }

    fn sent(request: &FetchRequest) -> Vec<(i32, Offset)> {
        let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.map(|partition| (partition.partition, partition.fetch_offset)).collect()
    }

    fn forgotten(request: &FetchRequest) -> Vec<i32> {
        request.forgotten_topics_data.iter().flat_map(|topic| topic.partitions.clone()).collect()
    }

    /// Goal: in a session only news is sent: changed offsets, new partitions, those that are gone.
    #[test]
    fn a_session_is_told_what_has_changed() {
        let config = Config::default();
        let now = Timestamp(1);
        let mut fetcher = Fetcher::default();
        for partition in [1, 2] {
            fetcher.add(id(partition));
        }
        let request =
            fetcher.next_request(now, &config, 7, |_, _| at(0)).expect("there is something to fetch");
        assert_eq!((request.session_id, request.session_epoch), (0, 0));
        assert_eq!(sent(&request), [(1, 0), (2, 0)]);
        assert_eq!(fetcher.next_request(now, &config, 7, |_, _| at(0)), None, "one request at a time");
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        let readiness = |other, _| if other == id(2) { at(5) } else { at(0) };
        let request = fetcher.next_request(now, &config, 7, readiness).expect("on");
        assert_eq!((request.session_id, request.session_epoch), (99, 1));
        assert_eq!(sent(&request), [(2, 5)]);
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        fetcher.remove(id(1));
        fetcher.add(id(3));
        let request = fetcher.next_request(now, &config, 7, |_, _| at(5)).expect("on");
        assert_eq!((sent(&request), forgotten(&request)), (vec![(3, 5)], vec![1]));
        assert!(!fetcher.on_answer(now, ErrorCode::INVALID_FETCH_SESSION_EPOCH, 0, 10));
        let request = fetcher.next_request(now, &config, 7, |_, _| at(5)).expect("anew");
        assert_eq!((request.session_id, sent(&request)), (0, vec![(2, 5), (3, 5)]));
        assert_eq!(fetcher.asked(id(2)).map(|position| position.fetch_offset), Some(5));
        assert_eq!(fetcher.asked(id(1)), None);
        [2, 3].into_iter().for_each(|partition| assert!(!fetcher.is_idle() && fetcher.remove(id(partition))));
        assert!(fetcher.is_idle());
    }

    /// Goal: marks that were not taken in are asked for again, and the leader does not keep the old session. Source: a follower that was
    /// moving to another directory when its leader told it, and for which `DeleteRecords` then waited for ever.
    #[test]
    fn after_an_ignored_answer_the_session_begins_anew() {
        let (config, now) = (Config::default(), Timestamp(1));
        let mut fetcher = Fetcher::default();
        fetcher.add(id(1));
        fetcher.next_request(now, &config, 7, |_, _| at(5)).expect("the first");
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        fetcher.on_ignored();
        let request = fetcher.next_request(now, &config, 7, |_, _| at(5)).expect("anew");
        assert_eq!((request.session_id, request.session_epoch, sent(&request)), (99, 0, vec![(1, 5)]));
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 100, 10));
        let request = fetcher.next_request(now, &config, 7, |_, _| at(5)).expect("on");
        assert_eq!((request.session_id, request.session_epoch, sent(&request)), (100, 1, vec![]));
    }

    /// Goal: a request costs what has changed. Method: of three partitions in sync only the one that is touched is looked at.
    #[test]
    fn what_is_settled_is_not_looked_at() {
        let (config, now) = (Config::default(), Timestamp(1));
        let mut fetcher = Fetcher::default();
        for partition in 1..=3 {
            fetcher.add(id(partition));
        }
        let mut looked = Vec::new();
        fetcher.next_request(now, &config, 7, |_, _| at(0)).expect("all of them");
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        (1..=3).for_each(|partition| fetcher.caught_up(id(partition), true));
        fetcher.next_request(now, &config, 7, |_, _| at(0)).expect("they were in the answer");
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        fetcher.touch(id(2));
        let request = fetcher.next_request(now, &config, 7, |id, _| {
            looked.push(id.partition);
            at(5)
        });
        assert_eq!((sent(&request.expect("the session goes on")), looked), (vec![(2, 5)], vec![2]));
        fetcher.on_lost(now, 10);
        let request = fetcher.next_request(now.after_ms(10), &config, 7, |_, _| at(5)).expect("anew");
        assert_eq!(sent(&request), [(1, 5), (2, 5), (3, 5)]);
    }

    /// Goal: a leader learns who fetches, how much it may send at once, and where each partition stands. Source: KIP-227,
    /// KIP-903.
    #[test]
    fn a_fetch_says_all_there_is_to_say() {
        let config = Config {
            node_id: 5,
            replica_fetch_wait_max_ms: 6,
            replica_fetch_min_bytes: 7,
            replica_fetch_max_bytes: 8,
            replica_fetch_response_max_bytes: 9,
            ..Config::default()
        };
        let other = TopicIdPartition { topic_id: Uuid([5; 16]), partition: 1 };
        let mut fetcher = Fetcher::default();
        [id(1), id(2), other].into_iter().for_each(|id| fetcher.add(id));
        let position = Position {
            fetch_offset: 10,
            last_fetched_epoch: 11,
            current_leader_epoch: 12,
            log_start_offset: 13,
        };
        let now = Timestamp(1);
        let request = fetcher.next_request(now, &config, 14, |_, _| Readiness::Ready(position)).expect("one");
        let partition = |partition| FetchPartition {
            partition,
            current_leader_epoch: 12,
            fetch_offset: 10,
            last_fetched_epoch: 11,
            log_start_offset: 13,
            partition_max_bytes: 8,
            ..FetchPartition::default()
        };
        let topic = |id: TopicIdPartition, partitions: &[i32]| FetchTopic {
            topic_id: id.topic_id,
            partitions: partitions.iter().map(|index| partition(*index)).collect(),
            ..FetchTopic::default()
        };
        let expected = FetchRequest {
            replica_state: ReplicaState { replica_id: 5, replica_epoch: 14 },
            max_wait_ms: 6,
            min_bytes: 7,
            max_bytes: 9,
            session_id: 0,
            session_epoch: 0,
            topics: vec![topic(id(1), &[1, 2]), topic(other, &[1])],
            ..FetchRequest::default()
        };
        assert_eq!(request, expected);
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        fetcher.remove(id(1));
        let request = fetcher.next_request(now, &config, 14, |_, _| Readiness::Ready(position)).expect("on");
        let gone =
            ForgottenTopic { topic_id: id(1).topic_id, partitions: vec![1], ..ForgottenTopic::default() };
        assert_eq!(request.forgotten_topics_data, [gone]);
    }

    /// Goal: a leader that has no room for a session is asked for everything each time.
    #[test]
    fn without_a_session_everything_is_sent_again() {
        let (config, now) = (Config::default(), Timestamp(1));
        let mut fetcher = Fetcher::default();
        fetcher.add(id(1));
        for _ in 0..2 {
            let request =
                fetcher.next_request(now, &config, 7, |_, _| at(0)).expect("there is something to fetch");
            assert_eq!((request.session_id, request.session_epoch, sent(&request)), (0, 0, vec![(1, 0)]));
            assert!(fetcher.on_answer(now, ErrorCode::NONE, 0, 10));
        }
    }

    /// Goal: nothing is fetched while something appended is not held: the fetch would say that it is.
    #[test]
    fn what_is_not_held_is_waited_for() {
        let config = Config::default();
        let mut fetcher = Fetcher::default();
        for partition in [1, 2] {
            fetcher.add(id(partition));
        }
        let readiness = |other, _| if other == id(2) { Readiness::Waiting } else { at(0) };
        assert_eq!(fetcher.next_request(Timestamp(1), &config, 7, readiness), None);
        let readiness = |other, _| if other == id(2) { Readiness::Absent } else { at(0) };
        let request = fetcher.next_request(Timestamp(1), &config, 7, readiness).expect("the rest goes on");
        assert_eq!(sent(&request), [(1, 0)]);
    }

    /// Goal: what is too fast rests, the others go on, and it is looked at again without any input.
    #[test]
    fn what_is_too_fast_rests() {
        let config = Config::default();
        let mut fetcher = Fetcher::default();
        for partition in [1, 2] {
            fetcher.add(id(partition));
        }
        let throttled = |other, in_sync| match in_sync {
            false if other == id(1) => Readiness::Throttled,
            _ => at(0),
        };
        let now = Timestamp(1);
        let request = fetcher.next_request(now, &config, 7, throttled).expect("the other one");
        assert_eq!(sent(&request), [(2, 0)]);
        assert!(fetcher.on_answer(now, ErrorCode::NONE, 99, 10));
        fetcher.remove(id(2));
        assert_eq!(fetcher.next_request(now, &config, 7, throttled), None);
        let again = now.after_ms(config.replica_fetch_backoff_ms);
        assert_eq!(fetcher.next_deadline(now), Some(again));
        fetcher.caught_up(id(1), true);
        let request = fetcher.next_request(again, &config, 7, throttled).expect("nobody in sync waits");
        assert_eq!((sent(&request), forgotten(&request)), (vec![(1, 0)], vec![2]));
    }

    /// Goal: trouble with one partition does not hold up the others, and a lost answer costs one backoff.
    #[test]
    fn trouble_rests_for_a_while() {
        let config = Config::default();
        let mut fetcher = Fetcher::default();
        for partition in [1, 2] {
            fetcher.add(id(partition));
        }
        let (now, later) = (Timestamp(1), Timestamp(1).after_ms(10));
        fetcher.delay(id(1), now, 10);
        let request = fetcher.next_request(now, &config, 7, |_, _| at(0)).expect("the other one");
        assert_eq!(sent(&request), [(2, 0)]);
        assert_eq!((fetcher.next_deadline(now), fetcher.next_deadline(later)), (Some(later), None));
        fetcher.on_lost(now, 10);
        assert_eq!(fetcher.next_request(now, &config, 7, |_, _| at(0)), None);
        let request = fetcher.next_request(later, &config, 7, |_, _| at(0)).expect("again");
        assert_eq!(sent(&request), [(1, 0), (2, 0)]);
        fetcher.on_lost(later, 10);
        fetcher.stop(id(1));
        let request = fetcher.next_request(later.after_ms(10), &config, 7, |_, _| at(0)).expect("the rest");
        assert_eq!(sent(&request), [(2, 0)]);
    }

    /// Goal: what a leader does not know yet is asked again soon, and what stays wrong more and more seldom.
    #[test]
    fn rests_grow_until_something_comes() {
        let mut fetcher = Fetcher::default();
        fetcher.add(id(1));
        let now = Timestamp(1);
        let mut rests = Vec::new();
        for _ in 0..6 {
            fetcher.delay(id(1), now, 100);
            rests.push(fetcher.next_deadline(now).expect("it rests").since(now).as_millis());
        }
        assert_eq!(rests, [10, 20, 40, 80, 100, 100]);
        fetcher.caught_up(id(1), true);
        fetcher.delay(id(1), now, 100);
        assert_eq!(fetcher.next_deadline(now), Some(now.after_ms(10)));
    }
}
