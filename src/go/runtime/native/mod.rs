//! Library functions that are written in Rust. The Go text of a package declares each of them without a body.
//!
//! The compiler turns such a declaration into a function that consists of one `Instr::Native`. Arguments are
//! in its first registers, starting with the receiver, and results go to the registers that follow them.
mod atomic;
mod bits;
mod builtin;
mod context;
mod errors;
mod fmt;
mod gob;
mod math;
mod net;
mod print;
mod rpc;
mod sort;
mod strconv;
mod strings;
mod sync;
pub(super) mod time;
pub(super) mod unicode;

use distlab_data::{Deserialize, Serialize};
use serde::de::IntoDeserializer;
use serde::de::value::{Error, StringDeserializer};

pub(super) use self::sync::Section;
use super::interpret::Flow;
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::Program;

/// A library function that is written in Rust, by package. Saved programs contain the names of the variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // the variants are named after the packages
pub enum Native {
    Atomic(atomic::Op),
    Builtin(builtin::Op),
    Bits(bits::Op),
    Math(math::Op),
    Time(time::Op),
    Sort(sort::Op),
    Strconv(strconv::Op),
    Strings(strings::Op),
    Unicode(unicode::Op),
    Context(context::Op),
    Errors(errors::Op),
    Fmt(fmt::Op),
    Gob(gob::Op),
    Net(net::Op),
    Print(print::Op),
    Sync(sync::Op),
    Rpc(rpc::Op),
}

impl Native {
    /// Returns the function with this import path and Go name, or `None` if there is none. The function
    /// `runeToString` is the variant `RuneToString`, and the method `Cond.wait` is `CondWait`.
    pub fn named(package: &str, name: &str) -> Option<Self> {
        let capitalized = |it: &str| it[..1].to_uppercase() + &it[1..];
        let name: String = name.split('.').map(capitalized).collect();
        let name: StringDeserializer<Error> = name.into_deserializer();
        match package {
            "builtin" => {
                let print = Deserialize::deserialize(name.clone()).ok().map(Self::Print);
                print.or_else(|| Deserialize::deserialize(name).ok().map(Self::Builtin))
            }
            "context" => Deserialize::deserialize(name).ok().map(Self::Context),
            "sync" => Deserialize::deserialize(name).ok().map(Self::Sync),
            "sync/atomic" => Deserialize::deserialize(name).ok().map(Self::Atomic),
            "encoding/gob" => Deserialize::deserialize(name).ok().map(Self::Gob),
            "net" => Deserialize::deserialize(name).ok().map(Self::Net),
            "net/rpc" => Deserialize::deserialize(name).ok().map(Self::Rpc),
            "errors" => Deserialize::deserialize(name).ok().map(Self::Errors),
            "fmt" => Deserialize::deserialize(name).ok().map(Self::Fmt),
            "math/bits" => Deserialize::deserialize(name).ok().map(Self::Bits),
            "math" => Deserialize::deserialize(name).ok().map(Self::Math),
            "time" | "math/rand" | "math/rand/v2" => Deserialize::deserialize(name).ok().map(Self::Time),
            "sort" => Deserialize::deserialize(name).ok().map(Self::Sort),
            "strconv" => Deserialize::deserialize(name).ok().map(Self::Strconv),
            "strings" => Deserialize::deserialize(name).ok().map(Self::Strings),
            "unicode" => Deserialize::deserialize(name).ok().map(Self::Unicode),
            _ => None,
        }
    }
}

impl Machine {
    /// Executes a native function.
    pub(super) fn execute_native(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        op: Native,
    ) -> ExecResult<Flow> {
        match op {
            Native::Atomic(op) => self.execute_atomic(cx, regs, op),
            Native::Builtin(op) => self.execute_builtin(cx, regs, op),
            Native::Bits(op) => Ok(op.execute(regs)),
            Native::Math(op) => Ok(op.execute(regs)),
            Native::Unicode(op) => Ok(op.execute(regs)),
            Native::Time(op) => Ok(self.execute_time(cx, regs, op)),
            Native::Sort(op) => self.execute_sort(cx, regs, op),
            Native::Strconv(op) => self.execute_strconv(cx, regs, op),
            Native::Strings(op) => self.execute_strings(cx, regs, op),
            Native::Context(op) => self.execute_context(cx, regs, op),
            Native::Sync(op) => self.execute_sync(cx, regs, op),
            Native::Errors(op) => self.execute_errors(cx, regs, op),
            Native::Fmt(op) => self.execute_fmt(cx, regs, op),
            Native::Gob(op) => self.execute_gob(cx, regs, op).map(|()| Flow::Next),
            Native::Net(op) => Ok(self.execute_net(cx, regs, op)),
            Native::Rpc(op) => self.execute_rpc(cx, regs, op).map(|()| Flow::Next),
            Native::Print(op) => self.execute_print(cx, regs, op),
        }
    }

    /// Returns `true` if a call of the native function counts as a step; see [`Self::is_visible`].
    pub(super) fn is_native_visible(&self, program: &Program, regs: &Registers, op: Native) -> bool {
        match op {
            Native::Atomic(op) => self.is_atomic_visible(op),
            Native::Builtin(op) => self.is_builtin_visible(regs, op),
            Native::Time(op) => op == time::Op::Bits && self.is_draw_visible(program),
            Native::Sort(op) => self.is_sort_visible(regs, op),
            Native::Bits(_)
            | Native::Math(_)
            | Native::Strconv(_)
            | Native::Strings(_)
            | Native::Unicode(_) => false,
            Native::Context(_) => false,
            Native::Sync(op) => self.is_sync_visible(op),
            Native::Errors(op) => self.is_errors_visible(program, regs, op),
            Native::Fmt(op) => self.is_fmt_visible(program, regs, op),
            Native::Gob(op) => self.is_gob_visible(program, regs, op),
            Native::Net(op) => self.is_net_visible(regs, op),
            Native::Rpc(_) => false,
            Native::Print(op) => op == print::Op::Write,
        }
    }
}
