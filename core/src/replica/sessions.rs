//! Fetch sessions (KIP-227): what a client need not repeat, and what it need not be told again.
//!
//! | request (id, epoch) | meaning |
//! |---|---|
//! | (0, 0) | full fetch that wants a session |
//! | (n, 0) | full fetch, closes session n, wants a new one |
//! | (n, -1) | full fetch without session, closes session n |
//! | (n, e) | incremental fetch, `e` is one above the last, after `i32::MAX` comes 1 |
//!
//! Of a replica's session a partition *rests* while the replica has all of it and was told so. A fetch looks at none that rests: it
//! costs what has changed, however many partitions the session has. A partition wakes when its marks or its leader change.

use alloc::vec::Vec;

use klamm_wire::messages::FetchRequest;
use klamm_wire::messages::fetch_response::PartitionData;
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::Ticket;
use crate::rng::Rng;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;
use crate::types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition, fetching_replica};

/// A session idle for this long may be evicted for any new one, and one as old as this for one that is worth more. Source: Kafka's
/// `MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS`.
const EVICTION_MS: i64 = 120_000;

/// Which session a fetch belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum SessionKey {
    /// None, and none wanted or none to be had.
    Sessionless,
    /// A session; `full` says that everything is told whatever was told before.
    Session { id: i32, full: bool },
}

/// A partition of a session by the name its client uses.
type PartitionKey = (Str, Uuid, i32);

/// What a client wants of one partition, and what it was told last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SessionFetch {
    pub(crate) topic: Str,
    pub(crate) topic_id: Uuid,
    pub(crate) partition: i32,
    pub(crate) current_leader_epoch: LeaderEpoch,
    pub(crate) fetch_offset: Offset,
    pub(crate) last_fetched_epoch: LeaderEpoch,
    /// Of a follower's log; -1 from clients.
    pub(crate) log_start_offset: Offset,
    pub(crate) max_bytes: u32,
    told_high_watermark: Offset,
    told_log_start_offset: Offset,
    /// Its place among those that are looked at; `None` while it rests.
    rank: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Session {
    next_epoch: i32,
    uses_topic_ids: bool,
    created: Timestamp,
    last_used: Timestamp,
    /// The replica that fetches; `None` of a consumer.
    replica: Option<BrokerId>,
    /// Those that are looked at, in the order they are served; those that returned data go to the end.
    order: SortedMap<u64, PartitionKey>,
    next_rank: u64,
    partitions: SortedMap<PartitionKey, SessionFetch>,
    /// The fetch that was parked last.
    parked: Option<Ticket>,
}

/// All sessions of a broker, at most `max.incremental.fetch.session.cache.slots`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FetchSessions {
    sessions: SortedMap<i32, Session>,
    /// Partitions that rest, and in which sessions.
    resting: SortedMap<TopicIdPartition, SortedSet<i32>>,
}

/// A partition that rests no longer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Woken {
    pub(crate) fetch: SessionFetch,
    /// Who fetches it.
    pub(crate) replica: BrokerId,
    /// When the replica asked last: it had everything then.
    pub(crate) last_used: Timestamp,
    /// Whose fetch should look at it, if that still waits.
    pub(crate) parked: Option<Ticket>,
}

impl FetchSessions {
    /// The epoch that the next request of a session must have.
    pub(crate) fn next_epoch(&self, session_id: i32) -> Option<i32> {
        self.sessions.get(&session_id).map(|session| session.next_epoch)
    }

    /// What a request asks for, with its session's memory applied.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH`, `FETCH_SESSION_TOPIC_ID_ERROR`: the client starts
    /// over with a full fetch.
    pub(crate) fn begin(
        &mut self,
        now: Timestamp,
        slots: u32,
        rng: &mut Rng,
        version: i16,
        request: &FetchRequest,
    ) -> Result<(SessionKey, Vec<SessionFetch>), ErrorCode> {
        let uses_topic_ids = version >= 13;
        let wanted = requested(request);
        if request.session_epoch == -1 || request.session_epoch == 0 {
            if request.session_id != 0 {
                self.end(request.session_id);
            }
            let key = match request.session_epoch {
                0 => {
                    let new = Session::new(now, uses_topic_ids, fetching_replica(request), &wanted);
                    self.create(now, slots, rng, new)
                }
                _ => SessionKey::Sessionless,
            };
            return Ok((key, wanted));
        }
        let session =
            self.sessions.get_mut(&request.session_id).ok_or(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)?;
        if session.next_epoch != request.session_epoch {
            return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        if session.uses_topic_ids != uses_topic_ids {
            return Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        session.next_epoch = if session.next_epoch == i32::MAX { 1 } else { session.next_epoch + 1 };
        session.last_used = now;
        let woken = session.update(request, wanted);
        let fetches = session.order.values().map(|key| session.partitions[key].clone()).collect();
        for partition in woken {
            self.rests_no_longer(partition, request.session_id);
        }
        Ok((SessionKey::Session { id: request.session_id, full: false }, fetches))
    }

    fn create(&mut self, now: Timestamp, slots: u32, rng: &mut Rng, new: Session) -> SessionKey {
        if new.partitions.is_empty() || !self.make_room(now, slots, &new) {
            return SessionKey::Sessionless;
        }
        let mut id = 0;
        while id == 0 || self.sessions.contains_key(&id) {
            id = i32::try_from(rng.below(1 << 31)).expect("the id was drawn below 2^31");
        }
        self.sessions.insert(id, new);
        SessionKey::Session { id, full: true }
    }

    /// Whether a new session fits, if need be after another one was evicted: one that was idle for long enough, or the least
    /// worthy. Replicas are worth more than consumers, who may be displaced by them at any time; else who fetches more
    /// partitions is worth more, once the other one has had its time.
    ///
    /// Kafka: `FetchSessionCacheShard.tryEvict`.
    fn make_room(&mut self, now: Timestamp, slots: u32, new: &Session) -> bool {
        if self.sessions.len() < usize::try_from(slots).unwrap_or(usize::MAX) {
            return true;
        }
        crate::probe::took_effect("max.incremental.fetch.session.cache.slots");
        let oldest = self.sessions.iter().min_by_key(|(id, session)| (session.last_used, **id));
        let is_idle = |(_, session): &(&i32, &Session)| session.last_used.after_ms(EVICTION_MS) <= now;
        let goes = oldest.filter(is_idle).or_else(|| {
            let is_evictable = |session: &Session| {
                let displaces = new.replica.is_some() && session.replica.is_none();
                displaces || session.created.after_ms(EVICTION_MS) <= now
            };
            let evictable = self.sessions.iter().filter(|(_, session)| is_evictable(session));
            let least = evictable.min_by_key(|(id, session)| (session.worth(), **id));
            least.filter(|(_, session)| session.worth() < new.worth())
        });
        let Some(id) = goes.map(|(id, _)| *id) else { return false };
        self.end(id);
        true
    }

    fn end(&mut self, id: i32) {
        let Some(session) = self.sessions.remove(&id) else { return };
        let resting = session.partitions.values().filter(|fetch| fetch.rank.is_none());
        for partition in resting.map(SessionFetch::id).collect::<Vec<_>>() {
            self.rests_no_longer(partition, id);
        }
    }

    fn rests_no_longer(&mut self, partition: TopicIdPartition, session: i32) {
        if let Some(sessions) = self.resting.get_mut(&partition) {
            sessions.remove(&session);
            if sessions.is_empty() {
                self.resting.remove(&partition);
            }
        }
    }

    /// Whether there is more in a session than its fetches look at.
    pub(crate) fn has_resting(&self, key: SessionKey) -> bool {
        let SessionKey::Session { id, .. } = key else { return false };
        self.sessions.get(&id).is_some_and(|session| session.order.len() < session.partitions.len())
    }

    /// A fetch of the session waits.
    pub(crate) fn park(&mut self, key: SessionKey, ticket: Ticket) {
        if let SessionKey::Session { id, .. } = key
            && let Some(session) = self.sessions.get_mut(&id)
        {
            session.parked = Some(ticket);
        }
    }

    /// The replica has all of a partition and knows its marks: no fetch looks at it until [`FetchSessions::wake`].
    pub(crate) fn rest(&mut self, key: SessionKey, partition: TopicIdPartition) {
        let SessionKey::Session { id, .. } = key else { return };
        let may_rest = |session: &&mut Session| session.uses_topic_ids && session.replica.is_some();
        let Some(session) = self.sessions.get_mut(&id).filter(may_rest) else { return };
        let named = (Str::default(), partition.topic_id, partition.partition);
        if let Some(fetch) = session.partitions.get_mut(&named)
            && let Some(rank) = fetch.rank.take()
        {
            session.order.remove(&rank);
            self.resting.entry(partition).or_default().insert(id);
        }
    }

    /// Something about a partition has changed: the next fetch of each session looks at it.
    pub(crate) fn wake(&mut self, partition: TopicIdPartition) -> Vec<Woken> {
        let Some(sessions) = self.resting.remove(&partition) else { return Vec::new() };
        let named = (Str::default(), partition.topic_id, partition.partition);
        let wake = |id: i32| {
            let session = self
                .sessions
                .get_mut(&id)
                .expect("a partition that is left out for now belongs to a session");
            session.rank(&named);
            let replica = session.replica.expect("only sessions of followers leave out partitions");
            let (last_used, parked) = (session.last_used, session.parked);
            Woken { fetch: session.partitions[&named].clone(), replica, last_used, parked }
        };
        sessions.into_iter().map(wake).collect()
    }

    /// Reduces an answer to what the client does not know yet, and remembers what it is told.
    pub(crate) fn finish(
        &mut self,
        key: SessionKey,
        answers: Vec<(Str, Uuid, PartitionData)>,
    ) -> Vec<(Str, Uuid, PartitionData)> {
        let SessionKey::Session { id, full } = key else { return answers };
        // Evicted or closed meanwhile: the client learns it with its next request.
        let Some(session) = self.sessions.get_mut(&id) else { return answers };
        let mut told = Vec::new();
        for (topic, topic_id, data) in answers {
            let key = (topic.clone(), topic_id, data.partition_index);
            let has_records = data.records.as_ref().is_some_and(|records| !records.is_empty());
            let news = session.partitions.get_mut(&key).is_none_or(|fetch| fetch.tell(&data));
            if has_records {
                session.rank(&key);
            }
            if full || news || has_records {
                told.push((topic, topic_id, data));
            }
        }
        told
    }
}

impl Session {
    fn new(now: Timestamp, uses_topic_ids: bool, replica: Option<BrokerId>, wanted: &[SessionFetch]) -> Self {
        let mut session = Self {
            next_epoch: 1,
            uses_topic_ids,
            created: now,
            last_used: now,
            replica,
            order: SortedMap::new(),
            next_rank: 0,
            partitions: SortedMap::new(),
            parked: None,
        };
        for fetch in wanted {
            session.insert(fetch.clone());
        }
        session
    }

    fn worth(&self) -> (bool, usize) {
        (self.replica.is_some(), self.partitions.len())
    }

    /// Takes over what is wanted of a partition; whether it had rested.
    fn insert(&mut self, mut fetch: SessionFetch) -> bool {
        let key = (fetch.topic.clone(), fetch.topic_id, fetch.partition);
        let mut has_rested = false;
        if let Some(known) = self.partitions.get(&key) {
            (fetch.told_high_watermark, fetch.told_log_start_offset) =
                (known.told_high_watermark, known.told_log_start_offset);
            (fetch.rank, has_rested) = (known.rank, known.rank.is_none());
        }
        let is_ranked = fetch.rank.is_some();
        self.partitions.insert(key.clone(), fetch);
        if !is_ranked {
            self.rank(&key);
        }
        has_rested
    }

    /// What has changed since the last request. Returns the partitions that had rested.
    fn update(&mut self, request: &FetchRequest, wanted: Vec<SessionFetch>) -> Vec<TopicIdPartition> {
        let mut woken = Vec::new();
        for fetch in wanted {
            let id = fetch.id();
            if self.insert(fetch) {
                woken.push(id);
            }
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                let key = (topic.topic.clone(), topic.topic_id, *partition);
                let Some(gone) = self.partitions.remove(&key) else { continue };
                match gone.rank {
                    Some(rank) => drop(self.order.remove(&rank)),
                    None => woken.push(gone.id()),
                }
            }
        }
        assert!(self.order.len() <= self.partitions.len(), "a fetch session lists a partition twice");
        woken
    }

    /// Puts a partition behind all others that are looked at. Fairness: what has just returned data is served last next time.
    fn rank(&mut self, key: &PartitionKey) {
        let Some(fetch) = self.partitions.get_mut(key) else { return };
        if let Some(rank) = fetch.rank {
            self.order.remove(&rank);
        }
        fetch.rank = Some(self.next_rank);
        self.order.insert(self.next_rank, key.clone());
        self.next_rank += 1;
    }
}

impl SessionFetch {
    fn id(&self) -> TopicIdPartition {
        TopicIdPartition { topic_id: self.topic_id, partition: self.partition }
    }

    /// Remembers what the client is told; whether there is anything it did not know.
    fn tell(&mut self, data: &PartitionData) -> bool {
        let news = data.error_code != ErrorCode::NONE
            || data.high_watermark != self.told_high_watermark
            || data.log_start_offset != self.told_log_start_offset
            || data.preferred_read_replica != -1
            || data.diverging_epoch.end_offset != -1;
        // After an error or a divergence, whose marks nobody takes in, the partition is told again whatever comes next.
        let is_taken_in = data.error_code.is_none() && data.diverging_epoch.end_offset == -1;
        self.told_high_watermark = if is_taken_in { data.high_watermark } else { -1 };
        self.told_log_start_offset = if is_taken_in { data.log_start_offset } else { -1 };
        news
    }
}

fn requested(request: &FetchRequest) -> Vec<SessionFetch> {
    let mut wanted = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            wanted.push(SessionFetch {
                topic: topic.topic.clone(),
                topic_id: topic.topic_id,
                partition: partition.partition,
                current_leader_epoch: partition.current_leader_epoch,
                fetch_offset: partition.fetch_offset,
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
                max_bytes: u32::try_from(partition.partition_max_bytes).unwrap_or(0),
                told_high_watermark: -1,
                told_log_start_offset: -1,
                rank: None,
            });
        }
    }
    wanted
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};

    use super::*;

    fn wanted() -> SessionFetch {
        requested(&fetch(0, 0, &[0])).pop().expect("one partition")
    }

    /// Goal: marks that came with an answer which is not taken in are told again. Source: a replica that kept records
    /// for ever which were deleted: its leader had told where its log starts, beside where their histories part.
    #[test]
    fn marks_are_told_again_after_a_divergence() {
        let mut fetch = wanted();
        let mut data = PartitionData { high_watermark: 9, log_start_offset: 5, ..PartitionData::default() };
        assert!(fetch.tell(&data), "everything is news");
        assert!(!fetch.tell(&data), "and then it is not");
        data.diverging_epoch.end_offset = 7;
        assert!(fetch.tell(&data));
        data.diverging_epoch.end_offset = -1;
        assert!(fetch.tell(&data), "the follower has only cut its log");
        assert!(!fetch.tell(&data));
        data.preferred_read_replica = 3;
        assert!(fetch.tell(&data), "another replica is nearer");
    }

    /// A fetch of partitions of one topic.
    fn fetch(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
        let partition =
            |partition: &i32| FetchPartition { partition: *partition, ..FetchPartition::default() };
        let partitions = partitions.iter().map(partition).collect();
        let topics = vec![FetchTopic { topic: "t".into(), partitions, ..FetchTopic::default() }];
        FetchRequest { session_id, session_epoch, topics, ..FetchRequest::default() }
    }

    fn partitions(fetches: &[SessionFetch]) -> Vec<i32> {
        fetches.iter().map(|fetch| fetch.partition).collect()
    }

    fn begin(
        sessions: &mut FetchSessions,
        request: &FetchRequest,
    ) -> Result<(SessionKey, Vec<i32>), ErrorCode> {
        let begun = sessions.begin(Timestamp(1), 2, &mut Rng::new(1), 12, request);
        begun.map(|(key, fetches)| (key, partitions(&fetches)))
    }

    /// A session that was begun with these partitions; its id.
    fn session(sessions: &mut FetchSessions, wanted: &[i32]) -> i32 {
        match begin(sessions, &fetch(0, 0, wanted)) {
            Ok((SessionKey::Session { id, full: true }, found)) if found == wanted => id,
            other => panic!("{other:?}"),
        }
    }

    /// Goal: a client names what has changed and gets all it has ever asked for, as long as both count alike. Source: KIP-227.
    #[test]
    fn a_session_remembers_what_is_wanted() {
        let mut sessions = FetchSessions::default();
        let id = session(&mut sessions, &[1, 2]);
        let on = SessionKey::Session { id, full: false };
        assert_eq!(begin(&mut sessions, &fetch(id, 1, &[3, 1])), Ok((on, vec![1, 2, 3])));
        let mut request = fetch(id, 2, &[]);
        let gone = ForgottenTopic { topic: "t".into(), partitions: vec![2], ..ForgottenTopic::default() };
        request.forgotten_topics_data = vec![gone];
        assert_eq!(begin(&mut sessions, &request), Ok((on, vec![1, 3])));
        assert_eq!(begin(&mut sessions, &request), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH));
        assert_eq!(begin(&mut sessions, &fetch(id + 1, 3, &[])), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
        let by_id = sessions.begin(Timestamp(1), 2, &mut Rng::new(1), 13, &fetch(id, 3, &[]));
        assert_eq!(by_id, Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR));
        sessions.sessions.get_mut(&id).expect("it is there").next_epoch = i32::MAX;
        assert!(begin(&mut sessions, &fetch(id, i32::MAX, &[])).is_ok());
        assert_eq!(
            begin(&mut sessions, &fetch(id, 1, &[])),
            Ok((on, vec![1, 3])),
            "0 would begin another one"
        );
        assert_eq!(begin(&mut sessions, &fetch(id, -1, &[5])), Ok((SessionKey::Sessionless, vec![5])));
        assert_eq!(begin(&mut sessions, &fetch(id, 2, &[])), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    }

    /// Goal: a client is told what it does not know yet, and what has brought records waits for the others. Source: KIP-227.
    #[test]
    fn a_session_tells_news_only() {
        let mut sessions = FetchSessions::default();
        let id = session(&mut sessions, &[1, 2, 3]);
        let answers = |high_watermark, with_records: &[i32]| -> Vec<_> {
            let answer = |partition_index| {
                let records = if with_records.contains(&partition_index) { "records" } else { "" };
                let records = Some(bytes::Bytes::from(records).into());
                let data =
                    PartitionData { partition_index, high_watermark, records, ..PartitionData::default() };
                (Str::from("t"), Uuid::ZERO, data)
            };
            (1..=3).map(answer).collect()
        };
        let told = |sessions: &mut FetchSessions, full, answers| -> Vec<i32> {
            let told = sessions.finish(SessionKey::Session { id, full }, answers);
            told.into_iter().map(|(_, _, data)| data.partition_index).collect()
        };
        assert_eq!(told(&mut sessions, false, answers(5, &[])), [1, 2, 3], "everything is news");
        assert_eq!(told(&mut sessions, false, answers(5, &[])), [0; 0]);
        assert_eq!(told(&mut sessions, true, answers(5, &[])), [1, 2, 3], "it has asked for all");
        assert_eq!(told(&mut sessions, false, answers(5, &[1])), [1]);
        assert_eq!(told(&mut sessions, false, answers(6, &[])), [1, 2, 3]);
        let next = SessionKey::Session { id, full: false };
        assert_eq!(begin(&mut sessions, &fetch(id, 1, &[])), Ok((next, vec![2, 3, 1])));
        assert_eq!(sessions.finish(SessionKey::Sessionless, answers(6, &[])).len(), 3);
    }

    /// Goal: a new session may take the place of one that is idle, and of no other; without room a client fetches without one.
    /// Source: KIP-227.
    #[test]
    fn an_idle_session_makes_room() {
        let mut sessions = FetchSessions::default();
        let mut create = |now: Timestamp| {
            let begun = sessions.begin(now, 2, &mut Rng::new(1), 12, &fetch(0, 0, &[1]));
            let (key, _) = begun.expect("a full fetch");
            (key != SessionKey::Sessionless, sessions.sessions.len())
        };
        let (first, second) = (Timestamp(1), Timestamp(1).after_ms(1));
        assert_eq!([create(first), create(second)], [(true, 1), (true, 2)]);
        assert_eq!(create(first.after_ms(EVICTION_MS - 1)), (false, 2));
        assert_eq!(create(first.after_ms(EVICTION_MS)), (true, 2));
        assert_eq!(create(first.after_ms(EVICTION_MS)), (false, 2), "the other one was used later");
        assert_eq!(
            begin(&mut sessions, &FetchRequest { session_epoch: 0, ..FetchRequest::default() }),
            Ok((SessionKey::Sessionless, vec![]))
        );
    }

    /// Goal: replication does not fall back to full fetches because consumers were first; and who fetches more may come before who
    /// fetches less, after a while. Source: `FetchSessionCacheShard.tryEvict`.
    #[test]
    fn a_replica_displaces_a_consumer() {
        let mut sessions = FetchSessions::default();
        let mut create = |now: Timestamp, replica_id: i32, partitions: &[i32]| {
            let request = FetchRequest { replica_id, ..fetch(0, 0, partitions) };
            let (key, _) = sessions.begin(now, 2, &mut Rng::new(1), 12, &request).expect("a full fetch");
            key != SessionKey::Sessionless
        };
        let (first, later) = (Timestamp(1), Timestamp(1).after_ms(EVICTION_MS));
        assert!(create(first, -1, &[1]) && create(first, -1, &[1, 2]));
        assert!(!create(first, -1, &[1, 2, 3]), "it is too early");
        assert!(create(first, 7, &[1]) && create(first, 8, &[1]), "both go");
        assert!(!create(first, 9, &[1, 2]), "replicas are all worth the same at first");
        assert!(create(later, -1, &[1, 2, 3]), "they are silent");
    }

    /// Goal: a replica's fetch looks at what has changed and at nothing else. Method: a partition rests, and wakes by itself, because
    /// it is named, because it is forgotten, and with the end of its session.
    #[test]
    fn what_rests_is_not_looked_at() {
        let mut sessions = FetchSessions::default();
        let at = |partition| TopicIdPartition { topic_id: Uuid([4; 16]), partition };
        let request = |session_id, session_epoch, partitions: &[i32]| {
            let mut request = fetch(session_id, session_epoch, partitions);
            request.topics[0] = FetchTopic {
                topic: Str::default(),
                topic_id: Uuid([4; 16]),
                partitions: core::mem::take(&mut request.topics[0].partitions),
            };
            FetchRequest { replica_id: 7, ..request }
        };
        let begin = |sessions: &mut FetchSessions, request: &FetchRequest| {
            let (key, fetches) =
                sessions.begin(Timestamp(1), 2, &mut Rng::new(1), 13, request).expect("a fetch");
            (key, partitions(&fetches))
        };
        let (key, _) = begin(&mut sessions, &request(0, 0, &[1, 2, 3]));
        let SessionKey::Session { id, .. } = key else { panic!("there is room") };
        [1, 2, 3].into_iter().for_each(|partition| sessions.rest(key, at(partition)));
        assert_eq!(begin(&mut sessions, &request(id, 1, &[])).1, [0; 0]);
        assert!(sessions.has_resting(key));
        let woken = sessions.wake(at(2));
        assert_eq!(woken.iter().map(|woken| woken.fetch.partition).collect::<Vec<_>>(), [2]);
        assert_eq!(sessions.wake(at(2)), [], "once");
        assert_eq!(begin(&mut sessions, &request(id, 2, &[1])).1, [2, 1]);
        let mut last = request(id, 3, &[]);
        last.forgotten_topics_data = vec![ForgottenTopic {
            topic_id: Uuid([4; 16]),
            partitions: vec![3],
            ..ForgottenTopic::default()
        }];
        assert_eq!(begin(&mut sessions, &last).1, [2, 1]);
        assert!(!sessions.has_resting(key) && sessions.resting.is_empty());
        sessions.rest(key, at(1));
        begin(&mut sessions, &request(id, -1, &[]));
        assert!(sessions.resting.is_empty());
    }
}
