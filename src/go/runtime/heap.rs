//! The heap: variables, strings, slices, maps, channels and locks. References are indices, so the heap is
//! plain data.
//!
//! A mark-and-sweep garbage collector frees unreachable objects, and their indices are reused.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use smallvec::SmallVec;

use super::bytes::Bytes;
use super::channel::Channel;
pub(super) use super::equality::Key;
use super::lock::{Mutex, Once, RwMutex, WaitGroup};
use super::program::{Kind, Program, Shape, TypeId};
use super::races::Shadow;
use super::word::{NIL, Word, is_reference, object, reference};

/// The smallest heap size, in words, that triggers a garbage collection.
const MIN_GC_THRESHOLD: usize = 1 << 16;

/// Number of words that may be allocated or copied between two audits. An audit measures all of the program's
/// memory and checks it against the limit.
const AUDIT_INTERVAL: usize = 1 << 23;

/// All objects that the program has allocated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Heap {
    objects: Vec<Object>,
    free: Vec<u32>,
    /// Approximate size of the heap in words. `look_at` is the size that triggers the next garbage
    /// collection.
    words: usize,
    look_at: usize,
    /// Words allocated or copied, on the heap or elsewhere, since all memory was last measured.
    #[serde(default)]
    spent: usize,
}

/// A heap object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Object {
    /// An unused slot.
    Free,
    Cells(Cells),
    Text(Bytes),
    Slice(Slice),
    Closure(Closure),
    /// An interface value: the dynamic type and the value.
    Any(TypeId, Word),
    /// An `error`: its message, and the error that it wraps. See `migrations.rs`.
    Error(Word, Word),
    Map(Box<Map>),
    Channel(Box<Channel>),
    Mutex(Box<(Name, Mutex)>),
    RwMutex(Box<(Name, RwMutex)>),
    WaitGroup(Box<(Name, WaitGroup)>),
    Once(Box<(Name, Once)>),
    /// A serialized Python value.
    Data(Arc<[u8]>),
}

/// Identifies an object in reports, by its allocation site or by the struct or array that contains it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Name {
    pub(super) site: u32,
    /// Reference to the field or element that permanently holds the object; nil if there is none.
    pub(super) within: Word,
}

/// The storage of a variable, a struct or an array: one word for each field or element.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cells {
    pub(super) words: SmallVec<[Word; 2]>,
    /// The race detector's state for each word; empty until the first tracked access.
    pub(super) shadows: Vec<Shadow>,
    pub(super) name: Name,
    pub(super) form: Form,
    /// The struct's type for a struct; otherwise the type of each word.
    pub(super) of: TypeId,
    /// Whether the object may be reachable from more than one goroutine.
    pub(super) shared: bool,
    /// Whether it holds state of the network. Accesses to it are no steps, and cannot race.
    #[serde(default)]
    pub(super) internal: bool,
}

/// Tells whether a [`Cells`] object is a variable, a struct or an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Form {
    Variable,
    Struct,
    Array,
}

/// A slice header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Slice {
    /// Reference to the slice's first element in the underlying array.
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

/// A map, sorted by key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Map {
    pub(super) entries: SortedMap<Key, Word>,
    pub(super) key: TypeId,
    pub(super) value: TypeId,
    pub(super) shadow: Shadow,
    pub(super) name: Name,
    pub(super) shared: bool,
}

impl Default for Heap {
    fn default() -> Self {
        // Index 0 stands for nil.
        Self { objects: vec![Object::Free], free: Vec::new(), words: 0, look_at: MIN_GC_THRESHOLD, spent: 0 }
    }
}

impl Heap {
    /// Appends `count` slots that stay unused until they are released.
    pub(super) fn reserve(&mut self, count: usize) {
        self.objects.resize(self.objects.len() + count, Object::Free);
    }

    /// Makes a reserved slot the one that the next object gets.
    pub(super) fn release(&mut self, slot: u32) {
        self.free.push(slot);
    }

    /// Stores an object and returns a reference to it.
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
        // Nil and string literals map to slot 0, which is always free.
        let id = object(word);
        let id = if id < self.objects.len() { id } else { 0 };
        &mut self.objects[id]
    }

    /// Returns the number of slots, including free ones.
    pub(super) fn len(&self) -> usize {
        self.objects.len()
    }

    pub(super) fn objects(&self) -> &[Object] {
        &self.objects
    }

    pub(super) fn objects_mut(&mut self) -> &mut [Object] {
        &mut self.objects
    }

    /// Records that `words` words were allocated or copied, which brings the next memory audit closer. See
    /// [`super::budget`].
    #[inline]
    pub(super) fn spend(&mut self, words: usize) {
        self.spent += words;
    }

    /// Returns `true` if an audit is due: enough has been allocated or copied that all memory must be
    /// measured again.
    #[inline]
    pub(super) fn needs_audit(&self) -> bool {
        self.spent >= AUDIT_INTERVAL
    }

    /// Resets the count of allocated and copied words after an audit.
    pub(super) fn audited(&mut self) {
        self.spent = 0;
    }

    pub(super) fn words(&self) -> usize {
        self.words
    }

    /// Returns `true` if a garbage collection is due.
    #[inline]
    pub(super) fn needs_collection(&self) -> bool {
        self.words >= self.look_at || self.needs_audit()
    }

    /// Empties the wait queues of all locks. The goroutines that were queued will retry their lock
    /// operations.
    pub(super) fn clear_wait_queues(&mut self) {
        for object in &mut self.objects {
            match object {
                Object::Mutex(it) => it.1.clear_wait_queue(),
                Object::RwMutex(it) => it.1.clear_wait_queue(),
                Object::Once(it) => it.1.mutex.clear_wait_queue(),
                _ => {}
            }
        }
    }

    /// Frees all objects that are unreachable from `roots`.
    pub(super) fn collect(&mut self, program: &Program, roots: Vec<Word>) {
        let mut reached = vec![false; self.objects.len()];
        reached[0] = true;
        let mut worklist = roots;
        while let Some(word) = worklist.pop() {
            let id = object(word);
            if word > NIL && !std::mem::replace(&mut reached[id], true) {
                self.objects[id].references(program, &mut |it| worklist.push(it));
                worklist.extend(self.objects[id].name().map(|it| it.within));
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
        self.look_at = MIN_GC_THRESHOLD.max(2 * self.words);
    }
}

impl Object {
    /// Returns the approximate size of the object in words.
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

    /// Returns the object's name, if objects of its kind have one.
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

    /// Calls `visit` for every reference in the object.
    pub(super) fn references(&self, program: &Program, visit: &mut dyn FnMut(Word)) {
        let mut value = |kind: Kind, word: Word| match kind {
            Kind::Reference => visit(word),
            Kind::Tagged if is_reference(word) => visit(word),
            _ => {}
        };
        match self {
            Self::Cells(it) => it.for_each_word(program, &mut value),
            Self::Slice(it) => visit(it.array),
            Self::Closure(it) => {
                let function = &program.functions[it.function as usize];
                let kinds = &function.registers[usize::from(function.parameters)..];
                kinds.iter().zip(&it.captured).for_each(|(kind, word)| value(*kind, *word));
            }
            Self::Any(of, word) => value(program.kind(*of), *word),
            Self::Error(text, wraps) => [*text, *wraps].map(visit).into_iter().collect(),
            Self::Map(it) => {
                it.entries.keys().filter_map(Key::word).for_each(|word| value(program.kind(it.key), word));
                it.entries.values().for_each(|word| value(program.kind(it.value), *word));
            }
            Self::Channel(it) => {
                it.buffer.iter().for_each(|word| value(it.kind, *word));
                it.senders.iter().for_each(|waiter| value(it.kind, waiter.value));
            }
            _ => {}
        }
    }
}

impl Cells {
    /// Calls `visit` with each word and its kind. Skips variables and arrays that cannot hold references.
    pub(super) fn for_each_word(&self, program: &Program, visit: &mut dyn FnMut(Kind, Word)) {
        match program.shape(self.of) {
            Shape::Struct(fields) if self.form == Form::Struct => {
                fields.iter().zip(&self.words).for_each(|(field, word)| visit(program.kind(field.of), *word));
            }
            shape => {
                let kind = shape.kind();
                if kind != Kind::Plain {
                    self.words.iter().for_each(|word| visit(kind, *word));
                }
            }
        }
    }
}
