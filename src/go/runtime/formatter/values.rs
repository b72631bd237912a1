//! Walks through a value, and prints its parts.
use super::library::has_fields_of_go;
use super::spec::Spec;
use super::times::{duration, format_time};
use super::{Call, Printer, Value};
use crate::runtime::heap::{Key, Object};
use crate::runtime::machine::Failure;
use crate::runtime::program::{Field, Program, Shape, TypeId};
use crate::runtime::word::{NIL, Word, place};

/// Maximum nesting depth of a printed value. Go overflows its stack on a slice or map that contains itself.
const MAX_DEPTH: u32 = 250;

/// The approximate memory of a [`Call`] and its copy on the heap, in bytes.
const CALL_BYTES: usize = 256;

/// The position of a value within its operand.
#[derive(Clone, Copy, Default)]
struct Position {
    depth: u32,
    visibility: Visibility,
    /// Whether it is part of the immutable copy in an interface or a map key.
    frozen: bool,
}

/// Tells whether `fmt` can call the methods of a value.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Visibility {
    #[default]
    Exported,
    /// An embedded field of an unexported type. Its own exported fields are visible.
    Embedded,
    Unexported,
}

impl Position {
    /// Returns the position of an element, key or dynamic value.
    fn inner(self, frozen: bool) -> Self {
        let exported = self.visibility == Visibility::Exported;
        let visibility = if exported { Visibility::Exported } else { Visibility::Unexported };
        Self { depth: self.depth + 1, visibility, frozen }
    }

    fn field(self, field: &Field) -> Self {
        let visibility = match self.visibility {
            Visibility::Unexported => Visibility::Unexported,
            _ if field.name.starts_with(char::is_uppercase) => Visibility::Exported,
            _ if field.embedded => Visibility::Embedded,
            _ => Visibility::Unexported,
        };
        Self { depth: self.depth + 1, visibility, ..self }
    }
}

impl Program {
    /// Returns `true` if the type has a method with this name and function type.
    pub(in crate::runtime) fn has_method(&self, of: TypeId, name: &str, signature: &str) -> bool {
        self.methods.get(of as usize).into_iter().flatten().any(|method| {
            let selector = &self.selectors[usize::from(method.selector)];
            *selector.name == *name && *self.types[selector.of as usize].name == *signature
        })
    }
}

impl<'a> Printer<'a> {
    fn type_name(&self, of: TypeId) -> &'a str {
        &self.program.types[of as usize].name
    }

    /// Prints an operand; `None` is the nil interface.
    pub(in crate::runtime) fn operand(&mut self, value: Option<Value>, spec: Spec) {
        let out = &mut self.layout.text;
        let Some(value) = value else {
            return match spec.letter {
                'v' | 'T' => spec.pad(out, b"<nil>"),
                letter => self.push(format!("%!{letter}(<nil>)")),
            };
        };
        let position = Position { frozen: true, ..Position::default() };
        match (spec.letter, self.program.shape(value.0)) {
            ('T', Shape::Error) => spec.pad(out, b"*errors.errorString"),
            ('T', _) => spec.pad(out, spec.truncated(self.program.types[value.0 as usize].name.as_bytes())),
            ('p', _) if !self.pointer(value, spec) => self.bad_verb(value, spec, position),
            ('p', _) => {}
            _ => self.value(value, spec, position),
        }
    }

    /// Prints an operand that no verb consumes.
    pub(in crate::runtime) fn extra(&mut self, value: Option<Value>) {
        if let Some((of, _)) = value {
            self.push([self.type_name(of), "="].concat());
        }
        self.operand(value, Spec::plain());
    }

    fn bad_verb(&mut self, value: Value, spec: Spec, position: Position) {
        self.push(format!("%!{}({}=", spec.letter, self.type_name(value.0)));
        self.skips_methods = true;
        // The value counts as an operand again, so a pointer is followed.
        self.value(value, Spec { letter: 'v', ..spec }, Position { depth: 0, ..position });
        self.skips_methods = false;
        self.push(")");
    }

    fn value(&mut self, value: Value, spec: Spec, position: Position) {
        if position.depth > MAX_DEPTH {
            self.layout.failure =
                Some(Failure::Limit("levels of nesting in a printed value", MAX_DEPTH.into()));
        }
        if self.has_stopped() || self.defer_to_method(value, spec, position) {
            return;
        }
        let (of, word) = value;
        match self.program.shape(of) {
            Shape::Any => match self.machine.dynamic(word) {
                Some(value) => self.value(value, spec, position.inner(true)),
                None if spec.go_syntax => self.push([self.type_name(of), "(nil)"].concat()),
                None => self.push("<nil>"),
            },
            Shape::Struct(fields) => self.fields(value, fields, spec, position),
            Shape::Array { length, of: element } => {
                self.elements(of, (*element, word, *length as usize), spec, position);
            }
            Shape::Slice { .. } | Shape::Map { .. } if spec.go_syntax && word == NIL => {
                self.push([self.literal_name(of, spec, position), "(nil)"].concat());
            }
            Shape::Slice { of: element } => {
                let slice = self.machine.slice(word);
                let position = Position { frozen: false, ..position };
                self.elements(of, (*element, slice.array, slice.length as usize), spec, position);
            }
            Shape::Map { .. } => self.entries(value, spec, position),
            Shape::Pointer { to } if position.depth == 0 && word != NIL && self.is_composite(*to) => {
                self.push("&");
                let position = position.inner(false);
                let target =
                    if self.program.shape(*to).is_box() { word } else { self.word(*to, word, position) };
                self.value((*to, target), spec, position);
            }
            Shape::Mutex | Shape::RwMutex | Shape::WaitGroup | Shape::Once => {
                self.read_copy(word, position.frozen);
                self.lock(value, spec);
            }
            _ if self.scalar(value, spec) => {}
            _ => self.bad_verb(value, spec, position),
        }
    }

    fn is_composite(&self, of: TypeId) -> bool {
        let shape = self.program.shape(of);
        shape.is_box() || matches!(shape, Shape::Slice { .. } | Shape::Map { .. })
    }

    /// Returns the type of a composite literal. An operand of type `[]byte` is spelled that way.
    fn literal_name(&self, of: TypeId, spec: Spec, position: Position) -> &'a str {
        match self.type_name(of) {
            "[]uint8" if position.depth == 0 && spec.letter == 'v' => "[]byte",
            name => name,
        }
    }

    /// Leaves the value to one of its methods, or rejects `%w`. Returns `false` if it is still to be printed.
    fn defer_to_method(&mut self, value: Value, mut spec: Spec, position: Position) -> bool {
        let (program, of) = (self.program, value.0);
        if self.skips_methods
            || position.visibility != Visibility::Exported
            || *program.shape(of) == Shape::Any
        {
            return false;
        }
        let has = |name: &&str| program.has_method(of, name, "func() string");
        if spec.letter == 'w' && (self.type_name(of) != "[]uint8" || position.depth > 0) {
            if !(self.wraps && has(&"Error")) {
                self.bad_verb(value, spec, position);
                return true;
            }
            spec.letter = 'v';
        }
        let method = match spec.letter {
            _ if program.has_method(of, "Format", "func(fmt.State, int32)") => Some("Format"),
            _ if spec.go_syntax => Some("GoString").filter(has),
            'v' | 's' | 'x' | 'X' | 'q' => ["Error", "String"].into_iter().find(has),
            _ => None,
        };
        let Some(method) = method else { return false };
        if program.shape(of).is_box() {
            self.read_copy(value.1, position.frozen);
        }
        self.layout.work += CALL_BYTES;
        self.layout.calls.push(Call { at: self.layout.text.len(), value, key: None, method, spec });
        true
    }

    /// Notes the reads of copying a struct, array or lock, as for a method.
    fn read_copy(&mut self, from: Word, frozen: bool) {
        let Object::Cells(cells) = self.machine.heap.get(from) else {
            if !frozen {
                self.read(from, 1);
            }
            return;
        };
        self.layout.work += 8 * cells.words.len();
        for (at, word) in cells.words.iter().enumerate() {
            if self.program.shape(cells.type_at(self.program, at)).is_box() {
                self.read_copy(*word, frozen);
            } else if !frozen {
                self.read(from + at as Word, 1);
            }
        }
    }

    /// Reads the variable, field or element of type `of` at a reference.
    fn word(&mut self, of: TypeId, at: Word, position: Position) -> Word {
        let Object::Cells(cells) = self.machine.heap.get(at) else { return NIL };
        if !position.frozen && !self.program.shape(of).is_box() {
            self.read(at, 1);
        }
        cells.words[place(at)]
    }

    /// Prints a value without parts. Returns `false` if the verb does not apply to it.
    fn scalar(&mut self, (of, word): Value, spec: Spec) -> bool {
        let (machine, out) = (self.machine, &mut self.layout.text);
        match self.program.shape(of) {
            Shape::Int { unsigned: true, .. } => spec.integer(out, word.cast_unsigned().into(), true),
            Shape::Duration if matches!(spec.letter, 'v' | 's') => {
                spec.string(out, duration(word).as_bytes())
            }
            Shape::Int { .. } | Shape::Duration | Shape::Atomic { .. } => {
                spec.integer(out, word.into(), false)
            }
            Shape::Bool if matches!(spec.letter, 'v' | 't') => {
                spec.pad(out, if word == 0 { b"false" } else { b"true" });
                true
            }
            Shape::Float => spec.float(out, f64::from_bits(word as u64), 64),
            Shape::Float32 => spec.float(out, f64::from_bits(word as u64), 32),
            Shape::Text => spec.string(out, machine.text(self.program, word)),
            Shape::Time => spec.string(out, format_time(word).as_bytes()),
            Shape::Error => match machine.heap.get(word) {
                Object::Error(text, _) => spec.string(out, machine.text(self.program, *text)),
                _ => spec.string(out, b"<nil>"),
            },
            Shape::Bool => false,
            _ => self.pointer((of, word), spec),
        }
    }

    /// Prints the address in a value. Returns `false` if it has none, or if the verb does not apply.
    fn pointer(&mut self, (of, word): Value, spec: Spec) -> bool {
        let (known, new) = (&self.machine.addresses, &mut self.layout.addresses);
        let address = match self.program.shape(of) {
            Shape::Slice { .. } => match self.machine.slice(word).array {
                NIL => new.address(known, word),
                array => new.address(known, array),
            },
            Shape::Function => match self.machine.heap.get(word) {
                Object::Closure(closure) => 0x49_0000 + u64::from(closure.function) * 0x20,
                _ => 0,
            },
            Shape::Pointer { .. } | Shape::Channel { .. } | Shape::Map { .. } => new.address(known, word),
            _ => return false,
        };
        let hexadecimal = Spec { letter: 'x', sharp: !spec.sharp, ..spec };
        match spec.letter {
            'v' if spec.go_syntax => {
                self.push(["(", self.type_name(of), if word == NIL { ")(nil" } else { ")(" }].concat());
                if word != NIL {
                    hexadecimal.integer(&mut self.layout.text, address.into(), true);
                }
                self.push(")");
            }
            'v' if word == NIL => spec.pad(&mut self.layout.text, b"<nil>"),
            'v' | 'p' => return hexadecimal.integer(&mut self.layout.text, address.into(), true),
            'b' | 'o' | 'd' | 'x' | 'X' => return spec.integer(&mut self.layout.text, address.into(), true),
            _ => return false,
        }
        true
    }

    // --- structs, arrays, slices and maps -------------------------------------------------------------

    /// Prints what precedes part number `index`: a separator, and the name of a field if the verb asks for it.
    pub(super) fn begin_part(&mut self, index: usize, field: Option<&str>, spec: Spec) {
        if index > 0 {
            self.push(if spec.go_syntax { ", " } else { " " });
        }
        if let Some(name) = field.filter(|_| spec.field_names || spec.go_syntax) {
            self.push(name);
            self.push(":");
        }
    }

    /// Prints `plain`, or the start of a composite literal for `%#v`.
    pub(super) fn open(&mut self, name: &str, plain: &str, spec: Spec) {
        self.push(if spec.go_syntax { name } else { "" });
        self.push(if spec.go_syntax { "{" } else { plain });
    }

    fn fields(&mut self, (of, word): Value, fields: &[Field], spec: Spec, position: Position) {
        let name = self.type_name(of);
        if name == "time.Time" && !spec.go_syntax {
            let words = [0, 1, 2, 3].map(|at| self.word(fields[at].of, word + at as Word, position));
            return self.time_fields(words, spec);
        }
        if fields.iter().any(|it| it.hidden) && !has_fields_of_go(name, spec) {
            self.layout.failure = Some(Failure::Unsupported(format!("printing the fields of {name}").into()));
        }
        self.open(name, "{", spec);
        for (at, field) in fields.iter().enumerate() {
            self.begin_part(at, Some(&field.name), spec);
            let word = self.word(field.of, word + at as Word, position);
            self.value((field.of, word), spec, position.field(field));
        }
        self.push("}");
    }

    /// Prints an array or slice of type `of`, given its element type, its first element and its length.
    fn elements(&mut self, of: TypeId, items: (TypeId, Word, usize), spec: Spec, position: Position) {
        let (element, first, length) = items;
        let is_byte = *self.program.shape(element) == Shape::Int { bytes: 1, unsigned: true };
        if is_byte && matches!(spec.letter, 's' | 'q' | 'x' | 'X') {
            let bytes: Vec<u8> =
                (0..length as Word).map(|at| self.word(element, first + at, position) as u8).collect();
            self.layout.work += if position.frozen { length } else { 0 };
            spec.string(&mut self.layout.text, &bytes);
            return;
        }
        self.open(self.literal_name(of, spec, position), "[", spec);
        for at in 0..length {
            if self.has_stopped() {
                return;
            }
            self.begin_part(at, None, spec);
            let word = self.word(element, first + at as Word, position);
            self.value((element, word), spec, position.inner(position.frozen));
        }
        self.push(if spec.go_syntax { "}" } else { "]" });
    }

    fn entries(&mut self, (of, word): Value, spec: Spec, position: Position) {
        self.open(self.type_name(of), "map[", spec);
        if let Object::Map(map) = self.machine.heap.get(word) {
            self.read(word, 1);
            // Unsigned keys of 2^63 and above are stored as negative words, but must be printed last.
            let unsigned = matches!(self.program.shape(map.key), Shape::Int { unsigned: true, .. });
            let is_upper = |key: &Key| unsigned && matches!(key, Key::Word(..0));
            let lower = map.entries.iter().filter(|it| !is_upper(it.0));
            for (at, (key, word)) in
                lower.chain(map.entries.iter().take_while(|it| is_upper(it.0))).enumerate()
            {
                if self.has_stopped() {
                    return;
                }
                self.begin_part(at, None, spec);
                self.key(map.key, key, spec, position.inner(true));
                self.push(":");
                self.value((map.value, *word), spec, position.inner(true));
            }
        }
        self.push(if spec.go_syntax { "}" } else { "]" });
    }

    fn key(&mut self, of: TypeId, key: &Key, spec: Spec, position: Position) {
        let Key::Text(text) = key else { return self.value((of, key.word().unwrap_or(NIL)), spec, position) };
        // A string key is not on the heap, so it has no word.
        if self.defer_to_method((of, NIL), spec, position) {
            self.layout.work += text.len();
            if let Some(call) = self.layout.calls.last_mut() {
                call.key = Some(text.clone());
            }
        } else if !spec.string(&mut self.layout.text, text) {
            self.push(format!("%!{}({}=", spec.letter, self.type_name(of)));
            Spec { letter: 'v', ..spec }.string(&mut self.layout.text, text);
            self.push(")");
        }
    }
}
