//! Where nodes and clients reach each other, and how that is cut.
//!
//! Each node has a network namespace with one link to a router, and so have the clients. The router drops what it is told
//! to drop, without a word to anybody, as a packet filter does: by rules of routing, which need no module.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, TcpListener};

use nix::unistd::getpid;

use crate::home::Home;
use crate::namespaces::ip;

/// Somebody with an address: node 1 and so on, or [`CLIENTS`].
pub(crate) type Party = u8;

/// All clients together.
pub(crate) const CLIENTS: Party = 100;
/// The router's end of every link.
const ROUTER: Party = 254;
/// Where nodes listen if they have an address of their own.
const PORTS: [u16; 2] = [9092, 9093];
/// Where free ports are looked for on loopback: below those that the system gives to clients.
const LOOPBACK_PORTS: std::ops::Range<u16> = 20_000..32_000;

fn address_of(party: Party) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, party)
}

/// A network.
#[derive(Debug)]
pub(crate) struct Network {
    /// None if all are on loopback.
    router: Option<Home>,
    /// Who does not hear whom.
    cuts: BTreeSet<(Party, Party)>,
}

impl Network {
    /// Everybody is on loopback.
    pub(crate) fn loopback() -> Self {
        Self { router: None, cuts: BTreeSet::new() }
    }

    /// Links the nodes that live there, and this process, in a network of their own.
    pub(crate) fn linked(nodes: &[(Party, &Home)]) -> Result<Self, String> {
        let router = Home::new("router", true)?;
        router.run(|| {
            std::fs::write("/proc/sys/net/ipv4/ip_forward", "1")
                .map_err(|error| format!("ip_forward: {error}"))
        })?;
        let mut commands = String::from("link set lo up\n");
        let clients = (CLIENTS, getpid());
        let parties = nodes.iter().map(|(party, home)| (*party, home.id)).chain([clients]);
        for (party, thread) in parties {
            let (address, own) = (address_of(party), address_of(ROUTER));
            let _ = write!(
                commands,
                "link add to-{party} type veth peer name eth0 netns {thread}\n\
                 addr add {own}/32 dev to-{party}\n\
                 link set to-{party} up\n\
                 route add {address}/32 dev to-{party} src {own}\n"
            );
        }
        router.run(move || ip(&commands))?;
        for (party, home) in nodes {
            let commands = far_end(*party);
            home.run(move || ip(&commands))?;
        }
        ip(&far_end(CLIENTS))?;
        Ok(Self { router: Some(router), cuts: BTreeSet::new() })
    }

    /// The address of a node and its ports: for clients, and for the quorum.
    pub(crate) fn listens(
        &self,
        node: Party,
        taken: &mut BTreeSet<u16>,
    ) -> Result<(IpAddr, [u16; 2]), String> {
        if self.router.is_some() {
            return Ok((address_of(node).into(), PORTS));
        }
        let here = Ipv4Addr::LOCALHOST;
        let mut free = std::iter::repeat_with(|| fastrand::u16(LOOPBACK_PORTS))
            .take(1000)
            .filter(|port| taken.insert(*port) && TcpListener::bind((here, *port)).is_ok());
        match (free.next(), free.next()) {
            (Some(first), Some(second)) => Ok((here.into(), [first, second])),
            _ => Err("there are no free ports on the loopback interface".into()),
        }
    }

    /// From now on exactly these do not hear those: `(from, to)`. Does nothing on loopback.
    pub(crate) fn cut(&mut self, cuts: BTreeSet<(Party, Party)>) -> Result<(), String> {
        let Some(router) = &self.router else { return Ok(()) };
        let mut commands = String::new();
        let mut rule = |verb: &str, (from, to): &(Party, Party)| {
            let (from, to) = (address_of(*from), address_of(*to));
            let _ = writeln!(commands, "rule {verb} from {from} to {to} blackhole");
        };
        cuts.difference(&self.cuts).for_each(|pair| rule("add", pair));
        self.cuts.difference(&cuts).for_each(|pair| rule("del", pair));
        self.cuts = cuts;
        match commands.is_empty() {
            true => Ok(()),
            false => router.run(move || ip(&commands)),
        }
    }
}

/// How a party sets up its end of the link.
fn far_end(party: Party) -> String {
    let (address, router) = (address_of(party), address_of(ROUTER));
    format!(
        "link set lo up\n\
         addr add {address}/32 dev eth0\n\
         link set eth0 up\n\
         route add {router}/32 dev eth0\n\
         route add default via {router} src {address}\n"
    )
}
