//! The helpers of a service, with an `Environment` as the host. The contract test of stores is in `klamm-host`.

use klamm_client::admin::{Admin, AdminCommand, AdminOutcome};
use klamm_client::consumer::{Consumer, ConsumerConfig};
use klamm_client::{ClientInput, ClusterConfig, NodeRef};
use klamm_common::security::sasl::Mechanism;
use klamm_service::http::{Method, StatusCode};
use klamm_service::*;

fn environment() -> Environment<()> {
    Environment::new(Instance::new(ClusterConfig::default()), Rng::new(1))
}

fn get(target: &str) -> RequestHead {
    RequestHead::new(Method::GET, target.parse().unwrap())
}

#[test]
fn a_client_consumes_only_its_own_inputs_and_stays_due_while_it_has_outcomes() {
    let (mut environment, mut store) = (environment(), MemoryStore::new());
    let mut cx = environment.cx(Now::default(), &mut store);
    let mut admin = Client::new(&mut cx, |cluster, rng| Admin::new(cluster, 1_000, rng));
    let mut consumer = Client::new(&mut cx, |cluster, rng| {
        Consumer::new(ConsumerConfig { cluster, ..ConsumerConfig::default() }, rng)
    });
    let lost = ClientInput::Disconnected(NodeRef::data("127.0.0.1".into(), 9092));
    let original = Input::<()>::Kafka(consumer.id(), lost);
    let mut input = original.clone();
    admin.drive(&mut cx, &mut input);
    assert_eq!(input, original);
    consumer.drive(&mut cx, &mut input);
    assert_eq!(input, Input::Wake);

    admin.command(&mut cx, AdminCommand::Close);
    assert_eq!(admin.next_deadline(), Some(Timestamp(0)));
    assert_eq!(admin.outcome(), Some(AdminOutcome::Closed));
    assert_eq!(admin.next_deadline(), None);
    assert_eq!(environment.take_effects()[0], Effect::OpenClient(admin.id(), ClientSpec::default()));
}

#[test]
fn a_client_of_a_caller_has_the_callers_credentials() {
    let (mut environment, mut store) = (environment(), MemoryStore::new());
    let mut cx = environment.cx(Now::default(), &mut store);
    let mut caller = Caller::default();
    assert_eq!(caller.credentials(Mechanism::Plain), None);
    caller.proof = Some(Proof::Password("alice".into(), Secret("secret".into())));
    assert_eq!(caller.credentials(Mechanism::Gssapi), None);
    let spec = ClientSpec::default().as_caller(caller.credentials(Mechanism::Plain).unwrap());
    let opened = Client::open(&mut cx, spec, |cluster, rng| {
        assert_eq!(&*cluster.credentials.as_ref().unwrap().username, "alice");
        Admin::new(cluster, 1_000, rng)
    });
    assert!(opened.is_ok());
    let other =
        Client::open(&mut cx, ClientSpec::cluster("other"), |cluster, rng| Admin::new(cluster, 1, rng));
    assert_eq!(other.err(), Some(UnknownCluster("other".into())));
}

#[test]
fn a_body_is_collected_exactly_up_to_the_limit_however_it_is_split() {
    let (mut environment, mut store, mut rng) = (environment(), MemoryStore::new(), Rng::new(2));
    let mut collector = Collector::new(20);
    for _ in 0..500 {
        let id = environment.next_exchange();
        let body: Vec<u8> = (0..rng.below(40)).map(|_| rng.bits() as u8).collect();
        let chunks = body.chunks(1 + rng.below(9) as usize).map(Bytes::copy_from_slice).map(HttpInput::Data);
        let mut parts =
            [HttpInput::Request(get("/").into())].into_iter().chain(chunks).chain([HttpInput::End]);
        let result = parts
            .find_map(|part| collector.collect(&mut environment.cx(Now::default(), &mut store), id, part));
        let effects = environment.take_effects();
        if body.len() <= 20 {
            assert_eq!((result, effects), (Some(Collected::Request(get("/").into(), body.into())), vec![]));
        } else {
            assert_eq!(result, Some(Collected::Closed(CloseReason::TooLarge)));
            let [Effect::Http(_, HttpEffect::Response(head, _))] = &effects[..] else {
                panic!("{effects:?}")
            };
            assert_eq!(head.status, StatusCode::PAYLOAD_TOO_LARGE);
        }
    }
}

#[test]
fn paths_are_split_before_they_are_decoded_and_forwarded_unchanged() {
    let head = get("/subjects/a%2Fb%25%C3%A4/?deleted=true&x=a+b&x=%26");
    assert_eq!(head.segments().unwrap(), ["subjects", "a/b%ä"]);
    assert_eq!(head.query("x").collect::<Vec<_>>(), ["a b", "&"]);
    assert_eq!(get("/%FF").segments(), None);
    let forwarded = head.forward_to("http://leader:8081/").unwrap();
    assert_eq!(forwarded.uri.to_string(), format!("http://leader:8081{}", head.uri));
    assert_eq!(get("*").forward_to("http://leader").unwrap().uri.host(), Some("leader"));
}

#[test]
fn a_key_range_contains_exactly_the_keys_that_its_conditions_allow() {
    use std::ops::RangeBounds;
    let mut rng = Rng::new(3);
    let mut key = || (0..rng.below(4)).map(|_| [0, 1, 254, 255][rng.below(4) as usize]).collect::<Vec<u8>>();
    for _ in 0..20_000 {
        let (prefix, after, before, probe) = (key(), key(), key(), key());
        let expected = probe.starts_with(&prefix) && probe > after && probe < before;
        let base = KeyRange::prefix(&prefix);
        for range in [base.clone().after(&after).before(&before), base.before(&before).after(&after)] {
            assert_eq!(
                RangeBounds::<[u8]>::contains(&range.bounds(), &probe[..]),
                expected,
                "{range:?} {probe:?}"
            );
        }
    }
}

#[test]
fn metrics_and_events_escape_user_text() {
    let mut histogram = Histogram::new(&[1.0, 2.0]);
    [1.0, 1.5, 7.0].into_iter().for_each(|value| histogram.observe(value));
    let (mut all, mut own) = (Metrics::default(), Metrics::default());
    own.counter("a_total", "Requests.", &[("subject", "x\"\n\\")], 3);
    own.histogram("b", "Sizes.", &[], &histogram);
    assert_eq!(own.value("a_total", &[("subject", "x\"\n\\")]), Some(3.0));
    all.merge(own, &[("t", "0")]);
    let expected = r#"# HELP a_total Requests.
# TYPE a_total counter
a_total{subject="x\"\n\\",t="0"} 3
# HELP b Sizes.
# TYPE b histogram
b_bucket{le="1",t="0"} 1
b_bucket{le="2",t="0"} 2
b_bucket{le="+Inf",t="0"} 3
b_sum{t="0"} 9.5
b_count{t="0"} 3
"#;
    assert_eq!(all.to_string(), expected);
    let event = Event::info("registered").with("id", 7).with("subject", "a\nb=\"");
    assert_eq!(event.to_string(), r#"registered id=7 subject="a\nb=\"""#);
    assert_eq!((event.integer("id"), event.text("id")), (Some(7), None));
}
