//! Prints the entities with which `/ksql` answers.

use klamm_cli_common::logging::say;
use klamm_cli_common::render::print_line;
use serde_json::Value;

use super::output::{Cell, Format, Printer, printable_json, printable_lines};

/// The heading of a column, and the field of an item that it shows.
type Column = (&'static str, &'static str);

const NAME: Column = ("NAME", "name");
const TYPE: Column = ("TYPE", "type");
const VALUE: Column = ("VALUE", "value");
const STATE: Column = ("STATE", "state");
const CLASS: Column = ("CLASS", "className");
const SOURCES: &[Column] = &[
    NAME,
    ("TOPIC", "topic"),
    ("KEY FORMAT", "keyFormat"),
    ("VALUE FORMAT", "valueFormat"),
    ("WINDOWED", "isWindowed"),
];
const QUERIES: &[Column] =
    &[("ID", "id"), ("TYPE", "queryType"), STATE, ("SINKS", "sinks"), ("QUERY", "queryString")];

/// The entities that are one list: their type, the field with the list, and its columns.
const LISTS: &[(&str, &str, &[Column])] = &[
    ("streams", "streams", SOURCES),
    ("tables", "tables", SOURCES),
    ("queries", "queries", QUERIES),
    ("properties", "properties", &[NAME, ("SCOPE", "scope"), VALUE]),
    ("variables", "variables", &[NAME, VALUE]),
    ("function_names", "functions", &[NAME, TYPE, ("CATEGORY", "category")]),
    ("connector_list", "connectors", &[NAME, TYPE, CLASS, STATE]),
    ("connector_plugins_list", "connectorsPlugins", &[CLASS, TYPE, ("VERSION", "version")]),
];

const SOURCE_DETAILS: &[Column] = &[
    ("Name", "name"),
    ("Type", "type"),
    ("Topic", "topic"),
    ("Key format", "keyFormat"),
    ("Value format", "valueFormat"),
    ("Window", "windowType"),
    ("Timestamp", "timestamp"),
];
const EXTENDED_DETAILS: &[Column] = &[
    ("Partitions", "partitions"),
    ("Replicas", "replication"),
    ("Statistics", "statistics"),
    ("Errors", "errorStats"),
    ("Statement", "statement"),
];
const QUERY_DETAILS: &[Column] = &[
    ("ID", "id"),
    ("State", "state"),
    ("Sources", "sources"),
    ("Sinks", "sinks"),
    ("Statement", "statementText"),
];

pub(super) fn print(printer: Printer, entity: &Value) {
    if printer.format == Format::Json {
        return print_line(&printable_json(&entity.to_string()));
    }
    for warning in items(&entity["warnings"]) {
        say(&format!("warning: {}", printable_lines(&text(&warning["message"]))));
    }
    let kind = entity["@type"].as_str().unwrap_or_default();
    if let Some((_, field, columns)) = LISTS.iter().find(|(name, ..)| *name == kind) {
        return list(printer, &entity[*field], columns);
    }
    match kind {
        "currentStatus" => printer.message(&text(&entity["commandStatus"]["message"])),
        "warning_entity" => printer.message(&text(&entity["message"])),
        // The rest of the entity is the configuration, with its credentials.
        "connector_info" => printer.message(&format!("Created connector {}", text(&entity["info"]["name"]))),
        "drop_connector" => printer.message(&format!("Dropped connector {}", text(&entity["connectorName"]))),
        "kafka_topics" | "kafka_topics_extended" => topics(printer, &entity["topics"]),
        "type_list" => types(printer, &entity["types"]),
        "sourceDescription" => source(printer, &entity["sourceDescription"]),
        "source_descriptions" => each(printer, &entity["sourceDescriptions"], source),
        "queryDescription" => query(printer, &entity["queryDescription"]),
        "query_descriptions" => each(printer, &entity["queryDescriptions"], query),
        "describe_function" => function(printer, entity),
        _ => other(printer, entity),
    }
}

fn each(printer: Printer, descriptions: &Value, print: fn(Printer, &Value)) {
    for description in items(descriptions) {
        print(printer, description);
        printer.message("");
    }
}

fn list(printer: Printer, list: &Value, columns: &[Column]) {
    let names: Vec<_> = columns.iter().map(|(name, _)| *name).collect();
    let cell = |item: &Value, field: &str| match &item[field] {
        // Canonical SQL has a line for each clause.
        Value::String(sql) if field == "queryString" => {
            Cell::of_text(&sql.lines().map(str::trim).collect::<Vec<_>>().join(" "))
        }
        value => Cell::of_text(&text(value)),
    };
    printer
        .table(&names, items(list).map(|item| columns.iter().map(|(_, field)| cell(item, field)).collect()));
}

fn topics(printer: Printer, topics: &Value) {
    let is_extended = items(topics).any(|topic| topic.get("consumerCount").is_some());
    let names = &["NAME", "PARTITIONS", "REPLICAS", "CONSUMERS", "CONSUMER GROUPS"]
        [..if is_extended { 5 } else { 3 }];
    let row = |topic: &Value| {
        let partitions = items(&topic["replicaInfo"]).count().into();
        let values = [
            &topic["name"],
            &partitions,
            &topic["replicaInfo"][0],
            &topic["consumerCount"],
            &topic["consumerGroupCount"],
        ];
        values[..names.len()].iter().map(|value| Cell(value.to_string())).collect()
    };
    printer.table(names, items(topics).map(row));
}

fn types(printer: Printer, types: &Value) {
    let types = types.as_object().into_iter().flatten();
    printer.table(
        &["NAME", "TYPE"],
        types.map(|(name, schema)| vec![Cell::of_text(name), Cell::of_text(&sql_type(schema))]),
    );
}

fn source(printer: Printer, source: &Value) {
    let is_extended = source["extended"] == true;
    details(printer, source, &[SOURCE_DETAILS, if is_extended { EXTENDED_DETAILS } else { &[] }].concat());
    fields(printer, &source["fields"], source["type"] == "TABLE");
    for (title, field) in [("Written by", "writeQueries"), ("Read by", "readQueries")] {
        let queries =
            items(&source[field]).map(|query| format!("{} ({})", text(&query["id"]), text(&query["state"])));
        section(printer, title, &queries.filter(|_| is_extended).collect::<Vec<_>>().join("\n"));
    }
    section(
        printer,
        "Consumer lag",
        &items(&source["queryOffsetSummaries"]).flat_map(lags).collect::<Vec<_>>().join("\n"),
    );
}

/// A line for each topic that a consumer group reads.
fn lags(group: &Value) -> impl Iterator<Item = String> {
    let offset = |partition: &Value, field: &str| i128::from(partition[field].as_i64().unwrap_or_default());
    items(&group["topicSummaries"]).map(move |topic| {
        let lag = items(&topic["offsets"])
            .map(|it| (offset(it, "logEndOffset") - offset(it, "consumerOffset")).max(0));
        format!("{}: {} (group {})", text(&topic["kafkaTopic"]), lag.sum::<i128>(), text(&group["groupId"]))
    })
}

fn query(printer: Printer, query: &Value) {
    details(printer, query, QUERY_DETAILS);
    fields(printer, &query["fields"], false);
    section(printer, "Execution plan", &text(&query["executionPlan"]));
    section(printer, "Topology", &text(&query["topology"]));
    let errors: Vec<_> = items(&query["queryErrors"]).map(|error| text(&error["errorMessage"])).collect();
    section(printer, "Errors", &errors.join("\n"));
}

fn function(printer: Printer, function: &Value) {
    details(printer, function, &[("Name", "name"), ("Type", "type"), ("Description", "description")]);
    let argument = |it: &Value| {
        let dots = if it["isVariadic"] == true { "..." } else { "" };
        format!("{} {}{dots}", text(&it["name"]), text(&it["type"]))
    };
    let row = |variant: &Value| {
        let arguments: Vec<_> = items(&variant["arguments"]).map(argument).collect();
        let call = format!("{}({})", text(&function["name"]), arguments.join(", "));
        vec![Cell::of_text(&call), Cell::of_text(&text(&variant["returnType"]))]
    };
    printer.table(&["VARIANT", "RETURNS"], items(&function["functions"]).map(row));
}

/// Any other entity, as one row for each value.
fn other(printer: Printer, entity: &Value) {
    fn flatten(path: &str, value: &Value, rows: &mut Vec<Vec<Cell>>) {
        match value {
            Value::Object(fields) => {
                fields.iter().for_each(|(name, it)| flatten(&format!("{path}.{name}"), it, rows))
            }
            Value::Array(list) => {
                list.iter().enumerate().for_each(|(at, it)| flatten(&format!("{path}[{at}]"), it, rows))
            }
            _ => rows.push(vec![Cell::of_text(path), Cell(value.to_string())]),
        }
    }
    let mut rows = Vec::new();
    for (name, value) in entity.as_object().into_iter().flatten() {
        if !["@type", "statementText", "warnings"].contains(&name.as_str()) {
            flatten(name, value, &mut rows);
        }
    }
    if !rows.is_empty() {
        printer.table(&["FIELD", "VALUE"], rows);
    }
}

fn details(printer: Printer, description: &Value, labels: &[Column]) {
    let values = labels.iter().map(|(label, field)| (format!("{label}:"), text(&description[*field])));
    let lines =
        values.filter(|(_, value)| !value.is_empty()).map(|(label, value)| format!("{label:<14}{value}\n"));
    printer.message(&(lines.collect::<String>() + "\n"));
}

fn section(printer: Printer, title: &str, content: &str) {
    if !content.is_empty() {
        printer.message(&format!("\n{title}:\n{}", content.trim_end()));
    }
}

fn fields(printer: Printer, fields: &Value, is_table: bool) {
    let row = |field: &Value| {
        let constraint = match (field["type"].as_str(), field["headerKey"].as_str()) {
            (Some("KEY"), _) if is_table => "PRIMARY KEY".to_owned(),
            (Some("HEADER"), Some(key)) => format!("HEADER('{key}')"),
            (Some("HEADER"), None) => "HEADERS".to_owned(),
            (role, _) => role.unwrap_or_default().to_owned(),
        };
        [text(&field["name"]), sql_type(&field["schema"]), constraint].map(|it| Cell::of_text(&it)).to_vec()
    };
    printer.table(&["COLUMN", "TYPE", "CONSTRAINT"], items(fields).map(row));
}

fn sql_type(schema: &Value) -> String {
    let parameters = &schema["parameters"];
    match schema["type"].as_str().unwrap_or_default() {
        "ARRAY" => format!("ARRAY<{}>", sql_type(&schema["memberSchema"])),
        // The API does not describe the keys of a map, and the formats allow only strings.
        "MAP" => format!("MAP<STRING, {}>", sql_type(&schema["memberSchema"])),
        "STRUCT" => {
            let fields = items(&schema["fields"])
                .map(|it| format!("{} {}", text(&it["name"]), sql_type(&it["schema"])));
            format!("STRUCT<{}>", fields.collect::<Vec<_>>().join(", "))
        }
        "DECIMAL" if parameters["precision"].is_number() => {
            format!("DECIMAL({}, {})", parameters["precision"], parameters["scale"])
        }
        name => name.to_owned(),
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}
