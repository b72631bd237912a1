//! What programs make: variables, texts, slices, channels, locks. References are numbers, so that all of it is data.
//!
//! What nobody refers to any more is collected now and then, and its number used again.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use smallvec::SmallVec;

use super::channel::Channel;
use super::lock::{Mutex, Once, RwMutex, WaitGroup};
use super::program::{Kind, Program, Shape, TypeId};
use super::races::Shadow;
use super::word::{NIL, Word, object, reference, refers};

/// How many words may be made before anybody looks what is still needed.
const FIRST_LOOK: usize = 1 << 16;

/// The words that may be allocated or copied between two measurements of all memory.
const AUDIT_INTERVAL: usize = 1 << 23;

/// Everything that was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Heap {
    objects: Vec<Object>,
    free: Vec<u32>,
    /// How many words there are, about, and at how many to look again.
    words: usize,
    look_at: usize,
    /// Words allocated or copied, on the heap or elsewhere, since all memory was last measured.
    #[serde(default)]
    spent: usize,
}

/// Something that was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Object {
    /// Nothing any more.
    Free,
    Cells(Cells),
    Text(Arc<str>),
    Slice(Slice),
    Closure(Closure),
    /// A value with its type.
    Any(TypeId, Word),
    /// The text of an error, and the error that it wraps.
    Error(Word, Word),
    Map(Box<Map>),
    Channel(Box<Channel>),
    Mutex(Box<(Name, Mutex)>),
    RwMutex(Box<(Name, RwMutex)>),
    WaitGroup(Box<(Name, WaitGroup)>),
    Once(Box<(Name, Once)>),
    /// A value of Python's, encoded.
    Data(Arc<[u8]>),
}

/// What something is called: by where it was made, or by what it is a part of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Name {
    pub(super) site: u32,
    /// The place in a struct or array where it lies for good.
    pub(super) within: Word,
}

/// A variable, a struct or an array.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cells {
    pub(super) words: SmallVec<[Word; 2]>,
    /// Who accessed each, if anybody looks.
    pub(super) shadows: Vec<Shadow>,
    pub(super) name: Name,
    pub(super) form: Form,
    /// Of a struct its own type, otherwise that of every word.
    pub(super) of: TypeId,
    /// Whether more than one goroutine may refer to it.
    pub(super) shared: bool,
}

/// What cells are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Form {
    Variable,
    Struct,
    Array,
}

/// A part of an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Slice {
    /// Its first element.
    pub(super) array: Word,
    pub(super) length: u32,
    pub(super) capacity: u32,
}

/// A function with the variables that it captured.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Closure {
    pub(super) function: u32,
    pub(super) captured: SmallVec<[Word; 3]>,
}

/// A map, in order of its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Map {
    pub(super) entries: SortedMap<Key, Word>,
    pub(super) key: TypeId,
    pub(super) value: TypeId,
    pub(super) shadow: Shadow,
    pub(super) name: Name,
    pub(super) shared: bool,
}

/// A key of a map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Key {
    Word(Word),
    Text(Arc<str>),
}

impl Key {
    /// Returns the words of the key's own copy of its text.
    pub(super) fn text_words(&self) -> usize {
        match self {
            Self::Word(_) => 0,
            Self::Text(text) => text.len() / 8,
        }
    }
}

impl Default for Heap {
    fn default() -> Self {
        // Number 0 is nil.
        Self { objects: vec![Object::Free], free: Vec::new(), words: 0, look_at: FIRST_LOOK, spent: 0 }
    }
}

impl Heap {
    /// Keeps something, and gives a reference to it.
    pub(super) fn add(&mut self, it: Object) -> Word {
        let size = it.size();
        self.words += size;
        self.spend(size);
        if let Some(id) = self.free.pop() {
            self.objects[id as usize] = it;
            return reference(id, 0);
        }
        self.objects.push(it);
        reference(self.objects.len() as u32 - 1, 0)
    }

    #[inline]
    pub(super) fn get(&self, word: Word) -> &Object {
        self.objects.get(object(word)).unwrap_or(&Object::Free)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, word: Word) -> &mut Object {
        // Who asks for nil or a text of the program gets number 0, which is nothing and stays so.
        let id = object(word);
        let id = if id < self.objects.len() { id } else { 0 };
        &mut self.objects[id]
    }

    /// How many numbers there are.
    pub(super) fn len(&self) -> usize {
        self.objects.len()
    }

    pub(super) fn objects(&self) -> &[Object] {
        &self.objects
    }

    /// Records that `words` were allocated or copied: see [`super::budget`].
    #[inline]
    pub(super) fn spend(&mut self, words: usize) {
        self.spent += words;
    }

    /// Returns `true` if all memory has to be measured again.
    #[inline]
    pub(super) fn needs_audit(&self) -> bool {
        self.spent >= AUDIT_INTERVAL
    }

    /// Starts the next interval between two measurements.
    pub(super) fn audited(&mut self) {
        self.spent = 0;
    }

    pub(super) fn words(&self) -> usize {
        self.words
    }

    /// Whether it is time to collect.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.words >= self.look_at || self.needs_audit()
    }

    /// Nobody stands in the line of a lock any more: whoever did is about to lock it.
    pub(super) fn without_lines(&mut self) {
        for object in &mut self.objects {
            match object {
                Object::Mutex(it) => it.1.without_line(),
                Object::RwMutex(it) => it.1.without_line(),
                Object::Once(it) => it.1.mutex.without_line(),
                _ => {}
            }
        }
    }

    /// Forgets what cannot be reached from `roots`.
    pub(super) fn collect(&mut self, program: &Program, roots: Vec<Word>) {
        let mut reached = vec![false; self.objects.len()];
        reached[0] = true;
        let mut waiting = roots;
        while let Some(word) = waiting.pop() {
            let id = object(word);
            if word > NIL && !std::mem::replace(&mut reached[id], true) {
                self.objects[id].references(program, &mut |it| waiting.push(it));
                waiting.extend(self.objects[id].name().map(|it| it.within));
            }
        }
        self.words = 0;
        self.free.clear();
        for (id, reached) in reached.iter().enumerate().rev() {
            if *reached {
                self.words += self.objects[id].size();
            } else {
                self.objects[id] = Object::Free;
                self.free.push(id as u32);
            }
        }
        self.free.retain(|it| *it != 0);
        self.look_at = FIRST_LOOK.max(2 * self.words);
    }
}

impl Object {
    /// How many words it takes, about.
    fn size(&self) -> usize {
        match self {
            Self::Free => 0,
            Self::Cells(it) => 8 + it.words.len(),
            Self::Text(it) => 8 + it.len() / 8,
            Self::Data(it) => 8 + it.len() / 8,
            Self::Map(it) => 16 + 8 * it.entries.len(),
            Self::Slice(_) | Self::Closure(_) | Self::Any(..) | Self::Error(..) => 8,
            _ => 32,
        }
    }

    /// What it is called, if anything.
    pub(super) fn name(&self) -> Option<Name> {
        match self {
            Self::Cells(it) => Some(it.name),
            Self::Map(it) => Some(it.name),
            Self::Channel(it) => Some(Name { site: it.site, within: NIL }),
            Self::Mutex(it) => Some(it.0),
            Self::RwMutex(it) => Some(it.0),
            Self::WaitGroup(it) => Some(it.0),
            Self::Once(it) => Some(it.0),
            _ => None,
        }
    }

    /// Tells every reference in it.
    pub(super) fn references(&self, program: &Program, tell: &mut dyn FnMut(Word)) {
        let mut value = |kind: Kind, word: Word| match kind {
            Kind::Reference => tell(word),
            Kind::Tagged if refers(word) => tell(word),
            _ => {}
        };
        match self {
            Self::Cells(it) => it.each(program, &mut value),
            Self::Slice(it) => tell(it.array),
            Self::Closure(it) => {
                let function = &program.functions[it.function as usize];
                let kinds = &function.registers[usize::from(function.parameters)..];
                kinds.iter().zip(&it.captured).for_each(|(kind, word)| value(*kind, *word));
            }
            Self::Any(of, word) => value(program.kind(*of), *word),
            Self::Error(text, wraps) => [*text, *wraps].map(tell).into_iter().collect(),
            Self::Map(it) => it.entries.values().for_each(|word| value(program.kind(it.value), *word)),
            Self::Channel(it) => {
                it.buffer.iter().for_each(|word| value(it.kind, *word));
                it.senders.iter().for_each(|waiter| value(it.kind, waiter.value));
            }
            _ => {}
        }
    }
}

impl Cells {
    /// Every word with what it is.
    pub(super) fn each(&self, program: &Program, tell: &mut dyn FnMut(Kind, Word)) {
        match program.shape(self.of) {
            Shape::Struct(fields) if self.form == Form::Struct => {
                fields.iter().zip(&self.words).for_each(|(field, word)| tell(program.kind(field.of), *word));
            }
            shape => {
                let kind = shape.kind();
                if kind != Kind::Plain {
                    self.words.iter().for_each(|word| tell(kind, *word));
                }
            }
        }
    }
}
