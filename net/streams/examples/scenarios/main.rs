//! The applications that the tests in `net/interop/streams` run. `SCENARIO` chooses one, and the arguments are properties.
//!
//! Each line on standard input is a key. The program prints its value in the store `counts`, and for `*` the sum of all values.

mod embedded;

use std::error::Error;
use std::time::Duration;

use klamm_streams::{
    Consumed, JoinWindows, KafkaStreams, Materialized, Produced, QueryError, RegistrySerde, Serde,
    StreamJoined, StreamsBuilder, StreamsConfig,
};
use serde::{Deserialize, Serialize};

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "item", "type": "string"}, {"name": "count", "type": "long"}]}"#;
const STORED_ORDER: &str = r#"syntax = "proto3"; message Order { string item = 1; int64 count = 2; }"#;
const TOTAL: &str = r#"{"type": "object", "required": ["item", "count"]}"#;

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    item: String,
    count: i64,
}

/// Counts the words of `lines`, and joins `left` with `right` within an hour.
fn words(builder: &StreamsBuilder, store: &str) {
    builder
        .stream::<String, String>("lines")
        .flat_map_values(|line| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
        .group_by(|_, word| word.cloned())
        .count_with(Materialized::named(store))
        .to_stream()
        .map_values(|count| count.to_string())
        .to("counts");
    let hour = Duration::from_secs(3600);
    let join = |left: &String, right: &String| {
        assert!(left != "poison" || std::env::var_os("ANTIDOTE").is_some(), "a poisoned record");
        format!("{left}+{right}")
    };
    let (right, windows) = (builder.stream("right"), JoinWindows::of_time_difference_and_grace(hour, hour));
    let named = StreamJoined::named("pairs").with_store_name("pairs");
    builder.stream::<String, String>("left").join_with(&right, join, windows, named).to("joined");
}

/// Keeps the table `rows`, and answers each record of `lookups` with the start of its row.
fn table(builder: &StreamsBuilder) {
    let rows = builder.table_with::<String, String>("rows", Consumed::new(), Materialized::named("rows"));
    let start =
        |_: &String, row: Option<&String>| row.map_or(String::new(), |row| row.chars().take(16).collect());
    builder.stream::<String, String>("lookups").left_join_table(&rows, start).to("found");
}

/// Reads Avro, names the items from a global table, keeps the sums as Protobuf, and writes JSON.
fn orders(builder: &StreamsBuilder) -> Result<(), Box<dyn Error>> {
    builder.default_serde::<Order>(RegistrySerde::protobuf(STORED_ORDER).build()?);
    let items = builder.global_table::<String, String>("items");
    builder
        .stream_with("orders", Consumed::with(Serde::string(), RegistrySerde::avro(ORDER).build::<Order>()?))
        .join_global(
            &items,
            |_, order| Some(order.item.clone()),
            |order, name| Order { item: name.clone(), ..*order },
        )
        .group_by_key()
        .reduce(|sum, order| Order { count: sum.count + order.count, item: order.item.clone() })
        .to_stream()
        .to_with("totals", Produced::with(Serde::string(), RegistrySerde::json_schema(TOTAL).build()?));
    Ok(())
}

fn count(streams: &KafkaStreams, key: String) -> Result<i64, QueryError> {
    let counts = streams.store::<String, i64>("counts")?;
    if key == "*" {
        Ok(counts.all()?.iter().map(|(_, count)| count).sum())
    } else {
        Ok(counts.get(&key)?.unwrap_or(0))
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    klamm_streams::log_to_stderr();
    let builder = StreamsBuilder::new();
    match std::env::var("SCENARIO").as_deref() {
        Ok("words") => words(&builder, "counts"),
        Ok("renamed") => words(&builder, "totals"),
        Ok("table") => table(&builder),
        Ok("orders") => orders(&builder)?,
        Ok("embedded") => {
            words(&builder, "counts");
            return embedded::run(builder.build()?, &StreamsConfig::default().with_arguments()?);
        }
        _ => return Err("set SCENARIO to words, renamed, table, orders or embedded".into()),
    }
    let streams = KafkaStreams::start(&builder.build()?, StreamsConfig::default().with_arguments()?)?;
    let streams = std::sync::Arc::new(streams);
    println!("{}", streams.url().unwrap_or_default());
    let queried = streams.clone();
    std::thread::spawn(move || {
        for key in std::io::stdin().lines().map_while(Result::ok) {
            println!(
                "{}",
                count(&queried, key).map_or_else(|error| error.to_string(), |count| count.to_string())
            );
        }
    });
    Ok(streams.run()?)
}
