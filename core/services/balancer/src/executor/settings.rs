//! The dynamic settings that a plan changes: throttles and cordons.
//!
//! A throttle is recorded in the topic before it is set, and stays there until the cluster shows that it is gone. One that exists
//! without being recorded belongs to another client, and is neither changed nor removed.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminCall, AdminError, AdminReply, ApiError, ConfigChange, ConfigResource, ConfigSource,
};
use klamm_common::types::BrokerId;
use klamm_service::{Cx, Event};
use klamm_wire::{ErrorCode, Str};

use super::view::View;
use crate::calls::{Reply, broker_resource, topic_resource};
use crate::flaw::Flaw;
use crate::journal::{Execution, Target, Throttle, Update};
use crate::model::{Change, Move};
use crate::monitor::CORDONED;

const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const DISK_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADERS: &str = "leader.replication.throttled.replicas";
const FOLLOWERS: &str = "follower.replication.throttled.replicas";
/// The most throttles that one record acquires, and that it releases.
const CHANGES_MAX: usize = 500;

/// What an executor remembers about the settings. None of it is needed to resume.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings {
    /// The throttles that the running moves need.
    wanted: BTreeSet<Throttle>,
    /// Those that this executor has set, or that another client's throttle covers.
    in_effect: BTreeSet<Throttle>,
    /// Those whose removal the controller has confirmed.
    removed: BTreeSet<Throttle>,
    cordoned: BTreeMap<BrokerId, Option<Str>>,
    /// The requests of the current round.
    edits: Vec<Edit>,
    /// Whether the edits of this round put everything into effect.
    is_complete: bool,
    /// Why the settings cannot be read.
    refusal: Option<Str>,
}

#[derive(Clone, Debug)]
enum Edit {
    Set(Target, Vec<Throttle>),
    Remove(Target, Vec<Throttle>),
    /// Deletes a list that has become empty.
    Clear(Target, Str),
    Cordon(BrokerId, Option<Str>),
}

/// What the cluster shows for a throttle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shown {
    Absent,
    EmptyList,
    Present,
    /// Another value has the same purpose.
    Covered,
}

impl Settings {
    /// The calls that the next round needs. Rates stay until `is_ending`.
    pub(super) fn describe(
        &mut self,
        (plan, running): (&Execution, &[usize]),
        is_ending: bool,
        online: &BTreeSet<BrokerId>,
    ) -> Vec<AdminCall> {
        self.wanted.retain(|it| !is_ending && matches!(it.target, Target::Broker(_)));
        if let Some(rate) = plan.limits.throttle {
            running.iter().for_each(|index| self.wanted.extend(throttles(&plan.moves[*index], rate)));
        }
        self.in_effect.retain(|it| self.wanted.contains(it));
        self.removed.retain(|it| plan.throttles.contains(it) && !self.wanted.contains(it));
        let open = self.wanted.difference(&self.in_effect).chain(plan.throttles.difference(&self.wanted));
        let targets: BTreeSet<_> =
            open.map(|it| &it.target).filter(|target| is_reachable(target, online)).collect();
        targets.into_iter().map(|target| AdminCall::DescribeConfigs(vec![resource(target)])).collect()
    }

    /// Chooses the edits of this round, and adds what must be recorded first to `update`.
    pub(super) fn decide(
        &mut self,
        cx: &mut Cx<'_, ()>,
        plan: &Execution,
        view: &View,
        flaw: Option<Flaw>,
        update: &mut Update,
    ) {
        (self.edits, self.is_complete) = (Vec::new(), true);
        let mut errors = view.configs.values().filter_map(|result| result.as_ref().err());
        self.refusal = errors
            .find(|it| !it.code.is_retriable())
            .map(|it| format!("cannot read the throttles: {it}").into());
        self.acquire(cx, plan, view, flaw, update);
        self.release(plan, view, update);
        for cordon in plan
            .cordons
            .iter()
            .filter(|it| view.online.contains(&it.broker) && !Flaw::CordonSkipped.is_on(flaw))
        {
            let value = if plan.is_stopped { &cordon.previous } else { &cordon.value };
            if self.cordoned.get(&cordon.broker) != Some(value) {
                self.edits.push(Edit::Cordon(cordon.broker, value.clone()));
            }
        }
    }

    fn acquire(
        &mut self,
        cx: &mut Cx<'_, ()>,
        plan: &Execution,
        view: &View,
        flaw: Option<Flaw>,
        update: &mut Update,
    ) {
        let missing =
            self.wanted.difference(&self.in_effect).filter(|it| is_reachable(&it.target, &view.online));
        let mut edits: BTreeMap<Target, Vec<Throttle>> = BTreeMap::new();
        for it in missing.cloned().collect::<Vec<_>>() {
            let is_owned = plan.throttles.contains(&it);
            // The rate that an earlier plan has left is removed first.
            let is_occupied = matches!(it.target, Target::Broker(_))
                && siblings(&plan.throttles, &it).any(|old| *old != it);
            match shown(view, &it).filter(|_| !is_occupied && update.acquired.len() < CHANGES_MAX) {
                None => self.is_complete = false,
                Some(shown) if is_foreign(shown, is_owned) && !Flaw::ForeignThrottleReplaced.is_on(flaw) => {
                    if let Target::Broker(id) = it.target {
                        cx.observe(
                            Event::info("an existing throttle is kept")
                                .with("broker", id)
                                .with("key", it.key.clone()),
                        );
                    }
                    self.in_effect.insert(it);
                }
                Some(_) => {
                    let is_recorded =
                        is_owned || (Flaw::ThrottleNotRecorded.is_on(flaw) && *it.key == *FOLLOWERS);
                    update.acquired.extend((!is_recorded).then(|| it.clone()));
                    edits.entry(it.target.clone()).or_default().push(it);
                }
            }
        }
        self.edits.extend(edits.into_iter().map(|(target, throttles)| Edit::Set(target, throttles)));
    }

    fn release(&mut self, plan: &Execution, view: &View, update: &mut Update) {
        let (mut edits, mut emptied) = (BTreeMap::<Target, Vec<Throttle>>::new(), BTreeSet::new());
        for it in plan.throttles.difference(&self.wanted) {
            let is_removed = self.removed.contains(it);
            let is_list_used = || siblings(&self.wanted, it).next().is_some();
            match shown(view, it) {
                None => {}
                Some(Shown::EmptyList) if is_removed && !is_list_used() => {
                    emptied.insert((&it.target, &it.key));
                }
                Some(shown) if shown == Shown::Covered || (is_removed && shown != Shown::Present) => {
                    update.released.extend((update.released.len() < CHANGES_MAX).then(|| it.clone()));
                }
                // Also if it is not shown: that metadata may be older than the throttle.
                Some(_) => edits.entry(it.target.clone()).or_default().push(it.clone()),
            }
        }
        let emptied = emptied.into_iter().filter(|(target, _)| !edits.contains_key(target));
        self.edits.extend(emptied.map(|(target, key)| Edit::Clear(target.clone(), key.clone())));
        self.edits.extend(edits.into_iter().map(|(target, throttles)| Edit::Remove(target, throttles)));
    }

    /// Whether nothing remains to be done, except on brokers that are down.
    pub(super) fn are_clean(&self, plan: &Execution, view: &View) -> bool {
        self.edits.is_empty() && plan.throttles.iter().all(|it| !is_reachable(&it.target, &view.online))
    }

    pub(super) fn calls(&self) -> Vec<AdminCall> {
        self.edits.iter().map(Edit::call).collect()
    }

    /// Takes the replies to [`Settings::calls`]. Moves may start after `Ok`; an error has the reason if it is a lasting one.
    pub(super) fn on_replies(&mut self, cx: &mut Cx<'_, ()>, replies: &[Reply]) -> Result<(), Option<Str>> {
        let mut outcome = if self.is_complete { Ok(()) } else { Err(self.refusal.take()) };
        for (edit, reply) in std::mem::take(&mut self.edits).into_iter().zip(replies) {
            let error = error(reply).filter(|error| error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
            let is_final = error.as_ref().is_some_and(|error| !error.code.is_retriable());
            match (edit, error) {
                (Edit::Set(_, throttles), None) => self.in_effect.extend(throttles),
                (Edit::Remove(_, throttles), None) => self.removed.extend(throttles),
                (Edit::Set(..), Some(error)) if is_final => {
                    outcome = Err(Some(format!("cannot set a throttle: {error}").into()))
                }
                (Edit::Cordon(broker, value), error) if error.is_none() || is_final => {
                    let event = match error {
                        None => {
                            Event::info("cordon changed").with("value", value.clone().unwrap_or_default())
                        }
                        Some(error) => Event::warn("the cluster does not accept a cordon")
                            .with("reason", error.to_string()),
                    };
                    cx.observe(event.with("broker", broker));
                    self.cordoned.insert(broker, value);
                }
                (Edit::Set(..) | Edit::Cordon(..), _) => outcome = outcome.and(Err(None)),
                _ => {}
            }
        }
        outcome
    }
}

impl Edit {
    fn call(&self) -> AdminCall {
        let lists = |throttles: &[Throttle], change: fn(Str, Str) -> ConfigChange| {
            let list =
                |same: &[Throttle]| same.iter().map(|it| &*it.value).collect::<Vec<_>>().join(",").into();
            throttles
                .chunk_by(|a, b| a.key == b.key)
                .map(|same| change(same[0].key.clone(), list(same)))
                .collect()
        };
        let (resource, changes) = match self {
            Self::Set(target @ Target::Topic(_), throttles) => {
                (resource(target), lists(throttles, ConfigChange::Append))
            }
            Self::Set(target, throttles) => (resource(target), lists(throttles, ConfigChange::Set)),
            Self::Remove(target @ Target::Topic(_), throttles) => {
                (resource(target), lists(throttles, ConfigChange::Subtract))
            }
            Self::Remove(target, throttles) => {
                (resource(target), lists(throttles, |key, _| ConfigChange::Unset(key)))
            }
            Self::Clear(target, key) => (resource(target), vec![ConfigChange::Unset(key.clone())]),
            Self::Cordon(id, Some(value)) => {
                (broker_resource(*id), vec![ConfigChange::Set(CORDONED.into(), value.clone())])
            }
            Self::Cordon(id, None) => (broker_resource(*id), vec![ConfigChange::Unset(CORDONED.into())]),
        };
        AdminCall::AlterConfigs(resource, changes, false)
    }
}

/// The throttles of one move. Source: Kafka's `ReassignPartitionsCommand`.
fn throttles(it: &Move, rate: u64) -> Vec<Throttle> {
    let rate = |id, key: &str| Throttle {
        target: Target::Broker(id),
        key: key.into(),
        value: rate.to_string().into(),
    };
    let entry = |id, key: &str| Throttle {
        target: Target::Topic(it.topic.clone()),
        key: key.into(),
        value: format!("{}:{id}", it.partition).into(),
    };
    match &it.change {
        Change::Disk { broker, .. } => vec![rate(*broker, DISK_RATE)],
        Change::Replicas { .. } if it.destinations().next().is_none() => Vec::new(),
        Change::Replicas { from, .. } => {
            let sides =
                from.iter().map(|id| (*id, LEADERS)).chain(it.destinations().map(|id| (id, FOLLOWERS)));
            sides.flat_map(|(id, list)| [entry(id, list), rate(id, RATES[0]), rate(id, RATES[1])]).collect()
        }
    }
}

/// The throttles in the same setting.
fn siblings<'a>(all: &'a BTreeSet<Throttle>, it: &'a Throttle) -> impl Iterator<Item = &'a Throttle> {
    let first = Throttle { value: Str::default(), ..it.clone() };
    all.range(first..).take_while(|other| other.target == it.target && other.key == it.key)
}

fn is_foreign(shown: Shown, is_owned: bool) -> bool {
    shown == Shown::Covered || (shown == Shown::Present && !is_owned)
}

/// `None` if the setting could not be read.
fn shown(view: &View, it: &Throttle) -> Option<Shown> {
    let entry = match view.configs.get(&resource(&it.target))? {
        Ok(entries) => entries.iter().find(|entry| entry.name == it.key),
        Err(error) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => None,
        Err(_) => return None,
    };
    let number = |text: &str| text.parse::<u64>().ok();
    Some(match entry.map(|entry| (entry.source, entry.value.as_deref())) {
        // Some versions of Kafka do not reveal the value of a rate.
        Some((ConfigSource::DynamicBroker, value)) if value.is_none_or(|value| *value == *it.value) => {
            Shown::Present
        }
        Some((ConfigSource::DynamicBroker, _)) => Shown::Covered,
        Some((ConfigSource::DynamicDefaultBroker, Some(value))) if number(value) <= number(&it.value) => {
            Shown::Covered
        }
        Some((ConfigSource::DynamicTopic, list)) => match list.unwrap_or_default().trim() {
            "" => Shown::EmptyList,
            "*" => Shown::Covered,
            list if list.split(',').any(|entry| entry.trim() == &*it.value) => Shown::Present,
            _ => Shown::Absent,
        },
        _ => Shown::Absent,
    })
}

/// The settings of a broker can be read and changed only through that broker.
fn is_reachable(target: &Target, online: &BTreeSet<BrokerId>) -> bool {
    !matches!(target, Target::Broker(id) if !online.contains(id))
}

fn resource(target: &Target) -> ConfigResource {
    match target {
        Target::Broker(id) => broker_resource(*id),
        Target::Topic(name) => topic_resource(name),
    }
}

fn error(reply: &Reply) -> Option<ApiError> {
    match reply {
        Ok(AdminReply::Done(results)) => results.values().find_map(|result| result.clone().err()),
        Err(AdminError::Refused(code)) if *code != ErrorCode::BROKER_NOT_AVAILABLE => Some((*code).into()),
        Err(AdminError::Unsupported(_)) => Some(ErrorCode::UNSUPPORTED_VERSION.into()),
        _ => Some(ErrorCode::REQUEST_TIMED_OUT.into()),
    }
}
