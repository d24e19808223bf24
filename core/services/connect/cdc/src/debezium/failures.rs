//! What becomes of values and changes that cannot be converted. Each one that does not fail the task is logged and counted.

use std::collections::BTreeSet;

use klamm_connect_api::{Cx, Error, Settings};
use klamm_service::{Event, Metrics};
use klamm_wire::Str;

pub(super) const CONVERTING: &str = "event.converting.failure.handling.mode";
pub(super) const PROCESSING: &str = "event.processing.failure.handling.mode";

#[derive(Clone, Debug)]
pub(crate) struct Failures {
    prefix: Str,
    replaces_values: bool,
    skips_changes: bool,
    replaced_values: u64,
    skipped_changes: u64,
    /// The reasons of the omitted columns that have been logged.
    omissions: BTreeSet<Str>,
    unlogged: Vec<Event>,
}

impl Failures {
    pub(super) fn new(prefix: Str, settings: &Settings) -> Self {
        let (replaced_values, skipped_changes, omissions, unlogged) = Default::default();
        Self {
            prefix,
            replaces_values: !settings.is(CONVERTING, "fail"),
            skips_changes: !settings.is(PROCESSING, "fail"),
            replaced_values,
            skipped_changes,
            omissions,
            unlogged,
        }
    }

    /// Unless this fails, the caller uses another value.
    pub(crate) fn replace_value(&mut self, error: Error) -> Result<(), Error> {
        if !self.replaces_values {
            return Err(error);
        }
        self.replaced_values += 1;
        self.unlogged.push(Event::warn("a captured value is replaced").with("reason", error.message));
        Ok(())
    }

    /// `None` if the change is skipped.
    pub(crate) fn skip_change<T>(&mut self, result: Result<T, Error>) -> Result<Option<T>, Error> {
        match (result, self.skips_changes) {
            (Ok(change), _) => Ok(Some(change)),
            (Err(mut error), false) => {
                error.message += &format!(". To skip such changes, set {PROCESSING}=warn");
                Err(error)
            }
            (Err(error), true) => {
                self.note_skipped(&error.message);
                Ok(None)
            }
        }
    }

    /// For changes that another key allows to skip.
    pub(crate) fn note_skipped(&mut self, reason: &str) {
        self.skipped_changes += 1;
        self.unlogged.push(Event::warn("a captured change is skipped").with("reason", Str::from(reason)));
    }

    /// A row lacks a column whose type is not supported. Each column is logged once.
    pub(super) fn note_omitted(&mut self, reason: &Str) {
        self.replaced_values += 1;
        if self.omissions.insert(reason.clone()) {
            self.unlogged.push(Event::warn("a captured column is omitted").with("reason", reason.clone()));
        }
    }

    pub(crate) fn log(&mut self, cx: &mut Cx<'_>) {
        self.unlogged.drain(..).for_each(|event| cx.observe(event.with("prefix", self.prefix.clone())));
    }

    pub(crate) fn metrics(&self, connector: &str, into: &mut Metrics) {
        let labels = [("connector", connector)];
        into.counter(
            "klamm_connect_capture_replaced_values_total",
            "Values that could not be converted",
            &labels,
            self.replaced_values,
        );
        into.counter(
            "klamm_connect_capture_skipped_changes_total",
            "Changes that could not be delivered",
            &labels,
            self.skipped_changes,
        );
    }
}
