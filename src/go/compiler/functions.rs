//! Functions: their parameters, what they capture, how they return.
use std::sync::Arc;

use super::builder::{Builder, Local};
use super::compile::Compiler;
use super::problem::{Sense, wrong};
use super::syntax::{Block, Expr, Kind, Name, Parameter, Signature as Written, Statement, What};
use super::types::{Form, Signature, Ty};
use super::value::{Constant, Value};
use crate::runtime::{Function, Instr, Kind as Word, Reg};

impl Compiler {
    /// Everything between the braces of a function, whose builder is the present one.
    pub(crate) fn function_body(
        &mut self,
        parameters: &[&Parameter],
        variadic: bool,
        results: &[Parameter],
        body: &Block,
    ) -> Sense {
        self.function_with(&[], parameters, variadic, results, body)
    }

    fn function_with(
        &mut self,
        captures: &[(u32, Local)],
        parameters: &[&Parameter],
        variadic: bool,
        results: &[Parameter],
        body: &Block,
    ) -> Sense {
        let mut given = Vec::new();
        for (number, parameter) in parameters.iter().enumerate() {
            let mut of = self.type_of(&parameter.of)?;
            if variadic && number + 1 == parameters.len() {
                of = self.types.of(Form::Slice(of));
            }
            let reg = self.builder.fresh(self.types.kind(of))?;
            given.push((parameter.name.as_ref(), of, reg));
        }
        for (declared, outer) in captures {
            let kind = if outer.boxed { Word::Reference } else { self.types.kind(outer.of) };
            let reg = self.builder.fresh(kind)?;
            self.local(*declared, Local { reg, ..*outer });
        }
        let function = &mut self.builder.function;
        (function.parameters, function.captures) = (parameters.len() as u16, captures.len() as u16);
        self.builder.defers = defers(&body.statements);
        for (name, of, reg) in given {
            if let Some(name) = name.filter(|it| &*it.text != "_") {
                self.parameter(name, of, reg)?;
            }
        }
        self.results(results)?;
        self.block(body)?;
        self.place(body.end);
        if ends(&body.statements) {
            if self.builder.defers {
                self.leave_function()?;
            }
        } else if results.is_empty() {
            self.leave_function()?;
        } else {
            return wrong(body.end, "missing return");
        }
        Ok(())
    }

    fn parameter(&mut self, name: &Name, of: Ty, reg: Reg) -> Sense {
        if !self.needs_box(name.at, of) {
            self.local(name.at, Local { reg, of, boxed: false });
            return Ok(());
        }
        let site = self.site(&name.text, name.at, of)?;
        let to = self.builder.register(Word::Reference)?;
        self.emit(Instr::New { to, site });
        self.emit(Instr::Store { into: to, place: 0, from: reg });
        self.local(name.at, Local { reg: to, of, boxed: true });
        Ok(())
    }

    /// Results that have names are variables. If something is deferred, the others are, too: it runs in between.
    fn results(&mut self, results: &[Parameter]) -> Sense {
        for result in results {
            let of = self.type_of(&result.of)?;
            self.builder.results.push(of);
            let local = match &result.name {
                Some(name) => {
                    self.declare(name, of, None)?;
                    self.builder.locals.get(&name.at).copied()
                }
                None if self.builder.defers => {
                    let reg = self.builder.register(self.types.kind(of))?;
                    self.zero(reg, of, "result", result.of.at)?;
                    Some(Local { reg, of, boxed: false })
                }
                None => None,
            };
            self.builder.result_variables.extend(local);
        }
        Ok(())
    }

    /// What happens at the end of a function: what was deferred, then the results go to the caller.
    fn leave_function(&mut self) -> Sense {
        if self.builder.defers {
            let jumps = std::mem::take(&mut self.builder.returns);
            self.builder.land(jumps);
            self.builder.function.exit = self.builder.here() as u32;
            self.emit(Instr::RunDeferred);
        }
        let variables = self.builder.result_variables.clone();
        let mut values = Vec::new();
        for it in variables {
            values.push(self.load_local(it)?);
        }
        self.hand_back(&values)
    }

    /// Results lie where the function's registers begin.
    fn hand_back(&mut self, values: &[Value]) -> Sense {
        let mut regs = Vec::new();
        for value in values {
            regs.push(self.own(value)?);
        }
        let count = regs.len();
        let overlap = count > 1
            && regs.iter().enumerate().any(|(at, it)| usize::from(*it) < count && usize::from(*it) != at);
        if overlap {
            for (place, reg) in regs.iter_mut().enumerate() {
                let behind = self.builder.behind(place);
                self.emit(Instr::Copy { to: behind, from: *reg });
                *reg = behind;
            }
        }
        for (to, from) in regs.into_iter().enumerate() {
            if to as Reg != from {
                self.emit(Instr::Copy { to: to as Reg, from });
            }
        }
        self.emit(Instr::Return);
        Ok(())
    }

    pub(crate) fn return_statement(&mut self, at: u32, exprs: &[Expr]) -> Sense {
        let results = self.builder.results.clone();
        let variables = self.builder.result_variables.clone();
        if exprs.is_empty() && !results.is_empty() && variables.len() != results.len() {
            return wrong(at, "not enough return values");
        }
        if !exprs.is_empty() || results.is_empty() {
            let values =
                self.values(exprs, results.len(), results.first().copied(), at, "return statement")?;
            let mut fitted = Vec::new();
            for ((value, expr), of) in values.into_iter().zip(&results) {
                fitted.push(self.fit(value, *of, expr, "return statement")?);
            }
            if variables.is_empty() {
                if self.builder.defers {
                    let jump = self.builder.jump(Instr::Jump { to: 0 });
                    self.builder.returns.push(jump);
                    return Ok(());
                }
                return self.hand_back(&fitted);
            }
            let fitted = self.steady(fitted)?;
            for (value, variable) in fitted.iter().zip(&variables) {
                self.store_local(*variable, value)?;
            }
        }
        if self.builder.defers {
            let jump = self.builder.jump(Instr::Jump { to: 0 });
            self.builder.returns.push(jump);
            return Ok(());
        }
        self.leave_function()
    }

    // --- functions without a name ---------------------------------------------------------------------

    /// Makes the function that an expression is; gives its number and the registers of what it captures.
    pub(crate) fn literal(&mut self, it: &Expr) -> Sense<(u32, Signature, Vec<Reg>)> {
        let Kind::Function(inner) = &it.kind else { unreachable!("only those come here") };
        let (written, body): (&Written, &Block) = (&inner.0, &inner.1);
        let signature = self.signature(written)?;
        let captured = self.resolved.captures.get(&it.at).cloned().unwrap_or_default();
        let captures: Vec<(u32, Local)> =
            captured.into_iter().filter_map(|at| Some((at, *self.builder.locals.get(&at)?))).collect();
        self.builder.inner += 1;
        let name = format!("{}.func{}", self.builder.function.name, self.builder.inner);
        let line = self.line_of(it.at);
        let parameters: Vec<&Parameter> = written.parameters.iter().collect();
        let number = self.inside(&name, line, |compiler| {
            compiler.function_with(&captures, &parameters, written.variadic, &written.results, body)
        })?;
        Ok((number, signature, captures.into_iter().map(|it| it.1.reg).collect()))
    }

    /// Makes one more function while another one is made.
    pub(crate) fn inside(
        &mut self,
        name: &str,
        line: u32,
        make: impl FnOnce(&mut Self) -> Sense,
    ) -> Sense<u32> {
        let number = self.program.functions.len() as u32;
        self.program.functions.push(Function::default());
        let outer = std::mem::replace(&mut self.builder, Builder::new(name, line));
        let called = self.called.take();
        self.outer.push(outer);
        let made = make(self);
        let outer = self.outer.pop().expect("it was put there");
        let inner = std::mem::replace(&mut self.builder, outer);
        self.called = called;
        made?;
        self.program.functions[number as usize] = inner.finish()?;
        Ok(number)
    }

    /// A function as a value.
    pub(crate) fn closure(&mut self, number: u32, signature: Signature, captures: &[Reg]) -> Sense<Value> {
        for (place, from) in captures.iter().enumerate() {
            let to = self.builder.behind(place);
            self.emit(Instr::Copy { to, from: *from });
        }
        let of = self.types.of(Form::Function(signature));
        let to = self.temporary(of)?;
        self.emit(Instr::Closure { to, function: number });
        Ok(Value::fresh(of, to))
    }

    // --- variables ------------------------------------------------------------------------------------

    /// Whether a variable must be where others find it.
    pub(crate) fn needs_box(&self, declared: u32, of: Ty) -> bool {
        if self.types.is_box(of) {
            return false; // it lies in a box anyway
        }
        let Some(variable) = self.resolved.variables.get(&declared) else { return false };
        let by_method = variable.has_methods_called
            && self.methods.iter().any(|((base, _), method)| *base == of && method.by_pointer);
        by_method || variable.is_boxed(self.shared_loops)
    }

    /// A new variable with a value, or zero.
    pub(crate) fn declare(&mut self, name: &Name, of: Ty, value: Option<&Value>) -> Sense {
        if &*name.text == "_" {
            return Ok(());
        }
        if self.needs_box(name.at, of) {
            let from = value.map(|it| self.own(it)).transpose()?;
            let site = self.site(&name.text, name.at, of)?;
            let reg = self.builder.scoped(Word::Reference)?;
            self.emit(Instr::New { to: reg, site });
            if let Some(from) = from {
                self.emit(Instr::Store { into: reg, place: 0, from });
            }
            self.local(name.at, Local { reg, of, boxed: true });
            return Ok(());
        }
        match value {
            Some(value) => {
                let from = self.own(value)?;
                let reg = self.builder.scoped(self.types.kind(of))?;
                self.builder.copy(reg, from);
                self.local(name.at, Local { reg, of, boxed: false });
            }
            None => {
                let reg = self.builder.scoped(self.types.kind(of))?;
                self.zero(reg, of, &name.text, name.at)?;
                self.local(name.at, Local { reg, of, boxed: false });
            }
        }
        Ok(())
    }

    /// The zero value of a type.
    pub(crate) fn zero(&mut self, to: Reg, of: Ty, name: &str, at: u32) -> Sense {
        if self.types.is_box(of) {
            let site = self.site(name, at, of)?;
            self.emit(Instr::New { to, site });
            return Ok(());
        }
        self.load_constant(to, &Constant::Int(0))
    }

    pub(crate) fn load_local(&mut self, it: Local) -> Sense<Value> {
        if !it.boxed {
            return Ok(Value::kept(it.of, it.reg));
        }
        let to = self.temporary(it.of)?;
        self.emit(Instr::Load { to, from: it.reg, place: 0 });
        Ok(Value::kept(it.of, to))
    }

    pub(crate) fn store_local(&mut self, it: Local, value: &Value) -> Sense {
        let from = self.reg(value)?;
        if it.boxed {
            self.emit(Instr::Store { into: it.reg, place: 0, from });
        } else if self.types.is_box(it.of) {
            self.emit(Instr::Assign { into: it.reg, from });
        } else {
            self.builder.copy(it.reg, from);
        }
        Ok(())
    }

    /// Of several values, none changes while the others are stored.
    pub(crate) fn steady(&mut self, values: Vec<Value>) -> Sense<Vec<Value>> {
        if values.len() < 2 {
            return Ok(values);
        }
        let mut steady = Vec::new();
        for value in values {
            steady.push(match value.held {
                super::value::Held::Register(from, fresh) => {
                    let from = if fresh { from } else { self.own(&value)? };
                    let to = self.temporary(value.of)?;
                    self.emit(Instr::Copy { to, from });
                    Value::fresh(value.of, to)
                }
                _ => value,
            });
        }
        Ok(steady)
    }

    /// The name of the present function, for those that are made in it without one.
    pub(crate) fn function_name(&self) -> Arc<str> {
        Arc::clone(&self.builder.function.name)
    }
}

/// Whether something is deferred there, not counting functions within.
fn defers(them: &[Statement]) -> bool {
    them.iter().any(|it| match &it.what {
        What::Defer(_) => true,
        What::Block(it) => defers(&it.statements),
        What::Labeled(_, it) => defers(std::slice::from_ref(it)),
        What::If(it) => {
            defers(&it.then.statements)
                || it.otherwise.as_ref().is_some_and(|it| defers(std::slice::from_ref(it)))
        }
        What::For(it) => defers(&it.body.statements),
        What::Switch(it) => it.cases.iter().any(|it| defers(&it.body.statements)),
        What::Select(cases) => cases.iter().any(|it| defers(&it.body.statements)),
        _ => false,
    })
}

/// Whether nothing that stands behind is ever reached ("terminating statements" of the language's specification).
pub(crate) fn ends(them: &[Statement]) -> bool {
    let Some(last) = them.last() else { return false };
    match &last.what {
        What::Return(_) => true,
        What::Expression(Expr { kind: Kind::Call(it), .. }) => {
            matches!(&it.callee.kind, Kind::Name(name) if &**name == "panic")
        }
        What::Block(it) => ends(&it.statements),
        What::Labeled(label, it) => {
            ends(std::slice::from_ref(it)) && !breaks(std::slice::from_ref(it), Some(&label.text), false)
        }
        What::If(it) => {
            ends(&it.then.statements)
                && it.otherwise.as_ref().is_some_and(|it| ends(std::slice::from_ref(it)))
        }
        What::For(it) => {
            let endless = matches!(&it.head, super::syntax::Head::Clauses { condition: None, .. });
            endless && !breaks(&it.body.statements, None, true)
        }
        What::Switch(it) => {
            let all =
                it.cases.iter().all(|it| ends_case(&it.body) && !breaks(&it.body.statements, None, true));
            all && it.cases.iter().any(|it| it.values.is_none())
        }
        What::Select(cases) => {
            cases.iter().all(|it| ends(&it.body.statements) && !breaks(&it.body.statements, None, true))
        }
        _ => false,
    }
}

fn ends_case(body: &Block) -> bool {
    let falls = matches!(body.statements.last().map(|it| &it.what), Some(What::Leave("fallthrough", _)));
    falls || ends(&body.statements)
}

/// Whether a `break` there leaves what is around: one with this label, or, if `plain`, one without.
fn breaks(them: &[Statement], label: Option<&str>, plain: bool) -> bool {
    them.iter().any(|it| match &it.what {
        What::Leave("break", None) => plain,
        What::Leave("break", Some(name)) => label == Some(&*name.text),
        What::Block(it) => breaks(&it.statements, label, plain),
        What::Labeled(_, it) => breaks(std::slice::from_ref(it), label, plain),
        What::If(it) => {
            breaks(&it.then.statements, label, plain)
                || it.otherwise.as_ref().is_some_and(|it| breaks(std::slice::from_ref(it), label, plain))
        }
        What::For(it) => breaks(&it.body.statements, label, false),
        What::Switch(it) => it.cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        What::Select(cases) => cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        _ => false,
    })
}
