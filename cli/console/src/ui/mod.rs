//! The components of pages. They return [`Markup`], in which maud has escaped all text.

mod chart;
mod form;
mod icon;
mod page;
mod table;
mod text;

use klamm_cli_base::exit::Failure;
use maud::{Markup, html};

pub(crate) use chart::{Chart, Series, Unit, meter, trend};
pub(crate) use form::{Draft, Form};
pub(crate) use icon::Icon;
pub(crate) use page::{Layout, Page, bare};
pub(crate) use table::Table;
pub(crate) use text::{
    bytes, capitalized, clock, count, duration, group_link, grouped, link, name, time, topic_link, unknown,
    visible,
};

/// The meaning of a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Neutral,
    Good,
    Warning,
    Bad,
}

impl Tone {
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Neutral => "neutral",
            Self::Good => "good",
            Self::Warning => "warning",
            Self::Bad => "bad",
        }
    }
}

/// A state, in one or two words.
pub(crate) fn badge(tone: Tone, text: &str) -> Markup {
    html! { span class={ "badge " (tone.class()) } { (visible(text)) } }
}

/// A message that stands out from the page.
pub(crate) fn notice(tone: Tone, content: &Markup) -> Markup {
    let role = if tone == Tone::Bad { "alert" } else { "status" };
    html! { div class={ "notice " (tone.class()) } role=(role) { (content) } }
}

/// A remark in smaller type.
pub(crate) fn note(text: &str) -> Markup {
    html! { p.note { (text) } }
}

/// Takes the place of a list without items.
pub(crate) fn empty(headline: &str, hint: &Markup) -> Markup {
    html! { div.empty { strong { (headline) } @if !hint.0.is_empty() { p { (hint) } } } }
}

/// Takes the place of a part of a page that cannot be shown.
pub(crate) fn failure(failure: &Failure) -> Markup {
    html! {
        div.empty.failed {
            strong { (capitalized(&visible(&failure.what))) }
            p { (capitalized(&visible(&failure.why))) }
            @if !failure.next.is_empty() { p { "Next step: " (visible(&failure.next)) } }
        }
    }
}

/// A part of a page, with a heading.
pub(crate) fn section(title: &str, content: &Markup) -> Markup {
    section_with(title, &html! {}, content)
}

/// The same with links or buttons beside the heading.
pub(crate) fn section_with(title: &str, actions: &Markup, content: &Markup) -> Markup {
    html! { section { div.heading { h2 { (title) } div.actions { (actions) } } (content) } }
}

/// The key figures of a page.
pub(crate) fn stats(figures: &[(&str, Markup)]) -> Markup {
    html! { dl.stats { @for (label, value) in figures { div { dt { (label) } dd { (value) } } } } }
}

/// Properties, one per line.
pub(crate) fn facts(facts: &[(&str, Markup)]) -> Markup {
    html! { dl.facts { @for (label, value) in facts { dt { (label) } dd { (value) } } } }
}

/// Content that is collapsed at first.
pub(crate) fn folded(summary: &str, content: &Markup) -> Markup {
    html! { details.folded { summary { (summary) } (content) } }
}

/// Text with its line breaks, such as JSON or a stack trace.
pub(crate) fn code(text: &str) -> Markup {
    html! { pre tabindex="0" dir="ltr" { (visible(text)) } }
}

/// A link that looks like a button. With `#ID` it opens a [`panel`].
pub(crate) fn button(href: &str, text: &str) -> Markup {
    html! { a.button href=(href) { (text) } }
}

/// The same for the main action of a page.
pub(crate) fn primary(href: &str, text: &str) -> Markup {
    html! { a.button.primary href=(href) { (text) } }
}

/// A card, usually with a form, that is hidden until a link to `#id` is followed.
pub(crate) fn panel(id: &str, title: &str, is_open: bool, content: &Markup) -> Markup {
    html! {
        section.panel.open[is_open] id=(id) data-keep {
            div.heading { h2 { (title) } a.close href="#main" { "Close" } }
            (content)
        }
    }
}
