//! The head of a file: what there is before anything happens, and what must come of it.

use klamm_core::config::{Config, Roles, Settings};
use klamm_core::flaw::Flaw;
use klamm_core::types::TopicPartition;

use super::super::renamed::Renamed;
use super::super::story::{Expects, Report, Scenario, Topic};
use super::super::words::{Line, SyntaxError, Word, unknown};
use super::{Read, Reader, aliases};
use crate::checkers::Check;
use crate::disk::Latency;
use crate::network::NetworkConfig;

const KEYWORDS: &[&str] = &[
    "title",
    "teaches",
    "machines",
    "brokers",
    "controllers",
    "set",
    "network",
    "disk",
    "segments",
    "topic",
    "producer",
    "consumer",
    "transactor",
    "member",
    "worker",
    "load",
    "patience",
    "expect",
    "with",
    "script",
    "renamed",
];

/// Bounds short enough that a story is told in seconds, and longer than a healthy network and disk take.
fn base() -> Config {
    Config {
        quorum_election_timeout_ms: 300,
        quorum_fetch_timeout_ms: 800,
        quorum_election_backoff_max_ms: 300,
        quorum_request_timeout_ms: 800,
        broker_heartbeat_interval_ms: 200,
        broker_session_timeout_ms: 1_500,
        request_timeout_ms: 1_500,
        replica_lag_time_max_ms: 2_000,
        replica_fetch_wait_max_ms: 100,
        replica_fetch_backoff_ms: 50,
        auto_leader_rebalance: false,
        unclean_election_interval_ms: 1_000,
        offsets_topic_partitions: 1,
        transaction_topic_partitions: 1,
        share_topic_partitions: 1,
        transaction_timeout_check_interval_ms: 200,
        group_initial_rebalance_delay_ms: 100,
        group_min_session_timeout_ms: 100,
        checkpoint_interval_ms: 1_000,
        retention_check_interval_ms: 1_000,
        ..Config::default()
    }
}

/// The head of a file as far as it was read.
pub(super) struct Head<'a> {
    pub(super) scenario: Scenario,
    settings: Vec<(&'a Line, Word, String, String)>,
    segment_bytes: Option<i32>,
}

pub(super) fn read(name: &str, area: &str, text: &str, lines: &[Line], script: &Line) -> Read<Scenario> {
    let mut head = Head { scenario: empty(name, area, text), settings: Vec::new(), segment_bytes: None };
    let mut in_teaches = false;
    for line in lines {
        if line.indent > 0 {
            if !in_teaches {
                return Err(
                    line.error(line.indent + 1, "unexpected indentation; before the script, only the description may continue on indented lines")
                );
            }
            head.scenario.teaches = format!("{} {}", head.scenario.teaches, line.text);
            continue;
        }
        in_teaches = aliases::original(aliases::HEADER, &line.words[0].text) == "teaches";
        head.read_line(line)?;
    }
    head.finish(script)
}

fn empty(name: &str, area: &str, text: &str) -> Scenario {
    Scenario {
        name: name.to_owned(),
        area: area.to_owned(),
        title: String::new(),
        teaches: String::new(),
        text: text.to_owned(),
        expects: Expects::default(),
        machines: Vec::new(),
        config: base(),
        network: NetworkConfig { latency: (200_000, 800_000), per_kib: 1_000, encode: false },
        disk: Latency { sync: (500_000, 2_000_000), ..Latency::default() },
        topics: Vec::new(),
        partitions: Vec::new(),
        clients: Vec::new(),
        loads: Vec::new(),
        patience_ms: 15_000,
        script: Vec::new(),
        renamed: Vec::new(),
    }
}

/// The text behind the first word.
fn rest(line: &Line) -> String {
    line.text.split_once(' ').map_or(String::new(), |(_, rest)| rest.trim().to_owned())
}

impl<'a> Head<'a> {
    fn read_line(&mut self, line: &'a Line) -> Read<()> {
        let mut reader = Reader::new(line);
        let word = reader.word("a keyword")?;
        let keyword = aliases::original(aliases::HEADER, &word.text);
        match keyword {
            "title" => self.scenario.title = rest(line),
            "teaches" => self.scenario.teaches = rest(line),
            "machines" => self.machines(&mut reader, Roles::BOTH)?,
            "brokers" => self.machines(&mut reader, Roles::BROKER)?,
            "controllers" => self.machines(&mut reader, Roles::CONTROLLER)?,
            "set" => {
                let key = reader.word("a key")?;
                reader.keyword("=")?;
                let value = reader.word("a value")?;
                reader.end()?;
                self.settings.push((line, key.clone(), key.text.clone(), value.text.clone()));
            }
            "network" => {
                self.scenario.network.latency = span(&mut reader)?;
                reader.end()?;
            }
            "disk" => self.disk(&mut reader)?,
            "segments" => {
                reader.keyword("of")?;
                let bytes = reader.number("a number of bytes")?;
                reader.end()?;
                self.segment_bytes = Some(bytes);
            }
            "topic" => self.topic(&mut reader)?,
            "producer" | "consumer" | "transactor" | "member" | "worker" => {
                self.client(&mut reader, keyword)?
            }
            "load" => self.load(&mut reader)?,
            "patience" => {
                self.scenario.patience_ms = reader.duration_ms()?;
                reader.end()?;
            }
            "expect" => {
                self.scenario.expects.usual = report(&mut reader)?;
                reader.end()?;
            }
            "with" => self.with(&mut reader)?,
            "renamed" => {
                for (word, old, new) in reader.settings()? {
                    self.scenario.renamed.push(Renamed { old, new, position: (line.number, word.column) });
                }
            }
            other => {
                let known = KEYWORDS.iter().copied().chain(aliases::HEADER.iter().map(|(alias, _)| *alias));
                return reader.wrong(word, unknown("keyword", other, known));
            }
        }
        Ok(())
    }

    fn machines(&mut self, reader: &mut Reader<'_>, roles: Roles) -> Read<()> {
        while let Some(word) = reader.peek() {
            let due = format!("n{}", self.scenario.machines.len());
            if word.text != due {
                return reader.error(format!("nodes must be named n0, n1, ... in order; expected {due:?}"));
            }
            reader.next += 1;
            self.scenario.machines.push(roles);
        }
        if self.scenario.machines.is_empty() { reader.error("expected at least one node") } else { Ok(()) }
    }

    fn disk(&mut self, reader: &mut Reader<'_>) -> Read<()> {
        let what = reader.word("read, write, sync or name")?;
        let disk = &mut self.scenario.disk;
        let place = match what.text.as_str() {
            "read" => &mut disk.read,
            "write" => &mut disk.write,
            "sync" => &mut disk.sync,
            "name" => &mut disk.name,
            other => {
                return reader
                    .wrong(what, unknown("disk operation", other, ["read", "write", "sync", "name"]));
            }
        };
        *place = span(reader)?;
        reader.end()
    }

    fn topic(&mut self, reader: &mut Reader<'_>) -> Read<()> {
        let name = reader.word("the topic's name")?;
        let mut partitions = 1;
        if reader.take("of") {
            partitions = reader.number("a number of partitions")?;
            if !(1..=8).contains(&partitions) {
                return reader.error("a topic in a scenario must have 1 to 8 partitions");
            }
        }
        reader.keyword("on")?;
        let mut replicas = Vec::new();
        while let Some(word) = reader.peek().filter(|word| word.text != "with") {
            reader.next += 1;
            let node: Option<usize> = word.text.strip_prefix('n').and_then(|number| number.parse().ok());
            match node.filter(|node| self.scenario.machines.get(*node).is_some_and(|roles| roles.broker)) {
                Some(node) if replicas.contains(&node) => {
                    return reader.wrong(word, "this broker is listed twice");
                }
                Some(node) => replicas.push(node),
                None => {
                    let brokers =
                        (0..self.scenario.machines.len()).filter(|node| self.scenario.machines[*node].broker);
                    let brokers: Vec<String> = brokers.map(|node| format!("n{node}")).collect();
                    let known = brokers.iter().map(String::as_str);
                    return reader.wrong(word, unknown("broker", &word.text, known));
                }
            }
        }
        if replicas.is_empty() {
            return reader.error("a topic needs at least one replica");
        }
        let mut settings = Vec::new();
        if reader.take("with") {
            for (word, key, value) in reader.settings()? {
                if !TOPIC_KEYS.contains(&key.as_str()) {
                    let message = unknown("topic setting", &key, TOPIC_KEYS.iter().copied());
                    return reader.wrong(&word, message);
                }
                settings.push((key, value));
            }
        }
        for partition in 0..partitions {
            let topic = name.text.as_str().into();
            self.scenario.partitions.push(TopicPartition { topic, partition });
        }
        let topic = Topic { name: name.text.as_str().into(), partitions, replicas, settings };
        self.scenario.topics.push(topic);
        reader.end()
    }

    /// `with FLAW [FLAW ...] expect REPORT`
    fn with(&mut self, reader: &mut Reader<'_>) -> Read<()> {
        let mut flaws = Vec::new();
        while !reader.is_at("expect") {
            let word = reader.word("the name of an injected bug")?;
            let known = Flaw::ALL.iter().map(|flaw| flaw.slug());
            match Flaw::from_slug(&word.text) {
                Some(flaw) => flaws.push(flaw),
                None => return reader.wrong(word, unknown("injected bug", &word.text, known)),
            }
        }
        reader.keyword("expect")?;
        let Some(report) = report(reader)? else {
            return reader.error("an injected bug must cause a violation; name the check that detects it");
        };
        reader.end()?;
        self.scenario.expects.flawed.extend(flaws.into_iter().map(|flaw| (flaw, report.clone())));
        Ok(())
    }

    fn finish(mut self, script: &Line) -> Read<Scenario> {
        let missing = |what: &str| Err(script.error(1, format!("missing {what} before the script")));
        if self.scenario.title.is_empty() {
            return missing("\"title\" line");
        }
        if self.scenario.teaches.is_empty() {
            return missing("\"description\" line");
        }
        let roles = &self.scenario.machines;
        if !roles.iter().any(|roles| roles.broker) || !roles.iter().any(|roles| roles.controller) {
            return missing("\"nodes\" line (or \"brokers\" and \"controllers\" lines)");
        }
        let brokers = roles.iter().filter(|roles| roles.broker).count();
        let factor = i16::try_from(brokers.min(3)).expect("small");
        let config = &mut self.scenario.config;
        config.offsets_topic_replication_factor = factor;
        config.transaction_topic_replication_factor = factor;
        config.transaction_topic_min_isr = i32::from(factor.max(2)) - 1;
        config.share_topic_replication_factor = factor;
        config.share_topic_min_isr = i32::from(factor.max(2)) - 1;
        for (line, word, key, value) in self.settings {
            let config = core::mem::take(&mut self.scenario.config);
            let error = |message: String| Err::<Scenario, SyntaxError>(line.error(word.column, message));
            match Settings::from_properties(config, [(&key, &value)]) {
                Ok(settings) if settings.unknown.is_empty() => self.scenario.config = settings.config,
                Ok(_) => {
                    return error(unknown("configuration key", &key, CONFIG_KEYS.iter().copied()));
                }
                Err(errors) => {
                    let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
                    return error(texts.join("; "));
                }
            }
        }
        if let Some(bytes) = self.segment_bytes {
            // Below what a file with settings may say.
            let config = &mut self.scenario.config;
            config.topic.segment_bytes = bytes;
            config.offsets_topic_segment_bytes = bytes;
            config.transaction_topic_segment_bytes = bytes;
            config.share_topic_segment_bytes = bytes;
        }
        Ok(self.scenario)
    }
}

/// Keys that scenarios set, for suggestions; every key of a `server.properties` is taken.
const CONFIG_KEYS: &[&str] = &[
    "replica.lag.time.max.ms",
    "broker.session.timeout.ms",
    "broker.heartbeat.interval.ms",
    "replica.fetch.max.bytes",
    "replica.fetch.wait.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "klamm.flush.policy",
    "log.segment.bytes",
    "metadata.log.max.record.bytes.between.snapshots",
    "metadata.log.max.snapshot.interval.ms",
    "request.timeout.ms",
    "group.initial.rebalance.delay.ms",
    "controller.quorum.request.timeout.ms",
    "transaction.partition.verification.enable",
    "auto.leader.rebalance.enable",
    "unclean.leader.election.interval.ms",
    "replica.fetch.backoff.ms",
    "log.cleaner.backoff.ms",
    "log.retention.check.interval.ms",
];

/// Settings of topics that a scenario may name.
pub(super) const TOPIC_KEYS: &[&str] = &[
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "klamm.flush.policy",
    "segment.bytes",
    "segment.ms",
    "index.interval.bytes",
    "file.delete.delay.ms",
    "message.timestamp.type",
    "cleanup.policy",
    "delete.retention.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "max.compaction.lag.ms",
    "retention.ms",
    "retention.bytes",
];

fn span(reader: &mut Reader<'_>) -> Read<(u64, u64)> {
    let low = reader.duration()?;
    let high = if reader.take("to") { reader.duration()? } else { low };
    if low > high { reader.error("the shorter duration must come first") } else { Ok((low, high)) }
}

/// `holds`, or checks and what they have to be about.
fn report(reader: &mut Reader<'_>) -> Read<Option<Report>> {
    if reader.take("holds") || reader.take("no-violation") {
        return Ok(None);
    }
    let mut checks = Vec::new();
    loop {
        let word = reader.word("\"no-violation\" or a check")?;
        let known = Check::ALL.iter().map(|check| check.code()).chain(["no-violation", "holds"]);
        match Check::ALL.iter().find(|check| check.code() == word.text) {
            Some(check) => checks.push(*check),
            None => return reader.wrong(word, unknown("check", &word.text, known)),
        }
        if !reader.take("or") {
            break;
        }
    }
    let text = if reader.take("about") { reader.quoted("the text of the violation")? } else { String::new() };
    Ok(Some(Report { checks, text }))
}
