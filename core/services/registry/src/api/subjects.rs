//! Reading subjects, their versions, and contexts.

use std::collections::BTreeSet;

use klamm_service::http::StatusCode;

use super::call::Call;
use super::request::Selector;
use super::response::Response;
use crate::error::{ApiError, Code, Result};
use crate::model::schema::{Version, VersionJson};
use crate::model::subject::{self, ALL_CONTEXTS, DEFAULT_CONTEXT, Name};
use crate::permissions::Operation;

/// The readable subjects that `subjectPrefix` selects. Without it: those of all contexts, or of the context in the path.
fn selected<'a>(call: &Call<'a>) -> impl Iterator<Item = (&'a Name, &'a [Version])> {
    let given = call.request.values("subjectPrefix").next();
    let everywhere = match &given {
        Some(prefix) => prefix.strip_prefix(ALL_CONTEXTS).map(str::to_owned),
        None => (call.request.context == DEFAULT_CONTEXT).then(String::new),
    };
    let prefix = subject::qualify(&call.request.context, &given.unwrap_or_default());
    let subjects = call.state.subjects(if everywhere.is_some() { "" } else { &prefix });
    subjects.filter(move |(name, _)| {
        let is_selected = match &everywhere {
            Some(prefix) => subject::split(name).1.starts_with(prefix),
            None => subject::context_of(name) == subject::context_of(&prefix),
        };
        is_selected && call.may(Operation::Read, name)
    })
}

/// Whether `deleted` and `deletedOnly` select something that is, or is not, soft-deleted.
fn deletion_filter(call: &Call<'_>) -> impl Fn(bool) -> bool + use<> {
    let (with_deleted, only_deleted) = (call.request.flag("deleted"), call.request.flag("deletedOnly"));
    move |is_deleted| if only_deleted { is_deleted } else { with_deleted || !is_deleted }
}

pub(super) fn list(call: &mut Call<'_>) -> Result<Response> {
    let is_shown = deletion_filter(call);
    let subjects = selected(call).filter(|(_, versions)| is_shown(versions.iter().all(|it| it.is_deleted)));
    Ok(Response::json(&call.request.page(subjects.map(|(name, _)| name))?))
}

pub(super) fn schemas(call: &mut Call<'_>) -> Result<Response> {
    let (with_deleted, only_latest) = (call.request.flag("deleted"), call.request.flag("latestOnly"));
    let versions = selected(call).flat_map(|(name, versions)| {
        let is_shown = move |version: &&Version| with_deleted || !version.is_deleted;
        let first = if only_latest { versions.iter().rposition(|it| is_shown(&it)).unwrap_or(0) } else { 0 };
        versions[first..].iter().filter(is_shown).map(|version| VersionJson::new(name, version))
    });
    Ok(Response::json(&call.request.page(versions)?))
}

pub(super) fn versions(call: &mut Call<'_>) -> Result<Response> {
    let (name, is_shown) = (call.subject(Operation::Read)?, deletion_filter(call));
    let mut shown =
        call.state.versions(&name).iter().filter(|version| is_shown(version.is_deleted)).peekable();
    shown.peek().ok_or_else(|| ApiError::subject_not_found(&name))?;
    Ok(Response::json(&call.request.page(shown.map(|version| version.number))?))
}

fn in_path<'a>(call: &Call<'a>, with_deleted: bool) -> Result<(String, &'a Version)> {
    let name = call.subject(Operation::Read)?;
    let version = call.version(&name, call.request.selector()?, with_deleted)?;
    Ok((name, version))
}

pub(super) fn version(call: &mut Call<'_>) -> Result<Response> {
    let (name, version) = in_path(call, call.request.flag("deleted"))?;
    call.show(&name, version)
}

pub(super) fn version_text(call: &mut Call<'_>) -> Result<Response> {
    let (name, version) = in_path(call, call.request.flag("deleted"))?;
    Ok(Response::new(StatusCode::OK, call.text(&name, version)?.into_owned()))
}

pub(super) fn referenced_by(call: &mut Call<'_>) -> Result<Response> {
    let (name, version) = in_path(call, call.request.selector()? != Selector::Latest)?;
    let referrers = call.state.referrers(&name, version.number);
    let visible = referrers.filter(|(name, version)| !version.is_deleted && call.may(Operation::Read, name));
    let ids: BTreeSet<i32> = visible.map(|(_, version)| version.schema.id).collect();
    Ok(Response::json(&call.request.page(ids)?))
}

/// The latest version whose metadata has all the given properties.
pub(super) fn with_metadata(call: &mut Call<'_>) -> Result<Response> {
    let (name, with_deleted) = (call.subject(Operation::Read)?, call.request.flag("deleted"));
    call.version(&name, Selector::Latest, with_deleted)?;
    let wanted: Vec<_> = call.request.values("key").zip(call.request.values("value")).collect();
    let found = call.state.versions(&name).iter().rfind(|version| {
        let content = &version.schema.content;
        (with_deleted || !version.is_deleted)
            && wanted.iter().all(|(key, value)| content.property(key) == Some(value))
    });
    call.show(&name, found.ok_or_else(|| Code::SchemaNotFound.because("No version has this metadata."))?)
}

pub(super) fn contexts(call: &mut Call<'_>) -> Result<Response> {
    let is_visible = |context: &&str| {
        let scope = subject::join(context, "");
        call.may(Operation::Read, &scope)
            || call.state.subjects(&scope).any(|(name, _)| call.may(Operation::Read, name))
    };
    let others =
        call.state.contexts().map(|name| &**name).filter(|name| *name != DEFAULT_CONTEXT).filter(is_visible);
    Ok(Response::json(&call.request.page([DEFAULT_CONTEXT].into_iter().chain(others))?))
}
