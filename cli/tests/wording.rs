//! Text for people: no Rust debug output in help, errors or results, and every alias works like its released name.

use clap::{Command, CommandFactory as _, Parser as _};
use klamm_cli::Klamm;
use serde_json::Value;
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{run, stderr};

/// The first line that looks like `{:?}` of a struct, a tuple variant, an option or a short duration.
fn debug_output(text: &str) -> Option<&str> {
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    let ends_with_type = |before: &str| {
        let word = before.rsplit(|it| !is_word(it)).next().unwrap_or_default();
        word.starts_with(char::is_uppercase) && word.contains(char::is_lowercase)
    };
    text.lines().find(|line| {
        let follows_type = |mark: &str| line.match_indices(mark).any(|(at, _)| ends_with_type(&line[..at]));
        let has_duration = line.match_indices("µs").any(|(at, _)| line[..at].ends_with(char::is_numeric));
        let has_none = line.split([',', ';']).any(|part| part.ends_with(": None") || part.ends_with("=None"));
        follows_type("(") || follows_type(" { ") || has_duration || has_none
    })
}

/// Runs a command line whose words contain no spaces. Returns the exit code and everything that it printed.
fn checked(line: &str) -> (Option<i32>, String) {
    let output = run(&line.split_whitespace().collect::<Vec<_>>());
    let text = String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(&output);
    assert_eq!(debug_output(&text), None, "klamm {line}");
    (output.status.code(), text)
}

fn fails(line: &str) {
    let (code, text) = checked(line);
    assert!(matches!(code, Some(1..=4)) && text.contains("error:"), "klamm {line}: {code:?}: {text}");
}

fn succeeds(line: &str) -> String {
    let (code, text) = checked(line);
    assert_eq!(code, Some(0), "klamm {line}: {text}");
    text
}

#[test]
fn debug_output_is_recognized() {
    let error = std::io::Error::from_raw_os_error(2);
    let duration = std::time::Duration::from_micros(15);
    let debug =
        [format!("{:?}", Some(1)), format!("{error:?}"), format!("{duration:?}"), "leader: None".into()];
    for text in debug {
        assert!(debug_output(&format!("cannot start: {text}")).is_some(), "{text}");
    }
    assert_eq!(debug_output(&format!("2 partition(s), {{\"a\": [1]}}: {error}")), None);
}

#[test]
fn help_has_no_debug_output() {
    fn walk(command: &Command, path: &str) -> usize {
        assert!(succeeds(&format!("{path} --help")).contains("Usage:"), "{path}");
        let below =
            command.get_subcommands().map(|below| walk(below, &format!("{path} {}", below.get_name())));
        1 + below.sum::<usize>()
    }
    assert!(walk(&Klamm::command(), "") > 100);
}

#[test]
fn errors_of_arguments_and_files_have_no_debug_output() {
    let directory = TempDir::new().expect("a directory");
    let at = directory.path().display();
    for (name, text) in [
        ("garbage", "{:type \u{1}\\u12"),
        ("server", "node.id=x\nlisteners=A://:y\nprocess.roles=none\nlog.retention.ms=soon"),
        ("sasl", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN"),
        ("tls", "security.protocol=SSL\nssl.truststore.location=missing.jks"),
    ] {
        std::fs::write(directory.path().join(name), text).expect("a file");
    }
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let silent = listener.local_addr().expect("an address").to_string();
    let lines = "\
        topic list -b nowhere
        topic list -b SSL://ADDRESS
        topic list --profile no/such
        consume t --since yesterday
        consume t:0 --group g
        produce t --transactional-id x --acks 1
        acl add allow User:a fly topic:t
        acl add allow User:a write group:g
        acl why User:a read nothing:t
        user add a --mechanism MD5
        cluster features --set nothing
        cluster kill 1 --data DIR
        kafka-storage version-mapping --release-version 0.1
        sim run --seed 1 --flaw none-such
        sim run --seed 1 --without none-such
        sim run --seed 1 --export none:file
        sim run --seed 1 --at never
        sim replay klamm1:garbage
        sim search --near none-such
        scenario run none-such
        scenario run acks-one --but 1
        check none-such
        check quorum --flaw vote-not-durable --scenario DIR/out
        jepsen run --nemesis none-such --nodes 3
        jepsen check DIR/garbage --allow none-such
        serve --check --config DIR/server
        storage format --config DIR/server
        topic list --command-config DIR/sasl
        topic list --command-config DIR/tls";
    for line in lines.lines() {
        // If a check is missing, the command must not find a developer's broker at the default address.
        let is_client = ["topic", "consume", "produce", "acl", "user", "cluster features"]
            .iter()
            .any(|it| line.trim().starts_with(it));
        let address = if is_client && !line.contains(" -b ") { "-b ADDRESS --timeout 0" } else { "" };
        fails(&format!("{line} {address}").replace("ADDRESS", &silent).replace("DIR", &at.to_string()));
    }
    for command in [
        "serve --check --config",
        "storage info --config",
        "backup verify",
        "log dump",
        "sim replay",
        "sim merge",
        "scenario run",
        "jepsen check",
        "jepsen convert --to json",
    ] {
        fails(&format!("{command} {at}/missing"));
        fails(&format!("{command} {at}/garbage"));
    }
}

#[test]
fn responses_and_log_dumps_have_no_debug_output() {
    let directory = TempDir::new().expect("a directory");
    let (data, input) = (directory.path().join("data"), directory.path().join("input"));
    std::fs::write(&input, "one\n").expect("a file");
    let broker = Broker::start(&data);
    let at = format!("--bootstrap-server {}", broker.address);
    for line in [
        "topic create t",
        &format!("produce t --transactional-id x --file {}", input.display()),
        "consume t --group g --from-beginning --count 1",
        "topic describe",
        "group describe g",
        "group reset-offsets g --earliest",
        "config get topic t --all",
        "quota set --default-user producer_byte_rate=1000000",
        "quota list",
        "cluster status",
        "cluster log-dirs --partitions",
        "cluster features",
        "cluster elect-leaders t",
        "top --count 1 --interval 1",
    ] {
        succeeds(&format!("{line} {at}"));
    }
    for line in [
        "topic create t",
        "topic create u -r 3",
        "topic create u/v",
        "topic create u -c retention.ms=soon",
        "topic describe missing",
        "topic alter t --partitions 1",
        "topic delete missing",
        "group describe missing",
        "group delete missing",
        "config get topic t none.such",
        "config set broker 1 node.id=2",
        "quota set --user a none_such=1",
        "user remove missing",
        "acl list",
        "cluster reassign t --to 7",
        "cluster elect t:9",
        "cluster move t --broker 1 --to /missing",
        "cluster features --set none.such=1",
        "cluster remove-controller 7",
        "cluster decommission 7",
        "cluster safe-to-stop 1",
        "kafka-topics --describe --topic missing",
        "kafka-configs --describe --entity-type nothing",
    ] {
        fails(&format!("{line} {at}"));
    }
    assert_eq!(broker.stop(), Some(0));

    let mut types = Vec::new();
    for entry in std::fs::read_dir(&data).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            let dump = succeeds(&format!("log dump --records {}", path.display()));
            for (_, decoded) in dump.lines().filter_map(|line| line.split_once(" decoded: ")) {
                let record: Value = serde_json::from_str(decoded).expect("JSON");
                assert!(record["data"].is_object() || record["key"].is_object(), "{record}");
                types.push(record["type"].as_str().expect("a type").to_owned());
            }
        }
    }
    for expected in ["Topic", "ClientQuota", "OffsetCommit", "TransactionLog", "EndTransaction"] {
        assert!(types.iter().any(|it| it == expected), "{expected} is not in {types:?}");
    }
}

#[test]
fn counterexamples_have_no_debug_output() {
    for line in ["check producer --bug no-dedupe-on-retry", "check group --bug assigned-before-revoked"] {
        let (code, text) = checked(line);
        assert!(code == Some(3) && text.contains("Invariant violated"), "{text}");
    }
}

#[test]
fn aliases_parse_like_the_released_names() {
    let parsed = |line: &str| {
        let words = ["klamm"].into_iter().chain(line.split(' '));
        format!("{:?}", Klamm::try_parse_from(words).unwrap_or_else(|error| panic!("{line}: {error}")))
    };
    for (line, released, alias) in [
        ("sim run --seed 1 --flaw ack-before-fsync", "--flaw", "--bug"),
        ("scenario run acks-one --flaw ack-before-fsync", "--flaw", "--bug"),
        ("sim run --seed 1 --but crash.2", "--but", "--omit"),
        ("scenario run acks-one --but 20", "--but", "--omit"),
        ("sim search --near ack-before-fsync", "--near", "--target"),
        ("jepsen run --transactors 2", "--transactors", "--transactional-producers"),
        ("quota list --each-user", "--each", "--default"),
        ("quota list --each-client-id", "--each", "--default"),
        ("quota list --each-ip", "--each", "--default"),
        ("perf disk --ahead", "--ahead", "--preallocate"),
        ("acl why User:a read topic:t", "why", "explain"),
    ] {
        assert_eq!(parsed(line), parsed(&line.replace(released, alias)));
    }
}
