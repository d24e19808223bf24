//! The keys, records and offsets of MongoDB's own source.

use bson::{Bson, Document, RawDocument, doc, rawdoc};
use klamm_common::config::SecretText;
use klamm_connect_api::{Access, Config, ConfigError, Cx, Data, Error, Kind, Position, Record, Schema};
use klamm_connect_sinks::class::{Dialect, tolerates_errors};
use klamm_connect_sinks::formats::at_least;
use klamm_connect_transforms::java::Regex;
use klamm_service::config::{Format, Typed as _};
use klamm_service::settings;

use super::{Events, Namespace, Offset, Plan, Source, field, namespace, pipeline, schemas};
use crate::calls::Deployment;
use crate::connection::{Connection, uri};
use crate::json::{self, Mode, RELAXED, Writer};
use crate::sink::config::class;
use crate::values::{from_bson, infer};

const FORMATS: &[&str] = &["json", "bson", "schema"];

pub(crate) static DIALECT: Dialect<Source<Official>> = Dialect {
    definition: Official::definition,
    open,
    accepted: &[
        "batch.size",
        "copy.existing.",
        "heartbeat.",
        "mongo.errors.log.enable",
        "poll.await.time.ms",
        "server.api.",
        "startup.mode.copy.existing.",
    ],
    refused: &[
        ("collation", ""),
        ("connection.ssl.", ""),
        ("mongo.custom.auth.", "false"),
        ("mongo.errors.deadletterqueue.topic.name", ""),
        ("topic.mapper", "com.mongodb.kafka.connect.source.topic.mapping.DefaultTopicMapper"),
    ],
};

settings! {
    #[derive(Clone, Debug)]
    pub(crate) struct Official {
        /// The connection string.
        "connection.uri" => uri: Option<SecretText>, uri();
        /// The database. The default is all.
        "database" => database: String, Format::parsed();
        /// The collection. The default is all.
        "collection" => collection: String, Format::parsed();
        /// Further stages of the change stream.
        "pipeline" => pipeline: Vec<Bson>, pipeline();
        /// The beginning of the names PREFIX.DATABASE.COLLECTION.SUFFIX.
        "topic.prefix" => prefix: String, Format::parsed();
        /// Their end.
        "topic.suffix" => suffix: String, Format::parsed();
        /// The text between their parts.
        "topic.separator" => separator: String = ".", Format::parsed();
        /// A JSON object from DATABASE.COLLECTION, DATABASE, /PATTERN or * to the middle of the name.
        "topic.namespace.map" => topics: Vec<(String, Option<Regex>, String)>, Format::with(topics);
        /// Whether a value is only the document, instead of the change event.
        "publish.full.document.only" => has_only_documents: bool = false, Format::boolean();
        /// Whether a delete is then a tombstone.
        "publish.full.document.only.tombstone.on.delete" => has_tombstones: bool = false, Format::boolean();
        /// Whether the key is the document's, instead of the resume token.
        "change.stream.document.key.as.key" => has_document_keys: bool = true, Format::boolean();
        /// Whether an update has the whole document.
        "change.stream.full.document" => after: &'static str, Format::choice(&["", "default", "updateLookup", "whenAvailable", "required"]);
        /// Whether a change has the document before it.
        "change.stream.full.document.before.change" => before: &'static str, Format::choice(&["", "default", "off", "whenAvailable", "required"]);
        /// Whether there are events for indexes and collections.
        "change.stream.show.expanded.events" => is_expanded: bool = false, Format::boolean();
        /// The format of keys.
        "output.format.key" => key_format: &'static str = "json", Format::choice(FORMATS);
        /// The format of values.
        "output.format.value" => value_format: &'static str = "json", Format::choice(FORMATS);
        /// The mode of Extended JSON.
        "output.json.formatter" => formatter: &'static str = "DefaultJson", class(&["DefaultJson", "ExtendedJson", "SimplifiedJson"]);
        /// The Avro schema of keys in the format schema.
        "output.schema.key" => key_schema: Schema = { schemas::parse(schemas::KEY).expect("the schema is valid") }, Format::with(schemas::parse);
        /// The Avro schema of values in the format schema.
        "output.schema.value" => value_schema: Schema = { schemas::change_stream() }, Format::with(schemas::parse);
        /// Whether each value gets its own schema instead.
        "output.schema.infer.value" => infers: bool = false, Format::boolean();
        /// Where a connector without an offset starts.
        "startup.mode" => startup: &'static str, Format::choice(&["", "latest", "timestamp", "copy_existing"]);
        /// The older form of startup.mode=copy_existing.
        "copy.existing" => copies: bool = false, Format::boolean();
        /// The time for startup.mode=timestamp: seconds since 1970, ISO 8601, or a BSON timestamp.
        "startup.mode.timestamp.start.at.operation.time" => start: Option<bson::Timestamp>, Format::with(start);
        /// The stages that select the existing documents.
        "startup.mode.copy.existing.pipeline" | "copy.existing.pipeline" => copy_pipeline: Vec<Bson>, pipeline();
        /// A regular expression for a part of the namespaces to copy.
        "startup.mode.copy.existing.namespace.regex" | "copy.existing.namespace.regex" => copied: Option<Regex>, Format::with(|text| Regex::new(&format!(".*(?:{text}).*")).map_err(|error| error.to_string())).optional();
        /// The documents that are read at once.
        "poll.max.batch.size" => batch_documents: i32 = 1000, at_least(1);
        /// The name of the offset. The default has the hosts and the namespace.
        "offset.partition.name" => partition: String, Format::parsed();
        /// With all, invalid documents are skipped, and the connector starts again if the oplog lacks its position.
        "mongo.errors.tolerance" => tolerance: Option<&'static str>, Format::choice(&["none", "all"]).optional();
    }
}

fn topics(text: &str) -> Result<Vec<(String, Option<Regex>, String)>, String> {
    let entry = |(from, to): (String, Bson)| {
        let pattern =
            from.strip_prefix('/').map(Regex::new).transpose().map_err(|error| error.to_string())?;
        Ok((from, pattern, to.as_str().ok_or("expected names of topics")?.into()))
    };
    json::document(if text.is_empty() { "{}" } else { text })
        .map_err(|error| error.message)?
        .into_iter()
        .map(entry)
        .collect()
}

fn start(text: &str) -> Result<Option<bson::Timestamp>, String> {
    let seconds =
        text.parse().ok().or_else(|| text.parse::<jiff::Timestamp>().ok()?.as_second().try_into().ok());
    let time = seconds
        .map(|time| bson::Timestamp { time, increment: 0 })
        .or_else(|| json::parse(text).ok()?.as_timestamp());
    if time.is_some() || text.is_empty() { Ok(time) } else { Err("expected a time".into()) }
}

fn open(config: &Config, access: &Access) -> Result<Source<Official>, ConfigError> {
    let mut events = Official::from_config(config)?;
    for (format, schema) in
        [(events.key_format, &mut events.key_schema), (events.value_format, &mut events.value_schema)]
    {
        if format != "schema" {
            *schema = Schema::new(if format == "json" { Kind::String } else { Kind::Bytes });
        }
    }

    let images = [
        ("fullDocument", if events.has_only_documents { "updateLookup" } else { events.after }),
        ("fullDocumentBeforeChange", events.before),
    ];
    let mut options: Document = images
        .into_iter()
        .filter(|(_, mode)| !["", "default"].contains(mode))
        .map(|(name, mode)| (name.to_owned(), Bson::from(mode)))
        .collect();
    options.extend(events.is_expanded.then(|| ("showExpandedEvents".to_owned(), Bson::from(true))));
    options.extend(
        events
            .start
            .filter(|_| events.startup == "timestamp")
            .map(|time| ("startAtOperationTime".to_owned(), Bson::from(time))),
    );

    let (deployment, is_tolerant) = (
        Deployment::new(events.uri.as_ref(), access),
        events.tolerance.map_or(tolerates_errors(config), |value| value == "all"),
    );
    let plan = Plan {
        scope: (
            events.database.as_str().into(),
            if events.database.is_empty() { "" } else { &events.collection }.into(),
        ),
        options,
        pipeline: events.pipeline.clone(),
        batch_documents: events.batch_documents,
        snapshots_first: events.startup == "copy_existing" || (events.startup.is_empty() && events.copies),
        snapshots_always: false,
        streams: true,
        survives_gap: (is_tolerant, "mongo.errors.tolerance=all"),
        skips_invalid: is_tolerant,
        partition: vec![("ns".into(), events.partition_name(deployment.uri.reveal()).into())],
    };
    Ok(Source { connection: Connection::new("connection.uri", deployment), plan, events })
}

impl Official {
    fn partition_name(&self, uri: &str) -> String {
        if !self.partition.is_empty() {
            return self.partition.clone();
        }
        let (scheme, rest) = uri.split_once("://").unwrap_or_default();
        let mut hosts: Vec<&str> = rest
            .split(['/', '?'])
            .next()
            .and_then(|authority| authority.rsplit('@').next())
            .unwrap_or_default()
            .split(',')
            .collect();
        hosts.sort_unstable();
        format!(
            "{scheme}://{}/{}{}{}",
            hosts.join(","),
            self.database,
            if self.collection.is_empty() { "" } else { "." },
            self.collection
        )
    }

    fn topic(&self, [database, collection]: [&str; 2]) -> String {
        let join = |parts: &[&str], separator| {
            parts.iter().copied().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
        };
        let (whole, exact) = (join(&[database, collection], "."), |name: &str| {
            self.topics.iter().find(|(from, ..)| from == name).map(|(_, _, to)| to.clone())
        });
        let by_pattern = || {
            let (_, _, mut name) = self
                .topics
                .iter()
                .find(|(_, pattern, _)| {
                    pattern.as_ref().is_some_and(|pattern| pattern.matches(&whole).unwrap_or(false))
                })?
                .clone();
            let near = if collection.is_empty() { "" } else { &self.separator };
            for (variable, parts) in [
                ("{db}", [database, "", ""]),
                ("{sep}", [&self.separator, "", ""]),
                ("{coll}", [collection, "", ""]),
                ("{sep_coll}", [near, collection, ""]),
                ("{coll_sep}", [collection, near, ""]),
                ("{sep_coll_sep}", [near, collection, near]),
            ] {
                name = name.replace(variable, &parts.concat());
            }
            Some(name)
        };
        let mapped = exact(&whole)
            .or_else(|| exact(database).map(|name| join(&[&name, collection], &self.separator)))
            .or_else(by_pattern)
            .or_else(|| exact("*"));
        join(
            &[
                &self.prefix,
                &mapped.unwrap_or_else(|| join(&[database, collection], &self.separator)),
                &self.suffix,
            ],
            &self.separator,
        )
    }

    fn data(&self, schema: &Schema, document: &RawDocument) -> Result<Data, Error> {
        let mode = match self.formatter {
            "ExtendedJson" => Mode::Extended,
            "SimplifiedJson" => Mode::Simplified,
            _ => Mode::Strict,
        };
        Ok(Data::new(schema.clone(), from_bson(schema, document.into(), Writer { mode, ..RELAXED })?))
    }
}

impl Events for Official {
    fn parse_offset(position: &Position) -> Result<Offset, Error> {
        let id = json::document(
            field(position, "_id")
                .as_str()
                .ok_or_else(|| Error::new("The offset must have the field _id"))?,
        )?;
        // While it copies, the Java connector stores the id of a document.
        let is_in_snapshot = !field(position, "copy").is_null();
        Ok(Offset {
            token: Some(json::raw(&id)?).filter(|_| !is_in_snapshot || id.contains_key("_data")),
            is_in_snapshot,
        })
    }

    fn position(token: &RawDocument, is_in_snapshot: bool) -> Result<Position, Error> {
        Ok([("_id".into(), RELAXED.text(token)?.into())]
            .into_iter()
            .chain(is_in_snapshot.then(|| ("copy".into(), "true".into())))
            .collect())
    }

    fn snapshot(&self, (database, collection): &Namespace) -> Result<Option<Vec<Bson>>, Error> {
        let is_copied = self
            .copied
            .as_ref()
            .map_or(Ok(true), |pattern| pattern.matches(&format!("{database}.{collection}")))
            .map_err(Error::config)?;
        let namespace = doc! {"$literal": {"db": &**database, "coll": &**collection}};
        let event = doc! {"_id": {"_id": "$_id", "copyingData": true}, "operationType": "insert", "documentKey": {"_id": "$_id"}, "fullDocument": "$$ROOT", "ns": namespace};
        Ok(is_copied.then(|| {
            [&self.copy_pipeline[..], &[doc! {"$replaceWith": event}.into()], &self.pipeline].concat()
        }))
    }

    fn emit(
        &mut self,
        _: &mut Cx<'_>,
        _: Option<&Namespace>,
        event: &RawDocument,
        into: &mut Vec<Record>,
    ) -> Result<(), Error> {
        let (namespace, is_operation) = (namespace(event), |name| {
            event.get_str("operationType").is_ok_and(|operation| operation == name)
        });
        let value =
            match if self.has_only_documents { event.get_document("fullDocument").ok() } else { Some(event) }
            {
                _ if is_operation("invalidate") => return Ok(()),
                _ if namespace[0].is_empty() => {
                    return Err(Error::data(
                        "An event has no topic, because the pipeline has removed its field ns",
                    ));
                }
                Some(document) if self.infers && self.value_format == "schema" => {
                    self.data(&infer("default", &[document.into()]).with_optional(false), document)?
                }
                Some(document) => self.data(&self.value_schema, document)?,
                None if self.has_tombstones && is_operation("delete") => Data::default(),
                None => return Ok(()),
            };

        let key = match event.get_document("documentKey") {
            _ if self.key_format == "schema" => self.data(&self.key_schema, event)?,
            Ok(key) if self.has_document_keys => self.data(&self.key_schema, key)?,
            _ => self.data(
                &self.key_schema,
                &rawdoc! {"_id": event.get_document("_id").map_err(Error::data)?.to_owned()},
            )?,
        };
        into.push(Record::new(self.topic(namespace).into(), key, value));
        Ok(())
    }
}
