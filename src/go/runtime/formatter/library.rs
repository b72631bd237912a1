//! Prints library types whose fields differ from those that they have in Go 1.26.
//!
//! The state of a lock or wait group shows its holders or its counter, but not the goroutines that wait.
use super::spec::Spec;
use super::{Printer, Value};
use crate::runtime::heap::Object;
use crate::runtime::machine::Failure;
use crate::runtime::word::{NIL, Word};

/// The seconds from year 1 to 1885, from which Go counts in a time with a monotonic reading.
const WALL_EPOCH: i128 = 59_453_308_800;

/// The seconds from year 1 to the start of a program.
const START_SECONDS: i128 = 62_135_596_800 + 1_257_894_000;

/// Returns `true` if a library struct with unexported fields prints as it does in Go.
pub(super) fn has_fields_of_go(name: &str, spec: Spec) -> bool {
    match name.split_once('.') {
        Some(("errors", _) | ("fmt", "wrapError" | "wrapErrors") | ("atomic", "Value")) => true,
        Some(("context", "backgroundCtx" | "todoCtx")) => !spec.go_syntax && !spec.field_names,
        Some(("atomic", name)) => !spec.go_syntax && !name.starts_with("Pointer"),
        _ => false,
    }
}

/// A struct with its type and fields, an integer of a type, or a pointer to the location of a time.
enum Node {
    Struct(&'static str, Vec<(&'static str, Node)>),
    Integer(&'static str, i128),
    Location { is_nil: bool },
}

fn marker(name: &'static str) -> Node {
    Node::Struct(name, Vec::new())
}

fn mutex(locked: bool) -> Node {
    let fields = vec![("state", Node::Integer("int32", locked.into())), ("sema", Node::Integer("uint32", 0))];
    Node::Struct("sync.Mutex", vec![("_", marker("sync.noCopy")), ("mu", Node::Struct("sync.Mutex", fields))])
}

fn atomic(name: &'static str, of: &'static str, value: i128) -> Node {
    let mut fields = vec![("_", marker("atomic.noCopy")), ("v", Node::Integer(of, value))];
    if of == "uint64" {
        fields.insert(1, ("_", marker("atomic.align64")));
    }
    Node::Struct(name, fields)
}

fn fields_of(object: &Object) -> Vec<(&'static str, Node)> {
    let semaphore = || Node::Integer("uint32", 0);
    match object {
        Object::RwMutex(it) => {
            let (readers, writer) = (it.1.inside.len() as i128, i128::from(it.1.announced));
            vec![
                ("w", mutex(it.1.announced)),
                ("writerSem", semaphore()),
                ("readerSem", semaphore()),
                ("readerCount", atomic("atomic.Int32", "int32", readers - (writer << 30))),
                ("readerWait", atomic("atomic.Int32", "int32", readers * writer)),
            ]
        }
        Object::WaitGroup(it) => vec![
            ("noCopy", marker("sync.noCopy")),
            ("state", atomic("atomic.Uint64", "uint64", i128::from(it.1.count.cast_unsigned()) << 32)),
            ("sema", semaphore()),
        ],
        Object::Once(it) => vec![
            ("_", marker("sync.noCopy")),
            ("done", atomic("atomic.Bool", "uint32", it.1.done.into())),
            ("m", mutex(it.1.mutex.owner != 0)),
        ],
        _ => match mutex(matches!(object, Object::Mutex(it) if it.1.owner != 0)) {
            Node::Struct(_, fields) => fields,
            _ => Vec::new(),
        },
    }
}

impl Printer<'_> {
    pub(super) fn lock(&mut self, (of, word): Value, spec: Spec) {
        let program = self.program;
        self.nodes(&program.types[of as usize].name, &fields_of(self.machine.heap.get(word)), spec);
    }

    /// Prints a `time.Time` whose methods cannot be called, given the fields that it has in `library/time`.
    pub(super) fn time_fields(&mut self, [seconds, nanos, monotonic, location]: [Word; 4], spec: Spec) {
        let (seconds, nanos) = (i128::from(seconds), i128::from(nanos));
        let (wall, ext) = if monotonic == 0 {
            (nanos, seconds)
        } else {
            (
                1 << 63 | (seconds - WALL_EPOCH) << 30 | nanos,
                (seconds - START_SECONDS) * 1_000_000_000 + nanos,
            )
        };
        let location = Node::Location { is_nil: location == NIL && monotonic == 0 };
        let fields = [
            ("wall", Node::Integer("uint64", wall)),
            ("ext", Node::Integer("int64", ext)),
            ("loc", location),
        ];
        self.nodes("time.Time", &fields, spec);
    }

    fn nodes(&mut self, name: &str, fields: &[(&str, Node)], spec: Spec) {
        self.open(name, "{", spec);
        for (at, (field, node)) in fields.iter().enumerate() {
            self.begin_part(at, Some(field), spec);
            match node {
                Node::Struct(name, fields) => self.nodes(name, fields, spec),
                Node::Location { is_nil } if spec.letter == 'v' => {
                    spec.pad(&mut self.layout.text, if *is_nil { b"<nil>" } else { b"0x5a0000" });
                }
                Node::Location { .. } => {
                    let what = format!("printing the fields of time.Time with %{}", spec.letter);
                    self.layout.failure = Some(Failure::Unsupported(what.into()));
                }
                Node::Integer(of, value) => {
                    let unsigned = of.starts_with('u');
                    if !spec.integer(&mut self.layout.text, *value, unsigned) {
                        self.push(format!("%!{}({of}=", spec.letter));
                        Spec { letter: 'v', ..spec }.integer(&mut self.layout.text, *value, unsigned);
                        self.push(")");
                    }
                }
            }
        }
        self.push("}");
    }
}
