//! Metrics are pulled: a service keeps counters beside its state, and reports them when the host asks.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

/// Counts observations in buckets with fixed upper bounds.
#[derive(Clone, Debug, PartialEq)]
pub struct Histogram {
    bounds: &'static [f64],
    /// One count for each bound, and one for larger values.
    counts: Vec<u64>,
    sum: f64,
}

impl Histogram {
    /// Bounds for latencies in seconds, from 0.5 ms to 30 s.
    pub const SECONDS: &'static [f64] =
        &[0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0];

    /// An empty histogram with these inclusive upper bounds.
    ///
    /// # Panics
    /// If the bounds do not increase.
    pub fn new(bounds: &'static [f64]) -> Self {
        assert!(bounds.is_sorted_by(|a, b| a < b), "the bounds of a histogram must increase");
        Self { bounds, counts: vec![0; bounds.len() + 1], sum: 0.0 }
    }

    /// Counts one value.
    pub fn observe(&mut self, value: f64) {
        self.counts[self.bounds.partition_point(|bound| *bound < value)] += 1;
        self.sum += value;
    }
}

#[derive(Clone, Debug, PartialEq)]
struct Sample {
    suffix: &'static str,
    /// Escaped and separated by commas, without braces.
    labels: String,
    value: f64,
}

#[derive(Clone, Debug, PartialEq)]
struct Family {
    kind: &'static str,
    help: &'static str,
    samples: Vec<Sample>,
}

/// A snapshot of metrics. `Display` gives Prometheus's text format.
///
/// Names of metrics and labels must be valid in Prometheus. Values of labels may be any text.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Metrics {
    families: BTreeMap<&'static str, Family>,
}

impl Metrics {
    /// Reports a count that only grows while the process runs.
    pub fn counter(&mut self, name: &'static str, help: &'static str, labels: &[(&str, &str)], value: u64) {
        let sample = Sample { suffix: "", labels: format_labels(labels), value: value as f64 };
        self.samples(name, "counter", help).push(sample);
    }

    /// Reports a current value.
    pub fn gauge(&mut self, name: &'static str, help: &'static str, labels: &[(&str, &str)], value: f64) {
        self.samples(name, "gauge", help).push(Sample { suffix: "", labels: format_labels(labels), value });
    }

    /// Reports a distribution.
    pub fn histogram(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&str, &str)],
        histogram: &Histogram,
    ) {
        let (samples, labels) = (self.samples(name, "histogram", help), format_labels(labels));
        let mut total = 0;
        for (bound, count) in histogram.bounds.iter().chain([&f64::INFINITY]).zip(&histogram.counts) {
            total += count;
            let mut labels = labels.clone();
            push_label(&mut labels, "le", &Number(*bound).to_string());
            samples.push(Sample { suffix: "_bucket", labels, value: total as f64 });
        }
        samples.push(Sample { suffix: "_sum", labels: labels.clone(), value: histogram.sum });
        samples.push(Sample { suffix: "_count", labels, value: total as f64 });
    }

    /// Adds all samples of `other`, each with these additional labels.
    pub fn merge(&mut self, other: Self, labels: &[(&str, &str)]) {
        for (name, family) in other.families {
            let samples = self.samples(name, family.kind, family.help);
            for mut sample in family.samples {
                labels.iter().for_each(|(key, value)| push_label(&mut sample.labels, key, value));
                samples.push(sample);
            }
        }
    }

    /// The value of the counter or gauge with exactly these labels, in the order in which they were reported.
    pub fn value(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let labels = format_labels(labels);
        let mut samples = self.families.get(name)?.samples.iter();
        samples.find(|sample| sample.suffix.is_empty() && sample.labels == labels).map(|sample| sample.value)
    }

    fn samples(&mut self, name: &'static str, kind: &'static str, help: &'static str) -> &mut Vec<Sample> {
        let family = self.families.entry(name).or_insert_with(|| Family { kind, help, samples: Vec::new() });
        assert_eq!(family.kind, kind, "the metric {name} is reported with two types");
        &mut family.samples
    }
}

impl fmt::Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, Family { kind, help, samples }) in &self.families {
            writeln!(f, "# HELP {name} {}", help.replace('\\', "\\\\").replace('\n', "\\n"))?;
            writeln!(f, "# TYPE {name} {kind}")?;
            for Sample { suffix, labels, value } in samples {
                let (open, close) = if labels.is_empty() { ("", "") } else { ("{", "}") };
                writeln!(f, "{name}{suffix}{open}{labels}{close} {}", Number(*value))?;
            }
        }
        Ok(())
    }
}

struct Number(f64);

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            f64::INFINITY => f.write_str("+Inf"),
            f64::NEG_INFINITY => f.write_str("-Inf"),
            value => write!(f, "{value}"),
        }
    }
}

fn format_labels(labels: &[(&str, &str)]) -> String {
    let mut text = String::new();
    labels.iter().for_each(|(key, value)| push_label(&mut text, key, value));
    text
}

fn push_label(text: &mut String, key: &str, value: &str) {
    let comma = if text.is_empty() { "" } else { "," };
    let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    write!(text, "{comma}{key}=\"{value}\"").expect("writing to a string cannot fail");
}
