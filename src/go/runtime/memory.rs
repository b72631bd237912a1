//! Allocation, loads, stores and copies of variables, structs and arrays, with the hooks of the race
//! detector.
use std::fmt::Write;

use smallvec::SmallVec;

use super::budget::words_of;
use super::heap::{Cells, Form, Name, Object};
use super::lock::{Mutex, Once, RwMutex, WaitGroup};
use super::machine::{Context, ExecResult, Machine};
use super::program::{Kind, Program, Shape, TypeId};
use super::races::{Access, AccessKind, Race, Shadow, Side};
use super::word::{NIL, Word, object, place, reference};

impl Machine {
    // --- allocation -----------------------------------------------------------------------------------

    /// Allocates the zeroed variable, struct or array of an allocation site.
    pub(super) fn make(&mut self, program: &Program, site: u32) -> Word {
        self.new_variable(program, program.sites[site as usize].of, Name { site, within: NIL })
    }

    /// Allocates a zeroed variable, struct or array, and returns a pointer to it.
    pub(super) fn new_variable(&mut self, program: &Program, of: TypeId, name: Name) -> Word {
        if program.shape(of).is_box() {
            self.zero(program, of, name)
        } else {
            self.cells(Form::Variable, of, 1, name)
        }
    }

    fn cells(&mut self, form: Form, of: TypeId, words: usize, name: Name) -> Word {
        let words = SmallVec::from_elem(NIL, words);
        let cells = Cells { words, shadows: Vec::new(), name, form, of, shared: false, internal: false };
        self.heap.add(Object::Cells(cells))
    }

    /// Returns the zero value of a type. For a boxed type, this allocates a new object.
    pub(super) fn zero(&mut self, program: &Program, of: TypeId, name: Name) -> Word {
        let shape = program.shape(of);
        match shape {
            Shape::Struct(fields) => {
                let it = self.cells(Form::Struct, of, fields.len(), name);
                for (at, field) in fields.iter().enumerate().filter(|(_, it)| program.shape(it.of).is_box()) {
                    let inner =
                        self.zero(program, field.of, Name { site: name.site, within: it + at as Word });
                    self.put(it + at as Word, inner);
                }
                it
            }
            Shape::Array { length, of } => self.array(program, *of, *length as usize, name),
            Shape::Atomic { of } => self.cells(Form::Variable, *of, 1, name),
            Shape::Mutex => self.heap.add(Object::Mutex(Box::new((name, Mutex::default())))),
            Shape::RwMutex => self.heap.add(Object::RwMutex(Box::new((name, RwMutex::default())))),
            Shape::WaitGroup => self.heap.add(Object::WaitGroup(Box::new((name, WaitGroup::default())))),
            Shape::Once => self.heap.add(Object::Once(Box::new((name, Once::default())))),
            _ => NIL,
        }
    }

    /// Allocates an array of zero values.
    pub(super) fn array(&mut self, program: &Program, of: TypeId, length: usize, name: Name) -> Word {
        let it = self.cells(Form::Array, of, length, name);
        if program.shape(of).is_box() {
            for at in it..it + length as Word {
                let inner = self.zero(program, of, Name { site: name.site, within: at });
                self.put(at, inner);
            }
        }
        it
    }

    /// Initializes a word of a new object, bypassing the race detector.
    fn put(&mut self, at: Word, word: Word) {
        if let Object::Cells(cells) = self.heap.get_mut(at) {
            cells.words[place(at)] = word;
        }
    }

    /// Marks the object `word` and all variables reachable from it as shared between goroutines.
    pub(super) fn share(&mut self, program: &Program, word: Word) {
        let mut worklist: SmallVec<[Word; 8]> = SmallVec::from_slice(&[word]);
        while let Some(word) = worklist.pop() {
            match self.heap.get_mut(word) {
                Object::Cells(it) if it.shared => continue,
                Object::Cells(it) => {
                    it.shared = true;
                    // A copy of the struct or array that contains it accesses it too.
                    worklist.push(it.name.within);
                }
                Object::Map(it) if it.shared => continue,
                Object::Map(it) => it.shared = true,
                // A struct in an interface never changes, so reading it need not be a step.
                &mut Object::Any(of, value) if is_flat_struct(program, of) => {
                    self.heap.get(value).references(program, &mut |it| worklist.push(it));
                    continue;
                }
                Object::Slice(_) | Object::Closure(_) | Object::Any(..) => {}
                other => {
                    other.lock_memory().into_iter().for_each(|(_, shared)| *shared = true);
                    continue;
                }
            }
            self.heap.get(word).references(program, &mut |it| worklist.push(it));
        }
    }

    /// Returns `true` if more than one goroutine may be able to reach the object.
    pub(super) fn is_shared(&self, word: Word) -> bool {
        match self.heap.get(word) {
            Object::Cells(it) => it.shared && !it.internal,
            Object::Map(it) => it.shared,
            Object::Slice(it) => self.is_shared(it.array),
            other => other.is_shared_lock(),
        }
    }

    // --- loads and stores -----------------------------------------------------------------------------

    /// Reads the word at offset `at` from the reference `from`.
    #[inline]
    pub(super) fn load(&mut self, cx: Context, from: Word, at: usize) -> ExecResult<Word> {
        let Object::Cells(cells) = self.heap.get_mut(from) else { return Err(self.nil_pointer()) };
        let at = place(from) + at;
        let word = cells.words[at];
        if self.tracks_accesses() {
            self.record_access(cx, from, at, AccessKind::Read)?;
        }
        Ok(word)
    }

    /// Writes the word at offset `at` from the reference `into`.
    #[inline]
    pub(super) fn store(&mut self, cx: Context, into: Word, at: usize, word: Word) -> ExecResult {
        let Object::Cells(cells) = self.heap.get_mut(into) else { return Err(self.nil_pointer()) };
        let at = place(into) + at;
        cells.words[at] = word;
        if cells.shared && word != NIL {
            let kind = cells.kind_at(cx.program, at);
            if kind != Kind::Plain {
                self.share(cx.program, word);
            }
        }
        if self.tracks_accesses() {
            self.record_access(cx, into, at, AccessKind::Write)?;
        }
        Ok(())
    }

    /// Returns the reference to the struct, array or lock that is nested at offset `at` of `from`. This
    /// reference never changes, so reading it does not count as an access.
    #[inline]
    pub(super) fn inner(&mut self, from: Word, at: usize) -> ExecResult<Word> {
        let Object::Cells(cells) = self.heap.get_mut(from) else { return Err(self.nil_pointer()) };
        Ok(cells.words[place(from) + at])
    }

    /// Returns a pointer to offset `at` of an object.
    pub(super) fn point(&mut self, from: Word, at: usize) -> ExecResult<Word> {
        self.inner(from, at).map(|_| from + at as Word)
    }

    /// Returns an array index as an offset, or starts a Go panic if it is out of range.
    pub(super) fn element(&mut self, array: Word, index: Word) -> ExecResult<usize> {
        let Object::Cells(cells) = self.heap.get_mut(array) else { return Err(self.nil_pointer()) };
        let length = cells.words.len();
        match usize::try_from(index) {
            Ok(at) if at < length => Ok(at),
            _ => Err(self.out_of_range(index, length)),
        }
    }

    // --- race detection -------------------------------------------------------------------------------

    /// Returns `true` if accesses must be recorded. While the main goroutine is the only one that has existed
    /// and no timer can start another, its accesses happen before those of all others.
    #[inline]
    pub(super) fn tracks_accesses(&self) -> bool {
        self.races.on && (self.births.len() > 1 || !self.timers.set.is_empty())
    }

    /// Records a plain access to a word, and reports a race if there is one.
    #[inline]
    pub(super) fn record_access(
        &mut self,
        cx: Context,
        word: Word,
        at: usize,
        manner: AccessKind,
    ) -> ExecResult {
        self.record_access_as::<false>(cx, word, at, manner)
    }

    /// Records an atomic or plain access to a word, and reports a race if there is one.
    #[inline]
    pub(super) fn record_access_as<const ATOMIC: bool>(
        &mut self,
        cx: Context,
        word: Word,
        at: usize,
        manner: AccessKind,
    ) -> ExecResult {
        let goroutine = &self.goroutines[cx.me as usize];
        let Some(place) = goroutine.place else { return Ok(()) };
        let Object::Cells(cells) = self.heap.get_mut(word) else { return Ok(()) };
        let Some(shadow) = cells.shadows.get_mut(at) else {
            return self.record_first_access::<ATOMIC>(cx, word, at, manner);
        };
        let (now, before) =
            (self.races.access(&goroutine.clock, place, goroutine.number, cx.location), shadow.words());
        let race = if ATOMIC {
            shadow.atomic_access(now, manner, &goroutine.clock)
        } else {
            shadow.access(now, manner, &goroutine.clock)
        };
        let grown = shadow.words() - before;
        self.heap.spend(grown);
        if let Some(earlier) = race {
            let at = reference(object(word) as u32, at as u32);
            self.report_race(cx.program, at, earlier, (now, manner));
        }
        Ok(())
    }

    /// Allocates the race detector's data for an object, and records the first access.
    #[inline(never)]
    fn record_first_access<const ATOMIC: bool>(
        &mut self,
        cx: Context,
        word: Word,
        at: usize,
        manner: AccessKind,
    ) -> ExecResult {
        let Object::Cells(cells) = self.heap.get(word) else { return Ok(()) };
        if cells.internal {
            return Ok(());
        }
        let count = cells.words.len();
        assert!(at < count, "an access is within its object");
        self.check_allocation(words_of::<Shadow>(count) as u64)?;
        self.heap.spend(words_of::<Shadow>(count));
        if let Object::Cells(cells) = self.heap.get_mut(word) {
            cells.shadows.resize_with(count, Shadow::default);
        }
        self.record_access_as::<ATOMIC>(cx, word, at, manner)
    }

    /// Reports a race, unless one with the same allocation site and instructions is already known.
    #[cold]
    #[inline(never)]
    pub(super) fn report_race(
        &mut self,
        program: &Program,
        at: Word,
        first: (Access, AccessKind),
        second: (Access, AccessKind),
    ) {
        let site = self.heap.get(at).name().map_or(0, |it| it.site);
        if !self.races.is_new(site, first.0.location, second.0.location) {
            return;
        }
        let side = |(access, manner): (Access, AccessKind)| {
            let (function, line) = program.source_location(access.location);
            Side { manner, goroutine: access.goroutine, function: function.to_string(), line }
        };
        let race = Race { variable: self.name_of(program, at), first: side(first), second: side(second) };
        self.races.found.push(race);
    }

    /// Returns the source-level name of a memory location, such as `counter`, `p.age` or `forks[2]`.
    pub(super) fn name_of(&self, program: &Program, word: Word) -> String {
        let object = self.heap.get(word);
        let Some(name) = object.name() else { return "?".to_owned() };
        let mut text = if name.within == NIL {
            let own = program.sites.get(name.site as usize).map(|it| &it.name);
            own.or_else(|| self.names.get(name.site as usize - program.sites.len()))
                .map_or("?", |it| it)
                .to_owned()
        } else {
            self.name_of(program, name.within)
        };
        if let Object::Cells(cells) = object {
            match (cells.form, program.shape(cells.of)) {
                (Form::Struct, Shape::Struct(fields)) => {
                    let field = fields.get(place(word)).map(|it| &it.name);
                    if let Some(field) =
                        field.filter(|it| is_shown(&program.types[cells.of as usize].name, it))
                    {
                        let _ = write!(text, ".{field}");
                    }
                }
                (Form::Array, _) => {
                    let _ = write!(text, "[{}]", place(word));
                }
                _ => {}
            }
        }
        text
    }

    // --- whole structs and arrays ---------------------------------------------------------------------

    /// Returns a newly allocated copy of a struct, array or lock, including the values nested in it.
    pub(super) fn copy(&mut self, cx: Context, from: Word) -> ExecResult<Word> {
        let Some(name) = self.heap.get(from).name() else { return Err(self.nil_pointer()) };
        let Object::Cells(cells) = self.heap.get(from) else {
            let copy = self.copied_lock(from, name).ok_or_else(|| self.nil_pointer())?;
            self.record_lock_value_access(cx, from, AccessKind::Read);
            return Ok(self.heap.add(copy));
        };
        let (form, of, words, name) = (cells.form, cells.of, cells.words.len(), Name { within: NIL, ..name });
        let it = match form {
            Form::Array => self.array(cx.program, of, words, name),
            Form::Struct => self.zero(cx.program, of, name),
            Form::Variable => self.cells(form, of, words, name),
        };
        self.assign(cx, it, from).map(|()| it)
    }

    /// Copies the contents of the struct, array or lock `from` into `into`, as a Go assignment does.
    pub(super) fn assign(&mut self, cx: Context, into: Word, from: Word) -> ExecResult {
        let Object::Cells(cells) = self.heap.get(from) else {
            let copy = self.heap.get(into).name().and_then(|name| self.copied_lock(from, name));
            let copy = copy.ok_or_else(|| self.nil_pointer())?;
            self.record_lock_value_access(cx, from, AccessKind::Read);
            self.record_lock_value_access(cx, into, AccessKind::Write);
            self.heap.get_mut(into).overwrite_lock(copy);
            return Ok(());
        };
        for at in 0..cells.words.len() {
            self.transfer(cx, (into, at), (from, at))?;
        }
        Ok(())
    }

    /// Copies one field or element by value, recursing into a nested struct or array. `into` and `from` are
    /// each a reference and an offset.
    pub(super) fn transfer(&mut self, cx: Context, into: (Word, usize), from: (Word, usize)) -> ExecResult {
        self.heap.spend(1);
        let is_box = match self.heap.get(from.0) {
            Object::Cells(cells) => {
                cx.program.shape(cells.type_at(cx.program, place(from.0) + from.1)).is_box()
            }
            _ => false,
        };
        if is_box {
            let (into, from) = (self.inner(into.0, into.1)?, self.inner(from.0, from.1)?);
            return self.assign(cx, into, from);
        }
        let word = self.load(cx, from.0, from.1)?;
        self.store(cx, into.0, into.1, word)
    }

    /// Returns a deep copy of a struct, array or lock that the race detector does not see. `within` is the
    /// field or element that will hold it, or nil.
    pub(super) fn snapshot(&mut self, program: &Program, from: Word, within: Word) -> Word {
        let name = Name { within, ..self.heap.get(from).name().unwrap_or_default() };
        let Object::Cells(cells) = self.heap.get(from) else {
            return self.copied_lock(from, name).map_or(NIL, |it| self.heap.add(it));
        };
        let cells = Cells { words: cells.words.clone(), shadows: Vec::new(), name, shared: false, ..*cells };
        let is_box = |at: &usize| program.shape(cells.type_at(program, *at)).is_box();
        let nested: Vec<_> = (0..cells.words.len()).filter(is_box).map(|at| (at, cells.words[at])).collect();
        let copy = self.heap.add(Object::Cells(cells));
        for (at, inner) in nested {
            let inner = self.snapshot(program, inner, copy + at as Word);
            self.put(copy + at as Word, inner);
        }
        copy
    }

    /// Returns a copy of a lock, wait group or `Once` under another name, or `None` for any other object.
    fn copied_lock(&self, from: Word, name: Name) -> Option<Object> {
        Some(match self.heap.get(from) {
            Object::Mutex(it) => Object::Mutex(Box::new((name, it.1.copied()))),
            Object::RwMutex(it) => Object::RwMutex(Box::new((name, it.1.copied()))),
            Object::WaitGroup(it) => Object::WaitGroup(Box::new((name, it.1.copied()))),
            Object::Once(it) => {
                Object::Once(Box::new((name, Once { done: it.1.done, mutex: it.1.mutex.copied() })))
            }
            _ => return None,
        })
    }
}

/// Returns `true` for a struct without interface fields. Only such a struct may stay unmarked in `share`,
/// because a chain of unmarked objects could be traversed exponentially often.
fn is_flat_struct(program: &Program, of: TypeId) -> bool {
    let Shape::Struct(fields) = program.shape(of) else { return false };
    fields.iter().all(|it| *program.shape(it.of) != Shape::Any)
}

/// Returns `false` for an unexported field of a library type, which the names in reports omit.
fn is_shown(struct_name: &str, field: &str) -> bool {
    struct_name.starts_with("main.")
        || struct_name.starts_with("struct")
        || field.starts_with(char::is_uppercase)
}

impl Cells {
    /// Returns the type of the word at offset `at`.
    pub(super) fn type_at(&self, program: &Program, at: usize) -> TypeId {
        match program.shape(self.of) {
            Shape::Struct(fields) if self.form == Form::Struct => fields[at].of,
            _ => self.of,
        }
    }

    /// Returns the representation of the word at offset `at`.
    pub(super) fn kind_at(&self, program: &Program, at: usize) -> Kind {
        program.kind(self.type_at(program, at))
    }
}
