//! Creating, changing and deleting topics.

use klamm_cli_base::connection::{all_or_failure, split, split_named};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_client::admin::{ConfigChange, ConfigResource, ConfigResourceType, NewTopic};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use crate::fields::encoded;
use crate::{Done, Visit};

/// One `NAME=VALUE` a line.
fn read_settings(text: &str) -> Result<Vec<(Str, Str)>, Failure> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let setting = |line: &str| match line.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => {
            Ok((name.trim().into(), super::units::parse(name.trim(), value.trim()).into()))
        }
        _ => Err(Failure::new(
            Exit::Usage,
            "invalid settings",
            format!("`{line}` is not of the form NAME=VALUE"),
        )),
    };
    lines.map(setting).collect()
}

pub(crate) fn create(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let topic = NewTopic {
        name: name.clone(),
        partitions: visit.fields.number("partitions")?.unwrap_or(-1),
        replication_factor: visit.fields.number("replicas")?.unwrap_or(-1),
        configs: read_settings(visit.fields.raw("settings"))?.into_iter().collect(),
        ..NewTopic::default()
    };
    let created = visit.admin.create_topic(topic, false)?;
    created.map_err(|error| Failure::new(Exit::Failure, format!("cannot create topic {name}"), error))?;
    Ok(Done { sentence: format!("Created topic {name}."), next: format!("/topic?name={}", encoded(&name)) })
}

/// The topic, if the visitor has typed its name.
fn confirmed(visit: &Visit<'_>) -> Result<Str, Failure> {
    let name = visit.fields.needed("name")?;
    if visit.fields.text("typed") != name {
        let why = "the confirmation does not match the topic name";
        return Err(Failure::new(Exit::Usage, "nothing was deleted", why));
    }
    Ok(name.into())
}

fn settings_page(name: &Str, sentence: String) -> Done {
    Done { sentence, next: format!("/topic/config?name={}", encoded(name)) }
}

pub(crate) fn set(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let (setting, value) = (visit.fields.needed("setting")?, visit.fields.text("value"));
    let (change, sentence) = match value {
        "" => (
            ConfigChange::Unset(setting.into()),
            format!("Restored the default of {setting} for topic {name}."),
        ),
        value => (
            ConfigChange::Set(setting.into(), super::units::parse(setting, value).into()),
            format!("Set {setting} of topic {name} to {value}."),
        ),
    };
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
    all_or_failure("cannot change the setting", visit.admin.alter_configs(resource, vec![change])?)?;
    Ok(settings_page(&name, sentence))
}

pub(crate) fn add_partitions(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    visit.fields.needed("partitions")?;
    let count: i32 = visit.fields.number("partitions")?.unwrap_or_default();
    all_or_failure("cannot add partitions", visit.admin.create_partitions([(name.clone(), count)].into())?)?;
    Ok(settings_page(&name, format!("Topic {name} now has {count} partitions.")))
}

pub(crate) fn empty(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    let (topics, failure) =
        split_named("empty", "topic", visit.admin.describe_topics(Some(vec![name.clone()]))?);
    failure.map_or(Ok(()), Err)?;
    let partitions = topics.values().flat_map(|topic| topic.partitions.keys());
    // -1: up to the end.
    let to_end =
        partitions.map(|index| (TopicPartition { topic: name.clone(), partition: *index }, -1)).collect();
    let what = format!("cannot delete all records of topic {name}");
    let (_, failure) = split(&what, visit.admin.delete_records(to_end)?, ToString::to_string);
    failure.map_or(Ok(()), Err)?;
    Ok(settings_page(&name, format!("Deleted all records of topic {name}.")))
}

pub(crate) fn delete(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    let (_, failure) = split_named("delete", "topic", visit.admin.delete_topics(vec![name.clone()])?);
    failure.map_or(Ok(()), Err)?;
    Ok(Done { sentence: format!("Deleted topic {name}."), next: "/topics".to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_line_by_line() {
        let read = read_settings("retention.ms = 5\r\n\n cleanup.policy=compact,delete \n").expect("legal");
        let expected = [("retention.ms", "5"), ("cleanup.policy", "compact,delete")];
        assert_eq!(read, expected.map(|(name, value)| (name.into(), value.into())));
        assert!(
            read_settings("nonsense")
                .unwrap_err()
                .to_string()
                .contains("`nonsense` is not of the form NAME=VALUE")
        );
    }
}
