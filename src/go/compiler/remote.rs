//! The table of the methods that `net/rpc` calls by name.
use std::sync::Arc;

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::library::{GENERATED, in_library};
use super::selectors::Member;
use super::types::{ERROR, Form, Ty};
use crate::runtime::{Instr, Native, RemoteMethod, RemoteVariable};

/// The methods with which a type encodes or decodes itself for gob.
const CODECS: [&str; 4] = ["GobEncode", "GobDecode", "MarshalBinary", "UnmarshalBinary"];

impl Compiler<'_> {
    /// Builds `Program::remote_methods` for the types of values in interfaces, if the program uses `net/rpc`.
    pub(crate) fn fill_remote_methods(&mut self, types: &[Ty]) -> CompileResult {
        let is_rpc = |it: &Instr| matches!(it, Instr::Native { op: Native::Rpc(_) | Native::Gob(_), .. });
        if !self.program.functions.iter().any(|it| it.library && it.code.iter().any(is_rpc)) {
            return Ok(());
        }
        let known = std::mem::take(&mut self.program.remote_methods);
        for of in types.iter().copied() {
            if known.iter().any(|it| it.receiver == of) {
                self.program.remote_methods.extend(known.iter().filter(|it| it.receiver == of).cloned());
            } else if !self.types.is_interface(of) {
                for name in self.method_names(of).iter().filter(|it| it.starts_with(char::is_uppercase)) {
                    let method = self.remote_method(of, name)?;
                    self.program.remote_methods.extend(method);
                }
            }
        }
        Ok(())
    }

    /// Returns the entry for a method, or `None` if it does not have the form `func(A, *R) error`.
    fn remote_method(&mut self, receiver: Ty, name: &Arc<str>) -> CompileResult<Option<RemoteMethod>> {
        let Some(selection) = self.select(receiver, name, true)? else { return Ok(None) };
        let (signature, at) = match selection.member {
            Member::Method(id) => (self.instances[id].signature.clone(), self.instances[id].syntax.name.at),
            Member::Dynamic(of) => match self.types.form(of) {
                Form::Function(signature) => (signature.clone(), GENERATED),
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        if CODECS.contains(&&**name) && !in_library(at) {
            return error(at, format!("the method {name} is not supported in a program that uses net/rpc"));
        }
        let ([argument, reply], [ERROR]) = (&signature.parameters[..], &signature.results[..]) else {
            return Ok(None);
        };
        if self.types.pointee(*reply).is_none() || !self.is_exported(*argument) || !self.is_exported(*reply) {
            return Ok(None);
        }
        let callable = self.method_type(receiver, &selection).is_some();
        Ok(Some(RemoteMethod {
            receiver,
            name: Arc::clone(name),
            function: callable.then(|| self.bound_method(receiver, name)).transpose()?,
            argument: self.remote_variable("args", at, *argument)?,
            by_value: self.types.pointee(*argument).is_none(),
            reply: self.remote_variable("reply", at, *reply)?,
        }))
    }

    /// Returns the variable for a parameter of type `of`.
    fn remote_variable(&mut self, name: &str, at: u32, of: Ty) -> CompileResult<RemoteVariable> {
        let of = self.types.pointee(of).unwrap_or(of);
        Ok(RemoteVariable { site: self.site(name, at, of)?, pointer: self.types.of(Form::Pointer(of)) })
    }

    /// Returns `false` for a declared type whose name is not exported, and for a pointer to one.
    fn is_exported(&self, mut of: Ty) -> bool {
        while let Some(target) = self.types.pointee(of).filter(|_| !self.types.is_named(of)) {
            of = target;
        }
        let declared = self.types.full_name(of).split_once('.').filter(|_| self.types.is_named(of));
        declared.is_none_or(|it| it.1.starts_with(char::is_uppercase))
    }
}
