//! From HTTP requests to pages and changes: the session, the checks of forms, and the headers of every response.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::extract::{Extension, Form, Query, Request};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use bytes::Bytes;
use http_body::Frame;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_net::pages::{Site, Visitor};
use tokio::sync::mpsc;

use crate::auth::{self, Caller, Notice, Session};
use crate::fields::Fields;
use crate::ui::{self, Draft, Layout, Page};
use crate::{Console, Done, Visit, timeline};

/// What a page may load and do: nothing that is not served here.
const POLICY: &str = "default-src 'none'; style-src 'self'; style-src-attr 'unsafe-inline'; script-src 'self'; \
                      connect-src 'self'; img-src 'self' data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// Marks the requests with which a page refreshes itself. They leave the notice for the next page.
const REFRESH_HEADER: &str = "klamm-refresh";

/// A function that serves a route, on a thread that may block.
pub(crate) type Handler<T> = fn(&mut Visit<'_>) -> Result<T, Failure>;
type Pairs = Vec<(String, String)>;

/// Tells browsers what pages may do, and that they must not be cached.
pub(crate) async fn guard(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// A stylesheet or a script.
pub(crate) fn asset(path: &str, text: &'static str) -> MethodRouter {
    let kind =
        if path.ends_with(".css") { "text/css; charset=utf-8" } else { "text/javascript; charset=utf-8" };
    get(move || async move { ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=300")], text) })
}

pub(crate) async fn not_found() -> Response {
    let page = maud::html! { p { "The console has no page at this address. " a href="/" { "Go to the overview" } "." } };
    (StatusCode::NOT_FOUND, ui::bare(Page::new("Page not found", page))).into_response()
}

/// A page. `section` is the path of its entry in the navigation.
pub(crate) fn page(
    console: &Arc<Console>,
    section: &'static str,
    is_live: bool,
    show: Handler<Page>,
) -> MethodRouter {
    let console = console.clone();
    get(
        move |headers: HeaderMap,
              Extension(visitor): Extension<Visitor>,
              Extension(site): Extension<Site>,
              Query(given): Query<Pairs>| async move {
            let session = match console.session(&headers).await {
                Ok(Some(session)) => session,
                Ok(None) => return auth::begin(&console, &Caller { headers, visitor, site }).await,
                Err(response) => return response,
            };
            let mut notice = if headers.contains_key(REFRESH_HEADER) { None } else { session.notice() };
            let draft = notice.as_mut().and_then(|notice| notice.draft.take());
            let (status, page) = match run(&console, &session, Fields(given), draft, show).await {
                Ok(page) => (StatusCode::OK, page),
                Err(failure) => (status_of(&failure), Page::failed(&failure)),
            };
            let layout = Layout {
                session: &session,
                clusters: console.clusters(),
                section,
                notice,
                is_read_only: console.is_read_only,
            };
            (status, layout.around(if is_live { page.live() } else { page })).into_response()
        },
    )
}

/// A download, or data for a script. A failure is plain text.
pub(crate) fn data(console: &Arc<Console>, respond: Handler<Response>) -> MethodRouter {
    let console = console.clone();
    get(move |headers: HeaderMap, Query(given): Query<Pairs>| async move {
        match logged_in(&console, &headers).await {
            Ok(session) => or_text(run(&console, &session, Fields(given), None, respond).await),
            Err(response) => response,
        }
    })
}

/// A form that a script posts, and whose response it reads.
pub(crate) fn call(console: &Arc<Console>, respond: Handler<Response>) -> MethodRouter {
    let console = console.clone();
    post(move |headers: HeaderMap, Extension(site): Extension<Site>, Form(given): Form<Pairs>| async move {
        let fields = Fields(given);
        match sender(&console, &site, &headers, &fields).await {
            Ok(session) => or_text(run(&console, &session, fields, None, respond).await),
            Err(response) => response,
        }
    })
}

/// A form that changes something. It is refused by a read-only console, and recorded for the audit otherwise.
pub(crate) fn change(console: &Arc<Console>, change: Handler<Done>) -> MethodRouter {
    let console = console.clone();
    post(
        move |uri: Uri, headers: HeaderMap, Extension(site): Extension<Site>, Form(given): Form<Pairs>| async move {
            let fields = Fields(given);
            let session = match sender(&console, &site, &headers, &fields).await {
                Ok(session) => session,
                Err(response) => return response,
            };
            if console.is_read_only {
                let why = "the console is read-only: klamm.console.read.only is true\n";
                return (StatusCode::FORBIDDEN, why).into_response();
            }
            let next = match run(&console, &session, fields.clone(), None, change).await {
                Ok(Done { sentence, next }) => {
                    session.changes(&console).note(
                        &session.login.user,
                        &sentence,
                        timeline::subjects(uri.path(), &fields),
                    );
                    console.samplers.invalidate();
                    session.tell(Notice { is_good: true, sentence, draft: None });
                    next
                }
                Err(failure) => {
                    let from = fields.text("from").to_owned();
                    let draft = Some(Draft { action: uri.path().to_owned(), fields });
                    session.tell(Notice { is_good: false, sentence: failure.to_string(), draft });
                    from
                }
            };
            Redirect::to(if is_local_path(&next) { &next } else { "/" }).into_response()
        },
    )
}

async fn logged_in(console: &Console, headers: &HeaderMap) -> Result<Arc<Session>, Response> {
    console.session(headers).await?.ok_or_else(|| Redirect::to("/login").into_response())
}

/// The session of a form, if the form comes from one of its pages.
async fn sender(
    console: &Console,
    site: &Site,
    headers: &HeaderMap,
    fields: &Fields,
) -> Result<Arc<Session>, Response> {
    let session = logged_in(console, headers).await?;
    if !auth::is_from(site, headers) {
        return Err(auth::foreign_origin());
    }
    if fields.text("token") != session.token {
        let why = "the form belongs to another session: reload the page\n";
        return Err((StatusCode::FORBIDDEN, why).into_response());
    }
    Ok(session)
}

fn status_of(failure: &Failure) -> StatusCode {
    match failure.exit {
        Exit::Unreachable => StatusCode::GATEWAY_TIMEOUT,
        Exit::Usage => StatusCode::BAD_REQUEST,
        _ => StatusCode::BAD_GATEWAY,
    }
}

fn or_text(result: Result<Response, Failure>) -> Response {
    result.unwrap_or_else(|failure| (StatusCode::BAD_GATEWAY, format!("{failure}\n")).into_response())
}

/// Whether a redirect stays on this site. Browsers drop tabs and line breaks from a URL, and read a backslash as a slash.
fn is_local_path(target: &str) -> bool {
    target.starts_with('/')
        && !target.starts_with("//")
        && target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

/// Runs a handler on a thread of its own, because it waits for brokers.
async fn run<T: Send + 'static>(
    console: &Arc<Console>,
    session: &Arc<Session>,
    fields: Fields,
    draft: Option<Draft>,
    handler: Handler<T>,
) -> Result<T, Failure> {
    let (console, session) = (console.clone(), session.clone());
    let work = move || {
        session.with_admin(|admin| {
            let (console, session, fields, draft) = (&console, &session, &fields, draft.as_ref());
            handler(&mut Visit { console, session, admin, fields, draft })
        })
    };
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|_| {
        Err(Failure::new(Exit::Failure, "cannot show this page", "an internal check failed; see the log"))
    })
}

/// A response body that is sent while it is produced. An error aborts the response, and sending fails once the browser has gone.
pub(crate) fn streamed() -> (mpsc::Sender<io::Result<Bytes>>, Body) {
    let (sender, receiver) = mpsc::channel(1);
    (sender, Body::new(Parts(receiver)))
}

struct Parts(mpsc::Receiver<io::Result<Bytes>>);

impl http_body::Body for Parts {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.0.poll_recv(cx).map(|part| part.map(|part| part.map(Frame::data)))
    }
}
