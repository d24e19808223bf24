//! What the registry stores, and its form in the topic.

pub(crate) mod contract;
pub(crate) mod parser;
pub(crate) mod record;
pub(crate) mod schema;
pub(crate) mod settings;
pub(crate) mod state;
pub(crate) mod subject;
mod vocabulary;
