//! Types of the data model.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_wire::Str;

use crate::model::Value;

/// A type with its metadata. Cloning is cheap, and so is comparing a schema with its clone.
#[derive(Clone, Debug)]
pub struct Schema(Arc<Inner>);

#[derive(Clone, Debug, PartialEq)]
struct Inner {
    kind: Kind,
    is_optional: bool,
    default: Option<Value>,
    name: Option<Str>,
    version: Option<i32>,
    doc: Option<Str>,
    parameters: Vec<(Str, Str)>,
    /// The positions of a struct's fields.
    positions: BTreeMap<Str, usize>,
}

/// The type of a [`Schema`]. Each has the [`Value`] of the same name.
///
/// The logical types of Kafka Connect are kinds of their own. Their schemas do not repeat Connect's name for the type, or the
/// parameters `scale` and `connect.decimal.precision`.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Kind {
    /// True or false.
    Boolean,
    /// An 8-bit integer.
    Int8,
    /// A 16-bit integer.
    Int16,
    /// A 32-bit integer.
    Int32,
    /// A 64-bit integer.
    Int64,
    /// A 32-bit floating-point number.
    Float32,
    /// A 64-bit floating-point number.
    Float64,
    /// Unicode text.
    String,
    /// Bytes.
    Bytes,
    /// An exact decimal number.
    Decimal {
        /// The number of digits, if it is limited.
        precision: Option<u32>,
        /// The number of digits after the point.
        scale: i32,
    },
    /// A day.
    Date,
    /// A time of day, in milliseconds.
    Time,
    /// An instant, in milliseconds.
    Timestamp,
    /// A list of elements.
    Array(Schema),
    /// Keys and values.
    Map(Schema, Schema),
    /// Fields with distinct names.
    Struct(Vec<Field>),
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// The name.
    pub name: Str,
    /// The type.
    pub schema: Schema,
}

impl Field {
    /// A field.
    pub fn new(name: impl Into<Str>, schema: Schema) -> Self {
        Self { name: name.into(), schema }
    }
}

impl Kind {
    /// The name that Kafka Connect gives a logical type.
    pub fn logical_name(&self) -> Option<&'static str> {
        match self {
            Self::Decimal { .. } => Some("org.apache.kafka.connect.data.Decimal"),
            Self::Date => Some("org.apache.kafka.connect.data.Date"),
            Self::Time => Some("org.apache.kafka.connect.data.Time"),
            Self::Timestamp => Some("org.apache.kafka.connect.data.Timestamp"),
            _ => None,
        }
    }
}

impl PartialEq for Schema {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

impl Schema {
    /// A required type without metadata.
    pub fn new(kind: Kind) -> Self {
        let positions = match &kind {
            Kind::Struct(fields) => {
                fields.iter().enumerate().map(|(at, field)| (field.name.clone(), at)).collect()
            }
            _ => BTreeMap::new(),
        };
        let (default, name, version, doc) = (None, None, None, None);
        let parameters = Vec::new();
        Self(Arc::new(Inner { kind, is_optional: false, default, name, version, doc, parameters, positions }))
    }

    /// An optional type without metadata.
    pub fn optional(kind: Kind) -> Self {
        Self::new(kind).with_optional(true)
    }

    /// Another type with the metadata of this one, except its default value.
    #[must_use]
    pub fn with_kind(&self, kind: Kind) -> Self {
        Self::new(kind).changed(|it| {
            (it.is_optional, it.version) = (self.0.is_optional, self.0.version);
            (it.name, it.doc) = (self.0.name.clone(), self.0.doc.clone());
            it.parameters = self.0.parameters.clone();
        })
    }

    /// Sets whether null is a value of the type.
    #[must_use]
    pub fn with_optional(self, is_optional: bool) -> Self {
        self.changed(|it| it.is_optional = is_optional)
    }

    /// Sets the default value. Null means none.
    #[must_use]
    pub fn with_default(self, default: Value) -> Self {
        self.changed(|it| it.default = Some(default).filter(|value| !value.is_null()))
    }

    /// Sets the name.
    #[must_use]
    pub fn with_name(self, name: Option<Str>) -> Self {
        self.changed(|it| it.name = name)
    }

    /// Sets the version.
    #[must_use]
    pub fn with_version(self, version: Option<i32>) -> Self {
        self.changed(|it| it.version = version)
    }

    /// Sets the documentation.
    #[must_use]
    pub fn with_doc(self, doc: Option<Str>) -> Self {
        self.changed(|it| it.doc = doc)
    }

    /// Sets the parameters, whose keys are distinct.
    #[must_use]
    pub fn with_parameters(self, parameters: Vec<(Str, Str)>) -> Self {
        self.changed(|it| it.parameters = parameters)
    }

    /// The type.
    pub fn kind(&self) -> &Kind {
        &self.0.kind
    }

    /// Whether null is a value of the type.
    pub fn is_optional(&self) -> bool {
        self.0.is_optional
    }

    /// The default value, which is never null.
    pub fn default_value(&self) -> Option<&Value> {
        self.0.default.as_ref()
    }

    /// The name.
    pub fn name(&self) -> Option<&Str> {
        self.0.name.as_ref()
    }

    /// The version.
    pub fn version(&self) -> Option<i32> {
        self.0.version
    }

    /// The documentation.
    pub fn doc(&self) -> Option<&Str> {
        self.0.doc.as_ref()
    }

    /// The parameters, in order.
    pub fn parameters(&self) -> &[(Str, Str)] {
        &self.0.parameters
    }

    /// The fields of a struct. Empty for other types.
    pub fn fields(&self) -> &[Field] {
        match self.kind() {
            Kind::Struct(fields) => fields,
            _ => &[],
        }
    }

    /// The position of a field in [`Schema::fields`].
    pub fn position(&self, field: &str) -> Option<usize> {
        self.0.positions.get(field).copied()
    }

    fn changed(mut self, change: impl FnOnce(&mut Inner)) -> Self {
        change(Arc::make_mut(&mut self.0));
        self
    }
}
