use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Run, both, or_dash, stream, strings, table};
use crate::{
    Consumed, Grouped, Materialized, Produced, Record, Serde, SerdeContext, StreamsBuilder, TestTopic,
    TimestampExtractor,
};

#[test]
fn stateless_operators_treat_null_as_documented() {
    let builder = StreamsBuilder::new();
    let input = stream(&builder, "in");
    input.filter(|key, _| key.is_some()).to("filter");
    input.filter_not(|key, _| key.is_some()).to("filter-not");
    input.map(|key, value| (value, key)).to("map");
    input.select_key(|_, value| value.cloned()).to("select");
    input.map_values(|value| value.to_uppercase()).to("values");
    input.map_values_with_key(|key, value| Some(both(key, value.as_ref()))).to("with-key");
    input.flat_map_values(|value| [value.clone(), value]).to("flat-values");
    input.flat_map(|key, value| [(key, None), (None, value)]).to("flat");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=x@1 -=y b=-");
    assert_eq!(run.read("filter"), "a=x@1 b=-");
    assert_eq!(run.read("filter-not"), "-=y");
    assert_eq!(run.read("map"), "x=a@1 y=- -=b");
    assert_eq!(run.read("select"), "x=x@1 y=y -=-");
    assert_eq!(run.read("values"), "a=X@1 -=Y b=-");
    assert_eq!(run.read("with-key"), "a=a+x@1 -=-+y b=b+-");
    assert_eq!(run.read("flat-values"), "a=x@1 a=x@1 -=y -=y");
    assert_eq!(run.read("flat"), "a=-@1 -=x@1 -=- -=y b=- -=-");
}

#[test]
fn a_record_passes_through_one_child_completely_before_the_next() {
    let (builder, seen) = (StreamsBuilder::new(), Arc::new(Mutex::new(Vec::new())));
    let (input, first, second) = (stream(&builder, "in"), seen.clone(), seen.clone());
    let peeked = input.peek(move |_, value| first.lock().unwrap().push(format!("peek {}", or_dash(value))));
    input.map_values(|value| value + "2").to("out");
    peeked.foreach(move |_, value| second.lock().unwrap().push(format!("each {}", or_dash(value.as_ref()))));
    peeked.map_values(|value| value + "1").to("out");
    assert_eq!(Run::new(&builder).pipe("in", "a=x a=y").read("out"), "a=x1 a=x2 a=y1 a=y2");
    assert_eq!(*seen.lock().unwrap(), ["peek x", "each x", "peek y", "each y"]);
}

#[test]
fn a_record_takes_only_its_first_branch() {
    let builder = StreamsBuilder::new();
    let mut split = stream(&builder, "in").split();
    let a = split.branch(|key, _| or_dash(key) == "a");
    let x = split.branch(|_, value| or_dash(value) == "x");
    split.default_branch().to("rest");
    a.map_values(|value| value + "1").merge(&x).to("merged");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=x b=x c=z");
    assert_eq!((run.read("merged"), run.read("rest")), ("a=x1 b=x".into(), "c=z".into()));
}

#[test]
fn headers_survive_repartitioning_and_the_cache() {
    let builder = StreamsBuilder::new();
    stream(&builder, "in")
        .group_by(|_, value| value.cloned())
        .reduce(|sum, value| sum + value)
        .to_stream()
        .to("out");
    let mut run = Run::with(&builder, |_| {});
    let headers = vec![("trace".into(), Some("7".into())), ("empty".into(), None)];
    let record = Record { headers, ..Record::new(Some("x".to_owned()), Some("x".to_owned()), 5) };
    strings("in").pipe_record(&mut run.0, record.clone()).unwrap();
    assert_eq!(strings("out").read(&mut run.0).unwrap(), [record]);
}

#[test]
fn repartitioning_keeps_null_keys_only_for_a_left_join() {
    let builder = StreamsBuilder::new();
    let input = stream(&builder, "in").select_key(|_, _| None::<String>);
    input.repartition().to("plain");
    input
        .repartition()
        .left_join_table(&table(&builder, "t"), |value, row| both(Some(value), row))
        .to("joined");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=x");
    assert_eq!((run.read("plain"), run.read("joined")), (String::new(), "-=x+-".into()));
}

#[test]
fn aggregates_drop_nulls_keep_the_highest_timestamp_and_can_delete_their_row() {
    let builder = StreamsBuilder::new();
    let grouped = stream(&builder, "in").group_by_key();
    grouped.count().map_values(|count| count.to_string()).to_stream().to("count");
    grouped.reduce(|all, value| (value != "stop").then(|| all + value)).to_stream().to("reduce");
    grouped.aggregate(|| "0".to_owned(), |key, value, all| all + key + value).to_stream().to("aggregate");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=x@5 a=y@3 -=z a=- a=stop@6 a=z@1");
    assert_eq!(run.read("count"), "a=1@5 a=2@5 a=3@6 a=4@6");
    assert_eq!(run.read("reduce"), "a=x@5 a=xy@5 a=-@6 a=z@1");
    assert_eq!(run.read("aggregate"), "a=0ax@5 a=0axay@5 a=0axayastop@6 a=0axayastopaz@6");
    assert_eq!(run.0.stats().dropped, 6);
}

#[test]
fn the_cache_merges_updates_until_a_commit_or_until_it_is_full() {
    let builder = StreamsBuilder::new();
    let sums =
        stream(&builder, "in").group_by_key().reduce_with(|all, value| all + value, Materialized::named("s"));
    sums.to_stream().to("out");
    let mut run = Run::with(&builder, |config| config.commits_every_record = false);
    assert_eq!(run.pipe("in", "a=1 b=2 a=3").read("out"), "");
    run.0.commit().unwrap();
    assert_eq!((run.read("out"), run.read("test-s-changelog")), ("b=2 a=13".into(), "b=2 a=13".into()));
    let mut run = Run::with(&builder, |config| {
        (config.commits_every_record, config.task.budget.cache_bytes) = (false, 1)
    });
    assert_eq!(run.pipe("in", "a=1 a=3").read("out"), "a=1 a=13");
}

#[test]
fn a_cogroup_has_one_store_for_inputs_of_different_types() {
    let builder = StreamsBuilder::new();
    let lengths = stream(&builder, "b").map(|key, value| (key, value.map(|value| value.len() as i64)));
    let cogroup = stream(&builder, "a").group_by_key().cogroup(|_, value, all: String| all + value);
    let cogroup =
        cogroup.cogroup(&lengths.group_by_key_with(Grouped::named("b")), |_, len, all| format!("{all}{len}"));
    cogroup.aggregate_with(|| ">".to_owned(), Materialized::named("s")).to_stream().to("out");
    let mut run = Run::new(&builder);
    run.pipe("a", "k=x").pipe("b", "k=four j=z").pipe("a", "k=y");
    assert_eq!(run.read("out"), "k=>x k=>x4 j=>1 k=>x4y");
    assert_eq!(run.read("test-s-changelog"), "k=>x k=>x4 j=>1 k=>x4y");
}

#[test]
fn only_the_stream_triggers_a_join_with_a_table() {
    let builder = StreamsBuilder::new();
    let (input, rows) = (stream(&builder, "in"), table(&builder, "t"));
    let global = builder.global_table::<String, String>("t");
    input.join_table(&rows, |value, row| both(Some(value), Some(row))).to("inner");
    input.left_join_table(&rows, |value, row| both(Some(value), row)).to("left");
    input
        .join_global(&global, |_, value| Some(value.clone()), |value, row| both(Some(value), Some(row)))
        .to("global");
    input
        .left_join_global(&global, |key, _| key.cloned(), |value, row| both(Some(value), row))
        .to("left-global");
    let mut run = Run::new(&builder);
    run.pipe("in", "a=1").pipe("t", "a=r@9").pipe("in", "a=2@1 -=a a=-").pipe("t", "a=-").pipe("in", "a=a");
    assert_eq!(run.read("inner"), "a=2+r@1");
    assert_eq!(run.read("left"), "a=1+- a=2+r@1 -=a+- a=a+-");
    assert_eq!(run.read("global"), "-=a+r");
    assert_eq!(run.read("left-global"), "a=1+- a=2+r@1 -=a+- a=a+-");
}

#[test]
fn a_join_with_a_versioned_table_reads_the_row_at_the_time_of_the_record() {
    let builder = StreamsBuilder::new();
    let versioned = Materialized::<String, String>::versioned("v", Duration::from_millis(100));
    let rows = builder.table_with("t", Consumed::new(), versioned).map_values(|row| row.to_uppercase());
    stream(&builder, "in").left_join_table(&rows, |value, row| both(Some(value), row)).to("out");
    let mut run = Run::new(&builder);
    run.pipe("t", "a=old@10 a=new@30 a=-@20").pipe("in", "a=1@5 a=2@15 a=3@25 a=4@30");
    assert_eq!(run.read("out"), "a=1+-@5 a=2+OLD@15 a=3+-@25 a=4+NEW@30");
}

#[test]
fn a_topic_can_be_read_as_a_table_and_as_a_stream() {
    let builder = StreamsBuilder::new();
    let input = stream(&builder, "in");
    input.left_join_table(&table(&builder, "in"), |value, previous| both(Some(value), previous)).to("out");
    assert_eq!(Run::new(&builder).pipe("in", "a=1 a=2").read("out"), "a=1+- a=2+1");
}

#[test]
fn timestamp_extractors_choose_skip_or_fail() {
    let run = |extractor| {
        let builder = StreamsBuilder::new();
        builder
            .stream_with("in", Consumed::<String, String>::new().with_timestamp_extractor(extractor))
            .to("out");
        let mut run = Run::with(&builder, |config| config.start_ms = 99);
        run.try_pipe("in", "a=7@3 b=x@-1").map(|()| run.read("out")).unwrap_or_else(|error| error.to_string())
    };
    assert!(
        run(TimestampExtractor::fail_on_invalid())
            .contains("offset 1: the record has the invalid timestamp -1")
    );
    assert_eq!(run(TimestampExtractor::skip_on_invalid()), "a=7@3");
    assert_eq!(run(TimestampExtractor::partition_time_on_invalid()), "a=7@3 b=x@3");
    assert_eq!(run(TimestampExtractor::wall_clock()), "a=7@99 b=x@99");
    assert_eq!(
        run(TimestampExtractor::new(|record, _| or_dash(record.value.as_ref()).parse().unwrap_or(-1))),
        "a=7@7"
    );
}

#[test]
fn sinks_choose_topics_and_partitions() {
    let builder = StreamsBuilder::new();
    let input = stream(&builder, "in");
    input.to_dynamic(|record| format!("to-{}", or_dash(record.key.as_ref())), Produced::new());
    let partitioner =
        |_: Option<&String>, value: Option<&String>, _| or_dash(value).parse().ok().map(|only| vec![only]);
    input.to_with("out", Produced::new().with_partitioner(partitioner));
    let mut run = Run::new(&builder);
    run.pipe("in", "a=0 b=x");
    assert_eq!([run.read("to-a"), run.read("to-b"), run.read("out")], ["a=0", "b=x", "a=0 b=x"]);
    let error = |records| Run::new(&builder).try_pipe("in", records).unwrap_err().to_string();
    assert!(error("a=1").ends_with("the partitioner chose partition 1, but topic out has 1"));
    assert!(error("a/b=0").contains("\"to-a/b\" is not a valid topic name"));
}

#[test]
fn json_is_a_default_serde_once_it_is_registered() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Order {
        cents: i64,
    }
    let builder = StreamsBuilder::new();
    builder.default_serde(Serde::<Order>::json());
    builder.stream::<String, Order>("in").map_values(|order| Order { cents: order.cents * 2 }).to("out");
    let mut run = Run::new(&builder);
    run.pipe("in", r#"a={"cents":4}"#);
    let orders = TestTopic::new("out", Serde::string(), Serde::json()).read_key_values(&mut run.0).unwrap();
    assert_eq!(orders, [("a".to_owned(), Order { cents: 8 })]);
    let error = run.try_pipe("in", "a={}").unwrap_err().to_string();
    assert!(error.contains("cannot deserialize the value: invalid JSON: missing field `cents`"), "{error}");
}

#[test]
fn primitives_have_the_formats_of_java() {
    let cx = SerdeContext::value("t", &());
    assert_eq!(Serde::i32().to_bytes(&cx, &-2).unwrap(), [0xff, 0xff, 0xff, 0xfe]);
    assert_eq!(Serde::f64().to_bytes(&cx, &1.0).unwrap(), [0x3f, 0xf0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(Serde::string().deserialize(&cx, b"a\xffb").unwrap(), "a\u{fffd}b");
    assert_eq!(
        Serde::i64().deserialize(&cx, b"12").unwrap_err().to_string(),
        "an i64 has 8 bytes, but the data has 2"
    );
    assert!(Serde::bool().deserialize(&cx, &[2]).is_err());
}

#[test]
fn a_chain_of_500_operators_fits_the_stack() {
    let builder = StreamsBuilder::new();
    (0..500).fold(stream(&builder, "in"), |chain, _| chain.filter(|_, _| true)).to("out");
    assert_eq!(Run::new(&builder).pipe("in", "a=1").read("out"), "a=1");
}
