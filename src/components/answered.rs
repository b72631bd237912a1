//! What was answered to whom: so that a command which is sent again is carried out once, and answered as before.
//!
//! For everybody who answers clients. A client numbers its commands, and sends one after the other on each of its lanes;
//! of every lane the last answer is kept. What is replicated keeps this memory beside its state, so that whoever takes over
//! remembers too.
//!
//! ```
//! use distlab_components::answered::{Answered, Memory, Once, Session};
//! use distlab_sim::NodeId;
//!
//! let (mut answered, mut sum) = (Answered::default(), 0);
//! let mut add = |seq| {
//!     let session = Session { client: NodeId(3), lane: 0, seq };
//!     answered.once(0, &session, Memory::All, || { sum += 5; sum })
//! };
//! assert_eq!(add(1), Once::Answer(5));
//! assert_eq!(add(1), Once::Answer(5)); // sent again
//! assert_eq!(add(2), Once::Answer(10));
//! assert_eq!(add(1), Once::Superseded); // late
//! ```
use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// The name of one client's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The client.
    pub client: NodeId,
    /// Which of the lanes on which it sends one command after the other.
    pub lane: u32,
    /// Greater for every further command of a lane; the first is at least 1.
    pub seq: u64,
}

/// How much of what clients were answered is remembered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Memory {
    /// Nothing: a repeated command is carried out again.
    Off,
    /// The last command of every lane. A lane's first command opens its session.
    All,
    /// The last commands of so many lanes, those that were used last. Sessions are opened by registering; to a lane
    /// whose session is forgotten no command is carried out, since it may have been carried out before.
    Latest(usize),
    /// As [`Latest`](Self::Latest), but a command whose session is forgotten opens a new one. A mistake, to be found.
    Careless(usize),
}

impl Memory {
    /// How many sessions there may be.
    fn most(self) -> Option<usize> {
        match self {
            Self::Off | Self::All => None,
            Self::Latest(most) | Self::Careless(most) => Some(most),
        }
    }
}

/// What comes of a command that may have been carried out before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Once<A> {
    /// Its answer: it was carried out now, or before.
    Answer(A),
    /// Its lane has gone on to a later command, and has no use for the answer.
    Superseded,
    /// Its session has been forgotten: whether it was carried out before, nobody knows. It was not now.
    Expired,
}

/// The last command of every lane of every client, with its answer; sorted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Answered<A> {
    sessions: Vec<Served<A>>,
}

/// The last command of one lane.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Served<A> {
    client: NodeId,
    lane: u32,
    seq: u64,
    answer: A,
    /// When its last command came, as whoever counts commands has it.
    used: u64,
    /// The name of the registration that opened it.
    registered: u64,
    /// When that registration came: its commands are numbered from there on.
    opened: u64,
}

impl<A> Default for Answered<A> {
    fn default() -> Self {
        Self { sessions: Vec::new() }
    }
}

impl<A: Clone + Default> Answered<A> {
    /// Has a command carried out, unless it was before. `now` is larger for every further command, as its index in a log
    /// is; it only matters where not [everything](Memory::All) is remembered.
    pub fn once(
        &mut self,
        now: u64,
        session: &Session,
        memory: Memory,
        carry_out: impl FnOnce() -> A,
    ) -> Once<A> {
        if memory == Memory::Off {
            return Once::Answer(carry_out());
        }
        let at = match self.find(session) {
            Ok(at) if self.sessions[at].owns(session.seq, memory) => at,
            _ if matches!(memory, Memory::Latest(_)) => return Once::Expired,
            Ok(at) => {
                self.sessions[at] = Served::new(session, session.seq >> 32);
                at
            }
            Err(at) => {
                let opened = if memory.most().is_some() { session.seq >> 32 } else { 0 };
                self.sessions.insert(at, Served::new(session, opened));
                at
            }
        };
        let served = &mut self.sessions[at];
        served.used = now;
        if served.seq >= session.seq {
            return served.answer_to(session);
        }
        served.answer = carry_out();
        served.seq = session.seq;
        Once::Answer(served.answer.clone())
    }

    /// Records a new command of a known lane under [`Memory::All`], and returns the slot for its answer. Returns `None` and
    /// changes nothing for any other command. [`once`](Self::once) handles all cases.
    pub fn next(&mut self, session: &Session) -> Option<&mut A> {
        let at = self.find(session).ok()?;
        let served = self.sessions.get_mut(at).filter(|it| it.seq < session.seq)?;
        served.seq = session.seq;
        Some(&mut served.answer)
    }

    /// Opens a session, named by `session`; returns when that was: its commands are numbered from `2^32` times that on. A
    /// repeated registration opens nothing new, as long as the session is known.
    pub fn register(&mut self, now: u64, session: &Session, memory: Memory) -> u64 {
        let new = Served { registered: session.seq, used: now, ..Served::new(session, now) };
        match self.find(session) {
            Ok(at) if self.sessions[at].registered >= session.seq => return self.sessions[at].opened,
            Ok(at) => self.sessions[at] = new,
            Err(at) => self.sessions.insert(at, new),
        }
        if let Some(most) = memory.most()
            && self.sessions.len() > most
            && let Some(oldest) = self.sessions.iter().map(|it| it.used).min()
        {
            self.sessions.retain(|it| it.used > oldest);
        }
        now
    }

    /// What came of a command that was carried out already; `None`: it was not, or that is forgotten.
    pub fn recall(&self, session: &Session, memory: Memory) -> Option<Once<A>> {
        let served = &self.sessions[self.find(session).ok()?];
        (served.owns(session.seq, memory) && served.seq >= session.seq).then(|| served.answer_to(session))
    }
}

impl<A> Answered<A> {
    /// How many lanes are remembered.
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Whether nothing is remembered.
    pub fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    /// Forgets everything.
    pub fn clear(&mut self) {
        self.sessions.clear();
    }

    fn find(&self, session: &Session) -> Result<usize, usize> {
        let rank = |client: NodeId, lane: u32| u64::from(client.0) << 32 | u64::from(lane);
        self.sessions.binary_search_by_key(&rank(session.client, session.lane), |it| rank(it.client, it.lane))
    }
}

impl<A: Clone + Default> Served<A> {
    /// A session in which nothing was carried out yet.
    fn new(session: &Session, opened: u64) -> Self {
        let Session { client, lane, .. } = *session;
        Self { client, lane, seq: opened << 32, answer: A::default(), used: 0, registered: 0, opened }
    }

    /// Whether a command belongs to this session, rather than to one of the same lane before it.
    fn owns(&self, seq: u64, memory: Memory) -> bool {
        memory.most().is_none() || seq >> 32 == self.opened
    }

    /// A lane's client waits for one answer at a time: it has no use for that to an older command.
    fn answer_to(&self, session: &Session) -> Once<A> {
        if self.seq == session.seq { Once::Answer(self.answer.clone()) } else { Once::Superseded }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Against the obvious: a map of all answers ever given. Commands come late, twice and out of order.
        #[test]
        fn every_command_is_carried_out_once_and_answered_alike(
            script in prop::collection::vec((0u32..3, 0u32..2, 1u64..9), 1..200)
        ) {
            let (mut answered, mut count) = (Answered::default(), 0_u32);
            let (mut given, mut last) = (BTreeMap::new(), BTreeMap::new());
            for (client, lane, seq) in script {
                let session = Session { client: NodeId(client), lane, seq };
                let recalled = answered.recall(&session, Memory::All);
                let before = count;
                let once = answered.once(0, &session, Memory::All, || { count += 1; count });
                let latest = last.entry((client, lane)).or_insert(0);
                if seq > *latest {
                    prop_assert_eq!((count, &recalled, &once), (before + 1, &None, &Once::Answer(count)));
                    given.insert(session, count);
                    *latest = seq;
                } else {
                    let expected = if seq == *latest { Once::Answer(given[&session]) } else { Once::Superseded };
                    prop_assert_eq!((count, recalled, once), (before, Some(expected), expected));
                }
            }
            prop_assert_eq!(answered.len(), last.len());
        }
    }

    #[test]
    fn without_memory_all_is_carried_out_again() {
        let (mut answered, session) = (Answered::default(), Session { client: NodeId(0), lane: 0, seq: 1 });
        let once = |answered: &mut Answered<u8>| answered.once(0, &session, Memory::Off, || 7);
        assert_eq!([once(&mut answered), once(&mut answered)], [Once::Answer(7); 2]);
        assert!(answered.is_empty());
    }
}
