//! A persistent set of dots, for sets with many runs.
//!
//! A client that writes without reading never sees the dots of other writers, so its set has a gap for each
//! of their writes. With several writes in flight, it joins nearly equal sets for every write. Tries share
//! their equal subtrees, so the cost of a union depends on the difference between the sets, not on the length
//! of the history.
use triomphe::Arc;

use super::{Actor, Dot, Run};

/// A set of dots: one binary trie of counts for each actor, in the order of actors.
#[derive(Clone)]
pub(super) struct Trie(Vec<Root>);

/// The counts of one actor; never empty.
#[derive(Clone)]
struct Root {
    actor: Actor,
    /// All counts are below `64 << height`.
    height: u32,
    counts: Counts,
}

/// The counts within a [`Span`].
#[derive(Clone)]
enum Counts {
    /// A leaf. At height 0 it is a bitmap with one bit for each count. Above that, it is [`NONE`] (an empty
    /// span) or [`ALL`] (a full span).
    Bits(u64),
    /// The lower and the upper half.
    Halves(Arc<[Counts; 2]>),
}

const NONE: u64 = 0;
const ALL: u64 = u64::MAX;

/// The range of `64 << height` counts that starts at `first`.
#[derive(Clone, Copy)]
struct Span {
    first: u32,
    height: u32,
}

impl Span {
    fn last(self) -> u32 {
        self.first + ((64_u64 << self.height) - 1) as u32
    }

    fn halves(self) -> [Self; 2] {
        let height = self.height - 1;
        [Self { first: self.first, height }, Self { first: self.first + (64 << height), height }]
    }
}

impl Counts {
    /// Builds the trie of sorted, disjoint runs that all overlap `span`.
    fn of(runs: &[Run], span: Span) -> Self {
        match runs {
            [] => Self::Bits(NONE),
            [run] if run.first <= span.first && span.last() <= run.last => Self::Bits(ALL),
            _ if span.height == 0 => {
                let from = |run: &Run| ALL << run.first.saturating_sub(span.first);
                let until = |run: &Run| ALL >> span.last().saturating_sub(run.last);
                Self::Bits(runs.iter().fold(NONE, |bits, it| bits | from(it) & until(it)))
            }
            _ => {
                let [low, high] = span.halves();
                let lower = &runs[..runs.partition_point(|it| it.first < high.first)];
                let upper = &runs[runs.partition_point(|it| it.last < high.first)..];
                Self::from_halves([Self::of(lower, low), Self::of(upper, high)])
            }
        }
    }

    fn from_halves(halves: [Self; 2]) -> Self {
        match halves {
            [Self::Bits(low @ (NONE | ALL)), Self::Bits(high)] if low == high => Self::Bits(low),
            _ => Self::Halves(Arc::new(halves)),
        }
    }

    /// Returns the halves of a node above height 0.
    fn halves(&self) -> [&Self; 2] {
        match self {
            Self::Bits(_) => [self, self],
            Self::Halves(halves) => halves.each_ref(),
        }
    }

    /// Returns `true` if both are the same bits or the same allocation.
    fn is(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Bits(own), Self::Bits(other)) => own == other,
            (Self::Halves(own), Self::Halves(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }

    /// Visits the first and last count of each run, in ascending order. A run that spans several leaves is
    /// visited in parts.
    fn each_run(&self, span: Span, visit: &mut dyn FnMut(u32, u32)) {
        match *self {
            Self::Bits(ALL) => visit(span.first, span.last()),
            Self::Bits(mut bits) => {
                while bits != NONE {
                    let first = bits.trailing_zeros();
                    let last = first + (bits >> first).trailing_ones() - 1;
                    visit(span.first + first, span.first + last);
                    bits &= ALL << last << 1;
                }
            }
            Self::Halves(ref halves) => {
                halves.iter().zip(span.halves()).for_each(|(half, span)| half.each_run(span, visit));
            }
        }
    }

    /// Returns the union, and visits the runs that only `other` has.
    fn union(&self, other: &Self, span: Span, added: &mut dyn FnMut(u32, u32)) -> Self {
        match (self, other) {
            (Self::Bits(own), Self::Bits(other)) => {
                Self::Bits(other & !own).each_run(span, added);
                return Self::Bits(own | other);
            }
            (Self::Bits(ALL), _) | (_, Self::Bits(NONE)) => return self.clone(),
            _ if self.is(other) => return self.clone(),
            _ => {}
        }
        let (own, others, spans) = (self.halves(), other.halves(), span.halves());
        let halves = [0, 1].map(|it| own[it].union(others[it], spans[it], added));
        // Of two equal nodes, reuse the one at the lower address, so that sets converge on sharing it. This
        // affects only speed.
        let reusable = [self, other].into_iter().filter_map(|it| match it {
            Self::Halves(it) if it[0].is(&halves[0]) && it[1].is(&halves[1]) => Some(it),
            _ => None,
        });
        match reusable.min_by_key(|it| Arc::as_ptr(it)) {
            Some(it) => Self::Halves(it.clone()),
            None => Self::from_halves(halves),
        }
    }
}

impl Root {
    fn span(&self) -> Span {
        Span { first: 0, height: self.height }
    }

    /// Returns the same counts as a trie of a greater or equal height.
    fn raised(&self, height: u32) -> Counts {
        let raise = |counts, _| Counts::from_halves([counts, Counts::Bits(NONE)]);
        (self.height..height).fold(self.counts.clone(), raise)
    }

    fn join(&mut self, other: &Self, added: &mut dyn FnMut(Run)) {
        // Most actors are clients with a few writes, which the set already has.
        if let (Counts::Bits(own), Counts::Bits(others)) = (&self.counts, &other.counts)
            && self.height == other.height
            && others & !own == NONE
        {
            return;
        }
        let (actor, height) = (self.actor, self.height.max(other.height));
        let mut added = |first, last| added(Run { actor, first, last });
        let counts = self.raised(height).union(&other.raised(height), Span { first: 0, height }, &mut added);
        *self = Self { actor, height, counts };
    }

    fn each_run(&self, visit: &mut dyn FnMut(Run)) {
        self.counts.each_run(self.span(), &mut |first, last| visit(Run { actor: self.actor, first, last }));
    }

    /// Descends to a leaf, choosing the upper half whenever `goes_up` returns `true`.
    fn descend(&self, goes_up: impl Fn(&Counts, Span) -> bool) -> (u64, Span) {
        let (mut counts, mut span) = (&self.counts, self.span());
        loop {
            match counts {
                Counts::Bits(bits) => return (*bits, span),
                Counts::Halves(halves) => {
                    let half = usize::from(goes_up(&halves[1], span.halves()[1]));
                    (counts, span) = (&halves[half], span.halves()[half]);
                }
            }
        }
    }
}

impl Trie {
    /// Builds the set of sorted, disjoint runs.
    pub fn of(runs: &[Run]) -> Self {
        let root = |runs: &[Run]| {
            let Run { actor, last, .. } = runs[runs.len() - 1];
            let height = u32::BITS - (last / 64).leading_zeros();
            Root { actor, height, counts: Counts::of(runs, Span { first: 0, height }) }
        };
        Self(runs.chunk_by(|one, other| one.actor == other.actor).map(root).collect())
    }

    /// Returns the actors that have a dot in the set, in order.
    pub fn actors(&self) -> impl ExactSizeIterator<Item = Actor> {
        self.0.iter().map(|it| it.actor)
    }

    fn root(&self, actor: Actor) -> Option<&Root> {
        self.0.binary_search_by_key(&actor, |it| it.actor).ok().map(|at| &self.0[at])
    }

    pub fn has(&self, Dot { actor, count }: Dot) -> bool {
        let root = self.root(actor).filter(|it| count <= it.span().last());
        root.is_some_and(|it| it.descend(|_, upper| upper.first <= count).0 >> (count % 64) & 1 == 1)
    }

    /// Returns the greatest count of an actor; 0 if there is none.
    pub fn last(&self, actor: Actor) -> u32 {
        let Some(root) = self.root(actor) else { return 0 };
        let (bits, span) = root.descend(|upper, _| !upper.is(&Counts::Bits(NONE)));
        span.last() - bits.leading_zeros()
    }

    /// Visits the runs in order. A run that spans several leaves is visited in parts.
    pub fn each_run(&self, visit: &mut dyn FnMut(Run)) {
        self.0.iter().for_each(|it| it.each_run(visit));
    }

    /// Adds the dots of `other`, and visits the runs that are new.
    pub fn join(&mut self, other: &Self, added: &mut dyn FnMut(Run)) {
        let (known, mut at) = (self.0.len(), 0);
        for root in &other.0 {
            let is_before = |own: &Root| own.actor != root.actor && own.actor < root.actor;
            at += self.0[at..known].iter().take_while(|own| is_before(own)).count();
            match self.0[at..known].first_mut().filter(|own| own.actor == root.actor) {
                Some(own) => {
                    own.join(root, added);
                    at += 1;
                }
                None => {
                    root.each_run(added);
                    self.0.push(root.clone());
                }
            }
        }
        if self.0.len() > known {
            self.0.sort_by_key(|root| root.actor); // a merge sort, so two sorted parts take linear time
        }
    }
}
