//! `EventRouter`, which turns a row of an outbox table into the event that it contains.

use std::mem;

use klamm_connect_api::{
    ConfigDef, ConfigKey, ConfigType, Data, Error, Field, Header, Record, Schema, Settings, Value,
};
use klamm_wire::Str;

use crate::budget::Growth;
use crate::plugin::{Invalid, Part};
use crate::transform::debezium::payload::Expansion;
use crate::transform::debezium::{boolean_key, choice_key, envelope_schema, field, wrong_type};
use crate::transform::router::RegexRouter;
use crate::transform::{Outcome, Transform, fields};

const PLACEMENT: &str = "table.fields.additional.placement";
const BEHAVIORS: &[&str] = &["warn", "error", "fatal"];

#[derive(Clone, Debug)]
pub(in crate::transform) struct EventRouter {
    columns: Columns,
    additions: Vec<Addition>,
    ignores_missing: bool,
    fails_on_update: bool,
    has_tombstones: bool,
    expansion: Option<Expansion>,
    router: RegexRouter,
    id_header: Str,
}

/// The names of the table's columns.
#[derive(Clone, Debug)]
struct Columns {
    id: Str,
    key: Str,
    payload: Str,
    route: Str,
    timestamp: Option<Str>,
    version: Option<Str>,
}

/// An item of `table.fields.additional.placement`.
#[derive(Clone, Debug)]
struct Addition {
    column: Str,
    placement: Placement,
    alias: Str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Placement {
    Header,
    Envelope,
    Partition,
}

/// A row of the outbox table.
#[derive(Clone, Copy)]
struct Row<'a> {
    schema: &'a Schema,
    values: &'a [Value],
}

impl Transform for EventRouter {
    fn definition() -> ConfigDef {
        let text = fields::text_key;
        let placement = "Further columns, as COLUMN:PLACEMENT[:NAME] with header, envelope or partition.";
        let missing = "Whether a missing column of table.fields.additional.placement is an error.";
        let replacement = text("route.topic.replacement", "The topic, which may refer to groups.");
        let empty = "Whether an event with a null or blank payload becomes a tombstone.";
        let updates = "An update of the table is dropped, or with fatal is an error.";
        let definition = ConfigDef::default()
            .key(text("table.field.event.id", "The column for the header id.").default("id"))
            .key(text("table.field.event.key", "The column for the key.").default("aggregateid"))
            .key(text("table.field.event.payload", "The column for the value.").default("payload"))
            .key(text("table.field.event.timestamp", "The column for the timestamp."))
            .key(text(
                "table.field.event.schema.version",
                "The column for the version of the envelope's schema.",
            ))
            .key(text(
                "table.field.event.type",
                "Accepted for compatibility: it has no effect in Debezium either.",
            ))
            .key(ConfigKey::new(PLACEMENT, ConfigType::List, placement))
            .key(choice_key("table.field.additional.missing", &["error", "ignore"], missing))
            .key(choice_key("table.op.invalid.behavior", BEHAVIORS, updates))
            .key(text("route.by.field", "The column that determines the topic.").default("aggregatetype"))
            .key(
                text("route.topic.regex", "A Java regular expression for its value.")
                    .default("(?<routedByValue>.*)"),
            )
            .key(replacement.default("outbox.event.${routedByValue}"))
            .key(boolean_key("route.tombstone.on.empty.payload", empty).default("false"))
            .key(choice_key(
                "debezium.op.invalid.behavior",
                BEHAVIORS,
                "Replaced by table.op.invalid.behavior.",
            ))
            .key(boolean_key(
                "table.fields.additional.error.on.missing",
                "Replaced by table.field.additional.missing.",
            ));
        Expansion::keys().into_iter().fold(definition, ConfigDef::key)
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        let either_is = |key, value, old_key, old_value| {
            settings.text(key).map_or_else(|| settings.is(old_key, old_value), |_| settings.is(key, value))
        };
        let columns = Columns {
            id: fields::text(settings, "table.field.event.id"),
            key: fields::text(settings, "table.field.event.key"),
            payload: fields::text(settings, "table.field.event.payload"),
            route: fields::text(settings, "route.by.field"),
            timestamp: settings.text("table.field.event.timestamp").map(Str::from),
            version: settings.text("table.field.event.schema.version").map(Str::from),
        };
        Ok(Self {
            columns,
            additions: settings.list(PLACEMENT).into_iter().map(Addition::parse).collect::<Result<_, _>>()?,
            ignores_missing: either_is(
                "table.field.additional.missing",
                "ignore",
                "table.fields.additional.error.on.missing",
                "false",
            ),
            fails_on_update: either_is(
                "table.op.invalid.behavior",
                "fatal",
                "debezium.op.invalid.behavior",
                "fatal",
            ),
            has_tombstones: settings.boolean("route.tombstone.on.empty.payload"),
            expansion: Expansion::new(settings),
            router: RegexRouter::with_keys(settings, "route.topic.regex", "route.topic.replacement")?,
            id_header: "id".into(),
        })
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        if record.value.value.is_null() {
            return Ok(Outcome::Drop);
        }
        let Some(schema) = envelope_schema(&record.value).cloned() else { return Ok(Outcome::Keep) };
        let mut envelope = mem::take(&mut record.value.value);
        let envelope = fields::require_struct(&schema, &mut envelope)?;
        match field(&schema, envelope, "op")?.value.as_str() {
            Some("u") if self.fails_on_update => {
                return Err(Error::data("a row of the outbox table was updated"));
            }
            Some("u" | "d") => return Ok(Outcome::Drop),
            _ => {}
        }
        let event_time = field(&schema, envelope, "ts_ms")?.value.as_i64();
        let at = fields::require_field(&schema, "after")?;
        let schema = &schema.fields()[at].schema;
        let row = Row { schema, values: fields::require_struct(schema, &mut envelope[at])? };
        record.timestamp = self.timestamp(row)?.or(event_time);
        self.route(record, row).map(|()| Outcome::Keep)
    }
}

impl EventRouter {
    fn route(&mut self, record: &mut Record, row: Row<'_>) -> Result<(), Error> {
        let route = match row.column(&self.columns.route)?.value {
            Value::String(route) => route,
            other => return Err(wrong_type(&self.columns.route, "a string", &other)),
        };
        record.headers.push(Header { name: self.id_header.clone(), data: row.column(&self.columns.id)? });
        record.key = row.column(&self.columns.key)?;
        let beside = self.place(record, row)?;
        let payload = self.payload(row)?;
        let is_empty =
            payload.value.is_null() || payload.value.as_str().is_some_and(|text| text.trim().is_empty());
        record.value = if is_empty && self.has_tombstones {
            Data::default()
        } else if self.additions.iter().any(|addition| addition.placement == Placement::Envelope) {
            self.wrap(row, &route, [("payload".into(), payload)].into_iter().chain(beside))?
        } else {
            payload
        };
        record.topic = self.router.route(&route)?.unwrap_or(route);
        Ok(())
    }

    /// Sets the headers and the partition. Returns the columns that go beside the payload.
    fn place(&self, record: &mut Record, row: Row<'_>) -> Result<Vec<(Str, Data)>, Error> {
        let (mut beside, mut growth) = (Vec::new(), Growth::default());
        record.partition = None;
        for Addition { column, placement, alias } in &self.additions {
            if self.ignores_missing && row.schema.position(column).is_none() {
                continue;
            }
            match placement {
                Placement::Header => record
                    .headers
                    .push(Header { name: alias.clone(), data: growth.copied(alias, row.column(column)?)? }),
                Placement::Envelope => {
                    beside.push((alias.clone(), growth.copied(alias, row.column(column)?)?))
                }
                Placement::Partition => record.partition = row.int32(column)?,
            }
        }
        Ok(beside)
    }

    fn payload(&self, row: Row<'_>) -> Result<Data, Error> {
        let payload = row.column(&self.columns.payload)?;
        let Some((expansion, text)) = self.expansion.as_ref().zip(payload.value.as_str()) else {
            return Ok(payload);
        };
        let mut growth = Growth::default();
        let expanded = expansion.expand(&self.columns.payload, text, &mut growth);
        growth.check().map(|()| expanded.unwrap_or(payload))
    }

    fn wrap(
        &self,
        row: Row<'_>,
        route: &str,
        parts: impl Iterator<Item = (Str, Data)>,
    ) -> Result<Data, Error> {
        let field = |(name, data): (Str, Data)| Some((Field::new(name, data.schema?), data.value));
        let (all, values) = parts.filter_map(field).unzip();
        let name = match row.schema.name().map(|name| (name, name.rsplit_once('.'))) {
            Some((_, Some((package, last)))) => format!("{package}.{route}.{last}"),
            Some((name, None)) => format!("{route}.{name}"),
            None => route.to_owned(),
        };
        let version = self.columns.version.as_ref().map_or(Ok(None), |column| row.int32(column))?;
        let schema =
            Schema::new(fields::struct_kind(all)?).with_name(Some(name.into())).with_version(version);
        Ok(Data::new(schema, Value::Struct(values)))
    }

    fn timestamp(&self, row: Row<'_>) -> Result<Option<i64>, Error> {
        let Some(column) = &self.columns.timestamp else { return Ok(None) };
        let Data { schema, value } = row.column(column)?;
        match (schema.as_ref().and_then(Schema::name).map(|name| &**name), value) {
            (_, Value::Null) => Ok(None),
            (_, Value::Timestamp(millis)) | (Some("io.debezium.time.Timestamp"), Value::Int64(millis)) => {
                Ok(Some(millis))
            }
            (Some("io.debezium.time.MicroTimestamp"), Value::Int64(micros)) => Ok(Some(micros / 1_000)),
            (Some("io.debezium.time.NanoTimestamp"), Value::Int64(nanos)) => Ok(Some(nanos / 1_000_000)),
            (_, other) => Err(wrong_type(column, "a timestamp without a time zone", &other)),
        }
    }
}

impl Addition {
    fn parse(item: &str) -> Result<Self, Invalid> {
        let invalid = || {
            Invalid::new(
                PLACEMENT,
                format!("\"{item}\" does not have the form COLUMN:header|envelope|partition[:NAME]"),
            )
        };
        let (column, placement, alias) = match item.split(':').map(str::trim).collect::<Vec<_>>()[..] {
            [column, placement] => (column, placement, column),
            [column, placement, alias] => (column, placement, alias),
            _ => return Err(invalid()),
        };
        let placement = match placement.to_ascii_lowercase().as_str() {
            _ if column.is_empty() || alias.is_empty() => return Err(invalid()),
            "header" => Placement::Header,
            "envelope" => Placement::Envelope,
            "partition" => Placement::Partition,
            _ => return Err(invalid()),
        };
        Ok(Self { column: column.into(), placement, alias: alias.into() })
    }
}

impl Row<'_> {
    fn column(self, name: &str) -> Result<Data, Error> {
        field(self.schema, self.values, name)
    }

    fn int32(self, name: &str) -> Result<Option<i32>, Error> {
        match self.column(name)?.value {
            Value::Null => Ok(None),
            Value::Int32(number) => Ok(Some(number)),
            other => Err(wrong_type(name, "an int32", &other)),
        }
    }
}
