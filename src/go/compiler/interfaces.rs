//! Interfaces: conversions to them, type assertions, method tables, and the wrappers that turn methods into
//! function values.
//!
//! An interface value holds its dynamic type, and the runtime finds methods in that type's table. A table
//! entry is compiled only if the program calls its selector through some interface.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::library::GENERATED;
use super::selectors::{Member, Selection};
use super::syntax::{Expr, Name, show};
use super::types::{BOOL, Form, Interface, Signature, Ty};
use super::value::Value;
use crate::runtime::{Instr, Method, Reg, Selector};

/// The data from which `Program::methods` is built.
#[derive(Default)]
pub(crate) struct MethodTables {
    /// The index of each selector in `Program::selectors`, by name and function type.
    selectors: SortedMap<(Arc<str>, Ty), u16>,
    /// The selectors that some code calls through an interface.
    called: SortedSet<u16>,
    /// The types that need a table: those of values in interfaces, and interfaces that assertions test for.
    types: SortedSet<Ty>,
    /// The functions that take a receiver of some type as their captured variable, by type and method name.
    bound: SortedMap<(Ty, Arc<str>), u32>,
}

impl MethodTables {
    pub(crate) fn add_dynamic_type(&mut self, of: Ty) {
        self.types.insert(of);
    }

    /// Returns a number that grows whenever something is added.
    fn size(&self) -> usize {
        self.selectors.len() + self.called.len() + self.types.len() + self.bound.len()
    }
}

impl Compiler<'_> {
    /// Returns the reason why a type lacks a method of an interface, or `None` if it has them all.
    pub(crate) fn missing_method(&mut self, of: Ty, interface: &Interface) -> CompileResult<Option<String>> {
        for (name, wanted) in &interface.methods {
            let selection = self.select(of, name, true)?;
            let found = selection.as_ref().and_then(|it| self.method_type(of, it));
            return Ok(Some(match (found, selection.map(|it| it.member)) {
                (Some(found), _) if found == *wanted => continue,
                (Some(_), _) => format!("wrong type for method {name}"),
                (None, Some(Member::Method(_))) => format!("method {name} has pointer receiver"),
                _ if self.is_library_type(self.types.pointee(of).unwrap_or(of)) => {
                    format!("method {name} is missing or not supported")
                }
                _ => format!("missing method {name}{}", self.other_file_hint(of)),
            }));
        }
        Ok(None)
    }

    /// Like `missing_method`, but returns the whole sentence. `want` must be an interface type.
    fn not_implemented(&mut self, of: Ty, want: Ty) -> CompileResult<Option<String>> {
        let Form::Interface(interface) = self.types.form(want).clone() else { return Ok(None) };
        let reason = self.missing_method(of, &interface)?;
        Ok(reason
            .map(|it| format!("{} does not implement {} ({it})", self.types.name(of), self.types.name(want))))
    }

    /// Returns `true` if typed values of type `from` are assignable to `to`.
    pub(crate) fn accepts(&mut self, to: Ty, from: Ty) -> CompileResult<bool> {
        Ok(self.is_assignable(from, to)
            || self.types.is_interface(to) && self.not_implemented(from, to)?.is_none())
    }

    /// Converts a typed value to the interface type `want`.
    pub(crate) fn interface_value(
        &mut self,
        value: Value,
        want: Ty,
        of: &Expr,
        context: &str,
    ) -> CompileResult<Value> {
        if let Some(problem) = self.not_implemented(value.of, want)? {
            let rest = format!(" as {} value in {context}: {problem}", self.types.name(want));
            return self.invalid("cannot use", &value, of, &rest);
        }
        if self.types.is_interface(value.of) {
            return Ok(Value { of: want, ..value });
        }
        self.tables.add_dynamic_type(value.of);
        let (from, of) = (self.owned_reg(&value)?, self.short(value.of, "types")?);
        self.emit_value(want, |to| Instr::Any { to, from, of })
    }

    // --- type assertions ------------------------------------------------------------------------------

    /// Compiles the operand of a type assertion or a type switch.
    pub(crate) fn interface_operand(&mut self, it: &Expr) -> CompileResult<Value> {
        let value = self.expr(it)?;
        if !self.types.is_interface(value.of) {
            return self.invalid("invalid operation:", &value, it, " is not an interface");
        }
        Ok(value)
    }

    /// Tests whether an interface value has the type `to`. Returns the value as that type, or else its zero
    /// value, and the register of the comma-ok flag.
    pub(crate) fn assert(&mut self, value: &Value, to: &Expr) -> CompileResult<(Value, Reg)> {
        let wanted = self.type_of(to)?;
        let (from, of) = (self.reg(value)?, self.short(wanted, "types")?);
        if self.types.is_interface(wanted) {
            self.tables.add_dynamic_type(wanted);
            let is = self.emit_reg(BOOL, |to| Instr::Implements { to, from, of })?;
            let to = self.emit_reg(wanted, |to| Instr::Copy { to, from })?;
            let jump = self.builder.jump(Instr::JumpIf { is, to: 0 });
            self.emit(Instr::Int { to, value: 0 });
            self.builder.patch_here([jump]);
            return Ok((Value::aliased(wanted, to), is));
        }
        // In a generic function, an assertion may be impossible for some type arguments only.
        if let Some(problem) = self.not_implemented(wanted, value.of)?.filter(|_| self.bindings.is_empty()) {
            return error(to.at, format!("impossible type assertion: {problem}"));
        }
        let to = self.emit_reg(wanted, |to| Instr::Is { to, from, of })?;
        self.with_flag(to, wanted)
    }

    /// Compiles `of.(to)`, which panics if the type differs.
    pub(crate) fn assert_one(&mut self, of: &Expr, to: &Expr) -> CompileResult<Value> {
        let operand = self.interface_operand(of)?;
        let (found, is) = self.assert(&operand, to)?;
        let jump = self.builder.jump(Instr::JumpIf { is, to: 0 });
        let (from, wanted) = (self.short(operand.of, "types")?, self.short(found.of, "types")?);
        let value = self.reg(&operand)?;
        self.emit(Instr::AssertionFailed { value, from, wanted });
        self.builder.patch_here([jump]);
        Ok(found)
    }

    // --- method tables --------------------------------------------------------------------------------

    fn selector_index(&mut self, name: &Arc<str>, of: Ty) -> CompileResult<u16> {
        let next = self.short(self.program.selectors.len(), "interface methods")?;
        let index = *self.tables.selectors.entry((Arc::clone(name), of)).or_insert(next);
        if index == next {
            self.program.selectors.push(Selector { name: Arc::clone(name), of });
        }
        Ok(index)
    }

    /// Returns the index of a selector, and makes every method with that name and function type callable.
    pub(crate) fn called_selector(&mut self, name: &Arc<str>, of: Ty) -> CompileResult<u16> {
        let index = self.selector_index(name, of)?;
        self.tables.called.insert(index);
        Ok(index)
    }

    /// Builds `Program::methods` from what is known so far. Returns `true` if that has made more functions or
    /// selectors necessary, so that it must be repeated.
    pub(crate) fn fill_method_tables(&mut self) -> CompileResult<bool> {
        // The library reaches into values, for example to print the elements of a slice with their methods.
        let mut worklist: Vec<Ty> = self.tables.types.iter().copied().collect();
        while let Some(of) = worklist.pop() {
            worklist.extend(self.types.components(of).into_iter().filter(|it| self.tables.types.insert(*it)));
        }
        let before = self.tables.size();
        self.fill_remote_methods(&Vec::from_iter(self.tables.types.iter().copied()))?;
        let names: SortedSet<Arc<str>> = self.tables.selectors.keys().map(|it| Arc::clone(&it.0)).collect();
        let mut tables = Vec::new();
        for of in self.tables.types.clone() {
            tables.push((of, self.method_table(of, &names)?));
        }
        self.program.methods = vec![Vec::new(); self.types.len()];
        for (of, mut table) in tables {
            table.sort_by_key(|it| it.selector);
            self.program.methods[of as usize] = table;
        }
        Ok(self.tables.size() > before || !self.queue.is_empty())
    }

    /// Returns the table of one type. `names` are the names of all selectors.
    fn method_table(&mut self, of: Ty, names: &SortedSet<Arc<str>>) -> CompileResult<Vec<Method>> {
        if let Form::Interface(interface) = self.types.form(of).clone() {
            let required = |it: &(Arc<str>, Ty)| {
                Ok(Method { selector: self.selector_index(&it.0, it.1)?, function: None })
            };
            return interface.methods.iter().map(required).collect();
        }
        let mut table = Vec::new();
        for name in self.method_names(of).iter().filter(|it| names.contains(*it)) {
            let Some(selection) = self.select(of, name, true)? else { continue };
            let key = self.method_type(of, &selection).map(|it| (Arc::clone(name), it));
            let Some(selector) = key.and_then(|it| self.tables.selectors.get(&it).copied()) else { continue };
            let called = self.tables.called.contains(&selector);
            table.push(Method {
                selector,
                function: called.then(|| self.bound_method(of, name)).transpose()?,
            });
        }
        Ok(table)
    }

    // --- wrappers -------------------------------------------------------------------------------------

    /// Returns the function that calls a method of type `of` on its captured variable.
    pub(crate) fn bound_method(&mut self, of: Ty, name: &Arc<str>) -> CompileResult<u32> {
        if let Some(function) = self.tables.bound.get(&(of, Arc::clone(name))) {
            return Ok(*function);
        }
        let selection = self.select(of, name, true)?.expect("the type has the method");
        let (function, _) = self.wrapper(of, &selection, name, true)?;
        self.tables.bound.insert((of, Arc::clone(name)), function);
        Ok(function)
    }

    /// Compiles a method expression such as `(*T).Close`: a function whose first parameter is the receiver.
    pub(crate) fn method_expression(&mut self, kind: Ty, of: &Expr, name: &Name) -> CompileResult<Value> {
        let selection = self.find_member(kind, of, name)?;
        if self.method_type(kind, &selection).is_none() {
            return error(
                name.at,
                format!(
                    "invalid method expression {}.{}: no such method, or it needs a pointer receiver",
                    show(of),
                    name.text
                ),
            );
        }
        let (function, mut signature) = self.wrapper(kind, &selection, &name.text, false)?;
        signature.parameters.insert(0, kind);
        self.closure(function, signature, &[])
    }

    /// Builds a function that passes its arguments on to a method. The receiver is its captured variable if
    /// `bound`, and otherwise its first parameter. Returns its index and the method's signature.
    fn wrapper(
        &mut self,
        of: Ty,
        selection: &Selection,
        name: &Arc<str>,
        bound: bool,
    ) -> CompileResult<(u32, Signature)> {
        let kind = self.method_type(of, selection).expect("the method is in the method set");
        let Form::Function(signature) = self.types.form(kind).clone() else {
            unreachable!("a method is a function")
        };
        let (title, at) = match selection.member {
            Member::Method(id) => (self.instances[id].name.clone(), self.instances[id].syntax.name.at),
            _ => (format!("({}).{name}", self.types.name(of)), GENERATED),
        };
        let number = self.new_function();
        self.build(number, &title, at, |compiler| {
            let mut types = signature.parameters.clone();
            let position = if bound { types.len() } else { 0 };
            types.insert(position, of);
            let mut arguments = compiler.parameter_values(&types)?;
            let function = &mut compiler.builder.function;
            (function.parameters, function.captures) = (function.parameters - u16::from(bound), bound.into());
            let receiver = Value::aliased(of, compiler.reg(&arguments.remove(position))?);
            let instr = match compiler.follow(
                Term::Value(receiver),
                selection,
                &Name { at, text: Arc::clone(name) },
            )? {
                Term::Function(id, receiver) => {
                    arguments.splice(..0, receiver);
                    Instr::TailCall { function: compiler.function_number(id) }
                }
                Term::Value(function) => Instr::TailCallValue { function: compiler.reg(&function)? },
                _ => unreachable!("a method is selected"),
            };
            compiler.pass_arguments(&arguments, &[])?;
            compiler.emit(instr);
            Ok(())
        })?;
        Ok((number, signature))
    }
}
