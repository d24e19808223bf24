//! Counts the words in the topic `lines`, and writes each new count to `counts`.

use klamm_streams::{KafkaStreams, Materialized, StreamsBuilder, StreamsConfig};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    klamm_streams::log_to_stderr();

    let builder = StreamsBuilder::new();
    builder
        .stream::<String, String>("lines")
        .flat_map_values(|line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
        .group_by(|_, word| word.cloned())
        .count_with(Materialized::named("counts"))
        .to_stream()
        .map_values(|count| count.to_string())
        .to("counts");

    let config = StreamsConfig::new("word-count", "127.0.0.1:9092").exactly_once().with_arguments()?;
    KafkaStreams::start(&builder.build()?, config)?.run()?;
    Ok(())
}
