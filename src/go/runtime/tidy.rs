//! The cleanup after a step of model checking: removes unused symbols, clock readings and timers, so that
//! states which differ only in them are equal.
use super::choices::bounds_in_argument_area;
use super::heap::Object;
use super::instr::Binary;
use super::machine::Machine;
use super::program::Program;
use super::symbols::{Node, index_of, is_symbol};
use super::word::Word;
use super::zone::{Event, START};

impl Object {
    /// Calls `visit` with every word of the object that may be a number.
    pub(super) fn for_each_word_mut(&mut self, visit: &mut dyn FnMut(&mut Word)) {
        match self {
            Self::Cells(it) => it.words.iter_mut().for_each(visit),
            Self::Closure(it) => it.captured.iter_mut().for_each(visit),
            Self::Any(_, it) => visit(it),
            Self::Map(it) => it.entries.values_mut().for_each(visit),
            Self::Channel(it) => {
                it.buffer.iter_mut().chain(it.senders.iter_mut().map(|it| &mut it.value)).for_each(visit);
            }
            _ => {}
        }
    }
}

impl Machine {
    /// Removes what the rest of the execution cannot observe.
    pub(super) fn tidy(&mut self, program: &Program) {
        if program.is_foreign() {
            return;
        }
        if !self.symbols.nodes.is_empty() || self.has_unwatched_timer() {
            self.collect(program);
        }
        if !self.symbols.nodes.is_empty() {
            self.clear_dead_symbols(program);
            // The second pass removes the operands that the first has folded away.
            while self.compact_symbols() {}
        }
        if let Some(mut zone) = self.symbols.zone.take() {
            zone.pending.retain(|event, _| match event {
                Event::Step(number) => self.goroutines.iter().any(|it| it.number == *number),
                Event::Timer(number) => self.timers.set.keys().any(|it| it.1 == *number),
            });
            let mut used = vec![START];
            for node in &self.symbols.nodes {
                if let Node::Elapsed { later, earlier, .. } = node {
                    used.extend([later, earlier]);
                }
            }
            used.sort_unstable();
            used.dedup();
            if used.len() < zone.readings.len() {
                zone.keep(&used);
                for node in &mut self.symbols.nodes {
                    if let Node::Elapsed { later, earlier, .. } = node {
                        [*later, *earlier] =
                            [*later, *earlier].map(|old| used.partition_point(|it| *it < old));
                    }
                }
            }
            self.now = self.now.max(zone.present.0[START] as u64);
            self.symbols.zone = Some(zone);
        }
        self.symbols.settled = self.symbols.nodes.len();
    }

    /// Replaces all symbols by their earliest values, and ends all sleeps, so that a run can continue.
    pub(super) fn remove_symbols(&mut self) {
        let symbols = std::mem::take(&mut self.symbols);
        if !symbols.nodes.is_empty() {
            self.for_each_symbol(&mut |word| *word = symbols.earliest(*word));
        }
        let pending = symbols.zone.iter().flat_map(|it| it.pending.iter());
        let steps = pending.filter(|it| matches!(it.0, Event::Step(_))).map(|it| it.1.0[START] as u64);
        self.now = steps.fold(self.now, u64::max);
    }

    fn for_each_symbol(&mut self, visit: &mut dyn FnMut(&mut Word)) {
        let mut visit = |word: &mut Word| {
            if is_symbol(*word) {
                visit(word);
            }
        };
        for goroutine in &mut self.goroutines {
            let deferred = goroutine.deferred.iter_mut().flat_map(|it| &mut it.arguments);
            goroutine.stack.iter_mut().chain(deferred).for_each(&mut visit);
        }
        self.heap.objects_mut().iter_mut().for_each(|it| it.for_each_word_mut(&mut visit));
    }

    fn clear_dead_symbols(&mut self, program: &Program) {
        for goroutine in &mut self.goroutines {
            for (at, word) in goroutine.stack.iter_mut().enumerate().filter(|it| is_symbol(*it.1)) {
                let frames =
                    &goroutine.frames[..goroutine.frames.partition_point(|it| it.base as usize <= at)];
                let is_live = frames.last().is_some_and(|frame| {
                    let function = &program.functions[frame.function as usize];
                    let register = at - frame.base as usize;
                    match register.checked_sub(function.registers.len()) {
                        None => function.is_live(frame.pc, register),
                        Some(argument) => {
                            argument
                                < function
                                    .code
                                    .get(frame.pc as usize)
                                    .copied()
                                    .map_or(0, bounds_in_argument_area)
                        }
                    }
                });
                *word = if is_live { *word } else { 0 };
            }
        }
    }

    /// Rebuilds the table from the symbols in use, simplifying each. Returns `true` if it has become smaller
    /// or simpler.
    fn compact_symbols(&mut self) -> bool {
        let old = std::mem::take(&mut self.symbols.nodes);
        let mut uses = vec![0_u32; old.len()];
        self.for_each_symbol(&mut |word| uses.get_mut(index_of(*word)).into_iter().for_each(|it| *it += 1));
        for index in (0..old.len()).rev() {
            if uses[index] > 0 {
                old[index]
                    .operands()
                    .into_iter()
                    .filter(|it| is_symbol(*it))
                    .for_each(|it| uses[index_of(it)] += 1);
            }
        }
        let (mut new, mut changed) = (Vec::<Word>::with_capacity(old.len()), false);
        for (index, node) in old.iter().enumerate() {
            let private_draw = |word: Word| match old.get(index_of(word)) {
                Some(Node::Draw { range, slept }) if is_symbol(word) && uses[index_of(word)] == 1 => {
                    Some((*range, *slept))
                }
                _ => None,
            };
            let residue = as_residue(*node, private_draw).filter(|_| uses[index] > 0);
            changed |= residue.is_some();
            let renamed = |it: Word| if is_symbol(it) { new[index_of(it)] } else { it };
            let word = if uses[index] > 0 {
                self.symbols.add(residue.unwrap_or_else(|| node.map(renamed)))
            } else {
                0
            };
            changed |= uses[index] > 0
                && self.symbols.node(word) != Some(node.map(renamed))
                && node.operands() != [0, 0];
            new.push(word);
        }
        self.for_each_symbol(&mut |word| *word = new.get(index_of(*word)).copied().unwrap_or(*word));
        changed
    }
}

/// If a node is the remainder of a random number that nothing else uses, returns a draw of that remainder.
fn as_residue(node: Node, private_draw: impl Fn(Word) -> Option<((Word, Word), bool)>) -> Option<Node> {
    let (of, modulus, is_unsigned) = match node {
        Node::Binary(Binary::Remainder, of, by @ 1..) => (of, by, false),
        Node::Binary(Binary::RemainderUnsigned, of, by @ 1..) => (of, by, true),
        Node::Binary(Binary::And, of, mask @ 1..) if mask < Word::MAX && mask & (mask + 1) == 0 => {
            (of, mask + 1, true)
        }
        _ => return None,
    };
    let ((low, high), slept) = private_draw(of)?;
    let is_onto = !is_symbol(modulus) && high >= 0 && high.abs_diff(low.max(0)) >= modulus as u64 - 1;
    is_onto.then_some(Node::Draw {
        range: (if low >= 0 || is_unsigned { 0 } else { (1 - modulus).max(low) }, modulus - 1),
        slept,
    })
}
