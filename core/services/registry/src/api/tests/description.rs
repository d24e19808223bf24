use std::collections::BTreeSet;

use super::*;

fn references(value: &Value) -> Vec<&str> {
    match value {
        Value::Object(fields) => {
            fields.values().flat_map(references).chain(fields.get("$ref").and_then(Value::as_str)).collect()
        }
        Value::Array(items) => items.iter().flat_map(references).collect(),
        _ => Vec::new(),
    }
}

#[test]
fn the_description_has_exactly_the_operations_of_the_router() {
    let mut it = Fixture::default();
    let description = it.ask("GET /openapi.json");
    let mut ids = BTreeSet::new();
    for (path, operations) in description["paths"].as_object().unwrap() {
        for method in ["GET", "POST", "PUT", "DELETE", "PATCH"] {
            let code = it.code(&format!("{method} {}", path.replace(['{', '}'], "")));
            let operation = operations.get(method.to_lowercase());
            assert_eq!(operation.is_some(), ![404, 405].contains(&code), "{method} {path}");
            ids.extend(operation.map(|operation| operation["operationId"].to_string()));
        }
    }
    assert_eq!(ids.len(), super::super::endpoints::ENDPOINTS.len());
    for target in references(&description) {
        assert!(description.pointer(&target[1..]).is_some(), "{target} is not defined");
    }
}
