//! Messages on stderr. The log belongs to the program, which `klamm-cli-base` sets up through the two hooks here.

use std::io::{self, Write as _};
use std::sync::OnceLock;

static WRITER: OnceLock<fn(&str)> = OnceLock::new();
static LEVEL_SETTER: OnceLock<fn(&str)> = OnceLock::new();

/// Tells people something beside the results. If nobody can hear it, the work goes on all the same.
pub fn say(sentence: &str) {
    match WRITER.get() {
        Some(write) => write(sentence),
        None => drop(io::stderr().write_all(format!("{sentence}\n").as_bytes())),
    }
}

/// Sets the level of the root logger by its name in Log4j. It has no effect in a program without a log.
#[doc(hidden)]
pub fn set_level(name: &str) {
    if let Some(set) = LEVEL_SETTER.get() {
        set(name);
    }
}

/// Makes [`say`] call this function. Later calls have no effect.
#[doc(hidden)]
pub fn register_writer(write: fn(&str)) {
    WRITER.get_or_init(|| write);
}

/// Makes [`set_level`] call this function. Later calls have no effect.
#[doc(hidden)]
pub fn register_level_setter(set: fn(&str)) {
    LEVEL_SETTER.get_or_init(|| set);
}
