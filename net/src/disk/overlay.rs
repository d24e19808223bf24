//! Reading the segments of a stopped node as its next start will see them, without changing its directory.
//!
//! After a power loss, and in a snapshot of a running node's volume, segments may lack records that only the journal has.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use klamm_core::disk::{DiskOp, DiskStep, StepDone};
use klamm_core::journal::{Action, Journal, JournalConfig};

use super::executor::Executor;
use crate::TokioPlatform;
use crate::platform::StdFiles;

/// What a replay of journals would write: for each segment, its parts by position.
#[derive(Debug, Default)]
pub struct JournalOverlay(BTreeMap<PathBuf, BTreeMap<u64, Bytes>>);

impl JournalOverlay {
    /// Adds the journal of a log directory, if it has one. Takes as much memory as the journal's files are large.
    ///
    /// # Errors
    /// The directory or its journal cannot be read.
    pub fn read(&mut self, directory: &Path) -> io::Result<()> {
        let executor = Executor::<TokioPlatform>::new(StdFiles, vec![directory.to_owned()], 1);
        let mut actions = Vec::new();
        let mut journal = Journal::open(JournalConfig::new(0), 1, 0, &mut actions);
        while let Some(Action::Submit(op)) = actions.pop() {
            let mut done = Vec::new();
            for step in &op.steps {
                let path = directory.join(&*step.path().name);
                done.push(match step {
                    // Not through the executor, which opens files for writing too.
                    DiskStep::Read { .. } => StepDone::Read(std::fs::read(path)?.into()),
                    DiskStep::List { .. } => {
                        let list = DiskOp { owner: op.owner.clone(), steps: vec![step.clone()] };
                        executor
                            .perform(&list)
                            .map_err(|error| io::Error::other(error.kind.to_string()))?
                            .remove(0)
                    }
                    DiskStep::Write { position, data, .. } => {
                        let (parts, mut position) = (self.0.entry(path).or_default(), *position);
                        for part in data {
                            parts.insert(position, part.clone());
                            position += part.len() as u64;
                        }
                        StepDone::Done
                    }
                    _ => StepDone::Done,
                });
            }
            journal.complete(op, Ok(done), &mut actions);
        }
        Ok(())
    }

    /// Corrects a read of `file` at `position`, which has put `length` bytes into `buffer`. Returns the new length: where the
    /// file has ended, the journal may continue it.
    pub fn apply(&self, file: &Path, position: u64, buffer: &mut [u8], mut length: usize) -> usize {
        let Some(parts) = self.0.get(file) else { return length };
        if length == 0 {
            let end = parts.last_key_value().map_or(0, |(start, part)| start + part.len() as u64);
            length = end.saturating_sub(position).min(buffer.len() as u64) as usize;
            buffer[..length].fill(0);
        }
        let end = position + length as u64;
        for (start, part) in
            parts.range(..end).rev().take_while(|(start, part)| **start + part.len() as u64 > position)
        {
            let (from, to) = (position.max(*start), end.min(start + part.len() as u64));
            let range = |origin: u64| (from - origin) as usize..(to - origin) as usize;
            buffer[range(position)].copy_from_slice(&part[range(*start)]);
        }
        length
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_corrects_and_continues_a_segment_however_it_is_read() {
        let parts = [(2, "CD"), (4, "E"), (9, "JKL")].map(|(position, part)| (position, Bytes::from(part)));
        let overlay = JournalOverlay([(PathBuf::from("0.log"), parts.into())].into());
        for size in 1..15 {
            let (mut file, mut buffer, mut seen) = (&b"ab???fg"[..], vec![b'!'; size], Vec::new());
            loop {
                let length = io::Read::read(&mut file, &mut buffer).unwrap();
                match overlay.apply(Path::new("0.log"), seen.len() as u64, &mut buffer, length) {
                    0 => break,
                    length => seen.extend_from_slice(&buffer[..length]),
                }
            }
            assert_eq!(seen, b"abCDEfg\0\0JKL", "reads of {size} bytes");
        }
    }
}
