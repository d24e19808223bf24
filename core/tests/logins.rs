//! Logins of clients: by each mechanism, right and wrong, with new headers and old ones, and for as long as they last.

use crate::link::{Link, pass};
use crate::support::Broker;
use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId, DelegationToken, NewToken,
    UserChange,
};
use klamm_core::Rng;
use klamm_core::config::{Config, MechanismConfig, SecurityProtocol, Settings};
use klamm_core::edge::{CloseReason, Input, encode_reply, token_request};
use klamm_core::event::Event;
use klamm_core::security::Principal;
use klamm_core::security::delegation::TokenKey;
use klamm_core::security::sasl::{Credentials, LoginError, Mechanism, Scram};
use klamm_core::security::tokens::{KeySource, TokenRules};
use klamm_wire::messages::describe_configs_request::DescribeConfigsResource;
use klamm_wire::messages::{
    DescribeConfigsRequest, MetadataRequest, Request, Response, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use klamm_wire::{ErrorCode, Secret};

const KEY: TokenKey = TokenKey(Secret(Bytes::from_static(b"token-secret")));
const SHA_256: Mechanism = Mechanism::Scram(Scram::Sha256);

/// A broker at which `admin` can log in by PLAIN, and others by SCRAM once they are added.
fn broker(max_reauth_ms: i64) -> Broker {
    let mut config = Config::default();
    config.delegation.key = Some(KEY);
    config.secured_listeners.insert("PLAINTEXT".into(), SecurityProtocol::SaslPlaintext);
    let with = |passwords| MechanismConfig { passwords, max_reauth_ms, ..MechanismConfig::default() };
    let admin = [("admin".into(), Secret::from("admin-secret"))].into();
    let mut mechanisms = std::collections::BTreeMap::from([(Mechanism::Plain, with(admin))]);
    mechanisms.extend(Scram::ALL.map(|scram| (Mechanism::Scram(scram), with([].into()))));
    config.sasl.listeners.insert("PLAINTEXT".into(), mechanisms);
    Broker::new(config)
}

fn client(mechanism: Mechanism, username: &str, password: &str) -> Link<Admin> {
    client_of(mechanism, username, Secret::from(password), false)
}

fn client_of(mechanism: Mechanism, username: &str, password: Secret, by_token: bool) -> Link<Admin> {
    let credentials = Credentials { mechanism, username: username.into(), password, by_token };
    let config = ClusterConfig { credentials: Some(credentials), ..ClusterConfig::default() };
    Link::new(Admin::new(config, 3_000, Rng::new(1)))
}

fn call(broker: &mut Broker, admin: &mut Link<Admin>, what: AdminCall) -> Result<AdminReply, AdminError> {
    admin.command(broker, AdminCommand::Call(CallId(1), what));
    for _ in 0..100 {
        if let Some(AdminOutcome::Done(_, result)) = admin.outcomes.pop_front() {
            return result;
        }
        pass(broker, &mut [admin], 100);
    }
    panic!("a call ends within its time");
}

fn change(broker: &mut Broker, change: UserChange) {
    let mut admin = client(Mechanism::Plain, "admin", "admin-secret");
    let reply = call(broker, &mut admin, AdminCall::AlterUsers(vec![change])).expect("admin is in");
    let AdminReply::Done(results) = reply else { panic!("{reply:?}") };
    assert!(results.values().all(Result::is_ok), "{results:?}");
}

fn add(broker: &mut Broker, name: &str, scram: Scram, password: &str) {
    let salt = Secret::from("0123456789");
    let salted = scram.salt_password(password.as_bytes(), &salt, 4096);
    change(broker, UserChange::Set { name: name.into(), scram, iterations: 4096, salt, salted });
}

fn is_in(broker: &mut Broker, client: &mut Link<Admin>) -> bool {
    call(broker, client, AdminCall::DescribeTopics(None)).is_ok()
}

/// Goal: who knows a password is in, by every mechanism; who does not is told so, and nothing else. Method: the client machines.
#[test]
fn clients_log_in_by_every_mechanism() {
    let mut broker = broker(0);
    for scram in Scram::ALL {
        add(&mut broker, "alice", scram, "alice-secret");
    }
    assert!(is_in(&mut broker, &mut client(Mechanism::Plain, "admin", "admin-secret")));
    for scram in Scram::ALL {
        let mechanism = Mechanism::Scram(scram);
        assert!(is_in(&mut broker, &mut client(mechanism, "alice", "alice-secret")));
        for (name, password) in
            [("alice", "Alice-secret"), ("bob", "alice-secret"), ("admin", "admin-secret")]
        {
            let mut other = client(mechanism, name, password);
            assert!(!is_in(&mut broker, &mut other), "{name}");
            let LoginError::Refused(told) = &other.refused[0] else { panic!("{:?}", other.refused) };
            assert!(
                told.ends_with(&format!("invalid credentials with SASL mechanism {mechanism}")),
                "{told}"
            );
        }
    }
    let refused =
        |event: &&Event| matches!(event, Event::LoginRefused { name: Some(name), .. } if **name == *"bob");
    assert!(broker.events.iter().any(|event| refused(&event)));
}

/// Goal: nothing is served before a login, and a refusal takes its time. Source: Kafka's
/// `connection.failed.authentication.delay.ms`.
#[test]
fn a_login_comes_before_everything_else() {
    let mut broker = broker(0);
    let stranger = broker.connect();
    broker.send(stranger, 1, MetadataRequest::default());
    assert_eq!(
        (broker.reply(stranger), broker.closed.pop()),
        (None, Some((stranger, CloseReason::NotLoggedIn)))
    );

    let guesser = broker.connect();
    let Response::SaslHandshake(offered) =
        broker.ask(guesser, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() })
    else {
        panic!("a handshake is answered")
    };
    assert_eq!((offered.error_code, offered.mechanisms.len()), (ErrorCode::NONE, 3));
    broker.send(guesser, 2, SaslAuthenticateRequest { auth_bytes: Secret::from("\0admin\0guess") });
    broker.pass(99);
    assert_eq!(broker.reply(guesser), None);
    broker.pass(1);
    let refusal = broker.reply(guesser).and_then(|reply| reply.body);
    let Some(Response::SaslAuthenticate(refusal)) = refusal else { panic!("it is told") };
    assert_eq!(refusal.error_code, ErrorCode::SASL_AUTHENTICATION_FAILED);
    assert_eq!(broker.closed.pop(), Some((guesser, CloseReason::LoginRefused)));
}

/// Goal: clients that send tokens without requests around them are in, too. Source: KIP-43; KIP-152 added the requests.
#[test]
fn old_clients_send_bare_tokens() {
    let mut broker = broker(0);
    for (token, is_right) in [("\0admin\0admin-secret", true), ("\0admin\0guess", false)] {
        let old = broker.connect();
        broker.ask(old, 0, SaslHandshakeRequest { mechanism: "PLAIN".into() });
        broker.handle(Input::Request(old, token_request(token.into())));
        broker.pass(100);
        let frame = encode_reply(&broker.reply(old).expect("the last word"));
        assert_eq!(
            frame.map(|frame| frame.to_bytes()),
            is_right.then(|| vec![0; 4].into()),
            "an empty token"
        );
        assert_eq!(broker.closed.pop().is_none(), is_right);
        if is_right {
            assert!(matches!(broker.ask(old, 1, MetadataRequest::default()), Response::Metadata(_)));
        }
    }
}

/// Goal: logins that end are renewed without anybody noticing, and a user who was removed is out when his ends. Source: KIP-368.
#[test]
fn a_removed_user_is_out_within_the_time_of_a_login() {
    let mut broker = broker(10_000);
    add(&mut broker, "alice", Scram::Sha256, "alice-secret");
    let mut alice = client(SHA_256, "alice", "alice-secret");
    for _ in 0..8 {
        assert!(is_in(&mut broker, &mut alice));
        pass(&mut broker, &mut [&mut alice], 4_000);
    }
    assert_eq!(alice.refused, []);
    assert!(
        broker.closed.iter().all(|(_, reason)| *reason != CloseReason::LoginEnded),
        "{:?}",
        broker.closed
    );
    change(&mut broker, UserChange::Remove("alice".into(), Scram::Sha256));
    assert!(is_in(&mut broker, &mut alice), "her login lasts");
    pass(&mut broker, &mut [&mut alice], 10_000);
    assert!(!is_in(&mut broker, &mut alice));
    assert!(!is_in(&mut broker, &mut client(SHA_256, "alice", "alice-secret")));
}

/// Goal: who does not log in again is not served any more.
#[test]
fn a_login_that_is_not_renewed_ends() {
    let mut broker = broker(5_000);
    let client = broker.connect();
    broker.ask(client, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() });
    let token = SaslAuthenticateRequest { auth_bytes: Secret::from("\0admin\0admin-secret") };
    let Response::SaslAuthenticate(answer) = broker.ask(client, 2, token) else { panic!("it is in") };
    assert_eq!(answer.session_lifetime_ms, 5_000);
    broker.pass(4_999);
    assert!(matches!(broker.ask(client, 1, MetadataRequest::default()), Response::Metadata(_)));
    broker.pass(1);
    broker.send(client, 1, MetadataRequest::default());
    assert_eq!((broker.reply(client), broker.closed.pop()), (None, Some((client, CloseReason::LoginEnded))));
}

/// Goal: who has a token is in once its signature is found to be right, and for as long as it counts; everybody else is told that it does
/// not. Source: RFC 7628, KIP-255.
#[test]
fn a_token_lets_somebody_in_for_its_time() {
    use base64::Engine as _;
    let keys = KeySource { url: "file:/keys".into(), refresh_ms: 1, tls: Box::default() };
    let tokens = TokenRules { keys: Some(keys), subject_claim: "sub".into(), ..TokenRules::default() };
    let mut config = Config::default();
    config.secured_listeners.insert("PLAINTEXT".into(), SecurityProtocol::SaslPlaintext);
    let mechanism = MechanismConfig { tokens: Some(tokens), ..MechanismConfig::default() };
    config.sasl.listeners.insert("PLAINTEXT".into(), [(Mechanism::OAuthBearer, mechanism)].into());
    let mut broker = Broker::new(config);
    let begin = |broker: &mut Broker, lasts_s: i64| {
        let encode = |text: &str| base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(text);
        let now_s = broker.now.wall_ms / 1000;
        let claims = format!("{{\"sub\":\"alice\",\"iat\":{now_s},\"exp\":{}}}", now_s + lasts_s);
        let token = format!("{}.{}.c2ln", encode("{\"alg\":\"RS256\"}"), encode(&claims));
        let client = broker.connect();
        broker.ask(client, 1, SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() });
        let auth_bytes = Secret::from(&*format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"));
        broker.send(client, 2, SaslAuthenticateRequest { auth_bytes });
        client
    };
    let told = |broker: &mut Broker, client| match broker.reply(client).and_then(|reply| reply.body) {
        Some(Response::SaslAuthenticate(answer)) => answer,
        other => panic!("{other:?}"),
    };
    let alice = begin(&mut broker, 60);
    let (ticket, signed) = broker.tokens.pop().expect("somebody has to look at the signature");
    assert_eq!((broker.reply(alice), &signed.signature[..]), (None, &b"sig"[..]));
    broker.handle(Input::TokenChecked(ticket, Ok(())));
    assert_eq!(told(&mut broker, alice).session_lifetime_ms, 60_000);
    assert!(matches!(broker.ask(alice, 1, MetadataRequest::default()), Response::Metadata(_)));
    broker.pass(60_000);
    broker.send(alice, 1, MetadataRequest::default());
    assert_eq!(broker.closed.pop(), Some((alice, CloseReason::LoginEnded)));

    for is_old in [true, false] {
        let mallory = begin(&mut broker, if is_old { -60 } else { 60 });
        if let Some((ticket, _)) = broker.tokens.pop() {
            assert!(!is_old, "nobody looks at a token that has ended");
            broker.handle(Input::TokenChecked(ticket, Err("another key")));
        }
        assert_eq!(told(&mut broker, mallory).auth_bytes.text(), Some("{\"status\":\"invalid_token\"}"));
        broker.send(mallory, 2, SaslAuthenticateRequest { auth_bytes: Secret::from("\u{1}") });
        broker.pass(100);
        assert_eq!(told(&mut broker, mallory).error_code, ErrorCode::SASL_AUTHENTICATION_FAILED);
        assert_eq!(broker.closed.pop(), Some((mallory, CloseReason::LoginRefused)));
    }
}

fn make_token(
    broker: &mut Broker,
    admin: &mut Link<Admin>,
    token: NewToken,
) -> Result<DelegationToken, ErrorCode> {
    match call(broker, admin, AdminCall::CreateToken(token)).expect("it is answered") {
        AdminReply::Tokens(Ok(tokens)) => Ok(tokens.into_iter().next().expect("the one that was made")),
        AdminReply::Tokens(Err(error)) => Err(error.code),
        other => panic!("{other:?}"),
    }
}

fn end_of(
    broker: &mut Broker,
    admin: &mut Link<Admin>,
    what: fn(Secret, i64) -> AdminCall,
    token: &DelegationToken,
    ms: i64,
) -> Result<i64, ErrorCode> {
    match call(broker, admin, what(token.signature.clone(), ms)).expect("it is answered") {
        AdminReply::TokenEnds(ends) => ends.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

/// Goal: who has somebody's token is in as him, cannot make more of it, and is out when it ends. Source: KIP-48.
#[test]
fn a_delegation_token_lets_others_in() {
    let mut broker = broker(0);
    for name in ["alice", "bob", "carol"] {
        add(&mut broker, name, Scram::Sha256, "secret");
    }
    let user = |name: &str| client(SHA_256, name, "secret");
    let (mut alice, mut bob, mut carol) = (user("alice"), user("bob"), user("carol"));
    let new = NewToken { renewers: vec![Principal::user("bob")], lifetime_ms: 60_000, ..NewToken::default() };
    let token = make_token(&mut broker, &mut alice, new).expect("she may");
    assert_eq!((&token.owner, token.max_ms - token.issued_ms), (&Principal::user("alice"), 60_000));
    let log_in = |signed: &DelegationToken| {
        client_of(Mechanism::Scram(Scram::Sha512), &signed.id, KEY.password(&signed.id), true)
    };
    let mut worker = log_in(&token);
    assert!(is_in(&mut broker, &mut worker));
    let by_token =
        |event: &Event| matches!(event, Event::LoggedIn { name, token: Some(_), .. } if **name == *"alice");
    assert!(broker.events.iter().any(by_token));
    let refused = ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    assert_eq!(make_token(&mut broker, &mut worker, NewToken::default()), Err(refused));

    let mismatch = Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH);
    assert_eq!(end_of(&mut broker, &mut carol, AdminCall::ExpireToken, &token, -1), mismatch);
    let ends =
        end_of(&mut broker, &mut bob, AdminCall::ExpireToken, &token, 20_000).expect("he may renew it");
    assert_eq!(
        end_of(&mut broker, &mut bob, AdminCall::RenewToken, &token, 30_000).map(|later| later > ends),
        Ok(true)
    );
    pass(&mut broker, &mut [&mut worker], 31_000);
    assert!(!is_in(&mut broker, &mut log_in(&token)));
    assert!(is_in(&mut broker, &mut worker), "his login lasts as long as the token was to last when he came");
    pass(&mut broker, &mut [&mut worker], 31_000);
    assert!(!is_in(&mut broker, &mut worker));
    let expired = Err(ErrorCode::DELEGATION_TOKEN_EXPIRED);
    assert_eq!(end_of(&mut broker, &mut alice, AdminCall::RenewToken, &token, -1), expired);

    let token = make_token(&mut broker, &mut alice, NewToken::default()).expect("she may");
    assert!(is_in(&mut broker, &mut log_in(&token)));
    end_of(&mut broker, &mut alice, AdminCall::ExpireToken, &token, -1).expect("it is hers");
    assert!(!is_in(&mut broker, &mut log_in(&token)));
    let missing = Err(ErrorCode::DELEGATION_TOKEN_NOT_FOUND);
    assert_eq!(end_of(&mut broker, &mut alice, AdminCall::RenewToken, &token, -1), missing);
}

/// Goal: a user who requested a token for another owner sees it, but cannot renew it. Source: KIP-373.
#[test]
fn the_requester_of_a_delegation_token_sees_it() {
    let mut broker = broker(0);
    let mut admin = client(Mechanism::Plain, "admin", "admin-secret");
    let new = NewToken { owner: Some(Principal::user("alice")), ..NewToken::default() };
    let token = make_token(&mut broker, &mut admin, new).expect("there is no authorizer");
    for (name, count) in [("admin", 1), ("alice", 1), ("bob", 0)] {
        let described =
            call(&mut broker, &mut admin, AdminCall::DescribeTokens(Some(vec![Principal::user(name)])));
        assert!(matches!(described, Ok(AdminReply::Tokens(Ok(tokens))) if tokens.len() == count), "{name}");
    }
    let renewed = end_of(&mut broker, &mut admin, AdminCall::RenewToken, &token, -1);
    assert_eq!(renewed, Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH));
}

/// Goal: no password is in anything that is logged, traced, recorded or shown: configuration, inputs, effects, and answers about settings.
#[test]
fn passwords_show_nowhere() {
    let text = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"hush-1\" \
                user_admin=\"hush-1\";";
    let lines = [
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://:1"),
        ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", text),
        ("ssl.keystore.password", "hush-2"),
        ("ssl.key.password", "hush-3"),
    ];
    let settings = Settings::from_properties(Config::default(), lines).expect("legal");
    let mut shown = vec![format!("{settings:?}")];
    let mut broker = Broker::new(settings.config);
    let client = broker.connect();
    broker.ask(client, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() });
    for (client, token) in [(client, "\0admin\0hush-1"), (broker.connect(), "\0admin\0hush-4")] {
        let auth_bytes = Secret::from(token);
        shown
            .push(format!("{:?}", Request::from(SaslAuthenticateRequest { auth_bytes: auth_bytes.clone() })));
        broker.send(client, 2, SaslAuthenticateRequest { auth_bytes });
        shown.push(format!("{:?}", broker.reply(client)));
    }
    let resource =
        DescribeConfigsResource { resource_type: 4, resource_name: "1".into(), configuration_keys: None };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        include_documentation: true,
    };
    shown.push(format!("{:?}", broker.ask(client, 4, request)));
    assert!(
        shown.last().expect("an answer").contains("ssl.keystore.password"),
        "it is there, without its value"
    );
    shown.push(format!("{:?}", broker.events));
    shown.push(format!("{:?}", broker.node));
    for text in shown {
        let at = text.find("hush-");
        assert_eq!(at, None, "{}", &text[at.unwrap_or(0).saturating_sub(300)..]);
    }
}
