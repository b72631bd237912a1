//! Code generation for expressions: names, index and slice expressions, and the order of evaluation.
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::functions::FunctionId;
use super::generics::Inference;
use super::library::{BUILTIN, in_library};
use super::literal::Literal;
use super::places::Place;
use super::scope::Symbol;
use super::syntax::{Expr, Function, Kind, show};
use super::types::{
    Form, INT, Ty, UINT8, UNTYPED_FLOAT, UNTYPED_INT, UNTYPED_RUNE, UNTYPED_TEXT, default_type,
};
use super::value::{Operand, Value};
use crate::runtime::{Instr, Reg, Unary};

/// The meaning of an expression whose operands have been evaluated.
#[derive(Clone, Debug)]
pub(crate) enum Term<'a> {
    Value(Value),
    /// A variable or a map entry, which has not been read yet.
    Place(Place),
    Type(Ty),
    /// A declared function, or a method with its receiver.
    Function(FunctionId, Option<Value>),
    /// A generic function with the first of its type arguments.
    Generic(&'a Function, Vec<Ty>),
    BuiltIn(&'static str),
}

impl<'a> Compiler<'a> {
    /// Compiles an expression that has exactly one value.
    pub(crate) fn expr(&mut self, it: &Expr) -> CompileResult<Value> {
        self.expr_for(it, None)
    }

    /// Like `expr`. `want` is the expected type, for composite literals without a type and generic functions.
    pub(crate) fn expr_for(&mut self, it: &Expr, want: Option<Ty>) -> CompileResult<Value> {
        let term = match (&it.kind, want) {
            (Kind::Composite(None, values), Some(want)) => {
                Term::Value(self.elided_composite(want, values, it.at)?)
            }
            _ => self.term(it)?,
        };
        self.single_value(term, it, want)
    }

    /// Compiles an expression that may be a call with any number of results.
    pub(crate) fn expr_list(&mut self, it: &Expr) -> CompileResult<Vec<Value>> {
        match self.term(it)? {
            Term::Value(value) => Ok(value.spread()),
            term => Ok(vec![self.single_value(term, it, None)?]),
        }
    }

    /// Returns the value of a term, reading it if it is a variable.
    pub(crate) fn single_value(
        &mut self,
        term: Term<'a>,
        it: &Expr,
        want: Option<Ty>,
    ) -> CompileResult<Value> {
        match term {
            Term::Value(Value { operand: Operand::Results(items), .. }) => {
                let count =
                    if items.is_empty() { "no value".to_owned() } else { format!("{} values", items.len()) };
                error(it.at, format!("{} ({count}) used as value", show(it)))
            }
            Term::Value(value) => Ok(value),
            Term::Place(place) => self.read(&place),
            Term::Function(id, receiver) => self.function_value(id, receiver.as_ref()),
            Term::Generic(function, given) => {
                let mut state = Inference::new(function, &given);
                if let Some(Form::Function(signature)) = want.map(|it| self.types.form(it)) {
                    self.unify_signature(&mut state, &function.signature, signature);
                }
                let id = self.instantiate(state, it.at)?;
                self.function_value(id, None)
            }
            Term::Type(_) => error(it.at, format!("{} (type) is not an expression", show(it))),
            Term::BuiltIn(name) => error(it.at, format!("{name} (built-in function) must be called")),
        }
    }

    /// Evaluates the operands of an expression, and returns its meaning.
    pub(crate) fn term(&mut self, it: &Expr) -> CompileResult<Term<'a>> {
        if let Some(value) = self.hoisted.remove(&address(it)) {
            return Ok(Term::Value(value));
        }
        self.nested(it.at, 1, |compiler| match &it.kind {
            Kind::Grouped(it) => compiler.term(it),
            Kind::Binary(operator, a, b) => compiler.binary(operator, a, b, it).map(Term::Value),
            _ => compiler.primary(it),
        })
    }

    fn primary(&mut self, it: &Expr) -> CompileResult<Term<'a>> {
        if self.is_type(it)? {
            let of = self.type_of(it)?;
            self.define_type(of)?;
            return Ok(Term::Type(of));
        }
        if let Some(symbol) = self.symbol(it)? {
            return self.named_term(symbol, it);
        }
        let value = match &it.kind {
            Kind::Name(_) => return Ok(Term::Place(Place::Blank)),
            Kind::Select(of, name) => return self.selector(of, name),
            Kind::Index(of, indices) => return self.indexed(of, indices),
            Kind::Star(to) => return self.indirection(to).map(Term::Place),
            Kind::Literal(it) => literal_value(it),
            Kind::Composite(Some(of), values) => self.typed_composite(of, values, it.at)?,
            Kind::Function(_) => {
                let (number, signature, captures) = self.literal(it)?;
                self.closure(number, signature, &captures)?
            }
            Kind::Slice(of, bounds) => self.slice_expr(of, bounds)?,
            Kind::Call(call) => self.call(call, it)?,
            Kind::Unary(operator, of) => self.unary(operator, of, it)?,
            Kind::Assert(of, Some(to)) => self.assert_one(of, to)?,
            Kind::Assert(_, None) => {
                return error(it.at, "invalid syntax tree: use of .(type) outside type switch");
            }
            _ => return error(it.at, "invalid composite literal: its type is missing"),
        };
        Ok(Term::Value(value))
    }

    fn named_term(&mut self, symbol: Symbol<'a>, it: &Expr) -> CompileResult<Term<'a>> {
        Ok(match symbol {
            Symbol::Local(declared) => match self.builder.locals.get(&declared) {
                Some(local) => Term::Place(self.local_place(*local)),
                None => return error(it.at, format!("invalid use of {} in its own declaration", show(it))),
            },
            Symbol::Global(index, of) => Term::Place(self.global_place(index, of)?),
            Symbol::Constant(value) => Term::Value(value),
            Symbol::Function(id) => Term::Function(id, None),
            Symbol::GenericFunction(function) => Term::Generic(function, Vec::new()),
            Symbol::BuiltIn(name) => Term::BuiltIn(name),
            Symbol::Package(path) => {
                let hint = self.assumed_package_hint(path);
                return error(it.at, format!("use of package {} without selector{hint}", show(it)));
            }
            Symbol::Type(_) | Symbol::GenericType(_) => unreachable!("the caller handles types"),
        })
    }

    // --- order of evaluation --------------------------------------------------------------------------

    /// Compiles the calls, receives and logical operations in `exprs` ahead of the rest, from left to right.
    ///
    /// The Go specification leaves open when variables are read relative to calls. Go's compiler reads them
    /// after all calls, so that `return x, change(&x)` returns the changed value, and programs rely on that.
    pub(crate) fn hoist<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> CompileResult {
        for it in exprs {
            if !it.has_calls || self.hoisted.contains_key(&address(it)) {
                continue;
            }
            let ordered = match &it.kind {
                Kind::Call(call) => {
                    let allocates =
                        matches!(self.symbol(&call.callee)?, Some(Symbol::BuiltIn("make" | "new")));
                    !allocates && !self.is_type(&call.callee)?
                }
                Kind::Unary("<-", _) | Kind::Binary("&&" | "||", ..) => true,
                _ => false,
            };
            if !ordered {
                self.nested(it.at, 1, |compiler| compiler.hoist(it.kind.operands()))?;
                continue;
            }
            let name = self.next_name.take();
            if let Term::Value(value) = self.term(it)? {
                self.hoisted.insert(address(it), value);
            }
            self.next_name = name;
        }
        Ok(())
    }

    // --- index and slice expressions ------------------------------------------------------------------

    fn indexed(&mut self, of: &Expr, indices: &[Expr]) -> CompileResult<Term<'a>> {
        self.hoist([of].into_iter().chain(indices))?;
        let term = self.term(of)?;
        if let Term::Generic(function, mut given) = term {
            for it in indices {
                given.push(self.type_of(it)?);
            }
            if given.len() > function.generics.len() {
                return error(of.at, format!("too many type arguments for {}", show(of)));
            }
            return Ok(Term::Generic(function, given));
        }
        let [index] = indices else { return error(of.at, "invalid operation: more than one index") };
        let addressable = self.is_addressable(&term);
        let container = self.single_value(term, of, None)?;
        if let Some((length, inner)) = self.types.array(container.of) {
            let (index, array) =
                (self.element_index(index, &container, Some(length))?, self.reg(&container)?);
            let place = self.element(array, index, inner, false)?;
            return self.part_of(place, addressable || self.types.pointee(container.of).is_some());
        }
        match *self.types.form(default_type(container.of)) {
            Form::Slice(inner) => {
                let (index, slice) = (self.element_index(index, &container, None)?, self.reg(&container)?);
                self.element(slice, index, inner, true).map(Term::Place)
            }
            Form::Map(key, value) => {
                let key = self.expr_as(index, key, "map index")?;
                Ok(Term::Place(Place::Entry(self.reg(&container)?, self.owned_reg(&key)?, value)))
            }
            Form::Text => {
                let (text, index) = (self.reg(&container)?, self.element_index(index, &container, None)?);
                self.emit_value(UINT8, |to| Instr::ByteAt { to, text, index }).map(Term::Value)
            }
            _ => self.invalid("invalid operation: cannot index", &container, of, ""),
        }
    }

    /// Compiles an index into a container, whose `length` is given if it is an array. The runtime would report
    /// a huge unsigned index as negative, so that case is tested here.
    fn element_index(&mut self, it: &Expr, container: &Value, length: Option<u32>) -> CompileResult<Reg> {
        let value = self.index_value(it, length)?;
        let index = self.reg(&value)?;
        if *self.types.form(value.of) != (Form::Int { bytes: 8, signed: false }) || in_library(it.at) {
            return Ok(index);
        }
        let minus_one = self.int_reg(-1)?;
        let fits = self.builder.jump(Instr::JumpIfLess { a: minus_one, b: index, to: 0 });
        let (of, text) = (self.reg(container)?, self.types.is_text(default_type(container.of)));
        let length = self.emit_value(INT, |to| match length {
            Some(length) => Instr::Int { to, value: length as i32 },
            None if text => Instr::TextLength { to, from: of },
            None => Instr::Length { to, of },
        })?;
        self.call_library(BUILTIN, "panicUnsignedIndex", &[value, length])?;
        self.builder.patch_here([fits]);
        Ok(index)
    }

    /// Compiles an index or a size, and returns its register. A constant is rejected if it is negative or not
    /// below `length`.
    pub(crate) fn index(&mut self, it: &Expr, length: Option<u32>) -> CompileResult<Reg> {
        let value = self.index_value(it, length)?;
        self.reg(&value)
    }

    fn index_value(&mut self, it: &Expr, length: Option<u32>) -> CompileResult<Value> {
        let mut value = self.expr(it)?;
        if self.types.is_untyped(value.of) {
            value = self.coerce(value, INT, it, "index")?;
        }
        match (value.as_int(), length) {
            _ if !self.types.is_integer(value.of) => {
                self.invalid("invalid argument: index", &value, it, " must be integer")
            }
            (Some(..0), _) => self.invalid("invalid argument: index", &value, it, " must not be negative"),
            (Some(number), Some(length)) if number >= length.into() => {
                error(it.at, format!("invalid argument: index {number} out of bounds [0:{length}]"))
            }
            _ => Ok(value),
        }
    }

    /// Passes slice bounds or sizes in the argument area. An omitted one is encoded as -1.
    pub(crate) fn pass_bounds(&mut self, bounds: &[Option<Reg>]) -> CompileResult {
        for (place, bound) in bounds.iter().enumerate() {
            let to = self.builder.argument_slot(place);
            let instr = match *bound {
                Some(from) => Instr::Copy {
                    to,
                    from: self.emit_reg(INT, |to| Instr::Unary { op: Unary::Bound, to, from })?,
                },
                None => Instr::Int { to, value: -1 },
            };
            self.emit(instr);
        }
        Ok(())
    }

    fn slice_expr(&mut self, of: &Expr, bounds: &[Option<Expr>; 3]) -> CompileResult<Value> {
        self.hoist([of].into_iter().chain(bounds.iter().flatten()))?;
        let term = self.term(of)?;
        let addressable = self.is_addressable(&term);
        let whole = self.single_value(term, of, None)?;
        if matches!(self.types.form(whole.of), Form::Array(..)) && !addressable {
            return error(of.at, format!("invalid operation: {} (slice of unaddressable value)", show(of)));
        }
        let from = self.reg(&whole)?;
        let mut regs = Vec::new();
        for bound in bounds {
            regs.push(bound.as_ref().map(|it| self.index(it, None)).transpose()?);
        }
        self.pass_bounds(&regs)?;
        if let Some((_, inner)) = self.types.array(whole.of) {
            let of = self.types.of(Form::Slice(inner));
            return self.emit_value(of, |to| Instr::SliceOf { to, from });
        }
        let result = default_type(whole.of);
        match self.types.form(result) {
            Form::Text if bounds[2].is_some() => error(of.at, "invalid operation: 3-index slice of string"),
            Form::Text => self.emit_value(result, |to| Instr::TextPart { to, text: from }),
            Form::Slice(_) => self.emit_value(result, |to| Instr::Reslice { to, from }),
            _ => self.invalid("cannot slice", &whole, of, ""),
        }
    }
}

/// Returns the address of a syntax node, which identifies it. Its source offset may equal its first operand's.
fn address(it: &Expr) -> usize {
    std::ptr::from_ref(it).addr()
}

fn literal_value(it: &Literal) -> Value {
    match it.clone() {
        Literal::Int(it) => Value::constant(UNTYPED_INT, Constant::Number(it)),
        Literal::Float(it) => Value::constant(UNTYPED_FLOAT, Constant::Number(it)),
        Literal::Rune(it) => Value::constant(UNTYPED_RUNE, Constant::int(u32::from(it))),
        Literal::Text(it) => Value::constant(UNTYPED_TEXT, Constant::Text(it)),
    }
}
