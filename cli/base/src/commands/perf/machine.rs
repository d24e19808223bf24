//! What the machine does without a broker: what a broker's figures are held against.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use klamm_wire::batch::{BatchBuilder, BatchView, Codec};

use super::Measured;
use crate::exit::{Exit, Failure};

/// Computes the checksum of one batch for so long. A record is a batch here.
pub(super) fn verify(patience: Duration) -> Measured {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(0, None, Some(&[b'x'; 1 << 20]), &[]);
    let batch = batch.build().expect("a batch of one record");
    let view = BatchView::parse_first(&batch).expect("it was just built");
    let (mut records, started) = (0, Instant::now());
    while started.elapsed() < patience {
        view.verify_crc().expect("nobody has changed it");
        records += 1;
    }
    let (bytes, elapsed) = (records * batch.len() as u64, started.elapsed());
    Measured { records, bytes, failed: 0, elapsed, latencies_us: Vec::new() }
}

/// What is appended, and where.
#[derive(Clone, Debug, Args)]
pub(super) struct Appends {
    /// Directory for the temporary test file
    #[arg(long, default_value = ".")]
    directory: PathBuf,
    /// Number of appends
    #[arg(short = 'n', long, default_value_t = 2_000)]
    records: u32,
    /// Bytes per append
    #[arg(short, long, default_value_t = 1_024)]
    size: usize,
    /// Appends per second
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Preallocate the file with zeros, so that the measured syncs do not extend it
    #[arg(long, visible_alias = "preallocate")]
    ahead: bool,
}

impl Appends {
    /// Measures from when each append should have begun, as for records.
    pub(super) fn run(&self) -> Result<Measured, Failure> {
        let path = self.directory.join(format!("klamm-perf-{}.tmp", std::process::id()));
        let measured = File::create_new(&path).and_then(|file| self.append(&file));
        let removed = fs::remove_file(&path);
        measured.and_then(|measured| removed.map(|()| measured)).map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot write to {}", self.directory.display()), error)
                .next("use --directory to choose a writable directory on the disk to measure")
        })
    }

    fn append(&self, file: &File) -> io::Result<Measured> {
        let record = vec![b'x'; self.size];
        if self.ahead {
            let zeros = vec![0; self.size];
            (0..self.records).try_for_each(|turn| file.write_all_at(&zeros, self.position(turn)))?;
            file.sync_all()?;
        }
        let (started, mut latencies_us) = (Instant::now(), Vec::new());
        for turn in 0..self.records {
            let due = started + Duration::from_secs(1) * turn / self.rate;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            file.write_all_at(&record, self.position(turn))?;
            file.sync_data()?;
            latencies_us.push(u64::try_from(due.elapsed().as_micros()).unwrap_or(u64::MAX));
        }
        latencies_us.sort_unstable();
        let records = u64::from(self.records);
        let bytes = self.position(self.records);
        Ok(Measured { records, bytes, failed: 0, elapsed: started.elapsed(), latencies_us })
    }

    fn position(&self, turn: u32) -> u64 {
        u64::from(turn) * self.size as u64
    }
}
