//! The first visit, logging in, and logging out.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Extension, Form};
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{get, post};
use klamm_core::security::sasl::{Credential, Scram};
use klamm_net::pages::{Router, Visitor};
use klamm_reports::html::{Page, escaped};

use super::access::{alter_user, with_password};
use super::door::Door;
use super::fields::Fields;
use super::{Console, forms, frame, sessions};
use crate::connection::{AdminSession, ClusterOptions};
use crate::exit::{Exit, Failure};

/// A password of the first administrator has so many letters.
const PASSWORD_MIN: usize = 8;
/// Whoever is refused waits before it is told.
const DELAY: Duration = Duration::from_millis(500);

/// Who may come in.
enum Entry {
    /// People with a password, which brokers check, or the node where they ask nobody.
    Login(Door),
    /// Nobody yet: the cluster has no user, and brokers ask nobody.
    First(Door),
    /// Nobody.
    Closed(&'static str),
}

impl Entry {
    async fn of(console: &Console) -> Self {
        let look = |node: &klamm_core::node::Node| (Door::of(node.config()), node.image().has_scram_users());
        match console.view.look(look).await {
            None => Self::Closed("The node does not answer. See whether it has stopped."),
            Some((None, _)) => Self::Closed(
                "This node has no listener where people can log in with a password. Add SCRAM-SHA-512 to sasl.enabled.mechanisms, \
                 or visit the console of a broker that has one.",
            ),
            Some((Some(door), has_users)) => match door.mechanisms.is_empty() && !has_users {
                true => Self::First(door),
                false => Self::Login(door),
            },
        }
    }
}

pub(super) fn router(console: &Arc<Console>) -> Router {
    let (page, login, first, out) = (console.clone(), console.clone(), console.clone(), console.clone());
    Router::new()
        .route(
            "/login",
            get(move |Extension(visitor): Extension<Visitor>| async move { begin(&page, visitor).await })
                .post(move |headers: HeaderMap, Form(given): Form<Vec<(String, String)>>| async move {
                    log_in(&login, &headers, &Fields(given)).await
                }),
        )
        .route(
            "/first",
            post(
                move |headers: HeaderMap,
                      Extension(visitor): Extension<Visitor>,
                      Form(given): Form<Vec<(String, String)>>| async move {
                    first_visit(&first, &headers, visitor, &Fields(given)).await
                },
            ),
        )
        .route(
            "/logout",
            post(move |headers: HeaderMap| async move {
                let gone = out.sessions.end(&headers);
                ([(SET_COOKIE, gone)], Redirect::to("/login")).into_response()
            }),
        )
}

fn is_local(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

/// What somebody sees who has not logged in.
pub(super) async fn begin(console: &Console, visitor: Visitor) -> Response {
    match Entry::of(console).await {
        Entry::Closed(why) => closed(why),
        Entry::First(_) if !is_local(visitor.0.ip()) => closed(
            "The first visit sets the administrator's password, and has to come from the machine of the broker. Open the page there, \
             or through a tunnel: ssh -L 9404:localhost:9404 BROKER",
        ),
        Entry::First(_) => frame::bare(first_page("")).into_response(),
        Entry::Login(_) => frame::bare(login_page("")).into_response(),
    }
}

fn closed(why: &str) -> Response {
    (StatusCode::FORBIDDEN, frame::bare(Page::judged("Klamm", false, "✗ closed", why))).into_response()
}

fn login_page(refusal: &str) -> Page {
    let mut page = Page::plain("Log in", "With the name and password that clients of this cluster use.");
    form(&mut page, refusal, "/login", "", "current-password", "", "Log in");
    page
}

fn first_page(refusal: &str) -> Page {
    let lead = "Nobody has a password in this cluster yet. Choose one for its administrator: a SCRAM user of the cluster, who can log in \
                here from now on.";
    let mut page = Page::plain("Welcome to Klamm", lead);
    let again = forms::input(
        "The same again",
        "again",
        "",
        "type=\"password\" autocomplete=\"new-password\" required minlength=\"8\"",
    );
    form(&mut page, refusal, "/first", "admin", "new-password", &again, "Set the password");
    page
}

fn form(page: &mut Page, refusal: &str, action: &str, user: &str, kind: &str, more: &str, button: &str) {
    if !refusal.is_empty() {
        page.raw(&forms::notice(false, &escaped(refusal)));
    }
    let user =
        forms::input("Name", "user", user, "type=\"text\" autocomplete=\"username\" required autofocus");
    let password = forms::input(
        "Password",
        "password",
        "",
        &format!("type=\"password\" autocomplete=\"{kind}\" required"),
    );
    page.raw(&format!(
        "<form class=\"entry\" method=\"post\" action=\"{action}\">{user}{password}{more}<button>{button}</button></form>"
    ));
}

async fn log_in(console: &Console, headers: &HeaderMap, fields: &Fields) -> Response {
    if !sessions::is_own(headers) {
        return StatusCode::FORBIDDEN.into_response();
    }
    let door = match Entry::of(console).await {
        Entry::Login(door) => door,
        Entry::First(_) => return Redirect::to("/login").into_response(),
        Entry::Closed(why) => return closed(why),
    };
    let (user, password) = (fields.text("user").to_owned(), fields.raw("password").to_owned());
    let checked = if door.mechanisms.is_empty() {
        let known = known(console, &user).await;
        on_thread(move || check_here(&door, &known, &password)).await
    } else {
        let user = user.clone();
        on_thread(move || check_at_broker(&door, &user, &password)).await
    };
    match checked {
        Ok(options) => {
            tracing::info!(target: "klamm::console", %user, "logged in");
            let_in(console, &user, options)
        }
        Err(failure) => {
            tracing::warn!(target: "klamm::console", %user, reason = %failure.why, "a login was refused");
            tokio::time::sleep(DELAY).await;
            let told = format!("{}: {}", failure.what, failure.why);
            (StatusCode::UNAUTHORIZED, frame::bare(login_page(&told))).into_response()
        }
    }
}

/// Begins a session on the first page.
fn let_in(console: &Console, user: &str, options: ClusterOptions) -> Response {
    let cookie = console.sessions.begin(user, options);
    ([(SET_COOKIE, cookie)], Redirect::to("/")).into_response()
}

async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let failed = |_| Err(Failure::new(Exit::Failure, "cannot log in", "an internal check failed"));
    tokio::task::spawn_blocking(work).await.unwrap_or_else(failed)
}

fn refused() -> Failure {
    Failure::new(Exit::Failure, "You are not let in", "there is no such user, or the password is another one")
}

/// What the node keeps of a user's passwords.
async fn known(console: &Console, user: &str) -> Vec<(Scram, Credential)> {
    let user = user.to_owned();
    let look = move |node: &klamm_core::node::Node| {
        let of = |scram: Scram| Some((scram, node.image().credential(scram, &user)?));
        Scram::ALL.into_iter().filter_map(of).collect()
    };
    console.view.look(look).await.unwrap_or_default()
}

/// Where brokers ask nobody, the node compares what it keeps of the password.
fn check_here(door: &Door, known: &[(Scram, Credential)], password: &str) -> Result<ClusterOptions, Failure> {
    let is_right = |(scram, known): &(Scram, Credential)| {
        let salted = scram.salt_password(password.as_bytes(), &known.salt, known.iterations);
        Credential::new(*scram, &salted, known.salt.clone(), known.iterations) == *known
    };
    match known.iter().any(is_right) {
        true => door.options(None),
        false => Err(refused()),
    }
}

/// Where brokers ask who somebody is, they decide.
fn check_at_broker(door: &Door, user: &str, password: &str) -> Result<ClusterOptions, Failure> {
    let mut refusal = refused();
    for mechanism in &door.mechanisms {
        let options = door.options(Some((*mechanism, user, password)))?;
        match AdminSession::quiet(&options, "klamm-console")?.describe_cluster() {
            Ok(_) => return Ok(options),
            // Somebody else than the password is the reason.
            Err(failure) if failure.exit == Exit::Unreachable => return Err(failure),
            Err(failure) if !failure.what.starts_with("cannot log in") => refusal = failure,
            Err(_) => {}
        }
    }
    Err(refusal)
}

async fn first_visit(console: &Console, headers: &HeaderMap, visitor: Visitor, fields: &Fields) -> Response {
    if !sessions::is_own(headers) || !is_local(visitor.0.ip()) {
        return StatusCode::FORBIDDEN.into_response();
    }
    let Entry::First(door) = Entry::of(console).await else { return Redirect::to("/login").into_response() };
    let (user, password) = (fields.text("user").to_owned(), fields.raw("password").to_owned());
    let wrong = match () {
        () if user.is_empty() => "The name is missing.",
        () if password.chars().count() < PASSWORD_MIN => "The password has fewer than eight letters.",
        () if password != fields.raw("again") => "The two passwords differ.",
        () => "",
    };
    if !wrong.is_empty() {
        return (StatusCode::BAD_REQUEST, frame::bare(first_page(wrong))).into_response();
    }
    let name = user.clone();
    let made = on_thread(move || make_user(&door, &name, &password)).await;
    match made {
        Ok(options) => {
            tracing::info!(target: "klamm::console", %user, "the first administrator has a password");
            let_in(console, &user, options)
        }
        Err(failure) => {
            let told = failure.to_string();
            (StatusCode::BAD_GATEWAY, frame::bare(first_page(&told))).into_response()
        }
    }
}

fn make_user(door: &Door, name: &str, password: &str) -> Result<ClusterOptions, Failure> {
    let options = door.options(None)?;
    let changes = with_password(name, password)?;
    alter_user(&mut AdminSession::quiet(&options, "klamm-console")?, "cannot make the user", changes)?;
    Ok(options)
}
