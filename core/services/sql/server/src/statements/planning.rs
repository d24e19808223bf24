//! Looks up the topics and schemas that a statement depends on, and has it planned.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, AdminReply, ConfigResource, ConfigResourceType};
use klamm_schema_client::Choice;
use klamm_service::Str;
use klamm_sql::{Facts, Needs, Plan, Planner, Settings, TopicFacts};
use klamm_sql_syntax::Statement;

use crate::error::Step;
use crate::job::{Io, all};
use crate::kafka::Operation;

/// `text` is that of the statement.
pub(crate) fn plan(
    io: &mut Io<'_, '_>,
    settings: &Settings,
    (text, statement): (&str, &Statement),
) -> Step<Plan> {
    io.require_for(statement)?;
    let catalog = io.node.log.state.catalog.clone();
    let planner = Planner::new(&catalog, settings);
    let needs = planner.needs(statement);
    let mut facts = Facts::default();
    if !needs.topics.is_empty() {
        let declared = catalog.sources().map(|source| &*source.topic);
        let declared = declared.filter(|topic| needs.topics.contains(*topic)).collect();
        facts.topics = topics(io, &needs, &declared, !matches!(statement, Statement::Query(_)))?;
    }
    if !needs.subjects.is_empty() || !needs.schema_ids.is_empty() {
        // An error could show the columns of a schema.
        facts
            .topics
            .keys()
            .filter(|_| !needs.subjects.is_empty())
            .try_for_each(|it| io.authorize(Operation::Read, it))?;
        schemas(io, &needs, &mut facts)?;
    }
    (facts.now_ms, facts.seed) = (io.cx.now.wall_ms, io.cx.rng.bits());
    Ok(planner.plan(statement, text, &facts)?)
}

/// `declared` are those that a stream or table has already.
fn topics(
    io: &mut Io<'_, '_>,
    needs: &Needs,
    declared: &BTreeSet<&str>,
    with_retention: bool,
) -> Step<BTreeMap<String, TopicFacts>> {
    let others = needs.topics.iter().filter(|topic| !declared.contains(topic.as_str()));
    let found = all([io.expected_topics(declared), io.topics(others)])?;
    let facts = found
        .iter()
        .flatten()
        .map(|(name, it)| (name.to_string(), TopicFacts::new(it.partitions, it.replicas)));
    let mut facts: BTreeMap<_, _> = facts.collect();
    if facts.is_empty() || !with_retention {
        return Ok(facts);
    }
    let resource =
        |name: &String| ConfigResource { kind: ConfigResourceType::Topic, name: Str::from(&**name) };
    // Without the permission to describe its settings, the retention of a topic stays unknown.
    if let AdminReply::Configs(configs) =
        io.own_admin(AdminCall::DescribeConfigs(facts.keys().map(resource).collect()))?
    {
        for (resource, entries) in configs {
            let retention = entries.into_iter().flatten().find(|entry| &*entry.name == "retention.ms");
            if let Some(topic) = facts.get_mut(&*resource.name) {
                topic.retention_ms = retention.and_then(|entry| entry.value?.parse().ok());
            }
        }
    }
    Ok(facts)
}

fn schemas(io: &mut Io<'_, '_>, needs: &Needs, facts: &mut Facts) -> Step {
    let latest = all(needs.subjects.iter().map(|subject| io.schema(subject, &Choice::Latest)));
    let by_id = all(needs.schema_ids.iter().map(|id| io.schema("", &Choice::Id(*id))))?;
    facts.subjects = needs
        .subjects
        .iter()
        .zip(latest?)
        .filter_map(|(key, it)| Some((key.clone(), it?.definition)))
        .collect();
    facts.schemas = by_id.into_iter().flatten().map(|writer| (writer.id, writer.definition)).collect();
    Ok(())
}
