//! Incrementally computes the causal past of the operations of one process.
//!
//! A causal past contains a prefix of every session, so it is represented by one index per session. Adding an
//! operation adds all its predecessors in its session, and their dependencies. All operations of one process
//! together take one pass over the history, so all processes take O(n · processes) cheap steps, without a
//! table of vector clocks.
use super::run::{NONE, Run};

/// For each operation, its effect on a causal past, encoded in one integer: the slot (pair of key and
/// session) of a write, or [`FLAG`] ORed with the operation that it depends on, or [`NONE`] for no effect.
pub(crate) type Links = Vec<u32>;

/// The bit that marks a link as a dependency on an operation rather than a slot.
pub(crate) const FLAG: u32 = 1 << 31;

/// Returns the links of the causal order, in which a read depends on the write that it reads from. Links that
/// session order already implies are omitted.
pub(crate) fn causal_links(run: &Run<'_>) -> Links {
    let mut links = run.slot.clone();
    let mut known = vec![(NONE, 0); run.sessions()];
    for (op, link) in links.iter_mut().enumerate() {
        let Some(source) = run.source_of(op as u32) else { continue };
        let (session, writer) = (run.session[op], run.session[source as usize]);
        let known = &mut known[writer as usize];
        let is_new = known.0 != session || known.1 < source;
        if session != writer && is_new {
            *link = FLAG | source;
            *known = (session, source);
        }
    }
    links
}

/// Operations that become visible to all processes when they complete, such as eager lock releases.
pub(crate) struct Pushes {
    /// The operations in order of completion.
    pub order: Vec<u32>,
    /// For each operation of the run, how many entries of `order` completed before it was invoked.
    pub seen: Vec<u32>,
}

/// Callbacks for the operations that are added to a causal past.
pub(crate) trait Observer {
    /// Called when `op` is added. Further dependencies can be pushed onto `stack`, as (dependency, `op`).
    fn on_add(&mut self, _op: u32, _segment: u32, _stack: &mut Vec<(u32, u32)>) {}
    /// Called when `parent` causes the session of `target` to be added up to and including `target`.
    fn on_dependency(&mut self, _target: u32, _parent: u32) {}
}

impl Observer for () {}

/// The causal past of one process. It can be reused for one process after another.
pub(crate) struct Past<'r> {
    run: &'r Run<'r>,
    links: &'r [u32],
    position: &'r [u32],
    pushes: Option<&'r Pushes>,
    pushed: u32,
    /// For each session, the first operation that is not in the past.
    pub frontier: Vec<u32>,
    /// For each slot (pair of key and session), the [`stamp`] of its last write in the past, or 0 if there is
    /// none.
    pub last: Vec<u64>,
    /// Set if a future operation of this process turns out to be in its past, as (that operation, the
    /// operation that depends on it).
    pub from_the_future: Option<(u32, u32)>,
    own: usize,
    stack: Vec<(u32, u32)>,
}

/// Returns an ordering key for a write: first by `segment`, a number that the caller assigns to the step in
/// which the write was added to the past, then by its position.
pub(crate) fn stamp(segment: u32, position: u32) -> u64 {
    u64::from(segment) << 32 | u64::from(position)
}

impl<'r> Past<'r> {
    /// Creates an empty past. `position` must be a total order that respects the sessions and the links.
    pub fn new(run: &'r Run<'r>, links: &'r [u32], position: &'r [u32], pushes: Option<&'r Pushes>) -> Self {
        Self {
            run,
            links,
            position,
            pushes,
            pushed: 0,
            frontier: vec![],
            last: vec![],
            from_the_future: None,
            own: 0,
            stack: vec![],
        }
    }

    /// Returns the links of all operations.
    pub fn links(&self) -> &'r [u32] {
        self.links
    }

    /// Resets the past to empty, for the given session.
    pub fn begin(&mut self, session: usize) {
        self.frontier.clear();
        self.frontier.extend_from_slice(&self.run.starts[..self.run.sessions()]);
        self.last.clear();
        self.last.resize(self.run.slots.last().map_or(0, |it| *it as usize), 0);
        self.own = session;
        self.pushed = 0;
        self.from_the_future = None;
    }

    /// Adds the next operation of the process itself, after adding its dependency: `source` if given,
    /// otherwise its link.
    pub fn step<W: Observer>(&mut self, op: u32, source: Option<u32>, segment: u32, observer: &mut W) {
        debug_assert_eq!(self.frontier[self.own], op);
        let link = self.links[op as usize];
        let linked = (link != NONE && link & FLAG != 0).then_some(link & !FLAG);
        if let Some(source) = source.or(linked) {
            self.stack.push((source, op));
        }
        self.include_pushes(op);
        self.include(segment, observer);
        self.frontier[self.own] = op + 1;
        if self.run.is_write(op) {
            self.last[self.run.slot[op as usize] as usize] = stamp(segment, self.position[op as usize]);
        }
        observer.on_add(op, segment, &mut self.stack);
        self.include(segment, observer);
    }

    fn include_pushes(&mut self, op: u32) {
        let Some(pushes) = self.pushes else { return };
        let seen = pushes.seen[op as usize];
        while self.pushed < seen {
            self.stack.push((pushes.order[self.pushed as usize], op));
            self.pushed += 1;
        }
    }

    fn include<W: Observer>(&mut self, segment: u32, observer: &mut W) {
        while let Some((target, parent)) = self.stack.pop() {
            let session = self.run.session[target as usize] as usize;
            let from = self.frontier[session];
            if target < from {
                continue;
            }
            observer.on_dependency(target, parent);
            if session == self.own {
                self.from_the_future.get_or_insert((target, parent));
                continue;
            }
            self.frontier[session] = target + 1;
            for op in from..=target {
                let link = self.links[op as usize];
                if link & FLAG == 0 {
                    self.last[link as usize] = stamp(segment, self.position[op as usize]);
                } else if link != NONE {
                    self.stack.push((link & !FLAG, op));
                }
                observer.on_add(op, segment, &mut self.stack);
            }
            self.include_pushes(target);
        }
    }
}

/// Records why each operation was added to a past, so that causal paths can be reconstructed.
pub(crate) struct Reasons {
    /// For each operation that was the target of a dependency, the first operation that depended on it.
    parent: Vec<u32>,
}

impl Reasons {
    pub fn new(run: &Run<'_>) -> Self {
        Self { parent: vec![NONE; run.len()] }
    }

    /// Returns a causal path from `op` to the session of `own`, listing only the endpoints of each stretch
    /// within a session.
    pub fn chain(&self, run: &Run<'_>, op: u32, own: u32) -> Vec<u32> {
        let mut chain = vec![op];
        let mut op = op;
        while run.session[op as usize] != run.session[own as usize] {
            let end = run.starts[run.session[op as usize] as usize + 1];
            let Some(target) = (op..end).find(|it| self.parent[*it as usize] != NONE) else { break };
            let parent = self.parent[target as usize];
            for it in [target, parent] {
                if chain.last() != Some(&it) {
                    chain.push(it);
                }
            }
            op = parent;
        }
        chain
    }
}

impl Observer for Reasons {
    fn on_dependency(&mut self, target: u32, parent: u32) {
        if self.parent[target as usize] == NONE {
            self.parent[target as usize] = parent;
        }
    }
}
