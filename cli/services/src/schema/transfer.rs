//! `klamm schema export` and `import`.

use std::collections::BTreeMap;
use std::path::Path;

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{counted, print_json, print_line};
use klamm_cli_common::stopping::StopRequest;
use klamm_cli_common::text;
use klamm_schema_client::{Error, SchemaReference, path_segment};
use klamm_service::http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::api::{Api, failure, subject_path};

const FORMAT_VERSION: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Export {
    format_version: u32,
    /// The registry itself has the empty name, and a context has the name `:.CONTEXT:`. Neither has versions.
    subjects: Vec<Subject>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Subject {
    subject: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    config: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mode: Option<Value>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    versions: Vec<Version>,
}

/// Without `deleted`, this is also the request that registers the version.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Version {
    version: i32,
    id: i32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    guid: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    schema_type: Option<String>,
    schema: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    references: Option<Vec<SchemaReference>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    metadata: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rule_set: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    message_indexes: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
}

pub(super) fn export(api: &Api, file: Option<&Path>) -> Outcome {
    let export = read_registry(api).map_err(|error| failure("cannot export the registry", error))?;
    let Some(file) = file else {
        print_json(&json!(export));
        return Ok(());
    };
    std::fs::write(file, format!("{:#}\n", json!(export)))
        .map_err(|error| Failure::new(Exit::Failure, format!("cannot write {}", file.display()), error))?;
    say(&format!("Exported {}.", summary(&export)));
    Ok(())
}

/// Each subject and scope of a registry, as in an export.
pub(super) fn subjects(api: &Api) -> Result<BTreeMap<String, Value>, Error> {
    Ok(read_registry(api)?.subjects.into_iter().map(|it| (it.subject.clone(), json!(it))).collect())
}

fn read_registry(api: &Api) -> Result<Export, Error> {
    let texts = |list: &[Value]| list.iter().filter_map(Value::as_str).map(str::to_owned).collect::<Vec<_>>();
    // A registry without contexts has no such path.
    let contexts = match api.get("/contexts") {
        Err(Error::Rejected { status: 404, .. }) => Vec::new(),
        contexts => texts(contexts?.as_array().map_or(&[], Vec::as_slice)),
    };
    let scopes = contexts.iter().filter(|context| *context != ".").map(|context| format!(":{context}:"));
    let mut subjects = Vec::new();
    for scope in std::iter::once(String::new()).chain(scopes) {
        subjects.push(read_subject(api, scope, Vec::new())?);
    }
    for name in texts(&api.list("/subjects?deleted=true&subjectPrefix=%3A%2A%3A")?) {
        let path = format!("{}/versions", subject_path(&name));
        let numbers = |query| {
            api.find(&format!("{path}{query}")).map(|list| Vec::<i32>::deserialize(list.unwrap_or_default()))
        };
        let mut live = numbers("")?.unwrap_or_default();
        live.sort_unstable();
        let mut versions = Vec::new();
        for number in numbers("?deleted=true")?.unwrap_or_default() {
            let version = Version::deserialize(api.get(&format!("{path}/{number}?deleted=true"))?);
            let version =
                version.map_err(|error| Error::Unavailable(format!("unexpected response: {error}")))?;
            versions.push(Version { deleted: live.binary_search(&number).is_err(), ..version });
        }
        subjects.push(read_subject(api, name, versions)?);
    }
    Ok(Export { format_version: FORMAT_VERSION, subjects })
}

fn read_subject(api: &Api, subject: String, versions: Vec<Version>) -> Result<Subject, Error> {
    let (config, mode) = (api.find(&setting("config", &subject))?, api.find(&setting("mode", &subject))?);
    Ok(Subject { subject, config, mode, versions })
}

pub(super) fn import(context: &Context, api: &Api, file: &Path, force: bool) -> Outcome {
    let invalid = |why: String| Failure::new(Exit::Usage, format!("cannot import {}", file.display()), why);
    let export: Export = serde_json::from_str(&text::read(file)?)
        .map_err(|error| invalid(format!("it is not an export: {error}")))?;
    if export.format_version != FORMAT_VERSION {
        return Err(invalid(format!(
            "it has the format version {}, not {FORMAT_VERSION}",
            export.format_version
        )));
    }
    let order =
        dependency_order(&export.subjects).ok_or_else(|| invalid("its references are circular".into()))?;
    let mut import = Import { api, stop: StopRequest::without_deadline(), previous_modes: Vec::new() };
    let written = import.write(&export.subjects, &order, force);
    let restored = import.restore_modes();
    written.and(restored)?;
    for Subject { subject, config, mode, .. } in &export.subjects {
        if let Some(mut config) = config.clone().filter(Value::is_object) {
            config["compatibility"] =
                config.as_object_mut().and_then(|it| it.remove("compatibilityLevel")).unwrap_or_default();
            import.call(Method::PUT, &setting("config", subject), subject, Some(&config))?;
        }
        if let Some(mode) = mode.as_ref().filter(|_| !subject.is_empty()) {
            import.call(
                Method::PUT,
                &format!("{}?force=true", setting("mode", subject)),
                subject,
                Some(mode),
            )?;
        }
    }
    match context.is_json() {
        true => print_json(&json!({"versions": order.len()})),
        false => print_line(&format!("Imported {}.", summary(&export))),
    }
    Ok(())
}

struct Import<'a> {
    api: &'a Api,
    stop: StopRequest,
    /// The subjects that this import has put into the mode IMPORT.
    previous_modes: Vec<(&'a str, Option<Value>)>,
}

impl<'a> Import<'a> {
    fn write(&mut self, subjects: &'a [Subject], order: &[(&str, &Version)], force: bool) -> Outcome {
        for Subject { subject, .. } in subjects.iter().filter(|subject| !subject.versions.is_empty()) {
            self.stop.outcome()?;
            let path = setting("mode", subject);
            let previous =
                self.api.find(&path).map_err(|error| failure(format!("cannot import {subject}"), error))?;
            self.call(
                Method::PUT,
                &format!("{path}?force={force}"),
                subject,
                Some(&json!({"mode": "IMPORT"})),
            )
            .map_err(|failure| {
                if failure.next.is_empty() {
                    failure.next("--force imports into existing subjects")
                } else {
                    failure
                }
            })?;
            self.previous_modes.push((subject, previous));
        }
        for (subject, version) in order {
            self.stop.outcome()?;
            let mut body = json!(version);
            body.as_object_mut().and_then(|body| body.remove("deleted"));
            self.call(Method::POST, &format!("{}/versions", subject_path(subject)), subject, Some(&body))?;
        }
        for (subject, version) in order.iter().rev().filter(|(_, version)| version.deleted) {
            self.stop.outcome()?;
            match self.api.call(
                Method::DELETE,
                &format!("{}/versions/{}", subject_path(subject), version.version),
                None,
            ) {
                Err(error) if !error.is_not_found() => {
                    return Err(failure(format!("cannot import {subject}"), error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn restore_modes(&self) -> Outcome {
        self.previous_modes.iter().try_for_each(|(subject, mode)| {
            let method = if mode.is_some() { Method::PUT } else { Method::DELETE };
            self.call(method, &format!("{}?force=true", setting("mode", subject)), subject, mode.as_ref())
        })
    }

    fn call(&self, method: Method, path: &str, subject: &str, body: Option<&Value>) -> Outcome {
        let what = if subject.is_empty() { "the global configuration" } else { subject };
        self.api
            .call(method, path, body)
            .map(drop)
            .map_err(|error| failure(format!("cannot import {what}"), error))
    }
}

/// The versions, each after its references and after the previous version of its subject. `None` if there is a cycle.
fn dependency_order(subjects: &[Subject]) -> Option<Vec<(&str, &Version)>> {
    let all = subjects
        .iter()
        .flat_map(|it| it.versions.iter().map(|version| ((it.subject.as_str(), version.version), version)));
    let all: Vec<((&str, i32), &Version)> = Vec::from_iter(all.collect::<BTreeMap<_, _>>());
    let (mut waiting, mut dependents) = (vec![0_usize; all.len()], vec![Vec::new(); all.len()]);
    for (index, ((subject, _), version)) in all.iter().enumerate() {
        let previous = index.checked_sub(1).filter(|previous| all[*previous].0.0 == *subject);
        let find = |reference: &SchemaReference| {
            let name = qualified(&reference.subject, subject);
            all.binary_search_by(|(key, _)| key.cmp(&(&name, reference.version))).ok()
        };
        for dependency in version.references.iter().flatten().filter_map(find).chain(previous) {
            waiting[index] += 1;
            dependents[dependency].push(index);
        }
    }
    let mut ready: Vec<usize> = (0..all.len()).rev().filter(|index| waiting[*index] == 0).collect();
    let mut order = Vec::new();
    while let Some(index) = ready.pop() {
        order.push((all[index].0.0, all[index].1));
        for dependent in &dependents[index] {
            waiting[*dependent] -= 1;
            ready.extend((waiting[*dependent] == 0).then_some(*dependent));
        }
    }
    (order.len() == all.len()).then_some(order)
}

/// The full name of a subject that a schema of `referrer` names.
fn qualified(subject: &str, referrer: &str) -> String {
    match subject.strip_prefix(":.:") {
        Some(in_default_context) => in_default_context.to_owned(),
        None if subject.starts_with(":.") => subject.to_owned(),
        None => format!("{}{subject}", klamm_schema_client::context(referrer)),
    }
}

fn setting(kind: &str, subject: &str) -> String {
    if subject.is_empty() { format!("/{kind}") } else { format!("/{kind}/{}", path_segment(subject)) }
}

fn summary(export: &Export) -> String {
    let counts = export.subjects.iter().map(|subject| subject.versions.len()).filter(|count| *count > 0);
    format!("{} of {}", counted(counts.clone().sum::<usize>(), "version"), counted(counts.count(), "subject"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(name: &str, references: &[Option<&str>]) -> Subject {
        let version = |(index, reference): (usize, &Option<&str>)| {
            let references: Vec<_> =
                reference.iter().map(|it| json!({"name": "n", "subject": it, "version": 1})).collect();
            json!({"version": index + 1, "id": 1, "schema": "", "references": references})
        };
        let versions: Vec<_> = references.iter().enumerate().map(version).collect();
        Subject::deserialize(json!({"subject": name, "versions": versions})).unwrap()
    }

    #[test]
    fn references_are_imported_first() {
        let subjects =
            [subject(":.c:a", &[Some("z"), None]), subject(":.c:z", &[Some(":.:z")]), subject("z", &[None])];
        let order: Vec<_> =
            dependency_order(&subjects).unwrap().iter().map(|(name, it)| (*name, it.version)).collect();
        assert_eq!(order, [("z", 1), (":.c:z", 1), (":.c:a", 1), (":.c:a", 2)]);
        assert!(dependency_order(&[subject("a", &[Some("b")]), subject("b", &[Some("a")])]).is_none());
    }
}
