//! The addresses of hosts, and the packets that they exchange.
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, NodeId};

use super::socket::Transport;
use crate::tcp::{Kind, Segment};

/// The wildcard address 0.0.0.0.
pub(super) const ANY: u32 = 0;
/// The address 127.0.0.1.
pub(super) const LOCALHOST: u32 = 0x7f00_0001;
/// The network 127.77.0.0/16, which holds all hosts.
const HOSTS: u32 = 0x7f4d_0000;
/// The number of hosts whose addresses differ only in the last byte.
const SUBNET_SIZE: u32 = 250;
/// The maximum number of hosts.
pub const MAX_HOSTS: u32 = 256 * SUBNET_SIZE;

/// Returns the IPv4 address of a node: 127.77.0.1 for the first one.
pub const fn address_of(node: NodeId) -> u32 {
    HOSTS | (node.0 / SUBNET_SIZE) << 8 | (node.0 % SUBNET_SIZE + 1)
}

/// Returns the node that would have the address `ip`. That node may not exist.
pub(super) fn node_at(ip: u32) -> Option<NodeId> {
    let (subnet, last) = (ip >> 8 & 0xff, ip & 0xff);
    let is_host = ip >> 16 == HOSTS >> 16 && (1..=SUBNET_SIZE).contains(&last);
    is_host.then(|| NodeId(subnet * SUBNET_SIZE + last - 1))
}

/// Returns `true` if `ip` is a loopback address outside the network of the hosts.
pub(super) const fn is_loopback(ip: u32) -> bool {
    ip >> 24 == 127 && ip >> 16 != HOSTS >> 16
}

/// An IPv4 address and a port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    /// The address as a big-endian number.
    pub ip: u32,
    /// The port, or 0 for none.
    pub port: u16,
}

/// The source and the destination of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Route {
    /// The sender.
    pub source: Address,
    /// The receiver.
    pub destination: Address,
}

impl Route {
    /// Returns the route of a response.
    pub(super) const fn reversed(self) -> Self {
        Self { source: self.destination, destination: self.source }
    }
}

/// An IP packet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Packet {
    /// A TCP segment. Its kind comes first, because traces use it as the label.
    Tcp((Kind, Route, Segment)),
    /// A UDP datagram.
    Datagram {
        /// The sender and the receiver.
        route: Route,
        /// The payload.
        bytes: Bytes,
        /// Whether the sender's socket is connected. Only such a socket learns of a closed port.
        connected: bool,
    },
    /// The ICMP response to a datagram for a closed port.
    PortUnreachable {
        /// The closed port, and the sender of the datagram.
        route: Route,
    },
}

impl Packet {
    /// Returns the sender and the receiver.
    pub const fn route(&self) -> Route {
        match self {
            Self::Tcp((_, route, _)) | Self::Datagram { route, .. } | Self::PortUnreachable { route } => {
                *route
            }
        }
    }

    pub(super) const fn transport(&self) -> Transport {
        if matches!(self, Self::Tcp(_)) { Transport::Tcp } else { Transport::Udp }
    }

    /// Returns the size on the wire in bytes, including the headers.
    pub fn size(&self) -> u64 {
        match self {
            Self::Tcp((_, _, segment)) => 40 + segment.payload.len(),
            Self::Datagram { bytes, .. } => 28 + bytes.len() as u64,
            Self::PortUnreachable { .. } => 56,
        }
    }

    /// Returns the response of a host that has no socket for this packet, if there is one.
    pub fn refusal(&self) -> Option<Self> {
        let route = self.route().reversed();
        match self {
            Self::Tcp((kind, _, segment)) if !kind.is_reset() => {
                let (kind, segment) = crate::tcp::refusal(*kind, segment);
                Some(Self::Tcp((kind, route, segment)))
            }
            Self::Datagram { connected: true, .. } => Some(Self::PortUnreachable { route }),
            _ => None,
        }
    }
}

/// Hashes only the kind. Bytes and sizes stay out of fingerprints, because TLS libraries draw random numbers
/// that the simulator does not control.
impl Hash for Packet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u8(match self {
            Self::Tcp((kind, ..)) => *kind as u8,
            Self::Datagram { .. } => 16,
            Self::PortUnreachable { .. } => 17,
        });
    }
}
