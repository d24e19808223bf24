//! `CREATE ... AS SELECT` and `INSERT INTO ... SELECT`.

use std::sync::Arc;

use klamm_sql_formats::{Format, FormatKind, Layout, Side};
use klamm_sql_syntax::{CreateAs, InsertInto, Literal, Properties, SourceKind, SqlError};

use super::create::declared_format;
use super::with::{self, With};
use super::{Plan, Planning, Prepared, TopicFacts, check_writable_topic, replace, topic};
use crate::catalog::{Action, Column, PersistentQuery, QueryKind, Role, Source, keyword, noun};
use crate::log::ProcessingLog;
use crate::query::{self, Input, Purpose, QueryPlan};
use crate::run::TimestampRule;
use crate::settings::{QUERIES_MAX, Settings, TOPIC_PREFIX};

const GENERATED_ID_PREFIXES: [&str; 4] = ["CSAS_", "CTAS_", "CST_", "INSERTQUERY_"];

impl Planning<'_> {
    pub(super) fn create_as(&self, create: &CreateAs) -> Result<Plan, SqlError> {
        if let Some(unchanged) = self.check_new_name(&create.name, create.or_replace, create.if_not_exists)? {
            return Ok(unchanged);
        }
        let with = With::parse(&create.properties, true)?;
        let sources = self.sources(&create.query)?;
        let plan = query::plan(&create.query, &sources, Purpose::Persistent { target: None }, self.settings)?;
        self.check_topics(&create.query, &sources, &plan)?;
        let kind = if plan.root.is_table { SourceKind::Table } else { SourceKind::Stream };
        if kind != create.kind {
            let error = SqlError::at(
                create.name.span,
                format!("Invalid result type: the query produces a {}", noun(kind)),
            );
            return Err(error.with_hint(format!("Use CREATE {} AS SELECT.", keyword(kind))));
        }
        let locate = |error: SqlError| error.or_at(with.span).or_at(create.name.span);
        let sink = Arc::new(self.sink(create, &with, &sources, &plan).map_err(locate)?);
        let create_topic =
            topic::to_create(&sink, &with, self.model(&sources[0], &plan), self.facts).map_err(locate)?;
        let register = topic::to_register(&sink, true, self.facts).map_err(locate)?;

        let prefix = format!("{}_{}", if sink.is_table() { "CTAS" } else { "CSAS" }, sink.name);
        let mut query = self.new_query(
            QueryKind::CreateAs,
            prefix,
            create.query.to_string(),
            sources,
            Some(sink.clone()),
        )?;
        if let Some(existing) = self.catalog.source(&sink.name) {
            replace::query(existing, self.catalog.creator(&sink.name), &mut query, &plan)
                .map_err(|error| error.or_at(create.name.span))?;
        }
        query.topology(&ProcessingLog::off())?;
        let command = self.command(Action::Create { source: sink, query: Some(Arc::new(query)) });
        Ok(Prepared { create_topic, register, ..Prepared::new(command) }.into())
    }

    pub(super) fn insert_into(&self, insert: &InsertInto) -> Result<Plan, SqlError> {
        let target = self.catalog.find_source(&insert.target)?;
        let locate = |error: SqlError| error.or_at(insert.target.span);
        check_target(target).and_then(|()| self.topic_of(target)).map_err(locate)?;
        let sources = self.sources(&insert.query)?;
        let plan = query::plan(
            &insert.query,
            &sources,
            Purpose::Persistent { target: Some(target) },
            self.settings,
        )?;
        self.check_topics(&insert.query, &sources, &plan)?;
        check_result(target, &plan).map_err(locate)?;

        // The records keep their timestamps: the TIMESTAMP column of the target applies when it is read.
        let sink = Some(Arc::new(Source { timestamp: None, ..Source::clone(target) }));
        let mut query = self.new_query(
            QueryKind::InsertInto,
            "INSERTQUERY".to_owned(),
            insert.query.to_string(),
            sources,
            sink,
        )?;
        query.id = self.chosen_id(&insert.properties)?.unwrap_or(query.id);
        query.topology(&ProcessingLog::off())?;
        Ok(Prepared::new(self.command(Action::InsertInto { query: Arc::new(query) })).into())
    }

    pub(super) fn new_query(
        &self,
        kind: QueryKind,
        id_prefix: String,
        select: String,
        sources: Vec<Arc<Source>>,
        sink: Option<Arc<Source>>,
    ) -> Result<PersistentQuery, SqlError> {
        let number = self.catalog.next_query_number();
        let query = PersistentQuery {
            id: format!("{}_{number}", id_prefix.to_ascii_uppercase()),
            kind,
            number,
            revision: 0,
            is_paused: false,
            statement: self.text.to_owned(),
            select,
            sources,
            sink,
            settings: self.settings.fixed(),
        };
        let is_replacing = query.created_source().is_some_and(|name| self.catalog.creator(name).is_some());
        let limit = self.settings.number(QUERIES_MAX).unwrap_or(i64::MAX);
        if !is_replacing && self.catalog.queries().count() as i64 >= limit {
            let error = SqlError::new(format!("The limit of {limit} persistent queries is reached"));
            return Err(error.with_hint(format!("Terminate a query, or raise {QUERIES_MAX}.")));
        }
        Ok(query)
    }

    fn sink(
        &self,
        create: &CreateAs,
        with: &With,
        sources: &[Arc<Source>],
        plan: &QueryPlan,
    ) -> Result<Source, SqlError> {
        let (name, columns) = (&create.name.text, plan.columns.clone());
        let key_format = self.sink_key_format(create, with, &sources[0], &columns)?;
        let value_format = with.formats.format(Side::Value, Some(&sources[0].value.format))?;
        let sink = Source {
            name: name.clone(),
            kind: create.kind,
            topic: sink_topic(create, with, self.settings),
            key: Layout::key(key_format, Column::fields(&columns, &Role::Key), name)?,
            value: self.value_layout(value_format, &columns, with)?,
            columns,
            window: plan.root.window,
            timestamp: with.timestamp.clone(),
            row_ttl_ms: with.row_ttl_ms,
            is_read_only: false,
            derived_from: sources.iter().map(|source| source.name.clone()).collect(),
            statement: self.text.to_owned(),
        };
        for layout in [&sink.key, &sink.value] {
            if let Some(id) = layout.format.schema_id {
                layout.check_schema(topic::schema_by_id(id, self.facts)?)?;
            }
        }
        // An aggregate that has expired would later subtract rows that it has never added.
        if sink.row_ttl_ms.is_some() && matches!(&plan.root.input, Input::Aggregate(it) if it.input.is_table)
        {
            let error = SqlError::new("ROW_TTL does not apply to the aggregation of a table");
            return Err(error.with_hint("Set it on the table that is aggregated."));
        }
        TimestampRule::of(&sink)?;
        check_writable_topic(&sink.topic)?;
        Ok(sink)
    }

    fn sink_key_format(
        &self,
        create: &CreateAs,
        with: &With,
        first: &Source,
        columns: &[Column],
    ) -> Result<Format, SqlError> {
        let chosen = with.formats.kind(Side::Key);
        if create.query.partition_by.iter().any(|expr| expr.as_literal() == Some(&Literal::Null)) {
            return match chosen {
                None | Some(FormatKind::None) => {
                    with.formats.format(Side::Key, Some(&Format::new(FormatKind::None)))
                }
                Some(kind) => Err(SqlError::new(format!(
                    "The key format {kind} is given for a stream without key columns"
                ))),
            };
        }
        if first.key.format.kind == FormatKind::None && columns.iter().any(|column| column.role == Role::Key)
        {
            return declared_format(with, Side::Key, self.settings);
        }
        with.formats.format(Side::Key, Some(&first.key.format))
    }

    /// The defaults of a sink's topic: those of the leftmost source, and for windows at least their retention.
    fn model(&self, first: &Source, plan: &QueryPlan) -> Option<TopicFacts> {
        let mut model = *self.facts.topics.get(&first.topic)?;
        if let Input::Aggregate(aggregate) = &plan.root.input
            && let Some(windows) = aggregate.windows
        {
            const BROKER_DEFAULT_MS: i64 = 7 * 24 * 60 * 60 * 1000;
            let inherited = model.retention_ms.unwrap_or(BROKER_DEFAULT_MS);
            if (0..windows.retention_ms).contains(&inherited) {
                model.retention_ms = Some(windows.retention_ms);
            }
        }
        Some(model)
    }

    fn chosen_id(&self, properties: &Properties) -> Result<Option<String>, SqlError> {
        with::check_names(properties, &["QUERY_ID"])?;
        let Some(property) = properties.get("QUERY_ID") else { return Ok(None) };
        let id = property.value.to_text().to_ascii_uppercase();
        let reason = if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        {
            "may only contain letters, digits and '_'"
        } else if GENERATED_ID_PREFIXES.iter().any(|prefix| id.starts_with(prefix)) {
            "has a reserved prefix"
        } else if self.catalog.query(&id).is_some() {
            "already exists"
        } else {
            return Ok(Some(id));
        };
        Err(SqlError::at(property.span, format!("The query id '{id}' {reason}")))
    }
}

pub(super) fn sink_topic(create: &CreateAs, with: &With, settings: &Settings) -> String {
    let default = || format!("{}{}", settings.get(TOPIC_PREFIX).unwrap_or_default(), create.name.text);
    with.topic.clone().unwrap_or_else(default)
}

fn check_target(target: &Source) -> Result<(), SqlError> {
    let reason = match target {
        Source { kind: SourceKind::Table, .. } => "it is a table, and INSERT INTO ... SELECT needs a stream",
        Source { is_read_only: true, .. } => "it is read-only",
        _ if target.header_columns().next().is_some() => "it has header columns",
        _ => return check_writable_topic(&target.topic),
    };
    Err(SqlError::new(format!("Cannot insert into {}: {reason}", target.name)))
}

fn check_result(target: &Source, plan: &QueryPlan) -> Result<(), SqlError> {
    let name = &target.name;
    if plan.root.is_table {
        return Err(SqlError::new(format!(
            "Cannot insert into the stream {name}: the query produces a table"
        )));
    }
    let expected = || target.key_columns().chain(target.value_columns());
    if !expected().eq(&plan.columns) {
        let (result, sink) = (Column::list(&plan.columns), Column::list(expected()));
        return Err(SqlError::new(format!(
            "Incompatible schema: the result has {result}, but {name} has {sink}"
        )));
    }
    if target.window.map(|window| window.size_ms().is_some())
        != plan.root.window.map(|window| window.size_ms().is_some())
    {
        return Err(SqlError::new(format!(
            "Incompatible keys: the result and {name} have different kinds of windows"
        )));
    }
    Ok(())
}
