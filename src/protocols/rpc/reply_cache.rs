//! The server's reply cache, which detects duplicate requests and records which calls have ended.
//!
//! A client may have several calls in progress, so caching only its last reply is not enough: a late
//! duplicate of an earlier call must find its own reply.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap};
use smallvec::SmallVec;

use super::message::{Head, Packet};

/// The reply cache, by client.
pub type ReplyCache = SortedMap<NodeId, ClientRecord>;

/// The cached state of one client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientRecord {
    /// The client's latest session. It no longer waits for calls of earlier sessions.
    session: u32,
    /// All calls with lower numbers have ended.
    below: u64,
    /// The cached replies to the calls from `below` on, sorted by call number.
    replies: SmallVec<[(u64, Reply); 1]>,
}

/// An incremental update of a [`ClientRecord`]. Its size does not depend on the number of cached replies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RecordUpdate {
    session: u32,
    below: u64,
    /// The call numbers of the replies to evict. `comes` holds the replies to insert.
    goes: SmallVec<[u64; 2]>,
    comes: SmallVec<[(u64, Reply); 1]>,
}

/// A cached reply.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reply(#[serde(with = "distlab_data::shared")] pub Packet);

/// The result of looking up a request in the reply cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The request is new.
    Never,
    /// The call has ended, so the client no longer waits for a reply.
    Ended,
    /// The request is a duplicate, and this is its reply.
    Answered(Packet),
}

impl ClientRecord {
    /// Looks up a request.
    pub fn lookup(&self, head: &Head) -> Lookup {
        if self.has_ended(head.session, head.number) {
            return Lookup::Ended;
        }
        let index = self.replies.binary_search_by_key(&head.number, |(number, _)| *number);
        match index.ok().filter(|_| head.session == self.session) {
            Some(index) => Lookup::Answered(self.replies[index].1.0.clone()),
            None => Lookup::Never,
        }
    }

    /// Returns `true` if the call with this session and number has ended.
    pub const fn has_ended(&self, session: u32, number: u64) -> bool {
        session < self.session || (session == self.session && number < self.below)
    }

    /// Caches a reply, and evicts the replies to calls that the header reports as ended. With `early` (a
    /// mutant), evicts all other replies.
    pub fn remember(&mut self, head: &Head, reply: Packet, early: bool) {
        if head.session < self.session {
            return; // the client has restarted, and its new session must not be overwritten
        }
        let (below, evicted) = self.eviction(head, early);
        (self.session, self.below) = (head.session, below);
        self.replies.drain(..evicted);
        if let Err(index) = self.replies.binary_search_by_key(&head.number, |(number, _)| *number) {
            self.replies.insert(index, (head.number, Reply(reply)));
        }
    }

    /// Returns the new value of `below` after a request, and the number of replies to evict from the front.
    #[inline]
    fn eviction(&self, head: &Head, early: bool) -> (u64, usize) {
        let same = head.session == self.session;
        let below = if same { self.below.max(head.below) } else { head.below };
        (below, if same && !early { self.index(below) } else { self.replies.len() })
    }

    /// Returns the update that has the same effect as [`Self::remember`].
    pub fn amendment(&self, head: &Head, reply: Packet, early: bool) -> RecordUpdate {
        if head.session < self.session {
            return RecordUpdate { session: self.session, below: self.below, ..RecordUpdate::default() };
        }
        let (below, evicted) = self.eviction(head, early);
        let (gone, kept) = self.replies.split_at(evicted);
        let is_new = kept.binary_search_by_key(&head.number, |(number, _)| *number).is_err();
        RecordUpdate {
            session: head.session,
            below,
            goes: gone.iter().map(|(number, _)| *number).collect(),
            comes: is_new.then_some((head.number, Reply(reply))).into_iter().collect(),
        }
    }

    /// Applies an update, and replaces it by its inverse.
    pub fn amend(&mut self, it: &mut RecordUpdate) {
        std::mem::swap(&mut self.session, &mut it.session);
        std::mem::swap(&mut self.below, &mut it.below);
        let (goes, comes) = (std::mem::take(&mut it.goes), std::mem::take(&mut it.comes));
        // The evicted replies are contiguous.
        let first = goes.first().map_or(0, |it| self.index(*it));
        it.comes.extend(self.replies.drain(first..self.replies.len().min(first + goes.len())));
        it.goes.extend(comes.iter().map(|(number, _)| *number));
        if let Some((number, _)) = comes.first() {
            self.replies.insert_many(self.index(*number), comes);
        }
    }

    /// Returns the index at which the reply to call `number` is stored or would be inserted.
    fn index(&self, number: u64) -> usize {
        self.replies.partition_point(|it| it.0 < number)
    }

    /// Returns the number of cached replies.
    pub fn len(&self) -> usize {
        self.replies.len()
    }

    /// Returns `true` if no reply is cached.
    pub fn is_empty(&self) -> bool {
        self.replies.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::Bytes;

    use super::*;

    #[test]
    fn replies_are_cached_until_the_client_reports_their_calls_ended() {
        let head = |session, number, below| Head { session, number, below, first: number, ..Head::default() };
        let reply = |text: &str| Head::default().with_body(Bytes::from(text.as_bytes()));
        let mut known = ClientRecord::default();
        for (number, below) in [(0, 0), (2, 0), (1, 0)] {
            known.remember(&head(1, number, below), reply(&number.to_string()), false);
        }
        assert_eq!(known.lookup(&head(1, 1, 0)), Lookup::Answered(reply("1")));
        assert_eq!(known.lookup(&head(1, 3, 0)), Lookup::Never);
        known.remember(&head(1, 4, 2), reply("4"), false);
        assert_eq!((known.len(), known.lookup(&head(1, 1, 0))), (2, Lookup::Ended));
        assert_eq!(known.lookup(&head(1, 2, 0)), Lookup::Answered(reply("2")));
        assert_eq!(known.lookup(&head(2, 2, 0)), Lookup::Never, "the client has restarted");
        known.remember(&head(2, 0, 0), reply("x"), false);
        assert_eq!((known.len(), known.lookup(&head(1, 9, 9))), (1, Lookup::Ended));
        known.remember(&head(1, 5, 5), reply("late"), false);
        assert_eq!(
            known.lookup(&head(2, 0, 0)),
            Lookup::Answered(reply("x")),
            "a late reply to an earlier session changes nothing"
        );
    }

    #[test]
    fn amendment_matches_remember_and_can_be_undone() {
        let mut rng = distlab_sim::Rng::stream(1, distlab_sim::Purpose::Hashing, 0, 0);
        let mut known = ClientRecord::default();
        for step in 0..5_000u64 {
            let session = (step / 500 + rng.below(50) / 49) as u32;
            let (number, below) = (step / 3 + rng.below(40), step / 3 + rng.below(5));
            let head = Head { session, number, below, ..Head::default() };
            let (reply, early) = (head.with_body(Bytes::from(&step.to_le_bytes()[..])), rng.below(100) == 0);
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
