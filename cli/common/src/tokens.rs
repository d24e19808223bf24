//! OAUTHBEARER tokens of clients: see [`tokens`].

use std::sync::Arc;

use klamm_common::security::jaas::LoginModule;
use klamm_net_client::bearer::Bearer;
use klamm_net_client::config::tokens;
use klamm_wire::{Secret, Str};

use crate::exit::Failure;
use crate::settings::{failure, forward};

/// The tokens of one client's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens(tokens::Tokens);

forward!(Tokens => tokens::Tokens {
    fn bearer(get: impl Fn(&str) -> Option<Str>, module: Option<&LoginModule>) -> Arc<Bearer>;
});

/// As [`tokens::fetch`].
pub fn fetch(bearer: &Bearer) -> Result<Secret, Failure> {
    tokens::fetch(bearer).map_err(failure)
}
