//! Where a task continues, given its offset and its slot.

use klamm_connect_api::Error;

use super::catalog::Slot;
use super::config::{DROPS_SLOT, Settings};
use super::offset::{Offset, Stage};
use super::{Flaw, Lsn};
use crate::debezium::SnapshotMode;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// Creates the slot, and begins at its consistent point.
    Create { replaces: bool, snapshots: bool },
    /// Begins at a position. A snapshot shows a later state, so the changes up to that state are delivered after it: they include
    /// the deletes of rows that an interrupted snapshot has delivered.
    Begin { from: Lsn, snapshots: bool },
    /// Streams from the offset.
    Resume,
}

pub(super) fn choose(
    settings: &Settings,
    offset: Option<&Offset>,
    slot: Option<&Slot>,
    log_end: Lsn,
    flaw: Option<Flaw>,
) -> Result<Plan, Error> {
    if let Some(process) = slot.and_then(|slot| slot.process) {
        let name = &settings.slot;
        return Err(Error::retriable(format!(
            "The replication slot {name} is in use by the server process {process}"
        )));
    }
    let mut snapshots =
        settings.takes_snapshots() && offset.is_none_or(|offset| offset.stage == Stage::SnapshotRunning);
    if offset.is_some() && slot.is_none() && Flaw::RecreatesLostSlot.is_on(flaw) {
        return Ok(Plan::Create { replaces: false, snapshots });
    }
    let mut resumes = offset.is_some() && !settings.is("offset.mismatch.strategy", "trust_slot");
    if let Some(offset) = offset {
        let trusts_slot = !settings.is("offset.mismatch.strategy", "trust_offset");
        match gap(offset, slot, log_end) {
            None => {}
            Some(Gap::SlotAhead(_)) if trusts_slot => resumes = false,
            Some(_)
                if matches!(
                    settings.options.snapshot_mode,
                    SnapshotMode::WhenNeeded | SnapshotMode::Always
                ) =>
            {
                snapshots = true;
            }
            Some(Gap::NoSlot) if settings.is_on(DROPS_SLOT) => {}
            Some(gap) => return Err(gap.explain(settings, offset)),
        }
        // A slot at the offset's own transaction says nothing about the events inside it.
        resumes |= slot.is_some_and(|slot| slot.confirmed == offset.boundary);
    }
    Ok(match slot {
        None => Plan::Create { replaces: false, snapshots },
        Some(slot) if slot.is_invalidated => Plan::Create { replaces: true, snapshots },
        Some(_) if resumes && !snapshots => Plan::Resume,
        Some(_) if snapshots && Flaw::StreamsFromLogEnd.is_on(flaw) => {
            Plan::Begin { from: log_end, snapshots }
        }
        Some(slot) => Plan::Begin { from: slot.confirmed, snapshots },
    })
}

/// Why the changes after an offset are not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gap {
    NoSlot,
    Invalidated,
    SlotAhead(Lsn),
    /// The server has another history, as after a restore.
    LogBehind(Lsn),
}

fn gap(offset: &Offset, slot: Option<&Slot>, log_end: Lsn) -> Option<Gap> {
    match slot {
        None => Some(Gap::NoSlot),
        Some(slot) if slot.is_invalidated => Some(Gap::Invalidated),
        Some(_) if log_end < offset.resume_point() => Some(Gap::LogBehind(log_end)),
        Some(slot) => (slot.confirmed > offset.resume_point()).then_some(Gap::SlotAhead(slot.confirmed)),
    }
}

impl Gap {
    fn explain(self, settings: &Settings, offset: &Offset) -> Error {
        let (cause, alternative) = match self {
            Self::NoSlot => ("does not exist".into(), ""),
            Self::Invalidated => {
                ("has been invalidated, because the server has removed WAL that it needs".into(), "")
            }
            Self::LogBehind(end) => {
                (format!("is on a server whose log ends at {end}, as after a restore"), "")
            }
            Self::SlotAhead(confirmed) => (
                format!(
                    "is already at {confirmed}, because it was created again or another client has read from it"
                ),
                " If that client was an earlier instance of this task, set offset.mismatch.strategy=trust_greater_lsn.",
            ),
        };
        Error::new(format!(
            "The replication slot {} {cause}. The task has stopped, because changes after its offset {} may be lost. To take \
             a new snapshot, set snapshot.mode=when_needed, or stop the connector and reset its offsets.{alternative}",
            settings.slot,
            offset.resume_point()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::tests::settings;

    fn plan(
        pairs: &[(&str, &str)],
        offset: Option<(Stage, u64)>,
        slot: Option<(u64, bool)>,
    ) -> Result<Plan, String> {
        let offset = offset.map(|(stage, lsn)| Offset::at(stage, Lsn(lsn), 0));
        let slot = slot.map(|(lsn, is_invalidated)| Slot {
            is_usable: true,
            process: None,
            confirmed: Lsn(lsn),
            is_invalidated,
        });
        choose(&settings(pairs), offset.as_ref(), slot.as_ref(), Lsn(100), None)
            .map_err(|error| error.message)
    }

    #[test]
    fn a_gap_stops_the_task_unless_it_may_take_a_snapshot() {
        let gaps = [(50, None, "does not exist"), (50, Some((40, true)), "invalidated")];
        let more = [(50, Some((60, false)), "already at 0/3C"), (200, Some((40, false)), "log ends at 0/64")];
        for (lsn, slot, cause) in gaps.into_iter().chain(more) {
            for stage in [Stage::SnapshotRunning, Stage::Streaming] {
                assert!(plan(&[], Some((stage, lsn)), slot).unwrap_err().contains(cause));
            }
            let recovery =
                plan(&[("snapshot.mode", "when_needed")], Some((Stage::Streaming, lsn)), slot).unwrap();
            assert!(matches!(
                recovery,
                Plan::Create { snapshots: true, .. } | Plan::Begin { snapshots: true, .. }
            ));
        }
    }

    #[test]
    fn only_an_unfinished_snapshot_is_repeated() {
        let slot = Some((40, false));
        assert_eq!(plan(&[], None, None), Ok(Plan::Create { replaces: false, snapshots: true }));
        assert_eq!(
            plan(&[], Some((Stage::SnapshotRunning, 40)), slot),
            Ok(Plan::Begin { from: Lsn(40), snapshots: true })
        );
        assert_eq!(plan(&[], Some((Stage::SnapshotCompleted, 40)), slot), Ok(Plan::Resume));
        assert_eq!(
            plan(&[("snapshot.mode", "no_data")], None, slot),
            Ok(Plan::Begin { from: Lsn(40), snapshots: false })
        );
    }

    #[test]
    fn a_trusted_slot_decides() {
        let with = |strategy, slot| {
            plan(&[("offset.mismatch.strategy", strategy)], Some((Stage::Streaming, 50)), slot)
        };
        assert_eq!(
            with("trust_greater_lsn", Some((60, false))),
            Ok(Plan::Begin { from: Lsn(60), snapshots: false })
        );
        assert_eq!(with("trust_greater_lsn", Some((40, false))), Ok(Plan::Resume));
        assert_eq!(
            with("trust_slot", Some((40, false))),
            Ok(Plan::Begin { from: Lsn(40), snapshots: false })
        );
        assert!(with("trust_slot", None).is_err());
    }
}
