//! An operator that changes ACLs, quotas and SCRAM users while the tenants work.

use klamm_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use klamm_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use klamm_wire::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreateAclsRequest, DeleteAclsRequest,
    Request, Response,
};
use klamm_wire::{ErrorCode, Secret, Str};

use super::cluster::{Cluster, ClusterConfig, News};
use super::tenant::resources;
use super::{ClientEffect, ClientInput, SimClient};
use crate::authorization::acl::Binding;
use crate::authorization::attempt::{Attempt, HOSTS, Sessions, draw_api};
use crate::authorization::grants::{draw_acl, draw_filter};
use crate::checkers::Check;
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// What the rules are about.
#[derive(Clone, Debug)]
pub struct WardenConfig {
    /// Users `tenant-0` to `tenant-N`.
    pub tenants: usize,
    /// Names in the rules, and their beginnings.
    pub topics: Vec<Str>,
    /// Milliseconds between two changes, at most.
    pub pause_ms_max: u64,
    /// Nothing is changed later.
    pub until: Time,
}

/// The administrator.
#[derive(Clone, Debug)]
pub struct Warden {
    config: WardenConfig,
    cluster: Cluster<()>,
    busy: bool,
    /// What was made and not taken back, as far as is known.
    rules: Vec<Binding>,
    next_at: Time,
    ending: bool,
    random: Stream,
}

impl Warden {
    /// An administrator that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: WardenConfig) -> Self {
        let cluster =
            ClusterConfig { name: "warden", number: 0, bootstrap, timeout_ms: 4000, partitions: &[] };
        Self {
            cluster: Cluster::new(seed, start, &cluster),
            config,
            busy: false,
            rules: Vec::new(),
            next_at: start,
            ending: false,
            random: Stream::new(seed, "warden"),
        }
    }

    /// ACLs that matter to a few requests that a tenant might send.
    fn create_acls(&mut self, ledger: &Ledger) -> Request {
        let random = &mut self.random;
        let resources = resources(&self.config.topics, ledger, random);
        let mut creations = Vec::new();
        while creations.len() < 3 {
            let principal = format!("User:tenant-{}", random.index(self.config.tenants));
            let api = draw_api(random, &resources);
            let attempt = Attempt::draw(random, api, &resources, (&principal, &Sessions::default()));
            let subjects = attempt.subjects(random, &resources);
            creations
                .extend(subjects.iter().map(|subject| draw_acl(random, subject, (&principal, HOSTS[0]))));
        }
        self.rules.extend(creations.iter().map(Binding::of));
        CreateAclsRequest { creations }.into()
    }

    fn delete_acls(&mut self) -> Request {
        let mut filters = Vec::new();
        for _ in 0..=self.random.below(3) {
            let index = self.random.index(self.rules.len());
            filters.push(draw_filter(&mut self.random, &self.rules[index], 500_000));
        }
        self.rules.retain(|acl| !filters.iter().any(|filter| acl.matches(filter)));
        DeleteAclsRequest { filters }.into()
    }

    /// Sets or removes quotas of entities that no client belongs to.
    fn alter_quotas(&mut self) -> Request {
        let random = &mut self.random;
        let part = |kind: &str, name: Option<&str>| EntityData {
            entity_type: kind.into(),
            entity_name: name.map(Into::into),
        };
        let rates = ["producer_byte_rate", "consumer_byte_rate"];
        let (entity, keys) = match random.below(5) {
            0 => (vec![part("ip", Some(HOSTS[2]))], &["connection_creation_rate"][..]),
            1 => (vec![part("user", Some("other"))], &rates[..]),
            2 => (vec![part("client-id", Some("other"))], &rates[..]),
            3 => (vec![part("user", Some("other")), part("client-id", None)], &rates[..]),
            _ => (vec![part("client-id", Some("other")), part("user", None)], &rates[..]),
        };
        let op = |key: &&str| OpData {
            key: (*key).into(),
            value: (*random.pick(&[1e3, 2e3, 3e3])).into(),
            remove: random.chance(300_000),
        };
        let entries = vec![EntryData { entity, ops: keys.iter().map(op).collect() }];
        AlterClientQuotasRequest { entries, validate_only: random.chance(100_000) }.into()
    }

    /// Adds, changes or removes credentials of users that never connect.
    fn alter_users(&mut self) -> Request {
        let (random, mut request) = (&mut self.random, AlterUserScramCredentialsRequest::default());
        for name in ["other", "other-2"].map(Str::from) {
            let mechanism = *random.pick(&[1, 2]);
            if random.chance(400_000) {
                request.deletions.push(ScramCredentialDeletion { name, mechanism });
                continue;
            }
            let (salt, iterations) =
                (Secret::from(&*random.bits().to_string()), *random.pick(&[4_096, 8_192]));
            let salted_password = Secret::from("password");
            request.upsertions.push(ScramCredentialUpsertion {
                name,
                mechanism,
                iterations,
                salt,
                salted_password,
            });
        }
        request.into()
    }

    fn pump(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if now >= self.config.until {
            self.next_at = self.next_at.max(self.config.until);
            return;
        }
        if self.busy || self.next_at > now || self.ending {
            return;
        }
        let Some(node) = self.cluster.anyone() else { return };
        self.busy = true;
        let (version, request) = match self.random.below(6) {
            0 => (1, self.alter_quotas()),
            1 => (0, self.alter_users()),
            _ if self.rules.len() > self.random.index(20) => (3, self.delete_acls()),
            _ => (3, self.create_acls(ledger)),
        };
        self.cluster.send(now, node, version, request, (), fx);
    }

    fn on_answer(&mut self, now: Time, response: &Response, ledger: &mut Ledger) {
        let error = match response {
            Response::CreateAcls(answer) => answer.results.first().map(|result| result.error_code),
            Response::DeleteAcls(answer) => answer.filter_results.first().map(|result| result.error_code),
            Response::AlterClientQuotas(answer) => answer.entries.first().map(|entry| entry.error_code),
            Response::AlterUserScramCredentials(answer) => answer.results.first().map(|user| user.error_code),
            response => return self.cluster.answered_amiss(now, &"an ACL change", response, ledger),
        };
        match error.unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR) {
            ErrorCode::NONE | ErrorCode::RESOURCE_NOT_FOUND => ledger.coverage.hit(Point::AccessChanged),
            error if error.is_retriable() || error == ErrorCode::NOT_CONTROLLER => {
                self.cluster.on_error(now, error);
                self.cluster.change_contact();
            }
            error => {
                let sentence =
                    format!("a change of ACLs, quotas or users was rejected with {}", error.name());
                ledger.violate(Check::Auth, now, "warden", sentence);
            }
        }
        self.next_at = now.after_ms(self.random.below(self.config.pause_ms_max + 1));
    }
}

impl SimClient for Warden {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                // What was asked may have been done, or may be later.
                News::Lost(_, requests) => self.busy &= requests.is_empty(),
                News::Answer(_, (), response, _) => {
                    self.busy = false;
                    self.on_answer(now, &response, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let is_over = self.ending || self.next_at >= self.config.until;
        let waits = !self.busy && !is_over && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending && !self.busy
    }

    fn describe(&self) -> String {
        format!("warden: manages {} ACLs", self.rules.len())
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
