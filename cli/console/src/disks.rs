//! Log directories: how full they are, and with what.

use std::collections::BTreeMap;

use klamm_client::admin::LogDir;
use klamm_core::security::acl::Operation;
use klamm_reports::html::{Cell, Page};
use klamm_wire::{ErrorCode, Str};

use super::fields::encoded;
use super::rights::Right;
use super::{Visit, shown};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::render::human_bytes;

/// So many of the largest topics are listed.
const TOPICS_MAX: usize = 25;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !visit.may(Right::on_cluster(Operation::Describe)) {
        return Ok(Page::plain(
            "Disks",
            "You are not authorized to see log directories: that requires Describe on the cluster.",
        ));
    }
    let (brokers, are_all) = visit.admin.describe_log_dirs_soon()?;
    let failed = brokers.values().flatten().filter(|directory| directory.error != ErrorCode::NONE).count();
    let mut page = match failed {
        0 => Page::judged("Disks", true, "✓ all log directories online", ""),
        _ => Page::judged(
            "Disks",
            false,
            "✗ a log directory has failed",
            "Repair or replace the disk, then restart its broker.",
        ),
    };
    if !are_all {
        page.paragraph("A broker does not respond, so its log directories are not shown.");
    }
    let human = |bytes: i64| if bytes < 0 { "unknown".to_owned() } else { human_bytes(bytes.unsigned_abs()) };
    let rows =
        brokers.iter().flat_map(|(broker, directories)| directories.iter().map(move |it| (broker, it)));
    let rows = rows.map(|(broker, directory)| {
        let state = match directory.error {
            ErrorCode::NONE => "online".to_owned(),
            error => format!("<strong class=\"bad\">{error}</strong>"),
        };
        let used = directory.replicas.values().map(|replica| replica.size.max(0)).sum();
        vec![
            Cell::Number(broker.unsigned_abs().into()),
            Cell::Html(shown::name(&directory.path)),
            Cell::Html(state),
            Cell::Number(directory.replicas.len() as u64),
            Cell::Text(human(used)),
            Cell::Text(human(directory.usable_bytes)),
            Cell::Text(human(directory.total_bytes)),
        ]
    });
    page.table(&["broker", "directory", "state", "replicas", "used", "free", "capacity"], rows);
    page.section("Largest topics");
    largest(&mut page, &brokers);
    Ok(page)
}

fn largest(page: &mut Page, brokers: &BTreeMap<i32, Vec<LogDir>>) {
    let mut sizes: BTreeMap<&Str, u64> = BTreeMap::new();
    for (name, replica) in brokers.values().flatten().flat_map(|directory| &directory.replicas) {
        *sizes.entry(&name.topic).or_default() += replica.size.max(0).unsigned_abs();
    }
    let mut sizes: Vec<(&Str, u64)> = sizes.into_iter().collect();
    sizes.sort_by_key(|(_, size)| std::cmp::Reverse(*size));
    let most = sizes.first().map_or(1, |(_, size)| (*size).max(1));
    let rows = sizes.iter().take(TOPICS_MAX).map(|(topic, size)| {
        let share = size * 1000 / most;
        let bar = format!(
            "<span class=\"size\" style=\"--share:{}.{:03}\"></span>{}",
            share / 1000,
            share % 1000,
            human_bytes(*size)
        );
        vec![Cell::Html(shown::link(&format!("/topic?name={}", encoded(topic)), topic)), Cell::Html(bar)]
    });
    page.table(&["topic", "size of all replicas"], rows);
}
