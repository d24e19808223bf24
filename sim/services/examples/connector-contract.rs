//! Makes the same calls to the simulator's model of a server and to the real one, and compares what a connector reads of the replies.
//!
//!     connector-contract mongodb|mqtt|clickhouse|iceberg ADDRESS
//!
//! The suites in `net/interop/connectors/` prepare the servers and run it.

use std::sync::Arc;

use klamm_common::config::SecretText;
use klamm_connect_api::remote::Tls;
use klamm_connect_api::{Call, Reply};
use klamm_connect_mongodb::bson::{Document, RawDocumentBuf, doc};
use klamm_connect_mongodb::calls::{Deployment, MongoCall, MongoReply, Operation};
use klamm_connect_mqtt::calls::{Connection, Message, MqttCall, Session};
use klamm_connect_sinks::calls::HttpReply;
use klamm_service::CallError;
use klamm_service::http::{HeaderMap, Method};
use serde_json::{Value, json};

type Server<'a> = &'a mut dyn FnMut(Call) -> Result<Reply, CallError>;

fn main() {
    let [_, system, address] = &std::env::args().collect::<Vec<_>>()[..] else {
        panic!("name a system and its address")
    };
    let mut replica_set = klamm_connect_mongodb::model::ReplicaSet::default();
    let mut broker = klamm_connect_mqtt::model::Server::default();
    let mut warehouse = klamm_connect_clickhouse::model::Server::default();
    let mut catalog = klamm_connect_iceberg::model::Catalog::default();
    type Script = fn(Server<'_>, &str) -> Vec<String>;
    let (script, model): (Script, Server<'_>) = match system.as_str() {
        "mongodb" => (mongodb, &mut |call| Ok(Reply::new(replica_set.execute(call.get().unwrap())))),
        "mqtt" => (mqtt, &mut |call| broker.execute(call.get().unwrap())),
        "clickhouse" => (clickhouse, &mut |call| Ok(Reply::new(warehouse.execute(call.get().unwrap())))),
        _ => (iceberg, &mut |call| Ok(Reply::new(catalog.execute(call.get().unwrap())))),
    };

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _entered = runtime.enter();
    let observed = script(&mut |call| runtime.block_on(klamm_connectors::execute(call)), address);
    assert_eq!(script(model, address), observed, "the model, and the server");
    println!("{}", json!({"observations": observed.len(), "rows": warehouse.numbers}));
}

fn ask<T: Clone + 'static>(server: Server<'_>, call: Call) -> T {
    server(call).unwrap().get::<T>().unwrap().clone()
}

fn mongodb(server: Server<'_>, address: &str) -> Vec<String> {
    let (deployment, mut seen) = (
        Arc::new(Deployment { uri: SecretText::new(address), login: None, tls: Tls::default() }),
        Vec::new(),
    );
    let mut run = |operation| {
        let reply: MongoReply =
            ask(server, Call::new(MongoCall { deployment: deployment.clone(), client: None, operation }));
        let responses: Vec<Value> =
            reply.responses.unwrap().iter().map(|raw| json!(Document::try_from(&**raw).unwrap())).collect();
        for response in &responses {
            let batch = ["firstBatch", "nextBatch"]
                .iter()
                .flat_map(|name| response["cursor"][name].as_array())
                .flatten();
            seen.extend(batch.map(|item| {
                format!(
                    "{:?}",
                    ["operationType", "documentKey", "fullDocument", "ns", "number"].map(|name| &item[name])
                )
            }));
            seen.push(format!(
                "{} {} {}",
                response["writeErrors"][0]["index"],
                response["writeErrors"][0]["code"],
                response["cursor"]["id"] == 0
            ));
        }
        (
            reply.cursor,
            responses[0]["cursor"]["postBatchResumeToken"]["_data"].as_str().map(|data| doc! {"_data": data}),
        )
    };
    let raw = |command: Document| RawDocumentBuf::try_from(&command).unwrap();
    let open = |stages: Vec<Document>| {
        Operation::Open(
            "db".into(),
            raw(doc! {"aggregate": "items", "pipeline": stages, "cursor": {"batchSize": 2}}),
        )
    };
    let replace = |(id, number): &(i64, i64)| doc! {"q": {"_id": id}, "u": {"_id": id, "number": number}, "upsert": true};
    let update = |rows: &[(i64, i64)]| {
        ("db".into(), raw(doc! {"update": "items", "updates": Vec::from_iter(rows.iter().map(replace))}))
    };
    let delete =
        || ("db".into(), raw(doc! {"delete": "items", "deletes": [{"q": {"_id": 2_i64}, "limit": 1}]}));

    let (_, start) = run(open(vec![doc! {"$changeStream": {}}]));
    run(Operation::Run(vec![update(&[(1, 1), (2, 2), (3, 3), (4, 4)]), delete()]));
    run(Operation::Run(vec![update(&[(1, 1), (1, 5), (6, 6), (7, 7)]), delete(), delete()]));
    let (scan, _) = run(open(Vec::new()));
    run(Operation::Next(scan.unwrap()));
    let (_, middle) = run(open(vec![doc! {"$changeStream": {"startAfter": start}}]));
    let (stream, _) = run(open(vec![doc! {"$changeStream": {"startAfter": middle}}]));
    (0..2).for_each(|_| _ = run(Operation::Next(stream.clone().unwrap())));
    seen
}

fn mqtt(server: Server<'_>, address: &str) -> Vec<String> {
    let (host, port) = address.split_once(':').unwrap();
    let connect = |server: Server<'_>, id: &str, is_clean| -> Connection {
        let (hosts, filters) = (
            vec![(host.into(), port.parse().unwrap())],
            Vec::from_iter((id == "reader").then(|| "#".into())),
        );
        let session = Session {
            hosts,
            tls: Tls::default(),
            client_id: id.into(),
            user: String::new(),
            password: None,
            is_clean,
            keepalive_seconds: 60,
            timeout_seconds: 30,
            filters,
            qos: 1,
        };
        ask(server, Call::new(MqttCall::Connect(session.into())))
    };
    let drain = |server: Server<'_>, from: &Connection| {
        let batches = (0..3)
            .map(|_| server(Call::new(MqttCall::Receive(from.clone()))).ok()?.get::<Vec<Message>>().cloned());
        format!("{:?}", batches.collect::<Option<Vec<_>>>().map(|all| all.concat()))
    };

    let (first, writer) = (connect(server, "reader", false), connect(server, "writer", true));
    let mut seen = vec![drain(server, &first)];
    let messages = ["a", "b", "c"].map(|text| Message {
        topic: "t".into(),
        payload: text.into(),
        qos: 1,
        ..Message::default()
    });
    ask::<()>(server, Call::new(MqttCall::Publish(writer, messages.into())));
    seen.push(drain(server, &first));
    ask::<()>(server, Call::new(MqttCall::Acknowledge(first.clone(), vec![1])));
    seen.push(drain(server, &first));
    for is_clean in [false, true] {
        let later = connect(server, "reader", is_clean);
        seen.extend([drain(server, &later), drain(server, &first)]);
    }
    seen
}

fn http(server: Server<'_>, url: &str, body: String) -> String {
    let session = klamm_connect_sinks::web::Session::with_tls(Tls::default(), 30_000);
    let reply: HttpReply = ask(
        server,
        session.call(
            if body.is_empty() { Method::GET } else { Method::POST },
            url.parse().unwrap(),
            HeaderMap::new(),
            body,
        ),
    );
    reply
        .headers
        .get("x-clickhouse-exception-code")
        .map_or(reply.status.to_string(), |code| format!("{code:?}"))
}

fn clickhouse(server: Server<'_>, address: &str) -> Vec<String> {
    let inserts = [("a", "1 2"), ("a", "1 2 4"), ("b", "5 3"), ("b", "5"), ("c", "6 \"x\""), ("d", "5")];
    let body = |numbers: &str| {
        numbers.split(' ').fold("INSERT INTO contract FORMAT JSONEachRow\n".to_owned(), |body, number| {
            format!("{body}{{\"number\":{number}}}\n")
        })
    };
    inserts
        .map(|(token, numbers)| {
            http(server, &format!("{address}/?insert_deduplication_token={token}"), body(numbers))
        })
        .into()
}

fn iceberg(server: Server<'_>, address: &str) -> Vec<String> {
    let schema =
        json!({"type": "struct", "fields": [{"id": 1, "name": "a", "required": false, "type": "long"}]});
    let (table, creation) = (
        "/contract/tables/t",
        json!({"name": "t", "schema": schema, "partition-spec": {"fields": []}, "properties": {}}),
    );
    let commit = |parent: Option<i64>, id: i64| {
        let snapshot = json!({"snapshot-id": id, "parent-snapshot-id": parent, "sequence-number": id, "timestamp-ms": 4_000_000_000_000 + id, "manifest-list": "s3://b/l", "summary": {"operation": "append"}});
        let updates = json!([{"action": "add-snapshot", "snapshot": snapshot}, {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id}]);
        (
            table,
            json!({"requirements": [{"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent}], "updates": updates}),
        )
    };
    let namespace = ("", json!({"namespace": ["contract"]}));
    let requests = [
        namespace.clone(),
        namespace,
        (table, Value::Null),
        ("/contract/tables", creation),
        commit(None, 1),
        commit(None, 2),
        commit(Some(1), 2),
        commit(Some(1), 3),
        (table, Value::Null),
    ];
    requests
        .map(|(path, body)| {
            http(
                server,
                &format!("{address}/namespaces{path}"),
                if body.is_null() { String::new() } else { body.to_string() },
            )
        })
        .into()
}
