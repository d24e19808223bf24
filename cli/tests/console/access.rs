//! Logins and ACLs.

use super::rig::{Broker, FIRST, PLAINTEXT, until};

const ACLS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

/// PLAIN between brokers, and SCRAM over TLS for people, with a truststore that only this listener has.
fn secured() -> Broker {
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" password=\"broker-secret\"";
    let broker = Broker::start(&format!(
        "{ACLS}super.users=User:broker;User:hidden-admin\nlisteners=INTERNAL://127.0.0.1:0,CLIENTS://127.0.0.1:0\n\
         listener.security.protocol.map=INTERNAL:SASL_PLAINTEXT,CLIENTS:SASL_SSL\ninter.broker.listener.name=INTERNAL\n\
         sasl.mechanism.inter.broker.protocol=PLAIN\nlistener.name.internal.sasl.enabled.mechanisms=PLAIN\n\
         listener.name.internal.plain.sasl.jaas.config={plain} user_broker=\"broker-secret\";\n\
         listener.name.clients.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n\
         ssl.keystore.type=PEM\nssl.keystore.location=certificates/server.pem\n\
         listener.name.clients.ssl.truststore.location=certificates/truststore.p12\n\
         listener.name.clients.ssl.truststore.password=changeit\n"
    ));
    let client =
        format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={plain};\n");
    std::fs::write(broker.directory.path().join("client.properties"), client).expect("a file");
    broker
}

/// Goal: a user without permissions learns no name from any route and changes nothing; a user with some sees exactly those.
/// Method: every route of the router's table, with parameters that name hidden things and with parameters that do not.
#[test]
fn no_route_reveals_or_changes_what_acls_hide() {
    let broker = secured();
    for user in ["hidden-admin", "nobody", "alice"] {
        broker.klamm(&format!("user add {user}"), &format!("{user}-secret\n"));
    }
    let mut admin = broker.log_in("hidden-admin");
    admin.submit("/topics/create", &[("name", "hidden-topic"), ("partitions", "2")]);
    admin.submit("/topics/create", &[("name", "open-topic")]);
    admin.submit(
        "/topic/settings",
        &[("name", "hidden-topic"), ("setting", "retention.ms"), ("value", "86400123")],
    );
    broker.klamm("acl add allow User:hidden-user read topic:hidden-other", "");
    broker.klamm("acl add allow User:alice describe topic:open-topic", "");
    broker.klamm("quota set --client-id hidden-client producer_byte_rate=1000000", "");
    broker.klamm("produce hidden-topic --transactional-id hidden-transaction", "hidden-value\n");
    broker.klamm("consume hidden-topic -s -n 1 --group hidden-group", "");
    let timeline = admin.get("/timeline").text();
    for name in ["hidden-topic", "hidden-group", "hidden-user", "hidden-admin:", "Broker 1"] {
        assert!(timeline.contains(name), "the administrator sees {name}: {timeline}");
    }
    let state = || {
        ["topic list", "acl list", "user list", "quota list", "group describe hidden-group"]
            .map(|line| broker.klamm(line, ""))
    };
    let before = state();

    let aimed = [
        ("name", "hidden-topic"),
        ("topic", "hidden-topic"),
        ("like", "hidden-topic"),
        ("typed", "hidden-topic"),
        ("id", "hidden-group"),
        ("user", "alice"),
        ("who", "User:nobody"),
        ("does", "Read"),
        ("with", "topic:hidden-topic"),
        ("setting", "retention.ms"),
        ("partitions", "9"),
        ("quota", "producer_byte_rate"),
    ];
    let query: String = aimed.iter().map(|(name, value)| format!("{name}={value}&")).collect();
    let paths: Vec<&str> = klamm_cli::console::paths().collect();
    assert!(paths.contains(&"/timeline") && paths.contains(&"/records/export"));
    let mut nobody = broker.log_in("nobody");
    for path in paths.into_iter().filter(|path| !["/login", "/logout", "/first"].contains(path)) {
        for visitor in [&nobody, &broker.visitor()] {
            for query in ["", "internal=1&hanging=1"] {
                let page = visitor.get(&format!("{path}?{query}")).text();
                assert!(!page.contains("hidden-") && !page.contains("open-topic"), "{path}?{query}: {page}");
            }
            // The page may repeat the names that the request gave.
            let page = visitor
                .get(&format!("{path}?{query}"))
                .text()
                .replace("hidden-topic", "")
                .replace("hidden-group", "");
            assert!(!page.contains("hidden-") && !page.contains("86400123"), "{path}: {page}");
        }
        // A form redirects and leaves a notice; other routes refuse with their status.
        if nobody.submit(path, &[&aimed[..], &[("value", "1")]].concat()).status < 400 {
            assert!(nobody.get("/topics").text().contains("notice bad"), "{path} was not refused");
        }
    }
    assert_eq!(state(), before);
    assert!(nobody.get("/timeline").text().contains("No events to show"));
    let page = broker.log_in("alice").get("/timeline").text();
    assert!(
        page.contains("1 topic created") && page.contains("open-topic") && !page.contains("hidden-"),
        "{page}"
    );
    assert!(broker.log_in("broker").is_logged_in(), "users of PLAIN can log in, too");

    broker.klamm("user remove nobody", "");
    until(|| !nobody.is_logged_in());
}

/// Goal: also where brokers do not authenticate, a session ends with its user or password, and other sessions stay.
#[test]
fn a_session_ends_with_its_password() {
    let broker = Broker::start(PLAINTEXT);
    let mut admin = broker.first_visit();
    for user in ["bob", "carol"] {
        admin.submit("/access/user", &[("user", user), ("password", &format!("{user}-secret"))]);
    }
    let (bob, carol) = (broker.log_in("bob"), broker.log_in("carol"));
    admin.submit("/access/user", &[("user", "bob")]);
    admin.submit("/access/user", &[("user", "carol"), ("password", "another one")]);
    until(|| !bob.is_logged_in() && !carol.is_logged_in());
    assert_eq!(bob.get("/records/export?topic=t").header("location"), Some("/login"));
    assert!(admin.is_logged_in());

    let refused = admin.with("Origin", "http://evil.example").post("/logout", &[]);
    assert_eq!((refused.status, refused.header("set-cookie")), (403, None));
    assert_eq!(broker.visitor().post("/logout", &[]).header("set-cookie"), None);
    for (from, expected) in [
        ("/\t/evil.example", "/"),
        ("/\\evil.example", "/"),
        ("//evil", "/"),
        ("/a\nb", "/"),
        ("/disks", "/disks"),
    ] {
        assert_eq!(
            admin.submit("/topic/delete", &[("from", from)]).header("location"),
            Some(expected),
            "{from:?}"
        );
    }
    let cookie = admin.clone();
    admin.post("/logout", &[]);
    assert!(!cookie.is_logged_in());
}

/// Goal: refused logins cost a bounded number of short log lines, whatever the names are.
#[test]
fn refused_logins_cannot_forge_or_flood_the_log() {
    let broker = Broker::start(PLAINTEXT);
    broker.first_visit();
    let name = format!("x\nFORGED \u{1b}[31m{}", "q".repeat(4_000));
    std::thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| {
                for _ in 0..4 {
                    assert_eq!(
                        broker.visitor().post("/login", &[("user", &name), ("password", "no")]).status,
                        401
                    );
                }
            });
        }
    });
    let log = broker.log();
    assert!(
        log.lines().all(|line| line.len() < 1_000 && !line.starts_with("FORGED")) && !log.contains('\u{1b}'),
        "{log}"
    );
    let failures = log.matches("login failed").count() + log.matches("authentication failed").count();
    assert!((1..80).contains(&failures) && log.contains("suppressed"), "{log}");
}

/// Goal: the first visit creates no user where it must not, and a console that cannot be used says why.
#[test]
fn a_closed_console_says_why_and_changes_nothing() {
    let certificates = "listeners=SSL://127.0.0.1:0\nssl.client.auth=required\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n\
                        ssl.keystore.location=certificates/server.pem\nssl.truststore.location=certificates/ca.pem\n";
    for (lines, why) in [
        (format!("{PLAINTEXT}klamm.console.read.only=true\n"), "read-only"),
        (format!("{PLAINTEXT}klamm.http.public.url=https://kafka.example\n"), "behind a proxy"),
        (format!("{PLAINTEXT}{ACLS}super.users=User:ANONYMOUS\n"), "add User:admin to super.users"),
        (certificates.to_owned(), "Listener SSL requires a client certificate"),
    ] {
        let broker = Broker::start(&lines);
        let reply = broker.visitor().post("/first", &FIRST);
        assert!(
            reply.text().contains(why) && reply.header("set-cookie").is_none(),
            "{lines}: {}",
            reply.text()
        );
        if lines.starts_with(PLAINTEXT) {
            assert!(!broker.klamm("user list", "").contains("admin"), "{lines}");
        }
    }
}
