//! Variables, structs and arrays: making, reading, writing and copying them, and who is told about it.
use std::fmt::Write;

use smallvec::SmallVec;

use super::budget::words_of;
use super::heap::{Cells, Form, Name, Object};
use super::lock::{Mutex, Once, RwMutex, WaitGroup};
use super::machine::{Done, Here, Machine};
use super::program::{Kind, Program, Shape, TypeId};
use super::races::{Access, Manner, Race, Shadow, Side, access};
use super::word::{NIL, Word, object, place, reference};

impl Machine {
    // --- making ---------------------------------------------------------------------------------------

    /// A new variable, struct or array, as its site says.
    pub(super) fn make(&mut self, program: &Program, site: u32) -> Word {
        let (of, name) = (program.sites[site as usize].of, Name { site, within: NIL });
        if program.shape(of).is_box() {
            self.zero(program, of, name)
        } else {
            self.cells(Form::Variable, of, 1, name)
        }
    }

    fn cells(&mut self, form: Form, of: TypeId, words: usize, name: Name) -> Word {
        let words = SmallVec::from_elem(NIL, words);
        self.heap.add(Object::Cells(Cells { words, shadows: Vec::new(), name, form, of, shared: false }))
    }

    /// The zero value of a type: a new box, if such values lie in boxes.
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

    /// A new array of zero values.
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

    /// Writes a word that nobody has seen yet.
    fn put(&mut self, at: Word, word: Word) {
        if let Object::Cells(cells) = self.heap.get_mut(at) {
            cells.words[place(at)] = word;
        }
    }

    /// From now on, others may refer to it too.
    pub(super) fn share(&mut self, program: &Program, word: Word) {
        let mut waiting: SmallVec<[Word; 8]> = SmallVec::from_slice(&[word]);
        while let Some(word) = waiting.pop() {
            match self.heap.get_mut(word) {
                Object::Cells(it) if it.shared => continue,
                Object::Cells(it) => it.shared = true,
                Object::Map(it) if it.shared => continue,
                Object::Map(it) => it.shared = true,
                Object::Slice(_) | Object::Closure(_) | Object::Any(..) => {}
                _ => continue,
            }
            self.heap.get(word).references(program, &mut |it| waiting.push(it));
        }
    }

    /// Whether somebody else may refer to it.
    pub(super) fn is_shared(&self, word: Word) -> bool {
        match self.heap.get(word) {
            Object::Cells(it) => it.shared,
            Object::Map(it) => it.shared,
            Object::Slice(it) => self.is_shared(it.array),
            _ => false,
        }
    }

    // --- one word -------------------------------------------------------------------------------------

    /// Reads the word `at` places behind a reference.
    #[inline]
    pub(super) fn load(&mut self, here: Here, from: Word, at: usize) -> Done<Word> {
        let Object::Cells(cells) = self.heap.get_mut(from) else { return Err(self.nil_pointer()) };
        let at = place(from) + at;
        let word = cells.words[at];
        if self.races.on && self.births.len() > 1 {
            self.note(here, from, at, Manner::Read)?;
        }
        Ok(word)
    }

    /// Writes a word there.
    #[inline]
    pub(super) fn store(&mut self, here: Here, into: Word, at: usize, word: Word) -> Done {
        let Object::Cells(cells) = self.heap.get_mut(into) else { return Err(self.nil_pointer()) };
        let at = place(into) + at;
        cells.words[at] = word;
        if cells.shared && word != NIL {
            let kind = cells.kind_at(here.program, at);
            if kind != Kind::Plain {
                self.share(here.program, word);
            }
        }
        if self.races.on && self.births.len() > 1 {
            self.note(here, into, at, Manner::Write)?;
        }
        Ok(())
    }

    /// What lies in a box for good: nobody can change which box it is, so reading it is no access.
    #[inline]
    pub(super) fn inner(&mut self, from: Word, at: usize) -> Done<Word> {
        let Object::Cells(cells) = self.heap.get_mut(from) else { return Err(self.nil_pointer()) };
        Ok(cells.words[place(from) + at])
    }

    /// A pointer to a place in a box.
    pub(super) fn point(&mut self, from: Word, at: usize) -> Done<Word> {
        self.inner(from, at).map(|_| from + at as Word)
    }

    /// The place of an element of an array.
    pub(super) fn element(&mut self, array: Word, index: Word) -> Done<usize> {
        let Object::Cells(cells) = self.heap.get_mut(array) else { return Err(self.nil_pointer()) };
        let length = cells.words.len();
        match usize::try_from(index) {
            Ok(at) if at < length => Ok(at),
            _ => Err(self.out_of_range(index, length)),
        }
    }

    // --- who accessed what ----------------------------------------------------------------------------

    /// Takes down an access of a word.
    #[inline]
    pub(super) fn note(&mut self, here: Here, word: Word, at: usize, manner: Manner) -> Done {
        let goroutine = &self.goroutines[here.me as usize];
        let Some(place) = goroutine.place else { return Ok(()) };
        let Object::Cells(cells) = self.heap.get_mut(word) else { return Ok(()) };
        let Some(shadow) = cells.shadows.get_mut(at) else { return self.note_first(here, word, at, manner) };
        let (now, before) =
            (access(&goroutine.clock, place, goroutine.number, here.location), shadow.words());
        let race = shadow.access(now, manner, &goroutine.clock);
        let grown = shadow.words() - before;
        self.heap.spend(grown);
        if let Some(earlier) = race {
            let at = reference(object(word) as u32, at as u32);
            self.found_race(here.program, at, earlier, (now, manner));
        }
        Ok(())
    }

    /// Allocates the race detector's data for an object, and records the first access.
    #[inline(never)]
    fn note_first(&mut self, here: Here, word: Word, at: usize, manner: Manner) -> Done {
        let Object::Cells(cells) = self.heap.get(word) else { return Ok(()) };
        let count = cells.words.len();
        assert!(at < count, "an access is within its object");
        self.has_room(words_of::<Shadow>(count) as u64)?;
        self.heap.spend(words_of::<Shadow>(count));
        if let Object::Cells(cells) = self.heap.get_mut(word) {
            cells.shadows.resize_with(count, Shadow::default);
        }
        self.note(here, word, at, manner)
    }

    /// Keeps a race, if it is a new one.
    #[cold]
    #[inline(never)]
    pub(super) fn found_race(
        &mut self,
        program: &Program,
        at: Word,
        first: (Access, Manner),
        second: (Access, Manner),
    ) {
        let site = self.heap.get(at).name().map_or(0, |it| it.site);
        if !self.races.is_new(site, first.0.location, second.0.location) {
            return;
        }
        let side = |(access, manner): (Access, Manner)| {
            let (function, line) = program.place_of(access.location);
            Side { manner, goroutine: access.goroutine, function: function.to_string(), line }
        };
        let race = Race { variable: self.name_of(program, at), first: side(first), second: side(second) };
        self.races.found.push(race);
    }

    /// What the program calls the thing at a place: `counter`, `p.age`, `forks[2]`.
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
                    let _ = write!(text, ".{}", fields[place(word)].name);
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

    /// A copy of what is in a box, in a new one.
    pub(super) fn copy(&mut self, here: Here, from: Word) -> Done<Word> {
        let (name, copied) = match self.heap.get(from) {
            Object::Cells(cells) => {
                let (form, of, words, name) = (cells.form, cells.of, cells.words.len(), cells.name);
                let name = Name { within: NIL, ..name };
                let it = match form {
                    Form::Array => self.array(here.program, of, words, name),
                    Form::Struct => self.zero(here.program, of, name),
                    Form::Variable => self.cells(form, of, words, name),
                };
                return self.assign(here, it, from).map(|()| it);
            }
            Object::Mutex(it) => (it.0, Object::Mutex(Box::new((it.0, it.1.copied())))),
            Object::RwMutex(it) => (it.0, Object::RwMutex(Box::new((it.0, it.1.copied())))),
            Object::WaitGroup(it) => (it.0, Object::WaitGroup(Box::new((it.0, it.1.copied())))),
            Object::Once(it) => {
                let once = Once { done: it.1.done, mutex: it.1.mutex.copied() };
                (it.0, Object::Once(Box::new((it.0, once))))
            }
            _ => return Err(self.nil_pointer()),
        };
        debug_assert_eq!(copied.name(), Some(name));
        Ok(self.heap.add(copied))
    }

    /// Makes the contents of a box those of another one.
    pub(super) fn assign(&mut self, here: Here, into: Word, from: Word) -> Done {
        let Object::Cells(cells) = self.heap.get(from) else {
            let copy = self.copy(here, from)?;
            let copied = std::mem::replace(self.heap.get_mut(copy), Object::Free);
            return match self.heap.get_mut(into) {
                Object::Free => Err(self.nil_pointer()),
                place => {
                    *place = copied;
                    Ok(())
                }
            };
        };
        for at in 0..cells.words.len() {
            self.transfer(here, (into, at), (from, at))?;
        }
        Ok(())
    }

    /// Copies one field or element: by value, whatever it is.
    pub(super) fn transfer(&mut self, here: Here, into: (Word, usize), from: (Word, usize)) -> Done {
        self.heap.spend(1);
        let is_box = match self.heap.get(from.0) {
            Object::Cells(cells) => {
                here.program.shape(cells.type_at(here.program, place(from.0) + from.1)).is_box()
            }
            _ => false,
        };
        if is_box {
            let (into, from) = (self.inner(into.0, into.1)?, self.inner(from.0, from.1)?);
            return self.assign(here, into, from);
        }
        let word = self.load(here, from.0, from.1)?;
        self.store(here, into.0, into.1, word)
    }

    /// Returns whether two structs or arrays are equal. Does not recurse: values of type `any` nest without limit.
    pub(super) fn same_boxes(&mut self, here: Here, a: Word, b: Word) -> Done<bool> {
        let program = here.program;
        // Pairs of boxes, each with the index of its next word.
        let mut open: SmallVec<[(Word, Word, usize); 4]> = SmallVec::from_slice(&[(a, b, 0)]);
        while let Some((a, b, at)) = open.pop() {
            let Object::Cells(cells) = self.heap.get(a) else { return Err(self.nil_pointer()) };
            if at == cells.words.len() {
                continue;
            }
            open.push((a, b, at + 1));
            let mut of = cells.type_at(program, at);
            let is_box = program.shape(of).is_box();
            let mut get = |it| if is_box { self.inner(it, at) } else { self.load(here, it, at) };
            let (mut a, mut b) = (get(a)?, get(b)?);
            self.heap.spend(1);
            while *program.shape(of) == Shape::Any
                && let (&Object::Any(one, x), &Object::Any(other, y)) = (self.heap.get(a), self.heap.get(b))
            {
                if one != other {
                    return Ok(false);
                }
                (of, a, b) = (one, x, y);
            }
            let same = match program.shape(of) {
                Shape::Text => self.text(program, a) == self.text(program, b),
                Shape::Float => f64::from_bits(a as u64) == f64::from_bits(b as u64),
                shape if shape.is_box() => {
                    open.push((a, b, 0));
                    true
                }
                _ => a == b,
            };
            if !same {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Cells {
    /// The type of one of its words.
    pub(super) fn type_at(&self, program: &Program, at: usize) -> TypeId {
        match program.shape(self.of) {
            Shape::Struct(fields) if self.form == Form::Struct => fields[at].of,
            _ => self.of,
        }
    }

    /// What one of its words is.
    pub(super) fn kind_at(&self, program: &Program, at: usize) -> Kind {
        program.kind(self.type_at(program, at))
    }
}
