//! Which versions a schema is compared with. The rules of each format are in `klamm-schema`.

use serde_json::json;

use super::call::Call;
use super::request::Selector;
use super::response::Response;
use super::submission::Submission;
use crate::error::{ApiError, Code, Result};
use crate::model::schema::{Guid, Version};
use crate::model::settings::CompatibilityLevel;
use crate::permissions::Operation;

pub(super) fn test_subject(call: &mut Call<'_>) -> Result<Response> {
    let name = call.subject(Operation::Read)?;
    test(call, name, with_level)
}

pub(super) fn test_version(call: &mut Call<'_>) -> Result<Response> {
    let (name, selector) = (call.subject(Operation::Read)?, call.request.selector()?);
    let version = match (call.version(&name, selector, false), selector) {
        (Ok(version), _) => Some(version),
        // The first schema of a subject is compatible.
        (Err(_), Selector::Latest) => None,
        (Err(_), Selector::Number(number)) => return Err(ApiError::version_not_found(number)),
    };
    test(call, name, |call, new| {
        let version = version.filter(|version| is_in_group(new, version));
        Ok(version.map(|version| compare(call, new, version)).unwrap_or_default())
    })
}

fn test(
    call: &mut Call<'_>,
    name: String,
    problems: impl FnOnce(&mut Call<'_>, &Submission) -> Result<Vec<String>>,
) -> Result<Response> {
    let problems = match Submission::read(call, name).and_then(|new| new.validate(call).map(|()| new)) {
        Err(error) if error.code == Code::InvalidSchema && call.request.flag("verbose") => {
            vec![error.message]
        }
        new => problems(call, &new?)?,
    };
    Ok(verdict(call, &problems))
}

fn verdict(call: &Call<'_>, problems: &[String]) -> Response {
    Response::json(&match call.request.flag("verbose") {
        true => json!({"is_compatible": problems.is_empty(), "messages": problems}),
        false => json!({"is_compatible": problems.is_empty()}),
    })
}

/// Why the subject's level does not allow the schema: the problems with the latest version that has any.
pub(super) fn with_level(call: &mut Call<'_>, new: &Submission) -> Result<Vec<String>> {
    let count = if level(new).is_transitive() { usize::MAX } else { 1 };
    let versions =
        call.state.live(&new.subject).rev().filter(|version| is_in_group(new, version)).take(count);
    let inputs = (
        &new.subject,
        new.content.format,
        new.content.digest(),
        level(new),
        new.settings.policy(call.config),
    );
    let inputs = Guid::of(&format!("{inputs:?}"));

    for version in versions {
        let comparison = Guid::of(&format!("{inputs} {} {}", version.schema.id, version.schema.digest));
        if !call.parser.is_compatible(comparison) {
            call.spend(new.content.text.len() + version.schema.content.text.len())?;
            let problems = compare(call, new, version);
            if !problems.is_empty() {
                return Ok(problems);
            }
            call.parser.note_compatible(comparison);
        }
    }
    Ok(Vec::new())
}

fn level(new: &Submission) -> CompatibilityLevel {
    new.settings.compatibility_level.expect("the settings of a call have a level")
}

fn is_in_group(new: &Submission, version: &Version) -> bool {
    let group = new.settings.compatibility_group.as_deref();
    group.is_none_or(|name| new.content.property(name) == version.schema.content.property(name))
}

fn compare(call: &mut Call<'_>, new: &Submission, version: &Version) -> Vec<String> {
    let (level, number) = (level(new), version.number);
    if level == CompatibilityLevel::None {
        return Vec::new();
    }
    let old = match call.parser.stored(call.state, &new.subject, version) {
        Ok(old) => old,
        Err(error) => {
            return vec![format!(
                "Version {number} cannot be parsed, so only the level NONE passes: {error}"
            )];
        }
    };
    let directions = [
        (level.is_backward(), &new.definition, &old, format!("the new schema cannot read version {number}")),
        (level.is_forward(), &old, &new.definition, format!("version {number} cannot read the new schema")),
    ];
    let mut problems = Vec::new();
    for (_, reader, writer, direction) in directions.into_iter().filter(|(applies, ..)| *applies) {
        for found in reader.incompatibilities(writer, new.settings.policy(call.config)) {
            let (rule, path, message) = (found.rule, found.path, found.message);
            problems.push(format!("{rule} at {path}: {message} ({}: {direction})", level.name()));
        }
    }
    problems
}
