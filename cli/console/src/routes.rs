//! The table of all routes of the console, and its navigation.

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::middleware;
use axum::response::Response;
use axum::routing::MethodRouter;
use klamm_net::pages::Router;

use crate::cluster::{brokers, disks, overview};
use crate::handlers::{self, Handler};
use crate::ui::{self, Icon};
use crate::{Console, Done, access, auth, groups, records, search, services, timeline, topics, transactions};

/// The size of a form: a record with its key and headers.
const FORM_BYTES_MAX: usize = 4 << 20;
const STYLE: &str = concat!(
    include_str!("assets/layout.css"),
    include_str!("assets/components.css"),
    include_str!("assets/pages.css")
);

/// How a path is served. All kinds but the last two require a login.
pub(crate) enum Route {
    /// A page, with the path of its entry in the navigation.
    Page(&'static str, Handler<ui::Page>),
    /// The same for a page that refreshes itself.
    Live(&'static str, Handler<ui::Page>),
    /// The target of a form that changes something. It requires the session's token, is audited, and is refused in read-only mode.
    Form(Handler<Done>),
    /// A GET with any response: a download, or data for a script.
    Data(Handler<Response>),
    /// A POST with the session's token and any response. A handler that changes something checks the read-only mode and audits itself.
    Call(Handler<Response>),
    /// A stylesheet or a script.
    Asset(&'static str),
    /// A route that checks the login itself.
    Other(fn(&Arc<Console>) -> MethodRouter),
}

use Route::{Asset, Call, Data, Form, Live, Other, Page};

const ROUTES: &[(&str, Route)] = &[
    ("/", Live("/", overview::show)),
    (crate::clusters::SWITCH, Call(crate::clusters::switch)),
    ("/search", Page("", search::show)),
    ("/brokers", Live("/brokers", brokers::list)),
    ("/broker", Live("/brokers", brokers::show)),
    ("/broker/settings", Page("/brokers", brokers::settings)),
    ("/disks", Page("/disks", disks::show)),
    ("/timeline", Live("/timeline", timeline::show)),
    ("/topics", Live("/topics", topics::list)),
    ("/topics/create", Form(topics::changes::create)),
    ("/topic", Live("/topics", topics::topic::show)),
    ("/topic/config", Page("/topics", topics::settings::show)),
    ("/topic/settings", Form(topics::changes::set)),
    (topics::settings::LIMITS_PATH, Form(topics::settings::set_limits)),
    ("/topic/partitions", Form(topics::changes::add_partitions)),
    ("/topic/empty", Form(topics::changes::empty)),
    ("/topic/delete", Form(topics::changes::delete)),
    ("/records", Page("/topics", records::list)),
    ("/records/send", Form(records::sending::send)),
    ("/records/export", Data(records::export::respond)),
    ("/record", Page("/topics", records::record::show)),
    ("/record/bytes", Data(records::record::download)),
    ("/groups", Live("/groups", groups::list)),
    ("/group", Live("/groups", groups::show)),
    ("/group/move", Page("/groups", groups::changes::preview)),
    ("/group/moved", Form(groups::changes::apply)),
    ("/group/delete", Form(groups::changes::delete)),
    ("/transactions", Page("/transactions", transactions::show)),
    ("/transactions/abort", Form(transactions::abort)),
    ("/access", Page("/access", access::show)),
    ("/access/rule", Form(access::acls::add)),
    ("/access/unrule", Form(access::acls::remove)),
    (access::roles::PATH, Form(access::roles::change)),
    ("/audit", Page("/audit", access::audit::show)),
    ("/access/user", Form(access::users::set)),
    ("/access/quota", Form(access::quotas::set)),
    ("/console.css", Asset(STYLE)),
    ("/console.js", Asset(include_str!("assets/console.js"))),
    ("/first", Other(auth::first_route)),
    ("/login", Other(auth::login_route)),
    (auth::certificate::PATH, Other(auth::certificate::route)),
    (auth::START_PATH, Other(auth::start_route)),
    (auth::CALLBACK_PATH, Other(auth::callback_route)),
    ("/logout", Other(auth::logout_route)),
];

/// An entry of the navigation: its path, its label and its icon.
pub(crate) type Entry = (&'static str, &'static str, Icon);

/// The groups of the navigation, with their headings.
pub(crate) const NAVIGATION: [(&str, &[Entry]); 4] = [
    (
        "Cluster",
        &[
            ("/", "Overview", Icon::Gauge),
            ("/brokers", "Brokers", Icon::Servers),
            ("/disks", "Disks", Icon::Disk),
            ("/timeline", "Timeline", Icon::Clock),
        ],
    ),
    (
        "Data",
        &[
            ("/topics", "Topics", Icon::Log),
            ("/groups", "Groups", Icon::People),
            ("/transactions", "Transactions", Icon::Exchange),
        ],
    ),
    ("Services", services::NAVIGATION),
    ("Security", &[("/access", "Access", Icon::Lock), ("/audit", "Audit log", Icon::Clock)]),
];

/// The path of every route of the console.
pub fn paths() -> impl Iterator<Item = &'static str> {
    ROUTES.iter().chain(services::ROUTES).map(|(path, _)| *path)
}

pub(crate) fn router(console: &Arc<Console>) -> Router {
    let add = |router: Router, (path, route): &(&str, Route)| {
        let handler = match route {
            Page(section, show) => handlers::page(console, section, false, *show),
            Live(section, show) => handlers::page(console, section, true, *show),
            Form(change) => handlers::change(console, *change),
            Data(respond) => handlers::data(console, *respond),
            Call(respond) => handlers::call(console, *respond),
            Asset(text) => handlers::asset(path, text),
            Other(handler) => handler(console),
        };
        router.route(path, handler)
    };
    ROUTES
        .iter()
        .chain(services::ROUTES)
        .fold(Router::new(), add)
        .fallback(handlers::not_found)
        .layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
        .layer(middleware::from_fn(handlers::guard))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn paths_are_unique_and_the_navigation_leads_to_them() {
        let all: BTreeSet<&str> = paths().collect();
        assert_eq!(all.len(), paths().count());
        let entries: BTreeSet<&str> = NAVIGATION.iter().flat_map(|(_, it)| *it).map(|it| it.0).collect();
        assert!(entries.is_subset(&all));
        for (path, route) in ROUTES.iter().chain(services::ROUTES) {
            if let Page(section, _) | Live(section, _) = route {
                assert!(section.is_empty() || entries.contains(section), "{path}");
            }
        }
    }
}
