use super::*;
use crate::config::Settings;
use crate::security::sasl::Scram;
use crate::security::token_source;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" \
                     password=\"admin-secret\" user_admin=\"admin-secret\" user_alice=\"alice-secret\";";

fn read(more: &[(&str, &str)]) -> Result<SaslConfig, Vec<ConfigError>> {
    let mut lines =
        alloc::vec![("listeners", "IN://:1"), ("listener.security.protocol.map", "IN:SASL_PLAINTEXT")];
    lines.extend(more);
    Settings::from_properties(Config::default(), lines).map(|settings| settings.config.sasl)
}

/// Goal: the lines of Kafka's documentation count, in whatever letters.
#[test]
fn users_and_mechanisms_of_a_listener_are_read() {
    let sasl = read(&[
        (ENABLED, "PLAIN,scram-sha-512"),
        ("listener.name.IN.Plain.sasl.jaas.config", PLAIN),
        (BETWEEN_BROKERS, "PLAIN"),
        (REAUTH, "5000"),
        ("listener.name.in.plain.connections.max.reauth.ms", "7000"),
        (DELAY, "20"),
    ])
    .expect("legal");
    let listener = &sasl.listeners["IN"];
    let plain = &listener[&Mechanism::Plain];
    assert_eq!(plain.passwords["alice"], Secret::from("alice-secret"));
    assert_eq!((plain.passwords.len(), plain.max_reauth_ms), (2, 7000));
    assert_eq!(listener[&Mechanism::Scram(Scram::Sha512)].max_reauth_ms, 5000);
    assert_eq!((sasl.failed_delay_ms, sasl.at_controllers), (20, None));
    assert_eq!(&*sasl.at_brokers.expect("credentials").username, "admin");
}

/// Goal: the lines of Kafka's documentation say which tokens count; without keys those count that nobody has signed.
#[test]
fn tokens_have_rules() {
    let tokens = |more: &[(&str, &str)]| {
        let lines = [
            &[(ENABLED, "OAUTHBEARER"), (BETWEEN_BROKERS, "PLAIN"), ("plain.sasl.jaas.config", PLAIN)],
            more,
        ]
        .concat();
        let sasl = read(&lines)?;
        Ok::<_, Vec<ConfigError>>(
            sasl.listeners["IN"][&Mechanism::OAuthBearer].tokens.clone().expect("rules"),
        )
    };
    let signed = tokens(&[
        ("listener.name.in.oauthbearer.sasl.server.callback.handler.class", TOKEN_HANDLERS[0]),
        (oauth_settings::JWKS_URL, "https://issuer/keys"),
        ("listener.name.in.sasl.oauthbearer.expected.audience", "a, b"),
        ("sasl.oauthbearer.clock.skew.seconds", "5"),
    ])
    .expect("legal");
    assert_eq!(&*signed.keys.expect("keys").url, "https://issuer/keys");
    assert_eq!((signed.audiences, signed.skew_ms), (["a".into(), "b".into()].into(), 5000));
    let jaas = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredValidatorRequiredScope=\"x y\";";
    let open = tokens(&[("listener.name.in.oauthbearer.sasl.jaas.config", jaas)]).expect("legal");
    assert_eq!((open.keys, open.scope, &*open.subject_claim), (None, ["x".into(), "y".into()].into(), "sub"));
    for (lines, word) in [
        (
            &[("listener.name.in.oauthbearer.sasl.server.callback.handler.class", TOKEN_HANDLERS[1])][..],
            "missing",
        ),
        (&[("listener.name.in.oauthbearer.sasl.server.callback.handler.class", "org.example.Mine")], "Java"),
        (&[(oauth_settings::JWKS_URL, "ftp://keys")], "https"),
    ] {
        let errors = tokens(lines).expect_err(word);
        assert!(errors[0].reason.contains(word), "{errors:?}");
    }
}

/// Goal: a node logs in at others with tokens, from where Kafka's keys say, for one listener or for all.
#[test]
fn nodes_have_tokens_of_their_own() {
    let by_token = [(ENABLED, "SCRAM-SHA-256"), (BETWEEN_BROKERS, "OAUTHBEARER")];
    let file = |path: &str| TokenSource::File(path.into());
    let handler = "listener.name.in.oauthbearer.sasl.login.callback.handler.class";
    let own = ("listener.name.in.oauthbearer.sasl.oauthbearer.token.endpoint.url", "file:/own");
    let general = (token_source::URL, "file:///all");
    for (more, source) in
        [(&[general][..], file("/all")), (&[general, own, (handler, LOGIN_HANDLERS[0])], file("/own"))]
    {
        let sasl = read(&[&by_token[..], more].concat()).expect("legal");
        assert_eq!(sasl.at_brokers.map(|own| own.mechanism), Some(Mechanism::OAuthBearer));
        assert_eq!(sasl.token_sources, [(ListenerKind::Broker, source)].into());
    }
    let errors = read(&[&by_token[..], &[general, (handler, "org.example.Mine")]].concat());
    assert_eq!(&*errors.expect_err("it is Java").remove(0).key, handler);
}

/// Goal: a node has the same key for those who come to it as for those to whom it goes.
#[test]
fn nodes_have_tickets_of_their_own() {
    let module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
                  keyTab=\"/etc/kafka.keytab\" principal=\"kafka/broker@EXAMPLE.COM\";";
    let lines = [(ENABLED, "GSSAPI"), (BETWEEN_BROKERS, "GSSAPI")];
    let sasl = read(&[&lines[..], &[("listener.name.in.gssapi.sasl.jaas.config", module)]].concat());
    let sasl = sasl.expect("legal");
    let own = sasl.at_brokers.expect("it logs in");
    assert_eq!((own.mechanism, &*own.username), (Mechanism::Gssapi, "kafka/broker@EXAMPLE.COM"));
    let source = &sasl.ticket_sources[&ListenerKind::Broker];
    assert_eq!((&*source.service, source.keytab.as_deref()), ("kafka", Some("/etc/kafka.keytab")));
}

/// Goal: the lines of Kafka's documentation say who a node is for clients of Kerberos.
#[test]
fn clients_of_kerberos_have_names() {
    const KEY: &str = "listener.name.in.gssapi.sasl.jaas.config";
    let module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
                  keyTab=\"/etc/kafka.keytab\" principal=\"kafka/broker@EXAMPLE.COM\";";
    let lines = |module| {
        [(ENABLED, "GSSAPI"), (BETWEEN_BROKERS, "PLAIN"), ("plain.sasl.jaas.config", PLAIN), (KEY, module)]
    };
    let sasl = read(&lines(module)).expect("legal");
    let rules = sasl.listeners["IN"][&Mechanism::Gssapi].kerberos.as_ref().expect("they are given");
    assert_eq!(
        (rules.keytab.as_deref(), &*rules.principal),
        (Some("/etc/kafka.keytab"), "kafka/broker@EXAMPLE.COM")
    );
    assert_eq!(rules.names.apply("alice@EXAMPLE.COM").as_deref(), Some("alice"));
    let errors = read(&lines("com.sun.security.auth.module.Krb5LoginModule required;"))
        .expect_err("nobody could ask for it");
    assert!(errors[0].reason.contains("principal"), "{errors:?}");
}

/// Goal: what cannot be honoured is said with its key, and no password with it.
#[test]
fn what_cannot_be_honoured_is_refused() {
    const KEY: &str = "listener.name.in.plain.sasl.jaas.config";
    for (lines, key, word) in [
        (&[][..], ENABLED, "GSSAPI cannot be used"),
        (&[(ENABLED, "PLAIN")], KEY, "is missing"),
        (&[(ENABLED, "PLAIN"), (KEY, "A required user_a=\"hush\"")], KEY, "semicolon"),
        (&[(ENABLED, "PLAIN"), (KEY, "x.ScramLoginModule required;")], KEY, "PlainLoginModule"),
        (&[(ENABLED, "")], ENABLED, "at least one"),
        (
            &[(ENABLED, "SCRAM-SHA-256"), (BETWEEN_BROKERS, "GSSAPI")],
            "listener.name.in.gssapi.sasl.jaas.config",
            "keyTab",
        ),
        (
            &[(ENABLED, "SCRAM-SHA-256"), (BETWEEN_BROKERS, "OAUTHBEARER")],
            token_source::URL,
            "token endpoint",
        ),
        (&[(ENABLED, "SCRAM-SHA-256"), (DELAY, "soon")], DELAY, "not an integer"),
        (
            &[(ENABLED, "SCRAM-SHA-256"), ("sasl.server.callback.handler.class", "org.example.Mine")],
            "sasl.server.callback.handler.class",
            "Java",
        ),
    ] {
        let errors = read(lines).expect_err(word);
        assert_eq!(&*errors[0].key, key, "{errors:?}");
        assert!(errors[0].reason.contains(word) && !errors[0].reason.contains("hush"), "{errors:?}");
    }
}
