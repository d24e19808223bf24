//! SHOW and DESCRIBE of streams, tables and types.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_client::admin::{AdminCall, AdminReply};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::Str;
use klamm_sql::{Column, PersistentQuery, Role, Source};
use klamm_sql_syntax::{Name, SourceKind, SqlType};
use serde_json::{Map, Value, json};

use super::Shown;
use super::status::{Survey, survey};
use crate::error::{Step, settled};
use crate::job::{Io, all};
use crate::kafka::Topic;
use crate::queries::Statistics;

/// `ListOffsets` for the start and the end of a partition.
const BOUNDS: [i64; 2] = [-2, -1];

pub(super) fn names(io: &Io<'_, '_>, kind: SourceKind) -> Shown {
    let row = |source: &Arc<Source>| {
        json!({
            "type": keyword(kind),
            "name": source.name,
            "topic": source.topic,
            "keyFormat": source.key.format.kind.name(),
            "valueFormat": source.value.format.kind.name(),
            "isWindowed": source.window.is_some(),
        })
    };
    let rows: Vec<_> = io
        .node
        .log
        .state
        .catalog
        .sources()
        .filter(|it| it.kind == kind && io.sees(&it.name))
        .map(row)
        .collect();
    let plural = if kind == SourceKind::Stream { "streams" } else { "tables" };
    (plural, json!({plural: rows}))
}

pub(super) fn types(io: &Io<'_, '_>) -> Shown {
    let types: Map<_, _> = io
        .node
        .log
        .state
        .catalog
        .types()
        .iter()
        .filter(|(name, _)| io.sees(name))
        .map(|(name, ty)| (name.clone(), schema(ty)))
        .collect();
    ("type_list", json!({"types": types}))
}

pub(super) fn source(io: &mut Io<'_, '_>, name: &Name, is_extended: bool) -> Step<Shown> {
    io.require(crate::kafka::Operation::Describe, klamm_service::access::Kind::Sql.named(&name.text))?;
    let source = io.node.log.state.catalog.find_source(name)?.clone();
    let (mut descriptions, warnings) = describe(io, &[source], is_extended)?;
    Ok(("sourceDescription", json!({"sourceDescription": descriptions.pop(), "warnings": warnings})))
}

pub(super) fn sources(io: &mut Io<'_, '_>, kind: SourceKind, is_extended: bool) -> Step<Shown> {
    let sources: Vec<_> = io
        .node
        .log
        .state
        .catalog
        .sources()
        .filter(|it| it.kind == kind && io.sees(&it.name))
        .cloned()
        .collect();
    let (descriptions, warnings) = describe(io, &sources, is_extended)?;
    Ok(("source_descriptions", json!({"sourceDescriptions": descriptions, "warnings": warnings})))
}

pub(crate) fn fields(columns: &[Column]) -> Vec<Value> {
    let field = |column: &Column| {
        let mut field = json!({"name": column.name, "schema": schema(&column.ty)});
        match &column.role {
            Role::Key => field["type"] = "KEY".into(),
            Role::Headers => field["type"] = "HEADER".into(),
            Role::Header(key) => (field["type"], field["headerKey"]) = ("HEADER".into(), key.as_str().into()),
            _ => {}
        }
        field
    };
    columns.iter().map(field).collect()
}

pub(super) fn schema(ty: &SqlType) -> Value {
    let mut json = json!({"type": ty.base_name(), "fields": null, "memberSchema": null});
    match ty {
        SqlType::Decimal { precision, scale } => {
            json["parameters"] = json!({"precision": precision, "scale": scale})
        }
        SqlType::Array(member) | SqlType::Map(_, member) => json["memberSchema"] = schema(member),
        SqlType::Struct(fields) => {
            json["fields"] =
                fields.iter().map(|it| json!({"name": it.name, "schema": schema(&it.ty)})).collect();
        }
        _ => {}
    }
    json
}

pub(super) fn keyword(kind: SourceKind) -> &'static str {
    if kind == SourceKind::Stream { "STREAM" } else { "TABLE" }
}

/// The descriptions, and warnings about their topics.
fn describe(
    io: &mut Io<'_, '_>,
    sources: &[Arc<Source>],
    is_extended: bool,
) -> Step<(Vec<Value>, Vec<Value>)> {
    let topics = all(sources.iter().map(|source| settled(io.topics([&source.topic]))));
    let (survey, catalog) = (survey(io)?, io.node.log.state.catalog.clone());
    let (topics, mut warnings) = (topics?, Vec::new());
    let writers = |source: &Arc<Source>| {
        catalog.writers(&source.name).filter(|_| is_extended).cloned().collect::<Vec<_>>()
    };
    let summaries =
        all(sources.iter().map(|source| all(writers(source).iter().map(|query| offsets(io, query)))))?;
    let mut descriptions = Vec::new();
    for ((source, topic), summaries) in sources.iter().zip(topics).zip(summaries) {
        let topic = topic.map_err(|error| error.message).and_then(|mut found| {
            found.remove(&*source.topic).ok_or_else(|| format!("the topic {} does not exist", source.topic))
        });
        warnings.extend(topic.as_ref().err().map(|message| json!({"message": message})));
        let mut description = description(io, &survey, source, topic.ok());
        (description["extended"], description["queryOffsetSummaries"]) =
            (is_extended.into(), summaries.into());
        descriptions.push(description);
    }
    Ok((descriptions, warnings))
}

fn description(io: &Io<'_, '_>, survey: &Survey, source: &Source, topic: Option<Topic>) -> Value {
    let (catalog, name) = (&io.node.log.state.catalog, &source.name);
    let mut written = Statistics::default();
    catalog.writers(name).for_each(|query| written.add(&survey.total(&query.id).statistics));
    let has_writer = catalog.writers(name).next().is_some();
    let statistics = format!(
        "messages-per-sec: {} total-messages: {}",
        written.produced_per_second, written.produced_total
    );
    let derived = catalog.sources().filter(|other| other.derived_from.contains(name) && io.sees(&other.name));
    json!({
        "name": name,
        "windowType": source.window.map(|window| window.name()),
        "readQueries": catalog.readers(name).filter(|query| io.sees_query(query)).map(|query| survey.summary(io, query)).collect::<Vec<_>>(),
        "writeQueries": catalog.writers(name).map(|query| survey.summary(io, query)).collect::<Vec<_>>(),
        "fields": fields(&source.columns),
        "type": keyword(source.kind),
        "timestamp": source.timestamp.as_ref().map_or("", |timestamp| &timestamp.column),
        "statistics": if has_writer { statistics } else { String::new() },
        "errorStats": if has_writer { format!("failed-messages: {}", written.failed_total) } else { String::new() },
        "keyFormat": source.key.format.kind.name(),
        "valueFormat": source.value.format.kind.name(),
        "topic": source.topic,
        "partitions": topic.map_or(0, |topic| topic.partitions),
        "replication": topic.map_or(0, |topic| topic.replicas),
        "statement": source.statement,
        "sourceConstraints": derived.map(|other| &other.name).collect::<Vec<_>>(),
        "clusterStatistics": [],
        "clusterErrorStats": [],
    })
}

/// How far a query has read its sources.
fn offsets(io: &mut Io<'_, '_>, query: &PersistentQuery) -> Step<Value> {
    let group = io.node.config.group_id(query);
    let AdminReply::GroupOffsets(mut committed) = io.own_admin(AdminCall::ListGroupOffsets(group.clone()))?
    else {
        return Ok(Value::Null);
    };
    committed.retain(|name, _| query.sources.iter().any(|source| source.topic == *name.topic));
    let bounds = all(
        BOUNDS.map(|time| list_offsets(io, committed.keys().map(|name| (name.clone(), time)).collect()))
    )?;
    let mut topics: BTreeMap<&Str, Vec<Value>> = BTreeMap::new();
    for (name, offset) in &committed {
        topics.entry(&name.topic).or_default().push(json!({
            "partition": name.partition,
            "logStartOffset": bounds[0].get(name).unwrap_or(&0),
            "logEndOffset": bounds[1].get(name).unwrap_or(&0),
            "consumerOffset": offset.as_ref().map_or(0, |it| it.offset),
        }));
    }
    let topics: Vec<_> =
        topics.into_iter().map(|(topic, offsets)| json!({"kafkaTopic": topic, "offsets": offsets})).collect();
    Ok(json!({"groupId": group, "topicSummaries": topics}))
}

fn list_offsets(
    io: &mut Io<'_, '_>,
    wanted: BTreeMap<TopicPartition, i64>,
) -> Step<BTreeMap<TopicPartition, Offset>> {
    if wanted.is_empty() {
        return Ok(BTreeMap::new());
    }
    let AdminReply::Offsets(found) = io.own_admin(AdminCall::ListOffsets(wanted))? else {
        return Ok(BTreeMap::new());
    };
    Ok(found.into_iter().filter_map(|(name, result)| Some((name, result.ok()?.offset))).collect())
}
