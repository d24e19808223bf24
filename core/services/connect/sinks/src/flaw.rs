//! Injected bugs of the connectors that build on this crate, which prove the simulator's checks.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A sink takes a call with an unknown outcome for a success.
    UnknownAsWritten,
    /// A ClickHouse deduplication token names only the first record of its batch.
    TokenOfFirstRecord,
    /// The MQTT source acknowledges a message before Kafka has it.
    AcknowledgesEarly,
    /// A MongoDB source opens its stream without the resume token after an error.
    ResumesFromNow,
    /// A MongoDB source continues without a snapshot when the oplog lacks its token.
    LostOplogIgnored,
    /// The Iceberg sink writes records below the table's offsets.
    TableOffsetsIgnored,
    /// The Iceberg sink keeps its index of rows although another task has committed.
    StaleIndex,
}

impl Flaw {
    pub fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
