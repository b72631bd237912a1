//! A model of replica placement and re-replication for many volumes on servers that fail.
//!
//! Follows van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability*
//! (2004), sections 5.2 to 5.4. A volume is a group of objects that are replicated together. Each volume has
//! its own chain (its replicas, ordered from head to tail), and each server belongs to many chains.
//! [`until_unavailable`] simulates the time until some volume becomes unavailable (figure 7 of the paper).
//! [`throughput`](throughput()) simulates client throughput, also during server failures (figures 5 and 6).
//!
//! # Choices that the paper leaves open
//! - The volumes with the fewest remaining replicas are copied first.
//! - A server sends one volume at a time, and receives any number. At most two fifths of the servers, rounded
//!   up, send at once.
//! - A server restarts empty. It receives only replicas that are created afterwards; there is no rebalancing.
mod availability;
mod throughput;

use std::collections::{BTreeSet, VecDeque};

pub use availability::{trials, until_unavailable};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Purpose, Rng, Time};
pub use throughput::{Interval, Load, throughput};

/// The strategy that assigns the replicas of a volume to servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Placement {
    /// Consecutive servers on a ring, as in consistent hashing.
    Ring,
    /// Random servers, with parallel recovery.
    Random,
    /// Random servers, with recovery limited to the parallelism of a ring: `replicas` transfers at a time for
    /// each failed server.
    RandomSequential,
}

/// Parameters of the storage system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    /// Number of servers; at least `replicas`.
    pub servers: u32,
    /// Number of volumes.
    pub volumes: u32,
    /// Replication factor; at least 1.
    pub replicas: u32,
    /// The replica placement strategy.
    pub placement: Placement,
    /// Time to copy one volume.
    pub copy: Time,
    /// Time that a failed server stays down.
    pub reboot: Time,
}

/// A transfer that creates a new replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Copying {
    /// The volume that is being copied.
    pub volume: u32,
    from: u32,
    to: u32,
    /// Index of the server failure that made this transfer necessary.
    loss: u32,
    number: u64,
}

/// The current replica placement, and the state of re-replication.
#[derive(Clone, Debug)]
pub struct Volumes {
    setup: Setup,
    rng: Rng,
    /// For each volume, the servers that store it, from head to tail.
    chains: Vec<Vec<u32>>,
    up: Vec<bool>,
    /// For each server, whether it is sending a volume.
    sending: Vec<bool>,
    /// Servers that are not sending, and may have a volume to send.
    idle: BTreeSet<u32>,
    /// For each volume, the transfer in progress.
    copying: Vec<Option<Copying>>,
    /// Queues of under-replicated volumes as `(volume, failure)`, indexed by the number of remaining replicas
    /// and then by a server that can send the volume. Entries may be outdated, and are checked when they are
    /// dequeued.
    under_replicated: Vec<Vec<VecDeque<(u32, u32)>>>,
    /// For each server failure, the number of transfers in progress.
    transfers_by_failure: Vec<u32>,
    active: u32,
    begun: u64,
}

impl Volumes {
    /// Creates a system in which all servers are up and all volumes are fully replicated.
    pub fn new(setup: Setup, seed: u64) -> Self {
        assert!(0 < setup.replicas && setup.replicas <= setup.servers, "{setup:?}");
        let (servers, count) = (setup.servers as usize, setup.volumes as usize);
        let mut volumes = Self {
            setup,
            rng: Rng::stream(seed, Purpose::Hashing, 0, 0),
            chains: Vec::with_capacity(count),
            up: vec![true; servers],
            sending: vec![false; servers],
            idle: BTreeSet::new(),
            copying: vec![None; count],
            under_replicated: vec![vec![VecDeque::new(); servers]; setup.replicas as usize],
            transfers_by_failure: Vec::new(),
            active: 0,
            begun: 0,
        };
        for volume in 0..setup.volumes {
            let mut chain = Vec::with_capacity(setup.replicas as usize);
            while chain.len() < setup.replicas as usize {
                chain.extend(volumes.choose_server(volume, &chain));
            }
            volumes.chains.push(chain);
        }
        volumes
    }

    /// Returns the servers that store a volume, from head to tail.
    pub fn chain(&self, volume: u32) -> &[u32] {
        &self.chains[volume as usize]
    }

    /// Returns the number of under-replicated volumes.
    pub fn incomplete(&self) -> usize {
        self.chains.iter().filter(|it| it.len() < self.setup.replicas as usize).count()
    }

    /// Removes all replicas of a failed server. Returns `false` if it had the last replica of some volume.
    pub fn lose(&mut self, server: u32) -> bool {
        let mut all_left = true;
        self.up[server as usize] = false;
        let loss = self.transfers_by_failure.len() as u32;
        self.transfers_by_failure.push(0);
        for volume in 0..self.setup.volumes {
            let copying = self.copying[volume as usize].filter(|it| it.from == server || it.to == server);
            if let Some(copying) = copying {
                self.end(copying);
                self.enqueue(volume, copying.loss);
            }
            let chain = &mut self.chains[volume as usize];
            if let Some(at) = chain.iter().position(|it| *it == server) {
                chain.remove(at);
                match chain.is_empty() {
                    true => all_left = false,
                    false => self.enqueue(volume, loss),
                }
            }
        }
        all_left
    }

    /// Marks a server as up again, without any replicas.
    pub fn regain(&mut self, server: u32) {
        self.up[server as usize] = true;
    }

    /// Completes a transfer and appends its destination to the chain. Does nothing if the source or
    /// destination has failed meanwhile.
    pub fn complete(&mut self, copying: Copying) {
        let volume = copying.volume as usize;
        if self.copying[volume].map(|it| it.number) != Some(copying.number) {
            return;
        }
        self.end(copying);
        self.chains[volume].push(copying.to);
        if self.chains[volume].len() < self.setup.replicas as usize {
            self.enqueue(copying.volume, copying.loss);
        }
    }

    /// Starts all transfers that can start now, and returns them.
    pub fn begin(&mut self) -> Vec<Copying> {
        let max_senders = (self.setup.servers * 2).div_ceil(5);
        // Rotate the starting server, so that the limit on senders does not always favor the same ones.
        let first = self.begun as u32 % self.setup.servers;
        let idle: Vec<u32> = self.idle.range(first..).chain(self.idle.range(..first)).copied().collect();
        let mut begun = Vec::new();
        for copies in 1..self.under_replicated.len() {
            for &from in &idle {
                if self.active == max_senders {
                    return begun;
                }
                if !self.sending[from as usize] && !self.under_replicated[copies][from as usize].is_empty() {
                    begun.extend(self.begin_one(copies, from));
                }
            }
        }
        let has_some = |from: &u32| self.under_replicated.iter().any(|it| !it[*from as usize].is_empty());
        self.idle.retain(|from| !self.sending[*from as usize] && has_some(from));
        begun
    }

    /// Starts a transfer of the first eligible volume in the queue of server `from`.
    fn begin_one(&mut self, copies: usize, from: u32) -> Option<Copying> {
        let limited = self.setup.placement == Placement::RandomSequential;
        let mut queue = std::mem::take(&mut self.under_replicated[copies][from as usize]);
        let (mut later, mut begun) = (Vec::new(), None);
        while let Some((volume, loss)) = queue.pop_front() {
            let chain = std::mem::take(&mut self.chains[volume as usize]);
            let is_outdated =
                chain.len() != copies || self.copying[volume as usize].is_some() || !chain.contains(&from);
            let must_wait = limited && self.transfers_by_failure[loss as usize] >= self.setup.replicas;
            let to = if is_outdated || must_wait { None } else { self.choose_server(volume, &chain) };
            self.chains[volume as usize] = chain;
            if let Some(to) = to {
                begun = Some(Copying { volume, from, to, loss, number: self.begun });
                break;
            }
            if !is_outdated {
                later.push((volume, loss));
            }
        }
        later.into_iter().rev().for_each(|it| queue.push_front(it));
        self.under_replicated[copies][from as usize] = queue;
        let copying = begun?;
        self.begun += 1;
        self.active += 1;
        self.transfers_by_failure[copying.loss as usize] += 1;
        self.sending[from as usize] = true;
        self.copying[copying.volume as usize] = begun;
        begun
    }

    fn end(&mut self, copying: Copying) {
        self.copying[copying.volume as usize] = None;
        self.sending[copying.from as usize] = false;
        self.idle.insert(copying.from);
        self.transfers_by_failure[copying.loss as usize] -= 1;
        self.active -= 1;
    }

    fn enqueue(&mut self, volume: u32, loss: u32) {
        let chain = &self.chains[volume as usize];
        let queues = &mut self.under_replicated[chain.len()];
        for &server in chain {
            queues[server as usize].push_back((volume, loss));
            self.idle.insert(server);
        }
    }

    /// Chooses a server that is up and not in `chain` for a new replica. Returns `None` if there is none.
    fn choose_server(&mut self, volume: u32, chain: &[u32]) -> Option<u32> {
        let servers = self.setup.servers;
        let fits = |it: u32| self.up[it as usize] && !chain.contains(&it);
        let begin = match self.setup.placement {
            Placement::Ring => volume % servers,
            // After eight unsuccessful draws, scan from a random server. This bounds the work when few
            // servers are up.
            Placement::Random | Placement::RandomSequential => {
                for _ in 0..8 {
                    let drawn = self.rng.below(servers.into()) as u32;
                    if fits(drawn) {
                        return Some(drawn);
                    }
                }
                self.rng.below(servers.into()) as u32
            }
        };
        (0..servers).map(|it| (begin + it) % servers).find(|it| fits(*it))
    }
}
