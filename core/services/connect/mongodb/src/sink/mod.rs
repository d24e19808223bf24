//! MongoDB's sink, which sends ordered `insert`, `update` and `delete` commands.

mod changes;
pub(crate) mod config;
mod write;

use std::collections::BTreeMap;
use std::sync::Arc;

use bson::{RawArrayBuf, RawDocument, RawDocumentBuf, rawdoc};
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Access, Call, Config, ConfigError, Cx, Error, Reply, SinkRecord, TaskId};
use klamm_connect_database::Placeholder;
use klamm_connect_sinks::class::Dialect;
use klamm_connect_sinks::destination::{Destination, Limits, Trouble, Verdict};
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::config::Typed as _;
use klamm_service::{CallError, Rng, Str};

use crate::calls::{Deployment, Failure, Operation};
use crate::connection::Connection;
use crate::json::raw;
use config::Settings;
use write::{Draft, Statement};

/// `maxBsonObjectSize`. A command may be 16 KiB larger.
const DOCUMENT_BYTES_MAX: usize = 16 << 20;
const BATCH_BYTES: usize = 2 << 20;
/// Below `maxWriteBatchSize`, which is 100,000.
const BATCH_RECORDS_MAX: usize = 10_000;
const DUPLICATE_KEY: i32 = 11_000;
/// The write errors that describe a document. Others, such as a full disk, fail the task.
const DATA_ERRORS: &[i32] = &[
    2,
    9,
    14,
    15,
    28,
    40,
    52,
    53,
    54,
    55,
    56,
    57,
    61,
    66,
    121,
    171,
    10_334,
    DUPLICATE_KEY,
    16_755,
    16_766,
    17_262,
    17_280,
    17_419,
    17_420,
];

pub(crate) static DIALECT: Dialect<Sink> = Dialect {
    definition: Settings::definition,
    open: Sink::open,
    accepted: &[
        "topic.override.",
        "bulk.write.ordered",
        "max.num.retries",
        "mongo.errors.log.enable",
        "retries.defer.timeout",
        "server.api.",
        Placeholder::KEY,
    ],
    refused: &[
        ("connection.ssl.", ""),
        ("csfle.", "false"),
        ("field.renamer.regexp", "[]"),
        ("mongo.custom.auth.", "false"),
        ("namespace.mapper", "com.mongodb.kafka.connect.sink.namespace.mapping.DefaultNamespaceMapper"),
        ("rate.limiting.", "0"),
        ("timeseries.timefield", ""),
    ],
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Command {
    Insert,
    Update,
    Delete,
}

/// The statements of a record.
#[derive(Debug)]
pub(crate) struct Write {
    target: (Str, Str, Command),
    statements: Vec<RawDocumentBuf>,
    bytes: usize,
    is_skippable: bool,
    /// Whether a duplicate `_id` can only come from an earlier attempt.
    has_own_id: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Sink {
    connection: Connection,
    settings: Settings,
    overrides: BTreeMap<String, Settings>,
    placeholder: Placeholder,
    rng: Rng,
    now_ms: i64,
}

impl Sink {
    fn open(config: &Config, access: &Access) -> Result<Self, ConfigError> {
        let (settings, definition, mut overrides) =
            (Settings::parse(config)?, Settings::definition(), BTreeMap::new());
        for name in with_prefix(config, "topic.override.").keys() {
            let topics = definition.keys()[1..]
                .iter()
                .filter_map(|key| name.strip_suffix(&key.name)?.strip_suffix('.'));
            let key = format!("topic.override.{name}");
            let topic = topics
                .min_by_key(|topic| topic.len())
                .ok_or_else(|| ConfigError::new(&key, format!("The key {key} is not supported")))?;
            let own = with_prefix(config, &format!("topic.override.{topic}."));
            let shared = config
                .iter()
                .filter(|(key, _)| !key.starts_with("topic.override."))
                .map(|(key, value)| (key.clone(), value.clone()));
            overrides.insert(topic.to_owned(), Settings::parse(&shared.chain(own).collect())?);
        }
        let connection = Connection::new("connection.uri", Deployment::new(settings.uri.as_ref(), access));
        Ok(Self {
            connection,
            settings,
            overrides,
            placeholder: Placeholder::of(config)?,
            rng: Rng::new(0),
            now_ms: 0,
        })
    }
}

fn encode(statement: &Statement) -> Result<(Command, RawDocumentBuf), Error> {
    let (command, encoded) = match statement {
        Statement::Insert(document) => (Command::Insert, raw(document)?),
        Statement::Replace(_, document) if document.keys().any(|name| name.starts_with('$')) => {
            return Err(Error::data("The name of a field at the top of a document must not start with $"));
        }
        Statement::Replace(filter, document) => {
            (Command::Update, rawdoc! {"q": raw(filter)?, "u": raw(document)?, "upsert": true})
        }
        Statement::Update(filter, operators, inserts) => {
            (Command::Update, rawdoc! {"q": raw(filter)?, "u": raw(operators)?, "upsert": *inserts})
        }
        Statement::Delete(filter) => (Command::Delete, rawdoc! {"q": raw(filter)?, "limit": 1}),
    };
    if encoded.as_bytes().len() > DOCUMENT_BYTES_MAX {
        Err(Error::data("The document is larger than 16 MiB"))
    } else {
        Ok((command, encoded))
    }
}

/// The records of each command. A large record has its own.
fn commands(writes: &[Arc<Write>]) -> impl Iterator<Item = &[Arc<Write>]> {
    writes.chunk_by(|one, next| one.target == next.target && next.bytes < BATCH_BYTES)
}

fn failure(error: &RawDocument) -> Failure {
    Failure {
        code: error.get_i32("code").unwrap_or_default(),
        message: error.get_str("errmsg").unwrap_or_default().into(),
    }
}

impl Destination for Sink {
    type Item = Arc<Write>;

    fn limits(&self) -> Limits {
        let batch_records = Some(self.settings.batch_records)
            .filter(|count| (1..BATCH_RECORDS_MAX).contains(count))
            .unwrap_or(BATCH_RECORDS_MAX);
        Limits { batch_records, batch_bytes: BATCH_BYTES, linger_ms: 0, retries: u32::MAX, backoff_ms: 100 }
    }

    fn start(&mut self, cx: &mut Cx<'_>, _: &TaskId, _: Option<Flaw>) {
        self.rng = Rng::new(cx.rng.bits());
    }

    fn set_time(&mut self, wall_ms: i64) {
        self.now_ms = wall_ms;
    }

    fn encode(&mut self, consumed: &SinkRecord) -> Result<(Arc<Write>, usize), Verdict> {
        let record = &consumed.record;
        let settings = self.overrides.get(&*record.topic).unwrap_or(&self.settings);
        let statements = match (settings.handler, record.value.value.is_null()) {
            ("", true) if !settings.deletes => {
                Err(Error::data("A tombstone needs delete.on.null.values=true"))
            }
            ("", _) => Draft { settings, consumed, rng: &mut self.rng, now_ms: self.now_ms }
                .statement()
                .map(|statement| vec![statement]),
            // The delete event before it has been applied.
            (_, true) => return Err(Verdict::Done),
            (handler, false) => changes::statements(handler, record, &self.placeholder),
        };

        let is_skippable = settings.tolerance != "none";
        let encoded: Result<(Vec<Command>, Vec<RawDocumentBuf>), Error> =
            statements.and_then(|all| all.iter().map(encode).collect());
        let (commands, statements) = encoded.map_err(|error| Verdict::skipped_if(is_skippable, error))?;
        let command = *commands
            .first()
            .ok_or_else(|| Verdict::Skipped(Error::data("The event does not change a document")))?;

        let collection = if settings.collection.is_empty() {
            record.topic.clone()
        } else {
            settings.collection.as_str().into()
        };
        let bytes = statements.iter().map(|statement| statement.as_bytes().len()).sum();
        let lacks_id = || {
            settings.replaces_id
                || crate::values::document(&record.value, false)
                    .is_ok_and(|value| !value.contains_key(write::ID))
        };
        let has_own_id = command == Command::Insert
            && matches!(settings.id, "BsonOidStrategy" | "UuidStrategy")
            && lacks_id();
        Ok((
            Arc::new(Write {
                target: (settings.database.clone(), collection, command),
                statements,
                bytes,
                is_skippable,
                has_own_id,
            }),
            bytes,
        ))
    }

    fn request(&mut self, writes: &[Arc<Write>]) -> (Call, usize) {
        let command = |writes: &[Arc<Write>]| {
            let ((database, collection, command), mut statements) = (&writes[0].target, RawArrayBuf::new());
            writes
                .iter()
                .flat_map(|write| &write.statements)
                .for_each(|statement| statements.push(bson::RawBsonRef::from(statement)));
            let command = match command {
                Command::Insert => rawdoc! {"insert": &**collection, "documents": statements},
                Command::Update => rawdoc! {"update": &**collection, "updates": statements},
                Command::Delete => rawdoc! {"delete": &**collection, "deletes": statements},
            };
            (database.clone(), command)
        };
        (self.connection.call(Operation::Run(commands(writes).map(command).collect())), writes.len())
    }

    /// The records after a refused one have not run. They get no verdict, and are sent again.
    fn response(
        &mut self,
        writes: &[Arc<Write>],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble> {
        let mut verdicts = Vec::with_capacity(writes.len());
        for (writes, response) in commands(writes).zip(self.connection.reply(reply)?.responses?.iter()) {
            if let Ok(error) = response.get_document("writeConcernError") {
                return Err(failure(error).into());
            }
            let Ok(error) = response.get_array("writeErrors").and_then(|errors| errors.get_document(0))
            else {
                verdicts.extend(writes.iter().map(|_| Verdict::Done));
                continue;
            };

            let mut owners = writes
                .iter()
                .enumerate()
                .flat_map(|(index, write)| write.statements.iter().map(move |_| index));
            let (owner, failure) =
                (owners.nth(error.get_i32("index").unwrap_or(-1) as usize), failure(error));
            let Some(index) = owner.filter(|_| DATA_ERRORS.contains(&failure.code)) else {
                return Err(failure.into());
            };
            verdicts.extend(vec![Verdict::Done; index]);
            verdicts.push(
                match writes[index].has_own_id
                    && failure.code == DUPLICATE_KEY
                    && failure.message.contains(" index: _id_ ")
                {
                    true => Verdict::Done,
                    false => Verdict::skipped_if(
                        writes[index].is_skippable,
                        Error::data(Trouble::from(failure).into_reason()),
                    ),
                },
            );
            break;
        }
        Ok(verdicts)
    }
}

impl Probe for Sink {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        self.connection.probe(reply, false)
    }
}
