//! Moving the offsets of groups, with the flags of Kafka's tools.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_core::config::parse_duration_ms;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

use super::consumer_groups::width;
use crate::connection::{AdminSession, split};
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::{Place, ResetTo, plan_reset, select_partitions};
use crate::render::print_line;
use crate::text;
use crate::when::{now_ms, parse_time};

/// Where offsets are moved to, and whether they are.
#[derive(Debug, Args)]
pub(super) struct Reset {
    #[command(flatten)]
    to: To,
    /// Show the new offsets and change nothing (the default)
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Apply the new offsets
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, for --from-file
    #[arg(long, conflicts_with = "execute")]
    export: bool,
}

/// Where offsets are moved to.
#[derive(Debug, Default, PartialEq, Eq, Args)]
#[group(multiple = false)]
pub(super) struct To {
    /// Reset to the earliest offset
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the log end offset
    #[arg(long)]
    to_latest: bool,
    /// Reset to the current offset
    #[arg(long)]
    to_current: bool,
    /// Reset to this offset
    #[arg(long)]
    to_offset: Option<i64>,
    /// Shift the offsets by this number
    #[arg(long, allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to the first record at or after a time, such as 2026-01-31T12:00:00.000
    #[arg(long, value_parser = parse_time)]
    to_datetime: Option<i64>,
    /// Reset to the first record within a duration before now, such as PT1H30M or P1D
    #[arg(long, value_parser = parse_duration)]
    by_duration: Option<i64>,
    /// Reset to the offsets in a CSV file: topic,partition,offset, or group,topic,partition,offset for several groups
    #[arg(long)]
    from_file: Option<PathBuf>,
}

fn parse_duration(text: &str) -> Result<i64, String> {
    parse_duration_ms(text)
        .ok_or_else(|| format!("invalid duration `{text}`; expected for example PT1H30M or P1D"))
}

/// Where each of several groups is moved to.
type Plans = BTreeMap<Str, BTreeMap<TopicPartition, Offset>>;

impl Reset {
    /// Moves groups, or shows where they would go. `place` finds out where one is.
    pub(super) fn run(
        &self,
        admin: &mut AdminSession,
        groups: &[Str],
        place: fn(&mut AdminSession, &Str) -> Result<Place, Failure>,
        (topics, all_topics): (&[String], bool),
    ) -> Outcome {
        let file = match &self.to.from_file {
            Some(path) => Some(Offsets::read(path, groups)?),
            None => None,
        };
        if !self.execute && !self.dry_run && !self.export {
            eprintln!("WARN: No action will be performed as the --execute option is missing.");
        }
        let mut plans = Plans::new();
        for group in groups {
            let to = match &file {
                Some(file) => ResetTo::Exactly(file.of(group)?.clone()),
                None => self.to.resolve()?,
            };
            let place = place(admin, group)?;
            let selected: BTreeSet<TopicPartition> = match &to {
                ResetTo::Exactly(offsets) => offsets.keys().cloned().collect(),
                _ if !topics.is_empty() => select_partitions(admin, topics)?,
                _ if all_topics => place.offsets.keys().cloned().collect(),
                _ => {
                    let why = "one of --topic, --all-topics and --from-file";
                    return Err(Failure::new(Exit::Usage, "Missing required argument", why));
                }
            };
            let plan = plan_reset(admin, &place.offsets, &selected, &to)?;
            if self.execute {
                let results = place.change(admin, group, &plan)?;
                let what = format!("Error: Assignments can only be reset if the group '{group}' is inactive");
                if let Some(failure) = split(&what, results, ToString::to_string).1 {
                    return Err(failure);
                }
            }
            plans.insert(group.clone(), plan);
        }
        if self.export {
            export(&plans)
        } else {
            print(&plans)
        }
        Ok(())
    }
}

/// As CSV. Groups are named if there are several.
fn export(plans: &Plans) {
    for (group, plan) in plans {
        for (name, offset) in plan {
            let group = if plans.len() > 1 { format!("{},", quoted(group)) } else { String::new() };
            print_line(&format!("{group}{},{},{offset}", quoted(&name.topic), name.partition));
        }
    }
}

fn print(plans: &Plans) {
    let group_width = width(plans.keys().map(|group| &**group));
    let topic_width = width(plans.values().flat_map(BTreeMap::keys).map(|name| &*name.topic));
    print_line("");
    print_line(&format!(
        "{:<group_width$} {:<topic_width$} {:<10} {}",
        "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"
    ));
    for (group, plan) in plans {
        for (TopicPartition { topic, partition }, offset) in plan {
            print_line(&format!(
                "{:<group_width$} {:<topic_width$} {partition:<10} {offset}",
                &**group, &**topic
            ));
        }
    }
}

impl To {
    /// To the ends of partitions.
    pub(super) fn latest() -> Self {
        Self { to_latest: true, ..Self::default() }
    }

    /// Where one group goes: to the first records if nothing was said.
    pub(super) fn resolve_or_earliest(&self, group: &Str) -> Result<ResetTo, Failure> {
        match &self.from_file {
            Some(path) => {
                let file = Offsets::read(path, std::slice::from_ref(group))?;
                Ok(ResetTo::Exactly(file.of(group)?.clone()))
            }
            None if *self == Self::default() => Ok(ResetTo::Earliest),
            None => self.resolve(),
        }
    }

    fn resolve(&self) -> Result<ResetTo, Failure> {
        let Self {
            to_earliest,
            to_latest,
            to_current,
            to_offset,
            shift_by,
            to_datetime,
            by_duration,
            from_file: _,
        } = self;
        let number = to_offset.map(ResetTo::Offset).or(shift_by.map(ResetTo::Shift));
        let time = to_datetime.or(by_duration.map(|age| now_ms() - age)).map(ResetTo::Timestamp);
        if let Some(to) = number.or(time) {
            return Ok(to);
        }
        match (to_earliest, to_latest, to_current) {
            (true, _, _) => Ok(ResetTo::Earliest),
            (_, true, _) => Ok(ResetTo::Latest),
            (_, _, true) => Ok(ResetTo::Current),
            _ => Err(Failure::new(
                Exit::Usage,
                "Missing required argument",
                "a reset target, such as --to-earliest or --to-offset",
            )),
        }
    }
}

/// Offsets in a file that `--export` has written.
#[derive(Debug, PartialEq, Eq)]
enum Offsets {
    /// Of the one group that is named on the command line.
    OfOne(BTreeMap<TopicPartition, Offset>),
    /// Each group has its own.
    OfEach(Plans),
}

impl Offsets {
    fn read(path: &Path, groups: &[Str]) -> Result<Self, Failure> {
        let offsets = Self::parse(&text::read(path)?)?;
        match offsets {
            Self::OfOne(_) if groups.len() != 1 => {
                let what = format!("cannot reset {} groups with {}", groups.len(), path.display());
                let why = "the file has no group column";
                Err(Failure::new(Exit::Usage, what, why).next("use the format group,topic,partition,offset"))
            }
            offsets => Ok(offsets),
        }
    }

    /// Reads `topic,partition,offset`, or the same behind a group.
    fn parse(text: &str) -> Result<Self, Failure> {
        let wrong = |line: &str| {
            let next = "expected topic,partition,offset, or group,topic,partition,offset for several groups";
            Failure::new(Exit::Usage, format!("invalid line `{line}`"), next)
        };
        let mut of_one = BTreeMap::new();
        let mut of_each = Plans::new();
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let fields = split_csv(line);
            let (group, rest) = match &fields[..] {
                [group, rest @ ..] if rest.len() == 3 => (Some(group), rest),
                rest => (None, rest),
            };
            let [topic, partition, offset] = rest else { return Err(wrong(line)) };
            let (Ok(partition), Ok(offset), false) = (partition.parse(), offset.parse(), topic.is_empty())
            else {
                return Err(wrong(line));
            };
            let name = TopicPartition { topic: topic.as_str().into(), partition };
            match group {
                Some(group) => of_each.entry(group.as_str().into()).or_default().insert(name, offset),
                None => of_one.insert(name, offset),
            };
        }
        match (of_one.is_empty(), of_each.is_empty()) {
            (_, true) => Ok(Self::OfOne(of_one)),
            (true, false) => Ok(Self::OfEach(of_each)),
            (false, false) => {
                let why = "some lines name a group and others do not";
                Err(Failure::new(Exit::Usage, "cannot use these offsets", why))
            }
        }
    }

    fn of(&self, group: &Str) -> Result<&BTreeMap<TopicPartition, Offset>, Failure> {
        let plan = match self {
            Self::OfOne(plan) => Some(plan),
            Self::OfEach(plans) => plans.get(group),
        };
        plan.ok_or_else(|| {
            Failure::new(
                Exit::Usage,
                format!("cannot reset the offsets of group {group}"),
                "the file has no offsets for this group",
            )
        })
    }
}

/// A field as it stands between commas.
fn quoted(field: &str) -> String {
    match field.contains([',', '"', '\n', '\r']) || field.trim() != field {
        true => format!("\"{}\"", field.replace('"', "\"\"")),
        false => field.to_owned(),
    }
}

/// The fields of a line without the space around them; quotes hold everything together, and two of them are one.
fn split_csv(line: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut rest = line.trim();
    loop {
        let mut field = String::new();
        if let Some(mut quoted) = rest.strip_prefix('"') {
            loop {
                let (before, after) = quoted.split_once('"').unwrap_or((quoted, ""));
                field.push_str(before);
                let Some(again) = after.strip_prefix('"') else {
                    rest = after;
                    break;
                };
                field.push('"');
                quoted = again;
            }
        }
        let (plain, after) = rest.split_once(',').map_or((rest, None), |(plain, after)| (plain, Some(after)));
        field.push_str(plain.trim());
        fields.push(field);
        match after {
            Some(after) => rest = after.trim_start(),
            None => return fields,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(topic: &str, partition: i32) -> TopicPartition {
        TopicPartition { topic: topic.into(), partition }
    }

    /// Goal: what `--export` writes, `--from-file` reads: of one group, and of several with their names.
    #[test]
    fn exported_offsets_can_be_read() {
        let read = Offsets::parse("\"t\",0,17\n\nu, 1, 18\r\n").unwrap();
        assert_eq!(read, Offsets::OfOne([(at("t", 0), 17), (at("u", 1), 18)].into()));
        let odd = "g,\"1\"";
        let text = format!("{},t,0,2\nb,t,0,7\n", quoted(odd));
        let read = Offsets::parse(&text).unwrap();
        assert_eq!(read.of(&odd.into()).unwrap(), &[(at("t", 0), 2)].into());
        assert_eq!(read.of(&"b".into()).unwrap(), &[(at("t", 0), 7)].into());
        assert!(read.of(&"c".into()).is_err());
        for wrong in ["t,0", "g,t,0,x", "a,t,0,1\nt,0,1"] {
            assert!(Offsets::parse(wrong).is_err(), "{wrong}");
        }
    }
}
