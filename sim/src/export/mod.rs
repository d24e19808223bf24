//! Runs in the formats of other programs. Each format is one file here, and one row of [`FORMATS`].
//!
//! All of them are made of a [`Chronicle`]. One of them is the chronicle itself, so that whoever misses a format can make it of that.

mod actions;
mod jepsen;
mod lines;
mod perfetto;
mod shiviz;

use crate::chronicle::Chronicle;

/// A format.
pub struct Format {
    /// Its name in options.
    pub name: &'static str,
    /// What it is, and who reads it.
    pub meaning: &'static str,
    /// The run goes on when a promise is broken, so that its clients can notice it.
    pub goes_on: bool,
    write: fn(&Chronicle, &About<'_>) -> String,
}

/// What is known of a run beside what has happened in it.
#[derive(Clone, Copy, Debug)]
pub struct About<'a> {
    /// The line that does it again.
    pub again: &'a str,
    /// The file that is written: some formats have two notations.
    pub file: &'a str,
}

impl core::fmt::Debug for Format {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.name)
    }
}

/// Every format there is.
pub const FORMATS: &[Format] = &[
    Format {
        name: "trace",
        meaning: "all events, one JSON object per line; see docs/trace.schema.json",
        goes_on: false,
        write: lines::write,
    },
    Format {
        name: "jepsen",
        meaning: "the client history, for klamm jepsen check and Jepsen's Kafka checker; EDN if the file name ends with .edn, otherwise JSON",
        goes_on: true,
        write: jepsen::write,
    },
    Format {
        name: "shiviz",
        meaning: "messages and state changes with vector clocks, for ShiViz",
        goes_on: false,
        write: shiviz::write,
    },
    Format {
        name: "perfetto",
        meaning: "a timeline in Chrome's trace event format, for ui.perfetto.dev and its trace processor",
        goes_on: false,
        write: perfetto::write,
    },
    Format {
        name: "tla",
        meaning: "steps named after the actions of TLA+ specifications of Kafka, one JSON object per line",
        goes_on: false,
        write: actions::write,
    },
];

/// The format of that name.
pub fn find(name: &str) -> Option<&'static Format> {
    FORMATS.iter().find(|format| format.name == name)
}

impl Format {
    /// A run in this format.
    pub fn write(&self, chronicle: &Chronicle, about: &About<'_>) -> String {
        (self.write)(chronicle, about)
    }
}

#[cfg(test)]
mod tests;
