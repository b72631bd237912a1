//! Symmetry reduction: states that differ only by a permutation of interchangeable nodes count as one.
//!
//! The canonical fingerprint of a state is the minimum over the fingerprints of all its permutations. The
//! permuted states are never built: a fingerprint is a sum over the parts of a state, and the hash of each
//! part under each permutation is computed once.
//!
//! The reduction is sound if handlers treat interchangeable nodes equally: they may compare ids for equality,
//! but must not depend on their order. The conditions that can be checked are checked up front: under every
//! permutation, the nodes restart from the same state, get the same requests, and can crash and be
//! partitioned in the same ways. Invariant monitors refer to nodes by list index, so the search fails as soon
//! as a monitor holds any state.
use distlab_sim::{Error, HeldOutput, NodeId, Protocol};

use super::checker::Checker;
use super::hash::{Digest, digest};
use super::intern::Interned;
use super::local::{Armed, Local};
use super::rename::Renaming;
use super::state::{MONITOR, ends, link};
use super::{Failure, WorldModel};

/// Maximum number of permutations (7!).
const MAX_PERMUTATIONS: usize = 5_040;

/// All permutations of the interchangeable nodes; empty without symmetry.
#[derive(Default)]
pub(super) struct Symmetry {
    pub renamings: Vec<Permuted>,
}

/// A permutation of nodes, and its effect on the indices stored in a state.
pub(super) struct Permuted {
    pub renaming: Renaming,
    /// The new index of each operation.
    pub ops: Vec<usize>,
    /// The new index of each allowed partition.
    pub splits: Vec<usize>,
}

impl Permuted {
    pub fn link(&self, old: u32) -> u32 {
        let (from, to) = ends(old);
        link(self.renaming.node(from), self.renaming.node(to))
    }
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Generates the permutations, and checks that the setup is invariant under each of them.
    pub(super) fn find_symmetry(&self) -> Result<Symmetry, Error> {
        let groups = &self.setup.symmetry;
        let sizes = groups.iter().map(|group| (1..=group.len()).fold(1, usize::saturating_mul));
        let count = sizes.fold(1, usize::saturating_mul);
        if count > MAX_PERMUTATIONS {
            let allowed = "groups with at most 5,040 permutations in total";
            return Err(Error::parameter("symmetry", format!("groups with {count} permutations"), allowed));
        }
        if count == 1 {
            return Ok(Symmetry::default());
        }
        let mut all = vec![(0..self.layout.nodes as u32).map(NodeId).collect::<Vec<_>>()];
        for group in groups {
            let orders = orders(group);
            let renamed = |nodes: &Vec<NodeId>| {
                let (nodes, group) = (nodes.clone(), group.clone());
                orders.clone().into_iter().map(move |order| {
                    let mut nodes = nodes.clone();
                    group.iter().zip(order).for_each(|(from, to)| nodes[from.index()] = to);
                    nodes
                })
            };
            all = all.iter().flat_map(renamed).collect();
        }
        Ok(Symmetry { renamings: all.into_iter().map(|it| self.permute(it)).collect::<Result<_, _>>()? })
    }

    fn permute(&self, nodes: Vec<NodeId>) -> Result<Permuted, Error> {
        let mut renaming = Renaming { nodes, ops: Vec::new() };
        let ops = self.permute_ops(&renaming)?;
        renaming.ops =
            (0..).zip(&ops).map(|(at, to): (usize, _)| (self.ops[at].id, self.ops[*to].id)).collect();
        for id in (0..self.layout.nodes as u32).map(NodeId) {
            let to = renaming.node(id);
            let same = renaming.apply(&self.spawned[id.index()]).as_ref() == Some(&self.spawned[to.index()])
                && self.crashable[id.index()] == self.crashable[to.index()]
                && self.byzantine[id.index()] == self.byzantine[to.index()]
                && self.machines[id.index()] == self.machines[to.index()];
            if !same {
                return Err(self.asymmetry_error(id, to));
            }
        }
        for (from, to) in ops.iter().enumerate() {
            let call = renaming.apply(&self.ops[from].call);
            if call.as_ref() != Some(&self.ops[*to].call) {
                return Err(self.asymmetry_error(self.ops[from].node, self.ops[*to].node));
            }
        }
        let asymmetric = |cause: &str| {
            let allowed = "groups of nodes that all cut links and partitions treat equally";
            Error::parameter("symmetry", format!("groups whose nodes {cause} distinguishes"), allowed)
        };
        let permuted = Permuted { renaming, ops, splits: Vec::new() };
        let mut links: Vec<u32> = self.cut_links.iter().map(|it| permuted.link(*it)).collect();
        links.sort_unstable();
        if links != self.cut_links {
            return Err(asymmetric("a cut link"));
        }
        let splits = self.splits.iter().map(|split| {
            let mut sides = vec![0; split.sides.len()];
            for (node, side) in (0..).map(NodeId).zip(&split.sides) {
                sides[permuted.renaming.node(node).index()] = *side;
            }
            let swapped: Vec<u8> = sides.iter().map(|side| [0, 2, 1][usize::from(*side)]).collect();
            self.splits.iter().position(|it| it.sides == sides || it.sides == swapped)
        });
        let splits =
            splits.collect::<Option<Vec<usize>>>().ok_or_else(|| asymmetric("an allowed partition"))?;
        Ok(Permuted { splits, ..permuted })
    }

    /// Returns the new index of each operation under `renaming`: a node's operations map to those of the node
    /// that it is renamed to. Fails if the two nodes' sequences of operations do not match in length.
    fn permute_ops(&self, renaming: &Renaming) -> Result<Vec<usize>, Error> {
        let mut ops = vec![0; self.ops.len()];
        for (at, script) in self.scripts.iter().enumerate() {
            let nth = self.scripts[..at].iter().filter(|it| it.node == script.node).count();
            let to = renaming.node(script.node);
            let image = self.scripts.iter().filter(|it| it.node == to).nth(nth);
            let image = image.filter(|it| it.ops.len() == script.ops.len());
            let image = image.ok_or_else(|| self.asymmetry_error(script.node, to))?;
            script.ops.clone().zip(image.ops.clone()).for_each(|(from, to)| ops[from] = to);
        }
        Ok(ops)
    }

    fn asymmetry_error(&self, one: NodeId, other: NodeId) -> Error {
        if one == other {
            let value = format!("a group whose nodes {} stores in a fixed order", self.names[one.index()]);
            let allowed = "groups of nodes that the other nodes store in sets, not in lists";
            return Error::parameter("symmetry", value, allowed);
        }
        let names = format!("{} and {}", self.names[one.index()], self.names[other.index()]);
        let allowed = "groups of nodes that differ only in their names";
        Error::parameter("symmetry", format!("a group with {names}"), allowed)
    }

    /// Returns the minimum of the state's fingerprints under all permutations.
    pub(super) fn canonical_hash(&self, words: &[u32], lane: u64) -> Result<u64, Failure<J::Error>> {
        if self.symmetry.renamings.is_empty() {
            return Ok(self.hash(words, lane));
        }
        if self.watched.is_some() && self.tables.monitors.get(words[MONITOR]).value != P::Monitor::default() {
            return Err(Failure::Remembers);
        }
        let renamings = 0..self.symmetry.renamings.len();
        renamings
            .map(|which| self.hash_renamed(words, lane, which))
            .try_fold(u64::MAX, |least, it| Ok(least.min(it?)))
    }

    /// Returns the hash of a local state under each permutation.
    pub(super) fn renamed_local(&self, id: u32) -> Result<&[Digest], Failure<J::Error>> {
        let interned = self.tables.locals.get(id);
        let local = &interned.value.local;
        self.all_renamed(interned, |renaming| {
            let mut renamed = rename_local(local, renaming)?;
            renamed.starts = self.incarnations.starts_to_reach(renamed.node, self.incarnation(local));
            Some(digest(&renamed))
        })
    }

    /// Returns the hash of a message under each permutation.
    pub(super) fn renamed_message(&self, id: u32) -> Result<&[Digest], Failure<J::Error>> {
        let interned = self.tables.messages.get(id);
        self.all_renamed(interned, |renaming| Some(digest(&renaming.apply(&interned.value.msg)?)))
    }

    /// Returns the hash of a response under each permutation.
    pub(super) fn renamed_reply(&self, id: u32) -> Result<&[Digest], Failure<J::Error>> {
        let interned = self.tables.replies.get(id);
        self.all_renamed(interned, |renaming| Some(digest(&renaming.apply(&interned.value)?)))
    }

    fn all_renamed<'a, T>(
        &self,
        interned: &'a Interned<T>,
        hash: impl Fn(&Renaming) -> Option<Digest>,
    ) -> Result<&'a [Digest], Failure<J::Error>> {
        if let Some(known) = interned.renamed.get() {
            return Ok(known);
        }
        let all = self.symmetry.renamings.iter().map(|it| hash(&it.renaming));
        let all = all.collect::<Option<Box<[Digest]>>>();
        self.check_handler()?;
        Ok(interned.renamed.get_or_init(|| all.expect("data can be deserialized again")))
    }
}

/// Returns all orders of `group`, starting with the given one.
fn orders(group: &[NodeId]) -> Vec<Vec<NodeId>> {
    if group.is_empty() {
        return vec![Vec::new()];
    }
    let first = |at: usize| {
        let mut rest = group.to_vec();
        let node = rest.remove(at);
        orders(&rest).into_iter().map(move |rest| [vec![node], rest].concat())
    };
    (0..group.len()).flat_map(first).collect()
}

/// Applies a permutation to a local state, including all ids that it contains.
fn rename_local<P: Protocol>(local: &Local<P>, renaming: &Renaming) -> Option<Local<P>> {
    fn each<T: distlab_sim::Data>(items: &[T], renaming: &Renaming) -> Option<Vec<T>> {
        items.iter().map(|it| renaming.apply(it)).collect()
    }
    let state = match &local.state {
        Some(state) => Some(renaming.apply(state)?),
        None => None,
    };
    let held = local.held.iter().map(|(waits, held)| Some((*waits, renaming.apply::<HeldOutput<P>>(held)?)));
    let mut notices: Vec<_> =
        local.notices.iter().map(|(of, incarnation)| (renaming.node(*of), *incarnation)).collect();
    notices.sort_unstable();
    Some(Local {
        syncs_stepwise: local.syncs_stepwise,
        is_interrupted: local.is_interrupted,
        overtaken: local.overtaken,
        node: renaming.node(local.node),
        phase: local.phase,
        killed: local.killed,
        starts: local.starts,
        state,
        disk: renaming.apply(&local.disk)?,
        unsynced: each(&local.unsynced, renaming)?,
        syncing: local.syncing,
        held: held.collect::<Option<_>>()?,
        timers: rename_timers(&local.timers, renaming)?,
        watches: local.watches.iter().map(|it| renaming.node(*it)).collect(),
        notices,
    })
}

/// Applies a permutation to the names of timers. The timers are sorted again, so their bit sets of
/// predecessors are remapped.
fn rename_timers<T: distlab_sim::Data>(timers: &[Armed<T>], renaming: &Renaming) -> Option<Vec<Armed<T>>> {
    let mut names: Vec<(T, usize)> = Vec::with_capacity(timers.len());
    for (at, timer) in timers.iter().enumerate() {
        names.push((renaming.apply(&timer.name)?, at));
    }
    names.sort_unstable();
    let new_index = |old: usize| names.iter().position(|(_, at)| *at == old).unwrap_or(0);
    let moved = |set: u64| {
        let members = (0..timers.len()).filter(|at| set >> at & 1 != 0);
        members.fold(0, |moved, at| moved | 1 << new_index(at))
    };
    let renamed = names.iter().map(|(name, at)| Armed {
        name: name.clone(),
        latest: timers[*at].latest,
        after: moved(timers[*at].after),
        work: timers[*at].work,
    });
    Some(renamed.collect())
}
