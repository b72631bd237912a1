//! Assignable locations (lvalues): variables, fields, elements, map entries and pointer indirections.
use super::builder::Local;
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::syntax::{Expr, Kind, show};
use super::types::{BOOL, Form, INT, Ty};
use super::value::Value;
use crate::runtime::{Instr, Reg};

/// A location whose operands have been evaluated, so that it can be read and written.
#[derive(Clone, Copy, Debug)]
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

impl<'a> Compiler<'a> {
    pub(crate) fn local_place(&self, it: Local) -> Place {
        if it.boxed || self.types.is_box(it.of) {
            self.pointed(it.reg, it.of)
        } else {
            Place::Register(it.reg, it.of)
        }
    }

    pub(crate) fn global_place(&mut self, index: u32, of: Ty) -> CompileResult<Place> {
        let to = self.temporary_reference()?;
        self.emit(Instr::Global { to, index });
        Ok(self.pointed(to, of))
    }

    /// Returns the location that the pointer in `reg` points to.
    pub(crate) fn pointed(&self, reg: Reg, to: Ty) -> Place {
        if self.types.is_box(to) { Place::Box(reg, to) } else { Place::Word(reg, 0, to) }
    }

    /// Returns the location `*pointer`.
    pub(crate) fn indirection(&mut self, pointer: &Expr) -> CompileResult<Place> {
        let value = self.expr(pointer)?;
        let Some(to) = self.types.pointee(value.of) else {
            return self.invalid("invalid operation: cannot indirect", &value, pointer, "");
        };
        let reg = self.reg(&value)?;
        Ok(self.pointed(reg, to))
    }

    /// Emits code that panics if `pointer` is nil. The location of a boxed value is its pointer, so `*pointer`
    /// alone checks nothing.
    pub(crate) fn check_not_nil(&mut self, pointer: Reg) -> CompileResult {
        let jump = self.builder.jump(Instr::JumpIf { is: pointer, to: 0 });
        self.emit_reg(INT, |to| Instr::Load { to, from: pointer, place: 0 })?;
        self.builder.patch_here([jump]);
        Ok(())
    }

    /// Completes an array or array pointer of which only the length is needed. Go evaluates it only if the
    /// expression has calls. Its code starts at instruction `begin`.
    pub(crate) fn discard_array(&mut self, array: &Value, expr: &Expr, begin: usize) -> CompileResult {
        if !expr.has_calls {
            self.builder.truncate(begin);
        } else if matches!(expr.ungrouped().kind, Kind::Star(_)) && self.types.is_box(array.of) {
            let pointer = self.reg(array)?;
            self.check_not_nil(pointer)?;
        }
        Ok(())
    }

    /// Returns the location of field number `place` of the struct in `from`.
    pub(crate) fn field(&mut self, from: Reg, place: u16, of: Ty) -> CompileResult<Place> {
        if !self.types.is_box(of) {
            return Ok(Place::Word(from, place, of));
        }
        Ok(Place::Box(self.emit_reg(of, |to| Instr::Inner { to, from, place })?, of))
    }

    /// Returns the location of an element of the array or slice in `from`.
    pub(crate) fn element(&mut self, from: Reg, index: Reg, of: Ty, of_slice: bool) -> CompileResult<Place> {
        Ok(match (self.types.is_box(of), of_slice) {
            (false, false) => Place::Element(from, index, of),
            (false, true) => Place::Item(from, index, of),
            (true, false) => Place::Box(self.emit_reg(of, |to| Instr::InnerAt { to, from, index })?, of),
            (true, true) => Place::Box(self.emit_reg(of, |to| Instr::InnerItem { to, from, index })?, of),
        })
    }

    pub(crate) fn is_addressable(&self, term: &Term) -> bool {
        matches!(term, Term::Place(place) if !matches!(place, Place::Entry(..) | Place::Blank))
    }

    /// Returns a field or an element as a variable if its container is addressable, and as a value otherwise.
    pub(crate) fn part_of(&mut self, place: Place, addressable: bool) -> CompileResult<Term<'a>> {
        if addressable { Ok(Term::Place(place)) } else { self.read(&place).map(Term::Value) }
    }

    /// Returns the location that the left side of an assignment denotes.
    pub(crate) fn target(&mut self, it: &Expr) -> CompileResult<Place> {
        match (self.term(it)?, &it.ungrouped().kind) {
            (Term::Place(place), _) => Ok(place),
            (Term::Value(_), Kind::Select(of, _)) if matches!(of.kind, Kind::Index(..)) => {
                error(it.at, format!("cannot assign to struct field {} in map", show(it)))
            }
            _ => error(
                it.at,
                format!("cannot assign to {} (neither addressable nor a map index expression)", show(it)),
            ),
        }
    }

    /// Copies the operands of a location to temporaries, so that assignments to variables cannot move it.
    pub(crate) fn freeze(&mut self, place: Place) -> CompileResult<Place> {
        let mut copy = |from: Reg| -> CompileResult<Reg> {
            let to = self.builder.temporary(self.builder.function.registers[usize::from(from)])?;
            self.emit(Instr::Copy { to, from });
            Ok(to)
        };
        Ok(match place {
            Place::Blank | Place::Register(..) => place,
            Place::Word(reg, offset, of) => Place::Word(copy(reg)?, offset, of),
            Place::Element(reg, index, of) => Place::Element(copy(reg)?, copy(index)?, of),
            Place::Item(reg, index, of) => Place::Item(copy(reg)?, copy(index)?, of),
            Place::Entry(reg, key, of) => Place::Entry(copy(reg)?, copy(key)?, of),
            Place::Box(reg, of) => Place::Box(copy(reg)?, of),
        })
    }

    // --- reading and writing --------------------------------------------------------------------------

    pub(crate) fn read(&mut self, place: &Place) -> CompileResult<Value> {
        let (of, to) = match *place {
            Place::Blank => return error(self.builder.at, "cannot use _ as value"),
            Place::Register(reg, of) | Place::Box(reg, of) => (of, reg),
            Place::Word(from, place, of) => (of, self.emit_reg(of, |to| Instr::Load { to, from, place })?),
            Place::Element(from, index, of) => {
                (of, self.emit_reg(of, |to| Instr::LoadAt { to, from, index })?)
            }
            Place::Item(from, index, of) => {
                (of, self.emit_reg(of, |to| Instr::LoadItem { to, from, index })?)
            }
            Place::Entry(map, key, of) if self.types.is_box(of) => {
                return Ok(self.read_entry(map, key, of)?.0);
            }
            Place::Entry(map, key, of) => (of, self.emit_reg(of, |to| Instr::MapGet { to, map, key })?),
        };
        Ok(Value::aliased(of, to))
    }

    /// Looks up a key. Returns the value, and the register that tells whether the key is present.
    pub(crate) fn read_entry(&mut self, map: Reg, key: Reg, of: Ty) -> CompileResult<(Value, Reg)> {
        let to = self.emit_reg(of, |to| Instr::MapGet { to, map, key })?;
        self.with_flag(to, of)
    }

    /// Completes a comma-ok operation whose first result is in `to`. Returns the value and the register of the
    /// flag. A failed operation yields nil, which is replaced here if it is no valid struct, array or lock.
    pub(crate) fn with_flag(&mut self, to: Reg, of: Ty) -> CompileResult<(Value, Reg)> {
        let is = self.emit_reg(BOOL, |to| Instr::Also { to })?;
        if self.types.is_box(of) {
            let jump = self.builder.jump(Instr::JumpIf { is, to: 0 });
            self.zero(to, of, "value", self.builder.at)?;
            self.builder.patch_here([jump]);
        }
        Ok((Value::aliased(of, to), is))
    }

    pub(crate) fn write(&mut self, place: &Place, value: &Value) -> CompileResult {
        let copies = matches!(place, Place::Blank | Place::Entry(..));
        let from = if copies { self.owned_reg(value)? } else { self.reg(value)? };
        match *place {
            Place::Blank => {}
            Place::Register(reg, _) => self.builder.copy(reg, from),
            Place::Box(into, _) => self.emit(Instr::Assign { into, from }),
            Place::Word(into, place, _) => self.emit(Instr::Store { into, place, from }),
            Place::Element(into, index, _) => self.emit(Instr::StoreAt { into, index, from }),
            Place::Item(into, index, _) => self.emit(Instr::StoreItem { into, index, from }),
            Place::Entry(map, key, _) => self.emit(Instr::MapSet { map, key, from }),
        }
        Ok(())
    }

    /// Writes element number `index` of the new array in `into`.
    pub(crate) fn write_element(&mut self, into: Reg, index: u32, value: &Value) -> CompileResult {
        // `Store` has a 16-bit offset, so larger offsets need an index register.
        let place = match u16::try_from(index) {
            Ok(place) => self.field(into, place, value.of)?,
            Err(_) => {
                let index = self.emit_reg(INT, |to| Instr::Int { to, value: index as i32 })?;
                self.element(into, index, value.of, false)?
            }
        };
        self.write(&place, value)
    }

    /// Emits code that takes the address of a term. Returns `None` if it is not addressable.
    pub(crate) fn pointer_to(&mut self, term: &Term) -> CompileResult<Option<Value>> {
        let Term::Place(place) = term else { return Ok(None) };
        let Some(of) = place.of().map(|it| self.types.of(Form::Pointer(it))) else { return Ok(None) };
        Ok(Some(match *place {
            // The reference to a boxed value also serves as a pointer to it.
            Place::Box(reg, _) => Value::aliased(of, reg),
            Place::Word(from, place, _) => self.emit_value(of, |to| Instr::Point { to, from, place })?,
            Place::Element(from, index, _) => self.emit_value(of, |to| Instr::PointAt { to, from, index })?,
            Place::Item(from, index, _) => self.emit_value(of, |to| Instr::PointItem { to, from, index })?,
            Place::Entry(..) | Place::Register(..) | Place::Blank => return Ok(None),
        }))
    }
}
