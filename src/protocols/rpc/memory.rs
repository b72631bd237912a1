//! What a server remembers of its clients: the replies to calls that may still be repeated, and which are over.
//!
//! Calls of one client run side by side, so the last reply alone would not do: a late copy of an earlier call must find
//! its own.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap};
use smallvec::SmallVec;

use super::message::{Head, Letter};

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

/// A change of that. It is as large as what changes, however many calls are open.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Amendment {
    session: u32,
    below: u64,
    /// The numbers of the replies that are forgotten.
    goes: SmallVec<[u64; 2]>,
    comes: SmallVec<[(u64, Reply); 1]>,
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
        let (below, over) = self.over(head, early);
        (self.session, self.below) = (head.session, below);
        self.replies.drain(..over);
        if let Err(place) = self.replies.binary_search_by_key(&head.number, |(number, _)| *number) {
            self.replies.insert(place, (head.number, Reply(reply)));
        }
    }

    /// Below which number all calls are over after a request, and how many replies that leaves without use.
    #[inline]
    fn over(&self, head: &Head, early: bool) -> (u64, usize) {
        let same = head.session == self.session;
        let below = if same { self.below.max(head.below) } else { head.below };
        (below, if same && !early { self.place(below) } else { self.replies.len() })
    }

    /// What changes if it [remembers](Self::remember) that.
    pub fn amendment(&self, head: &Head, reply: Letter, early: bool) -> Amendment {
        if head.session < self.session {
            return Amendment { session: self.session, below: self.below, ..Amendment::default() };
        }
        let (below, over) = self.over(head, early);
        let (gone, kept) = self.replies.split_at(over);
        let is_new = kept.binary_search_by_key(&head.number, |(number, _)| *number).is_err();
        Amendment {
            session: head.session,
            below,
            goes: gone.iter().map(|(number, _)| *number).collect(),
            comes: is_new.then_some((head.number, Reply(reply))).into_iter().collect(),
        }
    }

    /// Makes a change, which then is the one that takes it back.
    pub fn amend(&mut self, it: &mut Amendment) {
        std::mem::swap(&mut self.session, &mut it.session);
        std::mem::swap(&mut self.below, &mut it.below);
        let (goes, comes) = (std::mem::take(&mut it.goes), std::mem::take(&mut it.comes));
        // Those that go are next to each other.
        let first = goes.first().map_or(0, |it| self.place(*it));
        it.comes.extend(self.replies.drain(first..self.replies.len().min(first + goes.len())));
        it.goes.extend(comes.iter().map(|(number, _)| *number));
        if let Some((number, _)) = comes.first() {
            self.replies.insert_many(self.place(*number), comes);
        }
    }

    /// Where the reply to a call is, or would be.
    fn place(&self, number: u64) -> usize {
        self.replies.partition_point(|it| it.0 < number)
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
    use distlab_sim::Bytes;

    use super::*;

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

    #[test]
    fn an_amendment_is_what_is_remembered_and_can_be_taken_back() {
        let mut rng = distlab_sim::Rng::stream(1, distlab_sim::Purpose::Hashing, 0, 0);
        let mut known = Known::default();
        for step in 0..5_000u64 {
            let session = (step / 500 + rng.below(50) / 49) as u32;
            let (number, below) = (step / 3 + rng.below(40), step / 3 + rng.below(5));
            let head = Head { session, number, below, ..Head::default() };
            let (reply, early) = (head.over(Bytes::from(&step.to_le_bytes()[..])), rng.below(100) == 0);
            let (before, mut amended) = (known.clone(), known.clone());
            let mut amendment = known.amendment(&head, reply.clone(), early);
            known.remember(&head, reply, early);
            for expected in [&known, &before, &known] {
                amended.amend(&mut amendment);
                assert_eq!(&amended, expected, "step {step}");
            }
        }
    }
}
