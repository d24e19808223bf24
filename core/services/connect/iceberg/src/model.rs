//! A model of a REST catalog with one table, and a reader of that table.

use klamm_connect_objects::model::Bucket;
use klamm_connect_sinks::calls::{HttpCall, HttpReply};
use klamm_connect_sinks::web::reply;
use serde_json::json;

use crate::datum::Datum;
use crate::index::Index;
use crate::metadata::{Commit, Creation, Metadata, Requirement, Update, leaves};

const BUCKET: &str = "s3://bucket/";

#[derive(Clone, Debug, Default)]
pub struct Catalog {
    has_namespace: bool,
    table: Option<Metadata>,
}

impl Catalog {
    pub fn execute(&mut self, call: &HttpCall) -> HttpReply {
        let status = match (call.url.path().rsplit('/').next(), &mut self.table) {
            (Some("config"), _) => return reply(200, "{}"),
            (Some("namespaces"), _) if !std::mem::replace(&mut self.has_namespace, true) => 200,
            (Some("tables"), table @ None) if self.has_namespace => {
                let Creation { schema, partition_spec, .. } =
                    serde_json::from_slice(&call.body).expect("the request is valid");
                let last_column_id = leaves(&schema.fields).len() as i32;
                *table = Some(Metadata {
                    format_version: 2,
                    location: format!("{BUCKET}table"),
                    last_column_id,
                    schemas: vec![schema],
                    partition_specs: vec![partition_spec],
                    ..Metadata::default()
                });
                200
            }
            (Some("namespaces"), _) | (Some("tables"), Some(_)) => 409,
            (_, None) => 404,
            (_, Some(_)) if call.body.is_empty() => 200,
            (_, Some(table)) => {
                commit(table, serde_json::from_slice(&call.body).expect("the request is valid"))
            }
        };
        reply(status, json!({"metadata": self.table.as_ref().filter(|_| status == 200)}).to_string())
    }

    pub fn snapshot_count(&self) -> usize {
        self.table.as_ref().map_or(0, |table| table.snapshots.len())
    }

    /// The sorted values of an integer column.
    pub fn scan(&self, bucket: &Bucket, column: &str) -> Result<Vec<i64>, klamm_connect_api::Error> {
        let Some(table) = &self.table else { return Ok(Vec::new()) };
        let mut index = Index::new(
            table,
            table
                .schema()?
                .fields
                .iter()
                .filter(|field| field.name == column)
                .map(|field| field.id)
                .collect(),
        );
        while let Some(file) = index.next_file() {
            let found = bucket.objects().find(|(key, _)| file.path().strip_prefix(BUCKET) == Some(key));
            let (_, bytes) =
                found.ok_or_else(|| klamm_connect_api::Error::new(format!("{} is missing", file.path())))?;
            index.add(&file.decode(bytes, &index.columns)?);
        }
        Ok(index
            .rows
            .iter()
            .flat_map(|(value, copies)| {
                vec![if let Datum::Integer(number) = value { *number } else { -1 }; copies.len()]
            })
            .collect())
    }
}

fn commit(table: &mut Metadata, commit: Commit) -> u16 {
    let holds = |requirement: &Requirement| match requirement {
        Requirement::Table { uuid } => *uuid == table.table_uuid,
        Requirement::Snapshot { snapshot_id, .. } => *snapshot_id == table.current_snapshot_id,
        Requirement::Schema { current_schema_id } => *current_schema_id == table.current_schema_id,
        Requirement::Columns { last_assigned_field_id } => *last_assigned_field_id == table.last_column_id,
    };
    if !commit.requirements.iter().all(holds) {
        return 409;
    }

    for update in commit.updates {
        match update {
            Update::AddSchema { schema, last_column_id } => {
                table.last_column_id = last_column_id;
                table.schemas.push(schema);
            }
            Update::SetCurrentSchema { .. } => {
                table.current_schema_id = table.schemas[table.schemas.len() - 1].schema_id
            }
            Update::AddSnapshot { snapshot } => {
                table.last_sequence_number = snapshot.sequence_number;
                table.snapshots.push(snapshot);
            }
            Update::SetSnapshotRef { snapshot_id, .. } => table.current_snapshot_id = Some(snapshot_id),
            Update::SetProperties { updates } => table.properties.extend(updates),
        }
    }
    200
}
