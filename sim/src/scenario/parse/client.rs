//! What clients do.

use klamm_wire::ErrorCode;

use super::super::story::{Action, ClientKind, Decision, Hears, Nodes, Protocol, Verb};
use super::super::words::{Word, unknown};
use super::administration::ADMINISTRATION;
use super::script::KEYWORDS;
use super::{Names, Read, Reader, aliases};

impl Names<'_> {
    /// `CLIENT VERB ... [and hears WHAT]`
    pub(super) fn client(&self, reader: &mut Reader<'_>, word: &Word, waits: bool) -> Read<Action> {
        let keyword = self.step_keyword(&word.text);
        if ADMINISTRATION.contains(&keyword) {
            return self.administration(reader, keyword, waits);
        }
        let clients = &self.scenario.clients;
        let Some(client) = clients.iter().position(|client| client.name == word.text) else {
            let known = clients.iter().map(|client| client.name.as_str()).chain(KEYWORDS.iter().copied());
            let known = known.chain(aliases::STEPS.iter().map(|(alias, _)| *alias));
            let kind = if waits { "client or step" } else { "client" };
            return reader.wrong(word, unknown(kind, &word.text, known));
        };
        let verb = reader.word("an action")?;
        if matches!(verb.text.as_str(), "receives" | "hears") {
            let hears = self.hears(reader)?;
            reader.end()?;
            return Ok(Action::Client { client, verb: Verb::Hear, hears, waits: true });
        }
        let verb = match &clients[client].kind {
            ClientKind::Producer { .. } => self.producer(reader, verb)?,
            ClientKind::Transactor { .. } => self.transactor(reader, verb)?,
            ClientKind::Consumer { group: None, .. } if verb.text == "resumes" => {
                let name = &word.text;
                let message = format!("{name} has no group: write \"consumer {name} of ... with group=g\"");
                return reader.wrong(verb, message);
            }
            ClientKind::Consumer { partition, .. } => self.consumer(reader, verb, *partition)?,
            ClientKind::Member { protocol: Protocol::Share, .. } => self.sharer(reader, verb)?,
            ClientKind::Member { .. } | ClientKind::Admin => self.member(reader, verb)?,
            ClientKind::Worker { .. } => self.worker(reader, verb)?,
        };
        let hears = self.and_hears(reader)?;
        Ok(Action::Client { client, verb, hears, waits })
    }

    /// The end of a step: `[and hears WHAT]`
    pub(super) fn and_hears(&self, reader: &mut Reader<'_>) -> Read<Hears> {
        let mut hears = Hears::Success;
        if reader.take("and") {
            if !reader.take("hears") {
                reader.keyword("receives")?;
            }
            hears = self.hears(reader)?;
        }
        reader.end()?;
        Ok(hears)
    }

    fn hears(&self, reader: &mut Reader<'_>) -> Read<Hears> {
        let word = reader.word("an error code, NONE, nothing or anything")?;
        match word.text.as_str() {
            "nothing" => return Ok(Hears::Nothing),
            "anything" => return Ok(Hears::Anything),
            _ => {}
        }
        let known = ErrorCode::ALL.iter().map(|code| code.name());
        match ErrorCode::ALL.iter().find(|code| code.name() == word.text) {
            Some(code) => Ok(Hears::Code(*code)),
            None => reader.wrong(word, unknown("error code", &word.text, known)),
        }
    }

    pub(super) fn via(&self, reader: &mut Reader<'_>) -> Read<Option<Nodes>> {
        if reader.take("via") { self.nodes(reader).map(Some) } else { Ok(None) }
    }

    /// Names of records, up to a word that goes on.
    fn labels(reader: &mut Reader<'_>) -> Read<Vec<String>> {
        let mut labels = Vec::new();
        while let Some(word) =
            reader.peek().filter(|word| !["via", "to", "from", "and", "for"].contains(&word.text.as_str()))
        {
            reader.next += 1;
            labels.push(word.text.clone());
        }
        if labels.is_empty() { reader.error("expected at least one record name") } else { Ok(labels) }
    }

    fn producer(&self, reader: &mut Reader<'_>, verb: &Word) -> Read<Verb> {
        match verb.text.as_str() {
            "sends" => Ok(Verb::Send { labels: Self::labels(reader)?, to: None, via: self.via(reader)? }),
            "retries" => Ok(Verb::Retry { via: self.via(reader)? }),
            "creates" => self.creation(reader),
            other => {
                let known = ["sends", "retries", "creates", "receives", "hears"];
                reader.wrong(verb, unknown("producer action", other, known))
            }
        }
    }

    fn transactor(&self, reader: &mut Reader<'_>, verb: &Word) -> Read<Verb> {
        match verb.text.as_str() {
            "begins" => Ok(Verb::Begin),
            "restarts" => Ok(Verb::Restart),
            "commits" => Ok(Verb::End { commit: true }),
            "aborts" => Ok(Verb::End { commit: false }),
            "cancels" => Ok(Verb::LetGo),
            "lets" => {
                reader.keyword("go")?;
                Ok(Verb::LetGo)
            }
            "retries" => Ok(Verb::Retry { via: self.via(reader)? }),
            "sends" if reader.take("offset") => {
                let offset = reader.number("an offset")?;
                reader.keyword("of")?;
                Ok(Verb::SendOffset { partition: reader.partition(self.scenario)?, offset })
            }
            "sends" => {
                let labels = Self::labels(reader)?;
                reader.keyword("to")?;
                let to = Some(reader.partition(self.scenario)?);
                Ok(Verb::Send { labels, to, via: self.via(reader)? })
            }
            other => {
                let known = [
                    "begins", "sends", "retries", "commits", "aborts", "restarts", "cancels", "lets",
                    "receives", "hears",
                ];
                reader.wrong(verb, unknown("transactional producer action", other, known))
            }
        }
    }

    fn consumer(&self, reader: &mut Reader<'_>, verb: &Word, partition: usize) -> Read<Verb> {
        match verb.text.as_str() {
            "reads" if reader.take("nothing") => {
                let mut ms = 300;
                if reader.take("for") {
                    ms = reader.duration_ms()?;
                }
                Ok(Verb::ReadNothing { ms, via: self.via(reader)? })
            }
            "reads" | "polls" if verb.text == "polls" || reader.take("on") => {
                let ms = if reader.take("for") { reader.duration_ms()? } else { 500 };
                Ok(Verb::ReadOn { ms })
            }
            "resumes" => Ok(Verb::Resume),
            "commits" if reader.peek().is_none_or(|word| word.text == "and") => Ok(Verb::CommitRead),
            "reads" => Ok(Verb::Read { labels: Self::labels(reader)?, via: self.via(reader)? }),
            "rewinds" => Ok(Verb::StartOver),
            "starts" => {
                reader.keyword("over")?;
                Ok(Verb::StartOver)
            }
            "commits" => Ok(Verb::CommitOffset { partition, offset: reader.number("an offset")? }),
            "finds" => {
                reader.keyword("offset")?;
                let stable = reader.take("stable");
                let none = reader.take("none");
                let offset = if none { None } else { Some(reader.number("an offset or none")?) };
                Ok(Verb::FindOffset { partition, offset, stable })
            }
            "creates" => self.creation(reader),
            "gets" => {
                for keyword in ["a", "token", "for"] {
                    reader.keyword(keyword)?;
                }
                Ok(Verb::Token { ms: reader.duration_ms()? })
            }
            other => {
                let known = [
                    "reads", "polls", "rewinds", "starts", "resumes", "commits", "finds", "creates", "gets",
                    "receives", "hears",
                ];
                reader.wrong(verb, unknown("consumer action", other, known))
            }
        }
    }

    fn member(&self, reader: &mut Reader<'_>, verb: &Word) -> Read<Verb> {
        match verb.text.as_str() {
            "joins" => Ok(Verb::Join),
            "heartbeats" => Ok(Verb::Heartbeat),
            "leaves" => Ok(Verb::Leave),
            "owns" => {
                let mut owned = Vec::new();
                if !reader.take("nothing") {
                    while reader.peek().is_some() {
                        owned.push(reader.partition(self.scenario)?);
                    }
                }
                owned.sort_unstable();
                Ok(Verb::Owns(owned))
            }
            "commits" => {
                let offset = reader.number("an offset")?;
                reader.keyword("of")?;
                Ok(Verb::CommitOffset { partition: reader.partition(self.scenario)?, offset })
            }
            other => {
                let known = ["joins", "heartbeats", "commits", "leaves", "owns", "receives", "hears"];
                reader.wrong(verb, unknown("group member action", other, known))
            }
        }
    }

    /// A member of a share group.
    fn sharer(&self, reader: &mut Reader<'_>, verb: &Word) -> Read<Verb> {
        let decision = match verb.text.as_str() {
            "joins" => return Ok(Verb::Join),
            "heartbeats" => return Ok(Verb::Heartbeat),
            "leaves" => return Ok(Verb::Leave),
            "takes" => {
                let nothing = reader.take("nothing");
                let labels = if nothing { Vec::new() } else { Self::labels(reader)? };
                reader.keyword("from")?;
                let partition = reader.partition(self.scenario)?;
                let ms = match nothing {
                    true if reader.take("for") => Some(reader.duration_ms()?),
                    true => Some(300),
                    false => None,
                };
                return Ok(Verb::Take { labels, partition, ms });
            }
            "accepts" => Decision::Accept,
            "releases" => Decision::Release,
            "rejects" => Decision::Reject,
            other => {
                let known = [
                    "joins",
                    "takes",
                    "accepts",
                    "releases",
                    "rejects",
                    "heartbeats",
                    "leaves",
                    "receives",
                    "hears",
                ];
                return reader.wrong(verb, unknown("share group member action", other, known));
            }
        };
        Ok(Verb::Decide { labels: Self::labels(reader)?, decision })
    }

    /// Who processes records in transactions.
    fn worker(&self, reader: &mut Reader<'_>, verb: &Word) -> Read<Verb> {
        match verb.text.as_str() {
            "reads" => Ok(Verb::Read { labels: vec![reader.word("a record")?.text.clone()], via: None }),
            "commits" => Ok(Verb::End { commit: true }),
            "aborts" => Ok(Verb::End { commit: false }),
            other => reader.wrong(
                verb,
                unknown("worker action", other, ["reads", "commits", "aborts", "receives", "hears"]),
            ),
        }
    }
}
