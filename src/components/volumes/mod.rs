//! Volumes with copies on several servers that fail, and what is copied when one is lost.
//!
//! Van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability* (2004), sections 5.2 to 5.4:
//! every volume has a chain of its own, and every server belongs to many. [`until_unavailable`] says how long all volumes can be
//! had (their figure 7), [`throughput`](throughput()) what clients get, also while servers are lost (figures 5 and 6).
//!
//! # What the paper leaves open
//! - The volumes with the fewest copies left are copied first.
//! - A server sends one volume at a time, and receives as many as come; at most two servers in five, rounded up, send.
//! - A server that comes back is empty. It is given what is copied from then on, and nothing else.
mod availability;
mod throughput;

use std::collections::{BTreeSet, VecDeque};

pub use availability::{trials, until_unavailable};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Purpose, Rng, Time};
pub use throughput::{Interval, Load, throughput};

/// Which servers have the copies of a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Placement {
    /// Neighbours on a ring, as consistent hashing places them.
    Ring,
    /// Any.
    Random,
    /// Any; but of what a lost server had, no more is copied at once than on a ring.
    RandomSequential,
}

/// How volumes are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    /// How many servers there are: at least `replicas`.
    pub servers: u32,
    /// How many volumes.
    pub volumes: u32,
    /// How many copies each has: at least one.
    pub replicas: u32,
    /// Who has them.
    pub placement: Placement,
    /// How long it takes to copy one volume.
    pub copy: Time,
    /// How long a server is away when it has failed.
    pub reboot: Time,
}

/// A copy that is being made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Copying {
    /// Of which volume.
    pub volume: u32,
    from: u32,
    to: u32,
    /// The loss that it makes up for.
    loss: u32,
    number: u64,
}

/// Who has what.
#[derive(Clone, Debug)]
pub struct Volumes {
    setup: Setup,
    dice: Rng,
    /// Of each volume: who has it, the head of its chain first.
    chains: Vec<Vec<u32>>,
    up: Vec<bool>,
    /// Who sends.
    sending: Vec<bool>,
    /// Who may have something to send and does not.
    idle: BTreeSet<u32>,
    /// Of each volume: the copy that is being made.
    copying: Vec<Option<Copying>>,
    /// Volumes that lack copies, with the loss that was to blame: by how many they have, and by who could send them. Some have
    /// others by now.
    wanting: Vec<Vec<VecDeque<(u32, u32)>>>,
    /// How many copies are being made for each loss.
    under_way: Vec<u32>,
    active: u32,
    begun: u64,
}

impl Volumes {
    /// All servers are up, and every volume has all its copies.
    pub fn new(setup: Setup, seed: u64) -> Self {
        assert!(0 < setup.replicas && setup.replicas <= setup.servers, "{setup:?}");
        let (servers, count) = (setup.servers as usize, setup.volumes as usize);
        let mut volumes = Self {
            setup,
            dice: Rng::stream(seed, Purpose::Hashing, 0, 0),
            chains: Vec::with_capacity(count),
            up: vec![true; servers],
            sending: vec![false; servers],
            idle: BTreeSet::new(),
            copying: vec![None; count],
            wanting: vec![vec![VecDeque::new(); servers]; setup.replicas as usize],
            under_way: Vec::new(),
            active: 0,
            begun: 0,
        };
        for volume in 0..setup.volumes {
            let mut chain = Vec::with_capacity(setup.replicas as usize);
            while chain.len() < setup.replicas as usize {
                chain.extend(volumes.another(volume, &chain));
            }
            volumes.chains.push(chain);
        }
        volumes
    }

    /// Who has a volume: the head of its chain first, the tail last.
    pub fn chain(&self, volume: u32) -> &[u32] {
        &self.chains[volume as usize]
    }

    /// How many volumes lack a copy.
    pub fn incomplete(&self) -> usize {
        self.chains.iter().filter(|it| it.len() < self.setup.replicas as usize).count()
    }

    /// A server has lost all that it had. False: some volume was nowhere else.
    pub fn lose(&mut self, server: u32) -> bool {
        let mut all_left = true;
        self.up[server as usize] = false;
        let loss = self.under_way.len() as u32;
        self.under_way.push(0);
        for volume in 0..self.setup.volumes {
            let copying = self.copying[volume as usize].filter(|it| it.from == server || it.to == server);
            if let Some(copying) = copying {
                self.end(copying);
                self.want(volume, copying.loss);
            }
            let chain = &mut self.chains[volume as usize];
            if let Some(at) = chain.iter().position(|it| *it == server) {
                chain.remove(at);
                match chain.is_empty() {
                    true => all_left = false,
                    false => self.want(volume, loss),
                }
            }
        }
        all_left
    }

    /// A server is back, with nothing.
    pub fn regain(&mut self, server: u32) {
        self.up[server as usize] = true;
    }

    /// A copy is complete, unless somebody was lost who took part. Its server becomes the tail.
    pub fn complete(&mut self, copying: Copying) {
        let volume = copying.volume as usize;
        if self.copying[volume].map(|it| it.number) != Some(copying.number) {
            return;
        }
        self.end(copying);
        self.chains[volume].push(copying.to);
        if self.chains[volume].len() < self.setup.replicas as usize {
            self.want(copying.volume, copying.loss);
        }
    }

    /// Begins to copy whatever can be copied now.
    pub fn begin(&mut self) -> Vec<Copying> {
        let most = (self.setup.servers * 2).div_ceil(5);
        // Not always the same first, where not all may send.
        let first = self.begun as u32 % self.setup.servers;
        let idle: Vec<u32> = self.idle.range(first..).chain(self.idle.range(..first)).copied().collect();
        let mut begun = Vec::new();
        for copies in 1..self.wanting.len() {
            for &from in &idle {
                if self.active == most {
                    return begun;
                }
                if !self.sending[from as usize] && !self.wanting[copies][from as usize].is_empty() {
                    begun.extend(self.begin_one(copies, from));
                }
            }
        }
        let has_some = |from: &u32| self.wanting.iter().any(|it| !it[*from as usize].is_empty());
        self.idle.retain(|from| !self.sending[*from as usize] && has_some(from));
        begun
    }

    /// A server sends the first volume that it can.
    fn begin_one(&mut self, copies: usize, from: u32) -> Option<Copying> {
        let limited = self.setup.placement == Placement::RandomSequential;
        let mut queue = std::mem::take(&mut self.wanting[copies][from as usize]);
        let (mut later, mut begun) = (Vec::new(), None);
        while let Some((volume, loss)) = queue.pop_front() {
            let chain = std::mem::take(&mut self.chains[volume as usize]);
            let is_over =
                chain.len() != copies || self.copying[volume as usize].is_some() || !chain.contains(&from);
            let must_wait = limited && self.under_way[loss as usize] >= self.setup.replicas;
            let to = if is_over || must_wait { None } else { self.another(volume, &chain) };
            self.chains[volume as usize] = chain;
            if let Some(to) = to {
                begun = Some(Copying { volume, from, to, loss, number: self.begun });
                break;
            }
            if !is_over {
                later.push((volume, loss));
            }
        }
        later.into_iter().rev().for_each(|it| queue.push_front(it));
        self.wanting[copies][from as usize] = queue;
        let copying = begun?;
        self.begun += 1;
        self.active += 1;
        self.under_way[copying.loss as usize] += 1;
        self.sending[from as usize] = true;
        self.copying[copying.volume as usize] = begun;
        begun
    }

    fn end(&mut self, copying: Copying) {
        self.copying[copying.volume as usize] = None;
        self.sending[copying.from as usize] = false;
        self.idle.insert(copying.from);
        self.under_way[copying.loss as usize] -= 1;
        self.active -= 1;
    }

    fn want(&mut self, volume: u32, loss: u32) {
        let chain = &self.chains[volume as usize];
        let queues = &mut self.wanting[chain.len()];
        for &server in chain {
            queues[server as usize].push_back((volume, loss));
            self.idle.insert(server);
        }
    }

    /// A server that is up and is to have another copy of a volume, if there is one.
    fn another(&mut self, volume: u32, chain: &[u32]) -> Option<u32> {
        let servers = self.setup.servers;
        let fits = |it: u32| self.up[it as usize] && !chain.contains(&it);
        let begin = match self.setup.placement {
            Placement::Ring => volume % servers,
            // From a server that is drawn on, so that one draw is enough where few are up.
            Placement::Random | Placement::RandomSequential => {
                for _ in 0..8 {
                    let drawn = self.dice.below(servers.into()) as u32;
                    if fits(drawn) {
                        return Some(drawn);
                    }
                }
                self.dice.below(servers.into()) as u32
            }
        };
        (0..servers).map(|it| (begin + it) % servers).find(|it| fits(*it))
    }
}
