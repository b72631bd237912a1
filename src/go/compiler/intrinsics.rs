//! Library functions that are declared without a body. Each is one instruction, which is inlined at direct
//! calls, or a [`Native`] function of the runtime.
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::functions::FunctionId;
use super::library::{in_library, package_of};
use super::syntax::show;
use super::value::Value;
use crate::runtime::{Atomic, Instr, NO_REG, Native, Reg};

/// Returns the instruction that implements a function, given the registers of its result and arguments.
fn instruction(package: &str, name: &str, to: Reg, [a, b, c]: [Reg; 3]) -> Option<Instr> {
    Some(match (package, name) {
        ("sync", "Mutex.Lock") => Instr::Lock { mutex: a },
        ("sync", "Mutex.Unlock") => Instr::Unlock { mutex: a },
        ("sync", "Mutex.TryLock") => Instr::TryLock { to, mutex: a },
        ("sync", "RWMutex.Lock") => Instr::WriteLock { lock: a },
        ("sync", "RWMutex.Unlock") => Instr::WriteUnlock { lock: a },
        ("sync", "RWMutex.TryLock") => Instr::TryWriteLock { to, lock: a },
        ("sync", "RWMutex.RLock") => Instr::ReadLock { lock: a },
        ("sync", "RWMutex.RUnlock") => Instr::ReadUnlock { lock: a },
        ("sync", "RWMutex.TryRLock") => Instr::TryReadLock { to, lock: a },
        ("sync", "WaitGroup.Add") => Instr::GroupAdd { group: a, by: b },
        ("sync", "WaitGroup.Wait") => Instr::GroupWait { group: a },
        ("sync", "Once.begin") => Instr::OnceBegin { to, once: a },
        ("sync", "Once.end") => Instr::OnceEnd { once: a },
        ("sync/atomic", _) => Instr::Atomic { op: atomic(name)?, to, at: a, with: b },
        ("time", "Sleep") => Instr::Sleep { duration: a },
        ("time", "now") => Instr::Now { to },
        ("time", "startTimer") => Instr::SetTimer { timer: a, duration: b, every: false },
        ("time", "startTicker") => Instr::SetTimer { timer: a, duration: b, every: true },
        ("time", "startFunc") => Instr::AfterCall { timer: a, duration: b, function: c },
        ("time", "Timer.stop" | "Ticker.stop") => Instr::StopTimer { to, timer: a },
        ("time", "Timer.reset" | "Ticker.reset") => Instr::ResetTimer { to, timer: a, duration: b },
        ("runtime", "Gosched") => Instr::Gosched,
        ("runtime", "Goexit") => Instr::Goexit,
        ("runtime", "GOMAXPROCS") => Instr::Processors { to, count: a },
        ("runtime", "NumGoroutine") => Instr::Goroutines { to },
        ("os", "Exit") => Instr::Exit { code: a },
        ("lab", "Work") => Instr::Work { duration: a },
        ("lab", "IO") => Instr::Io { duration: a },
        ("lab", "Network") => Instr::Network { duration: a },
        ("builtin", "random") => Instr::Random { to, below: a },
        _ => return None,
    })
}

fn atomic(name: &str) -> Option<Atomic> {
    const OPERATIONS: [(&str, Atomic); 5] = [
        ("load", Atomic::Load),
        ("store", Atomic::Store),
        ("add", Atomic::Add),
        ("swap", Atomic::Swap),
        ("compareandswap", Atomic::CompareAndSwap),
    ];
    let name = name.to_lowercase();
    OPERATIONS.iter().find(|it| name.starts_with(it.0)).map(|it| it.1)
}

impl Compiler<'_> {
    /// Returns the package of a function without a body, and its name there, such as `Mutex.Lock`.
    fn intrinsic_name(&self, id: FunctionId) -> Option<(&'static str, String)> {
        let it = self.instances[id].syntax;
        let name = || match &it.receiver {
            Some(receiver) => format!("{}.{}", show(receiver.receiver_type().1), it.name.text),
            None => it.name.text.to_string(),
        };
        it.body.is_none().then(|| (package_of(it.name.at), name()))
    }

    /// Emits the instruction that implements a function. Returns `None` if the function has to be called.
    pub(crate) fn inline(&mut self, id: FunctionId, arguments: &[Value]) -> CompileResult<Option<Value>> {
        let Some((package, name)) = self.intrinsic_name(id) else { return Ok(None) };
        if package == "time" && name.ends_with(".keepStale") && !self.dialect.buffered_timers {
            return Ok(Some(Value::nothing()));
        }
        let Some(probe) = instruction(package, &name, NO_REG, [NO_REG; 3]) else { return Ok(None) };
        let mut regs = [NO_REG; 3];
        for (reg, value) in regs.iter_mut().zip(arguments) {
            *reg = self.owned_reg(value)?;
        }
        let result = self.instances[id].signature.results.first().copied();
        let mut to = result.map(|of| self.temporary(of)).transpose()?.unwrap_or(NO_REG);
        if let Instr::Atomic { .. } = probe {
            // The instruction always has a result, and two operands in consecutive registers.
            let kind = self.types.kind(self.types.pointee(arguments[0].of).unwrap_or(arguments[0].of));
            let operands = [self.builder.fresh(kind)?, self.builder.fresh(kind)?];
            for (to, from) in operands.into_iter().zip([regs[1], regs[2]]).filter(|it| it.1 != NO_REG) {
                self.emit(Instr::Copy { to, from });
            }
            regs[1] = operands[0];
            to = if to == NO_REG { self.builder.temporary(kind)? } else { to };
        }
        instruction(package, &name, to, regs).into_iter().for_each(|it| self.emit(it));
        Ok(Some(Value::results(result.map(|of| (to, of)).into_iter().collect())))
    }

    /// Compiles a function without a body into the current builder.
    pub(crate) fn intrinsic_body(&mut self, id: FunctionId) -> CompileResult {
        let instance = &self.instances[id];
        let (at, results) = (instance.syntax.name.at, instance.signature.results.clone());
        let Some((package, name)) = self.intrinsic_name(id).filter(|_| in_library(at)) else {
            return error(at, "missing function body");
        };
        let arguments = self.parameter_values(&self.instances[id].all_parameters())?;
        self.builder.results.clone_from(&results);
        if let Some(value) = self.inline(id, &arguments)? {
            return self.emit_return(&value.spread());
        }
        let Some(op) = Native::named(package, &name) else {
            return error(at, format!("the runtime has no function {package}.{name}"));
        };
        let mut values = Vec::new();
        for of in results {
            values.push(Value::fresh(of, self.builder.fresh(self.types.kind(of))?));
        }
        self.emit(Instr::Native { op, parameters: arguments.len() as u8, results: values.len() as u8 });
        self.emit_return(&values)
    }
}
