//! The commands that create, change and delete connectors.

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{counted, print_json, print_line};
use klamm_schema_client::path_segment;
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::api::connector_path;
use super::{Connector, Create, Restart, Submission, cell, file, printable};

pub(super) fn create(context: &Context, Create { submission, replace }: &Create) -> Outcome {
    let connector = file::read_as(&submission.file, submission.name.as_deref())?;
    let (api, name, config) = (submission.worker.api()?, printable(&connector.name), json!(connector.config));
    let what = format!("cannot create the connector {name}");
    let mut request = json!({"name": connector.name, "config": config});
    if let Some(state) = connector.initial_state {
        request["initial_state"] = state.into();
    }
    let reply = api.send(&what, Method::POST, "/connectors", Some(&request))?;
    let (verb, created) = match (reply.says_exists(), replace) {
        (false, _) => ("Created", reply.body(&what)?),
        (true, false) => {
            return Err(Failure::new(Exit::Failure, what, "it exists")
                .next("use --replace to change its configuration"));
        }
        (true, true) => {
            let (what, path) =
                (format!("cannot update the connector {name}"), connector_path(&connector.name) + "/config");
            ("Updated", api.call(&what, Method::PUT, &path, Some(&config))?)
        }
    };
    report(context, &created, &format!("{verb} the connector {name}."));
    Ok(())
}

/// `action` is `pause`, `resume` or `stop`. The workers perform it after they have responded.
pub(super) fn change_state(context: &Context, connector: &Connector, action: &str) -> Outcome {
    request(context, connector, action, Method::PUT, &format!("/{action}"))
}

pub(super) fn restart(context: &Context, restart: &Restart) -> Outcome {
    let all = format!("/restart?includeTasks=true&onlyFailed={}", restart.only_failed);
    let path = restart.task.map_or(all, |task| format!("/tasks/{task}/restart"));
    request(context, &restart.connector, "restart", Method::POST, &path)
}

pub(super) fn delete(context: &Context, Connector { name, worker }: &Connector) -> Outcome {
    let shown = printable(name);
    worker.api()?.call(
        &format!("cannot delete the connector {shown}"),
        Method::DELETE,
        &connector_path(name),
        None,
    )?;
    report(context, &json!({"name": name, "deleted": true}), &format!("Deleted the connector {shown}."));
    Ok(())
}

pub(super) fn validate(context: &Context, submission: &Submission) -> Outcome {
    let connector = file::read_as(&submission.file, submission.name.as_deref())?;
    let shown = file::shown(&submission.file);
    let invalid = |why: String| Failure::new(Exit::Violation, format!("{shown} is not valid"), why);
    let class =
        connector.config.get("connector.class").map(|class| class.trim()).filter(|class| !class.is_empty());
    let class = class.ok_or_else(|| invalid("the key connector.class is missing".into()))?;
    let (what, path) = (
        format!("cannot validate {shown}"),
        format!("/connector-plugins/{}/config/validate", path_segment(class)),
    );
    let reply = submission.worker.api()?.send(&what, Method::PUT, &path, Some(&json!(connector.config)))?;
    let is_rejected = reply.status.as_u16() == 400;
    let result =
        reply.body(&what).map_err(|failure| if is_rejected { invalid(failure.why) } else { failure })?;
    if !result["configs"].is_array() {
        return Err(Failure::new(Exit::Failure, what, "the response is not a validation result"));
    }
    let values = items(&result["configs"]).iter().map(|config| &config["value"]);
    let errors_of = |value: &Value| -> Vec<Value> {
        items(&value["errors"])
            .iter()
            .map(|message| json!({"name": value["name"], "message": message}))
            .collect()
    };
    let (errors, warnings): (Vec<Value>, _) =
        (values.flat_map(errors_of).collect(), items(&result["warnings"]));
    if context.is_json() {
        print_json(&json!({"valid": errors.is_empty(), "errors": errors, "warnings": warnings}));
    } else {
        warnings.iter().for_each(|warning| say(&format!("warning: {}", cell(&warning["message"]))));
        errors
            .iter()
            .for_each(|error| print_line(&format!("{}: {}", cell(&error["name"]), cell(&error["message"]))));
        if errors.is_empty() {
            print_line(&format!("{shown} is valid."));
        }
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(invalid(format!("it has {}", counted(errors.len(), "error"))))
    }
}

/// The elements of an array; none for another value.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn report(context: &Context, json: &Value, sentence: &str) {
    if context.is_json() { print_json(json) } else { print_line(sentence) }
}

fn request(context: &Context, connector: &Connector, action: &str, method: Method, path: &str) -> Outcome {
    let (name, shown) = (&connector.name, printable(&connector.name));
    let what = format!("cannot {action} the connector {shown}");
    connector.worker.api()?.call(&what, method, &(connector_path(name) + path), None)?;
    let sentence = format!("Asked the workers to {action} the connector {shown}.");
    report(context, &json!({"name": name, "requested": action}), &sentence);
    Ok(())
}
