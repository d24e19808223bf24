//! Constructing arrays, maps and structs, and reading their parts.

use klamm_schema::Value;
use klamm_sql_syntax::{Expr, Name, SqlError, SqlType, quote_name};

use super::checker::{Checked, Checker, NULL_HINT, Typed, bounded};
use crate::eval::Node;
use crate::value::{Rules, distinct_keys};

impl Checker<'_> {
    pub(super) fn array(&mut self, elements: &[Expr]) -> Checked {
        let elements = self.unified(&mut elements.iter())?;
        let ty = SqlType::array(element_type(&elements, "an array", "elements")?);
        match literals(&elements) {
            Some(values) => folded(Value::Array(values), ty),
            None => Ok(Typed::new(Node::Array(nodes(elements).collect()), bounded(ty)?)),
        }
    }

    pub(super) fn map(&mut self, entries: &[(Expr, Expr)]) -> Checked {
        let keys = self.unified(&mut entries.iter().map(|(key, _)| key))?;
        let values = self.unified(&mut entries.iter().map(|(_, value)| value))?;
        map(keys, values)
    }

    pub(super) fn structure(&mut self, fields: &[(Name, Expr)]) -> Checked {
        let (mut values, mut types) = (Vec::new(), Vec::new());
        for (name, expr) in fields {
            let value = self.check(expr)?;
            let untyped = || {
                SqlError::at(expr.span, format!("The field {name} is NULL and has no type"))
                    .with_hint(NULL_HINT)
            };
            types.push((name.as_str(), value.ty.clone().ok_or_else(untyped)?));
            values.push(value);
        }
        let ty = SqlType::structure(types);
        match literals(&values) {
            Some(values) => folded(Value::Struct(values), ty),
            None => Ok(Typed::new(Node::Struct(nodes(values).collect()), bounded(ty)?)),
        }
    }

    pub(super) fn field(&mut self, base: &Expr, name: &Name) -> Checked {
        let base = self.check(base)?;
        let Some(ty @ SqlType::Struct(fields)) = &base.ty else {
            return Err(SqlError::new(format!("Only a STRUCT has fields, but this is {}", base.type_name())));
        };
        match ty.field(name.as_str()) {
            Some((index, ty)) => Ok(Typed::new(Node::Field(Box::new(base.node), index), ty.clone())),
            None => Err(SqlError::at(name.span, format!("Could not find field {name} in {ty}"))
                .suggest(name.as_str(), fields.iter().map(|field| quote_name(&field.name)))),
        }
    }

    pub(super) fn subscript(&mut self, base: &Expr, index: &Expr) -> Checked {
        let base = self.check(base)?;
        subscript(base, self.check(index)?)
    }
}

fn subscript(base: Typed, index: Typed) -> Checked {
    match (&base.ty, &index.ty) {
        (Some(SqlType::Array(element)), Some(SqlType::Integer | SqlType::BigInt)) => {
            Ok(Typed::new(Node::Element(Box::new([base.node, index.node])), (**element).clone()))
        }
        (Some(SqlType::Array(_)), _) => Err(SqlError::new(format!(
            "The index of an array must be an integer, but is {}",
            index.type_name()
        ))),
        (Some(SqlType::Map(key, value)), _) => {
            let key = index.convert(key, Rules::Widen)?;
            Ok(Typed::new(Node::Entry(Box::new([base.node, key.node])), (**value).clone()))
        }
        _ => Err(SqlError::new(format!(
            "Only an ARRAY or a MAP takes a subscript, but this is {}",
            base.type_name()
        ))),
    }
}

fn map(keys: Vec<Typed>, values: Vec<Typed>) -> Checked {
    let ty = SqlType::map(element_type(&keys, "a map", "keys")?, element_type(&values, "a map", "values")?);
    match literals(&keys).zip(literals(&values)) {
        Some((keys, values)) => folded(Value::Map(distinct_keys(keys.into_iter().zip(values).collect())), ty),
        None => Ok(Typed::new(Node::Map(nodes(keys).zip(nodes(values)).collect()), bounded(ty)?)),
    }
}

fn element_type(items: &[Typed], container: &str, parts: &str) -> Checked<SqlType> {
    let Some(first) = items.first() else {
        return Err(SqlError::new(format!(
            "Cannot construct {container} that is empty, because it has no type"
        )));
    };
    let all_null =
        || SqlError::new(format!("Cannot construct {container} with all NULL {parts}")).with_hint(NULL_HINT);
    first.ty.clone().ok_or_else(all_null)
}

/// The values, if all items are literals.
fn literals(items: &[Typed]) -> Option<Vec<Value>> {
    items.iter().map(|item| item.constant().filter(|_| item.is_literal).cloned()).collect()
}

fn folded(value: Value, ty: SqlType) -> Checked {
    Ok(Typed { node: Node::Constant(value), ty: Some(bounded(ty)?), is_literal: true })
}

fn nodes(items: Vec<Typed>) -> impl Iterator<Item = Node> {
    items.into_iter().map(|item| item.node)
}
