//! The names of the models' properties in `-o json`, which stay the same when their text for people changes.

/// The text of a property, and its released name. Other properties have their text as their name.
const RELEASED: &[(&str, &str)] = &[
    ("a log is truncated", "a log is cut"),
    ("a stable offset has no pending transactional commit", "a stable offset is not overtaken"),
    ("a transaction is visible completely or not at all", "a transaction shows as a whole or not at all"),
    ("a transaction times out", "a transaction takes too long"),
    ("another broker becomes leader", "another broker leads"),
    ("a second leader is elected", "another leader follows"),
    ("each batch is in the log once and in order", "batches are there once, in order"),
    ("each member owns a partition", "each member has its part"),
    ("only committed records are visible", "nothing shows that was not committed"),
    ("one member owns all partitions", "one member has everything"),
    ("only the partition's owner commits its offset", "only the owner moves the group on"),
    ("no record is duplicated", "records are there once"),
    ("a record is committed", "something is committed"),
    ("a retried batch is acknowledged", "something was sent again and is acknowledged"),
    (
        "the coordinator crashes after the decision, before all markers are written",
        "the coordinator dies when the end is decided and not everywhere",
    ),
    ("the partition gets a new owner", "the partition changes hands"),
    ("acknowledged batches are never lost", "what is acknowledged stays"),
    ("committed records are never lost", "what is committed stays"),
    ("no transaction hangs", "what was begun is ended"),
    ("visible records stay visible", "what was shown stays"),
    ("every ISR member has all committed records", "who is in sync has what is committed"),
    ("the group makes progress", "work goes on"),
];

/// The value for the fields `property` and `unreached`.
pub(super) fn json_name(property: &str) -> &str {
    RELEASED.iter().find(|(text, _)| *text == property).map_or(property, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: rewording a property without updating the table would change its JSON name, and fails here.
    #[test]
    fn every_released_name_belongs_to_a_property() {
        let properties: Vec<&str> =
            klamm_check::all().iter().flat_map(klamm_check::Subject::properties).collect();
        for (text, _) in RELEASED {
            assert!(properties.contains(text), "{text}");
        }
    }
}
