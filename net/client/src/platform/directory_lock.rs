//! The lock on a data directory.
//!
//! `flock` keeps out another server in this process too; `fcntl` is the lock that Java takes, so that Kafka and Klamm never share a
//! directory. Local Linux file systems keep the two apart, so both are taken. On NFS, SMB and the BSDs they are one kind of lock
//! with different owners: there the second conflicts with the first, and `flock` alone keeps everyone out.

use std::fs::File;
use std::io;

use rustix::fs::FlockOperation::{self, NonBlockingLockExclusive, Unlock};
use rustix::io::Errno;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Flock,
    Fcntl,
}

/// Locks a file until it is closed. `false` if another server has it.
pub(super) fn acquire(file: &File) -> io::Result<bool> {
    acquire_with(|kind, operation| {
        let result = match kind {
            Kind::Flock => rustix::fs::flock(file, operation),
            Kind::Fcntl => rustix::fs::fcntl_lock(file, operation),
        };
        match result {
            Ok(()) => Ok(true),
            Err(Errno::AGAIN | Errno::ACCESS) => Ok(false),
            Err(error) => Err(error.into()),
        }
    })
}

fn acquire_with(mut apply: impl FnMut(Kind, FlockOperation) -> io::Result<bool>) -> io::Result<bool> {
    if !apply(Kind::Flock, NonBlockingLockExclusive)? {
        return Ok(false);
    }
    if apply(Kind::Fcntl, NonBlockingLockExclusive)? {
        return Ok(true);
    }
    // Either another process holds it, or our own `flock` does. Releasing that one tells which.
    apply(Kind::Flock, Unlock)?;
    if !apply(Kind::Fcntl, NonBlockingLockExclusive)? {
        return Ok(false);
    }
    if apply(Kind::Flock, NonBlockingLockExclusive)? {
        // The other process has just ended.
        return Ok(true);
    }
    apply(Kind::Fcntl, Unlock)?;
    apply(Kind::Flock, NonBlockingLockExclusive)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: on both kinds of file system a free directory is locked against both kinds of lock, and a used one is not taken.
    #[test]
    fn the_lock_works_whether_or_not_the_kinds_conflict() {
        for kinds_conflict in [false, true] {
            for foreign in [None, Some(Kind::Flock), Some(Kind::Fcntl)] {
                let mut held: Vec<Kind> = Vec::new();
                let acquired = acquire_with(|kind, operation| {
                    held.retain(|other| *other != kind);
                    let conflicts = |other: &Kind| kinds_conflict || *other == kind;
                    let is_free = !held.iter().chain(&foreign).any(conflicts);
                    held.extend((operation != Unlock && is_free).then_some(kind));
                    Ok(operation == Unlock || is_free)
                });
                assert_eq!(acquired.expect("no I/O"), foreign.is_none());
                if foreign.is_none() {
                    assert!(held.contains(&Kind::Flock) && (kinds_conflict || held.contains(&Kind::Fcntl)));
                }
            }
        }
    }
}
