//! From the text of a file to a [`Scenario`].

mod administration;
mod aliases;
mod cast;
mod client;
mod condition;
mod head;
mod script;
mod seen;

pub(super) use seen::records_of;

use klamm_core::types::{METADATA_TOPIC, OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC, TopicPartition};
use klamm_wire::ApiKey;

use super::story::{Ends, Nodes, Scenario};
use super::words::{Line, SyntaxError, Word, lines, unknown};
use crate::ledger::PartitionId;

/// Reads a scenario.
///
/// # Errors
/// The first thing that is wrong, with its place.
pub fn parse(name: &str, area: &str, text: &str) -> Result<Scenario, SyntaxError> {
    let text = &super::normalized(text).replace('\t', " ");
    let lines = lines(text)?;
    let split = lines.iter().position(|line| line.indent == 0 && line.words[0].text == "script");
    let Some(split) = split else {
        let line = text.lines().count().max(1);
        let message = "missing \"script\" line; add it, unindented, before the steps".to_owned();
        return Err(SyntaxError { line, column: 1, message });
    };
    let (head, tail) = lines.split_at(split);
    let mut scenario = head::read(name, area, text, head, &tail[0])?;
    scenario.script = script::read(&scenario, &tail[1..])?;
    scenario.apply_renames()?;
    Ok(scenario)
}

/// A line that is read word by word.
pub(crate) struct Reader<'a> {
    pub(crate) line: &'a Line,
    pub(crate) next: usize,
}

type Read<T> = Result<T, SyntaxError>;

impl<'a> Reader<'a> {
    pub(crate) fn new(line: &'a Line) -> Self {
        Self { line, next: 0 }
    }

    pub(crate) fn peek(&self) -> Option<&'a Word> {
        self.line.words.get(self.next)
    }

    /// Whether the next word is this keyword.
    pub(crate) fn is_at(&self, keyword: &str) -> bool {
        self.peek().is_some_and(|word| !word.is_quoted && word.text == keyword)
    }

    pub(crate) fn take(&mut self, keyword: &str) -> bool {
        let is_there = self.is_at(keyword);
        self.next += usize::from(is_there);
        is_there
    }

    pub(crate) fn column(&self) -> usize {
        self.peek().map_or(self.line.end, |word| word.column)
    }

    /// An error at the next word.
    pub(crate) fn error<T>(&self, message: impl Into<String>) -> Read<T> {
        Err(self.line.error(self.column(), message))
    }

    /// An error at a word that was taken.
    pub(crate) fn wrong<T>(&self, word: &Word, message: impl Into<String>) -> Read<T> {
        Err(self.line.error(word.column, message))
    }

    pub(crate) fn word(&mut self, what: &str) -> Read<&'a Word> {
        match self.peek() {
            Some(word) => {
                self.next += 1;
                Ok(word)
            }
            None => self.error(format!("expected {what} at the end of the line")),
        }
    }

    pub(crate) fn keyword(&mut self, keyword: &str) -> Read<()> {
        if self.take(keyword) {
            return Ok(());
        }
        match self.peek() {
            Some(word) => self.error(format!("expected {keyword:?}, found {:?}", word.text)),
            None => self.error(format!("expected {keyword:?} at the end of the line")),
        }
    }

    pub(crate) fn end(&self) -> Read<()> {
        match self.peek() {
            Some(word) => self.error(format!("expected the end of the line, found {:?}", word.text)),
            None => Ok(()),
        }
    }

    pub(crate) fn number<T: core::str::FromStr>(&mut self, what: &str) -> Read<T> {
        let word = self.word(what)?;
        word.text.parse().or_else(|_| self.wrong(word, format!("expected {what}, found {:?}", word.text)))
    }

    /// Nanoseconds: `5us`, `200ms`, `3s`.
    pub(crate) fn duration(&mut self) -> Read<u64> {
        let word = self.word("a duration")?;
        duration(&word.text).map_or_else(
            || {
                self.wrong(
                    word,
                    format!("invalid duration {:?}; use a form such as 200us, 50ms or 3s", word.text),
                )
            },
            Ok,
        )
    }

    pub(crate) fn duration_ms(&mut self) -> Read<u64> {
        let word = self.peek().cloned();
        let nanos = self.duration()?;
        match word {
            Some(word) if nanos % 1_000_000 > 0 => {
                self.wrong(&word, "this duration must be a whole number of milliseconds")
            }
            _ => Ok(nanos / 1_000_000),
        }
    }

    pub(crate) fn quoted(&mut self, what: &str) -> Read<String> {
        let word = self.word(what)?;
        if word.is_quoted {
            Ok(word.text.clone())
        } else {
            self.wrong(word, format!("{what} must be in double quotes: \"{}\"", word.text))
        }
    }

    /// `KEY=VALUE` and more of them, to the end of the line.
    pub(crate) fn settings(&mut self) -> Read<Vec<(Word, String, String)>> {
        let mut settings = Vec::new();
        while let Some(word) = self.peek().cloned() {
            self.next += 1;
            let Some((key, value)) = word.text.split_once('=') else {
                return self.wrong(&word, format!("expected KEY=VALUE, found {:?}", word.text));
            };
            let (key, value) = (key.to_owned(), value.to_owned());
            settings.push((word, key, value));
        }
        Ok(settings)
    }

    /// A partition of the workload.
    pub(crate) fn partition(&mut self, scenario: &Scenario) -> Read<PartitionId> {
        let word = self.word("a partition")?;
        self.partition_named(scenario, word)
    }

    pub(crate) fn partition_named(&self, scenario: &Scenario, word: &Word) -> Read<PartitionId> {
        let names: Vec<String> = scenario.partitions.iter().map(ToString::to_string).collect();
        let found = names.iter().position(|name| *name == word.text);
        let known = names.iter().map(String::as_str);
        found.map_or_else(|| self.wrong(word, unknown("partition", &word.text, known)), Ok)
    }

    /// Any partition: of the workload, or one the cluster keeps for itself.
    pub(crate) fn any_partition(&mut self, scenario: &Scenario) -> Read<TopicPartition> {
        let word = self.word("a partition")?;
        self.any_partition_named(scenario, word, &word.text)
    }

    pub(crate) fn any_partition_named(
        &self,
        scenario: &Scenario,
        word: &Word,
        text: &str,
    ) -> Read<TopicPartition> {
        let internal = [
            ("quorum", METADATA_TOPIC),
            ("offsets", OFFSETS_TOPIC),
            ("transactions", TRANSACTION_TOPIC),
            ("shares", SHARE_TOPIC),
        ];
        if let Some((_, topic)) = internal.iter().find(|(name, _)| *name == text) {
            return Ok(TopicPartition { topic: (*topic).into(), partition: 0 });
        }
        let names: Vec<String> = scenario.partitions.iter().map(ToString::to_string).collect();
        if let Some(found) = names.iter().position(|name| name == text) {
            return Ok(scenario.partitions[found].clone());
        }
        let known = names.iter().map(String::as_str).chain(internal.map(|(name, _)| name));
        self.wrong(word, unknown("partition", text, known))
    }

    pub(crate) fn api(&mut self) -> Read<ApiKey> {
        let word = self.word("the name of an API")?;
        let names = ApiKey::ALL.iter().map(|api| api.name());
        let found = ApiKey::ALL.iter().find(|api| api.name() == word.text);
        found.copied().map_or_else(|| self.wrong(word, unknown("API", &word.text, names)), Ok)
    }
}

/// Machines and clients, in the script.
pub(crate) struct Names<'a> {
    scenario: &'a Scenario,
    /// Machines that were given names so far.
    given: Vec<String>,
    /// Troubles that were given names so far.
    harms: Vec<String>,
    /// Moments that were given names so far.
    moments: Vec<String>,
}

/// Words that begin what stands behind a list of machines.
const BEHIND: &[&str] = &[
    "from", "then", "to", "by", "for", "is", "leads", "follows", "has", "says", "and", "within", "only",
    "via", "as", "times", "of", "at",
];

impl<'a> Names<'a> {
    pub(crate) fn new(scenario: &'a Scenario) -> Self {
        Self { scenario, given: Vec::new(), harms: Vec::new(), moments: Vec::new() }
    }

    fn known(&self) -> Vec<String> {
        let machines = (0..self.scenario.machines.len()).map(|node| format!("n{node}"));
        let words = ["all", "others", "leader(P)", "follower(P)", "followers(P)"].map(str::to_owned);
        machines.chain(self.given.clone()).chain(words).collect()
    }

    /// One machine or a word for several.
    fn nodes(&self, reader: &mut Reader<'_>) -> Read<Nodes> {
        let word = reader.word("a node")?;
        self.nodes_named(reader, word)
    }

    fn nodes_named(&self, reader: &mut Reader<'_>, word: &Word) -> Read<Nodes> {
        let text = word.text.as_str();
        if let Some(node) = text.strip_prefix('n').and_then(|number| number.parse().ok())
            && node < self.scenario.machines.len()
        {
            return Ok(Nodes::Node(node));
        }
        if self.given.iter().any(|given| given == text) {
            return Ok(Nodes::Named(text.to_owned()));
        }
        if text == "all" {
            return Ok(Nodes::All);
        }
        if let Some((role, rest)) = text.split_once('(')
            && let Some(name) = rest.strip_suffix(')')
        {
            let of = |make: fn(TopicPartition) -> Nodes| {
                reader.any_partition_named(self.scenario, word, name).map(make)
            };
            match role {
                "leader" => return of(Nodes::Leader),
                "follower" => return of(Nodes::Follower),
                "followers" => return of(Nodes::Followers),
                _ => return reader.wrong(word, unknown("role", role, ["leader", "follower", "followers"])),
            }
        }
        let known = self.known();
        reader.wrong(word, unknown("node", text, known.iter().map(String::as_str)))
    }

    fn is_behind(reader: &Reader<'_>) -> bool {
        reader.peek().is_none_or(|word| BEHIND.contains(&word.text.as_str()))
    }

    /// Machines, up to a word that goes on.
    fn node_list(&self, reader: &mut Reader<'_>) -> Read<Vec<Nodes>> {
        let mut list = vec![self.nodes(reader)?];
        while !Self::is_behind(reader) {
            list.push(self.nodes(reader)?);
        }
        Ok(list)
    }

    /// Hosts, up to a word that goes on. `others` are the machines that are not among `before`.
    fn ends(&self, reader: &mut Reader<'_>, before: &[Ends]) -> Read<Vec<Ends>> {
        let mut list = Vec::new();
        loop {
            let word = reader.word("a node or a client")?;
            let client = self.scenario.clients.iter().position(|client| client.name == word.text);
            list.push(match (client, word.text.as_str()) {
                (Some(client), _) => Ends::Client(client),
                (None, "clients") => Ends::Clients,
                (None, "others") => {
                    let nodes = before.iter().filter_map(|end| match end {
                        Ends::Nodes(nodes) => Some(nodes.clone()),
                        Ends::Client(_) | Ends::Clients => None,
                    });
                    Ends::Nodes(Nodes::Others(nodes.collect()))
                }
                _ => Ends::Nodes(self.nodes_named(reader, word)?),
            });
            if Self::is_behind(reader) {
                return Ok(list);
            }
        }
    }
}

/// Nanoseconds.
fn duration(text: &str) -> Option<u64> {
    let digits = text.find(|character: char| !character.is_ascii_digit())?;
    let (number, unit) = text.split_at(digits);
    let unit = match unit {
        "us" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit)
}
