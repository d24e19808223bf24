//! What Kafka's tools for groups have in common: their flags, and what these mean for groups of any kind.

use std::collections::BTreeMap;

use clap::Args;
use klamm_client::admin::GroupListing;
use klamm_wire::Str;

use super::reset::Reset;
use super::{KafkaServer, exactly_one};
use crate::connection::AdminSession;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::Place;
use crate::render::print_line;

#[derive(Debug, Args)]
pub(super) struct GroupOptions {
    #[command(flatten)]
    server: KafkaServer,
    /// List groups
    #[arg(long)]
    pub(super) list: bool,
    /// Describe groups
    #[arg(long)]
    pub(super) describe: bool,
    /// Delete groups
    #[arg(long)]
    pub(super) delete: bool,
    /// Reset offsets
    #[arg(long)]
    pub(super) reset_offsets: bool,
    /// Delete committed offsets
    #[arg(long)]
    delete_offsets: bool,
    /// Group id; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// All groups
    #[arg(long, conflicts_with = "group")]
    all_groups: bool,
    /// Topic or topic:0,1,2; may be repeated
    #[arg(long, alias = "input-topic")]
    pub(super) topic: Vec<String>,
    /// All topics for which the group has committed offsets
    #[arg(long, alias = "all-input-topics", conflicts_with = "topic")]
    all_topics: bool,
    /// With --describe: show the members
    #[arg(long)]
    pub(super) members: bool,
    /// With --describe: show the offsets (the default)
    #[arg(long, conflicts_with_all = ["members", "state"])]
    offsets: bool,
    /// With --describe: show the state; with --list: show the state, or list only groups in these states
    #[arg(long, num_args = 0..=1, default_missing_value = "", value_name = "STATES")]
    pub(super) state: Option<String>,
    #[command(flatten)]
    reset: Reset,
    /// Request timeout in milliseconds
    #[arg(long, value_name = "MILLISECONDS")]
    timeout: Option<u32>,
}

impl GroupOptions {
    /// Opens a session, if exactly one thing is to be done.
    pub(super) fn open(&self) -> Result<AdminSession, Failure> {
        exactly_one(&[
            ("--list", self.list),
            ("--describe", self.describe),
            ("--delete", self.delete),
            ("--reset-offsets", self.reset_offsets),
            ("--delete-offsets", self.delete_offsets),
        ])?;
        AdminSession::open(&self.server.options()?.within_ms(self.timeout))
    }

    /// The states that are wanted, in small letters; empty for all.
    pub(super) fn states(&self) -> Vec<String> {
        words(self.state.as_deref())
    }

    /// The groups that are named, or all there are.
    pub(super) fn groups(
        &self,
        all: impl FnOnce() -> Result<Vec<Str>, Failure>,
    ) -> Result<Vec<Str>, Failure> {
        if self.all_groups {
            return all();
        }
        if self.group.is_empty() {
            return Err(Failure::new(Exit::Usage, "Missing required argument", "--group or --all-groups"));
        }
        Ok(self.group.iter().map(|group| group.as_str().into()).collect())
    }

    /// Prints the names of groups, or lines with their states.
    pub(super) fn print_list(
        &self,
        groups: &BTreeMap<Str, GroupListing>,
        line: impl Fn(&str, &str) -> String,
    ) {
        let Some(states) = &self.state else {
            groups.keys().for_each(|group| print_line(group));
            return;
        };
        let wanted = words(Some(states));
        print_line(&line("GROUP", "STATE"));
        for group in groups.values() {
            if states.is_empty() || wanted.contains(&group.state.to_lowercase()) {
                print_line(&line(&group.group_id, &group.state));
            }
        }
    }

    /// Whether offsets are moved, not only shown.
    pub(super) fn executes(&self) -> bool {
        self.reset.execute
    }

    /// Moves groups, or shows where they would go. `place` finds out where one is.
    pub(super) fn reset(
        &self,
        admin: &mut AdminSession,
        groups: &[Str],
        place: fn(&mut AdminSession, &Str) -> Result<Place, Failure>,
    ) -> Outcome {
        self.reset.run(admin, groups, place, (&self.topic, self.all_topics))
    }
}

/// A list that was given behind an option, in small letters.
pub(super) fn words(list: Option<&str>) -> Vec<String> {
    let words = list.unwrap_or_default().split(',').map(|word| word.trim().to_lowercase());
    words.filter(|word| !word.is_empty()).collect()
}
