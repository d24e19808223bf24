//! The code in docs/use/streams/windows.md.

use std::time::Duration;

use crate::{
    EmitStrategy, JoinWindows, Materialized, Serde, StreamsBuilder, TestTopic, TimeWindows,
    TopologyTestDriver, Windowed,
};

fn count_clicks(builder: &StreamsBuilder) {
    let minutes = TimeWindows::of_size_and_grace(Duration::from_secs(60), Duration::from_secs(5));
    builder
        .stream::<String, String>("clicks")
        .group_by_key()
        .windowed_by(minutes.close_when_idle(Duration::from_secs(30)))
        .emit_strategy(EmitStrategy::OnWindowClose)
        .count_with(Materialized::named("clicks-per-minute"))
        .to_stream()
        .to("click-counts");
}

fn find_unpaid_orders(builder: &StreamsBuilder) {
    let orders = builder.stream::<String, String>("orders");
    let payments = builder.stream::<String, String>("payments");
    let within = JoinWindows::of_time_difference_with_no_grace(Duration::from_secs(600));
    orders
        .left_join(&payments, |_, payment| payment.is_some(), within.before(Duration::ZERO))
        .filter(|_, is_paid| is_paid == Some(&false))
        .to("unpaid-orders");
}

#[test]
fn the_examples_work() -> crate::Result<()> {
    let builder = StreamsBuilder::new();
    count_clicks(&builder);
    find_unpaid_orders(&builder);
    let mut driver = TopologyTestDriver::new(&builder.build().unwrap())?;
    let inputs = [
        ("clicks", "k", 0),
        ("orders", "1", 0),
        ("orders", "2", 0),
        ("payments", "1", 9),
        ("orders", "3", 700_000),
    ];
    for (topic, key, time) in inputs {
        TestTopic::new(topic, Serde::string(), Serde::string()).pipe(&mut driver, key, "", time)?;
    }
    driver.advance_wall_clock_time(Duration::from_secs(65))?;
    let windowed = Serde::time_windowed(Serde::string(), Duration::from_secs(60));
    let counts = TestTopic::new("click-counts", windowed, Serde::i64()).read_key_values(&mut driver)?;
    assert_eq!(counts, [(Windowed::new("k".to_owned(), 0, 60_000), 1)]);
    let unpaid =
        TestTopic::new("unpaid-orders", Serde::string(), Serde::bool()).read_key_values(&mut driver)?;
    assert_eq!(unpaid, [("2".to_owned(), false)]);
    Ok(())
}

#[test]
fn the_manual_has_no_other_code() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/use/streams/windows.md");
    let manual = std::fs::read_to_string(path).unwrap();
    let tested = include_str!("manual.rs").replace("\n    ", "\n");
    for block in manual.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()) {
        assert!(tested.contains(block), "this is not tested:\n{block}");
    }
}
