//! The source offset, in Debezium's format.
//!
//! The server sends whole transactions in the order of their commits, but the changes of concurrent transactions interleave in
//! the log. The position of a change therefore orders it only within its own transaction.

use klamm_connect_api::{Error, Position};
use serde_json::Value;

use super::Lsn;

/// The kind of a message, as `messageType` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventKind {
    Begin,
    Insert,
    Update,
    Delete,
    Truncate,
    Message,
}

const KINDS: [(EventKind, &str); 6] = [
    (EventKind::Begin, "BEGIN"),
    (EventKind::Insert, "INSERT"),
    (EventKind::Update, "UPDATE"),
    (EventKind::Delete, "DELETE"),
    (EventKind::Truncate, "TRUNCATE"),
    (EventKind::Message, "MESSAGE"),
];

/// A place inside a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) kind: EventKind,
    pub(super) lsn: Lsn,
    /// The number of changes at `lsn` up to here. One record of `COPY` has many.
    pub(super) changes: u64,
}

impl Place {
    pub(super) fn begin(lsn: Lsn) -> Self {
        Self { kind: EventKind::Begin, lsn, changes: 0 }
    }

    /// The place of the event after this one. A message has the end of its record as its position, which the next change may share.
    pub(super) fn next(self, kind: EventKind, lsn: Lsn) -> Self {
        let earlier = if lsn == self.lsn { self.changes } else { 0 };
        Self { kind, lsn, changes: earlier + u64::from(kind != EventKind::Message) }
    }

    /// Whether `other`, of the same transaction, is not after this place.
    pub(super) fn covers(self, other: Self) -> bool {
        other.kind == EventKind::Begin
            || (self.kind != EventKind::Begin && (other.lsn, other.changes) <= (self.lsn, self.changes))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    SnapshotRunning,
    SnapshotCompleted,
    Streaming,
}

/// What has been delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offset {
    pub(super) stage: Stage,
    /// All transactions whose commit record begins before this.
    pub(super) boundary: Lsn,
    /// And the next one, which has the id `xid`, up to this place.
    pub(super) partial: Option<Place>,
    pub(super) xid: Option<i64>,
    pub(super) micros: i64,
    /// The end of the last commit that was received, for `source.sequence`.
    pub(super) last_commit: Option<Lsn>,
}

impl Offset {
    pub(super) fn at(stage: Stage, boundary: Lsn, micros: i64) -> Self {
        Self { stage, boundary, partial: None, xid: None, micros, last_commit: None }
    }

    /// The latest position from which streaming misses nothing: a transaction commits after its changes.
    pub(super) fn resume_point(&self) -> Lsn {
        self.partial.map_or(self.boundary, |place| place.lsn.max(self.boundary))
    }

    pub(super) fn parse(position: &Position) -> Result<Self, Error> {
        let get = |key: &str| {
            position.iter().find(|(name, value)| &**name == key && !value.is_null()).map(|(_, value)| value)
        };
        let integer = |key: &str| {
            let invalid = || {
                Error::new(format!("The field {key} of the offset must be an integer that is not negative"))
            };
            get(key).map(|value| value.as_i64().filter(|it| *it >= 0).ok_or_else(invalid)).transpose()
        };
        let lsn_of = |key| Ok::<_, Error>(integer(key)?.map(|number| Lsn(number.cast_unsigned())));
        let (processed, last_commit) = (lsn_of("lsn_proc")?, lsn_of("lsn_commit")?);
        let lsn = lsn_of("lsn")?.ok_or_else(|| Error::new("The offset must have the field lsn"))?;
        let is_true = |key| get(key) == Some(&Value::Bool(true));
        let stage = match get("snapshot") {
            Some(value) if value == "INITIAL" || value == true => {
                let is_complete = is_true("snapshot_completed") || is_true("last_snapshot_record");
                if is_complete { Stage::SnapshotCompleted } else { Stage::SnapshotRunning }
            }
            _ => Stage::Streaming,
        };
        let kind = match get("messageType") {
            Some(name) => KINDS.iter().find(|(_, known)| name == known).map(|(kind, _)| *kind),
            // Old versions of Debezium do not store the kind.
            None => processed.filter(|_| last_commit != Some(lsn)).map(|_| EventKind::Insert),
        };
        let (xid, count) = (integer("txId")?, integer("lsn_events_processed")?);
        let partial = kind.filter(|_| stage == Stage::Streaming && xid.is_some());
        let place = |kind| match kind {
            EventKind::Begin | EventKind::Message => Place { kind, lsn, changes: 0 },
            _ => Place { kind, lsn, changes: count.map_or(1, i64::cast_unsigned) },
        };
        Ok(Self {
            stage,
            boundary: last_commit
                .filter(|_| partial.is_some())
                .unwrap_or(lsn.max(last_commit.unwrap_or(lsn))),
            partial: partial.map(place),
            xid,
            micros: integer("ts_usec")?.unwrap_or_default(),
            last_commit,
        })
    }

    pub(super) fn position(&self) -> Position {
        let lsn = self.partial.map_or(self.boundary, |place| place.lsn).signed();
        let mut fields: Vec<(&str, Value)> = vec![("lsn", lsn.into()), ("ts_usec", self.micros.into())];
        fields.extend(self.xid.map(|xid| ("txId", xid.into())));
        if self.stage == Stage::Streaming {
            let kind = KINDS.iter().find(|(kind, _)| self.partial.is_some_and(|place| place.kind == *kind));
            let changes = self.partial.map(|place| place.changes).filter(|changes| *changes > 0);
            fields.extend([("lsn_proc", lsn.into()), ("lsn_commit", self.boundary.signed().into())]);
            fields.push(("messageType", kind.map_or("COMMIT", |(_, name)| name).into()));
            fields.extend(changes.map(|changes| ("lsn_events_processed", changes.into())));
        } else {
            let is_complete = Value::from(self.stage == Stage::SnapshotCompleted);
            fields.extend([("snapshot", "INITIAL".into()), ("last_snapshot_record", is_complete.clone())]);
            fields.push(("snapshot_completed", is_complete));
        }
        fields.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(json: Value) -> Result<Offset, Error> {
        Offset::parse(
            &json.as_object().unwrap().iter().map(|(key, it)| (key.as_str().into(), it.clone())).collect(),
        )
    }

    #[test]
    fn an_offset_survives_its_storage() {
        for stage in [Stage::SnapshotRunning, Stage::SnapshotCompleted] {
            let offset = Offset::at(stage, Lsn(50), 3);
            assert_eq!(Offset::parse(&offset.position()), Ok(offset));
        }
        // A change may be before, at or after the end of the previous commit.
        for (lsn, (kind, _)) in [40, 50, 60].into_iter().flat_map(|lsn| KINDS.map(|kind| (Lsn(lsn), kind))) {
            let place =
                if kind == EventKind::Begin { Place::begin(lsn) } else { Place::begin(lsn).next(kind, lsn) };
            let streaming = Offset {
                last_commit: Some(Lsn(50)),
                xid: Some(9),
                ..Offset::at(Stage::Streaming, Lsn(50), 3)
            };
            for offset in [streaming, Offset { partial: Some(place), ..streaming }] {
                assert_eq!(Offset::parse(&offset.position()), Ok(offset));
            }
        }
    }

    #[test]
    fn debezium_resumes_inside_its_first_transaction() {
        let stored =
            json!({"lsn": 70, "lsn_proc": 70, "messageType": "INSERT", "lsn_events_processed": 2, "txId": 9});
        let offset = parse(stored).unwrap();
        let (partial, first) =
            (offset.partial.unwrap(), Place::begin(Lsn(60)).next(EventKind::Insert, Lsn(70)));
        let second = first.next(EventKind::Insert, Lsn(70));
        assert!(partial.covers(first) && partial.covers(second));
        assert!(!partial.covers(second.next(EventKind::Insert, Lsn(70))));
        assert_eq!(offset.resume_point(), Lsn(70));
    }

    #[test]
    fn an_operator_may_set_only_a_position() {
        assert_eq!(parse(json!({"lsn": 70})), Ok(Offset::at(Stage::Streaming, Lsn(70), 0)));
        assert!(parse(json!({"lsn": "0/46"})).is_err() && parse(json!({"txId": 1})).is_err());
    }
}
