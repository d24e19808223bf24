//! The code in docs/use/streams/dsl.md.

use serde::{Deserialize, Serialize};

use super::Run;
use crate::{
    Materialized, Record, Serde, StoreBuilder, StreamsBuilder, TestTopic, TopologyTestDriver, processor_fn,
};

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    cents: i64,
}

#[test]
#[rustfmt::skip]
fn revenue_is_summed_by_country() -> Result<(), Box<dyn std::error::Error>> {
    let builder = StreamsBuilder::new();
    builder.default_serde(Serde::<Order>::json());

    let customers = builder.table::<String, String>("customers");
    builder
        .stream::<String, Order>("orders")
        .filter(|_, order| order.is_some_and(|order| order.cents > 0))
        .join_table(&customers, |order, country| (country.clone(), order.cents))
        .map(|_, sale| sale.unzip())
        .group_by_key()
        .reduce_with(|sum, cents| sum + cents, Materialized::named("revenue"))
        .to_stream()
        .to("revenue-by-country");

    let topology = builder.build()?;

    let mut driver = TopologyTestDriver::new(&topology)?;
    TestTopic::new("customers", Serde::string(), Serde::string()).pipe(&mut driver, "ann", "NO", 0)?;
    TestTopic::<_, Order>::new("orders", Serde::string(), Serde::json()).pipe(&mut driver, "ann", Order { cents: 250 }, 1)?;

    let revenue = TestTopic::new("revenue-by-country", Serde::string(), Serde::i64());
    assert_eq!(revenue.read_key_values(&mut driver)?, [("NO".to_owned(), 250)]);
    assert_eq!(driver.stores()?.key_value("revenue")?.get(&"NO".to_owned())?, Some(250_i64));
    Ok(())
}

#[test]
#[rustfmt::skip]
fn only_the_first_record_of_a_key_is_forwarded() {
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::<String, bool>::key_value("seen"));
    let first_only = processor_fn(|cx, record: Record<String, String>| {
        let Some(key) = &record.key else { return Ok(()) };
        let mut seen = cx.stores().key_value("seen")?;
        if seen.get(key)?.is_some() {
            return Ok(());
        }
        seen.put(key, &true)?;
        cx.forward(record)
    });
    builder.stream("events").process_values(first_only, &["seen"]).to("unique-events");
    assert_eq!(Run::new(&builder).pipe("events", "a=1 b=2 a=3").read("unique-events"), "a=1 b=2");
}

#[test]
fn the_manual_has_no_other_code() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/use/streams/dsl.md");
    let (manual, tested) =
        (std::fs::read_to_string(path).unwrap(), include_str!("manual.rs").replace("\n    ", "\n"));
    for block in manual.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()) {
        assert!(tested.contains(block), "this is not tested:\n{block}");
    }
}
