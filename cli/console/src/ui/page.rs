//! A page, and the layout around it: navigation, header and the notice of the last change.

use axum::response::Html;
use klamm_cli_base::exit::Failure;
use maud::{DOCTYPE, Markup, html};

use super::{Tone, badge, failure, name, notice, visible};
use crate::auth::{Notice, Session};
use crate::routes::NAVIGATION;

/// What a route shows.
#[derive(Default)]
pub(crate) struct Page {
    title: String,
    body: Markup,
    parent: Option<(String, String)>,
    badges: Markup,
    lead: String,
    actions: Markup,
    tabs: Markup,
    assets: Vec<&'static str>,
    is_live: bool,
}

impl Page {
    pub(crate) fn new(title: impl AsRef<str>, body: Markup) -> Self {
        Self { title: visible(title.as_ref()), body, ..Self::default() }
    }

    /// Takes the place of a page that cannot be made.
    pub(crate) fn failed(error: &Failure) -> Self {
        Self::new("Cannot show this page", failure(error))
    }

    /// Adds a link to the list that this page belongs to.
    pub(crate) fn under(self, href: impl Into<String>, label: impl Into<String>) -> Self {
        Self { parent: Some((href.into(), label.into())), ..self }
    }

    /// Adds a state beside the title.
    pub(crate) fn badge(mut self, tone: Tone, text: &str) -> Self {
        self.badges.0.push_str(&badge(tone, text).0);
        self
    }

    /// Adds a sentence below the title.
    pub(crate) fn lead(self, lead: impl Into<String>) -> Self {
        Self { lead: lead.into(), ..self }
    }

    /// Adds buttons opposite the title.
    pub(crate) fn actions(self, actions: Markup) -> Self {
        Self { actions, ..self }
    }

    /// Adds links to the other pages about the same thing, each with its address and its label.
    pub(crate) fn tabs(self, tabs: &[(String, &str)], current: &str) -> Self {
        let tabs = html! {
            nav.tabs aria-label="Sections of this page" {
                @for (href, label) in tabs {
                    a href=(href) aria-current=[(*label == current).then_some("page")] { (label) }
                }
            }
        };
        Self { tabs, ..self }
    }

    /// Loads a stylesheet or a script module from a route.
    pub(crate) fn asset(mut self, path: &'static str) -> Self {
        self.assets.push(path);
        self
    }

    /// Makes the page refresh itself. Elements with the attribute `data-keep`, and form controls, stay as they are.
    pub(crate) fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    fn content(&self, notices: &Markup) -> Markup {
        html! {
            div #page data-live[self.is_live] {
                header.title {
                    @if let Some((href, label)) = &self.parent { a.parent href=(href) { (name(label)) } }
                    div.heading { h1 { (self.title) } (self.badges) div.actions { (self.actions) } }
                    @if !self.lead.is_empty() { p.lead { (self.lead) } }
                    (self.tabs)
                }
                div #notices data-keep { (notices) }
                div.body { (self.body) }
            }
        }
    }

    fn document(&self, class: &str, body: &Markup) -> Html<String> {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.title) " · Klamm" }
                    link rel="icon" href="data:,";
                    @for path in ["/console.css", "/console.js"].iter().chain(&self.assets) {
                        @if path.ends_with(".css") {
                            link rel="stylesheet" href=(path);
                        } @else {
                            script type="module" src=(path) {}
                        }
                    }
                }
                body class=(class) { (body) }
            }
        };
        Html(document.into_string())
    }
}

/// The layout of one page for a visitor who has logged in.
pub(crate) struct Layout<'a> {
    pub(crate) session: &'a Session,
    pub(crate) clusters: &'a [std::sync::Arc<crate::clusters::Cluster>],
    /// The path of the current entry of the navigation.
    pub(crate) section: &'a str,
    pub(crate) notice: Option<Notice>,
    pub(crate) is_read_only: bool,
}

impl Layout<'_> {
    pub(crate) fn around(&self, mut page: Page) -> Html<String> {
        // A refresh replaces only the page, which must say so if another tab has chosen another cluster.
        if let Some(cluster) = self.session.login.cluster.as_ref().filter(|_| self.clusters.len() > 1) {
            page = page.badge(Tone::Neutral, &cluster.name);
        }
        let notices = html! {
            @if let Some(Notice { is_good, sentence, .. }) = &self.notice {
                (notice(if *is_good { Tone::Good } else { Tone::Bad }, &name(sentence)))
            }
        };
        let body = html! {
            a.skip href="#main" { "Skip to content" }
            header.bar { (brand()) button.toggle popovertarget="menu" { "Menu" } }
            (self.navigation())
            main #main {
                p #stale hidden role="status" { "This page could not be refreshed and may be out of date." }
                (page.content(&notices))
            }
        };
        page.document("console", &body)
    }

    fn navigation(&self) -> Markup {
        html! {
            nav #menu .menu popover aria-label="Console" {
                (crate::clusters::menu(self.clusters, self.session))
                form.find action="/search" role="search" aria-label="Cluster" {
                    input #find type="search" name="q" placeholder="Search" aria-label="Search the cluster and its services"
                        autocomplete="off" spellcheck="false" required;
                    kbd aria-hidden="true" { "/" }
                }
                @for (heading, entries) in NAVIGATION.iter().filter(|(_, entries)| !entries.is_empty()) {
                    p { (heading) }
                    ul {
                        @for (path, label, icon) in *entries {
                            li { a href=(path) aria-current=[(*path == self.section).then_some("page")] { (icon) (label) } }
                        }
                    }
                }
                footer {
                    @if self.is_read_only { (badge(Tone::Neutral, "This console is read-only")) }
                    form method="post" action="/logout" { (name(&self.session.login.user)) button { "Log out" } }
                }
            }
        }
    }
}

fn brand() -> Markup {
    html! {
        a.brand href="/" {
            svg viewBox="0 0 20 20" aria-hidden="true" { path d="M1 2h5l2.5 8L6 18H1zM19 2h-8l2 8-3.5 8H19z" {} }
            "Klamm"
        }
    }
}

/// A page without navigation, for a visitor who has not logged in.
pub(crate) fn bare(page: Page) -> Html<String> {
    page.document("bare", &html! { main #main { (brand()) (page.content(&html! {})) } })
}
