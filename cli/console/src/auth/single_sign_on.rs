//! Logging in with OpenID Connect. The console presents the visitor's access token to the brokers and the services.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::Query;
use axum::http::header::{HOST, REFRESH, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get};
use klamm_cli_base::console::single_sign_on;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_common::security::Principal;
use klamm_common::security::acl::Asker;
use klamm_common::security::groups::{CLAIM_KEY, Groups, text_claim};
use klamm_common::security::sasl::{Mechanism, is_bearer_token};
use klamm_common::security::token_source::end_of;
use klamm_core::node::Node;
use klamm_net_client::{Platform as _, TokioPlatform};
use maud::{Markup, html};

use super::door::Door;
use super::entry::{Caller, on_thread};
use super::passwords::connect;
use super::provider::{Attempt, Provider, Tokens};
use super::sessions::{self, Session};
use super::standalone::Admission;
use super::standing::Login;
use crate::fields::Fields;
use crate::ui::{self, Page, Tone};
use crate::{Backend, Console};

pub(crate) const START_PATH: &str = "/login/oidc";
pub(crate) const CALLBACK_PATH: &str = "/login/oidc/callback";
const COOKIE: &str = "klamm-login";

/// The lifetime of a login's access token, and how to get the next one.
pub(crate) struct Grant {
    pub(super) expires_at: Instant,
    renew_at: Instant,
    /// It is taken when it is used, because a provider may end the session if it sees one twice.
    refresh_token: tokio::sync::Mutex<Option<String>>,
    broker: Broker,
}

/// Where tokens are accepted, and how they are read there.
#[derive(Clone)]
struct Broker {
    door: Door,
    user_claim: String,
    groups_claim: String,
}

/// For the login page; nothing without `--oidc-config`.
pub(super) fn button() -> Markup {
    html! { @if single_sign_on().is_some() { p.single-sign-on { (ui::button(START_PATH, "Log in with single sign-on")) } } }
}

pub(crate) fn start_route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    get(move |headers, Extension(visitor), Extension(site)| async move {
        let caller = Caller { headers, visitor, site };
        let attempt = attempt(&caller, sessions::secret());
        let cookie = cookie(&caller, &attempt.secret, 600);

        match on_thread(&console, move || Ok(provider()?.authorization_url(&attempt))).await {
            Ok(url) => ([(SET_COOKIE, cookie)], Redirect::to(&url)).into_response(),
            Err(failure) => failed(&failure),
        }
    })
}

pub(crate) fn callback_route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    get(move |headers, Extension(visitor), Extension(site), Query(given)| async move {
        let caller = Caller { headers, visitor, site };
        let login = complete(&console, &caller, Fields(given)).await;
        caller.audit(login.as_ref().map_or("", |login| &login.user), login.as_ref().err());
        let login = match login {
            Ok(login) => login,
            Err(failure) => return failed(&failure),
        };

        let sampler = console.samplers.of(&login.asker.principal);
        let session =
            console.sessions.begin(login, sampler, sessions::is_secure(&caller.site, &caller.headers));
        // A redirect would still count as a request from the provider's site, and so would lack the session's cookie.
        let headers =
            [(SET_COOKIE, session), (SET_COOKIE, cookie(&caller, "", 0)), (REFRESH, "0; url=/".to_owned())];
        (AppendHeaders(headers), ui::bare(Page::new("Logged in", ui::primary("/", "Continue"))))
            .into_response()
    })
}

/// The session with a new access token, if one is due. Without one it lasts until its token expires.
pub(super) async fn renewed(console: &Console, headers: &HeaderMap, session: Arc<Session>) -> Arc<Session> {
    let Some(grant) = session.login.grant.as_ref().filter(|grant| grant.renew_at <= Instant::now()) else {
        return session;
    };
    let mut held = grant.refresh_token.lock().await;

    if let Some(refresh_token) = held.take() {
        let broker = grant.broker.clone();
        match on_thread(console, move || broker.log_in(provider()?.refresh(&refresh_token).map_err(refused)?))
            .await
        {
            Ok(login) if login.user == session.login.user => console.sessions.renew(headers, login),
            Ok(_) => {}
            Err(failure) => {
                tracing::info!(target: "klamm::console", user = %session.login.user, reason = %failure.why, "cannot renew the access token")
            }
        }
    }
    console.sessions.of(headers).unwrap_or_else(|| session.clone())
}

async fn complete(console: &Console, caller: &Caller, fields: Fields) -> Result<Login, Failure> {
    let attempt = sessions::cookie(&caller.headers, COOKIE)
        .filter(|secret| !secret.is_empty())
        .map(|secret| attempt(caller, secret));
    let attempt = attempt.filter(|attempt| attempt.derived("state") == fields.text("state"));
    let attempt =
        attempt.ok_or_else(|| refused("this login has expired, or was started in another browser"))?;
    if fields.is_set("error") {
        return Err(refused(format!(
            "the provider has refused it: {} {}",
            fields.text("error"),
            fields.text("error_description")
        )));
    }

    let broker =
        Broker::of(console).await.ok_or_else(|| refused("the broker has no listener with OAUTHBEARER"))?;
    on_thread(console, move || {
        broker.log_in(provider()?.redeem(&attempt, fields.text("code")).map_err(refused)?)
    })
    .await
}

impl Broker {
    async fn of(console: &Console) -> Option<Self> {
        let of_node = |node: &Node| {
            let (door, user_claim) = Door::for_tokens(node.config())?;
            Some(Self {
                door,
                user_claim,
                groups_claim: node.config().given.get(CLAIM_KEY).map(ToString::to_string).unwrap_or_default(),
            })
        };
        match &console.backend {
            Backend::Node(view) => view.look(of_node).await?,
            Backend::Standalone(admission) => {
                let Admission::Kafka(door) = &**admission else { return None };
                Some(Self {
                    door: door.clone(),
                    user_claim: single_sign_on()?.user_claim.clone(),
                    groups_claim: String::new(),
                })
            }
        }
    }

    /// The claims count because a broker has accepted the token. Blocks.
    fn log_in(self, Tokens { access_token: token, refresh_token, .. }: Tokens) -> Result<Login, Failure> {
        let claims = text_claim(&token, &self.user_claim)
            .zip(end_of(&token.as_str().into()))
            .filter(|_| is_bearer_token(&token));
        let (user, end_ms) = claims.ok_or_else(|| {
            refused(format!("the access token is not a JWT with the claims exp and {}", self.user_claim))
        })?;
        let options = self.door.options(Some((Mechanism::OAuthBearer, "", &token)))?;
        connect(&options).map_err(|failure| {
            refused(format!("the broker does not accept the access token: {}", failure.why))
        })?;

        let left = Duration::from_millis(
            (end_ms - TokioPlatform::current().now().wall_ms).clamp(0, u32::MAX.into()) as u64,
        );
        let asker = Asker { principal: Principal::user(user.clone()), host: self.door.source() };
        let mut login = Login::new(user.to_string(), &token, options, asker, Vec::new());
        login.groups = Groups::of_token(&token, &self.groups_claim);
        login.grant = Some(Grant {
            expires_at: Instant::now() + left,
            renew_at: Instant::now() + left / 2,
            refresh_token: refresh_token.into(),
            broker: self,
        });
        Ok(login)
    }
}

fn provider() -> Result<Provider, Failure> {
    Provider::discover(single_sign_on().ok_or_else(|| refused("the console has no --oidc-config"))?)
        .map_err(refused)
}

/// The provider accepts only the addresses that are registered there, so a forged `Host` leads nowhere.
fn attempt(caller: &Caller, secret: String) -> Attempt {
    let host = caller.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let own = format!("{}://{host}", if caller.site.is_tls { "https" } else { "http" });
    let public = &caller.site.public_origins;
    let origin = public
        .iter()
        .find(|origin| origin.ends_with(&format!("//{host}")))
        .or(public.first())
        .unwrap_or(&own);
    Attempt { secret, redirect_uri: format!("{origin}{CALLBACK_PATH}") }
}

fn cookie(caller: &Caller, value: &str, seconds: u32) -> String {
    let secure = if sessions::is_secure(&caller.site, &caller.headers) { "; Secure" } else { "" };
    format!("{COOKIE}={value}; Path={START_PATH}; HttpOnly; SameSite=Lax; Max-Age={seconds}{secure}")
}

pub(super) fn refused(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failure, "Login failed", why)
}

pub(super) fn failed(failure: &Failure) -> Response {
    let body = html! { (ui::notice(Tone::Bad, &ui::name(&ui::capitalized(&failure.why)))) p { (ui::button("/login", "Back to the login")) } };
    (StatusCode::UNAUTHORIZED, ui::bare(Page::new("Login failed", body))).into_response()
}
