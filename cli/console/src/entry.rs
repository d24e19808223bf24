//! The first visit, logging in, and logging out.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Extension, Form};
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use klamm_core::node::Node;
use klamm_core::security::Principal;
use klamm_core::security::acl::Asker;
use klamm_core::security::sasl::{Credential, Mechanism, Scram};
use klamm_net::pages::{Site, Visitor};
use klamm_reports::html::{Page, escaped};
use tokio::time::Instant;

use super::access::{alter_user, with_password};
use super::door::{BY_PASSWORD, Door};
use super::fields::Fields;
use super::standing::{Credentials, Login, Standing, credentials, may_act_as};
use super::{Console, forms, frame, sessions};
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::{Exit, Failure};

/// A password of the first administrator has so many letters.
const PASSWORD_MIN: usize = 8;
/// A refused login takes at least this long, whether or not the user exists.
const DELAY: Duration = Duration::from_millis(500);
/// The size of the forms that can be sent without a login.
const FORM_BYTES_MAX: usize = 16 << 10;
/// Headers that reverse proxies add.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];
/// How to get the first user without the console.
const ADD_USER: &str = "Create a user with `klamm user add admin`, then reload this page.";

/// Where a request comes from.
pub(super) struct Caller {
    pub(super) headers: HeaderMap,
    pub(super) visitor: Visitor,
    pub(super) site: Site,
}

impl Caller {
    /// Whether the browser runs on the broker's machine. Behind a proxy on that machine, every browser seems to.
    fn is_local(&self) -> bool {
        self.visitor.0.ip().to_canonical().is_loopback()
            && (self.site.is_tls || Site::is_direct(&self.headers))
            && self.site.public_origins.is_empty()
            && !PROXY_HEADERS.iter().any(|name| self.headers.contains_key(*name))
    }
}

/// Who may come in.
enum Entry {
    /// People with a password, which brokers check, or the node where they ask nobody.
    Login(Vec<Door>),
    /// Nobody yet: the cluster has no user, and brokers ask nobody.
    First(Door),
    /// Nobody.
    Closed(Response),
}

impl Entry {
    async fn of(console: &Console, caller: &Caller) -> Self {
        let look = |node: &Node| (Door::all(node.config()), node.image().has_scram_users());
        let closed = |why: &str| Self::Closed(closed(why));
        match console.view.look(look).await {
            None => Self::Closed(no_response()),
            Some((Err(why), _)) => closed(&why),
            Some((Ok(doors), has_users)) if has_users || !doors[0].mechanisms.is_empty() => {
                Self::Login(doors)
            }
            Some(_) if console.is_read_only => closed(&format!(
                "The cluster has no users, and a read-only console cannot create one. {ADD_USER}"
            )),
            Some(_) if !caller.is_local() => closed(&format!(
                "The cluster has no users. The first visit sets the administrator's password only from the broker's machine, and not \
                 behind a proxy. {ADD_USER}"
            )),
            Some((Ok(mut doors), _)) => Self::First(doors.remove(0)),
        }
    }
}

pub(super) fn login_route(console: &Arc<Console>) -> MethodRouter {
    let (page, console) = (console.clone(), console.clone());
    let show = move |headers, Extension(visitor), Extension(site)| async move {
        begin(&page, &Caller { headers, visitor, site }).await
    };
    let submit = move |headers, Extension(visitor), Extension(site), Form(given)| async move {
        log_in(&console, &Caller { headers, visitor, site }, &Fields(given)).await
    };
    get(show).post(submit).layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
}

pub(super) fn first_route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    let submit = move |headers, Extension(visitor), Extension(site), Form(given)| async move {
        first_visit(&console, &Caller { headers, visitor, site }, &Fields(given)).await
    };
    post(submit).layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
}

pub(super) fn logout_route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    post(move |headers: HeaderMap, Extension(site): Extension<Site>| async move {
        if !sessions::is_from(&site, &headers) {
            return foreign_origin();
        }
        // Browsers send no cookie with a form of another site, but would honour one that the response clears.
        let gone = console.sessions.of(&headers).map(|_| [(SET_COOKIE, console.sessions.end(&headers))]);
        (gone, Redirect::to("/login")).into_response()
    })
}

/// What somebody sees who has not logged in.
pub(super) async fn begin(console: &Console, caller: &Caller) -> Response {
    match Entry::of(console, caller).await {
        Entry::Closed(response) => response,
        Entry::First(_) => frame::bare(first_page("")).into_response(),
        Entry::Login(_) => frame::bare(login_page("")).into_response(),
    }
}

/// The response to a form that was sent from another site.
pub(super) fn foreign_origin() -> Response {
    let why = "the form was sent from another site. For a console behind a reverse proxy, set klamm.http.public.url to the address \
               that the browser shows\n";
    (StatusCode::FORBIDDEN, why).into_response()
}

pub(super) fn no_response() -> Response {
    let page = Page::judged(
        "Klamm",
        false,
        "✗ unavailable",
        "The node does not respond. Check whether it has stopped.",
    );
    (StatusCode::SERVICE_UNAVAILABLE, frame::bare(page)).into_response()
}

fn closed(why: &str) -> Response {
    (StatusCode::FORBIDDEN, frame::bare(Page::judged("Klamm", false, "✗ closed", why))).into_response()
}

fn login_page(refusal: &str) -> Page {
    let mut page = Page::plain("Log in", "Use the username and password of a Kafka user of this cluster.");
    form(&mut page, refusal, "/login", "", "current-password", "", "Log in");
    page
}

fn first_page(refusal: &str) -> Page {
    let lead = "This cluster has no users yet. Choose a password for its administrator. This creates a \
         SCRAM user who can log in to the console.";
    let mut page = Page::plain("Welcome to Klamm", lead);
    let again = forms::input(
        "Repeat password",
        "again",
        "",
        "type=\"password\" autocomplete=\"new-password\" required minlength=\"8\"",
    );
    form(&mut page, refusal, "/first", "admin", "new-password", &again, "Set password");
    page
}

fn form(page: &mut Page, refusal: &str, action: &str, user: &str, kind: &str, more: &str, button: &str) {
    if !refusal.is_empty() {
        page.raw(&forms::notice(false, &escaped(refusal)));
    }
    let user =
        forms::input("Username", "user", user, "type=\"text\" autocomplete=\"username\" required autofocus");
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

async fn log_in(console: &Console, caller: &Caller, fields: &Fields) -> Response {
    if !sessions::is_from(&caller.site, &caller.headers) {
        return foreign_origin();
    }
    let doors = match Entry::of(console, caller).await {
        Entry::Login(doors) => doors,
        Entry::First(_) => return Redirect::to("/login").into_response(),
        Entry::Closed(response) => return response,
    };
    let (began, client) = (Instant::now(), caller.visitor.0.ip().to_canonical());
    let user = fields.text("user");
    match authenticate(console, doors, user, fields.raw("password")).await {
        Ok(login) => {
            tracing::info!(target: "klamm::console", %user, %client, "logged in");
            let_in(console, caller, login)
        }
        Err(failure) => {
            tracing::warn!(target: "klamm::console", %user, %client, reason = %failure.why, "login failed");
            tokio::time::sleep_until(began + DELAY).await;
            let told = format!("{}: {}", failure.what, failure.why);
            (StatusCode::UNAUTHORIZED, frame::bare(login_page(&told))).into_response()
        }
    }
}

async fn authenticate(
    console: &Console,
    doors: Vec<Door>,
    user: &str,
    password: &str,
) -> Result<Login, Failure> {
    let known = known(console, user).await;
    let (user, password) = (user.to_owned(), password.to_owned());
    let login = on_thread(console, move || match doors[0].mechanisms.is_empty() {
        true => check_here(&doors[0], user, known, &password),
        false => check_at_broker(&doors, user, known, &password),
    });
    let login = login.await?;
    match login.standing(&console.view).await {
        Standing::Valid => Ok(login),
        Standing::NotAdministrator => Err(not_administrator(&login.user)),
        Standing::Revoked | Standing::Unknown => Err(refused()),
    }
}

/// Begins a session on the first page.
fn let_in(console: &Console, caller: &Caller, login: Login) -> Response {
    let cookie = console.sessions.begin(login, sessions::is_secure(&caller.site, &caller.headers));
    ([(SET_COOKIE, cookie)], Redirect::to("/")).into_response()
}

async fn on_thread<T: Send + 'static>(
    console: &Console,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    // The work holds the permit, because it continues when the client disconnects.
    let permit = console.logins.clone().acquire_owned().await;
    let failed = |_| Err(Failure::new(Exit::Failure, "cannot log in", "an internal check failed"));
    let work = move || {
        let _permit = permit;
        work()
    };
    tokio::task::spawn_blocking(work).await.unwrap_or_else(failed)
}

fn refused() -> Failure {
    Failure::new(Exit::Failure, "Login failed", "wrong username or password")
}

fn not_administrator(user: &str) -> Failure {
    let why = format!(
        "this broker has ACLs but no listener with SCRAM or PLAIN, so the console cannot apply the ACLs of User:{user} and admits only \
         administrators. Add a SASL listener, or add User:{user} to super.users"
    );
    Failure::new(Exit::Failure, "Access denied", why)
}

/// What the node keeps of a user's passwords.
async fn known(console: &Console, user: &str) -> Credentials {
    let user = user.to_owned();
    console.view.look(move |node| credentials(node, &user)).await.unwrap_or_default()
}

fn anonymous(door: &Door) -> Asker {
    Asker { principal: Principal::anonymous(), host: door.source() }
}

/// Where brokers ask nobody, the node compares what it keeps of the password.
fn check_here(door: &Door, user: String, credentials: Credentials, password: &str) -> Result<Login, Failure> {
    let is_right = |(scram, known): &(Scram, Credential)| {
        let salted = scram.salt_password(password.as_bytes(), &known.salt, known.iterations);
        Credential::new(*scram, &salted, known.salt.clone(), known.iterations) == *known
    };
    match credentials.iter().any(is_right) {
        true => Ok(Login { user, options: door.options(None)?, asker: anonymous(door), credentials }),
        false => Err(refused()),
    }
}

/// Tries the mechanisms of all listeners: administrators may use SCRAM on one while brokers use PLAIN on another.
fn check_at_broker(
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
            match AdminSession::quiet(&options, "klamm-console")
                .and_then(|mut admin| admin.describe_cluster())
            {
                Ok(_) => {
                    let asker = Asker { principal: Principal::user(user.as_str()), host: door.source() };
                    return Ok(Login { user, options, asker, credentials });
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
fn is_authentication_failure(failure: &Failure) -> bool {
    failure.what.starts_with("authentication failed")
}

async fn first_visit(console: &Console, caller: &Caller, fields: &Fields) -> Response {
    if !sessions::is_own(&caller.headers) {
        return foreign_origin();
    }
    let door = match Entry::of(console, caller).await {
        Entry::First(door) => door,
        Entry::Login(_) => return Redirect::to("/login").into_response(),
        Entry::Closed(response) => return response,
    };
    let (user, password) = (fields.text("user"), fields.raw("password"));
    let wrong = match () {
        () if user.is_empty() => "The username is missing.",
        () if password.chars().count() < PASSWORD_MIN => "The password must have at least eight characters.",
        () if password != fields.raw("again") => "The passwords do not match.",
        () => "",
    };
    if !wrong.is_empty() {
        return (StatusCode::BAD_REQUEST, frame::bare(first_page(wrong))).into_response();
    }
    match make_user(console, door, user, password).await {
        Ok(login) => {
            tracing::info!(target: "klamm::console", %user, "created the first administrator");
            let_in(console, caller, login)
        }
        Err(failure) => {
            let told = failure.to_string();
            (StatusCode::BAD_GATEWAY, frame::bare(first_page(&told))).into_response()
        }
    }
}

async fn make_user(console: &Console, door: Door, user: &str, password: &str) -> Result<Login, Failure> {
    let (at, name) = (door.clone(), user.to_owned());
    let asker = on_thread(console, move || Ok(anonymous(&at))).await?;
    if console.view.look(move |node| may_act_as(node, &name, &asker)).await == Some(false) {
        return Err(not_administrator(user));
    }
    let (options, name, secret) = (door.options(None)?, user.to_owned(), password.to_owned());
    let create = move || {
        let changes = with_password(&name, &secret)?;
        alter_user(&mut AdminSession::quiet(&options, "klamm-console")?, "cannot create the user", changes)
    };
    on_thread(console, create).await?;
    // The controller has committed the credentials, but this node may not have applied them yet.
    let deadline = Instant::now() + Duration::from_secs(10);
    while known(console, user).await.len() < Scram::ALL.len() && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    authenticate(console, vec![door], user, password).await
}
