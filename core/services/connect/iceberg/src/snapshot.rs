//! Encodes a batch as the files and the commit of one snapshot.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Error, SinkRecord};
use klamm_connect_objects::calls::Content;
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::Str;

use crate::change::{Batch, Change};
use crate::datum::{Datum, View};
use crate::files;
use crate::index::{self, Index, Location};
use crate::manifest::{self, Added, DATA, File, POSITION_DELETES, Partition};
use crate::metadata::{Column, Commit, Leaf, Metadata, Requirement, Snapshot, Spec, Update};

pub(crate) struct Encoder {
    pub(crate) batch: Arc<Batch>,
    pub(crate) table: Arc<Metadata>,
    pub(crate) index: Arc<Index>,
    /// The manifest list of the current snapshot.
    pub(crate) list: Option<Bytes>,
    pub(crate) snapshot_id: i64,
    pub(crate) now_ms: i64,
    pub(crate) flaw: Option<Flaw>,
}

#[derive(Debug, Default)]
pub(crate) struct Encoded {
    pub(crate) snapshot_id: i64,
    pub(crate) objects: Vec<(Str, Content)>,
    /// `None` if the table has all records already.
    pub(crate) commit: Option<Commit>,
    pub(crate) moves: Vec<(Datum, Option<Location>)>,
    pub(crate) rejected: Vec<(Str, i32, i64, Error)>,
    /// The records that the table has already.
    pub(crate) known_count: u64,
}

/// The rows of each partition, and with upserts their ids.
type Rows = BTreeMap<Vec<Datum>, (Vec<Datum>, Vec<Datum>)>;
/// A partition and a row.
type Placed = (Vec<Datum>, Datum);

impl Encoder {
    pub(crate) fn encode(&self) -> Result<Encoded, Error> {
        let mut encoded = Encoded { snapshot_id: self.snapshot_id, ..Encoded::default() };
        let (rows, offsets) = self.reduce(&mut encoded)?;
        if offsets.is_empty() {
            return Ok(encoded);
        }

        let mut added = Vec::new();
        for (partition, (rows, ids)) in rows {
            added.push(self.file(
                &mut encoded,
                DATA,
                (self.table.default_spec_id, partition),
                &self.table.schema()?.fields,
                &rows,
            )?);
            let file = Arc::new(added[added.len() - 1].file.clone());
            encoded
                .moves
                .extend(ids.into_iter().zip(0..).map(|(id, position)| (id, Some((file.clone(), position)))));
        }

        let mut deletes: BTreeMap<&Partition, Vec<Datum>> = BTreeMap::new();
        for (file, position) in encoded.moves.iter().filter_map(|(id, _)| self.index.rows.get(id)).flatten() {
            deletes
                .entry(&file.partition)
                .or_default()
                .push(Datum::Items(vec![Datum::Text(file.path.clone()), Datum::Integer(*position)]));
        }
        for (partition, mut rows) in deletes {
            rows.sort();
            added.push(self.file(
                &mut encoded,
                POSITION_DELETES,
                partition.clone(),
                &files::delete_columns(),
                &rows,
            )?);
        }

        encoded.commit = Some(self.commit(&mut encoded.objects, &added, offsets)?);
        Ok(encoded)
    }

    /// Returns the last row of each id, and the properties with the new offsets.
    fn reduce(&self, encoded: &mut Encoded) -> Result<(Rows, BTreeMap<String, String>), Error> {
        let (columns, spec) = (&self.table.schema()?.fields, self.table.spec(self.table.default_spec_id)?);
        let (mut rows, mut latest, mut ends) = (Rows::new(), BTreeMap::new(), BTreeMap::new());
        for consumed @ SinkRecord { topic, partition, offset, .. } in &self.batch.records {
            let (next, last, id) =
                ends.entry((*partition, topic)).or_insert_with(|| (self.stored_offset(consumed), None, None));
            if consumed.topic_id.is_some_and(|own| id.replace(own).is_some_and(|earlier| earlier != own)) {
                *next = self.stored_offset(consumed);
            }
            let is_new = *offset >= *next;
            if is_new {
                (*next, *last) = (offset + 1, Some(consumed));
            }

            // A known record is converted too, because a crash may have lost its dead letter.
            match self.convert(consumed, columns, &spec) {
                Err(error) if self.batch.settings.tolerates_errors => {
                    encoded.rejected.push((topic.clone(), *partition, *offset, error))
                }
                _ if !is_new => encoded.known_count += 1,
                Err(error) => {
                    return Err(Error::data(format!(
                        "The record at offset {offset} of {topic}-{partition} does not fit: {error}"
                    )));
                }
                Ok((_, Some((partition, row)))) if self.index.columns.is_empty() => {
                    rows.entry(partition).or_default().0.push(row)
                }
                Ok((id, placed)) => _ = latest.insert(id, placed),
            }
        }

        for (id, placed) in latest {
            match placed {
                Some((partition, row)) => rows.entry(partition).or_default().extend([(row, id)]),
                None => encoded.moves.push((id, None)),
            }
        }
        let property =
            |last: &SinkRecord| (self.offset_key(last), format!("{}@{}", last.offset + 1, topic_id(last)));
        Ok((rows, ends.into_values().filter_map(|(_, last, _)| last).map(property).collect()))
    }

    fn offset_key(&self, consumed: &SinkRecord) -> String {
        format!("klamm.offset.{}/{}/{}", self.batch.connector, consumed.topic, consumed.partition)
    }

    /// A topic that is created again has another id, and so starts at 0. An id can be unknown.
    fn stored_offset(&self, consumed: &SinkRecord) -> i64 {
        let stored = self
            .table
            .properties
            .get(&self.offset_key(consumed))
            .filter(|_| !Flaw::TableOffsetsIgnored.is_on(self.flaw));
        let is_same_topic =
            |id: &str| id.is_empty() || consumed.topic_id.is_none() || id == topic_id(consumed);
        stored
            .and_then(|text| text.split_once('@').filter(|(_, id)| is_same_topic(id))?.0.parse().ok())
            .unwrap_or(0)
    }

    fn convert(
        &self,
        consumed: &SinkRecord,
        columns: &[Column],
        (spec, sources): &(&Spec, Vec<Leaf>),
    ) -> Result<(Datum, Option<Placed>), Error> {
        let ignores_case = self.batch.settings.ignores_case;
        let id = |view: View<'_>| {
            let value = |(index, column): (usize, &Column)| {
                let field = if !view.is_object() && self.index.columns.len() == 1 {
                    view
                } else {
                    view.field(index, &column.name, ignores_case)
                };
                field
                    .datum(&column.kind, true, ignores_case)
                    .map_err(|error| Error::data(format!("{}: {error}", column.name)))
            };
            columns
                .iter()
                .enumerate()
                .filter(|(_, column)| self.index.columns.contains(&column.id))
                .map(value)
                .collect::<Result<_, _>>()
                .map(index::id)
        };

        match Change::of(&self.batch.settings, &consumed.record)? {
            Change::Delete(view) => {
                Ok((id(view).or_else(|error| id((&consumed.record.key).into()).map_err(|_| error))?, None))
            }
            Change::Write(view) => {
                let row = view.row(columns, ignores_case)?;
                let partition = spec
                    .fields
                    .iter()
                    .zip(sources)
                    .map(|(field, source)| field.transform.apply(source.kind, row.at(&source.path)));
                Ok((id(view)?, Some((partition.collect::<Result<_, _>>()?, row))))
            }
        }
    }

    /// No two attempts have the same path. The names have Java's form, because a table bucket refuses others.
    fn path(&self, directory: &str, prefix: &str, suffix: &str) -> Str {
        let id = self.snapshot_id;
        let uuid = format!("{:08x}-{:04x}-4000-8000-{:012x}", id >> 32, id >> 16 & 0xffff, id & 0xffff);
        let default = format!("{}/{directory}", self.table.location.trim_end_matches('/'));
        let directory = self.table.properties.get(&format!("write.{directory}.path")).unwrap_or(&default);
        format!("{}/{prefix}{uuid}{suffix}", directory.trim_end_matches('/')).into()
    }

    fn file(
        &self,
        encoded: &mut Encoded,
        content: i32,
        partition: Partition,
        columns: &[Column],
        rows: &[Datum],
    ) -> Result<Added, Error> {
        let codec = self.table.properties.get("write.parquet.compression-codec").map_or("", String::as_str);
        let (bytes, statistics) = files::write(columns, rows, codec).map_err(Error::new)?;
        let file = File {
            content,
            path: self.path("data", "", &format!("-{:05}.parquet", encoded.objects.len())),
            partition,
        };

        encoded.objects.push((file.path.clone(), Content(bytes.clone())));
        Ok(Added { file, rows: rows.len() as i64, bytes: bytes.len() as i64, statistics })
    }

    fn commit(
        &self,
        objects: &mut Vec<(Str, Content)>,
        added: &[Added],
        offsets: BTreeMap<String, String>,
    ) -> Result<Commit, Error> {
        let (table, snapshot_id) = (&self.table, self.snapshot_id);
        let snapshot = Snapshot {
            snapshot_id,
            parent_snapshot_id: table.snapshot_id(),
            sequence_number: table.last_sequence_number.saturating_add(1),
            timestamp_ms: self.now_ms.max(table.last_updated_ms),
            manifest_list: self
                .path("metadata", &format!("snap-{}-1-", self.snapshot_id), ".avro")
                .to_string(),
            summary: summary(table.snapshot(), added),
            schema_id: Some(table.current_schema_id),
        };

        let mut listed = Vec::new();
        for files in added.chunk_by(|one, next| {
            (one.file.content, one.file.partition.0) == (next.file.content, next.file.partition.0)
        }) {
            let path = self.path("metadata", "", &format!("-m{}.avro", objects.len()));
            let (bytes, entry) = manifest::write_manifest(table, &snapshot, &path, files)?;
            objects.push((path, Content(bytes)));
            listed.push(entry);
        }
        listed.extend(self.list.as_deref().map(manifest::read).transpose()?.into_iter().flatten());
        objects.push((
            snapshot.manifest_list.as_str().into(),
            Content(manifest::write_list(&snapshot, listed)?),
        ));

        Ok(Commit {
            requirements: vec![
                Requirement::Table { uuid: table.table_uuid.clone() },
                Requirement::Snapshot { r#ref: "main".into(), snapshot_id: table.snapshot_id() },
            ],
            updates: vec![
                Update::AddSnapshot { snapshot },
                Update::SetSnapshotRef { ref_name: "main".into(), r#type: "branch".into(), snapshot_id },
                Update::SetProperties { updates: offsets },
            ],
        })
    }
}

fn topic_id(consumed: &SinkRecord) -> String {
    consumed.topic_id.map(|id| id.to_string()).unwrap_or_default()
}

fn summary(parent: Option<&Snapshot>, added: &[Added]) -> BTreeMap<String, String> {
    let sum = |content, measure: fn(&Added) -> i64| {
        added.iter().filter(|added| added.file.content == content).map(measure).sum::<i64>()
    };
    let counts = [
        ("data-files", sum(DATA, |_| 1)),
        ("records", sum(DATA, |added| added.rows)),
        ("delete-files", sum(POSITION_DELETES, |_| 1)),
        ("position-deletes", sum(POSITION_DELETES, |added| added.rows)),
        ("equality-deletes", 0),
        ("files-size", added.iter().map(|added| added.bytes).sum()),
    ];

    let mut summary =
        BTreeMap::from([("operation".into(), if counts[2].1 == 0 { "append" } else { "overwrite" }.into())]);
    for (name, count) in counts {
        let before = parent
            .map_or(Some(0), |parent| parent.summary.get(&format!("total-{name}"))?.parse::<i64>().ok());
        summary
            .extend(before.map(|before| (format!("total-{name}"), before.saturating_add(count).to_string())));
        summary.extend((count > 0).then(|| (format!("added-{name}"), count.to_string())));
    }
    summary
}
