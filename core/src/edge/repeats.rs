//! Requests that name the same thing again and again, and would be answered as often.

use crate::sorted::SortedSet;

use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::messages::Request;

/// How many names may have stood in a request before. Kafka answers every one of them: a request of 1 MB that names one topic
/// for its whole length has an answer of gigabytes.
const REPEATS_MAX: usize = 100;

/// Leaves out names that repeat others, behind the first hundred of them. Without those, answers are as large as what there is to
/// tell. What asks for topics and partitions needs no such bound: their handlers answer each of them once, as Kafka's do.
pub(super) fn leave_out(request: &mut Request) {
    let name = |name: &Str| name.clone();
    match request {
        Request::DescribeConfigs(request) => bound(&mut request.resources, |asked| {
            (asked.resource_type, asked.resource_name.clone(), asked.configuration_keys.clone())
        }),
        Request::DescribeGroups(request) => bound(&mut request.groups, name),
        Request::ConsumerGroupDescribe(request) => bound(&mut request.group_ids, name),
        Request::ShareGroupDescribe(request) => bound(&mut request.group_ids, name),
        Request::StreamsGroupDescribe(request) => bound(&mut request.group_ids, name),
        Request::DescribeTransactions(request) => bound(&mut request.transactional_ids, name),
        // Without topics, all that a group has committed is told.
        Request::OffsetFetch(request) => {
            bound(&mut request.groups, |group| (group.group_id.clone(), group.topics.is_some()));
        }
        Request::DescribeShareGroupOffsets(request) => {
            bound(&mut request.groups, |group| (group.group_id.clone(), group.topics.is_some()));
        }
        _ => {}
    }
}

fn bound<T, K: Ord>(asked: &mut Vec<T>, key: impl Fn(&T) -> K) {
    if asked.len() <= REPEATS_MAX {
        return;
    }
    let (mut seen, mut repeats) = (SortedSet::new(), 0);
    asked.retain(|one| {
        let is_new = seen.insert(key(one));
        repeats += usize::from(!is_new);
        is_new || repeats <= REPEATS_MAX
    });
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::vec;

    use klamm_wire::messages::describe_configs_request::DescribeConfigsResource;
    use klamm_wire::messages::{DescribeConfigsRequest, DescribeGroupsRequest};

    use super::*;

    /// Goal: who names a thing twice is answered twice, as by Kafka; who names it 100,000 times is not. What is named once is
    /// answered, however much there is.
    #[test]
    fn an_answer_is_not_multiplied() {
        let resource = |name: &str| DescribeConfigsResource {
            resource_type: 2,
            resource_name: name.into(),
            configuration_keys: None,
        };
        for (times, answered) in [(2, 2), (100, 100), (101, 101), (100_000, 101)] {
            let resources = vec![resource("t"); times];
            let mut request = Request::from(DescribeConfigsRequest { resources, ..Default::default() });
            leave_out(&mut request);
            let Request::DescribeConfigs(request) = request else { unreachable!("it stays what it is") };
            assert_eq!(request.resources.len(), answered);
        }
        let groups: Vec<Str> = (0..5000).map(|n| format!("g{}", n % 4000).as_str().into()).collect();
        let mut request = Request::from(DescribeGroupsRequest { groups, ..Default::default() });
        leave_out(&mut request);
        let Request::DescribeGroups(request) = request else { unreachable!("it stays what it is") };
        assert_eq!(request.groups.len(), 4100);
        assert_eq!((&*request.groups[3999], &*request.groups[4099]), ("g3999", "g99"));
    }
}
