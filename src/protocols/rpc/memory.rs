//! What a server remembers of its clients: the replies to calls that may still be repeated, and which are over.
//!
//! Calls of one client run side by side, so the last reply alone would not do: a late copy of an earlier call must find
//! its own.

use distlab_data::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::message::{Head, Letter};
use crate::sim::{NodeId, SortedMap};

/// The clients that a server remembers.
pub type Memory = SortedMap<NodeId, Known>;

/// What is known of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Known {
    /// The latest of its lives: what it asked in an earlier one, it does not wait for.
    session: u32,
    /// All calls below this one are over.
    below: u64,
    /// The replies to others, by their numbers.
    replies: SmallVec<[(u64, Reply); 1]>,
}

/// A reply that was sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reply(#[serde(with = "distlab_data::shared")] pub Letter);

/// What is remembered of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Seen {
    /// Nothing: it is new.
    Never,
    /// Nobody waits for an answer any more.
    Over,
    /// It was answered.
    Answered(Letter),
}

impl Known {
    /// What is remembered of a request.
    pub fn look(&self, head: &Head) -> Seen {
        if self.is_over(head.session, head.number) {
            return Seen::Over;
        }
        let place = self.replies.binary_search_by_key(&head.number, |(number, _)| *number);
        match place.ok().filter(|_| head.session == self.session) {
            Some(place) => Seen::Answered(self.replies[place].1.0.clone()),
            None => Seen::Never,
        }
    }

    /// Whether nobody waits for a call any more, by the client's life and its number.
    pub const fn is_over(&self, session: u32, number: u64) -> bool {
        session < self.session || (session == self.session && number < self.below)
    }

    /// A request was answered: what the client says is over may be forgotten. `early`: and what it does not say, too.
    pub fn remember(&mut self, head: &Head, reply: Letter, early: bool) {
        if head.session < self.session {
            return; // its client has begun anew, and what it asks now must stay known
        }
        let same = head.session == self.session;
        let below = if same { self.below.max(head.below) } else { head.below };
        (self.session, self.below) = (head.session, below);
        self.replies.retain(|(number, _)| same && !early && *number >= below);
        if let Err(place) = self.replies.binary_search_by_key(&head.number, |(number, _)| *number) {
            self.replies.insert(place, (head.number, Reply(reply)));
        }
    }

    /// How many replies are kept.
    pub fn len(&self) -> usize {
        self.replies.len()
    }

    /// Whether none are.
    pub fn is_empty(&self) -> bool {
        self.replies.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::Bytes;

    #[test]
    fn replies_are_kept_until_the_client_says_that_their_calls_are_over() {
        let head = |session, number, below| Head { session, number, below, first: number, ..Head::default() };
        let reply = |text: &str| Head::default().over(Bytes::from(text.as_bytes()));
        let mut known = Known::default();
        for (number, below) in [(0, 0), (2, 0), (1, 0)] {
            known.remember(&head(1, number, below), reply(&number.to_string()), false);
        }
        assert_eq!(known.look(&head(1, 1, 0)), Seen::Answered(reply("1")));
        assert_eq!(known.look(&head(1, 3, 0)), Seen::Never);
        known.remember(&head(1, 4, 2), reply("4"), false);
        assert_eq!((known.len(), known.look(&head(1, 1, 0))), (2, Seen::Over));
        assert_eq!(known.look(&head(1, 2, 0)), Seen::Answered(reply("2")));
        assert_eq!(known.look(&head(2, 2, 0)), Seen::Never, "the client has begun anew");
        known.remember(&head(2, 0, 0), reply("x"), false);
        assert_eq!((known.len(), known.look(&head(1, 9, 9))), (1, Seen::Over));
        known.remember(&head(1, 5, 5), reply("late"), false);
        assert_eq!(
            known.look(&head(2, 0, 0)),
            Seen::Answered(reply("x")),
            "a method of an earlier life ends late"
        );
    }
}
