//! `kafka-consumer-groups`.

use std::collections::{BTreeMap, BTreeSet};

use clap::builder::ArgPredicate;
use clap::{Arg, Args};
use klamm_client::admin::{GroupDescription, GroupListing, GroupMember};
use klamm_core::types::TopicPartition;
use klamm_wire::{ErrorCode, Str};

use super::group_options::{GroupOptions, words};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{GroupLag, Place, lag, select_partitions};
use crate::logging::say;
use crate::render::print_line;

/// Lists, describes, resets and deletes consumer groups, with the flags of Kafka's tool.
#[derive(Debug, Args)]
#[command(mut_arg("bootstrap_server", optional_without_a_broker))]
pub struct KafkaConsumerGroups {
    #[command(flatten)]
    options: GroupOptions,
    /// Check that a subscription regular expression is valid; needs no broker
    #[arg(long, value_name = "REGEX", conflicts_with_all = ["list", "describe", "delete", "reset_offsets", "delete_offsets"])]
    validate_regex: Option<String>,
    /// With --list: show the group type, or list only these types: classic, consumer
    #[arg(long = "type", num_args = 0..=1, default_missing_value = "", value_name = "TYPES")]
    group_type: Option<String>,
}

impl KafkaConsumerGroups {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        if let Some(regex) = &self.validate_regex {
            let verdict = match klamm_core::topic_pattern_fault(regex) {
                Some(fault) => format!("invalid: {fault}"),
                None => "valid".to_owned(),
            };
            print_line(&format!("The regular expression `{regex}` is {verdict}."));
            return Ok(());
        }
        let options = &self.options;
        let mut admin = options.open()?;
        if options.list {
            self.list(&consumer_groups(&mut admin)?);
            return Ok(());
        }
        let groups = options.groups(|| Ok(consumer_groups(&mut admin)?.into_keys().collect()))?;
        if options.delete {
            delete(&mut admin, "consumer", groups)
        } else if options.describe {
            groups.iter().try_for_each(|group| self.describe_group(context, &mut admin, group))
        } else if options.reset_offsets {
            options.reset(&mut admin, &groups, Place::of_consumers)
        } else {
            let [group] = &groups[..] else {
                return Err(Failure::new(
                    Exit::Usage,
                    "cannot delete offsets",
                    "specify exactly one --group",
                ));
            };
            self.forget(&mut admin, group)
        }
    }

    fn list(&self, groups: &BTreeMap<Str, GroupListing>) {
        if self.group_type.is_none() && self.options.state.is_none() {
            return groups.keys().for_each(|group| print_line(group));
        }
        let (types, states) = (words(self.group_type.as_deref()), self.options.states());
        let group_width = width(groups.keys().map(|group| &**group)) + 10;
        let line = |group: &str, group_type: &str, state: &str| {
            let mut line = format!("{group:<group_width$}");
            for (column, is_wanted) in
                [(group_type, self.group_type.is_some()), (state, self.options.state.is_some())]
            {
                if is_wanted {
                    line += &format!(" {column:<20}");
                }
            }
            print_line(&line);
        };
        line("GROUP", "TYPE", "STATE");
        let is_wanted =
            |wanted: &[String], value: &Str| wanted.is_empty() || wanted.contains(&value.to_lowercase());
        for group in groups.values() {
            if is_wanted(&types, &group.group_type) && is_wanted(&states, &group.state) {
                line(&group.group_id, type_name(&group.group_type), &group.state);
            }
        }
    }

    fn describe_group(&self, context: &Context, admin: &mut AdminSession, group: &Str) -> Outcome {
        let all = match lag(admin, group) {
            Ok(all) => all,
            // Kafka's tool says so and goes on; scripts rely on the exit code.
            Err(failure) if failure.exit == Exit::Failure => {
                print_line(&format!("\nError: Consumer group '{group}' does not exist."));
                return Ok(());
            }
            Err(failure) => return Err(failure),
        };
        match &*all.description.state {
            _ if all.description.members.is_empty() => {
                say(&format!("\nConsumer group '{group}' has no active members."));
            }
            "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
                say(&format!("\nWarning: Consumer group '{group}' is rebalancing."));
            }
            _ => {}
        }
        let verbose = context.verbose > 0;
        if self.options.members {
            print_members(group, &all.description, verbose);
        } else if self.options.state.is_some() {
            print_state(group, &all, verbose);
        } else {
            print_offsets(group, &all);
        }
        Ok(())
    }

    fn forget(&self, admin: &mut AdminSession, group: &Str) -> Outcome {
        if self.options.topic.is_empty() {
            return Err(Failure::new(Exit::Usage, "Missing required argument", "--topic is required"));
        }
        let selected = select_partitions(admin, &self.options.topic)?;
        let results = admin.delete_group_offsets(group.clone(), selected)?;
        let failed = results.values().any(Result::is_err);
        if failed {
            print_line(&format!(
                "Encountered some partition level error when deleting offsets from group {group}."
            ));
        } else {
            print_line(&format!("Request succeeded for deleting offsets from group {group}."));
        }
        print_line("");
        print_line(&format!("{:<15} {:<10} {:<15}", "TOPIC", "PARTITION", "STATUS"));
        for (name, result) in &results {
            let status = match result {
                Ok(()) => "Successful".to_owned(),
                Err(code) => format!("Error: {code}"),
            };
            print_line(&format!("{:<15} {:<10} {status:<15}", &*name.topic, name.partition));
        }
        Ok(())
    }
}

/// `--bootstrap-server`, which every action but `--validate-regex` needs. An option that is required has a value in
/// [`KafkaServer`](super::KafkaServer), so there is an empty one where nobody asks for it.
fn optional_without_a_broker(server: Arg) -> Arg {
    const ACTION: &str = "validate_regex";
    server.required(false).required_unless_present(ACTION).default_value_if(
        ACTION,
        ArgPredicate::IsPresent,
        "",
    )
}

/// Groups of both protocols for consumers.
fn consumer_groups(admin: &mut AdminSession) -> Result<BTreeMap<Str, GroupListing>, Failure> {
    let mut groups = admin.list_groups()?;
    // Brokers that know one protocol only name no type.
    groups.retain(|_, group| matches!(&*group.group_type.to_lowercase(), "" | "classic" | "consumer"));
    Ok(groups)
}

/// Deletes groups of a kind. Those that cannot be are named, and Kafka's tool ends well all the same; scripts rely on the exit code.
pub(super) fn delete(admin: &mut AdminSession, kind: &str, groups: Vec<Str>) -> Outcome {
    let results = admin.delete_groups(groups)?;
    let quoted =
        |names: Vec<&Str>| names.iter().map(|name| format!("'{name}'")).collect::<Vec<_>>().join(", ");
    let (good, bad): (Vec<_>, Vec<_>) = results.iter().partition(|(_, result)| result.is_ok());
    let good = quoted(good.into_iter().map(|(name, _)| name).collect());
    if bad.is_empty() {
        print_line(&format!("Deletion of requested {kind} groups ({good}) was successful."));
        return Ok(());
    }
    print_line(&format!("\nError: Deletion of some {kind} groups failed:"));
    for (name, result) in bad {
        let Err(error) = result else { continue };
        let why = match error.code {
            ErrorCode::GROUP_ID_NOT_FOUND => "The group id does not exist.".to_owned(),
            ErrorCode::NON_EMPTY_GROUP => "The group is not empty.".to_owned(),
            _ => error.to_string(),
        };
        print_line(&format!("* Group '{name}' could not be deleted due to: {why}"));
    }
    if !good.is_empty() {
        print_line(&format!("\nThese {kind} groups were deleted successfully: {good}"));
    }
    Ok(())
}

pub(super) fn width<'a>(texts: impl Iterator<Item = &'a str>) -> usize {
    texts.map(str::len).chain([15]).max().expect("there is at least the least width")
}

/// Kafka's columns are as wide as their longest entry, at least 15, and separated by one space.
fn print_offsets(group: &Str, all: &GroupLag) {
    let topic_width = width(all.partitions.iter().map(|p| &*p.partition.topic));
    let member = |p: &crate::groups::PartitionLag, part: fn(&GroupMember) -> &Str| {
        p.member.as_ref().map_or("-".to_owned(), |member| part(member).to_string())
    };
    let ids: Vec<String> = all.partitions.iter().map(|p| member(p, |m| &m.member_id)).collect();
    let id_width = width(ids.iter().map(String::as_str));
    let group_width = width([&**group].into_iter());
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<topic_width$} {:<10} {:<15} {:<15} {:<15} {:<id_width$} {:<15} {}",
        "GROUP",
        "TOPIC",
        "PARTITION",
        "CURRENT-OFFSET",
        "LOG-END-OFFSET",
        "LAG",
        "CONSUMER-ID",
        "HOST",
        "CLIENT-ID"
    ));
    let shown = |number: Option<i64>| number.map_or("-".into(), |number| number.to_string());
    for (p, id) in all.partitions.iter().zip(ids) {
        print_line(&format!(
            "{:<group_width$} {:<topic_width$} {:<10} {:<15} {:<15} {:<15} {id:<id_width$} {:<15} {}",
            &**group,
            &*p.partition.topic,
            p.partition.partition,
            shown(p.committed),
            shown(p.end),
            shown(p.lag()),
            member(p, |m| &m.host),
            member(p, |m| &m.client_id),
        ));
    }
}

fn print_members(group: &Str, description: &GroupDescription, verbose: bool) {
    let members = &description.members;
    let shown = |number: Option<i32>| number.map_or("-".into(), |number| number.to_string());
    let has = |upgraded| members.iter().any(|member| member.is_upgraded == Some(upgraded));
    let is_mixed = has(true) && has(false);
    let has_instances = members.iter().any(|member| member.instance_id.is_some());
    let mut headers = vec!["GROUP", "CONSUMER-ID"];
    headers.extend(has_instances.then_some("GROUP-INSTANCE-ID"));
    headers.extend(["HOST", "CLIENT-ID", "#PARTITIONS"]);
    if verbose {
        headers.extend(["CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT"]);
        headers.extend(is_mixed.then_some("UPGRADED"));
    }
    let row = |member: &GroupMember| {
        let mut row = vec![group.to_string(), member.member_id.to_string()];
        row.extend(has_instances.then(|| member.instance_id.as_deref().unwrap_or_default().to_owned()));
        row.extend([member.host.to_string(), member.client_id.to_string()]);
        row.push(member.assignment.len().to_string());
        if verbose {
            row.extend([shown(member.epoch), assignment(&member.assignment)]);
            row.extend([
                shown(description.assignment_epoch),
                member.target.as_ref().map_or("-".into(), assignment),
            ]);
            row.extend(
                is_mixed.then(|| member.is_upgraded.map_or("-".into(), |upgraded| upgraded.to_string())),
            );
        }
        row
    };
    print_padded(&headers, &members.iter().map(row).collect::<Vec<_>>());
}

/// Kafka's columns are as wide as their longest entry, and at least 15; the last one is not padded.
fn print_padded(headers: &[&str], rows: &[Vec<String>]) {
    let widths: Vec<usize> = (0..headers.len())
        .map(|at| width(rows.iter().map(|row| row[at].as_str()).chain([headers[at]])))
        .collect();
    let line = |cells: Vec<&str>| {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        print_line(padded.collect::<Vec<_>>().join(" ").trim_end());
    };
    print_line("");
    line(headers.to_vec());
    rows.iter().for_each(|row| line(row.iter().map(String::as_str).collect()));
}

pub(super) fn assignment(partitions: &BTreeSet<TopicPartition>) -> String {
    let mut topics: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
    for name in partitions {
        topics.entry(&name.topic).or_default().push(name.partition);
    }
    let texts = topics.iter().map(|(topic, indexes)| format!("{topic}:{}", crate::render::joined(indexes)));
    let text = texts.collect::<Vec<_>>().join(";");
    if text.is_empty() { "-".into() } else { text }
}

fn print_state(group: &Str, all: &GroupLag, verbose: bool) {
    let description = &all.description;
    let coordinator = description.coordinator.as_ref();
    let coordinator = coordinator.map_or("-".into(), |c| format!("{}:{}  ({})", c.host, c.port, c.id));
    let coordinator_width = coordinator.len().max(25);
    let strategy = if description.protocol.is_empty() { "-" } else { &*description.protocol };
    let group_width = width([&**group].into_iter());
    let shown = |number: Option<i32>| number.map_or("-".into(), |number| number.to_string());
    let epochs = |group: &str, assignment: &str| match verbose {
        true => format!("{group:<15} {assignment:<25} "),
        false => String::new(),
    };
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<coordinator_width$} {:<20} {:<20} {}{}",
        "GROUP",
        "COORDINATOR (ID)",
        "ASSIGNMENT-STRATEGY",
        "STATE",
        epochs("GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"),
        "#MEMBERS"
    ));
    print_line(&format!(
        "{:<group_width$} {coordinator:<coordinator_width$} {strategy:<20} {:<20} {}{}",
        &**group,
        &*description.state,
        epochs(&shown(description.group_epoch), &shown(description.assignment_epoch)),
        description.members.len(),
    ));
}

/// Kafka's spelling of a type.
pub(super) fn type_name(group_type: &str) -> &str {
    match group_type {
        "classic" => "Classic",
        "consumer" => "Consumer",
        "share" => "Share",
        "streams" => "Streams",
        "" => "Unknown",
        other => other,
    }
}
