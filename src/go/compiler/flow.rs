//! Code generation for control flow: `if`, `for`, `switch` and `select`.
use std::sync::Arc;

use super::builder::{BreakTarget, Jump, Local};
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::syntax::{
    Block, Case, Communication, Expr, For, Head, If, Kind, Name, Statement, StatementKind, Subject, Switch,
};
use super::types::{ANY, BOOL, Form, INT, INT32, Ty, UNTYPED_INT};
use super::value::{Constant, Value};
use crate::runtime::{Binary, Case as SelectCase, Instr, NO_REG, Reg, Select};

impl Compiler {
    // --- if -------------------------------------------------------------------------------------------

    pub(crate) fn if_statement(&mut self, it: &If) -> CompileResult {
        let mark = self.builder.scoped.len();
        it.first.iter().try_for_each(|it| self.statement(it))?;
        let otherwise = self.branch(&it.condition, false)?;
        self.block(&it.then)?;
        match &it.otherwise {
            None => self.builder.patch_here(otherwise),
            Some(other) => {
                let end = self.builder.jump(Instr::Jump { to: 0 });
                self.builder.patch_here(otherwise);
                self.statement(other)?;
                self.builder.patch_here([end]);
            }
        }
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Compiles a condition. Returns the unpatched jumps that are taken if it equals `when`; otherwise
    /// execution falls through.
    fn branch(&mut self, it: &Expr, when: bool) -> CompileResult<Vec<Jump>> {
        match &it.kind {
            Kind::Grouped(it) => return self.branch(it, when),
            Kind::Unary("!", it) => return self.branch(it, !when),
            Kind::Binary(operator @ ("&&" | "||"), a, b) => {
                // `a && b` is false as soon as one operand is. It is true only if `a` does not skip the test
                // of `b`, and `b` is true. `||` is symmetric.
                if (*operator == "&&") != when {
                    let mut jumps = self.branch(a, when)?;
                    jumps.extend(self.branch(b, when)?);
                    return Ok(jumps);
                }
                let away = self.branch(a, !when)?;
                let jumps = self.branch(b, when)?;
                self.builder.patch_here(away);
                return Ok(jumps);
            }
            _ => {}
        }
        let mark = self.builder.temporary.len();
        let value = self.expr(it, Some(BOOL))?;
        if let Some(known) = self.constant_bool(&value) {
            return Ok(if known == when {
                vec![self.builder.jump(Instr::Jump { to: 0 })]
            } else {
                Vec::new()
            });
        }
        if *self.types.form(value.of) != Form::Bool {
            let description = self.describe(&value, it);
            return error(it.at, format!("non-boolean condition: {description}"));
        }
        let is = self.reg(&value)?;
        let instr = self.builder.jump_on(is, when);
        let jump = self.builder.jump(instr);
        self.builder.end_statement(mark);
        Ok(vec![jump])
    }

    // --- for ------------------------------------------------------------------------------------------

    pub(crate) fn for_statement(&mut self, it: &For, label: Option<Arc<str>>) -> CompileResult {
        let mark = self.builder.scoped.len();
        match &it.head {
            Head::Clauses { first, condition, after } => {
                first.iter().try_for_each(|it| self.statement(it))?;
                let own = first.as_ref().map(declared).unwrap_or_default();
                self.emit_loop(label, &it.body, condition.as_ref(), |compiler| {
                    compiler.copy_loop_variables(&own)?;
                    after.iter().try_for_each(|it| compiler.statement(it))
                })?;
            }
            Head::Range { key, value, defines, over } => {
                self.range(label, [key.as_ref(), value.as_ref()], *defines, over, &it.body)?;
            }
        }
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Compiles a loop. The condition is placed at the end, so each iteration needs only one jump.
    fn emit_loop(
        &mut self,
        label: Option<Arc<str>>,
        body: &Block,
        condition: Option<&Expr>,
        after: impl FnOnce(&mut Self) -> CompileResult,
    ) -> CompileResult {
        let to_condition = condition.map(|_| self.builder.jump(Instr::Jump { to: 0 }));
        let begin = self.builder.here();
        self.builder.break_targets.push(BreakTarget { label, is_loop: true, ..BreakTarget::default() });
        self.block(body)?;
        let exits = self.builder.break_targets.pop().expect("the break target was pushed above");
        self.builder.patch_here(exits.continues);
        after(self)?;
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

    /// Gives the next iteration fresh copies of the heap-allocated loop variables, as in Go 1.22. Closures
    /// created in earlier iterations keep the old copies.
    fn copy_loop_variables(&mut self, own: &[Name]) -> CompileResult {
        if self.shared_loops {
            return Ok(());
        }
        for name in own {
            let Some(Local { reg, of, boxed: true }) = self.builder.locals.get(&name.at).copied() else {
                continue;
            };
            let (to, value) = (self.temporary_reference()?, self.temporary(of)?);
            let site = self.site(&name.text, name.at, of)?;
            self.emit(Instr::Load { to: value, from: reg, place: 0 });
            self.emit(Instr::New { to, site });
            self.emit(Instr::Store { into: to, place: 0, from: value });
            self.emit(Instr::Copy { to: reg, from: to });
        }
        Ok(())
    }

    fn range(
        &mut self,
        label: Option<Arc<str>>,
        targets: [Option<&Expr>; 2],
        defines: bool,
        over: &Expr,
        body: &Block,
    ) -> CompileResult {
        let seq = self.expr(over, None)?;
        let seq = if seq.of == UNTYPED_INT { self.coerce(seq, INT, over, "range clause")? } else { seq };
        let form = match self.types.form(seq.of).clone() {
            Form::Pointer(to) if matches!(self.types.form(to), Form::Array(..)) => {
                self.types.form(to).clone()
            }
            _ if self.is_text(seq.of) => Form::Text,
            form => form,
        };
        let kept = self.owned_reg(&seq)?;
        let subject = self.builder.scoped(self.types.kind(seq.of))?;
        self.emit(Instr::Copy { to: subject, from: kept });
        if let Form::Channel(_, _, inner) = form {
            return self.range_channel(label, targets, defines, (subject, inner), body);
        }
        let place = self.builder.scoped(self.types.kind(INT))?;
        self.load_constant(place, &Constant::Int(0))?;
        let end = self.builder.scoped(self.types.kind(INT))?;
        // A map is iterated through a slice of its keys.
        let mut keys = None;
        match &form {
            Form::Int { .. } => self.emit(Instr::Copy { to: end, from: subject }),
            Form::Slice(_) => self.emit(Instr::Length { to: end, of: subject }),
            Form::Array(length, _) => self.load_constant(end, &Constant::Int((*length).into()))?,
            Form::Text => self.emit(Instr::TextLength { to: end, from: subject }),
            Form::Map(..) => {
                let list = self.builder.scoped(crate::runtime::Kind::Reference)?;
                self.emit(Instr::MapKeys { to: list, map: subject });
                self.emit(Instr::Length { to: end, of: list });
                keys = Some(list);
            }
            _ => {
                let description = self.describe(&seq, over);
                return error(over.at, format!("cannot range over {description}"));
            }
        }
        let types = match form {
            Form::Int { .. } => [Some(seq.of), None],
            Form::Slice(inner) | Form::Array(_, inner) => [Some(INT), Some(inner)],
            Form::Text => [Some(INT), Some(INT32)],
            Form::Map(key, value) => [Some(key), Some(value)],
            _ => [None, None],
        };
        self.declare_shared(targets, types, defines)?;
        let to_condition = self.builder.jump(Instr::Jump { to: 0 });
        let begin = self.builder.here();
        let next = self.builder.scoped(self.types.kind(INT))?;
        self.emit(Instr::AddInt { to: next, a: place, value: 1 });
        let mark = self.builder.temporary.len();
        self.bind_range_values(targets, defines, &form, (subject, place, next, keys), seq.of)?;
        self.builder.end_statement(mark);
        self.builder.break_targets.push(BreakTarget { label, is_loop: true, ..BreakTarget::default() });
        self.block(body)?;
        let exits = self.builder.break_targets.pop().expect("the break target was pushed above");
        self.builder.patch_here(exits.continues);
        self.emit(Instr::Copy { to: place, from: next });
        self.builder.patch_here([to_condition]);
        let again = self.builder.jump(Instr::JumpIfLess { a: place, b: end, to: 0 });
        self.builder.patch_to([again], begin);
        self.builder.patch_here(exits.breaks);
        Ok(())
    }

    /// Assigns the iteration variables of a `range` loop for one iteration.
    fn bind_range_values(
        &mut self,
        [key, value]: [Option<&Expr>; 2],
        defines: bool,
        form: &Form,
        (subject, place, next, keys): (Reg, Reg, Reg, Option<Reg>),
        of: Ty,
    ) -> CompileResult {
        let wanted =
            |it: Option<&Expr>| it.is_some_and(|it| !matches!(&it.kind, Kind::Name(name) if &**name == "_"));
        let mut found = [None, None];
        match *form {
            Form::Int { .. } if value.is_some() => {
                return error(self.builder.at, "range over an integer permits only one iteration variable");
            }
            Form::Int { .. } => found[0] = Some(Value::aliased(of, place)),
            Form::Slice(inner) | Form::Array(_, inner) => {
                found[0] = Some(Value::aliased(INT, place));
                if wanted(value) {
                    let to = self.temporary(inner)?;
                    let array = matches!(form, Form::Array(..));
                    self.emit(match (self.types.is_box(inner), array) {
                        (true, true) => Instr::InnerAt { to, from: subject, index: place },
                        (true, false) => Instr::InnerItem { to, from: subject, index: place },
                        (false, true) => Instr::LoadAt { to, from: subject, index: place },
                        (false, false) => Instr::LoadItem { to, from: subject, index: place },
                    });
                    found[1] = Some(Value::aliased(inner, to));
                }
            }
            Form::Text => {
                let to = self.temporary(INT32)?;
                self.emit(Instr::Character { to, text: subject, at: place });
                self.emit(Instr::Also { to: next });
                found = [Some(Value::aliased(INT, place)), Some(Value::aliased(INT32, to))];
            }
            Form::Map(key_type, value_type) => {
                let list = keys.expect("a map has a list of keys");
                let to = self.temporary(key_type)?;
                self.emit(Instr::LoadItem { to, from: list, index: place });
                found[0] = Some(Value::aliased(key_type, to));
                if wanted(value) {
                    let entry = super::places::Place::Entry(subject, to, value_type);
                    found[1] = Some(self.read(&entry)?);
                }
            }
            _ => {}
        }
        for (target, value) in [key, value].into_iter().zip(found) {
            if let (Some(target), Some(value)) = (target.filter(|it| wanted(Some(it))), value) {
                self.bind(target, defines, &value)?;
            }
        }
        Ok(())
    }

    /// Assigns a value to an iteration variable. With `:=` the variable is new, unless iterations share their
    /// variables.
    fn bind(&mut self, target: &Expr, defines: bool, value: &Value) -> CompileResult {
        let Kind::Name(name) = &target.kind else {
            let place = self.target(target)?;
            return self.write(&place, value);
        };
        if !defines {
            let place = self.target(target)?;
            let Some(of) = place.of() else { return Ok(()) };
            let value = self.coerce(value.clone(), of, target, "range clause")?;
            return self.write(&place, &value);
        }
        if let (true, Some(local)) = (self.shared_loops, self.builder.locals.get(&target.at).copied()) {
            return self.store_local(local, value);
        }
        let name = Name { at: target.at, text: Arc::clone(name) };
        self.declare(&name, value.of, Some(value))
    }

    /// Declares the iteration variables once for the whole loop, if iterations share them as before Go 1.22.
    fn declare_shared(
        &mut self,
        targets: [Option<&Expr>; 2],
        types: [Option<Ty>; 2],
        defines: bool,
    ) -> CompileResult {
        if !self.shared_loops || !defines {
            return Ok(());
        }
        for (target, of) in targets.into_iter().zip(types) {
            if let (Some(Expr { at, kind: Kind::Name(name), .. }), Some(of)) = (target, of) {
                self.declare(&Name { at: *at, text: Arc::clone(name) }, of, None)?;
            }
        }
        Ok(())
    }

    fn range_channel(
        &mut self,
        label: Option<Arc<str>>,
        [key, value]: [Option<&Expr>; 2],
        defines: bool,
        (channel, inner): (Reg, Ty),
        body: &Block,
    ) -> CompileResult {
        if let Some(value) = value {
            return error(value.at, "range over a channel permits only one iteration variable");
        }
        self.declare_shared([key, None], [Some(inner), None], defines)?;
        let begin = self.builder.here();
        let mark = self.builder.temporary.len();
        let (to, ok) = (self.temporary(inner)?, self.temporary(BOOL)?);
        self.emit(Instr::Receive { to, ok, channel });
        let end = self.builder.jump(Instr::JumpUnless { is: ok, to: 0 });
        if let Some(key) = key {
            self.bind(key, defines, &Value::fresh(inner, to))?;
        }
        self.builder.end_statement(mark);
        self.builder.break_targets.push(BreakTarget {
            label,
            is_loop: true,
            breaks: vec![end],
            continues: Vec::new(),
        });
        self.block(body)?;
        let exits = self.builder.break_targets.pop().expect("the break target was pushed above");
        self.builder.patch_to(exits.continues, begin);
        self.builder.jump_to(begin);
        self.builder.patch_here(exits.breaks);
        Ok(())
    }

    // --- switch ---------------------------------------------------------------------------------------

    pub(crate) fn switch(&mut self, it: &Switch, label: Option<Arc<str>>, at: u32) -> CompileResult {
        let mark = self.builder.scoped.len();
        it.first.iter().try_for_each(|it| self.statement(it))?;
        let subject = match &it.subject {
            Subject::True => None,
            Subject::Value(expr) | Subject::Type(_, expr) => {
                let value = self.expr(expr, None)?;
                let of = self.default_type(value.of);
                let value = self.coerce(value, of, expr, "switch")?;
                let from = self.owned_reg(&value)?;
                let reg = self.builder.scoped(self.types.kind(of))?;
                self.emit(Instr::Copy { to: reg, from });
                Some((Value::aliased(of, reg), expr))
            }
        };
        self.builder.break_targets.push(BreakTarget { label, ..BreakTarget::default() });
        let mut jumps = Vec::new();
        for case in &it.cases {
            jumps.push(self.case_tests(case, subject.as_ref(), matches!(it.subject, Subject::Type(..)))?);
        }
        let default = it.cases.iter().position(|it| it.values.is_none());
        let otherwise = self.builder.jump(Instr::Jump { to: 0 });
        let mut ends = Vec::new();
        let mut falls: Option<Jump> = None;
        for (number, (case, jumps)) in it.cases.iter().zip(jumps).enumerate() {
            self.builder.patch_here(jumps.into_iter().chain(falls.take()));
            if default == Some(number) {
                self.builder.patch_here([otherwise]);
            }
            if let (Subject::Type(Some(name), _), Some((value, _))) = (&it.subject, &subject) {
                self.typed_variable(case, name, value)?;
            }
            let (statements, fall) = match case.body.statements.split_last() {
                Some((Statement { stmt: StatementKind::Leave("fallthrough", _), .. }, rest)) => (rest, true),
                _ => (&case.body.statements[..], false),
            };
            let inner = self.builder.scoped.len();
            statements.iter().try_for_each(|it| self.statement(it))?;
            self.builder.end_scope(inner);
            let jump = self.builder.jump(Instr::Jump { to: 0 });
            if fall && number + 1 == it.cases.len() {
                return error(at, "cannot fallthrough final case in switch");
            }
            if fall { falls = Some(jump) } else { ends.push(jump) }
        }
        let exits = self.builder.break_targets.pop().expect("the break target was pushed above");
        self.builder
            .patch_here(ends.into_iter().chain(exits.breaks).chain(default.is_none().then_some(otherwise)));
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Compiles the tests of one `case`. Returns the unpatched jumps that are taken if it matches.
    fn case_tests(
        &mut self,
        case: &Case,
        subject: Option<&(Value, &Expr)>,
        types: bool,
    ) -> CompileResult<Vec<Jump>> {
        let mut jumps = Vec::new();
        for value in case.values.iter().flatten() {
            self.set_position(value.at);
            let mark = self.builder.temporary.len();
            match subject {
                None => jumps.extend(self.branch(value, true)?),
                Some((subject, _)) if types => {
                    let is = self.is_of_type(subject, value)?;
                    jumps.push(self.builder.jump(Instr::JumpIf { is, to: 0 }));
                }
                Some((subject, _)) => {
                    let given = self.expr(value, Some(subject.of))?;
                    let given = self.coerce(given, subject.of, value, "switch case")?;
                    let equal = self.compare("==", subject, &given, value)?;
                    let is = self.reg(&equal)?;
                    jumps.push(self.builder.jump(Instr::JumpIf { is, to: 0 }));
                }
            }
            self.builder.end_statement(mark);
        }
        Ok(jumps)
    }

    fn is_of_type(&mut self, subject: &Value, value: &Expr) -> CompileResult<Reg> {
        if subject.of != ANY {
            return error(
                value.at,
                format!("{} is not an interface of type any", self.types.name(subject.of)),
            );
        }
        let (from, is) = (self.reg(subject)?, self.temporary(BOOL)?);
        if matches!(&value.kind, Kind::Name(name) if &**name == "nil") {
            let zero = self.temporary(INT)?;
            self.load_constant(zero, &Constant::Int(0))?;
            self.emit(Instr::Binary { op: Binary::Equal, to: is, a: from, b: zero });
            return Ok(is);
        }
        let of = self.type_of(value)?;
        let to = self.temporary(of)?;
        let Ok(of) = u16::try_from(of) else { return error(value.at, "too many types") };
        self.emit(Instr::Is { to, from, of });
        self.emit(Instr::Also { to: is });
        Ok(is)
    }

    /// Declares the variable of a type switch, with the type of this case.
    fn typed_variable(&mut self, case: &Case, name: &Name, subject: &Value) -> CompileResult {
        let of = match case.values.as_deref() {
            Some([one]) if !matches!(&one.kind, Kind::Name(name) if &**name == "nil") => self.type_of(one)?,
            _ => ANY,
        };
        let mark = self.builder.temporary.len();
        let value = if of == ANY {
            subject.clone()
        } else {
            let (from, to) = (self.reg(subject)?, self.temporary(of)?);
            let Ok(number) = u16::try_from(of) else { return error(case.at, "too many types") };
            self.emit(Instr::Is { to, from, of: number });
            Value::aliased(of, to)
        };
        self.declare(&Name { at: case.at, text: Arc::clone(&name.text) }, of, Some(&value))?;
        self.builder.end_statement(mark);
        Ok(())
    }

    // --- select ---------------------------------------------------------------------------------------

    pub(crate) fn select(
        &mut self,
        cases: &[Communication],
        label: Option<Arc<str>>,
        at: u32,
    ) -> CompileResult {
        let mark = self.builder.scoped.len();
        let mut ready = Vec::new();
        for case in cases.iter().filter_map(|it| it.stmt.as_ref()) {
            ready.push(self.communication(case)?);
        }
        let defaults = cases.iter().filter(|it| it.stmt.is_none()).count();
        if defaults > 1 {
            return error(at, "multiple defaults in select");
        }
        let cases_ready = ready.iter().map(|it| it.0).collect();
        self.program.selects.push(Select { cases: cases_ready, default: defaults == 1 });
        let (chosen, number) = (self.temporary(INT)?, self.temporary(INT)?);
        self.set_position(at);
        self.emit(Instr::Select { to: chosen, index: self.program.selects.len() as u32 - 1 });
        self.builder.break_targets.push(BreakTarget { label, ..BreakTarget::default() });
        let (mut ends, mut next) = (Vec::new(), 0);
        for case in cases {
            let own = if case.stmt.is_some() { next } else { ready.len() };
            next += usize::from(case.stmt.is_some());
            self.load_constant(number, &Constant::Int(own as i128))?;
            let is = self.temporary(BOOL)?;
            self.emit(Instr::Binary { op: Binary::Equal, to: is, a: chosen, b: number });
            let other = self.builder.jump(Instr::JumpUnless { is, to: 0 });
            let inner = self.builder.scoped.len();
            if let Some(stmt) = &case.stmt {
                self.set_position(stmt.at);
                self.received(stmt, ready[own])?;
            }
            self.block(&case.body)?;
            self.builder.end_scope(inner);
            ends.push(self.builder.jump(Instr::Jump { to: 0 }));
            self.builder.patch_here([other]);
        }
        let exits = self.builder.break_targets.pop().expect("the break target was pushed above");
        self.builder.patch_here(ends.into_iter().chain(exits.breaks));
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Evaluates the channel of a `select` case, and the value to send. Returns the case and the element
    /// type.
    fn communication(&mut self, it: &Statement) -> CompileResult<(SelectCase, Ty)> {
        self.set_position(it.at);
        if let StatementKind::Send(channel, value) = &it.stmt {
            let to = self.expr(channel, None)?;
            let Form::Channel(true, _, inner) = *self.types.form(to.of) else {
                let description = self.describe(&to, channel);
                return error(it.at, format!("invalid operation: cannot send to {description}"));
            };
            let given = self.expr(value, Some(inner))?;
            let given = self.coerce(given, inner, value, "send")?;
            let (channel, value) = (self.reg(&to)?, self.owned_reg(&given)?);
            return Ok((SelectCase { sends: true, channel, value, ok: NO_REG }, inner));
        }
        let Some(of) = received_from(it) else {
            return error(it.at, "select case must be receive, send or assign recv");
        };
        let from = self.expr(of, None)?;
        let Form::Channel(_, true, inner) = *self.types.form(from.of) else {
            let description = self.describe(&from, of);
            return error(it.at, format!("invalid operation: cannot receive from {description}"));
        };
        let (channel, value, ok) = (self.reg(&from)?, self.temporary(inner)?, self.temporary(BOOL)?);
        // Liveness analysis treats these registers as read by the `select`, so they must be initialized.
        self.load_constant(value, &Constant::Int(0))?;
        self.load_constant(ok, &Constant::Int(0))?;
        Ok((SelectCase { sends: false, channel, value, ok }, inner))
    }

    /// Assigns the received value and the comma-ok flag to the variables of a `select` case.
    fn received(&mut self, it: &Statement, (ready, inner): (SelectCase, Ty)) -> CompileResult {
        let values = [Value::aliased(inner, ready.value), Value::aliased(BOOL, ready.ok)];
        match &it.stmt {
            StatementKind::Define(names, _) => {
                for (name, value) in names.iter().zip(&values) {
                    self.declare(name, value.of, Some(value))?;
                }
            }
            StatementKind::Assign(targets, _) => {
                for (target, value) in targets.iter().zip(values) {
                    let place = self.target(target)?;
                    let of = place.of().unwrap_or(value.of);
                    let value = self.coerce(value, of, target, "assignment")?;
                    self.write(&place, &value)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns the channel expression of a receive case.
fn received_from(it: &Statement) -> Option<&Expr> {
    let of = match &it.stmt {
        StatementKind::Expression(of) => of,
        StatementKind::Define(_, values) | StatementKind::Assign(_, values) => match &values[..] {
            [one] => one,
            _ => return None,
        },
        _ => return None,
    };
    let mut of = of;
    while let Kind::Grouped(inner) = &of.kind {
        of = inner;
    }
    if let Kind::Unary("<-", channel) = &of.kind { Some(channel) } else { None }
}

/// Returns the variables that a `:=` statement declares.
fn declared(it: &Statement) -> Vec<Name> {
    if let StatementKind::Define(names, _) = &it.stmt { names.clone() } else { Vec::new() }
}
