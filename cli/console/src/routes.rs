//! The table of all routes of the console.

use std::sync::Arc;

use axum::routing::{MethodRouter, get};
use klamm_net::pages::Router;

use super::frame::Place;
use super::{
    Change, Console, Show, access, asset, change, disks, entry, export, groups, overview, page, records,
    sending, style, timeline, topic, topics, transactions,
};

enum Route {
    /// A page that requires a login.
    Page(Place, Show),
    /// The same for a page that refreshes itself.
    Live(Place, Show),
    /// The target of a form, which requires a login and the session's token.
    Form(Change),
    /// A route that checks the login itself, or needs none.
    Other(fn(&Arc<Console>) -> MethodRouter),
}

use Route::{Form, Live, Other, Page};

const ROUTES: &[(&str, Route)] = &[
    ("/", Live(Place::Overview, overview::show)),
    ("/topics", Page(Place::Topics, topics::show)),
    ("/topics/create", Form(topics::create)),
    ("/topic", Page(Place::Topics, topic::show)),
    ("/topic/settings", Form(topic::set)),
    ("/topic/partitions", Form(topic::add_partitions)),
    ("/topic/empty", Form(topic::empty)),
    ("/topic/delete", Form(topic::delete)),
    ("/records", Page(Place::Topics, records::show)),
    ("/records/send", Form(sending::send)),
    ("/records/export", Other(export::route)),
    ("/groups", Live(Place::Groups, groups::list)),
    ("/group", Live(Place::Groups, groups::show)),
    ("/group/move", Page(Place::Groups, groups::preview)),
    ("/group/moved", Form(groups::apply)),
    ("/group/delete", Form(groups::delete)),
    ("/transactions", Page(Place::Transactions, transactions::show)),
    ("/transactions/abort", Form(transactions::abort)),
    ("/access", Page(Place::Access, access::show)),
    ("/access/rule", Form(access::add_rule)),
    ("/access/unrule", Form(access::remove_rule)),
    ("/access/user", Form(access::set_user)),
    ("/access/quota", Form(access::set_quota)),
    ("/disks", Page(Place::Disks, disks::show)),
    ("/timeline", Live(Place::Timeline, timeline::show)),
    ("/console.css", Other(|_| get(async || asset("text/css; charset=utf-8", style())))),
    (
        "/console.js",
        Other(|_| get(async || asset("text/javascript; charset=utf-8", include_str!("console.js").into()))),
    ),
    ("/first", Other(entry::first_route)),
    ("/login", Other(entry::login_route)),
    ("/logout", Other(entry::logout_route)),
];

/// The path of every route of the console.
pub fn paths() -> impl Iterator<Item = &'static str> {
    ROUTES.iter().map(|(path, _)| *path)
}

pub(super) fn router(console: &Arc<Console>) -> Router {
    ROUTES.iter().fold(Router::new(), |router, (path, route)| {
        let handler = match route {
            Page(place, show) => page(console, *place, false, *show),
            Live(place, show) => page(console, *place, true, *show),
            Form(act) => change(console, *act),
            Other(handler) => handler(console),
        };
        router.route(path, handler)
    })
}
