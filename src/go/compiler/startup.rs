//! The start of a program: global variables, the order of their initialization, `init` functions, and the
//! call of `main` or of the test functions.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::library::{GENERATED, MAIN, ONE_FILE, in_library};
use super::scope::Symbol;
use super::syntax::{Declaration, Function, Name, Variables};
use super::types::{Form, Signature, TEXT, Ty};
use super::value::Value;
use crate::runtime::Instr;

/// The function that initializes one global variable, or several from one call.
pub(crate) struct Initializer {
    /// The first of the variables.
    name: Name,
    globals: Vec<u32>,
    /// `None` for a variable without an initial value, which still has its place in the order.
    function: Option<u32>,
}

impl<'a> Compiler<'a> {
    /// Declares variable number `index` of a package-level declaration, and compiles its initializer.
    pub(crate) fn global(&mut self, it: &Variables, index: usize) -> CompileResult<Symbol<'a>> {
        let outer = std::mem::take(&mut self.named.depth);
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        let (names, exprs) = match it.values.len() {
            0 => (&it.names[index..=index], &[][..]),
            count if count == it.names.len() => (&it.names[index..=index], &it.values[index..=index]),
            _ => (&it.names[..], &it.values[..]),
        };
        match (of, exprs) {
            (None, []) => return error(names[0].at, "a variable needs a type or a value"),
            (Some(of), []) => {
                let globals = vec![self.declare_global(&names[0], of)?];
                self.initializers.push(Initializer { name: names[0].clone(), globals, function: None });
            }
            _ => {
                let (function, mut globals) = (self.new_function(), Vec::new());
                self.build(function, "init", names[0].at, |compiler| {
                    for (name, value) in names.iter().zip(compiler.initial_values(names, of, exprs)?) {
                        let index = compiler.declare_global(name, value.of)?;
                        let place = compiler.global_place(index, value.of)?;
                        compiler.write(&place, &value)?;
                        globals.push(index);
                    }
                    compiler.emit(Instr::Return);
                    Ok(())
                })?;
                self.initializers.push(Initializer {
                    name: names[0].clone(),
                    globals,
                    function: Some(function),
                });
            }
        }
        self.named.depth = outer;
        Ok(self.symbols[&it.names[index].at].clone())
    }

    fn declare_global(&mut self, name: &Name, of: Ty) -> CompileResult<u32> {
        let (site, index) = (self.site(&name.text, name.at, of)?, self.program.globals.len() as u32);
        self.program.globals.push(site);
        self.symbols.insert(name.at, Symbol::Global(index, of));
        Ok(index)
    }

    /// Returns the initializers in the order of the Go specification: next comes the earliest one that depends
    /// on no uninitialized variable. Those of library packages come first.
    fn initialization_order(&mut self) -> CompileResult<Vec<u32>> {
        self.initializers.sort_by_key(|it| (!in_library(it.name.at), it.name.at));
        let mut owners = SortedMap::new();
        for (index, it) in self.initializers.iter().enumerate() {
            owners.extend(it.globals.iter().map(|global| (*global, index)));
        }
        let count = self.initializers.len();
        let (mut missing, mut dependents) = (vec![0; count], vec![Vec::new(); count]);
        let references: Vec<_> = self.program.functions.iter().map(|it| references(&it.code)).collect();
        let mut cycles = Vec::new();
        for (index, it) in self.initializers.iter().enumerate() {
            let Some(function) = it.function else { continue };
            let (callees, direct) = &references[function as usize];
            let indirect = globals_used(&references, callees.iter().copied().collect());
            if indirect.iter().any(|global| it.globals.contains(global)) {
                cycles.push(it.name.clone());
            }
            let needed: SortedSet<usize> =
                direct.iter().chain(&indirect).filter_map(|it| owners.get(it).copied()).collect();
            // Every initializer refers to its own variables, to store them.
            for other in needed.into_iter().filter(|other| *other != index) {
                missing[index] += 1;
                dependents[other].push(index);
            }
        }
        for name in cycles {
            self.warn(name.at, &format!("initialization cycle: {} refers to itself", name.text));
        }
        let mut ready: SortedSet<usize> = (0..count).filter(|it| missing[*it] == 0).collect();
        let mut order = Vec::new();
        while let Some(next) = ready.iter().next().copied() {
            ready.remove(&next);
            order.extend(self.initializers[next].function);
            for other in &dependents[next] {
                missing[*other] -= 1;
                ready.extend((missing[*other] == 0).then_some(*other));
            }
        }
        match missing.iter().position(|it| *it > 0).map(|it| &self.initializers[it].name) {
            Some(name) => error(
                name.at,
                format!("initialization cycle: {} depends on variables that refer to each other", name.text),
            ),
            None => Ok(order),
        }
    }

    /// Returns the functions of the user's file that are not methods.
    fn plain_functions(&self) -> impl Iterator<Item = &'a Function> + use<'a> {
        self.source.file.declarations.iter().filter_map(|it| match it {
            Declaration::Function(it) if it.receiver.is_none() => Some(it),
            _ => None,
        })
    }

    /// Returns the index of `main` or of an `init` function.
    fn niladic(&mut self, it: &'a Function) -> CompileResult<u32> {
        match self.plain_instance(it)? {
            Some(id) if self.instances[id].signature == Signature::default() => Ok(self.function_number(id)),
            _ => error(
                it.name.at,
                format!("func {} must have no arguments and no return values", it.name.text),
            ),
        }
    }

    /// Returns the index of `main`, or of a function that runs the tests if there is no `main`, and the offset
    /// at which it ends.
    pub(crate) fn main_function(&mut self) -> CompileResult<(u32, u32)> {
        let end = |it: &Function| it.body.as_ref().map_or(0, |it| it.end);
        if let Some(main) = self.plain_functions().find(|it| &*it.name.text == "main") {
            return Ok((self.niladic(main)?, end(main)));
        }
        let is_test = |it: &&Function| {
            it.name.text.strip_prefix("Test").is_some_and(|it| !it.starts_with(char::is_lowercase))
        };
        let tests: Vec<&Function> = self.plain_functions().filter(is_test).collect();
        let Some(last) = tests.last() else {
            return error(0, format!("function main is undeclared in the main package{ONE_FILE}"));
        };
        let number = self.new_function();
        self.build(number, "main", GENERATED, |compiler| compiler.emit_tests(&tests))?;
        Ok((number, end(last)))
    }

    fn emit_tests(&mut self, tests: &[&'a Function]) -> CompileResult {
        let Symbol::Type(state) = self.library_symbol("testing", "T")? else { unreachable!("T is a type") };
        let wanted =
            Signature { parameters: vec![self.types.of(Form::Pointer(state))], ..Signature::default() };
        let (mut names, mut functions) = (Vec::new(), Vec::new());
        for Function { name, .. } in tests {
            match self.package_member(MAIN, &name.text)? {
                Some(Symbol::Function(id)) if self.instances[id].signature == wanted => {
                    functions.push(self.function_value(id, None)?);
                }
                _ => {
                    return error(
                        name.at,
                        format!("wrong signature for {0}, must be: func {0}(t *testing.T)", name.text),
                    );
                }
            }
            names.push(Value::constant(TEXT, Constant::Text(Arc::from(name.text.as_bytes()))));
        }
        let of = self.types.of(Form::Function(wanted));
        let arguments = [self.slice_of(TEXT, &names)?, self.slice_of(of, &functions)?];
        self.call_library("testing", "runTests", &arguments)?;
        self.emit(Instr::Return);
        Ok(())
    }

    /// Builds function 0, which initializes the packages and calls `main`.
    pub(crate) fn emit_entry_point(&mut self, (main, end): (u32, u32)) -> CompileResult {
        let mut functions = self.initialization_order()?;
        for it in self.plain_functions().filter(|it| &*it.name.text == "init") {
            functions.push(self.niladic(it)?);
        }
        self.build(0, "main", 0, |compiler| {
            functions.into_iter().for_each(|function| compiler.emit(Instr::Call { function }));
            compiler.set_position(end);
            compiler.emit(Instr::Call { function: main });
            compiler.emit(Instr::Return);
            Ok(())
        })
    }
}

/// Returns the functions and the global variables that some code refers to.
fn references(code: &[Instr]) -> (SortedSet<u32>, SortedSet<u32>) {
    let (mut functions, mut globals) = (Vec::new(), Vec::new());
    for instr in code {
        match *instr {
            Instr::Global { index, .. } => globals.push(index),
            Instr::Call { function }
            | Instr::TailCall { function }
            | Instr::Closure { function, .. }
            | Instr::Go { function }
            | Instr::Defer { function } => functions.push(function),
            _ => {}
        }
    }
    (functions.into_iter().collect(), globals.into_iter().collect())
}

/// Returns the global variables that some functions refer to, directly or through other functions.
fn globals_used(references: &[(SortedSet<u32>, SortedSet<u32>)], mut worklist: Vec<u32>) -> Vec<u32> {
    let (mut seen, mut found) = (vec![false; references.len()], Vec::new());
    while let Some(function) = worklist.pop() {
        if !std::mem::replace(&mut seen[function as usize], true) {
            let (functions, globals) = &references[function as usize];
            worklist.extend(functions.iter());
            found.extend(globals.iter());
        }
    }
    found
}
