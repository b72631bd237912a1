//! The native functions of `library/net/rpc`, which call methods by name.
use distlab_data::{Deserialize, Serialize};
use smallvec::smallvec;

use crate::runtime::heap::{Closure, Name, Object};
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::program::{Kind, RemoteMethod, Shape};
use crate::runtime::word::{NIL, Word};

/// A native function of the package `net/rpc`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Describe,
    Lookup,
    Allocate,
    Bind,
}

impl Machine {
    pub(super) fn execute_rpc(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult {
        let program = cx.program;
        match op {
            Op::Describe => {
                let (of, _) = self.dynamic(regs[0]).ok_or_else(|| self.nil_pointer())?;
                let methods = || program.remote_methods.iter().filter(|it| it.receiver == of);
                regs[1] = self.new_text(&*program.types[of as usize].name);
                regs[2] = methods().any(|it| it.function.is_some()).into();
                regs[3] = methods().any(|it| it.function.is_none()).into();
            }
            Op::Lookup => {
                let (of, name) = (self.dynamic(regs[0]).map(|it| it.0), self.text(program, regs[1]));
                let matches = |it: &RemoteMethod| {
                    Some(it.receiver) == of && it.name.as_bytes() == name && it.function.is_some()
                };
                regs[2] = program.remote_methods.iter().position(matches).map_or(-1, |it| it as Word);
            }
            Op::Allocate => {
                let method = &program.remote_methods[regs[0] as usize];
                let (argument, reply) = (method.argument, method.reply);
                let pointers = [argument, reply].map(|it| self.make(program, it.site));
                self.make_reply_empty(cx, pointers[1], reply.site)?;
                regs[1] = self.heap.add(Object::Any(argument.pointer, pointers[0]));
                regs[2] = self.heap.add(Object::Any(reply.pointer, pointers[1]));
            }
            Op::Bind => {
                let method = &program.remote_methods[regs[1] as usize];
                let [receiver, mut argument, reply] =
                    [0, 2, 3].map(|it| self.dynamic(regs[it]).map_or(NIL, |it| it.1));
                let shape = program.shape(program.sites[method.argument.site as usize].of);
                if method.by_value && !shape.is_box() {
                    argument = self.load(cx, argument, 0)?;
                }
                let function = method.function.expect("lookup finds only methods that have a function");
                let closure =
                    self.heap.add(Object::Closure(Closure { function, captured: smallvec![receiver] }));
                let results = if method.by_value && shape.kind() == Kind::Plain {
                    [closure, argument, NIL, NIL, reply]
                } else {
                    [NIL, 0, closure, argument, reply]
                };
                regs.0[4..9].copy_from_slice(&results);
            }
        }
        Ok(())
    }

    /// Replaces a nil map or slice by an empty one, as `net/rpc` does for a reply.
    fn make_reply_empty(&mut self, cx: Context, reply: Word, site: u32) -> ExecResult {
        let (program, name) = (cx.program, Name { site, within: NIL });
        let empty = match *program.shape(program.sites[site as usize].of) {
            Shape::Map { key, value } => self.new_map(key, value, name),
            Shape::Slice { of } => self.new_slice(program, of, 0, name)?,
            _ => return Ok(()),
        };
        self.store(cx, reply, 0, empty)
    }
}
