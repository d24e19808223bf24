use std::time::Duration;

use super::{Run, both, stream, table};
use crate::{Consumed, Grouped, KTable, Materialized, StreamsBuilder};

fn table_with(
    builder: &StreamsBuilder,
    topic: &str,
    options: Materialized<String, String>,
) -> KTable<String, String> {
    builder.table_with(topic, Consumed::new(), options)
}

#[test]
fn a_filter_omits_needless_tombstones_only_over_a_store() {
    let builder = StreamsBuilder::new();
    table(&builder, "a").filter(|_, value| value == "ok").to_stream().to("plain");
    table_with(&builder, "b", Materialized::named("b"))
        .filter_not(|_, value| value != "ok")
        .to_stream()
        .to("stored");
    let mut run = Run::new(&builder);
    run.pipe("a", "k=no k=ok k=no k=no -=ok").pipe("b", "k=no k=ok k=no k=no -=ok");
    assert_eq!(run.read("plain"), "k=- k=ok k=- k=-");
    assert_eq!(run.read("stored"), "k=ok k=-");
    assert_eq!(run.0.produced_topic_names(), ["plain".into(), "stored".into(), "test-b-changelog".into()]);
}

#[test]
fn either_table_triggers_a_join() {
    let builder = StreamsBuilder::new();
    let (a, b) = (table(&builder, "a"), table(&builder, "b"));
    a.join(&b, |a, b| both(Some(a), Some(b))).to_stream().to("inner");
    a.left_join(&b, |a, b| both(Some(a), b)).to_stream().to("left");
    a.outer_join(&b, both).to_stream().to("outer");
    let mut run = Run::new(&builder);
    run.pipe("a", "k=- k=1@5").pipe("b", "k=x@2").pipe("a", "k=-@6").pipe("b", "k=-@7 k=-@8");
    assert_eq!(run.read("inner"), "k=1+x@5 k=-@6");
    assert_eq!(run.read("left"), "k=1+-@5 k=1+x@5 k=-@6");
    assert_eq!(run.read("outer"), "k=1+-@5 k=1+x@5 k=-+x@6 k=-@7");
}

/// With a cache on both tables, each deletion would find the other row already gone, and neither would be forwarded.
#[test]
fn deleting_both_rows_between_two_commits_deletes_the_result() {
    let builder = StreamsBuilder::new();
    table(&builder, "a").join(&table(&builder, "b"), |a, b| both(Some(a), Some(b))).to_stream().to("out");
    let mut run = Run::with(&builder, |config| config.commits_every_record = false);
    run.pipe("a", "k=1").pipe("b", "k=x").0.commit().unwrap();
    run.pipe("a", "k=-").pipe("b", "k=-").0.commit().unwrap();
    assert_eq!(run.read("out"), "k=1+x k=-");
}

#[test]
fn regrouping_subtracts_before_it_adds() {
    let builder = StreamsBuilder::new();
    let groups = table(&builder, "in")
        .group_by_with(|_, value| Some((value[..1].to_owned(), value)), Grouped::named("g"));
    groups.reduce(|all, value| all + "+" + value, |all, value| all + "~" + value).to_stream().to("log");
    groups.count().map_values(|count| count.to_string()).to_stream().to("count");
    let mut run = Run::new(&builder);
    run.pipe("in", "k=a1 k=a2 k=b1 k=-");
    assert_eq!(run.read("log"), "a=a1 a=a1~a1+a2 a=a1~a1+a2~a2 b=b1 b=b1~b1");
    assert_eq!(run.read("count"), "a=1 a=1 a=0 b=1 b=0");
    assert_eq!(run.read("test-g-repartition"), "a=a1\x01 a=\x04a2a1\x02 a=a2\0 b=b1\x01 b=b1\0");
}

#[test]
fn out_of_order_updates_of_a_versioned_table_reach_no_join_or_aggregate() {
    let builder = StreamsBuilder::new();
    let rows = table_with(&builder, "in", Materialized::versioned("v", Duration::from_millis(10)));
    rows.to_stream().to("updates");
    rows.outer_join(&table(&builder, "other"), both).to_stream().to("join");
    rows.group_by(|_, value| Some((value, 0)))
        .count()
        .map_values(|count| count.to_string())
        .to_stream()
        .to("count");
    let mut run = Run::new(&builder);
    run.pipe("in", "k=new@50 k=old@45 k=expired@30");
    assert_eq!(run.read("updates"), "k=new@50 k=old@45");
    assert_eq!((run.read("join"), run.read("count")), ("k=new+-@50".into(), "new=1@50".into()));
}

#[test]
fn a_foreign_key_join_follows_both_tables() {
    let builder = StreamsBuilder::new();
    let (orders, customers) = (table(&builder, "orders"), table(&builder, "customers"));
    let customer = |_: &String, order: &String| (order != "none").then(|| order.clone());
    orders.join_foreign_key(&customers, customer, |a, b| both(Some(a), Some(b))).to_stream().to("inner");
    orders.left_join_foreign_key(&customers, customer, |a, b| both(Some(a), b)).to_stream().to("left");
    let mut run = Run::new(&builder);
    run.pipe("orders", "1=c 2=c 3=cc").pipe("customers", "c=Ann").pipe("orders", "1=d 2=none 3=-");
    assert_eq!(run.read("inner"), "1=c+Ann 2=c+Ann 1=- 2=- 3=-");
    assert_eq!(run.read("left"), "1=c+- 2=c+- 3=cc+- 1=c+Ann 2=c+Ann 1=d+- 2=none+- 3=-");
}

#[test]
fn a_foreign_key_join_drops_the_response_for_a_row_that_has_changed() {
    let builder = StreamsBuilder::new();
    let rows = stream(&builder, "in")
        .flat_map_values(|value| value.chars().map(String::from).collect::<Vec<_>>())
        .to_table();
    let joined = rows.join_foreign_key(
        &table(&builder, "t"),
        |_, row| Some(row.clone()),
        |a, b| both(Some(a), Some(b)),
    );
    joined.to_stream().to("out");
    assert_eq!(Run::new(&builder).pipe("t", "a=1 b=2").pipe("in", "k=ab").read("out"), "k=b+2");
}

#[test]
fn an_update_reaches_more_subscribers_than_one_page_holds() {
    let builder = StreamsBuilder::new();
    let joined = table(&builder, "a").join_foreign_key(
        &table(&builder, "b"),
        |_, row| Some(row.clone()),
        |_, b| b.clone(),
    );
    joined.to_stream().to("out");
    let rows = |value| (1000..1600).map(|key| format!("{key}={value}")).collect::<Vec<_>>().join(" ");
    assert_eq!(Run::new(&builder).pipe("a", &rows("f")).pipe("b", "f=x").read("out"), rows("x"));
}

#[test]
fn rows_expire_before_the_record_that_moves_the_time_past_their_ttl() {
    let builder = StreamsBuilder::new();
    let rows = table_with(&builder, "t", Materialized::new().with_ttl(Duration::from_millis(10)));
    rows.to_stream().to("rows");
    stream(&builder, "in").left_join_table(&rows, |value, row| both(Some(value), row)).to("out");
    let mut run = Run::new(&builder);
    run.pipe("t", "a=x@1 b=y@2 a=z@5").pipe("in", "b=1@11 b=2@12 a=3@14 a=4@99");
    assert_eq!(run.read("out"), "b=1+y@11 b=2+-@12 a=3+z@14 a=4+-@99");
    assert_eq!(run.read("rows"), "a=x@1 b=y@2 a=z@5 b=-@12 a=-@15");
}

#[test]
fn an_expired_aggregate_starts_again_and_leaves_its_group() {
    let builder = StreamsBuilder::new();
    let counts = stream(&builder, "in")
        .group_by_key()
        .count_with(Materialized::new().with_ttl(Duration::from_millis(10)));
    let totals = counts
        .group_by(|_, count| Some(("all".to_owned(), count)))
        .reduce(|sum, n| sum + n, |sum, n| sum - n);
    totals.map_values(|sum| sum.to_string()).to_stream().to("out");
    assert_eq!(
        Run::new(&builder).pipe("in", "a=x@1 a=x@2 a=x@20").read("out"),
        "all=1@1 all=2@2 all=0@12 all=1@20"
    );
}

/// Java subtracts the initial count of each new key here, and so ends with one key.
#[test]
fn a_new_aggregate_has_no_old_value() {
    let builder = StreamsBuilder::new();
    let keys = stream(&builder, "in")
        .group_by_key()
        .count()
        .group_by(|_, count| Some(("keys".to_owned(), count)))
        .count();
    keys.map_values(|count| count.to_string()).to_stream().to("out");
    assert_eq!(Run::new(&builder).pipe("in", "a=x b=x a=x").read("out"), "keys=1 keys=2 keys=2");
}
