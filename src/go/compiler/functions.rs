//! Code generation for functions: declarations, parameters, results, closures and local variables.
use super::builder::Local;
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::generics::{Bindings, bind};
use super::library::{in_library, package_name, package_of};
use super::scope::Symbol;
use super::statements::Target;
use super::syntax::{self, Block, Expr, Function, Kind, Name, Parameter};
use super::terminating::{defers, is_terminating};
use super::types::{Form, Signature, Ty};
use super::value::Value;
use crate::runtime::{Instr, Kind as Word, Reg};

/// An index into `Compiler::instances`.
pub(crate) type FunctionId = usize;

/// Maximum number of declared functions in use. Each instantiation of a generic function counts.
const MAX_INSTANCES: usize = 30_000;

/// A declared function or method, with its type arguments if it is generic.
pub(crate) struct Instance<'a> {
    pub(crate) syntax: &'a Function,
    bindings: Bindings,
    /// The name in reports, such as `worker` or `(*Server).Get`.
    pub(crate) name: String,
    pub(crate) receiver: Option<Ty>,
    /// The signature without the receiver.
    pub(crate) signature: Signature,
    /// The index in the program, once some code refers to it.
    number: Option<u32>,
}

impl Instance<'_> {
    /// Returns the types of the receiver and the parameters.
    pub(crate) fn all_parameters(&self) -> Vec<Ty> {
        self.receiver.iter().chain(&self.signature.parameters).copied().collect()
    }
}

impl<'a> Compiler<'a> {
    // --- declared functions ---------------------------------------------------------------------------

    /// Returns a function with these type arguments. Those of a method are the ones of its receiver's type.
    pub(crate) fn instance(&mut self, syntax: &'a Function, arguments: Vec<Ty>) -> CompileResult<FunctionId> {
        let (at, text) = (syntax.name.at, &syntax.name.text);
        if let Some(id) = self.instance_ids.get(&(at, arguments.clone())) {
            return Ok(*id);
        }
        self.check_instantiation(&arguments, at)?;
        if self.instances.len() >= MAX_INSTANCES {
            return error(
                at,
                format!("the program has more than {MAX_INSTANCES} functions, or an instantiation cycle"),
            );
        }
        let bindings = match &syntax.receiver {
            Some(it) => it
                .receiver_type()
                .2
                .iter()
                .map(|it| syntax::show(it).into())
                .zip(arguments.iter().copied())
                .collect(),
            None => bind(&syntax.generics, &arguments),
        };
        let (receiver, signature) = self.within(&syntax.name, bindings.clone(), |compiler| {
            // A receiver may leave type parameters blank, so its type is not read from the text.
            let receiver =
                syntax.receiver.as_ref().map(|it| compiler.receiver_type(it, &arguments)).transpose()?;
            Ok((receiver, compiler.signature(&syntax.signature)?))
        })?;
        if let Some(of) = receiver
            && let Form::Struct(fields) = self.types.form(self.types.pointee(of).unwrap_or(of))
            && fields.iter().any(|it| it.name == *text && &**text != "_" && !it.hidden)
        {
            return error(at, format!("field and method with the same name {text}"));
        }
        let name = match receiver {
            Some(of) => format!("({}).{text}", self.types.name(of)),
            None if in_library(at) => format!("{}.{text}", package_name(package_of(at))),
            None => text.to_string(),
        };
        self.instances.push(Instance { syntax, bindings, name, receiver, signature, number: None });
        self.instance_ids.insert((at, arguments), self.instances.len() - 1);
        Ok(self.instances.len() - 1)
    }

    fn receiver_type(&mut self, it: &Parameter, arguments: &[Ty]) -> CompileResult<Ty> {
        let (pointer, name, parameters) = it.receiver_type();
        let base = match self.symbol(name)? {
            Some(Symbol::GenericType(declaration))
                if parameters.len() == arguments.len() && !arguments.is_empty() =>
            {
                self.named_type(declaration, arguments.to_vec())?
            }
            _ => self.type_of(name)?,
        };
        let local = self
            .named
            .origins
            .get(&base)
            .is_some_and(|origin| package_of(origin.0.name.at) == package_of(name.at));
        if !local || self.types.is_interface(base) || self.types.pointee(base).is_some() {
            return error(name.at, format!("invalid receiver type {}", self.types.name(base)));
        }
        Ok(if pointer { self.types.of(Form::Pointer(base)) } else { base })
    }

    /// Returns a function or method, or `None` if it is generic.
    pub(crate) fn plain_instance(&mut self, it: &'a Function) -> CompileResult<Option<FunctionId>> {
        let generic = !it.generics.is_empty()
            || it.receiver.as_ref().is_some_and(|it| !it.receiver_type().2.is_empty());
        (!generic).then(|| self.instance(it, Vec::new())).transpose()
    }

    /// Returns the index of a function in the program, and queues it for compilation if it is new.
    pub(crate) fn function_number(&mut self, id: FunctionId) -> u32 {
        if let Some(number) = self.instances[id].number {
            return number;
        }
        let number = self.new_function();
        self.instances[id].number = Some(number);
        self.queue.push_back(id);
        number
    }

    pub(crate) fn compile_instance(&mut self, id: FunctionId) -> CompileResult {
        let number = self.function_number(id);
        let instance = &self.instances[id];
        let (syntax, name, types) = (instance.syntax, instance.name.clone(), instance.all_parameters());
        let results = instance.signature.results.clone();
        self.within(&syntax.name, instance.bindings.clone(), |compiler| {
            compiler.build(number, &name, syntax.name.at, |compiler| {
                let Some(body) = &syntax.body else { return compiler.intrinsic_body(id) };
                let names = syntax.receiver.iter().chain(&syntax.signature.parameters);
                let given = compiler.parameter_values(&types)?;
                compiler.function_body(names.zip(given).collect(), (&syntax.signature.results, results), body)
            })
        })
    }

    /// Returns a declared function as a value, or a method that is bound to its receiver.
    pub(crate) fn function_value(
        &mut self,
        id: FunctionId,
        receiver: Option<&Value>,
    ) -> CompileResult<Value> {
        let (syntax, signature) = (self.instances[id].syntax, self.instances[id].signature.clone());
        let (number, captures) = match receiver {
            Some(it) => (self.bound_method(it.of, &syntax.name.text)?, vec![self.owned_reg(it)?]),
            None => (self.function_number(id), Vec::new()),
        };
        self.closure(number, signature, &captures)
    }

    // --- bodies ---------------------------------------------------------------------------------------

    /// Allocates the first registers of the current function for parameters of these types.
    pub(crate) fn parameter_values(&mut self, types: &[Ty]) -> CompileResult<Vec<Value>> {
        self.builder.function.parameters = self.short(types.len(), "parameters")?;
        types.iter().map(|of| Ok(Value::fresh(*of, self.builder.fresh(self.types.kind(*of))?))).collect()
    }

    fn function_body(
        &mut self,
        parameters: Vec<(&Parameter, Value)>,
        (written, results): (&[Parameter], Vec<Ty>),
        body: &Block,
    ) -> CompileResult {
        self.builder.defers = defers(&body.statements);
        for (parameter, value) in parameters {
            match &parameter.name {
                Some(name) if self.needs_box(name.at, value.of) => {
                    self.declare(name, value.of, Some(&value))?
                }
                Some(name) => {
                    let reg = self.reg(&value)?;
                    self.local(name.at, Local { reg, of: value.of, boxed: false });
                }
                None => {}
            }
        }
        self.declare_results(written, &results)?;
        self.builder.results = results;
        self.block(body)?;
        self.set_position(body.end);
        match (is_terminating(&body.statements), written) {
            (false, [_, ..]) => error(body.end, "missing return"),
            (true, _) if !self.builder.defers => {
                // Jumps out of branches that never finish may still lead here.
                self.emit(Instr::Return);
                Ok(())
            }
            _ => self.emit_epilogue(),
        }
    }

    /// Declares the result variables. Named results are always variables. Unnamed results are too if the
    /// function defers calls, because these run between evaluating the results and returning.
    fn declare_results(&mut self, written: &[Parameter], types: &[Ty]) -> CompileResult {
        for (result, of) in written.iter().zip(types.iter().copied()) {
            let local = match &result.name {
                Some(name) if &*name.text != "_" => {
                    self.declare(name, of, None)?;
                    self.builder.locals[&name.at]
                }
                None if !self.builder.defers => continue,
                _ => {
                    let reg = self.builder.register(self.types.kind(of))?;
                    self.zero(reg, of, "result", result.of.at)?;
                    Local { reg, of, boxed: false }
                }
            };
            self.builder.result_variables.push(local);
            self.builder.named_results = result.name.is_some();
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
        let mut values = Vec::new();
        for it in self.builder.result_variables.clone() {
            values.push(self.read(&self.local_place(it))?);
        }
        self.emit_return(&values)
    }

    /// Moves the results into the function's first registers, and returns.
    pub(crate) fn emit_return(&mut self, values: &[Value]) -> CompileResult {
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
        if !(exprs.is_empty() && self.builder.named_results) {
            let targets: Vec<Target> = self.builder.results.iter().map(|it| (None, Some(*it))).collect();
            let values = self.values(exprs, &targets, at, "return statement")?;
            let values = self.assignable(values, &targets, "return statement")?;
            if !self.builder.defers && !self.builder.named_results {
                return self.emit_return(&values);
            }
            for (value, variable) in values.iter().zip(self.builder.result_variables.clone()) {
                self.write(&self.local_place(variable), value)?;
            }
        }
        if !self.builder.defers {
            return self.emit_epilogue();
        }
        let jump = self.builder.jump(Instr::Jump { to: 0 });
        self.builder.returns.push(jump);
        Ok(())
    }

    // --- function literals ----------------------------------------------------------------------------

    /// Compiles a function literal. Returns its index, its signature and the registers of its captured
    /// variables.
    pub(crate) fn literal(&mut self, it: &Expr) -> CompileResult<(u32, Signature, Vec<Reg>)> {
        let Kind::Function(inner) = &it.kind else { unreachable!("expected a function literal") };
        let (written, body) = &**inner;
        let signature = self.signature(written)?;
        let captured = self.resolved(it.at).captures.get(&it.at).into_iter().flatten();
        let captures: Vec<(u32, Local)> =
            captured.filter_map(|at| Some((*at, *self.builder.locals.get(at)?))).collect();
        self.builder.inner += 1;
        let (number, name) =
            (self.new_function(), format!("{}.func{}", self.builder.function.name, self.builder.inner));
        self.build(number, &name, it.at, |compiler| {
            let given = compiler.parameter_values(&signature.parameters)?;
            for (declared, outer) in &captures {
                let kind = if outer.boxed { Word::Reference } else { compiler.types.kind(outer.of) };
                let reg = compiler.builder.fresh(kind)?;
                compiler.local(*declared, Local { reg, ..*outer });
            }
            compiler.builder.function.captures = captures.len() as u16;
            let parameters = written.parameters.iter().zip(given).collect();
            compiler.function_body(parameters, (&written.results, signature.results.clone()), body)
        })?;
        Ok((number, signature, captures.into_iter().map(|it| it.1.reg).collect()))
    }

    /// Emits code that creates a function value.
    pub(crate) fn closure(
        &mut self,
        function: u32,
        signature: Signature,
        captures: &[Reg],
    ) -> CompileResult<Value> {
        self.pass_arguments(&[], captures)?;
        let of = self.types.of(Form::Function(signature));
        self.emit_value(of, |to| Instr::Closure { to, function })
    }

    // --- variables ------------------------------------------------------------------------------------

    /// Returns `true` if the variable declared at source offset `declared` escapes, and so needs a heap cell
    /// instead of a register. Returns `false` for structs, arrays and locks, which are always on the heap.
    fn needs_box(&self, declared: u32, of: Ty) -> bool {
        let variable = self.resolved(declared).variables.get(&declared).filter(|_| !self.types.is_box(of));
        let Some(variable) = variable else { return false };
        let mut methods = self.declared_methods(of).into_iter().flat_map(|it| it.values());
        let by_pointer = methods.any(|it| it.receiver.as_ref().is_some_and(|it| it.receiver_type().0));
        variable.has_methods_called && by_pointer || variable.is_boxed(self.shares_loop_variables(declared))
    }

    /// Declares a local variable, initialized with `value` or with its zero value.
    pub(crate) fn declare(&mut self, name: &Name, of: Ty, value: Option<&Value>) -> CompileResult {
        if &*name.text == "_" {
            return Ok(());
        }
        self.builder.labels.declare_variable();
        let (from, boxed) = (value.map(|it| self.owned_reg(it)).transpose()?, self.needs_box(name.at, of));
        let reg = self.builder.scoped(if boxed { Word::Reference } else { self.types.kind(of) })?;
        if boxed {
            let site = self.site(&name.text, name.at, of)?;
            self.emit(Instr::New { to: reg, site });
        }
        match (from, boxed) {
            (Some(from), true) => self.emit(Instr::Store { into: reg, place: 0, from }),
            (Some(from), false) => self.builder.copy(reg, from),
            (None, true) => {}
            (None, false) => self.zero(reg, of, &name.text, name.at)?,
        }
        self.local(name.at, Local { reg, of, boxed });
        Ok(())
    }

    /// Loads the zero value of a type into register `to`.
    pub(crate) fn zero(&mut self, to: Reg, of: Ty, name: &str, at: u32) -> CompileResult {
        let instr = if self.types.is_box(of) {
            Instr::New { to, site: self.site(name, at, of)? }
        } else {
            Instr::Int { to, value: 0 }
        };
        self.emit(instr);
        Ok(())
    }
}
