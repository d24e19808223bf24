//! Reading subjects, their versions, and contexts.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::http::StatusCode;

use super::call::Call;
use super::listing::Listing;
use super::request::Selector;
use super::response::Response;
use crate::error::{ApiError, Code, Result};
use crate::model::schema::Version;
use crate::model::subject::{self, ALL_CONTEXTS, DEFAULT_CONTEXT, Name};
use crate::permissions::Operation;

fn selected<'a>(call: &Call<'a>) -> impl Iterator<Item = (&'a Name, &'a [Version])> {
    let (start, is_selected) = selection(call);
    call.state.subjects(&start).filter(move |(name, _)| is_selected(name))
}

/// The test for the readable subjects that `subjectPrefix` selects, and how their names start. Without the parameter: those of
/// all contexts, or of the context in the path.
fn selection(call: &Call<'_>) -> (String, impl Fn(&str) -> bool) {
    let given = call.request.values("subjectPrefix").next();
    let everywhere = match &given {
        Some(prefix) => prefix.strip_prefix(ALL_CONTEXTS).map(str::to_owned),
        None => (call.request.context == DEFAULT_CONTEXT).then(String::new),
    };
    let prefix = subject::qualify(&call.request.context, &given.unwrap_or_default());
    (if everywhere.is_some() { String::new() } else { prefix.clone() }, move |name: &str| {
        let is_selected = match &everywhere {
            Some(prefix) => subject::split(name).1.starts_with(prefix),
            None => name.starts_with(&prefix) && subject::context_of(name) == subject::context_of(&prefix),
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
    let (aliases, rule_type) = (aliases(call), call.request.text("ruleType"));
    let (_, is_selected) = selection(call);
    let is_target = |(name, aliases): &(&String, &Vec<Name>)| {
        !is_selected(name) && aliases.iter().any(|it| is_selected(it))
    };
    let targets = aliases
        .iter()
        .filter(is_target)
        .filter_map(|(name, _)| call.state.subjects(name).next().filter(|(it, _)| ***it == **name));

    let versions = selected(call).chain(targets).flat_map(|(name, versions)| {
        let is_shown = move |version: &&Version| with_deleted || !version.is_deleted;
        let first = if only_latest { versions.iter().rposition(|it| is_shown(&it)).unwrap_or(0) } else { 0 };
        versions[first..].iter().filter(is_shown).map(|version| (name.clone(), version.clone()))
    });
    let has_rule = |version: &Version| {
        version.schema.content.rule_set.as_ref().is_some_and(|it| it.has_type(&rule_type))
    };
    let versions =
        call.request.page(versions.filter(|(_, version)| rule_type.is_empty() || has_rule(version)))?;

    let (first, rest) = Listing::new(versions, aliases).next_chunk();
    Ok(Response { rest: rest.map(Box::new), ..Response::new(StatusCode::OK, first) })
}

/// The readable aliases of each readable subject, if the request asks for them.
fn aliases(call: &Call<'_>) -> BTreeMap<String, Vec<Name>> {
    let mut aliases = BTreeMap::<_, Vec<_>>::new();
    for (alias, target) in call.request.flag("aliases").then(|| call.state.aliases()).into_iter().flatten() {
        if call.may(Operation::Read, alias) && call.may(Operation::Read, &target) {
            aliases.entry(target).or_default().push(alias.clone());
        }
    }
    aliases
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
    let selector = call.request.selector()?;
    let find = |name: String| call.version(&name, selector, with_deleted).map(|version| (name, version));
    find(name.clone())
        .or_else(|miss| call.namesakes(&name).into_iter().find_map(|other| find(other).ok()).ok_or(miss))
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
    let prefix = call.request.text("contextPrefix");
    let all = [DEFAULT_CONTEXT].into_iter().chain(others);
    Ok(Response::json(&call.request.page(all.filter(|name| name.starts_with(&*prefix)))?))
}
