//! Code generation for functions: parameters, results, closures and local variables.
use std::sync::Arc;

use super::builder::{Builder, Local};
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::syntax::{Block, Expr, Kind, Name, Parameter, Signature as Written, Statement, StatementKind};
use super::types::{Form, Signature, Ty};
use super::value::{Constant, Value};
use crate::runtime::{Function, Instr, Kind as Word, Reg};

impl Compiler {
    /// Compiles a function's parameters and body into the current builder.
    pub(crate) fn function_body(
        &mut self,
        parameters: &[&Parameter],
        variadic: bool,
        results: &[Parameter],
        body: &Block,
    ) -> CompileResult {
        self.function_with(&[], parameters, variadic, results, body)
    }

    fn function_with(
        &mut self,
        captures: &[(u32, Local)],
        parameters: &[&Parameter],
        variadic: bool,
        results: &[Parameter],
        body: &Block,
    ) -> CompileResult {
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
        self.set_position(body.end);
        if is_terminating(&body.statements) {
            if self.builder.defers {
                self.emit_epilogue()?;
            }
        } else if results.is_empty() {
            self.emit_epilogue()?;
        } else {
            return error(body.end, "missing return");
        }
        Ok(())
    }

    fn parameter(&mut self, name: &Name, of: Ty, reg: Reg) -> CompileResult {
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

    /// Declares the result variables. Named results are always variables. Unnamed results are too if the
    /// function defers calls, because these run between evaluating the results and returning.
    fn results(&mut self, results: &[Parameter]) -> CompileResult {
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

    /// Emits the function's epilogue, which runs the deferred calls and returns the results.
    fn emit_epilogue(&mut self) -> CompileResult {
        if self.builder.defers {
            let jumps = std::mem::take(&mut self.builder.returns);
            self.builder.patch_here(jumps);
            self.builder.function.exit = self.builder.here() as u32;
            self.emit(Instr::RunDeferred);
        }
        let variables = self.builder.result_variables.clone();
        let mut values = Vec::new();
        for it in variables {
            values.push(self.load_local(it)?);
        }
        self.emit_return(&values)
    }

    /// Moves the results into the function's first registers, and returns.
    fn emit_return(&mut self, values: &[Value]) -> CompileResult {
        let mut regs = Vec::new();
        for value in values {
            regs.push(self.owned_reg(value)?);
        }
        let count = regs.len();
        let overlap = count > 1
            && regs.iter().enumerate().any(|(at, it)| usize::from(*it) < count && usize::from(*it) != at);
        if overlap {
            for (place, reg) in regs.iter_mut().enumerate() {
                let argument_slot = self.builder.argument_slot(place);
                self.emit(Instr::Copy { to: argument_slot, from: *reg });
                *reg = argument_slot;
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

    pub(crate) fn return_statement(&mut self, at: u32, exprs: &[Expr]) -> CompileResult {
        let results = self.builder.results.clone();
        let variables = self.builder.result_variables.clone();
        if exprs.is_empty() && !results.is_empty() && variables.len() != results.len() {
            return error(at, "not enough return values");
        }
        if !exprs.is_empty() || results.is_empty() {
            let values =
                self.values(exprs, results.len(), results.first().copied(), at, "return statement")?;
            let mut coerced = Vec::new();
            for ((value, expr), of) in values.into_iter().zip(&results) {
                coerced.push(self.coerce(value, *of, expr, "return statement")?);
            }
            if variables.is_empty() {
                if self.builder.defers {
                    let jump = self.builder.jump(Instr::Jump { to: 0 });
                    self.builder.returns.push(jump);
                    return Ok(());
                }
                return self.emit_return(&coerced);
            }
            let coerced = self.snapshot(coerced)?;
            for (value, variable) in coerced.iter().zip(&variables) {
                self.store_local(*variable, value)?;
            }
        }
        if self.builder.defers {
            let jump = self.builder.jump(Instr::Jump { to: 0 });
            self.builder.returns.push(jump);
            return Ok(());
        }
        self.emit_epilogue()
    }

    // --- function literals ----------------------------------------------------------------------------

    /// Compiles a function literal. Returns its index, its signature and the registers of its captured
    /// variables.
    pub(crate) fn literal(&mut self, it: &Expr) -> CompileResult<(u32, Signature, Vec<Reg>)> {
        let Kind::Function(inner) = &it.kind else { unreachable!("expected a function literal") };
        let (written, body): (&Written, &Block) = (&inner.0, &inner.1);
        let signature = self.signature(written)?;
        let captured = self.resolved.captures.get(&it.at).cloned().unwrap_or_default();
        let captures: Vec<(u32, Local)> =
            captured.into_iter().filter_map(|at| Some((at, *self.builder.locals.get(&at)?))).collect();
        self.builder.inner += 1;
        let name = format!("{}.func{}", self.builder.function.name, self.builder.inner);
        let line = self.line_of(it.at);
        let parameters: Vec<&Parameter> = written.parameters.iter().collect();
        let number = self.compile_nested(&name, line, |compiler| {
            compiler.function_with(&captures, &parameters, written.variadic, &written.results, body)
        })?;
        Ok((number, signature, captures.into_iter().map(|it| it.1.reg).collect()))
    }

    /// Compiles a new function in the middle of the current one, and returns its index.
    pub(crate) fn compile_nested(
        &mut self,
        name: &str,
        line: u32,
        body: impl FnOnce(&mut Self) -> CompileResult,
    ) -> CompileResult<u32> {
        let number = self.program.functions.len() as u32;
        self.program.functions.push(Function::default());
        let outer = std::mem::replace(&mut self.builder, Builder::new(name, line));
        let next_name = self.next_name.take();
        self.outer.push(outer);
        let result = body(self);
        let outer = self.outer.pop().expect("the outer builder was pushed above");
        let inner = std::mem::replace(&mut self.builder, outer);
        self.next_name = next_name;
        result?;
        self.program.functions[number as usize] = inner.finish()?;
        Ok(number)
    }

    /// Emits code that creates a function value.
    pub(crate) fn closure(
        &mut self,
        number: u32,
        signature: Signature,
        captures: &[Reg],
    ) -> CompileResult<Value> {
        for (place, from) in captures.iter().enumerate() {
            let to = self.builder.argument_slot(place);
            self.emit(Instr::Copy { to, from: *from });
        }
        let of = self.types.of(Form::Function(signature));
        let to = self.temporary(of)?;
        self.emit(Instr::Closure { to, function: number });
        Ok(Value::fresh(of, to))
    }

    // --- variables ------------------------------------------------------------------------------------

    /// Returns `true` if the variable declared at source offset `declared` escapes, and so needs a heap cell
    /// instead of a register. Returns `false` for structs, arrays and locks, which are always on the heap.
    pub(crate) fn needs_box(&self, declared: u32, of: Ty) -> bool {
        if self.types.is_box(of) {
            return false; // values of this type are on the heap anyway
        }
        let Some(variable) = self.resolved.variables.get(&declared) else { return false };
        let by_method = variable.has_methods_called
            && self.methods.iter().any(|((base, _), method)| *base == of && method.by_pointer);
        by_method || variable.is_boxed(self.shared_loops)
    }

    /// Declares a local variable, initialized with `value` or with its zero value.
    pub(crate) fn declare(&mut self, name: &Name, of: Ty, value: Option<&Value>) -> CompileResult {
        if &*name.text == "_" {
            return Ok(());
        }
        if self.needs_box(name.at, of) {
            let from = value.map(|it| self.owned_reg(it)).transpose()?;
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
                let from = self.owned_reg(value)?;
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

    /// Loads the zero value of a type into register `to`.
    pub(crate) fn zero(&mut self, to: Reg, of: Ty, name: &str, at: u32) -> CompileResult {
        if self.types.is_box(of) {
            let site = self.site(name, at, of)?;
            self.emit(Instr::New { to, site });
            return Ok(());
        }
        self.load_constant(to, &Constant::Int(0))
    }

    pub(crate) fn load_local(&mut self, it: Local) -> CompileResult<Value> {
        if !it.boxed {
            return Ok(Value::aliased(it.of, it.reg));
        }
        let to = self.temporary(it.of)?;
        self.emit(Instr::Load { to, from: it.reg, place: 0 });
        Ok(Value::aliased(it.of, to))
    }

    pub(crate) fn store_local(&mut self, it: Local, value: &Value) -> CompileResult {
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

    /// Copies the values of a tuple assignment to temporaries, so that storing one cannot change another.
    pub(crate) fn snapshot(&mut self, values: Vec<Value>) -> CompileResult<Vec<Value>> {
        if values.len() < 2 {
            return Ok(values);
        }
        let mut snapshot = Vec::new();
        for value in values {
            snapshot.push(match value.operand {
                super::value::Operand::Register(from, fresh) => {
                    let from = if fresh { from } else { self.owned_reg(&value)? };
                    let to = self.temporary(value.of)?;
                    self.emit(Instr::Copy { to, from });
                    Value::fresh(value.of, to)
                }
                _ => value,
            });
        }
        Ok(snapshot)
    }

    /// Returns the name of the current function, from which the names of generated functions are derived.
    pub(crate) fn function_name(&self) -> Arc<str> {
        Arc::clone(&self.builder.function.name)
    }
}

/// Returns `true` if the statements contain a `defer`, not counting nested function literals.
fn defers(items: &[Statement]) -> bool {
    items.iter().any(|it| match &it.stmt {
        StatementKind::Defer(_) => true,
        StatementKind::Block(it) => defers(&it.statements),
        StatementKind::Labeled(_, it) => defers(std::slice::from_ref(it)),
        StatementKind::If(it) => {
            defers(&it.then.statements)
                || it.otherwise.as_ref().is_some_and(|it| defers(std::slice::from_ref(it)))
        }
        StatementKind::For(it) => defers(&it.body.statements),
        StatementKind::Switch(it) => it.cases.iter().any(|it| defers(&it.body.statements)),
        StatementKind::Select(cases) => cases.iter().any(|it| defers(&it.body.statements)),
        _ => false,
    })
}

/// Returns `true` if the list ends in a terminating statement, as the Go specification defines it.
pub(crate) fn is_terminating(items: &[Statement]) -> bool {
    let Some(last) = items.last() else { return false };
    match &last.stmt {
        StatementKind::Return(_) => true,
        StatementKind::Expression(Expr { kind: Kind::Call(it), .. }) => {
            matches!(&it.callee.kind, Kind::Name(name) if &**name == "panic")
        }
        StatementKind::Block(it) => is_terminating(&it.statements),
        StatementKind::Labeled(label, it) => {
            is_terminating(std::slice::from_ref(it))
                && !breaks(std::slice::from_ref(it), Some(&label.text), false)
        }
        StatementKind::If(it) => {
            is_terminating(&it.then.statements)
                && it.otherwise.as_ref().is_some_and(|it| is_terminating(std::slice::from_ref(it)))
        }
        StatementKind::For(it) => {
            let endless = matches!(&it.head, super::syntax::Head::Clauses { condition: None, .. });
            endless && !breaks(&it.body.statements, None, true)
        }
        StatementKind::Switch(it) => {
            let all = it
                .cases
                .iter()
                .all(|it| is_terminating_case(&it.body) && !breaks(&it.body.statements, None, true));
            all && it.cases.iter().any(|it| it.values.is_none())
        }
        StatementKind::Select(cases) => cases
            .iter()
            .all(|it| is_terminating(&it.body.statements) && !breaks(&it.body.statements, None, true)),
        _ => false,
    }
}

fn is_terminating_case(body: &Block) -> bool {
    let falls =
        matches!(body.statements.last().map(|it| &it.stmt), Some(StatementKind::Leave("fallthrough", _)));
    falls || is_terminating(&body.statements)
}

/// Returns `true` if the statements contain a `break` out of the enclosing statement: one with `label`, or an
/// unlabeled one if `plain` is set.
fn breaks(items: &[Statement], label: Option<&str>, plain: bool) -> bool {
    items.iter().any(|it| match &it.stmt {
        StatementKind::Leave("break", None) => plain,
        StatementKind::Leave("break", Some(name)) => label == Some(&*name.text),
        StatementKind::Block(it) => breaks(&it.statements, label, plain),
        StatementKind::Labeled(_, it) => breaks(std::slice::from_ref(it), label, plain),
        StatementKind::If(it) => {
            breaks(&it.then.statements, label, plain)
                || it.otherwise.as_ref().is_some_and(|it| breaks(std::slice::from_ref(it), label, plain))
        }
        StatementKind::For(it) => breaks(&it.body.statements, label, false),
        StatementKind::Switch(it) => it.cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        StatementKind::Select(cases) => cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        _ => false,
    })
}
