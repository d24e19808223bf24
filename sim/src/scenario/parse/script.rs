//! The script: one step a line; a `when` has steps of its own, indented below it.

use klamm_core::edge::ListenerKind;

use super::super::story::{Action, Fault, Harm, Scenario, Step};
use super::super::words::{Line, unknown};
use super::administration::ADMINISTRATION;
use super::{Names, Read, Reader, aliases};
use crate::faults::{Mix, Wanted};

/// Words that begin a step, beside the names of clients.
pub(super) const KEYWORDS: &[&str] = &[
    "let",
    "wait",
    "expect",
    "when",
    "meanwhile",
    "moment",
    "goal",
    "kill",
    "power",
    "start",
    "stop",
    "pause",
    "resume",
    "rot",
    "cut",
    "stall",
    "refuse",
    "delay",
    "heal",
    "hold",
    "lose",
    "release",
    "strike",
    "slow",
    "fail",
    "sound",
    "alter",
    "create",
    "delete",
    "elect",
    "move",
    "carry",
    "upgrade",
    "add",
    "remove",
    "allow",
    "deny",
    "forget",
    "limit",
];

pub(super) fn read(scenario: &Scenario, lines: &[Line]) -> Read<Vec<Step>> {
    let mut names = Names::new(scenario);
    block(&mut names, lines, false)
}

/// Steps of one indentation.
fn block(names: &mut Names<'_>, lines: &[Line], is_inner: bool) -> Read<Vec<Step>> {
    let mut steps = Vec::new();
    let Some(first) = lines.first() else { return Ok(steps) };
    let mut at = 0;
    while at < lines.len() {
        let line = &lines[at];
        if line.indent != first.indent {
            let message = format!(
                "inconsistent indentation: this step starts in column {}, the previous ones in column {}",
                line.indent + 1,
                first.indent + 1
            );
            return Err(line.error(line.indent + 1, message));
        }
        let below = lines[at + 1..].iter().take_while(|line| line.indent > first.indent).count();
        let inner = &lines[at + 1..at + 1 + below];
        let mut reader = Reader::new(line);
        let action = if reader.take("when") {
            if is_inner {
                return Err(line.error(line.indent + 1, "\"when\" blocks cannot be nested"));
            }
            let condition = names.condition(&mut reader)?;
            reader.end()?;
            if inner.is_empty() {
                return Err(line.error(line.end, "expected indented steps below \"when\""));
            }
            Action::When(condition, block(names, inner, true)?)
        } else {
            if let Some(line) = inner.first() {
                return Err(
                    line.error(line.indent + 1, "unexpected indentation; only \"when\" has indented steps")
                );
            }
            let action = names.action(&mut reader)?;
            let waits =
                matches!(&action, Action::Wait(_) | Action::Until(..) | Action::Client { waits: true, .. });
            if is_inner && waits {
                return Err(line.error(
                    line.indent + 1,
                    "a step in a \"when\" block cannot wait; start a client step with \"meanwhile\"",
                ));
            }
            action
        };
        steps.push(Step { line: line.number, text: line.text.clone(), action });
        at += 1 + below;
    }
    Ok(steps)
}

impl Names<'_> {
    /// The keyword that the first word of a step means, unless it is the name of a client.
    pub(super) fn step_keyword<'w>(&self, word: &'w str) -> &'w str {
        let is_client = self.scenario.clients.iter().any(|client| client.name == word);
        if is_client { word } else { aliases::original(aliases::STEPS, word) }
    }

    fn action(&mut self, reader: &mut Reader<'_>) -> Read<Action> {
        let word = reader.word("a step")?;
        let is_client = self.scenario.clients.iter().any(|client| client.name == word.text);
        let fault = match self.step_keyword(&word.text) {
            "let" => return self.naming(reader),
            "wait" if reader.take("until") => {
                let condition = self.condition(reader)?;
                let within = if reader.take("within") { Some(reader.duration_ms()?) } else { None };
                reader.end()?;
                return Ok(Action::Until(condition, within));
            }
            "wait" => {
                let nanos = reader.duration()?;
                reader.end()?;
                return Ok(Action::Wait(nanos));
            }
            "expect" => {
                let condition = self.condition(reader)?;
                reader.end()?;
                return Ok(Action::Expect(condition));
            }
            "moment" if !is_client => {
                let name = reader.word("a name for this moment")?;
                if self.moments.contains(&name.text) {
                    return reader.wrong(name, "another moment has this name");
                }
                self.moments.push(name.text.clone());
                reader.end()?;
                return Ok(Action::Moment(name.text.clone()));
            }
            "goal" if !is_client => {
                let is_now = reader.take("now");
                return Ok(Action::Goal(self.goal(reader)?, is_now));
            }
            "meanwhile" => {
                let word = reader.word("a client")?;
                return self.client(reader, word, false);
            }
            verb if ADMINISTRATION.contains(&verb) => return self.administration(reader, verb, true),
            "strike" => return self.wanted(reader),
            "kill" => Fault::Kill(self.node_list(reader)?),
            "power" => {
                reader.keyword("off")?;
                let nodes = self.node_list(reader)?;
                let at_worst = reader.take("at");
                if at_worst {
                    reader.keyword("worst")?;
                }
                Fault::PowerOff { nodes, at_worst }
            }
            "start" => Fault::Start(self.node_list(reader)?),
            "stop" => Fault::Stop(self.node_list(reader)?),
            "pause" => Fault::Pause(self.node_list(reader)?),
            "resume" => Fault::Resume(self.node_list(reader)?),
            "cut" => self.links(reader, Harm::Cut)?,
            "stall" => self.links(reader, Harm::Stall)?,
            "refuse" => self.links(reader, Harm::Refuse)?,
            "delay" => self.links(reader, Harm::Delay(1))?,
            "heal" => {
                let mut name = None;
                if let Some(word) = reader.peek() {
                    reader.next += 1;
                    if !self.harms.contains(&word.text) {
                        let known = self.harms.iter().map(String::as_str);
                        return reader.wrong(word, unknown("network fault", &word.text, known));
                    }
                    name = Some(word.text.clone());
                }
                Fault::Heal(name)
            }
            "hold" => self.packet(reader, false)?,
            "lose" => self.packet(reader, true)?,
            "release" => Fault::Release,
            "slow" => {
                reader.keyword("disk")?;
                reader.keyword("of")?;
                let nodes = self.node_list(reader)?;
                reader.keyword("by")?;
                Fault::SlowDisk(nodes, reader.number("a slowdown factor")?)
            }
            "fail" => {
                let word = reader.word("writes or syncs")?;
                let fault = match word.text.as_str() {
                    "writes" => Fault::FailWrites,
                    "syncs" => Fault::FailSyncs,
                    other => {
                        return reader.wrong(word, unknown("disk operation", other, ["writes", "syncs"]));
                    }
                };
                reader.keyword("of")?;
                fault(self.node_list(reader)?)
            }
            "rot" => {
                let partition = reader.any_partition(self.scenario)?;
                reader.keyword("on")?;
                Fault::Rot(partition, self.node_list(reader)?)
            }
            "sound" => {
                reader.keyword("disk")?;
                reader.keyword("of")?;
                Fault::SoundDisk(self.node_list(reader)?)
            }
            _ => return self.client(reader, word, true),
        };
        reader.end()?;
        Ok(Action::Fault(fault))
    }

    /// `strike FAULT at TIME ...`, `strike FAULT every TIME [from TIME] [to TIME]`
    fn wanted(&self, reader: &mut Reader<'_>) -> Read<Action> {
        let rest: Vec<&str> =
            reader.line.words[reader.next..].iter().map(|word| word.text.as_str()).collect();
        let wanted = Wanted::parse(&rest.join(" ")).and_then(|wanted| {
            wanted.fits(self.scenario.machines.len(), Mix::Promise)?;
            Ok(wanted)
        });
        wanted.map(Action::Strike).or_else(|error| reader.error(error))
    }

    fn naming(&mut self, reader: &mut Reader<'_>) -> Read<Action> {
        let name = reader.word("a name")?;
        let is_client = self.scenario.clients.iter().any(|client| client.name == name.text);
        let is_machine = name.text.strip_prefix('n').is_some_and(|rest| rest.parse::<u32>().is_ok());
        if is_client || is_machine || KEYWORDS.contains(&name.text.as_str()) {
            return reader.wrong(name, "this name is already in use");
        }
        reader.keyword("be")?;
        let nodes = self.nodes(reader)?;
        reader.end()?;
        self.given.push(name.text.clone());
        Ok(Action::Let(name.text.clone(), nodes))
    }

    /// `cut A from B [only controllers|brokers]`, `cut A to B`, `delay A from B by 10`
    fn links(&mut self, reader: &mut Reader<'_>, harm: Harm) -> Read<Fault> {
        let from = self.ends(reader, &[])?;
        let both = !reader.take("to");
        if both {
            reader.keyword("from")?;
        }
        let to = self.ends(reader, &from)?;
        let harm = match harm {
            Harm::Delay(_) => {
                reader.keyword("by")?;
                Harm::Delay(reader.number("a latency factor")?)
            }
            other => other,
        };
        let mut only = None;
        if reader.take("only") {
            let word = reader.word("controllers or brokers")?;
            only = Some(match word.text.as_str() {
                "controllers" => ListenerKind::Controller,
                "brokers" => ListenerKind::Broker,
                other => {
                    return reader.wrong(word, unknown("listener type", other, ["controllers", "brokers"]));
                }
            });
        }
        let mut name = None;
        if reader.take("as") {
            let given = reader.word("a name for the fault")?.text.clone();
            self.harms.push(given.clone());
            name = Some(given);
        }
        Ok(Fault::Links { harm, from, to, both, only, name })
    }

    /// `hold request API from A to B [times N]`, `lose answer API from A to B`
    fn packet(&self, reader: &mut Reader<'_>, loses: bool) -> Read<Fault> {
        let word = reader.word("request or response")?;
        let is_answer = match word.text.as_str() {
            "request" => false,
            "response" | "answer" => true,
            other => return reader.wrong(word, unknown("message type", other, ["request", "response"])),
        };
        let api = reader.api()?;
        reader.keyword("from")?;
        let from = self.ends(reader, &[])?;
        reader.keyword("to")?;
        let to = self.ends(reader, &from)?;
        let times = if reader.take("times") { reader.number("a count")? } else { 1 };
        Ok(Fault::Packet { loses, is_answer, api, from, to, times })
    }
}
