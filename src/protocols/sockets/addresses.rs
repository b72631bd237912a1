//! The addresses that users choose for hosts, and the ports of hosts that share one address.
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use distlab_sim::NodeId;

use super::packet::{ANY, Address, address_of, is_loopback, node_at};
use super::socket::Transport;

/// The addresses of a cluster's hosts. By default each has that of [`address_of`]. Clones share their ports.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Addresses(Scheme);

#[derive(Clone, Default)]
enum Scheme {
    #[default]
    Numbered,
    Chosen(Arc<Chosen>),
    Shared(u32, Arc<Mutex<SharedPorts>>),
}

struct Chosen {
    ips: BTreeMap<NodeId, u32>,
    nodes: BTreeMap<u32, NodeId>,
}

impl Addresses {
    /// Gives some hosts an address of their own. The addresses must be distinct, and outside of 127.0.0.0/8.
    pub fn chosen(ips: BTreeMap<NodeId, u32>) -> Self {
        let nodes = ips.iter().map(|(node, ip)| (*ip, *node)).collect();
        Self(Scheme::Chosen(Arc::new(Chosen { ips, nodes })))
    }

    /// Makes all hosts share `ip` and the loopback addresses, as the processes of one machine do. A packet goes
    /// to the host that last used its port.
    pub fn shared(ip: u32) -> Self {
        Self(Scheme::Shared(ip, Arc::default()))
    }

    /// Returns the address of a host.
    pub fn of(&self, node: NodeId) -> u32 {
        match &self.0 {
            Scheme::Numbered => address_of(node),
            Scheme::Chosen(chosen) => chosen.ips.get(&node).copied().unwrap_or(address_of(node)),
            Scheme::Shared(ip, _) => *ip,
        }
    }

    /// Returns the host that gets the packets from `sender` to `address`. That host may not exist.
    pub(super) fn receiver(&self, sender: NodeId, transport: Transport, address: Address) -> Option<NodeId> {
        match &self.0 {
            Scheme::Shared(ip, _) if address.ip != *ip && !is_loopback(address.ip) => None,
            Scheme::Shared(..) => Some(self.shared_ports()?.owner(transport, address).unwrap_or(sender)),
            _ if is_loopback(address.ip) => Some(sender),
            Scheme::Numbered => node_at(address.ip),
            Scheme::Chosen(chosen) => {
                let numbered = node_at(address.ip).filter(|node| !chosen.ips.contains_key(node));
                numbered.or_else(|| chosen.nodes.get(&address.ip).copied())
            }
        }
    }

    /// Returns the table of ports, if the hosts share one.
    pub(super) fn shared_ports(&self) -> Option<MutexGuard<'_, SharedPorts>> {
        let Scheme::Shared(_, ports) = &self.0 else { return None };
        Some(ports.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The way in which a host got a port.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PortUse {
    /// The program named the port. It never becomes ephemeral, so that the program can bind it after a restart.
    Named,
    /// The program bound port 0.
    Ephemeral,
    /// The port is the source of one outgoing connection.
    Connection,
}

/// A host's use of a port. It stays after the port is closed, so that faults of the host still affect the port.
struct Claim {
    node: NodeId,
    usage: PortUse,
    is_open: bool,
}

/// The claims of all hosts, by protocol and port, and then by address.
#[derive(Default)]
pub(super) struct SharedPorts(BTreeMap<(Transport, u16), BTreeMap<u32, Claim>>);

impl SharedPorts {
    fn claims(&self, transport: Transport, address: Address) -> impl Iterator<Item = &Claim> {
        let all = self.0.get(&(transport, address.port)).into_iter().flatten();
        all.filter(move |(ip, _)| overlaps(**ip, address.ip)).map(|(_, claim)| claim)
    }

    fn owner(&self, transport: Transport, address: Address) -> Option<NodeId> {
        self.claims(transport, address).next().map(|claim| claim.node)
    }

    /// Returns `true` if a host other than `node` uses `address`.
    pub(super) fn is_taken(&self, node: NodeId, transport: Transport, address: Address) -> bool {
        self.claims(transport, address).any(|claim| claim.is_open && claim.node != node)
    }

    /// Returns `true` if `port` may become an ephemeral port.
    pub(super) fn is_spare(&self, transport: Transport, port: u16) -> bool {
        let mut claims = self.claims(transport, Address { ip: ANY, port });
        claims.all(|claim| !claim.is_open && claim.usage != PortUse::Named)
    }

    pub(super) fn claim(&mut self, node: NodeId, transport: Transport, address: Address, usage: PortUse) {
        let claims = self.0.entry((transport, address.port)).or_default();
        claims.retain(|ip, claim| claim.is_open || !overlaps(*ip, address.ip));
        claims.insert(address.ip, Claim { node, usage, is_open: true });
    }

    /// Closes a claim of `node`, if its usage is one of `usages`.
    pub(super) fn close(&mut self, node: NodeId, transport: Transport, address: Address, usages: &[PortUse]) {
        let claim = self.0.get_mut(&(transport, address.port)).and_then(|claims| claims.get_mut(&address.ip));
        if let Some(claim) = claim.filter(|claim| claim.node == node && usages.contains(&claim.usage)) {
            claim.is_open = false;
        }
    }

    pub(super) fn close_all(&mut self, node: NodeId) {
        for claim in self.0.values_mut().flat_map(BTreeMap::values_mut) {
            claim.is_open &= claim.node != node;
        }
    }
}

/// Returns `true` if sockets that are bound to these addresses would compete for packets.
pub(super) const fn overlaps(a: u32, b: u32) -> bool {
    a == b || a == ANY || b == ANY
}
