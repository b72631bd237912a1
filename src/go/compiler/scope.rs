//! Packages and imports, and the lookup of names from the innermost scope to the universe.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::builtins::BUILT_IN;
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::functions::FunctionId;
use super::generics::Bindings;
use super::library::{self, BUILTIN, GENERATED, MAIN, in_library, package_name, package_of};
use super::syntax::{Constants, Declaration, Expr, Function, Kind, Name, TypeDeclaration, is_exported, show};
use super::types::{NIL, Ty, UNTYPED_BOOL, UNTYPED_INT};
use super::value::Value;

/// The entity that a name denotes.
#[derive(Clone, Debug)]
pub(crate) enum Symbol<'a> {
    /// A local variable, identified by the offset of its declaration.
    Local(u32),
    /// A global variable: its index and type.
    Global(u32, Ty),
    Constant(Value),
    Type(Ty),
    GenericType(&'a TypeDeclaration),
    Function(FunctionId),
    GenericFunction(&'a Function),
    BuiltIn(&'static str),
    /// A package, by its import path.
    Package(&'static str),
}

/// The package-level declarations of a package.
#[derive(Debug, Default)]
pub(crate) struct Package<'a> {
    /// The declaration of each name, and the index of the name within it.
    members: SortedMap<Arc<str>, (&'a Declaration, usize)>,
    /// The methods, by the name of the receiver's type and then by their own name.
    pub(crate) methods: SortedMap<Arc<str>, SortedMap<Arc<str>, &'a Function>>,
}

impl<'a> Package<'a> {
    fn add(&mut self, declaration: &'a Declaration) -> CompileResult {
        if let Declaration::Function(it @ Function { receiver: Some(receiver), name, .. }) = declaration {
            let Kind::Name(of) = &receiver.receiver_type().1.kind else {
                return error(
                    receiver.of.at,
                    format!("cannot define new methods on non-local type {}", show(&receiver.of)),
                );
            };
            let earlier = self.methods.entry(Arc::clone(of)).or_default().insert(Arc::clone(&name.text), it);
            if earlier.is_some() && &*name.text != "_" {
                return error(name.at, format!("method {of}.{} already declared", name.text));
            }
            return Ok(());
        }
        for (index, name) in declaration.names().iter().enumerate() {
            let unnamed = &*name.text == "_"
                || &*name.text == "init" && matches!(declaration, Declaration::Function(_));
            if !unnamed && self.members.insert(Arc::clone(&name.text), (declaration, index)).is_some() {
                return error(name.at, format!("{} redeclared in this block", name.text));
            }
        }
        Ok(())
    }

    /// Gives the methods that are declared on an alias to the type that it stands for.
    fn move_methods_of_aliases(&mut self) {
        let aliases: Vec<Arc<str>> = self.methods.keys().cloned().collect();
        for alias in aliases {
            if let Some((Declaration::Type(TypeDeclaration { alias: true, of, .. }), _)) =
                self.members.get(&alias)
                && let Kind::Name(target) = &of.kind
            {
                let methods = self.methods.remove(&alias).unwrap_or_default();
                self.methods.entry(Arc::clone(target)).or_default().extend(methods);
            }
        }
    }
}

impl<'a> Compiler<'a> {
    /// Returns a package, reading its files if this is its first use.
    pub(crate) fn package(&mut self, path: &'static str) -> CompileResult<&Package<'a>> {
        if !self.packages.contains_key(path) {
            let sources = if path == MAIN { vec![self.source] } else { library::sources(path)? };
            let mut package = Package::default();
            sources.iter().flat_map(|it| &it.file.declarations).try_for_each(|it| package.add(it))?;
            package.move_methods_of_aliases();
            self.packages.insert(path, package);
        }
        Ok(&self.packages[path])
    }

    /// Fails if the user's file imports a package that is not supported, or two with the same name.
    pub(crate) fn check_imports(&self) -> CompileResult {
        let (paths, mut names) = (library::paths(), distlab_sim::SortedSet::new());
        for (at, name, path) in &self.source.file.imports {
            if &**path == BUILTIN || !paths.contains(&&**path) {
                return error(*at, library::unknown_package(path));
            }
            let name = name.as_ref().map_or(package_name(path), |it| &it.text);
            if !names.insert(name) && name != "_" {
                return error(*at, format!("{name} redeclared in this block"));
            }
        }
        Ok(())
    }

    // --- lookup ---------------------------------------------------------------------------------------

    /// Returns the meaning of the identifier `name` at the source offset `at`.
    pub(crate) fn look_up(&mut self, name: &str, at: u32) -> CompileResult<Symbol<'a>> {
        if let Some(declared) = self.resolved(at).uses.get(&at) {
            return Ok(self.symbols.get(declared).cloned().unwrap_or(Symbol::Local(*declared)));
        }
        if let Some((_, of)) = self.bindings.iter().find(|it| &*it.0 == name) {
            return Ok(Symbol::Type(*of));
        }
        if let Some(symbol) = self.package_member(package_of(at), name)? {
            return Ok(symbol);
        }
        let imports = &self.source_at(at).file.imports;
        let imported =
            imports.iter().find(|it| it.1.as_ref().map_or(package_name(&it.2), |it| &it.text) == name);
        if imported.is_none()
            && let Some(symbol) = self.universe(name, at)?
        {
            return Ok(symbol);
        }
        // Books often omit imports, so every supported package is in scope.
        let fits = |path: &&str| match imported {
            Some(it) => **path == *it.2,
            None => package_name(path) == name && *path != BUILTIN,
        };
        match library::paths().into_iter().find(fits) {
            Some(path) => Ok(Symbol::Package(path)),
            None => error(at, library::undefined(name)),
        }
    }

    fn universe(&mut self, name: &str, at: u32) -> CompileResult<Option<Symbol<'a>>> {
        let constant = |of, it| Symbol::Constant(Value::constant(of, it));
        Ok(match name {
            "true" | "false" => Some(constant(UNTYPED_BOOL, Constant::Bool(name == "true"))),
            "nil" => Some(constant(NIL, Constant::Nil)),
            "iota" => self.iota.map(|it| constant(UNTYPED_INT, Constant::int(it))),
            "print" | "println" => self.package_member(BUILTIN, name)?,
            _ => match BUILT_IN.iter().find(|it| **it == name) {
                Some(it) => Some(Symbol::BuiltIn(it)),
                None => self.types.predeclared(name, in_library(at)).map(Symbol::Type),
            },
        })
    }

    /// Returns the meaning of an identifier or of `package.Name`, and `None` for any other expression.
    pub(crate) fn symbol(&mut self, it: &Expr) -> CompileResult<Option<Symbol<'a>>> {
        match &it.kind {
            Kind::Name(name) if &**name != "_" => self.look_up(name, it.at).map(Some),
            Kind::Select(of, name) if matches!(of.kind, Kind::Name(_)) => match self.symbol(of)? {
                Some(Symbol::Package(path)) => self.qualified(path, name).map(Some),
                _ => Ok(None),
            },
            _ => Ok(None),
        }
    }

    /// Returns a member of an imported package. Library code may use unexported members too.
    fn qualified(&mut self, path: &'static str, name: &Name) -> CompileResult<Symbol<'a>> {
        let package = package_name(path);
        if in_library(name.at) || is_exported(&name.text) {
            if let Some(symbol) = self.package_member(path, &name.text)? {
                self.assume_import(path, name.at);
                return Ok(symbol);
            }
            // The two versions of math/rand are often confused.
            for other in library::paths().into_iter().filter(|it| package_name(it) == package) {
                if let Some(symbol) = self.package_member(other, &name.text)? {
                    self.assume_import(other, name.at);
                    return Ok(symbol);
                }
            }
        }
        let hint = self.assumed_package_hint(path);
        let known: Vec<&str> =
            self.package(path)?.members.keys().map(|it| &**it).filter(|it| is_exported(it)).collect();
        let problem = if is_exported(&name.text) { "is not supported" } else { "is undefined" };
        error(
            name.at,
            format!(
                "{package}.{} {problem}; supported members of {package}: {}{hint}",
                name.text,
                known.join(", ")
            ),
        )
    }

    fn imports(&self, path: &str) -> bool {
        self.source.file.imports.iter().any(|import| &*import.2 == path)
    }

    /// Returns the end of the message about a wrong use of a package. If a whole file does not import it, the
    /// name may belong to a declaration in another file.
    pub(crate) fn assumed_package_hint(&self, path: &str) -> &'static str {
        if self.source.file.package.is_some() && !self.imports(path) { library::ONE_FILE } else { "" }
    }

    fn assume_import(&mut self, path: &'static str, at: u32) {
        if !in_library(at) && !self.imports(path) && path != "lab" && self.assumed_imports.insert(path) {
            self.warn(at, &format!("undefined: {}: assuming import {path:?}", package_name(path)));
        }
    }

    pub(crate) fn package_member(
        &mut self,
        path: &'static str,
        name: &str,
    ) -> CompileResult<Option<Symbol<'a>>> {
        let found = self.package(path)?.members.get(name).copied();
        found.map(|(declaration, index)| self.resolve(declaration, index)).transpose()
    }

    /// Returns a library declaration that generated code needs.
    pub(crate) fn library_symbol(&mut self, path: &'static str, name: &str) -> CompileResult<Symbol<'a>> {
        let found = self.package_member(path, name)?;
        self.complete_types()?;
        found.map_or_else(|| error(GENERATED, format!("undefined: {path}.{name}")), Ok)
    }

    // --- declarations ---------------------------------------------------------------------------------

    /// Returns the meaning of name number `index` of a package-level declaration.
    pub(crate) fn resolve(
        &mut self,
        declaration: &'a Declaration,
        index: usize,
    ) -> CompileResult<Symbol<'a>> {
        let name = &declaration.names()[index];
        if let Some(symbol) = self.symbols.get(&name.at) {
            return Ok(symbol.clone());
        }
        if !self.resolving.insert(name.at) {
            let what = if let Declaration::Type(_) = declaration {
                "invalid recursive type"
            } else {
                "initialization cycle"
            };
            return error(name.at, format!("{what}: {} refers to itself", name.text));
        }
        let symbol = self.within(name, Bindings::new(), |compiler| match declaration {
            Declaration::Constants(it) => compiler.constant(it, index).map(Symbol::Constant),
            Declaration::Variables(it) => compiler.global(it, index),
            Declaration::Type(it) if it.generics.is_empty() => {
                compiler.named_type(it, Vec::new()).map(Symbol::Type)
            }
            Declaration::Type(it) => Ok(Symbol::GenericType(it)),
            Declaration::Function(it) if it.generics.is_empty() => {
                compiler.instance(it, Vec::new()).map(Symbol::Function)
            }
            Declaration::Function(it) => Ok(Symbol::GenericFunction(it)),
        })?;
        self.resolving.remove(&name.at);
        self.symbols.insert(name.at, symbol.clone());
        Ok(symbol)
    }

    /// Returns the value of name number `index` of a constant declaration.
    pub(crate) fn constant(&mut self, it: &Constants, index: usize) -> CompileResult<Value> {
        if let Some(extra) = it.values.get(it.names.len()) {
            return error(extra.at, "extra init expr");
        }
        let Some(expr) = it.values.get(index) else {
            return error(it.names[index].at, "missing init expr for const declaration");
        };
        let outer = self.iota.replace(it.iota);
        let mut value = self.expr(expr)?;
        self.iota = outer;
        if let Some(of) = &it.of {
            let of = self.type_of(of)?;
            self.define_type(of)?;
            value = self.coerce(value, of, expr, "constant declaration")?;
        }
        match value.as_constant() {
            None | Some(Constant::Nil) => error(expr.at, format!("{} is not constant", show(expr))),
            Some(_) => Ok(value),
        }
    }
}
