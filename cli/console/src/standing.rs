//! What a console login depends on. It is checked with every request, so removing a user or changing a password takes effect at once.

use klamm_core::node::Node;
use klamm_core::security::Principal;
use klamm_core::security::acl::{Asker, CLUSTER, Operation, ResourceType};
use klamm_core::security::sasl::{Credential, Scram};
use klamm_net::pages::NodeView;

use klamm_cli_base::connection::ClusterOptions;

/// The SCRAM credentials of a user.
pub(super) type Credentials = Vec<(Scram, Credential)>;

/// A successful login.
pub(super) struct Login {
    pub(super) user: String,
    /// How the cluster is reached on behalf of this user.
    pub(super) options: ClusterOptions,
    /// Who the brokers take the console for: the user, or `User:ANONYMOUS` on a listener without SASL.
    pub(super) asker: Asker,
    /// As they were before the password was checked. Empty for a user of `PLAIN` alone, whom only a restart removes.
    pub(super) credentials: Credentials,
}

/// Whether a login may be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Valid,
    /// The user was removed, or has another password.
    Revoked,
    /// See [`may_act_as`].
    NotAdministrator,
    /// The node does not respond.
    Unknown,
}

impl Login {
    pub(super) async fn standing(&self, view: &NodeView) -> Standing {
        let (user, asker) = (self.user.clone(), self.asker.clone());
        match view.look(move |node| (credentials(node, &user), may_act_as(node, &user, &asker))).await {
            None => Standing::Unknown,
            Some((now, _)) if now != self.credentials => Standing::Revoked,
            Some((_, false)) => Standing::NotAdministrator,
            Some((_, true)) => Standing::Valid,
        }
    }
}

pub(super) fn credentials(node: &Node, user: &str) -> Credentials {
    Scram::ALL.into_iter().filter_map(|scram| Some((scram, node.image().credential(scram, user)?))).collect()
}

/// Brokers cannot apply a user's ACLs to an anonymous connection. So only users who could grant themselves any ACL may use one.
pub(super) fn may_act_as(node: &Node, user: &str, asker: &Asker) -> bool {
    let own = Asker { principal: Principal::user(user), host: asker.host.clone() };
    own == *asker || node.permits(&own, Operation::Alter, ResourceType::Cluster, CLUSTER)
}
