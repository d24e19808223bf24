//! From an HTTP request to a [`Command`].

use klamm_connect_api::{Config, Position};
use klamm_connect_tasks::Unit;
use klamm_service::RequestHead;
use klamm_service::http::header::{CONTENT_TYPE, ORIGIN};
use klamm_service::routes::{RouteEntry, RouteError};
use klamm_wire::Str;
use serde_json::{Map, Value};

use super::command::{Change, Command, PutMode};
use super::response::Response;
use super::routes::{ROUTES, not_found};
use crate::config::TargetState;
use crate::storage::{Restart, properties};

/// For requests of users. A configuration, with what a connector adds for a task, must fit into one record.
pub(crate) const BODY_BYTES_MAX: usize = 512 * 1024;
const LOGGER_BYTES_MAX: usize = 1_024;
const LEVELS: [&str; 8] = ["OFF", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE", "ALL"];

pub(crate) struct Request<'a> {
    pub(crate) head: &'a RequestHead,
    pub(crate) body: &'a [u8],
    /// Checks the signature of a request from another worker.
    pub(crate) verify: &'a dyn Fn() -> Result<(), Response>,
}

impl Request<'_> {
    pub(crate) fn command(&self) -> Result<Command, Response> {
        let segments = self.head.segments().ok_or_else(|| Response::error(400, "The path is not UTF-8"))?;
        let route = ROUTES.find(self.head.method.as_str(), &segments).map_err(|error| match error {
            RouteError::NotFound => not_found(),
            RouteError::MethodNotAllowed(_) => Response::error(405, "HTTP 405 Method Not Allowed"),
        })?;

        let values: Vec<Str> = route.parameters().map(|(index, _)| Str::from(&*segments[index])).collect();
        let (.., parse) = route;
        parse(self, &values)
    }

    pub(super) fn task_configs(&self) -> Result<Change, Response> {
        let configs = self.json()?.as_array().and_then(|tasks| tasks.iter().map(properties).collect());
        configs.map(Change::Tasks).ok_or_else(|| invalid("The body must be a list of configurations"))
    }

    pub(super) fn replace(&self, name: &str) -> Result<Change, Response> {
        Ok(Change::Put(named(name, &self.object()?.into())?, PutMode::Replace, None))
    }

    pub(super) fn restart(&self, name: &Str) -> Command {
        match (self.flag("includeTasks", false), self.flag("onlyFailed", false)) {
            (false, false) => Command::RestartUnit(Unit::Connector(name.clone())),
            (includes_tasks, only_failed) => {
                Command::Change(name.clone(), Change::Restart(Restart { includes_tasks, only_failed }))
            }
        }
    }

    pub(super) fn create(&self) -> Result<Command, Response> {
        let body = Value::Object(self.object()?);
        let name = body["name"].as_str().unwrap_or_default().trim();
        if body["config"].is_null() {
            return Err(invalid(r#"The body must have the form {"name": ..., "config": {...}}"#));
        }
        let state = Some(&body["initial_state"]).filter(|state| !state.is_null()).map(|state| {
            let state = state.as_str().and_then(TargetState::from_initial_state);
            state.ok_or_else(|| invalid("initial_state must be RUNNING, PAUSED or STOPPED"))
        });
        Ok(Command::Change(
            name.into(),
            Change::Put(named(name, &body["config"])?, PutMode::Create, state.transpose()?),
        ))
    }

    pub(super) fn patch(&self, name: &str) -> Result<Change, Response> {
        let body = self.object()?;
        let removed: Vec<_> =
            body.iter().filter(|(_, value)| value.is_null()).map(|(key, _)| (key.clone(), None)).collect();
        let set = named(name, &body.into())?.into_iter().map(|(key, value)| (key, Some(value)));
        Ok(Change::Patch(removed.into_iter().chain(set).collect()))
    }

    pub(super) fn validate(&self, plugin: &str) -> Result<Command, Response> {
        let config = flat(&self.object()?.into())?;
        let short = |name: &str| name.strip_suffix("Connector").unwrap_or(name).to_owned();
        match config.get("connector.class").filter(|class| !short(class).ends_with(&short(plugin))) {
            Some(class) => {
                Err(invalid(format!("Included connector type {class} does not match request type {plugin}")))
            }
            None => Ok(Command::Validate(config)),
        }
    }

    pub(super) fn offsets(&self) -> Result<Vec<(Position, Option<Position>)>, Response> {
        let position = |value: &Value| -> Option<Position> {
            let field = |(name, value): (&String, &Value)| {
                (!value.is_object() && !value.is_array()).then(|| (name.as_str().into(), value.clone()))
            };
            value.as_object()?.iter().map(field).collect()
        };
        let entry = |entry: &Value| {
            let offset = if entry["offset"].is_null() { None } else { Some(position(&entry["offset"])?) };
            Some((position(&entry["partition"])?, offset))
        };
        let body = Value::Object(self.object()?);
        let entries = body["offsets"].as_array().filter(|entries| !entries.is_empty());
        let entries = entries.ok_or_else(|| invalid("The body needs a list of offsets that is not empty"))?;
        let offsets: Option<_> = entries.iter().map(entry).collect();
        offsets.ok_or_else(|| {
            invalid("Each partition must be a flat object, and each offset a flat object or null")
        })
    }

    pub(super) fn set_level(&self, logger: &str) -> Result<Command, Response> {
        let body = Value::Object(self.object()?);
        let level = body["level"].as_str().ok_or_else(|| invalid("The body has no level"))?;
        if !LEVELS.contains(&level) {
            return Err(Response::error(404, format!("The level must be one of {}", LEVELS.join(", "))));
        }
        if logger.len() > LOGGER_BYTES_MAX {
            return Err(invalid(format!("The name of a logger must have at most {LOGGER_BYTES_MAX} bytes")));
        }
        Ok(match self.head.query("scope").any(|scope| scope.eq_ignore_ascii_case("cluster")) {
            true => Command::Change(logger.into(), Change::Level(level.into())),
            false => Command::SetLevel(logger.into(), level.into()),
        })
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> bool {
        self.head.query(name).next().map_or(default, |value| value.eq_ignore_ascii_case("true"))
    }

    fn object(&self) -> Result<Map<String, Value>, Response> {
        if self.body.len() > BODY_BYTES_MAX {
            return Err(Response::error(413, format!("The body must have at most {BODY_BYTES_MAX} bytes")));
        }
        match self.json()? {
            Value::Object(object) => Ok(object),
            _ => Err(invalid("The body must be a JSON object")),
        }
    }

    fn json(&self) -> Result<Value, Response> {
        let media_type = self.head.headers.get(CONTENT_TYPE).map(|value| value.to_str().unwrap_or_default());
        let is_json = match media_type.and_then(|text| text.split(';').next()) {
            Some(media_type) => media_type.trim().eq_ignore_ascii_case("application/json"),
            // A page of another site can make a browser send a body without a type.
            None => !self.head.headers.contains_key(ORIGIN),
        };
        if !is_json {
            return Err(Response::error(
                415,
                "HTTP 415 Unsupported Media Type: send Content-Type: application/json",
            ));
        }
        let body = self.body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(self.body);
        serde_json::from_slice(body).map_err(|error| invalid(format!("The body is not valid JSON: {error}")))
    }
}

fn invalid(message: impl AsRef<str>) -> Response {
    Response::error(400, message)
}

fn flat(value: &Value) -> Result<Config, Response> {
    properties(value).ok_or_else(|| {
        let nested = value.as_object().into_iter().flatten().find(|(_, it)| it.is_object() || it.is_array());
        invalid(match nested {
            Some((key, _)) => format!("The value of {key} must be a string, a number or a boolean"),
            None => "A configuration must be a JSON object".into(),
        })
    })
}

fn named(name: &str, value: &Value) -> Result<Config, Response> {
    let mut config = flat(value)?;
    match config.insert("name".into(), name.into()).filter(|included| included != name) {
        Some(included) => Err(invalid(format!(
            "The name in the configuration ({included}) differs from the connector's name ({name})"
        ))),
        None => Ok(config),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, config};

    fn parse(method: &str, path: &str, body: &str) -> Result<Command, u16> {
        let head = RequestHead::new(method.parse().unwrap(), path.parse().unwrap());
        let request = Request { head: &head, body: body.as_bytes(), verify: &|| Err(Response::empty(403)) };
        request.command().map_err(|response| response.head.status.as_u16())
    }

    #[test]
    fn values_become_text_and_the_name_is_added() {
        let expected = config(&[("name", "a/b"), ("n", "1"), ("on", "true")]);
        let command =
            parse("PUT", "/connectors/a%2Fb/config/", "\u{feff}{\"n\":1,\"on\":true,\"none\":null}");
        assert_eq!(command, Ok(Command::Change("a/b".into(), Change::Put(expected, PutMode::Replace, None))));
    }

    #[test]
    fn bad_requests_get_their_status() {
        for (method, path, body, status) in [
            ("GET", "/nothing", "", 404),
            ("DELETE", "/connectors", "", 405),
            ("GET", "/connectors/c/pause", "", 405),
            ("GET", "/connectors/c/tasks/x/status", "", 404),
            ("POST", "/connectors", "{", 400),
            ("POST", "/connectors", r#"{"name":"c"}"#, 400),
            ("POST", "/connectors", r#"{"name":"c","config":{"name":"d"}}"#, 400),
            ("PUT", "/connectors/c/config", r#"{"config":{}}"#, 400),
            ("PATCH", "/connectors/c/offsets", r#"{"offsets":[{"partition":{"a":{}}}]}"#, 400),
            ("POST", "/connectors/c/tasks", "[]", 403),
            ("PUT", "/internal/connectors/c/fence", "", 403),
            ("GET", "/internal/connectors/c/tasks", "", 405),
            ("GET", "/internal/connectors/c/config", "", 404),
        ] {
            assert_eq!(parse(method, path, body), Err(status), "{method} {path} {body}");
        }
    }

    proptest! {
        #![proptest_config(cases(64))]

        #[test]
        fn a_malformed_body_is_a_client_error(body in r#"(\{|\}|\[|\]|:|,|null|1|"name"|"config"|"offsets"){0,8}"#) {
            for (method, path) in [("POST", "/connectors"), ("PATCH", "/connectors/c/offsets"), ("PUT", "/admin/loggers/l")] {
                prop_assert_eq!(parse(method, path, &body), Err(400));
            }
        }
    }
}
