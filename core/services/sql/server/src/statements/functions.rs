//! SHOW FUNCTIONS and DESCRIBE FUNCTION.

use klamm_sql_expr::{Function, Overload};
use klamm_sql_functions::registry;
use klamm_sql_syntax::{Name, SqlError};
use serde_json::json;

use super::Shown;
use crate::error::Step;

pub(super) fn list() -> Shown {
    let row = |it: &Function| json!({"name": it.name, "type": it.kind().name(), "category": it.category});
    ("function_names", json!({"functions": registry().iter().map(row).collect::<Vec<_>>()}))
}

pub(super) fn describe(name: &Name) -> Step<Shown> {
    let registry = registry();
    let function = registry.get(&name.text.to_uppercase()).ok_or_else(|| {
        let error = SqlError::at(name.span, format!("Unknown function {}", name.text));
        error.suggest(&name.text, registry.iter().map(|function| function.name))
    })?;
    let overload = |Overload { signature, .. }: &Overload| {
        let arguments = signature.params.iter().map(|it| {
            json!({"name": it.name, "type": it.ty.to_string(), "description": "", "isVariadic": it.is_variadic})
        });
        let (arguments, returns): (Vec<_>, _) = (arguments.collect(), signature.returns.to_string());
        json!({"arguments": arguments, "returnType": returns, "description": function.description})
    };
    let fields = json!({
        "name": function.name,
        "description": function.description,
        "author": "Klamm",
        "version": "",
        "path": "internal",
        "functions": function.overloads.iter().map(overload).collect::<Vec<_>>(),
        "type": function.kind().name(),
    });
    Ok(("describe_function", fields))
}
