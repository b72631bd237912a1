//! Code generation for blocks, declarations, assignments and other simple statements.
use std::sync::Arc;

use super::builder::BreakTarget;
use super::calls::{Argument, CallMode};
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::places::Place;
use super::scope::Symbol;
use super::syntax::{Block, Declaration, Expr, Kind, Name, Statement, StatementKind, Variables, show};
use super::types::{Form, Ty, UNTYPED_BOOL, UNTYPED_INT};
use super::value::{Operand, Value};
use crate::runtime::{Instr, Reg};

impl Compiler<'_> {
    pub(crate) fn block(&mut self, it: &Block) -> CompileResult {
        self.statements(&it.statements)
    }

    /// Compiles statements that form a block.
    pub(crate) fn statements(&mut self, items: &[Statement]) -> CompileResult {
        let mark = self.builder.scoped.len();
        self.builder.labels.open_block();
        items.iter().try_for_each(|it| self.statement(it))?;
        self.builder.labels.close_block();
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
            StatementKind::Send(channel, value) => {
                let (channel, from, _) = self.sending(channel, value)?;
                self.emit(Instr::Send { channel, from });
                Ok(())
            }
            StatementKind::Step(target, by) => self.update(target, if *by > 0 { "+" } else { "-" }, None),
            StatementKind::Update(target, operator, value) => self.update(target, operator, Some(value)),
            StatementKind::Assign(targets, values) => self.assign_all(targets, values),
            StatementKind::Define(names, values) => self.define(names, values, it.at),
            StatementKind::Go(call) => self.go_or_defer(CallMode::InGoroutine, call),
            StatementKind::Defer(call) => self.go_or_defer(CallMode::Deferred, call),
            StatementKind::Return(values) => self.return_statement(it.at, values),
            StatementKind::Leave(keyword, label) => self.branch_statement(keyword, label.as_ref(), it.at),
            StatementKind::Block(it) => self.block(it),
            StatementKind::Labeled(label, it) => {
                let here = self.builder.here();
                let jumps = self.builder.labels.define(label, here)?;
                self.builder.patch_to(jumps, here);
                self.set_position(it.at);
                self.labeled(it, Some(Arc::clone(&label.text)))
            }
            StatementKind::If(it) => self.scoped(|compiler| compiler.if_statement(it)),
            StatementKind::For(it) => self.scoped(|compiler| compiler.for_statement(it, label)),
            StatementKind::Switch(of) => self.scoped(|compiler| compiler.switch(of, label, it.at)),
            StatementKind::Select(cases) => {
                self.scoped(|compiler| compiler.select_statement(cases, label, it.at))
            }
        }
    }

    /// Compiles the implicit block of a statement or clause that may declare variables.
    pub(crate) fn scoped(&mut self, work: impl FnOnce(&mut Self) -> CompileResult) -> CompileResult {
        let mark = self.builder.scoped.len();
        self.builder.labels.open_block();
        self.nested(self.builder.at, 1, work)?;
        self.builder.labels.close_block();
        self.builder.end_scope(mark);
        Ok(())
    }

    fn expression_statement(&mut self, of: &Expr) -> CompileResult {
        let values = self.expr_list(of)?;
        let allowed = match &of.ungrouped().kind {
            Kind::Call(call) => match self.symbol(&call.callee)? {
                Some(Symbol::BuiltIn(name)) => values.is_empty() || matches!(name, "copy" | "recover"),
                _ => !self.is_type(&call.callee)?,
            },
            kind => matches!(kind, Kind::Unary("<-", _)),
        };
        match values.first() {
            Some(value) if !allowed => error(of.at, format!("{} is not used", self.describe(value, of))),
            _ => Ok(()),
        }
    }

    /// Evaluates the operands of a send. Returns the registers of the channel and of the value, and its type.
    pub(crate) fn sending(&mut self, channel: &Expr, value: &Expr) -> CompileResult<(Reg, Reg, Ty)> {
        self.hoist([channel, value])?;
        let to = self.expr(channel)?;
        let inner = match *self.types.form(to.of) {
            Form::Channel(true, _, inner) => inner,
            Form::Channel(..) => {
                return self.invalid(
                    "invalid operation: cannot send to receive-only channel",
                    &to,
                    channel,
                    "",
                );
            }
            _ => return self.invalid("invalid operation: cannot send to non-channel", &to, channel, ""),
        };
        let given = self.expr_as(value, inner, "send")?;
        Ok((self.reg(&to)?, self.owned_reg(&given)?, inner))
    }

    // --- declarations ---------------------------------------------------------------------------------

    fn declaration(&mut self, it: &Declaration) -> CompileResult {
        match it {
            Declaration::Variables(it) => self.variables(it),
            Declaration::Constants(it) => {
                for (index, name) in it.names.iter().enumerate() {
                    let value = self.constant(it, index)?;
                    self.symbols.insert(name.at, Symbol::Constant(value));
                }
                Ok(())
            }
            Declaration::Type(it) => self.local_type(it),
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
        let values = self.initial_values(&it.names, of, &it.values)?;
        it.names.iter().zip(&values).try_for_each(|(name, value)| self.declare(name, value.of, Some(value)))
    }

    /// Compiles the values of a variable declaration, whose type is `of` if it is given.
    pub(crate) fn initial_values(
        &mut self,
        names: &[Name],
        of: Option<Ty>,
        exprs: &[Expr],
    ) -> CompileResult<Vec<Value>> {
        let targets: Vec<_> = names.iter().map(|it| (Some(Arc::clone(&it.text)), of)).collect();
        let values = self.values(exprs, &targets, names[0].at, "variable declaration")?;
        self.assignable(values, &targets, "variable declaration")
    }

    /// Compiles a short variable declaration such as `a, b := f()`. Variables that already exist are
    /// assigned.
    fn define(&mut self, names: &[Name], exprs: &[Expr], at: u32) -> CompileResult {
        let mut known = Vec::new();
        for name in names {
            let declared = self.resolved(at).uses.get(&name.at);
            known.push(
                declared.map(|it| self.builder.locals.get(it).copied().ok_or(())).transpose().or_else(
                    |()| {
                        error(
                            name.at,
                            format!("cannot assign to {0}, or {0} is repeated on left side of :=", name.text),
                        )
                    },
                )?,
            );
        }
        if names.iter().zip(&known).all(|(name, known)| known.is_some() || &*name.text == "_") {
            return error(at, "no new variables on left side of :=");
        }
        let targets: Vec<_> = names
            .iter()
            .zip(&known)
            .map(|(name, it)| (Some(Arc::clone(&name.text)), it.map(|it| it.of)))
            .collect();
        let values = self.values(exprs, &targets, at, "assignment")?;
        let values = self.assignable(values, &targets, "assignment")?;
        for ((name, known), value) in names.iter().zip(known).zip(&values) {
            match known {
                Some(local) => self.write(&self.local_place(local), value)?,
                None => self.declare(name, value.of, Some(value))?,
            }
        }
        Ok(())
    }

    // --- assignments ----------------------------------------------------------------------------------

    /// Compiles one value for each target: from as many expressions, from one call with several results, or
    /// from a comma-ok expression. A target has a name for the objects that it receives, and a type, if known.
    pub(crate) fn values<'e>(
        &mut self,
        exprs: &'e [Expr],
        targets: &[Target],
        at: u32,
        context: &str,
    ) -> CompileResult<Vec<Argument<'e>>> {
        let count = targets.len();
        let counted =
            |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        let (found, source) = if let ([one], true) = (exprs, count > 1) {
            let values = if count == 2 && context != "return statement" {
                self.with_ok(one)?
            } else {
                self.expr_list(one)?
            };
            let source =
                if let Kind::Call(_) = one.kind { format!("{} returns ", show(one)) } else { String::new() };
            (values.into_iter().map(|it| (it, one)).collect(), source)
        } else {
            if exprs.len() > 1 {
                self.hoist(exprs)?;
            }
            let mut found = Vec::new();
            for (index, expr) in exprs.iter().enumerate() {
                let (name, want) = targets.get(index).cloned().unwrap_or_default();
                self.next_name = name;
                found.push((self.expr_for(expr, want)?, expr));
                self.next_name = None;
            }
            (found, String::new())
        };
        match (found.len(), context) {
            (have, _) if have == count => Ok(found),
            (have, "return statement") => {
                let many = if have < count { "not enough" } else { "too many" };
                error(at, format!("{many} return values: have {have}, want {count}"))
            }
            (have, _) => error(
                at,
                format!(
                    "assignment mismatch: {} but {source}{}",
                    counted(count, "variable"),
                    counted(have, "value")
                ),
            ),
        }
    }

    /// Compiles the comma-ok form of `<-c`, `m[k]` or `x.(T)`, or any other expression as it is.
    fn with_ok(&mut self, it: &Expr) -> CompileResult<Vec<Value>> {
        let (value, ok) = match &it.ungrouped().kind {
            Kind::Unary("<-", of) => self.receive(of, true)?,
            Kind::Assert(of, Some(to)) => {
                let value = self.interface_operand(of)?;
                self.assert(&value, to)?
            }
            Kind::Index(..) => match self.term(it)? {
                Term::Place(Place::Entry(map, key, of)) => self.read_entry(map, key, of)?,
                term => return Ok(vec![self.single_value(term, it, None)?]),
            },
            _ => return self.expr_list(it),
        };
        Ok(vec![value, Value::fresh(UNTYPED_BOOL, ok)])
    }

    /// Converts values to the types of their targets. Several values are copied to temporaries, so that storing
    /// one cannot change another.
    pub(crate) fn assignable(
        &mut self,
        values: Vec<Argument>,
        targets: &[Target],
        context: &str,
    ) -> CompileResult<Vec<Value>> {
        let mut found = Vec::new();
        for ((value, expr), (_, of)) in values.into_iter().zip(targets) {
            let mut value = match of {
                Some(of) => self.coerce(value, *of, expr, context)?,
                None => self.typed(value, expr, context)?,
            };
            if matches!(value.operand, Operand::Register(_, false)) && self.types.holds_lock(value.of) {
                let name = self.types.name(value.of);
                self.warn(expr.at, &format!("{context} copies lock value: {name} contains a lock"));
            }
            if targets.len() > 1 && value.as_constant().is_none() {
                let from = self.owned_reg(&value)?;
                value = self.emit_value(value.of, |to| Instr::Copy { to, from })?;
            }
            found.push(value);
        }
        Ok(found)
    }

    fn assign_all(&mut self, targets: &[Expr], exprs: &[Expr]) -> CompileResult {
        self.hoist(targets)?;
        let mut named = Vec::new();
        for target in targets {
            let name = matches!(target.kind, Kind::Name(_) | Kind::Select(..)).then(|| show(target).into());
            // The type of a variable tells the type arguments of a generic function that is assigned to it.
            let local = if let Some(Symbol::Local(at)) = self.symbol(target)? {
                self.builder.locals.get(&at)
            } else {
                None
            };
            named.push((name, local.map(|it| it.of)));
        }
        let values = self.values(exprs, &named, self.builder.at, "assignment")?;
        self.assign_values(targets, values, "assignment")
    }

    /// Assigns evaluated values. All operands on the left are evaluated before the first one is stored.
    pub(crate) fn assign_values(
        &mut self,
        targets: &[Expr],
        values: Vec<Argument>,
        context: &str,
    ) -> CompileResult {
        self.hoist(targets)?;
        let mut places = Vec::new();
        for target in targets {
            let place = self.target(target)?;
            places.push(if targets.len() > 1 { self.freeze(place)? } else { place });
        }
        let types: Vec<Target> = places.iter().map(|it| (None, it.of())).collect();
        let values = self.assignable(values, &types, context)?;
        places.iter().zip(&values).try_for_each(|(place, value)| self.write(place, value))
    }

    /// Compiles `x op= value`, or `x++` or `x--` if there is no value, as a read followed by a write.
    fn update(&mut self, target: &Expr, operator: &'static str, value: Option<&Expr>) -> CompileResult {
        self.hoist([target].into_iter().chain(value))?;
        let place = self.target(target)?;
        let old = self.read(&place)?;
        let given = value.map_or(Ok(Value::constant(UNTYPED_INT, Constant::int(1))), |it| self.expr(it))?;
        let (of, whole) = (
            old.of,
            Expr { kind: Kind::Name(format!("{} {operator}= ...", show(target)).into()), ..*target },
        );
        let new = self.apply_binary(operator, (old, target), (given, value.unwrap_or(target)), &whole)?;
        let new = self.coerce(new, of, target, "assignment")?;
        self.write(&place, &new)
    }

    /// Compiles `break`, `continue` or `goto`.
    fn branch_statement(&mut self, keyword: &str, label: Option<&Name>, at: u32) -> CompileResult {
        let jump = self.builder.jump(Instr::Jump { to: 0 });
        match (keyword, label) {
            ("fallthrough", _) => return error(at, "fallthrough statement out of place"),
            ("goto", None) => return error(at, "syntax error: goto needs a label"),
            ("goto", Some(label)) => {
                let target = self.builder.labels.target(label, jump)?;
                target.into_iter().for_each(|to| self.builder.patch_to([jump], to));
                return Ok(());
            }
            _ => {}
        }
        let breaks = keyword == "break";
        let fits = |it: &&mut BreakTarget| match label {
            Some(label) => it.label.as_ref() == Some(&label.text),
            None => breaks || it.is_loop,
        };
        match (self.builder.break_targets.iter_mut().rev().find(fits), label) {
            (Some(it), _) if breaks => it.breaks.push(jump),
            (Some(it), _) if it.is_loop => it.continues.push(jump),
            (_, Some(label)) => return error(at, format!("invalid {keyword} label {}", label.text)),
            _ if breaks => return error(at, "break is not in a loop, switch, or select"),
            _ => return error(at, "continue is not in a loop"),
        }
        Ok(())
    }
}

/// The receiver of a value: the name that reports use for an object allocated for it, and its type.
pub(crate) type Target = (Option<Arc<str>>, Option<Ty>);
