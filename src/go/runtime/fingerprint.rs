//! Canonical hashing of states for model checking. The hash ignores the numbering of goroutines, objects and
//! vector clock slots, as well as dead registers and garbage.
//!
//! The state is hashed in a canonical order, in enough detail to rebuild it up to renaming: first the
//! goroutines, sorted by their control state, then the objects that they reach, numbered in the order of
//! their first visit. Equal hashes therefore mean states with the same future.
//!
//! With race detection on, two states also differ if a race is still possible in only one of them. The values
//! of vector clocks are not hashed. Instead, for each earlier access that some goroutine has not yet
//! synchronized with, the hash includes which clocks that access happens before.
use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use distlab_sim::{Fingerprint, SortedMap};

use super::channel::{Channel, Waiter};
use super::choices::bounds_in_argument_area;
use super::equality::Part;
use super::goroutine::{Goroutine, Status};
use super::heap::{Cells, Form, Key, Map, Object};
use super::lock::{Mutex, Semaphore};
use super::machine::{Machine, Mode};
use super::precision::Detail;
use super::program::{Kind, Program};
use super::races::{Access, Clock, Shadow};
use super::state::State;
use super::symbols::{Node, is_symbol};
use super::timer::{NUMBER, Timer};
use super::word::{NIL, Word, is_reference, literal_index, object, place, reference};
use super::zone::{Event, Moment, START};

impl State {
    /// Returns a hash of the output.
    pub fn output_fingerprint(&self, lane: u64) -> u64 {
        Fingerprint::of(&(lane, self.output(), &self.machine.output.unfinished))
    }

    /// Returns a hash that is equal for states that differ only in the numbering of goroutines and objects, or in
    /// the output, which cannot affect the future. Different values of `lane` give independent hashes. The
    /// goroutines whose numbers are in `pinned` are not interchangeable with others.
    pub fn control_fingerprint(&self, program: &Program, lane: u64, pinned: &[u32]) -> u64 {
        let mut hasher = StateHasher::new(program, &self.machine, lane);
        self.end.as_ref().map(super::run::End::message).hash(&mut hasher.hash);
        for (index, it) in self.machine.live_goroutines().filter(|(_, it)| pinned.contains(&it.number)) {
            hasher.hash.write_u32(it.number);
            hasher.goroutine_rank(index);
        }
        hasher.goroutines();
        hasher.reachable();
        hasher.exact_clock();
        hasher.clock();
        hasher.happens_before();
        hasher.hash.finish()
    }
}

/// Hashes one state in canonical order.
struct StateHasher<'a> {
    program: &'a Program,
    machine: &'a Machine,
    hash: Fingerprint,
    /// The goroutines' indices in canonical order. `ranks` maps an index to its position in that order,
    /// counted from 1; 0 marks a vacant slot.
    order: Vec<u32>,
    ranks: Vec<u32>,
    /// The canonical number of each object, starting at 1; 0 if the object has not been visited.
    numbers: Vec<u32>,
    visited: u32,
    waiting: VecDeque<Word>,
    /// Maps whose keys hold pointers. They are hashed last, when most keys have a canonical number.
    postponed: VecDeque<&'a Map>,
    /// The vector clocks of all live goroutines.
    live_clocks: Vec<&'a Clock>,
    /// All vector clocks visited so far. `open` holds the accesses that a future access may still race with.
    clocks: Vec<&'a Clock>,
    open: Vec<Access>,
    /// The symbols and the readings of the clock, in the order of their first visit.
    symbols: SortedMap<Word, usize>,
    readings: Vec<usize>,
}

impl<'a> StateHasher<'a> {
    fn new(program: &'a Program, machine: &'a Machine, lane: u64) -> Self {
        let mut order: Vec<(u64, u32)> = machine
            .live_goroutines()
            .map(|(index, it)| (control_state_hash(program, it, lane), index))
            .collect();
        order.sort_unstable();
        let order: Vec<u32> = order.into_iter().map(|it| it.1).collect();
        let mut ranks = vec![0; machine.goroutines.len()];
        for (rank, index) in order.iter().enumerate() {
            ranks[*index as usize] = rank as u32 + 1;
        }
        let live_clocks: Vec<&Clock> = machine.live_goroutines().map(|(_, it)| &it.clock).collect();
        Self {
            program,
            machine,
            hash: Fingerprint::new(lane),
            order,
            ranks,
            numbers: vec![0; machine.heap.len()],
            visited: 0,
            waiting: VecDeque::new(),
            postponed: VecDeque::new(),
            clocks: Vec::new(),
            live_clocks,
            open: Vec::new(),
            symbols: SortedMap::new(),
            readings: Vec::new(),
        }
    }

    // --- words ----------------------------------------------------------------------------------------

    fn word(&mut self, kind: Kind, word: Word) {
        match kind {
            Kind::Reference => self.reference(word),
            Kind::Tagged if is_reference(word) => self.reference(word),
            _ => self.number(word),
        }
    }

    /// Hashes a number, or the expression of a symbol.
    fn number(&mut self, word: Word) {
        let Some(node) = self.machine.symbols.node(word) else { return self.hash.write_i64(word) };
        let count = self.symbols.len();
        let rank = *self.symbols.entry(word).or_insert(count);
        (word >> 32, rank).hash(&mut self.hash);
        match node {
            _ if rank < count => {}
            Node::Elapsed { later, earlier, plus } => {
                ([later, earlier].map(|it| self.reading_rank(it)), plus).hash(&mut self.hash);
            }
            _ => {
                node.map(|_| 0).hash(&mut self.hash);
                node.operands().into_iter().for_each(|it| self.number(it));
            }
        }
    }

    fn reading_rank(&mut self, reading: usize) -> usize {
        if reading != START && !self.readings.contains(&reading) {
            self.readings.push(reading);
        }
        self.readings.iter().position(|it| *it == reading).map_or(0, |it| it + 1)
    }

    /// Returns the next step of each goroutine and the firing of each timer, in canonical order.
    fn events(&self) -> Vec<Event> {
        let mut goroutines = Vec::from_iter(self.machine.live_goroutines());
        goroutines.sort_by_key(|it| self.ranks[it.0 as usize]);
        let timers = self.machine.timers.set.keys().map(|it| Event::Timer(it.1));
        goroutines.iter().map(|it| Event::Step(it.1.number)).chain(timers).collect()
    }

    /// Hashes the earliest time of all readings and events, if the schedule is punctual.
    fn exact_clock(&mut self) {
        let Some(zone) = self.machine.punctual_zone() else { return };
        self.hash.write_i64(zone.present.0[START]);
        self.readings.iter().for_each(|reading| self.hash.write_i64(zone.earliest(*reading)));
        self.events().into_iter().for_each(|event| self.hash.write_i64(zone.due(event)));
    }

    /// Hashes the constraints on the clock, as far as a comparison can tell them apart.
    fn clock(&mut self) {
        let symbols = &self.machine.symbols;
        let (Some(zone), Some(horizon @ 0..)) = (&symbols.zone, symbols.horizon.as_ref().map(|it| it.get()))
        else {
            return;
        };
        let mut readings = std::mem::take(&mut self.readings);
        readings.extend(symbols.horizon.iter().filter(|it| it.includes_start()).map(|_| START));
        let events = self.events();
        let mut write = |moment: &Moment, floor: &Moment| {
            for it in &readings {
                self.hash.write_i64(moment.0[*it].max(floor.0[*it]).clamp(-horizon - 1, horizon + 1));
            }
        };
        readings.iter().for_each(|it| write(&zone.readings[*it], &zone.readings[*it]));
        write(&zone.present, &zone.present);
        for event in events {
            let moment = zone.pending.get(&event).unwrap_or(&zone.present);
            // The next deadline of a ticker depends on this one, even if this one has passed.
            write(moment, if matches!(event, Event::Step(_)) { &zone.present } else { moment });
        }
        self.hash.write_u8(symbols.loose.into());
    }

    fn reference(&mut self, word: Word) {
        if word < NIL {
            return self.program.texts[literal_index(word)].as_bytes().hash(&mut self.hash);
        }
        if let Object::Text(text) = self.machine.heap.get(word) {
            return text.hash(&mut self.hash); // equal strings may be separate objects
        }
        let id = object(word);
        if word != NIL && self.numbers[id] == 0 {
            self.visited += 1;
            self.numbers[id] = self.visited;
            self.waiting.push_back(word);
        }
        let number = if word == NIL { 0 } else { self.numbers[id] };
        self.hash.write_u64(u64::from(number) << 32 | place(word) as u64);
    }

    fn goroutine_rank(&mut self, index: u32) {
        let rank = self.ranks.get(index as usize).copied().unwrap_or(0);
        self.hash.write_u32(rank);
    }

    /// Hashes a lock's owner, which is a goroutine index plus 1, or 0 for none.
    fn owner(&mut self, owner: u32) {
        if owner == 0 { self.hash.write_u32(0) } else { self.goroutine_rank(owner - 1) }
    }

    // --- goroutines -----------------------------------------------------------------------------------

    fn goroutines(&mut self) {
        for index in std::mem::take(&mut self.order) {
            let goroutine = &self.machine.goroutines[index as usize];
            self.hash.write_u64(control_state_hash(self.program, goroutine, 0));
            for frame in &goroutine.frames {
                let function = &self.program.functions[frame.function as usize];
                for (register, kind) in function.registers.iter().enumerate() {
                    let word = goroutine.stack[frame.base as usize + register];
                    if (*kind != Kind::Plain || is_symbol(word)) && function.is_live(frame.pc, register) {
                        self.word(*kind, word);
                    }
                }
            }
            for (slot, entries) in self.machine.unvisited_entries(index) {
                // A slice of `usize` is hashed as raw bytes, whose number depends on the platform.
                let entries: Vec<u64> = entries.into_iter().map(|entry| entry as u64).collect();
                (slot, entries).hash(&mut self.hash);
            }
            for (kind, word) in goroutine.deferred.iter().flat_map(|it| it.words(self.program)) {
                self.word(kind, word);
            }
            if let Some(frame) = goroutine.frames.last().filter(|_| !self.machine.symbols.nodes.is_empty()) {
                let area =
                    frame.base as usize + self.program.functions[frame.function as usize].registers.len();
                goroutine.stack[area..].iter().filter(|it| is_symbol(**it)).for_each(|it| self.number(*it));
            }
            goroutine.awaited().into_iter().for_each(|it| self.reference(it));
            goroutine.lines.iter().for_each(|it| self.reference(*it));
            for panic in goroutine.panics() {
                (&panic.text, panic.recovered, panic.aborted, panic.printing).hash(&mut self.hash);
                self.reference(panic.value);
            }
            self.clocks.push(&goroutine.clock);
        }
    }

    /// Hashes the timers, the global variables and all reachable objects.
    fn reachable(&mut self) {
        for ((due, _), timer) in &self.machine.timers.set {
            // In the asynchronous model a timer may fire at any time, so its deadline is irrelevant.
            if self.machine.mode == (Mode::Explores { synchronous: true }) {
                self.hash.write_u64(due.saturating_sub(self.machine.now));
            }
            match timer {
                Timer::Wake(goroutine) => self.goroutine_rank(*goroutine),
                Timer::Send { channel, every, clock, .. } => {
                    self.hash.write_u64(every.unwrap_or(0));
                    self.reference(*channel);
                    self.clocks.push(clock);
                }
                Timer::Call { function, clock, .. } => {
                    self.reference(*function);
                    self.clocks.push(clock);
                }
            }
        }
        if self.program.reads_time() && !self.machine.is_asynchronous() {
            self.hash.write_u64(self.machine.now);
        }
        for global in 1..=self.program.globals.len() as u32 {
            self.reference(reference(global, 0));
        }
        for (handle, word) in &self.machine.handles {
            self.hash.write_u64(*handle);
            self.reference(*word);
        }
        self.objects();
        let printed = self.machine.addresses.numbers.iter().map(|(at, it)| (self.numbers[object(*at)], *it));
        let mut printed: Vec<_> = printed.filter(|it| it.0 != 0).collect();
        printed.sort_unstable();
        printed.iter().for_each(|it| it.hash(&mut self.hash));
        let mut atomics: Vec<_> =
            self.machine.atomics.iter().filter(|it| self.numbers[object(*it.0)] != 0).collect();
        atomics.sort_by_key(|it| self.numbers[object(*it.0)]);
        for (at, clock) in atomics {
            self.reference(*at);
            self.clocks.push(clock);
        }
    }

    // --- heap objects ---------------------------------------------------------------------------------

    /// Hashes the objects that have been numbered, and all that they reach.
    fn objects(&mut self) {
        loop {
            while let Some(word) = self.waiting.pop_front() {
                self.object(self.machine.heap.get(word));
            }
            let Some(map) = self.postponed.pop_front() else { return };
            // Keys that only this map reaches have no number yet, and stay in the order of their addresses.
            let mut entries: Vec<_> = map.entries.iter().collect();
            entries.sort_by_cached_key(|(key, _)| self.canonical_key(key));
            self.map(map, entries.into_iter());
        }
    }

    fn has_references(&self, map: &Map, key: &Key) -> bool {
        match key {
            Key::Word(_) => self.program.kind(map.key) == Kind::Reference,
            Key::Text(_) => false,
            Key::Value(value) => value.parts.iter().any(|it| matches!(it, Part::Reference(_))),
        }
    }

    /// Returns the parts of a key that has references, with canonical numbers in place of addresses.
    fn canonical_key(&self, key: &Key) -> Vec<Part> {
        let renumber =
            |word: Word| Part::Reference(reference(self.numbers[object(word)], place(word) as u32));
        let part = |it: &Part| if let Part::Reference(word) = it { renumber(*word) } else { it.clone() };
        match key {
            Key::Value(value) => value.parts.iter().map(part).collect(),
            _ => key.word().into_iter().map(renumber).collect(),
        }
    }

    fn map(&mut self, map: &'a Map, entries: impl Iterator<Item = (&'a Key, &'a Word)>) {
        self.hash.write_usize(map.entries.len());
        for (key, word) in entries {
            match key {
                Key::Text(text) => text.hash(&mut self.hash),
                Key::Word(word) => self.word(self.program.kind(map.key), *word),
                Key::Value(value) => self.word(self.program.kind(map.key), value.word),
            }
            self.word(self.program.kind(map.value), *word);
        }
        self.shadow(&map.shadow);
    }

    fn object(&mut self, it: &'a Object) {
        std::mem::discriminant(it).hash(&mut self.hash);
        match it {
            Object::Cells(it) => self.cells(it),
            Object::Slice(it) => {
                self.reference(it.array);
                self.hash.write_u64(u64::from(it.length) << 32 | u64::from(it.capacity));
            }
            Object::Closure(it) => {
                self.hash.write_u32(it.function);
                let function = &self.program.functions[it.function as usize];
                let kinds = &function.registers[usize::from(function.parameters)..];
                kinds.iter().zip(&it.captured).for_each(|(kind, word)| self.word(*kind, *word));
            }
            Object::Any(of, word) => {
                self.hash.write_u32(*of);
                self.word(self.program.kind(*of), *word);
            }
            Object::Error(text, wraps) => [*text, *wraps].into_iter().for_each(|it| self.reference(it)),
            Object::Map(it) if it.entries.keys().any(|key| self.has_references(it, key)) => {
                self.postponed.push_back(it)
            }
            Object::Map(it) => self.map(it, it.entries.iter()),
            Object::Channel(it) => self.channel(it),
            Object::Mutex(it) => self.mutex(&it.1),
            Object::RwMutex(it) => {
                self.hash.write_u8(it.1.announced.into());
                let mut inside: Vec<u32> = it.1.inside.iter().map(|it| self.ranks[*it as usize]).collect();
                inside.sort_unstable();
                inside.hash(&mut self.hash);
                self.mutex(&it.1.writers);
                self.clocks.extend([&it.1.written, &it.1.read]);
            }
            Object::WaitGroup(it) => {
                self.hash.write_i32(it.1.count);
                self.semaphore(&it.1.line);
                self.shadow(&it.1.shadow);
                self.clocks.push(&it.1.clock);
            }
            Object::Once(it) => {
                self.hash.write_u8(it.1.done.into());
                self.mutex(&it.1.mutex);
            }
            Object::Data(data) => data.hash(&mut self.hash),
            Object::Text(_) | Object::Free => {}
        }
    }

    fn cells(&mut self, it: &'a Cells) {
        self.hash.write_usize(it.words.len());
        if it.shared {
            self.hash.write_u8(1);
        }
        let is_timer = it.words.len() <= 3
            && it.form == Form::Struct
            && matches!(&*self.program.types[it.of as usize].name, "time.Timer" | "time.Ticker");
        for (at, word) in it.words.iter().enumerate() {
            if is_timer && at == NUMBER && *word != 0 {
                // Each restart gives a timer a new number.
                self.machine.timers.set.keys().position(|it| it.1 == *word as u64).hash(&mut self.hash);
            } else {
                self.word(it.kind_at(self.program, at), *word);
            }
        }
        it.shadows.iter().for_each(|it| self.shadow(it));
    }

    fn channel(&mut self, it: &'a Channel) {
        self.hash.write_u64(u64::from(it.capacity) << 1 | u64::from(it.closed));
        self.hash.write_usize(it.buffer.len());
        it.buffer.iter().for_each(|word| self.word(it.kind, *word));
        for queue in [&it.senders, &it.receivers] {
            self.hash.write_usize(queue.len());
            for Waiter { goroutine, value, case, .. } in queue {
                self.goroutine_rank(*goroutine);
                self.hash.write_u32(*case);
                self.word(it.kind, *value);
            }
        }
        self.shadow(&it.shadow);
        if self.machine.races.on {
            self.hash.write_u32(it.unused);
            self.clocks.extend(it.sent.iter().chain(&it.taken).chain([&it.closing]));
        }
    }

    fn mutex(&mut self, it: &'a Mutex) {
        self.owner(it.owner);
        self.clocks.push(&it.clock);
        if self.machine.precision.has(Detail::LockAccesses) {
            self.shadow(&it.shadow);
        }
    }

    fn semaphore(&mut self, it: &Semaphore) {
        self.hash.write_u32(it.permits);
        it.waiting.iter().for_each(|it| self.goroutine_rank(*it));
    }

    // --- races ----------------------------------------------------------------------------------------

    fn shadow(&mut self, it: &Shadow) {
        for (access, wrote) in it.open(&self.live_clocks) {
            self.hash.write_u8(access.atomic().map_or(1 + u8::from(wrote), |it| 3 + it as u8));
            self.open.push(access);
        }
        self.hash.write_u8(0);
    }

    /// Hashes, for each vector clock, which of the accesses in `self.open` (those that can still race) happen
    /// before it.
    fn happens_before(&mut self) {
        if self.open.is_empty() {
            return;
        }
        for clock in &self.clocks {
            for some in self.open.chunks(64) {
                let known = some.iter().enumerate().map(|(bit, it)| u64::from(clock.covers(it)) << bit);
                self.hash.write_u64(known.sum());
            }
        }
    }
}

/// Returns a hash of a goroutine's control state and non-reference registers.
pub(super) fn control_state_hash(program: &Program, it: &Goroutine, lane: u64) -> u64 {
    let mut hash = Fingerprint::new(lane);
    // The index of a symbol is not canonical.
    let unless_symbol = |word: Word| if is_symbol(word) { word >> 32 << 32 } else { word };
    for frame in &it.frames {
        hash.write_u64(
            u64::from(frame.unwinds) << 63 | u64::from(frame.function) << 32 | u64::from(frame.pc),
        );
        let function = &program.functions[frame.function as usize];
        for (register, kind) in function.registers.iter().enumerate() {
            if *kind == Kind::Plain && function.is_live(frame.pc, register) {
                hash.write_i64(unless_symbol(it.stack[frame.base as usize + register]));
            }
        }
    }
    if let Some(frame) = it.frames.last().filter(|_| it.foreign.is_none()) {
        // A goroutine pauses before an instruction that panics, whose operands may be in the argument area.
        let function = &program.functions[frame.function as usize];
        let operands = function.code.get(frame.pc as usize).copied().map_or(0, bounds_in_argument_area);
        let area = &it.stack[frame.base as usize + function.registers.len()..];
        area.iter().take(operands).for_each(|it| hash.write_i64(unless_symbol(*it)));
    }
    for deferred in &it.deferred {
        hash.write_u64(u64::from(deferred.depth) << 32 | u64::from(deferred.function));
    }
    if let Some(foreign) = &it.foreign {
        hash.write_u64(foreign.key);
        hash.write_u64(foreign.history);
    }
    match it.status {
        Status::Ready => hash.write_u8(0),
        Status::Waits(what) => what.description().hash(&mut hash),
    }
    it.attempt.hash(&mut hash);
    hash.write_u8(u8::from(it.doomed) | u8::from(it.number == 1) << 2);
    hash.finish()
}
