//! The options of simulated sockets. Those that the stack lacks are only stored, since programs read them back.
use std::collections::BTreeMap;

use distlab_protocols::sockets::{Handle, Settings, Status};
use distlab_protocols::tcp::{KeepAlive, State};
use distlab_sim::Span;
use nix::errno::Errno;
use nix::libc::*;

use super::super::clock::{MILLISECOND, SECOND};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::Host;
use super::sockets::linux_errno;

/// The level and the name of an option.
type Key = (i32, i32);

const BUFFER_BYTES: i32 = 256 << 10;
const SEGMENT_BYTES: i32 = 65_536;
const SO_ZEROCOPY: i32 = 60;

/// The size of the fields of `tcp_info` that all kernels have. The first is the state.
const TCP_INFO_BYTES: usize = 104;

/// The states in the order of Linux's numbers, which start at 1.
const STATES: [State; 11] = {
    use State::*;
    [
        Established,
        SynSent,
        SynReceived,
        FinWait1,
        FinWait2,
        TimeWait,
        Closed,
        CloseWait,
        LastAck,
        Listen,
        Closing,
    ]
};

#[derive(Clone, Default)]
pub struct Options {
    pub is_listening: bool,
    values: BTreeMap<Key, Vec<u8>>,
}

impl Options {
    fn bytes(&self, key: Key) -> Vec<u8> {
        let initial: i32 = match key {
            _ if self.values.contains_key(&key) => return self.values[&key].clone(),
            (SOL_SOCKET, SO_LINGER) => return vec![0; size_of::<linger>()],
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => return vec![0; size_of::<timeval>()],
            (IPPROTO_IP, IP_OPTIONS) => return Vec::new(),
            (SOL_SOCKET, SO_TYPE) => SOCK_STREAM,
            (SOL_SOCKET, SO_DOMAIN) => AF_INET,
            (SOL_SOCKET, SO_PROTOCOL) => IPPROTO_TCP,
            (SOL_SOCKET, SO_ACCEPTCONN) => self.is_listening.into(),
            (SOL_SOCKET, SO_RCVBUF | SO_SNDBUF) => BUFFER_BYTES,
            (SOL_SOCKET, SO_RCVLOWAT | SO_SNDLOWAT) | (IPPROTO_TCP, TCP_QUICKACK) => 1,
            (IPPROTO_IP, IP_TTL) => 64,
            (IPPROTO_TCP, TCP_KEEPIDLE) => 7200,
            (IPPROTO_TCP, TCP_KEEPINTVL) => 75,
            (IPPROTO_TCP, TCP_KEEPCNT) => 9,
            (IPPROTO_TCP, TCP_MAXSEG) => SEGMENT_BYTES,
            _ => 0,
        };
        initial.to_le_bytes().into()
    }

    fn number(&self, level: i32, name: i32) -> u64 {
        self.bytes((level, name)).first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes).into())
    }

    pub fn aborts_at_close(&self) -> bool {
        self.number(SOL_SOCKET, SO_LINGER) != 0 && self.bytes((SOL_SOCKET, SO_LINGER))[4..] == [0; 4]
    }

    /// Returns `SO_RCVLOWAT`.
    pub fn low_water_mark(&self) -> u64 {
        // A higher mark could exceed what the peer may send.
        self.chosen(SOL_SOCKET, SO_RCVLOWAT).map_or(1, |bytes| bytes.min(SEGMENT_BYTES as u64))
    }

    /// Returns an integer option, if the program has set it to more than 0.
    fn chosen(&self, level: i32, name: i32) -> Option<u64> {
        self.values.contains_key(&(level, name)).then(|| self.number(level, name)).filter(|&value| value > 0)
    }

    fn settings(&self) -> Settings {
        let is_set = |name| self.number(SOL_SOCKET, name) != 0;
        let tcp = |name| self.number(IPPROTO_TCP, name);
        let [idle, every] = [TCP_KEEPIDLE, TCP_KEEPINTVL].map(|name| Span::exactly(tcp(name) * SECOND));
        Settings {
            receive_buffer: self.chosen(SOL_SOCKET, SO_RCVBUF).map(|bytes| bytes as u32),
            defer_accept: self.chosen(IPPROTO_TCP, TCP_DEFER_ACCEPT).map(|seconds| seconds * SECOND),
            reuse_address: is_set(SO_REUSEADDR),
            reuse_port: is_set(SO_REUSEPORT),
            keep_alive: is_set(SO_KEEPALIVE).then_some(KeepAlive {
                idle,
                every,
                probes: tcp(TCP_KEEPCNT) as u32,
            }),
            user_timeout: Some(tcp(TCP_USER_TIMEOUT) * MILLISECOND).filter(|&timeout| timeout > 0),
        }
    }
}

/// Returns the option that a call names, unless it would change what the calls of the socket mean.
fn key(call: &Call) -> Result<Key> {
    match (call.arguments()[1] as i32, call.arguments()[2] as i32) {
        (SOL_SOCKET, SO_ZEROCOPY | SO_TIMESTAMPING)
        | (IPPROTO_TCP, TCP_INQ | TCP_ULP | TCP_FASTOPEN_CONNECT) => Err(Errno::ENOPROTOOPT.into()),
        key @ (SOL_SOCKET | IPPROTO_IP | IPPROTO_TCP, 1..80) => Ok(key),
        _ => Err(Errno::ENOPROTOOPT.into()),
    }
}

/// Returns the value that Linux stores for an integer option.
fn stored(key: Key, value: i32) -> Result<i32> {
    let within = |least, most| (least..=most).contains(&value).then_some(value).ok_or(Errno::EINVAL.into());
    match key {
        (SOL_SOCKET, SO_TYPE | SO_DOMAIN | SO_PROTOCOL | SO_ACCEPTCONN | SO_ERROR | SO_SNDLOWAT) => {
            Err(Errno::ENOPROTOOPT.into())
        }
        (
            SOL_SOCKET,
            SO_REUSEADDR | SO_REUSEPORT | SO_KEEPALIVE | SO_BROADCAST | SO_OOBINLINE | SO_DONTROUTE,
        )
        | (IPPROTO_TCP, TCP_NODELAY | TCP_CORK | TCP_QUICKACK) => Ok((value != 0).into()),
        (SOL_SOCKET, SO_RCVBUF) => Ok(2 * value.clamp(1152, BUFFER_BYTES)),
        (SOL_SOCKET, SO_SNDBUF) => Ok(2 * value.clamp(2304, BUFFER_BYTES)),
        (IPPROTO_TCP, TCP_KEEPIDLE | TCP_KEEPINTVL) => within(1, 32_767),
        (SOL_SOCKET, SO_RCVLOWAT) => Ok(if value < 0 { i32::MAX } else { value.max(1) }),
        // It is rounded up to a retransmission of the SYN-ACK, whose interval doubles from 1 s to 120 s.
        (IPPROTO_TCP, TCP_DEFER_ACCEPT) => {
            Ok((0..255).fold(0, |total, _| if total < value { total + (total + 1).min(120) } else { total }))
        }
        (IPPROTO_TCP, TCP_KEEPCNT) => within(1, 127),
        (IPPROTO_TCP, TCP_USER_TIMEOUT) => within(0, i32::MAX),
        _ => Ok(value),
    }
}

/// Returns a `tcp_info` with the state, the segment sizes and a listener's queue. Its other fields are 0.
fn tcp_info(status: Status) -> Vec<u8> {
    let state = STATES.iter().position(|&state| state == status.state).map_or(0, |index| index as i32 + 1);
    let start = [state, 0, 0, 0, SEGMENT_BYTES, SEGMENT_BYTES, status.queued as i32, status.backlog as i32];
    let mut bytes = start.map(i32::to_le_bytes).concat();
    bytes.resize(TCP_INFO_BYTES, 0);
    bytes
}

impl Host {
    pub(super) fn set_option(&mut self, tracer: &mut Tracer, call: &Call, handle: Handle) -> Result<()> {
        let (key, [_, _, _, address, length, _]) = (key(call)?, call.arguments());
        let options = &mut self.socket(handle)?.options;
        let (mut bytes, length) = (vec![0; options.bytes(key).len()], length as u32 as usize);
        if length < bytes.len() && key.0 != IPPROTO_IP {
            return Err(Errno::EINVAL.into());
        }
        let given = length.min(bytes.len());
        call.read_some(address, &mut bytes[..given])?;
        if let Ok(integer) = bytes[..].try_into() {
            bytes = stored(key, i32::from_le_bytes(integer))?.to_le_bytes().into();
        }
        tracer.record_timeout(call)?;
        options.values.insert(key, bytes);
        let changed = options.settings();
        if key == (SOL_SOCKET, SO_RCVLOWAT) {
            self.lower_readiness(tracer, call, handle)?;
            self.raise_readiness(tracer, handle)?;
        }
        Ok(self.stack.configure(handle, |settings| *settings = changed)?)
    }

    pub(super) fn get_option(&mut self, call: &Call, handle: Handle) -> Result<()> {
        let mut bytes = match key(call)? {
            (SOL_SOCKET, SO_ERROR) => self
                .stack
                .take_error(handle)?
                .map_or(0, |errno| linux_errno(errno) as i32)
                .to_le_bytes()
                .into(),
            (IPPROTO_TCP, TCP_INFO) => tcp_info(self.stack.status(handle)?),
            key => self.socket(handle)?.options.bytes(key),
        };
        bytes.truncate(u32::from_le_bytes(call.read(call.arguments()[4])?) as usize);
        call.write_sized(3, &bytes)
    }
}
