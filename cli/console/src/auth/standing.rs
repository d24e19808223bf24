//! What a console login depends on. It is checked with every request, so removing a user or changing a password takes effect at once.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use klamm_core::node::Node;
use klamm_core::security::Principal;
use klamm_core::security::acl::{Asker, CLUSTER, Operation, ResourceType};
use klamm_core::security::sasl::{Credential, Scram};
use klamm_net::pages::NodeView;

use klamm_cli_base::connection::ClusterOptions;

use super::Admission;
use super::passwords::{connect, is_authentication_failure};
use crate::{Backend, Console, lock};

/// How often a console without a node checks a visitor's password with the brokers again.
const RECHECK: Duration = Duration::from_secs(60);

/// The SCRAM credentials of a user.
pub(super) type Credentials = Vec<(Scram, Credential)>;

/// A successful login.
pub(crate) struct Login {
    pub(crate) user: String,
    /// For the services. With `grant`, it is the access token.
    pub(crate) password: String,
    pub(crate) grant: Option<super::single_sign_on::Grant>,
    /// After a login with a certificate, in place of the password.
    pub(crate) delegation: Option<super::certificate::Delegation>,
    pub(crate) groups: klamm_access::Groups,
    /// How the cluster is reached on behalf of this user.
    pub(crate) options: ClusterOptions,
    /// Who the brokers take the console for: the user, or `User:ANONYMOUS` on a listener without SASL.
    pub(crate) asker: Asker,
    /// The cluster that the administrator of `klamm console` has chosen.
    pub(crate) cluster: Option<std::sync::Arc<crate::clusters::Cluster>>,
    /// As they were before the password was checked. Empty for a user of `PLAIN` alone, whom only a restart removes.
    credentials: Credentials,
    checked: Mutex<Instant>,
}

/// Whether a login may be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Valid,
    /// The user was removed, or has another password.
    Revoked,
    /// See [`may_act_as`].
    NotAdministrator,
    /// The node does not respond.
    Unknown,
}

impl Login {
    pub(super) fn new(
        user: String,
        password: &str,
        options: ClusterOptions,
        asker: Asker,
        credentials: Credentials,
    ) -> Self {
        Self {
            user,
            password: password.to_owned(),
            grant: None,
            cluster: None,
            delegation: None,
            groups: Default::default(),
            options,
            asker,
            credentials,
            checked: Mutex::new(Instant::now()),
        }
    }

    /// `USER:PASSWORD` for the services.
    pub(crate) fn user_info(&self) -> String {
        self.delegation.as_ref().map_or_else(
            || format!("{}:{}", self.user, self.password),
            |delegation| delegation.sender.clone(),
        )
    }

    pub(crate) async fn standing(&self, console: &Console) -> Standing {
        if self.delegation.as_ref().is_some_and(|delegation| delegation.expires_at <= Instant::now()) {
            return Standing::Revoked;
        }
        if let Some(grant) = &self.grant {
            return if Instant::now() < grant.expires_at { Standing::Valid } else { Standing::Revoked };
        }
        match &console.backend {
            Backend::Node(view) => self.at_node(view).await,
            Backend::Standalone(admission) => match **admission {
                Admission::Password(..) => Standing::Valid,
                Admission::Kafka(_) => self.at_brokers().await,
            },
        }
    }

    /// Open connections outlive a change of the password, so this tries a new one.
    async fn at_brokers(&self) -> Standing {
        if lock(&self.checked).elapsed() < RECHECK {
            return Standing::Valid;
        }
        let options = self.options.clone();
        let tried = tokio::task::spawn_blocking(move || connect(&options)).await;
        if matches!(tried, Ok(Err(failure)) if is_authentication_failure(&failure)) {
            return Standing::Revoked;
        }
        *lock(&self.checked) = Instant::now();
        Standing::Valid
    }

    async fn at_node(&self, view: &NodeView) -> Standing {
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
