//! The console: the cluster in a browser.
//!
//! It is a client like the commands. It asks brokers by Kafka's protocol with the login of its visitor, so access rules decide what
//! anybody sees and does. Only the time line, and who may log in where brokers ask nobody, come from the node beside it.
//!
//! ```text
//!  request ──▶ session (cookie) ──▶ page or change, on a thread that may wait ──▶ AdminSession ──▶ brokers
//! ```
//!
//! A page is a function from what the cluster answers to HTML; a change is one that ends in a sentence and a page to go on with.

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
mod sending;
mod sessions;
mod shown;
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
use klamm_net::pages::{NodeView, Pages, Router, Visitor};
use klamm_reports::html::Page;

use crate::connection::AdminSession;
use crate::exit::{Exit, Failure};
pub use frame::style;
pub use sessions::is_own;

use fields::Fields;
use frame::{Frame, Place};
use sessions::{Notice, Session, Sessions};
use timeline::Changes;

/// A form may be so large: a record with its key and headers.
const FORM_BYTES_MAX: usize = 4 << 20;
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

/// The pages of the console, for [`klamm_net::Bound::serve_pages`].
#[must_use]
pub fn pages(is_read_only: bool) -> Pages {
    Pages::new(move |view| {
        let (sessions, changes) = (Sessions::default(), Changes::default());
        router(&Arc::new(Console { view, sessions, changes, is_read_only }))
    })
}

fn router(console: &Arc<Console>) -> Router {
    let page = |place: Place, live: bool, show: Show| -> MethodRouter { page(console, place, live, show) };
    let change = |change: Change| -> MethodRouter { self::change(console, change) };
    Router::new()
        .route("/", page(Place::Overview, true, overview::show))
        .route("/topics", page(Place::Topics, false, topics::show))
        .route("/topics/create", change(topics::create))
        .route("/topic", page(Place::Topics, false, topic::show))
        .route("/topic/settings", change(topic::set))
        .route("/topic/partitions", change(topic::add_partitions))
        .route("/topic/empty", change(topic::empty))
        .route("/topic/delete", change(topic::delete))
        .route("/records", page(Place::Topics, false, records::show))
        .route("/records/send", change(sending::send))
        .route("/records/export", export::route(console))
        .route("/groups", page(Place::Groups, true, groups::list))
        .route("/group", page(Place::Groups, true, groups::show))
        .route("/group/move", page(Place::Groups, false, groups::preview))
        .route("/group/moved", change(groups::apply))
        .route("/group/delete", change(groups::delete))
        .route("/transactions", page(Place::Transactions, false, transactions::show))
        .route("/transactions/abort", change(transactions::abort))
        .route("/access", page(Place::Access, false, access::show))
        .route("/access/rule", change(access::add_rule))
        .route("/access/unrule", change(access::remove_rule))
        .route("/access/user", change(access::set_user))
        .route("/access/quota", change(access::set_quota))
        .route("/disks", page(Place::Disks, false, disks::show))
        .route("/timeline", page(Place::Timeline, true, timeline::show))
        .merge(entry::router(console))
        .route("/console.css", get(async || asset("text/css; charset=utf-8", style())))
        .route(
            "/console.js",
            get(async || asset("text/javascript; charset=utf-8", include_str!("console.js").into())),
        )
        .fallback(async || (StatusCode::NOT_FOUND, "there is no such page; the console begins at /\n"))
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
              Query(given): Query<Vec<(String, String)>>| {
            let console = console.clone();
            async move {
                let Some(session) = console.sessions.of(&headers) else {
                    return entry::begin(&console, visitor).await;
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
    post(move |headers: HeaderMap, Form(given): Form<Vec<(String, String)>>| {
        let console = console.clone();
        async move {
            let Some(session) = console.sessions.of(&headers) else {
                return Redirect::to("/login").into_response();
            };
            let fields = Fields(given);
            if !is_own(&headers) || fields.text("token") != session.token {
                let why = "the form does not come from this session: load the page again\n";
                return (StatusCode::FORBIDDEN, why).into_response();
            }
            if console.is_read_only {
                let why = "nothing is changed here: klamm.console.read.only is true\n";
                return (StatusCode::FORBIDDEN, why).into_response();
            }
            let from = fields.text("from").to_owned();
            let next = match visit(console.clone(), session.clone(), fields, change).await {
                Ok(Done { sentence, next }) => {
                    console.changes.note(&session.user, &sentence);
                    session.tell(Notice { is_good: true, sentence });
                    next
                }
                Err(failure) => {
                    session.tell(Notice { is_good: false, sentence: failure.to_string() });
                    from
                }
            };
            // Only to a page of this console, whatever the form says.
            let is_here = next.starts_with('/') && !next.starts_with("//") && !next.starts_with("/\\");
            Redirect::to(if is_here { &next } else { "/" }).into_response()
        }
    })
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
        let why = "an internal check failed; the log of the broker says where";
        Err(Failure::new(Exit::Failure, "this page cannot be made", why))
    })
}
