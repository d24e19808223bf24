//! The report of a command that compares an original service with its replacement.

use std::collections::{BTreeMap, BTreeSet};

use klamm_net_client::untrusted::is_hidden;
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{counted, print_json, print_line};

/// The characters of a value in the text output.
const SHOWN: usize = 200;

#[derive(Debug, Default)]
pub struct Differences {
    /// By the kind of object, in the singular.
    compared: BTreeMap<&'static str, usize>,
    found: Vec<Value>,
}

impl Differences {
    /// Compares one object, member by member. Null stands for one that does not exist.
    pub fn compare(&mut self, kind: &'static str, name: &str, original: &Value, klamm: &Value) {
        *self.compared.entry(kind).or_default() += 1;
        let mut note = |property: &str, original: &Value, klamm: &Value| {
            if original != klamm {
                self.found.push(json!({"kind": kind, "name": name, "property": property, "original": original, "klamm": klamm}));
            }
        };

        match (original, klamm) {
            (Value::Object(one), Value::Object(other)) => {
                BTreeSet::from_iter(one.keys().chain(other.keys()))
                    .into_iter()
                    .for_each(|key| note(key, &original[key], &klamm[key]));
            }
            _ => note("exists", &json!(!original.is_null()), &json!(!klamm.is_null())),
        }
    }

    /// Compares the objects of one kind by their names.
    pub fn compare_all(
        &mut self,
        kind: &'static str,
        original: &BTreeMap<String, Value>,
        klamm: &BTreeMap<String, Value>,
    ) {
        for name in BTreeSet::from_iter(original.keys().chain(klamm.keys())) {
            self.compare(
                kind,
                name,
                original.get(name).unwrap_or(&Value::Null),
                klamm.get(name).unwrap_or(&Value::Null),
            );
        }
    }

    /// Prints the report. A difference gives the exit code of a failed check.
    pub fn report(&self, context: &Context) -> Outcome {
        if context.is_json() {
            print_json(
                &json!({"equal": self.found.is_empty(), "compared": self.compared, "differences": self.found}),
            );
        } else {
            self.found.iter().for_each(print_difference);
            let counts: Vec<_> = self
                .compared
                .iter()
                .map(|(kind, count)| counted(*count, kind).replace("querys", "queries"))
                .collect();
            let counts = if counts.is_empty() { "two empty servers".into() } else { counts.join(", ") };
            print_line(&format!("Compared {counts}: {}.", counted(self.found.len(), "difference")));
        }

        match self.found.len() {
            0 => Ok(()),
            count => Err(Failure::new(Exit::Violation, "the servers differ", counted(count, "difference"))),
        }
    }
}

fn print_difference(difference: &Value) {
    let [kind, name, property, original, klamm] =
        ["kind", "name", "property", "original", "klamm"].map(|field| {
            let value = &difference[field];
            value.as_str().map_or_else(|| value.to_string(), str::to_owned).replace(is_hidden, " ")
        });
    // A long value is shown from shortly before the difference.
    let skipped = original
        .chars()
        .zip(klamm.chars())
        .take_while(|(one, other)| one == other)
        .count()
        .saturating_sub(SHOWN / 2);

    print_line(&format!("{kind} {name}: {property}"));
    for (side, value) in [("original:", original), ("Klamm:   ", klamm)] {
        let part: String = value.chars().skip(skipped).take(SHOWN).collect();
        print_line(&format!("  {side} {}{part}", if skipped > 0 { "..." } else { "" }));
    }
}
