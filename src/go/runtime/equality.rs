//! Equality of structs, arrays and interface values, and the map keys that agree with it.
//!
//! Both use an explicit stack instead of recursion, because interface values can nest without limit.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use smallvec::{SmallVec, smallvec};

use super::bytes::Bytes;
use super::heap::{Form, Object};
use super::machine::{Context, ExecResult, Machine};
use super::program::{Program, Shape, TypeId};
use super::races::AccessKind;
use super::word::{NIL, Word};

/// A key of a map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Key {
    /// An integer, boolean, pointer or channel.
    Word(Word),
    Text(Bytes),
    /// A float, struct, array or interface value.
    Value(Arc<KeyValue>),
}

/// A key that is compared by its parts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct KeyValue {
    /// The scalars in the value, depth first. Their order is the one in which `fmt` prints keys.
    pub(super) parts: Vec<Part>,
    /// The value itself. In a map, a struct or array is a private copy that never changes.
    pub(super) word: Word,
}

/// A scalar in a [`KeyValue`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Part {
    /// The dynamic type of an interface value, whose parts follow; `None` for nil.
    Type(Option<TypeId>),
    /// A number or boolean, encoded so that integer order is the order of the values.
    Number(Word),
    Text(Bytes),
    /// A pointer or channel.
    Reference(Word),
    /// A NaN. No key in a map has this part, so a lookup never finds it.
    NotANumber,
}

distlab_sim::impl_by_key!([Eq, Ord], KeyValue, |key| &key.parts);

impl Key {
    /// Returns the size in words of the key's own copies of strings and parts.
    pub(super) fn words(&self) -> usize {
        match self {
            Self::Word(_) => 0,
            Self::Text(text) => text.len() / 8,
            Self::Value(value) => value.parts.iter().map(Part::words).sum(),
        }
    }

    /// Returns the key as a value of the map's key type, or `None` for a string. The value must not be
    /// modified; see [`Machine::key_word`].
    pub(super) fn word(&self) -> Option<Word> {
        match self {
            Self::Word(word) => Some(*word),
            Self::Text(_) => None,
            Self::Value(value) => Some(value.word),
        }
    }
}

impl Part {
    fn words(&self) -> usize {
        3 + if let Self::Text(text) = self { text.len() / 8 } else { 0 }
    }

    fn of_float(float: f64) -> Self {
        let bits = (float + 0.0).to_bits() as Word; // the addition turns -0 into +0
        match bits {
            _ if float.is_nan() => Self::NotANumber,
            ..0 => Self::Number(bits ^ Word::MAX),
            _ => Self::Number(bits),
        }
    }
}

impl Program {
    /// Returns the first type in `of` that cannot be compared: a slice, map or function type.
    pub(super) fn incomparable(&self, of: TypeId) -> Option<TypeId> {
        match self.shape(of) {
            Shape::Slice { .. } | Shape::Map { .. } | Shape::Function => Some(of),
            Shape::Struct(fields) => fields.iter().find_map(|it| self.incomparable(it.of)),
            Shape::Array { of, .. } => self.incomparable(*of),
            _ => None,
        }
    }
}

/// A position in a struct or array that is being traversed.
#[derive(Clone, Copy)]
struct Cursor {
    object: Word,
    at: usize,
    /// Whether the object can change, so that the race detector must see the reads.
    mutable: bool,
}

impl Machine {
    /// Returns the type and value of the next field or element, and advances the cursor. Skips blank fields.
    fn next_part(&mut self, cx: Context, cursor: &mut Cursor) -> ExecResult<Option<(TypeId, Word)>> {
        let Object::Cells(cells) = self.heap.get(cursor.object) else { return Err(self.nil_pointer()) };
        if let (Form::Struct, Shape::Struct(fields)) = (cells.form, cx.program.shape(cells.of)) {
            cursor.at += fields[cursor.at..].iter().take_while(|it| &*it.name == "_").count();
        }
        let Some(&word) = cells.words.get(cursor.at) else { return Ok(None) };
        let of = cells.type_at(cx.program, cursor.at);
        if cursor.mutable && !cx.program.shape(of).is_box() {
            self.load(cx, cursor.object, cursor.at)?;
        } else if cursor.mutable {
            self.record_lock_value_access(cx, word, AccessKind::Read);
        }
        cursor.at += 1;
        self.heap.spend(1);
        Ok(Some((of, word)))
    }

    /// Returns a number that stands for the state of a lock, wait group or `Once`, or `None` for any other
    /// object.
    fn lock_state(&self, word: Word) -> Option<Word> {
        Some(match self.heap.get(word) {
            Object::Mutex(it) => (it.1.owner != 0).into(),
            Object::RwMutex(it) => 2 * it.1.inside.len() as Word + Word::from(it.1.announced),
            Object::WaitGroup(it) => it.1.count.into(),
            Object::Once(it) => it.1.done.into(),
            _ => return None,
        })
    }

    // --- equality -------------------------------------------------------------------------------------

    /// Returns whether two structs, arrays or locks are equal.
    pub(super) fn same_boxes(&mut self, cx: Context, a: Word, b: Word) -> ExecResult<bool> {
        match self.lock_state(a) {
            Some(state) => {
                [a, b].into_iter().for_each(|lock| self.record_lock_value_access(cx, lock, AccessKind::Read));
                Ok(Some(state) == self.lock_state(b))
            }
            None => self.same_parts(cx, [a, b].map(|object| Cursor { object, at: 0, mutable: true })),
        }
    }

    /// Returns whether two interface values are equal.
    pub(super) fn same_interfaces(&mut self, cx: Context, a: Word, b: Word) -> ExecResult<bool> {
        match self.compare(cx.program, &Shape::Any, a, b)? {
            Comparison::Decided(same) => Ok(same),
            Comparison::Parts(pair) => self.same_parts(cx, pair),
        }
    }

    fn same_parts(&mut self, cx: Context, pair: [Cursor; 2]) -> ExecResult<bool> {
        let mut open: SmallVec<[[Cursor; 2]; 4]> = smallvec![pair];
        let mut compared = 0;
        while let Some([left, right]) = open.last_mut() {
            let (Some((of, a)), Some((_, b))) = (self.next_part(cx, left)?, self.next_part(cx, right)?)
            else {
                open.pop();
                continue;
            };
            // Values that share their parts can be exponentially larger than the heap.
            compared += 1;
            self.check_allocation(compared / 4)?;
            let mutable = left.mutable;
            match self.compare(cx.program, cx.program.shape(of), a, b)? {
                Comparison::Decided(true) => {}
                Comparison::Decided(false) => return Ok(false),
                Comparison::Parts(pair) => {
                    let mutable = mutable && cx.program.shape(of).is_box();
                    open.push(pair.map(|it| Cursor { mutable, ..it }));
                }
            }
        }
        Ok(true)
    }

    fn compare(&mut self, program: &Program, shape: &Shape, a: Word, b: Word) -> ExecResult<Comparison> {
        let (mut shape, mut a, mut b) = (shape, a, b);
        while *shape == Shape::Any
            && let (Some((one, x)), Some((other, y))) = (self.dynamic(a), self.dynamic(b))
        {
            if one != other {
                return Ok(Comparison::Decided(false));
            }
            if program.incomparable(one).is_some() {
                let name = &program.types[one as usize].name;
                return Err(self.panic(format!("runtime error: comparing uncomparable type {name}")));
            }
            (shape, a, b) = (program.shape(one), x, y);
        }
        Ok(Comparison::Decided(match shape {
            Shape::Text => self.text(program, a) == self.text(program, b),
            Shape::Float | Shape::Float32 => f64::from_bits(a as u64) == f64::from_bits(b as u64),
            Shape::Mutex | Shape::RwMutex | Shape::WaitGroup | Shape::Once => {
                self.lock_state(a) == self.lock_state(b)
            }
            _ if shape.is_box() => {
                return Ok(Comparison::Parts([a, b].map(|object| Cursor { object, at: 0, mutable: false })));
            }
            _ => a == b,
        }))
    }

    // --- map keys -------------------------------------------------------------------------------------

    /// Returns the key for looking up a value of type `of`. Panics if the value is not hashable.
    pub(super) fn key(&mut self, cx: Context, of: TypeId, word: Word) -> ExecResult<Key> {
        Ok(match cx.program.shape(of) {
            Shape::Text => Key::Text(match self.heap.get(word) {
                Object::Text(text) => text.clone(),
                _ => self.text(cx.program, word).into(),
            }),
            shape if shape.is_box() || matches!(shape, Shape::Float | Shape::Float32 | Shape::Any) => {
                Key::Value(Arc::new(KeyValue { parts: self.parts(cx, of, word)?, word }))
            }
            _ => Key::Word(word),
        })
    }

    /// Like `key`, for a key that the map keeps.
    pub(super) fn owned_key(&mut self, cx: Context, of: TypeId, word: Word) -> ExecResult<Key> {
        let mut key = self.key(cx, of, word)?;
        if let Key::Value(value) = &mut key {
            if value.parts.contains(&Part::NotANumber) {
                return Err(self.unsupported("NaN as a map key"));
            }
            if cx.program.shape(of).is_box() {
                Arc::make_mut(value).word = self.snapshot(cx.program, word, NIL);
            }
        }
        Ok(key)
    }

    /// Returns a key of type `of` as a value that the program may keep and modify.
    pub(super) fn key_word(&mut self, program: &Program, of: TypeId, key: &Key) -> Word {
        match key {
            Key::Word(word) => *word,
            Key::Text(text) => self.new_text(text.clone()),
            Key::Value(value) if program.shape(of).is_box() => self.snapshot(program, value.word, NIL),
            Key::Value(value) => value.word,
        }
    }

    fn parts(&mut self, cx: Context, of: TypeId, word: Word) -> ExecResult<Vec<Part>> {
        let program = cx.program;
        let (mut parts, mut size) = (Vec::new(), 0);
        let mut open: SmallVec<[Cursor; 4]> = SmallVec::new();
        let mut next = Some((of, word, true));
        loop {
            let Some((of, word, mutable)) = next.take() else {
                let Some(cursor) = open.last_mut() else { return Ok(parts) };
                next = self.next_part(cx, cursor)?.map(|(of, word)| (of, word, cursor.mutable));
                if next.is_none() {
                    open.pop();
                }
                continue;
            };
            let part = match program.shape(of) {
                Shape::Any => {
                    next = self.dynamic(word).map(|(of, word)| (of, word, false));
                    if let Some(bad) = next.and_then(|it| program.incomparable(it.0).map(|_| it.0)) {
                        let name = &program.types[bad as usize].name;
                        return Err(self.panic(format!("runtime error: hash of unhashable type {name}")));
                    }
                    Part::Type(next.map(|it| it.0))
                }
                Shape::Text => Part::Text(self.text(program, word).into()),
                Shape::Float | Shape::Float32 => Part::of_float(f64::from_bits(word as u64)),
                Shape::Int { unsigned: true, .. } => Part::Number(word ^ Word::MIN),
                Shape::Pointer { .. } | Shape::Channel { .. } | Shape::Error => Part::Reference(word),
                shape if shape.is_box() => {
                    let Some(state) = self.lock_state(word) else {
                        open.push(Cursor { object: word, at: 0, mutable });
                        continue;
                    };
                    Part::Number(state)
                }
                _ => Part::Number(word),
            };
            size += part.words() as u64;
            self.check_allocation(size)?;
            parts.push(part);
        }
    }
}

/// The result of comparing two values without looking into structs and arrays.
enum Comparison {
    Decided(bool),
    /// The values are equal if all parts of these two objects are.
    Parts([Cursor; 2]),
}
