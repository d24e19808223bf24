//! The clock on a node's wall, which can jump: libfaketime stands between the process and the system.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Where somebody can say that the library is.
const VARIABLE: &str = "LIBFAKETIME";
/// The library for programs with threads.
const NAME: &str = "faketime/libfaketimeMT.so.1";

/// A node's wall clock. Its monotonic clock is the system's.
#[derive(Debug)]
pub(crate) struct Clock {
    library: PathBuf,
    /// Holds how far the clock is off; the library looks once a second.
    file: PathBuf,
}

impl Clock {
    /// Where the library is.
    pub(crate) fn library() -> Result<PathBuf, String> {
        let given = std::env::var_os(VARIABLE).map(PathBuf::from);
        let places = ["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(Path::new);
        // Debian and its kin have a directory for each architecture.
        let deeper = fs::read_dir("/usr/lib").into_iter().flatten().flatten().map(|entry| entry.path());
        let usual =
            places.iter().map(|place| place.to_path_buf()).chain(deeper).map(|place| place.join(NAME));
        given
            .into_iter()
            .chain(usual)
            .find(|library| library.is_file())
            .ok_or_else(|| format!("libfaketime is not installed, or is not at the path in {VARIABLE}"))
    }

    /// A clock that is right.
    pub(crate) fn new(library: &Path, file: PathBuf) -> io::Result<Self> {
        let clock = Self { library: library.to_owned(), file };
        clock.jump(0)?;
        Ok(clock)
    }

    /// From now on, or a second later, it is off by so many seconds.
    pub(crate) fn jump(&self, seconds: i64) -> io::Result<()> {
        // Never seen half-written.
        let new = self.file.with_extension("new");
        fs::write(&new, format!("{seconds:+}\n"))?;
        fs::rename(new, &self.file)
    }

    /// Lets a process live by this clock.
    pub(crate) fn rule(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library).env("FAKETIME_TIMESTAMP_FILE", &self.file);
        command.env("FAKETIME_CACHE_DURATION", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    }
}
