//! `/config` and `/mode`, of a subject or of a context.

use klamm_schema::json::coerced;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::call::Call;
use super::response::Response;
use crate::error::{Code, Result};
use crate::model::record::{ModeValue, Record};
use crate::model::settings::{CompatibilityLevel, CompatibilityPolicy, Config, Mode, variant};
use crate::model::subject::{self, Name};
use crate::permissions::Operation;

/// The scope in the path, and whether the response includes inherited values. Each caller that the permissions name may read
/// the settings of the default context.
fn readable_scope(call: &Call<'_>) -> Result<(String, bool)> {
    let scope = call.request.scope();
    let is_known = call.config.permissions.as_ref().is_none_or(|it| it.knows(&call.request.head.caller));
    if !(scope.is_empty() && is_known) {
        call.require(Operation::Read, &scope)?;
    }
    let has_subject = !call.request.argument("subject").is_empty() && !scope.is_empty();
    Ok((scope, !has_subject || call.request.flag("defaultToGlobal")))
}

fn changeable_scope(call: &Call<'_>) -> Result<Name> {
    let scope = call.request.scope();
    call.require(Operation::Configure, &scope)?;
    subject::check_scope(&scope)?;
    Ok(scope.into())
}

pub(super) fn config(call: &mut Call<'_>) -> Result<Response> {
    let (scope, inherits) = readable_scope(call)?;
    let effective = call.settings(&scope);
    if inherits {
        return Ok(Response::json(&effective));
    }
    let own = call.state.own_config(&scope).ok_or_else(|| {
        Code::NoLevel
            .because(format!("Subject '{scope}' does not have subject-level compatibility configured."))
    })?;
    Ok(Response::json(&Config { compatibility_level: effective.compatibility_level, ..own.clone() }))
}

/// Removes a field that names a variant.
fn take_variant<T: for<'de> Deserialize<'de>>(
    body: &mut Map<String, Value>,
    field: &str,
    names: &[&str],
) -> Result<Option<T>> {
    let Some(value) = body.remove(field).filter(|value| !value.is_null()) else { return Ok(None) };
    let invalid =
        || Code::InvalidLevel.because(format!("Invalid {field}: expected one of {}.", names.join(", ")));
    value.as_str().and_then(variant).map(Some).ok_or_else(invalid)
}

pub(super) fn set_config(call: &mut Call<'_>) -> Result<Response> {
    let scope = changeable_scope(call)?;
    let mut body: Map<String, Value> = call.request.json()?;
    let cleared: Vec<String> =
        body.iter().filter(|(_, value)| value.is_null()).map(|(name, _)| name.clone()).collect();
    for name in ["normalize", "validateFields", "validateNewSchemas", "validateRules"] {
        if let Some(value) = body.get_mut(name)
            && let Ok(flag) = coerced::<_, bool>(&*value)
        {
            *value = flag.into();
        }
    }

    // Some clients send what they have read.
    let as_read = take_variant(&mut body, "compatibilityLevel", CompatibilityLevel::NAMES)?;
    let level = take_variant::<CompatibilityLevel>(&mut body, "compatibility", CompatibilityLevel::NAMES)?
        .or(as_read);
    let policy =
        take_variant::<CompatibilityPolicy>(&mut body, "compatibilityPolicy", &["STRICT", "LENIENT"])?;
    let mut change: Config = serde_json::from_value(body.into())
        .map_err(|error| Code::BadRequest.because(format!("Invalid request body: {error}")))?;
    (change.compatibility_level, change.compatibility_policy) = (level, policy);
    if change == Config::default() && cleared.is_empty() {
        return Err(Code::InvalidLevel.because("The request changes no setting: set \"compatibility\"."));
    }
    [&change.default_rule_set, &change.override_rule_set]
        .into_iter()
        .flatten()
        .try_for_each(|rules| rules.check())?;
    if change.alias.is_some() {
        subject::check(&scope)?;
    }
    call.require_writable(&scope)?;
    let mut echo = serde_json::json!(Config { compatibility_level: None, ..change.clone() });
    level.into_iter().for_each(|level| echo["compatibility"] = level.name().into());
    let old = call.state.own_config(&scope);
    let new = change.or(&old.map(|old| without(old, &cleared)).unwrap_or_default());
    let new = Some(new).filter(|new| *new != Config::default());
    if old != new.as_ref() {
        call.records.push(Record::Config(scope, new.map(Box::new)));
    }
    Ok(Response::json(&echo))
}

/// The settings other than those with these names in a request.
fn without(config: &Config, names: &[String]) -> Config {
    let mut json = serde_json::json!(config);
    for name in names {
        json[if name == "compatibility" { "compatibilityLevel" } else { name }] = Value::Null;
    }
    serde_json::from_value(json).expect("every setting is optional")
}

pub(super) fn delete_config(call: &mut Call<'_>) -> Result<Response> {
    let scope = changeable_scope(call)?;
    call.require_writable(&scope)?;
    let previous = call.settings(&scope);
    match call.state.own_config(&scope) {
        Some(_) => call.records.push(Record::Config(scope, None)),
        None if subject::split(&scope).1.is_empty() => {}
        None => return Err(Code::SubjectNotFound.because(format!("Subject '{scope}' has no configuration."))),
    }
    Ok(Response::json(&previous))
}

pub(super) fn mode(call: &mut Call<'_>) -> Result<Response> {
    let (scope, inherits) = readable_scope(call)?;
    let mode = if inherits { Some(call.state.mode(&scope)) } else { call.state.own_mode(&scope) };
    let missing =
        || Code::NoMode.because(format!("Subject '{scope}' does not have subject-level mode configured."));
    Ok(Response::json(&ModeValue { mode: mode.ok_or_else(missing)? }))
}

fn mode_scope(call: &Call<'_>) -> Result<Name> {
    let scope = changeable_scope(call)?;
    if !call.config.is_mode_mutable {
        return Err(Code::NotPermitted.because("Mode changes are not allowed: mode.mutability is false."));
    }
    Ok(scope)
}

pub(super) fn set_mode(call: &mut Call<'_>) -> Result<Response> {
    let scope = mode_scope(call)?;
    let body: Map<String, Value> = call.request.json()?;
    let mode: Mode = body.get("mode").and_then(Value::as_str).and_then(variant).ok_or_else(|| {
        Code::InvalidMode
            .because("Invalid mode: expected READWRITE, READONLY, READONLY_OVERRIDE, IMPORT or FORWARD.")
    })?;
    if mode == Mode::Forward && !subject::split(&scope).1.is_empty() {
        return Err(Code::InvalidMode.because("The mode FORWARD cannot be set for one subject."));
    }
    let starts_import = mode == Mode::Import && call.state.mode(&scope) != Mode::Import;
    if starts_import
        && !call.request.flag("force")
        && call.state.in_scope(&scope).any(|(_, it)| !it.is_deleted)
    {
        return Err(
            Code::NotPermitted.because("Cannot import since found existing subjects. Set force=true.")
        );
    }
    if call.state.own_mode(&scope) != Some(mode) {
        call.records.push(Record::Mode(scope, Some(mode)));
    }
    Ok(Response::json(&ModeValue { mode }))
}

pub(super) fn delete_mode(call: &mut Call<'_>) -> Result<Response> {
    let scope = mode_scope(call)?;
    if call.request.flag("recursive")
        && let (context, "") = subject::split(&scope)
    {
        for name in call
            .state
            .scopes_with_mode()
            .filter(|name| **name != scope && subject::context_of(name) == context)
        {
            call.require(Operation::Configure, name)?;
            call.records.push(Record::Mode(name.clone(), None));
        }
    }

    let previous = call.state.own_mode(&scope);
    let mode = previous.unwrap_or_else(|| call.state.mode(&scope));
    match previous {
        Some(_) => call.records.push(Record::Mode(scope, None)),
        None if subject::split(&scope).1.is_empty() => {}
        None => return Err(Code::SubjectNotFound.because(format!("Subject '{scope}' has no mode."))),
    }
    Ok(Response::json(&ModeValue { mode }))
}
