//! The workloads of the MongoDB, Iceberg, MQTT and ClickHouse sinks, with the models of their crates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_connect_api::{Call, Config, ConnectorClass, Reply};
use klamm_connect_mongodb::calls::{Failure, MongoReply};
use klamm_connect_objects::model::Bucket;
use klamm_connect_sinks::calls::{Computation, HttpCall};
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::CallError;
use klamm_sim_host::{Bug, CheckCode, Draw, Stage};
use serde_json::{Value, json};

use super::checker::{DEAD, DELIVERY};
use super::server::{Server, is_refused, number};
use super::{KEYS, Kind, Sinks, TOPIC};
use crate::connect::workers::config;
use crate::support::ERROR;

const ROWS: CheckCode =
    CheckCode::new("ROWS", "a snapshot of an Iceberg table repeats a row, or brings back an older one");
const UNKNOWN: Bug =
    Bug::new("unknown-as-written", "a sink takes a call with an unknown outcome for a success");
const TOKEN: Bug =
    Bug::new("token-of-first-record", "an insert that has grown since its first attempt has the same token");
const OFFSETS: Bug =
    Bug::new("table-offsets-ignored", "the Iceberg sink writes records below the table's offsets");
const INDEX: Bug =
    Bug::new("stale-index", "the Iceberg sink keeps its index after a commit that it has not seen");

pub(crate) const MONGODB: Sinks = Sinks {
    name: "mongodb-sink",
    description: "the MongoDB sink, with elections, a validator and lost replies",
    kinds: &[Kind::Store(Store::MongoDb)],
    checks: &[DELIVERY, DEAD, ERROR],
    bugs: &[UNKNOWN],
};
pub(crate) const MQTT: Sinks = Sinks {
    name: "mqtt-sink",
    description: "the MQTT sink, with a server that closes connections",
    kinds: &[Kind::Store(Store::Mqtt)],
    checks: &[DELIVERY, ERROR],
    bugs: &[UNKNOWN],
};
pub(crate) const CLICKHOUSE: Sinks = Sinks {
    name: "clickhouse",
    description: "the ClickHouse sink, with a table that deduplicates, has a constraint and has too many parts",
    kinds: &[Kind::Store(Store::ClickHouse)],
    checks: &[DELIVERY, DEAD, ERROR],
    bugs: &[UNKNOWN, TOKEN],
};
pub(crate) const ICEBERG: Sinks = Sinks {
    name: "iceberg",
    description: "appends and upserts of the Iceberg sink, with new columns, conflicts, and lost and late commits",
    kinds: &[Kind::Store(Store::Iceberg { upserts: false }), Kind::Store(Store::Iceberg { upserts: true })],
    checks: &[ROWS, DELIVERY, DEAD, ERROR],
    bugs: &[UNKNOWN, OFFSETS, INDEX],
};

pub(super) fn classes(stage: &Stage) -> Vec<Arc<dyn ConnectorClass>> {
    let flaws = [
        (UNKNOWN, Flaw::UnknownAsWritten),
        (TOKEN, Flaw::TokenOfFirstRecord),
        (OFFSETS, Flaw::TableOffsetsIgnored),
        (INDEX, Flaw::StaleIndex),
    ];
    let flaw = flaws.into_iter().find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);
    [
        klamm_connect_clickhouse::classes,
        klamm_connect_iceberg::classes,
        klamm_connect_mongodb::classes,
        klamm_connect_mqtt::classes,
    ]
    .map(|classes| classes(flaw))
    .concat()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Store {
    MongoDb,
    Mqtt,
    ClickHouse,
    Iceberg { upserts: bool },
}

fn is_delete(number: i64) -> bool {
    number % 7 == 5
}

impl Store {
    pub(super) fn config(self) -> Config {
        match self {
            Self::MongoDb => config([
                ("connector.class", "MongoSink"),
                ("connection.uri", "mongodb://server"),
                ("database", "db"),
            ]),
            Self::Mqtt => config([
                ("connector.class", "MqttSink"),
                ("mqtt.server.uri", "tcp://server"),
                ("mqtt.qos", "1"),
            ]),
            Self::ClickHouse => config([
                ("connector.class", "ClickHouseSink"),
                ("hostname", "clickhouse"),
                ("retryCount", "1000"),
            ]),
            Self::Iceberg { upserts } => config([
                ("connector.class", "IcebergSink"),
                ("iceberg.tables", "db.events"),
                ("iceberg.catalog.uri", "http://catalog"),
                ("iceberg.tables.auto-create-enabled", "true"),
                ("iceberg.tables.evolve-schema-enabled", "true"),
                ("iceberg.tables.default-id-columns", "_id"),
                ("iceberg.tables.default-partition-by", "bucket(number,2)"),
                ("iceberg.tables.cdc-field", if upserts { "op" } else { "" }),
            ]),
        }
    }

    pub(super) fn value(self, number: i64) -> Value {
        let mut value = json!({"_id": number % KEYS, "number": number});
        if let Self::Iceberg { .. } = self {
            // The first record of each partition makes `size` a number.
            value["size"] = if is_refused(number) { "large".into() } else { 1.into() };
            value["op"] = if is_delete(number) && !is_refused(number) { "D" } else { "U" }.into();
            value[format!("column{}", number / 30)] = true.into();
        }
        value
    }
}

pub(super) fn vary(draw: &mut Draw, sink: &mut Config, size: u32) {
    match sink["connector.class"].as_str() {
        "MongoSink" => sink.extend(config([("max.batch.size", size)])),
        "ClickHouseSink" => sink
            .extend(config([("klamm.batch.size", size), ("klamm.linger.ms", *draw.random.pick(&[0, 300]))])),
        "IcebergSink" => sink.extend(config([
            ("klamm.buffer.bytes", size * 4_000),
            ("iceberg.control.commit.interval-ms", *draw.random.pick(&[500, 2_000])),
        ])),
        _ => {}
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Stores {
    mongodb: klamm_connect_mongodb::model::ReplicaSet,
    mqtt: klamm_connect_mqtt::model::Server,
    clickhouse: klamm_connect_clickhouse::model::Server,
    catalog: klamm_connect_iceberg::model::Catalog,
    bucket: Bucket,
    /// A commit that takes effect before the next one.
    late: Option<HttpCall>,
    /// The records of each snapshot.
    snapshots: Vec<Vec<i64>>,
}

impl Server {
    /// `None` for a call of another sink. The requests of a validation have no trouble.
    pub(super) fn execute_in_store(&mut self, call: &Call) -> Option<Result<Reply, CallError>> {
        let http = |host| call.get::<HttpCall>().filter(|call| call.url.host() == Some(host));
        if let Some(Computation(compute)) = call.get() {
            return Some(Ok(compute()));
        }
        if http("server").is_some() || call.get::<klamm_connect_sinks::calls::RedisCall>().is_some() {
            return None;
        }

        let is_write = is_write(call);
        let [is_dropped, is_busy, is_lost] = [(); 3].map(|()| is_write && self.has_trouble());
        let (stores, lost) = (&mut self.stores, Err(CallError::Unknown("the connection was lost".into())));
        if is_dropped {
            stores.late = http("catalog").cloned();
            return Some(lost);
        }

        let result = if let Some(call) = call.get() {
            let reply = stores.mongodb.execute(call);
            self.received = stores
                .mongodb
                .changes
                .iter()
                .filter_map(|event| event.get_document("fullDocument").ok()?.get_i64("number").ok())
                .collect();
            Ok(Reply::new(if is_busy {
                MongoReply {
                    responses: Err(Failure { code: 189, message: "the primary has stepped down".into() }),
                    ..reply
                }
            } else {
                reply
            }))
        } else if let Some(call) = call.get() {
            let result = stores.mqtt.execute(call);
            self.received.extend(stores.mqtt.published.drain(..).map(|message| {
                number(&serde_json::from_slice(&message.payload).expect("a payload is JSON"))
            }));
            result
        } else if let Some(call) = http("clickhouse") {
            let reply = if is_busy {
                klamm_connect_clickhouse::model::error(252)
            } else {
                stores.clickhouse.execute(call)
            };
            self.received.append(&mut stores.clickhouse.numbers);
            Ok(Reply::new(reply))
        } else if let Some(call) = http("catalog") {
            stores.late.take_if(|_| is_write).iter().for_each(|late| _ = stores.request_catalog(late));
            Ok(if is_busy {
                Reply::new(klamm_connect_sinks::web::reply(503, ""))
            } else {
                stores.request_catalog(call)
            })
        } else {
            stores.bucket.execute(call.get().expect("a call of a sink")).map(Reply::new)
        };
        Some(if is_lost { lost } else { result })
    }
}

fn is_write(call: &Call) -> bool {
    use klamm_connect_mongodb::calls::{MongoCall, Operation};
    matches!(call.get(), Some(klamm_connect_mqtt::calls::MqttCall::Publish(..)))
        || matches!(call.get(), Some(MongoCall { operation: Operation::Run(commands), .. }) if &*commands[0].0 == "db")
        || call
            .get::<HttpCall>()
            .is_some_and(|call| call.body.starts_with(b"INSERT") || call.body.starts_with(b"{"))
}

impl Stores {
    fn request_catalog(&mut self, call: &HttpCall) -> Reply {
        let reply = Reply::new(self.catalog.execute(call));
        if self.catalog.snapshot_count() > self.snapshots.len() {
            self.snapshots
                .push(self.catalog.scan(&self.bucket, "number").expect("a committed snapshot can be read"));
        }
        reply
    }

    /// `committed` are the good records whose offsets are committed, in order.
    pub(super) fn check_table(
        &self,
        stage: &mut Stage,
        upserts: bool,
        records: i64,
        committed: impl Iterator<Item = i64>,
    ) {
        let (id, mut newest) = (|number: i64| if upserts { number % KEYS } else { number }, BTreeMap::new());
        for rows in &self.snapshots {
            let mut ids = BTreeSet::new();
            let is_wrong = |row: &&i64| {
                !ids.insert(id(**row))
                    || newest.insert(id(**row), **row) > Some(**row)
                    || is_refused(**row)
                    || (upserts && is_delete(**row))
            };
            if let Some(row) = rows.iter().find(is_wrong) {
                return stage.violate(
                    ROWS,
                    TOPIC,
                    format!("record {row} must not be among the rows {rows:?}"),
                );
            }
        }

        let rows: BTreeMap<i64, i64> =
            self.snapshots.last().into_iter().flatten().map(|row| (id(*row), *row)).collect();
        stage.compared(ROWS, rows.len());
        for (id, last) in committed.map(|number| (id(number), number)).collect::<BTreeMap<_, _>>() {
            let may_be_deleted = upserts
                && (last..records)
                    .step_by(KEYS as usize)
                    .any(|number| is_delete(number) && !is_refused(number));
            if rows.get(&id).map_or(!may_be_deleted, |row| *row < last) {
                return stage.violate(
                    DELIVERY,
                    TOPIC,
                    format!("record {last} is committed, but the table does not show it"),
                );
            }
        }
    }
}
