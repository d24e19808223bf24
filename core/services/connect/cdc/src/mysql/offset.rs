//! The source offset, in Debezium's format.

use klamm_connect_api::Position;
use klamm_wire::Str;
use serde_json::Value as Json;

use super::gtid::GtidSet;
use super::mariadb::GtidPosition;

/// Where the binlog is read from: between two transactions, or at the start of the one that is partly delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Offset {
    pub(super) file: Str,
    pub(super) position: u64,
    /// The transactions before the position. `None` if the server had no GTIDs at the snapshot.
    pub(super) gtids: Option<GtidSet>,
    pub(super) mariadb_gtids: Option<GtidPosition>,
    /// The delivered events of the transaction, counted from its `BEGIN`.
    pub(super) events: u64,
    /// The delivered rows of the next event. Only Debezium stops inside an event.
    pub(super) rows: u64,
    pub(super) server_id: u32,
    pub(super) seconds: i64,
    /// Whether the snapshot at this position is incomplete.
    pub(super) is_in_snapshot: bool,
    /// The id of the last entry of the schema history that applies. An offset of Debezium has none.
    pub(super) history: Option<Str>,
}

impl Offset {
    pub(super) fn parse(fields: &Position) -> Result<Self, String> {
        let field = |name: &str| {
            fields.iter().find(|(key, _)| **key == *name).map_or(&Json::Null, |(_, value)| value)
        };
        let number = |name: &str| match field(name) {
            Json::Null => Ok(None),
            value => (value.as_u64().or_else(|| value.as_str()?.parse().ok()))
                .map(Some)
                .ok_or_else(|| format!("The field {name} of the offset must be a non-negative integer")),
        };
        let is_set = |name| {
            field(name) == &Json::Bool(true) || matches!(field(name).as_str(), Some("true" | "INITIAL"))
        };
        let mariadb_gtids = field("gtids").as_str().and_then(GtidPosition::parse);
        Ok(Self {
            file: field("file").as_str().ok_or("The offset must have the field file, a string")?.into(),
            position: number("pos")?.ok_or("The offset must have the field pos")?,
            gtids: field("gtids").as_str().filter(|_| mariadb_gtids.is_none()).map(str::parse).transpose()?,
            mariadb_gtids,
            events: number("event")?.unwrap_or(0),
            rows: number("row")?.unwrap_or(0),
            server_id: number("server_id")?.and_then(|id| id.try_into().ok()).unwrap_or(0),
            seconds: field("ts_sec").as_i64().unwrap_or(0),
            is_in_snapshot: is_set("snapshot") && !is_set("snapshot_completed"),
            history: field("history").as_str().map(Str::from),
        })
    }

    pub(super) fn fields(&self) -> Position {
        let unless_zero = |number: u64| (number != 0).then(|| number.into());
        let fields: [(&str, Option<Json>); 9] = [
            ("ts_sec", Some(self.seconds.into())),
            ("file", Some((*self.file).into())),
            ("pos", Some(self.position.into())),
            ("gtids", self.mariadb_start().or(self.gtids.as_ref().map(GtidSet::to_string)).map(Json::from)),
            ("row", unless_zero(self.rows)),
            ("server_id", unless_zero(self.server_id.into())),
            ("event", unless_zero(self.events)),
            ("snapshot", self.is_in_snapshot.then(|| "INITIAL".into())),
            ("history", self.history.as_deref().map(Json::from)),
        ];
        fields.into_iter().filter_map(|(name, value)| Some((name.into(), value?))).collect()
    }

    /// The GTIDs, unless they are too few to say where to continue.
    pub(super) fn usable_gtids(&self) -> Option<&GtidSet> {
        self.gtids.as_ref().filter(|gtids| !gtids.is_empty())
    }

    pub(super) fn mariadb_start(&self) -> Option<String> {
        self.mariadb_gtids.as_ref().filter(|gtids| !gtids.is_empty()).map(GtidPosition::to_string)
    }

    /// Moves to a position between two transactions.
    pub(super) fn move_to(&mut self, file: &Str, position: u64) {
        (self.file, self.position, self.events, self.rows) = (file.clone(), position, 0, 0);
    }
}

/// A key that sorts the names of binlog files, whose numbers can outgrow their width.
pub(super) fn file_order(file: &str) -> (usize, &str) {
    (file.len(), file)
}
