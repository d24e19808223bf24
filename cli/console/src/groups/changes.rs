//! Resetting the offsets of a group, with a preview, and deleting it.

use std::collections::BTreeSet;

use klamm_cli_base::connection::{split, split_named};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::groups::{Place, Plan, ResetTo, plan, select_partitions};
use klamm_cli_base::render::counted;
use klamm_cli_base::when::parse_time;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use maud::{Markup, html};

use super::committed;
use crate::fields::{Fields, encoded};
use crate::ui::{self, Form, Page, Table, Tone};
use crate::{Done, Visit};

const PLACES: [(&str, &str); 5] = [
    ("earliest", "earliest offset"),
    ("latest", "latest offset"),
    ("offset", "specific offset"),
    ("shift", "shift by a number of offsets"),
    ("time", "first offset at or after a time"),
];

/// The panels for both changes; `None` in read-only mode.
pub(super) fn panels(visit: &Visit<'_>, id: &Str, is_empty: bool) -> Option<Markup> {
    let delete = visit.form("/group/delete", &format!("/group?id={}", encoded(id)))?;
    let delete = delete.hidden("id", id).confirmation("Type the group id to confirm").danger("Delete group");
    // The preview changes nothing, so it is a page.
    let reset = Form::get("/group/move", visit.fields)
        .hidden("id", id)
        .choice("Reset to", "to", &PLACES, "earliest")
        .text("Offset, shift or time", "at", "")
        .hinted("Limit to", "of", "", "TOPIC or TOPIC:0,1,2")
        .button("Preview");
    let condition = html! { @if !is_empty { (ui::note("This works only after all members of the group have stopped.")) } };
    Some(html! {
        (ui::panel("reset", "Reset offsets", false, &html! { (condition) (reset) }))
        (ui::panel("delete", "Delete the group", visit.has_failed("/group/delete"), &html! { (condition) (delete) }))
    })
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

pub(crate) fn preview(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let fields = visit.fields;
    let (id, place, Plan { offsets, notes }) = planned(visit, fields)?;
    let current = |name: &TopicPartition| place.offsets.get(name).copied().filter(|offset| *offset >= 0);
    let table = Table::new("New offsets", &offsets)
        .text("Partition", |(name, _)| ui::name(&name.to_string()))
        .number("Current offset", |(name, _)| committed(current(name)))
        .number("New offset", |(_, offset)| ui::count(Some(**offset)))
        .text("Effect", |(name, offset)| html! { (effect(current(name).map(|now| **offset - now))) });
    let here = format!("/group?id={}", encoded(&id));
    let apply = visit.form("/group/moved", &here).map(|form| {
        let form =
            ["id", "to", "at", "of"].iter().fold(form, |form, name| form.hidden(name, fields.text(name)));
        form.button("Reset offsets")
    });
    let body = html! {
        @for note in &notes { (ui::notice(Tone::Warning, &ui::name(note))) }
        (table.paged(fields))
    };
    Ok(Page::new(format!("Reset the offsets of {id}"), body)
        .under(&here, format!("Group {id}"))
        .lead("This is a preview. Nothing has been changed yet.")
        .actions(html! { (ui::button(&here, "Cancel")) (apply.unwrap_or_default()) }))
}

fn effect(shift: Option<i64>) -> String {
    match shift {
        None => "sets the first committed offset".to_owned(),
        Some(0) => "no change".to_owned(),
        Some(skipped @ 1..) => format!("skips {}", counted(skipped.unsigned_abs(), "offset")),
        Some(again) => format!("reads {} again", counted(again.unsigned_abs(), "offset")),
    }
}

pub(crate) fn apply(visit: &mut Visit<'_>) -> Result<Done, Failure> {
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

pub(crate) fn delete(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let id = visit.fields.needed("id")?;
    if visit.fields.text("typed") != id {
        let why = "the confirmation does not match the group id";
        return Err(Failure::new(Exit::Usage, "the group was not deleted", why));
    }
    let (_, failure) = split_named("delete", "group", visit.admin.delete_groups(vec![id.into()])?);
    failure.map_or(Ok(()), Err)?;
    Ok(Done { sentence: format!("Deleted group {id}."), next: "/groups".to_owned() })
}
