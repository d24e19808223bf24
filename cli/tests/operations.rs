//! Online operations on clusters of separate processes: resizing, throttles, stop checks and disk replacement.

use std::fs;
use std::io::{BufRead as _, BufReader};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::separate::{Cluster, until};

const BOTH: &str = "broker,controller";

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is missing in:\n{text}");
}

/// Writes `count` distinct records of 1 kB to a topic; `place` may name a partition.
fn fill(cluster: &Cluster, place: &str, count: usize) {
    let file = cluster.path("records");
    fs::write(&file, (0..count).map(|at| format!("{at:01000}\n")).collect::<String>()).expect("a file");
    cluster.expect(0, &format!("produce {place} --file {}", file.display()));
}

/// The number of replicas on each broker, as `cluster status` reports it.
fn replicas(cluster: &Cluster) -> Vec<(u64, u64)> {
    let status = cluster.json("cluster status");
    let count = |it: &Value| (it["id"].as_u64().expect("an id"), it["replicas"].as_u64().expect("a count"));
    status["brokers"].as_array().expect("a list").iter().map(count).collect()
}

/// The throttle settings of an entity such as `topics --entity-name orders`.
fn throttles(cluster: &Cluster, entity: &str) -> String {
    let text = cluster.expect(0, &format!("kafka-configs --describe --entity-type {entity}"));
    text.lines().filter(|line| line.contains("throttled")).collect()
}

fn codes(cluster: &Cluster, command: &str) -> Vec<String> {
    let answer = cluster.json(command);
    let reasons = answer["reasons"].as_array().expect("a list").iter();
    reasons.map(|reason| reason["code"].as_str().expect("a code").to_owned()).collect()
}

/// Goal: a broker is added, balanced and removed, alive and dead, with internal topics, its vote and all records.
#[test]
fn brokers_are_added_and_removed() {
    let mut cluster = Cluster::start(&[BOTH, BOTH, BOTH, "broker"], 3);
    cluster.expect(0, "topic create orders -p 4");
    fill(&cluster, "orders", 400);
    cluster.expect(0, "consume orders -s -e -g billing");
    has(&cluster.expect(1, "cluster decommission 3"), "too few other brokers are available (1,2)");
    has(&cluster.expect(1, "cluster decommission 9"), "not a registered broker");
    has(
        &cluster.expect(1, "cluster unregister 3"),
        "__consumer_offsets (4 partitions), orders (4 partitions)",
    );

    cluster.start_node(4);
    until("broker 4 is in the plan", || {
        cluster.expect(0, "cluster balance --dry-run").contains("6 replicas to copy")
    });
    assert_eq!(replicas(&cluster), [(1, 8), (2, 8), (3, 8), (4, 0)], "a dry run changes nothing");
    cluster.expect(0, "cluster balance --execute --throttle 50000000");
    // The topic of plans has three replicas.
    until("the replicas are even", || replicas(&cluster).iter().all(|(_, count)| (6..=7).contains(count)));
    until("nothing is left", || cluster.expect(0, "cluster balance").contains("nothing to reassign"));

    // The only copy of a partition is not given up.
    cluster.expect(0, "topic create single -p 1 -r 1");
    has(&cluster.expect(0, "cluster reassign single --to 4 --wait"), "1 partition reassigned.");
    has(&cluster.expect(0, "cluster status"), "Replication factor 1 for 1 topic (single)");
    fill(&cluster, "single", 8_000);
    cluster.stop(4);
    has(&cluster.expect(1, "cluster decommission 4"), "records would be lost: single-0");
    cluster.start_node(4);

    // An interrupted run leaves its reassignments throttled, and the next run finishes them.
    let mut slow = cluster.spawn("cluster decommission 4 --throttle 1000");
    until("the reassignment starts", || cluster.expect(0, "cluster reassign --list").contains("single-0"));
    slow.signal(Signal::TERM);
    assert!(!slow.0.wait().expect("it ends").success());
    has(&throttles(&cluster, "topics --entity-name single"), "leader.replication.throttled.replicas=0:4");
    let drained = cluster.json("cluster decommission 4 --throttle 50000000");
    assert_eq!((&drained["still_running"], &drained["unregistered"]), (&json!(true), &json!(false)));
    for entity in ["topics --entity-name single", "topics --entity-name orders", "brokers --entity-name 1"] {
        until("no throttle is left", || throttles(&cluster, entity).is_empty());
    }
    assert_eq!(
        cluster.expect(0, "consume single -s -e").lines().filter(|it| it.len() == 1000).count(),
        8_000
    );
    has(&cluster.expect(0, "cluster reassign single --to 1,2,4 --replication-factor 3 --wait"), "reassigned");

    cluster.expect(0, "cluster features --set kraft.version=1");
    cluster.kill(3);
    has(&cluster.expect(1, "cluster remove-controller 2"), "no majority (down or lagging: 3)");
    let removed = cluster.json("cluster decommission 3");
    assert_eq!((&removed["removed_voter"], &removed["unregistered"]), (&json!(true), &json!(true)));
    until("broker 3 is gone", || replicas(&cluster) == [(1, 10), (2, 10), (4, 10)]);
    let status = cluster.json("cluster status");
    assert_eq!(
        (status["quorum"]["voters"].as_array().map(Vec::len), &status["under_replicated"]),
        (Some(2), &json!(0))
    );
    assert_eq!(cluster.expect(0, "consume orders -s -e").lines().filter(|it| it.len() == 1000).count(), 400);
    assert_eq!(
        cluster.expect(0, "consume orders -e -g billing").lines().filter(|it| it.len() == 1000).count(),
        0
    );
}

/// Goal: the running active controller is removed, and unregistered once it stops. A topic that the user cannot see is not
/// overlooked.
#[test]
fn the_active_controller_is_decommissioned() {
    let mut cluster = Cluster::start(&[BOTH; 3], 3);
    cluster.expect(0, "topic create hidden -p 3 -r 2");
    until("the upgrade succeeds", || cluster.run("cluster features --set kraft.version=1").status.success());
    let id = cluster.json("cluster status")["quorum"]["leader"].as_u64().expect("a leader");

    cluster.expect(0, "acl add deny User:alice describe topic:hidden");
    cluster.as_alice = true;
    until("the ACL applies", || codes(&cluster, "cluster safe-to-stop 1") == ["hidden_topics"]);
    has(&cluster.expect(1, &format!("cluster unregister {id}")), "may not describe 1 topic");
    has(&cluster.expect(1, &format!("cluster decommission {id}")), "may not describe 1 topic");
    cluster.as_alice = false;
    until("a super user sees the topic", || {
        codes(&cluster, "cluster safe-to-stop 1") == ["too_few_replicas"]
    });

    let mut command = cluster.spawn(&format!("cluster decommission {id} --wait"));
    let mut said =
        BufReader::new(command.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    assert!(said.any(|line| line.contains("stop it now")), "it asks for the stop");
    cluster.stop(usize::try_from(id).expect("a small id"));
    let rest: Vec<_> = said.collect();
    assert!(command.0.wait().expect("it ends").success(), "{rest:?}");
    until("the node is gone", || {
        let table = cluster.expect(0, "cluster status");
        table.contains("3 partitions, all in sync") && !table.contains(&format!("\n{id} "))
    });
}

/// Goal: starting, finishing or cancelling one throttled reassignment leaves another one throttled.
#[test]
fn throttles_of_other_reassignments_stay() {
    let cluster = Cluster::start(&[BOTH; 3], 3);
    cluster.expect(0, "topic create t -p 2 -r 2");
    cluster.expect(0, "cluster reassign t --to 1,2 --wait");
    fill(&cluster, "t --partition 0", 8_000);
    let grow = "--to 1,2,3 --replication-factor 3 --throttle 1000";
    let is_throttled = || {
        let lists = throttles(&cluster, "topics --entity-name t");
        lists.contains("follower.replication.throttled.replicas=0:3 ")
            && lists.contains("leader.replication.throttled.replicas=0:1,0:2 ")
            && throttles(&cluster, "brokers --entity-name 3")
                .contains("follower.replication.throttled.rate=1000")
            && cluster.expect(0, "cluster reassign --list").contains("t-0")
    };
    cluster.expect(0, &format!("cluster reassign t:0 {grow}"));
    until("partition 0 is throttled", is_throttled);
    cluster.expect(0, "cluster reassign t:1 --to 1 --replication-factor 1 --throttle 1000 --wait");
    until("only partition 0 is throttled", is_throttled);

    let file = cluster.path("moves.json");
    fs::write(&file, r#"{"partitions":[{"topic":"t","partition":1,"replicas":[1,3]}]}"#).expect("a file");
    let tool = format!("kafka-reassign-partitions --reassignment-json-file {}", file.display());
    cluster.expect(0, &format!("{tool} --execute --additional --throttle 1000"));
    until("both are listed", || throttles(&cluster, "topics --entity-name t").contains("replicas=0:3,1:3 "));
    cluster.run(&format!("{tool} --cancel"));
    until("only partition 0 is throttled", is_throttled);

    cluster.expect(0, "cluster reassign t:0 --unthrottle");
    until("it finishes", || cluster.json("cluster reassign --list") == json!([]));
    until("no throttle is left", || throttles(&cluster, "brokers --entity-name 3").is_empty());
}

/// Goal: the command and the HTTP route agree for combined, controller-only and broker-only nodes, and say no from the
/// moment another node dies. `status` is right after a disk swap and without a quorum.
#[test]
fn stop_checks_and_status_follow_failures() {
    let mut cluster = Cluster::start(&[BOTH, BOTH, "controller", "broker"], 4);
    cluster.expect(0, "topic create payroll -p 3");
    for id in 1..=4 {
        has(&cluster.expect(0, &format!("cluster safe-to-stop {id} --wait 120")), "is safe to stop");
        until("the route agrees", || cluster.get(id, "/safe-to-stop") == (200, "safe to stop\n".to_owned()));
    }
    until("there is no warning", || cluster.json("cluster status")["warnings"] == json!([]));
    cluster.expect(1, "cluster safe-to-stop 9");
    assert_eq!(cluster.get(1, "/safe-to-stop?force").0, 400);

    cluster.expect(0, "topic create strict -p 1 -c min.insync.replicas=3");
    until("the topic is known", || codes(&cluster, "cluster safe-to-stop 4") == ["too_few_replicas"]);
    has(&cluster.expect(3, "cluster safe-to-stop 4 --wait"), "--accept-downtime");
    cluster.expect(0, "cluster safe-to-stop 4 --accept-downtime --wait 120");
    assert_eq!(cluster.get(4, "/safe-to-stop").0, 503);
    until("the route accepts downtime", || cluster.get(4, "/safe-to-stop?accept-downtime=true").0 == 200);
    cluster.expect(0, "topic delete strict");

    // A restarted broker fetches metadata while its old session keeps it in the ISRs. A yes implies that it serves again.
    cluster.kill(4);
    cluster.launch(4);
    let is_back = |cluster: &Cluster| cluster.get(4, "/readyz").0 == 200;
    std::thread::scope(|scope| {
        scope.spawn(|| assert!(cluster.get(1, "/safe-to-stop").0 == 503 || is_back(&cluster)));
        assert!(!cluster.run("cluster safe-to-stop 1").status.success() || is_back(&cluster));
    });
    cluster.wait_until_ready(4);
    cluster.expect(0, "cluster safe-to-stop 1 --wait 120");

    cluster.freeze(4);
    assert_eq!(cluster.get(1, "/safe-to-stop").0, 503, "a frozen broker keeps its connections");
    cluster.kill(4);
    assert_eq!(cluster.get(1, "/safe-to-stop").0, 503, "even before the broker is fenced");
    until("it is fenced", || codes(&cluster, "cluster safe-to-stop 1") == ["under_min_isr"]);
    let (status, body) = cluster.get(2, "/safe-to-stop");
    assert!(status == 503 && body.contains("3 partitions") && !body.contains("payroll"), "{body}");
    cluster.expect(0, "cluster safe-to-stop 3 --wait 120");
    cluster.start_node(4);

    cluster.kill(3);
    has(&cluster.expect(3, "cluster safe-to-stop 1"), "1 of 3 voters up to date");
    has(&cluster.expect(1, "cluster features --set kraft.version=1"), "voter 3 is down");
    cluster.expect(0, "cluster safe-to-stop 4 --wait 120");
    cluster.start_node(3);
    cluster.swap_disk(3);
    has(&cluster.expect(0, "cluster replace-controller 3"), "Static voters");

    until("the upgrade succeeds", || cluster.run("cluster features --set kraft.version=1").status.success());
    cluster.swap_disk(3);
    let warning = "Node 3 has a new disk and cannot vote. Run `klamm cluster replace-controller 3`.";
    until("status warns", || cluster.json("cluster status")["warnings"] == json!([warning]));
    has(&cluster.expect(3, "cluster safe-to-stop 2"), "1 of 3 voters up to date");
    has(&cluster.expect(0, "cluster replace-controller 3"), "is a voter again");
    has(&cluster.expect(0, "cluster replace-controller 3"), "already votes");
    // A run that was interrupted after the removal is resumed with the node's listener.
    cluster.expect(0, "cluster remove-controller 3");
    has(&cluster.expect(1, "cluster replace-controller 3"), "--listener");
    cluster.expect(0, &format!("cluster replace-controller 3 --listener {}", cluster.controller_listener(3)));
    cluster.expect(0, "topic create later");
    until("node 3 is a voter without lag", || {
        let table = cluster.expect(0, "cluster status");
        let row = table.lines().find(|line| line.starts_with("3 ")).expect("a row");
        !table.contains("Warning") && row.split_whitespace().skip(6).eq(["voter", "0"])
    });

    cluster.kill(2);
    cluster.kill(3);
    until("the quorum is lost", || cluster.get(1, "/readyz").1.contains("no active controller"));
    let status = cluster.expect(4, "cluster status");
    has(&status, "no controller quorum: 1 of 3 voters reachable");
    has(&status, "unreachable");
    has(&status, "docs/operate/runbook.md");
    assert_eq!(cluster.get(1, "/readyz").0, 200);
    for id in [1, 4] {
        let (status, body) = cluster.get(id, "/safe-to-stop");
        assert!(status == 503 && body.contains("no active controller"), "{body}");
    }
    assert_eq!(codes(&cluster, "cluster safe-to-stop 4"), ["no_active_controller"]);
}
