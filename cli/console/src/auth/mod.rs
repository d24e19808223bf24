//! Logins, sessions and permissions.

pub(crate) mod certificate;
mod door;
mod entry;
mod passwords;
mod provider;
mod rights;
mod sessions;
mod single_sign_on;
mod standalone;
mod standing;

use std::sync::Arc;

use axum::http::HeaderMap;
use axum::response::Response;

use crate::Console;
pub(crate) use entry::{Caller, begin, first_route, foreign_origin, login_route, logout_route};
pub(crate) use rights::{Right, ServiceRights};
pub(crate) use sessions::{Notice, Session, Sessions, is_from, secret};
pub(crate) use single_sign_on::{CALLBACK_PATH, START_PATH, callback_route, start_route};
pub(crate) use standalone::{ADMINISTRATOR, Admission};
pub(crate) use standing::{Login, Standing};

impl Console {
    /// The session of a request, if it has one that is still valid; `Err` if that cannot be checked.
    pub(crate) async fn session(&self, headers: &HeaderMap) -> Result<Option<Arc<Session>>, Response> {
        let Some(session) = self.sessions.of(headers) else { return Ok(None) };
        let session = single_sign_on::renewed(self, headers, session).await;
        match session.login.standing(self).await {
            Standing::Valid => Ok(Some(session)),
            Standing::Unknown => Err(entry::no_response()),
            Standing::Revoked | Standing::NotAdministrator => {
                let user = &session.login.user;
                tracing::info!(target: "klamm::console", %user, "console session ended: the user's password or permissions changed");
                self.sessions.end(headers);
                Ok(None)
            }
        }
    }
}
