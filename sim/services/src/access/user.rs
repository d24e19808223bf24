//! The HTTP clients.

use std::time::Duration;

use klamm_service::http::{Method, StatusCode};
use klamm_service::{Cx, Event, RequestHead, ResponseHead};
use klamm_sim::permissions::SERVICE_LOGIN;
use klamm_sim_host::conversation::{Conversation, head};
use klamm_sql_sim::servers;
use serde_json::json;

use super::TEAMS;
use super::probe::{Action, Probe, with_login};

/// Sends random requests, or only push queries. It keeps a password for as long as that works.
#[derive(Clone, Debug)]
pub(super) struct User {
    last: Probe,
    streams: bool,
}

impl User {
    pub(super) fn new(user: usize, streams: bool) -> Self {
        Self { last: Probe { action: Action::PushQuery, user, password: 0, team: 0, serial: 0 }, streams }
    }
}

impl Conversation for User {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        if !self.streams {
            self.last.action = Action::ALL[1 + cx.rng.below(Action::ALL.len() as u64 - 1) as usize];
        }
        // Each change of a connector restarts its task, which must get to its records at times.
        if self.last.action == Action::PutConnector && cx.rng.below(3) > 0 {
            self.last.action = Action::ReadConnector;
        }
        (self.last.team, self.last.serial) = (cx.rng.below(2) as usize, self.last.serial + 1);

        let (mut head, body) = self.last.request(cx.rng.below(2) as u32);
        if cx.rng.below(5) == 0 {
            head.timeout = Duration::from_millis(1 << cx.rng.below(8));
        }
        Some((head, body))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let Some((head, body)) = response.filter(|(head, _)| !head.status.is_success()) else { return };
        cx.observe(Event::info("was refused").with("request", self.last.marker()).with("body", body));
        self.last.password ^= usize::from(head.status == StatusCode::UNAUTHORIZED);
    }
}

/// Creates the stream of each team, as the user of the services.
#[derive(Clone, Debug, Default)]
pub(super) struct Deployer {
    deployed: usize,
}

impl Conversation for Deployer {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let team = TEAMS.get(self.deployed)?;
        let statement = format!(
            "CREATE STREAM IF NOT EXISTS {team}_in (n BIGINT) WITH (KAFKA_TOPIC='{team}-in', VALUE_FORMAT='DELIMITED');"
        );
        let head = head(Method::POST, &servers::name(cx.rng.below(2) as u32), "/ksql");
        Some((with_login(head, SERVICE_LOGIN), json!({"ksql": statement}).to_string()))
    }

    fn on_response(&mut self, _: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        self.deployed += usize::from(response.is_some_and(|(head, _)| head.status.is_success()));
    }
}
