//! Code generation for blocks, declarations, assignments and other simple statements.
use std::sync::Arc;

use super::calls::CallMode;
use super::compile::{Compiler, Symbol};
use super::diagnostic::{CompileResult, error};
use super::places::Place;
use super::syntax::{Block, Declaration, Expr, Kind, Name, Statement, StatementKind, Variables};
use super::types::{Form, INT, Ty};
use super::value::{Constant, Operand, Value, show};
use crate::runtime::Instr;

impl Compiler {
    pub(crate) fn block(&mut self, it: &Block) -> CompileResult {
        let mark = self.builder.scoped.len();
        for statement in &it.statements {
            self.statement(statement)?;
        }
        self.builder.end_scope(mark);
        Ok(())
    }

    pub(crate) fn statement(&mut self, it: &Statement) -> CompileResult {
        self.set_position(it.at);
        let mark = self.builder.temporary.len();
        self.labeled(it, None)?;
        self.builder.end_statement(mark);
        Ok(())
    }

    fn labeled(&mut self, it: &Statement, label: Option<Arc<str>>) -> CompileResult {
        match &it.stmt {
            StatementKind::Nothing => Ok(()),
            StatementKind::Declares(items) => items.iter().try_for_each(|it| self.declaration(it)),
            StatementKind::Expression(of) => self.expression_statement(of),
            StatementKind::Send(channel, value) => self.send(channel, value),
            StatementKind::Step(target, by) => {
                let one = Expr::new(target.at, Kind::Int(1))?;
                self.update(target, if *by > 0 { "+" } else { "-" }, &one, it.at)
            }
            StatementKind::Update(target, operator, value) => self.update(target, operator, value, it.at),
            StatementKind::Assign(targets, values) => self.assign_all(targets, values, it.at),
            StatementKind::Define(names, values) => self.define(names, values, it.at),
            StatementKind::Go(call) => self.go_or_defer(CallMode::InGoroutine, call),
            StatementKind::Defer(call) => self.go_or_defer(CallMode::Deferred, call),
            StatementKind::Return(values) => self.return_statement(it.at, values),
            StatementKind::Leave(keyword, label) => self.branch_statement(keyword, label.as_ref(), it.at),
            StatementKind::Block(it) => self.block(it),
            StatementKind::Labeled(label, it) => self.labeled(it, Some(Arc::clone(&label.text))),
            StatementKind::If(it) => self.if_statement(it),
            StatementKind::For(it) => self.for_statement(it, label),
            StatementKind::Switch(of) => self.switch(of, label, it.at),
            StatementKind::Select(cases) => self.select(cases, label, it.at),
        }
    }

    fn expression_statement(&mut self, of: &Expr) -> CompileResult {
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
                if built_in && value.operand != Operand::Results(Vec::new()) {
                    return error(
                        of.at,
                        format!("{} (value of type {}) is not used", show(of), self.types.name(value.of)),
                    );
                }
                Ok(())
            }
            _ => error(of.at, format!("{} is not used", show(of))),
        }
    }

    fn send(&mut self, channel: &Expr, value: &Expr) -> CompileResult {
        let to = self.expr(channel, None)?;
        let Form::Channel(sends, _, inner) = *self.types.form(to.of) else {
            let description = self.describe(&to, channel);
            return error(channel.at, format!("invalid operation: cannot send to non-channel {description}"));
        };
        if !sends {
            let description = self.describe(&to, channel);
            return error(
                channel.at,
                format!("invalid operation: cannot send to receive-only channel {description}"),
            );
        }
        let given = self.expr(value, Some(inner))?;
        let given = self.coerce(given, inner, value, "send")?;
        let (channel, from) = (self.reg(&to)?, self.owned_reg(&given)?);
        self.emit(Instr::Send { channel, from });
        Ok(())
    }

    // --- declarations ---------------------------------------------------------------------------------

    fn declaration(&mut self, it: &Declaration) -> CompileResult {
        match it {
            Declaration::Variables(it) => self.variables(it),
            Declaration::Constants(it) => {
                for (name, value) in self.constants(it)? {
                    self.local_symbols.insert(name.at, Symbol::Constant(value));
                }
                Ok(())
            }
            Declaration::Type(name, of) => {
                let number = self.types.declare(&name.text);
                self.local_symbols.insert(name.at, Symbol::Type(number));
                let of = self.type_of(of)?;
                let form = self.types.form(of).clone();
                self.types.define(number, form);
                if !self.types.is_finite(number) {
                    return error(name.at, format!("invalid recursive type {}", name.text));
                }
                Ok(())
            }
            Declaration::Function(it) => {
                error(it.name.at, "a named function cannot be declared inside another function")
            }
        }
    }

    fn variables(&mut self, it: &Variables) -> CompileResult {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        if it.values.is_empty() {
            let Some(of) = of else { return error(it.names[0].at, "a variable needs a type or a value") };
            return it.names.iter().try_for_each(|name| self.declare(name, of, None));
        }
        self.name_values(&it.names);
        let values = self.values(&it.values, it.names.len(), of, it.names[0].at, "variable declaration")?;
        self.declare_all(&it.names, values, of, "variable declaration")
    }

    /// Records the names of the variables being initialized, so that the objects allocated by their
    /// initializers get these names in reports.
    pub(crate) fn name_values(&mut self, names: &[Name]) {
        self.names = names.iter().map(|it| Arc::clone(&it.text)).collect();
    }

    fn declare_all(
        &mut self,
        names: &[Name],
        values: Vec<(Value, &Expr)>,
        of: Option<Ty>,
        context: &str,
    ) -> CompileResult {
        let mut coerced = Vec::new();
        for (value, expr) in values {
            let of = of.unwrap_or_else(|| self.default_type(value.of));
            if of == super::types::NIL {
                return error(expr.at, format!("use of untyped nil in {context}"));
            }
            let value = self.coerce(value, of, expr, context)?;
            if matches!(value.operand, Operand::Register(_, false)) && self.types.holds_lock(of) {
                self.warn(
                    expr.at,
                    &format!(
                        "{context} copies lock value: {} contains a lock",
                        self.types.name(of).to_owned()
                    ),
                );
            }
            coerced.push(value);
        }
        let coerced = self.snapshot(coerced)?;
        names.iter().zip(&coerced).try_for_each(|(name, value)| self.declare(name, value.of, Some(value)))
    }

    /// Compiles a short variable declaration such as `a, b := f()`. Variables that already exist are
    /// assigned.
    fn define(&mut self, names: &[Name], exprs: &[Expr], at: u32) -> CompileResult {
        self.name_values(names);
        let values = self.values(exprs, names.len(), None, at, "assignment")?;
        let is_new = |compiler: &Self, name: &Name| {
            !compiler.resolved.uses.contains_key(&name.at) && &*name.text != "_"
        };
        if !names.iter().any(|it| is_new(self, it)) {
            return error(at, "no new variables on left side of :=");
        }
        if names.iter().all(|it| is_new(self, it)) {
            return self.declare_all(names, values, None, "assignment");
        }
        let mut snapshot = Vec::new();
        for (name, (value, expr)) in names.iter().zip(values) {
            let known = self.resolved.uses.get(&name.at).and_then(|it| self.builder.locals.get(it)).copied();
            let of = known.map_or_else(|| self.default_type(value.of), |it| it.of);
            snapshot.push((known, self.coerce(value, of, expr, "assignment")?));
        }
        let (known, values): (Vec<_>, Vec<_>) = snapshot.into_iter().unzip();
        let values = self.snapshot(values)?;
        for ((name, known), value) in names.iter().zip(known).zip(&values) {
            match known {
                Some(local) => self.store_local(local, value)?,
                None => self.declare(name, value.of, Some(value))?,
            }
        }
        Ok(())
    }

    // --- assignments ----------------------------------------------------------------------------------

    /// Compiles `count` values: from as many expressions, from one call with several results, or from a
    /// comma-ok expression.
    pub(crate) fn values<'a>(
        &mut self,
        exprs: &'a [Expr],
        count: usize,
        want: Option<Ty>,
        at: u32,
        context: &str,
    ) -> CompileResult<Vec<(Value, &'a Expr)>> {
        let names = std::mem::take(&mut self.names);
        if let ([one], true) = (exprs, count > 1) {
            if let (2, Some((value, ok))) = (count, self.with_ok(one)?) {
                return Ok(vec![(value, one), (Value::fresh(super::types::BOOL, ok), one)]);
            }
            let value = self.expr(one, want)?;
            if let Operand::Results(items) = &value.operand
                && items.len() == count
            {
                return Ok(items.iter().map(|(reg, of)| (Value::fresh(*of, *reg), one)).collect());
            }
            let has = if let Operand::Results(items) = &value.operand { items.len() } else { 1 };
            return error(
                at,
                format!(
                    "assignment mismatch: {count} variables but {} returns {has} value{}",
                    show(one),
                    if has == 1 { "" } else { "s" }
                ),
            );
        }
        if exprs.len() != count {
            let message = match context {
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
            return error(at, message);
        }
        let mut found = Vec::new();
        for (place, expr) in exprs.iter().enumerate() {
            self.next_name = names.get(place).filter(|it| !it.is_empty()).cloned();
            let value = self.expr(expr, want)?;
            self.next_name = None;
            if let Operand::Results(items) = &value.operand {
                let message = if items.is_empty() {
                    "(no value)".to_owned()
                } else {
                    format!("({} values)", items.len())
                };
                return error(expr.at, format!("{} {message} used as value", show(expr)));
            }
            found.push((value, expr));
        }
        Ok(found)
    }

    /// Compiles the comma-ok form of `<-c`, `m[k]` or `x.(T)`. Returns `None` for any other expression.
    fn with_ok(&mut self, it: &Expr) -> CompileResult<Option<(Value, crate::runtime::Reg)>> {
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
                    self.builder.patch_here([jump]);
                }
                Ok(Some((Value::aliased(of, to), ok)))
            }
            _ => Ok(None),
        }
    }

    fn assign_all(&mut self, targets: &[Expr], exprs: &[Expr], at: u32) -> CompileResult {
        let mut places = Vec::new();
        for target in targets {
            places.push(self.target(target)?);
        }
        let name = |it: &Expr| if let Kind::Name(name) = &it.kind { Arc::clone(name) } else { "".into() };
        self.names = targets.iter().map(name).collect();
        let want = if let [one] = &places[..] { one.of() } else { None };
        let values = self.values(exprs, targets.len(), want, at, "assignment")?;
        let mut coerced = Vec::new();
        for ((value, expr), place) in values.into_iter().zip(&places) {
            let of = place.of().unwrap_or_else(|| self.default_type(value.of));
            coerced.push(self.coerce(value, of, expr, "assignment")?);
        }
        let coerced = self.snapshot(coerced)?;
        places.iter().zip(&coerced).try_for_each(|(place, value)| self.write(place, value))
    }

    /// Compiles an assignment operation such as `x += 1` as a read followed by a write.
    fn update(&mut self, target: &Expr, operator: &'static str, value: &Expr, at: u32) -> CompileResult {
        let place = self.target(target)?;
        let Some(of) = place.of() else { return error(at, "cannot use _ as value") };
        let old = self.read(&place)?;
        // The old value is the left operand. The target's location is evaluated only once.
        let new = self.operate(operator, old, of, value, target)?;
        self.write(&place, &new)
    }

    fn operate(
        &mut self,
        operator: &'static str,
        old: Value,
        of: Ty,
        value: &Expr,
        target: &Expr,
    ) -> CompileResult<Value> {
        let shifts = matches!(operator, "<<" | ">>");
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
            let text = format!("{} {operator}= {}", show(target), show(value));
            return error(
                target.at,
                format!(
                    "invalid operation: {text} (mismatched types {} and {description})",
                    self.types.name(of)
                ),
            );
        }
        let given = self.coerce(given, want, value, "assignment")?;
        self.calculate(operator, old, &given, (target, target))
    }

    /// Compiles `break` or `continue`.
    fn branch_statement(&mut self, keyword: &str, label: Option<&Name>, at: u32) -> CompileResult {
        if keyword == "fallthrough" {
            return error(at, "fallthrough statement out of place");
        }
        let breaks = keyword == "break";
        let jump = self.builder.jump(Instr::Jump { to: 0 });
        let fits = |it: &&mut super::builder::BreakTarget| match label {
            Some(label) => it.label.as_ref() == Some(&label.text),
            None => breaks || it.is_loop,
        };
        match self.builder.break_targets.iter_mut().rev().find(fits) {
            Some(it) if breaks => it.breaks.push(jump),
            Some(it) if it.is_loop => it.continues.push(jump),
            _ => {
                let message = match label {
                    Some(label) => format!("invalid {keyword} label {}", label.text),
                    None if breaks => "break is not in a loop, switch, or select".to_owned(),
                    None => "continue is not in a loop".to_owned(),
                };
                return error(at, message);
            }
        }
        Ok(())
    }

    /// Returns the value of a boolean constant, or `None` for any other value.
    pub(crate) fn constant_bool(&self, value: &Value) -> Option<bool> {
        match value.operand {
            Operand::Constant(Constant::Bool(it)) => Some(it),
            _ => None,
        }
    }
}
