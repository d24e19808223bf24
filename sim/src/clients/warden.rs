//! An administrator who makes access rules and takes them back, while those whom they are about go on working.

use klamm_core::security::acl::{
    Acl, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use klamm_wire::messages::{CreateAclsRequest, DeleteAclsRequest, Response};
use klamm_wire::{ErrorCode, Str};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient};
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
    rules: Vec<Acl>,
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

    /// A rule that often meets others.
    fn draw(&mut self) -> Acl {
        let random = &mut self.random;
        let name = random.pick(&self.config.topics).clone();
        let (pattern, name) = match random.below(4) {
            0 => (PatternType::Literal, "*".into()),
            1 => {
                let length = random.between(1, name.len() as u64);
                let beginning =
                    name.chars().take(usize::try_from(length).expect("short")).collect::<String>();
                (PatternType::Prefixed, beginning.into())
            }
            _ => (PatternType::Literal, name),
        };
        let principal = match random.below(4) {
            0 => "User:*".into(),
            _ => format!("User:tenant-{}", random.index(self.config.tenants)).into(),
        };
        let operations =
            [Operation::Read, Operation::Read, Operation::Describe, Operation::Create, Operation::All];
        Acl {
            resource_type: if random.chance(850_000) { ResourceType::Topic } else { ResourceType::Group },
            pattern,
            name,
            principal,
            host: "*".into(),
            operation: *random.pick(&operations),
            permission: if random.chance(300_000) { Permission::Deny } else { Permission::Allow },
        }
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
        if self.rules.len() >= 3 && self.random.chance(500_000) {
            let place = self.random.index(self.rules.len());
            let acl = self.rules.swap_remove(place);
            let filter = Filter {
                resource_type: Some(acl.resource_type),
                pattern: PatternFilter::Exactly(acl.pattern),
                name: Some(acl.name),
                principal: Some(acl.principal),
                host: Some(acl.host),
                operation: Some(acl.operation),
                permission: Some(acl.permission),
            };
            self.cluster.send(now, node, 3, DeleteAclsRequest { filters: vec![(&filter).into()] }, (), fx);
        } else {
            let acl = self.draw();
            let request = CreateAclsRequest { creations: vec![(&acl).into()] };
            self.rules.push(acl);
            self.cluster.send(now, node, 3, request, (), fx);
        }
    }

    fn on_answer(&mut self, now: Time, response: &Response, ledger: &mut Ledger) {
        let error = match response {
            Response::CreateAcls(answer) => answer.results.first().map(|result| result.error_code),
            Response::DeleteAcls(answer) => answer.filter_results.first().map(|result| result.error_code),
            response => return self.cluster.answered_amiss(now, &"an ACL change", response, ledger),
        };
        match error.unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR) {
            ErrorCode::NONE => ledger.coverage.hit(Point::AccessChanged),
            error if error.is_retriable() || error == ErrorCode::NOT_CONTROLLER => {
                self.cluster.on_error(now, error);
                self.cluster.change_contact();
            }
            error => {
                let sentence = format!("an ACL change was rejected with {}", error.name());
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
