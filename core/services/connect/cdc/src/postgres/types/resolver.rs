//! The schema and the codec of each type.

use std::collections::BTreeMap;

use klamm_connect_api::{Kind, Schema, Value};

use super::{Codec, defaults};
use crate::debezium::types::{self, named};
use crate::debezium::{Column, DecimalMode, Fraction, SourceType, required};
use crate::postgres::catalog::{Attribute, Server, Type, TypeKind};
use crate::postgres::config::Settings;

/// The length that JDBC reports for a type without a limit.
const UNLIMITED: i64 = i32::MAX as i64;
/// Domains and arrays may be nested this deep.
const DEPTH_MAX: usize = 64;

const TEXT_TYPES: &[&str] =
    &["text", "varchar", "bpchar", "char", "name", "citext", "inet", "cidr", "macaddr", "macaddr8", "isbn"];
const RANGE_TYPES: &[&str] = &["int4range", "int8range", "numrange", "tsrange", "tstzrange", "daterange"];

pub(crate) struct Resolver<'a> {
    settings: &'a Settings,
    money_scale: i32,
    types: &'a BTreeMap<u32, Type>,
}

impl<'a> Resolver<'a> {
    pub(crate) fn new(settings: &'a Settings, server: &Server, types: &'a BTreeMap<u32, Type>) -> Self {
        Self { settings, money_scale: server.money_scale, types }
    }

    /// A column of an unsupported type has no codec.
    pub(crate) fn column(&self, attribute: &Attribute) -> (Column, Option<Codec>) {
        let known = self.types.get(&attribute.type_oid);
        let type_name = known.map_or("text", |it| &it.name);
        let resolved = self.resolve(attribute.type_oid, attribute.modifier, 0);
        let schema = resolved.as_ref().map(|(schema, codec)| {
            let default = attribute.default.as_deref().and_then(|expression| match known?.kind {
                TypeKind::Base => defaults::of_builtin(type_name, codec, expression),
                TypeKind::Enum(_) if expression.starts_with('\'') => {
                    Some(defaults::constant(expression)?.as_str().into())
                }
                _ => None,
            });
            schema.clone().with_default(default.unwrap_or(Value::Null))
        });
        let unsupported = || {
            format!(
                "has the type {type_name}, which is not supported. Add the column to column.exclude.list, or set \
                 include.unknown.datatypes=true to deliver its text as bytes"
            )
        };
        let column = Column {
            name: attribute.name.clone(),
            schema: schema.ok_or_else(unsupported),
            is_optional: attribute.is_optional,
            source_type: self.source_type(type_name, attribute),
        };
        (column, resolved.map(|(_, codec)| codec))
    }

    /// The type as the JDBC driver reports it.
    fn source_type(&self, name: &str, attribute: &Attribute) -> SourceType {
        let (length, scale) = match self.types.get(&attribute.type_oid).map(|it| &it.kind) {
            Some(TypeKind::Domain(base, modifier)) => {
                size(self.types.get(base).map_or(name, |it| &it.name), *modifier)
            }
            _ => size(name, attribute.modifier),
        };
        let is_serial = attribute.default.as_ref().is_some_and(|default| default.contains("nextval("));
        let name = match name {
            "int2" if is_serial => "smallserial",
            "int4" if is_serial => "serial",
            "int8" if is_serial => "bigserial",
            name => name,
        };
        SourceType { name: name.into(), length: Some(length), scale }
    }

    fn resolve(&self, oid: u32, modifier: i32, depth: usize) -> Option<(Schema, Codec)> {
        // A type that has been dropped since a change was made is most often an enum.
        let Some(Type { name, kind }) = self.types.get(&oid) else {
            return Some((Schema::new(Kind::String), Codec::Text));
        };
        let known = match kind {
            _ if depth > DEPTH_MAX => None,
            TypeKind::Base => self
                .number(name, modifier)
                .or_else(|| self.temporal(name, modifier))
                .or_else(|| self.other(name, modifier)),
            TypeKind::Domain(base, modifier) => self.resolve(*base, *modifier, depth + 1),
            TypeKind::Enum(labels) => Some((types::enumeration(labels), Codec::Text)),
            TypeKind::Range if RANGE_TYPES.contains(&&**name) => {
                Some((Schema::new(Kind::String), Codec::Text))
            }
            // The elements of an array of boxes are separated by semicolons.
            TypeKind::Array(element) if &**name != "_box" => self.array(*element, modifier, depth + 1),
            _ => None,
        };
        let binary = self.settings.options.binary;
        known.or_else(|| {
            self.settings
                .is_on("include.unknown.datatypes")
                .then(|| (binary.schema(), Codec::Unknown(binary)))
        })
    }

    /// As in Debezium, the elements of an array of enums are required. The first null makes them optional.
    fn array(&self, element: u32, modifier: i32, depth: usize) -> Option<(Schema, Codec)> {
        let (schema, codec) = self.resolve(element, modifier, depth)?;
        let is_enum = self.types.get(&element).is_some_and(|it| matches!(it.kind, TypeKind::Enum(_)));
        Some((Schema::new(Kind::Array(schema.with_optional(!is_enum))), Codec::Array(Box::new(codec))))
    }

    fn number(&self, name: &str, modifier: i32) -> Option<(Schema, Codec)> {
        let mode = self.settings.options.decimal;
        Some(match name {
            "int2" => (Schema::new(Kind::Int16), Codec::Int16),
            "int4" => (Schema::new(Kind::Int32), Codec::Int32),
            "int8" | "oid" => (Schema::new(Kind::Int64), Codec::Int64),
            "float4" => (Schema::new(Kind::Float32), Codec::Float32),
            "float8" => (Schema::new(Kind::Float64), Codec::Float64),
            "numeric" => match digits(modifier) {
                Some((precision, scale)) => {
                    (mode.schema(Some(precision), scale), Codec::Numeric(mode, Some(scale)))
                }
                None if mode == DecimalMode::Precise => {
                    (variable_scale_decimal(), Codec::Numeric(mode, None))
                }
                None => (mode.schema(None, 0), Codec::Numeric(mode, None)),
            },
            "money" => {
                let scale = self.settings.options.settings.integer("money.fraction.digits")? as i32;
                (mode.schema(None, scale), Codec::Money(mode, self.money_scale, scale))
            }
            _ => return None,
        })
    }

    fn temporal(&self, name: &str, modifier: i32) -> Option<(Schema, Codec)> {
        let (mode, precision) = (self.settings.options.time, fraction_digits(modifier));
        Some(match name {
            "date" => (mode.date().schema(), Codec::Date(mode.date())),
            "time" => (mode.time(precision).schema(), Codec::Time(mode.time(precision))),
            "timestamp" => (mode.timestamp(precision).schema(), Codec::Timestamp(mode.timestamp(precision))),
            "timetz" => (named(Kind::String, "io.debezium.time.ZonedTime"), Codec::TimeTz),
            "timestamptz" => (types::zoned_timestamp(), Codec::TimestampTz(Fraction::Digits(precision))),
            "interval" if self.settings.is("interval.handling.mode", "string") => {
                (named(Kind::String, "io.debezium.time.Interval"), Codec::IntervalText)
            }
            "interval" => (named(Kind::Int64, "io.debezium.time.MicroDuration"), Codec::IntervalMicros),
            _ => return None,
        })
    }

    fn other(&self, name: &str, modifier: i32) -> Option<(Schema, Codec)> {
        let binary = self.settings.options.binary;
        let text = |name: &str| named(Kind::String, &format!("io.debezium.data.{name}"));
        let vector = |name: &str, kind, element| {
            let schema = named(Kind::Array(Schema::new(kind)), &format!("io.debezium.data.{name}"));
            (schema, Codec::Vector(Box::new(element)))
        };
        Some(match name {
            _ if TEXT_TYPES.contains(&name) => (Schema::new(Kind::String), Codec::Text),
            "bool" => (Schema::new(Kind::Boolean), Codec::Boolean),
            "bit" | "varbit" if modifier == 1 => (Schema::new(Kind::Boolean), Codec::Boolean),
            "bit" | "varbit" => {
                (types::bits(if modifier < 0 { UNLIMITED } else { modifier.into() }), Codec::Bits)
            }
            "bytea" => (binary.schema(), Codec::Bytea(binary)),
            "json" | "jsonb" => (types::json(), Codec::Text),
            "uuid" => (text("Uuid"), Codec::Uuid),
            "xml" => (text("Xml"), Codec::Text),
            "ltree" => (text("Ltree"), Codec::Text),
            "tsvector" => (text("Tsvector"), Codec::Text),
            "point" => (types::point(), Codec::Point),
            "geometry" => (types::geometry(), Codec::Geometry),
            "geography" => (types::geography(), Codec::Geography),
            "hstore" if self.settings.is("hstore.handling.mode", "map") => (
                Schema::new(Kind::Map(Schema::new(Kind::String), Schema::optional(Kind::String))),
                Codec::HstoreMap,
            ),
            "hstore" => (types::json(), Codec::HstoreJson),
            "vector" => vector("DoubleVector", Kind::Float64, Codec::Float64),
            "halfvec" => vector("FloatVector", Kind::Float32, Codec::Float32),
            _ => return None,
        })
    }
}

/// The precision and the scale of a `numeric`. The scale has 11 bits and a sign.
fn digits(modifier: i32) -> Option<(u32, i32)> {
    let packed = modifier.checked_sub(4).filter(|packed| *packed >= 0)?;
    Some(((packed >> 16).cast_unsigned(), ((packed & 0x7ff) ^ 1024) - 1024))
}

fn fraction_digits(modifier: i32) -> u8 {
    u8::try_from(modifier).unwrap_or(6).min(6)
}

fn variable_scale_decimal() -> Schema {
    let fields = vec![required("scale", Kind::Int32), required("value", Kind::Bytes)];
    named(Kind::Struct(fields), "io.debezium.data.VariableScaleDecimal")
        .with_doc(Some("Variable scaled decimal".into()))
}

/// The length and the scale that the JDBC driver reports.
fn size(name: &str, modifier: i32) -> (i64, Option<i64>) {
    let fraction = i64::from(fraction_digits(modifier));
    let with_fraction = |length: i64| (length + fraction + i64::from(fraction > 0), fraction);
    let (length, scale) = match name.trim_start_matches('_') {
        "bool" | "char" => (1, 0),
        "int2" => (5, 0),
        "int4" | "oid" => (10, 0),
        "int8" => (19, 0),
        "float4" => (8, 8),
        "float8" => (17, 17),
        "numeric" => match digits(modifier) {
            Some((precision, scale)) => (precision.into(), scale.into()),
            None => return (0, None),
        },
        "varchar" | "bpchar" if modifier >= 4 => (i64::from(modifier) - 4, 0),
        "bit" | "varbit" if modifier > 0 => (modifier.into(), 0),
        "date" => (13, 0),
        "time" => with_fraction(8),
        "timetz" => with_fraction(14),
        "timestamp" => with_fraction(22),
        "timestamptz" => with_fraction(28),
        "interval" => (49, 6),
        _ => (UNLIMITED, 0),
    };
    (length, Some(scale))
}
