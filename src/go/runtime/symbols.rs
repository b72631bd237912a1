//! Symbolic values for model checking: random numbers and clock readings whose value is still open.
//!
//! A symbol is a word with a fixed prefix and an index into a table of expressions, so it is copied, stored
//! and sent like any number. Arithmetic builds new expressions. Only an instruction that depends on the value
//! makes the search branch (`choices.rs`), so a random number that only sets the length of a sleep costs
//! nothing. A number of the program has the prefix with probability 2^-40.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use super::instr::{Binary, Unary};
use super::interpret::{binary, unary};
use super::interval::{self, Interval, single};
use super::word::Word;
use super::zone::{MAX_ELAPSED, START, Zone};

/// The upper 40 bits of a symbol. As a float it is a NaN that no operation produces.
const PREFIX: Word = 0x7F_F5D1_5A7B;
const INDEX_BITS: u32 = 24;

/// An expression. Its operands are numbers, or symbols with a smaller index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    /// A random number in an interval. `slept` tells whether a sleep or a timer has assumed its least value.
    Draw {
        range: Interval,
        slept: bool,
    },
    /// The difference between two readings of the clock, plus a constant.
    Elapsed {
        later: usize,
        earlier: usize,
        plus: Word,
    },
    Sum(Word, Word),
    Binary(Binary, Word, Word),
    Unary(Unary, Word),
    /// A duration as a float, in a unit that is a positive number of nanoseconds.
    InUnits(Word, Word),
}

/// The longest duration with which any state of a search has compared the clock; -1 if there is none. States
/// whose clocks differ only beyond it have the same future.
#[derive(Clone, Debug)]
pub(super) struct Horizon(Arc<(AtomicI64, AtomicBool)>);

/// The table of expressions, and the constraints on the clock.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Symbols {
    pub(super) nodes: Vec<Node>,
    /// Number of nodes at the start of the current step.
    pub(super) settled: usize,
    /// `None` unless the search is asynchronous and the program can observe the clock.
    pub(super) zone: Option<Box<Zone>>,
    pub(super) horizon: Option<Horizon>,
    /// Whether some sleep was longer than the zone has recorded.
    pub(super) loose: bool,
    /// Whether the current step has narrowed a symbol.
    pub(super) narrowed: bool,
}

impl Horizon {
    pub(super) fn new() -> Self {
        Self(Arc::new((AtomicI64::new(-1), AtomicBool::new(false))))
    }

    pub(super) fn get(&self) -> Word {
        self.0.0.load(Ordering::Relaxed)
    }

    /// Returns `true` if a reading has been compared with a fixed time, rather than with another reading.
    pub(super) fn includes_start(&self) -> bool {
        self.0.1.load(Ordering::Relaxed)
    }

    pub(super) fn extend(&self, duration: Word, from_start: bool) {
        self.0.0.fetch_max(duration, Ordering::Relaxed);
        self.0.1.fetch_or(from_start, Ordering::Relaxed);
    }
}

// The horizon belongs to the search, so it does not distinguish states.
distlab_sim::impl_by_key!([PartialEq], Horizon, |_| ());

#[inline]
pub(super) fn is_symbol(word: Word) -> bool {
    word >> INDEX_BITS == PREFIX
}

pub(super) fn index_of(symbol: Word) -> usize {
    (symbol & ((1 << INDEX_BITS) - 1)) as usize
}

/// Returns the bits of `duration / unit`, rounded as `Duration.Seconds` rounds it. This is monotonic.
fn in_units(duration: Word, unit: Word) -> Word {
    ((duration / unit) as f64 + (duration % unit) as f64 / unit as f64).to_bits() as Word
}

impl Node {
    /// Returns the node with `map` applied to its operands.
    pub(super) fn map(self, mut map: impl FnMut(Word) -> Word) -> Self {
        match self {
            Self::Sum(a, b) => Self::Sum(map(a), map(b)),
            Self::Binary(op, a, b) => Self::Binary(op, map(a), map(b)),
            Self::Unary(op, a) => Self::Unary(op, map(a)),
            Self::InUnits(duration, unit) => Self::InUnits(map(duration), unit),
            leaf => leaf,
        }
    }

    /// Returns the operands, padded with zeros.
    pub(super) fn operands(self) -> [Word; 2] {
        match self {
            Self::Sum(a, b) | Self::Binary(_, a, b) => [a, b],
            Self::Unary(_, a) | Self::InUnits(a, _) => [a, 0],
            _ => [0, 0],
        }
    }

    /// Returns the bounds of a leaf that hold whatever the constraints on the clock are.
    pub(super) fn widest(self) -> Option<Interval> {
        match self {
            Self::Draw { range, .. } => Some(range),
            Self::Elapsed { later, earlier, plus } => {
                let limit = |reading: usize| if reading == START { 0 } else { MAX_ELAPSED };
                interval::of_sum(Some((-limit(earlier), limit(later))), Some((plus, plus)))
            }
            _ => None,
        }
    }
}

impl Symbols {
    #[inline]
    pub(super) fn node(&self, word: Word) -> Option<Node> {
        if is_symbol(word) { self.nodes.get(index_of(word)).copied() } else { None }
    }

    /// Returns a number or a symbol for an expression.
    pub(super) fn add(&mut self, node: Node) -> Word {
        let node = self.as_elapsed(node).unwrap_or(node);
        if let Some(value) = single(self.bounds_of(node, 0, &|_, leaf| leaf.widest())) {
            return value;
        }
        match node {
            Node::Elapsed { later, earlier, plus } if later == earlier => plus,
            Node::Unary(op, a) if self.bounds(a).is_some_and(|it| interval::preserves(op, it)) => a,
            Node::Binary(Binary::Multiply | Binary::Divide, a, 1) | Node::Sum(a, 0) | Node::Sum(0, a) => a,
            Node::Binary(Binary::Subtract | Binary::Differ | Binary::Less, a, b) if a == b => 0,
            Node::Binary(Binary::Equal | Binary::LessOrEqual, a, b) if a == b => 1,
            _ => {
                if let Node::Binary(op, a, b) = node
                    && matches!(op, Binary::Less | Binary::LessOrEqual | Binary::Equal | Binary::Differ)
                    && is_symbol(a)
                    && is_symbol(b)
                    && let Some(difference) = self.as_elapsed(Node::Binary(Binary::Subtract, a, b))
                {
                    let difference = self.add(difference);
                    return self.add(Node::Binary(op, difference, 0));
                }
                self.nodes.push(node);
                PREFIX << INDEX_BITS | (self.nodes.len() - 1) as Word
            }
        }
    }

    /// Rewrites a sum or difference of readings and constants as one `Elapsed`, if that is possible.
    fn as_elapsed(&self, node: Node) -> Option<Node> {
        let parts = |word: Word| match self.node(word) {
            Some(Node::Elapsed { later, earlier, plus }) => Some((later, earlier, plus)),
            Some(_) => None,
            None => Some((START, START, word)),
        };
        let negated = |word| parts(word).map(|(later, earlier, plus)| (earlier, later, plus.wrapping_neg()));
        let (a, b) = match node {
            Node::Sum(a, b) => (parts(a)?, parts(b)?),
            Node::Binary(Binary::Subtract, a, b) => (parts(a)?, negated(b)?),
            Node::Unary(Unary::Negate, b) => (parts(0)?, negated(b)?),
            _ => return None,
        };
        let (later, earlier) = match () {
            () if b.0 == b.1 => (a.0, a.1),
            () if a.0 == a.1 => (b.0, b.1),
            () if a.1 == b.0 => (a.0, b.1),
            () if a.0 == b.1 => (b.0, a.1),
            () => return None,
        };
        Some(Node::Elapsed { later, earlier, plus: a.2.wrapping_add(b.2) })
    }

    /// Returns the bounds of a word that hold whatever the constraints on the clock are.
    pub(super) fn bounds(&self, word: Word) -> Option<Interval> {
        self.bounds_given(word, &|_, leaf| leaf.widest())
    }

    /// Returns the bounds of a word, where `leaf` gives those of each draw and elapsed time.
    pub(super) fn bounds_given(
        &self,
        word: Word,
        leaf: &dyn Fn(Word, Node) -> Option<Interval>,
    ) -> Option<Interval> {
        self.node(word).map_or(Some((word, word)), |node| self.bounds_of(node, word, leaf))
    }

    fn bounds_of(
        &self,
        node: Node,
        word: Word,
        leaf: &dyn Fn(Word, Node) -> Option<Interval>,
    ) -> Option<Interval> {
        let bounds = |it| self.bounds_given(it, leaf);
        match node {
            Node::Sum(a, b) => interval::of_sum(bounds(a), bounds(b)),
            Node::Binary(op, a, b) => interval::of_binary(op, bounds(a), bounds(b)),
            Node::Unary(op, a) => interval::of_unary(op, bounds(a)),
            Node::InUnits(duration, unit) => {
                bounds(duration).map(|(low, high)| (in_units(low, unit), in_units(high, unit)))
            }
            _ => leaf(word, node),
        }
    }

    /// Returns the value of a word if all draws are least and time passes as slowly as it can.
    pub(super) fn earliest(&self, word: Word) -> Word {
        let reading = |it| self.zone.as_ref().map_or(0, |zone| zone.earliest(it));
        match self.node(word).map(|node| node.map(|it| self.earliest(it))) {
            None => word,
            Some(Node::Draw { range, .. }) => range.0,
            Some(Node::Elapsed { later, earlier, plus }) => {
                plus.wrapping_add(reading(later) - reading(earlier))
            }
            Some(Node::Sum(a, b)) => a.wrapping_add(b),
            Some(Node::Binary(op, a, b)) => binary(op, a, b).unwrap_or_default(),
            Some(Node::Unary(op, a)) => unary(op, a),
            Some(Node::InUnits(duration, unit)) => in_units(duration, unit),
        }
    }

    /// Returns the symbols in the expression of a word, each as often as it occurs, starting with the word.
    pub(super) fn subexpressions(&self, word: Word) -> Vec<(Word, Node)> {
        let mut found = Vec::from_iter(self.node(word).map(|node| (word, node)));
        let mut next = 0;
        while let Some((_, node)) = found.get(next) {
            found.extend(node.operands().into_iter().filter_map(|it| Some((it, self.node(it)?))));
            next += 1;
        }
        found
    }

    /// Restricts a draw or an elapsed time to a part of its interval. The interval of an elapsed time does
    /// not include its constant.
    pub(super) fn narrow(&mut self, leaf: Word, (low, high): Interval) {
        self.narrowed = true;
        match (&mut self.nodes[index_of(leaf)], &mut self.zone) {
            (Node::Draw { range, slept }, _) => {
                self.loose |= *slept;
                *range = (low, high);
            }
            (Node::Elapsed { later, earlier, .. }, Some(zone)) => {
                zone.require(*later, *earlier, low);
                zone.require(*earlier, *later, -high);
            }
            _ => {}
        }
    }
}
