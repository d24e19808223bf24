//! Conditions: what the script waits for, expects, or reacts to.

use klamm_core::types::TopicPartition;

use super::super::story::{Condition, Ends, Mark, Nodes};
use super::super::words::unknown;
use super::{Names, Read, Reader};

const BEHIND_NODE: &[&str] = &["leads", "follows", "has", "is", "receives", "logs", "says"];

impl Names<'_> {
    /// Conditions with `and` between them.
    pub(crate) fn condition(&self, reader: &mut Reader<'_>) -> Read<Condition> {
        let mut all = vec![self.one(reader)?];
        while reader.take("and") {
            all.push(self.one(reader)?);
        }
        Ok(if all.len() == 1 { all.remove(0) } else { Condition::All(all) })
    }

    fn one(&self, reader: &mut Reader<'_>) -> Read<Condition> {
        if reader.take("not") {
            return Ok(Condition::Not(Box::new(self.one(reader)?)));
        }
        let is_some_broker = reader.is_at("some")
            && reader.line.words.get(reader.next + 1).is_some_and(|word| word.text == "broker");
        if is_some_broker {
            reader.next += 2;
        }
        if is_some_broker || reader.take("somebody") {
            let mut but = Vec::new();
            if reader.take("except") || reader.take("but") {
                but = self.node_list(reader)?;
            }
            reader.keyword("leads")?;
            return Ok(Condition::SomebodyLeads(reader.any_partition(self.scenario)?, but));
        }
        if reader.take("replicas") {
            reader.keyword("of")?;
            let partition = reader.any_partition(self.scenario)?;
            reader.keyword("agree")?;
            return Ok(Condition::Same(partition));
        }
        if reader.take("isr") {
            reader.keyword("of")?;
            let partition = self.partition_name(reader)?;
            reader.keyword("is")?;
            return Ok(Condition::InSync(partition, self.node_list(reader)?));
        }
        if let Some(seen) = self.record_seen(reader)? {
            return Ok(seen);
        }
        if reader.take("allowed-loss") || reader.take("excused") {
            let word = reader.word("a cause of allowed data loss")?;
            let known = crate::ledger::Excuse::ALL.map(crate::ledger::Excuse::slug);
            if !known.contains(&word.text.as_str()) {
                return reader.wrong(word, unknown("cause of allowed data loss", &word.text, known));
            }
            return Ok(Condition::Excused(word.text.clone(), reader.number("a number of records")?));
        }
        self.of_host(reader)
    }

    fn partition_name(&self, reader: &mut Reader<'_>) -> Read<TopicPartition> {
        let partition = reader.partition(self.scenario)?;
        Ok(self.scenario.partitions[partition].clone())
    }

    /// Begins with a machine or a client.
    fn of_host(&self, reader: &mut Reader<'_>) -> Read<Condition> {
        let word = reader.word("a condition")?;
        let client = self.scenario.clients.iter().position(|client| client.name == word.text);
        let client = client.or_else(|| (word.text == "admin").then_some(self.scenario.clients.len()));
        if let Some(client) = client {
            if let Some(seen) = self.client_seen(reader, client)? {
                return Ok(seen);
            }
            if reader.take("is") {
                reader.keyword("answered")?;
            } else {
                reader.keyword("receives")?;
                reader.keyword("response")?;
            }
            return Ok(Condition::Answered { whom: Ends::Client(client), api: reader.api()? });
        }
        let node = self.nodes_named(reader, word)?;
        let verb = reader.word("a node condition")?;
        match verb.text.as_str() {
            "leads" => Ok(Condition::Leads(node, reader.any_partition(self.scenario)?)),
            "follows" => Ok(Condition::Follows(node, reader.any_partition(self.scenario)?)),
            "logs" | "says" => Ok(Condition::Says(node, reader.quoted("the text")?)),
            "receives" => self.receives(reader, node),
            "has" => self.has(reader, node),
            "is" => self.is(reader, node),
            other => reader.wrong(verb, unknown("node condition", other, BEHIND_NODE.iter().copied())),
        }
    }

    /// `has [synced|committed] P to OFFSET`
    fn has(&self, reader: &mut Reader<'_>, node: Nodes) -> Read<Condition> {
        let mark = if reader.take("synced") {
            Mark::Synced
        } else if reader.take("committed") {
            Mark::Committed
        } else {
            Mark::End
        };
        let partition = reader.any_partition(self.scenario)?;
        reader.keyword("to")?;
        Ok(Condition::Has(node, mark, partition, reader.number("an offset")?))
    }

    /// `receives request API [from HOST]`, `receives response API`
    fn receives(&self, reader: &mut Reader<'_>, node: Nodes) -> Read<Condition> {
        if reader.take("response") {
            return Ok(Condition::Answered { whom: Ends::Nodes(node), api: reader.api()? });
        }
        reader.keyword("request")?;
        let api = reader.api()?;
        let by = if reader.take("from") { self.ends(reader, &[])?.pop() } else { None };
        Ok(Condition::Asked { node, api, by })
    }

    fn is(&self, reader: &mut Reader<'_>, node: Nodes) -> Read<Condition> {
        let word = reader.word("ready, down, asked or answered")?;
        match word.text.as_str() {
            "ready" => Ok(Condition::Ready(node)),
            "down" => Ok(Condition::Down(node)),
            "asked" => {
                let api = reader.api()?;
                let mut by = None;
                if reader.take("by") {
                    by = self.ends(reader, &[])?.pop();
                }
                Ok(Condition::Asked { node, api, by })
            }
            "answered" => Ok(Condition::Answered { whom: Ends::Nodes(node), api: reader.api()? }),
            other => reader.wrong(word, unknown("node state", other, ["ready", "down", "asked", "answered"])),
        }
    }
}
