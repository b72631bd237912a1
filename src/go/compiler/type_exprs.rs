//! Type expressions and type declarations.
//!
//! Naming a type only declares it. Its definition waits until the outermost type expression is complete, or
//! until its underlying type is needed, so that types can refer to each other in any order.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::generics::{Bindings, bind};
use super::library::{in_library, package_name, package_of};
use super::scope::Symbol;
use super::syntax::{self, Expr, Kind, Name, Parameter, TypeDeclaration, is_exported, show};
use super::types::{Field, Form, Interface, Signature, Ty};

/// Maximum length of an array.
pub(crate) const MAX_ARRAY_LENGTH: u32 = 1 << 22;
/// Maximum number of fields of a struct. Instructions have 16 bits for the offset of a field.
const MAX_FIELDS: usize = u16::MAX as usize;

/// The package-level named types, and the work that remains on them.
#[derive(Default)]
pub(crate) struct NamedTypes<'a> {
    /// The declaration and the type arguments of each type.
    pub(crate) origins: SortedMap<Ty, (&'a TypeDeclaration, Vec<Ty>)>,
    /// The types by the offset of their declaration and their type arguments.
    instances: SortedMap<(u32, Vec<Ty>), Ty>,
    /// The types whose definition has not begun.
    undefined: SortedSet<Ty>,
    /// The checks that wait until all types are defined, each with a source offset.
    checks: Vec<(u32, Check<'a>)>,
    /// Number of type expressions in progress.
    pub(crate) depth: u32,
}

enum Check<'a> {
    Size(Ty),
    MapKey(Ty),
    Constraints(&'a [Parameter], Bindings),
}

impl<'a> Compiler<'a> {
    /// Returns `true` if an expression denotes a type. Emits no code.
    pub(crate) fn is_type(&mut self, it: &Expr) -> CompileResult<bool> {
        Ok(match &it.kind {
            Kind::Grouped(it) | Kind::Star(it) | Kind::Index(it, _) => self.is_type(it)?,
            Kind::Name(_) | Kind::Select(..) => {
                matches!(self.symbol(it)?, Some(Symbol::Type(_) | Symbol::GenericType(_)))
            }
            Kind::ArrayType(..) | Kind::SliceType(_) | Kind::MapType(..) | Kind::ChannelType(..) => true,
            Kind::FunctionType(_) | Kind::StructType(_) | Kind::InterfaceType(_) => true,
            _ => false,
        })
    }

    /// Returns the type that an expression denotes, or an error if it denotes none.
    pub(crate) fn type_of(&mut self, it: &Expr) -> CompileResult<Ty> {
        self.named.depth += 1;
        let of = self.nested(it.at, 1, |compiler| compiler.type_expr(it))?;
        self.named.depth -= 1;
        self.complete_types()?;
        Ok(of)
    }

    /// Defines and checks all declared types, unless a type expression is still in progress.
    pub(crate) fn complete_types(&mut self) -> CompileResult {
        if self.named.depth > 0 {
            return Ok(());
        }
        self.named.depth = 1;
        loop {
            while let Some(of) = self.named.undefined.iter().next().copied() {
                self.define_type(of)?;
            }
            match self.named.checks.pop() {
                Some((at, Check::Size(of))) => self.check_size(of, at)?,
                Some((at, Check::MapKey(of))) => {
                    self.check_size(of, at)?;
                    if !self.types.is_comparable(of) {
                        return error(at, format!("invalid map key type {}", self.types.name(of)));
                    }
                }
                Some((at, Check::Constraints(parameters, bindings))) => {
                    self.check_constraints(parameters, bindings, at)?
                }
                None => break,
            }
        }
        self.named.depth = 0;
        Ok(())
    }

    fn type_expr(&mut self, it: &Expr) -> CompileResult<Ty> {
        let form = match &it.kind {
            Kind::Grouped(it) => return self.type_of(it),
            Kind::Index(generic, arguments) => return self.instantiated_type(generic, arguments),
            Kind::Star(to) => Form::Pointer(self.type_of(to)?),
            Kind::SliceType(of) => Form::Slice(self.type_of(of)?),
            Kind::ArrayType(Some(length), of) => Form::Array(self.array_length(length)?, self.type_of(of)?),
            Kind::ArrayType(None, _) => {
                return error(it.at, "invalid use of [...] array (outside a composite literal)");
            }
            Kind::MapType(key, value) => {
                let of = self.type_of(key)?;
                self.named.checks.push((key.at, Check::MapKey(of)));
                Form::Map(of, self.type_of(value)?)
            }
            Kind::ChannelType(sends, receives, of) => Form::Channel(*sends, *receives, self.type_of(of)?),
            Kind::FunctionType(it) => Form::Function(self.signature(it)?),
            Kind::StructType(fields) => self.struct_type(fields)?,
            Kind::InterfaceType(elements) => Form::Interface(self.interface_type(elements)?),
            _ => {
                return match self.symbol(it)? {
                    Some(Symbol::Type(of)) => Ok(of),
                    Some(Symbol::GenericType(_)) => {
                        error(it.at, format!("cannot use generic type {} without instantiation", show(it)))
                    }
                    Some(Symbol::Package(path)) => {
                        error(it.at, format!("{} is not a type{}", show(it), self.assumed_package_hint(path)))
                    }
                    _ => error(it.at, format!("{} is not a type", show(it))),
                };
            }
        };
        let (count, of) = (self.types.len(), self.types.of(form));
        if self.types.len() > count && self.types.is_box(of) {
            self.named.checks.push((it.at, Check::Size(of)));
        }
        Ok(of)
    }

    fn array_length(&mut self, it: &Expr) -> CompileResult<u32> {
        let Some(count) = self.expr(it)?.as_int() else {
            return error(it.at, format!("invalid array length {}", show(it)));
        };
        match u32::try_from(count) {
            Ok(count) if count <= MAX_ARRAY_LENGTH => Ok(count),
            _ if count < 0 => error(it.at, format!("invalid array length {count}")),
            _ => error(it.at, format!("arrays with more than {MAX_ARRAY_LENGTH} elements are not supported")),
        }
    }

    pub(crate) fn signature(&mut self, it: &syntax::Signature) -> CompileResult<Signature> {
        let mut types = |items: &[Parameter]| {
            items.iter().map(|it| self.type_of(&it.of)).collect::<CompileResult<Vec<Ty>>>()
        };
        let (mut parameters, results) = (types(&it.parameters)?, types(&it.results)?);
        if let Some(last) = parameters.last_mut().filter(|_| it.variadic) {
            *last = self.types.of(Form::Slice(*last));
        }
        Ok(Signature { parameters, results, variadic: it.variadic })
    }

    fn struct_type(&mut self, fields: &[Parameter]) -> CompileResult<Form> {
        let (mut found, mut names) = (Vec::new(), SortedSet::new());
        for field in fields {
            let name = match (&field.name, &field.receiver_type().1.kind) {
                (Some(Name { text, .. }), _)
                | (None, Kind::Name(text) | Kind::Select(_, Name { text, .. })) => text,
                _ => return error(field.of.at, "syntax error: an embedded field must be a type name"),
            };
            if !names.insert(name) && &**name != "_" {
                return error(field.of.at, format!("{name} redeclared"));
            }
            if found.len() == MAX_FIELDS {
                return error(field.of.at, format!("a struct has more than {MAX_FIELDS} fields"));
            }
            let (of, hidden) = (self.type_of(&field.of)?, in_library(field.of.at) && !is_exported(name));
            let (embedded, tag) = (field.name.is_none(), field.tag.clone());
            found.push(Field { name: Arc::clone(name), of, embedded, hidden, tag });
        }
        Ok(Form::Struct(found))
    }

    pub(crate) fn interface_type(&mut self, elements: &[Parameter]) -> CompileResult<Interface> {
        let (mut found, mut names) = (Interface::default(), SortedSet::new());
        for Parameter { name, of, .. } in elements {
            if let Some(name) = name {
                if !names.insert(&name.text) {
                    return error(name.at, format!("duplicate method {}", name.text));
                }
                found.methods.push((Arc::clone(&name.text), self.type_of(of)?));
                continue;
            }
            let terms = self.union_terms(of)?;
            match (&terms[..], self.types.form(terms[0].1)) {
                ([(false, _)], Form::Interface(embedded)) => {
                    found.methods.extend(embedded.methods.iter().cloned());
                    found.unions.extend(embedded.unions.iter().cloned());
                    found.comparable |= embedded.comparable;
                }
                _ => found.unions.push(terms),
            }
        }
        found.methods.sort();
        found.methods.dedup();
        found.unions.sort();
        found.unions.dedup();
        match found.methods.windows(2).find(|it| it[0].0 == it[1].0) {
            Some(it) => error(elements[0].of.at, format!("duplicate method {}", it[0].0)),
            None => Ok(found),
        }
    }

    /// Returns the terms of a union such as `~int | string`, each with `true` if it has a tilde.
    fn union_terms(&mut self, it: &Expr) -> CompileResult<Vec<(bool, Ty)>> {
        match &it.kind {
            Kind::Binary("|", a, b) => Ok([self.union_terms(a)?, self.union_terms(b)?].concat()),
            Kind::Unary("~", of) => Ok(vec![(true, self.type_of(of)?)]),
            _ => {
                let of = self.type_of(it)?;
                self.underlying(of, it.at)?;
                Ok(vec![(false, of)])
            }
        }
    }

    // --- declarations ---------------------------------------------------------------------------------

    fn instantiated_type(&mut self, generic: &Expr, arguments: &[Expr]) -> CompileResult<Ty> {
        let Some(Symbol::GenericType(declaration)) = self.symbol(generic)? else {
            return error(generic.at, format!("{} is not a generic type", show(generic)));
        };
        let (have, want) = (arguments.len(), declaration.generics.len());
        if have != want {
            return error(
                generic.at,
                format!(
                    "wrong number of type arguments for type {}: have {have}, want {want}",
                    show(generic)
                ),
            );
        }
        let arguments = arguments.iter().map(|it| self.type_of(it)).collect::<CompileResult<Vec<Ty>>>()?;
        if !self.named.instances.contains_key(&(declaration.name.at, arguments.clone())) {
            let bindings = bind(&declaration.generics, &arguments);
            self.named.checks.push((generic.at, Check::Constraints(&declaration.generics, bindings)));
        }
        self.named_type(declaration, arguments)
    }

    /// Returns the type of a package-level declaration with these type arguments.
    pub(crate) fn named_type(&mut self, it: &'a TypeDeclaration, arguments: Vec<Ty>) -> CompileResult<Ty> {
        let key = (it.name.at, arguments.clone());
        if let Some(of) = self.named.instances.get(&key) {
            return Ok(*of);
        }
        self.check_instantiation(&arguments, it.name.at)?;
        let of = if it.alias {
            self.named.depth += 1;
            let of =
                self.within(&it.name, bind(&it.generics, &arguments), |compiler| compiler.type_of(&it.of))?;
            self.named.depth -= 1;
            of
        } else {
            let of = self.declare_type(&it.name, &arguments);
            self.named.origins.insert(of, (it, arguments));
            self.named.undefined.insert(of);
            of
        };
        self.named.instances.insert(key, of);
        Ok(of)
    }

    fn declare_type(&mut self, name: &Name, arguments: &[Ty]) -> Ty {
        let list = |names: Vec<&str>| {
            if names.is_empty() { String::new() } else { format!("[{}]", names.join(",")) }
        };
        let short = list(arguments.iter().map(|it| self.types.name(*it)).collect());
        let full = list(arguments.iter().map(|it| self.types.full_name(*it)).collect());
        let (library, text) = (in_library(name.at), &name.text);
        let package = match package_name(package_of(name.at)) {
            "builtin" if is_exported(text) => "*runtime", // Go panics with pointers to these types
            "builtin" => "runtime",
            package if library => package,
            _ => self.source.file.package.as_deref().unwrap_or("main"),
        };
        let qualifier = if library { format!("{package}.") } else { String::new() };
        self.types.declare(format!("{qualifier}{text}{short}"), format!("{package}.{text}{full}"))
    }

    /// Sets the underlying type of a package-level type, unless that has begun already.
    pub(crate) fn define_type(&mut self, of: Ty) -> CompileResult {
        if !self.named.undefined.remove(&of) {
            return Ok(());
        }
        let (declaration, arguments) = self.named.origins[&of].clone();
        let bindings = bind(&declaration.generics, &arguments);
        self.within(&declaration.name, bindings, |compiler| compiler.define_as(of, declaration))
    }

    fn define_as(&mut self, of: Ty, declaration: &TypeDeclaration) -> CompileResult {
        self.named.depth += 1;
        let source = self.type_of(&declaration.of)?;
        let form = self.underlying(source, declaration.name.at)?.clone();
        self.types.define(of, form);
        self.named.checks.push((declaration.name.at, Check::Size(of)));
        self.named.depth -= 1;
        Ok(())
    }

    /// Returns the underlying type, or fails if it is needed for its own definition.
    fn underlying(&mut self, of: Ty, at: u32) -> CompileResult<&Form> {
        self.define_type(of)?;
        match self.types.form(of) {
            Form::Unknown => error(at, format!("invalid recursive type {}", self.types.name(of))),
            form => Ok(form),
        }
    }

    /// Declares a type inside a function.
    pub(crate) fn local_type(&mut self, it: &TypeDeclaration) -> CompileResult {
        if !it.generics.is_empty() {
            return error(
                it.name.at,
                "generic types inside functions are not supported; declare the type outside",
            );
        }
        let of = if it.alias { self.type_of(&it.of)? } else { self.declare_type(&it.name, &[]) };
        self.symbols.insert(it.name.at, Symbol::Type(of));
        if !it.alias {
            self.define_as(of, it)?;
        }
        self.complete_types()
    }
}
