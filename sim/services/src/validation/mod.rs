//! Brokers that validate schemas with real registries, and producers whose records are valid or not by construction.

mod checker;
mod producer;
mod validator;

use klamm_core::schema_validation::STRATEGIES;
use klamm_registry::{CompatibilityLevel, RegistryConfig};
use klamm_schema_client::Settings;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Process, Stage, Topic, Workload, host, url};

use crate::registry::{instance_name, instances};
use checker::{ADMITTED, REFUSED, ValidationChecker};
use producer::Writer;
use validator::{BUGS, HostedValidator};

/// A topic with its settings.
#[derive(Clone, Copy, Debug)]
struct Rules {
    topic: &'static str,
    /// `key` or `value`.
    part: &'static str,
    is_validated: bool,
    validates_payload: bool,
    /// A position in [`STRATEGIES`], and the subject that follows from it for the record type `Order`.
    strategy: (usize, &'static str),
}

const IDS: Rules = Rules {
    topic: "ids",
    part: "value",
    is_validated: true,
    validates_payload: false,
    strategy: (0, "ids-value"),
};
const TOPICS: [Rules; 5] = [
    IDS,
    Rules { topic: "payloads", validates_payload: true, strategy: (0, "payloads-value"), ..IDS },
    Rules { topic: "keys", part: "key", strategy: (0, "keys-key"), ..IDS },
    Rules { topic: "events", strategy: (2, "events-Order"), ..IDS },
    Rules { topic: "open", is_validated: false, strategy: (0, "open-value"), ..IDS },
];

pub(crate) struct Validation;

impl Workload for Validation {
    fn name(&self) -> &str {
        "validation"
    }

    fn description(&self) -> &str {
        "brokers that reject records without a schema of their subject, while the registry fails"
    }

    fn checks(&self) -> &[CheckCode] {
        &[ADMITTED, REFUSED]
    }

    fn bugs(&self) -> &[Bug] {
        BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let mut topic = |rules: Rules| {
            let [switch, strategy] = match rules.part {
                "key" => ["confluent.key.schema.validation", "confluent.key.subject.name.strategy"],
                _ => ["confluent.value.schema.validation", "confluent.value.subject.name.strategy"],
            };
            Topic::new(rules.topic, 1)
                .config(switch, rules.is_validated)
                .config(strategy, STRATEGIES[rules.strategy.0])
                .config("klamm.schema.validation.payload", rules.validates_payload)
                .config("compression.type", *draw.random.pick(&["producer", "producer", "lz4"]))
        };
        vec![
            TOPICS
                .into_iter()
                .fold(Cluster::new(DEFAULT_CLUSTER), |cluster, rules| cluster.topic(topic(rules))),
        ]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let mut config = RegistryConfig::default();
        config.compatibility = CompatibilityLevel::None;
        let mut processes = instances(stage, config);

        let urls: Vec<_> =
            (0..processes.len() as u32).map(|index| url(&instance_name(index)).to_string()).collect();
        let mut settings = Settings::new(&urls.join(",")).expect("the URLs are valid");
        settings.timeout = std::time::Duration::from_secs(2);
        settings.latest_ttl = std::time::Duration::from_millis(stage.draw().between(500, 20_000).into());

        let bug = BUGS.iter().find(|bug| stage.has_bug(bug.name)).map(|bug| bug.name);
        for node in 0..stage.machines(0).len() {
            let validator =
                HostedValidator::new(settings.clone(), stage.add_validator(node, processes.len()), bug);
            processes.push(Process::new(format!("validator-{node}"), move |_| validator.clone()));
            settings.urls.rotate_left(1);
        }
        for index in 0..stage.draw().between(2, 4) {
            let (settings, count) = (settings.clone(), stage.draw().records(15, 40));
            let gap_ms = (2 * stage.faults_end().as_ms() / u64::from(count.max(1))) as u32;
            let process = Process::new(format!("producer-{index}"), move |cx| {
                Writer::new(cx, settings.clone(), index, count, gap_ms)
            });
            processes.push(process.without_faults().awaited());
        }
        host(stage, processes, ValidationChecker::default())
    }
}
