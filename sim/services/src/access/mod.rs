//! All services under the cluster's users and ACLs, which change while two users send requests and own connectors and queries.
//!
//! During the faults the changes are random. Then everything is granted until each kind of request has succeeded, and at last the
//! users lose their access while their work runs.

mod audit;
mod checker;
mod probe;
mod sink;
mod user;
mod warden;

use std::sync::Arc;

use klamm_connect::WorkerConfig;
use klamm_connect_api::Catalog;
use klamm_core::security::sasl::Mechanism;
use klamm_registry::RegistryConfig;
use klamm_rest::KafkaIdentity;
use klamm_schema_client::Settings;
use klamm_service::DEFAULT_CLUSTER;
use klamm_service::access::{AccessConfig, AccessFlaw};
use klamm_sim::permissions::{SCRAM, require_users};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::conversation::Conversation;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Process, Source, Stage, Topic, Workload, host, url,
};
use klamm_sql_sim::servers;

use crate::connect::workers;
use crate::groups::short_sessions;
use crate::{registry, rest};
use audit::AUDIT;
use checker::{AccessChecker, DENIED, LOGIN, OWNER, PERMISSION, REVOKED};
use user::{Deployer, User};
use warden::{Progress, Warden};

const USERS: [&str; 2] = ["alice", "bob"];
/// The prefixes of all names.
const TEAMS: [&str; 2] = ["hr", "shop"];
/// Each is its own salt, so the metadata shows which one a user has.
const PASSWORDS: [&str; 2] = ["first-password", "second-password"];
const MECHANISM: Mechanism = Mechanism::Scram(SCRAM);

const IGNORES_SUPER_USERS: Bug =
    Bug::new("super-users-ignored", "the services do not follow the brokers' super users");
const BUGS: [Bug; 7] = [
    Bug::new("login-never-expires", "a service verifies a password only once"),
    Bug::new("route-unchecked", "the permission of a route is not checked"),
    Bug::new("request-outlives-access", "a request continues after its user was removed"),
    Bug::new("rights-lent", "a service calls another one with its own permissions"),
    Bug::new("owner-checked-once", "a connector keeps the permissions that it has used once"),
    Bug::new("abandoned-change-unaudited", "a change whose client has left is not audited"),
    IGNORES_SUPER_USERS,
];
const FLAWS: [AccessFlaw; 6] = [
    AccessFlaw::LoginNeverExpires,
    AccessFlaw::RouteUnchecked,
    AccessFlaw::RequestOutlivesAccess,
    AccessFlaw::RightsLent,
    AccessFlaw::OwnerCheckedOnce,
    AccessFlaw::AbandonedChangeUnaudited,
];

pub(crate) struct Access;

impl Workload for Access {
    fn name(&self) -> &str {
        "access"
    }

    fn description(&self) -> &str {
        "two users call all services and own connectors and queries, while their passwords and ACLs change"
    }

    fn checks(&self) -> &[CheckCode] {
        &[LOGIN, PERMISSION, REVOKED, DENIED, OWNER, AUDIT]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let names = TEAMS
            .into_iter()
            .flat_map(|team| ["in", "out", USERS[0], USERS[1]].map(|end| format!("{team}-{end}")));
        let topics = names.map(|name| Topic::new(name, 1)).chain(workers::internal_topics(draw));
        vec![topics.fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
        klamm_sql_sim::Sql.configure(random, config);
        require_users(config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let max_age_ms = stage.draw().between(1_500, 2_500);
        let flaw = BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);

        let super_users =
            stage.has_bug(IGNORES_SUPER_USERS.name).then(|| ("super.users", "User:other".into()));

        let mut processes = Vec::new();
        for (service, instances) in services(stage) {
            let access = AccessConfig {
                mechanism: Some(MECHANISM),
                max_age_ms,
                flaw,
                overrides: super_users.clone().into_iter().collect(),
                ..AccessConfig::new(service, true)
            };
            processes.extend(instances.into_iter().take(2).map(|process| process.guarded(access.clone())));
        }

        processes.extend(TEAMS.map(|team| Source::new(format!("{team}-in"), 1).endless().process(stage)));
        processes.push(Deployer::default().process("deployer", 300).awaited());
        for (index, name) in USERS.into_iter().enumerate() {
            processes.push(User::new(index, false).process(name, 300));
            processes.push(User::new(index, true).process(&format!("{name}-queries"), 400));
        }

        let progress = Arc::new(Progress::default());
        let checker = AccessChecker::new(max_age_ms.into(), progress.clone());
        processes.push(
            Process::new("warden", move |cx| Warden::new(cx, max_age_ms, progress.clone()))
                .without_faults()
                .awaited(),
        );
        host(stage, processes, checker)
    }
}

fn services(stage: &mut Stage) -> [(&'static str, Vec<Process>); 5] {
    let urls = [0, 1].map(|index| url(&registry::instance_name(index)));
    let mut proxy = rest::draw_config(stage);
    proxy.registry = Some(Settings::new(&urls.join(",")).expect("they are URLs"));
    proxy.identity = KafkaIdentity::Caller(MECHANISM);

    let mut catalog = Catalog::default();
    catalog.add(Arc::new(sink::Reporting));
    let mut worker = WorkerConfig::distributed(&workers::properties(stage.draw(), false), [7; 32])
        .expect("the properties are valid");
    worker.is_authenticated = true;

    let mut sql = servers::draw_config(stage);
    (sql.caller_mechanism, sql.processing_log.creates_topic) = (Some(MECHANISM), false);

    [
        ("registry", registry::instances(stage, RegistryConfig::default())),
        ("rest", vec![Process::new("proxy", move |cx| rest::create_proxy(cx, proxy.clone())).listening()]),
        ("connect", workers::workers(stage, &worker, &catalog, &External::new(sink::Reporting))),
        ("sql", servers::processes(stage, 2, &sql)),
        ("balancer", vec![klamm_balancer_sim::balancer(stage, 0)]),
    ]
}
