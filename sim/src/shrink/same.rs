//! Whether two runs fail in the same way.

use klamm_core::types::{OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC};

use crate::checkers::Violation;

/// So many words say what is wrong; behind them stand names and details.
const WORDS: usize = 6;

/// Whether two failures are of the same check, about an object of the same kind: a partition of the workload, of the metadata log or
/// of a coordinator, a record, a group, a node. Which one it is depends on how many there are.
pub(super) fn is_alike(one: &Violation, other: &Violation) -> bool {
    one.code() == other.code() && kind(one.subject()) == kind(other.subject())
}

/// Whether two failures say the same about it.
pub(super) fn is_said_alike(one: &Violation, other: &Violation) -> bool {
    words(&one.sentence) == words(&other.sentence)
}

/// What an object's name begins with, without its numbers. Coordinators write their partitions in the same way.
fn kind(object: &str) -> &str {
    let end = object.find(|char: char| !char.is_ascii_alphabetic() && char != '_');
    match &object[..end.unwrap_or(object.len())] {
        TRANSACTION_TOPIC | SHARE_TOPIC => OFFSETS_TOPIC,
        kind => kind,
    }
}

/// The first words without names, numbers and signs.
fn words(sentence: &str) -> Vec<&str> {
    let is_word = |word: &&str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
    let words = sentence.split(' ').map(|word| word.trim_end_matches([':', ',', ';', '.']));
    words.filter(is_word).take(WORDS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::Check;
    use crate::clock::Time;

    #[test]
    fn numbers_make_no_difference_and_words_do() {
        let of = |check, object: &str, sentence: &str| Violation::new(check, Time(5), object, sentence);
        let one = of(Check::Ack, "t0-1", "n2 takes 3 for committed; 1 replicas hold it, and 2 must");
        let smaller = of(Check::Ack, "t0-0", "n0 takes 1 for committed; 1 replicas hold it, and 2 must");
        let is_same = |other| is_alike(&one, other) && is_said_alike(&one, other);
        assert!(is_same(&smaller));
        let others = [
            of(Check::Div, "t0-1", "n2 takes 3 for committed; 1 replicas hold it, and 2 must"),
            of(
                Check::Ack,
                "__cluster_metadata-0",
                "n2 takes 3 for committed; 1 replicas hold it, and 2 must",
            ),
            of(Check::Ack, "t0-1", "n2 leads in epoch 3: n2 ends at 0 and [0, 2) of epoch 1 was committed"),
        ];
        assert!(others.iter().all(|other| !is_same(other)));
    }
}
