//! The scalar, aggregate and table functions of SQL.
//!
//! Each function is defined once, with its description, signatures and examples. `SHOW FUNCTIONS`, `DESCRIBE FUNCTION`
//! and docs/use/sql/functions.md come from these definitions.

#![forbid(unsafe_code)]

mod aggregate;
mod define;
mod json;
mod limits;
mod scalar;
mod table;
#[cfg(test)]
mod tests;
mod values;

use std::sync::{Arc, LazyLock};

pub use klamm_java::{DateTimePattern, Zone};
use klamm_sql_expr::Registry;

/// All built-in functions. The registry is built once and shared.
pub fn registry() -> Arc<Registry> {
    static REGISTRY: LazyLock<Arc<Registry>> = LazyLock::new(|| {
        let mut registry = Registry::default();
        for function in
            [scalar::functions(), aggregate::functions(), table::functions()].into_iter().flatten()
        {
            registry.add(function);
        }
        Arc::new(registry)
    });
    REGISTRY.clone()
}
