//! Writes orders, and adds them up per customer in a consumer group.
//!
//!     cargo run -p klamm-net-client --example orders -- 127.0.0.1:9092

use std::collections::BTreeMap;

use klamm_net_client::{ClientConfig, ErrorCode, GroupProtocol, OffsetReset, Record, Result};

const ORDERS: [(&str, u32); 4] = [("ada", 30), ("bo", 5), ("ada", 12), ("cy", 7)];

#[tokio::main]
async fn main() -> Result<()> {
    let servers = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:9092".to_owned());
    for (customer, total) in run(ClientConfig::new(servers)).await? {
        println!("{customer}: {total}");
    }
    Ok(())
}

pub(crate) async fn run(config: ClientConfig) -> Result<BTreeMap<String, u32>> {
    match config.admin().await?.create_topic("orders", 3, -1).await {
        Err(error) if error.code() != Some(ErrorCode::TOPIC_ALREADY_EXISTS) => return Err(error),
        _ => {}
    }

    let producer = config.producer().await?;
    for (customer, amount) in ORDERS {
        producer.enqueue(Record::to("orders").key(customer).value(&amount.to_string())).await?;
    }
    // Fails if any record has failed.
    producer.close().await?;

    let config = config.group_id("totals").group_protocol(GroupProtocol::Consumer);
    let mut consumer = config.auto_offset_reset(OffsetReset::Earliest).consumer().await?;
    consumer.subscribe(["orders"])?;
    let mut totals = BTreeMap::new();
    for _ in ORDERS {
        let record = consumer.recv().await?;
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
        *totals.entry(text(record.key.as_deref())).or_default() +=
            text(record.value.as_deref()).parse().unwrap_or(0);
    }
    // Commits the offsets, so that the next run reads only its own orders.
    consumer.close().await?;
    Ok(totals)
}
