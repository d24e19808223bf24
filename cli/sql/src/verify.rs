//! `klamm sql verify`: whether two servers have the same streams, tables, types and persistent queries.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use klamm_cli_common::context::Context;
use klamm_cli_common::differences::Differences;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_sql_syntax::{Emit, Statement, parse_statement};
use serde_json::{Value, json};

use crate::remote::{Remote, TIMEOUT_S, items};
use crate::shell::api::Api;
use crate::shell::session::AnyType;

type Objects = BTreeMap<String, Value>;

#[derive(Debug, Args)]
pub(crate) struct Verify {
    /// The server that is to be replaced
    #[arg(long, value_name = "URL")]
    original: String,
    /// A properties file with its basic.auth.user.info or bearer.auth.token, and ssl.*
    #[arg(long, value_name = "FILE")]
    original_config: Option<PathBuf>,
    /// Klamm's server [default: $KLAMM_SQL_URL, or `http://127.0.0.1:8088`]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The same file for Klamm's server
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A prefix that Klamm's topics have while both servers run, as with ksql.output.topic.name.prefix
    #[arg(long, value_name = "TEXT")]
    topic_prefix: Option<String>,
}

impl Verify {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let original =
            Remote::connect(|| Api::find(Some(&self.original), self.original_config.as_deref(), TIMEOUT_S))?;
        let klamm =
            Remote::connect(|| Api::find(self.url.as_deref(), self.command_config.as_deref(), TIMEOUT_S))?;
        if original.urls() == klamm.urls() {
            return Err(Failure::new(Exit::Usage, "cannot compare the servers", "both have the same URL")
                .next("name Klamm's with --url"));
        }

        let (mut differences, prefix) = (Differences::default(), self.topic_prefix.unwrap_or_default());
        for kind in ["stream", "table"] {
            differences.compare_all(
                kind,
                &sources(&original, kind, &prefix)?,
                &sources(&klamm, kind, &prefix)?,
            );
        }
        differences.compare_all("type", &types(&original)?, &types(&klamm)?);
        differences.compare_all("query", &queries(&original, &klamm)?, &queries(&klamm, &klamm)?);
        differences.report(context)
    }
}

fn sources(server: &Remote, kind: &str, prefix: &str) -> Result<Objects, Failure> {
    // The topics of the processing log and of migrations start with the service id.
    let own = format!("{}ksql_", server.service_id()?);
    let described = server.execute(&format!("SHOW {kind}s EXTENDED;"))?;
    let describe = |source: &Value| {
        let topic = text(&source["topic"]);
        let mut facts = json!({"topic": topic.strip_prefix(&own).or(topic.strip_prefix(prefix)).unwrap_or(topic), "columns": columns(&source["fields"])});
        for name in ["keyFormat", "valueFormat", "windowType", "timestamp", "partitions"]
            .into_iter()
            .filter(|name| source[name] != "")
        {
            facts[name] = source[name].clone();
        }
        (text(&source["name"]).to_owned(), facts)
    };
    Ok(items(&described["sourceDescriptions"])
        .map(describe)
        .filter(|(name, _)| name != "KSQL_PROCESSING_LOG")
        .collect())
}

fn types(server: &Remote) -> Result<Objects, Failure> {
    let listed = server.execute("SHOW TYPES;")?;
    Ok(listed["types"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, schema)| (name.clone(), json!({"type": type_text(schema)})))
        .collect())
}

/// By their sink, because each server numbers its queries itself. ksqlDB rewrites their texts, so `planner` plans those of both.
fn queries(server: &Remote, planner: &Remote) -> Result<Objects, Failure> {
    let listed = server.execute("SHOW QUERIES EXTENDED;")?;
    let mut by_sink = BTreeMap::<&str, Vec<Value>>::new();
    for query in items(&listed["queryDescriptions"]).filter(|query| query["queryType"] != "PUSH") {
        let sink = query["sinks"][0].as_str().unwrap_or(text(&query["sources"][0]));
        by_sink
            .entry(sink)
            .or_default()
            .push(json!({"plan": plan(text(&query["statementText"]), planner)?, "state": query["state"]}));
    }

    let mut all = Objects::new();
    for (sink, mut queries) in by_sink {
        queries.sort_by_cached_key(Value::to_string);
        all.extend((1..).zip(queries).map(|(number, query)| (format!("{number} of {sink}"), query)));
    }
    Ok(all)
}

fn plan(statement: &str, planner: &Remote) -> Result<String, Failure> {
    let mut query = match parse_statement(statement, &AnyType) {
        Ok(Statement::CreateAs(create)) => create.query,
        Ok(Statement::InsertInto(insert)) => insert.query,
        Ok(_) => return Ok(String::new()),
        Err(error) => return Ok(format!("Klamm cannot parse {statement}: {error}")),
    };
    query.emit.get_or_insert(Emit::Changes);

    match planner.execute(&format!("EXPLAIN {query};")) {
        Ok(explained) => {
            Ok(Vec::from_iter(text(&explained["queryDescription"]["executionPlan"]).lines().map(str::trim))
                .join("; "))
        }
        Err(failure) if failure.exit == Exit::Failure => {
            Ok(format!("Klamm cannot plan {query}: {}", failure.why))
        }
        Err(failure) => Err(failure),
    }
}

fn columns(fields: &Value) -> String {
    let column = |field: &Value| {
        [text(&field["name"]), &type_text(&field["schema"]), text(&field["type"]), text(&field["headerKey"])]
            .join(" ")
    };
    Vec::from_iter(items(fields).map(|field| column(field).trim_end().to_owned())).join(", ")
}

fn type_text(schema: &Value) -> String {
    match text(&schema["type"]) {
        "STRUCT" => format!("STRUCT<{}>", columns(&schema["fields"])),
        name @ ("ARRAY" | "MAP") => format!("{name}<{}>", type_text(&schema["memberSchema"])),
        "DECIMAL" => {
            format!("DECIMAL({}, {})", schema["parameters"]["precision"], schema["parameters"]["scale"])
        }
        name => name.to_owned(),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
