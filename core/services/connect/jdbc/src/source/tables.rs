//! The connector of the source, which lists the tables and divides them between the tasks.

use std::collections::BTreeMap;

use klamm_connect_api::{Config, Connector, Cx, Error, Input, Machine};
use klamm_connect_database::{Dialect, Param, Rows, SqlCall, Statement, TableName, outcome};
use klamm_service::{Event, Timestamp};

use super::config::Options;
use crate::link::Link;

/// The key of a task's tables, which are quoted and separated by commas.
const TABLES: &str = "tables";

const POSTGRES: &str = "SELECT n.nspname, c.relname, CASE c.relkind WHEN 'r' THEN 'TABLE' WHEN 'p' THEN 'PARTITIONED TABLE' \
     WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' WHEN 'f' THEN 'FOREIGN TABLE' END \
     FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
     WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' \
     AND n.nspname LIKE COALESCE($1, '%')";
const MYSQL: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, IF(TABLE_TYPE = 'VIEW', 'VIEW', 'TABLE') FROM information_schema.TABLES \
     WHERE TABLE_SCHEMA NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys') \
     AND COALESCE(TABLE_SCHEMA LIKE ?, TABLE_SCHEMA = DATABASE(), 1)";

#[derive(Clone, Debug)]
pub(super) struct Monitor {
    config: Config,
    options: Options,
    tasks_max: usize,
    link: Link,
    /// `None` while a search is due or running.
    search_at: Option<Timestamp>,
    tables: Option<Vec<TableName>>,
    is_changed: bool,
    is_stopped: bool,
}

impl Monitor {
    pub(super) fn new(config: Config, options: Options, tasks_max: u32) -> Self {
        let link = Link::new(options.connection.target.clone(), Vec::new(), options.retries);
        let tasks_max = tasks_max.max(1) as usize;
        Self {
            config,
            options,
            tasks_max,
            link,
            search_at: None,
            tables: None,
            is_changed: false,
            is_stopped: false,
        }
    }

    fn on_listed(&mut self, cx: &mut Cx<'_>, results: &[Rows]) -> Result<(), Error> {
        let (filter, mut by_topic) = (&self.options.tables, BTreeMap::new());
        for row in results.iter().flat_map(Rows::iter) {
            let [schema, table, kind] = [0, 1, 2].map(|column| row.text(column).unwrap_or_default());
            let name = TableName { schema: Some(schema.into()), table: table.into() };
            let names = [
                table.to_owned(),
                name.to_string(),
                format!("{}.{name}", self.options.connection.target.database),
            ];
            if filter.types.iter().any(|wanted| wanted == kind)
                && filter.keeps(&names).map_err(Error::config)?
                && let Some(other) = by_topic.insert(topic(&self.options.topic_prefix, table), name.clone())
            {
                let advice = "Leave one out with table.whitelist, schema.pattern or catalog.pattern";
                return Err(Error::config(format!(
                    "The tables {other} and {name} would have the same topic. {advice}"
                )));
            }
        }
        let tables = Some(by_topic.into_values().collect::<Vec<_>>());
        if tables != self.tables {
            if tables.as_ref().is_some_and(Vec::is_empty) {
                cx.observe(Event::warn("no table matches the configuration"));
            }
            (self.tables, self.is_changed) = (tables, true);
        }
        self.link.on_progress();
        self.link.close(cx);
        self.search_at = Some(cx.now.monotonic.after_ms(self.options.table_poll_interval_ms));
        Ok(())
    }
}

impl Machine for Monitor {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        self.is_stopped |= matches!(input, Input::Stop);
        if self.is_stopped {
            self.link.close(cx);
            self.search_at = None;
            return Ok(());
        }
        match self.link.handle(cx, input)?.map(outcome::<Vec<Rows>>) {
            Some(Ok(results)) => self.on_listed(cx, &results)?,
            Some(Err(error)) => self.link.fail(cx, &error)?,
            None => {}
        }
        self.search_at.take_if(|at| *at <= cx.now.monotonic);
        if self.search_at.is_none()
            && let Some(session) = self.link.session(cx)
        {
            let sql = if self.options.connection.dialect() == Dialect::Postgres { POSTGRES } else { MYSQL };
            let pattern = self.options.tables.schema_pattern.as_deref().map_or(Param::Null, Param::from);
            self.link.call(cx, SqlCall::Execute(session, vec![Statement::with(sql, vec![pattern])]));
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.link.next_deadline().or(self.search_at)
    }
}

impl Connector for Monitor {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        let tables = self.tables.as_ref().filter(|_| std::mem::take(&mut self.is_changed))?;
        let count = tables.len().min(self.tasks_max);
        let share = |task| tables.iter().skip(task).step_by(count).cloned().collect::<Vec<_>>();
        Some(
            (0..count)
                .map(|task| task_config(&self.config, self.options.connection.dialect(), &share(task)))
                .collect(),
        )
    }
}

/// `_` replaces the characters that a topic cannot have.
pub(super) fn topic(prefix: &str, table: &str) -> String {
    prefix.to_owned() + &table.replace(|it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it), "_")
}

pub(super) fn task_config(config: &Config, dialect: Dialect, tables: &[TableName]) -> Config {
    let mut config = config.clone();
    config.insert(
        TABLES.into(),
        tables.iter().map(|table| table.quoted(dialect)).collect::<Vec<_>>().join(","),
    );
    config
}

/// Reads what [`task_config`] or a Java connector has written.
pub(super) fn task_tables(config: &Config, dialect: Dialect) -> Vec<TableName> {
    let quote = if dialect == Dialect::Postgres { '"' } else { '`' };
    let (mut tables, mut parts, mut part, mut is_quoted) = (Vec::new(), Vec::new(), String::new(), false);
    let mut characters = config.get(TABLES).map_or("", String::as_str).chars().chain([',']).peekable();
    while let Some(character) = characters.next() {
        match character {
            _ if character == quote && is_quoted && characters.next_if_eq(&quote).is_some() => {
                part.push(quote)
            }
            _ if character == quote => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            ',' if !is_quoted && !part.is_empty() => {
                tables.push(TableName {
                    schema: parts.pop().map(Into::into),
                    table: std::mem::take(&mut part).into(),
                });
                parts.clear();
            }
            _ => part.push(character),
        }
    }
    tables
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_task_reads_its_tables_back(names in prop::collection::vec(("[a\"`,. é]{1,4}", "[a\"`,. é]{1,4}"), 0..4)) {
            let tables: Vec<_> =
                names.into_iter().map(|(schema, table)| TableName { schema: Some(schema.into()), table: table.into() }).collect();
            for dialect in [Dialect::Postgres, Dialect::MySql] {
                prop_assert_eq!(&task_tables(&task_config(&Config::new(), dialect, &tables), dialect), &tables);
            }
        }
    }
}
