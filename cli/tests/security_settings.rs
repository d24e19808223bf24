//! A security setting is honoured or stops the start, wherever it comes from.

use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};

use klamm_core::security::jaas::{KERBEROS, OAUTHBEARER, PLAIN, SCRAM};
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// A node with the SASL listeners MAIN and OUTSIDE.
struct Node {
    work: TempDir,
    addresses: [String; 3],
}

impl Node {
    fn new() -> Self {
        let sockets = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
        let addresses = sockets.map(|socket| socket.local_addr().expect("bound").to_string());
        Self { work: TempDir::new().expect("a directory"), addresses }
    }

    fn file(&self, name: &str, text: &str) -> String {
        let path = self.work.path().join(name);
        fs::write(&path, text).expect("a file");
        path.display().to_string()
    }

    /// The Java option for a JAAS file.
    fn jaas(&self, text: &str) -> String {
        format!("-Djava.security.auth.login.config={}", self.file("jaas.conf", text))
    }

    fn lines(&self) -> String {
        let [main, outside, controller] = &self.addresses;
        format!(
            "node.id=1\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{controller}\n\
             listeners=MAIN://{main},OUTSIDE://{outside},CONTROLLER://{controller}\ninter.broker.listener.name=MAIN\n\
             listener.security.protocol.map=MAIN:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\nlog.dirs={}/data\n",
            self.work.path().display()
        )
    }

    fn serve(&self, more: &str) -> Command {
        let file = self.file("server.properties", &format!("{}{more}\n", self.lines()));
        klamm(&["serve", "--config", &file, "-o", "json"])
    }

    /// The same node with Bitnami's variables.
    fn bitnami(&self, more: &[(&str, &str)]) -> Command {
        let mut command = klamm(&["serve", "--config-from-env", "-o", "json"]);
        for (key, value) in self.lines().lines().filter_map(|line| line.split_once('=')) {
            command.env(format!("KAFKA_CFG_{}", key.to_uppercase().replace('.', "_")), value);
        }
        command.envs(more.iter().copied());
        command
    }

    fn client(&self, listener: usize, mechanism: &str, more: &str) -> Command {
        let text = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n{more}\n");
        klamm(&[
            "topic",
            "list",
            "-b",
            &self.addresses[listener],
            "--command-config",
            &self.file("client.properties", &text),
        ])
    }

    fn accepts(&self, listener: usize, mechanism: &str, user: &str, password: &str) -> bool {
        let lines = format!("sasl.username={user}\nsasl.password={password}");
        output(&mut self.client(listener, mechanism, &lines)).status.success()
    }
}

fn output(command: &mut Command) -> Output {
    command.output().expect("it runs")
}

/// Everything that `--check` prints, and whether the node would start. No password, all of which are `hush`, may be among it.
fn check(serve: &mut Command) -> (bool, String) {
    let output = output(serve.arg("--check"));
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), stderr(&output));
    assert!(!text.contains("hush"), "{text}");
    assert!(matches!(output.status.code(), Some(0 | 2)), "{text}");
    (output.status.success(), text)
}

fn assert_refused(serve: &mut Command, word: &str) {
    let (starts, text) = check(serve);
    assert!(!starts && text.contains(word), "{word}: {text}");
}

/// Goal: each listener has the users of exactly one section, with placeholders filled in; commands find theirs in `KafkaClient`.
#[test]
fn a_jaas_file_means_what_it_means_to_kafka() {
    let node = Node::new();
    let option = node.jaas(&format!(
        "KafkaServer {{ {PLAIN} required user_a=\"${{a.password}}\"; {PLAIN} optional user_a=second user_b=b; }};\n\
         outside.KafkaServer {{ {PLAIN} required user_c=c; }};\nKafkaClient {{ {PLAIN} required username=b password=b; }};"
    ));
    let mut serve = node.serve("sasl.enabled.mechanisms=PLAIN");
    let file = node.work.path().join("server.properties").display().to_string();
    let formatted = run(&["kafka-storage", "format", "-t", "cluster", "-c", &file]);
    assert!(formatted.status.success(), "{}", stderr(&formatted));
    let _broker =
        Broker::spawn(serve.env("EXTRA_ARGS", &option).env("JAVA_TOOL_OPTIONS", "-Da.password='x y'"));
    let attempts =
        [(0, "a", "x y"), (0, "b", "b"), (1, "c", "c"), (0, "a", "second"), (0, "c", "c"), (1, "b", "b")];
    let accepted = attempts.map(|(listener, user, password)| node.accepts(listener, "PLAIN", user, password));
    assert_eq!(accepted, [true, true, true, false, false, false]);
    let client = output(node.client(0, "PLAIN", "").env("KAFKA_OPTS", format!("{option} -Da.password=x")));
    assert!(client.status.success(), "{}", stderr(&client));
}

/// Goal: no module and no restriction of a JAAS file is dropped.
#[test]
fn jaas_files_that_cannot_be_honoured_are_refused() {
    let node = Node::new();
    let plain = format!("{PLAIN} required user_a=hush;");
    let kerberos = format!("{KERBEROS} required keyTab=\"/no/such.keytab\" principal=\"kafka/h@R\";");
    for (mechanisms, text, word) in [
        ("PLAIN", format!("KafkaServer {{ {plain} com.example.Ldap required; }};"), "com.example.Ldap"),
        (
            "PLAIN",
            format!("KafkaServer {{ {plain} }}; OUTSIDE.KafkaServer {{ {plain} }};"),
            "name it outside.KafkaServer",
        ),
        ("PLAIN", format!("\u{feff}KafkaServer {{ {plain} }};"), "byte order mark"),
        ("PLAIN", format!("KafkaServer {{ {PLAIN} required\n user_a='hush'; }};"), "line 2"),
        ("PLAIN", format!("KafkaServer {{ {PLAIN} required user_a=\"${{a.b}}\"; }};"), "-Da.b="),
        ("PLAIN", format!("KafkaClient {{ {plain} }};"), "KafkaServer"),
        (
            "PLAIN,OAUTHBEARER",
            format!("KafkaServer {{ {plain} {OAUTHBEARER} required; }};"),
            "no other module",
        ),
        ("SCRAM-SHA-256", format!("KafkaServer {{ {plain} }};"), "needs a ScramLoginModule"),
        ("GSSAPI", format!("KafkaServer {{ {kerberos} }};"), "/no/such.keytab"),
    ] {
        let mut serve = node.serve(&format!("sasl.enabled.mechanisms={mechanisms}"));
        assert_refused(serve.env("KAFKA_OPTS", node.jaas(&text)), word);
    }
}

/// Goal: a Java option that concerns security is never dropped, and any other one is named.
#[test]
fn java_options_are_honoured_refused_or_named() {
    let node = Node::new();
    let serve = || node.serve("sasl.enabled.mechanisms=SCRAM-SHA-256");
    for (variable, options, word) in [
        ("KAFKA_HEAP_OPTS", "-Xmx1G -Djava.security.properties=/etc/mine", "java.security.properties"),
        ("_JAVA_OPTIONS", &format!("-Dorg.apache.kafka.disallowed.login.modules={SCRAM}"), "disallowed"),
        ("KAFKA_JMX_OPTS", "-Dpassword=a hush", "KAFKA_JMX_OPTS"),
        ("JDK_JAVA_OPTIONS", "-Djava.security.auth.login.config=/no/such/file", "/no/such/file"),
    ] {
        assert_refused(serve().env(variable, options), word);
    }
    let with_tls = "listeners=SSL://127.0.0.1:1,MAIN://127.0.0.1:2\nlistener.security.protocol.map=MAIN:SSL";
    assert_refused(
        node.serve(with_tls).env("KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true"),
        "checkRevocation",
    );
    let (starts, text) = check(serve().env("KAFKA_OPTS", "-Xmx1G -Djavax.net.ssl.keyStorePassword=hush"));
    assert!(starts && text.contains("-Xmx1G") && text.contains("keyStorePassword"), "{text}");
}

/// Goal: Java's default truststore replaces the system's CAs, in a broker and in a client.
#[test]
fn javas_default_truststore_applies() {
    let node = Node::new();
    let directory = node.work.path();
    assert!(output(klamm(&["storage", "certificates"]).current_dir(directory)).status.success());
    let store = |name: &str| directory.join("certificates").join(name).display().to_string();
    let keystore = format!("ssl.keystore.location={}", store("server.pem"));
    let options = format!(
        "-Djavax.net.ssl.trustStore={} -Djavax.net.ssl.trustStorePassword=changeit",
        store("truststore.p12")
    );
    let map = "listener.security.protocol.map=MAIN:SSL,OUTSIDE:SSL,CONTROLLER:PLAINTEXT";
    let serve = || node.serve(&format!("{map}\n{keystore}\nssl.client.auth=required"));
    assert_refused(serve().env("KAFKA_OPTS", "-Djavax.net.ssl.trustStore=/no/such/store"), "/no/such/store");
    let _broker = Broker::spawn(serve().env("KAFKA_OPTS", &options));
    let client = || node.client(0, "", &format!("security.protocol=SSL\n{keystore}"));
    let trusting = output(client().env("JAVA_TOOL_OPTIONS", &options));
    assert!(trusting.status.success(), "{}", stderr(&trusting));
    assert!(!output(&mut client()).status.success());
}

/// Goal: keys that Kafka would ignore, or that name a class, stop the start; and a broken line shows no secret.
#[test]
fn keys_that_would_be_ignored_are_refused() {
    let node = Node::new();
    let serve = |line: &str| node.serve(&format!("sasl.enabled.mechanisms=SCRAM-SHA-256\n{line}"));
    let jaas = "listener.name.main.scram-sha-256.sasl.jaas.config";
    for (line, word) in [
        ("authorizer.class=x", "no such key"),
        ("super.user=User:a", "super.users"),
        ("ssl.keystore.pasword=hush", "no such key"),
        ("ssl_client_auth=required", "ssl.client.auth"),
        ("Listener.Security.Protocol.Map=MAIN:SSL", "Protocol.Map"),
        ("security.protocol=SASL_SSL", "client setting"),
        ("security.providers=com.example.Fips", "providers"),
        ("klamm.console.readonly=true", "klamm.console.readonly"),
        ("listener.name.outsde.sasl.enabled.mechanisms=PLAIN", "none of this node's listeners"),
        ("listener.name.controller.ssl.client.auth=required", "uses PLAINTEXT"),
        ("listener.name.main.super.users=User:a", "one listener"),
        ("listener.name.main.sasl.server.callback.handler.class=com.example.Mine", "MECHANISM"),
        ("listener.name.main.scram.sha.256.connections.max.reauth.ms=1", "___"),
        ("plain.sasl.login.class=com.example.Mine", "no such key"),
        (&format!("{jaas}=com.example.ScramLoginModule required password=\"hush\";"), "com.example"),
        (&format!("{jaas}={SCRAM} required \\\n a=b\n user_x=\"hush\"\n \"hush\";\n my.hush"), "semicolon"),
        (&format!("{jaas}={SCRAM} required password=\"a${{hush:b}}\";"), "provider"),
        ("num.partitions=3\\\nssl.key.password=hush", "backslash"),
    ] {
        assert_refused(&mut serve(line), word);
    }
    for line in [
        "security.protocol=SASL_PLAINTEXT",
        "confluent.metrics.reporter.sasl.jaas.config=hush",
        "listener.name.main.max.connections=9",
    ] {
        let (starts, text) = check(&mut serve(line));
        assert!(starts, "{text}");
    }
}

/// Goal: a client does not connect with less security than its file asks for, and names what it does not use.
#[test]
fn clients_name_or_refuse_what_they_cannot_honour() {
    let node = Node::new();
    for (lines, word) in [
        ("security.protcol=SSL", "did you mean security.protocol"),
        ("ssl.truststore.location=/x", "ssl.truststore.location has no effect"),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.login.class=a.B",
            "cannot apply sasl.login.class",
        ),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.confg=hush",
            "sasl.jaas.confg has no effect",
        ),
    ] {
        let text = stderr(&run(&[
            "topic",
            "list",
            "-b",
            "no-port",
            "--command-config",
            &node.file("client.properties", lines),
        ]));
        assert!(text.contains(word) && !text.contains("hush"), "{text}");
    }
}

/// Goal: the accounts of a compose file for Bitnami's image work by PLAIN and SCRAM, and its default account does not exist.
#[test]
fn bitnamis_variables_secure_a_node() {
    let node = Node::new();
    let passwords = node.file("passwords", "one,t\"wo\n");
    let accounts = [("KAFKA_CLIENT_USERS", "ann,bob"), ("KAFKA_CLIENT_PASSWORDS_FILE", &passwords)];
    let broker = Broker::spawn(&mut node.bitnami(&accounts));
    assert!(node.accepts(0, "PLAIN", "ann", "one") && node.accepts(1, "SCRAM-SHA-512", "bob", "t\"wo"));
    assert!(!node.accepts(0, "PLAIN", "user", "bitnami") && !node.accepts(1, "SCRAM-SHA-256", "ann", "two"));
    assert_eq!(broker.stop(), Some(0));
    for (variable, value) in [
        ("KAFKA_CLIENT_USERS", "ann"),
        ("KAFKA_INTER_BROKER_PASSWORD", "hush"),
        ("KAFKA_TLS_CLIENT_AUTH", "required"),
        ("KAFKA_NODE_ID_COMMAND", "hostname"),
        ("STORAGE_FORMAT_ARGS", "--add-scram hush"),
    ] {
        assert_refused(&mut node.bitnami(&[(variable, value)]), variable);
    }
    let mut without_listeners = klamm(&["serve", "--config-from-env"]);
    assert_refused(without_listeners.env("KAFKA_CFG_SASL_ENABLED_MECHANISMS", "PLAIN"), "every interface");
}
