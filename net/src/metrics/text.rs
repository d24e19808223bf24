//! Prometheus's text format, version 0.0.4.

use std::borrow::Cow;
use std::fmt::{Display, Write as _};

use klamm_wire::Str;

/// What a reader may do with a figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It only grows, and begins at 0 with the process.
    Counter,
    Gauge,
}

/// The text of an answer. Everything about one name stands together, as the format wants it.
#[derive(Debug, Default)]
pub(super) struct Text(String);

impl Text {
    /// Room for an answer of this size: that of an earlier answer, unless it is too small or twice as large.
    pub(super) fn with_room(bytes: usize, mut earlier: String) -> Self {
        earlier.clear();
        let fits = (bytes..2 * bytes).contains(&earlier.capacity());
        Self(if fits { earlier } else { String::with_capacity(bytes + bytes / 8) })
    }

    /// Begins a name. `help` is one line.
    pub(super) fn family<'a>(&'a mut self, name: &'a str, kind: Kind, help: &str) -> Family<'a> {
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
        };
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
        Family { text: &mut self.0, head: Cow::Borrowed(name), has_label: false }
    }

    /// A name with one figure.
    pub(super) fn one(&mut self, name: &str, kind: Kind, help: &str, value: impl Display) {
        self.family(name, kind, help).add(&Labels::default(), value);
    }

    pub(super) fn into_string(self) -> String {
        self.0
    }
}

/// A name that has been begun.
pub(super) struct Family<'a> {
    text: &'a mut String,
    /// The name, and with it the brace and the first label if all its figures have that.
    head: Cow<'a, str>,
    has_label: bool,
}

impl Family<'_> {
    /// The same name for figures that all have this label, and others behind it.
    pub(super) fn with(&mut self, label: &str, value: &str) -> Family<'_> {
        let Labels(labels) = Labels::new(&[(label, &value)]);
        let labels = labels.strip_suffix("} ").expect("labels end with it");
        Family { text: self.text, head: Cow::Owned(format!("{}{labels},", self.head)), has_label: true }
    }

    /// One figure.
    pub(super) fn add(&mut self, labels: &Labels, value: impl Display) {
        self.begin(labels);
        let _ = writeln!(self.text, "{value}");
    }

    /// One whole number. There are a dozen of each partition: nothing here is formatted but the number.
    pub(super) fn count(&mut self, labels: &Labels, value: impl itoa::Integer) {
        self.begin(labels);
        self.text.push_str(itoa::Buffer::new().format(value));
        self.text.push('\n');
    }

    /// One number that is not negative, to the millionth: rates, of which each topic has several.
    pub(super) fn measure(&mut self, labels: &Labels, value: f64) {
        let millionths = (value * 1e6).round() as u64;
        let (whole, rest) = (millionths / 1_000_000, millionths % 1_000_000);
        self.begin(labels);
        let mut digits = itoa::Buffer::new();
        self.text.push_str(digits.format(whole));
        if rest > 0 {
            // The first digit holds the place of zeros behind the point.
            let rest = digits.format(1_000_000 + rest);
            self.text.push('.');
            self.text.push_str(rest[1..].trim_end_matches('0'));
        }
        self.text.push('\n');
    }

    fn begin(&mut self, labels: &Labels) {
        let labels = if self.has_label { &labels.text()[1..] } else { labels.text() };
        self.text.push_str(&self.head);
        self.text.push_str(labels);
    }
}

/// Names and values in braces, ready to be written with the blank behind them; made once for all figures that have them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Labels(String);

impl Labels {
    /// At least one. Topics, groups and clients are called what people call them: values are escaped.
    pub(super) fn new(labels: &[(&str, &dyn Value)]) -> Self {
        let mut text = String::with_capacity(64);
        for (place, (name, value)) in labels.iter().enumerate() {
            text.push(if place == 0 { '{' } else { ',' });
            text.push_str(name);
            text.push_str("=\"");
            value.write(&mut text);
            text.push('"');
        }
        text.push_str("} ");
        Self(text)
    }

    /// Those of a partition, as most figures have them.
    pub(super) fn of_partition(topic: &Str, partition: i32) -> Self {
        Self::new(&[("topic", topic), ("partition", &partition)])
    }

    fn text(&self) -> &str {
        if self.0.is_empty() { " " } else { &self.0 }
    }
}

/// What a label may say.
pub(super) trait Value {
    /// Writes it so that it ends where it ends.
    fn write(&self, text: &mut String);
}

impl Value for &str {
    fn write(&self, text: &mut String) {
        if !self.bytes().any(|byte| matches!(byte, b'"' | b'\\' | b'\n')) {
            return text.push_str(self);
        }
        for letter in self.chars() {
            match letter {
                '"' => text.push_str("\\\""),
                '\\' => text.push_str("\\\\"),
                '\n' => text.push_str("\\n"),
                letter => text.push(letter),
            }
        }
    }
}

impl Value for Str {
    fn write(&self, text: &mut String) {
        (&**self).write(text);
    }
}

impl Value for i32 {
    fn write(&self, text: &mut String) {
        text.push_str(itoa::Buffer::new().format(*self));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a group cannot write figures of its own by being called so. Source: the text format, "Line format".
    #[test]
    fn what_people_call_things_stays_within_its_quotes() {
        let mut text = Text::default();
        let mut family = text.family("lag", Kind::Gauge, "Records to read.");
        family.add(&Labels::new(&[("group", &"a\"} 1\nup 0 \\"), ("partition", &3)]), -1.5);
        family.count(&Labels::default(), 7);
        family.measure(&Labels::default(), 0.25);
        let (labels, mut family) = (Labels::new(&[("topic", &"t")]), family.with("name", "Size"));
        for value in [2.0, 1.000_05, 1.0 / 3.0, 0.000_000_4, 1e10] {
            family.measure(&labels, value);
        }
        let lines = [
            "# HELP lag Records to read.",
            "# TYPE lag gauge",
            r#"lag{group="a\"} 1\nup 0 \\",partition="3"} -1.5"#,
            "lag 7",
            "lag 0.25",
            r#"lag{name="Size",topic="t"} 2"#,
            r#"lag{name="Size",topic="t"} 1.00005"#,
            r#"lag{name="Size",topic="t"} 0.333333"#,
            r#"lag{name="Size",topic="t"} 0"#,
            r#"lag{name="Size",topic="t"} 10000000000"#,
            "",
        ];
        assert_eq!(text.into_string(), lines.join("\n"));
    }
}
