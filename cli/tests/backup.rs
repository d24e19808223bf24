//! `klamm backup` and `klamm storage recover-quorum` on a single node: what they refuse, and what they leave behind.
//!
//! Clusters are tested by `net/interop/run --only runbook`.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::broker::Broker;
use crate::process::{klamm, stderr};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

const SEGMENT: &str = "orders-0/00000000000000000000.log";

/// A directory with a stopped node in `data`, which holds the record `first`.
struct Work(tempfile::TempDir);

impl Work {
    fn new() -> Self {
        let work = Self(tempfile::tempdir().expect("a directory"));
        work.produce("first");
        work
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn run(&self, line: &str) -> Output {
        klamm(&line.split(' ').collect::<Vec<_>>()).current_dir(self.0.path()).output().expect("it runs")
    }

    fn ok(&self, line: &str) -> String {
        let output = self.run(line);
        assert!(output.status.success(), "{line}: {}", stderr(&output));
        String::from_utf8(output.stdout).expect("text")
    }

    fn fails(&self, line: &str, code: i32, message: &str) {
        let output = self.run(line);
        assert!(
            output.status.code() == Some(code) && stderr(&output).contains(message),
            "{line}: {}",
            stderr(&output)
        );
    }

    /// Runs a command whose files cannot grow beyond 512 bytes. With `trap`, a write fails; without it, the process is killed.
    fn limited(&self, trap: &str, line: &str) -> Output {
        let script = format!("{trap} ulimit -c 0; ulimit -f 1; exec \"$0\" {line}");
        Command::new("sh")
            .args(["-c", &script, env!("CARGO_BIN_EXE_klamm")])
            .current_dir(self.0.path())
            .output()
            .expect("it runs")
    }

    fn produce(&self, record: &str) {
        let broker = Broker::start(&self.path("data"));
        fs::write(self.path("record"), record).expect("a file");
        self.ok(&format!("produce orders --file record -b {}", broker.address));
        assert_eq!(broker.stop(), Some(0));
    }

    fn records(&self, data: &str) -> String {
        let broker = Broker::start(&self.path(data));
        self.ok(&format!("consume orders --from-beginning --exit-at-end -b {}", broker.address))
    }

    /// Changes a manifest, and its checksum with it.
    fn forge(&self, part: &str, change: impl Fn(&mut Value)) {
        let path = self.path(part).join("manifest.json");
        let mut manifest: Value =
            serde_json::from_slice(&fs::read(&path).expect("a manifest")).expect("JSON");
        change(&mut manifest);
        fs::write(&path, manifest.to_string()).expect("a file");
        let sum = Command::new("sha256sum")
            .arg("manifest.json")
            .current_dir(self.path(part))
            .output()
            .expect("coreutils");
        fs::write(self.path(part).join("manifest.sha256"), sum.stdout).expect("a file");
    }
}

/// Every file and directory below a directory, with its permissions and content.
fn tree(directory: &Path) -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(directory).expect("a directory").map(|entry| entry.expect("an entry").path()) {
        if path.is_dir() {
            found.extend(tree(&path));
        }
        let mode = fs::metadata(&path).expect("it exists").permissions().mode();
        found.insert(path.clone(), (mode, fs::read(&path).unwrap_or_default()));
    }
    found
}

fn flip_last_byte(path: &Path) {
    let mut content = fs::read(path).expect("a file");
    *content.last_mut().expect("not empty") ^= 1;
    fs::write(path, content).expect("a file");
}

/// Goal: a backup is private, restores the node as it was, and neither command overwrites anything or touches a running node.
#[test]
fn a_node_is_restored_and_nothing_is_overwritten() {
    let work = Work::new();
    let broker = Broker::start(&work.path("data"));
    work.fails("backup create b --data data", 1, "is running");
    work.fails("storage recover-quorum --data data --yes", 1, "is running");
    broker.stop();
    work.fails("backup create data/b --data data", 1, "inside the data directory");
    work.fails("backup create b --data nothing", 1, "not a data directory");
    work.ok("backup create b --data data");
    work.fails("backup create b --data data", 1, "nothing is overwritten");
    let report: Value = serde_json::from_str(&work.ok("backup verify b -o json")).expect("JSON");
    assert_eq!((&report["valid"], &report["partitions"][0]["coverage"]), (&true.into(), &"intact".into()));
    work.produce("second");
    let before = tree(&work.path("data"));
    work.fails("backup restore b --data data", 1, "not empty");
    assert_eq!(tree(&work.path("data")), before);
    work.ok("backup restore b --data restored");
    for (path, (mode, _)) in tree(&work.path("b")).into_iter().chain(tree(&work.path("restored"))) {
        assert!(mode & 0o077 == 0 || path.ends_with(".lock"), "{}: {mode:o}", path.display());
    }
    assert_eq!(work.records("restored"), "first\n");
}

/// Goal: every kind of change to a backup is found, and a restore from it leaves nothing behind.
#[test]
fn a_changed_backup_is_refused() {
    let work = Work::new();
    let file = |name: &str| work.path("b/node-1").join(name);
    let segment = || file("dir-0").join(SEGMENT);
    let rename =
        |name: &'static str| work.forge("b/node-1", |manifest| manifest["files"][0]["name"] = name.into());
    let link = || {
        fs::rename(file("dir-0/orders-0"), work.path("elsewhere")).expect("a move");
        symlink(work.path("elsewhere"), file("dir-0/orders-0")).expect("a link");
    };
    let changes: [(&dyn Fn(), &str); 9] = [
        (&|| flip_last_byte(&segment()), "does not match its checksum"),
        (&|| fs::write(segment(), "").expect("a file"), "has 0 bytes"),
        (&|| fs::remove_file(segment()).expect("a file"), "is missing"),
        (&|| fs::write(file("dir-0/extra"), "").expect("a file"), "not listed in the manifest"),
        (&link, "not listed in the manifest"),
        (&|| flip_last_byte(&file("manifest.json")), "does not match manifest.sha256"),
        (&|| rename("../outside"), "not a file of a data directory"),
        (&|| rename("/outside"), "not a file of a data directory"),
        (&|| work.forge("b/node-1", |manifest| manifest["version"] = 2.into()), "format version 2"),
    ];
    for (change, message) in changes {
        work.ok("backup create b --data data");
        change();
        work.fails("backup verify b", 3, message);
        work.fails("backup restore b --data restored", 3, message);
        assert!(!work.path("restored").exists() && !work.path("outside").exists(), "{message}");
        fs::remove_dir_all(work.path("b")).expect("a directory");
    }
}

/// Goal: damage that the node already had is reported, although every checksum of the backup is right.
#[test]
fn a_damaged_source_is_reported() {
    let work = Work::new();
    flip_last_byte(&work.path("data").join(SEGMENT));
    work.fails("backup create b --data data", 3, "the source is damaged");
    work.fails("backup verify b", 3, "orders-0 on node 1 is incomplete");
}

/// Goal: after a failed write nothing is left, and after a kill nothing looks complete and the command can be repeated.
#[test]
fn an_interrupted_command_leaves_nothing_that_looks_complete() {
    let work = Work::new();
    let (create, restore) = ("backup create b --data data", "backup restore b --data restored");
    assert!(stderr(&work.limited("trap '' XFSZ;", create)).contains("free some space"));
    assert!(!work.path("b").exists());
    assert_eq!(work.limited("", create).status.code(), None);
    work.fails("backup verify b", 3, "its command was killed");
    work.ok(create);
    assert!(stderr(&work.limited("trap '' XFSZ;", restore)).contains("free some space"));
    assert!(!work.path("restored").exists());
    assert_eq!(work.limited("", restore).status.code(), None);
    work.fails("serve --listen 127.0.0.1:0 --data restored", 1, "incomplete restore");
    work.ok(restore);
    assert_eq!(work.records("restored"), "first\n");
}

/// Goal: Ctrl-C removes the unfinished part. Method: a sparse file that takes seconds to copy.
#[test]
fn ctrl_c_removes_the_unfinished_part() {
    let work = Work::new();
    fs::File::create(work.path("data/large")).and_then(|file| file.set_len(1 << 30)).expect("a sparse file");
    let mut child = klamm(&["backup", "create", "b", "--data", "data"])
        .current_dir(work.0.path())
        .spawn()
        .expect("it runs");
    while !work.path("b/node-1.incomplete").exists() {
        assert_eq!(child.try_wait().expect("a child"), None, "it ended before it copied anything");
        std::thread::sleep(std::time::Duration::from_millis(2));
    }
    kill_process(Pid::from_child(&child), Signal::INT).expect("it runs");
    assert_eq!(child.wait().expect("it ends").code(), Some(130));
    assert!(!work.path("b").exists());
}

/// Goal: nothing changes without confirmation, and a node that has lost its metadata log keeps the records from after the backup.
#[test]
fn lost_metadata_is_taken_from_a_backup() {
    let work = Work::new();
    work.ok("backup create b --data data");
    work.produce("second");
    let before = tree(&work.path("data"));
    assert!(work.ok("storage recover-quorum --data data --dry-run").contains("starting them may be enough"));
    work.fails("storage recover-quorum --data data", 1, "not confirmed");
    work.fails("storage recover-quorum --data data -o json", 2, "--yes");
    assert!(!work.limited("trap '' XFSZ;", "storage recover-quorum --data data --yes").status.success());
    assert_eq!(tree(&work.path("data")), before);

    let log = "data/__cluster_metadata-0/00000000000000000000.log";
    fs::write(work.path(log), "garbage").expect("a file");
    work.fails("storage recover-quorum --data data --yes", 1, "--backup");
    let report: Value =
        serde_json::from_str(&work.ok("storage recover-quorum --data data --backup b --yes -o json"))
            .expect("JSON");
    let kept = work.path(report["recovered"][0]["previous_metadata"].as_str().expect("a path"));
    assert_eq!(fs::read(kept.join("00000000000000000000.log")).expect("the old log"), b"garbage");
    assert_eq!(work.records("data"), "first\nsecond\n");
}

/// Goal: a configuration can be used without the secrets that only the service is given.
#[test]
fn a_backup_does_not_need_the_secrets_of_the_node() {
    let work = Work::new();
    let config = "log.dirs=data\nconfig.providers=env\n\
                  config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
                  delegation.token.secret.key=${env:KLAMM_TEST_UNSET_SECRET}\n";
    fs::write(work.path("server.properties"), config).expect("a file");
    work.ok("backup create b --config server.properties");
    assert_eq!(fs::read_to_string(work.path("b/node-1/server.properties")).expect("a copy"), config);
}

/// Goal: an export is applied once, and not to a node that has run since.
#[test]
fn a_stale_export_is_refused() {
    let work = Work::new();
    work.ok("storage recover-quorum --data data --export e");
    work.fails("backup restore e --data restored", 1, "has no records");
    work.ok("storage recover-quorum --data data --from e --yes");
    assert!(work.ok("storage recover-quorum --data data --from e --yes").contains("already recovered"));
    work.produce("second");
    work.fails("storage recover-quorum --data data --from e --yes", 1, "has changed since it was exported");
}

/// Kills a broker whose latest records are synced only in its journal, and removes them from the segment as a power loss would.
fn lose_power(work: &Work) {
    let broker = Broker::start(&work.path("data"));
    let mut synced = None;
    for record in ["second", "third", "fourth"] {
        fs::write(work.path("record"), record).expect("a file");
        work.ok(&format!("produce orders --file record -b {}", broker.address));
        // The first sync after a start goes to the segment.
        synced.get_or_insert(fs::metadata(work.path("data").join(SEGMENT)).expect("a segment").len());
    }
    drop(broker);
    let segment = fs::File::options().write(true).open(work.path("data").join(SEGMENT)).expect("a segment");
    segment.set_len(synced.expect("a record was written") + 10).expect("it is writable");
}

#[test]
fn records_that_only_the_journal_has_are_in_a_backup_and_in_the_next_start() {
    let (work, all) = (Work::new(), "first\nsecond\nthird\nfourth\n");
    lose_power(&work);
    let before = tree(&work.path("data"));
    work.ok("backup create saved --data data");
    assert!(tree(&work.path("data")) == before, "a backup changes nothing");
    work.ok("backup verify saved");
    work.ok("backup restore saved --data restored");
    assert_eq!(work.records("restored"), all);
    assert_eq!(work.records("data"), all);
    work.produce("fifth");
    assert!(klamm_core::journal::FILES.iter().all(|name| !work.path("data").join(name).exists()));
}
