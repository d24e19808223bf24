//! TLS as people have it: stores made by `keytool` and `openssl`, with the lines of Kafka's documentation.

use std::io::ErrorKind;
use std::path::Path;
use std::process::Command;

use bytes::Bytes;
use klamm_core::config::{Config, Settings, TlsSettings};
use klamm_net::broker::BrokerConnection;
use klamm_net::tls::{ClientTls, OverTls};
use klamm_net::{Server, ServerConfig, TokioPlatform};
use klamm_wire::messages::ApiVersionsRequest;
use tempfile::TempDir;

use super::requests::{PRODUCE, create_topic, produce, produced, read_all};
use super::rig;

/// The commands of Kafka's documentation, with names for each of its stores: an authority, and a keystore whose certificate that has
/// signed. `openssl x509 -req` makes one of version 1 here, as it did for most clusters there are.
const STORES: &str = r"
set -e
openssl req -new -x509 -keyout ca-key -out ca-cert -days 30 -nodes -subj /CN=authority
openssl req -new -x509 -keyout other-key -out other-cert -days 30 -nodes -subj /CN=another
P='-storepass test1234 -noprompt'
keytool -genkey -keyalg RSA -keysize 2048 -alias localhost -validity 30 -dname CN=localhost,O=Klamm -storetype JKS \
  -keystore server.jks -keypass test1234 $P
keytool -certreq -alias localhost -keystore server.jks -file request $P
openssl x509 -req -CA ca-cert -CAkey ca-key -in request -out signed -days 30 -CAcreateserial
keytool -import -alias CARoot -file ca-cert -keystore server.jks $P
keytool -import -alias localhost -file signed -keystore server.jks $P
keytool -import -alias CARoot -file ca-cert -keystore truststore.jks -storetype JKS $P
keytool -import -alias CARoot -file other-cert -keystore other.p12 -storetype PKCS12 $P
keytool -importkeystore -srckeystore server.jks -srcstorepass test1234 -destkeystore server.p12 -deststoretype PKCS12 $P
openssl pkcs12 -in server.p12 -passin pass:test1234 -nodes -out server.pem
";

/// Makes the stores in a new directory.
fn stores() -> TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let made = Command::new("bash").args(["-c", STORES]).current_dir(directory.path()).output();
    let made = made.expect("bash is there");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    directory
}

/// `ssl.*` keys with names of files in this directory.
fn lines(directory: &Path, text: &str) -> Vec<(String, String)> {
    let place = format!("{}/", directory.display());
    let pair = |line: &str| {
        line.trim().split_once('=').map(|(key, value)| (key.to_owned(), value.replace('@', &place)))
    };
    text.lines().filter_map(pair).collect()
}

fn settings(directory: &Path, text: &str) -> TlsSettings {
    let lines = lines(directory, text);
    let find = |key: &str| {
        lines.iter().find(|(name, _)| name == key).map(|(name, value)| (name.as_str().into(), &**value))
    };
    TlsSettings::read(find).expect("well formed")
}

const SERVER: &str = "listeners=SSL://127.0.0.1:0
    advertised.listeners=SSL://localhost:0
    security.inter.broker.protocol=SSL
    ssl.keystore.location=@server.jks
    ssl.keystore.password=test1234
    ssl.key.password=test1234
    ssl.truststore.location=@truststore.jks
    ssl.truststore.password=test1234
    ssl.client.auth=required";

const CLIENT: &str = "ssl.truststore.location=@truststore.jks
    ssl.truststore.password=test1234
    ssl.keystore.location=@server.p12
    ssl.keystore.password=test1234";

async fn start(stores: &Path, data: &Path, text: &str) -> Server {
    let settings = Settings::from_properties(Config::default(), lines(stores, text)).expect("legal");
    let config = ServerConfig { node: settings.config, listeners: settings.listeners, ..rig::config(data) };
    let mut bound = Server::bind(TokioPlatform::current(), config).await.expect("a place");
    bound.secure(&settings.tls).expect("stores that can be opened");
    let mut server = bound.launch().expect("it starts");
    server.ready().await.expect("it serves");
    server
}

type Client = BrokerConnection<OverTls<TokioPlatform>>;

async fn connect(server: &Server, host: &str, tls: Option<ClientTls>) -> std::io::Result<Client> {
    let platform = OverTls::new(TokioPlatform::current(), tls);
    let mut client = BrokerConnection::connect(&platform, host, server.addresses()[0].port(), "test").await?;
    // Whether a client is believed is known with the first answer.
    client.call(0, ApiVersionsRequest::default()).await?;
    Ok(client)
}

/// Making the stores takes longer than everything that is done with them.
#[tokio::test(flavor = "multi_thread")]
async fn tls_with_the_stores_that_people_have() {
    let stores = stores();
    stores_of_kafkas_documentation_work(stores.path()).await;
    mistakes_are_told_with_what_to_change(stores.path()).await;
}

/// Goal: the lines of Kafka's documentation work with the stores that it has people make, whatever their format, and records that
/// are sent from files arrive whole.
async fn stores_of_kafkas_documentation_work(stores: &Path) {
    let data = tempfile::tempdir().expect("a temporary directory");
    let server = start(stores, data.path(), SERVER).await;
    let tls = ClientTls::open(&settings(stores, CLIENT)).expect("stores");
    let mut client = connect(&server, "localhost", Some(tls.clone())).await.expect("a connection");
    create_topic(&mut client, "t").await;
    let values: Vec<Bytes> = (0..12_u8).map(|n| Bytes::from(vec![n; 300_000])).collect();
    for value in &values {
        let response =
            client.call(PRODUCE, produce("t", -1, std::slice::from_ref(value))).await.expect("an answer");
        produced(&response).expect("it is written");
    }
    let read = |records: Vec<(i64, Bytes)>| records.into_iter().map(|(_, value)| value).collect::<Vec<_>>();
    assert!(read(read_all(&mut client, "t").await) == values, "what was read is not what was written");
    server.shutdown().await;

    let pem = "listeners=SSL://127.0.0.1:0
        ssl.keystore.type=PEM
        ssl.keystore.location=@server.pem
        ssl.enabled.protocols=TLSv1.2
        ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
    let server = start(stores, data.path(), pem).await;
    let mut client = connect(&server, "localhost", Some(tls)).await.expect("a connection");
    assert!(read(read_all(&mut client, "t").await) == values, "what was read is not what was written");
    server.shutdown().await;
}

/// Goal: whoever cannot talk is told what to change. Method: every mistake that people make, one at a time.
async fn mistakes_are_told_with_what_to_change(stores: &Path) {
    let data = tempfile::tempdir().expect("a temporary directory");
    let server = start(stores, data.path(), SERVER).await;
    let refused = async |host: &str, text: &str| {
        let tls = (!text.is_empty()).then(|| ClientTls::open(&settings(stores, text)).expect("stores"));
        let error = connect(&server, host, tls).await.err().expect(text);
        assert_eq!(error.kind(), ErrorKind::InvalidData, "{error}");
        error.to_string()
    };
    let trust = "ssl.truststore.location=@truststore.jks\nssl.truststore.password=test1234";
    let other = CLIENT.replace("truststore.jks", "other.p12");
    for (text, expected) in [
        ("", "this port uses TLS"),
        (trust, "ssl.keystore.location"),
        (&other, "not signed by a CA in ssl.truststore.location"),
    ] {
        let told = refused("localhost", text).await;
        assert!(told.contains(expected), "{told}");
    }
    let told = refused("127.0.0.1", CLIENT).await;
    assert!(told.contains("and not for 127.0.0.1"), "{told}");
    let unchecked = format!("{CLIENT}\nssl.endpoint.identification.algorithm=");
    let tls = ClientTls::open(&settings(stores, &unchecked)).expect("stores");
    connect(&server, "127.0.0.1", Some(tls.clone())).await.expect("no name is checked");
    server.shutdown().await;

    let plain = start(stores, data.path(), "listeners=PLAINTEXT://127.0.0.1:0").await;
    let told =
        connect(&plain, "localhost", Some(tls)).await.err().expect("it does not speak TLS").to_string();
    assert!(told.contains("PLAINTEXT"), "{told}");
    plain.shutdown().await;

    for (line, key) in [
        ("ssl.truststore.password=wrong", "ssl.truststore.password"),
        ("ssl.truststore.type=PEM", "ssl.truststore.type"),
        ("ssl.truststore.location=@nothing", "ssl.truststore.location"),
        ("ssl.keystore.location=@truststore.jks", "ssl.keystore.location"),
        ("ssl.keystore.password=wrong", "ssl.keystore.password"),
        ("ssl.cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA", "ssl.cipher.suites"),
    ] {
        // The first line counts.
        let error = ClientTls::open(&settings(stores, &format!("{line}\n{CLIENT}"))).expect_err(line);
        assert_eq!(&*error.key, key, "{error}");
    }
}
