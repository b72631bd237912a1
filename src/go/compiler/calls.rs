//! Calls of functions and methods, including `go` and `defer` statements.
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::functions::FunctionId;
use super::generics::Inference;
use super::scope::Symbol;
use super::syntax::{Call, Expr, Kind, show};
use super::types::{Form, NIL, Signature, Ty};
use super::value::{Operand, Value};
use crate::runtime::{Instr, NO_REG, Reg};

/// The target of a call.
enum Callee {
    Declared(FunctionId),
    /// A function literal: its index, and the registers of its captured variables.
    Literal(u32, Vec<Reg>),
    Value(Reg),
}

/// A call whose function and arguments have been evaluated.
struct Prepared {
    callee: Callee,
    /// The receiver of a method, then one value for each parameter.
    arguments: Vec<Value>,
    results: Vec<Ty>,
}

/// Distinguishes a `defer` statement from a `go` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallMode {
    Deferred,
    InGoroutine,
}

/// An evaluated argument, and its expression for error messages.
pub(crate) type Argument<'e> = (Value, &'e Expr);

impl<'a> Compiler<'a> {
    /// Compiles a call or a conversion.
    pub(crate) fn call(&mut self, call: &Call, it: &Expr) -> CompileResult<Value> {
        if self.is_type(&call.callee)? {
            return self.conversion(call, it);
        }
        if let Some(Symbol::BuiltIn(name)) = self.symbol(call.callee.ungrouped())? {
            return self.built_in(name, call, it);
        }
        let prepared = self.prepare(call, it)?;
        // A call that spans several lines is reported at its opening parenthesis.
        let statement = self.builder.at;
        self.set_position(it.at);
        let value = self.emit_call(prepared)?;
        self.set_position(statement);
        Ok(value)
    }

    /// Calls a library function from generated code. The arguments must have its parameters' representation.
    pub(crate) fn call_library(
        &mut self,
        path: &'static str,
        name: &str,
        arguments: &[Value],
    ) -> CompileResult<Value> {
        let Symbol::Function(id) = self.library_symbol(path, name)? else {
            unreachable!("{name} is a function")
        };
        let results = self.instances[id].signature.results.clone();
        self.emit_call(Prepared { callee: Callee::Declared(id), arguments: arguments.to_vec(), results })
    }

    fn emit_call(&mut self, Prepared { callee, arguments, results }: Prepared) -> CompileResult<Value> {
        if let Callee::Declared(id) = callee
            && let Some(value) = self.inline(id, &arguments)?
        {
            return Ok(value);
        }
        self.emit_transfer(
            callee,
            &arguments,
            |function| Instr::Call { function },
            |function| Instr::CallValue { function },
        )?;
        let mut found = Vec::new();
        for (place, of) in results.into_iter().enumerate() {
            let from = self.builder.argument_slot(place);
            found.push((self.emit_reg(of, |to| Instr::Copy { to, from })?, of));
        }
        Ok(Value::results(found))
    }

    /// Passes the arguments, and emits the instruction for a known function or that for a function value.
    fn emit_transfer(
        &mut self,
        callee: Callee,
        arguments: &[Value],
        known: fn(u32) -> Instr,
        value: fn(Reg) -> Instr,
    ) -> CompileResult {
        let (instr, captures) = match callee {
            Callee::Declared(id) => (known(self.function_number(id)), Vec::new()),
            Callee::Literal(function, captures) => (known(function), captures),
            Callee::Value(function) => (value(function), Vec::new()),
        };
        self.pass_arguments(arguments, &captures)?;
        self.emit(instr);
        Ok(())
    }

    /// Copies the arguments and the captured variables into the argument area.
    pub(crate) fn pass_arguments(&mut self, arguments: &[Value], captures: &[Reg]) -> CompileResult {
        // Another goroutine may run while a struct is copied, so the area is filled only afterwards.
        let mut regs = Vec::new();
        for value in arguments {
            let small = matches!(value.as_constant(), Some(it) if !matches!(it, Constant::Text(_)));
            regs.push(if small { None } else { Some(self.owned_reg(value)?) });
        }
        for (place, reg) in regs.into_iter().chain(captures.iter().copied().map(Some)).enumerate() {
            let to = self.builder.argument_slot(place);
            match (reg, arguments.get(place)) {
                (Some(from), _) => self.emit(Instr::Copy { to, from }),
                (None, Some(Value { of, operand: Operand::Constant(it) })) => self.load_constant(to, it, *of),
                _ => unreachable!("an argument is in a register or is a constant"),
            }
        }
        Ok(())
    }

    // --- evaluating the function and the arguments ----------------------------------------------------

    fn prepare(&mut self, call: &Call, it: &Expr) -> CompileResult<Prepared> {
        self.hoist([&call.callee].into_iter().chain(&call.arguments))?;
        let (mut terms, mut receiver) = (None, None);
        let (callee, signature) = if let Kind::Function(_) = call.callee.ungrouped().kind {
            let (number, signature, captures) = self.literal(call.callee.ungrouped())?;
            (Callee::Literal(number, captures), signature)
        } else {
            let mut term = self.term(&call.callee)?;
            if let Term::Generic(function, given) = term {
                let arguments = terms.insert(self.argument_terms(call)?);
                let types: Vec<Ty> = arguments
                    .iter()
                    .map(|it| if let Term::Value(it) = &it.0 { it.of } else { NIL })
                    .collect();
                let mut state = Inference::new(function, &given);
                self.unify_arguments(&mut state, &types, call.spreads);
                term = Term::Function(self.instantiate(state, it.at)?, None);
            }
            if let Term::Function(id, value) = term {
                receiver = value;
                (Callee::Declared(id), self.instances[id].signature.clone())
            } else {
                let value = self.single_value(term, &call.callee, None)?;
                let Form::Function(signature) = self.types.form(value.of).clone() else {
                    return self.invalid(
                        "invalid operation: cannot call non-function",
                        &value,
                        &call.callee,
                        "",
                    );
                };
                (Callee::Value(self.reg(&value)?), signature)
            }
        };
        let terms = terms.map_or_else(|| self.argument_terms(call), Ok)?;
        let mut arguments = self.match_parameters(&signature, terms, call, it)?;
        arguments.splice(..0, receiver);
        Ok(Prepared { callee, arguments, results: signature.results })
    }

    /// Evaluates the arguments to values, except for generic functions whose type arguments are still open. In
    /// `f(g())`, all results of `g` become the arguments.
    fn argument_terms<'e>(&mut self, call: &'e Call) -> CompileResult<Vec<(Term<'a>, &'e Expr)>> {
        let mut found = Vec::new();
        for argument in &call.arguments {
            match self.term(argument)? {
                Term::Generic(function, given) if given.len() < function.generics.len() => {
                    found.push((Term::Generic(function, given), argument));
                }
                Term::Value(value) if call.arguments.len() == 1 && value != Value::nothing() => {
                    found.extend(value.spread().into_iter().map(|it| (Term::Value(it), argument)));
                }
                term => found.push((Term::Value(self.single_value(term, argument, None)?), argument)),
            }
        }
        Ok(found)
    }

    /// Evaluates the arguments of a built-in function, which checks their types itself.
    pub(crate) fn plain_arguments<'e>(&mut self, call: &'e Call) -> CompileResult<Vec<Argument<'e>>> {
        self.hoist(&call.arguments)?;
        let terms = self.argument_terms(call)?;
        terms.into_iter().map(|(term, expr)| Ok((self.single_value(term, expr, None)?, expr))).collect()
    }

    /// Converts the arguments to the types of the parameters, and packs variadic ones into a slice.
    fn match_parameters(
        &mut self,
        signature: &Signature,
        given: Vec<(Term<'a>, &Expr)>,
        call: &Call,
        it: &Expr,
    ) -> CompileResult<Vec<Value>> {
        let (wanted, callee) = (&signature.parameters, || show(&call.callee));
        if call.spreads && !signature.variadic {
            return error(it.at, format!("cannot use ... in call to non-variadic {}", callee()));
        }
        let packs = signature.variadic && !call.spreads;
        let fixed = wanted.len() - usize::from(packs);
        if given.len() < fixed || given.len() > fixed && !packs {
            let many = if given.len() < fixed { "not enough" } else { "too many" };
            let name = |of: &Ty| self.types.name(*of).trim_start_matches("untyped ");
            let have: Vec<&str> = given
                .iter()
                .map(|it| if let Term::Value(it) = &it.0 { name(&it.of) } else { "func" })
                .collect();
            let (have, want) = (have.join(", "), wanted.iter().map(name).collect::<Vec<_>>().join(", "));
            return error(
                it.at,
                format!("{many} arguments in call to {}: have ({have}), want ({want})", callee()),
            );
        }
        let inner = if packs { self.types.components(wanted[fixed])[0] } else { NIL };
        let mut found = Vec::new();
        for (index, (term, expr)) in given.into_iter().enumerate() {
            let want = if index < fixed { wanted[index] } else { inner };
            let value = self.single_value(term, expr, Some(want))?;
            found.push(self.coerce(value, want, expr, "argument")?);
        }
        if packs {
            let rest = found.split_off(fixed);
            found.push(if rest.is_empty() {
                Value::constant(wanted[fixed], Constant::Nil)
            } else {
                self.slice_of(inner, &rest)?
            });
        }
        Ok(found)
    }

    // --- go and defer ---------------------------------------------------------------------------------

    /// Compiles `go f(x)` or `defer f(x)`. The function and the arguments are evaluated immediately.
    pub(crate) fn go_or_defer(&mut self, mode: CallMode, it: &Expr) -> CompileResult {
        let Kind::Call(call) = &it.kind else { return error(it.at, "expression must be function call") };
        let (callee, arguments) = match self.symbol(call.callee.ungrouped())? {
            Some(Symbol::BuiltIn(name)) => self.wrap_built_in(name, call, it)?,
            _ if self.is_type(&call.callee)? => return error(it.at, "expression must be function call"),
            _ => self.prepare(call, it).map(|it| (it.callee, it.arguments))?,
        };
        match mode {
            CallMode::InGoroutine => self.emit_transfer(
                callee,
                &arguments,
                |function| Instr::Go { function },
                |function| Instr::GoValue { function },
            ),
            CallMode::Deferred => self.emit_transfer(
                callee,
                &arguments,
                |function| Instr::Defer { function },
                |function| Instr::DeferValue { function },
            ),
        }
    }

    /// Builds a function that calls a built-in function, and evaluates the arguments for it.
    fn wrap_built_in(
        &mut self,
        name: &'static str,
        call: &Call,
        it: &Expr,
    ) -> CompileResult<(Callee, Vec<Value>)> {
        if !matches!(name, "clear" | "close" | "copy" | "delete" | "panic" | "recover") {
            return error(it.at, format!("go or defer discards result of {}", show(it)));
        }
        let mut arguments = self.plain_arguments(call)?;
        let mut passed = Vec::new();
        for (value, expr) in arguments.iter_mut().filter(|it| it.0.as_constant().is_none()) {
            let typed = self.typed(value.clone(), expr, "argument")?;
            *value = Value::fresh(typed.of, passed.len() as Reg);
            passed.push(typed);
        }
        let (number, types): (_, Vec<Ty>) = (self.new_function(), passed.iter().map(|it| it.of).collect());
        self.build(number, name, it.at, |compiler| {
            compiler.parameter_values(&types)?;
            if name == "recover" {
                compiler.warn(it.at, "recover stops a panic only if a deferred function calls it");
                compiler.emit(Instr::Recover { to: NO_REG });
            } else {
                compiler.built_in_with(name, &arguments, it)?;
            }
            compiler.emit(Instr::Return);
            Ok(())
        })?;
        Ok((Callee::Literal(number, Vec::new()), passed))
    }
}
