//! Key placement by consistent hashing. Nodes with the same membership compute the same owners for every key.
//!
//! The ring comes from [`distlab_hashing`]: every node has tokens, and a position belongs to the first token
//! at or after it. Keys are grouped into equal, fixed partitions, each placed by its last position (strategy
//! 2 in section 6.2 of the paper). Without partitions, each key is placed by its own position (strategy 1).
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use distlab_data::{Deserialize, Serialize};
use distlab_hashing::ring::Hash as HashFunction;
use distlab_hashing::ring::hashring::Settings;
use distlab_hashing::ring::tokens::Rule;
use distlab_hashing::ring::{self, HashRing, Placement, Server};
use distlab_sim::{Invalid, NodeId, SortedSet};

/// A member of the ring.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The member's node ID.
    pub node: NodeId,
    /// The member's name, from which its tokens are derived.
    pub name: Arc<str>,
    /// The member's rack. Replicas are placed on different racks as far as possible.
    #[serde(default)]
    pub rack: Option<Arc<str>>,
}

/// The parameters from which a [`Ring`] is built.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The initial members.
    pub members: Arc<[Member]>,
    /// N: the replication factor, which is the number of owners of each key.
    pub n: u32,
    /// The number of tokens (virtual nodes) per member.
    pub tokens: u32,
    /// Whether tokens are evenly spaced instead of placed at the hashes of names.
    #[serde(default)]
    pub even: bool,
    /// The number of equal partitions, or `None` to place each key by its own position.
    #[serde(default)]
    pub partitions: Option<u32>,
    /// The joins and removals since the start, in order.
    #[serde(default)]
    pub steps: Vec<Step>,
}

/// A change to the members of a ring.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A member joins.
    Join(Member),
    /// A member leaves.
    Leave(NodeId),
}

/// A key together with its position on the ring. It is serialized as the key alone.
#[derive(Clone, Debug, Eq, Serialize, Deserialize)]
#[serde(from = "Arc<str>", into = "Arc<str>")]
pub struct RingKey {
    /// The hash of the key, which is its position on the ring.
    pub hash: u64,
    /// The key.
    pub key: Arc<str>,
}

impl RingKey {
    /// Hashes `key` to find its position.
    pub fn of(key: Arc<str>) -> Self {
        Self { hash: HashFunction::Xxh3.of_bytes::<u64>(key.as_bytes()), key }
    }
}
impl Ord for RingKey {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        // Equal keys usually share one allocation.
        let by_key =
            || if Arc::ptr_eq(&self.key, &other.key) { Ordering::Equal } else { self.key.cmp(&other.key) };
        self.hash.cmp(&other.hash).then_with(by_key)
    }
}
impl PartialOrd for RingKey {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl PartialEq for RingKey {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash && (Arc::ptr_eq(&self.key, &other.key) || self.key == other.key)
    }
}
/// Hashes only the position, which already is a hash of the key.
impl Hash for RingKey {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}
impl From<Arc<str>> for RingKey {
    fn from(key: Arc<str>) -> Self {
        Self::of(key)
    }
}
impl From<RingKey> for Arc<str> {
    fn from(place: RingKey) -> Self {
        place.key
    }
}

/// The mapping from keys to their owners. Two rings are equal if their plans are equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Plan", into = "Plan")]
pub struct Ring {
    plan: Plan,
    /// The members, indexed by their server numbers in `ring`.
    members: Vec<Member>,
    ring: HashRing,
    /// The last position of each partition.
    ends: Vec<u64>,
    /// For each partition, the index of the token that determines its owners.
    slots: Vec<usize>,
    /// The owners of all partitions, `n` consecutive entries for each.
    owners: Vec<NodeId>,
    successor: Successor,
}

/// Cache of the last result of [`Ring::after`]. Without it, a join among 100 nodes takes 1.4 times as long.
#[derive(Debug, Default)]
struct Successor(Mutex<Weak<Ring>>);

impl Clone for Successor {
    fn clone(&self) -> Self {
        Self::default()
    }
}

distlab_sim::impl_by_key!([Eq, Ord, Hash], Ring, |ring| &ring.plan);
impl From<Ring> for Plan {
    fn from(ring: Ring) -> Self {
        ring.plan
    }
}

/// The maximum number of partitions.
const MAX_PARTITIONS: u32 = 1 << 16;

fn invalid(error: ring::Error) -> Invalid {
    match error {
        ring::Error::Invalid(it) => it,
        ring::Error::Unknown { name, .. } => Invalid::new("node", name, "a member"),
    }
}

impl TryFrom<Plan> for Ring {
    type Error = Invalid;

    fn try_from(plan: Plan) -> Result<Self, Invalid> {
        let rule = if plan.even { Rule::Even } else { Rule::Hashed };
        let hash = HashFunction::Xxh3;
        let settings = Settings { bits: 64, hash, vnodes: plan.tokens, rule, seed: 0, decimal: false };
        let mut members = plan.members.to_vec();
        let mut ring = HashRing::new(settings, members.iter().map(server).collect()).map_err(invalid)?;
        for step in &plan.steps {
            apply(step, &mut members, &mut ring)?;
        }
        Self::of(plan, members, ring)
    }
}

fn server(member: &Member) -> Server {
    Server { rack: member.rack.as_deref().map(str::to_owned), ..Server::new(member.name.as_ref()) }
}

/// Adds or removes a member.
fn apply(step: &Step, members: &mut Vec<Member>, ring: &mut HashRing) -> Result<(), Invalid> {
    match step {
        Step::Join(member) => {
            ring.add(vec![server(member)]).map_err(invalid)?;
            members.push(member.clone());
        }
        Step::Leave(node) => {
            let Some(at) = members.iter().position(|it| it.node == *node) else { return Ok(()) };
            ring.remove(&[members.remove(at).name.as_ref().to_owned()]).map_err(invalid)?;
        }
    }
    Ok(())
}

/// Returns the last position of each partition, and the index of the token that determines its owners.
fn parts(plan: &Plan, ring: &HashRing) -> Result<(Vec<u64>, Vec<usize>), Invalid> {
    let tokens: Vec<u64> = ring.lasts().into_iter().map(|it| it as u64).collect();
    let Some(count) = plan.partitions else {
        // Positions after the last token wrap around to the first token.
        let wraparound = (tokens.last() != Some(&u64::MAX)).then_some((u64::MAX, 0));
        return Ok(tokens.iter().copied().zip(0..).chain(wraparound).unzip());
    };
    if !(1..=MAX_PARTITIONS).contains(&count) {
        return Err(Invalid::new("partitions", count, "from 1 to 65,536, or none"));
    }
    let end = |it: u32| ((u128::from(it + 1) << 64) / u128::from(count) - 1) as u64;
    let slot = |end: u64| tokens.partition_point(|it| *it < end) % tokens.len();
    Ok((0..count).map(end).map(|it| (it, slot(it))).unzip())
}

impl Ring {
    /// Assigns the partitions of a ring to which all steps of `plan` have been applied.
    fn of(plan: Plan, members: Vec<Member>, ring: HashRing) -> Result<Self, Invalid> {
        let (ends, slots) = parts(&plan, &ring)?;
        let walk = ring.walk(plan.n as usize, true).map_err(invalid)?;
        let owners = slots.iter().flat_map(|slot| walk.from(*slot)).map(|it| members[it as usize].node);
        let owners = owners.collect();
        Ok(Self { plan, members, ring, ends, slots, owners, successor: Successor::default() })
    }

    /// Returns the parameters from which the ring was built.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the current members.
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// Returns `true` if `node` is a member.
    pub fn has(&self, node: NodeId) -> bool {
        // Until a member leaves, a node's id is usually its index.
        let guess = self.members.get(node.index());
        guess.into_iter().chain(&self.members).any(|it| it.node == node)
    }

    /// Returns N, the number of owners of each key.
    pub fn n(&self) -> usize {
        self.plan.n as usize
    }

    /// Returns the number of partitions. Without fixed partitions, each range between two tokens is one.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Always returns `false`, because a ring has at least one member.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the partition that contains the position `hash`.
    pub fn part(&self, hash: u64) -> usize {
        match self.plan.partitions {
            Some(count) => ((u128::from(hash) * u128::from(count)) >> 64) as usize,
            None => self.ends.partition_point(|it| *it < hash),
        }
    }

    /// Returns the first and last position of a partition.
    pub fn span(&self, part: usize) -> (u64, u64) {
        (part.checked_sub(1).map_or(0, |it| self.ends[it].wrapping_add(1)), self.ends[part])
    }

    /// Returns the owners of a partition: the first N nodes of its preference list.
    pub fn owners(&self, part: usize) -> &[NodeId] {
        &self.owners[part * self.n()..][..self.n()]
    }

    /// Returns `true` if `node` is an owner of the key.
    #[inline]
    pub fn is_owner(&self, node: NodeId, place: &RingKey) -> bool {
        // Compare with all owners: an early exit would be an unpredictable branch.
        self.owners(self.part(place.hash)).iter().fold(false, |is, it| is | (*it == node))
    }

    /// Returns the preference list of a partition: the owners, then all other members in the order in which
    /// they substitute.
    pub fn order(&self, part: usize) -> Vec<NodeId> {
        self.preference(part).collect()
    }

    /// Iterates over [`order`](Self::order) lazily: a request needs only the first few nodes, however large the ring is.
    pub(super) fn preference(&self, part: usize) -> impl Iterator<Item = NodeId> {
        let owners = self.owners(part);
        let (before, after) = self.ring.owners().split_at(self.slots[part]);
        let mut visited = SortedSet::new();
        let members =
            after.iter().chain(before).filter(move |it| visited.insert(**it)).take(self.members.len());
        let others = members.map(|it| self.members[*it as usize].node).filter(|it| !owners.contains(it));
        owners.iter().copied().chain(others)
    }

    /// Returns the ring after one more join or removal, or `None` if that is invalid. All nodes that share
    /// this ring share the result, too.
    pub(super) fn after(&self, step: Step) -> Option<Arc<Self>> {
        let build = || {
            let (mut plan, mut members, mut ring) =
                (self.plan.clone(), self.members.clone(), self.ring.clone());
            apply(&step, &mut members, &mut ring).ok()?;
            plan.steps.push(step.clone());
            Self::of(plan, members, ring).ok().map(Arc::new)
        };
        let mut cached = self.successor.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = cached.upgrade().filter(|it| it.plan.steps.last() == Some(&step));
        known.or_else(build).inspect(|it| *cached = Arc::downgrade(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u32) -> Member {
        Member { node: NodeId(node), name: format!("n{node}").into(), rack: None }
    }

    fn plan(count: u32, even: bool, partitions: Option<u32>) -> Plan {
        let members = (0..count).map(member).collect();
        Plan { members, n: 3, tokens: if even { 1 } else { 16 }, even, partitions, steps: vec![] }
    }

    #[test]
    fn parts_cover_the_ring_and_have_different_owners() {
        for plan in
            [plan(5, false, Some(64)), plan(5, false, None), plan(8, true, Some(8)), plan(3, true, None)]
        {
            let ring = Ring::try_from(plan).unwrap();
            assert_eq!((ring.span(0).0, ring.span(ring.len() - 1).1), (0, u64::MAX));
            for part in 0..ring.len() {
                let (first, last) = ring.span(part);
                assert!(first <= last && ring.part(first) == part && ring.part(last) == part);
                let order = ring.order(part);
                assert_eq!(order[..3], *ring.owners(part));
                assert_eq!(order.len(), ring.members().len());
            }
        }
    }

    #[test]
    fn an_even_ring_assigns_consecutive_owners() {
        let ring = Ring::try_from(plan(5, true, Some(5))).unwrap();
        for part in 0..5 {
            let first = ring.owners(part)[0].0;
            assert_eq!(ring.owners(part), [0, 1, 2].map(|it| NodeId((first + it) % 5)));
        }
    }

    #[test]
    fn owners_match_the_preference_list_of_the_hash_ring() {
        let ring = Ring::try_from(plan(7, false, None)).unwrap();
        for key in 0..500 {
            let key: Arc<str> = format!("key {key}").into();
            let expected = ring.ring.preference(ring::Key::Bytes(key.as_bytes()), 3, false).unwrap();
            let actual = ring.owners(ring.part(RingKey::of(key).hash));
            assert_eq!(actual, expected.iter().map(|it| NodeId(*it)).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_join_and_a_leave_restore_the_owners() {
        let before = Ring::try_from(plan(4, false, Some(64))).unwrap();
        let steps = vec![Step::Join(member(9)), Step::Leave(NodeId(9))];
        let after = Ring::try_from(Plan { steps, ..plan(4, false, Some(64)) }).unwrap();
        assert_eq!(before.owners, after.owners);
    }
}
