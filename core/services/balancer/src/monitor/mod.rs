//! Measures a cluster with the Kafka protocol alone: one survey gives sizes and counts, and successive ones give rates.

mod capacity;
mod rates;
mod survey;

pub use capacity::Capacities;
pub(crate) use rates::Rates;
pub(crate) use survey::{CORDONED, Survey, SurveyError};
