//! Whether the publication delivers the changes of the tables that a snapshot reads.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::ConfigError;

use super::catalog::{Captured, Inspection};
use super::config::{Autocreate, Settings};
use super::requirements::{quote, quote_table};

const VIA_ROOT: &str = "publish.via.partition.root";

pub(super) fn check(settings: &Settings, inspection: &Inspection) -> Result<(), ConfigError> {
    let (tables, name) = (&inspection.tables, quote(&settings.publication));
    let all: BTreeMap<u32, &Captured> =
        tables.captured.iter().chain(&tables.relatives).map(|it| (it.oid, it)).collect();
    let parent = |table: &&Captured| all.get(&table.parent?).copied();
    let ancestors = |table: &Captured| std::iter::successors(parent(&table), parent).take(all.len());
    let captured: BTreeSet<u32> = tables.captured.iter().map(|it| it.oid).collect();

    let is_via_root =
        inspection.publication.map_or(settings.is_on(VIA_ROOT), |_| tables.is_published_via_root);
    // Whether the members that the publication has now are those that it will have.
    let is_final =
        inspection.publication.is_some_and(|has_all| has_all || settings.autocreate != Autocreate::Filtered);
    let is_sent = |table: &Captured| match is_final {
        true => table.is_published,
        false => settings.autocreate == Autocreate::AllTables && table.parent.is_none(),
    };

    let above = |tables: &[Captured]| {
        BTreeSet::from_iter(
            tables.iter().filter(|it| !it.is_partitioned).flat_map(ancestors).map(|it| it.oid),
        )
    };
    let (above_captured, above_others) = (above(&tables.captured), above(&tables.relatives));
    let is_missed = |table: &&Captured| match is_via_root {
        true => ancestors(table).any(|it| is_sent(it) && !captured.contains(&it.oid)),
        false => above_others.contains(&table.oid) && !above_captured.contains(&table.oid),
    };
    if let Some(table) = tables.captured.iter().find(is_missed) {
        let (carrier, wanted) =
            (if is_via_root { "its partitioned table" } else { "its partitions" }, !is_via_root);
        let message = format!(
            "The changes of table {} are published as those of {carrier}, which the filters leave out. Change table.include.list, or set \
             {VIA_ROOT}={wanted} and, if the publication exists, run ALTER PUBLICATION {name} SET (publish_via_partition_root = {wanted});",
            table.id
        );
        return Err(ConfigError::new(VIA_ROOT, message));
    }

    let delivers_nothing = is_final
        && settings.autocreate != Autocreate::NoTables
        && !tables.captured.iter().any(|it| it.is_published);
    match tables.captured.iter().find(|it| delivers_nothing && it.is_logged && !it.is_partitioned) {
        Some(table) => {
            let table = quote_table(&table.id);
            let message = format!(
                "The publication {name} has none of the captured tables. Run ALTER PUBLICATION {name} ADD TABLE {table};"
            );
            Err(ConfigError::new("publication.name", message))
        }
        None => Ok(()),
    }
}
