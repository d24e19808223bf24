//! Adds and widens columns so that records fit.

use klamm_connect_api::{Error, Kind, Schema, Value};

use crate::datum::{VARIABLE_DECIMAL, View, is_same};
use crate::metadata::{Column, Primitive, Type};

/// Records whose names are data would otherwise add columns without an end.
const COLUMNS_MAX: i32 = 10_000;

pub(crate) struct Evolution<'a> {
    pub(crate) last_id: i32,
    /// Only a new table gets required columns.
    pub(crate) keeps_required: bool,
    pub(crate) ignores_case: bool,
    /// They stay required.
    pub(crate) identifiers: &'a [i32],
}

impl Evolution<'_> {
    pub(crate) fn merge(&mut self, columns: &mut Vec<Column>, view: View<'_>) -> Result<(), Error> {
        let may_be_null = |view: View<'_>| view.schema.map_or(view.value.is_null(), Schema::is_optional);
        for (index, column) in columns
            .iter_mut()
            .enumerate()
            .filter(|(_, column)| column.required && !self.identifiers.contains(&column.id))
        {
            column.required = !may_be_null(view.field(index, &column.name, self.ignores_case));
        }

        for (index, (name, field)) in view.members().enumerate() {
            let is_its = |at: &usize| is_same(name, &columns[*at].name, self.ignores_case);
            if let Some(at) = (index..columns.len()).chain(0..columns.len()).find(is_its) {
                self.widen(&mut columns[at].kind, field)?;
            } else if let Some(kind) = self.infer(field)? {
                columns.push(Column {
                    id: self.next_id()?,
                    name: name.into(),
                    required: self.is_required(field),
                    kind,
                    doc: None,
                });
            }
        }
        Ok(())
    }

    fn widen(&mut self, kind: &mut Type, view: View<'_>) -> Result<(), Error> {
        match kind {
            _ if view.schema.is_none() && view.value.is_null() => {}
            Type::Struct { fields } => self.merge(fields, view)?,
            Type::List { element, .. } | Type::Map { value: element, .. } => {
                elements(view).try_for_each(|inner| self.widen(element, inner))?
            }
            Type::Primitive(old) => match (*old, view.schema.and_then(|_| primitive(view))) {
                (Primitive::Int, Some(new @ Primitive::Long))
                | (Primitive::Float, Some(new @ Primitive::Double)) => *old = new,

                _ => {}
            },
        }
        Ok(())
    }

    /// `None` if nothing tells the type, as for a null or an empty array without a schema.
    fn infer(&mut self, view: View<'_>) -> Result<Option<Type>, Error> {
        let mut kind = match (primitive(view), view.schema.map(Schema::kind), view.value) {
            (Some(kind), ..) => return Ok(Some(Type::Primitive(kind))),
            (_, Some(Kind::Map(keys, _)), _) => {
                let Some((key, value)) = self
                    .infer(View { schema: Some(keys), value: &Value::Null })?
                    .zip(self.infer(view.inner(&Value::Null))?)
                else {
                    return Ok(None);
                };
                return Ok(Some(Type::Map {
                    key_id: self.next_id()?,
                    key: key.into(),
                    value_id: self.next_id()?,
                    value: value.into(),
                    value_required: false,
                }));
            }
            (_, Some(Kind::Array(_)), _) | (_, _, Value::Array(_)) => {
                let Some(element) = elements(view).find_map(|inner| self.infer(inner).transpose()) else {
                    return Ok(None);
                };
                Type::List { element_id: self.next_id()?, element: element?.into(), element_required: false }
            }
            _ => Type::Struct { fields: Vec::new() },
        };
        self.widen(&mut kind, view)?;
        Ok(Some(kind).filter(|kind| !matches!(kind, Type::Struct { fields } if fields.is_empty())))
    }

    fn is_required(&self, view: View<'_>) -> bool {
        self.keeps_required && view.schema.is_some_and(|schema| !schema.is_optional())
    }

    fn next_id(&mut self) -> Result<i32, Error> {
        self.last_id = Some(self.last_id.saturating_add(1))
            .filter(|id| *id <= COLUMNS_MAX)
            .ok_or_else(|| Error::data("It would have more than 10,000 columns"))?;
        Ok(self.last_id)
    }
}

fn elements(view: View<'_>) -> impl Iterator<Item = View<'_>> {
    let values = match view.value {
        Value::Array(values) if view.schema.is_none() => &values[..],
        _ => &[Value::Null],
    };
    values.iter().map(move |value| view.inner(value))
}

fn primitive(view: View<'_>) -> Option<Primitive> {
    Some(match (view.name().strip_prefix("io.debezium.time."), view.schema.map(Schema::kind), view.value) {
        (Some("Date"), ..) | (_, Some(Kind::Date), _) | (.., Value::Date(_)) => Primitive::Date,
        (Some("Timestamp" | "MicroTimestamp"), ..) => Primitive::Timestamp,
        (Some("ZonedTimestamp"), ..) | (_, Some(Kind::Timestamp), _) | (.., Value::Timestamp(_)) => {
            Primitive::Timestamptz
        }
        (_, Some(Kind::Time), _) | (.., Value::Time(_)) => Primitive::Time,
        (_, Some(Kind::Boolean), _) | (.., Value::Boolean(_)) => Primitive::Boolean,
        (_, Some(Kind::Int8 | Kind::Int16 | Kind::Int32), _) => Primitive::Int,
        (_, Some(Kind::Int64), _)
        | (.., Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_)) => Primitive::Long,
        (_, Some(Kind::Float32), _) => Primitive::Float,
        (_, Some(Kind::Float64), _) | (.., Value::Float32(_) | Value::Float64(_)) => Primitive::Double,
        (_, Some(Kind::Bytes), _) | (.., Value::Bytes(_)) => Primitive::Binary,
        (_, Some(Kind::Decimal { precision: None | Some(..=38), scale: scale @ 0..=38 }), _) => {
            Primitive::Decimal(38, *scale as u8)
        }
        (_, Some(Kind::String | Kind::Decimal { .. }), _) | (.., Value::String(_) | Value::Decimal(_)) => {
            Primitive::String
        }
        _ => return (view.name() == VARIABLE_DECIMAL).then_some(Primitive::String),
    })
}
