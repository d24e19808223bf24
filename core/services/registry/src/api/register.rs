//! Registering a schema, and looking one up.

use std::sync::Arc;

use super::call::Call;
use super::compatibility;
use super::request::Selector;
use super::response::Response;
use super::submission::Submission;
use crate::error::{ApiError, Code, Result};
use crate::flaw::RegistryFlaw;
use crate::model::record::Record;
use crate::model::schema::{Schema, Version};
use crate::model::subject::{self, DEFAULT_CONTEXT};
use crate::permissions::Operation;

pub(super) fn look_up(call: &mut Call<'_>) -> Result<Response> {
    let name = call.subject(Operation::Read)?;
    let miss = match look_up_in(call, name.clone()) {
        Err(miss) if matches!(miss.code, Code::SubjectNotFound | Code::SchemaNotFound) => miss,
        result => return result,
    };

    let mut results = call.namesakes(&name).into_iter().map(|other| look_up_in(call, other));
    results
        .find(|result| !result.as_ref().is_err_and(|error| error.code != Code::Unfinished))
        .unwrap_or(Err(miss))
}

fn look_up_in(call: &mut Call<'_>, name: String) -> Result<Response> {
    let with_deleted = call.request.flag("deleted");
    call.version(&name, Selector::Latest, with_deleted)?;
    let wanted = Submission::read(call, name)?;
    let is_visible = |version: &Version| with_deleted || !version.is_deleted;
    let found = match wanted
        .find(call, |version| is_visible(version) && wanted.has_contract_of(&version.schema.content))?
    {
        // Serializers know only the text.
        None if wanted.is_bare => wanted.find(call, is_visible)?,
        found => found,
    };
    call.show(&wanted.subject, found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found."))?)
}

pub(super) fn register(call: &mut Call<'_>) -> Result<Response> {
    let name = call.subject(Operation::Write)?;
    subject::check(&name)?;
    let mut new = Submission::read(call, name)?;
    let latest = call.state.live(&new.subject).next_back().map(|version| version.number);
    let existing = new.find(call, |version| {
        !version.is_deleted
            && new.has_contract_of(&version.schema.content)
            && new.id.is_none_or(|id| id == version.schema.id)
            && new.version.is_none_or(|number| number == version.number)
            && (!new.wants_latest || latest == Some(version.number))
    })?;
    if let Some(version) = existing {
        // The same response as for the first registration, which precedes its record.
        return call.show(&new.subject, &Version { timestamp_ms: None, ..version.clone() });
    }
    call.require_writable(&new.subject)?;
    let version = match (call.state.mode(&new.subject).is_import(), new.id) {
        (true, Some(id)) => import(call, &new, id)?,
        (true, None) => return Err(not_permitted(&new, "is in import mode, which needs an id")),
        (_, Some(_)) => {
            return Err(not_permitted(&new, "is not in import mode, so the request cannot choose an id"));
        }
        (_, None) => append(call, &mut new)?,
    };
    let context = subject::context_of(&new.subject);
    if context != DEFAULT_CONTEXT && !call.state.has_context_record(context) {
        call.records.push(Record::Context(context.into(), true));
    }
    let response = call.show(&new.subject, &version);
    call.records.push(Record::Schema(new.subject.into(), version.number, Some(version)));
    response
}

fn not_permitted(new: &Submission, reason: &str) -> ApiError {
    Code::NotPermitted.because(format!("Subject '{}' {reason}.", new.subject))
}

fn next_version(call: &Call<'_>, new: &Submission) -> Result<i32> {
    let last = call.state.versions(&new.subject).last().map_or(0, |version| version.number);
    last.checked_add(1).ok_or_else(|| not_permitted(new, "has used all version numbers"))
}

fn append(call: &mut Call<'_>, new: &mut Submission) -> Result<Version> {
    let number = next_version(call, new)?;
    if let Some(given) = new.version.filter(|given| *given != number) {
        return Err(
            Code::InvalidSchema.because(format!("Invalid version {given}: the next version is {number}."))
        );
    }
    new.set_number(number);
    new.validate(call)?;
    require_live_references(call, new)?;
    let problems = compatibility::with_level(call, new)?;
    if !problems.is_empty() && !call.skips_compatibility {
        return Err(Code::Incompatible.because(format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{}\", details: [{}]",
            new.subject,
            problems.join("; ")
        )));
    }
    let schema = match new.find_in_context(call)? {
        Some(schema) => schema,
        None => Arc::new(Schema::new(next_id(call, new)?, new.content.clone())),
    };
    Ok(Version { number, is_deleted: false, schema, timestamp_ms: None })
}

fn require_live_references(call: &Call<'_>, new: &Submission) -> Result<()> {
    for reference in &new.content.references {
        let name = subject::qualify(subject::context_of(&new.subject), &reference.subject);
        if call.state.entry(&name, reference.version).is_some_and(|(_, version)| version.is_deleted) {
            let reason = format!("it refers to version {} of '{name}', which is deleted", reference.version);
            return Err(Code::InvalidSchema.because(format!("Invalid schema: {reason}.")));
        }
    }
    Ok(())
}

fn next_id(call: &Call<'_>, new: &Submission) -> Result<i32> {
    let context = subject::context_of(&new.subject);
    let last = match RegistryFlaw::DeletedIdReused.is_on(call.config.flaw) {
        true => call.state.highest_existing_id(context),
        false => call.state.last_id(context),
    };
    last.checked_add(1).ok_or_else(|| not_permitted(new, "is in a context that has used all ids"))
}

fn import(call: &mut Call<'_>, new: &Submission, id: i32) -> Result<Version> {
    // Ids are shared by all subjects of the context.
    call.require(Operation::Configure, &subject::scope_of(&new.subject))?;
    let holder = call.state.with_id(subject::context_of(&new.subject), id).next();
    let schema = match holder {
        Some((name, version)) if new.is_stored_as(call, name, version)? => version.schema.clone(),
        Some(_) => {
            return Err(Code::NotPermitted.because(format!("The id {id} belongs to a different schema.")));
        }
        None => {
            let schema = Schema::new(id, new.content.clone());
            Arc::new(Schema {
                recorded_guid: new.guid.or(schema.recorded_guid),
                message_indexes: new.message_indexes,
                ..schema
            })
        }
    };
    let number = new.version.map_or_else(|| next_version(call, new), Ok)?;
    if call.state.entry(&new.subject, number).is_some_and(|(_, version)| version.schema.id != id) {
        return Err(not_permitted(new, &format!("has a different schema as version {number}")));
    }
    Ok(Version { number, is_deleted: false, schema, timestamp_ms: None })
}
