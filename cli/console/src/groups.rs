//! Groups: how far they are, who is in them, and letting them go on elsewhere.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Instant;

use klamm_client::admin::GroupListing;
use klamm_core::types::TopicPartition;
use klamm_reports::html::{Cell, Page};
use klamm_wire::Str;

use super::fields::{Fields, encoded};
use super::sessions::lock;
use super::{Done, Visit, forms, shown};
use klamm_cli_base::connection::{split, split_named};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::groups::{GroupLag, Place, Plan, ResetTo, plan, select_partitions, topic_lag};
use klamm_cli_base::render::counted;
use klamm_cli_base::when::parse_time;

/// So many groups are listed with their lag on one page.
const LISTED_MAX: usize = 50;
/// So many looks at a group's lag are remembered, and so many groups.
const LOOKS_MAX: usize = 1_800;
const GROUPS_MAX: usize = 20;

/// How the lags of groups have developed since a visitor looks at them.
#[derive(Default)]
pub(super) struct LagHistory(BTreeMap<Str, VecDeque<(Instant, i64)>>);

impl LagHistory {
    /// Adds a look. All looks: seconds since the first of them, and records.
    fn add(&mut self, group: &Str, lag: i64) -> Vec<(f64, f64)> {
        if !self.0.contains_key(group) && self.0.len() == GROUPS_MAX {
            self.0.pop_first();
        }
        let looks = self.0.entry(group.clone()).or_default();
        if looks.len() == LOOKS_MAX {
            looks.pop_front();
        }
        looks.push_back((Instant::now(), lag));
        let first = looks[0].0;
        looks.iter().map(|(at, lag)| (at.duration_since(first).as_secs_f64(), *lag as f64)).collect()
    }
}

pub(super) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (groups, are_all) = visit.admin.list_groups_soon()?;
    let wanted = visit.fields.text("q").to_lowercase();
    let found: Vec<&GroupListing> =
        groups.values().filter(|group| group.group_id.to_lowercase().contains(&wanted)).collect();
    let mut page = Page::plain("Groups", &counted(found.len() as u64, "group"));
    page.raw(&forms::search("Search", "q", visit.fields.text("q"), ""));
    if !are_all {
        page.paragraph(
            "A broker does not respond. Its groups are not shown until another broker becomes \
             their coordinator.",
        );
    }
    let mut rows = Vec::new();
    for group in found.iter().take(LISTED_MAX) {
        // Who waits for one broker does not wait for it again with each group.
        let known =
            (!visit.admin.is_kept_waiting()).then(|| topic_lag(visit.admin, &group.group_id).ok()).flatten();
        let waiting = known.as_ref().map(total);
        rows.push(vec![
            Cell::Html(shown::link(&format!("/group?id={}", encoded(&group.group_id)), &group.group_id)),
            Cell::Text(group.group_type.to_lowercase()),
            Cell::Text(group.state.to_string()),
            Cell::Text(known.map_or_else(String::new, |known| known.description.members.len().to_string())),
            waiting.map_or(Cell::Text("unknown".to_owned()), |lag| Cell::Number(lag.unsigned_abs())),
        ]);
    }
    page.table(&["group", "type", "state", "members", "consumer lag"], rows);
    if found.len() > LISTED_MAX {
        page.paragraph(&format!("{} more: search by name to see them.", found.len() - LISTED_MAX));
    }
    Ok(page)
}

fn committed(offset: Option<i64>) -> Cell {
    match offset.filter(|offset| *offset >= 0) {
        Some(offset) => Cell::Number(offset.unsigned_abs()),
        None => Cell::Html("<span class=\"quiet none\">no committed offset</span>".to_owned()),
    }
}

/// Records that a group has still to read.
fn total(group: &GroupLag) -> i64 {
    group.partitions.iter().filter_map(klamm_cli_base::groups::PartitionLag::lag).sum()
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let id: Str = visit.fields.needed("id")?.into();
    let group = topic_lag(visit.admin, &id)?;
    let waiting = total(&group);
    let members = &group.description.members;
    let title = format!("Group {}", shown::visible(&id));
    let mut page = Page::plain(&title, "");
    let mut facts = vec![
        ("State".to_owned(), group.description.state.to_string()),
        ("Consumer lag".to_owned(), waiting.to_string()),
        ("Members".to_owned(), members.len().to_string()),
        ("Assignor".to_owned(), group.description.protocol.to_string()),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    page.facts(&facts);
    let looks = lock(&visit.session.lags).add(&id, waiting);
    if looks.len() > 2 {
        let caption = "Consumer lag since this page was opened";
        page.lines("records", vec![("lag".to_owned(), looks)], caption);
    }
    page.section("Partitions");
    let rows = group.partitions.iter().map(|partition| {
        let member =
            partition.member.as_ref().map(|member| shown::name(&member.client_id)).unwrap_or_default();
        let topic = &partition.partition.topic;
        vec![
            Cell::Html(shown::link(&format!("/topic?name={}", encoded(topic)), topic)),
            Cell::Number(partition.partition.partition.unsigned_abs().into()),
            committed(partition.committed),
            shown::number(partition.end),
            shown::number(partition.lag()),
            Cell::Html(member),
        ]
    });
    page.table(&["topic", "partition", "committed offset", "end offset", "lag", "member"], rows);
    page.section("Members");
    if members.is_empty() {
        page.paragraph("The group has no active members.");
    } else {
        let rows = members.iter().map(|member| {
            let partitions: Vec<String> =
                member.assignment.iter().map(|it| shown::name(&it.to_string())).collect();
            vec![
                Cell::Html(shown::name(&member.client_id)),
                Cell::Html(shown::name(&member.host)),
                Cell::Html(shown::name(&member.member_id)),
                Cell::Html(partitions.join(", ")),
            ]
        });
        page.table(&["client id", "host", "member id", "partitions"], rows);
    }
    changes(visit, &mut page, &id, members.is_empty());
    Ok(page)
}

const PLACES: [(&str, &str); 5] = [
    ("earliest", "earliest offset"),
    ("latest", "latest offset"),
    ("offset", "specific offset"),
    ("shift", "shift by a number of offsets"),
    ("time", "first offset at or after a time"),
];

fn changes(visit: &Visit<'_>, page: &mut Page, id: &Str, is_empty: bool) {
    let here = format!("/group?id={}", encoded(id));
    let Some(delete) = visit.form("/group/delete", &here) else { return };
    page.section("Reset offsets");
    if !is_empty {
        page.paragraph("Offsets can be reset only after all members have stopped.");
        return;
    }
    // Looking at what would happen changes nothing, so it is a question and no change.
    page.raw(&format!(
        "<form action=\"/group/move\"><input type=\"hidden\" name=\"id\" \
         value=\"{}\">{}{}{}<button>Preview</button></form>",
        klamm_reports::html::escaped(id),
        forms::choice("Reset to", "to", &PLACES, "earliest"),
        forms::input("Offset, shift or time", "at", "", forms::TEXT),
        forms::input("Limit to TOPIC or TOPIC:0,1,2", "of", "", forms::TEXT),
    ));
    page.raw(
        &delete.hidden("id", id).needed("Type the group id to confirm", "typed", "").danger("Delete group"),
    );
}

/// What the form asks for, worked out against the cluster.
fn planned(visit: &mut Visit<'_>, fields: &Fields) -> Result<(Str, Place, Plan), Failure> {
    let id: Str = fields.needed("id")?.into();
    let to = match fields.text("to") {
        "latest" => ResetTo::Latest,
        "offset" => ResetTo::Offset(fields.number("at")?.unwrap_or(0)),
        "shift" => ResetTo::Shift(fields.number("at")?.unwrap_or(0)),
        "time" => {
            let wrong = |why| Failure::new(Exit::Usage, "invalid time", why);
            ResetTo::Timestamp(parse_time(fields.text("at")).map_err(wrong)?)
        }
        _ => ResetTo::Earliest,
    };
    let place = Place::of(visit.admin, &id)?;
    let selected: BTreeSet<TopicPartition> = match fields.text("of") {
        "" => place.default_selection(visit.admin, &to)?,
        chosen => select_partitions(visit.admin, &[chosen.to_owned()])?,
    };
    if selected.is_empty() {
        let why = "the group has no committed offsets";
        return Err(Failure::new(Exit::Failure, "cannot reset offsets", why).next("enter a topic"));
    }
    let plan = plan(visit.admin, &place.offsets, &selected, &to)?;
    Ok((id, place, plan))
}

pub(super) fn preview(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let fields = visit.fields;
    let (id, place, Plan { offsets, notes }) = planned(visit, fields)?;
    let lead = "Preview of the offset reset. Nothing has been changed yet.";
    let mut page = Page::plain(&format!("Group {}", shown::visible(&id)), lead);
    notes.iter().for_each(|note| page.paragraph(note));
    let rows = offsets.iter().map(|(name, offset)| {
        let now = place.offsets.get(name).copied();
        let change = match now.map(|now| offset - now) {
            None => "sets the first committed offset".to_owned(),
            Some(0) => "no change".to_owned(),
            Some(skipped @ 1..) => format!("skips {}", counted(skipped.unsigned_abs(), "offset")),
            Some(again) => format!("reads {} again", counted(again.unsigned_abs(), "offset")),
        };
        vec![
            Cell::Html(shown::name(&name.to_string())),
            committed(now),
            shown::number(Some(*offset)),
            Cell::Text(change),
        ]
    });
    page.table(&["partition", "current offset", "new offset", "effect"], rows);
    let here = format!("/group?id={}", encoded(&id));
    if let Some(mut form) = visit.form("/group/moved", &here) {
        for name in ["id", "to", "at", "of"] {
            form = form.hidden(name, fields.text(name));
        }
        page.raw(&form.button("Reset offsets"));
    }
    page.raw(&format!("<p>{}</p>", shown::link(&here, "Cancel")));
    Ok(page)
}

pub(super) fn apply(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let fields = visit.fields;
    let (id, place, Plan { offsets, .. }) = planned(visit, fields)?;
    let results = place.change(visit.admin, &id, &offsets)?;
    let (moved, failure) =
        split(&format!("cannot reset the offsets of group {id}"), results, ToString::to_string);
    failure.map_or(Ok(()), |failure| Err(failure.next("stop the members of the group first")))?;
    let sentence =
        format!("Reset the offsets of group {id} in {}.", counted(moved.len() as u64, "partition"));
    Ok(Done { sentence, next: format!("/group?id={}", encoded(&id)) })
}

pub(super) fn delete(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let id = visit.fields.needed("id")?;
    if visit.fields.text("typed") != id {
        let why = "the confirmation does not match the group id";
        return Err(Failure::new(Exit::Usage, "the group was not deleted", why));
    }
    let (_, failure) = split_named("delete", "group", visit.admin.delete_groups(vec![id.into()])?);
    failure.map_or(Ok(()), Err)?;
    Ok(Done { sentence: format!("Deleted group {id}."), next: "/groups".to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a page that stays open for days costs no more memory than one of an hour.
    #[test]
    fn the_history_of_lags_has_a_bound() {
        let mut history = LagHistory::default();
        let looks = (0..LOOKS_MAX + 10).map(|_| history.add(&"g".into(), 5).len()).max();
        assert_eq!(looks, Some(LOOKS_MAX));
        (0..100).for_each(|number| drop(history.add(&format!("g{number}").as_str().into(), 0)));
        assert_eq!(history.0.len(), GROUPS_MAX);
    }
}
