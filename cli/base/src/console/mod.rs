//! How `klamm serve` finds the web console, and how the console finds the services.
//!
//! The console is the crate `klamm-console`, which the binary declares with [`register`]. So a change to a page does not rebuild
//! this crate.

mod services;
mod single_sign_on;

use std::sync::OnceLock;

use axum::http::HeaderMap;
use axum::http::header::{HOST, ORIGIN};
use klamm_net::pages::{Pages, Router};
use klamm_reports::html::STYLE;

pub(crate) use services::announce;
pub use services::{Service, ServiceOptions, service};
#[doc(hidden)]
pub use services::{has_certificate_login, masks};
#[doc(hidden)]
pub use single_sign_on::{SingleSignOn, single_sign_on};

static REGISTERED: OnceLock<Provider> = OnceLock::new();

struct Provider {
    pages: fn(bool) -> Pages,
    paths: Vec<&'static str>,
}

/// Declares the console of this binary, before any command runs: its [`pages`] and its [`paths`]. Later calls have no effect.
pub fn register(pages: fn(bool) -> Pages, paths: impl Iterator<Item = &'static str>) {
    REGISTERED.get_or_init(|| Provider { pages, paths: paths.collect() });
}

/// Whether this binary has a console.
pub(crate) fn is_registered() -> bool {
    REGISTERED.get().is_some()
}

/// The pages of the registered console, for [`klamm_net::Bound::serve_pages`]. Without one there are no pages.
#[must_use]
pub fn pages(is_read_only: bool) -> Pages {
    REGISTERED.get().map_or_else(|| Pages::new(|_| Router::new()), |console| (console.pages)(is_read_only))
}

/// The path of every route of the registered console.
pub fn paths() -> impl Iterator<Item = &'static str> {
    REGISTERED.get().into_iter().flat_map(|console| console.paths.iter().copied())
}

/// The stylesheet of reports, with rules for menus and forms. The lab uses it.
pub fn style() -> String {
    format!("{STYLE}{}", include_str!("console.css"))
}

/// Whether a form was sent by a page of this address, according to the browser's `Origin` header.
pub fn is_own(headers: &HeaderMap) -> bool {
    let Some(origin) = headers.get(ORIGIN) else { return true };
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let origin = origin.to_str().unwrap_or_default();
    origin.split_once("://").is_some_and(|(_, at)| at.eq_ignore_ascii_case(host))
}
