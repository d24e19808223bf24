//! Reading schemas by id or guid. A schema exists for a caller who may read one of the subjects that have it.

use std::collections::BTreeSet;

use klamm_service::http::StatusCode;
use serde_json::json;

use super::call::Call;
use super::response::Response;
use crate::error::{ApiError, Code, Result};
use crate::model::schema::{Guid, VersionJson};
use crate::model::state::Entry;
use crate::model::subject::{self, DEFAULT_CONTEXT, Name};
use crate::permissions::Operation;

fn not_found(call: &Call<'_>, parameter: &str) -> ApiError {
    Code::SchemaNotFound.because(format!("Schema {} not found.", call.request.argument(parameter)))
}

/// A version with the id in the path. The parameter `subject` chooses the context. A subject without a context is searched in
/// all of them, so that consumers need not know where a schema is.
fn find<'a>(call: &Call<'a>) -> Result<Entry<'a>> {
    let id: i32 = call.request.argument("id").parse().map_err(|_| not_found(call, "id"))?;
    let (state, given) = (call.state, call.request.text("subject"));
    let hint = subject::qualify(&call.request.context, &given);
    let (context, wanted) = subject::split(&hint);
    let is_readable = |(name, _): &Entry<'a>| call.may(Operation::Read, name);
    let in_subject = |context: &str| {
        let name = subject::join(context, wanted);
        let version = state.versions(&name).iter().rfind(|version| version.schema.id == id)?;
        state.entry(&name, version.number).filter(is_readable)
    };
    let is_unqualified = context == DEFAULT_CONTEXT && !wanted.is_empty() && !given.starts_with(":.");
    in_subject(context)
        .or_else(|| is_unqualified.then(|| state.contexts().find_map(|context| in_subject(context)))?)
        .or_else(|| state.with_id(context, id).find(is_readable))
        .ok_or_else(|| not_found(call, "id"))
}

fn show(call: &mut Call<'_>, (name, version): Entry<'_>, max_id: Option<i32>) -> Result<Response> {
    let text = call.text(name, version)?;
    let mut json = VersionJson::new(name, version);
    json.id = None;
    (json.schema, json.max_id) = (&text, max_id);
    Ok(Response::json(&json))
}

pub(super) fn schema(call: &mut Call<'_>) -> Result<Response> {
    let entry = find(call)?;
    let max_id = call.request.flag("fetchMaxId").then(|| call.state.last_id(subject::context_of(entry.0)));
    show(call, entry, max_id)
}

pub(super) fn text(call: &mut Call<'_>) -> Result<Response> {
    let (name, version) = find(call)?;
    Ok(Response::new(StatusCode::OK, call.text(name, version)?.into_owned()))
}

fn places<'a>(call: &Call<'a>) -> Result<BTreeSet<(&'a Name, i32)>> {
    let ((name, version), with_deleted) = (find(call)?, call.request.flag("deleted"));
    let entries = call.state.with_id(subject::context_of(name), version.schema.id);
    let visible =
        entries.filter(|(name, it)| (with_deleted || !it.is_deleted) && call.may(Operation::Read, name));
    Ok(visible.map(|(name, version)| (name, version.number)).collect())
}

pub(super) fn subjects(call: &mut Call<'_>) -> Result<Response> {
    let names: BTreeSet<&Name> = places(call)?.into_iter().map(|(name, _)| name).collect();
    Ok(Response::json(&call.request.page(names)?))
}

pub(super) fn versions(call: &mut Call<'_>) -> Result<Response> {
    let places = places(call)?.into_iter().map(|(name, number)| json!({"subject": name, "version": number}));
    Ok(Response::json(&call.request.page(places)?))
}

/// One version with the guid in the path from each context that has it; at least one.
fn with_guid<'a>(call: &Call<'a>) -> Result<Vec<Entry<'a>>> {
    let guid = Guid::parse(call.request.argument("guid")).ok_or_else(|| not_found(call, "guid"))?;
    let first = |context: &'a Name| {
        call.state.with_guid(context, guid).find(|(name, _)| call.may(Operation::Read, name))
    };
    let mut entries: Vec<_> = call.state.contexts().filter_map(first).collect();
    // An import can claim any guid, but must not hide the schema that it is the digest of.
    entries.sort_by_key(|(_, version)| version.schema.digest != guid);
    if entries.is_empty() { Err(not_found(call, "guid")) } else { Ok(entries) }
}

pub(super) fn by_guid(call: &mut Call<'_>) -> Result<Response> {
    let entry = with_guid(call)?[0];
    show(call, entry, None)
}

pub(super) fn ids_of_guid(call: &mut Call<'_>) -> Result<Response> {
    let id =
        |(name, version): Entry<'_>| json!({"context": subject::context_of(name), "id": version.schema.id});
    Ok(Response::json(&with_guid(call)?.into_iter().map(id).collect::<Vec<_>>()))
}
