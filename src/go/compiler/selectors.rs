//! Selectors: the lookup of fields and methods through embedded fields, and the receivers of methods.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::functions::FunctionId;
use super::library::{ONE_FILE, in_library, package_of};
use super::places::Place;
use super::syntax::{Expr, Function, Name, is_exported, show};
use super::types::{Form, Ty};
use super::value::Value;
use crate::runtime::Instr;

/// The field or method that a name selects in a type.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    /// The index and type of each field on the way: embedded fields, and last the selected field if it is one.
    path: Vec<(u16, Ty)>,
    pub(crate) member: Member,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Member {
    Field,
    Method(FunctionId),
    /// A method of an interface, with its function type.
    Dynamic(Ty),
    /// Several fields or methods at the same depth.
    Ambiguous,
}

impl<'a> Compiler<'a> {
    /// Returns the methods that are declared on a named type.
    pub(crate) fn declared_methods(&self, of: Ty) -> Option<&SortedMap<Arc<str>, &'a Function>> {
        let name = &self.named.origins.get(&of)?.0.name;
        self.packages.get(package_of(name.at))?.methods.get(&name.text)
    }

    pub(crate) fn is_library_type(&self, of: Ty) -> bool {
        self.named.origins.get(&of).is_some_and(|it| in_library(it.0.name.at))
    }

    /// Returns the end of the message about a method that the type lacks. It is empty unless another file of
    /// the package could declare the method, on this type or on an embedded one.
    pub(crate) fn other_file_hint(&self, of: Ty) -> &'static str {
        let base = self.base_type(of);
        let may_have_methods = match self.types.form(base) {
            Form::Interface(_) => false,
            Form::Struct(fields) if fields.iter().any(|field| field.embedded) => true,
            _ => self.named.origins.contains_key(&base),
        };
        if may_have_methods && !self.is_library_type(base) { ONE_FILE } else { "" }
    }

    /// Returns the type whose fields and methods can be selected in a value of type `of`.
    fn base_type(&self, of: Ty) -> Ty {
        self.types.pointee(of).filter(|it| !self.types.is_interface(*it)).unwrap_or(of)
    }

    /// Finds the shallowest field or method with this name. Unexported members of library types count only if
    /// `sees_hidden` is set.
    pub(crate) fn select(
        &mut self,
        of: Ty,
        name: &str,
        sees_hidden: bool,
    ) -> CompileResult<Option<Selection>> {
        // Each entry is a type, the path to it, and whether several paths of that length lead to it.
        let mut level = vec![(self.base_type(of), Vec::new(), false)];
        let mut seen = SortedSet::new();
        while !level.is_empty() {
            let (mut found, mut next) = (Vec::new(), SortedMap::new());
            seen.extend(level.iter().map(|it| it.0));
            for (base, path, several) in level {
                if let Some(mut selection) = self.own_member(base, name, sees_hidden)? {
                    selection.path.splice(..0, path.iter().copied());
                    found.extend(std::iter::repeat_n(selection, 1 + usize::from(several)));
                }
                let Form::Struct(fields) = self.types.form(base) else { continue };
                for (index, field) in fields.iter().enumerate().filter(|it| it.1.embedded) {
                    let inner = self.base_type(field.of);
                    if !seen.contains(&inner) {
                        let several = several || next.contains_key(&inner);
                        next.insert(inner, ([&path[..], &[(index as u16, field.of)]].concat(), several));
                    }
                }
            }
            match found.len() {
                0 => level = next.into_iter().map(|(base, (path, several))| (base, path, several)).collect(),
                1 => return Ok(found.pop()),
                _ => return Ok(Some(Selection { path: Vec::new(), member: Member::Ambiguous })),
            }
        }
        Ok(None)
    }

    /// Finds a field or method that is not promoted from an embedded field.
    fn own_member(&mut self, of: Ty, name: &str, sees_hidden: bool) -> CompileResult<Option<Selection>> {
        let method = self.declared_methods(of).and_then(|it| it.get(name)).copied();
        if let Some(method) = method.filter(|it| sees_hidden || is_exported(name) || !in_library(it.name.at))
        {
            let id = self.instance(method, self.named.origins[&of].1.clone())?;
            return Ok(Some(Selection { path: Vec::new(), member: Member::Method(id) }));
        }
        Ok(match self.types.form(of) {
            Form::Struct(fields) => {
                let index = fields.iter().position(|it| &*it.name == name && (sees_hidden || !it.hidden));
                index.map(|it| Selection { path: vec![(it as u16, fields[it].of)], member: Member::Field })
            }
            Form::Interface(it) => {
                let method = it.methods.iter().find(|it| &*it.0 == name);
                method.map(|it| Selection { path: Vec::new(), member: Member::Dynamic(it.1) })
            }
            _ => None,
        })
    }

    /// Returns the names of all methods that a type declares or embeds, whether or not they can be selected.
    pub(crate) fn method_names(&self, of: Ty) -> SortedSet<Arc<str>> {
        let (mut found, mut seen, mut worklist) = (SortedSet::new(), SortedSet::new(), vec![of]);
        while let Some(base) = worklist.pop().map(|it| self.base_type(it)) {
            if !seen.insert(base) {
                continue;
            }
            found.extend(self.declared_methods(base).into_iter().flat_map(|it| it.keys().cloned()));
            match self.types.form(base) {
                Form::Struct(fields) => {
                    worklist.extend(fields.iter().filter(|it| it.embedded).map(|it| it.of))
                }
                Form::Interface(it) => found.extend(it.methods.iter().map(|it| Arc::clone(&it.0))),
                _ => {}
            }
        }
        found
    }

    /// Returns the function type of a selected method, or `None` if it is not in the method set of `of`.
    pub(crate) fn method_type(&mut self, of: Ty, selection: &Selection) -> Option<Ty> {
        match selection.member {
            Member::Dynamic(of) => Some(of),
            Member::Method(id) => {
                let is_pointer = |of: Ty| self.types.pointee(of).is_some();
                let addressable = is_pointer(of) || selection.path.iter().any(|it| is_pointer(it.1));
                let instance = &self.instances[id];
                let signature = instance.signature.clone();
                (addressable || !instance.receiver.is_some_and(is_pointer))
                    .then(|| self.types.of(Form::Function(signature)))
            }
            Member::Field | Member::Ambiguous => None,
        }
    }

    // --- code generation ------------------------------------------------------------------------------

    /// Compiles `of.name`, where `of` is not a package.
    pub(crate) fn selector(&mut self, of: &Expr, name: &Name) -> CompileResult<Term<'a>> {
        let (term, kind) = match self.term(of)? {
            Term::Type(kind) => return self.method_expression(kind, of, name).map(Term::Value),
            Term::Place(Place::Blank) => return error(of.at, "cannot use _ as value"),
            Term::Place(place) => (Term::Place(place), place.of().expect("the location is not blank")),
            term => {
                let value = self.single_value(term, of, None)?;
                (Term::Value(value.clone()), value.of)
            }
        };
        let selection = self.find_member(kind, of, name)?;
        self.follow(term, &selection, name)
    }

    /// Like `select`, but fails if the name selects nothing.
    pub(crate) fn find_member(&mut self, kind: Ty, of: &Expr, name: &Name) -> CompileResult<Selection> {
        let (shown, text) = (show(of), &name.text);
        match self.select(kind, text, in_library(name.at))?.filter(|_| &**text != "_") {
            Some(Selection { member: Member::Ambiguous, .. }) => {
                error(name.at, format!("ambiguous selector {shown}.{text}"))
            }
            Some(selection) => Ok(selection),
            None => {
                let names = self.method_names(kind);
                let known: Vec<&str> = names.iter().map(|it| &**it).filter(|it| is_exported(it)).collect();
                let (base, known) = (self.base_type(kind), known.join(", "));
                let kind = self.types.name(kind);
                error(
                    name.at,
                    match (self.is_library_type(base), is_exported(text)) {
                        (true, true) => {
                            format!("{shown}.{text} is not supported; supported methods of {kind}: {known}")
                        }
                        (true, false) => format!(
                            "{shown}.{text} undefined (type {kind} has no field or method {text}; supported methods: {known})"
                        ),
                        (false, _) => {
                            let hint = self.other_file_hint(base);
                            format!(
                                "{shown}.{text} undefined (type {kind} has no field or method {text}){hint}"
                            )
                        }
                    },
                )
            }
        }
    }

    /// Returns the value of a term that is a value or a location.
    fn load(&mut self, term: &Term) -> CompileResult<Value> {
        match term {
            Term::Place(place) => self.read(place),
            Term::Value(value) => Ok(value.clone()),
            _ => unreachable!("only values and locations have members"),
        }
    }

    /// Emits code that reaches the selected member of a value or a location.
    pub(crate) fn follow(
        &mut self,
        mut term: Term<'a>,
        selection: &Selection,
        name: &Name,
    ) -> CompileResult<Term<'a>> {
        for (index, of) in &selection.path {
            let container = self.load(&term)?;
            let addressable = self.is_addressable(&term) || self.types.pointee(container.of).is_some();
            let from = self.reg(&container)?;
            let place = self.field(from, *index, *of)?;
            term = self.part_of(place, addressable)?;
        }
        match selection.member {
            Member::Field | Member::Ambiguous => Ok(term),
            Member::Method(id) => Ok(Term::Function(id, Some(self.receiver(&term, id, name)?))),
            Member::Dynamic(of) => {
                let value = self.load(&term)?;
                let (from, selector) = (self.reg(&value)?, self.called_selector(&name.text, of)?);
                self.emit_value(of, |to| Instr::Method { to, from, selector }).map(Term::Value)
            }
        }
    }

    /// Converts the receiver to the type that the method declares: `r.area()` may mean `(&r).area()`, and
    /// `p.perim()` may mean `(*p).perim()`.
    fn receiver(&mut self, term: &Term, method: FunctionId, name: &Name) -> CompileResult<Value> {
        let wanted = self.instances[method].receiver.expect("a method has a receiver");
        let given = match term {
            Term::Place(place) => place.of(),
            Term::Value(value) => Some(value.of),
            _ => None,
        };
        if given.is_some() && given == self.types.pointee(wanted) {
            let problem = |kind: &str| format!("cannot call pointer method {} on {kind}", name.text);
            let pointer = self.pointer_to(term)?;
            return pointer.map_or_else(
                || error(name.at, problem(self.types.name(wanted).trim_start_matches('*'))),
                Ok,
            );
        }
        let value = self.load(term)?;
        if self.types.pointee(value.of) != Some(wanted) {
            return Ok(Value { of: wanted, ..value });
        }
        let pointer = self.reg(&value)?;
        self.read(&self.pointed(pointer, wanted))
    }
}
