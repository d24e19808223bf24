//! The thread of a broker's schema validator.

use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use klamm_cli_common::exit::{Exit, Failure};
use klamm_common::schema_validation::{Respond, SchemaCheck, Validate};
use klamm_schema_client::Validator;
use klamm_service::{
    Body, CloseReason, Effect, Environment, ExchangeId, HttpEffect, HttpInput, Input, Instance, MemoryStore,
    Now, Rng, Timestamp,
};

use super::api::Api;
use crate::http::Http;

/// For one instance of the registry. Then the next one is tried.
const TIMEOUT: Duration = Duration::from_secs(10);

enum Mail {
    Check(SchemaCheck, Respond),
    Response(ExchangeId, Vec<HttpInput>),
}

pub(crate) fn start(properties: Vec<(String, String)>) -> Result<Validate, Failure> {
    let api = Api::with_timeout(properties, TIMEOUT)?;
    let (sender, inbox) = mpsc::channel();
    let responses = sender.clone();
    let spawned =
        thread::Builder::new().name("schema-validator".into()).spawn(move || run(api, &inbox, &responses));
    spawned.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
    Ok(Box::new(move |check, respond| _ = sender.send(Mail::Check(check, respond))))
}

fn run(api: Api, inbox: &mpsc::Receiver<Mail>, responses: &mpsc::Sender<Mail>) {
    let (mut validator, http) = (Validator::new(api.settings), Arc::new(api.http));
    let (mut environment, mut store) =
        (Environment::new(Instance::default(), Rng::new(0)), MemoryStore::new());
    let (started, mut waiting) = (Instant::now(), BTreeMap::new());
    let clock = || Timestamp::default().after(started.elapsed());

    for token in 0.. {
        let mail = inbox
            .recv_timeout(validator.next_deadline().map_or(Duration::MAX, |at| at.since(clock().min(at))));
        let cx = &mut environment.cx(Now { monotonic: clock(), ..Now::default() }, &mut store);
        match mail {
            Ok(Mail::Check(check, respond)) => {
                waiting.insert(token, respond);
                validator.submit(cx, token, check);
            }
            Ok(Mail::Response(id, parts)) => {
                parts.into_iter().for_each(|part| validator.drive(cx, &mut Input::Http(id, part)))
            }
            Err(_) => validator.drive(cx, &mut Input::Wake),
        }

        for (token, verdict) in validator.take_verdicts() {
            waiting.remove(&token).expect("a check has one verdict")(verdict);
        }
        environment.take_effects().into_iter().for_each(|effect| perform(effect, &http, responses));
    }
}

fn perform(effect: Effect<()>, http: &Arc<Http>, responses: &mpsc::Sender<Mail>) {
    match effect {
        Effect::Observe(event) => {
            tracing::warn!(topic = event.text("topic"), reason = event.text("reason"), "{}", event.name)
        }
        // The registry client limits its requests in flight, and so these threads.
        Effect::Http(id, HttpEffect::Request(head, Body::Full(body))) => {
            let (http, sender) = (Arc::clone(http), responses.clone());
            if let Err(error) = thread::Builder::new()
                .spawn(move || _ = sender.send(Mail::Response(id, http.exchange(*head, body))))
            {
                _ = responses.send(Mail::Response(
                    id,
                    vec![HttpInput::Closed(CloseReason::NotSent(error.to_string().into()))],
                ));
            }
        }
        _ => {}
    }
}
