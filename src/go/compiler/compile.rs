//! Code generation: top-level declarations, type expressions, and the state that all parts of the compiler
//! share.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::builder::{Builder, Local};
use super::diagnostic::{CompileError, CompileResult, Diagnostic, error};
use super::library::{Member, PACKAGES, missing, package_name, unknown_package};
use super::resolve::{Resolved, resolve};
use super::syntax::{Constants, Declaration, Expr, File, Kind, Name, Parameter, Variables};
use super::types::{Field, Form, NAMES, Signature, Ty, Types};
use super::value::{Constant, Value};
use crate::runtime::{Function, Instr, Program, Reg, Site};

/// The entity that a top-level name, or a local constant or type name, denotes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Symbol {
    /// A global variable: its index and type.
    Global(u32, Ty),
    Constant(Value),
    Type(Ty),
    /// A function: its index and signature.
    Function(u32, Signature),
    Package(usize),
}

/// A method: its function index, whether it has a pointer receiver, and its signature without the receiver.
#[derive(Clone, Debug)]
pub(crate) struct Method {
    pub(crate) function: u32,
    pub(crate) by_pointer: bool,
    pub(crate) signature: Signature,
}

/// The state of a compilation.
pub(crate) struct Compiler {
    pub(crate) lines: Vec<u32>,
    pub(crate) resolved: Resolved,
    pub(crate) types: Types,
    pub(crate) program: Program,
    pub(crate) symbols: SortedMap<Arc<str>, Symbol>,
    pub(crate) methods: SortedMap<(Ty, Arc<str>), Method>,
    /// Local constants and types, keyed by the source offset of their declaration.
    pub(crate) local_symbols: SortedMap<u32, Symbol>,
    pub(crate) builder: Builder,
    pub(crate) outer: Vec<Builder>,
    /// Whether all iterations of a loop share its variables, as before Go 1.22.
    pub(crate) shared_loops: bool,
    /// Problems that Go would reject, but whose intent is clear.
    pub(crate) warnings: Vec<CompileError>,
    imported: SortedMap<&'static str, (u32, bool)>,
    /// The name that race and deadlock reports will use for the next allocated object, normally that of the
    /// variable being initialized.
    pub(crate) next_name: Option<Arc<str>>,
    /// The names of the variables that receive the values compiled next; an empty string for a target without
    /// a name.
    pub(crate) names: Vec<Arc<str>>,
    texts: SortedMap<Arc<str>, u32>,
}

/// Compiles a syntax tree into a program, and returns it with its warnings.
pub(crate) fn compile(
    text: &str,
    file: &File,
    shared_loops: bool,
) -> CompileResult<(Program, Vec<Diagnostic>)> {
    let mut compiler = Compiler {
        lines: text.match_indices('\n').map(|(at, _)| at as u32).collect(),
        resolved: Resolved::default(),
        types: Types::new(),
        program: Program::default(),
        symbols: SortedMap::new(),
        methods: SortedMap::new(),
        local_symbols: SortedMap::new(),
        builder: Builder::default(),
        outer: Vec::new(),
        shared_loops,
        warnings: Vec::new(),
        imported: SortedMap::new(),
        next_name: None,
        names: Vec::new(),
        texts: SortedMap::new(),
    };
    compiler.file(file)?;
    let Compiler { mut program, types, mut warnings, .. } = compiler;
    program.types = types.for_program();
    warnings.sort_by_key(|it| it.at);
    Ok((program.link(), warnings.into_iter().map(|it| it.in_text(text)).collect()))
}

impl Compiler {
    // --- the top level --------------------------------------------------------------------------------

    fn file(&mut self, file: &File) -> CompileResult {
        self.imports(file)?;
        self.types_and_constants(file)?;
        let functions: Vec<_> = file
            .declarations
            .iter()
            .filter_map(|it| if let Declaration::Function(it) = it { Some(it) } else { None })
            .collect();
        let variables: Vec<&Variables> = file
            .declarations
            .iter()
            .filter_map(|it| if let Declaration::Variables(it) = it { Some(it) } else { None })
            .collect();
        let values: Vec<&Expr> = variables.iter().flat_map(|it| &it.values).collect();
        self.resolved = resolve(&functions, &values);
        // Function 0 is the entry point of the main goroutine.
        self.program.functions.push(Function::default());
        let mut numbers = Vec::new();
        for function in &functions {
            numbers.push(self.declare_function(function)?);
        }
        let Some(Symbol::Function(main, signature)) = self.symbols.get("main").cloned() else {
            return error(0, "function main is undeclared in the main package");
        };
        if signature != Signature::default() {
            return error(0, "func main must have no arguments and no return values");
        }
        self.builder = Builder::new("main", 1);
        for variables in variables {
            self.globals(variables)?;
        }
        for (function, number) in
            functions.iter().zip(&numbers).filter(|(it, _)| &*it.name.text == "init" && it.receiver.is_none())
        {
            self.set_position(function.name.at);
            self.emit(Instr::Call { function: *number });
        }
        let end = functions.iter().find(|it| &*it.name.text == "main" && it.receiver.is_none());
        self.set_position(end.map_or(0, |it| it.body.end));
        self.emit(Instr::Call { function: main });
        self.emit(Instr::Return);
        self.program.functions[0] = std::mem::take(&mut self.builder).finish()?;
        for (function, number) in functions.iter().zip(numbers) {
            let receiver = function.receiver.iter();
            let parameters: Vec<&Parameter> = receiver.chain(&function.signature.parameters).collect();
            let variadic = function.signature.variadic;
            let name = self.full_name(function)?;
            self.builder = Builder::new(name, self.line_of(function.name.at));
            self.function_body(&parameters, variadic, &function.signature.results, &function.body)?;
            self.program.functions[number as usize] = std::mem::take(&mut self.builder).finish()?;
        }
        self.warn_unused(file);
        Ok(())
    }

    fn full_name(&mut self, function: &super::syntax::Function) -> CompileResult<String> {
        let name = &function.name.text;
        Ok(match &function.receiver {
            None => name.to_string(),
            Some(it) => {
                let of = self.type_of(&it.of)?;
                format!("({}).{name}", self.types.name(of))
            }
        })
    }

    fn imports(&mut self, file: &File) -> CompileResult {
        if !file.package && !file.snippet {
            self.warn(0, "expected 'package': assuming package main");
        }
        for (at, name, path) in &file.imports {
            let Some(package) = PACKAGES.iter().position(|it| *it.0 == **path) else {
                return error(*at, unknown_package(path));
            };
            let local_name = name
                .as_ref()
                .map_or_else(|| package_name(PACKAGES[package].0).into(), |it| Arc::clone(&it.text));
            if self.symbols.insert(local_name, Symbol::Package(package)).is_some() {
                return error(*at, format!("{} redeclared in this block", package_name(path)));
            }
            self.imported.insert(PACKAGES[package].0, (*at, false));
        }
        // Books often omit imports, so every supported package is in scope.
        for (number, (path, _)) in PACKAGES.iter().enumerate() {
            let name: Arc<str> = package_name(path).into();
            self.symbols.entry(name).or_insert(Symbol::Package(number));
        }
        Ok(())
    }

    fn warn_unused(&mut self, file: &File) {
        for (path, (at, used)) in std::mem::take(&mut self.imported) {
            if !used {
                self.warn(at, &format!("{path:?} imported and not used"));
            }
        }
        let unused: Vec<(u32, Arc<str>)> = self
            .resolved
            .variables
            .iter()
            .filter(|(_, it)| !it.used && !it.name.is_empty())
            .map(|(at, it)| (*at, Arc::clone(&it.name)))
            .collect();
        for (at, name) in unused {
            self.warn(at, &format!("declared and not used: {name}"));
        }
        if file.snippet {
            self.warn(0, "non-declaration statement outside function body: treated as the body of main");
        }
    }

    pub(crate) fn warn(&mut self, at: u32, message: &str) {
        self.warnings.push(CompileError { at, message: message.to_owned() });
    }

    /// Looks up a member of a package, and marks the package as used.
    pub(crate) fn member(&mut self, package: usize, name: &Name) -> CompileResult<Member> {
        let (path, members) = PACKAGES[package];
        match self.imported.get_mut(path) {
            Some(it) => it.1 = true,
            None if path != "lab" => {
                let at = name.at;
                self.imported.insert(path, (at, true));
                self.warn(at, &format!("undefined: {}: assuming import {path:?}", package_name(path)));
            }
            None => {}
        }
        let found = members.iter().find(|it| it.0 == &*name.text).map(|it| it.1);
        found.map_or_else(
            || {
                let known: Vec<&str> = members.iter().map(|it| it.0).collect();
                let package = package_name(path);
                error(
                    name.at,
                    format!(
                        "{package}.{} is not supported; supported members of {package}: {}",
                        name.text,
                        known.join(", ")
                    ),
                )
            },
            Ok,
        )
    }

    fn types_and_constants(&mut self, file: &File) -> CompileResult {
        let mut declared = Vec::new();
        for it in &file.declarations {
            if let Declaration::Type(name, of) = it {
                let number = self.types.declare(&name.text);
                self.declare_symbol(name, Symbol::Type(number))?;
                declared.push((name, number, of));
            }
        }
        self.define_all(&declared)?;
        for it in &file.declarations {
            if let Declaration::Constants(it) = it {
                for (name, value) in self.constants(it)? {
                    self.declare_symbol(&name, Symbol::Constant(value))?;
                }
            }
        }
        Ok(())
    }

    /// Defines the declared types in dependency order. They may refer to each other, and to themselves
    /// through pointers.
    fn define_all(&mut self, declared: &[(&Name, Ty, &Expr)]) -> CompileResult {
        let mut left: Vec<_> = declared.to_vec();
        while !left.is_empty() {
            let before = left.len();
            let mut later = Vec::new();
            for (name, number, of) in left {
                let form = self.type_of(of).map(|it| self.types.form(it).clone())?;
                if form == Form::Unknown {
                    later.push((name, number, of));
                } else {
                    self.types.define(number, form);
                }
            }
            if later.len() == before {
                return error(later[0].0.at, format!("invalid recursive type {}", later[0].0.text));
            }
            left = later;
        }
        for (name, number, _) in declared {
            if !self.types.is_finite(*number) {
                return error(
                    name.at,
                    format!("invalid recursive type {}, or the type is too large", name.text),
                );
            }
        }
        Ok(())
    }

    fn declare_symbol(&mut self, name: &Name, symbol: Symbol) -> CompileResult {
        if &*name.text == "_" {
            return Ok(());
        }
        match self.symbols.insert(Arc::clone(&name.text), symbol) {
            None | Some(Symbol::Package(_)) => Ok(()),
            Some(_) => error(name.at, format!("{} redeclared in this block", name.text)),
        }
    }

    pub(crate) fn constants(&mut self, it: &Constants) -> CompileResult<Vec<(Name, Value)>> {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        let mut found = Vec::new();
        for (number, name) in it.names.iter().enumerate() {
            let Some(expr) = it.values.get(number) else {
                return error(name.at, "missing init expr for const declaration");
            };
            self.symbols.insert(
                "iota".into(),
                Symbol::Constant(Value::constant(super::types::UNTYPED_INT, Constant::Int(it.iota))),
            );
            let value = self.expr(expr, None);
            self.symbols.remove("iota");
            let mut value = value?;
            if let Some(of) = of {
                value = self.coerce(value, of, expr, "constant declaration")?;
            }
            if !matches!(value.operand, super::value::Operand::Constant(_)) {
                return error(expr.at, format!("{} is not constant", super::value::show(expr)));
            }
            found.push((name.clone(), value));
        }
        Ok(found)
    }

    /// Assigns an index to a function and declares it, before any call to it is compiled.
    fn declare_function(&mut self, function: &super::syntax::Function) -> CompileResult<u32> {
        let number = self.program.functions.len() as u32;
        self.program.functions.push(Function::default());
        let signature = self.signature(&function.signature)?;
        match &function.receiver {
            None if &*function.name.text == "init" => {}
            None => self.declare_symbol(&function.name, Symbol::Function(number, signature))?,
            Some(receiver) => {
                let of = self.type_of(&receiver.of)?;
                let (base, by_pointer) = match self.types.form(of) {
                    Form::Pointer(to) => (*to, true),
                    _ => (of, false),
                };
                let method = Method { function: number, by_pointer, signature };
                if self.methods.insert((base, Arc::clone(&function.name.text)), method).is_some() {
                    let name = format!("{}.{}", self.types.name(base), function.name.text);
                    return error(function.name.at, format!("method {name} already declared"));
                }
            }
        }
        // A call that is compiled before the function's body needs the number of parameters.
        let parameters = function.signature.parameters.len() + usize::from(function.receiver.is_some());
        self.program.functions[number as usize].parameters = parameters as u16;
        Ok(number)
    }

    /// Compiles a declaration of global variables. They are initialized before `main` starts.
    fn globals(&mut self, it: &Variables) -> CompileResult {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        let mark = self.builder.temporary.len();
        self.set_position(it.names[0].at);
        let values = if it.values.is_empty() {
            Vec::new()
        } else {
            self.name_values(&it.names);
            self.values(&it.values, it.names.len(), of, it.names[0].at, "variable declaration")?
        };
        for (number, name) in it.names.iter().enumerate() {
            let value = values.get(number);
            let of = match (of, value) {
                (Some(of), _) => of,
                (None, Some(value)) => self.default_type(value.0.of),
                (None, None) => return error(name.at, "a variable needs a type or a value"),
            };
            let site = self.site(&name.text, name.at, of)?;
            let global = self.program.globals.len() as u32;
            self.program.globals.push(site);
            self.declare_symbol(name, Symbol::Global(global, of))?;
            if let Some((value, expr)) = value {
                let value = self.coerce(value.clone(), of, expr, "variable declaration")?;
                let into = self.temporary_reference()?;
                let from = self.reg(&value)?;
                self.emit(Instr::Global { to: into, index: global });
                self.emit(if self.types.is_box(of) {
                    Instr::Assign { into, from }
                } else {
                    Instr::Store { into, place: 0, from }
                });
            }
        }
        self.builder.end_statement(mark);
        Ok(())
    }

    // --- types ----------------------------------------------------------------------------------------

    pub(crate) fn signature(&mut self, it: &super::syntax::Signature) -> CompileResult<Signature> {
        let mut parameters = Vec::new();
        for parameter in &it.parameters {
            parameters.push(self.type_of(&parameter.of)?);
        }
        if it.variadic
            && let Some(last) = parameters.last_mut()
        {
            *last = self.types.of(Form::Slice(*last));
        }
        let results = it.results.iter().map(|it| self.type_of(&it.of)).collect::<CompileResult<_>>()?;
        Ok(Signature { parameters, results, variadic: it.variadic })
    }

    /// Returns the type that an expression denotes, or an error if it denotes none.
    pub(crate) fn type_of(&mut self, it: &Expr) -> CompileResult<Ty> {
        match self.type_if(it)? {
            Some(of) => Ok(of),
            None => {
                use super::value::show;
                // For a type from an unsupported package, report the package.
                let missing = if let Kind::Select(of, _) = &it.kind { missing(&show(of)) } else { None };
                error(it.at, missing.unwrap_or_else(|| format!("{} is not a type", show(it))))
            }
        }
    }

    /// Returns the type that an expression denotes, or `None` if it is not a type.
    pub(crate) fn type_if(&mut self, it: &Expr) -> CompileResult<Option<Ty>> {
        let form = match &it.kind {
            Kind::Grouped(it) => return self.type_if(it),
            Kind::Name(name) => return self.type_by_name(name, it.at),
            Kind::Select(package, name) => {
                let Kind::Name(text) = &package.kind else { return Ok(None) };
                let local = self.resolved.uses.contains_key(&package.at);
                let Some(Symbol::Package(number)) = self.symbols.get(text).cloned() else {
                    return Ok(None);
                };
                if local {
                    return Ok(None);
                }
                return Ok(match self.member(number, name)? {
                    Member::Type(of) => Some(of),
                    _ => None,
                });
            }
            Kind::Star(to) => match self.type_if(to)? {
                Some(to) => Form::Pointer(to),
                None => return Ok(None),
            },
            Kind::SliceType(of) => Form::Slice(self.type_of(of)?),
            Kind::ArrayType(Some(length), of) => {
                let Some(count) = self.expr(length, None)?.as_int() else {
                    return error(length.at, format!("invalid array length {}", super::value::show(length)));
                };
                let of = self.type_of(of)?;
                match u32::try_from(count) {
                    Ok(count) if count <= 1 << 22 => Form::Array(count, of),
                    _ => {
                        return error(
                            length.at,
                            format!("invalid array length {count}: the supported range is 0 to {}", 1 << 22),
                        );
                    }
                }
            }
            Kind::ArrayType(None, _) => {
                return error(it.at, "invalid use of [...] array (outside a composite literal)");
            }
            Kind::MapType(key, value) => {
                let (at, key, value) = (key.at, self.type_of(key)?, self.type_of(value)?);
                if !matches!(
                    self.types.form(key),
                    Form::Int { .. } | Form::Text | Form::Bool | Form::Duration
                ) {
                    let name = self.types.name(key);
                    return error(
                        at,
                        format!(
                            "maps with keys of type {name} are not supported; keys must be integers, strings or booleans"
                        ),
                    );
                }
                Form::Map(key, value)
            }
            Kind::ChannelType(sends, receives, of) => Form::Channel(*sends, *receives, self.type_of(of)?),
            Kind::FunctionType(it) => Form::Function(self.signature(it)?),
            Kind::StructType(fields) => self.struct_type(fields)?,
            Kind::AnyType => Form::Any,
            _ => return Ok(None),
        };
        if form == Form::Any {
            return Ok(Some(super::types::ANY));
        }
        Ok(Some(self.types.of(form)))
    }

    fn type_by_name(&mut self, name: &Arc<str>, at: u32) -> CompileResult<Option<Ty>> {
        let symbol = match self.resolved.uses.get(&at) {
            Some(declared) => self.local_symbols.get(declared),
            None => self.symbols.get(name),
        };
        Ok(match symbol {
            Some(Symbol::Type(of)) => Some(*of),
            Some(_) => None,
            None if self.resolved.uses.contains_key(&at) => None,
            None => NAMES.iter().find(|it| *it.0 == **name).map(|it| it.1),
        })
    }

    fn struct_type(&mut self, fields: &[Parameter]) -> CompileResult<Form> {
        let mut found: Vec<Field> = Vec::new();
        for field in fields {
            let of = self.type_of(&field.of)?;
            let name: Arc<str> = match &field.name {
                Some(name) => Arc::clone(&name.text),
                None => {
                    let name = self.types.name(of).trim_start_matches('*').to_owned();
                    name.rsplit('.').next().unwrap_or_default().into()
                }
            };
            if &*name != "_" && found.iter().any(|it| it.name == name) {
                return error(field.of.at, format!("{name} redeclared"));
            }
            found.push(Field { name, of, embedded: field.name.is_none() });
        }
        Ok(Form::Struct(found))
    }

    // --- shared helpers -------------------------------------------------------------------------------

    pub(crate) fn line_of(&self, at: u32) -> u32 {
        if at == u32::MAX { 1 } else { self.lines.partition_point(|it| *it < at) as u32 + 1 }
    }

    /// Attributes the instructions emitted from now on to the source offset `at`.
    pub(crate) fn set_position(&mut self, at: u32) {
        self.builder.at = at;
        self.builder.line = self.line_of(at);
    }

    pub(crate) fn emit(&mut self, instr: Instr) {
        self.builder.emit(instr);
    }

    pub(crate) fn temporary(&mut self, of: Ty) -> CompileResult<Reg> {
        let kind = self.types.kind(of);
        self.builder.temporary(kind)
    }

    pub(crate) fn temporary_reference(&mut self) -> CompileResult<Reg> {
        self.builder.temporary(crate::runtime::Kind::Reference)
    }

    /// Registers an allocation site, and returns its index.
    pub(crate) fn site(&mut self, name: &str, at: u32, of: Ty) -> CompileResult<u32> {
        if !self.types.is_finite(of) {
            return error(at, format!("a value of type {} is too large", self.types.name(of)));
        }
        let site = Site { name: name.into(), line: self.line_of(at), of };
        if self.program.sites.last() != Some(&site) {
            self.program.sites.push(site);
        }
        Ok(self.program.sites.len() as u32 - 1)
    }

    /// Like `site`, for instructions that have only 16 bits for the index. Fails if the index does not fit.
    pub(crate) fn small_site(&mut self, name: &str, at: u32, of: Ty) -> CompileResult<u16> {
        u16::try_from(self.site(name, at, of)?)
            .or_else(|_| error(at, "the program has more than 65535 allocation sites"))
    }

    pub(crate) fn text_index(&mut self, text: &Arc<str>) -> u32 {
        let next = self.program.texts.len() as u32;
        let index = *self.texts.entry(Arc::clone(text)).or_insert(next);
        if index == next {
            self.program.texts.push(Arc::clone(text));
        }
        index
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
