//! A time line in Chrome's trace event format, which Perfetto reads.
//!
//! Machines and clients are processes. A machine has a track with its lives, one for each API that it serves or asks and each kind of disk
//! operation, and its replicas' high watermarks as counters; arrows lead from who asks to who serves. Faults have a process of their own.
//! Times are microseconds with three digits behind the point, so no nanosecond is lost.
//!
//! Source: <https://github.com/google/perfetto>, `src/trace_processor/importers/json/json_trace_parser_impl.cc`.

use klamm_core::sorted::SortedMap;

use core::fmt::Write as _;

use super::About;
use crate::chronicle::{Chronicle, Entry, name_of};
use crate::clock::Time;
use crate::json::quoted;
use crate::network::Host;

/// The process of faults and of what a script does.
const WORLD: usize = 1;

/// A process's number, and that of its only thread: machines come behind the world, clients behind a gap.
fn process(host: Option<Host>) -> usize {
    match host {
        None => WORLD,
        Some(Host::Node(node)) => WORLD + 1 + node,
        Some(Host::Client(client)) => 1_000 + client,
    }
}

fn micros(time: Time) -> String {
    format!("{}.{:03}", time.0 / 1_000, time.0 % 1_000)
}

/// Something that lasts, whatever else lasts meanwhile.
struct Span<'a> {
    process: usize,
    kind: &'a str,
    name: &'a str,
    from: Time,
    to: Time,
    text: &'a str,
    /// An arrow leads from it (`flow_out`) or to it (`flow_in`): its number, and which.
    arrow: Option<(i64, &'a str)>,
}

/// Events, one a line.
#[derive(Default)]
struct Events {
    text: String,
    spans: usize,
}

impl Events {
    fn push(&mut self, phase: &str, process: usize, name: &str, time: Time, more: &str) {
        let sign = if self.text.is_empty() { "" } else { ",\n" };
        let _ = write!(
            self.text,
            "{sign}{{\"ph\":\"{phase}\",\"pid\":{process},\"tid\":{process},\"name\":{},\"ts\":{}{more}}}",
            quoted(name),
            micros(time)
        );
    }

    fn span(&mut self, span: &Span<'_>) {
        let Span { process, kind, name, from, to, text, arrow } = *span;
        self.spans += 1;
        let place = format!(",\"cat\":\"{kind}\",\"id2\":{{\"local\":\"0x{:x}\"}}", self.spans);
        let arrow =
            arrow.map_or(String::new(), |(id, way)| format!(",\"bind_id\":\"0x{id:x}\",\"{way}\":true"));
        let told = format!("{place}{arrow},\"args\":{{\"text\":{}}}", quoted(text));
        self.push("b", process, name, from, &told);
        self.push("e", process, name, to, &place);
    }

    fn instant(&mut self, process: usize, name: &str, time: Time, text: &str) {
        let more = format!(",\"s\":\"t\",\"args\":{{\"text\":{}}}", quoted(text));
        self.push("i", process, name, time, &more);
    }
}

/// A request that is not answered yet, or whose answer is under way.
struct Request<'a> {
    api: &'a str,
    asker: usize,
    server: usize,
    sent: Time,
    received: Option<Time>,
    text: &'a str,
}

#[derive(Default)]
struct TimeLine<'a> {
    events: Events,
    /// What a process does, and since when.
    lives: SortedMap<usize, (&'static str, Time)>,
    requests: SortedMap<i64, Request<'a>>,
    /// The request that a message answers.
    answers: SortedMap<i64, i64>,
    disks: SortedMap<(usize, String), Vec<Time>>,
}

pub(super) fn write(chronicle: &Chronicle, about: &About<'_>) -> String {
    let mut line = TimeLine::default();
    line.name_processes(chronicle);
    let end = chronicle.entries.last().map_or(Time::default(), |entry| entry.time);
    for entry in &chronicle.entries {
        line.take(entry, end);
    }
    for process in line.lives.keys().copied().collect::<Vec<_>>() {
        line.live(process, end, None);
    }
    format!(
        "{{\"displayTimeUnit\":\"ns\",\"otherData\":{{\"run\":{}}},\"traceEvents\":[\n{}\n]}}\n",
        quoted(about.again),
        line.events.text
    )
}

impl<'a> TimeLine<'a> {
    fn name_processes(&mut self, chronicle: &Chronicle) {
        let machines = chronicle.machines.iter().enumerate();
        let machines = machines.map(|(node, machine)| {
            (Host::Node(node), if machine.is_broker { "broker" } else { "controller" })
        });
        let clients = chronicle.clients.iter().enumerate();
        let clients = clients.map(|(client, what)| (Host::Client(client), what.as_str()));
        let named = machines
            .chain(clients)
            .map(|(host, what)| (process(Some(host)), format!("{} {what}", name_of(host))));
        for (process, name) in [(WORLD, "faults".to_owned())].into_iter().chain(named) {
            self.name(process, "process_name", &name);
        }
        // Its only thread would be called by its number. Clients have nothing there.
        self.name(WORLD, "thread_name", "moments");
        for node in 0..chronicle.machines.len() {
            self.name(process(Some(Host::Node(node))), "thread_name", "state");
        }
    }

    fn name(&mut self, process: usize, what: &str, name: &str) {
        let more = format!(",\"args\":{{\"name\":{}}}", quoted(name));
        self.events.push("M", process, what, Time::default(), &more);
    }

    /// A process does something else from now on, or nothing.
    fn live(&mut self, process: usize, time: Time, next: Option<&'static str>) {
        if let Some((name, since)) = self.lives.remove(&process) {
            let lasts = format!(",\"dur\":{}", micros(Time(time.0 - since.0)));
            self.events.push("X", process, name, since, &lasts);
        }
        self.lives.extend(next.map(|next| (process, (next, time))));
    }

    fn take(&mut self, entry: &'a Entry, end: Time) {
        let (place, time) = (process(entry.place), entry.time);
        match entry.event {
            "process-started" => self.live(place, time, Some("loads")),
            "ready" | "process-resumed" => self.live(place, time, Some("serves")),
            "process-paused" => self.live(place, time, Some("stands still")),
            "process-ended" => {
                self.live(place, time, None);
                // Nobody hears of what it has asked for.
                self.disks.retain(|(process, _), _| *process != place);
            }
            "fault-struck" => {
                let lasts = entry.number("lasts_ms").and_then(|lasts| u64::try_from(lasts).ok()).unwrap_or(0);
                let (name, text) = (entry.text("fault"), entry.text("text"));
                if lasts == 0 {
                    return self.events.instant(place, name, time, text);
                }
                let to = time.after_ms(lasts).min(end);
                let span = Span { process: place, kind: "fault", name, from: time, to, text, arrow: None };
                self.events.span(&span);
            }
            "message-sent" | "message-received" => self.message(entry, place),
            "disk-asked" | "disk-answered" => self.disk(entry, place),
            "high-watermark" => {
                let name = format!("{} high watermark", entry.text("partition"));
                let more = format!(",\"args\":{{\"offset\":{}}}", entry.number("offset").unwrap_or(0));
                self.events.push("C", place, &name, time, &more);
            }
            "violation" => {
                let text = format!("{}: {}", entry.text("object"), entry.text("sentence"));
                self.events.instant(place, &format!("broken promise: {}", entry.text("check")), time, &text);
            }
            "step" => self.events.instant(place, entry.text("text"), time, ""),
            "leader-elected" | "follower-of" | "log-truncated" | "unclean-election" | "log-dir-failed" => {
                let name = format!("{} {}", entry.event, entry.text("partition"));
                self.events.instant(place, name.trim_end(), time, &entry.json());
            }
            _ => {}
        }
    }

    fn disk(&mut self, entry: &Entry, process: usize) {
        let name = format!("disk: {} {}", entry.text("operation"), entry.text("partition"));
        let begun = self.disks.entry((process, name.clone())).or_default();
        if entry.event == "disk-asked" {
            return begun.push(entry.time);
        }
        if !begun.is_empty() {
            let (from, to, text) = (begun.remove(0), entry.time, entry.text("error"));
            self.events.span(&Span {
                process,
                kind: "disk",
                name: name.trim_end(),
                from,
                to,
                text,
                arrow: None,
            });
        }
    }

    /// Who asks waits from the request to its answer; who serves is busy with it for a part of that time.
    fn message(&mut self, entry: &'a Entry, place: usize) {
        let Some(message) = entry.number("message") else { return };
        let (api, time) = (entry.text("api"), entry.time);
        if entry.event == "message-received" {
            let Some(asked) = self.answers.remove(&message) else {
                if let Some(request) = self.requests.get_mut(&message) {
                    request.received = Some(time);
                }
                return;
            };
            let Some(Request { asker, sent, text, .. }) = self.requests.remove(&asked) else { return };
            let (name, arrow) = (format!("asks {api}"), Some((asked, "flow_out")));
            let span = Span { process: asker, kind: "asked", name: &name, from: sent, to: time, text, arrow };
            return self.events.span(&span);
        }
        let Some(asked) = entry.number("answers") else {
            let (server, text) = (process(entry.host("to")), entry.text("text"));
            let request = Request { api, asker: place, server, sent: time, received: None, text };
            self.requests.insert(message, request);
            return;
        };
        self.answers.insert(message, asked);
        if let Some(Request { api, server, received: Some(from), text, .. }) = self.requests.get(&asked) {
            let text = format!("{text} \u{2192} {}", entry.text("text"));
            let arrow = Some((asked, "flow_in"));
            let span = Span {
                process: *server,
                kind: "served",
                name: api,
                from: *from,
                to: time,
                text: &text,
                arrow,
            };
            self.events.span(&span);
        }
    }
}
