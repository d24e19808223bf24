//! What several commands need to know about groups: lag, and new offsets.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    ByName, ByPartition, DescribedTopic, GroupDescription, GroupListing, GroupMember, ShareOffset,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_wire::Str;

use crate::connection::{AdminSession, split};
use crate::exit::{Exit, Failure};
use crate::logging::say;

/// One partition of a group.
#[derive(Clone, Debug)]
pub struct PartitionLag {
    /// Which.
    pub partition: TopicPartition,
    /// The next record to be consumed; `None` if nothing was committed.
    pub committed: Option<Offset>,
    /// End of the log; `None` if nobody can tell.
    pub end: Option<Offset>,
    /// Who consumes it; in a share group the first of those who do.
    pub member: Option<GroupMember>,
    /// Records behind `committed` that are done already, as in share groups.
    pub ahead: Offset,
    /// The log start offset, where [`topic_lag`] has looked it up because nothing was committed.
    pub start: Option<Offset>,
}

impl PartitionLag {
    /// Records that wait: from the committed offset, or else from `start`. `None` if an offset is missing.
    pub fn lag(&self) -> Option<Offset> {
        Some((self.end? - self.committed.or(self.start)? - self.ahead).max(0))
    }
}

/// A group with all partitions that it has offsets of, or that its members have.
#[derive(Clone, Debug)]
pub struct GroupLag {
    /// State, strategy, members.
    pub description: GroupDescription,
    /// By name.
    pub partitions: Vec<PartitionLag>,
}

/// Looks a group over as Kafka's tools do, whatever protocol its members speak: a partition without a committed offset has no lag.
///
/// # Errors
/// There is no such group, or the cluster does not answer.
pub fn lag(admin: &mut AdminSession, group: &Str) -> Result<GroupLag, Failure> {
    look_over(admin, group, false)
}

/// As [`lag`], but with all partitions of the group's topics. In one without a committed offset, every record counts as lag, as in the
/// broker's metrics.
///
/// # Errors
/// There is no such group, or the cluster does not answer.
pub fn topic_lag(admin: &mut AdminSession, group: &Str) -> Result<GroupLag, Failure> {
    look_over(admin, group, true)
}

/// These partitions, and the other partitions of their topics.
///
/// # Errors
/// The cluster does not answer.
pub fn whole_topics(
    admin: &mut AdminSession,
    mut names: BTreeSet<TopicPartition>,
) -> Result<BTreeSet<TopicPartition>, Failure> {
    let topics: BTreeSet<Str> = names.iter().map(|name| name.topic.clone()).collect();
    if !topics.is_empty() {
        let (topics, _) =
            split("", admin.describe_topics(Some(topics.into_iter().collect()))?, Str::to_string);
        names.extend(topics.iter().flat_map(|(name, topic)| partitions(name, topic)));
    }
    Ok(names)
}

fn look_over(admin: &mut AdminSession, group: &Str, is_whole: bool) -> Result<GroupLag, Failure> {
    let (description, offsets) = match describe(admin, group)? {
        Described::Group(description, offsets) => (description, offsets),
        Described::Shares => return share_lag(admin, group),
    };
    let owned = description.members.iter().flat_map(|member| &member.assignment);
    let mut names: BTreeSet<TopicPartition> = offsets.keys().chain(owned).cloned().collect();
    let mut starts = BTreeMap::new();
    if is_whole {
        names = whole_topics(admin, names)?;
        let uncommitted: BTreeMap<_, _> =
            names.iter().filter(|name| !offsets.contains_key(name)).map(|name| (name.clone(), -2)).collect();
        if !uncommitted.is_empty() {
            starts = admin.list_offsets_soon(uncommitted)?;
        }
    }
    let ends = admin.list_offsets_soon(names.iter().map(|name| (name.clone(), -1)).collect())?;
    let partition = |partition: TopicPartition| PartitionLag {
        committed: offsets.get(&partition).copied(),
        end: ends.get(&partition).and_then(|end| end.ok()).map(|end| end.offset),
        member: description.members.iter().find(|m| m.assignment.contains(&partition)).cloned(),
        ahead: 0,
        start: starts.get(&partition).and_then(|start| start.ok()).map(|start| start.offset),
        partition,
    };
    let partitions = names.into_iter().map(partition).collect();
    Ok(GroupLag { description, partitions })
}

enum Described {
    /// With what it has committed.
    Group(GroupDescription, BTreeMap<TopicPartition, Offset>),
    /// Its members share partitions, and are asked for in another way.
    Shares,
}

fn describe(admin: &mut AdminSession, group: &Str) -> Result<Described, Failure> {
    let description = only(group, admin.describe_groups(vec![group.clone()])?)?;
    let (offsets, _) = split("", admin.group_offsets(group.clone())?, ToString::to_string);
    let offsets: BTreeMap<TopicPartition, Offset> =
        offsets.into_iter().map(|(name, committed)| (name, committed.offset)).collect();
    if &*description.state != "Dead" {
        return Ok(Described::Group(description, offsets));
    }
    // Only those who know its protocol can describe it.
    let listed = admin.list_groups()?.remove(group);
    match listed.as_ref().map(|listed| listed.group_type.to_lowercase()).as_deref() {
        Some("share") => Ok(Described::Shares),
        Some("streams") => {
            let description = only(group, admin.describe_streams_group(group.clone())?)?;
            Ok(Described::Group(description, offsets))
        }
        _ if offsets.is_empty() => Err(unknown(group)),
        _ => Ok(Described::Group(description, offsets)),
    }
}

/// The one group that was asked for.
fn only(group: &Str, mut described: ByName<GroupDescription>) -> Result<GroupDescription, Failure> {
    match described.remove(group) {
        Some(Ok(description)) => Ok(description),
        Some(Err(error)) => Err(Failure::new(Exit::Failure, format!("cannot describe group {group}"), error)),
        None => Err(unknown(group)),
    }
}

/// Whether a group is known to be one whose type is `share`.
pub fn is_share(listed: &GroupListing) -> bool {
    listed.group_type.eq_ignore_ascii_case("share")
}

fn is_share_group(admin: &mut AdminSession, group: &Str) -> Result<bool, Failure> {
    Ok(admin.list_groups()?.get(group).is_some_and(is_share))
}

/// Looks a share group over. It has begun in every partition that it shows.
///
/// # Errors
/// There is no such group, or the cluster does not answer.
pub fn share_lag(admin: &mut AdminSession, group: &Str) -> Result<GroupLag, Failure> {
    let description = only(group, admin.describe_share_group(group.clone())?)?;
    let (offsets, _) = split("", admin.share_group_offsets(group.clone())?, ToString::to_string);
    let ends = admin.list_offsets_soon(offsets.keys().map(|name| (name.clone(), -1)).collect())?;
    let partition = |(partition, known): (TopicPartition, ShareOffset)| {
        let committed = Some(known.start).filter(|start| *start >= 0);
        let end = ends.get(&partition).and_then(|end| end.ok()).map(|end| end.offset);
        let ahead =
            committed.zip(end).zip(known.lag).map_or(0, |((start, end), lag)| (end - start - lag).max(0));
        let member = description.members.iter().find(|m| m.assignment.contains(&partition)).cloned();
        PartitionLag { partition, committed, end, member, ahead, start: None }
    };
    let partitions = offsets.into_iter().map(partition).collect();
    Ok(GroupLag { description, partitions })
}

fn unknown(group: &Str) -> Failure {
    Failure::new(Exit::Failure, format!("cannot describe group {group}"), "the group does not exist")
        .next("see `klamm group list`")
}

/// Where a group goes on in its partitions, and how that is changed.
#[derive(Clone, Debug)]
pub struct Place {
    is_share: bool,
    /// The next record, by partition.
    pub offsets: BTreeMap<TopicPartition, Offset>,
}

impl Place {
    /// Of a group of either kind.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub fn of(admin: &mut AdminSession, group: &Str) -> Result<Self, Failure> {
        match is_share_group(admin, group)? {
            true => Self::of_shares(admin, group),
            false => Self::of_consumers(admin, group),
        }
    }

    /// Of a group whose members have partitions of their own.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub fn of_consumers(admin: &mut AdminSession, group: &Str) -> Result<Self, Failure> {
        let (offsets, _) = split("", admin.group_offsets(group.clone())?, ToString::to_string);
        let offsets = offsets.into_iter().map(|(name, committed)| (name, committed.offset));
        Ok(Self { is_share: false, offsets: offsets.collect() })
    }

    /// Of a group whose members share partitions.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub fn of_shares(admin: &mut AdminSession, group: &Str) -> Result<Self, Failure> {
        let (offsets, _) = split("", admin.share_group_offsets(group.clone())?, ToString::to_string);
        let offsets = offsets.into_iter().map(|(name, known)| (name, known.start));
        Ok(Self { is_share: true, offsets: offsets.collect() })
    }

    /// Of a group whose members will share partitions, and of which there is nothing yet.
    #[must_use]
    pub fn of_new_shares() -> Self {
        Self { is_share: true, offsets: BTreeMap::new() }
    }

    /// The partitions that a reset covers if none are named: all partitions of the topics that the group has offsets of. A shift covers
    /// only those with an offset to shift.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub fn default_selection(
        &self,
        admin: &mut AdminSession,
        to: &ResetTo,
    ) -> Result<BTreeSet<TopicPartition>, Failure> {
        let committed = self.offsets.keys().cloned().collect();
        if matches!(to, ResetTo::Shift(_)) { Ok(committed) } else { whole_topics(admin, committed) }
    }

    /// Lets the group go on elsewhere. It has no members.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub fn change(
        &self,
        admin: &mut AdminSession,
        group: &Str,
        plan: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<ByPartition<()>, Failure> {
        match self.is_share {
            true => admin.alter_share_group_offsets(group.clone(), plan.clone()),
            false => admin.alter_group_offsets(group.clone(), plan.clone()),
        }
    }
}

/// Where offsets are moved to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResetTo {
    /// The log start.
    Earliest,
    /// The end.
    Latest,
    /// Where the group is, or the end.
    Current,
    /// This offset, or the nearest that exists.
    Offset(Offset),
    /// So many records further, or back.
    Shift(i64),
    /// The first record at least as young, in milliseconds since the epoch.
    Timestamp(i64),
    /// Exactly these.
    Exactly(BTreeMap<TopicPartition, Offset>),
}

/// All partitions of topics, or the chosen ones: `topic` or `topic:0,1,2`.
///
/// # Errors
/// A topic does not exist, or the text is no list of partitions.
pub fn select_partitions(
    admin: &mut AdminSession,
    chosen: &[String],
) -> Result<BTreeSet<TopicPartition>, Failure> {
    let mut selected = BTreeSet::new();
    for choice in chosen {
        if let Some((topic, indexes)) = choice.split_once(':') {
            for index in indexes.split(',') {
                let partition = index.parse().map_err(|_| {
                    Failure::new(
                        Exit::Usage,
                        format!("invalid partition list `{choice}`"),
                        "expected TOPIC:0,1,2",
                    )
                })?;
                selected.insert(TopicPartition { topic: topic.into(), partition });
            }
            continue;
        }
        let name: Str = choice.as_str().into();
        let (topics, failure) =
            split("cannot describe the topic", admin.describe_topics(Some(vec![name]))?, Str::to_string);
        if let Some(failure) = failure {
            return Err(failure.next(match admin.similar_topic(choice) {
                Some(meant) => format!("did you mean {meant}?"),
                None => "see `klamm topic list`".to_owned(),
            }));
        }
        selected.extend(topics.iter().flat_map(|(name, topic)| partitions(name, topic)));
    }
    Ok(selected)
}

/// The partitions of a topic.
pub fn partitions(name: &Str, topic: &DescribedTopic) -> Vec<TopicPartition> {
    let of_topic = |partition: &i32| TopicPartition { topic: name.clone(), partition: *partition };
    topic.partitions.keys().map(of_topic).collect()
}

/// The offsets that a reset would set, for a group that is at `current`. Never outside of the log: what lies there is told, and
/// becomes the nearest offset that exists.
///
/// # Errors
/// The cluster does not answer, some partition has no leader, or the group has no offset to be shifted.
pub fn plan_reset(
    admin: &mut AdminSession,
    current: &BTreeMap<TopicPartition, Offset>,
    selected: &BTreeSet<TopicPartition>,
    to: &ResetTo,
) -> Result<BTreeMap<TopicPartition, Offset>, Failure> {
    let Plan { offsets, notes } = plan(admin, current, selected, to)?;
    notes.iter().for_each(|note| say(note));
    Ok(offsets)
}

/// New offsets for a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The next record, by partition.
    pub offsets: BTreeMap<TopicPartition, Offset>,
    /// Where that is not what was asked for, in words.
    pub notes: Vec<String>,
}

/// As [`plan_reset`], which says the notes.
///
/// # Errors
/// The same.
pub fn plan(
    admin: &mut AdminSession,
    current: &BTreeMap<TopicPartition, Offset>,
    selected: &BTreeSet<TopicPartition>,
    to: &ResetTo,
) -> Result<Plan, Failure> {
    // -1 is where a share group has not begun yet.
    let current = |name| current.get(name).copied().filter(|offset| *offset >= 0);
    if let (ResetTo::Shift(_), Some(name)) = (to, selected.iter().find(|name| current(name).is_none())) {
        let why = "the group has no committed offset for this partition";
        return Err(Failure::new(Exit::Failure, format!("cannot shift the offset of {name}"), why)
            .next("reset to an absolute position instead, such as the earliest offset"));
    }
    let mut listed = |timestamp: i64| {
        let asked = selected.iter().map(|name| (name.clone(), timestamp)).collect();
        let (offsets, failure) =
            split("cannot look up offsets", admin.list_offsets(asked)?, ToString::to_string);
        failure.map_or(Ok(offsets), Err)
    };
    let (starts, ends) = (listed(-2)?, listed(-1)?);
    let by_time = match to {
        ResetTo::Timestamp(ms) => listed(*ms)?,
        _ => BTreeMap::new(),
    };
    let mut plan = Plan::default();
    for name in selected {
        let (start, end) = (starts[name].offset, ends[name].offset);
        let wanted = match to {
            ResetTo::Earliest => start,
            ResetTo::Latest => end,
            ResetTo::Current => current(name).unwrap_or(end),
            ResetTo::Offset(offset) => *offset,
            ResetTo::Shift(by) => current(name).expect("checked above").saturating_add(*by),
            ResetTo::Timestamp(_) => match by_time[name].offset {
                offset if offset >= 0 => offset,
                _ => {
                    plan.notes.push(format!(
                        "{name} has no record at or after that time; using the log end offset"
                    ));
                    end
                }
            },
            ResetTo::Exactly(offsets) => match offsets.get(name) {
                Some(offset) => *offset,
                None => continue,
            },
        };
        let nearest = wanted.clamp(start, end);
        if nearest != wanted {
            plan.notes.push(format!(
                "{name} has offsets from {start} to {end}; using {nearest} instead of {wanted}"
            ));
        }
        plan.offsets.insert(name.clone(), nearest);
    }
    Ok(plan)
}
