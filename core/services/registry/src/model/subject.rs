//! Names of subjects and contexts.
//!
//! A *qualified* name is `:.context:subject`, or only `subject` in the default context. With an empty subject it is a *scope*
//! that stands for the context as a whole.

use std::sync::Arc;

use crate::error::{Code, Result};

/// A qualified name, or the name of a context.
pub(crate) type Name = Arc<str>;

pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// The scope whose settings apply to all contexts.
pub(crate) const GLOBAL_SCOPE: &str = ":.__GLOBAL:";
/// In front of a prefix, it selects all contexts.
pub(crate) const ALL_CONTEXTS: &str = ":*:";
pub(crate) const NAME_BYTES_MAX: usize = 1_000;

/// The context and the subject of a name.
pub(crate) fn split(name: &str) -> (&str, &str) {
    match name.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, name),
    }
}

pub(crate) fn context_of(name: &str) -> &str {
    split(name).0
}

pub(crate) fn join(context: &str, subject: &str) -> String {
    if context == DEFAULT_CONTEXT { subject.to_owned() } else { format!(":{context}:{subject}") }
}

/// The scope of the context that contains `name`.
pub(crate) fn scope_of(name: &str) -> String {
    join(context_of(name), "")
}

/// The one spelling of `name`, which is in `context` unless it names its own.
pub(crate) fn qualify(context: &str, name: &str) -> String {
    if !name.starts_with(":.") {
        return join(context, name);
    }
    let (context, subject) = split(name.trim_start_matches(":.:"));
    join(context, subject)
}

/// A context as a path names it: with or without its dot and its colons.
pub(crate) fn context_name(text: &str) -> Result<String> {
    let name = text.trim_matches(':');
    if name.contains(':') {
        return Err(Code::InvalidSubject.because("The name of a context cannot contain a colon."));
    }
    Ok(if name.starts_with('.') { name.to_owned() } else { format!(".{name}") })
}

/// Whether settings may be stored under this name.
pub(crate) fn check_scope(name: &str) -> Result<()> {
    let reason = if name.len() > NAME_BYTES_MAX {
        format!("it has more than {NAME_BYTES_MAX} bytes")
    } else if name.contains(char::is_control) {
        "it contains a control character".to_owned()
    } else if name.starts_with(ALL_CONTEXTS) || ["__GLOBAL", "__EMPTY"].contains(&split(name).1) {
        "the name is reserved".to_owned()
    } else {
        return Ok(());
    };
    Err(Code::InvalidSubject.because(format!("Invalid subject: {reason}.")))
}

/// Whether schemas may be stored under this name.
pub(crate) fn check(name: &str) -> Result<()> {
    if split(name).1.is_empty() || name.starts_with(GLOBAL_SCOPE) {
        return Err(
            Code::InvalidSubject.because("Invalid subject: it is empty, or in the context .__GLOBAL.")
        );
    }
    check_scope(name)
}
