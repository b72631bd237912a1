//! Assignable locations (lvalues): variables, fields, elements, map entries and pointer indirections.
use std::sync::Arc;

use super::compile::{Compiler, Symbol};
use super::diagnostic::{CompileResult, error};
use super::syntax::{Expr, Kind, Name};
use super::types::{Form, INT, Ty};
use super::value::{Operand, Value, show};
use crate::runtime::{Instr, Reg};

/// A location whose operands have been evaluated, so that it can be read and written.
#[derive(Clone, Debug)]
pub(crate) enum Place {
    /// The blank identifier `_`.
    Blank,
    /// A variable in a register.
    Register(Reg, Ty),
    /// A word of a heap object: the register with the reference, and the offset.
    Word(Reg, u16, Ty),
    /// An array element: the registers of the array and of the index. `Item` is the same for a slice.
    Element(Reg, Reg, Ty),
    Item(Reg, Reg, Ty),
    /// A map entry: the registers of the map and of the key.
    Entry(Reg, Reg, Ty),
    /// A boxed value (a struct, array or lock, which is always a heap object): the register that holds the
    /// reference to it.
    Box(Reg, Ty),
}

impl Place {
    pub(crate) fn of(&self) -> Option<Ty> {
        match self {
            Self::Blank => None,
            Self::Register(_, of) | Self::Box(_, of) | Self::Word(_, _, of) => Some(*of),
            Self::Element(_, _, of) | Self::Item(_, _, of) | Self::Entry(_, _, of) => Some(*of),
        }
    }
}

impl Compiler {
    /// Returns the location that an expression denotes, or `None` if it is only a value.
    pub(crate) fn place_if(&mut self, it: &Expr) -> CompileResult<Option<Place>> {
        match &it.kind {
            Kind::Grouped(it) => self.place_if(it),
            Kind::Name(name) => self.named_place(name, it.at),
            Kind::Star(to) => {
                let pointer = self.expr(to, None)?;
                let Form::Pointer(to_type) = *self.types.form(pointer.of) else {
                    let description = self.describe(&pointer, to);
                    return error(it.at, format!("invalid operation: cannot indirect {description}"));
                };
                let reg = self.reg(&pointer)?;
                Ok(Some(self.pointed(reg, to_type)))
            }
            Kind::Select(of, name) => {
                let value = self.expr(of, None)?;
                self.field(value, name, of).map(Some)
            }
            Kind::Index(of, index) => self.indexed(of, index),
            _ => Ok(None),
        }
    }

    fn pointed(&self, reg: Reg, to: Ty) -> Place {
        if self.types.is_box(to) { Place::Box(reg, to) } else { Place::Word(reg, 0, to) }
    }

    fn named_place(&mut self, name: &Arc<str>, at: u32) -> CompileResult<Option<Place>> {
        if &**name == "_" {
            return Ok(Some(Place::Blank));
        }
        if let Some(declared) = self.resolved.uses.get(&at) {
            let Some(it) = self.builder.locals.get(declared).copied() else { return Ok(None) };
            return Ok(Some(match it.boxed {
                true => Place::Word(it.reg, 0, it.of),
                false if self.types.is_box(it.of) => Place::Box(it.reg, it.of),
                false => Place::Register(it.reg, it.of),
            }));
        }
        let Some(Symbol::Global(index, of)) = self.symbols.get(name).cloned() else { return Ok(None) };
        let to = self.temporary_reference()?;
        self.emit(Instr::Global { to, index });
        Ok(Some(self.pointed(to, of)))
    }

    // --- fields ---------------------------------------------------------------------------------------

    /// Returns the location of a field of a struct, or of the struct that a pointer points to.
    pub(crate) fn field(&mut self, value: Value, name: &Name, of: &Expr) -> CompileResult<Place> {
        let Some(path) = self.field_path(value.of, &name.text, 0) else {
            let (shown, kind) = (show(of), self.types.name(value.of));
            return error(
                name.at,
                format!("{shown}.{} undefined (type {kind} has no field or method {})", name.text, name.text),
            );
        };
        let reg = self.reg(&value)?;
        self.follow(reg, &path)
    }

    /// Returns the offsets and types of the fields that lead to the field `name`, through embedded fields.
    /// Returns `None` if there is no such field.
    pub(crate) fn field_path(&self, of: Ty, name: &str, depth: u32) -> Option<Vec<(u16, Ty)>> {
        let of = if let Form::Pointer(to) = self.types.form(of) { *to } else { of };
        let Form::Struct(fields) = self.types.form(of) else { return None };
        if let Some(at) = fields.iter().position(|it| &*it.name == name) {
            return Some(vec![(at as u16, fields[at].of)]);
        }
        if depth > 8 {
            return None;
        }
        fields.iter().enumerate().filter(|(_, it)| it.embedded).find_map(|(at, it)| {
            let mut path = vec![(at as u16, it.of)];
            path.extend(self.field_path(it.of, name, depth + 1)?);
            Some(path)
        })
    }

    /// Follows a field path from the struct in `reg`, and returns the location of the last field.
    pub(crate) fn follow(&mut self, mut reg: Reg, path: &[(u16, Ty)]) -> CompileResult<Place> {
        let Some((last, before)) = path.split_last() else {
            return error(self.builder.at, "the field path is empty");
        };
        for (place, of) in before {
            let to = self.temporary(*of)?;
            let is_box = self.types.is_box(*of);
            let (from, place) = (reg, *place);
            self.emit(if is_box {
                Instr::Inner { to, from, place }
            } else {
                Instr::Load { to, from, place }
            });
            reg = to;
        }
        let (place, of) = *last;
        if self.types.is_box(of) {
            let to = self.temporary(of)?;
            self.emit(Instr::Inner { to, from: reg, place });
            return Ok(Place::Box(to, of));
        }
        Ok(Place::Word(reg, place, of))
    }

    // --- elements -------------------------------------------------------------------------------------

    fn indexed(&mut self, of: &Expr, index: &Expr) -> CompileResult<Option<Place>> {
        let container = self.expr(of, None)?;
        let form = self.types.form(container.of).clone();
        let form = match form {
            Form::Pointer(to) if matches!(self.types.form(to), Form::Array(..)) => {
                self.types.form(to).clone()
            }
            form => form,
        };
        match form {
            Form::Array(length, inner) => {
                let index = self.index(index, Some(length))?;
                let array = self.reg(&container)?;
                if self.types.is_box(inner) {
                    let to = self.temporary(inner)?;
                    self.emit(Instr::InnerAt { to, from: array, index });
                    return Ok(Some(Place::Box(to, inner)));
                }
                Ok(Some(Place::Element(array, index, inner)))
            }
            Form::Slice(inner) => {
                let index = self.index(index, None)?;
                let slice = self.reg(&container)?;
                if self.types.is_box(inner) {
                    let to = self.temporary(inner)?;
                    self.emit(Instr::InnerItem { to, from: slice, index });
                    return Ok(Some(Place::Box(to, inner)));
                }
                Ok(Some(Place::Item(slice, index, inner)))
            }
            Form::Map(key, value) => {
                let found = self.expr(index, Some(key))?;
                let found = self.coerce(found, key, index, "map index")?;
                Ok(Some(Place::Entry(self.reg(&container)?, self.reg(&found)?, value)))
            }
            Form::Text => Ok(None),
            _ if self.types.name(container.of) == "untyped string" => Ok(None),
            _ => {
                let description = self.describe(&container, of);
                error(index.at, format!("invalid operation: cannot index {description}"))
            }
        }
    }

    /// Compiles an index expression, and returns its register. A constant index is rejected at compile time
    /// if it is negative or not below `length`.
    pub(crate) fn index(&mut self, it: &Expr, length: Option<u32>) -> CompileResult<Reg> {
        let value = self.expr(it, Some(INT))?;
        if let Some(number) = value.as_int() {
            if number < 0 {
                return error(
                    it.at,
                    format!(
                        "invalid argument: index {} (constant of type int) must not be negative",
                        show(it)
                    ),
                );
            }
            if let Some(length) = length.filter(|length| number >= i128::from(*length)) {
                return error(it.at, format!("invalid argument: index {number} out of bounds [0:{length}]"));
            }
        }
        if !self.types.is_integer(value.of) {
            let untyped = matches!(value.operand, Operand::Constant(_)) && value.as_int().is_some();
            if !untyped {
                let description = self.describe(&value, it);
                return error(it.at, format!("invalid argument: index {description} must be integer"));
            }
            let value = self.coerce(value, INT, it, "index")?;
            return self.reg(&value);
        }
        self.reg(&value)
    }

    // --- reading and writing --------------------------------------------------------------------------

    pub(crate) fn read(&mut self, place: &Place) -> CompileResult<Value> {
        let Some(of) = place.of() else { return error(self.builder.at, "cannot use _ as value") };
        if let Place::Register(reg, _) | Place::Box(reg, _) = place {
            return Ok(Value::aliased(of, *reg));
        }
        let to = self.temporary(of)?;
        match *place {
            Place::Word(from, place, _) => self.emit(Instr::Load { to, from, place }),
            Place::Element(from, index, _) => self.emit(Instr::LoadAt { to, from, index }),
            Place::Item(from, index, _) => self.emit(Instr::LoadItem { to, from, index }),
            Place::Entry(map, key, _) => {
                self.emit(Instr::MapGet { to, map, key });
                if self.types.is_box(of) {
                    return self.entry_or_zero(to, of);
                }
            }
            Place::Blank | Place::Register(..) | Place::Box(..) => {}
        }
        Ok(Value::aliased(of, to))
    }

    /// Emits code that replaces the result of a map lookup by a newly allocated zero value if the key was
    /// absent. The lookup yields nil in that case, which is not a valid struct, array or lock.
    fn entry_or_zero(&mut self, to: Reg, of: Ty) -> CompileResult<Value> {
        let present = self.temporary(INT)?;
        self.emit(Instr::Also { to: present });
        let jump = self.builder.jump(Instr::JumpIf { is: present, to: 0 });
        self.zero(to, of, "value", self.builder.at)?;
        self.builder.patch_here([jump]);
        Ok(Value::aliased(of, to))
    }

    pub(crate) fn write(&mut self, place: &Place, value: &Value) -> CompileResult {
        let from = self.reg(value)?;
        match *place {
            Place::Blank => {}
            Place::Register(reg, _) => self.builder.copy(reg, from),
            Place::Box(into, _) => self.emit(Instr::Assign { into, from }),
            Place::Word(into, place, _) => self.emit(Instr::Store { into, place, from }),
            Place::Element(into, index, _) => self.emit(Instr::StoreAt { into, index, from }),
            Place::Item(into, index, _) => self.emit(Instr::StoreItem { into, index, from }),
            Place::Entry(map, key, _) => {
                let from = self.owned_reg(value)?;
                self.emit(Instr::MapSet { map, key, from });
            }
        }
        Ok(())
    }

    /// Emits code that takes the address of a location.
    pub(crate) fn pointer_to(&mut self, place: &Place, it: &Expr) -> CompileResult<Value> {
        let Some(to_type) = place.of() else { return error(it.at, "cannot use _ as value") };
        let of = self.types.of(Form::Pointer(to_type));
        let to = self.temporary(of)?;
        match *place {
            Place::Box(reg, _) => return Ok(Value::fresh(of, reg)),
            Place::Word(from, 0, _) => self.emit(Instr::Point { to, from, place: 0 }),
            Place::Word(from, place, _) => self.emit(Instr::Point { to, from, place }),
            Place::Element(from, index, _) => self.emit(Instr::PointAt { to, from, index }),
            Place::Item(from, index, _) => self.emit(Instr::PointItem { to, from, index }),
            Place::Entry(..) => {
                return error(
                    it.at,
                    format!("invalid operation: cannot take address of {} (map index expression)", show(it)),
                );
            }
            Place::Register(..) | Place::Blank => unreachable!("a variable whose address is taken is boxed"),
        }
        Ok(Value::fresh(of, to))
    }
}
