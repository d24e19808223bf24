//! Three queries from the Nexmark benchmark, for `net/bench/streams`. Its Java twin is in `net/bench/nexmark`.
//!
//! ```text
//! nexmark QUERY OUTPUT_TOPIC WARM_UP_RECORDS TOTAL_RECORDS [KEY=VALUE]...
//! ```
//!
//! | query | Nexmark | result |
//! |---|---|---|
//! | `stateless` | q1 | each bid, with its price in another currency |
//! | `aggregation` | the windows of q5 | the number of bids of each auction in the last 10 s, every 2 s |
//! | `join` | q20, with a window | the bids in the first 5 s of auctions of one category, with their seller |
//!
//! It prints `/proc/self/stat`, which has its CPU time, when it has read each of the two numbers of records.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use klamm_streams::{
    Consumed, Data, JoinWindows, KStream, KafkaStreams, Produced, Serde, StreamsBuilder, StreamsConfig,
    TimeWindows, TimestampExtractor,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Bid {
    auction: i64,
    bidder: i64,
    price: i64,
    date_time: i64,
    channel: String,
    url: String,
    extra: String,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Auction {
    id: i64,
    initial_bid: i64,
    reserve: i64,
    date_time: i64,
    expires: i64,
    seller: i64,
    category: i64,
    item_name: String,
    description: String,
    extra: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Offer {
    bidder: i64,
    price: i64,
}

#[derive(Clone, Serialize, Deserialize)]
struct Item {
    seller: i64,
    category: i64,
}

#[derive(Clone, Serialize, Deserialize)]
struct Sale {
    bidder: i64,
    price: i64,
    seller: i64,
    category: i64,
}

/// Counts the records of all inputs.
struct Progress {
    records: AtomicU64,
    reported: [u64; 2],
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [query, output, warm_up, total, settings @ ..] = &arguments[..] else {
        return Err("usage: nexmark QUERY OUTPUT_TOPIC WARM_UP_RECORDS TOTAL_RECORDS [KEY=VALUE]...".into());
    };
    let progress =
        Arc::new(Progress { records: AtomicU64::new(0), reported: [warm_up.parse()?, total.parse()?] });
    let builder = StreamsBuilder::new();
    builder.default_serde(Serde::<Bid>::json()).default_serde(Serde::<Offer>::json());
    builder.default_serde(Serde::<Item>::json()).default_serde(Serde::<Sale>::json());

    let bids = read(&builder, "bids", |bid: &Bid| bid.date_time, &progress);
    match query.as_str() {
        "stateless" => bids.map_values(|bid| Bid { price: bid.price * 908 / 1000, ..bid }).to(output),
        "aggregation" => count_bids(&bids).to_with(output, Produced::with(Serde::string(), Serde::json())),
        "join" => join(&bids, &read(&builder, "auctions", |auction: &Auction| auction.date_time, &progress))
            .to(output),
        _ => return Err("the query must be stateless, aggregation or join".into()),
    }
    let mut config = StreamsConfig::new("nexmark", "127.0.0.1:9092");
    for setting in settings {
        let (key, value) = setting.split_once('=').ok_or("a setting must be KEY=VALUE")?;
        config = config.set(key, value);
    }
    KafkaStreams::start(&builder.build()?, config)?.run()?;
    Ok(())
}

fn read<V: Data + Serialize + DeserializeOwned>(
    builder: &StreamsBuilder,
    topic: &str,
    time: fn(&V) -> i64,
    progress: &Arc<Progress>,
) -> KStream<String, V> {
    let extractor = TimestampExtractor::new(move |record, _| record.value.as_ref().map_or(-1, time));
    let consumed = Consumed::with(Serde::string(), Serde::json()).with_timestamp_extractor(extractor);
    let progress = progress.clone();
    builder.stream_with(topic, consumed).peek(move |_, _| {
        if progress.reported.contains(&(progress.records.fetch_add(1, Ordering::Relaxed) + 1)) {
            print!("{}", std::fs::read_to_string("/proc/self/stat").expect("this is Linux"));
        }
    })
}

fn count_bids(bids: &KStream<String, Bid>) -> KStream<String, i64> {
    let windows =
        TimeWindows::of_size_with_no_grace(Duration::from_secs(10)).advance_by(Duration::from_secs(2));
    let counts = bids.group_by_key().windowed_by(windows).count().to_stream();
    counts.select_key(|key, _| key.map(|key| format!("{}@{}", key.key, key.window.start)))
}

fn join(bids: &KStream<String, Bid>, auctions: &KStream<String, Auction>) -> KStream<String, Sale> {
    let items = auctions.map_values(|auction| Item { seller: auction.seller, category: auction.category });
    let offers = bids.map_values(|bid| Offer { bidder: bid.bidder, price: bid.price });
    let sale = |offer: &Offer, item: &Item| Sale {
        bidder: offer.bidder,
        price: offer.price,
        seller: item.seller,
        category: item.category,
    };
    offers
        .join(&items, sale, JoinWindows::of_time_difference_with_no_grace(Duration::from_secs(5)))
        .filter(|_, sale| sale.is_some_and(|sale| sale.category == 10))
}
