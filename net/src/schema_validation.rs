//! The schema validator of this process, which all its nodes share.

use std::sync::{Once, PoisonError, RwLock};

use klamm_core::schema_validation::{Respond, SchemaCheck, SchemaVerdict, Validate};

static VALIDATOR: RwLock<Option<Validate>> = RwLock::new(None);

/// Replaces the validator.
pub fn install(validator: Validate) {
    *VALIDATOR.write().unwrap_or_else(PoisonError::into_inner) = Some(validator);
}

pub(crate) fn validate(check: SchemaCheck, respond: Respond) {
    const REASON: &str = "set confluent.schema.registry.url, or start the broker with `--with registry`";
    static WARNING: Once = Once::new();

    if let Some(validator) = &*VALIDATOR.read().unwrap_or_else(PoisonError::into_inner) {
        return validator(check, respond);
    }
    WARNING.call_once(|| {
        tracing::error!(
            topic = &*check.topic,
            next = REASON,
            "a topic validates schemas, but the broker has no registry"
        )
    });
    respond(SchemaVerdict::Misconfigured(REASON.into()));
}
