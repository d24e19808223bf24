//! Logging in with a client certificate. That cannot be passed on, so the node creates a delegation token for the visitor, and
//! names the visitor to the services.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::routing::{MethodRouter, post};
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::console::has_certificate_login;
use klamm_cli_base::exit::Failure;
use klamm_client::admin::NewToken;
use klamm_common::security::Principal;
use klamm_common::security::acl::Asker;
use klamm_common::security::delegation::password_of;
use klamm_common::security::sasl::Credentials;
use klamm_core::config::Config;
use klamm_core::edge::ListenerKind;
use klamm_net::pages::CertificateSubject;
use maud::{Markup, html};

use super::door::{BY_PASSWORD, Door};
use super::entry::{Caller, foreign_origin, let_in, on_thread};
use super::passwords::{connect, known};
use super::single_sign_on::{failed, refused};
use super::standing::{self, Login};
use crate::{Backend, CLIENT_ID, Console};

pub(crate) const PATH: &str = "/login/certificate";
const LIFETIME_MS: i64 = 60 * 60 * 1_000;
/// How often a new token is tried, because a broker learns of it a moment after its creation.
const ATTEMPTS: u32 = 10;

/// What a session has in place of a password.
pub(crate) struct Delegation {
    /// The node's `USER:PASSWORD`. It goes only over HTTPS to services that apply the visitor's ACLs.
    pub(crate) sender: String,
    /// The value of `Klamm-On-Behalf-Of`.
    pub(crate) actor: String,
    pub(super) expires_at: Instant,
}

/// The node on its inter-broker listener, and the user that a certificate stands for there.
struct Issuer {
    door: Door,
    node: Credentials,
    user: String,
}

/// For the login page; nothing without `--certificate-login`.
pub(super) fn button() -> Markup {
    html! { @if has_certificate_login() { form.single-sign-on method="post" action=(PATH) { button { "Log in with a certificate" } } } }
}

pub(crate) fn route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    post(move |headers, Extension(visitor), Extension(site), Extension(subject)| async move {
        let caller = Caller { headers, visitor, site };
        if !super::is_from(&caller.site, &caller.headers) {
            return foreign_origin();
        }

        let login = log_in(&console, subject).await;
        caller.audit(login.as_ref().map_or("", |login| &login.user), login.as_ref().err());
        login.map_or_else(|failure| failed(&failure), |login| let_in(&console, &caller, login))
    })
}

async fn log_in(
    console: &Console,
    CertificateSubject(subject): CertificateSubject,
) -> Result<Login, Failure> {
    let (Backend::Node(view), true) = (&console.backend, has_certificate_login()) else {
        return Err(refused("the console has no --certificate-login"));
    };
    let subject = subject.ok_or_else(|| {
        refused("the browser has sent no certificate, or the listener has no ssl.client.auth")
    })?;

    let issuer = view.look(move |node| Issuer::of(node.config(), &subject)).await;
    let issuer = issuer.unwrap_or(Err("the node does not respond")).map_err(refused)?;
    let known = known(view, &issuer.user).await;
    on_thread(console, move || issuer.log_in(known)).await
}

impl Issuer {
    fn of(config: &Config, subject: &str) -> Result<Self, &'static str> {
        let unfit =
            "the inter-broker listener must offer SCRAM, and the node must log in there with a password";
        let name = config.inter_broker_listener_name().ok_or(unfit)?;
        let listener = config.broker_listeners().find(|listener| listener.name == name).ok_or(unfit)?;
        let door = Door::at(config, listener, &BY_PASSWORD[..2])
            .ok()
            .filter(|door| !door.mechanisms.is_empty())
            .ok_or(unfit)?;
        let node = config
            .sasl
            .credentials(ListenerKind::Broker)
            .filter(|own| BY_PASSWORD.contains(&own.mechanism))
            .ok_or(unfit)?;

        let user =
            config.certificate_names.get(&name).map_or(Some(subject.into()), |names| names.apply(subject));
        let user = user
            .filter(|user| !user.is_empty())
            .ok_or("ssl.principal.mapping.rules has no rule for the certificate")?;
        Ok(Self { door, node: node.clone(), user: user.to_string() })
    }

    /// Blocks.
    fn log_in(self, known: standing::Credentials) -> Result<Login, Failure> {
        let Self { door, node, user } = self;
        let (password, principal, started) =
            (node.password.text().unwrap_or_default(), Principal::user(&*user), Instant::now());
        let mut admin =
            AdminSession::quiet(&door.options(Some((node.mechanism, &node.username, password)))?, CLIENT_ID)?;
        let created = admin.create_token(NewToken {
            owner: Some(principal.clone()),
            renewers: Vec::new(),
            lifetime_ms: LIFETIME_MS,
        })?;
        let token = created
            .map_err(|error| refused(format!("the node cannot create a delegation token: {error}")))?
            .remove(0);

        let options = door.with_delegation_token(&token.id, &password_of(&token.signature))?;
        (1..ATTEMPTS).fold(connect(&options), |result, _| result.or_else(|_| connect(&options)))?;

        let delegation = Delegation {
            sender: format!("{}:{password}", node.username),
            actor: klamm_access::Actor {
                address: door.source().to_string().parse().ok(),
                ..klamm_access::Actor::user(&*user)
            }
            .encode(),
            expires_at: started + Duration::from_millis((token.expires_ms - token.issued_ms).unsigned_abs()),
        };
        let mut login = Login::new(user, "", options, Asker { principal, host: door.source() }, known);
        login.delegation = Some(delegation);
        Ok(login)
    }
}
