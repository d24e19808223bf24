//! What stands around every page: where one is, who one is, and what the last change has come to.

use std::fmt::Write as _;

use axum::response::Html;
use klamm_reports::html::{Page, STYLE, escaped};

use super::forms;
use super::sessions::{Notice, Session};
use klamm_cli_base::exit::Failure;

/// The parts of the console, as its menu names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Overview,
    Topics,
    Groups,
    Transactions,
    Access,
    Disks,
    Timeline,
}

const MENU: [(Place, &str, &str); 7] = [
    (Place::Overview, "/", "Cluster"),
    (Place::Topics, "/topics", "Topics"),
    (Place::Groups, "/groups", "Groups"),
    (Place::Transactions, "/transactions", "Transactions"),
    (Place::Access, "/access", "Access"),
    (Place::Disks, "/disks", "Disks"),
    (Place::Timeline, "/timeline", "Timeline"),
];

/// The frame of one page.
pub(super) struct Frame<'a> {
    pub(super) session: &'a Session,
    pub(super) place: Place,
    /// The page shows what changes by itself.
    pub(super) live: bool,
    pub(super) is_read_only: bool,
}

impl Frame<'_> {
    /// The page with its frame.
    pub(super) fn whole(&self, page: Page) -> Html<String> {
        let mut menu = String::from(
            "<nav class=\"menu\" aria-label=\"Console\"><a class=\"brand\" href=\"/\">Klamm</a><ul>",
        );
        for (place, path, name) in MENU {
            let current = if place == self.place { " aria-current=\"page\"" } else { "" };
            let _ = write!(menu, "<li><a href=\"{path}\"{current}>{name}</a></li>");
        }
        let _ = write!(
            menu,
            "</ul><form method=\"post\" action=\"/logout\"><span>{}</span><button>Log out</button></form></nav>",
            escaped(&self.session.login.user)
        );
        let mut notices = String::new();
        if let Some(Notice { is_good, sentence }) = self.session.notice() {
            notices.push_str(&forms::notice(is_good, &escaped(&sentence)));
        }
        if self.is_read_only {
            notices.push_str("<p class=\"quiet\">This console is read-only.</p>");
        }
        let live = if self.live { " data-live" } else { "" };
        let (title, body) = page.into_parts();
        Html(document(&title, &menu, &format!("{notices}<div id=\"page\"{live}>{body}</div>")))
    }
}

/// A page without a menu, for who has not logged in.
pub(super) fn bare(page: Page) -> Html<String> {
    let (title, body) = page.into_parts();
    Html(document(&title, "", &body))
}

fn document(title: &str, menu: &str, body: &str) -> String {
    let title = escaped(title);
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
         <title>{title} · Klamm</title><link rel=\"icon\" href=\"data:,\"><link rel=\"stylesheet\" href=\"/console.css\">\
         <script type=\"module\" src=\"/console.js\"></script></head>\n\
         <body class=\"console\"><a class=\"skip\" href=\"#main\">Skip to content</a>{menu}<main id=\"main\">{body}</main></body></html>\n"
    )
}

/// What is shown in the place of a page that cannot be made.
pub(super) fn failed(failure: &Failure) -> Page {
    let Failure { what, why, next, .. } = failure;
    let mut page = Page::judged(what, false, "✗ cannot be shown", why);
    if !next.is_empty() {
        page.paragraph(&format!("Next step: {next}"));
    }
    page
}

/// The style of reports with that of the console behind it.
pub(super) fn style() -> String {
    format!("{STYLE}{}", include_str!("console.css"))
}
