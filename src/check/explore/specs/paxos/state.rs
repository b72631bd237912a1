//! The state of the Paxos model, encoded in bytes.
//!
//! A ballot is `round * 4 + server`, where `server` started it; 0 is lower than every real ballot. A value is
//! the number of the client that writes it, starting at 1; 0 means no value. A vote is `ballot * 4 + value`;
//! 0 means no vote. Every message is sent at most once, so the network has one slot per possible message.

/// Number of servers. It is also the maximum number of clients, since each server makes at most one proposal.
pub const SERVERS: usize = 3;

/// The state of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Server {
    /// The highest ballot seen.
    pub ballot: u8,
    /// The value that the server proposes.
    pub value: u8,
    /// For each server: 1 plus the vote reported in its promise, or 0 if no promise was received.
    pub promises: [u8; SERVERS],
    /// Bit set of the servers that have voted for the proposal.
    pub votes: u8,
    /// The server's own latest vote.
    pub vote: u8,
    /// `true` once the server has learned that `vote` is decided.
    pub decided: bool,
}

/// The messages in flight from one server to another. A field is 0 if there is no message of that kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Link {
    /// The ballot of a `Prepare` message.
    pub prepare: u8,
    /// The ballot of a `Prepared` message, and the sender's latest vote.
    pub prepared: (u8, u8),
    /// The vote requested by an `Accept` message.
    pub accept: u8,
    /// The ballot of an `Accepted` message.
    pub accepted: u8,
    /// The vote announced by a `Decided` message.
    pub decided: u8,
}

/// The state of a client, and the messages in flight from and to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Client {
    /// Number of completed operations: 1 after the write, 2 after the read.
    pub completed: u8,
    /// For each other client: the number of its operations that had completed when this client's read began.
    pub seen: [u8; SERVERS],
    /// The value that was read, or 0 before the read completes.
    pub read: u8,
    /// Bit set of the requests in flight: [`PUT`] and [`GET`].
    pub asked: u8,
    /// Bit set of the servers whose `PutOk` response is in flight.
    pub put_ok: u8,
    /// The value of the in-flight `GetOk` response, or 0 if there is none.
    pub get_ok: u8,
}

/// The bit of [`Client::asked`] for the `Put` request.
pub const PUT: u8 = 1;
/// The bit of [`Client::asked`] for the `Get` request.
pub const GET: u8 = 2;

/// The global state: servers, network and clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    /// The acceptor and proposer state of each server, indexed by server number.
    pub servers: [Server; SERVERS],
    /// The messages in flight between servers, indexed by [`State::link`].
    pub links: [Link; SERVERS * (SERVERS - 1)],
    /// The state of each client, indexed by client number. With fewer than three clients, the last slots keep
    /// their default value.
    pub clients: [Client; SERVERS],
    /// `true` if the clients' history is not linearizable. It is derived from the other fields, and cached so
    /// that the check runs only when an operation completes.
    pub broken: bool,
}

impl State {
    /// Returns the index in `links` of the link from server `from` to server `to`.
    pub fn link(from: u8, to: u8) -> usize {
        debug_assert_ne!(from, to, "a server sends nothing to itself");
        usize::from(from) * (SERVERS - 1) + usize::from(if to > from { to - 1 } else { to })
    }

    /// Returns the state packed into 64-bit words, as input for its hash. Different states give different
    /// words.
    pub fn words(&self) -> impl Iterator<Item = u64> {
        let servers = self.servers.iter().map(|it| {
            let [a, b, c] = it.promises;
            u64::from_le_bytes([it.ballot, it.value, a, b, c, it.votes, it.vote, it.decided.into()])
        });
        let links = self.links.iter().map(|it| {
            let (ballot, vote) = it.prepared;
            u64::from_le_bytes([it.prepare, ballot, vote, it.accept, it.accepted, it.decided, 0, 0])
        });
        let clients = self.clients.iter().map(|it| {
            let [a, b, c] = it.seen;
            u64::from_le_bytes([it.completed, a, b, c, it.read, it.asked, it.put_ok, it.get_ok])
        });
        servers.chain(links).chain(clients)
    }

    /// Returns `true` if the clients' history has a linearization that starts with `done[i]` operations of
    /// each client `i`, after which the register holds `value`.
    pub fn linearizable(&self, done: [u8; SERVERS], value: u8) -> bool {
        let complete = (0..SERVERS).all(|it| done[it] >= self.clients[it].completed);
        complete
            || (0..SERVERS).any(|it| {
                let client = self.clients[it];
                let mut next = done;
                next[it] += 1;
                match done[it] {
                    0 => client != Client::default() && self.linearizable(next, it as u8 + 1),
                    1 if client.completed == 2 => {
                        let in_time = client.seen.iter().zip(done).all(|(seen, done)| done >= *seen);
                        in_time && client.read == value && self.linearizable(next, value)
                    }
                    _ => false,
                }
            })
    }
}
