//! ShiViz's log: for each event its host, a vector clock as JSON, and a line of text.
//!
//! The clocks are those of the events that are written: ShiViz wants each host's own to grow by one. Messages that carry nothing new
//! are left out, and what nobody asks of a diagram of messages: heartbeats, and what clients ask about the cluster.
//!
//! Source: <https://github.com/DistributedClocks/shiviz>, `js/model/parser.js` and `modelGraph.js`.

use klamm_core::sorted::SortedMap;

use core::fmt::Write as _;

use super::About;
use crate::chronicle::{Chronicle, Entry, name_of};

/// The first line says how the others are read, the second one could tell several executions apart.
const HEAD: &str = "(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)\n\n";

/// What every cluster says all the time.
const CHATTER: &[&str] =
    &["ApiVersions", "BrokerHeartbeat", "Metadata", "DescribeCluster", "FindCoordinator", "Heartbeat"];

/// Observations that change nobody's mind.
const DETAILS: &[&str] =
    &["access-rules", "logged-in", "segment-rolled", "high-watermark", "partition-changed"];

type Clock = SortedMap<String, u64>;

pub(super) fn write(chronicle: &Chronicle, _: &About<'_>) -> String {
    let mut text = HEAD.to_owned();
    let mut clocks: SortedMap<String, Clock> = SortedMap::new();
    let mut sent: SortedMap<i64, Clock> = SortedMap::new();
    for entry in &chronicle.entries {
        let message = entry.number("message");
        let Some(words) = words(entry) else { continue };
        let host = match entry.place {
            Some(place) => name_of(place),
            // Whoever judges a run sees all of it.
            None if entry.event == "violation" => "judge".to_owned(),
            None => continue,
        };
        let before = match (entry.event, message) {
            // What was not worth a line when it was sent is not worth one now.
            ("message-received", Some(message)) => match sent.remove(&message) {
                Some(clock) => vec![clock],
                None => continue,
            },
            ("violation", _) => clocks.values().cloned().collect(),
            _ => Vec::new(),
        };
        let clock = clocks.entry(host.clone()).or_default();
        for (host, time) in before.into_iter().flatten() {
            let known = clock.entry(host).or_default();
            *known = time.max(*known);
        }
        *clock.entry(host.clone()).or_default() += 1;
        let times: Vec<String> = clock.iter().map(|(host, time)| format!("\"{host}\":{time}")).collect();
        let _ = writeln!(text, "{host} {{{}}}\n{} {words}", times.join(","), entry.time);
        if entry.event == "message-sent" {
            sent.extend(message.map(|message| (message, clock.clone())));
        }
    }
    text
}

/// An event in a line; `None` if it is none for a diagram of messages.
fn words(entry: &Entry) -> Option<String> {
    let api = entry.text("api");
    let words = match entry.event {
        "message-sent" if entry.is("is_idle") || CHATTER.contains(&api) => return None,
        "message-sent" => format!("sends to {}: {}", name_of(entry.host("to")?), entry.text("text")),
        "message-received" if CHATTER.contains(&api) => return None,
        "message-received" => {
            let what = if entry.is("is_answer") { "the answer to " } else { "" };
            format!("hears from {}: {what}{api}", name_of(entry.host("from")?))
        }
        "violation" => {
            format!("{}: {}: {}", entry.text("check"), entry.text("object"), entry.text("sentence"))
        }
        "process-started" => "starts".to_owned(),
        "process-ended" => format!("ends: {}", entry.text("how")),
        "process-paused" => "stands still".to_owned(),
        "process-resumed" => "goes on".to_owned(),
        event
            if event.starts_with("disk-")
                || event.starts_with("record-")
                || event.starts_with("transaction-") =>
        {
            return None;
        }
        event if DETAILS.contains(&event) => return None,
        event => {
            // The fields as they stand in a trace, behind the event's name.
            let json = entry.json();
            let fields = json.split_once(&format!("\"event\":\"{event}\"")).map_or("", |(_, fields)| fields);
            let fields = fields.trim_matches([',', '}']).replace('"', "").replace(',', " ").replace(':', "=");
            format!("{event} {fields}")
        }
    };
    Some(words.replace('\n', " "))
}
