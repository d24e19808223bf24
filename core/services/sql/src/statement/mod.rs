//! Plans statements against the catalogue.

mod change;
mod create;
mod facts;
mod persistent;
mod replace;
mod topic;
mod with;

use std::sync::Arc;

use klamm_sql_formats::Side;
use klamm_sql_syntax::{Query, SqlError, Statement};

pub use self::facts::{Access, Facts, Needs, NewSchema, NewTopic, Plan, Prepared, TopicFacts};
pub(crate) use self::topic::check_writable_topic;
use self::with::With;
use crate::catalog::{Action, Catalog, Command, Source};
use crate::explain::Explanation;
use crate::insert;
use crate::pull::PullQuery;
use crate::push::PushQuery;
use crate::query::{self, Purpose, QueryPlan};
use crate::settings::Settings;

/// Plans statements. It changes nothing.
#[derive(Clone, Copy, Debug)]
pub struct Planner<'a> {
    catalog: &'a Catalog,
    settings: &'a Settings,
}

impl<'a> Planner<'a> {
    /// A planner with the settings of a session.
    pub fn new(catalog: &'a Catalog, settings: &'a Settings) -> Self {
        Self { catalog, settings }
    }

    /// What [`Self::plan`] needs to know. A pull query on a table needs nothing.
    pub fn needs(&self, statement: &Statement) -> Needs {
        let mut needs = Needs::default();
        match statement {
            Statement::Explain(statement) => return self.needs(statement),
            Statement::Query(query) => self.add_sources(query, query.emit.is_some(), &mut needs),
            Statement::CreateSource(create) => {
                if let Ok(with @ With { topic: Some(topic), .. }) = &With::parse(&create.properties, false) {
                    let is_registered = |side: &Side| {
                        create::declared_format(with, *side, self.settings)
                            .is_ok_and(|format| format.kind.uses_registry())
                    };
                    let sides = [Side::Key, Side::Value].into_iter().filter(is_registered);
                    needs.subjects.extend(sides.map(|side| side.subject(topic)));
                    needs.add_topic(topic.clone(), with);
                }
            }
            Statement::CreateAs(create) => {
                self.add_sources(&create.query, true, &mut needs);
                if let Ok(with) = &With::parse(&create.properties, true) {
                    needs.add_topic(persistent::sink_topic(create, with, self.settings), with);
                }
            }
            Statement::InsertInto(insert) => {
                self.add_sources(&insert.query, true, &mut needs);
                needs
                    .topics
                    .extend(self.catalog.source(&insert.target.text).map(|target| target.topic.clone()));
            }
            _ => {}
        }
        needs
    }

    /// Checks a statement and says how to execute it. `text` is stored for SHOW and DESCRIBE.
    ///
    /// # Errors
    /// If the statement is rejected, or is one that the caller executes: SHOW, DESCRIBE, PRINT, ASSERT, RUN SCRIPT, and those
    /// for settings, variables and connectors. The caller resolves the position of the error against the text.
    pub fn plan(&self, statement: &Statement, text: &str, facts: &Facts) -> Result<Plan, SqlError> {
        Planning { catalog: self.catalog, settings: self.settings, text, facts }.plan(statement)
    }

    fn add_sources(&self, query: &Query, with_tables: bool, needs: &mut Needs) {
        let relations = std::iter::once(&query.from).chain(query.joins.iter().map(|join| &join.right));
        let sources = relations.filter_map(|relation| self.catalog.source(&relation.name.text));
        needs.topics.extend(
            sources.filter(|source| with_tables || !source.is_table()).map(|source| source.topic.clone()),
        );
    }
}

impl Needs {
    fn add_topic(&mut self, topic: String, with: &With) {
        self.topics.insert(topic);
        self.schema_ids
            .extend([Side::Key, Side::Value].into_iter().filter_map(|side| with.formats.schema_id(side)));
    }
}

/// The planning of one statement.
struct Planning<'a> {
    catalog: &'a Catalog,
    settings: &'a Settings,
    text: &'a str,
    facts: &'a Facts,
}

impl Planning<'_> {
    fn plan(&self, statement: &Statement) -> Result<Plan, SqlError> {
        match statement {
            Statement::Query(query) if query.emit.is_some() => self.push(query),
            Statement::Query(query) => self.pull(query),
            Statement::CreateSource(create) => self.create(create),
            Statement::CreateAs(create) => self.create_as(create),
            Statement::InsertInto(insert) => self.insert_into(insert),
            Statement::InsertValues(values) => {
                let target = self.catalog.find_source(&values.target)?;
                insert::values(values, target, self.settings, self.facts).map(Plan::Insert)
            }
            Statement::DropSource(drop) => self.drop_source(drop),
            Statement::AlterSource(alter) => self.alter(alter),
            Statement::CreateType { name, ty, if_not_exists } => self.create_type(name, ty, *if_not_exists),
            Statement::DropType { name, if_exists } => self.drop_type(name, *if_exists),
            Statement::Terminate(target) => self.control(target, |ids| Action::Terminate { ids }),
            Statement::Pause(target) => self.control(target, |ids| Action::Pause { ids }),
            Statement::Resume(target) => self.control(target, |ids| Action::Resume { ids }),
            Statement::Explain(statement) => Ok(Plan::Explain(Box::new(self.explain(statement)?))),
            Statement::ExplainQuery(id) => {
                Ok(Plan::Explain(Box::new(self.catalog.find_query(id)?.explain()?)))
            }
            _ => Err(SqlError::new("This statement cannot be used here")),
        }
    }

    fn push(&self, select: &Query) -> Result<Plan, SqlError> {
        let sources = self.sources(select)?;
        let plan = query::plan(select, &sources, Purpose::Push, self.settings)?;
        self.check_topics(select, &sources, &plan)?;
        Ok(Plan::Push(PushQuery {
            sources,
            limit: select.limit,
            settings: self.settings.clone(),
            plan: Arc::new(plan),
        }))
    }

    fn pull(&self, select: &Query) -> Result<Plan, SqlError> {
        let pull = PullQuery::new(select, self.catalog, self.settings, self.facts)?;
        if !pull.source.is_table() {
            self.topic_of(&pull.source).map_err(|error| error.or_at(select.from.name.span))?;
        }
        Ok(Plan::Pull(Box::new(pull)))
    }

    fn explain(&self, statement: &Statement) -> Result<Explanation, SqlError> {
        let no_query = || SqlError::new("EXPLAIN needs a statement that runs a query, or the id of a query");
        if !matches!(statement, Statement::Query(_) | Statement::CreateAs(_) | Statement::InsertInto(_)) {
            return Err(no_query());
        }
        match self.plan(statement)? {
            Plan::Command(prepared) => prepared.command.query().ok_or_else(no_query)?.explain(),
            Plan::Push(query) => query.explain(self.text),
            Plan::Pull(query) => query.explain(self.text),
            _ => Err(no_query()),
        }
    }

    fn command(&self, action: Action) -> Command {
        Command::new(self.catalog, self.text, action)
    }

    /// The streams and tables of FROM and of each JOIN.
    fn sources(&self, query: &Query) -> Result<Vec<Arc<Source>>, SqlError> {
        let relations = std::iter::once(&query.from).chain(query.joins.iter().map(|join| &join.right));
        relations.map(|relation| self.catalog.find_source(&relation.name).cloned()).collect()
    }

    fn topic_of(&self, source: &Source) -> Result<&TopicFacts, SqlError> {
        let missing =
            || SqlError::new(format!("The topic '{}' of {} does not exist", source.topic, source.name));
        self.facts.topics.get(&source.topic).ok_or_else(missing)
    }

    /// Checks that the topics of a query exist, and that those of a join by key have equally many partitions.
    fn check_topics(&self, query: &Query, sources: &[Arc<Source>], plan: &QueryPlan) -> Result<(), SqlError> {
        let first = &sources[0];
        let partitions = self.topic_of(first).map_err(|error| error.or_at(query.from.name.span))?.partitions;
        for (index, (join, source)) in query.joins.iter().zip(&sources[1..]).enumerate() {
            let others = self.topic_of(source).map_err(|error| error.or_at(join.span))?.partitions;
            if others != partitions && !(index == 0 && plan.root.has_foreign_key_join()) {
                let message = format!(
                    "Cannot join {} with {}: the numbers of partitions do not match, {partitions} and {others}",
                    first.name, source.name
                );
                let hint = "Copy one of them with CREATE ... WITH (PARTITIONS=n) AS SELECT * FROM ...";
                return Err(SqlError::at(join.span, message).with_hint(hint));
            }
        }
        Ok(())
    }
}
