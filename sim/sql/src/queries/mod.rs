//! The workload `queries`: generated queries are created, paused, resumed and dropped, and their results are compared with a batch
//! evaluation.

mod checker;
mod expression;
mod generate;
mod input;
mod reader;

use std::collections::VecDeque;

use klamm_core::config::Config;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Source, Stage, Topic, Workload, host};
use serde_json::Value;

use crate::client::{Choices, Clients, Request, Script};
use crate::servers::{self, ERROR};
use crate::shared::Shared;
use checker::{BATCH, QueriesChecker, UNRELATED};
use generate::{KINDS, Query};
use input::{Input, TOPICS, declarations};
use reader::{Reader, Readings};

/// The first query is dropped in the end. The ids and the internal topics of the second begin like its own.
const NAMES: [&str; 2] = ["Q", "Q_1"];
const SERVERS: u32 = 2;
const RESUME: &str = "RESUME ALL;";

const REPEATS_ROWS: Bug = Bug::new("query-without-transactions", "the query runs with at-least-once");
const DROPS_BY_PREFIX: Bug =
    Bug::new("dropped-by-prefix", "a DROP also takes the query whose name begins with the given one");

/// Generated projections, aggregations and joins under exactly-once.
#[derive(Clone, Copy, Debug)]
pub struct Queries;

/// The statements that no server has acknowledged yet, in order.
type Agenda = VecDeque<String>;

impl Workload for Queries {
    fn name(&self) -> &str {
        "queries"
    }

    fn description(&self) -> &str {
        "generated SQL queries on two servers, whose results are compared with a batch evaluation"
    }

    fn checks(&self) -> &[CheckCode] {
        &[BATCH, UNRELATED, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[REPEATS_ROWS, DROPS_BY_PREFIX]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let partitions = draw.partitions(1, 2);
        vec![
            TOPICS
                .into_iter()
                .map(|name| Topic::new(name, partitions))
                .fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic),
        ]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        crate::Sql.configure(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let config = draw_config(stage);
        let (records, random) = (stage.draw().records(20, 60), &mut stage.draw().random);
        let inputs = [(); 2].map(|()| Input::draw(random, records));
        let queries = NAMES.map(|name| Query::draw(random, name, &inputs));

        let agenda = Shared::<Agenda>::default();
        agenda.lock().extend([declarations(), queries[0].create(), queries[1].create()]);
        agenda.lock().extend(["PAUSE ALL;", RESUME].repeat(random.index(3)).into_iter().map(str::to_owned));
        for (kind, ..) in KINDS {
            stage.count(kind, queries.iter().filter(|query| query.kind == kind).count());
        }

        let mut processes = servers::processes(stage, SERVERS, &config);
        for (topic, input) in TOPICS.into_iter().zip(&inputs) {
            let records = input.records().map(|record| servers::to_produce(topic, record));
            processes.push(Source::of(topic, records.collect()).process(stage));
        }
        processes
            .push(Clients { servers: SERVERS, history: agenda.clone() }.process("deployer", 400, Deployer));

        let readings = Shared::<Readings>::default();
        *readings.lock() = Readings::new(&queries);
        processes
            .push(Clients { servers: SERVERS, history: readings.clone() }.process("reader", 1_500, Reader));
        host(stage, processes, QueriesChecker::new(queries, agenda, readings))
    }
}

fn draw_config(stage: &mut Stage) -> klamm_sql_server::Config {
    let mut config = servers::draw_config(stage);

    let guarantee = if stage.has_bug(REPEATS_ROWS.name) { "at_least_once" } else { "exactly_once_v2" };
    let random = &mut stage.draw().random;
    for (name, value) in [
        ("auto.offset.reset", "earliest"),
        ("processing.guarantee", guarantee),
        ("commit.interval.ms", *random.pick(&["100", "300", "1000"])),
        ("cache.max.bytes.buffering", *random.pick(&["0", "10000000"])),
    ] {
        config.settings.set(name, value).expect("the settings are valid");
    }
    config
}

/// Repeats each statement of the agenda until it is acknowledged.
#[derive(Clone, Debug)]
struct Deployer;

impl Script<Agenda> for Deployer {
    fn round(&mut self, choices: &mut Choices<'_, '_>, agenda: &mut Agenda) -> Vec<Request> {
        // A PAUSE whose response was lost can take effect after its RESUME.
        let statement =
            agenda.front().map(String::as_str).or_else(|| (choices.below(10) == 0).then_some(RESUME));
        statement.map(|sql| choices.any_server(sql)).into_iter().collect()
    }

    fn on_success(&mut self, request: Request, _: Vec<Value>, agenda: &mut Agenda) {
        agenda.pop_front_if(|statement| *statement == request.sql);
    }
}
