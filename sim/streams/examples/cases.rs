//! Klamm's side of `net/interop/streams/compare`. It answers each line of its input with one line of JSON: a seed with its
//! case, and a case with its results.

use std::error::Error;
use std::io::{self, Write};
use std::panic;

use klamm_streams_sim::cases::Case;
use serde_json::json;

fn main() -> Result<(), Box<dyn Error>> {
    for line in io::stdin().lines() {
        let line = line?;
        let answer = if let Ok(seed) = line.parse() {
            serde_json::to_string(&Case::generate(seed))?
        } else {
            let case: Case = serde_json::from_str(&line)?;
            match panic::catch_unwind(|| case.run()) {
                Ok(results) => serde_json::to_string(&results)?,
                Err(_) => json!({"description": "", "topics": {}, "error": "a panic"}).to_string(),
            }
        };
        writeln!(io::stdout(), "{answer}")?;
    }
    Ok(())
}
