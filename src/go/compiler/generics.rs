//! Type parameters: inference of type arguments, and constraints.
//!
//! A generic declaration is compiled once for each list of type arguments, with its parameters bound to them.
//! So the body of a generic function that is never used is not checked.
use std::sync::Arc;

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::functions::FunctionId;
use super::syntax::{self, Expr, Function, Kind, Parameter, show};
use super::types::{Form, Interface, NIL, Signature, Ty, default_type};

/// Maximum length of the name of a type argument.
const MAX_ARGUMENT_LENGTH: usize = 1_000;

/// The names of type parameters, each with its type argument.
pub(crate) type Bindings = Vec<(Arc<str>, Ty)>;

/// Pairs type parameters with their arguments.
pub(crate) fn bind(parameters: &[Parameter], arguments: &[Ty]) -> Bindings {
    let names = parameters.iter().filter_map(|it| it.name.as_ref());
    names.map(|it| Arc::clone(&it.text)).zip(arguments.iter().copied()).collect()
}

/// The type arguments of a generic function, as far as they are known.
pub(crate) struct Inference<'a> {
    function: &'a Function,
    found: Vec<Option<Ty>>,
}

impl<'a> Inference<'a> {
    /// Begins with the type arguments that are written out.
    pub(crate) fn new(function: &'a Function, given: &[Ty]) -> Self {
        Self { function, found: (0..function.generics.len()).map(|it| given.get(it).copied()).collect() }
    }

    /// Returns the index of the type parameter that an expression names.
    fn parameter(&self, it: &Expr) -> Option<usize> {
        self.function
            .generics
            .iter()
            .position(|each| each.name.as_ref().is_some_and(|name| it.is_name(&name.text)))
    }
}

impl<'a> Compiler<'a> {
    /// Fails if the type arguments are so large that they can only come from endless instantiation.
    pub(crate) fn check_instantiation(&self, arguments: &[Ty], at: u32) -> CompileResult {
        if arguments.iter().all(|it| self.types.name(*it).len() <= MAX_ARGUMENT_LENGTH) {
            return Ok(());
        }
        error(
            at,
            format!("instantiation cycle, or a type argument of more than {MAX_ARGUMENT_LENGTH} characters"),
        )
    }

    /// Infers type arguments from the type `of` of a value whose declared type is `pattern`.
    fn unify(&self, state: &mut Inference, pattern: &Expr, of: Ty) {
        if let Some(index) = state.parameter(pattern) {
            state.found[index].get_or_insert(of);
            return;
        }
        match (&pattern.kind, self.types.form(of)) {
            (Kind::Unary("~", inner), _) => self.unify(state, inner, of),
            (Kind::InterfaceType(elements), _) => {
                elements.iter().filter(|it| it.name.is_none()).for_each(|it| self.unify(state, &it.of, of));
            }
            (Kind::Star(inner), Form::Pointer(of))
            | (Kind::SliceType(inner), Form::Slice(of))
            | (Kind::ArrayType(_, inner), Form::Array(_, of))
            | (Kind::ChannelType(_, _, inner), Form::Channel(_, _, of)) => self.unify(state, inner, *of),
            (Kind::MapType(key, value), Form::Map(key_type, value_type)) => {
                self.unify(state, key, *key_type);
                self.unify(state, value, *value_type);
            }
            (Kind::FunctionType(written), Form::Function(signature)) => {
                self.unify_signature(state, written, signature)
            }
            (Kind::Index(_, patterns), _) => {
                let arguments = self.named.origins.get(&of).into_iter().flat_map(|it| &it.1);
                patterns.iter().zip(arguments).for_each(|(pattern, of)| self.unify(state, pattern, *of));
            }
            _ => {}
        }
    }

    pub(crate) fn unify_signature(
        &self,
        state: &mut Inference,
        written: &syntax::Signature,
        given: &Signature,
    ) {
        for (index, (parameter, of)) in written.parameters.iter().zip(&given.parameters).enumerate() {
            match self.types.form(*of) {
                Form::Slice(inner) if written.variadic && index + 1 == written.parameters.len() => {
                    self.unify(state, &parameter.of, *inner);
                }
                _ => self.unify(state, &parameter.of, *of),
            }
        }
        written.results.iter().zip(&given.results).for_each(|(it, of)| self.unify(state, &it.of, *of));
    }

    /// Infers type arguments from the types of a call's arguments. Untyped constants count last.
    pub(crate) fn unify_arguments(&self, state: &mut Inference, arguments: &[Ty], spreads: bool) {
        let written = &state.function.signature;
        let mut untyped = vec![None; state.found.len()];
        for (index, of) in arguments.iter().copied().enumerate().filter(|it| it.1 != NIL) {
            let Some(parameter) = written.parameters.get(index).or(written.parameters.last()) else { break };
            match (self.types.form(of), state.parameter(&parameter.of)) {
                // Untyped numbers are ordered by their types: integer, rune, floating-point.
                (Form::Untyped, Some(index)) => untyped[index] = untyped[index].max(Some(of)),
                (Form::Slice(inner), _) if spreads && index + 1 == arguments.len() => {
                    self.unify(state, &parameter.of, *inner)
                }
                _ => self.unify(state, &parameter.of, of),
            }
        }
        self.unify_constraints(state);
        for (found, untyped) in state.found.iter_mut().zip(untyped) {
            *found = found.or(untyped.map(default_type));
        }
    }

    /// Infers type arguments from constraints such as `S ~[]E`.
    fn unify_constraints(&self, state: &mut Inference) {
        loop {
            let before = state.found.clone();
            for (parameter, of) in state.function.generics.iter().zip(&before) {
                if let (Some(of), false) = (of, matches!(parameter.of.kind, Kind::Index(..))) {
                    self.unify(state, &parameter.of, *of);
                }
            }
            if state.found == before {
                return;
            }
        }
    }

    /// Returns the instance of a generic function for the inferred type arguments.
    pub(crate) fn instantiate(&mut self, mut state: Inference<'a>, at: u32) -> CompileResult<FunctionId> {
        self.unify_constraints(&mut state);
        let Inference { function, found } = state;
        if let Some(index) = found.iter().position(Option::is_none) {
            let name = function.generics[index].name.as_ref().map_or("", |it| &it.text);
            let callee = &function.name.text;
            return error(
                at,
                format!(
                    "in call to {callee}, inferring {name} is not supported here; write the type arguments: {callee}[...]"
                ),
            );
        }
        let arguments: Vec<Ty> = found.into_iter().flatten().collect();
        self.check_constraints(&function.generics, bind(&function.generics, &arguments), at)?;
        self.instance(function, arguments)
    }

    /// Fails unless each type argument satisfies the constraint of its parameter.
    pub(crate) fn check_constraints(
        &mut self,
        parameters: &[Parameter],
        bindings: Bindings,
        at: u32,
    ) -> CompileResult {
        for (parameter, (_, of)) in parameters.iter().zip(&bindings) {
            let Some(name) = &parameter.name else { continue };
            let element = [Parameter::new(None, parameter.of.clone())];
            let constraint =
                self.within(name, bindings.clone(), |compiler| compiler.interface_type(&element))?;
            if !self.satisfies(*of, &constraint, at)? {
                let reason = self.missing_method(*of, &constraint)?.map(|reason| format!(" ({reason})"));
                let (name, wanted) = (self.types.name(*of), show(&parameter.of));
                return error(at, format!("{name} does not satisfy {wanted}{}", reason.unwrap_or_default()));
            }
        }
        Ok(())
    }

    fn satisfies(&mut self, of: Ty, constraint: &Interface, at: u32) -> CompileResult<bool> {
        self.check_size(of, at)?;
        if constraint.comparable && !self.types.is_comparable(of)
            || self.missing_method(of, constraint)?.is_some()
        {
            return Ok(false);
        }
        for union in &constraint.unions {
            let mut member = false;
            for (tilde, term) in union {
                member = member
                    || match self.types.form(*term).clone() {
                        Form::Interface(inner) => {
                            self.nested(at, 100, |compiler| compiler.satisfies(of, &inner, at))?
                        }
                        form => *term == of || *tilde && form == *self.types.form(of),
                    };
            }
            if !member {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
