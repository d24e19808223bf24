//! What can be done to nodes.

use std::fmt;
use std::str::FromStr;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// SIGKILL, and a new start later.
    Kill,
    /// SIGSTOP, and SIGCONT later: connections stay open, nobody is answered.
    Pause,
    /// Some do not hear others: packets are dropped.
    Partition,
    /// The wall clock jumps, ahead or back, by up to an hour.
    Clock,
    /// The disk has no room left.
    DiskFull,
    /// The disk refuses writes or syncs.
    DiskError,
    /// The node is gone at once, with everything that was not synced.
    PowerLoss,
    /// While a node is down, its disk loses or changes something that it had taken. It is always the same node.
    Damage,
}

impl Fault {
    /// All of them.
    pub const ALL: [Self; 8] = [
        Self::Kill,
        Self::Pause,
        Self::Partition,
        Self::Clock,
        Self::DiskFull,
        Self::DiskError,
        Self::PowerLoss,
        Self::Damage,
    ];

    /// Its name on the command line and in histories.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Clock => "clock",
            Self::DiskFull => "disk-full",
            Self::DiskError => "disk-error",
            Self::PowerLoss => "power-loss",
            Self::Damage => "damage",
        }
    }

    /// Whether it needs a disk of ours.
    pub(crate) const fn needs_disk(self) -> bool {
        matches!(self, Self::DiskFull | Self::DiskError | Self::PowerLoss)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|fault| fault.name() == name)
            .ok_or_else(|| format!("unknown fault; expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}
