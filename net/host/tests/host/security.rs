//! TLS, authentication, and security settings.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::Request;
use klamm_common::config::TlsSettings;
use klamm_host::{Host, Settings};
use klamm_net_client::TokioPlatform;
use klamm_net_client::config::jaas::JaasFile;
use klamm_net_client::tls::{ClientTls, dial};
use klamm_service::Rng;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use tempfile::NamedTempFile;

use crate::client::*;
use crate::service::{builder, settings, start};

const PASSWORD_FILE: &str = "klamm.authentication.password.file";

fn file(text: &str) -> (NamedTempFile, String) {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let path = file.path().to_str().unwrap().to_owned();
    (file, path)
}

async fn authorized(host: &Host, path: &str, authorization: &str) -> (u16, String) {
    let request = Request::get(path).header("authorization", authorization).body(full("")).unwrap();
    Client::connect(host, Version::Http1).await.ask(request).await
}

fn basic(credentials: impl AsRef<[u8]>) -> String {
    format!("Basic {}", STANDARD.encode(credentials))
}

/// The `OBF:` and `MD5:` values were printed by `org.eclipse.jetty.util.security.Password` of Jetty 12.
#[tokio::test]
async fn basic_authentication_reads_jettys_password_files() {
    let (_file, path) = file(
        "\u{feff}# users\r\nalice: pass:word, admin ,dev\r\nbob: OBF:1yta1t331v8w1v9q1t331ytc,dev\r\n\
         carol=MD5:5eBe2294EcD0E0F08eAb7690D2A6Ee69,dev\r\n\
         dave: OBF:U0m98U12maU0wki1i5o1ym71iaaU18roU0ptvU0y28,dev\r\nerin: secret,guest\r\nfred: \\u00e4,dev\r\n",
    );
    let host = start(&[
        ("authentication.method", "BASIC"),
        ("authentication.realm", "Registry"),
        ("authentication.roles", "admin, dev"),
        ("authentication.skip.paths", "/caller/open/*"),
        (PASSWORD_FILE, &path),
    ])
    .await;
    let alice = authorized(&host, "/caller", &basic("alice:pass:word")).await;
    assert_eq!(alice, (200, "User:alice [admin,dev] alice:pass:word".into()));
    for (authorization, status) in [
        (basic("bob:secret"), 200),
        (basic("carol:secret"), 200),
        (basic("dave:pä ss€"), 200),
        (basic(b"fred:\xe4"), 200),
        (basic("erin:secret"), 403),
        (basic("alice:secret"), 401),
        (basic("carol:MD5:5eBe2294EcD0E0F08eAb7690D2A6Ee69"), 401),
        (basic("unknown:"), 401),
        ("Basic ?".into(), 401),
        ("Bearer token".into(), 401),
    ] {
        assert_eq!(authorized(&host, "/caller", &authorization).await.0, status, "{authorization}");
    }
    let response = Client::connect(&host, Version::Http2).await.send(request("/caller")).await.unwrap();
    assert_eq!(response.headers()["www-authenticate"], r#"Basic realm="Registry""#);
    for (path, status) in [
        ("/healthz", 200),
        ("/readyz", 200),
        ("/metrics", 401),
        ("/caller/open/x", 200),
        ("/caller/opened", 401),
        ("/caller/open/%2E./x", 401),
    ] {
        assert_eq!(get(&host, path).await.0, status, "{path}");
    }
}

#[tokio::test]
async fn a_damaged_password_file_names_its_line_and_no_password() {
    let start = async |password: &str| {
        let (_file, path) = file(&format!("alice: secret,admin\nbob: {password},admin\n"));
        builder(settings(&[("authentication.method", "BASIC"), (PASSWORD_FILE, &path)])).start().await
    };
    for password in ["CRYPT:hush", "MD5:hush", "OBF:hush1", ""] {
        let error = start(password).await.unwrap_err().to_string();
        assert!(error.contains("line 2") && !error.contains("hush"), "{error}");
    }
    let mut rng = Rng::new(1);
    for _ in 0..100 {
        let text: String =
            (0..rng.below(11)).map(|_| ['U', '0', '1', 'z', 'ä'][rng.below(5) as usize]).collect();
        match start(&format!("OBF:{text}")).await {
            Ok(_) => assert!(!text.contains('ä') && text.len() >= 4, "{text}"),
            Err(error) => assert!(error.to_string().contains("line 2"), "{error}"),
        }
    }
}

#[tokio::test]
async fn credentials_are_passed_through_only_on_request_and_never_as_a_principal() {
    assert_eq!(authorized(&start(&[]).await, "/caller", &basic("alice:x")).await.1, "- [] none");
    let mut settings = settings(&[]);
    settings.authentication.pass_through = true;
    let host = builder(settings).start().await.unwrap();
    assert_eq!(authorized(&host, "/caller", &basic("alice:x")).await.1, "- [] alice:x");
    assert_eq!(authorized(&host, "/caller", "bearer a.b.c").await.1, "- [] token");
    assert_eq!(get(&host, "/caller").await.0, 401);
}

#[tokio::test]
async fn a_bearer_token_needs_the_issuers_signature_and_valid_claims() {
    let [issuer, other] = [1, 2].map(|seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap());
    let public = URL_SAFE_NO_PAD.encode(issuer.public_key());
    let (_file, path) =
        file(&format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"k","x":"{public}"}}]}}"#));
    let host = start(&[
        ("authentication.method", "BEARER"),
        ("sasl.oauthbearer.jwks.endpoint.url", &format!("file:{path}")),
        ("sasl.oauthbearer.expected.audience", "registry"),
        ("sasl.oauthbearer.expected.issuer", "issuer"),
    ])
    .await;
    let token = |key: &Ed25519KeyPair, algorithm: &str, audience: &str, expires: u64| {
        let header = URL_SAFE_NO_PAD.encode(format!(r#"{{"alg":"{algorithm}","kid":"k"}}"#));
        let claims =
            format!(r#"{{"sub":"alice","iss":"issuer","aud":"{audience}","iat":1,"exp":{expires}}}"#);
        let message = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims));
        format!("Bearer {message}.{}", URL_SAFE_NO_PAD.encode(key.sign(message.as_bytes())))
    };
    let valid = token(&issuer, "EdDSA", "registry", 1 << 33);
    assert_eq!(authorized(&host, "/caller", &valid).await, (200, "User:alice [] token".into()));
    for wrong in [
        token(&other, "EdDSA", "registry", 1 << 33),
        token(&issuer, "none", "registry", 1 << 33),
        token(&issuer, "EdDSA", "other", 1 << 33),
        token(&issuer, "EdDSA", "registry", 1_000),
        basic("alice:x"),
    ] {
        assert_eq!(authorized(&host, "/caller", &wrong).await.0, 401, "{wrong}");
    }
}

#[tokio::test]
async fn a_client_certificate_names_the_caller_also_between_instances() {
    let params = |name: &str| {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params
    };
    let mut ca = params("ca");
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let (ca, key) = (
        CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap(),
        KeyPair::generate().unwrap(),
    );
    let (ca_pem, chain, key) =
        (ca.pem(), params("node").signed_by(&key, &ca).unwrap().pem(), key.serialize_pem());
    let stores = [
        ("ssl.truststore.certificates", &*ca_pem),
        ("ssl.keystore.certificate.chain", &chain),
        ("ssl.keystore.key", &key),
    ];
    let ask = async |host: &Host, stores: &[(&str, &str)], version| {
        let find =
            |key: &str| stores.iter().find(|(name, _)| *name == key).map(|(_, text)| (key.into(), *text));
        let tls = ClientTls::open(&TlsSettings::read(find).unwrap()).unwrap();
        let stream = dial(&TokioPlatform::current(), Some(&tls), "127.0.0.1", host.addresses()[0].port())
            .await
            .ok()?;
        let response = Client::over(stream, version).await.send(request("/caller")).await.ok()?;
        Some(http_body_util::BodyExt::collect(response).await.unwrap().to_bytes())
    };
    for (mode, anonymous) in [("REQUESTED", Some("- [] none".into())), ("REQUIRED", None)] {
        let own = [("listeners", "https://127.0.0.1:0"), ("ssl.client.authentication", mode)];
        let host = start(&[&stores[..], &own].concat()).await;
        for version in VERSIONS {
            assert_eq!(ask(&host, &stores, version).await.unwrap(), "User:CN=node [] certificate");
        }
        assert_eq!(ask(&host, &stores[..1], Version::Http1).await, anonymous);
        let forward = format!("/stream/forward?to={}/caller", host.url().unwrap());
        assert_eq!(get(&start(&stores).await, &forward).await.1, "User:CN=node [] certificate");
    }
}

#[tokio::test]
async fn a_plain_loopback_listener_serves_only_its_own_names() {
    let host = start(&[("advertised.listeners", "https://registry.example:443")]).await;
    for (name, status) in
        [("localhost:1", 200), ("[::1]", 200), ("Registry.example", 200), ("other.example", 421)]
    {
        let request = Request::get("/task").header("host", name).body(full("")).unwrap();
        assert_eq!(Client::connect(&host, Version::Http1).await.ask(request).await.0, status, "{name}");
    }
}

#[tokio::test]
async fn a_foreign_page_does_not_reach_the_service_unless_it_is_allowed() {
    let host =
        start(&[("klamm.allowed.origins", "https://ui.example"), ("klamm.allowed.hosts", "proxy.example")])
            .await;
    for version in VERSIONS {
        for (origin, status) in
            [("http://localhost", 200), ("https://ui.example", 200), ("http://other.example", 403)]
        {
            let request = Request::post("/increment").header("host", "localhost").header("origin", origin);
            let answer = Client::connect(&host, version).await.ask(request.body(full("")).unwrap()).await;
            assert_eq!(answer.0, status, "{origin}");
        }
    }

    let request = Request::get("/increment").header("host", "proxy.example").body(full("")).unwrap();
    assert_eq!(Client::connect(&host, Version::Http1).await.ask(request).await, (200, "5".into()));
}

#[test]
fn security_settings_are_honoured_or_refused() {
    for (key, value) in [
        ("listeners", "https://127.0.0.1:0"),
        ("listeners", "127.0.0.1:8081"),
        ("klamm.allowed.origins", "ui.example"),
        ("klamm.allowed.hosts", "*.example"),
        ("listeners", "http://127.0.0.1"),
        ("ssl.client.authentication", "REQUIRED"),
        ("ssl.client.auth", "yes"),
        ("ssl.keystore.locaton", "/file"),
        ("ssl.principal.mapping.rules", "DEFAULT"),
        ("listener.name.a.ssl.keystore.location", "/file"),
        ("authentication.method", "BASIC"),
        ("authentication.method", "NONE,BASIC"),
        ("authentication.method", "KERBEROS"),
        ("authentication.methd", "BASIC"),
        ("authentication.roles", "admin"),
        (PASSWORD_FILE, "/file"),
        ("sasl.oauthbearer.jwks.endpoint.url", "file:/file"),
        ("schema.registry.resource.extension.class", "org.example.Plugin"),
        ("confluent.schema.registry.authorizer.class", "org.example.Plugin"),
        ("dos.filter.enabled", "true"),
        ("enable.fips", "true"),
        ("hsts.header.enable", "TRUE"),
        ("metadata.encoder.secret", "false"),
        ("ksql.query.pull.max.qps", "10"),
        ("klamm.max.request.body.sise", "1"),
        ("klamm.tasks", "0"),
        ("idle.timeout.ms", "-1"),
    ] {
        let error = Settings::from_properties([(key, value)], None).expect_err(key).to_string();
        assert!(error.contains(key), "{key}: {error}");
    }
    Settings::from_properties([("enable.fips", "False"), ("ksql.query.pull.max.qps", "2147483647")], None)
        .unwrap();
    let harmless = [("debug", "true"), ("dos.filter.enabled", "false"), ("ssl.client.auth", "false")];
    assert_eq!(Settings::from_properties(harmless, None).unwrap().1, ["debug", "dos.filter.enabled"]);
}

#[test]
fn the_jaas_section_of_the_realm_names_the_password_file() {
    let (jaas, _) = file(
        r#"Registry { org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required file="/users" debug="false"; };
           Ldap { org.eclipse.jetty.jaas.spi.LdapLoginModule required file="/users"; };"#,
    );
    let jaas = JaasFile::read(jaas.path(), klamm_net_client::java::options()).unwrap();
    let read = |realm| {
        Settings::from_properties(
            [("authentication.method", "BASIC"), ("authentication.realm", realm)],
            Some(&jaas),
        )
    };
    assert_eq!(read("Registry").unwrap().0.authentication.password_file, Some("/users".into()));
    assert!(read("Ldap").is_err() && read("Missing").is_err());
}
