//! The parameters of a request, from its query or its form.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::BrokerId;
use klamm_java::Regex;

use super::error::Error;
use crate::config::flag;

/// Parameters of Cruise Control that have no effect here.
const IGNORED: &[&str] = &[
    "allow_capacity_estimation",
    "avg_load",
    "capacity_only",
    "data_from",
    "exclude_follower_demotion",
    "exclude_recently_demoted_brokers",
    "exclude_recently_removed_brokers",
    "execution_progress_check_interval_ms",
    "fast_mode",
    "force_stop",
    "get_response_schema",
    "ignore_proposal_cache",
    "max_load",
    "min_valid_partition_ratio",
    "populate_disk_info",
    "skip_urp_demotion",
    "stop_external_agent",
    "super_verbose",
    "throttle_added_broker",
    "throttle_removed_broker",
    "use_ready_default_goals",
];

/// Reading a parameter removes it, so that those which remain are unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Parameters(BTreeMap<String, String>);

impl Parameters {
    /// Adds URL-encoded pairs. Names are not case-sensitive.
    pub(super) fn extend(&mut self, encoded: &[u8]) -> Result<(), Error> {
        for (name, value) in form_urlencoded::parse(encoded) {
            if self
                .0
                .insert(name.to_ascii_lowercase(), value.trim().into())
                .is_some_and(|old| old != value.trim())
            {
                return Err(Error::invalid(format!("the parameter {name:?} has two values")));
            }
        }
        Ok(())
    }

    /// An empty value counts as none.
    pub(super) fn text(&mut self, name: &str) -> Option<String> {
        self.0.remove(name).filter(|value| !value.is_empty())
    }

    pub(super) fn parsed<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, Error> {
        self.text(name)
            .map(|text| parse(&text).map_err(|why| Error::invalid(format!("invalid {name}: {why}"))))
            .transpose()
    }

    pub(super) fn flag(&mut self, name: &str) -> Result<bool, Error> {
        Ok(self.parsed(name, flag)?.unwrap_or(false))
    }

    pub(super) fn pattern(&mut self, name: &str) -> Result<Option<Regex>, Error> {
        self.parsed(name, |text| Regex::new(text).map_err(|error| error.to_string()))
    }

    /// The elements of a list, in lower case.
    pub(super) fn words(&mut self, name: &str) -> BTreeSet<String> {
        self.text(name)
            .iter()
            .flat_map(|list| list.split(','))
            .map(|word| word.trim().to_ascii_lowercase())
            .collect()
    }

    pub(super) fn brokers(&mut self, name: &str) -> Result<BTreeSet<BrokerId>, Error> {
        let ids = self.words(name).into_iter().map(|id| id.parse()).collect::<Result<_, _>>();
        ids.map_err(|_| Error::invalid(format!("invalid {name}: expected broker ids, separated by commas")))
    }

    /// Fails for a parameter that was not read. Ignoring a misspelt one could move the wrong data.
    pub(super) fn finish(self) -> Result<(), Error> {
        let unknown = self.0.keys().find(|name| !IGNORED.contains(&name.as_str()));
        unknown.map_or(Ok(()), |name| {
            Err(Error::invalid(format!("this endpoint does not support the parameter {name:?}")))
        })
    }
}
