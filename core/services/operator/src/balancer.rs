//! The balancer of a cluster: its Deployment, and a client of its REST API, which is that of Cruise Control.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::http::{HeaderName, Method};
use serde_json::Value;

use crate::access::client_properties;
use crate::apply::{Owner, ensure, secret_value};
use crate::call::Call;
use crate::certificates::{Authority, ORGANIZATION, Subject, text};
use crate::fields::{self, Properties, set};
use crate::json::{Json as _, joined};
use crate::kubernetes::api::{HttpRequest, HttpResponse, encoded};
use crate::kubernetes::{Kind, Object};
use crate::pass::{Flow, Pass, fail, wait};
use crate::workload::{self, SECRETS, Workload};

pub(crate) const COMPONENT: &str = "cruise-control";
/// The prefixes of the keys that the operator sets.
pub(crate) const RESERVED: [&str; 7] = [
    "bootstrap.servers",
    "webserver.",
    "authentication.",
    "klamm.auth",
    "klamm.balancer.authorization",
    "capacity.config.file",
    "self.healing.",
];
const PORT: u16 = 9090;
const USER: &str = "operator";
const TASK_ID: HeaderName = HeaderName::from_static("user-task-id");
/// How often a request is repeated while the balancer answers that it is still working.
const ROUNDS_MAX: u32 = 30;

/// Creates the Secret, the Deployment and the Service.
pub(crate) fn deploy(
    pass: &mut Pass,
    owner: &Owner,
    config: &Properties,
    ca: &Authority,
    may_replace: bool,
) -> Flow {
    let (name, spec) = (owner.name(COMPONENT), &owner.resource["spec"]["cruiseControl"]);
    let subject = Subject {
        secret: &name,
        prefix: COMPONENT,
        common_name: &name,
        organization: Some(ORGANIZATION),
        hosts: Vec::new(),
    };
    let issued = ca.issue(pass, subject, may_replace)?;
    let password = match pass.get(&owner.key(Kind::Secret, &name))?.and_then(|it| it.secret("password")) {
        Some(password) => password,
        None => text(&pass.call(format!("password {name}"), Call::Password)?),
    };
    let mut properties = config.clone();
    properties.extend(client_properties(owner, &ca.trusted, &issued.certificate, &issued.key));
    set(
        &mut properties,
        [
            ("listeners", &format!("http://0.0.0.0:{PORT}")),
            ("authentication.method", "BASIC"),
            ("authentication.roles", "**"),
            ("klamm.authentication.password.file", &format!("{SECRETS}/users")),
        ],
    );
    let (file, users) = (fields::file(&properties), format!("{USER}: {password},ADMIN\n"));
    let files = [
        ("balancer.properties", file.as_bytes()),
        ("users", users.as_bytes()),
        ("password", password.as_bytes()),
    ];
    let secret = owner.object(Kind::Secret, &name, issued.secret(COMPONENT, &files));
    ensure(pass, &secret)?;
    let workload = Workload {
        component: COMPONENT,
        spec,
        resources: &spec["resources"],
        pod_template: &spec["template"]["pod"],
        container_template: &spec["template"]["cruiseControlContainer"],
        arguments: &["balancer", "serve", "--config", &format!("{SECRETS}/balancer.properties")],
        http: ("rest-api", PORT),
        secret: &name,
        env: Vec::new(),
        volumes: Vec::new(),
    };
    let deployment = workload::deployment(owner, COMPONENT, 1, workload.pod(&pass.config, owner), &secret);
    ensure(pass, &deployment.edited(|json| json["spec"]["strategy"].set("type", "Recreate")))?;
    let service = workload::service(owner.selector(COMPONENT), [("rest-api".into(), PORT)]);
    ensure(pass, &owner.object(Kind::Service, &name, service))
}

/// A request for a plan.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) endpoint: &'static str,
    pub(crate) parameters: Vec<(&'static str, String)>,
}

impl Plan {
    /// A plan with the options of a KafkaRebalance.
    pub(crate) fn new(endpoint: &'static str, spec: &Value) -> Self {
        const OPTIONS: [(&str, &str); 8] = [
            ("goals", "goals"),
            ("skipHardGoalCheck", "skip_hard_goal_check"),
            ("excludedTopics", "excluded_topics"),
            ("concurrentPartitionMovementsPerBroker", "concurrent_partition_movements_per_broker"),
            ("concurrentIntraBrokerPartitionMovements", "concurrent_intra_broker_partition_movements"),
            ("concurrentLeaderMovements", "concurrent_leader_movements"),
            ("replicationThrottle", "replication_throttle"),
            ("replicaMovementStrategies", "replica_movement_strategies"),
        ];
        let value =
            |it: &Value| it.scalar().unwrap_or_else(|| joined(it.items().iter().map(|item| item.text())));
        // Strimzi takes 0 for the default.
        let set = OPTIONS
            .iter()
            .filter(|(field, _)| spec[field] != 0)
            .map(|(field, name)| (*name, value(&spec[field])));
        Self { endpoint, parameters: set.filter(|(_, value)| !value.is_empty()).collect() }
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl ToString) -> Self {
        self.parameters.push((name, value.to_string()));
        self
    }
}

/// The balancer's answer to a request for a plan.
pub(crate) struct Planned {
    pub(crate) task: String,
    pub(crate) summary: Value,
}

pub(crate) struct Balancer {
    url: String,
    authorization: String,
}

impl Balancer {
    /// The balancer of a cluster, once it is ready.
    pub(crate) fn of(pass: &Pass, kafka: &Object) -> Flow<Self> {
        if kafka["spec"]["cruiseControl"].is_null() {
            return fail(
                "NoBalancer",
                format!("Moving replicas needs spec.cruiseControl in the Kafka {}.", kafka.name()),
            );
        }
        let owner = Owner::new(kafka);
        let name = owner.name(COMPONENT);
        let deployment = pass.get(&owner.key(Kind::Deployment, &name))?;
        if deployment.is_none_or(|it| it["status"]["readyReplicas"].as_u64().unwrap_or(0) == 0) {
            return wait("BalancerNotReady", format!("Waiting for the Deployment {name}."));
        }
        let credentials = STANDARD.encode(format!("{USER}:{}", secret_value(pass, &name, "password")?));
        let url = format!("http://{}:{PORT}/kafkacruisecontrol", owner.host(&name));
        Ok(Self { url, authorization: format!("Basic {credentials}") })
    }

    /// Whether a plan is being executed. It asks again for each `occasion`.
    pub(crate) fn is_executing(&self, pass: &Pass, occasion: &str) -> Flow<bool> {
        let response =
            successful(pass.http(self.request(Method::GET, "state", "&substates=executor"), occasion)?)?;
        Ok(response.body["ExecutorState"]["state"] != "NO_TASK_IN_PROGRESS")
    }

    pub(crate) fn wait_until_idle(&self, pass: &Pass) -> Flow {
        match self.is_executing(pass, "")? {
            true => wait("Rebalancing", "The balancer is moving replicas."),
            false => Ok(()),
        }
    }

    /// Computes a plan, and with `execute` also starts it.
    pub(crate) fn plan(&self, pass: &Pass, plan: &Plan, execute: bool) -> Flow<Planned> {
        let dry_run = format!("&dryrun={}", !execute);
        let query = plan
            .parameters
            .iter()
            .fold(dry_run, |all, (name, value)| format!("{all}&{name}={}", encoded(value)));
        let mut task = String::new();
        for round in 0..ROUNDS_MAX {
            let request = self.request(Method::POST, plan.endpoint, &query).header(TASK_ID, &task);
            let response = successful(pass.http(request, &round.to_string())?)?;
            response
                .headers
                .get(TASK_ID)
                .and_then(|id| id.to_str().ok())
                .unwrap_or_default()
                .clone_into(&mut task);
            if response.status != 202 {
                return Ok(Planned { task, summary: response.body["summary"].clone() });
            }
        }
        fail("BalancerError", "The balancer has not finished its plan in time.")
    }

    /// The `Status` of a task; empty if the balancer has forgotten it.
    pub(crate) fn task_status(&self, pass: &Pass, task: &str) -> Flow<String> {
        let query = format!("&user_task_ids={}", encoded(task));
        let response = successful(pass.http(self.request(Method::GET, "user_tasks", &query), "")?)?;
        let found = response.body["userTasks"].items().iter().find(|it| it["UserTaskId"] == task);
        Ok(found.map_or("", |it| it["Status"].text()).to_owned())
    }

    pub(crate) fn stop(&self, pass: &Pass) -> Flow {
        successful(pass.http(self.request(Method::POST, "stop_proposal_execution", ""), "")?).map(drop)
    }

    fn request(&self, method: Method, endpoint: &str, query: &str) -> HttpRequest {
        HttpRequest::new(method, format!("{}/{endpoint}?json=true{query}", self.url))
            .header(AUTHORIZATION, &self.authorization)
    }
}

fn successful(response: HttpResponse) -> Flow<HttpResponse> {
    match response.is_success() {
        true => Ok(response),
        false => fail("BalancerError", format!("The balancer has rejected a request: {}", response.error())),
    }
}
