//! Cordoned log directories keep their replicas and get no new ones. The controller learns of them from heartbeats, and places no
//! new partition on a broker whose directories are all cordoned.
//!
//! Source: KIP-1066. Kafka: `LogManager.cordonedLogDirs`, `BrokerLifecycleManager.propagateDirectoryCordoned`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::{Request, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::config::{CORDONED_LOG_DIRS, Operation, check_cordoned, cordons};
use crate::connection::Call;
use crate::disk::DirIndex;
use crate::edge::Effects;
use crate::image::BROKER_RESOURCE;
use crate::node::directory::Directory;
use crate::node::store_changes::refusal;
use crate::node::{Node, Phase};
use crate::security::acl::{self, CLUSTER, ResourceType};

impl Node {
    /// Whether a directory of this broker is cordoned.
    pub(crate) fn is_cordoned(&self, dir: DirIndex) -> bool {
        let config = &self.env.config;
        let dynamic = self.env.image.overrides(&self.own_resource()).get(CORDONED_LOG_DIRS);
        let name = config.log_dir_names.get(usize::from(dir)).map_or("", |name| name);
        dynamic.or_else(|| config.given.get(CORDONED_LOG_DIRS)).is_some_and(|value| cordons(value, name))
    }

    /// The cordoned directories for a heartbeat. `None` until the broker has read its dynamic configuration, and while neither it nor
    /// its registration has any: the heartbeat then needs no version that an older controller lacks.
    pub(crate) fn cordoned_directories(&self) -> Option<Vec<Uuid>> {
        let cordoned = self.online_for_partitions().filter(|directory| self.is_cordoned(directory.index));
        let ids: Vec<Uuid> = cordoned.filter_map(Directory::id).collect();
        let registration = self.env.image.brokers.get(&self.env.config.node_id)?;
        let is_relevant = !ids.is_empty() || registration.cordoned_log_dirs.is_some();
        (self.phase >= Phase::Logs && is_relevant).then_some(ids)
    }

    /// Refuses a request that cordons a path which is not a log directory. Only the broker itself knows its paths.
    pub(crate) fn refuse_cordon(
        &mut self,
        fx: &mut Effects,
        call: &Call,
        request: &Request,
    ) -> Option<Response> {
        let own = self.own_resource().name;
        let (broker, reason) = cordon_values(request).into_iter().find_map(|(broker, value)| {
            let directories = if *broker == own { &self.env.config.log_dir_names[..] } else { &[] };
            let error = check_cordoned(value, directories).err()?;
            let reason = match *broker == own {
                true => format!("{error}"),
                false => {
                    format!("Send the paths for {CORDONED_LOG_DIRS} to broker {broker}, not to broker {own}.")
                }
            };
            Some((broker, reason))
        })?;
        // The refusal tells which paths exist.
        Some(match self.may(fx, call, acl::Operation::AlterConfigs, ResourceType::Cluster, CLUSTER) {
            true => refusal(request, broker, ErrorCode::INVALID_REQUEST, &reason),
            false => refusal(
                request,
                broker,
                ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
                "Cluster authorization failed.",
            ),
        })
    }
}

/// The brokers for which a request sets or appends cordoned directories, with the values.
fn cordon_values(request: &Request) -> Vec<(&Str, &Str)> {
    let is_key = |kind: i8, broker: &str, key: &str| {
        kind == BROKER_RESOURCE && !broker.is_empty() && key == CORDONED_LOG_DIRS
    };
    let mut values = Vec::new();
    match request {
        Request::AlterConfigs(request) => {
            for it in &request.resources {
                let set =
                    it.configs.iter().filter(|set| is_key(it.resource_type, &it.resource_name, &set.name));
                values.extend(set.filter_map(|set| Some((&it.resource_name, set.value.as_ref()?))));
            }
        }
        Request::IncrementalAlterConfigs(request) => {
            let adds = [Operation::Set as i8, Operation::Append as i8];
            for it in &request.resources {
                let set = it.configs.iter().filter(|set| {
                    adds.contains(&set.config_operation)
                        && is_key(it.resource_type, &it.resource_name, &set.name)
                });
                values.extend(set.filter_map(|set| Some((&it.resource_name, set.value.as_ref()?))));
            }
        }
        _ => {}
    }
    values
}
