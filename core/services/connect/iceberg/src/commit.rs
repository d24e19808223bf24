//! Commits a batch to its table, one call at a time. After a conflict or an unknown outcome, it starts again from the table's state.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Call, Cx, Error, Reply};
use klamm_connect_objects::calls::{Condition, ObjectCall, ObjectReply, Request, Store};
use klamm_connect_objects::store::StoreConfig;
use klamm_connect_sinks::calls::{Computation, HttpReply};
use klamm_connect_sinks::destination::{Trouble, content};
use klamm_connect_sinks::flaw::Flaw;
use klamm_connect_sinks::web::describe;
use klamm_service::{CallError, Str};
use serde_json::json;

use crate::catalog::{self, Catalog};
use crate::change::Batch;
use crate::index::{Content, Index};
use crate::metadata::{Commit, Creation, Metadata};
use crate::snapshot::{Encoded, Encoder};

const FILE_BYTES_MAX: u64 = 2 << 30;

#[derive(Clone, Debug)]
enum Step {
    Load,
    /// With the number of its levels.
    CreateNamespace(Creation, usize),
    Create(Creation),
    Evolve(Commit),
    ReadForIndex(Str),
    Index(Bytes),
    ReadList(Str),
    Encode(Option<Bytes>),
    /// With the index of the object.
    Upload(Arc<Encoded>, usize),
    Commit(Arc<Encoded>),
    Done(Arc<Encoded>),
}

#[derive(Clone, Debug, Default)]
struct Table {
    metadata: Arc<Metadata>,
    index: Arc<Index>,
    /// The last commit that the catalog has confirmed: the table's UUID, the sequence number and the snapshot.
    confirmed: Option<(String, i64, i64)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Committer {
    pub(crate) catalog: Catalog,
    store: StoreConfig,
    buckets: BTreeMap<String, Store>,
    tables: BTreeMap<String, Table>,
    step: Step,
    /// The last commit of this batch that was sent.
    attempt: Option<Arc<Encoded>>,
    pub(crate) flaw: Option<Flaw>,
}

fn fatal(error: Error) -> Trouble {
    Trouble::Fatal(error.message)
}

fn compute<T: Debug + Send + Sync + 'static>(
    work: impl Fn() -> Result<T, Error> + Send + Sync + 'static,
) -> Call {
    Call::new(Computation(Arc::new(move || Reply::new(work().map(Arc::new)))))
}

/// A computation ends with a `CallError` only if it panics, which it would do again.
fn computed<T: 'static>(reply: Result<Reply, CallError>) -> Result<Arc<T>, Trouble> {
    content::<Result<Arc<T>, Error>>(reply)
        .map_err(|trouble| Trouble::Fatal(trouble.into_reason()))?
        .map_err(fatal)
}

impl Committer {
    pub(crate) fn new(catalog: Catalog, store: StoreConfig) -> Self {
        Self {
            catalog,
            store,
            buckets: BTreeMap::new(),
            tables: BTreeMap::new(),
            step: Step::Load,
            attempt: None,
            flaw: None,
        }
    }

    pub(crate) fn call(&mut self, cx: &mut Cx<'_>, batch: &Arc<Batch>) -> Result<Call, Trouble> {
        let ((namespace, name), Table { metadata, index, .. }) =
            (catalog::path(&batch.table), self.tables.entry(batch.table.clone()).or_default().clone());
        let table = format!("{namespace}/tables/{name}");
        match self.step.clone() {
            Step::Load => self.catalog.call(&table, None),
            Step::CreateNamespace(_, levels) => self.catalog.call(
                "namespaces",
                Some(json!({"namespace": Vec::from_iter(batch.table.split('.').take(levels))})),
            ),
            Step::Create(creation) => {
                self.catalog.call(&format!("{namespace}/tables"), Some(json!(creation)))
            }
            Step::Evolve(commit) => self.catalog.call(&table, Some(json!(commit))),
            Step::ReadForIndex(path) | Step::ReadList(path) => {
                self.request(&path, |key| Request::Get { key, bytes_max: FILE_BYTES_MAX })
            }
            Step::Index(bytes) => {
                let (file, columns) =
                    (index.next_file().expect("it has been read").clone(), index.columns.clone());
                Ok(compute(move || file.decode(&bytes, &columns)))
            }
            Step::Encode(list) => {
                let encoder = Encoder {
                    batch: batch.clone(),
                    table: metadata,
                    index,
                    list,
                    snapshot_id: (cx.rng.bits() >> 1).cast_signed(),
                    now_ms: cx.now.wall_ms,
                    flaw: self.flaw,
                };
                Ok(compute(move || encoder.encode()))
            }
            Step::Upload(encoded, at) => self.request(&encoded.objects[at].0, |key| Request::Put {
                key,
                body: vec![encoded.objects[at].1.clone()],
                condition: Condition::Always,
            }),
            Step::Commit(encoded) => {
                self.catalog.call(&table, Some(json!(self.attempt.insert(encoded).commit)))
            }
            Step::Done(_) => unreachable!("it is reported at once"),
        }
    }

    /// Opens the bucket instead, if that is necessary.
    fn request(&mut self, path: &str, request: impl FnOnce(Str) -> Request) -> Result<Call, Trouble> {
        let parts = ["s3://", "s3a://"].iter().find_map(|scheme| path.strip_prefix(scheme)?.split_once('/'));
        let parts = parts.filter(|(bucket, _)| {
            bucket.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
        });
        let (bucket, key) = parts.ok_or_else(|| Trouble::Fatal(format!("Its file {path} is not in S3")))?;

        self.store.bucket = bucket.into();
        Ok(Call::new(self.buckets.get(bucket).map_or_else(
            || ObjectCall::Open(Box::new(self.store.clone())),
            |store| ObjectCall::Request(store.clone(), request(key.into())),
        )))
    }

    /// Returns the result when the table has the batch.
    pub(crate) fn on_reply(
        &mut self,
        batch: &Batch,
        reply: Result<Reply, CallError>,
    ) -> Result<Option<Arc<Encoded>>, Trouble> {
        self.step = match self.step.clone() {
            Step::ReadForIndex(_) | Step::ReadList(_) | Step::Upload(..) => {
                self.on_object(batch, content(reply)?)?
            }
            Step::Index(_) => {
                let table = self.table(batch);
                Arc::make_mut(&mut table.index).add(&*computed::<Content>(reply)?);
                table.next_read()
            }
            Step::Encode(_) => computed::<Encoded>(reply).map(|encoded| {
                if encoded.commit.is_some() { Step::Upload(encoded, 0) } else { Step::Done(encoded) }
            })?,
            Step::Commit(encoded) if reply.is_err() && Flaw::UnknownAsWritten.is_on(self.flaw) => {
                Step::Done(encoded)
            }
            step => {
                self.step = Step::Load;
                match self.catalog.response(reply)? {
                    Some(response) => self.on_response(batch, step, &response)?,
                    None => step,
                }
            }
        };

        let Step::Done(encoded) = self.step.clone() else { return Ok(None) };
        (self.step, self.attempt) = (Step::Load, None);
        Ok(Some(encoded))
    }

    fn table(&mut self, batch: &Batch) -> &mut Table {
        self.tables.get_mut(&batch.table).expect("a call has added it")
    }

    fn on_object(&mut self, batch: &Batch, reply: ObjectReply) -> Result<Step, Trouble> {
        Ok(match (self.step.clone(), reply) {
            (step, ObjectReply::Opened(store)) => {
                self.buckets.insert(self.store.bucket.clone(), store);
                step
            }
            (Step::ReadForIndex(_), ObjectReply::Found(content, _)) => Step::Index(content.0),
            (Step::ReadList(_), ObjectReply::Found(content, _)) => Step::Encode(Some(content.0)),
            (Step::Upload(encoded, at), ObjectReply::Written(_)) if at + 1 < encoded.objects.len() => {
                Step::Upload(encoded, at + 1)
            }
            (Step::Upload(encoded, _), ObjectReply::Written(_)) => Step::Commit(encoded),
            (Step::ReadForIndex(path) | Step::ReadList(path), _) => {
                // The snapshot may have expired since the table was loaded.
                (self.step, self.table(batch).index) = (Step::Load, Arc::default());
                return Err(Trouble::Failed(
                    format!("Its file {path} is missing, or larger than 2 GiB"),
                    None,
                ));
            }
            _ => return Err(Trouble::Fatal("A call has a reply of the wrong type".into())),
        })
    }

    fn on_response(&mut self, batch: &Batch, step: Step, response: &HttpReply) -> Result<Step, Trouble> {
        Ok(match (step, response.status.as_u16()) {
            (Step::Load, 404) if batch.settings.creates => batch
                .creation()
                .map_err(fatal)?
                .map_or(Step::Done(Arc::default()), |creation| Step::CreateNamespace(creation, 1)),
            (Step::Load, 404) => {
                return Err(Trouble::Fatal(
                    "It does not exist. Create it, or set iceberg.tables.auto-create-enabled=true".into(),
                ));
            }
            (Step::Load, _) => self.on_loaded(batch, &response.body).map_err(fatal)?,
            (Step::CreateNamespace(creation, levels), _) if levels < batch.table.matches('.').count() => {
                Step::CreateNamespace(creation, levels + 1)
            }
            (Step::CreateNamespace(creation, _), _) => Step::Create(creation),
            (Step::Create(_), 404) => return Err(Trouble::Fatal(describe(response))),
            (_, 404 | 409) => return Err(Trouble::unavailable(describe(response))),
            (Step::Commit(encoded), _) => self.table(batch).on_committed(encoded),
            _ => Step::Load,
        })
    }

    fn on_loaded(&mut self, batch: &Batch, body: &[u8]) -> Result<Step, Error> {
        #[derive(serde::Deserialize)]
        struct Loaded {
            metadata: Metadata,
        }
        let Loaded { mut metadata } = serde_json::from_slice(body)
            .map_err(|error| Error::new(format!("Its metadata is not that of format version 2: {error}")))?;
        if metadata.format_version != 2 {
            return Err(Error::new(format!(
                "It has format version {}, but only version 2 is supported",
                metadata.format_version
            )));
        }

        let (attempt, is_stale_allowed) = (self.attempt.take(), Flaw::StaleIndex.is_on(self.flaw));
        let table = self.table(batch);
        if let Some(encoded) = attempt.filter(|attempt| metadata.snapshot_id() == Some(attempt.snapshot_id)) {
            return Ok(table.on_committed(encoded));
        }
        table.check_confirmed(&metadata)?;
        if let Some(commit) = batch.evolution(&metadata)? {
            return Ok(Step::Evolve(commit));
        }

        let columns = batch.id_columns(metadata.schema()?)?;
        if !columns.is_empty()
            && (table.index.columns != columns
                || (table.index.snapshot_id != metadata.snapshot_id() && !is_stale_allowed))
        {
            table.index = Arc::new(Index::new(&metadata, columns));
        }
        metadata.snapshots = metadata.snapshot().cloned().into_iter().collect();
        table.metadata = Arc::new(metadata);
        Ok(table.next_read())
    }
}

impl Table {
    fn next_read(&self) -> Step {
        match (self.index.next_file(), self.metadata.snapshot()) {
            (Some(file), _) => Step::ReadForIndex(file.path().clone()),
            (None, Some(snapshot)) => Step::ReadList(snapshot.manifest_list.as_str().into()),
            (None, None) => Step::Encode(None),
        }
    }

    fn on_committed(&mut self, encoded: Arc<Encoded>) -> Step {
        Arc::make_mut(&mut self.index).apply(encoded.snapshot_id, &encoded.moves);
        self.confirmed = Some((
            self.metadata.table_uuid.clone(),
            self.metadata.last_sequence_number.saturating_add(1),
            encoded.snapshot_id,
        ));
        Step::Done(encoded)
    }

    /// Some catalogs confirm two concurrent commits, and keep one.
    fn check_confirmed(&self, loaded: &Metadata) -> Result<(), Error> {
        let Some((_, number, id)) = self.confirmed.as_ref().filter(|(uuid, ..)| *uuid == loaded.table_uuid)
        else {
            return Ok(());
        };
        if loaded.last_sequence_number < *number
            || loaded
                .snapshots
                .iter()
                .any(|other| other.sequence_number == *number && other.snapshot_id != *id)
        {
            return Err(Error::new(format!(
                "The catalog has lost the snapshot {id}, which it had confirmed. Stop the connector, and set its offsets to the table's klamm.offset properties"
            )));
        }
        Ok(())
    }
}
