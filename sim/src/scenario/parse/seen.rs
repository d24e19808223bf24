//! What clients have seen, what has become of records, and what can be asked about a run.

use klamm_wire::{ErrorCode, Str};

use super::super::measure::{Choice, Measure};
use super::super::story::{Action, ClientKind, Condition, Nodes, RecordIs, Seen, Step, Verb};
use super::super::words::unknown;
use super::{Names, Read, Reader};

/// Words that end a list of records.
const BEHIND_RECORDS: [&str; 5] = ["and", "then", "within", "twice", "before"];

const MEASURES: [&str; 14] = [
    "leader",
    "isr",
    "epoch",
    "records",
    "end",
    "high",
    "offset",
    "copies",
    "acknowledged",
    "lost",
    "number",
    "response",
    "answer",
    "committed",
];

impl Names<'_> {
    /// `CLIENT has read ...`, `CLIENT has heard CODE`, `CLIENT shares a record with CLIENT`
    pub(super) fn client_seen(&self, reader: &mut Reader<'_>, client: usize) -> Read<Option<Condition>> {
        let seen = if reader.take("shares") {
            reader.keyword("a")?;
            reader.keyword("record")?;
            reader.keyword("with")?;
            Seen::Shares(client, self.client_named(reader)?)
        } else if reader.take("has") {
            if reader.take("received") || reader.take("heard") {
                Seen::HasHeard(client, code(reader)?)
            } else {
                reader.keyword("read")?;
                self.has_read(reader, client)?
            }
        } else {
            return Ok(None);
        };
        Ok(Some(Condition::Seen(seen)))
    }

    fn has_read(&self, reader: &mut Reader<'_>, client: usize) -> Read<Seen> {
        let mut records = vec![self.record(reader)?];
        while reader.peek().is_some_and(|word| !BEHIND_RECORDS.contains(&word.text.as_str())) {
            records.push(self.record(reader)?);
        }
        let alone = if records.len() == 1 { records.first().cloned() } else { None };
        match alone {
            Some(record) if reader.take("twice") => Ok(Seen::HasReadTwice(client, record)),
            Some(record) if reader.take("before") => {
                Ok(Seen::HasReadBefore(client, record, self.record(reader)?))
            }
            _ => Ok(Seen::HasRead(client, records)),
        }
    }

    /// `CONDITION [then CONDITION ...]`, to the end of the line.
    pub(crate) fn goal(&self, reader: &mut Reader<'_>) -> Read<Vec<Condition>> {
        let mut conditions = vec![self.condition(reader)?];
        while reader.take("then") {
            conditions.push(self.condition(reader)?);
        }
        reader.end()?;
        Ok(conditions)
    }

    fn group(&self, reader: &mut Reader<'_>) -> Read<Str> {
        let group = reader.word("a group")?;
        let groups = self.scenario.clients.iter().filter_map(|client| client.kind.group());
        let groups: Vec<String> = groups.map(ToString::to_string).collect();
        if groups.contains(&group.text) {
            return Ok(group.text.as_str().into());
        }
        let known = groups.iter().map(String::as_str);
        reader.wrong(group, unknown("group", &group.text, known))
    }

    /// `record a is ...`, `some record is ...`, `group G has committed 5 of t-0`
    pub(super) fn record_seen(&self, reader: &mut Reader<'_>) -> Read<Option<Condition>> {
        if reader.take("group") {
            let group = self.group(reader)?;
            reader.keyword("has")?;
            reader.keyword("committed")?;
            let offset = reader.number("an offset")?;
            reader.keyword("of")?;
            let partition = reader.partition(self.scenario)?;
            return Ok(Some(Condition::Seen(Seen::HasCommitted(group, partition, offset))));
        }
        let record = if reader.take("some") {
            reader.keyword("record")?;
            None
        } else if reader.take("record") {
            Some(self.record(reader)?)
        } else {
            return Ok(None);
        };
        reader.keyword("is")?;
        let word = reader.word("acknowledged, lost, in or twice in")?;
        let is = match word.text.as_str() {
            "acknowledged" => RecordIs::Acknowledged,
            "lost" => RecordIs::Lost,
            "in" => RecordIs::In(reader.partition(self.scenario)?),
            "twice" => {
                reader.keyword("in")?;
                RecordIs::TwiceIn(reader.partition(self.scenario)?)
            }
            other => {
                let known = ["acknowledged", "lost", "in", "twice"];
                return reader.wrong(word, unknown("record state", other, known));
            }
        };
        Ok(Some(Condition::Seen(Seen::Record(record, is))))
    }

    /// A record that the script sends. While the script itself is read, nobody knows yet which there will be.
    fn record(&self, reader: &mut Reader<'_>) -> Read<String> {
        let word = reader.word("the name of a record")?;
        let known = records_of(&self.scenario.script);
        if self.scenario.script.is_empty() || known.contains(&word.text.as_str()) {
            return Ok(word.text.clone());
        }
        reader.wrong(word, unknown("record", &word.text, known))
    }

    fn client_named(&self, reader: &mut Reader<'_>) -> Read<usize> {
        let word = reader.word("a client")?;
        let clients = &self.scenario.clients;
        let found = clients.iter().position(|client| client.name == word.text);
        let known = clients.iter().map(|client| client.name.as_str());
        found.map_or_else(|| reader.wrong(word, unknown("client", &word.text, known)), Ok)
    }

    /// What is asked about a run, to the end of the line.
    pub(crate) fn measure(&self, reader: &mut Reader<'_>) -> Read<Measure> {
        let word = reader.word("a quantity")?;
        let any = |reader: &mut Reader<'_>| {
            reader.keyword("of")?;
            reader.any_partition(self.scenario)
        };
        let measure = match word.text.as_str() {
            "which" => Measure::Which(Vec::new()),
            "leader" => Measure::Leader(any(reader)?),
            "isr" => {
                reader.keyword("of")?;
                let partition = reader.partition(self.scenario)?;
                Measure::InSync(self.scenario.partitions[partition].clone())
            }
            "epoch" => Measure::Epoch(any(reader)?),
            "records" if reader.take("read") => {
                reader.keyword("by")?;
                Measure::ReadBy(self.client_named(reader)?)
            }
            "records" => Measure::Records(any(reader)?, self.on(reader)?),
            "end" => Measure::End(any(reader)?, self.on(reader)?),
            "high" => {
                reader.keyword("watermark")?;
                Measure::HighWatermark(any(reader)?, self.on(reader)?)
            }
            "offset" | "copies" => {
                reader.keyword("of")?;
                let record = self.record(reader)?;
                reader.keyword("in")?;
                let partition = reader.any_partition(self.scenario)?;
                if word.text == "offset" {
                    Measure::Offset(record, partition)
                } else {
                    Measure::Copies(record, partition)
                }
            }
            "acknowledged" | "lost" => {
                reader.keyword("records")?;
                Measure::Fates { lost: word.text == "lost", is_counted: false }
            }
            "number" => {
                reader.keyword("of")?;
                let lost = reader.take("lost");
                if !lost {
                    reader.keyword("acknowledged")?;
                }
                reader.keyword("records")?;
                Measure::Fates { lost, is_counted: true }
            }
            "response" | "answer" => {
                reader.keyword("to")?;
                Measure::Heard(self.client_named(reader)?)
            }
            "committed" => {
                reader.keyword("offset")?;
                reader.keyword("of")?;
                let group = self.group(reader)?;
                reader.keyword("in")?;
                Measure::Committed(group, reader.partition(self.scenario)?)
            }
            "partitions" => {
                reader.keyword("of")?;
                let column = reader.column();
                let client = self.client_named(reader)?;
                if !matches!(self.scenario.clients[client].kind, ClientKind::Member { .. }) {
                    return Err(reader.line.error(column, "only members of a group own partitions"));
                }
                Measure::Owned(client)
            }
            other => {
                let known = MEASURES.into_iter().chain(["partitions", "which"]);
                return reader.wrong(word, unknown("quantity", other, known));
            }
        };
        reader.end()?;
        Ok(measure)
    }

    /// `[on MACHINE]`
    fn on(&self, reader: &mut Reader<'_>) -> Read<Option<Nodes>> {
        if reader.take("on") { self.nodes(reader).map(Some) } else { Ok(None) }
    }

    /// `choice NAME if CONDITION`, `choice NAME once CONDITION`, behind the first word.
    pub(crate) fn choice(&self, reader: &mut Reader<'_>) -> Read<Choice> {
        let name = reader.word("a name for the choice")?.text.clone();
        let is_once = reader.take("once");
        if !is_once {
            reader.keyword("if")?;
        }
        let condition = self.condition(reader)?;
        reader.end()?;
        Ok(Choice { name, condition, is_once })
    }
}

fn code(reader: &mut Reader<'_>) -> Read<Option<ErrorCode>> {
    let word = reader.word("an error code, NONE or nothing")?;
    if word.text == "nothing" {
        return Ok(None);
    }
    let known = ErrorCode::ALL.iter().map(|code| code.name());
    let found = ErrorCode::ALL.iter().find(|code| code.name() == word.text);
    found.map_or_else(|| reader.wrong(word, unknown("error code", &word.text, known)), |code| Ok(Some(*code)))
}

/// Records that a script names when it sends them.
pub(crate) fn records_of(script: &[Step]) -> Vec<&str> {
    let mut records = Vec::new();
    for step in script {
        match &step.action {
            Action::When(_, steps) => records.extend(records_of(steps)),
            Action::Client { verb: Verb::Send { labels, .. }, .. } => {
                records.extend(labels.iter().map(String::as_str));
            }
            _ => {}
        }
    }
    records
}
