//! Checking a username and a password.

use klamm_cli_base::connection::{AdminSession, ClusterOptions};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::security::Principal;
use klamm_core::security::acl::Asker;
use klamm_core::security::sasl::{Credential, Mechanism, Scram};
use klamm_net::pages::NodeView;

use super::door::{BY_PASSWORD, Door};
use super::standing::{Credentials, Login, credentials};
use crate::CLIENT_ID;

pub(super) fn refused() -> Failure {
    Failure::new(Exit::Failure, "Login failed", "wrong username or password")
}

pub(super) fn not_administrator(user: &str) -> Failure {
    let why = format!(
        "this broker has ACLs but no listener with SCRAM or PLAIN, so the console cannot apply the ACLs of User:{user} and admits only \
         administrators. Add a SASL listener, or add User:{user} to super.users"
    );
    Failure::new(Exit::Failure, "Access denied", why)
}

/// What the node keeps of a user's passwords.
pub(super) async fn known(view: &NodeView, user: &str) -> Credentials {
    let user = user.to_owned();
    view.look(move |node| credentials(node, &user)).await.unwrap_or_default()
}

pub(super) fn anonymous(door: &Door) -> Asker {
    Asker { principal: Principal::anonymous(), host: door.source() }
}

/// If the brokers do not authenticate, the node checks the password against its stored credentials.
pub(super) fn check_here(
    door: &Door,
    user: String,
    credentials: Credentials,
    password: &str,
) -> Result<Login, Failure> {
    let is_right = |(scram, known): &(Scram, Credential)| {
        let salted = scram.salt_password(password.as_bytes(), &known.salt, known.iterations);
        Credential::new(*scram, &salted, known.salt.clone(), known.iterations) == *known
    };
    match credentials.iter().any(is_right) {
        true => Ok(Login::new(user, password, door.options(None)?, anonymous(door), credentials)),
        false => Err(refused()),
    }
}

/// Tries the mechanisms of all listeners: administrators may use SCRAM on one while brokers use PLAIN on another.
pub(super) fn check_at_broker(
    doors: &[Door],
    user: String,
    credentials: Credentials,
    password: &str,
) -> Result<Login, Failure> {
    if user.is_empty() || password.is_empty() {
        return Err(refused());
    }
    let mut mechanisms = BY_PASSWORD;
    // A mechanism that cannot succeed is tried last, so that a correct password leaves no refusal in the log.
    mechanisms.sort_by_key(|mechanism| match mechanism {
        Mechanism::Scram(scram) => !credentials.iter().any(|(known, _)| known == scram),
        _ => false,
    });
    let mut refusal = refused();
    for mechanism in mechanisms {
        for door in doors.iter().filter(|door| door.mechanisms.contains(&mechanism)) {
            let options = door.options(Some((mechanism, &user, password)))?;
            match connect(&options) {
                Ok(()) => {
                    let asker = Asker { principal: Principal::user(user.as_str()), host: door.source() };
                    return Ok(Login::new(user, password, options, asker, credentials));
                }
                Err(failure) if !is_authentication_failure(&failure) => refusal = failure,
                // All listeners share the SCRAM credentials. Users of PLAIN are configured per listener.
                Err(_) if mechanism != Mechanism::Plain => break,
                Err(_) => {}
            }
        }
    }
    Err(refusal)
}

/// Whether the broker rejected the credentials, as reported by `waiting::refused_login`.
pub(super) fn is_authentication_failure(failure: &Failure) -> bool {
    failure.what.starts_with("authentication failed")
}

/// Opens a new connection, and authenticates on it.
pub(super) fn connect(options: &ClusterOptions) -> Result<(), Failure> {
    AdminSession::quiet(options, CLIENT_ID)?.describe_cluster().map(drop)
}
