//! The first visit, logging in, and logging out.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Extension, Form};
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::console::is_own;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::node::Node;
use klamm_core::security::sasl::Scram;
use klamm_net::pages::{NodeView, Site, Visitor};
use maud::{Markup, html};
use tokio::time::Instant;

use super::door::Door;
use super::passwords::{anonymous, check_at_broker, check_here, known, not_administrator, refused};
use super::standing::{Login, Standing, may_act_as};
use super::{ADMINISTRATOR, Admission, sessions};
use crate::access::users::{alter_user, with_password};
use crate::fields::Fields;
use crate::ui::{self, Page, Tone};
use crate::{Backend, CLIENT_ID, Console};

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
pub(crate) struct Caller {
    pub(crate) headers: HeaderMap,
    pub(crate) visitor: Visitor,
    pub(crate) site: Site,
}

impl Caller {
    /// Writes a login, or its failure, to the audit log.
    pub(super) fn audit(&self, user: &str, failure: Option<&Failure>) {
        let Some(log) = klamm_audit::installed() else { return };
        log.record(klamm_audit::Entry {
            service: "console".into(),
            principal: if user.is_empty() { "".into() } else { format!("User:{user}").into() },
            address: self.visitor.0.ip().to_canonical().to_string().into(),
            action: "Login".into(),
            outcome: if failure.is_some() {
                klamm_audit::Outcome::Denied
            } else {
                klamm_audit::Outcome::Success
            },
            reason: failure.map(|failure| failure.why.as_str().into()).unwrap_or_default(),
            ..Default::default()
        });
    }

    /// Whether the browser runs on the broker's machine. Behind a proxy on that machine, every browser seems to.
    fn is_local(&self) -> bool {
        self.visitor.0.ip().to_canonical().is_loopback()
            && (self.site.is_tls || Site::is_direct(&self.headers))
            && self.site.public_origins.is_empty()
            && !PROXY_HEADERS.iter().any(|name| self.headers.contains_key(*name))
    }
}

/// Who may log in.
enum Entry<'a> {
    /// Users with a password, which brokers check, or the node if brokers do not authenticate.
    Login(&'a NodeView, Vec<Door>),
    /// No user yet: the cluster has none, and brokers do not authenticate.
    First(&'a NodeView, Door),
    Standalone(&'a Admission),
    /// No user.
    Closed(Response),
}

impl<'a> Entry<'a> {
    async fn of(console: &'a Console, caller: &Caller) -> Self {
        let view = match &console.backend {
            Backend::Node(view) => view,
            Backend::Standalone(admission) => return Self::Standalone(admission),
        };
        let look = |node: &Node| (Door::all(node.config()), node.image().has_scram_users());
        let closed = |why: &str| Self::Closed(closed(why));
        match view.look(look).await {
            None => Self::Closed(no_response()),
            Some((Err(_), _)) if klamm_cli_base::console::single_sign_on().is_some() => {
                Self::Closed(ui::bare(Page::new("Log in", super::single_sign_on::button())).into_response())
            }
            Some((Err(why), _)) => closed(&why),
            Some((Ok(doors), has_users)) if has_users || !doors[0].mechanisms.is_empty() => {
                Self::Login(view, doors)
            }
            Some(_) if console.is_read_only => closed(&format!(
                "The cluster has no users, and a read-only console cannot create one. {ADD_USER}"
            )),
            Some(_) if !caller.is_local() => closed(&format!(
                "The cluster has no users. The first visit sets the administrator's password only from the broker's machine, and not \
                 behind a proxy. {ADD_USER}"
            )),
            Some((Ok(mut doors), _)) => Self::First(view, doors.remove(0)),
        }
    }
}

pub(crate) fn login_route(console: &Arc<Console>) -> MethodRouter {
    let (page, console) = (console.clone(), console.clone());
    let show = move |headers, Extension(visitor), Extension(site)| async move {
        begin(&page, &Caller { headers, visitor, site }).await
    };
    let submit = move |headers, Extension(visitor), Extension(site), Form(given)| async move {
        log_in(&console, &Caller { headers, visitor, site }, &Fields(given)).await
    };
    get(show).post(submit).layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
}

pub(crate) fn first_route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    let submit = move |headers, Extension(visitor), Extension(site), Form(given)| async move {
        first_visit(&console, &Caller { headers, visitor, site }, &Fields(given)).await
    };
    post(submit).layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
}

pub(crate) fn logout_route(console: &Arc<Console>) -> MethodRouter {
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
pub(crate) async fn begin(console: &Console, caller: &Caller) -> Response {
    match Entry::of(console, caller).await {
        Entry::Closed(response) => response,
        Entry::First(..) => ui::bare(first_page("")).into_response(),
        Entry::Login(..) | Entry::Standalone(_) => ui::bare(login_page(console, "")).into_response(),
    }
}

/// The response to a form that was sent from another site.
pub(crate) fn foreign_origin() -> Response {
    let why = "the form was sent from another site. For a console behind a reverse proxy, set klamm.http.public.url to the address \
               that the browser shows\n";
    (StatusCode::FORBIDDEN, why).into_response()
}

pub(super) fn no_response() -> Response {
    let page = Page::new(
        "Console unavailable",
        html! { p { "The node does not respond. Check whether it has stopped." } },
    );
    (StatusCode::SERVICE_UNAVAILABLE, ui::bare(page)).into_response()
}

fn closed(why: &str) -> Response {
    (StatusCode::FORBIDDEN, ui::bare(Page::new("Console closed", html! { p { (why) } }))).into_response()
}

fn login_page(console: &Console, refusal: &str) -> Page {
    let (user, lead) = match &console.backend {
        Backend::Standalone(admission) if matches!(**admission, Admission::Password(..)) => {
            (ADMINISTRATOR, "Use the password that klamm console printed at its start, or was given.")
        }
        _ => ("", "Use the username and password of a Kafka user of this cluster."),
    };
    let rest = html! {
        label { span { "Password" } input type="password" name="password" autocomplete="current-password" required; }
        button.primary { "Log in" }
    };
    Page::new("Log in", html! { (form(refusal, "/login", user, &rest)) (super::single_sign_on::button()) (super::certificate::button()) })
        .lead(lead)
}

fn first_page(refusal: &str) -> Page {
    let lead = "This cluster has no users yet. Choose a password for its administrator. This creates a \
         SCRAM user who can log in to the console.";
    let rest = html! {
        @for (label, name) in [("Password", "password"), ("Repeat password", "again")] {
            label { span { (label) } input type="password" name=(name) autocomplete="new-password" required minlength=(PASSWORD_MIN); }
        }
        button.primary { "Set password" }
    };
    Page::new("Welcome to Klamm", form(refusal, "/first", ADMINISTRATOR, &rest)).lead(lead)
}

fn form(refusal: &str, action: &str, user: &str, rest: &Markup) -> Markup {
    html! {
        @if !refusal.is_empty() { (ui::notice(Tone::Bad, &ui::name(refusal))) }
        form.entry method="post" action=(action) {
            label { span { "Username" } input type="text" name="user" value=(user) autocomplete="username" required autofocus; }
            (rest)
        }
    }
}

async fn log_in(console: &Console, caller: &Caller, fields: &Fields) -> Response {
    if !sessions::is_from(&caller.site, &caller.headers) {
        return foreign_origin();
    }
    let (began, client) = (Instant::now(), caller.visitor.0.ip().to_canonical());
    let (user, password) = (fields.text("user"), fields.raw("password"));
    let login = match Entry::of(console, caller).await {
        Entry::Login(view, doors) => authenticate(console, view, doors, user, password).await,
        Entry::Standalone(admission) => {
            let (admission, user, password) = (admission.clone(), user.to_owned(), password.to_owned());
            on_thread(console, move || admission.check(user, &password)).await
        }
        Entry::First(..) => return Redirect::to("/login").into_response(),
        Entry::Closed(response) => return response,
    };
    caller.audit(user, login.as_ref().err());
    match login {
        Ok(login) => {
            tracing::info!(target: "klamm::console", %user, %client, "logged in");
            let_in(console, caller, login)
        }
        Err(failure) => {
            tracing::warn!(target: "klamm::console", %user, %client, reason = %failure.why, "login failed");
            tokio::time::sleep_until(began + DELAY).await;
            let told = format!("{}: {}", failure.what, failure.why);
            (StatusCode::UNAUTHORIZED, ui::bare(login_page(console, &told))).into_response()
        }
    }
}

async fn authenticate(
    console: &Console,
    view: &NodeView,
    doors: Vec<Door>,
    user: &str,
    password: &str,
) -> Result<Login, Failure> {
    let known = known(view, user).await;
    let (user, password) = (user.to_owned(), password.to_owned());
    let login = on_thread(console, move || match doors[0].mechanisms.is_empty() {
        true => check_here(&doors[0], user, known, &password),
        false => check_at_broker(&doors, user, known, &password),
    });
    let login = login.await?;
    match login.standing(console).await {
        Standing::Valid => Ok(login),
        Standing::NotAdministrator => Err(not_administrator(&login.user)),
        Standing::Revoked | Standing::Unknown => Err(refused()),
    }
}

/// Begins a session on the first page.
pub(super) fn let_in(console: &Console, caller: &Caller, login: Login) -> Response {
    let sampler = console.samplers.of(&login.asker.principal);
    let cookie = console.sessions.begin(login, sampler, sessions::is_secure(&caller.site, &caller.headers));
    ([(SET_COOKIE, cookie)], Redirect::to("/")).into_response()
}

pub(super) async fn on_thread<T: Send + 'static>(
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

async fn first_visit(console: &Console, caller: &Caller, fields: &Fields) -> Response {
    if !is_own(&caller.headers) {
        return foreign_origin();
    }
    let (view, door) = match Entry::of(console, caller).await {
        Entry::First(view, door) => (view, door),
        Entry::Login(..) | Entry::Standalone(_) => return Redirect::to("/login").into_response(),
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
        return (StatusCode::BAD_REQUEST, ui::bare(first_page(wrong))).into_response();
    }
    match make_user(console, view, door, user, password).await {
        Ok(login) => {
            tracing::info!(target: "klamm::console", %user, "created the first administrator");
            let_in(console, caller, login)
        }
        Err(failure) => {
            let told = failure.to_string();
            (StatusCode::BAD_GATEWAY, ui::bare(first_page(&told))).into_response()
        }
    }
}

async fn make_user(
    console: &Console,
    view: &NodeView,
    door: Door,
    user: &str,
    password: &str,
) -> Result<Login, Failure> {
    let (at, name) = (door.clone(), user.to_owned());
    let asker = on_thread(console, move || Ok(anonymous(&at))).await?;
    if view.look(move |node| may_act_as(node, &name, &asker)).await == Some(false) {
        return Err(not_administrator(user));
    }
    let (options, name, secret) = (door.options(None)?, user.to_owned(), password.to_owned());
    let create = move || {
        let changes = with_password(&name, &secret)?;
        alter_user(&mut AdminSession::quiet(&options, CLIENT_ID)?, "cannot create the user", changes)
    };
    on_thread(console, create).await?;
    // The controller has committed the credentials, but this node may not have applied them yet.
    let deadline = Instant::now() + Duration::from_secs(10);
    while known(view, user).await.len() < Scram::ALL.len() && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    authenticate(console, view, vec![door], user, password).await
}
