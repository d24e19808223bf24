//! Each comparison finds a bug that is injected into the files of real runs.

use super::{Files, Segment};
use crate::run::{Options, world_after};
use crate::swarm::Size;

type Bug = fn(&mut Files);

fn change(files: &mut Files, file: fn(&mut Segment) -> &mut Vec<u8>, from_end: usize) {
    for bytes in files.segments.iter_mut().map(file).filter(|bytes| bytes.len() >= from_end) {
        let at = bytes.len() - from_end;
        bytes[at] ^= 0x80;
    }
}

#[test]
fn a_wrong_entry_in_each_kind_of_file_is_found() {
    let mut bugs: Vec<(&str, Bug)> = vec![
        ("the offset index", |files| change(files, |segment| &mut segment.offset_index, 1)),
        ("the time index", |files| change(files, |segment| &mut segment.time_index, 5)),
        ("the transaction index", |files| {
            files.segments.iter_mut().for_each(|segment| segment.aborted_index.clear())
        }),
        ("the open transaction", |files| change(files, |segment| &mut segment.snapshot, 8)),
        ("the latest batch", |files| change(files, |segment| &mut segment.snapshot, 33)),
        ("recovery-point", |files| files.checkpoints.iter_mut().for_each(|entry| entry.offset += 1)),
        ("the epoch checkpoint", |files| files.epochs.push_str("99 1\n")),
    ];
    for seed in 1..=60 {
        let world = world_after(seed, &Options { size: Size::One, ..Options::default() }, u64::MAX);
        let replicas =
            world.replicas.partitions().iter().filter_map(|truth| Files::read(&world, 0, &truth.name));
        for files in replicas.filter(|files| files.compare().is_ok()) {
            bugs.retain(|(words, inject)| {
                let mut files = files.clone();
                inject(&mut files);
                !files.compare().is_err_and(|sentence| sentence.contains(words))
            });
        }
        if bugs.is_empty() {
            return;
        }
    }
    panic!("not found: {:?}", bugs.iter().map(|(words, _)| words).collect::<Vec<_>>());
}
