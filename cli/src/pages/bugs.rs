//! The page of what it takes to find each bug of the set.

use klamm_reports::Again;
use klamm_reports::bugs::{Row, Searches, Table as Page};
use klamm_sim::bugs::table::{Figures, Table, TableOptions};
use klamm_sim::swarm::Size;
use serde_json::Value;

/// The page of a table. `manifest` says who has measured it, and where.
pub(crate) fn page(options: &TableOptions, table: &Table, manifest: &Value) -> String {
    let always =
        table.rows.iter().filter(|row| row.swarm.measured.found == row.swarm.measured.searches).count();
    let alarms = table.alarms();
    let fact = |name: &str, value: String| (name.to_owned(), value);
    let said = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let again = |purpose: &str, line: &str| Again { purpose: purpose.to_owned(), line: line.to_owned() };
    let machine = &manifest["machine"];
    let page = Page {
        title: format!("Random runs detect {always} of {} bugs in every search", table.rows.len()),
        holds: alarms.is_empty(),
        lead: match alarms.is_empty() {
            true => "No seed failed without a bug.".to_owned(),
            false => format!("These seeds also fail without a bug: {}", super::seeds(&alarms)),
        },
        facts: vec![
            fact("searches per bug", options.starts.to_string()),
            fact("maximum seeds per search", options.seeds.to_string()),
            fact("machines", options.size.word().to_owned()),
            fact("version", said(&manifest["version"])),
            fact("commit", manifest["commit"].as_str().unwrap_or("unknown").to_owned()),
            fact("measured on", format!("{} cores, {}", machine["cores"], said(&machine["processor"]))),
        ],
        again: vec![again("Reproduce this table", "klamm bugs table --manifest manifest.json")],
        seeds_max: options.seeds,
        rows: table.rows.iter().map(|row| self::row(row, options.size)).collect(),
    };
    page.page()
}

fn row(row: &klamm_sim::bugs::table::Row, size: Size) -> Row {
    let slug = row.bug.flaw.slug();
    let machines = if size == Size::Any { String::new() } else { format!(" --machines {}", size.word()) };
    let again = match (&row.shown, row.swarm.first_seed) {
        (Some((scenario, _)), _) => format!("klamm scenario run {scenario} --flaw {slug}"),
        (None, Some(seed)) => format!("klamm sim run --seed {seed} --flaw {slug}{machines}"),
        (None, None) => String::new(),
    };
    Row {
        id: row.bug.id(),
        name: slug.to_owned(),
        mechanism: row.bug.flaw.mechanism().to_owned(),
        level: row.swarm.measured.level().word().to_owned(),
        random: searches(&row.swarm),
        baseline: row.even.as_ref().map(searches),
        again,
    }
}

fn searches(figures: &Figures) -> Searches {
    Searches {
        seeds: figures.measured.seeds,
        seconds: figures.spent[1].map_or(String::new(), |spent| format!("{:.1}", spent.as_secs_f64())),
        checks: figures.measured.checks.join(", "),
    }
}
