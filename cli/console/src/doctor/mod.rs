//! What is wrong with a cluster and what to do, for `klamm doctor` and the overview.

mod certificates;
mod command;
mod lag;
mod replication;
mod settings;
mod transactions;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use klamm_cli_base::exit::Failure;
use klamm_client::admin::{ClusterDescription, QuorumDescription};
use klamm_core::types::TopicPartition;
use maud::{Markup, html};

use crate::sampler::Sample;
use crate::ui::{self, Tone};
use crate::{Visit, lock, services};
pub(crate) use command::Doctor;
pub(crate) use replication::unavailable;

/// How long the overview keeps the findings that need requests of their own.
const MEMORY: Duration = Duration::from_secs(20);
const NAMED_MAX: usize = 3;
const SHOWN_MAX: usize = 5;

#[derive(Clone, Debug)]
pub(crate) struct Finding {
    /// A stable name for scripts.
    check: &'static str,
    /// Otherwise it is a warning.
    pub(crate) is_problem: bool,
    what: String,
    next: String,
    /// The partitions whose consumers wait because of it.
    blocks: BTreeSet<TopicPartition>,
}

impl Finding {
    pub(crate) fn problem(check: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { check, is_problem: true, what: what.into(), next: next.into(), blocks: BTreeSet::new() }
    }

    fn warning(check: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { is_problem: false, ..Self::problem(check, what, next) }
    }

    pub(crate) fn unchecked(what: &str, failure: &Failure) -> Self {
        Self::warning(
            "unchecked",
            format!("{what} could not be checked: {}.", failure.why),
            "Check this user's permissions, and try again.",
        )
    }
}

/// Problems come first. `quorum` is missing if the user may not describe it.
pub(crate) fn examine(
    visit: &mut Visit<'_>,
    cluster: &ClusterDescription,
    quorum: Option<&Option<QuorumDescription>>,
    earlier: &Sample,
    now: &Sample,
) -> Vec<Finding> {
    let mut findings = replication::examine(cluster, quorum, now);
    for (name, _) in klamm_net::services::all().into_iter().filter(|(_, health)| health.is_down) {
        findings.push(Finding::problem(
            "service-down",
            format!("The service {name} is down; the log has the cause."),
            "",
        ));
    }

    let memory = &visit.session.sampler.findings;
    let remembered = lock(memory).clone().filter(|(at, _)| at.elapsed() < MEMORY);
    let (_, probed) = remembered.unwrap_or_else(|| {
        let mut probed = services::findings::examine(visit);
        // Requests to a broker that does not respond would only delay the finding that says so.
        if !visit.admin.is_kept_waiting() {
            let results = [
                ("Transactions", transactions::examine(visit.admin, now)),
                ("Settings", settings::examine(visit.admin, cluster, now)),
            ];
            probed.extend(results.into_iter().flat_map(|(what, result)| {
                result.unwrap_or_else(|failure| vec![Finding::unchecked(what, &failure)])
            }));
            probed.extend(certificates::examine(&visit.session.login.options, cluster));
        }
        lock(memory).insert((Instant::now(), probed)).clone()
    });

    let blocked = probed.iter().flat_map(|finding| finding.blocks.clone()).collect();
    findings.extend(probed.into_iter().chain(lag::examine(earlier, now, &blocked)));
    findings.sort_by_key(|finding| !finding.is_problem);
    findings
}

pub(crate) fn show(findings: &[Finding]) -> Markup {
    let notices = |findings: &[&Finding]| {
        html! {
            @for kind in findings.chunk_by(|one, next| one.is_problem == next.is_problem) {
                (ui::notice(if kind[0].is_problem { Tone::Bad } else { Tone::Warning }, &html! { @for finding in kind { (line(finding)) } }))
            }
        }
    };
    let findings: Vec<_> = findings.iter().filter(|finding| finding.check != "unchecked").collect();
    let (first, rest) = findings.split_at(findings.len().min(SHOWN_MAX));
    html! { (notices(first)) @if !rest.is_empty() { (ui::folded(&format!("{} more", rest.len()), &notices(rest))) } }
}

fn line(finding: &Finding) -> Markup {
    html! {
        p.finding {
            strong { (ui::name(&finding.what)) } " "
            @for (index, part) in finding.next.split('`').enumerate() {
                @if index % 2 == 1 { code { (ui::name(part)) } } @else { (ui::visible(part)) }
            }
        }
    }
}

/// The first few names, unless there are none.
fn named(all: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let mut all = all.into_iter();
    let first = all
        .by_ref()
        .take(NAMED_MAX)
        .map(|name| name.to_string())
        .reduce(|list, name| format!("{list}, {name}"))?;
    Some(match all.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    })
}

/// A name as one word of a command that someone may paste into a shell.
pub(crate) fn word(name: &str) -> &str {
    let is_plain = name.starts_with(|first| first != '-')
        && name.chars().all(|letter| letter.is_alphanumeric() || "._-".contains(letter));
    if is_plain { name } else { "NAME" }
}
