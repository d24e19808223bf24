//! Names, numbers and times. Text from outside is shown so that nothing in it is invisible.

use std::fmt::Write as _;

use klamm_cli_base::render::human_bytes;
use klamm_cli_base::when::show_time;
use klamm_net::untrusted::is_hidden;
use maud::{Markup, html};

use crate::fields::encoded;

/// Replaces characters that are invisible, or that change the direction of others, by their numbers.
pub(crate) fn visible(text: &str) -> String {
    let mut visible = String::with_capacity(text.len());
    for character in text.chars() {
        if is_hidden(character) && !matches!(character, '\n' | '\t') {
            let _ = write!(visible, "\\u{{{:x}}}", u32::from(character));
        } else {
            visible.push(character);
        }
    }
    visible
}

/// The text as the start of a sentence.
pub(crate) fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(characters).collect()
}

/// A name that a user or a client has chosen.
pub(crate) fn name(text: &str) -> Markup {
    html! { bdi { (visible(text)) } }
}

/// A link with such a name.
pub(crate) fn link(href: &str, text: &str) -> Markup {
    html! { a href=(href) { (name(text)) } }
}

pub(crate) fn topic_link(topic: &str) -> Markup {
    link(&format!("/topic?name={}", encoded(topic)), topic)
}

pub(crate) fn group_link(group: &str) -> Markup {
    let query = group
        .strip_prefix("_confluent-ksql-")
        .and_then(|rest| rest.split_once("query_"))
        .map(|(_, id)| (id, "/sql/query?id=", "query"));
    let owner = query.or_else(|| {
        Some((
            group.strip_prefix("connect-").filter(|name| *name != "cluster")?,
            "/connector?name=",
            "connector",
        ))
    });
    html! {
        (link(&format!("/group?id={}", encoded(group)), query.map_or(group, |(id, ..)| id)))
        @if let Some((id, path, kind)) = owner { " " a.note href={ (path) (encoded(id)) } { (kind) } }
    }
}

/// Takes the place of a figure that is not known.
pub(crate) fn unknown() -> Markup {
    html! { span.quiet title="unknown" { "–" } }
}

/// A time in UTC, with milliseconds. Kafka's -1 is unknown.
pub(crate) fn time(ms: i64) -> Markup {
    if ms < 0 {
        return unknown();
    }
    let exact = show_time(ms);
    let (date, clock) = exact.trim_end_matches('Z').split_once('T').unwrap_or(("", &exact));
    html! { time datetime=(exact) { span.date { (date) " " } (clock) } }
}

/// The time of day in UTC, to the second.
pub(crate) fn clock(ms: i64) -> String {
    let seconds = ms.div_euclid(1_000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// A length of time.
pub(crate) fn duration(ms: i64) -> String {
    match ms {
        ..1_000 => format!("{} ms", ms.max(0)),
        1_000..60_000 => format!("{}.{} s", ms / 1_000, ms / 100 % 10),
        60_000..3_600_000 => format!("{} min {} s", ms / 60_000, ms / 1_000 % 60),
        _ => format!("{} h {} min", ms / 3_600_000, ms / 60_000 % 60),
    }
}

/// A number with commas between the thousands.
pub(crate) fn grouped(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// A count or an offset. `None` and negative numbers are unknown.
pub(crate) fn count(number: Option<impl TryInto<u64>>) -> Markup {
    number
        .and_then(|number| number.try_into().ok())
        .map_or_else(unknown, |number| html! { (grouped(number)) })
}

/// A size. `None` and negative numbers are unknown.
pub(crate) fn bytes(size: Option<impl TryInto<u64>>) -> Markup {
    let size = size.and_then(|size| size.try_into().ok());
    size.map_or_else(unknown, |size: u64| html! { (human_bytes(size.min(u64::MAX / 10))) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: text stays text. Source: markup, a right-to-left override, a null, a zero-width space.
    #[test]
    fn names_neither_act_nor_hide() {
        assert_eq!(
            name("<b>\u{202e}gnp.exe\0\u{200b}").0,
            "<bdi>&lt;b&gt;\\u{202e}gnp.exe\\u{0}\\u{200b}</bdi>"
        );
        assert_eq!(topic_link("\"a b").0, "<a href=\"/topic?name=%22a%20b\"><bdi>&quot;a b</bdi></a>");
    }

    #[test]
    fn numbers_are_grouped_or_unknown() {
        assert_eq!([0, 999, 1_000, 12_003_456].map(grouped), ["0", "999", "1,000", "12,003,456"]);
        assert_eq!(count(Some(-1)).0, unknown().0);
        assert_eq!(clock(86_399_999), "23:59:59");
    }
}
