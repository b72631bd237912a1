//! Code generation for the functions and methods of the standard library.
use super::calls::Argument;
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::library::Std;
use super::syntax::{Expr, Name};
use super::types::{
    ANY, BOOL, DURATION, ERROR, FLOAT, Form, INT, INT64, Signature, TEXT, TICKER, TIME, TIMER, Ty,
};
use super::value::{Constant, Operand, Value, show};
use crate::runtime::{Atomic, Binary, Instr, NO_REG, Reg, Unary};

impl Compiler {
    /// Checks the arguments against `types`, and returns their registers.
    fn check_arguments<const N: usize>(
        &mut self,
        arguments: &[Argument],
        types: [Ty; N],
        it: &Expr,
    ) -> CompileResult<[Reg; N]> {
        if arguments.len() != N {
            let many = if arguments.len() < N { "not enough" } else { "too many" };
            return error(it.at, format!("{many} arguments in call: {} takes {N}", show(it)));
        }
        let mut regs = [0; N];
        for (number, (value, expr)) in arguments.iter().enumerate() {
            let value = self.coerce(value.clone(), types[number], expr, "argument")?;
            regs[number] = self.owned_reg(&value)?;
        }
        Ok(regs)
    }

    fn number(&mut self, it: i128) -> CompileResult<Reg> {
        let to = self.temporary(INT)?;
        self.load_constant(to, &Constant::Int(it))?;
        Ok(to)
    }

    /// Emits an instruction that produces a value of type `of` in a new temporary.
    fn emit_value(&mut self, of: Ty, instr: impl FnOnce(Reg) -> Instr) -> CompileResult<Value> {
        let to = self.temporary(of)?;
        self.emit(instr(to));
        Ok(Value::fresh(of, to))
    }

    fn emit_void(&mut self, instr: Instr) -> CompileResult<Value> {
        self.emit(instr);
        Ok(Value::nothing())
    }

    pub(crate) fn std(&mut self, std: Std, arguments: &[Argument], it: &Expr) -> CompileResult<Value> {
        match std {
            Std::Print | Std::Println | Std::Printf => {
                let pieces = self.printed(std, arguments, it)?;
                let index = self.pieces(pieces);
                self.emit_void(Instr::Print { index })
            }
            Std::Sprint | Std::Sprintln | Std::Sprintf => {
                let pieces = self.printed(std, arguments, it)?;
                self.joined(pieces)
            }
            Std::Errorf => {
                let pieces = self.formatted(arguments, it)?;
                let text = self.joined(pieces)?;
                let text = self.reg(&text)?;
                let wrapped = arguments.iter().skip(1).find(|it| it.0.of == ERROR);
                let format = matches!(&arguments[0].0.operand, Operand::Constant(Constant::Text(it)) if it.contains("%w"));
                let wraps = match wrapped.filter(|_| format) {
                    Some((value, _)) => self.reg(value)?,
                    None => NO_REG,
                };
                self.emit_value(ERROR, |to| Instr::Error { to, text, wraps })
            }
            Std::NewError => {
                let [text] = self.check_arguments(arguments, [TEXT], it)?;
                self.emit_value(ERROR, |to| Instr::Error { to, text, wraps: NO_REG })
            }
            Std::IsError => {
                let [a, b] = self.check_arguments(arguments, [ERROR; 2], it)?;
                self.emit_value(BOOL, |to| Instr::ErrorIs { to, a, b })
            }
            Std::Intn => {
                let [below] = self.check_arguments(arguments, [INT], it)?;
                self.emit_value(INT, |to| Instr::Random { to, below })
            }
            Std::RandomInt => {
                let below = self.number(i64::MAX.into())?;
                self.emit_value(INT, |to| Instr::Random { to, below })
            }
            Std::RandomFloat => self.random_float(),
            Std::Seed => {
                self.check_arguments(arguments, [INT64], it)?;
                Ok(Value::nothing())
            }
            Std::AtomicAdd(of)
            | Std::AtomicLoad(of)
            | Std::AtomicStore(of)
            | Std::AtomicSwap(of)
            | Std::AtomicCompareAndSwap(of) => {
                let Some(((pointer, expr), rest)) = arguments.split_first() else {
                    return error(it.at, format!("not enough arguments in call to {}", show(it)));
                };
                let pointer_type = self.types.of(Form::Pointer(of));
                let pointer = self.coerce(pointer.clone(), pointer_type, expr, "argument")?;
                let at = self.reg(&pointer)?;
                let op = match std {
                    Std::AtomicAdd(_) => Atomic::Add,
                    Std::AtomicLoad(_) => Atomic::Load,
                    Std::AtomicStore(_) => Atomic::Store,
                    Std::AtomicSwap(_) => Atomic::Swap,
                    _ => Atomic::CompareAndSwap,
                };
                self.atomic(op, at, of, rest, it)
            }
            _ => self.std_time_and_runtime(std, arguments, it),
        }
    }

    fn printed(
        &mut self,
        std: Std,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Vec<crate::runtime::Piece>> {
        match std {
            Std::Println | Std::Sprintln => self.spaced(arguments),
            Std::Print | Std::Sprint => self.unspaced(arguments),
            _ => self.formatted(arguments, it),
        }
    }

    /// Compiles `rand.Float64`: one of 2^53 equally spaced numbers in `[0, 1)`.
    fn random_float(&mut self) -> CompileResult<Value> {
        let below = self.number(1 << 53)?;
        let drawn = self.emit_value(INT, |to| Instr::Random { to, below })?;
        let from = self.reg(&drawn)?;
        let a = self.emit_value(FLOAT, |to| Instr::Unary { op: Unary::ToFloat, to, from })?;
        let (a, b) = (self.reg(&a)?, self.temporary(FLOAT)?);
        self.load_constant(b, &Constant::Float((1_u64 << 53) as f64))?;
        self.emit_value(FLOAT, |to| Instr::Binary { op: Binary::FloatDivide, to, a, b })
    }

    fn std_time_and_runtime(&mut self, std: Std, arguments: &[Argument], it: &Expr) -> CompileResult<Value> {
        match std {
            Std::Sleep | Std::Work | Std::Io | Std::Network => {
                let [duration] = self.check_arguments(arguments, [DURATION], it)?;
                self.emit_void(match std {
                    Std::Sleep => Instr::Sleep { duration },
                    Std::Work => Instr::Work { duration },
                    Std::Io => Instr::Io { duration },
                    _ => Instr::Network { duration },
                })
            }
            Std::After | Std::Tick => {
                let [duration] = self.check_arguments(arguments, [DURATION], it)?;
                let timer = self.timer(if std == Std::Tick { TICKER } else { TIMER }, it.at)?;
                self.emit(Instr::SetTimer { timer, duration, every: std == Std::Tick });
                let of = self.types.of(Form::Channel(false, true, TIME));
                self.emit_value(of, |to| Instr::Load { to, from: timer, place: 0 })
            }
            Std::NewTimer | Std::NewTicker => {
                let [duration] = self.check_arguments(arguments, [DURATION], it)?;
                let every = std == Std::NewTicker;
                let base = if every { TICKER } else { TIMER };
                let timer = self.timer(base, it.at)?;
                self.emit(Instr::SetTimer { timer, duration, every });
                Ok(Value::fresh(self.types.of(Form::Pointer(base)), timer))
            }
            Std::AfterFunc => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [duration, function] = self.check_arguments(arguments, [DURATION, function], it)?;
                let timer = self.timer(TIMER, it.at)?;
                self.emit(Instr::AfterCall { timer, duration, function });
                Ok(Value::fresh(self.types.of(Form::Pointer(TIMER)), timer))
            }
            Std::Now => self.emit_value(TIME, |to| Instr::Now { to }),
            Std::Since => {
                let [b] = self.check_arguments(arguments, [TIME], it)?;
                let now = self.emit_value(TIME, |to| Instr::Now { to })?;
                let a = self.reg(&now)?;
                self.emit_value(DURATION, |to| Instr::Binary { op: Binary::Subtract, to, a, b })
            }
            Std::Gosched => self.emit_void(Instr::Gosched),
            Std::Gomaxprocs => {
                let [count] = self.check_arguments(arguments, [INT], it)?;
                self.emit_value(INT, |to| Instr::Processors { to, count })
            }
            Std::NumCpu => {
                let count = self.number(0)?;
                self.emit_value(INT, |to| Instr::Processors { to, count })
            }
            Std::NumGoroutine => self.emit_value(INT, |to| Instr::Goroutines { to }),
            Std::Goexit => self.emit_void(Instr::Goexit),
            Std::Exit => {
                let [code] = self.check_arguments(arguments, [INT], it)?;
                self.emit_void(Instr::Exit { code })
            }
            _ => unreachable!("`std` handles the other functions"),
        }
    }

    /// Allocates a timer or ticker struct and its channel.
    fn timer(&mut self, of: Ty, at: u32) -> CompileResult<Reg> {
        let name = self.name_for(of);
        let (timer, channel) = (self.temporary_reference()?, self.temporary_reference()?);
        let (site, inner) = (self.site(&name, at, of)?, self.small_site(&format!("{name}.C"), at, TIME)?);
        self.emit(Instr::New { to: timer, site });
        let capacity = self.number(1)?;
        self.emit(Instr::MakeChannel { to: channel, capacity, site: inner });
        self.emit(Instr::Store { into: timer, place: 0, from: channel });
        Ok(timer)
    }

    fn atomic(&mut self, op: Atomic, at: Reg, of: Ty, rest: &[Argument], it: &Expr) -> CompileResult<Value> {
        let wanted = match op {
            Atomic::Load => 0,
            Atomic::CompareAndSwap => 2,
            _ => 1,
        };
        if rest.len() != wanted {
            return error(it.at, format!("wrong number of arguments in call to {}", show(it)));
        }
        // The instruction needs both operands in consecutive registers.
        let kind = self.types.kind(of);
        let first = self.builder.fresh(kind)?;
        let second = self.builder.fresh(kind)?;
        for ((value, expr), to) in rest.iter().zip([first, second]) {
            let value = self.coerce(value.clone(), of, expr, "argument")?;
            let from = self.reg(&value)?;
            self.emit(Instr::Copy { to, from });
        }
        let result = match op {
            Atomic::CompareAndSwap => BOOL,
            _ => of,
        };
        let value = self.emit_value(result, |to| Instr::Atomic { op, to, at, with: first })?;
        Ok(if op == Atomic::Store { Value::nothing() } else { value })
    }

    // --- methods --------------------------------------------------------------------------------------

    pub(crate) fn std_method(
        &mut self,
        receiver: &Value,
        name: &Name,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        let base = if let Form::Pointer(to) = self.types.form(receiver.of) { *to } else { receiver.of };
        let on = self.reg(receiver)?;
        let form = self.types.form(base).clone();
        match (base, form) {
            (TICKER | TIMER, _) => self.timer_method(on, base, &name.text, arguments, it),
            (_, Form::Mutex | Form::RwMutex) => self.lock_method(on, base, &name.text, arguments, it),
            (_, Form::WaitGroup) => self.group_method(on, &name.text, arguments, it),
            (_, Form::Once) => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [function] = self.check_arguments(arguments, [function], it)?;
                let first = self.temporary(BOOL)?;
                self.emit(Instr::OnceBegin { to: first, once: on });
                let jump = self.builder.jump(Instr::JumpUnless { is: first, to: 0 });
                self.emit(Instr::CallValue { function });
                self.emit(Instr::OnceEnd { once: on });
                self.builder.patch_here([jump]);
                Ok(Value::nothing())
            }
            (_, Form::Atomic(of)) => {
                let op = match &*name.text {
                    "Add" if of != BOOL => Atomic::Add,
                    "Load" => Atomic::Load,
                    "Store" => Atomic::Store,
                    "Swap" => Atomic::Swap,
                    "CompareAndSwap" => Atomic::CompareAndSwap,
                    _ => return error(name.at, format!("{}.{} undefined", self.types.name(base), name.text)),
                };
                self.atomic(op, on, of, arguments, it)
            }
            (_, Form::Error) => self.emit_value(TEXT, |to| Instr::ErrorText { to, from: on }),
            (_, Form::Duration) => self.duration_method(on, &name.text),
            _ => self.time_method(on, &name.text, arguments, it),
        }
    }

    fn timer_method(
        &mut self,
        timer: Reg,
        base: Ty,
        name: &str,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        let value = if name == "Stop" {
            self.emit_value(BOOL, |to| Instr::StopTimer { to, timer })?
        } else {
            let [duration] = self.check_arguments(arguments, [DURATION], it)?;
            self.emit_value(BOOL, |to| Instr::ResetTimer { to, timer, duration })?
        };
        Ok(if base == TICKER { Value::nothing() } else { value })
    }

    fn lock_method(
        &mut self,
        it: Reg,
        base: Ty,
        name: &str,
        arguments: &[Argument],
        call: &Expr,
    ) -> CompileResult<Value> {
        self.check_arguments(arguments, [], call)?;
        let plain = *self.types.form(base) == Form::Mutex;
        match (name, plain) {
            ("Lock", true) => self.emit_void(Instr::Lock { mutex: it }),
            ("Unlock", true) => self.emit_void(Instr::Unlock { mutex: it }),
            ("TryLock", true) => self.emit_value(BOOL, |to| Instr::TryLock { to, mutex: it }),
            ("Lock", false) => self.emit_void(Instr::WriteLock { lock: it }),
            ("Unlock", false) => self.emit_void(Instr::WriteUnlock { lock: it }),
            ("TryLock", false) => self.emit_value(BOOL, |to| Instr::TryWriteLock { to, lock: it }),
            ("RLock", _) => self.emit_void(Instr::ReadLock { lock: it }),
            ("RUnlock", _) => self.emit_void(Instr::ReadUnlock { lock: it }),
            _ => self.emit_value(BOOL, |to| Instr::TryReadLock { to, lock: it }),
        }
    }

    fn group_method(
        &mut self,
        group: Reg,
        name: &str,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        match name {
            "Wait" => self.emit_void(Instr::GroupWait { group }),
            "Done" => {
                let by = self.number(-1)?;
                self.emit_void(Instr::GroupAdd { group, by })
            }
            "Add" => {
                let [by] = self.check_arguments(arguments, [INT], it)?;
                self.emit_void(Instr::GroupAdd { group, by })
            }
            _ => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [function] = self.check_arguments(arguments, [function], it)?;
                self.group_go(group, function, it)?;
                Ok(Value::nothing())
            }
        }
    }

    fn duration_method(&mut self, from: Reg, name: &str) -> CompileResult<Value> {
        let integer_unit = match name {
            "Nanoseconds" => Some(1),
            "Microseconds" => Some(1_000),
            "Milliseconds" => Some(1_000_000),
            _ => None,
        };
        if let Some(unit) = integer_unit {
            let b = self.number(unit)?;
            return self.emit_value(INT64, |to| Instr::Binary { op: Binary::Divide, to, a: from, b });
        }
        if name == "String" {
            let verb = crate::runtime::Verb::PLAIN;
            return self.joined(vec![crate::runtime::Piece::Value { from, of: DURATION, verb }]);
        }
        let unit = match name {
            "Hours" => 3.6e12,
            "Minutes" => 6e10,
            _ => 1e9,
        };
        let a = self.emit_value(FLOAT, |to| Instr::Unary { op: Unary::ToFloat, to, from })?;
        let (a, b) = (self.reg(&a)?, self.temporary(FLOAT)?);
        self.load_constant(b, &Constant::Float(unit))?;
        self.emit_value(FLOAT, |to| Instr::Binary { op: Binary::FloatDivide, to, a, b })
    }

    fn time_method(
        &mut self,
        on: Reg,
        name: &str,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        let other = match name {
            "Add" => DURATION,
            "Unix" | "UnixNano" => {
                // Programs start on 10 November 2009, as in the Go playground.
                let b = self.number(1_257_894_000_000_000_000)?;
                let sum = self.emit_value(INT64, |to| Instr::Add { to, a: on, b })?;
                let a = self.reg(&sum)?;
                let b = self.number(if name == "Unix" { 1_000_000_000 } else { 1 })?;
                return self.emit_value(INT64, |to| Instr::Binary { op: Binary::Divide, to, a, b });
            }
            _ => TIME,
        };
        let [b] = self.check_arguments(arguments, [other], it)?;
        match name {
            "Add" => self.emit_value(TIME, |to| Instr::Add { to, a: on, b }),
            "Sub" => self.emit_value(DURATION, |to| Instr::Binary { op: Binary::Subtract, to, a: on, b }),
            "Before" => self.emit_value(BOOL, |to| Instr::Binary { op: Binary::Less, to, a: on, b }),
            "After" => self.emit_value(BOOL, |to| Instr::Binary { op: Binary::Less, to, a: b, b: on }),
            _ => self.emit_value(BOOL, |to| Instr::Binary { op: Binary::Equal, to, a: on, b }),
        }
    }

    /// Emits a panic with `value`.
    pub(crate) fn panic_with(&mut self, value: &Value, expr: &Expr) -> CompileResult {
        let value = self.coerce(value.clone(), ANY, expr, "argument")?;
        let value = self.reg(&value)?;
        self.emit(Instr::Panic { value });
        Ok(())
    }
}
