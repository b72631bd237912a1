//! Client sessions: a table that detects duplicate commands, so that a retried command executes once and gets
//! its first result.
//!
//! A client sends its commands on *lanes*: numbered slots, one for each command that it has in flight at the
//! same time. Commands carry a sequence number that increases within a lane, and the table caches the last
//! result of every lane. A replicated service keeps the table in its replicated state, so that it survives a
//! failover.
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
//! assert_eq!(add(1), Once::Answer(5)); // a retry gets the cached result
//! assert_eq!(add(2), Once::Answer(10));
//! assert_eq!(add(1), Once::Superseded); // a delayed duplicate
//! ```
use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// Unique identifier of a client's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The client that issued the command.
    pub client: NodeId,
    /// Index of the client's lane (request slot). A lane has at most one command in flight.
    pub lane: u32,
    /// Sequence number, at least 1. It increases with every command of the lane.
    pub seq: u64,
}

/// Retention policy of a session table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Memory {
    /// No deduplication: a retried command is executed again.
    Off,
    /// Keeps the last command of every lane. A lane's first command opens its session.
    All,
    /// Keeps at most this many sessions and evicts the least recently used. Clients must register to open a
    /// session. A command of an evicted session is rejected, because it may already have been executed.
    Latest(usize),
    /// Like [`Latest`](Self::Latest), but a command of an evicted session opens a new one. This is a
    /// deliberate bug for a mutant.
    Careless(usize),
}

impl Memory {
    /// Returns the maximum number of sessions, or `None` if there is no limit.
    fn limit(self) -> Option<usize> {
        match self {
            Self::Off | Self::All => None,
            Self::Latest(limit) | Self::Careless(limit) => Some(limit),
        }
    }
}

/// Result of submitting a command that may be a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Once<A> {
    /// The command's result, either computed now or cached from its first execution.
    Answer(A),
    /// The lane has already issued a later command, so this result is no longer cached.
    Superseded,
    /// The session was evicted. The command was not executed now, and it is unknown whether it was executed
    /// earlier.
    Expired,
}

/// The last command and result of every lane of every client, sorted by client and lane.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Answered<A> {
    sessions: Vec<Served<A>>,
}

/// The last command of one lane, with its result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Served<A> {
    client: NodeId,
    lane: u32,
    seq: u64,
    answer: A,
    /// Logical time (such as a log index) at which the session was last used; decides eviction.
    used: u64,
    /// Sequence number of the registration that opened the session.
    registered: u64,
    /// Logical time of that registration. The session's sequence numbers start at `opened << 32`.
    opened: u64,
}

impl<A> Default for Answered<A> {
    fn default() -> Self {
        Self { sessions: Vec::new() }
    }
}

impl<A: Clone + Default> Answered<A> {
    /// Calls `execute` unless the command is a duplicate, and returns the new or cached result.
    ///
    /// `now` is a logical time that increases with every command, such as its log index. It matters only if
    /// sessions can be evicted.
    pub fn once(
        &mut self,
        now: u64,
        session: &Session,
        memory: Memory,
        execute: impl FnOnce() -> A,
    ) -> Once<A> {
        if memory == Memory::Off {
            return Once::Answer(execute());
        }
        let at = match self.find(session) {
            Ok(at) if self.sessions[at].owns(session.seq, memory) => at,
            _ if matches!(memory, Memory::Latest(_)) => return Once::Expired,
            Ok(at) => {
                self.sessions[at] = Served::new(session, session.seq >> 32);
                at
            }
            Err(at) => {
                let opened = if memory.limit().is_some() { session.seq >> 32 } else { 0 };
                self.sessions.insert(at, Served::new(session, opened));
                at
            }
        };
        let served = &mut self.sessions[at];
        served.used = now;
        if served.seq >= session.seq {
            return served.answer_to(session);
        }
        served.answer = execute();
        served.seq = session.seq;
        Once::Answer(served.answer.clone())
    }

    /// Opens a session for the registration `session`, and returns its opening time `t`. The session's
    /// sequence numbers start at `t << 32`. A duplicate registration returns the original time, as long as
    /// the session has not been evicted.
    pub fn register(&mut self, now: u64, session: &Session, memory: Memory) -> u64 {
        let new = Served { registered: session.seq, used: now, ..Served::new(session, now) };
        match self.find(session) {
            Ok(at) if self.sessions[at].registered >= session.seq => return self.sessions[at].opened,
            Ok(at) => self.sessions[at] = new,
            Err(at) => self.sessions.insert(at, new),
        }
        if let Some(limit) = memory.limit()
            && self.sessions.len() > limit
            && let Some(oldest) = self.sessions.iter().map(|it| it.used).min()
        {
            self.sessions.retain(|it| it.used > oldest);
        }
        now
    }

    /// Returns the cached result of a command, or `None` if it has not been executed or its session was
    /// evicted. The result is [`Once::Superseded`] if the client's lane has since executed a later command.
    pub fn recall(&self, session: &Session, memory: Memory) -> Option<Once<A>> {
        let served = &self.sessions[self.find(session).ok()?];
        (served.owns(session.seq, memory) && served.seq >= session.seq).then(|| served.answer_to(session))
    }
}

impl<A> Answered<A> {
    /// Returns the number of sessions.
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Returns `true` if the table has no sessions.
    pub fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    /// Removes all sessions.
    pub fn clear(&mut self) {
        self.sessions.clear();
    }

    fn find(&self, session: &Session) -> Result<usize, usize> {
        let rank = |client: NodeId, lane: u32| u64::from(client.0) << 32 | u64::from(lane);
        let wanted = rank(session.client, session.lane);
        // The clients of a closed loop have consecutive ids and one lane each, which gives their distance from the end.
        let distance = self.sessions.last().map_or(0, |last| last.client.0.saturating_sub(session.client.0));
        let likely = self.sessions.len().wrapping_sub(1).wrapping_sub(distance as usize);
        if self.sessions.get(likely).is_some_and(|served| rank(served.client, served.lane) == wanted) {
            return Ok(likely);
        }
        self.sessions.binary_search_by_key(&wanted, |it| rank(it.client, it.lane))
    }
}

impl<A: Clone + Default> Served<A> {
    /// Creates a session that has not executed any command yet.
    fn new(session: &Session, opened: u64) -> Self {
        let Session { client, lane, .. } = *session;
        Self { client, lane, seq: opened << 32, answer: A::default(), used: 0, registered: 0, opened }
    }

    /// Returns `true` if `seq` belongs to this session and not to an earlier session of the same lane.
    fn owns(&self, seq: u64, memory: Memory) -> bool {
        memory.limit().is_none() || seq >> 32 == self.opened
    }

    /// Returns the cached result if `session` is the lane's last command. Results of older commands are not
    /// kept.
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
        /// Compares the table with a map of all results. Commands arrive late, duplicated and reordered.
        #[test]
        fn duplicates_are_not_executed_and_get_the_cached_result(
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
    fn duplicates_are_executed_again_when_deduplication_is_off() {
        let (mut answered, session) = (Answered::default(), Session { client: NodeId(0), lane: 0, seq: 1 });
        let once = |answered: &mut Answered<u8>| answered.once(0, &session, Memory::Off, || 7);
        assert_eq!([once(&mut answered), once(&mut answered)], [Once::Answer(7); 2]);
        assert!(answered.is_empty());
    }
}
