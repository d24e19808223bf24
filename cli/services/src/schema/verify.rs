//! `klamm schema verify`: whether clients would get the same responses from two registries.

use std::collections::BTreeMap;

use klamm_cli_common::context::Context;
use klamm_cli_common::differences::Differences;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_schema_client::{Error, path_segment};
use klamm_service::http::Method;
use serde_json::{Map, Value, json};

use super::api::{Api, failure, subject_path};
use super::transfer;

type Objects = BTreeMap<String, Value>;

/// The fields that make up a schema.
const CONTENT: &[&str] = &["schemaType", "schema", "references", "metadata", "ruleSet"];

pub(super) fn verify(context: &Context, original: &Api, klamm: &Api) -> Outcome {
    if original.settings.urls == klamm.settings.urls {
        return Err(Failure::new(Exit::Usage, "cannot compare the registries", "both have the same URL")
            .next("name Klamm's with --schema-registry"));
    }
    let both = Both { original, klamm };
    let (old, new) = both.ask(transfer::subjects)?;

    let mut differences = Differences::default();
    differences.compare_all("configuration", &settings(&old), &settings(&new));
    let (old_versions, mut new_versions) = (versions(&old), versions(&new));
    for (name, version) in &mut new_versions {
        // Karapace, and Confluent's registry before 8.0, have no guids.
        if old_versions.get(name).is_some_and(|it| it["guid"].is_null()) {
            version["guid"] = Value::Null;
        }
    }
    differences.compare_all("version", &old_versions, &new_versions);

    for (name, version) in old_versions.iter().filter(|(name, _)| new_versions.contains_key(*name)) {
        both.compare_requests(&mut differences, name, version)?;
    }
    differences.report(context)
}

struct Both<'a> {
    original: &'a Api,
    klamm: &'a Api,
}

impl Both<'_> {
    fn ask<T>(&self, request: impl Fn(&Api) -> Result<T, Error>) -> Result<(T, T), Failure> {
        let original = request(self.original).map_err(|error| {
            failure("cannot read the original registry", error).next("check --original and --original-config")
        })?;
        Ok((original, request(self.klamm).map_err(|error| failure("cannot read Klamm's registry", error))?))
    }

    /// Sends what a consumer and a producer of this version send.
    fn compare_requests(&self, differences: &mut Differences, name: &str, version: &Value) -> Outcome {
        let subject = version["subject"].as_str().unwrap_or_default();
        let path = format!("/schemas/ids/{}?subject={}", version["id"], path_segment(subject));
        let (old, new) = self.ask(|api| outcome(api.get(&path), CONTENT))?;
        differences.compare("id", &format!("{} of {subject}", version["id"]), &old, &new);

        for normalize in [false, true] {
            let path = format!(
                "{}?deleted={}&normalize={normalize}",
                subject_path(subject),
                version["deleted"] == true
            );
            let (old, new) = self.ask(|api| {
                outcome(api.call(Method::POST, &path, Some(&select(version, CONTENT))), &["id", "version"])
            })?;
            // No producer depends on a normalized lookup that fails today.
            if !normalize || old["error_code"].is_null() {
                differences.compare(
                    "lookup",
                    &format!("{name}{}", if normalize { ", normalized" } else { "" }),
                    &old,
                    &new,
                );
            }
        }
        Ok(())
    }
}

fn outcome(response: Result<Value, Error>, fields: &[&str]) -> Result<Value, Error> {
    match response {
        Err(Error::Rejected { status: 404 | 422, code, .. }) => Ok(json!({"error_code": code})),
        response => Ok(select(&response?, fields)),
    }
}

fn settings(subjects: &Objects) -> Objects {
    let entry = |(name, subject): (&String, &Value)| {
        let mut settings = subject["config"].as_object().cloned().unwrap_or_default();
        settings.extend(subject["mode"].get("mode").map(|mode| ("mode".into(), mode.clone())));
        (format!("of {}", if name.is_empty() { "the registry" } else { name }), without_defaults(settings))
    };
    subjects.iter().map(entry).collect()
}

fn versions(subjects: &Objects) -> Objects {
    let mut all = Objects::new();
    for (name, subject) in subjects {
        for version in subject["versions"].as_array().into_iter().flatten() {
            let mut fields = select(version, &[CONTENT, &["id", "guid", "deleted"]].concat());
            fields["subject"] = json!(name);
            all.insert(format!("{} of {name}", version["version"]), fields);
        }
    }
    all
}

fn select(object: &Value, fields: &[&str]) -> Value {
    without_defaults(fields.iter().map(|&name| (name.into(), object[name].clone())).collect())
}

/// Registries differ in whether they write a default value or omit it.
fn without_defaults(mut fields: Map<String, Value>) -> Value {
    fields.retain(|name, value| {
        if let Value::Object(inner) = value {
            *value = without_defaults(std::mem::take(inner));
        }
        let is_empty = [Value::Null, json!([]), json!({})].contains(value);
        !is_empty
            && !matches!(
                (&**name, value.as_str()),
                ("schemaType", Some("AVRO")) | ("mode", Some("READWRITE"))
            )
    });
    fields.into()
}
