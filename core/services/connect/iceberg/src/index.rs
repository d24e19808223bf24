//! Where each row of a snapshot is, by its id. A task builds it from the table's files, and updates it with its own commits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::Error;
use klamm_service::Str;

use crate::datum::Datum;
use crate::files::{self, DELETE_IDS};
use crate::manifest::{self, DATA, File, POSITION_DELETES};
use crate::metadata::Metadata;

/// A file, and the number of a row in it.
pub(crate) type Location = (Arc<File>, i64);

pub(crate) fn id(mut values: Vec<Datum>) -> Datum {
    if values.len() == 1 { values.remove(0) } else { Datum::Items(values) }
}

/// A file that is not read yet. They are read in the order of the variants, so that deletes are known before data.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unread {
    List(Str),
    Manifest(Str, i32),
    Deletes(Str),
    Data(Arc<File>),
}

/// The content of such a file.
#[derive(Debug, Default)]
pub(crate) struct Content {
    files: Vec<Unread>,
    rows: Vec<Vec<Datum>>,
}

impl Unread {
    pub(crate) fn path(&self) -> &Str {
        match self {
            Self::List(path) | Self::Manifest(path, _) | Self::Deletes(path) => path,
            Self::Data(file) => &file.path,
        }
    }

    /// Equality deletes are not read: to delete their rows again does no harm.
    pub(crate) fn decode(&self, bytes: &Bytes, columns: &[i32]) -> Result<Content, Error> {
        let rows = |ids| {
            files::read(bytes.clone(), ids)
                .map_err(|error| Error::new(format!("Cannot read {}: {error}", self.path())))
        };
        let unread = |file: File| match file.content {
            DATA => Some(Self::Data(file.into())),
            content => (content == POSITION_DELETES).then_some(Self::Deletes(file.path)),
        };
        let mut content = Content::default();
        match self {
            Self::List(_) => {
                content.files = manifest::manifests(bytes)?
                    .into_iter()
                    .map(|(path, spec)| Self::Manifest(path, spec))
                    .collect()
            }
            Self::Manifest(_, spec) => {
                content.files = manifest::live_files(bytes, *spec)?.into_iter().filter_map(unread).collect()
            }
            Self::Deletes(_) => content.rows = rows(&DELETE_IDS)?,
            Self::Data(_) => content.rows = rows(columns)?,
        }
        Ok(content)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    pub(crate) snapshot_id: Option<i64>,
    pub(crate) columns: Vec<i32>,
    /// A table that has been appended to can have an id several times.
    pub(crate) rows: BTreeMap<Datum, Vec<Location>>,
    unread: BTreeSet<Unread>,
    deleted: BTreeMap<Datum, BTreeSet<Datum>>,
}

impl Index {
    pub(crate) fn new(table: &Metadata, columns: Vec<i32>) -> Self {
        let unread = table
            .snapshot()
            .map(|snapshot| Unread::List(snapshot.manifest_list.as_str().into()))
            .into_iter()
            .collect();
        Self { snapshot_id: table.snapshot_id(), columns, unread, ..Self::default() }
    }

    pub(crate) fn next_file(&self) -> Option<&Unread> {
        self.unread.first()
    }

    /// Takes the content of the next file.
    pub(crate) fn add(&mut self, content: &Content) {
        if let Some(Unread::Data(file)) = self.unread.pop_first() {
            let deleted = self.deleted.remove(&Datum::Text(file.path.clone())).unwrap_or_default();
            for (position, row) in
                (0..).zip(&content.rows).filter(|(position, _)| !deleted.contains(&Datum::Integer(*position)))
            {
                self.rows
                    .entry(id(row.clone()))
                    .or_insert_with(|| Vec::with_capacity(1))
                    .push((file.clone(), position));
            }
        } else {
            content
                .rows
                .iter()
                .for_each(|row| _ = self.deleted.entry(row[0].clone()).or_default().insert(row[1].clone()));
        }
        self.unread.extend(content.files.iter().cloned());
    }

    pub(crate) fn apply(&mut self, snapshot_id: i64, moves: &[(Datum, Option<Location>)]) {
        for (id, location) in moves {
            match location {
                Some(location) => self.rows.insert(id.clone(), vec![location.clone()]),
                None => self.rows.remove(id),
            };
        }
        self.snapshot_id = Some(snapshot_id);
    }
}
