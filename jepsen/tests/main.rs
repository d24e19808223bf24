//! The checks of client histories.

mod anomalies;
mod bounds;
mod histories;
mod no_false_alarms;
mod published_cases;
mod story;
