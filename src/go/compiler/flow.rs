//! Code generation for control flow: `if`, `for`, `switch` and `select`. Range loops are in `ranges.rs`.
use std::sync::Arc;

use distlab_sim::SortedSet;

use super::builder::{BreakTarget, Jump};
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::library::in_library;
use super::syntax::{
    Case, Communication, Expr, For, Head, If, Kind, Name, Statement, StatementKind, Subject, Switch, show,
};
use super::types::{BOOL, INT, NIL, Ty, UNTYPED_BOOL};
use super::value::Value;
use crate::runtime::{Binary, Case as SelectCase, Instr, NO_REG, Select};

impl Compiler<'_> {
    // --- if -------------------------------------------------------------------------------------------

    pub(crate) fn if_statement(&mut self, it: &If) -> CompileResult {
        it.first.iter().try_for_each(|it| self.statement(it))?;
        let otherwise = self.branch(&it.condition, false)?;
        self.block(&it.then)?;
        let end = it.otherwise.as_ref().map(|_| self.builder.jump(Instr::Jump { to: 0 }));
        self.builder.patch_here(otherwise);
        it.otherwise.iter().try_for_each(|it| self.statement(it))?;
        self.builder.patch_here(end);
        Ok(())
    }

    /// Compiles a condition. Returns the unpatched jumps that are taken if it equals `when`; otherwise
    /// execution falls through.
    fn branch(&mut self, it: &Expr, when: bool) -> CompileResult<Vec<Jump>> {
        match &it.kind {
            Kind::Grouped(it) => self.branch(it, when),
            Kind::Unary("!", it) => self.branch(it, !when),
            // `a && b` is false as soon as one operand is. It is true only if `a` does not skip the test of
            // `b`, and `b` is true. `||` is symmetric.
            Kind::Binary(operator @ ("&&" | "||"), a, b) if (*operator == "&&") != when => {
                Ok([self.branch(a, when)?, self.branch(b, when)?].concat())
            }
            Kind::Binary("&&" | "||", a, b) => {
                let (away, jumps) = (self.branch(a, !when)?, self.branch(b, when)?);
                self.builder.patch_here(away);
                Ok(jumps)
            }
            _ => {
                let mark = self.builder.temporary.len();
                let value = self.expr(it)?;
                let jump = self.jump_if(&value, when, it)?;
                self.builder.end_statement(mark);
                Ok(jump.into_iter().collect())
            }
        }
    }

    /// Emits a jump that is taken if a boolean equals `when`, unless it never is.
    fn jump_if(&mut self, value: &Value, when: bool, it: &Expr) -> CompileResult<Option<Jump>> {
        if let Some(Constant::Bool(known)) = value.as_constant() {
            return Ok((*known == when).then(|| self.builder.jump(Instr::Jump { to: 0 })));
        }
        if !self.types.is_bool(value.of) {
            return self.invalid("non-boolean condition:", value, it, "");
        }
        let is = self.reg(value)?;
        let instr = self.builder.jump_on(is, when);
        Ok(Some(self.builder.jump(instr)))
    }

    // --- for ------------------------------------------------------------------------------------------

    /// Returns `true` if all iterations of the loop at this offset share its variables.
    pub(crate) fn shares_loop_variables(&self, at: u32) -> bool {
        self.dialect.shared_loops && !in_library(at)
    }

    /// Compiles a loop. The condition is placed at the end, so each iteration needs only one jump.
    pub(crate) fn for_statement(&mut self, it: &For, label: Option<Arc<str>>) -> CompileResult {
        let (first, condition, after) = match &it.head {
            Head::Clauses { first, condition, after } => (first, condition, after),
            Head::Range { key, value, defines, over } => {
                let targets: Vec<Expr> = key.iter().chain(value).cloned().collect();
                return self.range(label, (&targets, *defines), over, &it.body);
            }
        };
        first.iter().try_for_each(|it| self.statement(it))?;
        let to_condition = condition.as_ref().map(|_| self.builder.jump(Instr::Jump { to: 0 }));
        let begin = self.builder.here();
        let exits = self.breakable(label, true, |compiler| compiler.block(&it.body))?;
        self.builder.patch_here(exits.continues);
        if let Some(Statement { at, stmt: StatementKind::Define(names, _) }) = first {
            self.set_position(*at);
            names.iter().try_for_each(|name| self.renew_loop_variable(name))?;
        }
        after.iter().try_for_each(|it| self.statement(it))?;
        match condition {
            Some(condition) => {
                self.builder.patch_here(to_condition);
                self.set_position(condition.at);
                let again = self.branch(condition, true)?;
                self.builder.patch_to(again, begin);
            }
            None => self.builder.jump_to(begin),
        }
        self.builder.patch_here(exits.breaks);
        Ok(())
    }

    /// Compiles the body of a statement that `break` can leave, and returns its unpatched jumps.
    pub(crate) fn breakable(
        &mut self,
        label: Option<Arc<str>>,
        is_loop: bool,
        body: impl FnOnce(&mut Self) -> CompileResult,
    ) -> CompileResult<BreakTarget> {
        self.builder.break_targets.push(BreakTarget { label, is_loop, ..BreakTarget::default() });
        body(self)?;
        Ok(self.builder.break_targets.pop().expect("the break target was pushed above"))
    }

    /// Gives the next iteration a fresh copy of a loop variable on the heap, as in Go 1.22. Closures and
    /// pointers from earlier iterations keep the old copy.
    fn renew_loop_variable(&mut self, name: &Name) -> CompileResult {
        let Some(local) = self.builder.locals.get(&name.at).copied() else { return Ok(()) };
        if self.shares_loop_variables(name.at) || !(local.boxed || self.types.is_box(local.of)) {
            return Ok(());
        }
        let value = self.read(&self.local_place(local))?;
        self.next_name = Some(Arc::clone(&name.text));
        let copy = self.pointer_to_new(&value)?;
        self.next_name = None;
        let from = self.reg(&copy)?;
        self.emit(Instr::Copy { to: local.reg, from });
        Ok(())
    }

    // --- switch ---------------------------------------------------------------------------------------

    pub(crate) fn switch(&mut self, it: &Switch, label: Option<Arc<str>>, at: u32) -> CompileResult {
        it.first.iter().try_for_each(|it| self.statement(it))?;
        if it.cases.iter().filter(|it| it.values.is_none()).count() > 1 {
            return error(at, "multiple defaults in switch");
        }
        let subject = match &it.subject {
            Subject::True => Value::constant(UNTYPED_BOOL, Constant::Bool(true)),
            Subject::Value(expr) => {
                let value = self.expr(expr)?;
                let value = self.typed(value, expr, "switch expression")?;
                self.keep(&value)?
            }
            Subject::Type(_, expr) => {
                let value = self.interface_operand(expr)?;
                self.keep(&value)?
            }
        };
        let (mut entries, mut constants) = (Vec::new(), SortedSet::new());
        for case in &it.cases {
            let mut jumps = Vec::new();
            for value in case.values.iter().flatten() {
                jumps.extend(self.case_test(&it.subject, &subject, value, &mut constants)?);
            }
            entries.push(jumps);
        }
        let mut ends = vec![self.builder.jump(Instr::Jump { to: 0 })];
        if let Some(default) = it.cases.iter().position(|it| it.values.is_none()) {
            entries[default].append(&mut ends);
        }
        let exits = self.breakable(label, false, |compiler| {
            for (index, (case, jumps)) in it.cases.iter().zip(entries).enumerate() {
                compiler.builder.patch_here(jumps);
                let (statements, falls) = match case.body.statements.split_last() {
                    Some((Statement { stmt: StatementKind::Leave("fallthrough", _), .. }, rest)) => {
                        (rest, true)
                    }
                    _ => (&case.body.statements[..], false),
                };
                if falls && (index + 1 == it.cases.len() || matches!(it.subject, Subject::Type(..))) {
                    return error(case.at, "cannot fallthrough final case in switch, or in type switch");
                }
                compiler.scoped(|compiler| {
                    if let Subject::Type(Some(name), _) = &it.subject {
                        compiler.typed_variable(case, name, &subject)?;
                    }
                    compiler.statements(statements)
                })?;
                ends.extend((!falls).then(|| compiler.builder.jump(Instr::Jump { to: 0 })));
            }
            Ok(())
        })?;
        self.builder.patch_here(ends.into_iter().chain(exits.breaks));
        Ok(())
    }

    /// Copies a value to a register that lives until the end of the block.
    pub(crate) fn keep(&mut self, value: &Value) -> CompileResult<Value> {
        let from = self.owned_reg(value)?;
        let to = self.builder.scoped(self.types.kind(value.of))?;
        self.emit(Instr::Copy { to, from });
        Ok(Value::aliased(value.of, to))
    }

    /// Compiles the test for one value of a `case`. Returns the unpatched jumps that are taken if it matches.
    /// `constants` holds the constant values or the types of earlier cases.
    fn case_test(
        &mut self,
        written: &Subject,
        subject: &Value,
        it: &Expr,
        constants: &mut SortedSet<(Ty, Constant)>,
    ) -> CompileResult<Vec<Jump>> {
        self.set_position(it.at);
        let mark = self.builder.temporary.len();
        let matches = match written {
            Subject::True => return self.branch(it, true),
            Subject::Type(..) if !it.is_name("nil") => {
                let (value, matches) = self.assert(subject, it)?;
                // Type arguments may make two cases equal.
                if !constants.insert((value.of, Constant::Nil)) && self.bindings.is_empty() {
                    return error(it.at, format!("duplicate case {} in type switch", show(it)));
                }
                Value::fresh(BOOL, matches)
            }
            Subject::Type(_, tag) | Subject::Value(tag) => {
                let given = self.expr(it)?;
                let constant = given
                    .as_constant()
                    .filter(|it| **it != Constant::Bool(true) && **it != Constant::Bool(false));
                if constant.is_some_and(|it| given.of != NIL && !constants.insert((given.of, it.clone()))) {
                    return error(it.at, format!("duplicate case {} in expression switch", show(it)));
                }
                self.apply_binary("==", (subject.clone(), tag), (given, it), it)?
            }
        };
        let jump = self.jump_if(&matches, true, it)?;
        self.builder.end_statement(mark);
        Ok(jump.into_iter().collect())
    }

    /// Declares the variable of a type switch, with the type of this case.
    fn typed_variable(&mut self, case: &Case, name: &Name, subject: &Value) -> CompileResult {
        let mark = self.builder.temporary.len();
        let value = match case.values.as_deref() {
            Some([one]) if !one.is_name("nil") => self.assert(subject, one)?.0,
            _ => subject.clone(),
        };
        self.declare(&Name { at: case.at, text: Arc::clone(&name.text) }, value.of, Some(&value))?;
        self.builder.end_statement(mark);
        Ok(())
    }

    // --- select ---------------------------------------------------------------------------------------

    pub(crate) fn select_statement(
        &mut self,
        cases: &[Communication],
        label: Option<Arc<str>>,
        at: u32,
    ) -> CompileResult {
        let mut ready = Vec::new();
        for case in cases.iter().filter_map(|it| it.stmt.as_ref()) {
            ready.push(self.communication(case)?);
        }
        if cases.len() > ready.len() + 1 {
            return error(at, "multiple defaults in select");
        }
        let default = cases.len() > ready.len();
        self.program.selects.push(Select { cases: ready.iter().map(|it| it.0).collect(), default });
        self.set_position(at);
        let index = self.program.selects.len() as u32 - 1;
        let chosen = self.emit_reg(INT, |to| Instr::Select { to, index })?;
        let (mut ends, mut next) = (Vec::new(), 0);
        let exits = self.breakable(label, false, |compiler| {
            for case in cases {
                let own = if case.stmt.is_some() { next } else { ready.len() };
                next += usize::from(case.stmt.is_some());
                let mark = compiler.builder.temporary.len();
                let b = compiler.int_reg(own as i32)?;
                let is =
                    compiler.emit_reg(BOOL, |to| Instr::Binary { op: Binary::Equal, to, a: chosen, b })?;
                let other = compiler.builder.jump(Instr::JumpUnless { is, to: 0 });
                compiler.builder.end_statement(mark);
                compiler.scoped(|compiler| {
                    case.stmt.iter().try_for_each(|it| compiler.received(it, ready[own]))?;
                    compiler.block(&case.body)
                })?;
                ends.push(compiler.builder.jump(Instr::Jump { to: 0 }));
                compiler.builder.patch_here([other]);
            }
            Ok(())
        })?;
        self.builder.patch_here(ends.into_iter().chain(exits.breaks));
        Ok(())
    }

    /// Evaluates the channel of a `select` case, and the value to send. Returns the case and the element
    /// type.
    fn communication(&mut self, it: &Statement) -> CompileResult<(SelectCase, Ty)> {
        self.set_position(it.at);
        if let StatementKind::Send(channel, value) = &it.stmt {
            let (channel, value, inner) = self.sending(channel, value)?;
            return Ok((SelectCase { sends: true, channel, value, ok: NO_REG }, inner));
        }
        let Some(of) = received_from(it) else {
            return error(it.at, "select case must be receive, send or assign recv");
        };
        let from = self.expr(of)?;
        let (channel, inner) = self.receiving(&from, of)?;
        // Liveness analysis treats these registers as read by the `select`, so they must be initialized.
        let value = self.emit_reg(inner, |to| Instr::Int { to, value: 0 })?;
        Ok((SelectCase { sends: false, channel, value, ok: self.int_reg(0)? }, inner))
    }

    /// Assigns the received value and the comma-ok flag to the variables of a `select` case.
    fn received(&mut self, it: &Statement, (ready, inner): (SelectCase, Ty)) -> CompileResult {
        self.set_position(it.at);
        let values = [Value::fresh(inner, ready.value), Value::fresh(UNTYPED_BOOL, ready.ok)];
        match &it.stmt {
            StatementKind::Define(names, _) => {
                let mut variables = names.iter().zip(&values).zip([inner, BOOL]);
                variables.try_for_each(|((name, value), of)| self.declare(name, of, Some(value)))
            }
            StatementKind::Assign(targets, _) => {
                self.assign_values(targets, values.into_iter().zip(targets).collect(), "assignment")
            }
            _ => Ok(()),
        }
    }
}

/// Returns the channel expression of a receive case.
fn received_from(it: &Statement) -> Option<&Expr> {
    let of = match &it.stmt {
        StatementKind::Expression(of) => of,
        StatementKind::Define(names, values) if names.len() <= 2 && values.len() == 1 => &values[0],
        StatementKind::Assign(targets, values) if targets.len() <= 2 && values.len() == 1 => &values[0],
        _ => return None,
    };
    if let Kind::Unary("<-", channel) = &of.ungrouped().kind { Some(channel) } else { None }
}
