//! Who says who may log in: adds users, gives them other passwords, removes them.

use klamm_core::security::sasl::{ITERATIONS_DEFAULT, Scram};
use klamm_wire::ErrorCode;
use klamm_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use klamm_wire::messages::{AlterUserScramCredentialsRequest, Response};

use super::cluster::{Cluster, ClusterConfig, News};
use super::guest::{PASSWORDS, name_of};
use super::salted::salted_password;
use super::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// In the end everybody is told again who may come, until all have come: what was asked long ago may be done late.
const REMINDER_MS: u64 = 1_000;

/// How a porter behaves.
#[derive(Clone, Debug)]
pub struct PorterConfig {
    /// The mechanism of each user.
    pub users: Vec<Scram>,
    /// Milliseconds between two changes, at most.
    pub pause_ms_max: u64,
}

/// The porter.
#[derive(Clone, Debug)]
pub struct Porter {
    config: PorterConfig,
    cluster: Cluster<(usize, Option<u8>)>,
    busy: bool,
    next_at: Time,
    /// The next to be told of in the end.
    turn: usize,
    ending: bool,
    is_done: bool,
    random: Stream,
}

impl Porter {
    /// A porter that begins at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: PorterConfig) -> Self {
        let cluster =
            ClusterConfig { name: "porter", number: 0, bootstrap, timeout_ms: 4000, partitions: &[] };
        Self {
            config,
            cluster: Cluster::new(seed, start, &cluster),
            busy: false,
            next_at: start,
            turn: 0,
            ending: false,
            is_done: false,
            random: Stream::new(seed, "porter"),
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if self.ending {
            let users = ledger.users.iter();
            self.is_done = !self.busy && users.clone().all(|user| user.is_in || !user.has_guest);
        }
        if self.busy || self.is_done || self.next_at > now {
            return;
        }
        let Some(node) = self.cluster.anyone() else { return };
        let user = if self.ending {
            self.turn % self.config.users.len()
        } else {
            self.random.index(self.config.users.len())
        };
        self.turn += 1;
        let number = u8::try_from(self.random.below(PASSWORDS)).expect("few");
        let password =
            if self.ending { Some(0) } else { Some(number).filter(|_| self.random.chance(700_000)) };
        self.busy = true;
        self.cluster.send(now, node, 0, self.request(user, password), (user, password), fx);
    }

    fn request(&self, user: usize, password: Option<u8>) -> AlterUserScramCredentialsRequest {
        let (name, scram) = (name_of(user), self.config.users[user]);
        let mut request = AlterUserScramCredentialsRequest::default();
        match password {
            None => request.deletions.push(ScramCredentialDeletion { name, mechanism: scram.id() }),
            Some(number) => {
                let (salt, salted_password) = salted_password(scram, number);
                let iterations = ITERATIONS_DEFAULT.cast_signed();
                let mechanism = scram.id();
                request.upsertions.push(ScramCredentialUpsertion {
                    name,
                    mechanism,
                    iterations,
                    salt,
                    salted_password,
                });
            }
        }
        request
    }

    fn on_answer(
        &mut self,
        now: Time,
        (user, password): (usize, Option<u8>),
        response: Response,
        ledger: &mut Ledger,
    ) {
        let pause_ms = if self.ending { REMINDER_MS } else { self.config.pause_ms_max };
        self.next_at = now.after_ms(self.random.below(pause_ms + 1) + 1);
        let Response::AlterUserScramCredentials(answer) = response else {
            return self.cluster.answered_amiss(now, &"a change of users", &response, ledger);
        };
        let code = answer.results.first().map(|result| result.error_code);
        if matches!(code, Some(ErrorCode::NONE | ErrorCode::RESOURCE_NOT_FOUND)) {
            ledger.users[user].password = password;
            ledger.coverage.hit(Point::UserChanged);
        }
    }
}

impl SimClient for Porter {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        ledger.users.iter_mut().for_each(|user| user.has_porter = true);
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(_, purposes) => self.busy &= purposes.is_empty(),
                News::Answer(_, purpose, response, _) => {
                    self.busy = false;
                    self.on_answer(now, purpose, response, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && !self.is_done && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.is_done
    }

    fn describe(&self) -> String {
        format!("porter, {}", if self.busy { "waiting for a response" } else { "idle" })
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
