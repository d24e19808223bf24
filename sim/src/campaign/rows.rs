//! Campaigns as files: a line of JSON that says what is run, and one for each run that was done.
//!
//! A run is a function of its seed, so a row says the same whoever writes it: rows of many machines are merged as a set,
//! and nothing in them (no time of the day, no speed) depends on where they were made.

use core::fmt::Write as _;
use std::collections::BTreeMap;

use klamm_core::flaw::Asked;
use serde_json::Value;

use super::{CampaignOptions, Shard, Summary};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::coverage::{Coverage, Point};
use crate::failover::{Distribution, End, Failovers, Times};
use crate::faults::{self, Decision, TABLE, Wanted};
use crate::hash::Digest;
use crate::json::quoted;
use crate::ledger::{Excuse, RecordCounts, Tally};
use crate::run::{Options, Outcome};
use crate::settings::EffectiveSettings;
use crate::swarm::Size;
use crate::waivers::WaiverCounts;
use crate::workload::WorkCounts;

/// What a campaign keeps of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The run.
    pub seed: u64,
    /// Of everything nodes were given and did.
    pub digest: Digest,
    /// How many events happened.
    pub events: u64,
    /// How much time passed in the world.
    pub simulated: Time,
    /// Records acknowledged, and records sent.
    pub records: (u64, u64),
    /// Sent, acknowledged and lost records.
    pub counts: RecordCounts,
    /// Violations that waivers have dismissed.
    pub waivers: WaiverCounts,
    /// The first broken promise.
    pub failure: Option<Violation>,
    /// How often each fault struck, by its place in the table; none that did not.
    pub strikes: Vec<(usize, u64)>,
    /// What was reached, and how often.
    pub points: Vec<(Point, u32)>,
    /// The durations and sizes of the configuration that took effect.
    pub settings: EffectiveSettings,
    /// How long it took until somebody else served when a leader had ended.
    pub failovers: Failovers,
}

impl Row {
    /// What there is to keep of a run.
    pub fn of(outcome: &Outcome) -> Self {
        let mut strikes: BTreeMap<usize, u64> = BTreeMap::new();
        for decision in &outcome.decisions {
            *strikes.entry(decision.fault).or_default() += 1;
        }
        let hit = Point::ALL.iter().map(|point| (*point, outcome.coverage.count(*point)));
        let hit = hit.filter(|(_, count)| *count > 0);
        Self {
            seed: outcome.seed,
            digest: outcome.digest,
            events: outcome.events,
            simulated: outcome.simulated,
            records: outcome.records,
            counts: outcome.counts,
            waivers: outcome.waivers.clone(),
            failure: outcome.failure.clone(),
            strikes: strikes.into_iter().collect(),
            points: hit.map(|(point, count)| (point, u32::try_from(count).unwrap_or(u32::MAX))).collect(),
            failovers: outcome.failovers.clone(),
            settings: outcome.settings.clone(),
        }
    }

    /// The run as far as a campaign looks at it.
    fn outcome(&self) -> Outcome {
        let mut coverage = Coverage::default();
        self.points.iter().for_each(|(point, count)| coverage.add(*point, u64::from(*count)));
        let strikes = self.strikes.iter().flat_map(|(fault, count)| (0..*count).map(|turn| (*fault, turn)));
        let decision = |(fault, turn)| Decision {
            time: Time::default(),
            fault,
            text: String::new(),
            turn: u32::try_from(turn).unwrap_or(u32::MAX),
            lasts_ms: None,
        };
        Outcome {
            seed: self.seed,
            digest: self.digest,
            events: self.events,
            simulated: self.simulated,
            failure: self.failure.clone(),
            coverage,
            asked: Asked::default(),
            settings: self.settings.clone(),
            decisions: strikes.map(decision).collect(),
            records: self.records,
            counts: self.counts,
            waivers: self.waivers.clone(),
            start_up: (Time::default(), 0),
            excused: Tally::default(),
            failovers: self.failovers.clone(),
            excused_before: Tally::default(),
            near: Vec::new(),
            trace: None,
        }
    }

    /// The row as a line of JSON, with its end.
    pub fn line(&self) -> String {
        let Self { seed, digest, events, simulated, records, .. } = self;
        let mut line = format!(
            "{{\"seed\":{seed},\"digest\":\"{digest}\",\"events\":{events},\"simulated_ns\":{},\"acknowledged\":{},\"sent\":{}",
            simulated.0, records.0, records.1
        );
        let _ = write!(line, ",\"records\":{},\"waivers\":{}", self.counts.json(), self.waivers.json());
        if !self.waivers.work.is_empty() {
            let _ = write!(line, ",\"work\":{}", self.waivers.work.json());
        }
        if let Some(Violation { check, object, sentence, time }) = &self.failure {
            let (object, sentence) = (quoted(object), quoted(sentence));
            let _ = write!(
                line,
                ",\"failure\":{{\"check\":\"{check}\",\"object\":{object},\"sentence\":{sentence},\"ns\":{}}}",
                time.0
            );
        }
        let _ = write!(line, ",\"settings\":{}", self.settings.json());
        let strikes = self.strikes.iter().map(|(fault, count)| format!("\"{}\":{count}", TABLE[*fault].name));
        let points = self.points.iter().map(|(point, count)| format!("\"{point}\":{count}"));
        let _ = writeln!(
            line,
            ",\"faults\":{{{}}},\"reached\":{{{}}},\"failovers\":{{{}}}}}",
            strikes.collect::<Vec<_>>().join(","),
            points.collect::<Vec<_>>().join(","),
            self.failovers.rows().map(failovers).collect::<Vec<_>>().join(",")
        );
        line
    }

    fn read(value: &Value) -> Option<Self> {
        let number = |name: &str| value[name].as_u64();
        let mut strikes = Vec::new();
        for (name, count) in value["faults"].as_object()? {
            strikes.push((faults::find(name)?, count.as_u64()?));
        }
        // Whoever has read the line may have put the names in their own order.
        strikes.sort_unstable();
        let mut points = Vec::new();
        for (name, count) in value["reached"].as_object()? {
            points.push((Point::from_slug(name)?, u32::try_from(count.as_u64()?).ok()?));
        }
        points.sort_unstable();
        let mut failovers = Failovers::default();
        for (words, times) in value["failovers"].as_object()? {
            let after = failovers.after(End::ALL.into_iter().find(|end| end.words() == words)?);
            for (name, values) in [("ms", &mut after.ms), ("session_percent", &mut after.sessions)] {
                for pair in times[name].as_array()? {
                    values.add(pair[0].as_u64()?, pair[1].as_u64()?);
                }
            }
        }
        let records = (number("acknowledged")?, number("sent")?);
        let counts = match &value["records"] {
            // Earlier versions counted allowed losses only, and those of the final audit with the others.
            Value::Null => {
                let lost: u64 =
                    Excuse::ALL.iter().filter_map(|excuse| value["reached"][excuse.slug()].as_u64()).sum();
                let (acknowledged, sent) = (records.0 + lost, records.1);
                RecordCounts { sent, acknowledged, lost, lost_allowed: lost, ..RecordCounts::default() }
            }
            counts => RecordCounts::from_json(counts)?,
        };
        let mut waivers = WaiverCounts::from_json(&value["waivers"])?;
        waivers.work = WorkCounts::from_json(&value["work"])?;
        Some(Self {
            seed: number("seed")?,
            digest: Digest::parse(value["digest"].as_str()?)?,
            events: number("events")?,
            simulated: Time(number("simulated_ns")?),
            records,
            counts,
            waivers,
            failure: match &value["failure"] {
                Value::Null => None,
                failure => Some(violation(failure)?),
            },
            strikes,
            points,
            failovers,
            settings: EffectiveSettings::from_json(&value["settings"]),
        })
    }
}

/// Failovers after one kind of end: values, and how often each was measured.
fn failovers((end, times): (End, &Times)) -> String {
    let list = |values: &Distribution| {
        values.values().map(|(value, times)| format!("[{value},{times}]")).collect::<Vec<_>>().join(",")
    };
    let (ms, sessions) = (list(&times.ms), list(&times.sessions));
    format!("\"{}\":{{\"ms\":[{ms}],\"session_percent\":[{sessions}]}}", end.words())
}

fn violation(value: &Value) -> Option<Violation> {
    let code = value["check"].as_str()?;
    let check = Check::ALL.into_iter().find(|check| check.code() == code)?;
    let (object, sentence) = (value["object"].as_str()?, value["sentence"].as_str()?);
    Some(Violation::new(check, Time(value["ns"].as_u64()?), object, sentence))
}

/// The first line of a file: what is run. Every shard of a campaign has the same.
pub fn heading(options: &CampaignOptions) -> String {
    heading_of(options, crate::commit::get())
}

fn heading_of(options: &CampaignOptions, commit: Option<&str>) -> String {
    let commit = commit.map_or(String::new(), |commit| format!(",\"commit\":{}", quoted(commit)));
    let Options { workload, size, without, wanted, .. } = &options.run;
    // Only where there is something to say: headings of earlier versions have no such field.
    let strikes: Vec<String> = wanted.iter().map(|wanted| quoted(&wanted.to_string())).collect();
    let strikes =
        if strikes.is_empty() { String::new() } else { format!(",\"strikes\":[{}]", strikes.join(",")) };
    let workload =
        workload.as_ref().map_or(String::new(), |it| format!(",\"workload\":{}", quoted(it.name())));
    let without: Vec<String> = without.iter().map(|name| quoted(name)).collect();
    format!(
        "{{\"campaign\":{{\"version\":\"{}\"{commit},\"first_seed\":{},\"seeds\":{},\"flaw\":{},\"machines\":\"{}\",\"without\":[{}]{strikes}{workload}}}}}\n",
        env!("CARGO_PKG_VERSION"),
        options.first_seed,
        options.seeds,
        options.run.bug().map_or("null".to_owned(), quoted),
        size.word(),
        without.join(",")
    )
}

fn read_heading(value: &Value) -> Option<CampaignOptions> {
    let mut selected = Options::default();
    selected.select(value["workload"].as_str(), value["flaw"].as_str()).ok()?;
    let without = value["without"].as_array()?.iter().map(|name| name.as_str().map(str::to_owned));
    let wanted = value["strikes"].as_array().into_iter().flatten();
    let wanted = wanted.map(|text| Wanted::parse(text.as_str()?).ok());
    Some(CampaignOptions {
        first_seed: value["first_seed"].as_u64()?,
        seeds: value["seeds"].as_u64()?,
        jobs: 0,
        failures_max: usize::MAX,
        shard: Shard::default(),
        run: Options {
            size: Size::parse(value["machines"].as_str()?)?,
            without: without.collect::<Option<_>>()?,
            wanted: wanted.collect::<Option<_>>()?,
            ..selected
        },
    })
}

/// A whole file: the heading, and the runs in the order of their seeds.
pub fn write(options: &CampaignOptions, summary: &Summary) -> String {
    heading_of(options, summary.commit().as_deref())
        + &summary.rows.values().map(Row::line).collect::<String>()
}

/// The lines of a file that have an end. One without was being written when its writer was stopped, and does not count.
pub(crate) fn whole_lines(text: &str) -> core::str::Lines<'_> {
    text[..text.rfind('\n').map_or(0, |end| end + 1)].lines()
}

/// Files of one campaign, merged.
#[derive(Clone, Debug, Default)]
pub struct Merged {
    heading: Option<(Value, CampaignOptions)>,
    /// What came of all runs so far.
    pub summary: Summary,
}

impl Merged {
    /// Adds a file.
    ///
    /// # Errors
    /// In words: a line that cannot be read, another campaign, or a seed that has ended in two ways.
    pub fn add(&mut self, text: &str) -> Result<(), String> {
        for (number, line) in whole_lines(text).enumerate() {
            let wrong = |what: &str| format!("line {}: {what}", number + 1);
            let value: Value = serde_json::from_str(line).map_err(|error| wrong(&error.to_string()))?;
            if number == 0 {
                let options = read_heading(&value["campaign"])
                    .ok_or_else(|| wrong("it does not say which campaign this is"))?;
                let mut value = value;
                let commit = value["campaign"].as_object_mut().and_then(|fields| fields.remove("commit"));
                let commits =
                    commit.as_ref().and_then(Value::as_str).into_iter().flat_map(|all| all.split(','));
                self.summary.commits.extend(commits.map(str::to_owned));
                match &self.heading {
                    None => self.heading = Some((value, options)),
                    Some((known, _)) if *known == value => {}
                    Some((known, _)) => return Err(wrong(&format!("it is another campaign than {known}"))),
                }
                continue;
            }
            let row = Row::read(&value).ok_or_else(|| wrong("it is no run that this version knows"))?;
            match self.summary.rows.get(&row.seed) {
                // A row of an earlier version has less exact counts.
                Some(known)
                    if *known
                        != (Row {
                            counts: known.counts,
                            settings: known.settings.clone(),
                            waivers: known.waivers.clone(),
                            ..row.clone()
                        }) =>
                {
                    return Err(wrong(&format!(
                        "seed {} ends with {} here and with {} elsewhere",
                        row.seed, row.digest, known.digest
                    )));
                }
                Some(_) => {}
                None => self.summary.add(&row.outcome()),
            }
        }
        Ok(())
    }

    /// What was run; `None` before the first file.
    pub fn options(&self) -> Option<&CampaignOptions> {
        self.heading.as_ref().map(|(_, options)| options)
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::flaw::Flaw;

    use super::*;
    use crate::campaign::campaign;

    fn options(shard: Shard) -> CampaignOptions {
        let run = Options { flaw: Some(Flaw::NoDedupeOnRetry), size: Size::One, ..Options::default() };
        CampaignOptions { first_seed: 17, seeds: 4, jobs: 2, failures_max: usize::MAX, shard, run }
    }

    /// Goal: machines that know nothing of each other do together what one does. Method: four shards merged are one
    /// campaign, byte for byte, a failure included.
    #[test]
    fn four_shards_merged_are_one_campaign() {
        let whole = options(Shard::default());
        let alone = campaign(&whole, &|_| true);
        assert!((1..4).contains(&alone.failures.len()), "{:?}", alone.failures);
        let mut merged = Merged::default();
        for number in [3, 1, 4, 2] {
            let part = options(Shard { number, of: 4 });
            let summary = campaign(&part, &|_| true);
            assert_eq!(summary.runs.len(), 1);
            merged.add(&write(&part, &summary)).expect("it is read back");
        }
        assert_eq!(merged.summary, alone);
        assert_eq!(write(merged.options().expect("known"), &merged.summary), write(&whole, &alone));
    }

    #[test]
    fn what_does_not_belong_together_is_not_merged() {
        let whole = options(Shard::default());
        let row = |digest: &str| {
            format!(
                "{{\"seed\":18,\"digest\":\"{digest:0>32}\",\"events\":1,\"simulated_ns\":1,\"acknowledged\":0,\"sent\":0,\
                 \"faults\":{{}},\"reached\":{{\"crash\":2}},\"failovers\":{{}}}}\n"
            )
        };
        let mut merged = Merged::default();
        merged.add(&(heading(&whole) + &row("a"))).expect("it is whole");
        merged.add(&(heading(&whole) + &row("a") + "{\"seed\":19,\"dig")).expect("a torn end is left out");
        assert_eq!(merged.summary.runs.len(), 1);
        assert!(merged.add(&(heading(&whole) + &row("b"))).unwrap_err().contains("seed 18 ends with"));
        let other = CampaignOptions { seeds: 5, ..whole };
        assert!(merged.add(&heading(&other)).unwrap_err().contains("another campaign"));
        assert!(merged.add("{}\n").unwrap_err().starts_with("line 1"));
    }
}
