//! Executes statements against a cluster and a registry that exist only in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql::{Catalog, Command, Facts, InsertRow, Needs, Plan, Planner, Settings, Source, TopicFacts};
use klamm_sql_formats::{Layout, MemoryRegistry};
use klamm_sql_syntax::{
    AssertSchema, AssertTopic, Properties, SqlError, Statement, StatementText, Variables, split,
};
use klamm_streams_core::{BytesRecord, SerdeContext};

use crate::Failure;
use crate::files::{PreparedSchema, PreparedTopic};

/// The partitions of a topic that a statement declares, if neither it nor the input file says otherwise.
const SOURCE_PARTITIONS: i32 = 4;

#[derive(Debug, Default)]
pub(crate) struct Session {
    pub(crate) catalog: Catalog,
    pub(crate) registry: MemoryRegistry,
    pub(crate) commands: Vec<Command>,
    /// The records of all topics, in the order of their writing.
    pub(crate) records: Vec<(String, BytesRecord)>,
    pub(crate) statements: usize,
    /// For each topic, the stream or table whose formats it has.
    pub(crate) formats: BTreeMap<String, Arc<Source>>,
    topics: BTreeMap<String, TopicFacts>,
    schemas: Vec<PreparedSchema>,
    settings: Settings,
    fixed_settings: Vec<(String, String)>,
    variables: Variables,
}

impl Session {
    pub(crate) fn new(topics: &[PreparedTopic], fixed_settings: &[(String, String)]) -> Self {
        let mut session = Self { fixed_settings: fixed_settings.to_vec(), ..Self::default() };
        for topic in topics {
            session.topics.insert(topic.name.clone(), TopicFacts::new(topic.partitions, topic.replicas));
            session.schemas.extend(topic.schemas.iter().cloned());
        }
        // Given ids go first, so that no other schema takes them.
        session.schemas.sort_by_key(|schema| schema.id.is_none());
        for PreparedSchema { subject, id, definition } in &session.schemas {
            match (definition.clone(), id) {
                (Ok(definition), Some(id)) => drop(session.registry.register_as(subject, *id, definition)),
                (Ok(definition), None) => drop(session.registry.register(subject, definition)),
                (Err(_), _) => {}
            }
        }
        session
    }

    pub(crate) fn execute(&mut self, script: &str) -> Result<(), Failure> {
        let statements = split(script).map_err(|error| Failure::Rejected { error, is_last: true })?;
        for statement in &statements {
            self.statements += 1;
            let is_last = self.statements == statements.len();
            self.execute_text(statement).map_err(|error| Failure::Rejected { error, is_last })?;
        }
        Ok(())
    }

    fn execute_text(&mut self, text: &StatementText) -> Result<(), SqlError> {
        self.fixed_settings.iter().try_for_each(|(name, value)| self.settings.set(name, value))?;
        let substitutes = self.settings.flag("ksql.variable.substitution.enable");
        let text = if substitutes { text.substitute(&self.variables)? } else { text.clone() };
        let statement = text.parse(self.catalog.types())?;
        self.execute_statement(&statement, &text.text).map_err(|error| text.locate(error))
    }

    fn execute_statement(&mut self, statement: &Statement, text: &str) -> Result<(), SqlError> {
        match statement {
            Statement::Set { name, value } | Statement::AlterSystem { name, value } => {
                self.settings.set(name, value)?
            }
            Statement::Unset { name } => drop(self.settings.unset(name)?),
            Statement::Define { name, value } => self.variables.define(name, value),
            Statement::Undefine { name } => drop(self.variables.undefine(name)),
            Statement::Describe { name, .. } => drop(self.catalog.find_source(name)?),
            Statement::AssertTopic(assertion) => self.assert_topic(assertion)?,
            Statement::AssertSchema(assertion) => self.assert_schema(assertion)?,
            Statement::Show(_)
            | Statement::DescribeAll { .. }
            | Statement::DescribeFunction(_)
            | Statement::Print(_) => {}
            Statement::CreateConnector(_)
            | Statement::DropConnector { .. }
            | Statement::DescribeConnector(_)
            | Statement::RunScript(_) => {
                return Err(SqlError::new("The test runner cannot execute this statement"));
            }
            _ => self.plan(statement, text)?,
        }
        Ok(())
    }

    fn plan(&mut self, statement: &Statement, text: &str) -> Result<(), SqlError> {
        let planner = Planner::new(&self.catalog, &self.settings);
        let (needs, mut facts) = (planner.needs(statement), Facts::default());
        self.check_schemas(&needs)?;
        for topic in needs.topics {
            if let Statement::CreateSource(create) = statement {
                self.topics.entry(topic.clone()).or_insert_with(|| declared_topic(&create.properties));
            }
            facts.topics.extend(self.topics.get(&topic).map(|known| (topic.clone(), *known)));
        }
        let latest =
            |subject: String| self.registry.latest(&subject).map(|schema| (subject, schema.definition));
        facts.subjects = needs.subjects.into_iter().filter_map(latest).collect();
        facts.schemas = needs
            .schema_ids
            .into_iter()
            .filter_map(|id| Some((id, self.registry.by_id(id)?.definition)))
            .collect();
        match planner.plan(statement, text, &facts)? {
            Plan::Command(prepared) => self.apply(*prepared),
            Plan::Insert(row) => self.insert(&row),
            _ => Ok(()),
        }
    }

    fn check_schemas(&self, needs: &Needs) -> Result<(), SqlError> {
        for PreparedSchema { subject, id, definition } in &self.schemas {
            if let Err(reason) = definition
                && (needs.subjects.contains(subject) || id.is_some_and(|id| needs.schema_ids.contains(&id)))
            {
                return Err(SqlError::new(format!(
                    "Cannot use the schema of {subject} in the input file: {reason}"
                )));
            }
        }
        Ok(())
    }

    fn apply(&mut self, prepared: klamm_sql::Prepared) -> Result<(), SqlError> {
        if let Some(topic) = prepared.create_topic {
            let mut facts = TopicFacts::new(topic.partitions, topic.replicas.unwrap_or(1));
            facts.retention_ms =
                topic.configs.iter().find(|it| it.0 == "retention.ms").and_then(|it| it.1.parse().ok());
            self.topics.insert(topic.name, facts);
        }
        for schema in prepared.register {
            self.registry.register(&schema.subject, schema.definition);
        }
        self.catalog.apply(&prepared.command).map_err(|error| SqlError::new(error.to_string()))?;
        if let Some(source) = prepared.command.source() {
            // The first stream or table of a topic decides, unless it is gone or a query writes the topic.
            let first = self.formats.get(&source.topic).filter(|first| first.name != source.name);
            if !source.derived_from.is_empty()
                || first.is_none_or(|first| self.catalog.source(&first.name).is_none())
            {
                self.formats.insert(source.topic.clone(), source.clone());
            }
        }
        if let Some(topic) = prepared.delete_topic {
            self.topics.remove(&topic);
            self.records.retain(|(it, _)| *it != topic);
        }
        prepared.delete_subjects.iter().for_each(|subject| self.registry.delete(subject));
        self.commands.push(prepared.command);
        Ok(())
    }

    fn insert(&mut self, row: &InsertRow) -> Result<(), SqlError> {
        let Source { topic, key, value, .. } = &*row.target;
        let (key, value) = (self.encode(key, topic, &row.key)?, self.encode(value, topic, &row.value)?);
        let record = BytesRecord::new(key.map(Into::into), value.map(Into::into), row.timestamp.unwrap_or(0));
        self.records.push((topic.clone(), record));
        Ok(())
    }

    /// Writes with the subject's latest schema, as a server does.
    fn encode(&self, layout: &Layout, topic: &str, row: &[Value]) -> Result<Option<Vec<u8>>, SqlError> {
        if layout.is_null(row) {
            return Ok(None);
        }
        let (mut layout, mut out) = (layout.clone(), Vec::new());
        let latest =
            self.registry.latest(&layout.side.subject(topic)).filter(|_| layout.format.kind.uses_registry());
        layout.format.schema_id = layout.format.schema_id.or(latest.map(|schema| schema.id));
        let written = layout.codec()?.write(&SerdeContext::value(topic, &self.registry), row, &mut out);
        written
            .map_err(|error| SqlError::new(format!("Could not serialize the {}: {error}", layout.side)))?;
        Ok(Some(out))
    }

    fn assert_topic(
        &self,
        AssertTopic { exists, topic, properties, .. }: &AssertTopic,
    ) -> Result<(), SqlError> {
        let matches = |facts: &TopicFacts| {
            number(properties, "PARTITIONS").is_none_or(|count: i32| count == facts.partitions)
                && number(properties, "REPLICAS").is_none_or(|count: i16| count == facts.replicas)
        };
        let problem = match (self.topics.get(topic), exists) {
            (Some(_), false) => "exists",
            (None, true) => "does not exist",
            (Some(facts), true) if !matches(facts) => "has other partitions or replicas",
            _ => return Ok(()),
        };
        Err(SqlError::new(format!("The topic {topic} {problem}")))
    }

    fn assert_schema(&self, AssertSchema { exists, subject, id, .. }: &AssertSchema) -> Result<(), SqlError> {
        let id = id.map(u32::cast_signed);
        let is_found = match subject {
            Some(subject) => self.registry.versions(subject).iter().any(|it| id.is_none_or(|id| id == *it)),
            None => id.and_then(|id| self.registry.by_id(id)).is_some(),
        };
        match (is_found, exists) {
            (true, false) => Err(SqlError::new("The schema exists")),
            (false, true) => Err(SqlError::new("The schema does not exist")),
            _ => Ok(()),
        }
    }
}

/// The planner rejects the properties that are invalid.
fn declared_topic(properties: &Properties) -> TopicFacts {
    let partitions = number(properties, "PARTITIONS").unwrap_or(SOURCE_PARTITIONS);
    let mut facts = TopicFacts::new(partitions, number(properties, "REPLICAS").unwrap_or(1));
    facts.retention_ms = number(properties, "RETENTION_MS");
    facts
}

fn number<T: std::str::FromStr>(properties: &Properties, name: &str) -> Option<T> {
    properties.get(name)?.value.to_text().trim().parse().ok()
}
