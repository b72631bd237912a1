//! Code generation for composite literals.
use std::sync::Arc;

use distlab_sim::SortedSet;

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::library::in_library;
use super::places::Place;
use super::syntax::{Expr, Kind, show};
use super::type_exprs::MAX_ARRAY_LENGTH;
use super::types::{Field, Form, Ty};
use super::value::Value;
use crate::runtime::{Instr, Reg};

/// The elements of a composite literal, each with its optional key.
type Elements = [(Option<Expr>, Expr)];

impl Compiler<'_> {
    /// Compiles `T{…}`. For `[...]int{1, 2}`, the length follows from the elements.
    pub(crate) fn typed_composite(&mut self, of: &Expr, values: &Elements, at: u32) -> CompileResult<Value> {
        self.hoist(values.iter().flat_map(|it| it.0.iter().chain([&it.1])))?;
        let of = match &of.kind {
            Kind::ArrayType(None, inner) => {
                let form = Form::Array(self.indices(values)?.1, self.type_of(inner)?);
                self.types.of(form)
            }
            _ => self.type_of(of)?,
        };
        self.composite(of, values, at)
    }

    /// Compiles `{…}` inside another composite literal, where it may also stand for `&T{…}`.
    pub(crate) fn elided_composite(&mut self, of: Ty, values: &Elements, at: u32) -> CompileResult<Value> {
        let Some(to) = self.types.pointee(of) else { return self.composite(of, values, at) };
        let value = self.composite(to, values, at)?;
        Ok(Value { of, ..self.pointer_to_new(&value)? })
    }

    fn composite(&mut self, of: Ty, values: &Elements, at: u32) -> CompileResult<Value> {
        let to = match self.types.form(of).clone() {
            Form::Struct(fields) => self.struct_literal(of, &fields, values, at)?,
            Form::Array(length, inner) => self.array_literal(Some((of, length)), inner, values, at)?,
            Form::Slice(inner) => {
                let array = self.array_literal(None, inner, values, at)?;
                return self.whole_slice(of, array);
            }
            Form::Map(key, value) => self.map_literal(of, key, value, values, at)?,
            _ if self.types.is_box(of) && values.is_empty() => self.allocate(of, at)?,
            _ => return error(at, format!("invalid composite literal type {}", self.types.name(of))),
        };
        Ok(Value::fresh(of, to))
    }

    /// Allocates a zeroed variable, and returns the register that refers to it.
    pub(crate) fn allocate(&mut self, of: Ty, at: u32) -> CompileResult<Reg> {
        let name = self.name_for(of);
        let (to, site) = (self.temporary_reference()?, self.site(&name, at, of)?);
        self.emit(Instr::New { to, site });
        Ok(to)
    }

    /// Returns a pointer to a new variable that holds `value`.
    pub(crate) fn pointer_to_new(&mut self, value: &Value) -> CompileResult<Value> {
        let (of, from) = (self.types.of(Form::Pointer(value.of)), self.owned_reg(value)?);
        if self.types.is_box(value.of) {
            return Ok(Value::fresh(of, from));
        }
        let into = self.allocate(value.of, self.builder.at)?;
        self.emit(Instr::Store { into, place: 0, from });
        Ok(Value::fresh(of, into))
    }

    fn struct_literal(&mut self, of: Ty, fields: &[Field], values: &Elements, at: u32) -> CompileResult<Reg> {
        let (to, kind) = (self.allocate(of, at)?, self.types.name(of).to_owned());
        let keyed = values.first().is_some_and(|it| it.0.is_some());
        if !keyed && !values.is_empty() && values.len() != fields.len() {
            let many = if values.len() < fields.len() { "few" } else { "many" };
            return error(at, format!("too {many} values in struct literal of type {kind}"));
        }
        let mut seen = SortedSet::new();
        for (number, (key, value)) in values.iter().enumerate() {
            let place = match key {
                None if !keyed => Some(number),
                Some(key) if keyed => fields.iter().position(|it| key.is_name(&it.name)),
                _ => return error(value.at, "mixture of field:value and value elements in struct literal"),
            };
            let key = key.as_ref().unwrap_or(value);
            let Some(place) = place.filter(|it| in_library(at) || !fields[*it].hidden) else {
                let problem = if self.is_library_type(of) { "unsupported or unknown" } else { "unknown" };
                return error(
                    key.at,
                    format!("{problem} field {} in struct literal of type {kind}", show(key)),
                );
            };
            if !seen.insert(place) {
                return error(key.at, format!("duplicate field name {} in struct literal", show(key)));
            }
            let (mark, field) = (self.builder.temporary.len(), &fields[place]);
            self.next_name = Some(Arc::clone(&field.name));
            let given = self.expr_as(value, field.of, "struct literal")?;
            self.next_name = None;
            if &*field.name != "_" {
                self.write_element(to, place as u32, &given)?;
            }
            self.builder.end_statement(mark);
        }
        Ok(to)
    }

    /// Returns the index of each element of an array or slice literal, and the length that they need.
    fn indices(&mut self, values: &Elements) -> CompileResult<(Vec<u32>, u32)> {
        let (mut found, mut seen, mut next, mut length) = (Vec::new(), SortedSet::new(), 0, 0);
        for (key, value) in values {
            if let Some(key) = key {
                let index = self.expr(key)?.as_int().and_then(|it| u32::try_from(it).ok());
                let Some(index) = index.filter(|it| *it < MAX_ARRAY_LENGTH) else {
                    return error(
                        key.at,
                        format!(
                            "index {} must be integer constant from 0 to {}",
                            show(key),
                            MAX_ARRAY_LENGTH - 1
                        ),
                    );
                };
                next = index;
            }
            if !seen.insert(next) {
                return error(value.at, format!("duplicate index {next} in array or slice literal"));
            }
            found.push(next);
            next += 1;
            length = length.max(next);
        }
        Ok((found, length))
    }

    /// Compiles an array of the given type and length, or the underlying array of a slice literal.
    fn array_literal(
        &mut self,
        given: Option<(Ty, u32)>,
        inner: Ty,
        values: &Elements,
        at: u32,
    ) -> CompileResult<Reg> {
        let (indices, needed) = self.indices(values)?;
        let (of, length) = given.unwrap_or_else(|| (self.types.of(Form::Array(needed, inner)), needed));
        if needed > length {
            return error(at, format!("index {} out of bounds [0:{length}]", needed - 1));
        }
        let to = self.allocate(of, at)?;
        for (index, (_, value)) in indices.into_iter().zip(values) {
            let mark = self.builder.temporary.len();
            let given = self.expr_as(value, inner, "array or slice literal")?;
            self.write_element(to, index, &given)?;
            self.builder.end_statement(mark);
        }
        Ok(to)
    }

    fn map_literal(
        &mut self,
        of: Ty,
        key_type: Ty,
        value_type: Ty,
        values: &Elements,
        at: u32,
    ) -> CompileResult<Reg> {
        let (map, mut seen) = (self.make_map(of, at)?, SortedSet::new());
        for (key, value) in values {
            let Some(key) = key else { return error(value.at, "missing key in map literal") };
            let mark = self.builder.temporary.len();
            let found = self.expr_as(key, key_type, "map literal")?;
            if found.as_constant().is_some_and(|it| !seen.insert(it.clone())) {
                return error(key.at, format!("duplicate key {} in map literal", show(key)));
            }
            let entry = Place::Entry(map, self.owned_reg(&found)?, value_type);
            let given = self.expr_as(value, value_type, "map literal")?;
            self.write(&entry, &given)?;
            self.builder.end_statement(mark);
        }
        Ok(map)
    }

    pub(crate) fn make_map(&mut self, of: Ty, at: u32) -> CompileResult<Reg> {
        let name = self.name_for(of);
        let site = self.site(&name, at, of)?;
        self.emit_reg(of, |to| Instr::MakeMap { to, site })
    }

    /// Returns a slice of type `of` over the whole array in `from`.
    fn whole_slice(&mut self, of: Ty, from: Reg) -> CompileResult<Value> {
        self.pass_bounds(&[None; 3])?;
        self.emit_value(of, |to| Instr::SliceOf { to, from })
    }

    /// Returns a new slice with these elements of type `inner`.
    pub(crate) fn slice_of(&mut self, inner: Ty, values: &[Value]) -> CompileResult<Value> {
        let (array, of) =
            (self.types.of(Form::Array(values.len() as u32, inner)), self.types.of(Form::Slice(inner)));
        let name = self.next_name.take();
        let to = self.allocate(array, self.builder.at)?;
        self.next_name = name;
        for (index, value) in values.iter().enumerate() {
            self.write_element(to, index as u32, value)?;
        }
        self.whole_slice(of, to)
    }
}
