//! The process, as Linux tells it. Elsewhere, and where `/proc` is not there, these figures are missing.

use std::fs;

/// Ticks per second of the times in `/proc`: the same on every Linux that there is today.
const TICKS: f64 = 100.0;
const PAGE_BYTES: u64 = 4096;

/// What the system knows of this process.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Process {
    pub(super) cpu_seconds: f64,
    pub(super) resident_bytes: u64,
    pub(super) virtual_bytes: u64,
    /// Seconds since 1970.
    pub(super) start_seconds: f64,
    pub(super) open_files: u64,
    pub(super) open_files_max: Option<u64>,
    /// What has really been read from disks and written to them, in bytes.
    pub(super) disk: Option<(u64, u64)>,
    /// CPU time of the threads that serve connections and run the logic, in seconds, and their number.
    pub(super) network: (f64, usize),
}

impl Process {
    /// As it is now.
    pub(super) fn read() -> Option<Self> {
        let line = fs::read_to_string("/proc/self/stat").ok()?;
        let stat = Stat::parse(&line)?;
        let boot = fs::read_to_string("/proc/stat").ok()?;
        let boot = boot.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse::<f64>().ok()?;
        let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
        let files = limits.lines().find_map(|line| line.strip_prefix("Max open files"));
        let mut process = Self {
            cpu_seconds: stat.cpu_seconds,
            resident_bytes: stat.resident_pages * PAGE_BYTES,
            virtual_bytes: stat.virtual_bytes,
            start_seconds: boot + stat.started_seconds,
            open_files: open_files(),
            open_files_max: files.and_then(|line| line.split_whitespace().next()?.parse().ok()),
            disk: fs::read_to_string("/proc/self/io").ok().and_then(|text| disk(&text)),
            ..Self::default()
        };
        for thread in fs::read_dir("/proc/self/task").ok()?.flatten() {
            // One that has just ended is not asked any more.
            let stat = fs::read_to_string(thread.path().join("stat")).ok();
            let Some(Stat { name, cpu_seconds, .. }) = stat.as_deref().and_then(Stat::parse) else {
                continue;
            };
            if name.starts_with("tokio-") {
                process.network.0 += cpu_seconds;
                process.network.1 += 1;
            }
        }
        Some(process)
    }
}

/// Linux tells their number as the size of their directory since 6.2. Before, each has to be looked at.
fn open_files() -> u64 {
    const PLACE: &str = "/proc/self/fd";
    let told = fs::metadata(PLACE).map_or(0, |place| place.len());
    if told > 0 { told } else { fs::read_dir(PLACE).map_or(0, |entries| entries.count() as u64) }
}

/// What of a line in `stat` is wanted.
#[derive(Debug, PartialEq)]
struct Stat<'a> {
    name: &'a str,
    cpu_seconds: f64,
    /// Since the machine has started.
    started_seconds: f64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl<'a> Stat<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        // The name may hold anything, parentheses included.
        let (head, rest) = line.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        // The first of them is the third in proc(5).
        let number = |field: usize| fields.get(field - 3)?.parse::<u64>().ok();
        Some(Self {
            name: head.split_once('(')?.1,
            cpu_seconds: (number(14)? + number(15)?) as f64 / TICKS,
            started_seconds: number(22)? as f64 / TICKS,
            virtual_bytes: number(23)?,
            resident_pages: number(24)?,
        })
    }
}

fn disk(text: &str) -> Option<(u64, u64)> {
    let value = |key: &str| text.lines().find_map(|line| line.strip_prefix(key))?.trim().parse().ok();
    Some((value("read_bytes:")?, value("write_bytes:")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a thread is known by its name, whatever is in it. Source: proc(5).
    #[test]
    fn a_thread_is_told_by_its_line() {
        let line = "42 (a) b (c) S 1 1 1 0 -1 4194304 7 0 0 0 250 50 0 0 20 0 9 0 12345 8192 3 1844 1 1";
        let stat = Stat::parse(line).expect("whole");
        assert_eq!((stat.name, stat.cpu_seconds, stat.started_seconds), ("a) b (c", 3.0, 123.45));
        assert_eq!((stat.virtual_bytes, stat.resident_pages), (8192, 3));
        assert_eq!(Stat::parse("42 (x) S 1"), None);
        assert_eq!(disk("rchar: 9\nread_bytes: 1\nwrite_bytes: 2\n"), Some((1, 2)));
    }
}
