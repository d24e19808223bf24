//! Clients in the head of a file: those that the script tells what to do, and those that work by themselves.

use klamm_wire::Str;

use super::super::story::{Client, ClientKind, Load, Protocol};
use super::super::words::unknown;
use super::head::Head;
use super::{Read, Reader, duration};
use crate::ledger::PartitionId;

/// Whether a client is the library that programs use.
const CLIENTS: &[(&str, bool)] = &[("klamm", true), ("plain", false)];

const PROTOCOLS: &[(&str, Protocol)] = &[
    ("classic", Protocol::Classic),
    ("consumer", Protocol::Consumer),
    ("streams", Protocol::Streams),
    ("share", Protocol::Share),
];

impl Head<'_> {
    pub(super) fn client(&mut self, reader: &mut Reader<'_>, kind: &str) -> Read<()> {
        let name = reader.word("the client's name")?;
        let is_taken = self.scenario.clients.iter().any(|client| client.name == name.text);
        if is_taken || name.text.strip_prefix('n').is_some_and(|rest| rest.parse::<u32>().is_ok()) {
            return reader.wrong(name, "this name is already in use");
        }
        let (mut timeout_ms, mut request_ms) = (3_000, None);
        let (mut user, mut is_program) = (None, kind == "worker");
        let (mut login, mut token_of) = (None, None);
        let kind = match kind {
            "producer" => {
                reader.keyword("to")?;
                let partition = reader.partition(&self.scenario)?;
                let (mut acks, mut is_idempotent) = (-1, None);
                let keys = ["acks", "idempotent", "client", "user", "request.timeout", "timeout"];
                options(reader, &keys, |key, value| {
                    match key {
                        "acks" => acks = one_of(value, &[("all", -1), ("1", 1), ("0", 0)])?,
                        "idempotent" => is_idempotent = Some(truth(value)?),
                        "client" => is_program = one_of(value, CLIENTS)?,
                        "user" => user = Some(value.to_owned()),
                        "request.timeout" => request_ms = Some(millis(value)?),
                        _ => timeout_ms = millis(value)?,
                    }
                    Ok(())
                })?;
                ClientKind::Producer { partition, acks, is_idempotent: is_idempotent.unwrap_or(acks == -1) }
            }
            "consumer" => {
                reader.keyword("of")?;
                let partition = reader.partition(&self.scenario)?;
                let (mut is_committed, mut group) = (false, None);
                let others = &self.scenario.clients;
                let keys = ["isolation", "group", "client", "user", "login", "token", "timeout"];
                options(reader, &keys, |key, value| {
                    match key {
                        "login" => login = Some(value.to_owned()),
                        "token" => {
                            let is_known = others.iter().any(|client| client.name == value);
                            token_of = Some(value.to_owned()).filter(|_| is_known);
                            token_of.as_ref().ok_or_else(|| "a client that is declared above".to_owned())?;
                        }
                        "client" => is_program = one_of(value, CLIENTS)?,
                        "user" => user = Some(value.to_owned()),
                        "isolation" => {
                            is_committed =
                                one_of(value, &[("read_committed", true), ("read_uncommitted", false)])?;
                        }
                        "group" => group = Some(Str::from(value)),
                        _ => timeout_ms = millis(value)?,
                    }
                    Ok(())
                })?;
                ClientKind::Consumer { partition, is_committed, group }
            }
            "transactor" => {
                let (mut id, mut is_old, mut limit_ms) = (Str::from(name.text.as_str()), false, 60_000);
                let mut group = None;
                let keys = [
                    "id",
                    "group",
                    "transaction.version",
                    "transaction.timeout",
                    "request.timeout",
                    "timeout",
                ];
                options(reader, &keys, |key, value| {
                    match key {
                        "id" => id = value.into(),
                        "group" => group = Some(Str::from(value)),
                        "transaction.version" => is_old = one_of(value, &[("1", true), ("2", false)])?,
                        "transaction.timeout" => limit_ms = millis(value)?,
                        "request.timeout" => request_ms = Some(millis(value)?),
                        _ => timeout_ms = millis(value)?,
                    }
                    Ok(())
                })?;
                let timeout_ms = i32::try_from(limit_ms).unwrap_or(i32::MAX);
                ClientKind::Transactor { id, is_old, timeout_ms, group }
            }
            "worker" => {
                reader.keyword("of")?;
                let partition = reader.partition(&self.scenario)?;
                let mut group = Str::from("workers");
                options(reader, &["group", "timeout"], |key, value| {
                    match key {
                        "group" => group = value.into(),
                        _ => timeout_ms = millis(value)?,
                    }
                    Ok(())
                })?;
                ClientKind::Worker { partition, group }
            }
            _ => {
                reader.keyword("of")?;
                let group = Str::from(reader.word("a group")?.text.as_str());
                let (mut session_ms, mut protocol) = (2_000, Protocol::Classic);
                options(reader, &["protocol", "session", "timeout"], |key, value| {
                    match key {
                        "protocol" => protocol = one_of(value, PROTOCOLS)?,
                        "session" => session_ms = millis(value)?,
                        _ => timeout_ms = millis(value)?,
                    }
                    Ok(())
                })?;
                let session_ms = i32::try_from(session_ms).unwrap_or(i32::MAX);
                ClientKind::Member { group, session_ms, protocol }
            }
        };
        let name = name.text.clone();
        let client = Client {
            name,
            kind,
            timeout_ms,
            request_ms,
            user,
            login,
            token_of,
            is_program,
            former_name: None,
        };
        self.scenario.clients.push(client);
        Ok(())
    }

    pub(super) fn load(&mut self, reader: &mut Reader<'_>) -> Read<()> {
        let kind = reader.word("a client type")?;
        let known = ["producer", "consumer", "transactor", "member", "committer"];
        if !known.contains(&kind.text.as_str()) {
            return reader.wrong(kind, unknown("client type", &kind.text, known));
        }
        reader.keyword(if kind.text == "producer" || kind.text == "transactor" { "to" } else { "of" })?;
        let mut partitions: Vec<PartitionId> = Vec::new();
        while let Some(word) = reader.peek().filter(|word| word.text != "with") {
            reader.next += 1;
            partitions.push(reader.partition_named(&self.scenario, word)?);
        }
        if partitions.is_empty() {
            return reader.error("expected at least one partition");
        }
        let (mut acks, mut is_idempotent, mut records, mut pause_ms) = (-1, None, 100_000, 20);
        let (mut is_old, mut transactions, mut limit_ms) = (false, 100_000, 60_000);
        let (mut group, mut session_ms) = (0, 2_000);
        let keys = [
            "acks",
            "idempotent",
            "records",
            "pause",
            "transaction.version",
            "transactions",
            "transaction.timeout",
            "group",
            "session",
        ];
        options(reader, &keys, |key, value| {
            match key {
                "acks" => acks = one_of(value, &[("all", -1), ("1", 1), ("0", 0)])?,
                "idempotent" => is_idempotent = Some(truth(value)?),
                "records" => records = value.parse().map_err(|_| "a number of records".to_owned())?,
                "pause" => pause_ms = millis(value)?,
                "transaction.version" => is_old = one_of(value, &[("1", true), ("2", false)])?,
                "transactions" => {
                    transactions = value.parse().map_err(|_| "a number of transactions".to_owned())?
                }
                "transaction.timeout" => limit_ms = millis(value)?,
                "group" => group = value.parse().map_err(|_| "the number of a group".to_owned())?,
                _ => session_ms = millis(value)?,
            }
            Ok(())
        })?;
        let int = |value: u64| i32::try_from(value).unwrap_or(i32::MAX);
        self.scenario.loads.push(match kind.text.as_str() {
            "producer" => {
                let is_idempotent = is_idempotent.unwrap_or(acks == -1);
                Load::Producer { partitions, acks, is_idempotent, records, pause_ms }
            }
            "consumer" => Load::Consumer { partitions },
            "transactor" => {
                Load::Transactor { partitions, is_old, transactions, timeout_ms: int(limit_ms), pause_ms }
            }
            "member" => Load::Member { group, partitions, session_ms: int(session_ms), pause_ms },
            _ => Load::Committer { partitions, pause_ms },
        });
        Ok(())
    }
}

/// `with KEY=VALUE ...`, if the line goes on.
fn options(
    reader: &mut Reader<'_>,
    known: &[&str],
    mut set: impl FnMut(&str, &str) -> Result<(), String>,
) -> Read<()> {
    if reader.peek().is_none() {
        return Ok(());
    }
    reader.keyword("with")?;
    for (word, key, value) in reader.settings()? {
        if !known.contains(&key.as_str()) {
            return reader.wrong(&word, unknown("client option", &key, known.iter().copied()));
        }
        if let Err(expected) = set(&key, &value) {
            return reader.wrong(&word, format!("invalid value {value:?} for {key}; expected {expected}"));
        }
    }
    Ok(())
}

fn one_of<T: Copy>(value: &str, known: &[(&str, T)]) -> Result<T, String> {
    let found = known.iter().find(|(word, _)| *word == value).map(|(_, meaning)| *meaning);
    found.ok_or_else(|| known.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(" or "))
}

fn truth(value: &str) -> Result<bool, String> {
    one_of(value, &[("true", true), ("false", false)])
}

fn millis(value: &str) -> Result<u64, String> {
    duration(value).map(|nanos| nanos / 1_000_000).ok_or_else(|| "a duration such as 500ms".to_owned())
}
