//! The metadata and assignments of the group protocol `connect`, in versions 1 (`compatible`) and 2 (`sessioned`).
//!
//! Kafka: `IncrementalCooperativeConnectProtocol`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes};
use klamm_connect_api::TaskId;
use klamm_connect_tasks::Unit;
use klamm_wire::{Decoder, Str};

/// The task number that stands for the connector itself.
const CONNECTOR: i32 = -1;

/// What a member tells the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subscription {
    /// Empty for a worker without a listener.
    pub(crate) url: Str,
    pub(crate) config_offset: i64,
    pub(crate) owned: BTreeSet<Unit>,
}

/// What the leader tells a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Assignment {
    /// The leader was behind in the config topic, and has assigned nothing.
    pub(crate) has_failed: bool,
    pub(crate) leader: Str,
    pub(crate) leader_url: Str,
    pub(crate) config_offset: i64,
    /// In addition to what the member owns.
    pub(crate) assigned: BTreeSet<Unit>,
    pub(crate) revoked: BTreeSet<Unit>,
    /// When the work of departed workers will be assigned; 0 if there is none.
    pub(crate) delay_ms: i32,
}

impl Subscription {
    pub(crate) fn encode(&self, version: i16) -> Bytes {
        let mut bytes = version.to_be_bytes().to_vec();
        put_text(&mut bytes, &self.url);
        bytes.put_i64(self.config_offset);
        // Java's leader reads only the units of the previous assignment.
        let owned = Assignment { assigned: self.owned.clone(), ..Assignment::default() }.encode(version);
        bytes.put_i32(count(owned.len()));
        bytes.put_slice(&owned);
        bytes.into()
    }

    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        let mut decoder = Decoder::new(bytes.clone());
        decoder.i16().ok().filter(|version| *version >= 0)?;
        let (url, config_offset) = (text(&mut decoder)?, decoder.i64().ok()?);
        let owned = match optional_count(&mut decoder)? {
            0 => BTreeSet::new(),
            length => Assignment::decode(&decoder.bytes(length).ok()?)?.assigned,
        };
        Some(Self { url, config_offset, owned })
    }
}

impl Assignment {
    pub(crate) fn encode(&self, version: i16) -> Bytes {
        let mut bytes = version.to_be_bytes().to_vec();
        bytes.put_i16(self.has_failed.into());
        put_text(&mut bytes, &self.leader);
        put_text(&mut bytes, &self.leader_url);
        bytes.put_i64(self.config_offset);
        put_units(&mut bytes, &self.assigned);
        put_units(&mut bytes, &self.revoked);
        bytes.put_i32(self.delay_ms);
        bytes.into()
    }

    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        let decoder = &mut Decoder::new(bytes.clone());
        decoder.i16().ok().filter(|version| *version >= 0)?;
        Some(Self {
            has_failed: decoder.i16().ok()? != 0,
            leader: text(decoder)?,
            leader_url: text(decoder)?,
            config_offset: decoder.i64().ok()?,
            assigned: units(decoder)?,
            revoked: units(decoder)?,
            delay_ms: count(optional_count(decoder)?),
        })
    }
}

fn count(length: usize) -> i32 {
    i32::try_from(length).expect("requests are smaller than 2 GiB")
}

fn put_text(bytes: &mut Vec<u8>, text: &str) {
    bytes.put_i16(i16::try_from(text.len()).expect("longer names are never read or accepted"));
    bytes.put_slice(text.as_bytes());
}

fn put_units(bytes: &mut Vec<u8>, units: &BTreeSet<Unit>) {
    let mut connectors: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for unit in units {
        match unit {
            Unit::Connector(name) => connectors.entry(name).or_default().push(CONNECTOR),
            Unit::Task(id) => connectors.entry(&id.connector).or_default().push(count(id.task as usize)),
        }
    }
    bytes.put_i32(count(connectors.len()));
    for (name, tasks) in connectors {
        put_text(bytes, name);
        bytes.put_i32(count(tasks.len()));
        tasks.into_iter().for_each(|task| bytes.put_i32(task));
    }
}

fn text(decoder: &mut Decoder) -> Option<Str> {
    let length = usize::try_from(decoder.i16().ok()?).ok()?;
    decoder.text(length).ok()
}

/// A count that may be null, or missing at the end of an older version. Both give 0.
fn optional_count(decoder: &mut Decoder) -> Option<usize> {
    if decoder.remaining() == 0 { Some(0) } else { Some(usize::try_from(decoder.i32().ok()?).unwrap_or(0)) }
}

fn units(decoder: &mut Decoder) -> Option<BTreeSet<Unit>> {
    let mut units = BTreeSet::new();
    for _ in 0..optional_count(decoder)? {
        let connector = text(decoder)?;
        for _ in 0..decoder.i32().ok()? {
            units.insert(match decoder.i32().ok()? {
                CONNECTOR => Unit::Connector(connector.clone()),
                task => Unit::Task(TaskId { connector: connector.clone(), task: task.try_into().ok()? }),
            });
        }
    }
    Some(units)
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, task};

    fn any_units() -> impl Strategy<Value = BTreeSet<Unit>> {
        let unit = ("[ab-]{1,3}", proptest::option::of(0..5_u32)).prop_map(|(name, number)| {
            number.map_or(Unit::Connector(name.as_str().into()), |it| task(&name, it))
        });
        btree_set(unit, 0..8)
    }

    #[test]
    fn an_assignment_has_the_layout_of_kafka() {
        let assignment = Assignment {
            leader: "m".into(),
            leader_url: "u".into(),
            config_offset: 7,
            assigned: [Unit::Connector("c".into()), task("c", 2)].into(),
            delay_ms: 9,
            ..Assignment::default()
        };
        let expected: &[&[u8]] = &[
            b"\0\x02\0\0\0\x01m\0\x01u\0\0\0\0\0\0\0\x07",
            b"\0\0\0\x01\0\x01c\0\0\0\x02\xff\xff\xff\xff\0\0\0\x02",
            b"\0\0\0\0\0\0\0\x09",
        ];
        assert_eq!(assignment.encode(2), expected.concat());
    }

    #[test]
    fn a_new_java_worker_has_a_null_allocation() {
        let bytes = Bytes::from_static(b"\0\x02\0\x01u\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff");
        let expected = Subscription { url: "u".into(), config_offset: -1, owned: BTreeSet::new() };
        assert_eq!(Subscription::decode(&bytes), Some(expected));
    }

    proptest! {
        #![proptest_config(cases(64))]

        #[test]
        fn what_is_encoded_is_decoded(assigned in any_units(), revoked in any_units(), config_offset: i64) {
            let subscription = Subscription { url: "http://w".into(), config_offset, owned: assigned.clone() };
            prop_assert_eq!(Subscription::decode(&subscription.encode(1)), Some(subscription));
            let assignment = Assignment { config_offset, assigned, revoked, delay_ms: 5, ..Assignment::default() };
            prop_assert_eq!(Assignment::decode(&assignment.encode(2)), Some(assignment));
        }

        #[test]
        fn damaged_metadata_is_rejected_or_can_be_encoded(owned in any_units(), damage in vec(any::<(usize, u8)>(), 1..4)) {
            let mut bytes = Subscription { owned, ..Subscription::default() }.encode(2).to_vec();
            let length = bytes.len();
            damage.into_iter().for_each(|(at, byte)| bytes[at % length] = byte);
            if let Some(decoded) = Subscription::decode(&bytes.into()) {
                prop_assert_eq!(Subscription::decode(&decoded.encode(2)), Some(decoded));
            }
        }
    }
}
