//! Tests of the processor API.

use std::time::Duration;

use crate::dsl::tests::{Run, or_dash, stream, table};
use crate::state::Window;
use crate::{
    Consumed, Processor, ProcessorContext, PunctuationType, Record, Result, Schedule, StoreBuilder,
    StreamsBuilder, processor_fn,
};

type Cx<'a> = ProcessorContext<'a, String, String>;
type Text = Record<String, String>;

/// Keeps the latest value of each key, and forwards all of them in each punctuation. The value `stop` ends the punctuations.
#[derive(Clone)]
struct Batcher(PunctuationType, Option<Schedule>);

impl Processor<String, String> for Batcher {
    type Key = String;
    type Value = String;

    fn init(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        self.1 = Some(cx.schedule(Duration::from_millis(10), self.0));
        Ok(())
    }

    fn process(&mut self, cx: &mut Cx<'_>, record: Text) -> Result<()> {
        if or_dash(record.value.as_ref()) == "stop" {
            cx.cancel(self.1.unwrap());
        }
        cx.stores().key_value("s")?.put(&record.key.unwrap(), &record.value.unwrap())
    }

    fn punctuate(&mut self, cx: &mut Cx<'_>, _: Schedule, timestamp: i64) -> Result<()> {
        let entries: Vec<(String, String)> = cx.stores().key_value("s")?.all().collect::<Result<_>>()?;
        for (key, value) in entries {
            cx.stores().key_value::<String, String>("s")?.delete(&key)?;
            cx.forward(Record::new(Some(key), Some(value), timestamp))?;
        }
        Ok(())
    }
}

fn with_store(store: StoreBuilder<String, String>) -> StreamsBuilder {
    let builder = StreamsBuilder::new();
    builder.add_state_store(store);
    stream(&builder, "in").process(processor_fn(|_: &mut Cx<'_>, _| Ok(())), &["s"]).to("out");
    builder
}

fn batcher(clock: PunctuationType) -> Run {
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::<String, String>::key_value("s"));
    stream(&builder, "in").process(Batcher(clock, None), &["s"]).to("out");
    Run::new(&builder)
}

#[test]
fn stream_time_punctuation_is_aligned_and_skips_missed_intervals() {
    let mut run = batcher(PunctuationType::StreamTime);
    run.pipe("in", "a=1@3 b=2@9 b=3@4 c=4@47 d=5@49 e=6@50 f=stop@99");
    assert_eq!(run.read("out"), "a=1@3 b=3@47 c=4@47 d=5@50 e=6@50");
    assert!(run.read("test-s-changelog").starts_with("a=1@3 a=-@3 b=2@9 b=3@4 c=4@47 b=-@47"));
}

#[test]
fn wall_clock_punctuation_needs_no_input() {
    let mut run = batcher(PunctuationType::WallClockTime);
    run.pipe("in", "a=1@500").0.advance_wall_clock_time(Duration::from_millis(9)).unwrap();
    assert_eq!(run.read("out"), "");
    run.0.advance_wall_clock_time(Duration::from_millis(1)).unwrap();
    assert_eq!(run.read("out"), "a=1@10");
}

#[test]
fn a_processor_forwards_to_a_named_child_and_knows_its_record() {
    let builder = StreamsBuilder::new();
    let route = processor_fn(|cx: &mut Cx<'_>, record: Text| {
        let (child, position) = (record.value.clone().unwrap(), cx.position().unwrap());
        cx.forward_to(&child, record.with_value(Some(format!("{}:{}", position.topic, position.offset))))
    });
    let routed = stream(&builder, "in").process_values(route, &[]);
    routed.with_name("x").to("first");
    routed.with_name("y").to("second");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=y b=x");
    assert_eq!([run.read("first"), run.read("second")], ["b=in:1", "a=in:0"]);
    assert!(run.try_pipe("in", "a=z").unwrap_err().to_string().ends_with("it has no child named z"));
}

#[test]
fn scans_cross_pages_in_both_directions() {
    let mut run = Run::new(&with_store(StoreBuilder::key_value("s")));
    let mut store = run.0.stores().unwrap().key_value::<String, String>("s").unwrap();
    let keys: Vec<_> = (1000..1700).map(|key| key.to_string()).collect();
    keys.iter().for_each(|key| store.put(key, key).unwrap());
    let key = |entry: Result<(String, String)>| entry.unwrap().0;
    assert_eq!(store.all().map(key).collect::<Vec<_>>(), keys);
    assert_eq!(store.range(keys[5].clone()..=keys[600].clone()).map(key).collect::<Vec<_>>(), keys[5..=600]);
    assert!(store.reverse_range(..keys[600].clone()).map(key).eq(keys[..600].iter().rev().cloned()));
    assert_eq!(store.prefix_scan(b"12").map(key).collect::<Vec<_>>(), keys[200..300]);
    assert_eq!(store.range(keys[9].clone()..keys[2].clone()).count(), 0);
}

#[test]
fn window_session_and_versioned_stores_are_read_by_time() -> Result<()> {
    let (ms, key, text) = (Duration::from_millis, &"k".to_owned(), |text: &str| text.to_owned());
    let mut run = Run::new(&with_store(StoreBuilder::window("s", ms(100), ms(10), false)));
    let mut windows = run.0.stores()?.window::<String, String>("s")?;
    [0, 10, 20].into_iter().try_for_each(|start| windows.put(key, start, &start.to_string()))?;
    windows.delete(key, 10)?;
    let found: Vec<_> =
        windows.fetch(key, 0..=20)?.into_iter().map(|entry| (entry.window.end, entry.value)).collect();
    assert_eq!(found, [(10, text("0")), (30, text("20"))]);
    assert_eq!((windows.get(key, 20)?, windows.fetch_range(.., 1..=50)?.len()), (Some(text("20")), 1));

    let mut run = Run::new(&with_store(StoreBuilder::session("s", ms(100))));
    let mut sessions = run.0.stores()?.session::<String, String>("s")?;
    let (early, late) = (Window { start: 0, end: 5 }, Window { start: 20, end: 30 });
    [early, late].into_iter().try_for_each(|session| sessions.put(key, session, key))?;
    assert_eq!(
        (sessions.find_sessions(key, 5..=20)?.len(), sessions.find_sessions_in_range(.., 6..=19)?.len()),
        (2, 0)
    );
    sessions.remove(key, early)?;
    assert_eq!((sessions.get(key, early)?, sessions.get(key, late)?), (None, Some(text("k"))));

    let mut run = Run::new(&with_store(StoreBuilder::versioned("s", ms(100))));
    let mut versions = run.0.stores()?.key_value::<String, String>("s")?;
    [20, 10]
        .into_iter()
        .try_for_each(|time| versions.put_at(key, Some(&time.to_string()), time).map(drop))?;
    assert_eq!(
        (versions.get(key)?, versions.get_as_of(key, 19)?.map(|old| old.value)),
        (Some(text("20")), Some(text("10")))
    );
    Ok(())
}

#[test]
fn a_wrong_store_is_an_error_that_says_why() {
    let error =
        with_store(StoreBuilder::window("s", Duration::ZERO, Duration::MAX, false)).build().unwrap_err();
    assert_eq!(error.problems(), ["the retention of store s is shorter than its windows"]);

    let mut run = Run::new(&with_store(StoreBuilder::key_value("s")));
    let error = run.0.stores().unwrap().key_value::<String, i64>("s").unwrap_err();
    assert_eq!(
        error.to_string(),
        "the store s does not have keys of alloc::string::String and values of i64"
    );
    assert_eq!(
        run.0.stores().unwrap().window::<(), ()>("s").unwrap_err().to_string(),
        "s is not a window store"
    );
    assert_eq!(
        run.0.stores().unwrap().session::<(), ()>("t").unwrap_err().to_string(),
        "there is no store named t"
    );

    let builder = with_store(StoreBuilder::key_value("s"));
    let stranger = processor_fn(|cx: &mut Cx<'_>, _| cx.stores().key_value::<String, String>("s").map(drop));
    stream(&builder, "in").process(stranger, &[]).to("out");
    let error = Run::new(&builder).try_pipe("in", "a=1").unwrap_err().to_string();
    assert!(error.ends_with("the store s is not among those that the processor was added with"), "{error}");
}

#[test]
fn only_its_own_processor_writes_a_global_store() {
    let builder = StreamsBuilder::new();
    let invert = processor_fn(|cx: &mut Cx<'_>, record: Text| {
        cx.stores().key_value("g")?.put(&record.value.unwrap(), &record.key.unwrap())
    });
    builder.add_global_store(
        StoreBuilder::<String, String>::key_value("g"),
        "global",
        Consumed::new(),
        invert,
    );
    let look_up = processor_fn(|cx: &mut Cx<'_>, record: Text| {
        let mut store = cx.stores().key_value("g")?;
        match store.get(record.key.as_ref().unwrap())? {
            None => store.delete(&record.key.unwrap()),
            found => cx.forward(record.with_value(found)),
        }
    });
    stream(&builder, "in").process(look_up, &[]).to("out");
    let mut run = Run::new(&builder);
    assert_eq!(run.pipe("global", "a=b").pipe("in", "b=x").read("out"), "b=a");
    assert!(run.try_pipe("in", "c=x").unwrap_err().to_string().ends_with("the store g is read-only here"));
}

#[test]
fn transform_values_sees_deletions_and_uses_stores() {
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::<String, i64>::key_value("s").with_caching_enabled());
    let revisions = table(&builder, "in").transform_values(
        |stores, key, value| {
            let mut store = stores.key_value::<String, i64>("s")?;
            let revision = store.get(key)?.unwrap_or(0) + 1;
            store.put(key, &revision)?;
            Ok(value.map(|value| format!("{value}{revision}")))
        },
        None,
        &["s"],
    );
    revisions.to_stream().to("out");
    let mut run = Run::with(&builder, |config| config.commits_every_record = false);
    run.pipe("in", "a=x a=- a=y").0.commit().unwrap();
    assert_eq!((run.read("out"), run.0.read_bytes("test-s-changelog").len()), ("a=x1 a=- a=y3".into(), 1));
}
