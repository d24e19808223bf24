//! Certificates and stores through the binary, without Java: trust, the checks at start, and dynamic changes.

use std::fs::File;
use std::net::TcpListener;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair,
};
use tempfile::TempDir;

use crate::process::{run, stderr};

/// Keys and certificates as PEM files: `NAME.crt`, and `NAME.pem` with the key.
struct Files(TempDir);

type Signer = Issuer<'static, KeyPair>;

impl Files {
    fn new() -> Self {
        Self(TempDir::new().expect("a directory"))
    }

    /// Replaces `@` with the directory.
    fn resolve(&self, text: &str) -> String {
        text.replace("=@", &format!("={}/", self.0.path().display()))
    }

    fn write(&self, name: &str, text: &str) -> String {
        let path = self.0.path().join(name);
        std::fs::write(&path, self.resolve(text)).expect("a small file");
        path.display().to_string()
    }

    fn issue(
        &self,
        file: &str,
        subject: &str,
        by: Option<&Signer>,
        change: fn(&mut CertificateParams),
    ) -> Signer {
        let mut params =
            CertificateParams::new(["127.0.0.1".to_owned(), "localhost".to_owned()]).expect("names");
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, subject);
        change(&mut params);
        let key = KeyPair::generate().expect("a key");
        let certificate = by.map_or_else(|| params.self_signed(&key), |by| params.signed_by(&key, by));
        let certificate = certificate.expect("it is signed").pem();
        self.write(&format!("{file}.pem"), &format!("{}{certificate}", key.serialize_pem()));
        self.write(&format!("{file}.crt"), &certificate);
        Issuer::new(params, key)
    }

    fn authority(&self, name: &str) -> Signer {
        self.issue(name, name, None, |params| params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained))
    }

    /// `serve --check` for a node of a quorum of two. The error, if it would not start.
    fn check(&self, lines: &str) -> Option<String> {
        let node = "node.id=1\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n\
                    listeners=MAIN://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\ninter.broker.listener.name=MAIN\n\
                    listener.security.protocol.map=MAIN:SSL,CONTROLLER:SSL\nlog.dirs=@data\n\
                    controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094\nssl.client.auth=required\n\
                    ssl.keystore.location=@node.pem\nssl.truststore.location=@ca.crt\n";
        let output = run(&[
            "serve",
            "--check",
            "--config",
            &self.write("check.properties", &format!("{node}{lines}")),
        ]);
        (!output.status.success()).then(|| stderr(&output))
    }
}

/// A single node with the TLS listener `MAIN`, on a system without CA certificates.
struct Broker<'a> {
    files: &'a Files,
    process: Child,
    address: String,
}

impl<'a> Broker<'a> {
    fn start(files: &'a Files, lines: &str) -> Self {
        let address =
            TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port").to_string();
        let lines = format!(
            "node.id=1\nlisteners=MAIN://{address}\nlistener.security.protocol.map=MAIN:SSL\ninter.broker.listener.name=MAIN\n\
             log.dirs=@data\nssl.keystore.location=@node.pem\n{lines}"
        );
        let log = files.write("log", "");
        let output = File::options().append(true).open(&log).expect("a log");
        let process = Command::new(env!("CARGO_BIN_EXE_klamm"))
            .args(["-v", "serve", "--config", &files.write("server.properties", &lines)])
            .envs([("SSL_CERT_FILE", files.write("none", "")), ("SSL_CERT_DIR", files.write("none", ""))])
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("a log"))
            .stderr(output)
            .spawn()
            .expect("it starts");
        let broker = Self { files, process, address };
        broker.await_log("is ready");
        broker
    }

    fn await_log(&self, text: &str) {
        let log = || std::fs::read_to_string(self.files.0.path().join("log")).expect("a log");
        let is_there = (0..1200).any(|_| {
            std::thread::sleep(Duration::from_millis(50));
            log().contains(text)
        });
        assert!(is_there, "no '{text}' in {}", log());
    }

    fn command(&self, lines: &str, arguments: &[&str]) -> Output {
        let file = self.files.write("client.properties", &format!("security.protocol=SSL\n{lines}"));
        run(&[arguments, &["--bootstrap-server", &self.address, "--command-config", &file]].concat())
    }

    fn serves(&self, lines: &str) -> bool {
        self.command(lines, &["kafka-topics", "--list"]).status.success()
    }
}

impl Drop for Broker<'_> {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Goal: a client whose own certificate is in the truststore cannot issue one for another user.
#[test]
fn a_trusted_client_is_no_certificate_authority() {
    let files = Files::new();
    files.issue("node", "node", None, |_| {});
    let alice = files.issue("alice", "alice", None, |params| params.is_ca = IsCa::ExplicitNoCa);
    files.issue("forged", "admin", Some(&alice), |_| {});
    let broker = Broker::start(&files, "ssl.truststore.location=@alice.crt\nssl.client.auth=required");
    assert!(broker.serves("ssl.truststore.location=@node.crt\nssl.keystore.location=@alice.pem"));
    assert!(!broker.serves("ssl.truststore.location=@node.crt\nssl.keystore.location=@forged.pem"));
    broker.await_log("'CN=alice', which is not a CA");
}

/// Goal: a node that other nodes would reject does not start, and the error says why.
#[test]
fn a_certificate_that_peers_reject_stops_the_start() {
    let files = Files::new();
    let (ca, other) = (files.authority("ca"), files.authority("other"));
    let node = files.issue("node", "node", Some(&ca), |_| {});
    files.issue("foreign", "node", Some(&other), |_| {});
    files.issue("forged", "peer", Some(&node), |_| {});
    files.issue("server", "node", Some(&ca), |it| {
        it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]
    });
    files.issue("expired", "node", Some(&ca), |it| it.not_after = rcgen::date_time_ymd(2020, 1, 1));
    assert_eq!(files.check(""), None);
    assert_eq!(files.check("ssl.keystore.location=@server.pem\nssl.client.auth=none"), None);
    for (lines, expected) in [
        ("ssl.keystore.location=@foreign.pem", "its certificate is not signed by a CA"),
        ("ssl.keystore.location=@server.pem", "lacks clientAuth"),
        ("ssl.keystore.location=@expired.pem", "has expired"),
        ("ssl.keystore.location=@forged.pem\nssl.truststore.location=@node.crt", "not a CA"),
        ("listener.name.controller.ssl.keystore.location=@foreign.pem", "on listener CONTROLLER"),
        ("advertised.listeners=MAIN://elsewhere.test:9092", "and not for elsewhere.test"),
        ("listener.name.mian.ssl.client.auth=required", "no TLS listener named mian"),
        ("ssl.provider=BCJSSE", "'BCJSSE' is not supported"),
    ] {
        let error = files.check(lines).expect(lines);
        assert!(error.contains(expected), "{lines}: {error}");
    }
}

/// Goal: a store change that cannot work is refused in the response and not stored; one that can is used, described without
/// secrets, and survives a restart.
#[test]
fn store_changes_are_validated_before_they_are_stored() {
    const CLIENT: &str = "ssl.truststore.location=@ca.crt";
    let files = Files::new();
    let (ca, other) = (files.authority("ca"), files.authority("other"));
    files.issue("node", "node", Some(&ca), |_| {});
    files.issue("renamed", "another", Some(&ca), |_| {});
    files.issue("foreign", "node", Some(&other), |_| {});
    files.issue("fewer", "node", Some(&ca), |params| params.subject_alt_names.truncate(1));
    files.issue("more", "node", Some(&ca), |params| {
        params.subject_alt_names.push(rcgen::SanType::DnsName("more.test".try_into().expect("a name")));
    });
    let settings = format!("{CLIENT}\nlistener.name.main.ssl.key.password=hush");
    let broker = Broker::start(&files, &settings);
    let configs = |arguments: &[&str]| {
        broker.command(CLIENT, &[&["kafka-configs", "--broker", "1"], arguments].concat())
    };
    let alter = |change: &str| {
        configs(&["--alter", "--add-config", &files.resolve(&format!("listener.name.{change}"))])
    };
    let described = |arguments: &[&str]| String::from_utf8(configs(arguments).stdout).expect("text");
    for (change, expected) in [
        ("main.ssl.keystore.location=@missing.pem", "cannot be read"),
        ("main.ssl.keystore.location=@renamed.pem", "ssl.allow.dn.changes"),
        ("main.ssl.keystore.location=@fewer.pem", "ssl.allow.san.changes"),
        ("main.ssl.keystore.location=@foreign.pem", "other nodes would reject"),
        ("main.ssl.truststore.location=@other.crt", "could not connect"),
        ("mian.ssl.keystore.location=@more.pem", "no listener of this name"),
        ("main.ssl.client.auth=required", "restart the broker"),
    ] {
        let output = alter(change);
        assert!(
            !output.status.success() && stderr(&output).contains(expected),
            "{change}: {}",
            stderr(&output)
        );
    }
    assert!(!described(&["--describe"]).contains("listener.name"));
    let output = alter("main.ssl.keystore.location=@more.pem");
    assert!(output.status.success(), "{}", stderr(&output));
    let is_new = |broker: &Broker<'_>| {
        broker.await_log("reloaded the keystore");
        // The old certificate has fewer names than the one in use, and is refused now.
        let change = files.resolve("listener.name.main.ssl.keystore.location=@node.pem");
        let arguments = ["kafka-configs", "--broker", "1", "--alter", "--add-config", &change];
        stderr(&broker.command(CLIENT, &arguments)).contains("more.test")
    };
    let all = described(&["--describe", "--all"]);
    assert!(all.contains(&files.resolve("listener.name.main.ssl.keystore.location=@more.pem")), "{all}");
    assert!(all.contains("listener.name.main.ssl.key.password=") && !all.contains("hush"), "{all}");
    assert!(is_new(&broker));
    drop(broker);
    assert!(is_new(&Broker::start(&files, &settings)));
}

/// Goal: a listener that asks for no client certificate needs neither a truststore nor CA certificates of the system.
#[test]
fn a_listener_without_client_authentication_needs_no_truststore() {
    let files = Files::new();
    files.issue("node", "node", None, |_| {});
    assert!(Broker::start(&files, "").serves("ssl.truststore.location=@node.crt"));
}

/// Goal: curves, hashes and key encryption that `ring` lacks work, and what stays unsupported is named. A right password is never
/// blamed. Method: files from `openssl`.
#[test]
fn keys_and_signatures_of_openssl_work_or_are_named() {
    const SCRIPT: &str = r"
        request() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:$2 -nodes -keyout $1.key -subj /CN=$1 ${@:3}; }
        issue() { request $1 $2 | openssl x509 -req -CA $3.crt -CAkey $3.key -$4 -out $1.crt; cat $1.key $1.crt > $1.pem; }
        request ca P-521 -x509 -out ca.crt
        issue node P-256 ca sha512; issue large P-521 ca sha256; issue old P-256 ca sha1; issue koblitz secp256k1 ca sha256
        issue forged P-256 node sha256
        openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in node.key -passout pass:secret | cat - node.crt > 3des.pem
        openssl pkcs8 -topk8 -v2 camellia-128-cbc -in node.key -passout pass:secret | cat - node.crt > camellia.pem
        openssl pkcs12 -export -in node.pem -keypbe PBE-SHA1-3DES -macalg sha384 -passout pass:secret -out node.p12";
    let files = Files::new();
    let made = Command::new("bash").args(["-ec", SCRIPT]).current_dir(files.0.path()).output().expect("bash");
    assert!(made.status.success(), "{}", stderr(&made));
    for (store, more, expected) in [
        ("node.pem", "", None),
        ("large.pem", "ssl.enabled.protocols=TLSv1.2", None),
        ("3des.pem", "ssl.key.password=secret", None),
        ("node.p12", "ssl.keystore.password=secret", None),
        ("3des.pem", "ssl.key.password=other", Some("ssl.key.password: does not open")),
        ("camellia.pem", "ssl.key.password=secret", Some("unsupported variant of PBES2")),
        ("old.pem", "", Some("signed with SHA-1")),
        ("koblitz.pem", "", Some("unsupported curve secp256k1")),
        ("forged.pem", "ssl.truststore.location=@node.crt", Some("not a CA")),
    ] {
        let error = files.check(&format!(
            "ssl.endpoint.identification.algorithm=\nssl.keystore.location=@{store}\n{more}"
        ));
        let is_right =
            expected.map_or(error.is_none(), |text| error.as_ref().is_some_and(|it| it.contains(text)));
        assert!(is_right, "{store} {more}: {error:?}");
    }
}

/// Goal: of several keys, a client sends the one whose CA the broker asks for, whatever their order.
#[test]
fn a_client_chooses_its_key_by_the_brokers_cas() {
    use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};

    let files = Files::new();
    let (ca, other) = (files.authority("ca"), files.authority("other"));
    files.issue("node", "node", Some(&ca), |_| {});
    let keys = [("wanted", &ca), ("foreign", &other)]
        .map(|(name, by)| (name, files.issue(name, name, Some(by), |_| {})));
    let broker = Broker::start(&files, "ssl.truststore.location=@ca.crt\nssl.client.auth=required");
    for aliases in [["a", "b"], ["b", "a"]] {
        let mut store = KeyStore::new();
        for (alias, (name, signer)) in aliases.into_iter().zip(&keys) {
            let pem =
                std::fs::read_to_string(files.0.path().join(format!("{name}.crt"))).expect("a certificate");
            let certificate =
                Certificate::from_der(&klamm_net::tls::certificates_in(&pem).expect("PEM")[0]).expect("DER");
            let key = PrivateKey::from_der(signer.key().serialized_der()).expect("PKCS #8");
            let chain = PrivateKeyChain::new(alias, key, [certificate]);
            store.add_entry(alias, KeyStoreEntry::PrivateKeyChain(chain));
        }
        std::fs::write(files.0.path().join("two.p12"), store.writer("secret").write().expect("a store"))
            .expect("a file");
        assert!(broker.serves(
            "ssl.truststore.location=@ca.crt\nssl.keystore.location=@two.p12\nssl.keystore.password=secret"
        ));
    }
}
