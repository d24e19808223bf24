//! A topic of another team, whose name begins like one of the workload's. No process may write, change or delete it.

use klamm_sim::workload::{CheckCode, Cluster, Stage, Topic};
use klamm_wire::Uuid;
use klamm_wire::messages::Request;

pub const BYSTANDER: CheckCode =
    CheckCode::new("BYSTANDER", "a service has written, changed or deleted another team's topic");

const SUFFIX: &str = "-of-another-team";

/// Adds the topic to a cluster.
pub fn with_bystander(cluster: Cluster) -> Cluster {
    let name = format!("{}{SUFFIX}", cluster.topics.first().map_or("topic", |topic| &topic.name));
    cluster.topic(Topic::new(name, 1))
}

/// Whether a request would change the topic. Replicas may be moved, and throttled for that.
pub(crate) fn is_changed_by(stage: &Stage, request: &Request) -> bool {
    let is_named = |name: &str| name.ends_with(SUFFIX);
    let has_id = |id: Uuid| {
        let mut images = (0..stage.clusters().len()).filter_map(|cluster| stage.newest_image(cluster));
        images.any(|image| image.topic_by_id(id).is_some_and(|topic| is_named(&topic.name)))
    };

    match request {
        Request::Produce(request) => {
            request.topic_data.iter().any(|topic| is_named(&topic.name) || has_id(topic.topic_id))
        }
        Request::DeleteTopics(request) => {
            request.topic_names.iter().any(|name| is_named(name))
                || request
                    .topics
                    .iter()
                    .any(|topic| topic.name.as_deref().is_some_and(is_named) || has_id(topic.topic_id))
        }
        Request::DeleteRecords(request) => request.topics.iter().any(|topic| is_named(&topic.name)),
        Request::CreatePartitions(request) => request.topics.iter().any(|topic| is_named(&topic.name)),
        Request::AlterConfigs(request) => {
            request.resources.iter().any(|resource| is_named(&resource.resource_name))
        }
        Request::IncrementalAlterConfigs(request) => request.resources.iter().any(|resource| {
            is_named(&resource.resource_name)
                && resource.configs.iter().any(|config| !config.name.ends_with(".throttled.replicas"))
        }),
        _ => false,
    }
}
