//! The topic and the schemas of a new stream or table.

use klamm_schema::Definition;
use klamm_sql_syntax::SqlError;

use super::with::With;
use super::{Facts, NewSchema, NewTopic, TopicFacts};
use crate::catalog::Source;

/// The topics of the broker and of other services, which no statement may change.
const READ_ONLY_PREFIXES: [&str; 2] = ["_confluent", "__confluent"];
const READ_ONLY_TOPICS: [&str; 8] = [
    "_schemas",
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "connect-configs",
    "connect-offsets",
    "connect-status",
    "connect-statuses",
];

const TOPIC_NAME_BYTES_MAX: usize = 249;

pub(crate) fn check_writable_topic(topic: &str) -> Result<(), SqlError> {
    if READ_ONLY_TOPICS.contains(&topic) || READ_ONLY_PREFIXES.iter().any(|prefix| topic.starts_with(prefix))
    {
        return Err(SqlError::new(format!("The topic {topic} is internal, and read-only for SQL")));
    }
    Ok(())
}

/// The topic to create, unless it exists. It takes what the clause does not give from `model`.
pub(super) fn to_create(
    source: &Source,
    with: &With,
    model: Option<TopicFacts>,
    facts: &Facts,
) -> Result<Option<NewTopic>, SqlError> {
    let name = &source.topic;
    check_name(name)?;
    let is_plain_table = source.is_table() && source.window.is_none();
    if is_plain_table && with.retention_ms.is_some() {
        return Err(
            SqlError::new("RETENTION_MS does not apply to a table without windows").with_hint("Use ROW_TTL.")
        );
    }
    if !is_plain_table && source.row_ttl_ms.is_some() {
        return Err(SqlError::new("ROW_TTL applies only to a table without windows"));
    }
    if let Some(existing) = facts.topics.get(name) {
        return check_existing(name, with, existing).map(|()| None);
    }
    let partitions = with.partitions.or(model.map(|model| model.partitions)).ok_or_else(|| {
        SqlError::new(format!("The topic '{name}' does not exist"))
            .with_hint("To create it, add PARTITIONS, and optionally REPLICAS, to the WITH clause.")
    })?;
    let policy = match (source.is_table(), is_plain_table) {
        (false, _) => "delete",
        (true, true) => "compact",
        (true, false) => "compact,delete",
    };
    let retention_ms =
        with.retention_ms.or(model.and_then(|model| model.retention_ms)).filter(|_| !is_plain_table);
    let mut configs =
        vec![("cleanup.policy".to_owned(), with.cleanup_policy.as_deref().unwrap_or(policy).to_owned())];
    configs.extend(retention_ms.map(|millis| ("retention.ms".to_owned(), millis.to_string())));
    let replicas = with.replicas.or(model.map(|model| model.replicas));
    Ok(Some(NewTopic { name: name.clone(), partitions, replicas, configs }))
}

fn check_name(name: &str) -> Result<(), SqlError> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=TOPIC_NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(is_legal)
        && ![".", ".."].contains(&name)
    {
        return Ok(());
    }
    Err(SqlError::new(format!("Invalid topic name '{name}'")).with_hint(format!(
        "A name has 1 to {TOPIC_NAME_BYTES_MAX} ASCII letters, digits, dots, underscores and hyphens."
    )))
}

fn check_existing(name: &str, with: &With, existing: &TopicFacts) -> Result<(), SqlError> {
    let pairs = [
        ("PARTITIONS", with.partitions.map(i64::from), Some(existing.partitions.into())),
        ("REPLICAS", with.replicas.map(i64::from), Some(existing.replicas.into())),
        ("RETENTION_MS", with.retention_ms, existing.retention_ms),
    ];
    for (property, wanted, actual) in pairs {
        if let Some((wanted, actual)) = wanted.zip(actual).filter(|(wanted, actual)| wanted != actual) {
            let message = format!("The topic '{name}' already exists with {property}={actual}, not {wanted}");
            return Err(SqlError::new(message).with_hint(format!("Remove {property} from the WITH clause.")));
        }
    }
    Ok(())
}

/// The schemas to register. Those of a topic that others write are added only if their subjects are missing.
pub(super) fn to_register(
    source: &Source,
    is_written: bool,
    facts: &Facts,
) -> Result<Vec<NewSchema>, SqlError> {
    let mut schemas = Vec::new();
    for layout in [&source.key, &source.value] {
        let subject = layout.side.subject(&source.topic);
        let definition = match layout.format.schema_id {
            Some(id) => Some(schema_by_id(id, facts)?.clone()),
            None if is_written || !facts.subjects.contains_key(&subject) => layout.definition()?,
            None => None,
        };
        schemas.extend(definition.map(|definition| NewSchema { subject, definition }));
    }
    Ok(schemas)
}

pub(super) fn schema_by_id(id: i32, facts: &Facts) -> Result<&Definition, SqlError> {
    facts
        .schemas
        .get(&id)
        .ok_or_else(|| SqlError::new(format!("The schema with the id {id} does not exist in the registry")))
}
