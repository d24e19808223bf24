//! `kafka-groups`.

use clap::Args;
use klamm_client::admin::GroupListing;

use super::consumer_groups::type_name;
use super::{KafkaServer, exactly_one};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// Lists groups of all types, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaGroups {
    #[command(flatten)]
    server: KafkaServer,
    /// List groups
    #[arg(long)]
    list: bool,
    /// Only this type: classic, consumer, share or streams
    #[arg(long, value_name = "TYPE")]
    group_type: Option<String>,
    /// Only groups with this protocol type
    #[arg(long)]
    protocol: Option<String>,
    /// Only consumer groups, classic or consumer protocol
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "share", "streams"])]
    consumer: bool,
    /// Only share groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "streams"])]
    share: bool,
    /// Only streams groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol"])]
    streams: bool,
}

impl KafkaGroups {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[("--list", self.list)])?;
        if let Some(kind) = &self.group_type
            && !["classic", "consumer", "share", "streams"].contains(&&*kind.to_lowercase())
        {
            let why = "expected classic, consumer, share or streams";
            return Err(Failure::new(Exit::Usage, format!("unknown group type `{kind}`"), why));
        }
        let mut admin = AdminSession::open(&self.server.options()?)?;
        let groups = admin.list_groups()?;
        let rows: Vec<[&str; 3]> = groups
            .values()
            .filter(|group| self.shows(group))
            .map(|group| [&*group.group_id, type_name(&group.group_type), &*group.protocol_type])
            .collect();
        // All columns are as wide as the longest entry of any.
        let width = rows.iter().flatten().map(|cell| cell.len()).chain([20]).max().expect("at least one");
        print_line(&format!("{:<width$} {:<width$} {:<width$}", "GROUP", "TYPE", "PROTOCOL"));
        for [group, kind, protocol] in rows {
            print_line(&format!("{group:<width$} {kind:<width$} {protocol:<width$} "));
        }
        Ok(())
    }

    /// Source: Kafka's `GroupsCommand.combinedFilter`.
    fn shows(&self, group: &GroupListing) -> bool {
        let is = |kind: &str| group.group_type.eq_ignore_ascii_case(kind);
        let is_wanted = |protocol: &String| **protocol == *group.protocol_type;
        if self.consumer {
            return is("consumer") || matches!(&*group.protocol_type, "consumer" | "");
        }
        (!self.share || is("share"))
            && (!self.streams || is("streams"))
            && self.group_type.as_deref().is_none_or(is)
            && self.protocol.as_ref().is_none_or(is_wanted)
    }
}
