//! Connection settings from the environment and from saved profiles.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Output;

use crate::broker::Broker;
use crate::process::{klamm, stderr};

/// An address that is refused before anything connects to it.
const INVALID: &str = "no-port";

fn run(home: &Path, variables: &[(&str, &str)], line: &str) -> Output {
    let mut command = klamm(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(home).env("XDG_CONFIG_HOME", home).envs(variables.iter().copied());
    command.output().expect("it runs")
}

fn succeeds(home: &Path, variables: &[(&str, &str)], line: &str) -> String {
    let output = run(home, variables, line);
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn fails(home: &Path, variables: &[(&str, &str)], line: &str) -> String {
    let output = run(home, variables, line);
    assert!(!output.status.success(), "{line}");
    stderr(&output)
}

/// Goal: both kinds of commands find their cluster without options, and the more explicit source wins.
#[test]
fn commands_take_their_cluster_from_variables_and_profiles() {
    let work = tempfile::tempdir().expect("a directory");
    let home = work.path();
    let broker = Broker::start(&home.join("data"));
    let address = &*broker.address;
    let server = [("KLAMM_BOOTSTRAP_SERVER", address)];
    succeeds(home, &server, "topic create orders");
    for line in ["kafka-topics --list", "kafka-get-offsets", "kafka-log-dirs --describe"] {
        assert!(succeeds(home, &server, line).contains("orders"), "{line}");
    }
    succeeds(home, &server, "kafka-cluster cluster-id");
    let invalid = [("KLAMM_BOOTSTRAP_SERVER", INVALID)];
    succeeds(home, &invalid, &format!("topic list -b {address}"));

    fs::write(home.join("sasl.properties"), "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=NONE\n")
        .expect("a file");
    let both = [server[0], ("KLAMM_COMMAND_CONFIG", "sasl.properties")];
    assert!(fails(home, &both, "topic list").contains("sasl.mechanism"));
    assert!(fails(home, &both, "kafka-topics --list").contains("sasl.mechanism"));
    let missing = [("KLAMM_COMMAND_CONFIG", "missing")];
    assert!(fails(home, &missing, "topic list").contains("KLAMM_COMMAND_CONFIG"));
    assert!(succeeds(home, &missing, "topic list --help").contains("KLAMM_BOOTSTRAP_SERVER"));
    succeeds(home, &missing, "storage random-uuid");

    succeeds(home, &[], &format!("profile add local -b {address}"));
    succeeds(home, &invalid, "topic list --profile local");
    succeeds(home, &[], "topic --profile=local list");
    succeeds(home, &[("KLAMM_PROFILE", "local")], "kafka-topics --list");
    assert!(fails(home, &[], "topic list --profile other").contains("the profiles are local"));

    // The settings of the default profile go to no other cluster.
    succeeds(home, &[], &format!("profile add secured -b {address} --command-config sasl.properties"));
    succeeds(home, &[], "profile use secured");
    assert!(fails(home, &[], "topic list").contains("sasl.mechanism"));
    succeeds(home, &[], &format!("topic list -b {address}"));
    succeeds(home, &server, "topic list");
}

/// Goal: a profile is private, works from any directory, and shows no secret.
#[test]
fn profiles_keep_their_secrets() {
    let work = tempfile::tempdir().expect("a directory");
    let home = work.path();
    let text = "ssl.truststore.location=ca.pem\nsasl.jaas.config=a.B required \\\n password=\"hush\";\n";
    fs::write(home.join("client.properties"), text).expect("a file");
    let add = "profile add prod -b localhost:1 --command-config client.properties";
    succeeds(home, &[], add);
    assert!(fails(home, &[], add).contains("--force"));
    let file = home.join("klamm/profiles/prod.properties");
    assert_eq!(fs::metadata(&file).expect("a file").permissions().mode() & 0o777, 0o600);
    let shown = succeeds(home, &[], "profile show prod");
    assert!(shown.contains("/ca.pem") && !shown.contains("hush"), "{shown}");
    assert!(succeeds(home, &[], "profile list").contains("localhost:1"));
    assert!(fails(home, &[], "profile add ../prod -b localhost:1").contains("invalid profile name"));
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).expect("its owner");
    assert!(fails(home, &[], "topic list --profile prod").contains("chmod 600"));
    succeeds(home, &[], "profile remove prod");
    assert!(!file.exists());
}

/// Goal: the help of both kinds of commands names the variables.
#[test]
fn help_names_the_variables() {
    for command in ["consume", "kafka-topics"] {
        let help = String::from_utf8(crate::process::run(&[command, "--help"]).stdout).expect("text");
        for variable in ["KLAMM_BOOTSTRAP_SERVER", "KLAMM_COMMAND_CONFIG", "KLAMM_PROFILE"] {
            assert!(help.contains(variable), "{help}");
        }
    }
}
