//! The keys, events and offsets of Debezium's connector.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::{Bson, Document, RawBsonRef, RawDocument, RawDocumentBuf, doc, rawdoc};
use klamm_common::config::SecretText;
use klamm_connect_api::remote::TlsMode;
use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, Cx, Error, Position, Record, Value};
use klamm_connect_cdc::documents::{self, Change};
use klamm_connect_sinks::class::Dialect;
use klamm_connect_sinks::formats::{at_least, secret};
use klamm_service::config::{Format, Typed as _};
use klamm_service::settings;

use super::{Events, Namespace, Offset, Plan, Source, field, namespace, pipeline};
use crate::calls::Deployment;
use crate::connection::{Connection, uri};
use crate::json::{Mode, RELAXED, Writer, raw};
use crate::projection::Projection;

const DOCUMENT: Writer = Writer { mode: Mode::Strict, separator: "," };
const KEY: Writer = Writer { mode: Mode::Relaxed, separator: "," };
const MODES: &[&str] = &[
    "change_streams",
    "change_streams_update_full",
    "change_streams_with_pre_image",
    "change_streams_update_full_with_pre_image",
];

pub(crate) static DIALECT: Dialect<Source<Debezium>> = Dialect {
    definition: || {
        Settings::definition().keys().iter().cloned().fold(documents::definition(), ConfigDef::key)
    },
    open,
    accepted: &[
        "mongodb.name",
        "collection.whitelist",
        "collection.blacklist",
        "database.whitelist",
        "database.blacklist",
        "cursor.max.await.time.ms",
        "max.queue.size",
        "mongodb.connection.mode",
        "mongodb.connect.timeout.ms",
        "mongodb.server.selection.timeout.ms",
        "mongodb.socket.timeout.ms",
        "poll.interval.ms",
        "snapshot.fetch.size",
        "snapshot.max.threads",
    ],
    refused: &[
        ("capture.start.op.time", "-1"),
        ("cursor.oversize.handling.mode", "fail"),
        ("field.blacklist", ""),
        ("field.renames", ""),
        ("filters.match.mode", "regex"),
        ("mongodb.authentication.class", ""),
        ("mongodb.ssl.invalid.hostname.allowed", "false"),
        ("mongodb.ssl.keystore", ""),
        ("mongodb.ssl.truststore", ""),
        ("provide.transaction.metadata", "false"),
        ("signal.data.collection", ""),
        ("signal.enabled.channels", "source"),
        ("snapshot.collection.filter.overrides", ""),
    ],
};

settings! {
    struct Settings {
        /// The connection string.
        "mongodb.connection.string" => uri: Option<SecretText>, uri();
        /// The user, instead of that in the connection string.
        "mongodb.user" => user: String, Format::parsed();
        /// The password.
        "mongodb.password" => password: Option<SecretText>, secret();
        /// The database that has the user.
        "mongodb.authsource" => user_database: Option<String>, Format::name().optional();
        /// Whether TLS is used, also if the connection string does not say so.
        "mongodb.ssl.enabled" => has_tls: bool = false, Format::boolean();
        /// Whether an update has the whole document, and the document before it.
        "capture.mode" => mode: &'static str = "change_streams_update_full", Format::choice(MODES);
        /// Whether that document is looked up later, or is the stored post-image.
        "capture.mode.full.update.type" => update_type: &'static str = "lookup", Format::choice(&["lookup", "post_image"]);
        /// What the change stream covers.
        "capture.scope" => scope: &'static str = "deployment", Format::choice(&["deployment", "database", "collection"]);
        /// The DATABASE or DATABASE.COLLECTION of that scope.
        "capture.target" => target: String, Format::parsed();
        /// Further stages of the change stream.
        "cursor.pipeline" => pipeline: Vec<Bson>, pipeline();
        /// Fields to omit, as DATABASE.COLLECTION.FIELD. A database or collection may contain *.
        "field.exclude.list" => excluded: Vec<String>, Format::list();
        /// The documents that are read at once.
        "max.batch.size" => batch_documents: i32 = 2048, at_least(1);
        /// Whether a change that cannot be converted is skipped, or fails the task.
        "event.processing.failure.handling.mode" => on_failure: &'static str = "fail", Format::choice(&["fail", "warn", "skip", "ignore"]);
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Debezium {
    events: documents::Events,
    /// Patterns of namespaces, with what is removed there.
    excluded: Vec<(klamm_connect_transforms::java::Regex, Projection)>,
}

fn open(config: &Config, access: &Access) -> Result<Source<Debezium>, ConfigError> {
    let (settings, events) = (Settings::from_config(config)?, documents::Events::parse(config)?);
    let mut deployment = Deployment::new(settings.uri.as_ref(), access);
    deployment.login =
        (!settings.user.is_empty()).then_some((settings.user, settings.password, settings.user_database));
    deployment.tls.mode = if settings.has_tls { TlsMode::VerifyFull } else { TlsMode::Disabled };

    let scope = match (settings.scope, settings.target.split_once('.')) {
        ("deployment", _) => Namespace::default(),
        ("database", None) if !settings.target.is_empty() => (settings.target.as_str().into(), "".into()),
        ("collection", Some((database, collection))) => (database.into(), collection.into()),
        (scope, _) => {
            return Err(ConfigError::new("capture.target", format!("capture.target must name a {scope}")));
        }
    };
    let mut options = Document::new();
    if settings.mode.contains("update_full") {
        options.insert(
            "fullDocument",
            if settings.update_type == "lookup" { "updateLookup" } else { "whenAvailable" },
        );
    }
    if settings.mode.contains("pre_image") {
        options.insert("fullDocumentBeforeChange", "whenAvailable");
    }

    let is = |mode| events.has_snapshot_mode(mode);
    let plan = Plan {
        scope,
        options,
        pipeline: settings.pipeline,
        batch_documents: settings.batch_documents,
        snapshots_first: !is("never") && !is("no_data"),
        snapshots_always: is("always"),
        streams: !is("initial_only"),
        survives_gap: (is("when_needed") || is("always"), "snapshot.mode=when_needed"),
        skips_invalid: settings.on_failure != "fail",
        partition: vec![("server_id".into(), events.prefix().into())],
    };
    let excluded = settings.excluded.iter().map(|path| exclusion(path)).collect::<Option<_>>();
    let excluded = excluded.ok_or_else(|| {
        ConfigError::new("field.exclude.list", "field.exclude.list needs the form DATABASE.COLLECTION.FIELD")
    })?;
    Ok(Source {
        connection: Connection::new("mongodb.connection.string", deployment),
        plan,
        events: Debezium { events, excluded },
    })
}

fn exclusion(path: &str) -> Option<(klamm_connect_transforms::java::Regex, Projection)> {
    let [database, collection, field] = path.splitn(3, '.').collect::<Vec<_>>()[..] else { return None };
    let pattern = format!(r"(?i){database}\.{collection}").replace('*', ".*");
    Some((klamm_connect_transforms::java::Regex::new(&pattern).ok()?, Projection::new([field], false)))
}

/// Writes the documents of one collection without their excluded fields.
struct Filtered<'a>(Vec<&'a Projection>);

impl Filtered<'_> {
    fn json(&self, writer: Writer, document: Option<&RawDocument>) -> Result<Value, Error> {
        let Some(document) = document else { return Ok(Value::Null) };
        if self.0.is_empty() {
            writer.value(document)
        } else {
            writer.value(&raw(&self.apply(document.try_into().map_err(Error::data)?))?)
        }
    }

    fn apply(&self, mut document: Document) -> Document {
        self.0.iter().for_each(|projection| projection.apply(&mut document));
        document
    }

    fn update(&self, description: &RawDocument) -> Result<Value, Error> {
        let name = |name: &str| (!self.apply(doc! {name: 1}).is_empty()).then(|| Value::from(name));
        let list = |field: &str, convert: &dyn Fn(RawBsonRef<'_>) -> Option<Value>| {
            let items: Vec<Value> =
                description.get_array(field).into_iter().flatten().flatten().filter_map(convert).collect();
            if items.is_empty() { Value::Null } else { Value::Array(items) }
        };
        let truncation = |array: &RawDocument| {
            Some(Value::Struct(vec![
                name(array.get_str("field").ok()?)?,
                Value::Int32(array.get_i32("newSize").ok()?),
            ]))
        };
        let updated = self.json(RELAXED, description.get_document("updatedFields").ok())?;
        Ok(Value::Struct(vec![
            list("removedFields", &|item| name(item.as_str()?)),
            updated,
            list("truncatedArrays", &|item| truncation(item.as_document()?)),
        ]))
    }

    fn change(&self, operation: &'static str, document: &RawDocument) -> Result<Change, Error> {
        let id =
            |key: &RawDocument| KEY.value(key.get("_id").map_err(Error::data)?.unwrap_or(RawBsonRef::Null));
        let mut change = Change {
            operation,
            source: [Value::Int32(-1), Value::Null, Value::Null, Value::Null],
            ..Change::default()
        };
        if operation == "r" {
            return Ok(Change { id: id(document)?, after: self.json(DOCUMENT, Some(document))?, ..change });
        }

        for field in document {
            let (name, value) = field.map_err(Error::data)?;
            match (name.as_str(), value) {
                ("documentKey", RawBsonRef::Document(key)) => change.id = id(key)?,
                ("fullDocument", _) => change.after = self.json(DOCUMENT, value.as_document())?,
                ("fullDocumentBeforeChange", _) => {
                    change.before = self.json(DOCUMENT, value.as_document())?
                }
                ("updateDescription", RawBsonRef::Document(description)) => {
                    change.update = self.update(description)?
                }
                ("clusterTime", RawBsonRef::Timestamp(time)) => {
                    (change.seconds, change.source[0]) =
                        (time.time, Value::Int32(time.increment.cast_signed()))
                }
                ("lsid", _) => change.source[1] = DOCUMENT.value(value)?,
                ("txnNumber", RawBsonRef::Int64(number)) => change.source[2] = Value::Int64(number),
                ("wallTime", RawBsonRef::DateTime(time)) => {
                    change.source[3] = Value::Int64(time.timestamp_millis())
                }
                _ => {}
            }
        }
        Ok(change)
    }
}

impl Events for Debezium {
    fn parse_offset(position: &Position) -> Result<Offset, Error> {
        // Older versions of Debezium store only the token's data.
        let token = |text: &str| {
            STANDARD
                .decode(text)
                .ok()
                .and_then(|bytes| RawDocumentBuf::from_bytes(bytes).ok())
                .unwrap_or_else(|| rawdoc! {"_data": text})
        };
        match (field(position, "resume_token").as_str().map(token), field(position, "initsync") == true) {
            (None, false) => Err(Error::new("The offset must have the field resume_token")),
            (token, is_in_snapshot) => Ok(Offset { token, is_in_snapshot }),
        }
    }

    fn position(token: &RawDocument, is_in_snapshot: bool) -> Result<Position, Error> {
        // The data begins with a type and the cluster time.
        let number = |digits| u32::from_str_radix(token.get_str("_data").ok()?.get(digits)?, 16).ok();
        let mut position = vec![
            ("sec".into(), number(2..10).into()),
            ("ord".into(), number(10..18).into()),
            ("resume_token".into(), STANDARD.encode(token.as_bytes()).into()),
        ];
        position.extend(is_in_snapshot.then(|| ("initsync".into(), true.into())));
        Ok(position)
    }

    fn snapshot(&self, (database, collection): &Namespace) -> Result<Option<Vec<Bson>>, Error> {
        Ok(self.events.snapshots(database, collection)?.then(Vec::new))
    }

    fn emit(
        &mut self,
        cx: &mut Cx<'_>,
        copied: Option<&Namespace>,
        document: &RawDocument,
        into: &mut Vec<Record>,
    ) -> Result<(), Error> {
        let operation = match copied
            .map_or_else(|| document.get_str("operationType"), |_| Ok("copy"))
            .map_err(Error::data)?
        {
            "copy" => "r",
            "insert" => "c",
            "update" | "replace" => "u",
            "delete" => "d",
            _ => return Ok(()),
        };
        let namespace =
            copied.map_or_else(|| namespace(document), |(database, collection)| [database, collection]);
        let excluded =
            self.excluded.iter().filter(|(pattern, _)| pattern.matches(&namespace.join(".")).unwrap_or(true));
        self.events.emit(
            cx,
            namespace,
            || Filtered(excluded.map(|(_, projection)| projection).collect()).change(operation, document),
            into,
        )
    }

    fn heartbeat(&mut self, cx: &mut Cx<'_>) -> Option<Record> {
        self.events.heartbeat(cx)
    }
}
