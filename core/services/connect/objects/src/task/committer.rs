//! Commits the files of a partition.
//!
//! | step | call | next step |
//! |---|---|---|
//! | `Reading` | reads the journal | `Publishing` if it has objects, otherwise `Idle` |
//! | `Idle` | | `Encoding` once there are files |
//! | `Encoding` | encodes the buffered records that the journal does not cover | `Staging` |
//! | `Staging` | sends large objects as multipart uploads, so that the journal needs only their ids | `Committing` |
//! | `Committing` | replaces the journal by one with those objects, if it is unchanged | `Publishing`; after a conflict `Reading` |
//! | `Publishing` | writes the journal's objects under their keys | `Clearing` |
//! | `Clearing` | replaces the journal by one without objects, if it is unchanged | `Idle`; after a conflict `Reading` |
//!
//! Any number of tasks may do this for the same partition at once, and any call may be repeated or take effect late.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use klamm_connect_api::Error;
use klamm_service::Str;

use super::requests::{Name, Requests};
use crate::calls::{Condition, Content, Encoding, ObjectReply, Objects, Request, Version};
use crate::file::File;
use crate::flaw::Flaw;
use crate::journal::{Journal, Staged};

/// The limit of one upload to S3.
const JOURNAL_BYTES_MAX: u64 = 5 << 30;

/// The files of a partition that were closed together. They have all its records from the previous batch to `next_offset`.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) files: Vec<Arc<File>>,
    pub(super) next_offset: i64,
    /// The highest timestamp of the partition so far.
    pub(super) timestamp: Option<i64>,
    pub(super) topic_id: Option<klamm_wire::Uuid>,
    pub(super) size: usize,
}

/// What the partitions of a task share for their commits.
#[derive(Clone, Debug)]
pub(super) struct Uploads {
    pub(super) requests: Requests,
    /// Whether an object may replace another one.
    pub(super) overwrites: bool,
    /// From this size on, an object is a multipart upload.
    pub(super) multipart_bytes: usize,
    pub(super) flaw: Option<Flaw>,
    pub(super) object_count: u64,
}

#[derive(Clone, Debug)]
enum Step {
    Reading,
    Idle,
    /// With the journal that the objects are for.
    Encoding(Journal),
    /// With the number of uploads in progress.
    Staging(Journal, usize),
    Committing(Journal),
    /// With the objects that are not written yet.
    Publishing(Objects),
    Clearing,
}

#[derive(Clone, Debug)]
pub(super) struct Committer {
    name: Name,
    key: Str,
    step: Step,
    /// The journal as it was last seen, without its objects.
    journal: Option<Journal>,
    /// `None` if the journal does not exist.
    version: Option<Version>,
    /// The records below it are in written objects, and no longer in the journal.
    written_offset: i64,
    batches: VecDeque<Batch>,
    batches_size: usize,
    publishing_size: usize,
    /// The uploads that are not completed yet, and whether the store has said that they no longer exist.
    staged: std::collections::BTreeMap<Str, (Staged, bool)>,
}

impl Committer {
    /// `key` is that of the journal.
    pub(super) fn new(name: Name, key: Str, uploads: &mut Uploads) -> Self {
        let (step, batches) = (Step::Reading, VecDeque::new());
        let mut committer = Self {
            name,
            key,
            step,
            journal: None,
            version: None,
            written_offset: 0,
            batches,
            batches_size: 0,
            publishing_size: 0,
            staged: Default::default(),
        };
        committer.read(uploads);
        committer
    }

    pub(super) fn key(&self) -> &str {
        &self.key
    }

    /// `None` until it has been read.
    pub(super) fn journal(&self) -> Option<&Journal> {
        self.journal.as_ref()
    }

    pub(super) fn written_offset(&self) -> i64 {
        self.written_offset
    }

    /// Whether all batches are written.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.step, Step::Idle)
    }

    /// The memory that batches and objects take.
    pub(super) fn size(&self) -> usize {
        self.batches_size + self.publishing_size
    }

    pub(super) fn push(&mut self, batch: Batch) {
        self.batches_size += batch.size;
        self.batches.push_back(batch);
    }

    /// Starts one commit for all batches, unless one is in progress.
    pub(super) fn maybe_commit(&mut self, uploads: &mut Uploads) {
        let (Step::Idle, Some(journal)) = (&self.step, &self.journal) else { return };
        let (mut from_offset, timestamp) = (journal.next_offset, journal.timestamp);
        self.drop_batches(from_offset);
        let Some(last) = self.batches.back() else { return };
        if Flaw::ConflictKeepsRecords.is_on(uploads.flaw) || Flaw::JournalOffsetIgnored.is_on(uploads.flaw) {
            from_offset = 0;
        }
        let files = self.batches.iter().flat_map(|batch| &batch.files).cloned().collect();
        uploads.requests.encode(&self.name, Encoding { files, from_offset });
        let (next_offset, timestamp) = (last.next_offset, last.timestamp.max(timestamp));
        let topic_id = last.topic_id.map(|id| id.to_string());
        self.step = Step::Encoding(Journal { next_offset, timestamp, topic_id, ..Journal::default() });
    }

    /// `key` is that of the request.
    pub(super) fn on_reply(
        &mut self,
        uploads: &mut Uploads,
        key: Option<Str>,
        reply: ObjectReply,
    ) -> Result<(), Error> {
        match (mem::replace(&mut self.step, Step::Idle), reply, key) {
            (Step::Reading, ObjectReply::Missing, _) => self.adopt(uploads, Journal::default(), None),
            (Step::Reading, ObjectReply::Found(Content(bytes), version), _) => {
                let mut journal = Journal::decode(bytes).ok_or_else(|| self.unreadable())?;
                if Flaw::RecoverySkipsObjects.is_on(uploads.flaw) {
                    journal.objects.clear();
                    journal.staged.clear();
                }
                self.adopt(uploads, journal, Some(version));
            }
            (Step::Reading, ..) => return Err(self.unreadable()),
            (Step::Encoding(journal), ObjectReply::Encoded(objects), _) => {
                let large: Vec<_> = objects
                    .clone()
                    .into_iter()
                    .filter(|(_, body)| body.0.len() >= uploads.multipart_bytes && !uploads.overwrites)
                    .collect();
                self.await_uploads(uploads, Journal { objects, ..journal }, large.len());
                large
                    .into_iter()
                    .for_each(|(key, body)| uploads.requests.push(&self.name, Request::Stage { key, body }));
            }
            (Step::Staging(mut journal, count), reply, Some(key)) => {
                if let ObjectReply::Staged(upload) = reply {
                    let content = journal.objects.remove(&key).expect("an object is staged once");
                    journal.staged.insert(key, Staged::new(upload, &content));
                }
                self.await_uploads(uploads, journal, count - 1);
            }
            (Step::Publishing(objects), reply, Some(key)) if self.staged.contains_key(&key) => {
                self.on_completed(uploads, key, reply)?;
                self.await_objects(uploads, objects);
            }
            (Step::Committing(journal), ObjectReply::Written(version), _) => {
                self.adopt(uploads, journal, Some(version))
            }
            (Step::Clearing, ObjectReply::Written(version), _) => {
                self.adopt(uploads, self.journal.clone().unwrap_or_default(), Some(version));
            }
            (Step::Committing(_) | Step::Clearing, ObjectReply::Conflict, _) => self.read(uploads),
            (Step::Publishing(objects), reply, Some(key)) => {
                self.on_published(uploads, objects, key, reply)?
            }
            _ => return Err(Error::new("A call has a reply of the wrong type")),
        }
        Ok(())
    }

    fn await_uploads(&mut self, uploads: &mut Uploads, journal: Journal, count: usize) {
        if count == 0 {
            self.write(uploads, &journal);
        }
        self.step = if count == 0 { Step::Committing(journal) } else { Step::Staging(journal, count) };
    }

    /// The object is read first, because completing an upload has no condition.
    fn on_completed(&mut self, uploads: &mut Uploads, key: Str, reply: ObjectReply) -> Result<(), Error> {
        let (staged, is_gone) = self.staged.get_mut(&key).expect("the caller has checked it");
        let is_written = match &reply {
            ObjectReply::Found(found, _) => Staged::new(staged.upload.clone(), found) == *staged,
            other => matches!(other, ObjectReply::Written(_)),
        };
        match reply {
            _ if is_written => {
                uploads.object_count += 1;
                self.staged.remove(&key);
            }
            ObjectReply::Conflict => {
                *is_gone = true;
                uploads.requests.push(&self.name, Request::Get { key, bytes_max: staged.size });
            }
            ObjectReply::Missing if *is_gone => {
                return Err(Error::new(format!(
                    "The multipart upload of {key} has been aborted. To write its records again, stop the connector, delete {} and set the offset to that in the object's name",
                    self.key
                )));
            }
            ObjectReply::Missing => {
                uploads.requests.push(&self.name, Request::Complete { key, upload: staged.upload.clone() })
            }

            _ => return Err(occupied(&key)),
        }
        Ok(())
    }

    fn read(&mut self, uploads: &mut Uploads) {
        uploads
            .requests
            .push(&self.name, Request::Get { key: self.key.clone(), bytes_max: JOURNAL_BYTES_MAX });
        self.step = Step::Reading;
    }

    fn write(&self, uploads: &mut Uploads, journal: &Journal) {
        let condition = match &self.version {
            _ if Flaw::UnconditionalJournal.is_on(uploads.flaw) => Condition::Always,
            Some(version) => Condition::Unchanged(version.clone()),
            None => Condition::Absent,
        };
        uploads
            .requests
            .push(&self.name, Request::Put { key: self.key.clone(), body: journal.encode(), condition });
    }

    /// Continues from a journal that is in the store. It does not matter which task has written it.
    fn adopt(&mut self, uploads: &mut Uploads, mut journal: Journal, version: Option<Version>) {
        self.drop_batches(journal.next_offset);
        let objects = mem::take(&mut journal.objects);
        for (key, staged) in mem::take(&mut journal.staged) {
            uploads.requests.push(&self.name, Request::Get { key: key.clone(), bytes_max: staged.size });
            self.staged.insert(key, (staged, false));
        }
        if objects.is_empty() && self.staged.is_empty() {
            self.written_offset = journal.next_offset;
        } else {
            objects.iter().for_each(|(key, content)| self.publish(uploads, key, content));
            self.publishing_size = objects.values().map(|content| content.0.len()).sum();
            self.step = Step::Publishing(objects);
        }
        (self.journal, self.version) = (Some(journal), version);
    }

    fn drop_batches(&mut self, next_offset: i64) {
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.next_offset <= next_offset) {
            self.batches_size -= batch.size;
        }
    }

    fn publish(&self, uploads: &mut Uploads, key: &Str, content: &Content) {
        let condition = if uploads.overwrites { Condition::Always } else { Condition::Absent };
        uploads
            .requests
            .push(&self.name, Request::Put { key: key.clone(), body: vec![content.clone()], condition });
    }

    /// An object that exists already is compared, because an earlier attempt or another task may have written it.
    fn on_published(
        &mut self,
        uploads: &mut Uploads,
        mut objects: Objects,
        key: Str,
        reply: ObjectReply,
    ) -> Result<(), Error> {
        let content = &objects[&key];
        match reply {
            ObjectReply::Conflict => {
                uploads.requests.push(&self.name, Request::Get { key, bytes_max: content.0.len() as u64 });
            }
            ObjectReply::Missing => self.publish(uploads, &key, content),
            ObjectReply::Found(found, _) if found != *content => return Err(occupied(&key)),
            ObjectReply::Found(..) | ObjectReply::Written(_) => {
                uploads.object_count += 1;
                objects.remove(&key);
            }
            _ => return Err(occupied(&key)),
        }
        self.await_objects(uploads, objects);
        Ok(())
    }

    fn await_objects(&mut self, uploads: &mut Uploads, objects: Objects) {
        self.step = if objects.is_empty() && self.staged.is_empty() {
            self.publishing_size = 0;
            self.write(uploads, self.journal.as_ref().expect("the objects are those of a journal"));
            Step::Clearing
        } else {
            Step::Publishing(objects)
        };
    }

    fn unreadable(&self) -> Error {
        Error::new(format!("The object {} is not a journal that this version of Klamm can read", self.key))
    }
}

fn occupied(key: &str) -> Error {
    Error::new(format!(
        "The object {key} exists already, with other content. Move it and restart the task, or set klamm.overwrite=true"
    ))
}
