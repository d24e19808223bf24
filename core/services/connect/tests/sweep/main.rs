//! Extreme values for every transform and every numeric setting, under a memory cap.
//!
//! The keys come from the definitions, so a new one is swept without a change here. A case may be refused or fail. It may not
//! panic, and may not exceed the cap, which aborts the test with the name of the case.

mod settings;
mod transforms;

use klamm_connect_api::Config;

/// The bounds of the integer types, their neighbours, and values that are large but plausible.
const NUMBERS: [&str; 11] = [
    "0",
    "1",
    "-1",
    "32767",
    "1073741824",
    "2147483647",
    "-2147483648",
    "4294967295",
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551615",
];

/// Pairs `KEY=VALUE` that are separated by white space.
fn config(pairs: &str) -> Config {
    let pairs = pairs.split_whitespace().filter_map(|pair| pair.split_once('='));
    pairs.map(|(key, value)| (key.into(), value.into())).collect()
}
