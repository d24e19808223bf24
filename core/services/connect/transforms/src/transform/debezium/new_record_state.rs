//! `ExtractNewRecordState`, which replaces a change event by its row.

use std::mem;

use klamm_connect_api::{
    ConfigDef, ConfigKey, ConfigType, Data, Error, Field, Header, Kind, Record, Schema, Settings, Value,
};
use klamm_wire::Str;

use crate::budget::{Growth, schema_bytes};
use crate::cache::SchemaCache;
use crate::plugin::{Invalid, Part};
use crate::transform::debezium::{boolean_key, choice_key, envelope_schema, wrong_type};
use crate::transform::fields::{self, Defaults};
use crate::transform::{Outcome, Transform};

const MODE: &str = "delete.tombstone.handling.mode";
const MODES: &[&str] = &["drop", "tombstone", "delete-to-tombstone", "rewrite", "rewrite-with-tombstone"];
/// The prefixes of all added fields, or of all added headers. It is as much as a whole configuration may have.
const NAMES_BYTES_MAX: usize = 512 << 10;
const DELETED: &str = "__deleted";

#[derive(Clone, Debug)]
pub(in crate::transform) struct ExtractNewRecordState {
    pub(super) rules: Rules,
    route_field: Option<Str>,
    dropping: Option<Dropping>,
    plans: SchemaCache<Plan>,
}

#[derive(Clone, Debug)]
pub(super) struct Rules {
    pub(super) deletes: Deletes,
    keeps_tombstones: bool,
    defaults: Defaults,
    fields: Vec<Reference>,
    headers: Vec<Reference>,
}

/// What a delete event becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deletes {
    Dropped,
    /// A null with the schema of the row.
    Null,
    /// A null without a schema.
    Tombstone,
    /// The old row, with `__deleted`.
    Rewritten,
}

/// An item of `add.fields` or `add.headers`.
#[derive(Clone, Debug)]
struct Reference {
    /// The field of the envelope that contains the field.
    parent: Option<Str>,
    field: Str,
    new_name: Str,
}

/// A [`Reference`] in one schema.
#[derive(Clone, Debug)]
struct Addition {
    outer: usize,
    inner: Option<usize>,
    field: Field,
}

/// What follows from the schema of an envelope.
#[derive(Clone, Debug)]
struct Plan {
    before: RowPlan,
    after: RowPlan,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
}

#[derive(Clone, Debug)]
struct RowPlan {
    /// The position in the envelope.
    at: usize,
    original: Schema,
    /// With `__deleted` and the added fields.
    extended: Schema,
}

/// The keys `drop.fields.*`.
#[derive(Clone, Debug)]
struct Dropping {
    header: Str,
    includes_key: bool,
    keeps_required: bool,
}

impl Transform for ExtractNewRecordState {
    fn definition() -> ConfigDef {
        let list = |name, documentation| ConfigKey::new(name, ConfigType::List, documentation);
        let compatible = "Whether drop.fields.header.name leaves required fields.";
        ConfigDef::default()
            .key(choice_key(MODE, MODES, "What a delete and its tombstone become. The default is tombstone."))
            .key(list("add.fields", "Fields of the event to add, such as op, table or source.ts_ms:NAME."))
            .key(fields::text_key("add.fields.prefix", "The prefix of added fields.").default("__"))
            .key(list("add.headers", "Fields of the event to add as headers."))
            .key(fields::text_key("add.headers.prefix", "The prefix of added headers.").default("__"))
            .key(fields::text_key("route.by.field", "The column whose value becomes the topic."))
            .key(Defaults::key())
            .key(fields::text_key("drop.fields.header.name", "The header that lists the fields to remove."))
            .key(
                boolean_key("drop.fields.from.key", "Whether they are removed from the key too.")
                    .default("false"),
            )
            .key(boolean_key("drop.fields.keep.schema.compatible", compatible).default("true"))
            .key(boolean_key("drop.tombstones", "Replaced by delete.tombstone.handling.mode."))
            .key(choice_key(
                "delete.handling.mode",
                &["drop", "rewrite", "none"],
                "Replaced by delete.tombstone.handling.mode.",
            ))
            .key(list("add.source.fields", "Replaced by add.fields."))
            .key(boolean_key("operation.header", "Replaced by add.headers."))
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        let has_old_keys =
            settings.text("drop.tombstones").or(settings.text("delete.handling.mode")).is_some();
        Self::with_defaults(settings, has_old_keys)
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        if record.value.value.is_null() {
            return Ok(self.rules.tombstone(record));
        }
        let Some(schema) = envelope_schema(&record.value).cloned() else { return Ok(Outcome::Keep) };
        let plan = self.plans.get(&schema, || self.rules.plan(&schema))?;
        let mut envelope = mem::take(&mut record.value.value);
        let envelope = fields::require_struct(&schema, &mut envelope)?;
        let is_delete = envelope[plan.after.at].is_null();
        if is_delete && (envelope[plan.before.at].is_null() || self.rules.deletes == Deletes::Dropped) {
            return Ok(Outcome::Drop);
        }
        let mut growth = Growth::default();
        for addition in &plan.headers {
            let data = addition.copy(envelope, &mut growth)?;
            record.headers.push(Header { name: addition.field.name.clone(), data });
        }
        let added = plan.fields.iter().map(|addition| Ok(addition.copy(envelope, &mut growth)?.value));
        let added: Vec<Value> = added.collect::<Result<_, Error>>()?;
        let row_plan = if is_delete { &plan.before } else { &plan.after };
        let mut row = mem::take(&mut envelope[row_plan.at]);
        let columns = fields::require_struct(&row_plan.original, &mut row)?;
        if let Some(name) = &self.route_field {
            // A default value counts only where the rewrite has already put it into the row.
            let is_filled = self.rules.deletes == Deletes::Rewritten && self.rules.defaults.0 && !is_delete;
            let at = fields::require_field(&row_plan.original, name)?;
            let value = Defaults(is_filled).or_default(&row_plan.original.fields()[at], columns[at].clone());
            route(record, name, value)?;
        }
        record.value = match self.rules.deletes {
            Deletes::Null if is_delete => Data::new(plan.after.original.clone(), Value::Null),
            Deletes::Tombstone if is_delete => Data::default(),
            _ => self.rules.extend(row_plan, row, is_delete, added)?,
        };
        if let Some(dropping) = &self.dropping {
            dropping.apply(record)?;
        }
        Ok(Outcome::Keep)
    }
}

impl ExtractNewRecordState {
    /// With `has_old_defaults`, deletes and tombstones are dropped unless a key says otherwise, as before Debezium 2.5.
    pub(in crate::transform) fn with_defaults(
        settings: &Settings,
        has_old_defaults: bool,
    ) -> Result<Self, Invalid> {
        let (deletes, keeps_tombstones) = match settings.text(MODE).map(str::to_ascii_lowercase).as_deref() {
            Some("drop") => (Deletes::Dropped, false),
            Some("delete-to-tombstone") => (Deletes::Tombstone, false),
            Some("rewrite") => (Deletes::Rewritten, false),
            Some("rewrite-with-tombstone") => (Deletes::Rewritten, true),
            None if has_old_defaults => (old_deletes(settings), settings.is("drop.tombstones", "false")),
            _ => (Deletes::Null, false),
        };
        let mut added = references(settings, "add.fields", &fields::text(settings, "add.fields.prefix"))?;
        added.extend(settings.list("add.source.fields").into_iter().map(|name| Reference {
            parent: Some("source".into()),
            field: name.into(),
            new_name: format!("__{name}").into(),
        }));
        let mut headers = references(settings, "add.headers", &fields::text(settings, "add.headers.prefix"))?;
        if settings.boolean("operation.header") {
            headers.push(Reference {
                parent: None,
                field: "op".into(),
                new_name: "__debezium-operation".into(),
            });
        }
        let name = |key| Some(fields::text(settings, key)).filter(|name| !name.is_empty());
        let dropping = name("drop.fields.header.name").map(|header| Dropping {
            header,
            includes_key: settings.boolean("drop.fields.from.key"),
            keeps_required: settings.boolean("drop.fields.keep.schema.compatible"),
        });
        let rules =
            Rules { deletes, keeps_tombstones, defaults: Defaults::new(settings), fields: added, headers };
        Ok(Self { rules, route_field: name("route.by.field"), dropping, plans: SchemaCache::default() })
    }
}

impl Rules {
    /// The fields, and the headers, that are added from a change event.
    pub(super) fn additions(&self, schema: &Schema, envelope: &[Value]) -> Result<[Vec<Header>; 2], Error> {
        let mut growth = Growth::default();
        let mut copy = |references: &[Reference]| -> Result<Vec<Header>, Error> {
            let found = references.iter().filter_map(|reference| reference.resolve(schema).transpose());
            found
                .map(|found| {
                    found.and_then(|addition| {
                        Ok(Header { data: addition.copy(envelope, &mut growth)?, name: addition.field.name })
                    })
                })
                .collect()
        };
        Ok([copy(&self.fields)?, copy(&self.headers)?])
    }

    pub(super) fn tombstone(&self, record: &mut Record) -> Outcome {
        if !self.keeps_tombstones {
            return Outcome::Drop;
        }
        record.headers.extend(self.headers.iter().filter(|header| &*header.field == "op").map(|header| {
            Header { name: header.new_name.clone(), data: Data::new(Schema::new(Kind::String), "d".into()) }
        }));
        Outcome::Keep
    }

    fn plan(&self, envelope: &Schema) -> Result<Plan, Error> {
        let mut growth = Growth::default();
        let mut resolve = |references: &[Reference]| -> Result<Vec<Addition>, Error> {
            let found = references.iter().filter_map(|reference| reference.resolve(envelope).transpose());
            let mut charged =
                |addition: Addition| growth.add(schema_bytes(&addition.field.schema)).map(|()| addition);
            found.map(|addition| addition.and_then(&mut charged)).collect()
        };
        let added = resolve(&self.fields)?;
        let row = |name| {
            let at = fields::require_field(envelope, name)?;
            let original = envelope.fields()[at].schema.clone();
            let mut all = fields::require_struct_schema(&original)?.to_vec();
            if self.deletes == Deletes::Rewritten {
                all.push(Field::new(DELETED, Schema::optional(Kind::String)));
            }
            all.extend(added.iter().map(|addition| addition.field.clone()));
            Ok::<_, Error>(RowPlan { at, extended: fields::with_fields(&original, all)?, original })
        };
        Ok(Plan {
            before: row("before")?,
            after: row("after")?,
            headers: resolve(&self.headers)?,
            fields: added,
        })
    }

    fn extend(
        &self,
        plan: &RowPlan,
        mut row: Value,
        is_delete: bool,
        added: Vec<Value>,
    ) -> Result<Data, Error> {
        let is_rewritten = self.deletes == Deletes::Rewritten;
        let columns = Defaults(is_rewritten && self.defaults.0).fill(&plan.original, &mut row)?;
        if is_rewritten {
            columns.push(if is_delete { "true" } else { "false" }.into());
        }
        columns.extend(added);
        Ok(Data::new(plan.extended.clone(), row))
    }
}

impl Reference {
    /// Parses `[STRUCT.]FIELD[:NAME]`.
    fn parse(item: &str, prefix: &str) -> Option<Self> {
        let (path, new_name) = item.split_once(':').map_or((item, None), |(path, name)| (path, Some(name)));
        let (parent, field) = match path.split_once('.') {
            Some((parent, field)) => (Some(parent), field),
            None if matches!(path, "op" | "ts_ms" | "ts_us" | "ts_ns") => (None, path),
            None if matches!(path, "id" | "total_order" | "data_collection_order") => {
                (Some("transaction"), path)
            }
            None => (Some("source"), path),
        };
        let new_name = new_name.map_or_else(|| path.replace('.', "_"), str::to_owned);
        let is_valid =
            !field.is_empty() && !field.contains('.') && !new_name.is_empty() && !new_name.contains(':');
        let new_name = format!("{prefix}{new_name}").into();
        is_valid.then(|| Self { parent: parent.map(Str::from), field: field.into(), new_name })
    }

    /// A field that its parent lacks is taken from the envelope, or else left out.
    fn resolve(&self, envelope: &Schema) -> Result<Option<Addition>, Error> {
        let addition = |outer, inner, field: &Field| {
            let schema = field.schema.clone().with_default(Value::Null).with_optional(true);
            Addition { outer, inner, field: Field::new(self.new_name.clone(), schema) }
        };
        if let Some(parent) = &self.parent {
            let outer = fields::require_field(envelope, parent)?;
            let parent = &envelope.fields()[outer].schema;
            if let Some(inner) = parent.position(&self.field) {
                return Ok(Some(addition(outer, Some(inner), &parent.fields()[inner])));
            }
        }
        Ok(envelope.position(&self.field).map(|outer| addition(outer, None, &envelope.fields()[outer])))
    }
}

impl Addition {
    fn value(&self, envelope: &[Value]) -> Value {
        match (&envelope[self.outer], self.inner) {
            (value, None) => value.clone(),
            (Value::Struct(values), Some(inner)) => values.get(inner).cloned().unwrap_or_default(),
            _ => Value::Null,
        }
    }

    fn copy(&self, envelope: &[Value], growth: &mut Growth) -> Result<Data, Error> {
        growth.copied(&self.field.name, Data::new(self.field.schema.clone(), self.value(envelope)))
    }
}

impl Dropping {
    fn apply(&self, record: &mut Record) -> Result<(), Error> {
        let header = record.headers.iter().find(|header| header.name == self.header);
        let names = match header.map(|header| &header.data.value) {
            None | Some(Value::Null) => return Ok(()),
            Some(Value::Array(names)) => names,
            Some(_) => {
                return Err(Error::data(format!("the header {} must be a list of names", self.header)));
            }
        };
        if self.includes_key {
            self.remove(&mut record.key, names)?;
        }
        self.remove(&mut record.value, names)
    }

    fn remove(&self, data: &mut Data, names: &[Value]) -> Result<(), Error> {
        let Some(schema) = data.schema.as_ref().filter(|_| !data.value.is_null()) else { return Ok(()) };
        let mut stays = vec![true; schema.fields().len()];
        for at in names.iter().filter_map(|name| schema.position(name.as_str()?)) {
            stays[at] = self.keeps_required && !schema.fields()[at].schema.is_optional();
        }
        if stays.contains(&false) {
            let mut flags = stays.iter();
            Defaults(true).fill(schema, &mut data.value)?.retain(|_| flags.next() == Some(&true));
            let kept = schema.fields().iter().zip(stays).filter(|(_, stays)| *stays);
            data.schema = Some(fields::with_fields(schema, kept.map(|(field, _)| field.clone()).collect())?);
        }
        Ok(())
    }
}

fn old_deletes(settings: &Settings) -> Deletes {
    if settings.is("delete.handling.mode", "rewrite") {
        Deletes::Rewritten
    } else if settings.is("delete.handling.mode", "none") {
        Deletes::Null
    } else {
        Deletes::Dropped
    }
}

fn references(settings: &Settings, key: &'static str, prefix: &str) -> Result<Vec<Reference>, Invalid> {
    let invalid =
        |item| Invalid::new(key, format!("\"{item}\" does not have the form [STRUCT.]FIELD[:NAME]"));
    let items = settings.list(key);
    if items.len() * prefix.len() > NAMES_BYTES_MAX {
        return Err(Invalid::new(
            key,
            format!("its names repeat their prefix in more than {NAMES_BYTES_MAX} bytes"),
        ));
    }
    items.into_iter().map(|item| Reference::parse(item, prefix).ok_or_else(|| invalid(item))).collect()
}

fn route(record: &mut Record, name: &str, value: Value) -> Result<(), Error> {
    match value {
        Value::String(topic) if !topic.trim().is_empty() => record.topic = topic,
        Value::String(_) | Value::Null => {}
        other => return Err(wrong_type(name, "a string", &other)),
    }
    Ok(())
}
