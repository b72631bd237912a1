//! Interface values: method lookup and type assertions.
use smallvec::smallvec;

use super::heap::{Closure, Object};
use super::instr::Instr;
use super::machine::{Context, ExecResult, Failed, Machine, Registers};
use super::program::{Method, Program, Shape, TypeId};
use super::word::{NIL, Word};

impl Program {
    fn methods_of(&self, of: TypeId) -> &[Method] {
        self.methods.get(of as usize).map_or(&[], Vec::as_slice)
    }

    /// Returns the method of type `of` with this selector, if the type has one.
    pub(super) fn method(&self, of: TypeId, selector: u16) -> Option<Method> {
        let methods = self.methods_of(of);
        methods.binary_search_by_key(&selector, |it| it.selector).ok().map(|at| methods[at])
    }

    /// Returns the names of the methods that `interface` requires and the type `of` lacks.
    pub(super) fn missing_methods(&self, of: TypeId, interface: TypeId) -> impl Iterator<Item = &str> {
        let required = self.methods_of(interface).iter();
        required
            .filter(move |it| self.method(of, it.selector).is_none())
            .map(|it| &*self.selectors[usize::from(it.selector)].name)
    }
}

impl Machine {
    /// Returns the dynamic type and the value in an interface, or `None` if it is nil.
    pub(super) fn dynamic(&self, word: Word) -> Option<(TypeId, Word)> {
        match self.heap.get(word) {
            Object::Any(of, word) => Some((*of, *word)),
            _ => None,
        }
    }

    /// Executes an instruction on interface values.
    pub(super) fn execute_interface(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        instr: Instr,
    ) -> ExecResult {
        let program = cx.program;
        match instr {
            Instr::Any { to, from, of } => regs[to] = self.heap.add(Object::Any(of.into(), regs[from])),
            Instr::Is { to, from, of } => {
                let found = self.dynamic(regs[from]).filter(|it| it.0 == u32::from(of));
                (regs[to], self.also) = (found.map_or(NIL, |it| it.1), found.is_some().into());
            }
            Instr::Method { to, from, selector } => {
                regs[to] = self.bind_method(program, regs[from], selector)?
            }
            Instr::Implements { to, from, of } => {
                let has_all = |(is, _)| program.missing_methods(is, of.into()).next().is_none();
                regs[to] = self.dynamic(regs[from]).is_some_and(has_all).into();
            }
            Instr::AssertionFailed { value, from, wanted } => {
                return Err(self.assertion_failed(program, regs[value], from.into(), wanted.into()));
            }
            Instr::SameAny { to, a, b } => regs[to] = self.same_interfaces(cx, regs[a], regs[b])?.into(),
            other => unreachable!("{other:?} does not operate on an interface"),
        }
        Ok(())
    }

    fn bind_method(&mut self, program: &Program, value: Word, selector: u16) -> ExecResult<Word> {
        let Some((of, receiver)) = self.dynamic(value) else { return Err(self.nil_pointer()) };
        let Some(function) = program.method(of, selector).and_then(|it| it.function) else {
            let (of, method) = (&program.types[of as usize], &program.selectors[usize::from(selector)]);
            return Err(self.unsupported(format!("calling {}.{} through an interface", of.name, method.name)));
        };
        Ok(self.heap.add(Object::Closure(Closure { function, captured: smallvec![receiver] })))
    }

    #[cold]
    fn assertion_failed(&mut self, program: &Program, value: Word, from: TypeId, wanted: TypeId) -> Failed {
        let name = |of: TypeId| &program.types[of as usize].name;
        let to_interface = *program.shape(wanted) == Shape::Any;
        let reason = match self.dynamic(value) {
            None if to_interface => format!("interface is nil, not {}", name(wanted)),
            None => format!("{} is nil, not {}", name(from), name(wanted)),
            Some((is, _)) if to_interface => {
                // Go sorts exported methods first.
                let order = |it: &&str| (!it.starts_with(char::is_uppercase), (*it).to_owned());
                let missing = program.missing_methods(is, wanted).min_by_key(order).unwrap_or_default();
                format!("{} is not {}: missing method {missing}", name(is), name(wanted))
            }
            Some((is, _)) => {
                let scopes = if name(is) == name(wanted) { " (types from different scopes)" } else { "" };
                format!("{} is {}, not {}{scopes}", name(from), name(is), name(wanted))
            }
        };
        self.panic(format!("interface conversion: {reason}"))
    }
}
