//! Conversion of a Go value into a message.
use super::types::{base, check_sendable, is_basic, is_sent, is_time, name};
use super::{Coded, Problem, Value, deeper, error};
use crate::runtime::budget::words_of;
use crate::runtime::heap::Object;
use crate::runtime::machine::{Context, Machine};
use crate::runtime::program::{Field, Shape, TypeId};
use crate::runtime::races::AccessKind;
use crate::runtime::word::{NIL, Word};

struct Encoder<'a> {
    machine: &'a mut Machine,
    cx: Context<'a>,
    /// The types that were passed to `gob.Register`.
    registered: Vec<TypeId>,
    /// Size of the message so far, in words.
    words: usize,
}

impl Machine {
    /// Returns the message for the interface value `value`. `registration` is the list of registered values.
    pub(super) fn encode_message(
        &mut self,
        cx: Context,
        value: Word,
        mut registration: Word,
    ) -> Coded<Vec<u8>> {
        let Some((of, word)) = self.dynamic(value) else { return error("gob: cannot encode nil value") };
        if matches!(cx.program.shape(of), Shape::Pointer { .. }) && word == NIL {
            return Err(Problem::Panic(format!(
                "gob: cannot encode nil pointer of type {}",
                name(cx.program, of)
            )));
        }
        check_sendable(cx.program, of)?;
        let mut registered = Vec::new();
        while let Object::Cells(node) = self.heap.get(registration) {
            registered.extend(self.dynamic(node.words[0]).map(|it| it.0));
            registration = node.words[1];
        }
        let mut encoder = Encoder { machine: self, cx, registered, words: 0 };
        let Some(value) = encoder.value(of, word, 0)? else {
            return Err(Problem::Unsupported("an RPC message that is a pointer to a nil pointer".to_owned()));
        };
        Ok(distlab_data::write(&(of, value)).expect("a value can be serialized"))
    }
}

impl Encoder<'_> {
    /// Returns the encoding of a value, or `None` for a nil pointer.
    fn value(&mut self, of: TypeId, word: Word, depth: usize) -> Coded<Option<Value>> {
        let (program, depth) = (self.cx.program, deeper(depth)?);
        self.grow(words_of::<Value>(2))?;
        Ok(Some(match program.shape(of) {
            Shape::Pointer { .. } if word == NIL => return Ok(None),
            Shape::Pointer { to } => {
                let target = self.machine.target(self.cx, *to, word)?;
                return self.value(*to, target, depth - usize::from(base(program, *to) == *to));
            }
            Shape::Text => {
                self.grow(self.machine.text(program, word).len() / 4)?;
                Value::Text(self.machine.text(program, word).into())
            }
            Shape::Struct(_) if is_time(program, of) => self.time(word)?,
            Shape::Struct(fields) => {
                let values = fields.iter().enumerate().map(|(at, it)| self.field(it, word, at, depth));
                Value::List(values.collect::<Coded<_>>()?)
            }
            Shape::Array { length, of } => self.elements(*of, word, *length, depth)?,
            Shape::Slice { of } => {
                let slice = self.machine.slice(word);
                self.elements(*of, slice.array, slice.length, depth)?
            }
            Shape::Map { key, value } => self.entries([*key, *value], word, depth)?,
            Shape::Any => self.interface(word, depth)?,
            _ => Value::Number(word),
        }))
    }

    fn grow(&mut self, words: usize) -> Coded {
        self.words += words;
        self.machine.heap.spend(words);
        Ok(self.machine.check_allocation(self.words as u64)?)
    }

    /// Reads the field or element at offset `at`.
    fn read(&mut self, of: TypeId, within: Word, at: usize) -> Coded<Word> {
        let pointer = self.machine.part_address(self.cx.program, of, within, at)?;
        Ok(self.machine.target(self.cx, of, pointer)?)
    }

    fn field(&mut self, field: &Field, within: Word, at: usize, depth: usize) -> Coded<Value> {
        let program = self.cx.program;
        if !is_sent(program, field) {
            return Ok(Value::Omitted);
        }
        let word = self.read(field.of, within, at)?;
        let Some(value) = self.value(field.of, word, depth)? else { return Ok(Value::Omitted) };
        let is_zero = match (program.shape(base(program, field.of)), &value) {
            (Shape::Float | Shape::Float32, Value::Number(bits)) => bits << 1 == 0,
            (_, Value::Number(number)) => *number == 0,
            (_, Value::Text(text)) => text.is_empty(),
            (Shape::Slice { .. }, Value::List(items)) => items.is_empty(),
            (Shape::Map { .. }, _) => word == NIL,
            (_, Value::List(parts)) if is_time(program, field.of) => {
                parts.iter().all(|it| matches!(it, Value::Number(0)))
            }
            _ => false,
        };
        Ok(if is_zero { Value::Omitted } else { value })
    }

    /// Encodes a `time.Time`. As in Go, it loses its monotonic clock reading.
    fn time(&mut self, time: Word) -> Coded<Value> {
        const BILLION: Word = 1_000_000_000;
        const ZONE_OFFSET: usize = 2;
        let [seconds, nanoseconds, location] = [0, 1, 3].map(|at| self.machine.load(self.cx, time, at));
        let (seconds, nanoseconds, location) = (seconds?, nanoseconds?, location?);
        if location != NIL && self.machine.inner(location, ZONE_OFFSET)? != 0 {
            return Err(Problem::Unsupported("a time zone other than UTC in an RPC message".to_owned()));
        }
        let seconds = seconds.wrapping_add(nanoseconds.div_euclid(BILLION));
        Ok(Value::List([seconds, nanoseconds.rem_euclid(BILLION), 0, NIL].map(Value::Number).into()))
    }

    fn elements(&mut self, of: TypeId, array: Word, length: u32, depth: usize) -> Coded<Value> {
        let mut items = Vec::new();
        for at in 0..length as usize {
            let word = self.read(of, array, at)?;
            let Some(item) = self.value(of, word, depth)? else {
                return error("gob: encodeArray: nil element");
            };
            items.push(item);
        }
        Ok(Value::List(items))
    }

    fn entries(&mut self, of: [TypeId; 2], map: Word, depth: usize) -> Coded<Value> {
        self.machine.record_map_access(self.cx, map, AccessKind::Read);
        let entries: Vec<_> = match self.machine.heap.get(map) {
            Object::Map(map) => map.entries.iter().map(|(key, value)| (key.clone(), *value)).collect(),
            _ => Vec::new(),
        };
        let mut items = Vec::new();
        for (key, value) in entries {
            let key = self.machine.key_word(self.cx.program, of[0], &key);
            for (of, word) in of.into_iter().zip([key, value]) {
                let Some(item) = self.value(of, word, depth)? else {
                    return error("gob: encodeReflectValue: nil element");
                };
                items.push(item);
            }
        }
        Ok(Value::List(items))
    }

    fn interface(&mut self, word: Word, depth: usize) -> Coded<Value> {
        let program = self.cx.program;
        let Some((of, word)) = self.machine.dynamic(word) else { return Ok(Value::Omitted) };
        let nil_pointer = || {
            error(format!(
                "gob: gob: cannot encode nil pointer of type {} inside interface",
                name(program, of)
            ))
        };
        if matches!(program.shape(of), Shape::Pointer { .. }) && word == NIL {
            return nil_pointer();
        }
        // The receiver gets the type that was registered, which may differ by pointers.
        let plain = base(program, of);
        let registered = self.registered.iter().copied().find(|it| base(program, *it) == plain);
        let Some(received) = registered.or_else(|| is_basic(program, plain).then_some(plain)) else {
            return error(format!("gob: type not registered for interface: {}", name(program, plain)));
        };
        check_sendable(program, of)?;
        self.value(of, word, depth)?
            .map_or_else(nil_pointer, |it| Ok(Value::Interface(received, Box::new(it))))
    }
}
