//! Soft and hard deletion. Only what is soft-deleted can be deleted permanently.

use klamm_service::http::StatusCode;

use super::call::Call;
use super::request::Selector;
use super::response::Response;
use crate::error::{ApiError, Code, Result};
use crate::model::record::Record;
use crate::model::schema::Version;
use crate::model::subject::{self, DEFAULT_CONTEXT, Name};
use crate::permissions::Operation;

/// The subject in the path, which exists and may be changed.
fn target<'a>(call: &Call<'a>) -> Result<(Name, &'a [Version])> {
    let name = call.subject(Operation::Delete)?;
    let versions = call.state.versions(&name);
    if versions.is_empty() {
        return Err(ApiError::subject_not_found(&name));
    }
    call.require_writable(&name)?;
    Ok((name.into(), versions))
}

pub(super) fn subject(call: &mut Call<'_>) -> Result<Response> {
    let ((name, versions), is_permanent) = (target(call)?, call.request.flag("permanent"));
    let live: Vec<&Version> = call.state.live(&name).collect();
    let deleted = match (is_permanent, live.is_empty()) {
        (false, false) => live,
        (true, true) => versions.iter().collect(),
        (false, true) => {
            let message =
                format!("Subject '{name}' was soft deleted. Set permanent=true to delete permanently.");
            return Err(Code::SubjectSoftDeleted.because(message));
        }
        (true, false) => {
            let message = format!("Subject '{name}' must be soft deleted before it is deleted permanently.");
            return Err(Code::SubjectNotSoftDeleted.because(message));
        }
    };
    for version in &deleted {
        require_unreferenced(call, &name, version, |referrer| referrer != &*name)?;
    }
    if is_permanent {
        erase(call, &name, &deleted);
    } else {
        // It covers all versions, because compaction removes an earlier record with this key.
        call.records.push(Record::DeleteSubject(name.clone(), versions[versions.len() - 1].number));
    }
    remove_settings(call, &name);
    Ok(Response::json(&deleted.iter().map(|version| version.number).collect::<Vec<_>>()))
}

pub(super) fn version(call: &mut Call<'_>) -> Result<Response> {
    let (selector, is_permanent) = (call.request.selector()?, call.request.flag("permanent"));
    let (name, _) = target(call)?;
    let version = call.version(&name, selector, is_permanent || selector != Selector::Latest)?;
    let described = format!("Version {} of subject '{name}'", version.number);
    if version.is_deleted && !is_permanent {
        let message = format!("{described} was soft deleted. Set permanent=true to delete permanently.");
        return Err(Code::VersionSoftDeleted.because(message));
    }
    if is_permanent && !version.is_deleted {
        let message = format!("{described} must be soft deleted before it is deleted permanently.");
        return Err(Code::VersionNotSoftDeleted.because(message));
    }
    require_unreferenced(call, &name, version, |_| true)?;
    if is_permanent {
        erase(call, &name, &[version]);
    } else {
        let deleted = Version { is_deleted: true, ..version.clone() };
        call.records.push(Record::Schema(name.clone(), version.number, Some(deleted)));
        if call.state.live(&name).nth(1).is_none() {
            remove_settings(call, &name);
        }
    }
    Ok(Response::json(&version.number))
}

pub(super) fn context(call: &mut Call<'_>) -> Result<Response> {
    let context = subject::context_name(call.request.argument("context"))?;
    let scope = subject::join(&context, "");
    call.require(Operation::Delete, &scope)?;
    if context == DEFAULT_CONTEXT {
        return Err(Code::NotPermitted.because("The default context cannot be deleted."));
    }
    if call.state.subjects(&scope).next().is_some() {
        let message = format!("Context '{context}' is not empty: delete its subjects permanently first.");
        return Err(Code::ContextNotEmpty.because(message));
    }
    if call.state.has_context_record(&context) {
        call.require_writable(&scope)?;
        call.records.push(Record::Context(context.into(), false));
    }
    Ok(Response::new(StatusCode::NO_CONTENT, ""))
}

/// A soft-deleted schema can still be read by its id, so it keeps its references from being deleted permanently.
fn require_unreferenced(
    call: &Call<'_>,
    name: &str,
    version: &Version,
    counts: impl Fn(&str) -> bool,
) -> Result<()> {
    let mut referrers = call.state.referrers(name, version.number);
    let Some((by, referrer)) =
        referrers.find(|(by, it)| counts(by) && (version.is_deleted || !it.is_deleted))
    else {
        return Ok(());
    };
    let by = match call.may(Operation::Read, by) {
        true => format!("version {} of '{by}'", referrer.number),
        false => "another subject".to_owned(),
    };
    Err(Code::Referenced.because(format!("Version {} of '{name}' is referenced by {by}.", version.number)))
}

fn erase(call: &mut Call<'_>, name: &Name, versions: &[&Version]) {
    let context = subject::context_of(name);
    call.records.push(Record::LastId(context.into(), call.state.last_id(context)));
    call.records.extend(versions.iter().map(|version| Record::Schema(name.clone(), version.number, None)));
}

fn remove_settings(call: &mut Call<'_>, name: &Name) {
    if call.state.own_config(name).is_some() {
        call.records.push(Record::Config(name.clone(), None));
    }
    if call.state.own_mode(name).is_some() {
        call.records.push(Record::Mode(name.clone(), None));
    }
}
