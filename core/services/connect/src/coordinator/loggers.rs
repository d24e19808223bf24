//! The log levels of `/admin/loggers`. The worker has one log, which the root logger and Connect's own packages control.

use std::collections::BTreeMap;

use klamm_connect_api::{Call, ConfigError, Cx};
use klamm_wire::Str;
use serde_json::{Value, json};

use crate::calls::SetLogLevel;
use crate::rest::Response;

const ROOT: &str = "root";
const WORKER: &str = "org.apache.kafka.connect.runtime";
const LOGGERS_MAX: usize = 1_000;

/// The level of each logger, and when it was set.
#[derive(Clone, Debug)]
pub(super) struct Loggers(BTreeMap<Str, (Str, Option<i64>)>);

impl Loggers {
    pub(super) fn new(root_level: Str) -> Self {
        Self([(ROOT.into(), (root_level, None))].into())
    }

    pub(super) fn describe(&self, name: Option<&str>) -> Response {
        let level = |(level, at_ms): &(Str, Option<i64>)| json!({"level": level, "last_modified": at_ms});
        match name.map(|name| (name, self.0.get(name))) {
            None => Response::ok(
                &self.0.iter().map(|(name, it)| (name.to_string(), level(it))).collect::<Value>(),
            ),
            Some((_, Some(found))) => Response::ok(&level(found)),
            Some((name, None)) => Response::error(404, format!("Logger {name} not found.")),
        }
    }

    /// Sets a logger and those below it, and responds with their names.
    pub(super) fn set(&mut self, cx: &mut Cx<'_>, logger: &str, level: &Str) -> Response {
        let logger = if logger.eq_ignore_ascii_case(ROOT) { ROOT } else { logger };
        let covers = |name: &str| {
            logger == ROOT
                || name.strip_prefix(logger).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        if self.0.len() < LOGGERS_MAX {
            self.0.entry(logger.into()).or_default();
        }
        let mut names = Vec::new();
        for (name, setting) in self.0.iter_mut().filter(|(name, _)| covers(name)) {
            *setting = (level.clone(), Some(cx.now.wall_ms));
            names.push(name);
        }
        let response = Response::ok(&json!(names));
        if !covers(WORKER) {
            return response.warnings(&[ConfigError::new(
                logger,
                format!("Only {ROOT}, {WORKER} and its parents have an effect"),
            )]);
        }
        cx.call(Call::new(SetLogLevel(level.clone())));
        response
    }
}
