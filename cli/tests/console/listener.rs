//! The HTTP listeners and the metrics.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use klamm_cli::client_properties::ClientProperties;
use klamm_net::{Platform as _, TokioPlatform};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::rig::{Broker, FIRST, PATIENCE, PLAINTEXT, Reply, Visitor, configure, run};

fn https(broker: &Broker, address: &str, request: &str) -> Reply {
    let ca = broker.directory.path().join("certificates/ca.pem").display().to_string();
    let pairs =
        [("security.protocol", "SSL"), ("ssl.truststore.type", "PEM"), ("ssl.truststore.location", &ca)];
    let properties = ClientProperties::given(pairs.map(|(key, value)| (key.into(), value.into())).into());
    let tls = properties.and_then(|properties| properties.tls()).expect("a truststore").expect("TLS");
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).expect("a port");
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime").block_on(async {
        let platform = TokioPlatform::current();
        let stream = platform.connect("127.0.0.1", port).await.expect("it listens");
        let mut stream = tls.begin(&platform, stream, "localhost").await.expect("a handshake");
        stream.write_all(request.as_bytes()).await.expect("it reads");
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await.expect("it responds");
        Reply::parse(&bytes)
    })
}

/// Goal: the console can have a listener of its own with TLS, which serves no metrics, while the other one serves no console.
#[test]
fn the_console_has_its_own_listener_with_tls() {
    let broker = Broker::start(&format!(
        "{PLAINTEXT}klamm.console.listener=127.0.0.1:0\nklamm.console.ssl.keystore.type=PEM\n\
         klamm.console.ssl.keystore.location=certificates/server.pem\n"
    ));
    let address = broker.field("console").strip_prefix("https://").expect("an HTTPS address");
    let ask = |method, path, form| https(&broker, address, &Visitor::of(address).request(method, path, form));
    assert_eq!(
        ["/healthz", "/login", "/metrics", "/v3/kafka"].map(|path| ask("GET", path, &[]).status),
        [200, 200, 404, 404]
    );
    assert_eq!(
        ["/healthz", "/login", "/metrics"].map(|path| broker.visitor().get(path).status),
        [200, 404, 200]
    );
    assert!(
        ask("POST", "/first", &FIRST).header("set-cookie").is_some_and(|cookie| cookie.ends_with("; Secure"))
    );
}

/// Goal: `klamm.http.ssl.enable` uses the broker's certificate, and the console's own listener does not lose the encryption.
#[test]
fn tls_is_inherited() {
    let broker = Broker::start(&format!(
        "{PLAINTEXT}ssl.keystore.type=PEM\nssl.keystore.location=certificates/server.pem\nklamm.http.ssl.enable=true\n\
         klamm.console.listener=127.0.0.1:0\nklamm.metrics.enable=false\n"
    ));
    let status =
        |address: &str, path| https(&broker, address, &Visitor::of(address).request("GET", path, &[])).status;
    assert_eq!(["/readyz", "/metrics"].map(|path| status(broker.field("http"), path)), [200, 404]);
    assert_eq!(status(broker.field("console").strip_prefix("https://").expect("HTTPS"), "/login"), 200);
}

/// Goal: a setting of the listeners that cannot be honoured stops the start, and is named.
#[test]
fn settings_that_cannot_be_honoured_are_refused() {
    for (lines, key) in [
        ("klamm.http.ssl.enable=true", "klamm.http.ssl.keystore.location"),
        ("klamm.http.ssl.keystore.location=missing.p12", "klamm.http.ssl.keystore.location"),
        ("klamm.http.ssl.keystore.loaction=a.p12", "klamm.http.ssl.keystore.loaction"),
        ("klamm.http.ssl.enable=false\nklamm.http.ssl.client.auth=required", "klamm.http.ssl.client.auth"),
        ("klamm.console.ssl.enable=true", "klamm.console.listener"),
        ("klamm.http.public.url=https://example.com/kafka/", "has a path"),
        ("klamm.http.public.url=example.com", "must start with"),
        ("klamm.console.broker.listener=OTHER", "OTHER is not"),
    ] {
        let directory = configure(&format!("{PLAINTEXT}{lines}\n"));
        let output = run(directory.path(), "serve --check --config server.properties", "");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(key), "{lines}: {error}");
    }
}

/// Goal: a proxy may send its own `Host` or the visitor's; other names and origins stay rejected.
#[test]
fn the_public_url_is_accepted() {
    let broker = Broker::start(&format!("{PLAINTEXT}klamm.http.public.url=https://Kafka.example:443/\n"));
    broker.klamm("user add admin", "admin-secret\n");
    let proxied = broker.visitor().with("Origin", "https://kafka.example");
    for mut visitor in [proxied.with("Host", "kafka.example"), proxied] {
        let reply = visitor.post("/login", &FIRST[..2]);
        assert!(
            reply.header("set-cookie").is_some_and(|cookie| cookie.ends_with("; Secure")),
            "{}",
            reply.text()
        );
        assert_eq!(visitor.submit("/topics/create", &[("name", "t")]).status, 303);
        assert_eq!(
            visitor.with("Origin", "https://evil.example").submit("/topics/create", &[("name", "u")]).status,
            403
        );
    }
    assert_eq!(broker.visitor().with("Host", "evil.example").get("/metrics").status, 421);
}

/// Goal: connections that are idle, or stall in a head or a body, do not keep probes or scrapes out. Method: the timeouts are longer
/// than the test's patience, so no response can be owed to them.
#[test]
fn stalled_connections_do_not_block_probes() {
    let broker = Broker::start(&format!(
        "{PLAINTEXT}klamm.http.connections.max=16\nklamm.http.idle.timeout.ms=600000\nklamm.http.request.timeout.ms=600000\n"
    ));
    let body = "POST /login HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 99\r\n\r\nu";
    let mut held = Vec::new();
    for start in [body, "GET /healthz HT", ""] {
        for _ in 0..50 {
            let mut stream = TcpStream::connect(broker.field("http")).expect("it listens");
            stream.write_all(start.as_bytes()).expect("it is open");
            held.push(stream);
        }
        assert_eq!(broker.visitor().get("/healthz").status, 200);
    }
    assert_eq!(broker.visitor().get("/metrics").status, 200);
}

#[test]
fn an_idle_connection_is_closed() {
    let broker = Broker::start(&format!("{PLAINTEXT}klamm.http.idle.timeout.ms=100\n"));
    let mut stream = TcpStream::connect(broker.field("http")).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE / 3)).expect("a socket");
    assert_eq!(stream.read(&mut [0]).expect("it is closed"), 0);
}

/// Goal: metrics tell of throttling, are compressed on request and bounded in groups; Burrow's API answers for every group.
#[test]
fn metrics_and_burrows_api() {
    let broker = Broker::start(&format!("{PLAINTEXT}klamm.metrics.groups.max=1\n"));
    broker.klamm("topic create t --partitions 2", "");
    broker.klamm("quota set --client-id slow producer_byte_rate=10000", "");
    std::fs::write(broker.directory.path().join("client.properties"), "client.id=slow\n").expect("a file");
    broker.klamm("produce t -p 1", &format!("{}\n", "x".repeat(120_000)));
    for group in ["a", "b"] {
        broker.klamm(&format!("group reset {group} --topic t --earliest"), "");
    }
    let visitor = broker.visitor();
    let text = visitor.get("/metrics").text();
    let throttled =
        r#"klamm_quota_throttled_total{quota="producer_byte_rate",user="",client_id="slow",ip=""} 1"#;
    assert!(text.contains(throttled) && text.contains("\nklamm_group_metrics_truncated 1\n"), "{text}");
    assert_eq!(text.matches("\nkafka_consumergroup_members{").count(), 1);

    let compressed = visitor.with("Accept-Encoding", "br, GZIP;q=0.5").get("/metrics");
    assert!(
        compressed.header("content-encoding") == Some("gzip") && compressed.body.starts_with(&[0x1f, 0x8b])
    );
    assert!(compressed.body.len() < text.len() / 3);
    assert_eq!(visitor.with("Accept-Encoding", "gzip;q=0").get("/metrics").header("content-encoding"), None);

    let burrow = |path: &str| {
        serde_json::from_slice::<Value>(&visitor.get(&format!("/v3/kafka{path}")).body).expect("JSON")
    };
    assert_eq!(burrow("")["clusters"].as_array().map(Vec::len), Some(1));
    assert_eq!(burrow("/c/topic")["topics"], json!(["__consumer_offsets", "t"]));
    assert_eq!(burrow("/c/topic/t")["offsets"], json!([0, 1]));
    assert_eq!(burrow("/c/consumer")["consumers"], json!(["a", "b"]));
    for group in ["a", "b"] {
        let partition = &burrow(&format!("/c/consumer/{group}"))["topics"]["t"][1];
        assert_eq!((&partition["current-lag"], &partition["offsets"][0]["offset"]), (&json!(1), &json!(0)));
        assert_eq!(burrow(&format!("/c/consumer/{group}/lag"))["status"]["totallag"], 1);
    }
    assert_eq!(burrow("/c/consumer/none")["error"], true);
    assert_eq!(burrow("/c/consumer/none/status")["status"]["status"], "NOTFOUND");
}
