//! `kafka-share-groups`.

use clap::Args;
use klamm_client::admin::GroupDescription;
use klamm_wire::Str;

use super::consumer_groups::{assignment, delete, width};
use super::group_options::GroupOptions;
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{PartitionLag, Place, is_share, share_lag};
use crate::logging::say;
use crate::render::print_line;

/// Lists, describes, resets and deletes share groups, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaShareGroups {
    #[command(flatten)]
    options: GroupOptions,
}

impl KafkaShareGroups {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let options = &self.options;
        let mut admin = options.open()?;
        let all = admin.list_groups()?;
        let mut known = all.clone();
        known.retain(|_, group| is_share(group));
        if options.list {
            let group_width = width(known.keys().map(|group| &**group));
            options.print_list(&known, |group, state| format!("{group:<group_width$} {state}"));
            return Ok(());
        }
        let groups = options.groups(|| Ok(known.keys().cloned().collect()))?;
        // A group that nobody has heard of may be told where to begin.
        let may_be =
            |group: &Str| known.contains_key(group) || options.reset_offsets && !all.contains_key(group);
        if let Some(group) = groups.iter().find(|group| !may_be(group)) {
            let why = format!("Group '{group}' is not a share group.");
            return Err(Failure::new(Exit::Failure, "Error: Executing share group command failed", why));
        }
        if options.delete {
            return delete(&mut admin, "share", groups);
        }
        if options.describe {
            return groups.iter().try_for_each(|group| self.describe_group(&mut admin, group));
        }
        let [group] = &groups[..] else {
            return Err(Failure::new(Exit::Usage, "cannot change offsets", "specify exactly one --group"));
        };
        if options.reset_offsets {
            let place: fn(&mut AdminSession, &Str) -> Result<Place, Failure> = match known.contains_key(group)
            {
                true => Place::of_shares,
                false => |_, _| Ok(Place::of_new_shares()),
            };
            return options.reset(&mut admin, &groups, place);
        }
        self.forget(&mut admin, group)
    }

    fn describe_group(&self, admin: &mut AdminSession, group: &Str) -> Outcome {
        let all = share_lag(admin, group)?;
        if all.description.members.is_empty() {
            say(&format!("\nShare group '{group}' has no active members."));
        }
        if self.options.members {
            print_members(group, &all.description);
        } else if self.options.state.is_some() {
            print_state(group, &all.description);
        } else {
            print_offsets(group, &all.partitions);
        }
        Ok(())
    }

    fn forget(&self, admin: &mut AdminSession, group: &Str) -> Outcome {
        if self.options.topic.is_empty() {
            return Err(Failure::new(Exit::Usage, "Missing required argument", "--topic is required"));
        }
        let topics = self.options.topic.iter().map(|topic| topic.as_str().into()).collect();
        let results = admin.delete_share_group_offsets(group.clone(), topics)?;
        let topic_width = width(results.keys().map(|topic| &**topic));
        print_line("");
        print_line(&format!("{:<topic_width$} STATUS", "TOPIC"));
        for (topic, result) in &results {
            let status = match result {
                Ok(()) => "Successful".to_owned(),
                Err(error) => format!("Error: {error}"),
            };
            print_line(&format!("{:<topic_width$} {status}", &**topic));
        }
        Ok(())
    }
}

fn print_offsets(group: &Str, partitions: &[PartitionLag]) {
    let group_width = width([&**group].into_iter());
    let topic_width = width(partitions.iter().map(|it| &*it.partition.topic));
    let shown = |number: Option<i64>| number.map_or("-".into(), |number| number.to_string());
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<topic_width$} {:<10} {:<13} LAG",
        "GROUP", "TOPIC", "PARTITION", "START-OFFSET"
    ));
    for it in partitions {
        let (topic, index) = (&*it.partition.topic, it.partition.partition);
        let (start, lag) = (shown(it.committed), shown(it.lag()));
        print_line(&format!(
            "{:<group_width$} {topic:<topic_width$} {index:<10} {start:<13} {lag}",
            &**group
        ));
    }
    print_line("");
}

fn print_members(group: &Str, description: &GroupDescription) {
    let members = &description.members;
    if members.is_empty() {
        return;
    }
    let group_width = width([&**group].into_iter());
    let id_width = width(members.iter().map(|member| &*member.member_id));
    let host_width = width(members.iter().map(|member| &*member.host));
    let client_width = width(members.iter().map(|member| &*member.client_id));
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<id_width$} {:<host_width$} {:<client_width$} {:<12} ASSIGNMENT",
        "GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS"
    ));
    for member in members {
        print_line(&format!(
            "{:<group_width$} {:<id_width$} {:<host_width$} {:<client_width$} {:<12} {}",
            &**group,
            &*member.member_id,
            &*member.host,
            &*member.client_id,
            member.assignment.len(),
            assignment(&member.assignment),
        ));
    }
    print_line("");
}

fn print_state(group: &Str, description: &GroupDescription) {
    let coordinator = description.coordinator.as_ref();
    let coordinator = coordinator.map_or("-".into(), |it| format!("{}:{}  ({})", it.host, it.port, it.id));
    let group_width = width([&**group].into_iter());
    let coordinator_width = coordinator.len().max(25);
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<coordinator_width$} {:<15} #MEMBERS",
        "GROUP", "COORDINATOR (ID)", "STATE"
    ));
    print_line(&format!(
        "{:<group_width$} {coordinator:<coordinator_width$} {:<15} {}",
        &**group,
        &*description.state,
        description.members.len(),
    ));
    print_line("");
}
