//! Names that are too long for a request.

use klamm_client::admin::AdminCall;
use klamm_wire::Str;

use crate::exit::{Exit, Failure};

/// Bytes of a string on the wire. Source: Kafka's protocol guide, `STRING`.
const BYTES_MAX: usize = 32_767;

/// Refuses a name that fits into no request: a broker would hang up on it, and be asked again until the time is over.
///
/// # Errors
/// It is too long.
pub(crate) fn check(name: &Str) -> Result<(), Failure> {
    if name.len() <= BYTES_MAX {
        return Ok(());
    }
    let what = format!("a name of {} bytes is too long", name.len());
    let why =
        format!("a topic name has at most 249 characters, and other names have at most {BYTES_MAX} bytes");
    Err(Failure::new(Exit::Usage, what, why))
}

/// The known name that somebody may have meant: one letter more, less, other or exchanged for every four, or another case.
pub(crate) fn similar<'a>(name: &str, known: impl Iterator<Item = &'a Str>) -> Option<&'a Str> {
    let meant = name.to_lowercase();
    let most = 1 + meant.chars().count() / 5;
    let near =
        known.filter(|other| &***other != name).map(|other| (distance(&meant, &other.to_lowercase()), other));
    near.filter(|(distance, _)| *distance <= most).min().map(|(_, other)| other)
}

/// Letters to insert, leave out, change or exchange with their neighbour.
///
/// Source: the optimal string alignment distance.
fn distance(one: &str, other: &str) -> usize {
    let (one, other): (Vec<char>, Vec<char>) = (one.chars().collect(), other.chars().collect());
    let mut before: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=other.len()).collect();
    for (i, letter) in one.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, wanted) in other.iter().enumerate() {
            let mut least = (last[j] + usize::from(letter != wanted)).min(last[j + 1] + 1).min(row[j] + 1);
            if i > 0 && j > 0 && *letter == other[j - 1] && one[i - 1] == *wanted {
                least = least.min(before[j - 1] + 1);
            }
            row.push(least);
        }
        (before, last) = (last, row);
    }
    last[other.len()]
}

/// The same for all names in a call.
///
/// # Errors
/// One is too long.
pub(crate) fn check_call(call: &AdminCall) -> Result<(), Failure> {
    match call {
        AdminCall::CreateTopics(topics, _) => topics.iter().try_for_each(|topic| check(&topic.name)),
        AdminCall::CreatePartitions(counts, _) => counts.keys().try_for_each(check),
        AdminCall::PlacePartitions(places) => places.keys().try_for_each(check),
        AdminCall::DeleteTopics(names)
        | AdminCall::DescribeTopics(Some(names))
        | AdminCall::DescribeGroups(names)
        | AdminCall::DeleteGroups(names)
        | AdminCall::DescribeTransactions(names) => names.iter().try_for_each(check),
        AdminCall::DescribeConfigs(resources) => resources.iter().try_for_each(|it| check(&it.name)),
        AdminCall::AlterConfigs(resource, ..) => check(&resource.name),
        AdminCall::ListGroupOffsets(group)
        | AdminCall::DescribeShareGroup(group)
        | AdminCall::DescribeStreamsGroup(group)
        | AdminCall::ListShareGroupOffsets(group)
        | AdminCall::AlterShareGroupOffsets(group, _)
        | AdminCall::DeleteShareGroupOffsets(group, _)
        | AdminCall::AlterGroupOffsets(group, _)
        | AdminCall::DeleteGroupOffsets(group, _) => check(group),
        AdminCall::ListOffsets(partitions) => partitions.keys().try_for_each(|it| check(&it.topic)),
        AdminCall::DeleteRecords(partitions) => partitions.keys().try_for_each(|it| check(&it.topic)),
        AdminCall::Reassign(partitions, _) => partitions.keys().try_for_each(|it| check(&it.topic)),
        AdminCall::ElectLeaders(_, Some(partitions)) | AdminCall::ListReassignments(Some(partitions)) => {
            partitions.iter().try_for_each(|it| check(&it.topic))
        }
        AdminCall::DescribeProducers(_, partitions) => partitions.iter().try_for_each(|it| check(&it.topic)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what was meant is found, and nothing is found where nothing is near.
    #[test]
    fn typing_errors_are_understood() {
        let known = ["greetings", "orders", "orders-eu"].map(Str::from);
        let meant = |name: &str| similar(name, known.iter()).map(|name| &**name);
        for name in ["greetigns", "greeting", "Greetings"] {
            assert_eq!(meant(name), Some("greetings"), "{name}");
        }
        assert_eq!((meant("odrers"), meant("payments"), meant("orders")), (Some("orders"), None, None));
    }

    /// Goal: only what no broker could read is refused here; the rest is theirs to judge.
    #[test]
    fn names_fit_into_a_request() {
        let call = |length| AdminCall::DeleteTopics(vec!["t".into(), "x".repeat(length).as_str().into()]);
        assert!(check_call(&call(BYTES_MAX)).is_ok());
        assert_eq!(check_call(&call(BYTES_MAX + 1)).unwrap_err().exit, Exit::Usage);
    }
}
