//! The console: the cluster in a browser.
//!
//! It is a client like the commands. It asks brokers by Kafka's protocol with the login of its visitor, so access rules decide what
//! anybody sees and does. The timeline comes from the node beside it, and is filtered by the same ACLs ([`rights`]).
//!
//! ```text
//!  request ──▶ session (cookie) ──▶ page or change, on a thread that may wait ──▶ AdminSession ──▶ brokers
//! ```
//!
//! A page is a function from what the cluster answers to HTML; a change is one that ends in a sentence and a page to go on with.

#![forbid(unsafe_code)]

mod access;
mod disks;
mod door;
mod entry;
mod export;
mod fields;
mod forms;
mod frame;
mod groups;
mod overview;
mod reading;
mod records;
mod rights;
mod routes;
mod scan;
mod schemas;
mod selection;
mod sending;
mod sessions;
mod shown;
mod standing;
mod timeline;
mod topic;
mod topics;
mod transactions;

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Extension, Form, Query, Request};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use klamm_net::pages::{NodeView, Pages, Router, Site, Visitor};
use klamm_reports::html::Page;
use tokio::sync::Semaphore;

use frame::style;
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::{Exit, Failure};
pub use routes::paths;

use fields::Fields;
use frame::{Frame, Place};
use sessions::{Notice, Session, Sessions};
use standing::Standing;
use timeline::Changes;

/// A form may be so large: a record with its key and headers.
const FORM_BYTES_MAX: usize = 4 << 20;
/// Password checks that run at the same time.
const LOGINS_MAX: usize = 4;
/// Searches that run at the same time. Each holds some tens of megabytes.
const SEARCHES_MAX: usize = 4;
/// Exports that run at the same time.
const EXPORTS_MAX: usize = 2;
/// What a page may load and do: nothing that is not served here.
const POLICY: &str = "default-src 'none'; style-src 'self'; style-src-attr 'unsafe-inline'; script-src 'self'; \
                      connect-src 'self'; img-src 'self' data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Everything that pages of one node share.
struct Console {
    view: NodeView,
    sessions: Sessions,
    changes: Changes,
    /// `klamm.console.read.only`.
    is_read_only: bool,
    logins: Arc<Semaphore>,
    searches: Arc<Semaphore>,
    exports: Arc<Semaphore>,
}

impl Console {
    /// The session of a request, if it has one that is still valid; `Err` if that cannot be checked.
    async fn session(&self, headers: &HeaderMap) -> Result<Option<Arc<Session>>, Response> {
        let Some(session) = self.sessions.of(headers) else { return Ok(None) };
        match session.login.standing(&self.view).await {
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

/// Somebody who looks at a page, or changes something.
struct Visit<'a> {
    console: &'a Console,
    session: &'a Session,
    admin: &'a mut AdminSession,
    fields: &'a Fields,
}

/// What a change has come to: a sentence, and where to go on.
struct Done {
    sentence: String,
    next: String,
}

type Show = fn(&mut Visit<'_>) -> Result<Page, Failure>;
type Change = fn(&mut Visit<'_>) -> Result<Done, Failure>;

/// Declares the console to `klamm serve`.
pub fn register() {
    klamm_cli_base::console::register(pages, paths());
}

/// The pages of the console, for [`klamm_net::Bound::serve_pages`].
#[must_use]
pub fn pages(is_read_only: bool) -> Pages {
    Pages::new(move |view| {
        let (sessions, changes) = (Sessions::default(), Changes::default());
        let [logins, searches, exports] =
            [LOGINS_MAX, SEARCHES_MAX, EXPORTS_MAX].map(|max| Arc::new(Semaphore::new(max)));
        router(&Arc::new(Console { view, sessions, changes, is_read_only, logins, searches, exports }))
    })
}

fn router(console: &Arc<Console>) -> Router {
    routes::router(console)
        .fallback(async || (StatusCode::NOT_FOUND, "page not found; the console's start page is /\n"))
        .layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
        .layer(middleware::from_fn(guard))
}

fn asset(kind: &'static str, text: String) -> Response {
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=300")], text).into_response()
}

/// Tells browsers what pages may do, and that nobody else keeps them.
async fn guard(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// A page for whoever has logged in.
fn page(console: &Arc<Console>, place: Place, live: bool, show: Show) -> MethodRouter {
    let console = console.clone();
    get(
        move |headers: HeaderMap,
              Extension(visitor): Extension<Visitor>,
              Extension(site): Extension<Site>,
              Query(given): Query<Vec<(String, String)>>| {
            let console = console.clone();
            async move {
                let session = match console.session(&headers).await {
                    Ok(Some(session)) => session,
                    Ok(None) => {
                        return entry::begin(&console, &entry::Caller { headers, visitor, site }).await;
                    }
                    Err(response) => return response,
                };
                let fields = Fields(given);
                let shown = visit(console.clone(), session.clone(), fields, show).await;
                let frame = Frame { session: &session, place, live, is_read_only: console.is_read_only };
                match shown {
                    Ok(page) => frame.whole(page).into_response(),
                    Err(failure) => {
                        let status = match failure.exit {
                            Exit::Unreachable => StatusCode::GATEWAY_TIMEOUT,
                            Exit::Usage => StatusCode::BAD_REQUEST,
                            _ => StatusCode::BAD_GATEWAY,
                        };
                        (status, frame.whole(frame::failed(&failure))).into_response()
                    }
                }
            }
        },
    )
}

/// A change by whoever has logged in, who has seen the form that it comes from.
fn change(console: &Arc<Console>, change: Change) -> MethodRouter {
    let console = console.clone();
    post(
        move |headers: HeaderMap,
              Extension(site): Extension<Site>,
              Form(given): Form<Vec<(String, String)>>| {
            let console = console.clone();
            async move {
                let session = match console.session(&headers).await {
                    Ok(Some(session)) => session,
                    Ok(None) => return Redirect::to("/login").into_response(),
                    Err(response) => return response,
                };
                if !sessions::is_from(&site, &headers) {
                    return entry::foreign_origin();
                }
                let fields = Fields(given);
                if fields.text("token") != session.token {
                    let why = "the form belongs to another session: reload the page\n";
                    return (StatusCode::FORBIDDEN, why).into_response();
                }
                if console.is_read_only {
                    let why = "the console is read-only: klamm.console.read.only is true\n";
                    return (StatusCode::FORBIDDEN, why).into_response();
                }
                let from = fields.text("from").to_owned();
                let subjects = timeline::subjects(&fields);
                let next = match visit(console.clone(), session.clone(), fields, change).await {
                    Ok(Done { sentence, next }) => {
                        console.changes.note(&session.login.user, &sentence, subjects);
                        session.tell(Notice { is_good: true, sentence });
                        next
                    }
                    Err(failure) => {
                        session.tell(Notice { is_good: false, sentence: failure.to_string() });
                        from
                    }
                };
                Redirect::to(if is_local_path(&next) { &next } else { "/" }).into_response()
            }
        },
    )
}

/// Whether a redirect stays on this site. Browsers drop tabs and line breaks from a URL, and read a backslash as a slash.
fn is_local_path(target: &str) -> bool {
    target.starts_with('/')
        && !target.starts_with("//")
        && target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

/// Runs what may wait for brokers on a thread of its own.
async fn visit<T: Send + 'static>(
    console: Arc<Console>,
    session: Arc<Session>,
    fields: Fields,
    act: fn(&mut Visit<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let work = move || {
        session.with_admin(|admin| {
            act(&mut Visit { console: &console, session: &session, admin, fields: &fields })
        })
    };
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|_| {
        let why = "an internal check failed; see the broker's log";
        Err(Failure::new(Exit::Failure, "cannot show this page", why))
    })
}
