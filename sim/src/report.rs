//! The report of a campaign: text for terminals, JSON for scripts, and what there is to say on its page.

mod failovers;
mod pairs;

use core::fmt::Write as _;

use crate::campaign::{CampaignOptions, Failure, Summary};
use crate::coverage::Point;
use crate::faults::FaultKind;
use crate::json::quoted;
use crate::run::{AUDIT_POWER_LOSS, Options};
use crate::settings::SettingCounts;
use crate::swarm::{SWARM, Size};

/// A campaign from which "never reached" means something.
const ENOUGH_SEEDS: usize = 200;

/// What a report is about.
#[derive(Clone, Debug)]
pub struct Report<'a> {
    /// What was done.
    pub options: &'a CampaignOptions,
    /// What came of it.
    pub summary: &'a Summary,
    /// How long it took, in milliseconds of real time; 0 if nobody knows, as of one that was merged.
    pub wall_ms: u64,
}

impl Report<'_> {
    /// The line that does a failing run again.
    pub fn replay_line(&self, failure: &Failure) -> String {
        run_line(failure.seed, &self.options.run)
    }

    /// The line that does the campaign again.
    pub fn campaign_line(&self) -> String {
        let CampaignOptions { first_seed, seeds, .. } = self.options;
        format!("klamm sim campaign --first-seed {first_seed} --seeds {seeds}{}", how(&self.options.run))
    }

    /// Whether every promise was kept, and there were any.
    pub fn holds(&self) -> bool {
        let is_proof = self.summary.runs.is_empty() || self.summary.empty.len() < self.summary.runs.len();
        self.summary.failures.is_empty() && is_proof
    }

    fn per_second(&self, count: u64) -> u64 {
        count * 1000 / self.wall_ms.max(1)
    }

    /// The outcome in one sentence.
    pub fn verdict(&self) -> String {
        let runs = self.summary.runs.len();
        let lossy = match self.summary.rows.values().filter(|row| row.counts.has_loss()).count() {
            0 => String::new(),
            lossy => format!(", {lossy} of them with allowed data loss"),
        };
        match self.summary.failures.len() {
            0 => match self.summary.empty.len() {
                0 => format!("no violation in {runs} runs{lossy}"),
                empty => format!(
                    "no violation in {runs} runs{lossy}; in {empty} nothing was committed, read or compared"
                ),
            },
            count => format!("{count} of {runs} runs found a violation"),
        }
    }

    /// Points that were never reached, if there were enough runs for that to mean something.
    pub fn never_reached(&self) -> Vec<Point> {
        if self.expects_coverage() { self.summary.coverage.never().collect() } else { Vec::new() }
    }

    /// A workload uses only a part of the broker.
    fn expects_coverage(&self) -> bool {
        self.summary.runs.len() >= ENOUGH_SEEDS && self.options.run.workload.is_none()
    }

    /// How often each fault was injected; nothing for a campaign without runs.
    fn strikes(&self) -> impl Iterator<Item = (&'static FaultKind, u64)> {
        self.options
            .run
            .fault_kinds()
            .filter_map(|(index, kind)| Some((kind, *self.summary.strikes.get(index)?)))
    }

    /// In how many runs each duration and size of the configuration took effect.
    pub fn settings(&self) -> SettingCounts {
        SettingCounts::of(self.summary.rows.values().map(|row| &row.settings))
    }

    /// A line with the settings that never took effect, if there are any, and enough runs for that to mean something.
    pub fn settings_without_effect(&self) -> Option<String> {
        let never = self.settings().never();
        (self.expects_coverage() && !never.is_empty())
            .then(|| format!("never took effect: {}", never.join(", ")))
    }

    /// The waivers that have dismissed violations, each with its count, in one line.
    pub fn used_waivers(&self) -> String {
        let used: Vec<String> =
            self.summary.waivers.iter().map(|(name, count)| format!("{name} {count}")).collect();
        if used.is_empty() { "none".to_owned() } else { used.join(", ") }
    }

    /// Whether somebody has taken the place of a leader.
    pub fn has_failovers(&self) -> bool {
        self.summary.failovers.rows().next().is_some()
    }

    /// How long it took until somebody else served, by what had become of the leader: a table with a line for each.
    pub fn failovers(&self) -> String {
        failovers::text(&self.summary.failovers)
    }

    /// The same table by its cells, the headings first.
    pub fn failover_table(&self) -> Vec<Vec<String>> {
        failovers::table(&self.summary.failovers)
    }

    /// What there is to know at a glance: names and values.
    pub fn figures(&self) -> Vec<(&'static str, String)> {
        let summary = self.summary;
        let seconds = summary.simulated_ms / 1000;
        let speed = |count: u64, unit: &str| match self.wall_ms {
            0 => String::new(),
            _ => format!(" ({}{unit}/s)", self.per_second(count)),
        };
        let mut figures = vec![
            ("runs", format!("{} from seed {}", summary.runs.len(), self.options.first_seed)),
            ("flaw", self.options.run.bug().unwrap_or("none").to_owned()),
            ("events", format!("{}{}", summary.events, speed(summary.events, ""))),
            ("simulated", format!("{seconds} s{}", speed(seconds, " s"))),
            match summary.work() {
                work if work.is_empty() => ("records", summary.counts.to_string()),
                work => ("work", work.to_string()),
            },
            ("waivers", self.used_waivers()),
        ];
        if let Some(workload) = &self.options.run.workload {
            figures.insert(1, ("workload", workload.name().to_owned()));
        }
        if self.wall_ms > 0 {
            let (seconds, milliseconds) = (self.wall_ms / 1000, self.wall_ms % 1000);
            let wall = format!("{seconds}.{milliseconds:03} s on {} threads", self.options.jobs);
            figures.push(("wall", wall));
            let tenths = summary.runs.len() as u64 * 10_000 / self.wall_ms;
            figures.push(("speed", format!("{}.{} runs/s", tenths / 10, tenths % 10)));
        }
        figures.extend(summary.commit().map(|commit| ("commit", commit)));
        figures.push(("digest", summary.digest().to_string()));
        figures
    }

    /// The report as text.
    pub fn text(&self) -> String {
        let mut text = format!("{}\n\n", self.verdict());
        for (name, value) in self.figures() {
            let _ = writeln!(text, "{name:>10}  {value}");
        }
        for seed in self.summary.empty.iter().take(3) {
            let _ = writeln!(text, "\nseed {seed}: nothing was committed, read or compared");
        }
        for failure in self.summary.failures.values() {
            let _ = writeln!(text, "\nseed {}: {}", failure.seed, failure.violation);
            let _ = writeln!(text, "  again: {}", self.replay_line(failure));
        }
        if !self.summary.work().is_empty() {
            text.push_str("\noperations (times)\n");
        }
        for (name, count) in &self.summary.work().operations {
            let _ = writeln!(text, "  {name:<72} {count:>9}");
        }
        text.push_str("\nfaults (strikes)\n");
        for (kind, count) in self.strikes() {
            let _ = writeln!(text, "  {:<20} {} {count:>9}", kind.name, kind.letter);
        }
        let never = pairs::never_met(self.summary, &self.options.run);
        let met = pairs::all(&self.options.run) - never.len();
        let _ = writeln!(
            text,
            "  pairs of faults that met in one run: {met} of {}",
            pairs::all(&self.options.run)
        );
        if !never.is_empty() && self.expects_coverage() {
            let names: Vec<String> =
                never.iter().map(|(first, second)| format!("{first}+{second}")).collect();
            let _ = writeln!(text, "  never met: {}", names.join(", "));
        }
        if self.has_failovers() {
            text.push_str(
                "\nfailovers (from the end of a leader to the first write that another one acknowledges)\n",
            );
            text.push_str(&self.failovers());
        }
        text.push_str("\nwaivers (violations dismissed)\n");
        for (name, count) in self.summary.waivers.with_unused().iter() {
            let _ = writeln!(text, "  {name:<32} {count:>9}");
        }
        let _ = write!(text, "\nsettings (runs in which they took effect)\n{}", self.settings().text());
        text.extend(self.settings_without_effect().map(|line| format!("  {line}\n")));
        text.push_str("\nreached (times)\n");
        for point in Point::ALL {
            let _ = writeln!(text, "  {:<32} {:>9}", point.slug(), self.summary.coverage.count(*point));
        }
        let never = self.never_reached();
        if !never.is_empty() {
            let names: Vec<&str> = never.iter().map(|point| point.slug()).collect();
            let _ = writeln!(text, "\nnever reached: {}", names.join(", "));
        }
        text
    }

    /// The report as one JSON object.
    pub fn json(&self) -> String {
        let summary = self.summary;
        let mut json = String::from("{");
        let flaw = self.options.run.bug().map_or("null".to_owned(), quoted);
        let _ = write!(
            json,
            "\"holds\":{},\"verdict\":{},\"first_seed\":{},\"runs\":{},\"flaw\":{flaw},\"events\":{},\
             \"simulated_ms\":{},\"wall_ms\":{},\"jobs\":{},\"acknowledged\":{},\"sent\":{},\"digest\":\"{}\"",
            self.holds(),
            quoted(&self.verdict()),
            self.options.first_seed,
            summary.runs.len(),
            summary.events,
            summary.simulated_ms,
            self.wall_ms,
            self.options.jobs,
            summary.records.0,
            summary.records.1,
            summary.digest(),
        );
        let commit = summary.commit().map_or("null".to_owned(), |commit| quoted(&commit));
        let _ = write!(json, ",\"commit\":{commit},\"records\":{}", summary.counts.json());
        if let Some(workload) = &self.options.run.workload {
            let _ =
                write!(json, ",\"workload\":{},\"work\":{}", quoted(workload.name()), summary.work().json());
        }
        let failures = summary.failures.values().map(|failure| {
            format!(
                "{{\"seed\":{},\"check\":\"{}\",\"object\":{},\"sentence\":{},\"time\":\"{}\",\"digest\":\"{}\",\"again\":{}}}",
                failure.seed,
                failure.violation.code(),
                quoted(failure.violation.subject()),
                quoted(&failure.violation.sentence),
                failure.violation.time,
                failure.digest,
                quoted(&self.replay_line(failure)),
            )
        });
        let _ = write!(json, ",\"failures\":[{}]", failures.collect::<Vec<_>>().join(","));
        let empty: Vec<String> = summary.empty.iter().map(u64::to_string).collect();
        let _ = write!(json, ",\"empty\":[{}]", empty.join(","));
        let strikes = self.strikes().map(|(kind, count)| format!("\"{}\":{count}", kind.name));
        let _ = write!(json, ",\"faults\":{{{}}}", strikes.collect::<Vec<_>>().join(","));
        let _ = write!(json, ",\"settings\":{}", self.settings().json());
        let _ = write!(json, ",\"pairs\":{}", pairs::json(summary, &self.options.run));
        let _ = write!(json, ",\"failovers\":{}", failovers::json(&summary.failovers));
        let _ = write!(json, ",\"waivers\":{}", summary.waivers.with_unused().json());
        let points =
            Point::ALL.iter().map(|point| format!("\"{}\":{}", point.slug(), summary.coverage.count(*point)));
        let _ = write!(json, ",\"coverage\":{{{}}}}}", points.collect::<Vec<_>>().join(","));
        json
    }
}

/// The line that does a run.
pub fn run_line(seed: u64, options: &Options) -> String {
    format!("klamm sim run --seed {seed}{}", how(options))
}

/// How runs are done, as options of the command.
fn how(options: &Options) -> String {
    let mut line = String::new();
    if let Some(workload) = &options.workload {
        let _ = write!(line, " --workload {}", workload.name());
    }
    if let Some(bug) = options.bug() {
        let _ = write!(line, " --flaw {bug}");
    }
    if options.size != Size::Any {
        let _ = write!(line, " --machines {}", options.size.word());
    }
    // Whichever is shorter.
    let is_out = |name: &str| options.without.iter().any(|other| other == name);
    let left: Vec<&str> =
        options.fault_kinds().map(|(_, kind)| kind.name).filter(|name| !is_out(name)).collect();
    let (option, names) =
        match left.len() * 2 < options.fault_kinds().count() && !left.is_empty() && !is_out(SWARM) {
            true => ("only", left),
            false => ("without", options.without.iter().map(String::as_str).collect()),
        };
    for name in names.into_iter().filter(|name| *name != AUDIT_POWER_LOSS) {
        let _ = write!(line, " --{option} {name}");
    }
    if is_out(AUDIT_POWER_LOSS) {
        line.push_str(" --no-audit-power-loss");
    }
    for wanted in &options.wanted {
        let _ = write!(line, " --strike '{wanted}'");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::Shard;
    use crate::checkers::{Check, Violation};
    use crate::clock::Time;
    use crate::hash::Digest;
    use klamm_core::flaw::Flaw;

    #[test]
    fn a_report_names_the_failure_and_the_line_that_repeats_it() {
        let options = CampaignOptions {
            first_seed: 1,
            seeds: 10,
            jobs: 2,
            failures_max: 1,
            shard: Shard::default(),
            run: Options { flaw: Some(Flaw::NoDedupeOnRetry), ..Options::default() },
        };
        let mut summary = Summary::default();
        let violation = Violation::new(Check::Dup, Time(1), "p0-000001", "is there \"twice\" <here>");
        summary.failures.insert(7, Failure { seed: 7, violation, digest: Digest(1) });
        summary.runs.insert(7, Digest(1));
        let report = Report { options: &options, summary: &summary, wall_ms: 5 };
        assert!(!report.holds());
        let line = "klamm sim run --seed 7 --flaw no-dedupe-on-retry";
        assert!(report.text().contains(line) && report.json().contains(line));
        assert!(report.json().contains("\\\"twice\\\""));
        assert!(report.text().contains("damaged-log") && report.json().contains("\"damaged-log\":0"));
    }
}
