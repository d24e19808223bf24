//! After the faults, the results must become right and stay so. Then the first query is dropped, which must remove only its topics.

use klamm_service::{DEFAULT_CLUSTER, Direction, KeyRange, MemoryStore, Metrics, Store, Str};
use klamm_sim_host::waivers::{INCOMPLETE_DROP, LATE_REQUEST};
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, Time, committed_records};
use klamm_wire::Uuid;
use klamm_wire::messages::Request;

use super::generate::Query;
use super::input::MALFORMED;
use super::reader::Readings;
use super::{Agenda, DROPS_BY_PREFIX, NAMES};
use crate::servers::{self, Health};
use crate::shared::Shared;

pub(super) const BATCH: CheckCode =
    CheckCode::new("BATCH", "the result of a query differs from a batch evaluation");
pub(super) const UNRELATED: CheckCode =
    CheckCode::new("UNRELATED", "a DROP has deleted a topic of something else, or has left its own state");

/// How often the logs are read.
const LOOK_MS: u64 = 250;
/// How long a result may be wrong after the faults, for example while a transaction times out.
const SETTLE_MS: u64 = 45_000;
/// How long everything must stay right, because duplicates come late.
const QUIET_MS: u64 = 2_000;

pub(super) struct QueriesChecker {
    queries: [Query; 2],
    agenda: Shared<Agenda>,
    readings: Shared<Readings>,
    health: Health,
    /// The topics before the first query was dropped.
    topics: Option<Vec<Str>>,
    /// Whether a server has reported that it could not delete the topic of that query.
    is_drop_incomplete: bool,
    /// The id of that topic, and whether a request to create it has had no response.
    dropped_id: Option<Uuid>,
    is_creation_abandoned: bool,
    look_at: Time,
    /// What was last found unfinished, and when.
    awaited: (String, Time),
}

impl QueriesChecker {
    pub(super) fn new(queries: [Query; 2], agenda: Shared<Agenda>, readings: Shared<Readings>) -> Self {
        let (health, topics, look_at, awaited) = Default::default();
        Self {
            queries,
            agenda,
            readings,
            health,
            topics,
            is_drop_incomplete: false,
            dropped_id: None,
            is_creation_abandoned: false,
            look_at,
            awaited,
        }
    }

    fn look(&self, stage: &mut Stage) -> Option<String> {
        if let Some(statement) = self.agenda.lock().front() {
            return Some(format!("no server has acknowledged {statement}"));
        }
        let running = &self.queries[usize::from(self.topics.is_some())..];
        self.look_at_topics(stage)
            .or_else(|| running.iter().find_map(|query| self.look_at_result(stage, query)))
            .or_else(|| self.look_at_readings(stage))
    }

    fn look_at_readings(&self, stage: &mut Stage) -> Option<String> {
        let readings = self.readings.lock();
        if let Some(difference) = &readings.wrong {
            stage.violate(BATCH, "push query", difference);
        }

        let (sql, (_, difference)) = readings.awaited.first_key_value()?;
        if let Some(difference) =
            difference.as_ref().filter(|_| stage.now() >= stage.faults_end().after_ms(SETTLE_MS))
        {
            stage.violate(BATCH, "pull query", difference);
        }
        Some(format!("no server has returned the result of {sql}"))
    }

    fn look_at_result(&self, stage: &mut Stage, query: &Query) -> Option<String> {
        let Some(records) = committed_records(stage, DEFAULT_CLUSTER, query.name) else {
            return Some(format!("{} has no complete replica", query.name));
        };
        let difference = query
            .difference(records.into_iter().map(servers::from_log).collect())
            .or_else(|| unreported(stage, query))?;
        if stage.now() >= stage.faults_end().after_ms(SETTLE_MS) {
            stage.violate(BATCH, query.name, self.health.explain(&difference));
        }
        Some(difference)
    }

    fn is_created_late(&self, stage: &Stage) -> bool {
        self.is_creation_abandoned && first_topic_id(stage) != self.dropped_id
    }

    fn look_at_topics(&self, stage: &mut Stage) -> Option<String> {
        let dropped = self.queries[0].name;
        let is_dropped = |topic: &&Str| ***topic == *dropped || owner(topic) == Some(dropped);

        let (before, now) = (self.topics.as_ref()?, topics(stage));
        if let Some(topic) = before.iter().find(|topic| !is_dropped(topic) && !now.contains(topic)) {
            stage.violate(UNRELATED, topic, format!("it was deleted when {dropped} was dropped"));
        }
        now.iter()
            .filter(is_dropped)
            .find(|topic| !((self.is_drop_incomplete || self.is_created_late(stage)) && ***topic == *dropped))
            .map(|topic| format!("the topic {topic} is left after {dropped} was dropped"))
    }
}

fn first_topic_id(stage: &Stage) -> Option<Uuid> {
    Some(stage.newest_image(0)?.topic(NAMES[0])?.id)
}

/// The query whose id is a part of this name.
fn owner(name: &str) -> Option<&'static str> {
    NAMES.into_iter().rfind(|query| name.contains(&format!("AS_{query}_")))
}

/// Each query reads the topic `lefts`, and must report each of its malformed records once.
fn unreported(stage: &Stage, query: &Query) -> Option<String> {
    let log = topics(stage).into_iter().find(|topic| topic.ends_with("processing_log"));
    let records = log.and_then(|topic| committed_records(stage, DEFAULT_CLUSTER, &topic)).unwrap_or_default();

    let entries = records.iter().flat_map(|record| &record.value).map(|value| String::from_utf8_lossy(value));
    let count = entries
        .filter(|entry| owner(entry) == Some(query.name) && entry.contains(r#""topic":"lefts""#))
        .count();
    (count != MALFORMED)
        .then(|| format!("the processing log has {count} entries for {MALFORMED} malformed records"))
}

fn topics(stage: &Stage) -> Vec<Str> {
    stage
        .newest_image(0)
        .into_iter()
        .flat_map(|image| image.topics())
        .map(|topic| topic.name.clone())
        .collect()
}

impl Checker for QueriesChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.health.observe(stage, origin, observation);
        if let Observation::Abandoned(Request::CreateTopics(request)) = observation {
            self.is_creation_abandoned |= request.topics.iter().any(|topic| *topic.name == *NAMES[0]);
        }
        self.is_drop_incomplete |= matches!(observation, Observation::Event(event) if event.name == "the topic of a dropped source may be left");
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let now = stage.now();
        if now >= self.look_at {
            let is_first = self.look_at == Time::default();
            self.look_at = now.after_ms(LOOK_MS);
            if let Some(sentence) = self.look(stage).or(is_first.then(String::new)) {
                self.awaited = (sentence, now);
            }
        }

        if now >= self.awaited.1.after_ms(QUIET_MS) {
            if self.topics.is_some() {
                return None;
            }
            let dropped =
                if stage.has_bug(DROPS_BY_PREFIX.name) { &self.queries[..] } else { &self.queries[..1] };
            self.agenda.lock().extend(dropped.iter().map(Query::delete));
            (self.topics, self.awaited.1) = (Some(topics(stage)), now);
            self.dropped_id = first_topic_id(stage);
        }
        Some(self.health.explain(&self.awaited.0))
    }

    fn inspect(&mut self, stage: &mut Stage, origin: &Origin, metrics: &Metrics, store: &MemoryStore) {
        let entries = store.range(&KeyRange::all(), Direction::Forward, usize::MAX).expect("it is in memory");
        let has_state = entries.iter().any(|(key, _)| owner(&String::from_utf8_lossy(key)) == Some(NAMES[0]));
        // Otherwise the server has not read the statement yet, or is still stopping the query.
        let text = metrics.to_string();
        let has_ended = NAMES.map(|name| text.lines().any(|line| owner(line) == Some(name))) == [false, true];
        if has_state && has_ended {
            stage.violate(
                UNRELATED,
                origin,
                format!("it keeps the state of {} after that was dropped", NAMES[0]),
            );
        }
    }

    fn check(&mut self, stage: &mut Stage) {
        assert!(
            !topics(stage).contains(&NAMES[0].into())
                || stage.waives(&INCOMPLETE_DROP, self.is_drop_incomplete)
                || stage.waives(&LATE_REQUEST, self.is_created_late(stage))
        );
        stage.compared(BATCH, self.queries.iter().map(|query| query.expected.len()).sum());
        stage.compared(UNRELATED, self.topics.iter().flatten().count());
    }
}
