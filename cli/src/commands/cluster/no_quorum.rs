//! What `klamm cluster status` can find out when no active controller responds: which voters are reachable.

use std::collections::BTreeSet;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use klamm_client::admin::{ClusterBroker, ConfigResource, ConfigResourceType};
use klamm_client::operations::quorum::majority;
use serde_json::{Value, json};

use crate::connection::AdminSession;
use crate::topic_configs::value;

/// How long a name lookup and a connection may take.
const CONNECT: Duration = Duration::from_secs(1);

/// A controller from a broker's configuration.
struct Controller {
    /// `controller.quorum.bootstrap.servers` has no ids.
    id: Option<i32>,
    address: String,
    is_reachable: bool,
}

/// The nodes as seen from this host.
#[derive(Default)]
pub(super) struct Reachability {
    /// Empty if no broker reveals its configuration.
    controllers: Vec<Controller>,
    unreachable_brokers: BTreeSet<i32>,
}

impl Reachability {
    /// Reads the controllers' addresses from a broker, and connects to each.
    pub(super) fn probe(admin: &mut AdminSession, brokers: &[ClusterBroker]) -> Self {
        let open = accept(brokers.iter().map(|broker| format!("{}:{}", broker.host, broker.port)).collect());
        let listening: Vec<_> =
            brokers.iter().zip(open).filter(|(_, open)| *open).map(|(it, _)| it).collect();
        let configured = listening.iter().filter(|it| !it.is_fenced).find_map(|it| configured(admin, it.id));
        let mut controllers: Vec<Controller> =
            configured.unwrap_or_default().split(',').filter_map(parse).collect();
        let open = accept(controllers.iter().map(|it| it.address.clone()).collect());
        for (controller, open) in controllers.iter_mut().zip(open) {
            // A firewall may hide the controller port of a node whose broker port is open.
            controller.is_reachable = open || listening.iter().any(|broker| Some(broker.id) == controller.id);
        }
        let closed = brokers.iter().filter(|broker| !listening.contains(broker));
        let mut found = Self { controllers, unreachable_brokers: closed.map(|broker| broker.id).collect() };
        if !found.lacks_majority() {
            found.exclude_frozen(admin, brokers);
        }
        found
    }

    /// A frozen process still accepts connections. That shows only where the controller is also a broker.
    fn exclude_frozen(&mut self, admin: &mut AdminSession, brokers: &[ClusterBroker]) {
        let Some(responsive) = admin.describe_apis_soon().ok().filter(|it| !it.is_empty()) else { return };
        for broker in brokers.iter().filter(|it| !it.is_fenced && !responsive.contains_key(&it.id)) {
            self.unreachable_brokers.insert(broker.id);
            self.controllers
                .iter_mut()
                .filter(|it| it.id == Some(broker.id))
                .for_each(|it| it.is_reachable = false);
        }
    }

    /// Whether a broker is down or frozen. Without a controller it is not fenced for that.
    pub(super) fn is_unreachable(&self, broker: i32) -> bool {
        self.unreachable_brokers.contains(&broker)
    }

    fn reachable(&self) -> usize {
        self.controllers.iter().filter(|controller| controller.is_reachable).count()
    }

    /// Whether too few controllers are reachable for an election.
    pub(super) fn lacks_majority(&self) -> bool {
        !self.controllers.is_empty() && self.reachable() < majority(self.controllers.len())
    }

    /// For example `no controller quorum: 1 of 3 voters reachable`.
    pub(super) fn summary(&self) -> String {
        let state = if self.lacks_majority() { "no controller quorum" } else { "no active controller" };
        let noun = if self.controllers.iter().all(|it| it.id.is_some()) {
            "voters"
        } else {
            "bootstrap controllers"
        };
        match self.controllers.len() {
            0 => state.to_owned(),
            all => format!("{state}: {} of {all} {noun} reachable", self.reachable()),
        }
    }

    /// One sentence for each controller that is not reachable.
    pub(super) fn warnings(&self) -> Vec<String> {
        let warning = |Controller { id, address, .. }: &Controller| match id {
            Some(id) => format!("Voter {id} at {address} is not reachable from this host."),
            None => format!("The controller at {address} is not reachable from this host."),
        };
        self.controllers.iter().filter(|controller| !controller.is_reachable).map(warning).collect()
    }

    pub(super) fn as_json(&self) -> Value {
        let entry =
            |it: &Controller| json!({ "id": it.id, "address": it.address, "reachable": it.is_reachable });
        self.controllers.iter().map(entry).collect()
    }
}

/// The list of controllers in a broker's configuration.
fn configured(admin: &mut AdminSession, broker: i32) -> Option<String> {
    let resource = ConfigResource { kind: ConfigResourceType::Broker, name: broker.to_string().into() };
    let entries = admin.describe_configs_soon(vec![resource]).ok()?.into_values().next()?.ok()?;
    let lists =
        ["controller.quorum.voters", "controller.quorum.bootstrap.servers"].map(|key| value(&entries, key));
    lists.into_iter().flatten().find(|list| !list.trim().is_empty()).map(|list| list.to_string())
}

/// Reads `ID@HOST:PORT` or `HOST:PORT`.
fn parse(text: &str) -> Option<Controller> {
    let (id, address) =
        text.split_once('@').map_or((None, text), |(id, address)| (id.trim().parse().ok(), address));
    let address = address.trim().to_owned();
    (!address.is_empty()).then_some(Controller { id, address, is_reachable: false })
}

/// Which of these addresses accept a TCP connection. All are tried at the same time.
fn accept(addresses: Vec<String>) -> Vec<bool> {
    let mut open = vec![false; addresses.len()];
    let (sender, connected) = mpsc::channel();
    for (index, address) in addresses.into_iter().enumerate() {
        let sender = sender.clone();
        std::thread::spawn(move || {
            let mut resolved = address.to_socket_addrs().into_iter().flatten();
            if resolved.any(|address| TcpStream::connect_timeout(&address, CONNECT).is_ok()) {
                // The receiver is gone once the time is up.
                let _ = sender.send(index);
            }
        });
    }
    drop(sender);
    let deadline = Instant::now() + CONNECT;
    while let Ok(index) = connected.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
        open[index] = true;
    }
    open
}
