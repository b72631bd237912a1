//! From a tree to a program: what stands at the top level, functions, and what the other parts share.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::builder::{Builder, Local};
use super::library::{Member, PACKAGES, missing, package_name, unknown_package};
use super::problem::{Problem, Sense, Wrong, wrong};
use super::resolve::{Resolved, resolve};
use super::syntax::{Constants, Declaration, Expr, File, Kind, Name, Parameter, Variables};
use super::types::{Field, Form, NAMES, Signature, Ty, Types};
use super::value::{Constant, Value};
use crate::runtime::{Function, Instr, Program, Reg, Site};

/// What a name means at the top level.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Meaning {
    /// A variable, by its number.
    Global(u32, Ty),
    Constant(Value),
    Type(Ty),
    /// A function, by its number.
    Function(u32, Signature),
    Package(usize),
}

/// A method: the function, whether its receiver is a pointer, and the rest of its signature.
#[derive(Clone, Debug)]
pub(crate) struct Method {
    pub(crate) function: u32,
    pub(crate) by_pointer: bool,
    pub(crate) signature: Signature,
}

/// Everything that is known while a program is made.
pub(crate) struct Compiler {
    pub(crate) lines: Vec<u32>,
    pub(crate) resolved: Resolved,
    pub(crate) types: Types,
    pub(crate) program: Program,
    pub(crate) meanings: SortedMap<Arc<str>, Meaning>,
    pub(crate) methods: SortedMap<(Ty, Arc<str>), Method>,
    /// Local constants and types, by where they are declared.
    pub(crate) local_meanings: SortedMap<u32, Meaning>,
    pub(crate) builder: Builder,
    pub(crate) outer: Vec<Builder>,
    /// Whether loops have one variable for all rounds, as before Go 1.22.
    pub(crate) shared_loops: bool,
    /// What Go would refuse, though it is clear what is meant.
    pub(crate) warnings: Vec<Wrong>,
    imported: SortedMap<&'static str, (u32, bool)>,
    /// What the next thing that is made will be called.
    pub(crate) called: Option<Arc<str>>,
    /// The names that get the values which are made next; empty for what has none.
    pub(crate) names: Vec<Arc<str>>,
    texts: SortedMap<Arc<str>, u32>,
}

/// Makes a program of a tree.
pub(crate) fn compile(text: &str, file: &File, shared_loops: bool) -> Sense<(Program, Vec<Problem>)> {
    let mut compiler = Compiler {
        lines: text.match_indices('\n').map(|(at, _)| at as u32).collect(),
        resolved: Resolved::default(),
        types: Types::new(),
        program: Program::default(),
        meanings: SortedMap::new(),
        methods: SortedMap::new(),
        local_meanings: SortedMap::new(),
        builder: Builder::default(),
        outer: Vec::new(),
        shared_loops,
        warnings: Vec::new(),
        imported: SortedMap::new(),
        called: None,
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

    fn file(&mut self, file: &File) -> Sense {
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
        // Number 0 is where the main goroutine begins.
        self.program.functions.push(Function::default());
        let mut numbers = Vec::new();
        for function in &functions {
            numbers.push(self.announce(function)?);
        }
        let Some(Meaning::Function(main, signature)) = self.meanings.get("main").cloned() else {
            return wrong(0, "function main is undeclared in the main package");
        };
        if signature != Signature::default() {
            return wrong(0, "func main must have no arguments and no return values");
        }
        self.builder = Builder::new("main", 1);
        for variables in variables {
            self.globals(variables)?;
        }
        for (function, number) in
            functions.iter().zip(&numbers).filter(|(it, _)| &*it.name.text == "init" && it.receiver.is_none())
        {
            self.place(function.name.at);
            self.emit(Instr::Call { function: *number });
        }
        let end = functions.iter().find(|it| &*it.name.text == "main" && it.receiver.is_none());
        self.place(end.map_or(0, |it| it.body.end));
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
        self.unused(file);
        Ok(())
    }

    fn full_name(&mut self, function: &super::syntax::Function) -> Sense<String> {
        let name = &function.name.text;
        Ok(match &function.receiver {
            None => name.to_string(),
            Some(it) => {
                let of = self.type_of(&it.of)?;
                format!("({}).{name}", self.types.name(of))
            }
        })
    }

    fn imports(&mut self, file: &File) -> Sense {
        if !file.package && !file.snippet {
            self.warn(0, "expected 'package': package main is added");
        }
        for (at, name, path) in &file.imports {
            let Some(package) = PACKAGES.iter().position(|it| *it.0 == **path) else {
                return wrong(*at, unknown_package(path));
            };
            let called = name
                .as_ref()
                .map_or_else(|| package_name(PACKAGES[package].0).into(), |it| Arc::clone(&it.text));
            if self.meanings.insert(called, Meaning::Package(package)).is_some() {
                return wrong(*at, format!("{} redeclared in this block", package_name(path)));
            }
            self.imported.insert(PACKAGES[package].0, (*at, false));
        }
        // Books leave out what every reader knows.
        for (number, (path, _)) in PACKAGES.iter().enumerate() {
            let name: Arc<str> = package_name(path).into();
            self.meanings.entry(name).or_insert(Meaning::Package(number));
        }
        Ok(())
    }

    fn unused(&mut self, file: &File) {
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
            self.warn(0, "non-declaration statement outside function body: it is taken for the body of main");
        }
    }

    pub(crate) fn warn(&mut self, at: u32, message: &str) {
        self.warnings.push(Wrong { at, message: message.to_owned() });
    }

    /// A member of a package.
    pub(crate) fn member(&mut self, package: usize, name: &Name) -> Sense<Member> {
        let (path, members) = PACKAGES[package];
        match self.imported.get_mut(path) {
            Some(it) => it.1 = true,
            None if path != "lab" => {
                let at = name.at;
                self.imported.insert(path, (at, true));
                self.warn(at, &format!("undefined: {}: import {path:?} is added", package_name(path)));
            }
            None => {}
        }
        let found = members.iter().find(|it| it.0 == &*name.text).map(|it| it.1);
        found.map_or_else(
            || {
                let known: Vec<&str> = members.iter().map(|it| it.0).collect();
                let package = package_name(path);
                wrong(
                    name.at,
                    format!(
                        "{package}.{} is not known here; known of {package} are {}",
                        name.text,
                        known.join(", ")
                    ),
                )
            },
            Ok,
        )
    }

    fn types_and_constants(&mut self, file: &File) -> Sense {
        let mut declared = Vec::new();
        for it in &file.declarations {
            if let Declaration::Type(name, of) = it {
                let number = self.types.declare(&name.text);
                self.mean(name, Meaning::Type(number))?;
                declared.push((name, number, of));
            }
        }
        self.define_all(&declared)?;
        for it in &file.declarations {
            if let Declaration::Constants(it) = it {
                for (name, value) in self.constants(it)? {
                    self.mean(&name, Meaning::Constant(value))?;
                }
            }
        }
        Ok(())
    }

    /// Types may refer to each other, and to themselves by pointers: those come last that are made of others.
    fn define_all(&mut self, declared: &[(&Name, Ty, &Expr)]) -> Sense {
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
                return wrong(later[0].0.at, format!("invalid recursive type {}", later[0].0.text));
            }
            left = later;
        }
        for (name, number, _) in declared {
            if !self.types.is_finite(*number) {
                return wrong(
                    name.at,
                    format!("invalid recursive type {}, or one that is too large", name.text),
                );
            }
        }
        Ok(())
    }

    fn mean(&mut self, name: &Name, meaning: Meaning) -> Sense {
        if &*name.text == "_" {
            return Ok(());
        }
        match self.meanings.insert(Arc::clone(&name.text), meaning) {
            None | Some(Meaning::Package(_)) => Ok(()),
            Some(_) => wrong(name.at, format!("{} redeclared in this block", name.text)),
        }
    }

    pub(crate) fn constants(&mut self, it: &Constants) -> Sense<Vec<(Name, Value)>> {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        let mut found = Vec::new();
        for (number, name) in it.names.iter().enumerate() {
            let Some(expr) = it.values.get(number) else {
                return wrong(name.at, "missing init expr for const declaration");
            };
            self.meanings.insert(
                "iota".into(),
                Meaning::Constant(Value::constant(super::types::UNTYPED_INT, Constant::Int(it.iota))),
            );
            let value = self.expr(expr, None);
            self.meanings.remove("iota");
            let mut value = value?;
            if let Some(of) = of {
                value = self.fit(value, of, expr, "constant declaration")?;
            }
            if !matches!(value.held, super::value::Held::Constant(_)) {
                return wrong(expr.at, format!("{} is not constant", super::value::show(expr)));
            }
            found.push((name.clone(), value));
        }
        Ok(found)
    }

    /// Gives a function its number, before anybody calls it.
    fn announce(&mut self, function: &super::syntax::Function) -> Sense<u32> {
        let number = self.program.functions.len() as u32;
        self.program.functions.push(Function::default());
        let signature = self.signature(&function.signature)?;
        match &function.receiver {
            None if &*function.name.text == "init" => {}
            None => self.mean(&function.name, Meaning::Function(number, signature))?,
            Some(receiver) => {
                let of = self.type_of(&receiver.of)?;
                let (base, by_pointer) = match self.types.form(of) {
                    Form::Pointer(to) => (*to, true),
                    _ => (of, false),
                };
                let method = Method { function: number, by_pointer, signature };
                if self.methods.insert((base, Arc::clone(&function.name.text)), method).is_some() {
                    let name = format!("{}.{}", self.types.name(base), function.name.text);
                    return wrong(function.name.at, format!("method {name} already declared"));
                }
            }
        }
        // Whoever calls it before it is made must know how many parameters it has.
        let parameters = function.signature.parameters.len() + usize::from(function.receiver.is_some());
        self.program.functions[number as usize].parameters = parameters as u16;
        Ok(number)
    }

    /// Global variables get their values before the main function begins.
    fn globals(&mut self, it: &Variables) -> Sense {
        let of = it.of.as_ref().map(|of| self.type_of(of)).transpose()?;
        let mark = self.builder.temporary.len();
        self.place(it.names[0].at);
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
                (None, None) => return wrong(name.at, "a variable needs a type or a value"),
            };
            let site = self.site(&name.text, name.at, of)?;
            let global = self.program.globals.len() as u32;
            self.program.globals.push(site);
            self.mean(name, Meaning::Global(global, of))?;
            if let Some((value, expr)) = value {
                let value = self.fit(value.clone(), of, expr, "variable declaration")?;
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

    pub(crate) fn signature(&mut self, it: &super::syntax::Signature) -> Sense<Signature> {
        let mut parameters = Vec::new();
        for parameter in &it.parameters {
            parameters.push(self.type_of(&parameter.of)?);
        }
        if it.variadic
            && let Some(last) = parameters.last_mut()
        {
            *last = self.types.of(Form::Slice(*last));
        }
        let results = it.results.iter().map(|it| self.type_of(&it.of)).collect::<Sense<_>>()?;
        Ok(Signature { parameters, results, variadic: it.variadic })
    }

    /// The type that an expression names.
    pub(crate) fn type_of(&mut self, it: &Expr) -> Sense<Ty> {
        match self.type_if(it)? {
            Some(of) => Ok(of),
            None => {
                use super::value::show;
                // What belongs to a package that is not known is not known either.
                let missing = if let Kind::Select(of, _) = &it.kind { missing(&show(of)) } else { None };
                wrong(it.at, missing.unwrap_or_else(|| format!("{} is not a type", show(it))))
            }
        }
    }

    /// The same, if it names one.
    pub(crate) fn type_if(&mut self, it: &Expr) -> Sense<Option<Ty>> {
        let form = match &it.kind {
            Kind::Grouped(it) => return self.type_if(it),
            Kind::Name(name) => return self.type_by_name(name, it.at),
            Kind::Select(package, name) => {
                let Kind::Name(text) = &package.kind else { return Ok(None) };
                let local = self.resolved.uses.contains_key(&package.at);
                let Some(Meaning::Package(number)) = self.meanings.get(text).cloned() else {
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
                    return wrong(length.at, format!("invalid array length {}", super::value::show(length)));
                };
                let of = self.type_of(of)?;
                match u32::try_from(count) {
                    Ok(count) if count <= 1 << 22 => Form::Array(count, of),
                    _ => {
                        return wrong(
                            length.at,
                            format!("invalid array length {count}: from 0 to {} is known here", 1 << 22),
                        );
                    }
                }
            }
            Kind::ArrayType(None, _) => {
                return wrong(it.at, "invalid use of [...] array (outside a composite literal)");
            }
            Kind::MapType(key, value) => {
                let (at, key, value) = (key.at, self.type_of(key)?, self.type_of(value)?);
                if !matches!(
                    self.types.form(key),
                    Form::Int { .. } | Form::Text | Form::Bool | Form::Duration
                ) {
                    let name = self.types.name(key);
                    return wrong(
                        at,
                        format!(
                            "maps with keys of type {name} are not known here; known are numbers, texts and bool"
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

    fn type_by_name(&mut self, name: &Arc<str>, at: u32) -> Sense<Option<Ty>> {
        let meaning = match self.resolved.uses.get(&at) {
            Some(declared) => self.local_meanings.get(declared),
            None => self.meanings.get(name),
        };
        Ok(match meaning {
            Some(Meaning::Type(of)) => Some(*of),
            Some(_) => None,
            None if self.resolved.uses.contains_key(&at) => None,
            None => NAMES.iter().find(|it| *it.0 == **name).map(|it| it.1),
        })
    }

    fn struct_type(&mut self, fields: &[Parameter]) -> Sense<Form> {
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
                return wrong(field.of.at, format!("{name} redeclared"));
            }
            found.push(Field { name, of, embedded: field.name.is_none() });
        }
        Ok(Form::Struct(found))
    }

    // --- what all parts use ---------------------------------------------------------------------------

    pub(crate) fn line_of(&self, at: u32) -> u32 {
        if at == u32::MAX { 1 } else { self.lines.partition_point(|it| *it < at) as u32 + 1 }
    }

    /// What is made from now on stands there in the text.
    pub(crate) fn place(&mut self, at: u32) {
        self.builder.at = at;
        self.builder.line = self.line_of(at);
    }

    pub(crate) fn emit(&mut self, instr: Instr) {
        self.builder.emit(instr);
    }

    pub(crate) fn temporary(&mut self, of: Ty) -> Sense<Reg> {
        let kind = self.types.kind(of);
        self.builder.temporary(kind)
    }

    pub(crate) fn temporary_reference(&mut self) -> Sense<Reg> {
        self.builder.temporary(crate::runtime::Kind::Reference)
    }

    /// A place where something is made.
    pub(crate) fn site(&mut self, name: &str, at: u32, of: Ty) -> Sense<u32> {
        if !self.types.is_finite(of) {
            return wrong(at, format!("a value of type {} is too large", self.types.name(of)));
        }
        let site = Site { name: name.into(), line: self.line_of(at), of };
        if self.program.sites.last() != Some(&site) {
            self.program.sites.push(site);
        }
        Ok(self.program.sites.len() as u32 - 1)
    }

    /// The same, by a number that fits beside two registers.
    pub(crate) fn small_site(&mut self, name: &str, at: u32, of: Ty) -> Sense<u16> {
        u16::try_from(self.site(name, at, of)?)
            .or_else(|_| wrong(at, "a program that makes more than 65535 things"))
    }

    pub(crate) fn text_index(&mut self, text: &Arc<str>) -> u32 {
        let next = self.program.texts.len() as u32;
        let index = *self.texts.entry(Arc::clone(text)).or_insert(next);
        if index == next {
            self.program.texts.push(Arc::clone(text));
        }
        index
    }

    /// What the thing is called that is made now: by the variable that gets it, else by its type.
    pub(crate) fn name_for(&mut self, of: Ty) -> Arc<str> {
        self.called.take().unwrap_or_else(|| self.types.name(of).trim_start_matches(['*', '&']).into())
    }

    /// A local variable that has a value.
    pub(crate) fn local(&mut self, declared: u32, it: Local) {
        self.builder.locals.insert(declared, it);
    }
}
