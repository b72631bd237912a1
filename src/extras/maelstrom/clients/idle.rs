//! The set of idle clients, with a random choice in constant time.
use distlab_sim::Rng;

pub(super) struct IdleClients {
    members: Vec<u32>,
    /// The index in `members` of each client, or `None` if it is busy.
    slots: Vec<Option<usize>>,
}

impl IdleClients {
    pub(super) fn all(count: u32) -> Self {
        Self { members: (0..count).collect(), slots: (0..count as usize).map(Some).collect() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn insert(&mut self, client: u32) {
        self.slots[client as usize] = Some(self.members.len());
        self.members.push(client);
    }

    /// Removes and returns a uniformly random member.
    ///
    /// The first draw is among all clients, so the timing of responses matters only if that client is busy.
    /// Runs in real time with the same seed therefore choose mostly the same clients.
    pub(super) fn take_random(&mut self, rng: &mut Rng) -> Option<u32> {
        let last = *self.members.last()?;
        let preferred = rng.below(self.slots.len() as u64) as usize;
        let fallback = (rng.next_u64() % self.members.len() as u64) as usize;
        let slot = self.slots[preferred].unwrap_or(fallback);
        let client = self.members.swap_remove(slot);
        self.slots[last as usize] = Some(slot);
        self.slots[client as usize] = None;
        Some(client)
    }
}
