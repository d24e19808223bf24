//! The common type of the items of IN, ARRAY and MAP.
//!
//! The first item that is not NULL sets the kind. Numbers widen, and structs gain fields. Only literals change their kind.

use klamm_java::number::{parse_decimal, trim};
use klamm_schema::Value;
use klamm_sql_syntax::{Expr, Literal, SqlError, SqlType, StructField};

use super::checker::{Checked, Checker, Typed};
use crate::value::arithmetic::common_type;
use crate::value::{Conversion, Rules};

/// Structs of different types are merged only up to this many fields, because every item then gets all of them.
const MERGED_FIELDS_MAX: usize = 100;

impl Checker<'_> {
    /// The items, converted to their common type. If all are NULL, they stay without a type.
    pub(super) fn unified(&mut self, exprs: &mut dyn Iterator<Item = &Expr>) -> Checked<Vec<Typed>> {
        let mut items = Vec::new();
        for expr in exprs {
            items.push((expr, self.check(expr)?));
        }
        unify(items)
    }
}

fn unify(items: Vec<(&Expr, Typed)>) -> Checked<Vec<Typed>> {
    let mut common = None;
    for (expr, item) in &items {
        let Some(ty) = &item.ty else { continue };
        let so_far: &SqlType = common.as_ref().unwrap_or(ty);
        let literal = item.constant().filter(|_| item.is_literal).map(|value| vec![value]);
        let mismatch = || {
            SqlError::at(
                expr.span,
                format!("Cannot convert {ty} to {so_far}, the type of the items before it"),
            )
            .with_hint("Convert it with CAST.")
        };
        common = Some(merge(so_far, ty, literal.as_deref()).ok_or_else(mismatch)?);
    }
    let convert = |(expr, item): (&Expr, Typed)| match &common {
        Some(common) => item.convert(common, Rules::Literal).map_err(|error| error.or_at(expr.span)),
        None => Ok(item),
    };
    items.into_iter().map(convert).collect()
}

/// The common type after one more item. For a literal, `values` are all that it holds of the type `ty`.
fn merge(common: &SqlType, ty: &SqlType, values: Option<&[&Value]>) -> Option<SqlType> {
    let merge_parts = |common, ty, select: &dyn Fn(&Value) -> Vec<&Value>| {
        let parts = values.map(|values| values.iter().flat_map(|value| select(value)).collect::<Vec<_>>());
        merge(common, ty, parts.as_deref())
    };
    match (common, ty) {
        _ if common == ty => Some(ty.clone()),
        _ if common.is_number() && ty.is_number() => common_type(common, ty).ok(),
        (SqlType::Array(common), SqlType::Array(ty)) => {
            merge_parts(common, ty, &elements).map(SqlType::array)
        }
        (SqlType::Map(common_key, common_value), SqlType::Map(key, value)) => Some(SqlType::map(
            merge_parts(common_key, key, &|map| entries(map).iter().map(|entry| &entry.0).collect())?,
            merge_parts(common_value, value, &|map| entries(map).iter().map(|entry| &entry.1).collect())?,
        )),
        (SqlType::Struct(known), SqlType::Struct(fields))
            if known.len().max(fields.len()) <= MERGED_FIELDS_MAX =>
        {
            let mut merged = known.to_vec();
            for (index, StructField { name, ty }) in fields.iter().enumerate() {
                match common.field(name) {
                    Some((position, common)) => {
                        merged[position].ty = merge_parts(common, ty, &|it| field(it, index))?
                    }
                    None => merged.push(fields[index].clone()),
                }
            }
            Some(SqlType::Struct(merged.into()))
        }
        (_, SqlType::String) if common.is_number() => {
            let mut texts = values?.iter().filter_map(|value| value.as_str());
            texts.try_fold(common.clone(), |common, text| merge_number(&common, trim(text)))
        }
        _ => values.and(Conversion::new(ty, common, Rules::Literal)).map(|_| common.clone()),
    }
}

fn merge_number(common: &SqlType, text: &str) -> Option<SqlType> {
    let ty = match text.parse::<i64>() {
        _ if *common == SqlType::Double => SqlType::Double,
        Ok(number) if i32::try_from(number).is_ok() => SqlType::Integer,
        Ok(_) => SqlType::BigInt,
        Err(_) => Literal::Decimal(Box::new(parse_decimal(text)?)).ty()?,
    };
    common_type(common, &ty).ok()
}

fn elements(array: &Value) -> Vec<&Value> {
    if let Value::Array(elements) = array { elements.iter().collect() } else { Vec::new() }
}

fn entries(map: &Value) -> &[(Value, Value)] {
    if let Value::Map(entries) = map { entries } else { &[] }
}

fn field(structure: &Value, index: usize) -> Vec<&Value> {
    if let Value::Struct(fields) = structure { fields.get(index).into_iter().collect() } else { Vec::new() }
}
