//! Gob's rules for types: which can be sent, and which can receive which.
use std::collections::BTreeSet;

use super::{Coded, MAX_DEPTH, Problem, deeper, error};
use crate::runtime::program::{Field, Program, Shape, TypeId};

pub(super) fn name(program: &Program, of: TypeId) -> &str {
    &program.types[of as usize].name
}

/// Returns the name of a defined type without its package; empty for any other type.
fn short_name(program: &Program, of: TypeId) -> &str {
    let parts = name(program, of).split_once('.');
    parts.filter(|it| it.0.chars().all(char::is_alphanumeric)).map_or("", |it| it.1)
}

/// Returns the type that remains after following all pointers.
pub(super) fn base(program: &Program, mut of: TypeId) -> TypeId {
    for _ in 0..MAX_DEPTH {
        let Shape::Pointer { to } = program.shape(of) else { break };
        of = *to;
    }
    of
}

/// Returns `true` for `time.Time`, which encodes itself.
pub(super) fn is_time(program: &Program, of: TypeId) -> bool {
    name(program, of) == "time.Time"
}

pub(super) fn is_sent(program: &Program, field: &Field) -> bool {
    field.name.starts_with(char::is_uppercase)
        && !matches!(program.shape(base(program, field.of)), Shape::Channel { .. } | Shape::Function)
}

fn is_bytes(program: &Program, of: TypeId) -> bool {
    let byte = Shape::Int { bytes: 1, unsigned: true };
    matches!(program.shape(of), Shape::Slice { of } if *program.shape(*of) == byte)
}

/// Returns gob's name for a type that it knows without a description.
fn predefined(program: &Program, of: TypeId) -> Option<&'static str> {
    Some(match program.shape(of) {
        Shape::Bool => "bool",
        Shape::Int { unsigned: false, .. } => "int",
        Shape::Int { unsigned: true, .. } => "uint",
        Shape::Float | Shape::Float32 => "float",
        Shape::Text => "string",
        Shape::Any => "interface",
        _ if is_bytes(program, of) => "bytes",
        _ => return None,
    })
}

pub(super) fn has_descriptor(program: &Program, of: TypeId) -> bool {
    predefined(program, base(program, of)).is_none()
}

/// Returns `true` for the types that may be in an interface without `gob.Register`.
pub(super) fn is_basic(program: &Program, of: TypeId) -> bool {
    let element = if let Shape::Slice { of } = program.shape(of) { *of } else { of };
    !name(program, of).contains('.')
        && !matches!(predefined(program, element), None | Some("interface" | "bytes"))
}

/// Fails if gob cannot encode the type, or a type within it.
pub(super) fn check_sendable(program: &Program, of: TypeId) -> Coded {
    let (mut worklist, mut seen) = (vec![of], BTreeSet::new());
    while let Some(of) = worklist.pop().map(|it| base(program, it)) {
        if !seen.insert(of) || predefined(program, of).is_some() || is_time(program, of) {
            continue;
        }
        let name = name(program, of);
        match program.shape(of) {
            Shape::Array { of, .. } | Shape::Slice { of } => worklist.push(*of),
            Shape::Map { key, value } => worklist.extend([value, key]),
            Shape::Struct(fields) if fields.is_empty() || fields.iter().any(|it| is_sent(program, it)) => {
                worklist.extend(fields.iter().rev().filter(|it| is_sent(program, it)).map(|it| it.of));
            }
            shape if shape.is_box() => return error(format!("gob: type {name} has no exported fields")),
            _ => return error(format!("gob NewTypeObject can't handle type: {name}")),
        }
    }
    Ok(())
}

/// Checks that values of one type can be decoded into another.
pub(super) struct Matcher<'a> {
    program: &'a Program,
    seen: BTreeSet<(TypeId, TypeId)>,
}

impl<'a> Matcher<'a> {
    /// Fails if a message of the type `remote` cannot be decoded into the type `local`.
    pub(super) fn check(program: &'a Program, remote: TypeId, local: TypeId) -> Coded {
        let mut matcher = Self { program, seen: BTreeSet::new() };
        let (remote, target) = (base(program, remote), base(program, local));
        if !matcher.is_compatible(remote, target, 0) {
            let (local, remote) = (name(program, local), matcher.wire_name(remote, 0));
            return error(if *program.shape(target) == Shape::Any {
                format!(
                    "gob: local interface type {local} can only be decoded from remote interface type; \
                     received concrete type {remote}"
                )
            } else {
                format!("gob: decoding into local type {local}, received remote type {remote}")
            });
        }
        matcher.check_structs(remote, target, 0)?;
        if let (Shape::Struct(sent), Shape::Struct(wanted)) = (program.shape(remote), program.shape(target)) {
            let mut sent = sent.iter().filter(|it| is_sent(program, it)).peekable();
            let expects_a_match = sent.peek().is_some() && !wanted.is_empty();
            if expects_a_match && !sent.any(|field| wanted.iter().any(|it| it.name == field.name)) {
                let name = short_name(program, target);
                return error(format!("gob: type mismatch: no fields matched compiling decoder for {name}"));
            }
        }
        Ok(())
    }

    /// Compares two types, but not the structs within them.
    fn is_compatible(&self, remote: TypeId, local: TypeId, depth: usize) -> bool {
        let program = self.program;
        let (remote, local) = (base(program, remote), base(program, local));
        if is_time(program, remote) || is_time(program, local) || depth == MAX_DEPTH {
            return remote == local;
        }
        let inner = |remote: &TypeId, local: &TypeId| self.is_compatible(*remote, *local, depth + 1);
        match (program.shape(remote), program.shape(local)) {
            _ if remote == local => true,
            (_, Shape::Struct(_)) => true,
            _ if predefined(program, remote).or(predefined(program, local)).is_some() => {
                predefined(program, remote) == predefined(program, local)
            }
            (Shape::Slice { of: a }, Shape::Slice { of: b }) => inner(a, b),
            (Shape::Array { length, of: a }, Shape::Array { length: other, of: b }) => {
                length == other && inner(a, b)
            }
            (Shape::Map { key, value }, Shape::Map { key: k, value: v }) => inner(key, k) && inner(value, v),
            _ => false,
        }
    }

    /// Compares the structs within two compatible types.
    fn check_structs(&mut self, remote: TypeId, local: TypeId, depth: usize) -> Coded {
        let program = self.program;
        let (remote, local, depth) = (base(program, remote), base(program, local), deeper(depth)?);
        if remote == local || !self.seen.insert((remote, local)) {
            return Ok(());
        }
        match (program.shape(remote), program.shape(local)) {
            (Shape::Struct(sent), Shape::Struct(wanted)) => {
                for field in sent.iter().filter(|it| is_sent(program, it)) {
                    let Some(own) = wanted.iter().find(|it| it.name == field.name) else {
                        self.check_not_promoted(wanted, &field.name, depth)?;
                        continue;
                    };
                    if !self.is_compatible(field.of, own.of, 0) {
                        let (own, owner) = (name(program, own.of), short_name(program, remote));
                        return error(format!(
                            "gob: wrong type ({own}) for received field {owner}.{}",
                            field.name
                        ));
                    }
                    self.check_structs(field.of, own.of, depth)?;
                }
                Ok(())
            }
            (_, Shape::Struct(_)) => error(format!(
                "gob: type mismatch in decoder: want struct type {}; got non-struct",
                name(program, local)
            )),
            (Shape::Slice { of: a }, Shape::Slice { of: b })
            | (Shape::Array { of: a, .. }, Shape::Array { of: b, .. }) => self.check_structs(*a, *b, depth),
            (Shape::Map { key, value }, Shape::Map { key: k, value: v }) => {
                self.check_structs(*key, *k, depth)?;
                self.check_structs(*value, *v, depth)
            }
            _ => Ok(()),
        }
    }

    /// Fails if `wanted` may be promoted from an embedded struct. Types do not record what is embedded.
    fn check_not_promoted(&self, fields: &'a [Field], wanted: &str, depth: usize) -> Coded {
        for field in fields {
            let of = base(self.program, field.of);
            if let Shape::Struct(inner) = self.program.shape(of)
                && *field.name == *short_name(self.program, of)
            {
                if inner.iter().any(|it| *it.name == *wanted) {
                    return Err(Problem::Unsupported(format!("decoding into the promoted field {wanted}")));
                }
                self.check_not_promoted(inner, wanted, deeper(depth)?)?;
            }
        }
        Ok(())
    }

    /// Returns the description of a remote type in gob's errors.
    fn wire_name(&mut self, of: TypeId, depth: usize) -> String {
        let (program, of) = (self.program, base(self.program, of));
        if let Some(name) = predefined(program, of) {
            return name.to_owned();
        }
        let short = short_name(program, of);
        if is_time(program, of) || depth == MAX_DEPTH || !self.seen.insert((of, of)) {
            return if short.is_empty() { name(program, of) } else { short }.to_owned();
        }
        let mut inner = |of: &TypeId| self.wire_name(*of, depth + 1);
        match program.shape(of) {
            Shape::Slice { of } => format!("[]{}", inner(of)),
            Shape::Array { length, of } => format!("[{length}]{}", inner(of)),
            Shape::Map { key, value } => format!("map[{}]{}", inner(key), inner(value)),
            Shape::Struct(fields) => {
                let sent = fields.iter().filter(|it| is_sent(program, it));
                let fields: Vec<_> = sent.map(|it| format!("{} {}; ", it.name, inner(&it.of))).collect();
                format!("{short} = struct {{ {}}}", fields.concat())
            }
            _ => short.to_owned(),
        }
    }
}
