//! A session as text: what is played, what was done to it by hand, and where one stands. Everything else follows from that.
//!
//! As a file it has one `key value` a line; in a link the same stands behind the `#`, as `key=value` with `&` between.

use core::fmt::Write as _;

use klamm_core::flaw::Flaw;

use super::strike::Strike;
use crate::hash::Digest;
use crate::swarm::Size;

const FIRST_LINE: &str = "klamm world, format 1";
/// No text of a session is longer.
pub const PLOT_BYTES_MAX: usize = 256 << 10;
/// Machines of a cluster without a script.
const MACHINES_MAX: usize = 5;

/// What is played.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// So many machines to which nothing happens by itself.
    Cluster(usize),
    /// A scenario that comes with the simulator.
    Scenario(String),
    /// A scenario of which only the text is known.
    Text(String),
    /// A random run of worlds of this size.
    Run(Size),
    /// A random run as a shrunk one is told.
    Token(String),
    /// The same, so that nobody reads which bug is in it.
    Sealed(String),
}

/// A session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plot {
    /// What is played.
    pub subject: Subject,
    /// Draws what the subject leaves open.
    pub seed: u64,
    /// A deliberate mistake in the broker.
    pub flaw: Option<Flaw>,
    /// What was done by hand, after which event: in the one world, and in the other if there are two.
    pub worlds: Vec<Vec<(u64, Strike)>>,
    /// The event at which one stands in the first world.
    pub at: u64,
    /// The digest there, for whoever opens the session again.
    pub digest: Option<Digest>,
}

impl Plot {
    /// The beginning of something.
    pub fn new(subject: Subject, seed: u64) -> Self {
        Self { subject, seed, flaw: None, worlds: vec![Vec::new()], at: 0, digest: None }
    }

    fn pairs(&self) -> Vec<(&'static str, String)> {
        let mut pairs = Vec::new();
        match &self.subject {
            Subject::Cluster(machines) => pairs.push(("cluster", machines.to_string())),
            Subject::Scenario(name) => pairs.push(("scenario", name.clone())),
            Subject::Text(text) => pairs.push(("text", text.clone())),
            Subject::Run(size) => pairs.push(("run", size.word().to_owned())),
            Subject::Token(token) => pairs.push(("token", token.clone())),
            Subject::Sealed(sealed) => pairs.push(("sealed", sealed.clone())),
        }
        pairs.push(("seed", self.seed.to_string()));
        pairs.extend(self.flaw.map(|flaw| ("flaw", flaw.slug().to_owned())));
        for (number, strikes) in self.worlds.iter().enumerate() {
            if number > 0 {
                pairs.push(("branch", String::new()));
            }
            pairs.extend(strikes.iter().map(|(event, strike)| ("strike", format!("{event} {strike}"))));
        }
        pairs.push(("at", self.at.to_string()));
        pairs.extend(self.digest.map(|digest| ("hash", digest.to_string())));
        pairs
    }

    /// What stands behind the `#` of a link.
    pub fn link(&self) -> String {
        let pairs = self.pairs().into_iter().map(|(key, value)| format!("{key}={}", coded(&value)));
        pairs.collect::<Vec<_>>().join("&")
    }

    /// The same as a file. The lines of a scenario stand at its end, each behind a bar.
    pub fn file(&self) -> String {
        let mut text = format!("{FIRST_LINE}\n");
        for (key, value) in self.pairs() {
            if key == "text" {
                text.extend(value.lines().map(|line| format!("| {line}\n")));
            } else {
                let _ = writeln!(text, "{}", format!("{key} {value}").trim_end());
            }
        }
        text
    }

    /// Reads what [`Plot::link`] or [`Plot::file`] wrote.
    ///
    /// # Errors
    /// In a sentence, what cannot be read.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > PLOT_BYTES_MAX {
            return Err(format!("a saved session or link may have at most {} KiB", PLOT_BYTES_MAX >> 10));
        }
        if let Some(rest) = text.trim_start().strip_prefix(FIRST_LINE) {
            let is_scenario = |line: &&str| line.starts_with('|');
            let scenario: Vec<&str> = rest
                .lines()
                .filter(is_scenario)
                .map(|line| line[1..].strip_prefix(' ').unwrap_or(&line[1..]))
                .collect();
            let lines = rest.lines().filter(|line| !line.is_empty() && !line.starts_with('|'));
            let mut pairs: Vec<(String, String)> = lines
                .map(|line| line.split_once(' ').unwrap_or((line, "")))
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect();
            if !scenario.is_empty() {
                pairs.insert(0, ("text".to_owned(), format!("{}\n", scenario.join("\n"))));
            }
            return Self::of(pairs);
        }
        let pairs = text.trim().trim_start_matches('#').split('&').filter(|pair| !pair.is_empty());
        let pairs = pairs.map(|pair| {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            decoded(value)
                .map(|value| (key.to_owned(), value))
                .ok_or_else(|| format!("invalid percent-encoding in {pair:?}"))
        });
        Self::of(pairs.collect::<Result<_, _>>()?)
    }

    fn of(pairs: Vec<(String, String)>) -> Result<Self, String> {
        let mut subject = None;
        let mut plot = Self::new(Subject::Cluster(3), 1);
        for (key, value) in pairs {
            let wrong = || format!("invalid {key} {value:?}");
            match key.as_str() {
                "cluster" => {
                    let machines =
                        value.parse().ok().filter(|machines| (1..=MACHINES_MAX).contains(machines));
                    let machines = machines
                        .ok_or_else(|| format!("a cluster has 1 to {MACHINES_MAX} nodes, not {value:?}"))?;
                    subject = Some(Subject::Cluster(machines));
                }
                "scenario" => subject = Some(Subject::Scenario(value)),
                "text" => subject = Some(Subject::Text(value)),
                "run" => subject = Some(Subject::Run(Size::parse(&value).ok_or_else(wrong)?)),
                "token" => subject = Some(Subject::Token(value)),
                "sealed" => subject = Some(Subject::Sealed(value)),
                "seed" => plot.seed = value.parse().map_err(|_| wrong())?,
                "flaw" => plot.flaw = Some(Flaw::from_slug(&value).ok_or_else(wrong)?),
                "branch" if plot.worlds.len() < 2 => plot.worlds.push(Vec::new()),
                "branch" => return Err("a session has at most two branches".to_owned()),
                "strike" => {
                    let (event, strike) = value.split_once(' ').ok_or_else(wrong)?;
                    let event = event.parse().map_err(|_| wrong())?;
                    let strikes = plot.worlds.last_mut().expect("there is always one");
                    if strikes.last().is_some_and(|(last, _)| *last > event) {
                        return Err(format!(
                            "the action {value:?} is out of order: event numbers must ascend"
                        ));
                    }
                    strikes.push((event, Strike::parse(strike)?));
                }
                "at" => plot.at = value.parse().map_err(|_| wrong())?,
                "hash" => plot.digest = Some(Digest::parse(&value).ok_or_else(wrong)?),
                _ => return Err(format!("unknown key {key:?} in the session")),
            }
        }
        plot.subject = subject.ok_or("a session must name a cluster, a scenario or a run")?;
        Ok(plot)
    }
}

/// As it may stand in a link and is still read by people: a space is `+`.
fn coded(text: &str) -> String {
    let mut coded = String::new();
    for byte in text.bytes() {
        match byte {
            b' ' => coded.push('+'),
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b':' | b',' | b'/' => {
                coded.push(char::from(byte))
            }
            _ => {
                let _ = write!(coded, "%{byte:02X}");
            }
        }
    }
    coded
}

fn decoded(text: &str) -> Option<String> {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let [first, behind @ ..] = rest {
        rest = behind;
        match first {
            b'+' => bytes.push(b' '),
            b'%' => {
                let (digits, behind) = rest.split_at_checked(2)?;
                bytes.push(u8::from_str_radix(core::str::from_utf8(digits).ok()?, 16).ok()?);
                rest = behind;
            }
            other => bytes.push(*other),
        }
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: links and files say the same, whatever a scenario's text holds.
    #[test]
    fn a_session_is_read_back_as_it_was_written() {
        let strike = |event, text| (event, Strike::parse(text).expect("legal"));
        let text = "title  \u{e9} & 100 % <b>\n\nmachines n0 # + one\n".to_owned();
        let plot = Plot {
            subject: Subject::Text(text),
            seed: 7,
            flaw: Some(Flaw::TruncOwnHw),
            worlds: vec![vec![strike(5, "kill n0")], vec![strike(5, "kill n0"), strike(9, "lose 1.up.2")]],
            at: 12,
            digest: Some(Digest(0xfeed)),
        };
        assert_eq!(Plot::parse(&plot.link()).as_ref(), Ok(&plot), "{}", plot.link());
        assert_eq!(Plot::parse(&plot.file()).as_ref(), Ok(&plot), "{}", plot.file());
    }

    #[test]
    fn what_is_wrong_in_a_link_is_told() {
        for (text, part) in [
            ("", "must name a cluster"),
            ("cluster=9", "1 to 5 nodes"),
            ("cluster=3&seed=x", "invalid seed \"x\""),
            ("cluster=3&strike=5+eat+n0", "unknown action \"eat\""),
            ("cluster=3&strike=5+kill+n0&strike=4+kill+n1", "out of order"),
            ("cluster=3&colour=red", "unknown key \"colour\""),
            ("cluster=%F", "invalid percent-encoding"),
        ] {
            let error = Plot::parse(text).expect_err(text);
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
