//! Tests of the links, and their fixture: peers on loopback that share one event loop and a manual clock.

mod admission;
mod delivery;
mod framing;

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use mio::{Events, Poll};

use super::handshake::{Credentials, identity};
use super::{Event, Key, Links, OWNER, PeerId};

const KEY: Key = [7; 32];
const TIMEOUT: Duration = Duration::from_secs(60);

fn credentials(peer: PeerId) -> Credentials {
    Credentials {
        key: KEY,
        version: env!("CARGO_PKG_VERSION"),
        identity: identity(peer, &format!("n{peer}")),
    }
}

struct Endpoint {
    links: Links,
    address: SocketAddr,
    /// The changes of its connections: `true` for a new one.
    changes: Vec<(PeerId, bool)>,
    messages: Vec<(PeerId, Vec<u8>)>,
    is_paused: bool,
}

struct Network {
    poll: Poll,
    /// Stands still, so that a busy machine causes no timeout. It is ahead of the real clock.
    now: Instant,
    ends: Vec<Endpoint>,
}

impl Network {
    fn new(peers: &[PeerId]) -> Self {
        let poll = Poll::new().unwrap();
        let endpoint = |(index, &peer): (usize, &PeerId)| {
            let names = (0..3).map(|node| (node, format!("n{node}"))).collect();
            let mut links = Links::new(poll.registry().try_clone().unwrap(), index << 20, peer, names, KEY);
            let address = links.listen(Ipv4Addr::LOCALHOST.into()).unwrap();
            Endpoint { links, address, changes: Vec::new(), messages: Vec::new(), is_paused: false }
        };
        let ends = peers.iter().enumerate().map(endpoint).collect();
        Self { poll, now: Instant::now() + 100 * TIMEOUT, ends }
    }

    /// Returns node 0, with node 1 and the owner connected to it.
    fn connected() -> Self {
        let mut network = Self::new(&[0, 1, OWNER]);
        network.connect(1, 0);
        network.connect(2, 0);
        network.ends.iter_mut().for_each(|end| end.changes.clear());
        network
    }

    fn connect(&mut self, from: usize, to: usize) {
        let (peer, address, changes) =
            (self.ends[to].links.me, self.ends[to].address, self.ends[to].changes.len());
        self.ends[from].links.set_address(peer, Some(address));
        self.run_until(&mut |ends| ends[to].changes.len() > changes);
    }

    /// Waits as long as the links allow, so that a lost wake-up fails the test.
    fn turn(&mut self, limit: Duration) {
        let timeouts = self.ends.iter().filter(|end| !end.is_paused).filter_map(|end| end.links.timeout());
        let is_due = |end: &Endpoint| end.links.accept_at.is_some();
        let limit = if self.ends.iter().any(is_due) { Duration::ZERO } else { limit };
        let mut events = Events::with_capacity(256);
        self.poll.poll(&mut events, timeouts.chain([limit]).min()).ok(); // a signal may interrupt it
        for end in &mut self.ends {
            events.iter().for_each(|event| end.links.on_ready(event.token()));
            if end.is_paused {
                continue;
            }
            end.links.poll_at(self.now, &mut |event| match event {
                Event::Connected(peer) => end.changes.push((peer, true)),
                Event::Disconnected(peer) => end.changes.push((peer, false)),
                Event::Message(peer, bytes) => end.messages.push((peer, bytes.to_vec())),
            });
            end.links.flush();
        }
    }

    fn advance(&mut self, duration: Duration) {
        self.now += duration;
        self.turn(Duration::ZERO);
    }

    #[track_caller]
    fn run_until(&mut self, condition: &mut dyn FnMut(&[Endpoint]) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !condition(&self.ends) {
            self.turn(TIMEOUT);
            assert!(Instant::now() < deadline, "the condition never held");
        }
    }

    /// Asserts that a new message is the only one to arrive.
    #[track_caller]
    fn assert_delivers(&mut self, from: usize, to: usize) {
        let (sender, receiver) = (self.ends[from].links.me, self.ends[to].links.me);
        self.ends[from].links.send(receiver, b"probe").unwrap();
        self.run_until(&mut |ends| !ends[to].messages.is_empty());
        assert_eq!(std::mem::take(&mut self.ends[to].messages), [(sender, b"probe".to_vec())]);
    }
}
