//! `EXPLAIN`.

use std::sync::Arc;

use klamm_sql_syntax::SqlError;
use klamm_streams_core::Topology;

use crate::catalog::{Column, KeyWindow, PersistentQuery, Source, keyword};
use crate::log::ProcessingLog;
use crate::query::{Input, Node, QueryPlan};
use crate::run;

/// The plan of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// The id that a persistent query has, or would get.
    pub query_id: Option<String>,
    /// The text of the statement.
    pub statement: String,
    /// The columns of the result.
    pub columns: Vec<Column>,
    /// The windows in the keys of the result.
    pub window: Option<KeyWindow>,
    /// The streams and tables that it reads.
    pub sources: Vec<Arc<Source>>,
    /// The stream or table that it writes.
    pub sink: Option<Arc<Source>>,
    /// One line for each step, from the result down to the sources.
    pub execution_plan: String,
    /// The description of its topology; empty for a pull query on a table.
    pub topology: String,
}

impl Explanation {
    pub(crate) fn of_persistent(query: &PersistentQuery) -> Result<Self, SqlError> {
        let plan = query.plan()?;
        let topology = run::persistent_topology(query, &plan, &ProcessingLog::off())?;
        let sink = query.sink.iter().map(|sink| format!("SINK {}", describe_source(sink))).collect();
        let explanation = Self::new(&query.statement, &plan, &query.sources, sink, Some(&topology));
        Ok(Self { query_id: Some(query.id.clone()), sink: query.sink.clone(), ..explanation })
    }

    /// `last` are the steps after those of the plan, the final one first.
    pub(crate) fn new(
        statement: &str,
        plan: &QueryPlan,
        sources: &[Arc<Source>],
        last: Vec<String>,
        topology: Option<&Topology>,
    ) -> Self {
        let mut execution_plan = String::new();
        last.iter().enumerate().for_each(|(depth, line)| write_line(&mut execution_plan, depth, line));
        write_node(&mut execution_plan, last.len(), &plan.root);
        Self {
            query_id: None,
            statement: statement.to_owned(),
            columns: plan.columns.clone(),
            window: plan.root.window,
            sources: sources.to_vec(),
            sink: None,
            execution_plan,
            topology: topology.map(Topology::describe).unwrap_or_default(),
        }
    }
}

fn write_node(out: &mut String, mut depth: usize, node: &Node) {
    let input = match &node.input {
        Input::Source { source, decoded, .. } => {
            let read = source.value_columns().zip(decoded).filter(|(_, is_decoded)| **is_decoded);
            let read: Vec<_> = read.map(|(column, _)| column.name.as_str()).collect();
            format!("SOURCE {}, reading [{}]", describe_source(source), read.join(", "))
        }
        Input::Join(join) => join.description.clone(),
        Input::Aggregate(aggregate) => aggregate.description.clone(),
    };
    for line in node.descriptions.iter().rev().chain([&input]) {
        write_line(out, depth, line);
        depth += 1;
    }
    for (parent, is_repartitioned) in node.parents() {
        if is_repartitioned {
            write_line(out, depth, "REPARTITION");
        }
        write_node(out, depth + usize::from(is_repartitioned), parent);
    }
}

fn write_line(out: &mut String, depth: usize, line: &str) {
    out.extend(["  ".repeat(depth).as_str(), "> ", line, "\n"]);
}

fn describe_source(source: &Source) -> String {
    let Source { name, topic, key, value, .. } = source;
    format!(
        "{} {name} (topic {topic}, key {}, value {})",
        keyword(source.kind),
        key.format.kind,
        value.format.kind
    )
}
