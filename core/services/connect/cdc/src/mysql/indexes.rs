//! The indexes of a table, as far as they determine the key of its events.

use klamm_wire::Str;

use super::ddl::{Alteration, KeyKind};
use super::definition::is_same_name;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Index {
    name: Str,
    pub(super) kind: KeyKind,
    pub(super) columns: Vec<Str>,
}

/// In the order of their creation. Plain ones are kept because they take names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Indexes(Vec<Index>);

impl Indexes {
    /// An index loses a column without a new name, and ends with its last one.
    pub(super) fn rename_columns(&mut self, new_name: impl Fn(&Str) -> Option<Str>) {
        self.0
            .iter_mut()
            .for_each(|index| index.columns = index.columns.iter().filter_map(&new_name).collect());
        self.0.retain(|index| !index.columns.is_empty());
    }

    /// `column` gives the spelling of a column's name in the table.
    pub(super) fn alter(
        &mut self,
        alterations: &[Alteration],
        column: impl Fn(&Str) -> Result<Str, String>,
    ) -> Result<(), String> {
        self.0.retain(|index| {
            !alterations
                .iter()
                .any(|it| matches!(it, Alteration::DropIndex(name) if is_same_name(name, &index.name)))
        });
        for index in &mut self.0 {
            let new = alterations.iter().find_map(|it| match it {
                Alteration::RenameIndex(old, new) if is_same_name(old, &index.name) => Some(new),
                _ => None,
            });
            index.name = new.unwrap_or(&index.name).clone();
        }

        for alteration in alterations {
            let Alteration::AddKey(kind, name, columns) = alteration else { continue };
            let columns: Vec<Str> = columns.iter().map(&column).collect::<Result<_, _>>()?;
            let name = if *kind == KeyKind::Primary {
                "PRIMARY".into()
            } else {
                name.clone().unwrap_or_else(|| self.free_name(&columns[0]))
            };
            self.0.push(Index { name, kind: *kind, columns });
        }
        Ok(())
    }

    /// The primary key; or else the present key while it stays unique; or else, as in Debezium, the first unique key.
    pub(super) fn key(&self, present: &[Str], is_required: impl Fn(&Str) -> bool) -> Option<&Index> {
        let unique = || self.0.iter().filter(|index| index.kind != KeyKind::Plain);
        let primary = unique().rfind(|index| index.kind == KeyKind::Primary);
        primary.or_else(|| unique().find(|index| index.columns == present)).or_else(|| {
            unique()
                .find(|index| index.kind == KeyKind::UniqueColumn || index.columns.iter().all(&is_required))
        })
    }

    /// The server names an index after its first column, with a number from 2 if that name is taken. It allows 64 indexes.
    fn free_name(&self, column: &Str) -> Str {
        let mut names =
            [column.clone()].into_iter().chain((2..=65).map(|number| format!("{column}_{number}").into()));
        names.find(|name| !self.0.iter().any(|index| is_same_name(&index.name, name))).unwrap_or_default()
    }
}
