//! `klamm group`.

use clap::{Args, Subcommand};
use klamm_wire::Str;
use serde_json::{Value, json};

use crate::connection::{AdminSession, ClusterOptions, split, split_named};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{PartitionLag, Place, ResetTo, plan_reset, select_partitions, topic_lag};
use crate::listing::completed;
use crate::logging::say;
use crate::render::{counted, print_json, print_line, print_table};
use crate::when::parse_time;

/// Shows consumer groups with their lag, moves their offsets, deletes them.
#[derive(Debug, Args)]
pub struct Group {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists groups with their state
    List,
    /// Describes a group: members, offsets, lag
    Describe {
        /// Group id
        group: String,
    },
    /// Resets the offsets of a group that has no active members
    #[command(visible_alias = "reset-offsets")]
    Reset {
        /// Group id
        group: String,
        /// TOPIC or TOPIC:0,1,2; may be repeated [default: the partitions with committed offsets]
        #[arg(short = 'T', long = "topic", value_name = "TOPIC[:PARTITIONS]")]
        topics: Vec<String>,
        /// Also reset the partitions of the group's topics that have no committed offset
        #[arg(long, conflicts_with = "topics")]
        all_partitions: bool,
        #[command(flatten)]
        to: To,
        /// Show the new offsets and change nothing
        #[arg(short = 'n', long)]
        dry_run: bool,
    },
    /// Deletes groups that have no active members
    Delete {
        /// Group ids
        #[arg(required = true)]
        groups: Vec<String>,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct To {
    /// Reset to the earliest offset
    #[arg(long)]
    earliest: bool,
    /// Reset to the log end offset
    #[arg(long)]
    latest: bool,
    /// Reset to this offset, or to the nearest valid one
    #[arg(long, value_name = "OFFSET")]
    offset: Option<i64>,
    /// Shift the offsets by this number; a negative number shifts back
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    shift: Option<i64>,
    /// Reset to the first record at or after this time: 2026-01-31T12:00:00Z, epoch milliseconds, or an age like 2h
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    time: Option<i64>,
}

impl To {
    fn resolve(&self) -> ResetTo {
        match (self.offset, self.shift, self.time) {
            (Some(offset), _, _) => ResetTo::Offset(offset),
            (_, Some(by), _) => ResetTo::Shift(by),
            (_, _, Some(ms)) => ResetTo::Timestamp(ms),
            _ if self.earliest => ResetTo::Earliest,
            _ => ResetTo::Latest,
        }
    }
}

impl Group {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let mut admin = AdminSession::open(&self.cluster)?;
        match self.action {
            Action::List => list(context, &mut admin),
            Action::Describe { group } => describe(context, &mut admin, &group.into()),
            Action::Reset { group, topics, all_partitions, to, dry_run } => {
                reset(context, &mut admin, &group.into(), (&topics, all_partitions), &to.resolve(), dry_run)
            }
            Action::Delete { groups } => {
                let groups = groups.into_iter().map(Into::into).collect();
                delete(context, &mut admin, groups)
            }
        }
    }
}

fn list(context: &Context, admin: &mut AdminSession) -> Outcome {
    if context.is_json() {
        // Scripts need all of them, and wait for it.
        let groups = admin.list_groups()?;
        let entry = |group: &klamm_client::admin::GroupListing| {
            json!({
                "group": &*group.group_id,
                "state": &*group.state,
                "type": &*group.group_type,
                "protocol_type": &*group.protocol_type,
            })
        };
        print_json(&groups.values().map(entry).collect::<Value>());
        return Ok(());
    }
    let soon = admin.list_groups_soon()?;
    let (groups, outcome) = completed(soon, || admin.list_groups());
    let rows = groups
        .values()
        .map(|group| vec![group.group_id.to_string(), group.state.to_string(), group.group_type.to_string()]);
    print_table(context, &["GROUP", "STATE", "TYPE"], rows.collect());
    outcome
}

fn describe(context: &Context, admin: &mut AdminSession, group: &Str) -> Outcome {
    let all = topic_lag(admin, group)?;
    if context.is_json() {
        let members = all.description.members.iter().map(|member| {
            json!({
                "member": &*member.member_id,
                "instance": member.instance_id.as_deref(),
                "client": &*member.client_id,
                "host": &*member.host,
                "partitions": member.assignment.iter().map(ToString::to_string).collect::<Vec<_>>(),
            })
        });
        let partitions = all.partitions.iter().map(|p| {
            json!({
                "topic": &*p.partition.topic,
                "partition": p.partition.partition,
                "committed": p.committed,
                "end": p.end,
                "lag": p.lag(),
                "member": p.member.as_ref().map(|member| &*member.member_id),
            })
        });
        print_json(&json!({
            "group": &**group,
            "state": &*all.description.state,
            "strategy": &*all.description.protocol,
            "members": members.collect::<Value>(),
            "partitions": partitions.collect::<Value>(),
        }));
        return Ok(());
    }
    let strategy = &all.description.protocol;
    let strategy = if strategy.is_empty() { String::new() } else { format!("  strategy {strategy}") };
    let members = all.description.members.len();
    print_line(&format!("Group {group}  {}  {members} members{strategy}", all.description.state));
    let shown = |number: Option<i64>| number.map_or("-".into(), |number| number.to_string());
    let row = |p: &PartitionLag| {
        let member = p.member.as_ref();
        vec![
            p.partition.topic.to_string(),
            p.partition.partition.to_string(),
            shown(p.committed),
            shown(p.end),
            shown(p.lag()),
            member.map_or("-".into(), |member| member.member_id.to_string()),
            member.map_or("-".into(), |member| member.host.to_string()),
        ]
    };
    let headers = ["TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "HOST"];
    print_table(context, &headers, all.partitions.iter().map(row).collect());
    let uncommitted = all.partitions.iter().filter(|p| p.start.is_some()).count();
    if uncommitted > 0 {
        let partitions = counted(uncommitted as u64, "partition");
        say(&format!(
            "no committed offset in {partitions}: the lag there is counted from the log start offset"
        ));
    }
    Ok(())
}

fn reset(
    context: &Context,
    admin: &mut AdminSession,
    group: &Str,
    (topics, all_partitions): (&[String], bool),
    to: &ResetTo,
    dry_run: bool,
) -> Outcome {
    let place = Place::of(admin, group)?;
    let selected = if topics.is_empty() {
        let mut selected = place.default_selection(admin, to)?;
        let uncommitted = selected.iter().filter(|name| !place.offsets.contains_key(name)).count();
        if uncommitted > 0 && !all_partitions {
            selected.retain(|name| place.offsets.contains_key(name));
            let partitions = counted(uncommitted, "partition");
            say(&format!("skipped {partitions} without a committed offset; --all-partitions includes them"));
        }
        selected
    } else {
        select_partitions(admin, topics)?
    };
    if selected.is_empty() {
        let why = "it has no committed offsets";
        return Err(Failure::new(Exit::Failure, format!("nothing to reset in group {group}"), why)
            .next("specify the topics with --topic"));
    }
    let plan = plan_reset(admin, &place.offsets, &selected, to)?;
    let mut failure = None;
    if !dry_run {
        let what = format!("cannot reset the offsets of group {group}");
        let results = place.change(admin, group, &plan)?;
        failure = split(&what, results, ToString::to_string).1;
    }
    if let Some(failure) = failure {
        return Err(failure.next("stop the members of the group first"));
    }
    if context.is_json() {
        let moved = plan.iter().map(
            |(name, offset)| json!({"topic": &*name.topic, "partition": name.partition, "offset": offset}),
        );
        print_json(&json!({"group": &**group, "moved": !dry_run, "offsets": moved.collect::<Value>()}));
    } else {
        let rows = plan.iter().map(|(name, offset)| {
            vec![name.topic.to_string(), name.partition.to_string(), offset.to_string()]
        });
        print_table(context, &["TOPIC", "PARTITION", "NEW-OFFSET"], rows.collect());
    }
    Ok(())
}

fn delete(context: &Context, admin: &mut AdminSession, groups: Vec<Str>) -> Outcome {
    let (deleted, failure) = split_named("delete", "group", admin.delete_groups(groups)?);
    if context.is_json() {
        print_json(&json!({"deleted": deleted.keys().map(|name| &**name).collect::<Vec<_>>()}));
    } else {
        deleted.keys().for_each(|group| print_line(&format!("Deleted group {group}.")));
    }
    failure.map_or(Ok(()), Err)
}
