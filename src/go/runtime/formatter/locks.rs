//! Prints the types of `sync` that are written in Rust, with the fields that they have in Go 1.26.
//!
//! The state shows who holds a lock and the counter of a wait group, but not the goroutines that wait.
use super::spec::Spec;
use super::{Printer, Value};
use crate::runtime::heap::Object;

/// A struct with its type and fields, or an integer of a type.
enum Node {
    Struct(&'static str, Vec<(&'static str, Node)>),
    Integer(&'static str, i128),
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
            Node::Integer(..) => Vec::new(),
        },
    }
}

impl Printer<'_> {
    pub(super) fn lock(&mut self, (of, word): Value, spec: Spec) {
        let program = self.program;
        self.nodes(&program.types[of as usize].name, &fields_of(self.machine.heap.get(word)), spec);
    }

    fn nodes(&mut self, name: &str, fields: &[(&str, Node)], spec: Spec) {
        self.open(name, "{", spec);
        for (at, (field, node)) in fields.iter().enumerate() {
            self.begin_part(at, Some(field), spec);
            match node {
                Node::Struct(name, fields) => self.nodes(name, fields, spec),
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
