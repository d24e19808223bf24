//! `schema.compatibility`: when a record with another schema is converted to the schema of the open files.

use klamm_connect_api::{Data, Kind, Schema, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compatibility {
    /// Never.
    None,
    /// If its schema is older. Without versions: if no field is lost.
    Backward,
    /// If its schema is newer. Without versions: whenever that is possible.
    Forward,
}

impl Compatibility {
    /// Converts `data` to `target`, if that is wanted and possible.
    pub(crate) fn apply(self, data: &mut Data, target: Option<&Schema>) {
        let Some((source, target)) = data.schema.as_ref().zip(target) else { return };
        let versions = source.version().zip(target.version()).map(|(source, target)| source.cmp(&target));
        let drops_fields = match (self, versions) {
            (Self::Backward, Some(order)) if order.is_lt() => true,
            (Self::Backward, order) if order.is_none_or(|order| order.is_eq()) => false,
            (Self::Forward, order) if order.is_none_or(|order| order.is_ge()) => true,
            _ => return,
        };
        if source != target
            && let Some(value) = (Projection { drops_fields }).value(source, &data.value, target)
        {
            *data = Data::new(target.clone(), value);
        }
    }
}

#[derive(Clone, Copy)]
struct Projection {
    drops_fields: bool,
}

impl Projection {
    fn value(self, source: &Schema, value: &Value, target: &Schema) -> Option<Value> {
        if value.is_null() {
            return if target.is_optional() { Some(Value::Null) } else { target.default_value().cloned() };
        }
        // A name can define the meaning of a number, as those of Debezium's times do.
        if source.name() != target.name() {
            return None;
        }
        match (source.kind(), value, target.kind()) {
            (Kind::Struct(_), Value::Struct(values), Kind::Struct(_)) => self.fields(source, values, target),
            (Kind::Array(source), Value::Array(elements), Kind::Array(target)) => elements
                .iter()
                .map(|it| self.value(source, it, target))
                .collect::<Option<_>>()
                .map(Value::Array),
            (Kind::Map(source_keys, source_values), Value::Map(entries), Kind::Map(keys, values)) => {
                let entry = |(key, value): &(Value, Value)| {
                    self.value(source_keys, key, keys).zip(self.value(source_values, value, values))
                };
                entries.iter().map(entry).collect::<Option<_>>().map(Value::Map)
            }
            (source, _, target) if source == target => Some(value.clone()),
            (_, _, target) => widened(value, target),
        }
    }

    fn fields(self, source: &Schema, values: &[Value], target: &Schema) -> Option<Value> {
        if !self.drops_fields && source.fields().iter().any(|field| target.position(&field.name).is_none()) {
            return None;
        }
        let fields = target.fields().iter().map(|field| match source.position(&field.name) {
            Some(at) => self.value(&source.fields()[at].schema, values.get(at)?, &field.schema),
            None => {
                field.schema.default_value().cloned().or(field.schema.is_optional().then_some(Value::Null))
            }
        });
        fields.collect::<Option<_>>().map(Value::Struct)
    }
}

/// Only the promotions that keep every value.
fn widened(value: &Value, target: &Kind) -> Option<Value> {
    Some(match (value, target) {
        (Value::Int8(number), Kind::Int16) => Value::Int16((*number).into()),
        (Value::Int8(number), Kind::Int32) => Value::Int32((*number).into()),
        (Value::Int16(number), Kind::Int32) => Value::Int32((*number).into()),
        (Value::Int32(number), Kind::Float64) => Value::Float64((*number).into()),
        (Value::Float32(number), Kind::Float64) => Value::Float64((*number).into()),
        (_, Kind::Int64) => Value::Int64(value.as_i64()?),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::Field;

    use super::*;

    fn old(version: Option<i32>) -> Data {
        let schema = Schema::new(Kind::Struct(vec![Field::new("id", Schema::new(Kind::Int32))]));
        Data::new(schema.with_version(version), Value::Struct(vec![Value::Int32(1)]))
    }

    fn new(id: Kind, version: Option<i32>, values: [Value; 2]) -> Data {
        let note = Schema::new(Kind::String).with_default("none".into());
        let schema =
            Schema::new(Kind::Struct(vec![Field::new("note", note), Field::new("id", Schema::new(id))]));
        Data::new(schema.with_version(version), Value::Struct(values.into()))
    }

    fn applied(compatibility: Compatibility, mut data: Data, target: &Data) -> Data {
        compatibility.apply(&mut data, target.schema.as_ref());
        data
    }

    #[test]
    fn records_are_converted_only_in_the_configured_direction() {
        for (first, second) in [(Some(1), Some(2)), (None, None)] {
            let wide = new(Kind::Int64, second, ["none".into(), Value::Int64(1)]);
            let noted = new(Kind::Int32, second, ["x".into(), Value::Int32(1)]);
            assert_eq!(applied(Compatibility::Backward, old(first), &wide), wide);
            assert_eq!(applied(Compatibility::Backward, noted.clone(), &old(first)), noted);
            assert_eq!(applied(Compatibility::Forward, noted, &old(first)), old(first));
            assert_eq!(applied(Compatibility::Forward, wide.clone(), &old(first)), wide);
            assert_eq!(applied(Compatibility::None, old(first), &wide), old(first));
        }
    }
}
