//! `klamm jepsen check`: the verdict on a file.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use clap::{Args, ValueEnum};
use klamm_jepsen::contract::{Acks, Circumstances, Fault, Flush};
use klamm_jepsen::history::{Op, Reader, Syntax, write_edn, write_json};
use klamm_jepsen::verdict::{Rules, Verdict};
use klamm_jepsen::{Anomaly, Bounds, Checker, Options, account, report};

use super::{open, unreadable};
use crate::commands::sim::{make_report_directory, save, say_page};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::history::{Gathered, page};
use crate::render::{print_line, print_text, progress_bar};

const CHECK_HELP: &str = "\
A history is a stream of events, in Jepsen's EDN or as JSON, one map per event:

  {\"process\":0,\"type\":\"invoke\",\"f\":\"send\",\"value\":[[\"send\",\"x\",17]]}
  {\"process\":0,\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"x\",[5,17]]]}
  {:process 1, :type :ok, :f :poll, :value [[:poll {\"x\" [[5 17]]}]]}

The cluster's guarantees determine which lost records are violations. By default, no acknowledged
record may be lost. Faults can be given as options, or in the history as the operations power-loss,
unclean-election, failover and disks-lost. A fault in the history applies to records acknowledged
before it; an option applies to all records. docs/simulate/jepsen.md describes the format, the
anomalies and the contract.";

#[derive(Debug, Args)]
#[command(after_help = CHECK_HELP)]
pub(super) struct Check {
    /// The history file; - for stdin
    file: PathBuf,
    #[command(flatten)]
    judging: Judging,
    /// Write an HTML report to this directory; the history must be a file
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
}

/// How a history is judged.
#[derive(Clone, Debug, Args)]
pub(super) struct Judging {
    #[command(flatten)]
    pub(super) promise: Promise,
    /// Never treat this anomaly as a violation; may be repeated
    #[arg(long, value_name = "ANOMALY", value_parser = anomaly)]
    pub(super) allow: Vec<Anomaly>,
    /// Always treat this anomaly as a violation; may be repeated
    #[arg(long, value_name = "ANOMALY", value_parser = anomaly)]
    forbid: Vec<Anomaly>,
    /// Maximum number of findings to print for each anomaly; all are counted
    #[arg(long, value_name = "COUNT", default_value_t = Rules::default().findings_max)]
    findings: usize,
    /// Maximum number of records in memory; above it, fully checked records are discarded
    #[arg(long, value_name = "COUNT", default_value_t = Bounds::default().records)]
    records_max: usize,
    /// Maximum number of multi-record operations to keep for cycle detection
    #[arg(long, value_name = "COUNT", default_value_t = Bounds::default().transactions)]
    transactions_max: usize,
}

/// What the cluster had promised, and what has happened to it.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Guarantees and faults")]
pub(super) struct Promise {
    /// The producers' acks setting
    #[arg(long, value_enum, default_value_t = AcksOption::All)]
    pub(super) acks: AcksOption,
    /// The brokers' flush policy; Apache Kafka's default is written
    #[arg(long, value_enum, default_value_t = FlushOption::Synced)]
    pub(super) flush: FlushOption,
    /// min.insync.replicas of the topics [default: 1, and 2 for `run --nodes` with three or more]
    #[arg(long, value_name = "COUNT")]
    pub(super) min_insync_replicas: Option<u32>,
    /// This many nodes lost power at the same time
    #[arg(long, value_name = "NODES")]
    power_loss: Option<u32>,
    /// An unclean leader election took place
    #[arg(long)]
    unclean_election: bool,
    /// A leader change took place
    #[arg(long)]
    failover: bool,
    /// All disks with a synced copy were lost
    #[arg(long)]
    disks_lost: bool,
    /// Require exactly-once processing: consumers commit their offsets in transactions
    #[arg(long)]
    pub(super) exactly_once: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum AcksOption {
    /// All in-sync replicas
    All,
    /// The leader only
    #[value(name = "1")]
    Leader,
    /// No acknowledgement
    #[value(name = "0")]
    None,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum FlushOption {
    /// Acknowledged after the sync to disk
    Synced,
    /// Acknowledged from the page cache
    Written,
}

fn anomaly(name: &str) -> Result<Anomaly, String> {
    Anomaly::from_name(name).ok_or_else(|| {
        let known: Vec<&str> = Anomaly::all().map(Anomaly::name).collect();
        format!("unknown anomaly; expected one of {}", known.join(", "))
    })
}

impl Check {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        self.judging.judge(&self.file, self.report.as_deref(), context)
    }
}

impl Judging {
    /// Reads a history and tells the verdict.
    ///
    /// # Errors
    /// A violation, or a history that cannot be read.
    pub(super) fn judge(&self, file: &Path, directory: Option<&Path>, context: &Context) -> Outcome {
        let (verdict, untested) = self.verdict(file, context)?;
        let warning = (!untested.is_empty()).then(|| {
            let faults = untested.join(", ");
            format!("Not tested: {faults}. These faults were enabled, but not injected in time; use a larger --seconds.")
        });
        if verdict.is_valid() && verdict.counts.sent == 0 && verdict.counts.polled == 0 {
            let what = format!("there is nothing to check in {}", file.display());
            let why = "no operation sent or polled a record";
            return Err(Failure::new(Exit::Usage, what, why).next("use a history of Jepsen's Kafka workload"));
        }
        if let Some(directory) = directory {
            save_page(directory, file, &verdict, warning.as_deref())?;
        }
        if context.is_json() {
            let json = report::json(&verdict);
            let fields = json.trim_end().strip_suffix('}').expect("it is an object");
            let (untested, commit) = (serde_json::json!(untested), crate::COMMIT);
            print_line(&format!("{fields},\"not_tested\":{untested},\"commit\":\"{commit}\"}}"));
        } else {
            print_text(&report::text(&verdict, &events(file, &verdict)));
            warning.iter().for_each(|warning| print_line(warning));
            let may_lose = matches!(self.promise.flush, FlushOption::Written);
            if may_lose && verdict.is_valid() && !report::has_lost(&verdict) {
                print_line(
                    "No acknowledged record was lost in this run. With the flush policy written, a \
                         loss requires min.insync.replicas nodes to lose power at the same time. Try \
                         again, or run for longer.",
                );
            }
        }
        if verdict.is_valid() {
            return Ok(());
        }
        let violated = verdict.groups.iter().filter(|(_, group)| group.violations > 0);
        let names: Vec<String> =
            violated.map(|(name, group)| format!("{} {name}", group.violations)).collect();
        Err(Failure::new(Exit::Violation, format!("{} is not valid", file.display()), names.join(", ")))
    }

    fn options(&self) -> Options {
        Options {
            circumstances: self.promise.circumstances(),
            rules: Rules {
                findings_max: self.findings,
                allow: self.allow.iter().copied().collect(),
                forbid: self.forbid.iter().copied().collect(),
            },
            bounds: Bounds { records: self.records_max, transactions: self.transactions_max },
        }
    }

    /// The verdict, and the faults that the run enabled but did not inject in time.
    fn verdict(&self, file: &Path, context: &Context) -> Result<(Verdict, Vec<String>), Failure> {
        let what = || format!("cannot check {}", file.display());
        let read = AtomicU64::new(0);
        let (source, length) = open(file)?;
        let bar = progress_bar(context, length, "{bar:30} {percent}%  {msg}  {eta} left");
        let mut reader = Reader::new(Counted { source, read: &read });
        let mut checker = Checker::new(self.options());
        let mut op = Op::default();
        let mut events: u64 = 0;
        let mut untested = Vec::new();
        while reader.read(&mut op).map_err(|error| unreadable(what(), error))? {
            checker.push(&op).map_err(|error| Failure::new(Exit::Usage, what(), error))?;
            if op.function.name() == account::NOT_TESTED {
                untested = op.scalar.to_string().split(',').map(|name| name.trim().to_owned()).collect();
            }
            events += 1;
            if events.is_multiple_of(65_536) {
                bar.set_position(read.load(Ordering::Relaxed));
                bar.set_message(format!("{events} events"));
            }
        }
        bar.set_message("the verdict");
        let verdict = checker.verdict();
        bar.finish_and_clear();
        Ok((verdict, untested))
    }
}

/// Reads the history once more, and draws it.
fn save_page(directory: &Path, file: &Path, verdict: &Verdict, untested: Option<&str>) -> Outcome {
    make_report_directory(directory)?;
    let what = || format!("cannot write a report for {}", file.display());
    let again = File::open(file)
        .map_err(|error| Failure::new(Exit::Usage, what(), error).next("save the history to a file first"))?;
    let (mut reader, mut op, mut gathered) = (Reader::new(again), Op::default(), Gathered::default());
    while reader.read(&mut op).map_err(|error| unreadable(what(), error))? {
        gathered.push(&op);
    }
    // What was promised stands in the options, and decides what is a violation.
    let words: Vec<String> = std::env::args().skip(1).collect();
    let line = match words.iter().any(|word| word == "check") {
        true => format!("klamm {}", words.join(" ")),
        false => format!("klamm jepsen check {}", file.display()),
    };
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    save(
        &directory.join("index.html"),
        &page(&name, line, verdict, &events(file, verdict), &gathered, untested),
    )?;
    say_page(directory);
    Ok(())
}

/// What the events say that findings name. A history from a pipe cannot be read again.
fn events(file: &Path, verdict: &Verdict) -> report::Events {
    let wanted = verdict.operations();
    let mut events = report::Events::new();
    let (Some(&last), Ok(file)) = (wanted.last(), File::open(file)) else { return events };
    let mut reader = Reader::new(file);
    let mut op = Op::default();
    for event in 0..=last {
        if !matches!(reader.read(&mut op), Ok(true)) {
            break;
        }
        if wanted.contains(&event) {
            let mut text = String::new();
            match reader.syntax() {
                Some(Syntax::Edn) => write_edn(&op, &mut text),
                _ => write_json(&op, &mut text),
            }
            events.insert(event, text);
        }
    }
    events
}

impl Promise {
    pub(super) fn circumstances(&self) -> Circumstances {
        let mut faults = Vec::new();
        let mut happened = |did: bool, fault: Fault| faults.extend(did.then_some((fault, u32::MAX)));
        happened(self.unclean_election, Fault::UncleanElection);
        happened(self.failover, Fault::Failover);
        happened(self.disks_lost, Fault::DisksLost);
        if let Some(nodes) = self.power_loss {
            happened(true, Fault::PowerLoss(nodes));
        }
        Circumstances {
            acks: match self.acks {
                AcksOption::All => Acks::All,
                AcksOption::Leader => Acks::Leader,
                AcksOption::None => Acks::None,
            },
            flush: match self.flush {
                FlushOption::Synced => Flush::Synced,
                FlushOption::Written => Flush::Written,
            },
            min_insync_replicas: self.min_insync_replicas.unwrap_or(1),
            faults,
            exactly_once: self.exactly_once,
        }
    }
}

/// Tells how far it has read.
struct Counted<'a, R> {
    source: R,
    read: &'a AtomicU64,
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        self.read.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}
