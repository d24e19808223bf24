//! `kafka-streams-application-reset`, and the topics that Kafka Streams makes for itself.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

use super::KafkaServer;
use super::reset::To;
use crate::connection::{AdminSession, all_or_failure, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{Place, plan_reset, select_partitions};
use crate::logging::say;
use crate::render::print_line;

/// Lets an application of Kafka Streams begin anew, with the flags of Kafka's tool. What it keeps on its own disks has to be deleted
/// there.
#[derive(Debug, Args)]
pub struct KafkaStreamsApplicationReset {
    /// The application.id, which is also the group id
    #[arg(long, value_name = "ID")]
    application_id: String,
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...", default_value = "localhost:9092")]
    bootstrap_server: String,
    /// A client properties file
    #[arg(long, alias = "config-file", value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// The application's input topics
    #[arg(long, value_name = "TOPIC,...", value_delimiter = ',')]
    input_topics: Vec<String>,
    /// The application's intermediate topics; their offsets are reset to the log end
    #[arg(long, value_name = "TOPIC,...", value_delimiter = ',')]
    intermediate_topics: Vec<String>,
    /// Internal topics to delete [default: all of the application]
    #[arg(long, value_name = "TOPIC,...", value_delimiter = ',')]
    internal_topics: Vec<String>,
    #[command(flatten)]
    to: To,
    /// Show the actions and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Ignored: active members are never removed, so stop the application first
    #[arg(long)]
    force: bool,
}

impl KafkaStreamsApplicationReset {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let server = KafkaServer {
            bootstrap_server: self.bootstrap_server.clone(),
            command_config: self.command_config.clone(),
        };
        let mut admin = AdminSession::open(&server.options()?)?;
        let group: Str = self.application_id.as_str().into();
        let listed = admin.list_groups()?;
        let described = match listed
            .get(&group)
            .is_some_and(|listed| listed.group_type.eq_ignore_ascii_case("streams"))
        {
            true => admin.describe_streams_group(group.clone())?,
            false => admin.describe_groups(vec![group.clone()])?,
        };
        let (groups, failure) = split("cannot describe the group", described, ToString::to_string);
        failure.map_or(Ok(()), Err)?;
        if let Some(members) = groups.get(&group).map(|group| group.members.len()).filter(|count| *count > 0)
        {
            let why = format!("its group has {members} members");
            return Err(Failure::new(Exit::Failure, format!("cannot reset {group}"), why)
                .next("stop all instances of the application"));
        }
        if self.dry_run {
            print_line(
                "----Dry run displays the actions which will be performed when running Streams Reset Tool----",
            );
        }
        let (topics, failure) = split("", admin.describe_topics(None)?, ToString::to_string);
        failure.map_or(Ok(()), Err)?;
        let known: BTreeSet<&str> = topics.keys().map(|name| &**name).collect();
        let missing = self.move_offsets(&mut admin, &group, &known)?;
        self.delete_topics(&mut admin, &known, &Vec::from_iter(listed.into_keys()))?;
        if missing.is_empty() {
            return Ok(());
        }
        Err(Failure::new(Exit::Failure, "these topics do not exist", missing.join(", ")))
    }

    /// Returns the topics that are not there; the others are done.
    fn move_offsets(
        &self,
        admin: &mut AdminSession,
        group: &Str,
        known: &BTreeSet<&str>,
    ) -> Result<Vec<String>, Failure> {
        if self.input_topics.is_empty() && self.intermediate_topics.is_empty() {
            print_line("No input or intermediate topics specified. Skipping seek.");
            return Ok(Vec::new());
        }
        let place = Place::of_consumers(admin, group)?;
        let mut plan: BTreeMap<TopicPartition, Offset> = BTreeMap::new();
        let mut missing = Vec::new();
        let latest = To::latest();
        for (what, topics, to) in [
            ("Reset-offsets for input topics", &self.input_topics, &self.to),
            ("Seek-to-end for intermediate topics", &self.intermediate_topics, &latest),
        ] {
            if topics.is_empty() {
                continue;
            }
            let to = to.resolve_or_earliest(group)?;
            print_line(&format!("{what} [{}]", topics.join(", ")));
            let (there, absent): (Vec<String>, Vec<String>) =
                topics.iter().cloned().partition(|topic| known.contains(topic.as_str()));
            missing.extend(absent);
            if !there.is_empty() {
                let selected = select_partitions(admin, &there)?;
                plan.extend(plan_reset(admin, &place.offsets, &selected, &to)?);
            }
        }
        print_line(&format!("Following topics' offsets will be reset to (for consumer group {group})"));
        for (name, offset) in &plan {
            print_line(&format!("Topic: {} Partition: {} Offset: {offset}", name.topic, name.partition));
        }
        if !self.dry_run && !plan.is_empty() {
            let results = place.change(admin, group, &plan)?;
            split("cannot reset the offsets of the group", results, ToString::to_string)
                .1
                .map_or(Ok(()), Err)?;
        }
        print_line("Done.");
        Ok(missing)
    }

    fn delete_topics(&self, admin: &mut AdminSession, known: &BTreeSet<&str>, groups: &[Str]) -> Outcome {
        // Those that are named may be called like one by chance.
        let named: Vec<&String> = self.input_topics.iter().chain(&self.intermediate_topics).collect();
        let own = |topic: &&str| {
            is_internal(topic, &self.application_id) && !named.iter().any(|name| name == topic)
        };
        let inferred: Vec<&str> = known.iter().copied().filter(own).collect();
        let wanted: Vec<&str> = self.internal_topics.iter().map(String::as_str).collect();
        if let Some(other) = wanted.iter().find(|topic| !inferred.contains(topic)) {
            let why = format!("{other} is not one of {}", inferred.join(", "));
            return Err(Failure::new(Exit::Usage, "Invalid topic specified for --internal-topics", why));
        }
        let mut topics = wanted;
        if topics.is_empty() {
            topics.extend(
                inferred.into_iter().filter(|topic| !is_of_another(topic, &self.application_id, groups)),
            );
        }
        print_line(&format!("Deleting internal topics [{}]", topics.join(", ")));
        if !self.dry_run {
            delete_topics(admin, topics.into_iter().map(Into::into).collect())?;
        }
        print_line("Done.");
        Ok(())
    }
}

/// Deletes topics that Kafka Streams has made.
pub(super) fn delete_topics(admin: &mut AdminSession, topics: Vec<Str>) -> Outcome {
    if !topics.is_empty() {
        all_or_failure("cannot delete internal topics", admin.delete_topics(topics)?)?;
    }
    Ok(())
}

/// Whether an internal topic of `application` also fits a group with a longer id, as `app-v2-counts-changelog` fits `app` and `app-v2`.
/// Reports that it is kept.
pub(super) fn is_of_another(topic: &str, application: &str, groups: &[Str]) -> bool {
    let other = groups.iter().find(|group| group.len() > application.len() && is_internal(topic, group));
    other
        .inspect(|other| say(&format!("keeping {topic}, which may belong to {other}; name it to delete it")))
        .is_some()
}

/// Whether Kafka Streams has made a topic for an application.
///
/// Source: Kafka's `StreamsResetter.matchesInternalTopicFormat`.
pub(super) fn is_internal(topic: &str, application: &str) -> bool {
    let Some(rest) = topic.strip_prefix(application).and_then(|rest| rest.strip_prefix('-')) else {
        return false;
    };
    let is_of_join = |kind: &str| {
        let numbered = rest.split_once(kind).and_then(|(_, number)| number.strip_suffix("-topic"));
        numbered.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
    };
    ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"]
        .iter()
        .any(|end| rest.ends_with(end))
        || is_of_join("KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-")
        || is_of_join("KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: the state of an application whose id starts with this one's is not deleted.
    #[test]
    fn topics_of_another_application_are_kept() {
        let groups = ["app", "app-v2", "app-counts"].map(Str::from);
        assert!(is_of_another("app-v2-counts-changelog", "app", &groups));
        assert!(!is_of_another("app-v2-counts-changelog", "app-v2", &groups));
        assert!(!is_of_another("app-counts-changelog", "app", &groups));
    }

    /// Goal: only what Kafka Streams has made is deleted. Source: `StreamsResetterTest`.
    #[test]
    fn internal_topics_are_known_by_their_names() {
        for topic in [
            "app-counts-changelog",
            "app-words-repartition",
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000014-topic",
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
        ] {
            assert!(is_internal(topic, "app"), "{topic}");
        }
        for topic in [
            "app-orders",
            "other-counts-changelog",
            "app",
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-x-topic",
        ] {
            assert!(!is_internal(topic, "app"), "{topic}");
        }
    }
}
