//! What MariaDB's binlog has and MySQL's lacks: its GTIDs, and the types `UUID`, `INET4` and `INET6`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use super::cells::little_endian;
use super::gtid::Origin;

pub(super) const GTID_EVENT: u8 = 162;
/// Annotations, checkpoints, lists of GTIDs and the start of encryption, which have no changes.
pub(super) const OTHER_EVENTS: RangeInclusive<u8> = 160..=164;
pub(super) const COMPRESSED_EVENTS: RangeInclusive<u8> = 165..=171;

/// The last server id and sequence number of each replication domain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct GtidPosition(BTreeMap<u32, (u32, u64)>);

impl GtidPosition {
    /// `None` also for an empty text, which is a set of MySQL.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let gtid = |item: &str| {
            let mut parts = item.trim().splitn(3, '-');
            Some((parts.next()?.parse().ok()?, (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?)))
        };
        text.split(',').map(gtid).collect::<Option<_>>().map(Self)
    }

    /// The GTID of an event, and whether it also begins a transaction.
    pub(super) fn of_event(server_id: u32, body: &[u8]) -> Option<(Self, bool)> {
        let is_standalone = body.get(12)? & 1 != 0;
        Some((
            Self([(little_endian(&body[8..12]) as u32, (server_id, little_endian(&body[..8])))].into()),
            !is_standalone,
        ))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn advance(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    pub(super) fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|(domain, (_, number))| self.0.get(domain).is_some_and(|(_, own)| own >= number))
    }
}

impl fmt::Display for GtidPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gtids: Vec<String> =
            self.0.iter().map(|(domain, (server, number))| format!("{domain}-{server}-{number}")).collect();
        f.write_str(&gtids.join(","))
    }
}

/// The size in the binlog of a type that is text everywhere else.
pub(super) fn binary_size(spelling: &str) -> Option<u8> {
    match spelling {
        "UUID" | "INET6" => Some(16),
        "INET4" => Some(4),
        _ => None,
    }
}

/// The text that the server prints for such a value. The binlog omits zeros at the end.
pub(super) fn text(spelling: &str, bytes: &[u8]) -> Option<String> {
    let mut padded = [0; 16];
    padded.get_mut(..bytes.len())?.copy_from_slice(bytes);
    let number = u128::from_be_bytes(padded);
    Some(match spelling {
        "UUID" => Origin { uuid: number, tag: String::new() }.to_string(),
        "INET4" => Ipv4Addr::from((number >> 96) as u32).to_string(),
        _ if (1 << 16..1 << 32).contains(&number) => format!("::{}", Ipv4Addr::from(number as u32)),
        _ => {
            // Unlike RFC 5952, the server also abbreviates a single group of zeros.
            let text = Ipv6Addr::from(number).to_string();
            match format!(":{text}:").split_once(":0:").filter(|_| !text.contains("::")) {
                Some((before, after)) => {
                    format!("{}::{}", before.trim_start_matches(':'), after.trim_end_matches(':'))
                }
                None => text,
            }
        }
    })
}
