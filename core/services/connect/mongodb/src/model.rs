//! A model of a replica set with the collection `db.items`. Ids are integers, and a validator refuses `number % 11 == 3`.

use std::collections::{BTreeMap, VecDeque};

use bson::{Bson, Document, Timestamp, doc};
use klamm_connect_api::Payload;

use crate::calls::{Failure, HISTORY_LOST, MongoCall, MongoReply, Operation};

#[derive(Clone, Debug)]
enum Cursor {
    /// A scan is not isolated: it has the last id that it has returned.
    Scan(i64),
    /// The number of changes before it.
    Stream(usize),
}

#[derive(Clone, Debug, Default)]
pub struct ReplicaSet {
    pub documents: BTreeMap<i64, Document>,
    /// All change events. Those before `oplog_start` cannot be read any more.
    pub changes: Vec<Document>,
    pub oplog_start: usize,
    cursors: BTreeMap<u64, (Cursor, usize)>,
    cursor_count: u64,
}

fn token(changes: usize) -> Document {
    doc! {"_data": format!("82{changes:08X}00000001")}
}

fn failure(code: i32) -> Failure {
    Failure { code, message: "an error of the model".into() }
}

fn id(document: &Document) -> i64 {
    document.get_i64("_id").or(document.get_i32("_id").map(i64::from)).expect("an id is an integer")
}

impl ReplicaSet {
    pub fn execute(&mut self, call: &MongoCall) -> MongoReply {
        let parse =
            |command: &bson::RawDocumentBuf| Document::try_from(&**command).expect("a command is BSON");
        let (cursor, responses) = match &call.operation {
            Operation::Run(commands) => {
                (None, Ok(self.run(commands.iter().map(|(_, command)| parse(command)).collect())))
            }
            Operation::Open(_, command) => (
                Some(Payload::new(self.cursor_count + 1)),
                self.open(&parse(command)).map(|response| vec![response]),
            ),
            Operation::Next(cursor) => (
                Some(cursor.clone()),
                self.next(*cursor.get().expect("a cursor of the model"), "nextBatch")
                    .map(|response| vec![response]),
            ),
        };

        let encode = |mut response: Document| {
            response.insert("operationTime", Timestamp { time: self.changes.len() as u32, increment: 1 });
            crate::json::raw(&response).expect("a response is BSON")
        };
        MongoReply {
            client: Payload::new(()),
            cursor,
            responses: responses.map(|all| all.into_iter().map(encode).collect()),
        }
    }

    /// A new primary has no cursors.
    pub fn elect(&mut self) {
        self.cursors.clear();
    }

    /// Replaces, inserts or deletes a document.
    pub fn write(&mut self, id: i64, document: Option<Document>) {
        let operation = match (self.documents.get(&id), &document) {
            (old, new) if old == new.as_ref() => return,
            (None, _) => "insert",
            (_, None) => "delete",
            _ => "replace",
        };
        let number = self.changes.len() + 1;
        let mut event = doc! {"_id": token(number), "operationType": operation, "clusterTime": Timestamp { time: number as u32, increment: 1 }, "ns": {"db": "db", "coll": "items"}, "documentKey": {"_id": id}};
        self.documents.remove(&id);
        if let Some(document) = document {
            event.insert("fullDocument", &document);
            self.documents.insert(id, document);
        }
        self.changes.push(event);
    }

    fn run(&mut self, mut commands: VecDeque<Document>) -> Vec<Document> {
        let mut responses = Vec::new();
        while let Some(command) = commands.pop_front() {
            let statements = command
                .get_array("updates")
                .or(command.get_array("deletes"))
                .into_iter()
                .flatten()
                .filter_map(Bson::as_document);
            for (index, statement) in statements.enumerate() {
                let document = statement.get_document("u").ok();
                if document
                    .is_some_and(|document| document.get_i64("number").is_ok_and(|number| number % 11 == 3))
                {
                    responses.push(doc! {"writeErrors": [{"index": index as i32, "code": 121, "errmsg": "Document failed validation"}]});
                    return responses;
                }
                self.write(
                    id(statement.get_document("q").expect("a statement has a filter")),
                    document.cloned(),
                );
            }
            responses.push(if command.contains_key("listDatabases") {
                doc! {"databases": [{"name": "admin"}, {"name": "db"}]}
            } else {
                doc! {}
            });
        }
        responses
    }

    fn open(&mut self, command: &Document) -> Result<Document, Failure> {
        let Ok(pipeline) = command.get_array("pipeline") else {
            return Ok(doc! {"cursor": {"id": 0_i64, "firstBatch": [{"name": "items"}]}});
        };
        let after = |options: &Document| {
            usize::from_str_radix(&options.get_document("startAfter").ok()?.get_str("_data").ok()?[2..10], 16)
                .ok()
        };
        let stream =
            pipeline.first().and_then(|stage| stage.as_document()?.get_document("$changeStream").ok());
        let cursor = stream
            .map_or(Cursor::Scan(-1), |options| Cursor::Stream(after(options).unwrap_or(self.changes.len())));

        self.cursor_count += 1;
        let size = command
            .get_document("cursor")
            .and_then(|cursor| cursor.get_i32("batchSize"))
            .expect("a batch has a size");
        self.cursors.insert(self.cursor_count, (cursor, size as usize));
        self.next(self.cursor_count, "firstBatch")
    }

    fn next(&mut self, cursor: u64, name: &str) -> Result<Document, Failure> {
        Ok(match self.cursors.get_mut(&cursor).ok_or_else(|| failure(43))? {
            (Cursor::Stream(next), _) if *next < self.oplog_start => return Err(failure(HISTORY_LOST)),
            (Cursor::Stream(next), size) => {
                let batch: Vec<Document> = self.changes[*next..].iter().take(*size).cloned().collect();
                *next += batch.len();
                doc! {"cursor": {"id": 1_i64, name: batch, "postBatchResumeToken": token(*next)}}
            }
            (Cursor::Scan(last), size) => {
                let batch: Vec<Document> = self
                    .documents
                    .range(*last + 1..)
                    .take(*size)
                    .map(|(_, document)| document.clone())
                    .collect();
                *last = batch.last().map_or(*last, id);
                doc! {"cursor": {"id": i64::from(batch.len() == *size), name: batch}}
            }
        })
    }
}
