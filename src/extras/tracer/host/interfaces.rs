//! The network interfaces of a host, `lo` and `eth0`, as `ioctl` and netlink describe them.
use distlab_protocols::sockets::Address;
use nix::errno::Errno;
use nix::libc::*;

use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::Host;
use super::sockets::address_bytes;

/// The requests of `ioctl` that read or change network interfaces.
pub const INTERFACE_REQUESTS: std::ops::RangeInclusive<u32> = 0x8910..=0x89ff;

/// The port id of every netlink socket. That of the kernel is 0.
pub const NETLINK_PORT: u32 = 2;

/// The part of a netlink request that decides its answer: the header and the address family.
pub type NetlinkRequest = [u8; HEADER_BYTES + 1];

const HEADER_BYTES: usize = size_of::<nlmsghdr>();
pub const NETMASK: u32 = 0xffff_0000;
const MTU: u32 = 65_536;

struct Interface {
    index: u32,
    name: &'static str,
    ip: u32,
    flags: i32,
    hardware: u16,
    scope: u8,
}

fn interfaces(ip: u32) -> impl Iterator<Item = Interface> {
    let loopback = Interface {
        index: 1,
        name: "lo\0",
        ip: INADDR_LOOPBACK,
        flags: IFF_UP | IFF_RUNNING | IFF_LOOPBACK,
        hardware: ARPHRD_LOOPBACK,
        scope: RT_SCOPE_HOST,
    };
    let ethernet = Interface {
        index: 2,
        name: "eth0\0",
        ip: ip + u32::from(ip == INADDR_LOOPBACK), // with that address alone, glibc would resolve no names
        flags: IFF_UP | IFF_RUNNING | IFF_BROADCAST,
        hardware: ARPHRD_ETHER,
        scope: RT_SCOPE_UNIVERSE,
    };
    [loopback, ethernet].into_iter()
}

fn padded(bytes: &[u8], length: usize) -> Vec<u8> {
    [bytes, &vec![0; length - bytes.len()]].concat()
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let bytes = [[4 + value.len() as u16, kind].map(u16::to_le_bytes).as_flattened(), value].concat();
    padded(&bytes, bytes.len().next_multiple_of(4))
}

impl Interface {
    /// Returns an address that is unique in the cluster, since servers derive their ids from it.
    fn hardware_address(&self) -> Vec<u8> {
        if self.hardware == ARPHRD_LOOPBACK {
            vec![0; 6]
        } else {
            [&[2, 0], &self.ip.to_be_bytes()[..]].concat()
        }
    }

    /// Returns an `ifinfomsg` with its attributes.
    fn link_message(&self) -> Vec<u8> {
        let header = [u32::from(self.hardware) << 16, self.index, self.flags as u32, 0];
        [
            header.map(u32::to_le_bytes).concat(),
            attribute(IFLA_IFNAME, self.name.as_bytes()),
            attribute(IFLA_MTU, &MTU.to_le_bytes()),
            attribute(IFLA_ADDRESS, &self.hardware_address()),
        ]
        .concat()
    }

    /// Returns an `ifaddrmsg` with its attributes.
    fn address_message(&self) -> Vec<u8> {
        [
            vec![AF_INET as u8, NETMASK.count_ones() as u8, IFA_F_PERMANENT as u8, self.scope],
            self.index.to_le_bytes().into(),
            attribute(IFA_ADDRESS, &self.ip.to_be_bytes()),
            attribute(IFA_LOCAL, &self.ip.to_be_bytes()),
            attribute(IFA_LABEL, self.name.as_bytes()),
        ]
        .concat()
    }

    /// Returns the `ifreq` that answers a request of `ioctl`, if that only reads a known property.
    fn answer(&self, request: u64) -> Option<Vec<u8>> {
        let address = |ip| address_bytes(Address { ip, port: 0 });
        let value = match request {
            SIOCGIFADDR | SIOCGIFDSTADDR => address(self.ip),
            SIOCGIFBRDADDR => address(self.ip | !NETMASK),
            SIOCGIFNETMASK => address(NETMASK),
            SIOCGIFHWADDR => [self.hardware.to_le_bytes().into(), self.hardware_address()].concat(),
            SIOCGIFINDEX | SIOCGIFNAME => self.index.to_le_bytes().into(),
            SIOCGIFFLAGS => self.flags.to_le_bytes().into(),
            SIOCGIFMTU => MTU.to_le_bytes().into(),
            SIOCGIFMETRIC | SIOCGIFTXQLEN => Vec::new(),
            _ => return None,
        };
        Some(padded(&[padded(self.name.as_bytes(), IFNAMSIZ), value].concat(), size_of::<ifreq>()))
    }
}

/// Returns the answer of the host with the address `ip`, if a request lists links, addresses or routes.
pub fn netlink_answer(request: &NetlinkRequest, ip: u32) -> Option<Vec<u8>> {
    let [kind, flags] = [4, 6].map(|offset| u16::from_le_bytes([request[offset], request[offset + 1]]));
    let message = |kind: u16, body: Vec<u8>| {
        let start = [(HEADER_BYTES + body.len()) as u32, u32::from(kind) | (NLM_F_MULTI as u32) << 16];
        [start.map(u32::to_le_bytes).as_flattened(), &request[8..12], &NETLINK_PORT.to_le_bytes(), &body]
            .concat()
    };
    let entries = match kind {
        _ if i32::from(flags) & NLM_F_DUMP == 0 => return None,
        RTM_GETLINK => interfaces(ip).flat_map(|link| message(RTM_NEWLINK, link.link_message())).collect(),
        RTM_GETADDR if i32::from(request[HEADER_BYTES]) != AF_INET6 => {
            interfaces(ip).flat_map(|link| message(RTM_NEWADDR, link.address_message())).collect()
        }
        RTM_GETADDR | RTM_GETROUTE => Vec::new(),
        _ => return None,
    };
    Some([entries, message(NLMSG_DONE as u16, vec![0; 4])].concat())
}

impl Host {
    /// Handles one of the [`INTERFACE_REQUESTS`].
    pub(super) fn describe_interface(&mut self, tracer: &Tracer, call: &Call) -> Result<()> {
        let (request, address) = (u64::from(call.arguments()[1] as u32), call.arguments()[2]);
        if request == SIOCGIFCONF {
            let (size, buffer) = call.read_pair(address)?;
            let room = if buffer == 0 { usize::MAX } else { size as u32 as usize / size_of::<ifreq>() };
            let list: Vec<_> = interfaces(self.ip)
                .take(room)
                .filter_map(|link| link.answer(SIOCGIFADDR))
                .flatten()
                .collect();
            call.write(buffer, &list)?;
            return call.write(address, &(list.len() as u32).to_le_bytes()).and_then(|()| call.finish(0));
        }
        let asked: [u8; IFNAMSIZ + 4] = call.read(address)?;
        let is_meant = |link: &Interface| match request {
            SIOCGIFNAME => asked.ends_with(&link.index.to_le_bytes()),
            _ => asked.starts_with(link.name.as_bytes()),
        };
        match interfaces(self.ip).find(is_meant).ok_or(Errno::ENODEV)?.answer(request) {
            Some(answer) => call.write(address, &answer).and_then(|()| call.finish(0)),
            None => self.lack(tracer, "control of a network interface", Errno::EOPNOTSUPP),
        }
    }
}
