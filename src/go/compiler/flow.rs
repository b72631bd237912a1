//! What decides where a function goes on: `if`, `for`, `switch`, `select`.
use std::sync::Arc;

use super::builder::{Jump, Left, Local};
use super::compile::Compiler;
use super::problem::{Sense, wrong};
use super::syntax::{
    Block, Case, Communication, Expr, For, Head, If, Kind, Name, Statement, Subject, Switch, What,
};
use super::types::{ANY, BOOL, Form, INT, INT32, Ty, UNTYPED_INT};
use super::value::{Constant, Value};
use crate::runtime::{Binary, Case as Ready, Instr, NOWHERE, Reg, Select};

impl Compiler {
    // --- if -------------------------------------------------------------------------------------------

    pub(crate) fn if_statement(&mut self, it: &If) -> Sense {
        let mark = self.builder.scoped.len();
        it.first.iter().try_for_each(|it| self.statement(it))?;
        let otherwise = self.branch(&it.condition, false)?;
        self.block(&it.then)?;
        match &it.otherwise {
            None => self.builder.land(otherwise),
            Some(other) => {
                let end = self.builder.jump(Instr::Jump { to: 0 });
                self.builder.land(otherwise);
                self.statement(other)?;
                self.builder.land([end]);
            }
        }
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Jumps that are taken if a condition is `when`; otherwise it goes on behind them.
    fn branch(&mut self, it: &Expr, when: bool) -> Sense<Vec<Jump>> {
        match &it.kind {
            Kind::Grouped(it) => return self.branch(it, when),
            Kind::Unary("!", it) => return self.branch(it, !when),
            Kind::Binary(sign @ ("&&" | "||"), a, b) => {
                // `a && b` is false if one of them is; it is true if the first does not lead away, and the second is.
                if (*sign == "&&") != when {
                    let mut jumps = self.branch(a, when)?;
                    jumps.extend(self.branch(b, when)?);
                    return Ok(jumps);
                }
                let away = self.branch(a, !when)?;
                let jumps = self.branch(b, when)?;
                self.builder.land(away);
                return Ok(jumps);
            }
            _ => {}
        }
        let mark = self.builder.temporary.len();
        let value = self.expr(it, Some(BOOL))?;
        if let Some(known) = self.known_truth(&value) {
            return Ok(if known == when {
                vec![self.builder.jump(Instr::Jump { to: 0 })]
            } else {
                Vec::new()
            });
        }
        if *self.types.form(value.of) != Form::Bool {
            let description = self.describe(&value, it);
            return wrong(it.at, format!("non-boolean condition: {description}"));
        }
        let is = self.reg(&value)?;
        let instr = self.builder.jump_on(is, when);
        let jump = self.builder.jump(instr);
        self.builder.end_statement(mark);
        Ok(vec![jump])
    }

    // --- for ------------------------------------------------------------------------------------------

    pub(crate) fn for_statement(&mut self, it: &For, label: Option<Arc<str>>) -> Sense {
        let mark = self.builder.scoped.len();
        match &it.head {
            Head::Clauses { first, condition, after } => {
                first.iter().try_for_each(|it| self.statement(it))?;
                let own = first.as_ref().map(declared).unwrap_or_default();
                self.round(label, &it.body, condition.as_ref(), |compiler| {
                    compiler.next_round(&own)?;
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

    /// A loop: the condition stands at the end, so that a round has one jump.
    fn round(
        &mut self,
        label: Option<Arc<str>>,
        body: &Block,
        condition: Option<&Expr>,
        after: impl FnOnce(&mut Self) -> Sense,
    ) -> Sense {
        let to_condition = condition.map(|_| self.builder.jump(Instr::Jump { to: 0 }));
        let begin = self.builder.here();
        self.builder.leaves.push(Left { label, is_loop: true, ..Left::default() });
        self.block(body)?;
        let left = self.builder.leaves.pop().expect("it was put there");
        self.builder.land(left.continues);
        after(self)?;
        match condition {
            Some(condition) => {
                self.builder.land(to_condition);
                self.place(condition.at);
                let again = self.branch(condition, true)?;
                self.builder.lead(again, begin);
            }
            None => self.builder.jump_to(begin),
        }
        self.builder.land(left.breaks);
        Ok(())
    }

    /// Variables of a loop are new in each round: who has captured the old ones keeps them.
    fn next_round(&mut self, own: &[Name]) -> Sense {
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
    ) -> Sense {
        let whole = self.expr(over, None)?;
        let whole = if whole.of == UNTYPED_INT { self.fit(whole, INT, over, "range clause")? } else { whole };
        let form = match self.types.form(whole.of).clone() {
            Form::Pointer(to) if matches!(self.types.form(to), Form::Array(..)) => {
                self.types.form(to).clone()
            }
            _ if self.is_text(whole.of) => Form::Text,
            form => form,
        };
        let kept = self.own(&whole)?;
        let subject = self.builder.scoped(self.types.kind(whole.of))?;
        self.emit(Instr::Copy { to: subject, from: kept });
        if let Form::Channel(_, _, inner) = form {
            return self.range_channel(label, targets, defines, (subject, inner), body);
        }
        let place = self.builder.scoped(self.types.kind(INT))?;
        self.load_constant(place, &Constant::Int(0))?;
        let end = self.builder.scoped(self.types.kind(INT))?;
        // A map is gone through by a list of its keys.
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
                let description = self.describe(&whole, over);
                return wrong(over.at, format!("cannot range over {description}"));
            }
        }
        let types = match form {
            Form::Int { .. } => [Some(whole.of), None],
            Form::Slice(inner) | Form::Array(_, inner) => [Some(INT), Some(inner)],
            Form::Text => [Some(INT), Some(INT32)],
            Form::Map(key, value) => [Some(key), Some(value)],
            _ => [None, None],
        };
        self.share(targets, types, defines)?;
        let to_condition = self.builder.jump(Instr::Jump { to: 0 });
        let begin = self.builder.here();
        let next = self.builder.scoped(self.types.kind(INT))?;
        self.emit(Instr::AddInt { to: next, a: place, value: 1 });
        let mark = self.builder.temporary.len();
        self.round_values(targets, defines, &form, (subject, place, next, keys), whole.of)?;
        self.builder.end_statement(mark);
        self.builder.leaves.push(Left { label, is_loop: true, ..Left::default() });
        self.block(body)?;
        let left = self.builder.leaves.pop().expect("it was put there");
        self.builder.land(left.continues);
        self.emit(Instr::Copy { to: place, from: next });
        self.builder.land([to_condition]);
        let again = self.builder.jump(Instr::JumpIfLess { a: place, b: end, to: 0 });
        self.builder.lead([again], begin);
        self.builder.land(left.breaks);
        Ok(())
    }

    /// Gives the variables of a loop their values for one round.
    fn round_values(
        &mut self,
        [key, value]: [Option<&Expr>; 2],
        defines: bool,
        form: &Form,
        (subject, place, next, keys): (Reg, Reg, Reg, Option<Reg>),
        of: Ty,
    ) -> Sense {
        let wanted =
            |it: Option<&Expr>| it.is_some_and(|it| !matches!(&it.kind, Kind::Name(name) if &**name == "_"));
        let mut found = [None, None];
        match *form {
            Form::Int { .. } if value.is_some() => {
                return wrong(self.builder.at, "range over an integer permits only one iteration variable");
            }
            Form::Int { .. } => found[0] = Some(Value::kept(of, place)),
            Form::Slice(inner) | Form::Array(_, inner) => {
                found[0] = Some(Value::kept(INT, place));
                if wanted(value) {
                    let to = self.temporary(inner)?;
                    let array = matches!(form, Form::Array(..));
                    self.emit(match (self.types.is_box(inner), array) {
                        (true, true) => Instr::InnerAt { to, from: subject, index: place },
                        (true, false) => Instr::InnerItem { to, from: subject, index: place },
                        (false, true) => Instr::LoadAt { to, from: subject, index: place },
                        (false, false) => Instr::LoadItem { to, from: subject, index: place },
                    });
                    found[1] = Some(Value::kept(inner, to));
                }
            }
            Form::Text => {
                let to = self.temporary(INT32)?;
                self.emit(Instr::Character { to, text: subject, at: place });
                self.emit(Instr::Also { to: next });
                found = [Some(Value::kept(INT, place)), Some(Value::kept(INT32, to))];
            }
            Form::Map(key_type, value_type) => {
                let list = keys.expect("a map has a list of keys");
                let to = self.temporary(key_type)?;
                self.emit(Instr::LoadItem { to, from: list, index: place });
                found[0] = Some(Value::kept(key_type, to));
                if wanted(value) {
                    let entry = super::places::Place::Entry(subject, to, value_type);
                    found[1] = Some(self.read(&entry)?);
                }
            }
            _ => {}
        }
        for (target, value) in [key, value].into_iter().zip(found) {
            if let (Some(target), Some(value)) = (target.filter(|it| wanted(Some(it))), value) {
                self.give(target, defines, &value)?;
            }
        }
        Ok(())
    }

    /// A variable of a loop or a case gets its value: a new one, unless loops have one for all rounds.
    fn give(&mut self, target: &Expr, defines: bool, value: &Value) -> Sense {
        let Kind::Name(name) = &target.kind else {
            let place = self.target(target)?;
            return self.write(&place, value);
        };
        if !defines {
            let place = self.target(target)?;
            let Some(of) = place.of() else { return Ok(()) };
            let value = self.fit(value.clone(), of, target, "range clause")?;
            return self.write(&place, &value);
        }
        if let (true, Some(local)) = (self.shared_loops, self.builder.locals.get(&target.at).copied()) {
            return self.store_local(local, value);
        }
        let name = Name { at: target.at, text: Arc::clone(name) };
        self.declare(&name, value.of, Some(value))
    }

    /// Before Go 1.22, the variables of a loop were there once for all rounds.
    fn share(&mut self, targets: [Option<&Expr>; 2], types: [Option<Ty>; 2], defines: bool) -> Sense {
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
    ) -> Sense {
        if let Some(value) = value {
            return wrong(value.at, "range over a channel permits only one iteration variable");
        }
        self.share([key, None], [Some(inner), None], defines)?;
        let begin = self.builder.here();
        let mark = self.builder.temporary.len();
        let (to, ok) = (self.temporary(inner)?, self.temporary(BOOL)?);
        self.emit(Instr::Receive { to, ok, channel });
        let end = self.builder.jump(Instr::JumpUnless { is: ok, to: 0 });
        if let Some(key) = key {
            self.give(key, defines, &Value::fresh(inner, to))?;
        }
        self.builder.end_statement(mark);
        self.builder.leaves.push(Left { label, is_loop: true, breaks: vec![end], continues: Vec::new() });
        self.block(body)?;
        let left = self.builder.leaves.pop().expect("it was put there");
        self.builder.lead(left.continues, begin);
        self.builder.jump_to(begin);
        self.builder.land(left.breaks);
        Ok(())
    }

    // --- switch ---------------------------------------------------------------------------------------

    pub(crate) fn switch(&mut self, it: &Switch, label: Option<Arc<str>>, at: u32) -> Sense {
        let mark = self.builder.scoped.len();
        it.first.iter().try_for_each(|it| self.statement(it))?;
        let subject = match &it.subject {
            Subject::True => None,
            Subject::Value(expr) | Subject::Type(_, expr) => {
                let value = self.expr(expr, None)?;
                let of = self.default_type(value.of);
                let value = self.fit(value, of, expr, "switch")?;
                let from = self.own(&value)?;
                let reg = self.builder.scoped(self.types.kind(of))?;
                self.emit(Instr::Copy { to: reg, from });
                Some((Value::kept(of, reg), expr))
            }
        };
        self.builder.leaves.push(Left { label, ..Left::default() });
        let mut jumps = Vec::new();
        for case in &it.cases {
            jumps.push(self.tests(case, subject.as_ref(), matches!(it.subject, Subject::Type(..)))?);
        }
        let default = it.cases.iter().position(|it| it.values.is_none());
        let otherwise = self.builder.jump(Instr::Jump { to: 0 });
        let mut ends = Vec::new();
        let mut falls: Option<Jump> = None;
        for (number, (case, jumps)) in it.cases.iter().zip(jumps).enumerate() {
            self.builder.land(jumps.into_iter().chain(falls.take()));
            if default == Some(number) {
                self.builder.land([otherwise]);
            }
            if let (Subject::Type(Some(name), _), Some((value, _))) = (&it.subject, &subject) {
                self.typed_variable(case, name, value)?;
            }
            let (statements, fall) = match case.body.statements.split_last() {
                Some((Statement { what: What::Leave("fallthrough", _), .. }, rest)) => (rest, true),
                _ => (&case.body.statements[..], false),
            };
            let inner = self.builder.scoped.len();
            statements.iter().try_for_each(|it| self.statement(it))?;
            self.builder.end_scope(inner);
            let jump = self.builder.jump(Instr::Jump { to: 0 });
            if fall && number + 1 == it.cases.len() {
                return wrong(at, "cannot fallthrough final case in switch");
            }
            if fall { falls = Some(jump) } else { ends.push(jump) }
        }
        let left = self.builder.leaves.pop().expect("it was put there");
        self.builder.land(ends.into_iter().chain(left.breaks).chain(default.is_none().then_some(otherwise)));
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Jumps that are taken if a case is the right one.
    fn tests(&mut self, case: &Case, subject: Option<&(Value, &Expr)>, types: bool) -> Sense<Vec<Jump>> {
        let mut jumps = Vec::new();
        for value in case.values.iter().flatten() {
            self.place(value.at);
            let mark = self.builder.temporary.len();
            match subject {
                None => jumps.extend(self.branch(value, true)?),
                Some((subject, _)) if types => {
                    let is = self.is_of_type(subject, value)?;
                    jumps.push(self.builder.jump(Instr::JumpIf { is, to: 0 }));
                }
                Some((subject, _)) => {
                    let given = self.expr(value, Some(subject.of))?;
                    let given = self.fit(given, subject.of, value, "switch case")?;
                    let equal = self.compare("==", subject, &given, value)?;
                    let is = self.reg(&equal)?;
                    jumps.push(self.builder.jump(Instr::JumpIf { is, to: 0 }));
                }
            }
            self.builder.end_statement(mark);
        }
        Ok(jumps)
    }

    fn is_of_type(&mut self, subject: &Value, value: &Expr) -> Sense<Reg> {
        if subject.of != ANY {
            return wrong(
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
        let Ok(of) = u16::try_from(of) else { return wrong(value.at, "too many types") };
        self.emit(Instr::Is { to, from, of });
        self.emit(Instr::Also { to: is });
        Ok(is)
    }

    /// In a switch on types, the variable has the type of its case.
    fn typed_variable(&mut self, case: &Case, name: &Name, subject: &Value) -> Sense {
        let of = match case.values.as_deref() {
            Some([one]) if !matches!(&one.kind, Kind::Name(name) if &**name == "nil") => self.type_of(one)?,
            _ => ANY,
        };
        let mark = self.builder.temporary.len();
        let value = if of == ANY {
            subject.clone()
        } else {
            let (from, to) = (self.reg(subject)?, self.temporary(of)?);
            let Ok(number) = u16::try_from(of) else { return wrong(case.at, "too many types") };
            self.emit(Instr::Is { to, from, of: number });
            Value::kept(of, to)
        };
        self.declare(&Name { at: case.at, text: Arc::clone(&name.text) }, of, Some(&value))?;
        self.builder.end_statement(mark);
        Ok(())
    }

    // --- select ---------------------------------------------------------------------------------------

    pub(crate) fn select(&mut self, cases: &[Communication], label: Option<Arc<str>>, at: u32) -> Sense {
        let mark = self.builder.scoped.len();
        let mut ready = Vec::new();
        for case in cases.iter().filter_map(|it| it.what.as_ref()) {
            ready.push(self.communication(case)?);
        }
        let defaults = cases.iter().filter(|it| it.what.is_none()).count();
        if defaults > 1 {
            return wrong(at, "multiple defaults in select");
        }
        let cases_ready = ready.iter().map(|it| it.0).collect();
        self.program.selects.push(Select { cases: cases_ready, default: defaults == 1 });
        let (chosen, number) = (self.temporary(INT)?, self.temporary(INT)?);
        self.place(at);
        self.emit(Instr::Select { to: chosen, index: self.program.selects.len() as u32 - 1 });
        self.builder.leaves.push(Left { label, ..Left::default() });
        let (mut ends, mut next) = (Vec::new(), 0);
        for case in cases {
            let own = if case.what.is_some() { next } else { ready.len() };
            next += usize::from(case.what.is_some());
            self.load_constant(number, &Constant::Int(own as i128))?;
            let is = self.temporary(BOOL)?;
            self.emit(Instr::Binary { op: Binary::Equal, to: is, a: chosen, b: number });
            let other = self.builder.jump(Instr::JumpUnless { is, to: 0 });
            let inner = self.builder.scoped.len();
            if let Some(what) = &case.what {
                self.place(what.at);
                self.received(what, ready[own])?;
            }
            self.block(&case.body)?;
            self.builder.end_scope(inner);
            ends.push(self.builder.jump(Instr::Jump { to: 0 }));
            self.builder.land([other]);
        }
        let left = self.builder.leaves.pop().expect("it was put there");
        self.builder.land(ends.into_iter().chain(left.breaks));
        self.builder.end_scope(mark);
        Ok(())
    }

    /// Works out the channel of a case, and what is sent.
    fn communication(&mut self, it: &Statement) -> Sense<(Ready, Ty)> {
        self.place(it.at);
        if let What::Send(channel, value) = &it.what {
            let to = self.expr(channel, None)?;
            let Form::Channel(true, _, inner) = *self.types.form(to.of) else {
                let description = self.describe(&to, channel);
                return wrong(it.at, format!("invalid operation: cannot send to {description}"));
            };
            let given = self.expr(value, Some(inner))?;
            let given = self.fit(given, inner, value, "send")?;
            let (channel, value) = (self.reg(&to)?, self.own(&given)?);
            return Ok((Ready { sends: true, channel, value, ok: NOWHERE }, inner));
        }
        let Some(of) = received_from(it) else {
            return wrong(it.at, "select case must be receive, send or assign recv");
        };
        let from = self.expr(of, None)?;
        let Form::Channel(_, true, inner) = *self.types.form(from.of) else {
            let description = self.describe(&from, of);
            return wrong(it.at, format!("invalid operation: cannot receive from {description}"));
        };
        let (channel, value, ok) = (self.reg(&from)?, self.temporary(inner)?, self.temporary(BOOL)?);
        // They count as used from here on, so they must have had a value.
        self.load_constant(value, &Constant::Int(0))?;
        self.load_constant(ok, &Constant::Int(0))?;
        Ok((Ready { sends: false, channel, value, ok }, inner))
    }

    /// What was received goes to the variables of the case.
    fn received(&mut self, it: &Statement, (ready, inner): (Ready, Ty)) -> Sense {
        let values = [Value::kept(inner, ready.value), Value::kept(BOOL, ready.ok)];
        match &it.what {
            What::Define(names, _) => {
                for (name, value) in names.iter().zip(&values) {
                    self.declare(name, value.of, Some(value))?;
                }
            }
            What::Assign(targets, _) => {
                for (target, value) in targets.iter().zip(values) {
                    let place = self.target(target)?;
                    let of = place.of().unwrap_or(value.of);
                    let value = self.fit(value, of, target, "assignment")?;
                    self.write(&place, &value)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// The channel from which a case receives.
fn received_from(it: &Statement) -> Option<&Expr> {
    let of = match &it.what {
        What::Expression(of) => of,
        What::Define(_, values) | What::Assign(_, values) => match &values[..] {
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

/// The variables that a statement declares.
fn declared(it: &Statement) -> Vec<Name> {
    if let What::Define(names, _) = &it.what { names.clone() } else { Vec::new() }
}
