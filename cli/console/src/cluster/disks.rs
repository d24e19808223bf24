//! Log directories: how full they are, and with which topics.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use klamm_cli_base::exit::Failure;
use klamm_client::admin::LogDir;
use klamm_core::security::acl::Operation;
use klamm_wire::{ErrorCode, Str};
use maud::{Markup, html};

use crate::Visit;
use crate::auth::Right;
use crate::sampler::Disk;
use crate::ui::{self, Page, Table, Tone};

/// The number of largest topics that are listed.
const TOPICS_MAX: usize = 25;

type Directories = BTreeMap<i32, Vec<LogDir>>;

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if let Err(failure) = visit.require(Right::on_cluster(Operation::Describe)) {
        return Ok(Page::new("Disks", ui::failure(&failure)));
    }
    let (brokers, are_all) = visit.admin.describe_log_dirs_soon()?;
    let has_failed = brokers.values().any(|directories| Disk::of(directories).failed > 0);
    let body = html! {
        @if has_failed {
            (ui::notice(Tone::Bad, &html! { "A log directory has failed. Repair or replace the disk, then restart its broker." }))
        }
        @if !are_all {
            (ui::notice(Tone::Warning, &html! { "A broker does not respond, so its log directories are not shown." }))
        }
        (table(&brokers))
        (ui::section("Largest topics", &largest(&brokers)))
    };
    Ok(Page::new("Disks", body))
}

/// The free space of a volume, with a bar for the used part.
pub(super) fn space(space: Option<(u64, u64)>) -> Markup {
    let Some((free, total)) = space else { return ui::unknown() };
    let used = 1.0 - free as f64 / total as f64;
    let tone = match used {
        0.95.. => Tone::Bad,
        0.85.. => Tone::Warning,
        _ => Tone::Neutral,
    };
    html! { span title=(format!("The volume is {:.0}% full", used * 100.0)) { (ui::bytes(Some(free))) " free" (ui::meter(tone, used)) } }
}

pub(super) fn table(brokers: &Directories) -> Markup {
    let all =
        brokers.iter().flat_map(|(broker, directories)| directories.iter().map(move |it| (*broker, it)));
    let disk = |directory: &LogDir| Disk::of(std::slice::from_ref(directory));
    Table::new("Log directories", all)
        .text("Broker", |(id, _)| ui::link(&format!("/broker?id={id}"), &format!("Broker {id}")))
        .text("Directory", |(_, directory)| ui::name(&directory.path))
        .optional()
        .text("State", |(_, directory)| match directory.error {
            ErrorCode::NONE => ui::badge(Tone::Good, "online"),
            error => ui::badge(Tone::Bad, &error.to_string()),
        })
        .number("Replicas", |(_, directory)| ui::count(Some(directory.replicas.len())))
        .optional()
        .number("Logs", |(_, directory)| ui::bytes(Some(disk(directory).used)))
        .number("Volume", |(_, directory)| space(disk(directory).space))
        .number("Capacity", |(_, directory)| ui::bytes(Some(directory.total_bytes)))
        .optional()
        .or_empty(
            "No log directories are known",
            "The broker must be running, and you need Describe on the cluster.",
        )
        .all()
}

fn largest(brokers: &Directories) -> Markup {
    let mut sizes: BTreeMap<&Str, u64> = BTreeMap::new();
    for (name, replica) in brokers.values().flatten().flat_map(|directory| &directory.replicas) {
        *sizes.entry(&name.topic).or_default() += replica.size.max(0).unsigned_abs();
    }
    let total: u64 = sizes.values().sum();
    let mut sizes: Vec<(&Str, u64)> = sizes.into_iter().collect();
    sizes.sort_by_key(|(_, size)| Reverse(*size));
    let share = |size: u64| size as f64 / total.max(1) as f64;
    Table::new("Largest topics", sizes.into_iter().take(TOPICS_MAX))
        .text("Topic", |(topic, _)| ui::topic_link(topic))
        .number("Share", |(_, size)| html! { (format!("{:.0}%", share(*size) * 100.0)) (ui::meter(Tone::Neutral, share(*size))) })
        .number("Size of all replicas", |(_, size)| ui::bytes(Some(*size)))
        .or_empty("No topics", "")
        .all()
}
