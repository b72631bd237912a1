//! The state that all parts of the compiler share, and the order of their work.
//!
//! Package-level declarations are resolved when they are first used. Every declaration of the user's file is
//! then used once, so that all of it is checked, while a library package contributes only what is reached.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::builder::{Builder, Local};
use super::diagnostic::{CompileError, CompileResult, error};
use super::functions::{FunctionId, Instance};
use super::generics::Bindings;
use super::interfaces::MethodTables;
use super::library::{self, BUILTIN, MAIN, Source, in_library};
use super::resolve::Resolved;
use super::scope::{Package, Symbol};
use super::startup::Initializer;
use super::syntax::{Declaration, Name};
use super::type_exprs::NamedTypes;
use super::types::{Ty, Types};
use super::value::Value;
use crate::runtime::{Function, Instr, Kind, Program, Reg, Site};

/// Maximum depth of expressions, types and the declarations that they need, which bounds the recursion.
const MAX_DEPTH: u32 = 420;
/// Maximum number of types. Instructions have 16 bits for a type.
const MAX_TYPES: usize = 30_000;
/// Maximum number of instructions in all functions. Each instantiation of a generic function adds its own.
const MAX_INSTRUCTIONS: usize = 1 << 21;

/// The behavior of older versions of Go that a program gets.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dialect {
    /// Whether all iterations of a loop in the user's text share its variables, as before Go 1.22.
    pub(crate) shared_loops: bool,
    /// Whether the channel of a timer is an ordinary buffered channel, as before Go 1.23.
    pub(crate) buffered_timers: bool,
}

/// The state of a compilation.
pub(crate) struct Compiler<'a> {
    pub(crate) source: &'a Source,
    /// The offsets of the newlines in the user's text.
    lines: Vec<u32>,
    pub(crate) types: Types,
    pub(crate) program: Program,
    /// Number of instructions in the finished functions.
    instructions: usize,
    /// The packages in use, by import path.
    pub(crate) packages: SortedMap<&'static str, Package<'a>>,
    /// The meaning of each resolved declaration other than a local variable, by its source offset.
    pub(crate) symbols: SortedMap<u32, Symbol<'a>>,
    /// The package-level declarations that are being resolved.
    pub(crate) resolving: SortedSet<u32>,
    pub(crate) named: NamedTypes<'a>,
    /// The declared functions and methods in use. `instance_ids` finds them by offset and type arguments.
    pub(crate) instances: Vec<Instance<'a>>,
    pub(crate) instance_ids: SortedMap<(u32, Vec<Ty>), FunctionId>,
    /// The functions that have an index in the program, but no code yet.
    pub(crate) queue: VecDeque<FunctionId>,
    pub(crate) tables: MethodTables,
    pub(crate) initializers: Vec<Initializer>,
    /// The type arguments of the generic declaration that is being compiled.
    pub(crate) bindings: Bindings,
    /// The value of `iota`, within a constant declaration.
    pub(crate) iota: Option<i128>,
    depth: u32,
    pub(crate) builder: Builder,
    /// The values of calls that were compiled ahead of their expression, by the address of their syntax node.
    pub(crate) hoisted: SortedMap<usize, Value>,
    pub(crate) dialect: Dialect,
    /// Problems that Go would reject, but whose intent is clear.
    warnings: SortedSet<(u32, String)>,
    /// The library packages that the user's text uses without importing them.
    pub(crate) assumed_imports: SortedSet<&'static str>,
    /// The name that race and deadlock reports will use for the next allocated object, normally that of the
    /// variable being initialized.
    pub(crate) next_name: Option<Arc<str>>,
    texts: SortedMap<Arc<str>, u32>,
}

/// Compiles the user's file into a program, and returns it with its warnings.
pub(crate) fn compile(
    text: &str,
    source: &Source,
    dialect: Dialect,
) -> CompileResult<(Program, Vec<CompileError>)> {
    let mut compiler = Compiler::new(text, source, dialect);
    compiler.file()?;
    let Compiler { mut program, types, warnings, .. } = compiler;
    program.types = types.for_program();
    Ok((program.link(), warnings.into_iter().map(|(at, message)| CompileError { at, message }).collect()))
}

impl<'a> Compiler<'a> {
    pub(crate) fn new(text: &str, source: &'a Source, dialect: Dialect) -> Self {
        Self {
            source,
            lines: text.match_indices('\n').map(|(at, _)| at as u32).collect(),
            types: Types::new(),
            // Function 0 is the entry point of the main goroutine.
            program: Program { functions: vec![Function::default()], ..Program::default() },
            instructions: 0,
            packages: SortedMap::new(),
            symbols: SortedMap::new(),
            resolving: SortedSet::new(),
            named: NamedTypes::default(),
            instances: Vec::new(),
            instance_ids: SortedMap::new(),
            queue: VecDeque::new(),
            tables: MethodTables::default(),
            initializers: Vec::new(),
            bindings: Bindings::new(),
            iota: None,
            depth: 0,
            builder: Builder::default(),
            hoisted: SortedMap::new(),
            dialect,
            warnings: SortedSet::new(),
            assumed_imports: SortedSet::new(),
            next_name: None,
            texts: SortedMap::new(),
        }
    }

    fn file(&mut self) -> CompileResult {
        if let Some(name) = &self.source.resolved.redeclared {
            return error(name.at, format!("{} redeclared in this block", name.text));
        }
        self.check_imports()?;
        self.package(MAIN)?;
        self.use_all(self.source)?;
        let main = self.main_function()?;
        for name in ["errorString", "plainError", "boundsError", "TypeAssertionError", "PanicNilError"] {
            let Symbol::Type(of) = self.library_symbol(BUILTIN, name)? else {
                unreachable!("{name} is a type")
            };
            self.tables.add_dynamic_type(of);
            self.program.runtime_error.get_or_insert(of);
        }
        self.compile_queue()?;
        self.emit_entry_point(main)?;
        self.warn_unused();
        Ok(())
    }

    /// Resolves every declaration of a file, and queues its functions. Generic ones wait for type arguments.
    pub(crate) fn use_all(&mut self, source: &'a Source) -> CompileResult {
        for declaration in &source.file.declarations {
            if let Declaration::Function(it) = declaration {
                if let Some(id) = self.plain_instance(it)? {
                    self.function_number(id);
                }
                continue;
            }
            for index in 0..declaration.names().len() {
                self.resolve(declaration, index)?;
                self.complete_types()?;
            }
        }
        Ok(())
    }

    /// Compiles the queued functions and the methods that interfaces can reach, until nothing is left.
    pub(crate) fn compile_queue(&mut self) -> CompileResult {
        loop {
            while let Some(id) = self.queue.pop_front() {
                self.compile_instance(id)?;
            }
            if !self.fill_method_tables()? {
                return Ok(());
            }
        }
    }

    fn warn_unused(&mut self) {
        let Source { file, resolved } = self.source;
        for (at, name, path) in &file.imports {
            let name = name.as_ref().map_or(library::package_name(path), |it| &it.text);
            if name != "_" && !resolved.free.contains(name) {
                self.warn(*at, &format!("{path:?} imported and not used"));
            }
        }
        for (at, it) in resolved.variables.iter().filter(|(_, it)| !it.used && !it.name.is_empty()) {
            self.warn(*at, &format!("declared and not used: {}", it.name));
        }
        resolved.warnings.iter().for_each(|(at, message)| self.warn(*at, message));
        if file.snippet {
            self.warn(0, "non-declaration statement outside function body: treated as the body of main");
        } else if file.package.is_none() {
            self.warn(0, "expected 'package': assuming package main");
        }
    }

    pub(crate) fn warn(&mut self, at: u32, message: &str) {
        if !in_library(at) {
            self.warnings.insert((at, message.to_owned()));
        }
    }

    // --- shared helpers -------------------------------------------------------------------------------

    /// Returns the file that contains an offset.
    pub(crate) fn source_at(&self, at: u32) -> &'a Source {
        library::source_at(at).unwrap_or(self.source)
    }

    pub(crate) fn resolved(&self, at: u32) -> &'a Resolved {
        &self.source_at(at).resolved
    }

    /// Calls `work` deeper by `levels`, or fails if that is too deep.
    pub(crate) fn nested<T>(
        &mut self,
        at: u32,
        levels: u32,
        work: impl FnOnce(&mut Self) -> CompileResult<T>,
    ) -> CompileResult<T> {
        if self.depth + levels > MAX_DEPTH {
            return error(at, "expressions and the declarations that they need are nested too deeply");
        }
        if self.types.len() > MAX_TYPES {
            return error(at, format!("the program has more than {MAX_TYPES} types"));
        }
        self.depth += levels;
        let found = work(self);
        self.depth -= levels;
        found
    }

    /// Calls `work` for another declaration, which has the type arguments `bindings`.
    pub(crate) fn within<T>(
        &mut self,
        name: &Name,
        bindings: Bindings,
        work: impl FnOnce(&mut Self) -> CompileResult<T>,
    ) -> CompileResult<T> {
        let outer = (std::mem::replace(&mut self.bindings, bindings), self.iota.take());
        let found = self.nested(name.at, 2, work);
        (self.bindings, self.iota) = outer;
        found
    }

    /// Returns the line of an offset in the user's text, or 0 for any other offset.
    pub(crate) fn line_of(&self, at: u32) -> u32 {
        if in_library(at) { 0 } else { self.lines.partition_point(|it| *it < at) as u32 + 1 }
    }

    /// Attributes the instructions emitted from now on to the source offset `at`.
    pub(crate) fn set_position(&mut self, at: u32) {
        self.builder.at = at;
        self.builder.line = self.line_of(at);
    }

    /// Reserves an index for a function.
    pub(crate) fn new_function(&mut self) -> u32 {
        self.program.functions.push(Function::default());
        self.program.functions.len() as u32 - 1
    }

    /// Builds function `number`, which begins at the offset `at`, possibly in the middle of another one.
    pub(crate) fn build(
        &mut self,
        number: u32,
        name: &str,
        at: u32,
        body: impl FnOnce(&mut Self) -> CompileResult,
    ) -> CompileResult {
        let mut builder = Builder::new(name, self.line_of(at));
        (builder.at, builder.function.library) = (at, in_library(at));
        let outer = (std::mem::replace(&mut self.builder, builder), self.next_name.take());
        let result = self.nested(at, 2, body);
        let inner = std::mem::replace(&mut self.builder, outer.0);
        self.next_name = outer.1;
        result?;
        self.instructions += inner.len();
        if self.instructions > MAX_INSTRUCTIONS {
            return error(at, format!("the program has more than {MAX_INSTRUCTIONS} instructions"));
        }
        self.program.functions[number as usize] = inner.finish()?;
        Ok(())
    }

    pub(crate) fn emit(&mut self, instr: Instr) {
        self.builder.emit(instr);
    }

    pub(crate) fn temporary(&mut self, of: Ty) -> CompileResult<Reg> {
        let kind = self.types.kind(of);
        self.builder.temporary(kind)
    }

    pub(crate) fn temporary_reference(&mut self) -> CompileResult<Reg> {
        self.builder.temporary(Kind::Reference)
    }

    /// Fails unless values of the type can be allocated.
    pub(crate) fn check_size(&mut self, of: Ty, at: u32) -> CompileResult {
        if self.types.is_finite(of) {
            return Ok(());
        }
        error(at, format!("invalid recursive type {}, or the type is too large", self.types.name(of)))
    }

    /// Registers an allocation site, and returns its index.
    pub(crate) fn site(&mut self, name: &str, at: u32, of: Ty) -> CompileResult<u32> {
        self.check_size(of, at)?;
        let line = self.line_of(at);
        // The program knows the channel of a context by this call only.
        let name = if line == 0 && name == "ctxDone" { "ctx.Done()" } else { name };
        let site = Site { name: name.into(), line, of };
        if self.program.sites.last() != Some(&site) {
            self.program.sites.push(site);
        }
        Ok(self.program.sites.len() as u32 - 1)
    }

    /// Returns a table index for an instruction that has 16 bits for it. `what` names the table's entries.
    pub(crate) fn short(&self, index: impl TryInto<u16>, what: &str) -> CompileResult<u16> {
        index
            .try_into()
            .or_else(|_| error(self.builder.at, format!("the program has more than 65535 {what}")))
    }

    /// Loads a string literal that is not empty.
    pub(crate) fn load_text(&mut self, to: Reg, bytes: &[u8]) {
        let Ok(text) = str::from_utf8(bytes) else {
            self.program.byte_strings.push(bytes.to_vec());
            return self.emit(Instr::ByteString { to, index: self.program.byte_strings.len() as u32 - 1 });
        };
        let (text, next): (Arc<str>, _) = (text.into(), self.program.texts.len() as u32);
        let index = *self.texts.entry(Arc::clone(&text)).or_insert(next);
        if index == next {
            self.program.texts.push(text);
        }
        self.emit(Instr::Text { to, index });
    }

    /// Returns the name for a new allocation: the variable that it is assigned to, or else its type.
    pub(crate) fn name_for(&mut self, of: Ty) -> Arc<str> {
        self.next_name.take().unwrap_or_else(|| self.types.name(of).trim_start_matches(['*', '&']).into())
    }

    /// Binds the variable declared at the source offset `declared` to its register.
    pub(crate) fn local(&mut self, declared: u32, it: Local) {
        self.builder.locals.insert(declared, it);
    }
}
