//! The cluster and its brokers.

pub(crate) mod brokers;
pub(crate) mod disks;
pub(crate) mod overview;

use klamm_core::security::acl::Operation;
use maud::{Markup, html};

use crate::Visit;
use crate::auth::Right;
use crate::sampler::{Rates, Sampled};
use crate::ui::{Chart, Unit};

pub(crate) const NOT_AUTHORIZED: &str = "Requires Describe on the cluster.";

/// Throughput, latency and disk usage of one broker, or of all.
fn charts(visit: &Visit<'_>, sampled: &Sampled, broker: Option<i32>) -> Markup {
    let rate = |rates: &Rates| broker.map_or(rates.total, |id| rates.broker(id));
    let is_meant = |id: &i32| broker.is_none_or(|wanted| wanted == *id);
    let has_no_disks = sampled.now.disks.is_empty();
    let used = sampled.series(|point| {
        point.disks.iter().filter(|(id, _)| is_meant(id)).map(|(_, bytes)| *bytes as f64).reduce(|a, b| a + b)
    });
    let records =
        Chart::new("Records in", Unit::PerSecond).line("", sampled.rate_series(|rates| rate(rates).records));
    let bytes =
        Chart::new("Bytes in", Unit::BytesPerSecond).line("", sampled.rate_series(|rates| rate(rates).bytes));
    html! {
        div.charts {
            (records)
            (bytes.missing(has_no_disks, NOT_AUTHORIZED))
            (latency(visit, sampled, broker))
            (Chart::new("Disk usage", Unit::Bytes).line("", used).missing(has_no_disks, NOT_AUTHORIZED))
        }
    }
}

/// Kafka's protocol does not report request times, so only brokers in this process have them.
fn latency(visit: &Visit<'_>, sampled: &Sampled, broker: Option<i32>) -> Chart<'static> {
    if visit.console.node().is_none() && broker.is_none() {
        let round_trips = sampled.series(|point| Some(point.round_trip_ms));
        return Chart::new("Metadata request latency", Unit::Milliseconds).line("", round_trips);
    }
    let series = |of: fn(&(f64, f64)) -> f64| {
        sampled.series(|point| {
            let all = point.rates.as_ref()?.latency.iter();
            all.filter(|(id, _)| broker.is_none_or(|wanted| wanted == **id))
                .map(|(_, times)| of(times))
                .reduce(f64::max)
        })
    };
    let (tail, median, known) =
        (series(|times| times.1), series(|times| times.0), &sampled.now.produce_times);
    let is_partial = broker.is_none() && known.len() == 1 && sampled.now.loads.len() > 1;
    let is_idle = tail.is_empty() && sampled.rates().is_some();
    Chart::new(
        if is_partial { "Produce latency (this broker)" } else { "Produce latency" },
        Unit::Milliseconds,
    )
    .line("p99", tail)
    .line("p50", median)
    .missing(is_idle, "No produce requests.")
    .missing(broker.is_some_and(|id| !known.contains_key(&id)), "Only the console of this broker knows it.")
    .missing(!visit.may(Right::on_cluster(Operation::Describe)), NOT_AUTHORIZED)
}
