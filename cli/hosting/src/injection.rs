//! Injected panics, for tests of isolation. Only a build with the feature `laboratory` has this module.

use klamm_host::Builder;
use klamm_service::{RequestHead, Service};

/// Without this variable, no client can inject anything.
const VARIABLE: &str = "KLAMM_INJECT_PANICS";
const HEADER: &str = "klamm-inject-panic";

/// Makes a request with the header panic on the thread of the task that receives it.
pub(crate) fn enable<S: Service>(builder: Builder<S>) -> Builder<S> {
    match std::env::var(VARIABLE).as_deref() {
        Ok("true") => builder.before_request(panic_on_request),
        _ => builder,
    }
}

fn panic_on_request(head: &RequestHead) {
    assert!(!head.headers.contains_key(HEADER), "an injected panic");
}
