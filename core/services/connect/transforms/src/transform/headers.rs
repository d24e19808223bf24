//! `InsertHeader`, `DropHeaders` and `HeaderFrom`.

use klamm_connect_api::{ConfigDef, Data, Error, Header, Record, Schema, Settings, Validator};
use klamm_wire::Str;

use crate::budget::Growth;
use crate::cache::SchemaCache;
use crate::converter::literal;
use crate::entries;
use crate::plugin::{Invalid, Part};
use crate::transform::fields::{self, Defaults};
use crate::transform::{Outcome, Transform};

#[derive(Clone, Debug)]
pub(super) struct InsertHeader(Header);

impl Transform for InsertHeader {
    fn definition() -> ConfigDef {
        ConfigDef::default().key(fields::text_key("header", "The name of the header.").required()).key(
            fields::text_key("value.literal", "Its value, whose type is guessed from the text.").required(),
        )
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        let data = literal::parse(&fields::text(settings, "value.literal"));
        Ok(Self(Header { name: fields::text(settings, "header"), data }))
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        record.headers.push(self.0.clone());
        Ok(Outcome::Keep)
    }
}

#[derive(Clone, Debug)]
pub(super) struct DropHeaders(Vec<Str>);

impl Transform for DropHeaders {
    fn definition() -> ConfigDef {
        ConfigDef::default().key(fields::list_key("headers", "The names of the headers to remove."))
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        Ok(Self(fields::distinct(settings, "headers")))
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        record.headers.retain(|header| !self.0.contains(&header.name));
        Ok(Outcome::Keep)
    }
}

#[derive(Clone, Debug)]
pub(super) struct HeaderFrom {
    part: Part,
    fields: Vec<Str>,
    headers: Vec<Str>,
    moves: bool,
    defaults: Defaults,
    /// The schemas without the moved fields.
    schemas: SchemaCache<Schema>,
}

impl Transform for HeaderFrom {
    fn definition() -> ConfigDef {
        let operation =
            fields::text_key("operation", "move removes the fields, and copy keeps them.").required();
        ConfigDef::default()
            .key(fields::list_key("fields", "The fields whose values become headers."))
            .key(fields::list_key("headers", "The names of these headers, in the same order."))
            .key(operation.validator(Validator::OneOf(&["move", "copy"])))
            .key(Defaults::key())
    }

    fn new(settings: &Settings, part: Part) -> Result<Self, Invalid> {
        let [fields, headers] =
            ["fields", "headers"].map(|key| Vec::from_iter(settings.list(key).into_iter().map(Str::from)));
        if fields.len() != headers.len() {
            return Err(Invalid::new("headers", "it must have as many items as fields"));
        }
        let (moves, defaults) = (settings.is("operation", "move"), Defaults::new(settings));
        Ok(Self { part, fields, headers, moves, defaults, schemas: SchemaCache::default() })
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        let data = if self.part == Part::Key { &mut record.key } else { &mut record.value };
        let mut growth = Growth::default();
        for (field, name) in self.fields.iter().zip(&self.headers) {
            let copy = growth.copied(name, self.copy(data, field)?)?;
            record.headers.push(Header { name: name.clone(), data: copy });
        }
        if self.moves {
            self.remove(data)?;
        }
        Ok(Outcome::Keep)
    }
}

impl HeaderFrom {
    fn copy(&self, data: &mut Data, name: &str) -> Result<Data, Error> {
        let Some(schema) = &data.schema else {
            return Ok(Data::schemaless(entries::get(fields::require_map(&mut data.value)?, name)));
        };
        let values = fields::require_struct(schema, &mut data.value)?;
        let at = fields::require_field(schema, name)?;
        let field = &schema.fields()[at];
        Ok(Data::new(field.schema.clone(), self.defaults.or_default(field, values[at].clone())))
    }

    fn remove(&mut self, data: &mut Data) -> Result<(), Error> {
        let stays = |name: &str| !self.fields.iter().any(|field| **field == *name);
        let Some(schema) = &data.schema else {
            fields::require_map(&mut data.value)?.retain(|(key, _)| key.as_str().is_none_or(stays));
            return Ok(());
        };
        let updated = self.schemas.get(schema, || {
            fields::with_fields(
                schema,
                schema.fields().iter().filter(|field| stays(&field.name)).cloned().collect(),
            )
        })?;
        let mut names = schema.fields().iter().map(|field| &*field.name);
        self.defaults.fill(schema, &mut data.value)?.retain(|_| names.next().is_some_and(stays));
        data.schema = Some(updated.clone());
        Ok(())
    }
}
