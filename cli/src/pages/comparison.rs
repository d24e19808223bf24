//! What is said of several judged histories side by side, in a terminal and on a page.

use std::collections::BTreeSet;

use klamm_jepsen::Verdict;
use klamm_jepsen::account::{Account, POWER_OFF};
use klamm_jepsen::contract::Flush;
use klamm_reports::comparison::{Comparison, Entry, Side};
use klamm_reports::{Again, Nanos, Strike};

use crate::render::counted;

/// A system, and what its history comes to.
pub(crate) struct Judged {
    pub(crate) name: String,
    pub(crate) account: Account,
    pub(crate) verdict: Verdict,
}

/// What is compared, and what is said of each system.
type Row = (String, Vec<Entry>);

impl Judged {
    /// Whether a promise was broken.
    pub(crate) fn is_broken(&self) -> bool {
        self.account.lost + self.account.unread > 0
            || !self.violated().is_empty()
            || self.account.not_recovered.is_some()
    }

    /// Violations beside those that the account has in numbers. Where not everything could be read back, `unseen` says nothing more.
    fn violated(&self) -> Vec<&'static str> {
        let counted = ["lost-write", "unseen", "duplicate"];
        self.verdict.violated().into_iter().filter(|name| !counted.contains(name)).collect()
    }
}

/// Everything in one sentence.
pub(crate) fn lead(judged: &[Judged]) -> String {
    let one = |it: &Judged| {
        let lost = match (it.account.lost_in_all(), it.account.unread) {
            (0, 0) => "lost nothing".to_owned(),
            (0, unread) => format!("could not read back {unread}"),
            (lost, _) => format!("lost {lost}"),
        };
        let (longest, _) = it.account.away(None);
        let records = counted(it.account.acknowledged, "acknowledged record");
        format!("{} {lost} of {records}, and its longest outage was {}", it.name, time(longest))
    };
    judged.iter().map(one).collect::<Vec<_>>().join("; ") + "."
}

/// The table.
pub(crate) fn rows(judged: &[Judged]) -> Vec<Row> {
    let said = |text: String| Entry { text, is_broken: false };
    let number = |count: u64| said(if count == 0 { "none".to_owned() } else { count.to_string() });
    let row = |name: &str, of: &dyn Fn(&Judged) -> Entry| (name.to_owned(), judged.iter().map(of).collect());
    vec![
        row("system", &|it| said(it.account.system.clone().unwrap_or_else(|| "unknown".to_owned()))),
        row("acknowledged when", &|it| said(promise(&it.account))),
        row("acknowledged", &|it| number(it.account.acknowledged)),
        row("failed or unknown", &|it| number(it.account.refused + it.account.unknown)),
        row("lost", &|it| lost(&it.account)),
        row("acknowledged and unreadable", &|it| Entry {
            is_broken: it.account.unread > 0,
            ..number(it.account.unread)
        }),
        row("duplicated", &|it| number(it.account.doubled)),
        row("other violations", &|it| match it.violated().as_slice() {
            [] => number(0),
            violated => Entry { text: violated.join(", "), is_broken: true },
        }),
        row("faults", &|it| number(it.account.faults.len() as u64)),
        row("longest outage", &|it| said(time(it.account.away(None).0))),
        row("total outage time", &|it| {
            let (_, all) = it.account.away(None);
            said(format!("{} of {}", time(all), time(it.account.end)))
        }),
        row("average outage per fault", &|it| match i64::try_from(it.account.faults.len()) {
            Ok(count @ 1..) => said(time(it.account.away(None).1 / count)),
            _ => said("no fault".to_owned()),
        }),
        row("unexpected process exits", &|it| number(it.account.ended.len() as u64)),
        row("fully recovered at the end", &|it| match &it.account.not_recovered {
            None => said("yes".to_owned()),
            Some(lacking) => Entry { text: format!("no: {lacking}"), is_broken: true },
        }),
    ]
}

fn promise(account: &Account) -> String {
    let promised = &account.circumstances;
    let who = match promised.acks {
        klamm_jepsen::contract::Acks::All => "every in-sync replica has the record",
        klamm_jepsen::contract::Acks::Leader => "the leader has the record",
        klamm_jepsen::contract::Acks::None => return "nothing".to_owned(),
    };
    let place = if promised.flush == Flush::Synced { "on disk" } else { "in memory" };
    format!("{who} {place}, min.insync.replicas={}", promised.min_insync_replicas)
}

fn lost(account: &Account) -> Entry {
    let text = match (account.lost, account.lost_in_all()) {
        (_, 0) => "none".to_owned(),
        (0, all) => format!("{all}, as the contract allows"),
        (lost, all) if lost == all => format!("{all}, which the contract forbids"),
        (lost, all) => format!("{all}; the contract forbids {lost}"),
    };
    Entry { text, is_broken: account.lost > 0 }
}

/// What was lost, and why the contract allows that or not.
pub(crate) fn reasons(judged: &[Judged]) -> Vec<String> {
    let of_one = |it: &Judged| {
        let records = |count: u64| counted(count, "acknowledged record");
        let allowed = it.account.lost_allowed.iter().map(|(why, count)| {
            format!("{} lost {}, and the contract allows it: {why}.", it.name, records(*count))
        });
        let forbidden = (it.account.lost > 0).then(|| {
            let promise = it.account.circumstances.promise();
            let lost = records(it.account.lost);
            format!(
                "{} lost {lost}, and the contract forbids it: no fault occurred that allows this loss \
                 with {promise}.",
                it.name
            )
        });
        forbidden.into_iter().chain(allowed).collect::<Vec<_>>()
    };
    judged.iter().flat_map(of_one).collect()
}

fn time(nanos: i64) -> String {
    let tenths = nanos / 100_000_000;
    if tenths == 0 { "less than 1 s".to_owned() } else { format!("{}.{} s", tenths / 10, tenths % 10) }
}

/// The names of all faults that have struck.
pub(crate) fn faults(judged: &[Judged]) -> BTreeSet<String> {
    judged.iter().flat_map(|it| &it.account.faults).map(|fault| fault.name.clone()).collect()
}

/// A letter for each fault, so that those of `klamm jepsen run` are told apart.
fn letter(name: &str) -> char {
    match name {
        "partition" => 'N',
        "disk-full" => 'F',
        "disk-error" => 'E',
        "pause" => 'Z',
        other => other.chars().next().unwrap_or('?').to_ascii_uppercase(),
    }
}

fn shown(name: &str) -> String {
    if name == POWER_OFF { "power-loss".to_owned() } else { name.to_owned() }
}

/// The page. `line` compares again.
pub(crate) fn page(judged: &[Judged], line: String) -> String {
    let nanos = |time: i64| Nanos::try_from(time).unwrap_or(0);
    let side = |it: &Judged| Side {
        name: it.name.clone(),
        acknowledged: it
            .account
            .acknowledgements
            .iter()
            .map(|(time, count)| (nanos(*time), *count))
            .collect(),
        strikes: it
            .account
            .faults
            .iter()
            .map(|fault| Strike {
                time: nanos(fault.time),
                lasts: fault.healed.map_or(0, |healed| nanos(healed - fault.time)),
                letter: letter(&fault.name),
                name: shown(&fault.name),
                text: fault.text.clone(),
            })
            .collect(),
        silences: it
            .account
            .silences
            .iter()
            .map(|silence| (nanos(silence.from), nanos(silence.to)))
            .collect(),
    };
    let away = |fault: &String| {
        let entry = |it: &Judged| {
            let times = it.account.faults.iter().filter(|struck| struck.name == *fault).count();
            let (longest, all) = it.account.away(Some(fault));
            let times = counted(times as u64, "time");
            if all == 0 { times } else { format!("{times}: longest {}, total {}", time(longest), time(all)) }
        };
        (letter(fault), shown(fault), judged.iter().map(entry).collect())
    };
    let is_broken = judged.iter().any(Judged::is_broken);
    let has_lost = judged.iter().any(|it| it.account.lost_in_all() > 0);
    let names: Vec<&str> = judged.iter().map(|it| it.name.as_str()).collect();
    Comparison {
        title: format!("{} under faults", names.join(", ")),
        holds: !is_broken,
        verdict: match (is_broken, has_lost) {
            (true, _) => "✗ a guarantee was violated",
            (false, true) => "✓ no violation, but acknowledged records were lost",
            (false, false) => "✓ nothing was lost",
        }
        .to_owned(),
        lead: lead(judged),
        again: vec![Again { purpose: "Repeat the comparison".to_owned(), line }],
        sides: judged.iter().map(side).collect(),
        rows: rows(judged),
        reasons: reasons(judged),
        away: faults(judged).iter().map(away).collect(),
    }
    .page()
}
