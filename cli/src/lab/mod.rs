//! The page of the lab: worlds of the simulator in a browser.
//!
//! It is static: files of `page/`, as they are. All that it wants it asks with the messages of [`klamm_sim::session::Lab`], which this
//! program answers in the place of a module in the browser.
//!
//! ```text
//!  page ──POST ask, JSON──▶ Labs (one for each window) ──▶ Lab::answer, on a thread that may compute
//! ```

mod desk;

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Query, Request};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use klamm_net::pages::Router;
use klamm_sim::exercise::Exercise;
use klamm_sim::session::PLOT_BYTES_MAX;

use crate::console::{self, is_own};
use desk::Labs;

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
/// What a page may load and do: nothing that is not served here.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self' data:; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// The modules of the page, by name.
const MODULES: [(&str, &str); 14] = [
    ("actions.js", include_str!("page/actions.js")),
    ("exercise.js", include_str!("page/exercise.js")),
    ("language.js", include_str!("page/language.js")),
    ("logs.js", include_str!("page/logs.js")),
    ("main.js", include_str!("page/main.js")),
    ("outcome.js", include_str!("page/outcome.js")),
    ("parts.js", include_str!("page/parts.js")),
    ("picture.js", include_str!("page/picture.js")),
    ("player.js", include_str!("page/player.js")),
    ("present.js", include_str!("page/present.js")),
    ("story.js", include_str!("page/story.js")),
    ("talk.js", include_str!("page/talk.js")),
    ("wires.js", include_str!("page/wires.js")),
    ("words.js", include_str!("page/words.js")),
];

/// The style of reports and the console, and what only the lab has.
fn style() -> String {
    console::style()
        + include_str!("page/lab.css")
        + include_str!("page/picture.css")
        + include_str!("page/present.css")
}

/// The simulator's module in a folder of static files.
pub(crate) const MODULE: &str = "klamm.wasm";

/// The page as a folder of static files, for which [`MODULE`] answers.
pub(crate) fn files() -> Vec<(&'static str, String)> {
    let page =
        include_str!("page/index.html").replacen("<body ", &format!("<body data-module=\"{MODULE}\" "), 1);
    let mut files = vec![
        ("index.html", page),
        ("lab.css", style()),
        ("worker.js", include_str!("page/worker.js").to_owned()),
    ];
    files.extend(MODULES.map(|(name, text)| (name, text.to_owned())));
    files
}

/// Everything that the page asks for. Worlds are shrunk on so many threads; exercises of a teacher's own stand beside the others.
/// `start` is the query and fragment that the plain address leads to.
pub(crate) fn router(jobs: usize, own: Vec<Exercise>, start: &str) -> Router {
    let start = start.replace('&', "&amp;").replace('"', "&quot;");
    let page =
        include_str!("page/index.html").replacen("<body ", &format!("<body data-start=\"{start}\" "), 1);
    let labs = Arc::new(Labs::new(jobs, own));
    let asset = |kind: &'static str, text: &'static str| get(async move || ([(CONTENT_TYPE, kind)], text));
    let mut router = Router::new()
        .route("/", get(async move || ([(CONTENT_TYPE, HTML)], page)))
        .route("/lab.css", get(async || ([(CONTENT_TYPE, "text/css; charset=utf-8")], style())));
    for (name, text) in MODULES {
        router = router.route(&format!("/{name}"), asset(SCRIPT, text));
    }
    let ask = move |headers: HeaderMap, Query(given): Query<Vec<(String, String)>>, message: String| {
        let labs = labs.clone();
        async move {
            if !is_own(&headers) || headers.get(CONTENT_TYPE).is_none_or(|kind| kind != "application/json") {
                return (StatusCode::FORBIDDEN, "only the lab's own page may send requests\n")
                    .into_response();
            }
            let page = given.into_iter().find_map(|(key, value)| (key == "page").then_some(value));
            let Some(page) = page.filter(|page| page.len() <= 64) else {
                return (StatusCode::BAD_REQUEST, "the query parameter page is missing or too long\n")
                    .into_response();
            };
            match tokio::task::spawn_blocking(move || labs.answer(page, &message)).await {
                Ok(answer) => ([(CONTENT_TYPE, "application/json")], answer).into_response(),
                Err(_) => {
                    let why = "an internal check failed: see the terminal for details, and reload the page\n";
                    (StatusCode::INTERNAL_SERVER_ERROR, why).into_response()
                }
            }
        }
    };
    router
        .route("/ask", post(ask))
        // Percent signs make a scenario's text up to three times as long.
        .layer(DefaultBodyLimit::max(PLOT_BYTES_MAX * 4))
        .layer(middleware::from_fn(guard))
}

/// Tells browsers what pages may do, and that nobody keeps them.
async fn guard(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
