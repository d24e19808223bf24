//! Elections and free space, with one process for each node.

use std::fs;

use crate::separate::{Cluster, until};

/// Goal: an unclean election takes the replica with the records, not the empty preferred one, and keeps the order of the replicas. A
/// reassignment before it is not logged as unclean. Method: the replicas stop one after another, and the last leader stays away.
#[test]
fn an_unclean_election_takes_the_most_complete_log() {
    let mut cluster =
        Cluster::start(&["controller", "controller", "controller", "broker", "broker", "broker"], 6);
    let shows =
        |cluster: &Cluster, text: &str| cluster.expect(0, "kafka-topics --describe --topic t").contains(text);
    let produce = |cluster: &Cluster, records: &str| {
        fs::write(cluster.path("records"), records).expect("a file");
        cluster.expect(0, &format!("produce t --file {}", cluster.path("records").display()));
    };
    let logs_unclean = |cluster: &Cluster| {
        fs::read_to_string(cluster.path("node1.log")).expect("a log").contains("unclean leader election")
    };

    cluster
        .expect(0, "kafka-topics --create --topic t --replica-assignment 6 --config min.insync.replicas=1");
    until("the topic has a leader", || cluster.run("cluster reassign t --to 4 --wait").status.success());
    cluster.expect(0, "cluster reassign t --to 4,5,6 --replication-factor 3 --wait");
    cluster.stop(4);
    produce(&cluster, "a\nb\nc\n");
    cluster.stop(5);
    produce(&cluster, "lost\n");
    cluster.stop(6);
    cluster.start_node(4);
    cluster.start_node(5);
    assert!(!logs_unclean(&cluster));

    let stated = "broker 5 would become leader with log end offset 3";
    until("both replicas respond", || {
        let replicas = &cluster.json("cluster elect t --unclean --dry-run")[0]["replicas"];
        replicas[0]["answers"] == true && replicas[1]["answers"] == true
    });
    assert!(cluster.expect(0, "cluster elect t --unclean").contains(stated));
    until("the order is restored", || shows(&cluster, "Replicas: 4,5,6"));
    assert!(cluster.expect(0, "consume t --from-beginning --exit-at-end").starts_with("a\nb\nc\n"));
    until("the election is logged", || logs_unclean(&cluster));

    let metrics = cluster.get(5, "/metrics").1;
    assert!(metrics.contains("klamm_log_directory_free_bytes{directory="), "{metrics}");
}
