//! Logins to a console that runs without a node.

use std::sync::Arc;

use klamm_cli_base::connection::ClusterOptions;
use klamm_cli_base::exit::Failure;
use klamm_core::security::Principal;
use klamm_core::security::acl::{Asker, Host};
use ring::digest::{SHA256, digest};

use super::door::Door;
use super::passwords::{check_at_broker, refused};
use super::standing::Login;
use crate::clusters::Cluster;

/// The only user of a console with its own password.
pub(crate) const ADMINISTRATOR: &str = "admin";

/// Who may use the console.
#[derive(Clone)]
pub(crate) enum Admission {
    /// Visitors who know this password. They all use these client settings.
    Password(String, Vec<Arc<Cluster>>),
    /// The users of the cluster, each with their own credentials.
    Kafka(Door),
}

impl Login {
    pub(crate) fn of_administrator(password: &str, cluster: &Arc<Cluster>) -> Self {
        let asker = Asker { principal: Principal::user(ADMINISTRATOR), host: Host::Any };
        let mut login = Self::new(ADMINISTRATOR.into(), password, cluster.options.clone(), asker, Vec::new());
        login.cluster = Some(cluster.clone());
        login
    }
}

impl Admission {
    /// Admits the users of the cluster that these options describe.
    pub(crate) fn kafka(options: &ClusterOptions) -> Result<Self, Failure> {
        Door::of_client(options).map(Self::Kafka)
    }

    /// May block.
    pub(super) fn check(&self, user: String, password: &str) -> Result<Login, Failure> {
        match self {
            Self::Kafka(door) => check_at_broker(std::slice::from_ref(door), user, Vec::new(), password),
            Self::Password(expected, clusters) => {
                // The time of a comparison of digests reveals nothing about the password.
                let [given, expected] = [password, expected].map(|text| digest(&SHA256, text.as_bytes()));
                if given.as_ref() != expected.as_ref() || user != ADMINISTRATOR {
                    return Err(refused());
                }
                Ok(Login::of_administrator(password, &clusters[0]))
            }
        }
    }
}
