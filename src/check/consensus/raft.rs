//! The safety properties of Raft: Figure 3 of Ongaro and Ousterhout (2014), and one vote per term.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Ghost, NodeId, SortedMap, Value, broken};

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RaftEntry {
    /// The term in which the entry was created.
    pub term: i64,
    /// The whole entry. Two entries are the same if this is equal.
    pub content: Value,
}

impl RaftEntry {
    /// Creates an entry.
    pub fn new(term: i64, content: Value) -> Self {
        Self { term, content }
    }
}

/// The state of a server after a step.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RaftReport {
    /// The current term.
    pub term: i64,
    /// Whether the server considers itself the leader.
    pub is_leader: bool,
    /// The server that it has voted for in this term.
    pub voted_for: Option<NodeId>,
    /// Whether `voted_for` is known.
    pub reports_votes: bool,
    /// The index of the last entry that it knows to be committed.
    pub commit_index: i64,
    /// The index of the last entry that its snapshot replaces: one less than that of its first entry.
    pub snapshot_index: i64,
    /// Number of entries after the snapshot that are the same as in the server's previous report.
    pub unchanged: usize,
    /// The entries after those.
    pub entries: Vec<RaftEntry>,
    /// The servers of which it needs a majority to be elected. If known, violations are found before they do harm.
    pub voters: Option<Vec<NodeId>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Server {
    term: i64,
    is_leader: bool,
    commit_index: i64,
    snapshot_index: i64,
    log: Vec<RaftEntry>,
    voters: Option<Vec<NodeId>>,
    /// Whether the server has crashed and lost writes, so that this state may be ahead of its disk.
    has_lost_writes: bool,
}

impl Server {
    fn last_index(&self) -> i64 {
        self.snapshot_index + self.log.len() as i64
    }

    fn entry(&self, index: i64) -> Option<&RaftEntry> {
        self.log.get(usize::try_from(index - self.snapshot_index - 1).ok()?)
    }

    fn lacks(&self, index: i64, entry: &RaftEntry) -> bool {
        index > self.snapshot_index && self.entry(index) != Some(entry)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Committed {
    entry: RaftEntry,
    /// The first server that reported the entry as committed, and its term then.
    by: NodeId,
    term: i64,
}

/// Checks the reports of Raft's servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RaftChecker {
    servers: SortedMap<NodeId, Server>,
    /// The latest term in the first reports. Votes of that term and earlier ones may have been missed.
    first_term: i64,
    /// The candidate by term and voter.
    votes: SortedMap<(i64, NodeId), NodeId>,
    leaders: SortedMap<i64, NodeId>,
    /// By term and index, every entry that a log has held, and the term of the entry before it if that is known.
    entries: SortedMap<(i64, i64), (Value, Option<i64>)>,
    committed: SortedMap<i64, Committed>,
    /// The highest index in `committed` by the term of its commitment. It is rebuilt if it is empty.
    #[serde(skip)]
    last_commits: Ghost<SortedMap<i64, i64>>,
}

impl RaftChecker {
    /// Notes that a server has crashed, and whether it has lost writes that were not durable.
    pub fn crash(&mut self, node: NodeId, has_lost_writes: bool) {
        if let Some(server) = self.servers.get_mut(&node) {
            server.is_leader = false;
            server.has_lost_writes |= has_lost_writes;
        }
    }

    /// Checks the state of a server after a step, and appends any violations to `found`.
    pub fn check(&mut self, node: NodeId, report: RaftReport, found: &mut Vec<Broken>) {
        if !self.servers.contains_key(&node) {
            self.first_term = self.first_term.max(report.term);
        }
        let RaftReport {
            term,
            is_leader,
            voted_for,
            commit_index,
            snapshot_index,
            unchanged,
            entries,
            voters,
            reports_votes,
        } = report;
        let server = self.servers.entry(node).or_default();
        let is_new_leader = is_leader && (server.is_leader, server.term) != (true, term);
        let has_new_log =
            (server.snapshot_index, server.log.len(), entries.len()) != (snapshot_index, unchanged, 0);
        let is_changed = has_new_log || server.commit_index != commit_index || server.voters != voters;
        let first_new = snapshot_index + unchanged as i64 + 1;
        let first_to_commit = if has_new_log { first_new } else { i64::MAX }.min(server.commit_index + 1);
        let (mut log, has_lost_writes) = (std::mem::take(&mut server.log), server.has_lost_writes);
        log.truncate(unchanged);
        log.extend(entries);
        *server =
            Server { term, is_leader, commit_index, snapshot_index, log, voters, has_lost_writes: false };
        if has_lost_writes {
            self.forget_lost_writes(node);
        }
        if self.last_commits.is_empty() {
            for (index, known) in self.committed.iter() {
                self.last_commits.insert(known.term, *index);
            }
        }
        if let Some(candidate) = voted_for {
            self.check_vote(node, term, candidate, found);
        }
        if is_new_leader {
            self.check_election(node, reports_votes, found);
        }
        self.check_entries(node, first_new, found);
        self.check_commits(node, first_to_commit, found);
        if is_changed || is_new_leader {
            self.check_completeness(found);
        }
    }

    /// Returns `true` if several entries were committed although no server has ever reported that it leads. The
    /// properties of leaders then check nothing.
    pub fn has_commits_without_leader(&self) -> bool {
        self.first_term == 0 && self.leaders.is_empty() && self.committed.len() > 1
    }

    /// Drops the facts that only the lost writes of a server may have supported.
    fn forget_lost_writes(&mut self, node: NodeId) {
        let server = &self.servers[&node];
        let is_lost = |term: i64| term > server.term && self.leaders.get(&term) == Some(&node);
        self.votes.retain(|(term, voter), _| *voter != node || *term < server.term);
        self.entries.retain(|(term, _), _| !is_lost(*term));
        self.leaders.retain(|term, leader| *leader != node || *term <= server.term);
        self.committed.retain(|index, known| known.by != node || !server.lacks(*index, &known.entry));
        self.last_commits.clear();
    }

    fn check_vote(&mut self, node: NodeId, term: i64, candidate: NodeId, found: &mut Vec<Broken>) {
        let first = *self.votes.entry((term, node)).or_insert(candidate);
        // Some implementations record the leader of a term as their vote, which elects no other server.
        if first != candidate && self.leaders.get(&term) != Some(&candidate) {
            let detail =
                format!("{node:?} votes for {candidate:?} in term {term}, but has voted for {first:?}");
            found.push(broken("VoteOnce", detail));
        }
    }

    fn check_election(&mut self, node: NodeId, knows_votes: bool, found: &mut Vec<Broken>) {
        let Server { term, ref voters, .. } = self.servers[&node];
        let first = *self.leaders.entry(term).or_insert(node);
        if first != node {
            found.push(broken(
                "ElectionSafety",
                format!("{first:?} and {node:?} were both elected in term {term}"),
            ));
        }
        if let Some(voters) = voters.as_ref().filter(|_| knows_votes && term > self.first_term) {
            let has_voted =
                |voter: &&NodeId| **voter == node || self.votes.get(&(term, **voter)) == Some(&node);
            let (count, all) = (voters.iter().filter(has_voted).count(), voters.len());
            if 2 * count <= all {
                let detail =
                    format!("{node:?} leads term {term}, in which only {count} of {all} voters voted for it");
                found.push(broken("ElectionSafety", detail));
            }
        }
    }

    /// Checks that each new entry, and the term before it, is determined by its index and term. By induction, two logs
    /// with such an entry are then equal up to it.
    fn check_entries(&mut self, node: NodeId, first: i64, found: &mut Vec<Broken>) {
        let server = &self.servers[&node];
        for index in first..=server.last_index() {
            let Some(RaftEntry { term, content }) = server.entry(index) else { continue };
            let previous = server.entry(index - 1).map(|entry| entry.term);
            let (known, known_previous) =
                self.entries.entry((*term, index)).or_insert((content.clone(), previous));
            let difference = match (previous, *known_previous) {
                _ if known != content => format!("it is {content}, and in an earlier log {known}"),
                (Some(one), Some(other)) if one != other => {
                    format!("it follows an entry of term {one}, and in an earlier log one of term {other}")
                }
                _ => {
                    *known_previous = known_previous.or(previous);
                    continue;
                }
            };
            return found.push(broken(
                "LogMatching",
                format!("{node:?} has entry {index} of term {term}: {difference}"),
            ));
        }
    }

    fn check_commits(&mut self, node: NodeId, first: i64, found: &mut Vec<Broken>) {
        let server = &self.servers[&node];
        for index in first.max(server.snapshot_index + 1)..=server.commit_index.min(server.last_index()) {
            let Some(entry) = server.entry(index) else { continue };
            let new = || Committed { entry: entry.clone(), by: node, term: server.term };
            let known = self.committed.entry(index).or_insert_with(new);
            let last = self.last_commits.entry(known.term).or_insert(index);
            *last = index.max(*last);
            if known.entry != *entry {
                let (own, other, by) = (&entry.content, &known.entry.content, known.by);
                let detail =
                    format!("{node:?} commits {own} at index {index}, where {by:?} has committed {other}");
                return found.push(broken("StateMachineSafety", detail));
            }
        }
    }

    /// Checks that no server without a committed entry leads a later term, or has a log that a majority would vote for.
    /// By log matching, it is enough to look for the last such entry.
    fn check_completeness(&self, found: &mut Vec<Broken>) {
        for (node, server) in self.servers.iter().filter(|(_, server)| !server.has_lost_writes) {
            let missing = |(index, known): &(&i64, &Committed)| server.lacks(**index, &known.entry);
            let describe = |(index, known): (&i64, &Committed)| {
                format!(
                    "entry {index}, {}, which {:?} has committed in term {}",
                    known.entry.content, known.by, known.term
                )
            };
            let detail = if server.is_leader
                && let Some(lacked) = self.last_committed_until(server.term).filter(missing)
            {
                format!("{node:?} leads term {} without {}", server.term, describe(lacked))
            } else if let Some(lacked) = self.committed.last_key_value().filter(missing)
                && let Some(voters) = self.possible_majority(*node)
            {
                format!("{node:?} lacks {}, and can be elected by {voters:?}", describe(lacked))
            } else {
                continue;
            };
            return found.push(broken("LeaderCompleteness", detail));
        }
    }

    /// Returns the last entry that was committed in `term` or before. A deposed leader may be far behind the last of all.
    fn last_committed_until(&self, term: i64) -> Option<(&i64, &Committed)> {
        self.committed.last_key_value().filter(|(_, known)| known.term <= term).or_else(|| {
            self.committed.get_key_value(self.last_commits.range(..=term).map(|(_, index)| index).max()?)
        })
    }

    /// Returns the voters of a server whose logs are not more up to date than its own, if they are a majority.
    fn possible_majority(&self, node: NodeId) -> Option<Vec<NodeId>> {
        let position = |node: &NodeId| {
            let server = self.servers.get(node).filter(|server| !server.has_lost_writes)?;
            let compacted = || self.committed.get(&server.snapshot_index).map(|known| known.entry.term);
            let term = server.log.last().map(|entry| entry.term).or_else(compacted);
            Some((term.or((server.snapshot_index <= 0).then_some(i64::MIN))?, server.last_index()))
        };
        let voters = self.servers[&node].voters.as_ref().filter(|voters| voters.contains(&node))?;
        let own = position(&node)?;
        let willing: Vec<_> =
            voters.iter().copied().filter(|it| position(it).is_some_and(|it| it <= own)).collect();
        (2 * willing.len() > voters.len()).then_some(willing)
    }
}
