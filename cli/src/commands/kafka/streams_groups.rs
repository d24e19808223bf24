//! `kafka-streams-groups`.

use std::collections::BTreeMap;

use clap::Args;
use klamm_client::admin::{GroupDescription, GroupListing};
use klamm_wire::Str;

use super::consumer_groups::{assignment, delete, width};
use super::group_options::GroupOptions;
use super::streams_reset::{delete_topics, is_internal, is_of_another};
use crate::connection::{AdminSession, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{PartitionLag, Place, lag};
use crate::logging::say;
use crate::render::print_line;

/// Lists, describes, resets and deletes groups of Kafka Streams, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaStreamsGroups {
    #[command(flatten)]
    options: GroupOptions,
    /// With --reset-offsets --execute, or with --delete: also delete the application's internal topics
    #[arg(long)]
    delete_all_internal_topics: bool,
    /// With --reset-offsets --execute: also delete this internal topic; may be repeated
    #[arg(long, value_name = "TOPIC", conflicts_with = "delete_all_internal_topics")]
    delete_internal_topic: Vec<String>,
}

impl KafkaStreamsGroups {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let options = &self.options;
        let mut admin = options.open()?;
        let known = streams_groups(&mut admin)?;
        if options.list {
            let group_width = width(known.keys().map(|group| &**group));
            options.print_list(&known, |group, state| format!("{group:<group_width$} {state}"));
            return Ok(());
        }
        let groups = options.groups(|| Ok(known.keys().cloned().collect()))?;
        if let Some(group) = groups.iter().find(|group| !known.contains_key(*group)) {
            let why = format!("Group '{group}' is not a streams group.");
            return Err(Failure::new(Exit::Failure, "Error: Executing streams group command failed", why));
        }
        if options.delete {
            delete(&mut admin, "streams", groups.clone())?;
            self.delete_topics(&mut admin, &groups)
        } else if options.describe {
            groups.iter().try_for_each(|group| self.describe_group(context, &mut admin, group))
        } else if options.reset_offsets {
            options.reset(&mut admin, &groups, input_of)?;
            if options.executes() { self.delete_topics(&mut admin, &groups) } else { Ok(()) }
        } else {
            let why = "reset them, or delete the group";
            Err(Failure::new(Exit::Usage, "deleting the offsets of streams groups is not supported", why))
        }
    }

    /// Deletes the topics of these groups that the command line names.
    fn delete_topics(&self, admin: &mut AdminSession, groups: &[Str]) -> Outcome {
        let named: Vec<Str> = self.delete_internal_topic.iter().map(|topic| topic.as_str().into()).collect();
        let is_theirs = |topic: &Str| groups.iter().any(|group| is_internal(topic, group));
        if let Some(other) = named.iter().find(|topic| !is_theirs(topic)) {
            let why = format!("{other} is not an internal topic of this group");
            return Err(Failure::new(Exit::Usage, "cannot delete internal topics", why));
        }
        if !self.delete_all_internal_topics {
            return delete_topics(admin, named);
        }
        let (known, failure) = split("", admin.describe_topics(None)?, Str::to_string);
        failure.map_or(Ok(()), Err)?;
        let all: Vec<Str> =
            admin.list_groups()?.into_keys().filter(|group| !groups.contains(group)).collect();
        let is_only_theirs = |topic: &Str| {
            groups.iter().any(|group| is_internal(topic, group) && !is_of_another(topic, group, &all))
        };
        delete_topics(admin, known.into_keys().filter(is_only_theirs).collect())
    }

    fn describe_group(&self, context: &Context, admin: &mut AdminSession, group: &Str) -> Outcome {
        let all = lag(admin, group)?;
        if all.description.members.is_empty() {
            say(&format!("\nStreams group '{group}' has no active members."));
        }
        let verbose = context.verbose > 0;
        if self.options.members {
            print_members(group, &all.description, verbose);
        } else if self.options.state.is_some() {
            print_state(group, &all.description, verbose);
        } else {
            print_offsets(group, &all.partitions, verbose);
        }
        Ok(())
    }
}

/// Where a group is in the topics that its application reads, without those that Kafka Streams has made.
fn input_of(admin: &mut AdminSession, group: &Str) -> Result<Place, Failure> {
    let mut place = Place::of_consumers(admin, group)?;
    place.offsets.retain(|name, _| !is_internal(&name.topic, group));
    Ok(place)
}

fn streams_groups(admin: &mut AdminSession) -> Result<BTreeMap<Str, GroupListing>, Failure> {
    let mut groups = admin.list_groups()?;
    groups.retain(|_, group| group.group_type.eq_ignore_ascii_case("streams"));
    Ok(groups)
}

fn print_offsets(group: &Str, partitions: &[PartitionLag], verbose: bool) {
    let group_width = width([&**group].into_iter());
    let topic_width = width(partitions.iter().map(|it| &*it.partition.topic));
    let line = |group: &str, topic: &str, partition: &str, [current, epoch, end, lag]: [&str; 4]| {
        let more = if verbose { format!("{current:<15} {epoch:<15} {end:<15} ") } else { String::new() };
        print_line(&format!("{group:<group_width$} {topic:<topic_width$} {partition:<10} {more}{lag}"));
    };
    let headers = ["CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG"];
    line("GROUP", "TOPIC", "PARTITION", headers);
    let shown = |number: Option<i64>| number.map_or("-".to_owned(), |number| number.to_string());
    for it in partitions {
        let [current, end, lag] = [it.committed, it.end, it.lag()].map(shown);
        let partition = it.partition.partition.to_string();
        line(group, &it.partition.topic, &partition, [&current, "-", &end, &lag]);
    }
}

fn print_members(group: &Str, description: &GroupDescription, verbose: bool) {
    let members = &description.members;
    let group_width = width([&**group].into_iter());
    let id_width = width(members.iter().map(|member| &*member.member_id));
    let client_width = width(members.iter().map(|member| &*member.client_id));
    let shown = |number: Option<i32>| number.map_or("-".to_owned(), |number| number.to_string());
    let epochs = |epoch: &str| if verbose { format!("{epoch:<15} ") } else { String::new() };
    print_line(&format!(
        "{:<group_width$} {:<id_width$} {}{:<client_width$} ASSIGNMENTS",
        "GROUP",
        "MEMBER",
        epochs("MEMBER-EPOCH"),
        "CLIENT-ID"
    ));
    for member in members {
        print_line(&format!(
            "{:<group_width$} {:<id_width$} {}{:<client_width$} {}",
            &**group,
            &*member.member_id,
            epochs(&shown(member.epoch)),
            &*member.client_id,
            assignment(&member.assignment)
        ));
    }
}

fn print_state(group: &Str, description: &GroupDescription, verbose: bool) {
    let coordinator = description.coordinator.as_ref();
    let coordinator = coordinator.map_or("-".into(), |it| format!("{}:{} ({})", it.host, it.port, it.id));
    let (group_width, coordinator_width) = (width([&**group].into_iter()), coordinator.len().max(25));
    let shown = |number: Option<i32>| number.map_or("-".to_owned(), |number| number.to_string());
    let epochs = |group: &str, assignment: &str| match verbose {
        true => format!("{group:<15} {assignment:<25} "),
        false => String::new(),
    };
    print_line(&format!(
        "{:<group_width$} {:<coordinator_width$} {:<25} {}#MEMBERS",
        "GROUP",
        "COORDINATOR (ID)",
        "STATE",
        epochs("GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH")
    ));
    print_line(&format!(
        "{:<group_width$} {coordinator:<coordinator_width$} {:<25} {}{}",
        &**group,
        &*description.state,
        epochs(&shown(description.group_epoch), &shown(description.assignment_epoch)),
        description.members.len()
    ));
}
