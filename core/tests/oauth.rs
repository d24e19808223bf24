//! JWT validation, key selection and OAuth settings. `net/interop` compares the same rules with Kafka's classes.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_core::Rng;
use klamm_core::config::{Config, ConfigError, Settings};
use klamm_core::edge::ListenerKind;
use klamm_core::security::assertion::Assertion;
use klamm_core::security::oauth_settings::why_unused_by_client;
use klamm_core::security::token_options::TokenOptions;
use klamm_core::security::token_source::{TokenSource, unsigned_token};
use klamm_core::security::tokens::{Algorithm, KeyNumbers, KeySource, TokenRules, read_keys};
use klamm_core::security::{jaas, jwks};
use serde_json::{Value, json};

const NOW_MS: i64 = 1_700_000_000_000;
const HEADER: &str = r#"{"alg":"RS256","kid":"k"}"#;
const CLAIMS: &str =
    r#"{"sub":"alice","exp":1700000100,"iat":1700000000,"iss":"issuer","aud":["x","kafka"]}"#;
const CLASSES: &str = "org.apache.kafka.common.security.oauthbearer.";

fn token(header: &str, claims: &str) -> String {
    let signature = if header.contains("none") { "" } else { "c2ln" };
    format!("{}.{}.{signature}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims))
}

fn rules() -> TokenRules {
    TokenRules {
        keys: Some(KeySource { url: "file:/keys".into(), refresh_ms: 1, tls: Box::default() }),
        audiences: vec!["kafka".into()],
        issuer: Some("issuer".into()),
        subject_claim: "sub".into(),
        scope_claim: "scope".into(),
        skew_ms: 30_000,
        ..TokenRules::default()
    }
}

fn with(member: &str) -> String {
    CLAIMS.replacen('{', &format!("{{{member},"), 1)
}

/// Goal: legal JSON is accepted, whatever Rust's types can hold.
#[test]
fn valid_tokens_are_accepted() {
    let deep = format!("\"x\":{}{}", "[".repeat(999), "]".repeat(999));
    let members = [
        r#""x":1e-3"#,
        r#""x":1e999"#,
        r#""x":123456789012345678901"#,
        r#""x":"\ud83d""#,
        r#""nbf":null"#,
        &deep,
    ];
    for claims in members.map(with).into_iter().chain([CLAIMS.replace("1700000100", "1.7000001005E9")]) {
        let claims = rules().check(NOW_MS, &token(HEADER, &claims)).expect(&claims);
        assert_eq!((&*claims.name, claims.expires_ms), ("alice", 1_700_000_100_000));
    }
    for (name, algorithm) in
        [("ES512", Algorithm::Ecdsa(512)), ("EdDSA", Algorithm::EdDsa), ("HS384", Algorithm::Hmac(384))]
    {
        let claims = rules().check(NOW_MS, &token(&HEADER.replace("RS256", name), CLAIMS)).expect(name);
        assert_eq!(claims.signed.expect("signed").algorithm, algorithm);
    }
    let spaced =
        rules().check(NOW_MS, &token(HEADER, &CLAIMS.replace("alice", " admin\u{a0}"))).expect("valid");
    assert_eq!(&*spaced.name, "admin\u{a0}", "only ASCII spaces are trimmed");
}

/// Goal: each defect of a token is rejected with its own reason.
#[test]
fn invalid_tokens_are_rejected() {
    let header = |member: &str| token(&HEADER.replacen('{', &format!("{{{member},"), 1), CLAIMS);
    let claim = |member: &str| token(HEADER, &with(member));
    let changed = |old: &str, new: &str| token(HEADER, &CLAIMS.replace(old, new));
    for (token, reason) in [
        (header(r#""crit":["x"]"#), "crit"),
        (header(r#""crit":"b64""#), "crit"),
        (header(r#""cty":"JWT""#), "nested"),
        (header(r#""x5t":1"#), "not a string"),
        (header(r#""alg":"RS256""#), "duplicate"),
        (token(r#"{"alg":"none"}"#, CLAIMS), "not signed"),
        (claim(r#""s\u0075b":"admin""#), "duplicate"),
        (claim(r#""x":[{"a":1,"a":1}]"#), "duplicate"),
        (claim(&format!("\"x\":{}{}", "[".repeat(100_000), "]".repeat(100_000))), "nested more"),
        (claim(r#""nbf":"1""#), "not a number"),
        (claim(r#""nbf":1700000031"#), "not valid yet"),
        (claim(r#""jti":1"#), "not a string"),
        (claim(r#""scope":["a","a "]"#), "scope"),
        (claim(r#""scope":"""#), "scope"),
        (changed("1700000100", "1699999970"), "expired"),
        (changed("1700000000", "1700000101"), "before its iat"),
        (changed("\"iat\"", "\"x\""), "no iat"),
        (changed("issuer", "other"), "expected.issuer"),
        (changed("kafka", "other"), "expected.audience"),
        (changed("\"x\"", "1"), "array of strings"),
        (changed("alice", " "), "principal"),
        ("a.b.c.d".into(), "three parts"),
    ] {
        let told = rules().check(NOW_MS, &token).expect_err(reason);
        assert!(told.contains(reason), "{told} instead of {reason}");
    }
    let without_audience = TokenRules { audiences: Vec::new(), ..rules() };
    assert!(without_audience.check(NOW_MS, &changed(r#"["x","kafka"]"#, "[]")).is_err());
    assert!(without_audience.check(NOW_MS, &changed("aud", "other")).is_ok());
}

/// Goal: unsecured tokens follow the rules of Kafka's validator for them.
#[test]
fn unsecured_tokens_have_their_own_rules() {
    let rules = TokenRules { keys: None, scope: vec!["a".into()], ..rules() };
    let check = |claims: &str| {
        rules.check(NOW_MS, &token(r#"{"alg":"none"}"#, claims)).map(|claims| claims.expires_ms)
    };
    assert_eq!(check(r#"{"sub":"a","exp":1700000100.5,"scope":["b"," a"]}"#), Ok(1_700_000_100_500));
    assert!(check(r#"{"sub":"a","exp":1700000100,"scope":"b a"}"#).is_err());
    assert!(check(r#"{"sub":"a","exp":1700000100,"scope":"a","iat":1700000031}"#).is_err());
    assert!(rules.check(NOW_MS, &token(HEADER, &with(r#""scope":"a""#))).is_err());
}

/// Writes a random value, and notes whether one of its objects has a duplicate name.
fn random_json(rng: &mut Rng, depth: u32, has_duplicate: &mut bool) -> String {
    const NAMES: [(&str, u8); 6] = [("a", 0), (r"\u0061", 0), (r#"a\":"#, 1), (r"\\", 2), ("{", 3), ("ä", 4)];
    let size = rng.below(4);
    match rng.below(if depth == 0 { 1 } else { 3 }) {
        0 => ["1e5", "null", r#""}:\"""#, r#""a""#][size as usize].into(),
        1 => format!(
            "[{}]",
            (0..size).map(|_| random_json(rng, depth - 1, has_duplicate)).collect::<Vec<_>>().join(", ")
        ),
        _ => {
            let mut seen = std::collections::BTreeSet::new();
            let member = |_| {
                let (name, identity) = NAMES[rng.below(6) as usize];
                *has_duplicate |= !seen.insert(identity);
                format!("\"{name}\" : {}", random_json(rng, depth - 1, has_duplicate))
            };
            format!("{{{}}}", (0..size).map(member).collect::<Vec<_>>().join(","))
        }
    }
}

/// Goal: a token is rejected exactly if an object in it has a duplicate name; damaged JSON is never accepted, and never panics.
#[test]
fn duplicates_and_damage_are_found_in_any_json() {
    let mut outcomes = [0; 2];
    for seed in 0..3000 {
        let (mut rng, mut has_duplicate) = (Rng::new(seed), false);
        let claims = with(&format!("\"x\":{}", random_json(&mut rng, 4, &mut has_duplicate)));
        assert_eq!(
            rules().check(NOW_MS, &token(HEADER, &claims)).is_err(),
            has_duplicate,
            "seed {seed}: {claims}"
        );
        outcomes[usize::from(has_duplicate)] += 1;
        let mut damaged = claims.into_bytes();
        let at = rng.below(damaged.len() as u64) as usize;
        damaged[at] = b"\"\\{}[]:, 0"[rng.below(10) as usize];
        let damaged = String::from_utf8_lossy(&damaged);
        let is_accepted = rules().check(NOW_MS, &token(HEADER, &damaged)).is_ok();
        assert!(!is_accepted || serde_json::from_str::<Value>(&damaged).is_ok(), "seed {seed}: {damaged}");
    }
    assert!(outcomes.iter().all(|count| *count > 200), "{outcomes:?}");
}

/// Goal: one key is selected, as by jose4j's `VerificationJwkSelector`.
#[test]
fn a_token_selects_one_key() {
    let key = |index: u8, more: &str| {
        format!(r#"{{"kty":"RSA","n":"{}","e":"AQAB"{more}}}"#, URL_SAFE_NO_PAD.encode([index + 1]))
    };
    for (header, members, expected) in [
        (HEADER, ["", r#","kid":"other""#], None),
        (HEADER, [r#","kid":"k","use":"enc""#, r#","kid":"k","key_ops":["sign"]"#], None),
        (HEADER, [r#","kid":7"#, r#","kid":"k","alg":"PS512""#], Some(1)),
        (HEADER, [r#","kid":"k","alg":"PS512""#, r#","kid":"k""#], Some(1)),
        (r#"{"alg":"RS256"}"#, [r#","kid":"a""#, ""], Some(0)),
        (r#"{"alg":"RS256","x5t":"b"}"#, [r#","x5t":"a""#, r#","x5t":"b""#], Some(1)),
        (r#"{"alg":"HS256"}"#, ["", ""], None),
    ] {
        let document = format!(r#"{{"keys":[{},{}]}}"#, key(0, members[0]), key(1, members[1]));
        let keys = jwks::parse(document.as_bytes()).expect("a key set");
        let signed = rules().check(NOW_MS, &token(header, CLAIMS)).expect("valid").signed.expect("signed");
        let found = jwks::select(&keys, &signed).map(|key| match &key.material {
            jwks::KeyMaterial::Rsa { modulus, .. } => modulus[0] - 1,
            other => panic!("{other:?}"),
        });
        assert_eq!(found, expected, "{header} {document}");
    }
    let keys = read_keys(r#"{"keys":[{"kty":"RSA","n":"AP/+\n==","e":"AQAB"},{"kty":"new"},null]}"#)
        .expect("a key set");
    assert_eq!(
        keys.into_iter().map(|key| key.numbers).collect::<Vec<_>>(),
        [KeyNumbers::Rsa(vec![255, 254], vec![1, 0, 1])]
    );
}

fn node(more: &[(&str, &str)]) -> Result<Settings, Vec<ConfigError>> {
    let lines = [("listeners", "SASL_PLAINTEXT://:1"), ("sasl.enabled.mechanisms", "OAUTHBEARER")];
    Settings::from_properties(Config::default(), lines.iter().chain(more).copied())
}

/// Goal: a validation setting that cannot be honoured stops the start, under the name by which it was given.
#[test]
fn validation_settings_are_never_ignored() {
    let jwks = ("sasl.oauthbearer.jwks.endpoint.url", "file:/keys");
    let own = "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.jwt.validator.class";
    let [broker, client] = ["Broker", "Client"].map(|name| format!("{CLASSES}{name}JwtValidator"));
    for (lines, key) in [
        (&[jwks, (own, "org.example.Strict")][..], own),
        (&[jwks, (own, &client)], own),
        (&[(own, &broker)], jwks.0),
        (&[("sasl.oauthbearer.expected.issuer", "issuer")], "sasl.oauthbearer.expected.issuer"),
        (&[jwks, ("sasl.oauthbearer.clock.skew.seconds", "soon")], "sasl.oauthbearer.clock.skew.seconds"),
    ] {
        assert_eq!(&*node(lines).expect_err(key)[0].key, key);
    }
    let settings = node(&[jwks, (own, &broker)]).expect("valid");
    assert!(settings.unknown.is_empty() && settings.without_effect.is_empty());
}

/// Goal: a client is told about each OAuth key that changes nothing.
#[test]
fn unused_client_keys_are_named() {
    let why = |name: &str, given: &str| {
        why_unused_by_client(&format!("sasl.oauthbearer.{name}"), |key| {
            key.ends_with(given).then(|| "x".into())
        })
    };
    for (name, given) in [
        ("scopes", "scopes"),
        ("expected.issuer", "issuer"),
        ("client.secret", "claim.iss"),
        ("assertion.algorithm", "assertion.file"),
    ] {
        assert!(why(name, given).is_some(), "{name}");
    }
    assert_eq!(
        [why("scope", "scope"), why("assertion.algorithm", "claim.iss"), why("expected.issuer", "url")],
        [None; 3]
    );
}

/// Goal: a node's assertion has the configured claims, then the template's, then its own times.
#[test]
fn assertions_are_built_in_layers() {
    let settings = node(&[
        ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
        ("sasl.oauthbearer.token.endpoint.url", "https://issuer.test/token"),
        ("sasl.oauthbearer.assertion.claim.iss", "node"),
        ("sasl.oauthbearer.assertion.claim.sub", "configured"),
        ("sasl.oauthbearer.assertion.claim.jti.include", "true"),
        ("sasl.oauthbearer.assertion.private.key.file", "/key"),
        ("listener.name.sasl_plaintext.sasl.login.read.timeout.ms", "7"),
    ]);
    let sasl = settings.expect("valid").config.sasl;
    assert_eq!(sasl.token_options[&ListenerKind::Broker].read_timeout_ms, 7);
    let TokenSource::Assertion(grant) = &sasl.token_sources[&ListenerKind::Broker] else {
        panic!("{sasl:?}")
    };
    let Assertion::Created(signer) = &grant.assertion else { panic!("{grant:?}") };
    assert!(
        grant.form.starts_with("grant_type=client_credentials&")
            && grant.form.ends_with("&client_assertion=")
    );
    let template = r#"{"header":{"kid":"k","alg":"none"},"payload":{"sub":"template","exp":1}}"#;
    let input = signer.signing_input(Some(template), 1_000_000, [0; 16]).expect("valid");
    let decode = |part| serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).expect("base64")).expect("JSON");
    let jti = "00000000-0000-4000-8000-000000000000";
    assert_eq!(
        input.split('.').map(decode).collect::<Vec<Value>>(),
        [
            json!({"alg": "RS256", "kid": "k", "typ": "JWT"}),
            json!({"iss": "node", "sub": "template", "iat": 1000, "exp": 1300, "nbf": 940, "jti": jti}),
        ]
    );
}

/// Goal: a token is refreshed before it expires, within the window and the buffers of Kafka's `ExpiringCredentialRefreshingLogin`.
#[test]
fn refreshes_respect_window_and_buffers() {
    let (hour, defaults) = (unsigned_token(&[].into(), 0), TokenOptions::default());
    assert_eq!([0, 255].map(|random| defaults.refresh_at_ms(&hour, 0, random)), [2_880_000, 3_056_400]);
    assert_eq!(defaults.refresh_at_ms(&hour, 3_000_000, 0), 3_060_000, "the minimum period");
    let late = TokenOptions::read(|key| key.ends_with("factor").then(|| "1.0".into()), None).expect("valid");
    assert_eq!(late.refresh_at_ms(&hour, 0, 0), 3_300_000, "the buffer");
    let mut rng = Rng::new(1);
    for _ in 0..1000 {
        let now_ms = rng.below(3_600_000) as i64;
        assert!(
            (now_ms..3_600_000).contains(&defaults.refresh_at_ms(&hour, now_ms, rng.bits() as u8)),
            "{now_ms}"
        );
    }
}

/// Goal: all options of Kafka's unsecured login reach the token.
#[test]
fn unsecured_tokens_have_typed_claims() {
    let text = r#"X required unsecuredLoginListClaim_scope="|a|b" unsecuredLoginNumberClaim_n="1.5" unsecuredLoginLifetimeSeconds="9";"#;
    let options = TokenOptions::read(|_| None, Some(&jaas::parse(text).expect("valid"))).expect("valid");
    let token = options.unsecured_token(&[("sub".into(), "a\"".into())].into(), 5000);
    let claims = URL_SAFE_NO_PAD
        .decode(token.text().expect("text").split('.').nth(1).expect("claims"))
        .expect("base64");
    let expected = json!({"sub": "a\"", "scope": ["a", "b"], "n": 1.5, "iat": 5, "exp": 14});
    assert_eq!(serde_json::from_slice::<Value>(&claims).expect("JSON"), expected);
}
