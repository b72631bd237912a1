//! How messages take their time: a message passes one place after another, and each place serves who comes first.
use distlab_data::{Deserialize, Serialize};

use super::protocol::{NodeId, Time};

/// When a message passes a place: its first byte and its last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Passing {
    pub(super) first: Time,
    pub(super) last: Time,
}

impl Passing {
    /// All of it at once.
    #[inline]
    pub(super) const fn at(time: Time) -> Self {
        Self { first: time, last: time }
    }

    /// How it leaves a place that is free from `free_at` on and needs so long for it. It goes on as it comes: its first
    /// byte does not wait for its last, and only for as long as its last must.
    #[inline]
    pub(super) fn through(self, free_at: &mut Time, takes: Time) -> Self {
        *free_at = self.first.max(*free_at).saturating_add(takes);
        let last = self.last.max(*free_at);
        Self { first: (self.first.saturating_add(last - self.last)).min(last - takes.min(last)), last }
    }

    /// The same further on.
    #[inline]
    pub(super) fn later(self, by: Time) -> Self {
        Self { first: self.first.saturating_add(by), last: self.last.saturating_add(by) }
    }

    /// From the first byte to the last.
    #[inline]
    pub(super) fn lasts(self) -> Time {
        self.last - self.first
    }
}

/// How long so many bytes take at so many a second.
pub(super) fn takes(bytes: u64, a_second: u64) -> Time {
    match bytes.checked_mul(1_000_000_000) {
        Some(product) => product / a_second,
        None => {
            let takes = u128::from(bytes) * 1_000_000_000 / u128::from(a_second);
            u64::try_from(takes).unwrap_or(Time::MAX)
        }
    }
}

/// The two directions of a node's connection to the network: when each has passed on all it was given.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Interface {
    pub(super) sends_until: Time,
    pub(super) receives_until: Time,
}

/// Where a message is that needs time to pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    /// It waits for its sender's interface.
    Waits,
    /// It reaches the receiver's interface.
    Reaches,
    /// It has passed all.
    Whole,
}

/// A message that needs time to pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transit {
    /// Who sends it, whatever name it bears.
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) stage: Stage,
    pub(super) size: u64,
    /// At the place where it is.
    pub(super) passing: Passing,
    /// When its sender is done with it.
    pub(super) left_at: Time,
    /// Whether its sender lost power before that: it never gets whole.
    pub(super) torn: bool,
}

/// All messages that need time to pass, by number.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Transits {
    all: Vec<Option<Transit>>,
    free: Vec<u32>,
}

impl Transits {
    pub(super) fn add(&mut self, transit: Transit) -> u32 {
        match self.free.pop() {
            Some(number) => {
                self.all[number as usize] = Some(transit);
                number
            }
            None => {
                self.all.push(Some(transit));
                self.all.len() as u32 - 1
            }
        }
    }

    pub(super) fn take(&mut self, number: u32) -> Transit {
        self.free.push(number);
        self.all[number as usize].take().expect("a message under way has its number")
    }

    pub(super) fn get(&self, number: u32) -> Transit {
        self.all[number as usize].expect("a message under way has its number")
    }

    /// A node loses power: what it has not sent to the last byte stays in pieces. Returns who waits for the rest.
    pub(super) fn tear(&mut self, node: NodeId, now: Time) -> Vec<NodeId> {
        let cut_short = self.all.iter_mut().flatten().filter(|it| it.from == node && it.left_at > now);
        let torn = cut_short.map(|it| {
            it.torn = true;
            it.to
        });
        torn.collect()
    }

    /// When the last of what a node's interface is taking in now will be there.
    pub(super) fn received_until(&self, node: NodeId) -> Time {
        let coming = |it: &&Transit| it.to == node && it.stage == Stage::Whole && !it.torn;
        self.all.iter().flatten().filter(coming).map(|it| it.passing.last).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_serves_one_after_another_and_passes_on_what_comes() {
        let mut free_at = 0;
        let slow = Passing { first: 10, last: 90 };
        assert_eq!(slow.through(&mut free_at, 20), slow, "it comes more slowly than the place could take it");
        assert_eq!(free_at, 30);
        assert_eq!(slow.through(&mut free_at, 20), slow, "and there is room for another one");
        assert_eq!(slow.through(&mut free_at, 60), Passing { first: 30, last: 110 }, "but not for all");
        free_at = 30;
        assert_eq!(Passing::at(15).through(&mut free_at, 20), Passing { first: 30, last: 50 });
        assert_eq!(Passing::at(70).later(5).through(&mut free_at, 20).lasts(), 20);
    }

    #[test]
    fn bytes_take_what_they_should_however_many_there_are() {
        assert_eq!(takes(1_000_000, 12_500_000), 80_000_000);
        assert_eq!(takes(u64::MAX, 1), Time::MAX);
        assert_eq!(takes(320_000_000_000, 12_500_000), 25_600_000_000_000);
        assert_eq!(takes(0, 1), 0);
    }
}
