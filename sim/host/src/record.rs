//! Inputs and effects on their way into the run's hash and into the trace.

use std::mem::discriminant;

use klamm_client::{ClientEffect, ClientInput};
use klamm_service::http::HeaderMap;
use klamm_service::{Body, Effect, HttpEffect, HttpInput, Input, Now};
use klamm_sim::workload::Stage;

use crate::process::{Call, Reply};
use crate::state::TaskRef;

pub(crate) fn input(stage: &mut Stage, at: TaskRef, now: Now, input: &Input<Reply>) {
    stage.hash(&(stage.now(), at, now, discriminant(input)));
    // The content of responses, HTTP parts and messages was hashed as an effect of its sender.
    match input {
        Input::Kafka(client, input) => stage.hash(&(client, discriminant(input))),
        Input::Http(id, HttpInput::Data(bytes)) => stage.hash(&(id, bytes.len())),
        Input::Http(id, HttpInput::Closed(reason)) => {
            stage.hash(&(id, reason));
            return stage.trace(at.process, || format!("loses exchange {}: {reason}", id.0));
        }
        Input::Http(id, part) => stage.hash(&(id, discriminant(part))),
        Input::Reply(id, Ok(reply)) => stage.hash(&(id, &reply.text)),
        Input::Reply(id, Err(error)) => {
            stage.hash(&(id, error));
            return stage.trace(at.process, || format!("gets an error for call {}: {error}", id.0));
        }
        _ => {}
    }
    stage.trace_detail(at.process, || format!("task {} <- {}", at.task, describe_input(input)));
}

pub(crate) fn effect(stage: &mut Stage, at: TaskRef, effect: &Effect<Call>) {
    stage.hash(&discriminant(effect));
    match effect {
        Effect::OpenClient(client, spec) => stage.hash(&(client, &spec.cluster)),
        Effect::Kafka(client, ClientEffect::Send(node, request)) => {
            stage.hash(&(client, node, request.correlation_id, request.api_version, &request.body));
        }
        Effect::Kafka(client, effect @ (ClientEffect::Connect(node) | ClientEffect::Disconnect(node))) => {
            stage.hash(&(client, node, discriminant(effect)));
        }
        Effect::CloseClient(client) => stage.hash(client),
        Effect::Http(id, HttpEffect::Request(head, body)) => {
            stage.hash(&(id, head.method.as_str(), head.uri.to_string(), head.timeout));
            message(stage, &head.headers, body);
        }
        Effect::Http(id, HttpEffect::Response(head, body)) => {
            stage.hash(&(id, head.status.as_u16()));
            message(stage, &head.headers, body);
        }
        Effect::Http(id, HttpEffect::Data(bytes)) => stage.hash(&(id, bytes)),
        Effect::Http(id, effect) => stage.hash(&(id, discriminant(effect))),
        Effect::Call(id, call) => stage.hash(&(id, &call.text)),
        Effect::DefineCluster(id, it) => stage.hash(&(id, &it.base, &it.trusted, &it.untrusted)),
        Effect::ReleaseCluster(id) => stage.hash(id),
        Effect::Cancel(id) => stage.hash(id),
        Effect::Message(to, message) => stage.hash(&(to, message)),
        Effect::Observe(event) => return stage.hash(event),
        Effect::Halt(halt) => stage.hash(halt),
        _ => {}
    }
    stage.trace_detail(at.process, || format!("task {} -> {}", at.task, describe_effect(effect)));
}

fn message(stage: &mut Stage, headers: &HeaderMap, body: &Body) {
    headers.iter().for_each(|(name, value)| stage.hash(&(name.as_str(), value.as_bytes())));
    if let Body::Full(bytes) = body {
        stage.hash(bytes);
    }
}

fn describe_input(input: &Input<Reply>) -> String {
    match input {
        Input::Start => "start".to_owned(),
        Input::Wake => "wake".to_owned(),
        Input::Drain => "drain".to_owned(),
        Input::Stop => "stop".to_owned(),
        Input::Kafka(client, ClientInput::Connected(node)) => {
            format!("client {} connected to {node}", client.0)
        }
        Input::Kafka(client, ClientInput::Disconnected(node)) => {
            format!("client {} disconnected from {node}", client.0)
        }
        Input::Kafka(client, ClientInput::Response(node, id, body)) => {
            format!("client {} {} response #{id} from {node}", client.0, body.api_key().name())
        }
        Input::Http(id, part) => {
            let part = match part {
                HttpInput::Request(head) => format!("{} {}", head.method, head.uri),
                HttpInput::Response(head) => format!("status {}", head.status.as_u16()),
                HttpInput::Data(bytes) => format!("{} bytes", bytes.len()),
                HttpInput::Writable => "writable".to_owned(),
                _ => "end".to_owned(),
            };
            format!("exchange {} {part}", id.0)
        }
        Input::Reply(id, Ok(reply)) => format!("call {} returns {}", id.0, reply.text),
        Input::Message(from, message) => format!("message of {} bytes from task {from}", message.len()),
        Input::Cluster(id, Ok(_)) => format!("cluster {} is defined", id.0),
        Input::Cluster(id, Err(error)) => format!("cluster {} is invalid: {error}", id.0),
        _ => "another input".to_owned(),
    }
}

fn describe_effect(effect: &Effect<Call>) -> String {
    match effect {
        Effect::OpenClient(client, spec) => {
            let cluster = spec.definition.map_or_else(|| spec.cluster.to_string(), |id| id.0.to_string());
            format!("open client {} of cluster {cluster}", client.0)
        }
        Effect::DefineCluster(id, _) => format!("define cluster {}", id.0),
        Effect::ReleaseCluster(id) => format!("release cluster {}", id.0),
        Effect::CloseClient(client) => format!("close client {}", client.0),
        Effect::Kafka(client, effect) => {
            let effect = match effect {
                ClientEffect::Connect(node) => format!("connect to {node}"),
                ClientEffect::Disconnect(node) => format!("disconnect from {node}"),
                ClientEffect::Refused(node, _) => format!("authentication failed at {node}"),
                ClientEffect::Send(node, request) => {
                    format!("{} request #{} to {node}", request.body.api_key().name(), request.correlation_id)
                }
                ClientEffect::Outcome(never) => match *never {},
            };
            format!("client {} {effect}", client.0)
        }
        Effect::Http(id, effect) => {
            let effect = match effect {
                HttpEffect::Request(head, _) => format!("{} {}", head.method, head.uri),
                HttpEffect::Response(head, _) => format!("status {}", head.status.as_u16()),
                HttpEffect::Data(bytes) => format!("{} bytes", bytes.len()),
                HttpEffect::End => "end".to_owned(),
                HttpEffect::Pause => "pause".to_owned(),
                HttpEffect::Resume => "resume".to_owned(),
                _ => "abort".to_owned(),
            };
            format!("exchange {} {effect}", id.0)
        }
        Effect::Call(id, call) => format!("call {} {}", id.0, call.text),
        Effect::Cancel(id) => format!("cancel call {}", id.0),
        Effect::Message(to, message) => format!("message of {} bytes to task {to}", message.len()),
        Effect::Halt(_) => "halt".to_owned(),
        _ => "another effect".to_owned(),
    }
}
