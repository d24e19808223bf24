//! Searching, exporting and resending records, and consumer lag.

use bytes::Bytes;
use klamm_cli::connection::{ClusterOptions, entropy, runtime, spawn};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use serde_json::Value;

use super::rig::{Broker, PLAINTEXT, Visitor, between};

fn produce(broker: &Broker, record: ProducerRecord) {
    let options = ClusterOptions::of(broker.field("address"));
    let config =
        ProducerConfig { cluster: options.config("test").expect("an address"), ..ProducerConfig::default() };
    let runtime = runtime(&options).expect("a runtime");
    let mut client = spawn(&runtime, Producer::new(config, entropy()));
    runtime.block_on(async {
        client.command(ProducerCommand::Send(RecordId(0), record)).await;
        assert!(matches!(client.outcome().await, Some(ProducerOutcome::Delivered { .. })));
    });
}

fn unescaped(html: &str) -> String {
    html.replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&#39;", "'")
        .replace("&amp;", "&")
}

/// The fields of the form that sends a record, as a browser would submit them.
fn send_form(page: &str) -> Vec<(String, String)> {
    let form = between(page, "action=\"/records/send\">", "</form>").expect("the form");
    let field = |tag: &str| {
        let name = between(tag, "name=\"", "\"")?;
        let value = match tag.strip_prefix("textarea") {
            Some(rest) => rest.split_once(">\n")?.1.replace('\n', "\r\n"),
            None if tag.contains("type=\"checkbox\"") && !tag.contains(" checked") => return None,
            None => between(tag, "value=\"", "\"")?.to_owned(),
        };
        Some((name.to_owned(), unescaped(&value).replace('\0', "\u{fffd}")))
    };
    form.split('<').filter_map(field).collect()
}

fn export(visitor: &Visitor, query: &str) -> Vec<Value> {
    let text = visitor.get(&format!("/records/export?as=jsonl&{query}")).text();
    text.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// Goal: "send again" reproduces key, value and headers byte for byte, and an edit changes only the edited part.
#[test]
fn send_again_sends_the_original_bytes() {
    let broker = Broker::start(PLAINTEXT);
    let mut admin = broker.first_visit();
    broker.klamm("topic create t --partitions 3", "");
    let some = |bytes: &'static [u8]| Some(Bytes::from_static(bytes));
    let contents = [
        (some(b"\0\0\0\0\0\0\0\x01"), some(b"\0\0\0\0\x01avro"), vec![("trace".into(), some(b"\xff\0"))]),
        (None, None, vec![("null".into(), None), ("null".into(), some(b""))]),
        (some(b""), some(b""), vec![(" a:b ".into(), some(b" padded "))]),
        (some(b"two\nlines"), some(b"\r\ncarriage\rreturn"), Vec::new()),
        (some(b" <k> "), some(b"\nplain & \"text\"\n"), vec![("h".into(), some(b"v"))]),
        (some(b"\xc3\x28"), Some(vec![b'x'; 400_000].into()), Vec::new()),
    ];
    let count = contents.len();
    for (key, value, headers) in contents {
        produce(
            &broker,
            ProducerRecord { topic: "t".into(), partition: Some(2), key, value, headers, timestamp_ms: None },
        );
    }
    let mut send = |offset: usize, value: Option<&str>| {
        let page = admin
            .get(&format!("/records?topic=t&partition=2&begin=offset&at={offset}&count=1&again=1"))
            .text();
        let form = send_form(&page);
        let fields =
            form.iter().map(|(name, given)| (&**name, value.filter(|_| name == "value").unwrap_or(given)));
        admin.post("/records/send", &fields.collect::<Vec<_>>());
    };
    (0..count).for_each(|offset| send(offset, None));
    send(2, Some("edited"));
    let records = export(&admin, "topic=t&partition=2&begin=oldest");
    let content = |offset: usize| ["key", "value", "headers"].map(|part| records[offset][part].clone());
    for offset in 0..count {
        assert_eq!(content(count + offset), content(offset), "offset {offset}");
    }
    let [key, _, headers] = content(2);
    assert_eq!(content(2 * count), [key, "edited".into(), headers]);
}

/// Goal: an export holds every match, a search finds the oldest record from the newest end, and pages continue where they stopped.
/// The topic is compressed and its partitions end with transaction markers.
#[test]
fn searches_continue_and_exports_are_complete() {
    const COUNT: usize = 24_000;
    let broker = Broker::start(PLAINTEXT);
    let admin = broker.first_visit();
    broker.klamm("topic create t --partitions 40", "");
    let lines: String = (0..COUNT).map(|number| format!("{number}:record-{number:05}\n")).collect();
    broker.klamm("produce t -K : -z zstd --transactional-id x", &lines);
    for begin in ["newest", "oldest"] {
        let records = export(&admin, &format!("topic=t&begin={begin}"));
        let mut keys: Vec<usize> =
            records.iter().filter_map(|record| record["key"].as_str()?.parse().ok()).collect();
        keys.sort_unstable();
        assert!(keys.into_iter().eq(0..COUNT), "{begin}: {} records", records.len());

        let mut found: Vec<String> = Vec::new();
        let mut next = Some(format!("/records?topic=t&begin={begin}&value=record-000&count=40"));
        while let Some(path) = next {
            let page = admin.get(&path).text();
            found.extend(page.split("dir=\"ltr\">record-").skip(1).map(|rest| rest[..5].to_owned()));
            next = between(&page, "rel=\"next\" href=\"", "\"").map(unescaped);
            assert_eq!(next.is_some(), page.contains("there are more"));
        }
        found.sort_unstable();
        assert_eq!(found, (0..100).map(|number| format!("{number:05}")).collect::<Vec<_>>(), "{begin}");
    }
}

/// Goal: partitions without a committed offset count everywhere but in Kafka's own tool.
#[test]
fn lag_counts_partitions_without_a_committed_offset() {
    let broker = Broker::start(PLAINTEXT);
    let admin = broker.first_visit();
    broker.klamm("topic create t --partitions 3", "");
    for partition in 0..3 {
        broker.klamm(&format!("produce t -p {partition}"), "a\nb\nc\nd\n");
    }
    broker.klamm("group reset g --topic t:0 --offset 1", "");
    let json = |line: &str| {
        serde_json::from_str::<Value>(&broker.klamm(&format!("{line} -o json"), "")).expect("JSON")
    };
    let described = json("group describe g");
    let partitions = described["partitions"].as_array().expect("a list").iter();
    let lags: Vec<_> = partitions.map(|it| (it["committed"].as_i64(), it["lag"].as_i64())).collect();
    assert_eq!(lags, [(Some(1), Some(3)), (None, Some(4)), (None, Some(4))]);
    assert_eq!(json("top")["groups"][0]["lag"], 11);
    assert_eq!(json("group reset g --latest --dry-run")["offsets"].as_array().map(Vec::len), Some(1));
    assert_eq!(
        json("group reset g --latest --all-partitions -n")["offsets"].as_array().map(Vec::len),
        Some(3)
    );
    assert_eq!(json("group reset g --shift 1 --dry-run")["offsets"].as_array().map(Vec::len), Some(1));
    assert!(
        admin
            .get("/metrics")
            .text()
            .contains("kafka_consumergroup_lag_sum{consumergroup=\"g\",topic=\"t\"} 11\n")
    );
    assert!(admin.get("/groups").text().contains(">11<"));
    for path in ["/group?id=g", "/group/move?id=g&to=latest"] {
        assert_eq!(admin.get(path).text().matches("no committed offset").count(), 2, "{path}");
    }
    let kafka = broker.klamm("kafka-consumer-groups --describe --group g", "");
    assert_eq!(kafka.lines().filter(|line| line.starts_with("g ")).count(), 1, "{kafka}");
}
