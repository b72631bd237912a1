//! Statements: declarations, assignments, what is called, and blocks.
use std::sync::Arc;

use super::calls::When;
use super::compile::{Compiler, Meaning};
use super::places::Place;
use super::problem::{Sense, wrong};
use super::syntax::{Block, Declaration, Expr, Kind, Name, Statement, Variables, What};
use super::types::{Form, INT, Ty};
use super::value::{Constant, Held, Value, show};
use crate::runtime::Instr;

impl Compiler {
    pub(crate) fn block(&mut self, it: &Block) -> Sense {
        let mark = self.builder.scoped.len();
        for statement in &it.statements {
            self.statement(statement)?;
        }
        self.builder.end_scope(mark);
        Ok(())
    }

    pub(crate) fn statement(&mut self, it: &Statement) -> Sense {
        self.place(it.at);
        let mark = self.builder.temporary.len();
        self.labeled(it, None)?;
        self.builder.end_statement(mark);
        Ok(())
    }

    fn labeled(&mut self, it: &Statement, label: Option<Arc<str>>) -> Sense {
        match &it.what {
            What::Nothing => Ok(()),
            What::Declares(them) => them.iter().try_for_each(|it| self.declaration(it)),
            What::Expression(of) => self.expression_statement(of),
            What::Send(channel, value) => self.send(channel, value),
            What::Step(target, by) => {
                let one = Expr::new(target.at, Kind::Int(1))?;
                self.update(target, if *by > 0 { "+" } else { "-" }, &one, it.at)
            }
            What::Update(target, sign, value) => self.update(target, sign, value, it.at),
            What::Assign(targets, values) => self.assign_all(targets, values, it.at),
            What::Define(names, values) => self.define(names, values, it.at),
            What::Go(call) => self.call_elsewhere(When::InGoroutine, call),
            What::Defer(call) => self.call_elsewhere(When::Deferred, call),
            What::Return(values) => self.return_statement(it.at, values),
            What::Leave(what, label) => self.leave(what, label.as_ref(), it.at),
            What::Block(it) => self.block(it),
            What::Labeled(label, it) => self.labeled(it, Some(Arc::clone(&label.text))),
            What::If(it) => self.if_statement(it),
            What::For(it) => self.for_statement(it, label),
            What::Switch(of) => self.switch(of, label, it.at),
            What::Select(cases) => self.select(cases, label, it.at),
        }
    }

    fn expression_statement(&mut self, of: &Expr) -> Sense {
        let value = self.expr(of, None)?;
        let inner = {
            let mut inner = of;
            while let Kind::Grouped(it) = &inner.kind {
                inner = it;
            }
            inner
        };
        match &inner.kind {
            Kind::Call(_) | Kind::Unary("<-", _) => {
                let built_in = matches!(&inner.kind, Kind::Call(it) if matches!(&it.callee.kind,
                    Kind::Name(name) if ["append", "cap", "len", "make", "new"].contains(&&**name)));
                if built_in && value.held != Held::Several(Vec::new()) {
                    return wrong(
                        of.at,
                        format!("{} (value of type {}) is not used", show(of), self.types.name(value.of)),
                    );
                }
                Ok(())
            }
            _ => wrong(of.at, format!("{} is not used", show(of))),
        }
    }

    fn send(&mut self, channel: &Expr, value: &Expr) -> Sense {
        let to = self.expr(channel, None)?;
        let Form::Channel(sends, _, inner) = *self.types.form(to.of) else {
            let description = self.describe(&to, channel);
            return wrong(channel.at, format!("invalid operation: cannot send to non-channel {description}"));
        };
        if !sends {
            let description = self.describe(&to, channel);
            return wrong(
                channel.at,
                format!("invalid operation: cannot send to receive-only channel {description}"),
            );
        }
        let given = self.expr(value, Some(inner))?;
        let given = self.fit(given, inner, value, "send")?;
        let (channel, from) = (self.reg(&to)?, self.own(&given)?);
        self.emit(Instr::Send { channel, from });
        Ok(())
    }

    // --- declarations ---------------------------------------------------------------------------------

    fn declaration(&mut self, it: &Declaration) -> Sense {
        match it {
            Declaration::Variables(it) => self.variables(it),
            Declaration::Constants(it) => {
                for (name, value) in self.constants(it)? {
                    self.local_meanings.insert(name.at, Meaning::Constant(value));
                }
                Ok(())
            }
            Declaration::Type(name, of) => {
                let number = self.types.declare(&name.text);
                self.local_meanings.insert(name.at, Meaning::Type(number));
                let of = self.type_of(of)?;
                let form = self.types.form(of).clone();
                self.types.define(number, form);
                if !self.types.is_finite(number) {
                    return wrong(name.at, format!("invalid recursive type {}", name.text));
                }
                Ok(())
            }
            Declaration::Function(it) => wrong(it.name.at, "a function with a name within another one"),
        }
    }

    fn variables(&mut self, it: &Variables) -> Sense {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        if it.values.is_empty() {
            let Some(of) = of else { return wrong(it.names[0].at, "a variable needs a type or a value") };
            return it.names.iter().try_for_each(|name| self.declare(name, of, None));
        }
        self.name_values(&it.names);
        let values = self.values(&it.values, it.names.len(), of, it.names[0].at, "variable declaration")?;
        self.declare_all(&it.names, values, of, "variable declaration")
    }

    /// A value that is made for a variable is called like it.
    pub(crate) fn name_values(&mut self, names: &[Name]) {
        self.names = names.iter().map(|it| Arc::clone(&it.text)).collect();
    }

    fn declare_all(
        &mut self,
        names: &[Name],
        values: Vec<(Value, &Expr)>,
        of: Option<Ty>,
        context: &str,
    ) -> Sense {
        let mut fitted = Vec::new();
        for (value, expr) in values {
            let of = of.unwrap_or_else(|| self.default_type(value.of));
            if of == super::types::NIL {
                return wrong(expr.at, format!("use of untyped nil in {context}"));
            }
            let value = self.fit(value, of, expr, context)?;
            if matches!(value.held, Held::Register(_, false)) && self.types.holds_lock(of) {
                self.warn(
                    expr.at,
                    &format!(
                        "{context} copies lock value: {} contains a lock",
                        self.types.name(of).to_owned()
                    ),
                );
            }
            fitted.push(value);
        }
        let fitted = self.steady(fitted)?;
        names.iter().zip(&fitted).try_for_each(|(name, value)| self.declare(name, value.of, Some(value)))
    }

    /// `a, b := f()`: those that are there already get a new value.
    fn define(&mut self, names: &[Name], exprs: &[Expr], at: u32) -> Sense {
        self.name_values(names);
        let values = self.values(exprs, names.len(), None, at, "assignment")?;
        let is_new = |compiler: &Self, name: &Name| {
            !compiler.resolved.uses.contains_key(&name.at) && &*name.text != "_"
        };
        if !names.iter().any(|it| is_new(self, it)) {
            return wrong(at, "no new variables on left side of :=");
        }
        if names.iter().all(|it| is_new(self, it)) {
            return self.declare_all(names, values, None, "assignment");
        }
        let mut steady = Vec::new();
        for (name, (value, expr)) in names.iter().zip(values) {
            let known = self.resolved.uses.get(&name.at).and_then(|it| self.builder.locals.get(it)).copied();
            let of = known.map_or_else(|| self.default_type(value.of), |it| it.of);
            steady.push((known, self.fit(value, of, expr, "assignment")?));
        }
        let (known, values): (Vec<_>, Vec<_>) = steady.into_iter().unzip();
        let values = self.steady(values)?;
        for ((name, known), value) in names.iter().zip(known).zip(&values) {
            match known {
                Some(local) => self.store_local(local, value)?,
                None => self.declare(name, value.of, Some(value))?,
            }
        }
        Ok(())
    }

    // --- assignments ----------------------------------------------------------------------------------

    /// As many values as are wanted: from as many expressions, from one call, or with whether there was one.
    pub(crate) fn values<'a>(
        &mut self,
        exprs: &'a [Expr],
        count: usize,
        want: Option<Ty>,
        at: u32,
        context: &str,
    ) -> Sense<Vec<(Value, &'a Expr)>> {
        let names = std::mem::take(&mut self.names);
        if let ([one], true) = (exprs, count > 1) {
            if let (2, Some((value, ok))) = (count, self.with_ok(one)?) {
                return Ok(vec![(value, one), (Value::fresh(super::types::BOOL, ok), one)]);
            }
            let value = self.expr(one, want)?;
            if let Held::Several(them) = &value.held
                && them.len() == count
            {
                return Ok(them.iter().map(|(reg, of)| (Value::fresh(*of, *reg), one)).collect());
            }
            let has = if let Held::Several(them) = &value.held { them.len() } else { 1 };
            return wrong(
                at,
                format!(
                    "assignment mismatch: {count} variables but {} returns {has} value{}",
                    show(one),
                    if has == 1 { "" } else { "s" }
                ),
            );
        }
        if exprs.len() != count {
            let what = match context {
                "return statement" => format!(
                    "{} return values: have {}, want {count}",
                    if exprs.len() < count { "not enough" } else { "too many" },
                    exprs.len()
                ),
                _ => format!(
                    "assignment mismatch: {count} variable{} but {} value{}",
                    if count == 1 { "" } else { "s" },
                    exprs.len(),
                    if exprs.len() == 1 { "" } else { "s" }
                ),
            };
            return wrong(at, what);
        }
        let mut found = Vec::new();
        for (place, expr) in exprs.iter().enumerate() {
            self.called = names.get(place).filter(|it| !it.is_empty()).cloned();
            let value = self.expr(expr, want)?;
            self.called = None;
            if let Held::Several(them) = &value.held {
                let what = if them.is_empty() {
                    "(no value)".to_owned()
                } else {
                    format!("({} values)", them.len())
                };
                return wrong(expr.at, format!("{} {what} used as value", show(expr)));
            }
            found.push((value, expr));
        }
        Ok(found)
    }

    /// `v, ok := <-c`, `m[k]`, `x.(T)`
    fn with_ok(&mut self, it: &Expr) -> Sense<Option<(Value, crate::runtime::Reg)>> {
        match &it.kind {
            Kind::Grouped(it) => self.with_ok(it),
            Kind::Unary("<-", of) => self.receive(of, true).map(Some),
            Kind::Assert(of, to) => self.assert(of, to, it).map(Some),
            Kind::Index(..) => {
                let Some(Place::Entry(map, key, of)) = self.place_if(it)? else { return Ok(None) };
                let (to, ok) = (self.temporary(of)?, self.temporary(INT)?);
                self.emit(Instr::MapGet { to, map, key });
                self.emit(Instr::Also { to: ok });
                if self.types.is_box(of) {
                    let jump = self.builder.jump(Instr::JumpIf { is: ok, to: 0 });
                    self.zero(to, of, "value", it.at)?;
                    self.builder.land([jump]);
                }
                Ok(Some((Value::kept(of, to), ok)))
            }
            _ => Ok(None),
        }
    }

    fn assign_all(&mut self, targets: &[Expr], exprs: &[Expr], at: u32) -> Sense {
        let mut places = Vec::new();
        for target in targets {
            places.push(self.target(target)?);
        }
        let name = |it: &Expr| if let Kind::Name(name) = &it.kind { Arc::clone(name) } else { "".into() };
        self.names = targets.iter().map(name).collect();
        let want = if let [one] = &places[..] { one.of() } else { None };
        let values = self.values(exprs, targets.len(), want, at, "assignment")?;
        let mut fitted = Vec::new();
        for ((value, expr), place) in values.into_iter().zip(&places) {
            let of = place.of().unwrap_or_else(|| self.default_type(value.of));
            fitted.push(self.fit(value, of, expr, "assignment")?);
        }
        let fitted = self.steady(fitted)?;
        places.iter().zip(&fitted).try_for_each(|(place, value)| self.write(place, value))
    }

    /// `x += 1`: reads, and writes.
    fn update(&mut self, target: &Expr, sign: &'static str, value: &Expr, at: u32) -> Sense {
        let place = self.target(target)?;
        let Some(of) = place.of() else { return wrong(at, "cannot use _ as value") };
        let old = self.read(&place)?;
        // What is read is the left side of an operation, whose place stands already.
        let new = self.operate(sign, old, of, value, target)?;
        self.write(&place, &new)
    }

    fn operate(
        &mut self,
        sign: &'static str,
        old: Value,
        of: Ty,
        value: &Expr,
        target: &Expr,
    ) -> Sense<Value> {
        let shifts = matches!(sign, "<<" | ">>");
        let given = self.expr(value, Some(of))?;
        let want = if !shifts {
            of
        } else if given.as_int().is_some() {
            INT
        } else {
            given.of
        };
        let description = self.types.name(given.of).to_owned();
        if !shifts && given.of != of && !description.starts_with("untyped") {
            let text = format!("{} {sign}= {}", show(target), show(value));
            return wrong(
                target.at,
                format!(
                    "invalid operation: {text} (mismatched types {} and {description})",
                    self.types.name(of)
                ),
            );
        }
        let given = self.fit(given, want, value, "assignment")?;
        self.calculate(sign, old, &given, (target, target))
    }

    /// Leaves a loop, a switch or a select.
    fn leave(&mut self, what: &str, label: Option<&Name>, at: u32) -> Sense {
        if what == "fallthrough" {
            return wrong(at, "fallthrough statement out of place");
        }
        let breaks = what == "break";
        let jump = self.builder.jump(Instr::Jump { to: 0 });
        let fits = |it: &&mut super::builder::Left| match label {
            Some(label) => it.label.as_ref() == Some(&label.text),
            None => breaks || it.is_loop,
        };
        match self.builder.leaves.iter_mut().rev().find(fits) {
            Some(it) if breaks => it.breaks.push(jump),
            Some(it) if it.is_loop => it.continues.push(jump),
            _ => {
                let what = match label {
                    Some(label) => format!("invalid {what} label {}", label.text),
                    None if breaks => "break is not in a loop, switch, or select".to_owned(),
                    None => "continue is not in a loop".to_owned(),
                };
                return wrong(at, what);
            }
        }
        Ok(())
    }

    /// A constant true or false, if an expression is one.
    pub(crate) fn known_truth(&self, value: &Value) -> Option<bool> {
        match value.held {
            Held::Constant(Constant::Bool(it)) => Some(it),
            _ => None,
        }
    }
}
