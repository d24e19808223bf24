//! Normalises crawled articles, drops copies, and recommends earlier articles on the same subject.
//!
//! Arguments are settings such as `bootstrap.servers=HOST:PORT`.

use klamm_streams::{
    KStream, KafkaStreams, Record, Serde, StoreBuilder, StreamsBuilder, StreamsConfig, processor_fn,
};
use serde::{Deserialize, Serialize};

/// The recommendations for one article.
const RECOMMENDED: usize = 2;

#[derive(Clone, Serialize, Deserialize)]
struct Article {
    url: String,
    title: String,
    subject: String,
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    klamm_streams::log_to_stderr();
    let builder = StreamsBuilder::new();
    builder.default_serde(Serde::<Article>::json()).default_serde(Serde::<Vec<String>>::json());

    let normalised = builder.stream::<String, Article>("crawled").map_values(normalise);
    let unique = deduplicate(&builder, &normalised);
    unique.to("articles");
    recommend(&builder, &unique).to("recommendations");

    let config = StreamsConfig::new("articles", "127.0.0.1:9092").exactly_once().with_arguments()?;
    KafkaStreams::start(&builder.build()?, config)?.run()?;
    Ok(())
}

/// Removes what differs between copies: tracking parameters, spacing and case.
fn normalise(Article { url, title, subject }: Article) -> Article {
    Article {
        url: url.split(['?', '#']).next().unwrap_or_default().trim_end_matches('/').to_owned(),
        title: title.split_whitespace().collect::<Vec<_>>().join(" "),
        subject: subject.trim().to_lowercase(),
    }
}

/// Keeps the first article with each URL. Repartitioning by URL brings all copies to the task whose store knows it.
fn deduplicate(builder: &StreamsBuilder, articles: &KStream<String, Article>) -> KStream<String, Article> {
    builder.add_state_store(StoreBuilder::<String, bool>::key_value("seen"));
    let first_only = processor_fn(|cx, record: Record<String, Article>| {
        let Some(url) = &record.key else { return Ok(()) };
        let mut seen = cx.stores().key_value("seen")?;
        if seen.get(url)?.is_some() {
            return Ok(());
        }
        seen.put(url, &true)?;
        cx.forward(record)
    });
    articles
        .select_key(|_, article| Some(article?.url.clone()))
        .repartition()
        .process_values(first_only, &["seen"])
}

/// Maps the URL of each article to the titles of the latest earlier ones on its subject.
fn recommend(builder: &StreamsBuilder, articles: &KStream<String, Article>) -> KStream<String, Vec<String>> {
    builder.add_state_store(StoreBuilder::<String, Vec<String>>::key_value("latest"));
    let related = processor_fn(|cx, record: Record<String, Article>| {
        let Some(article) = record.value.clone() else { return Ok(()) };
        let mut latest = cx.stores().key_value("latest")?;
        let earlier: Vec<String> = latest.get(&article.subject)?.unwrap_or_default();
        let updated = [article.title].into_iter().chain(earlier.clone()).take(RECOMMENDED).collect();
        latest.put(&article.subject, &updated)?;
        cx.forward(record.with_key(Some(article.url)).with_value(Some(earlier)))
    });
    articles
        .select_key(|_, article| Some(article?.subject.clone()))
        .repartition()
        .process(related, &["latest"])
}
