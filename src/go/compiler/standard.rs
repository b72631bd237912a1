//! What the functions and methods of Go's packages do.
use super::calls::Argument;
use super::compile::Compiler;
use super::library::Std;
use super::problem::{Sense, wrong};
use super::syntax::{Expr, Name};
use super::types::{
    ANY, BOOL, DURATION, ERROR, FLOAT, Form, INT, INT64, Signature, TEXT, TICKER, TIME, TIMER, Ty,
};
use super::value::{Constant, Held, Value, show};
use crate::runtime::{Atomic, Binary, Instr, NOWHERE, Reg, Unary};

impl Compiler {
    /// The arguments in registers, if they have these types.
    fn given<const N: usize>(
        &mut self,
        arguments: &[Argument],
        types: [Ty; N],
        it: &Expr,
    ) -> Sense<[Reg; N]> {
        if arguments.len() != N {
            let many = if arguments.len() < N { "not enough" } else { "too many" };
            return wrong(it.at, format!("{many} arguments in call: {} wants {N}", show(it)));
        }
        let mut regs = [0; N];
        for (number, (value, expr)) in arguments.iter().enumerate() {
            let value = self.fit(value.clone(), types[number], expr, "argument")?;
            regs[number] = self.own(&value)?;
        }
        Ok(regs)
    }

    fn number(&mut self, it: i128) -> Sense<Reg> {
        let to = self.temporary(INT)?;
        self.load_constant(to, &Constant::Int(it))?;
        Ok(to)
    }

    /// Makes an instruction that gives a value.
    fn gives(&mut self, of: Ty, instr: impl FnOnce(Reg) -> Instr) -> Sense<Value> {
        let to = self.temporary(of)?;
        self.emit(instr(to));
        Ok(Value::fresh(of, to))
    }

    fn does(&mut self, instr: Instr) -> Sense<Value> {
        self.emit(instr);
        Ok(Value::nothing())
    }

    pub(crate) fn std(&mut self, std: Std, arguments: &[Argument], it: &Expr) -> Sense<Value> {
        match std {
            Std::Print | Std::Println | Std::Printf => {
                let pieces = self.printed(std, arguments, it)?;
                let index = self.pieces(pieces);
                self.does(Instr::Print { index })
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
                let format =
                    matches!(&arguments[0].0.held, Held::Constant(Constant::Text(it)) if it.contains("%w"));
                let wraps = match wrapped.filter(|_| format) {
                    Some((value, _)) => self.reg(value)?,
                    None => NOWHERE,
                };
                self.gives(ERROR, |to| Instr::Error { to, text, wraps })
            }
            Std::NewError => {
                let [text] = self.given(arguments, [TEXT], it)?;
                self.gives(ERROR, |to| Instr::Error { to, text, wraps: NOWHERE })
            }
            Std::IsError => {
                let [a, b] = self.given(arguments, [ERROR; 2], it)?;
                self.gives(BOOL, |to| Instr::ErrorIs { to, a, b })
            }
            Std::Intn => {
                let [below] = self.given(arguments, [INT], it)?;
                self.gives(INT, |to| Instr::Random { to, below })
            }
            Std::RandomInt => {
                let below = self.number(i64::MAX.into())?;
                self.gives(INT, |to| Instr::Random { to, below })
            }
            Std::RandomFloat => self.random_float(),
            Std::Seed => {
                self.given(arguments, [INT64], it)?;
                Ok(Value::nothing())
            }
            Std::AtomicAdd(of)
            | Std::AtomicLoad(of)
            | Std::AtomicStore(of)
            | Std::AtomicSwap(of)
            | Std::AtomicCompareAndSwap(of) => {
                let Some(((pointer, expr), rest)) = arguments.split_first() else {
                    return wrong(it.at, format!("not enough arguments in call to {}", show(it)));
                };
                let pointer_type = self.types.of(Form::Pointer(of));
                let pointer = self.fit(pointer.clone(), pointer_type, expr, "argument")?;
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
            _ => self.std_of_time(std, arguments, it),
        }
    }

    fn printed(&mut self, std: Std, arguments: &[Argument], it: &Expr) -> Sense<Vec<crate::runtime::Piece>> {
        match std {
            Std::Println | Std::Sprintln => self.spaced(arguments),
            Std::Print | Std::Sprint => self.unspaced(arguments),
            _ => self.formatted(arguments, it),
        }
    }

    /// One of 2^53 numbers from 0 on, below 1.
    fn random_float(&mut self) -> Sense<Value> {
        let below = self.number(1 << 53)?;
        let drawn = self.gives(INT, |to| Instr::Random { to, below })?;
        let from = self.reg(&drawn)?;
        let a = self.gives(FLOAT, |to| Instr::Unary { op: Unary::ToFloat, to, from })?;
        let (a, b) = (self.reg(&a)?, self.temporary(FLOAT)?);
        self.load_constant(b, &Constant::Float((1_u64 << 53) as f64))?;
        self.gives(FLOAT, |to| Instr::Binary { op: Binary::FloatDivide, to, a, b })
    }

    fn std_of_time(&mut self, std: Std, arguments: &[Argument], it: &Expr) -> Sense<Value> {
        match std {
            Std::Sleep | Std::Work | Std::Io | Std::Network => {
                let [duration] = self.given(arguments, [DURATION], it)?;
                self.does(match std {
                    Std::Sleep => Instr::Sleep { duration },
                    Std::Work => Instr::Work { duration },
                    Std::Io => Instr::Io { duration },
                    _ => Instr::Network { duration },
                })
            }
            Std::After | Std::Tick => {
                let [duration] = self.given(arguments, [DURATION], it)?;
                let timer = self.timer(if std == Std::Tick { TICKER } else { TIMER }, it.at)?;
                self.emit(Instr::SetTimer { timer, duration, every: std == Std::Tick });
                let of = self.types.of(Form::Channel(false, true, TIME));
                self.gives(of, |to| Instr::Load { to, from: timer, place: 0 })
            }
            Std::NewTimer | Std::NewTicker => {
                let [duration] = self.given(arguments, [DURATION], it)?;
                let every = std == Std::NewTicker;
                let base = if every { TICKER } else { TIMER };
                let timer = self.timer(base, it.at)?;
                self.emit(Instr::SetTimer { timer, duration, every });
                Ok(Value::fresh(self.types.of(Form::Pointer(base)), timer))
            }
            Std::AfterFunc => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [duration, function] = self.given(arguments, [DURATION, function], it)?;
                let timer = self.timer(TIMER, it.at)?;
                self.emit(Instr::AfterCall { timer, duration, function });
                Ok(Value::fresh(self.types.of(Form::Pointer(TIMER)), timer))
            }
            Std::Now => self.gives(TIME, |to| Instr::Now { to }),
            Std::Since => {
                let [b] = self.given(arguments, [TIME], it)?;
                let now = self.gives(TIME, |to| Instr::Now { to })?;
                let a = self.reg(&now)?;
                self.gives(DURATION, |to| Instr::Binary { op: Binary::Subtract, to, a, b })
            }
            Std::Gosched => self.does(Instr::Gosched),
            Std::Gomaxprocs => {
                let [count] = self.given(arguments, [INT], it)?;
                self.gives(INT, |to| Instr::Processors { to, count })
            }
            Std::NumCpu => {
                let count = self.number(0)?;
                self.gives(INT, |to| Instr::Processors { to, count })
            }
            Std::NumGoroutine => self.gives(INT, |to| Instr::Goroutines { to }),
            Std::Goexit => self.does(Instr::Goexit),
            Std::Exit => {
                let [code] = self.given(arguments, [INT], it)?;
                self.does(Instr::Exit { code })
            }
            _ => unreachable!("the others are no functions of time"),
        }
    }

    /// A timer or a ticker with its channel.
    fn timer(&mut self, of: Ty, at: u32) -> Sense<Reg> {
        let name = self.name_for(of);
        let (timer, channel) = (self.temporary_reference()?, self.temporary_reference()?);
        let (site, inner) = (self.site(&name, at, of)?, self.small_site(&format!("{name}.C"), at, TIME)?);
        self.emit(Instr::New { to: timer, site });
        let capacity = self.number(1)?;
        self.emit(Instr::MakeChannel { to: channel, capacity, site: inner });
        self.emit(Instr::Store { into: timer, place: 0, from: channel });
        Ok(timer)
    }

    fn atomic(&mut self, op: Atomic, at: Reg, of: Ty, rest: &[Argument], it: &Expr) -> Sense<Value> {
        let wanted = match op {
            Atomic::Load => 0,
            Atomic::CompareAndSwap => 2,
            _ => 1,
        };
        if rest.len() != wanted {
            return wrong(it.at, format!("wrong number of arguments in call to {}", show(it)));
        }
        // Both operands stand side by side.
        let kind = self.types.kind(of);
        let first = self.builder.fresh(kind)?;
        let second = self.builder.fresh(kind)?;
        for ((value, expr), to) in rest.iter().zip([first, second]) {
            let value = self.fit(value.clone(), of, expr, "argument")?;
            let from = self.reg(&value)?;
            self.emit(Instr::Copy { to, from });
        }
        let result = match op {
            Atomic::CompareAndSwap => BOOL,
            _ => of,
        };
        let value = self.gives(result, |to| Instr::Atomic { op, to, at, with: first })?;
        Ok(if op == Atomic::Store { Value::nothing() } else { value })
    }

    // --- methods --------------------------------------------------------------------------------------

    pub(crate) fn std_method(
        &mut self,
        receiver: &Value,
        name: &Name,
        arguments: &[Argument],
        it: &Expr,
    ) -> Sense<Value> {
        let base = if let Form::Pointer(to) = self.types.form(receiver.of) { *to } else { receiver.of };
        let on = self.reg(receiver)?;
        let form = self.types.form(base).clone();
        match (base, form) {
            (TICKER | TIMER, _) => self.timer_method(on, base, &name.text, arguments, it),
            (_, Form::Mutex | Form::RwMutex) => self.lock_method(on, base, &name.text, arguments, it),
            (_, Form::WaitGroup) => self.group_method(on, &name.text, arguments, it),
            (_, Form::Once) => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [function] = self.given(arguments, [function], it)?;
                let first = self.temporary(BOOL)?;
                self.emit(Instr::OnceBegin { to: first, once: on });
                let jump = self.builder.jump(Instr::JumpUnless { is: first, to: 0 });
                self.emit(Instr::CallValue { function });
                self.emit(Instr::OnceEnd { once: on });
                self.builder.land([jump]);
                Ok(Value::nothing())
            }
            (_, Form::Atomic(of)) => {
                let op = match &*name.text {
                    "Add" if of != BOOL => Atomic::Add,
                    "Load" => Atomic::Load,
                    "Store" => Atomic::Store,
                    "Swap" => Atomic::Swap,
                    "CompareAndSwap" => Atomic::CompareAndSwap,
                    _ => return wrong(name.at, format!("{}.{} undefined", self.types.name(base), name.text)),
                };
                self.atomic(op, on, of, arguments, it)
            }
            (_, Form::Error) => self.gives(TEXT, |to| Instr::ErrorText { to, from: on }),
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
    ) -> Sense<Value> {
        let value = if name == "Stop" {
            self.gives(BOOL, |to| Instr::StopTimer { to, timer })?
        } else {
            let [duration] = self.given(arguments, [DURATION], it)?;
            self.gives(BOOL, |to| Instr::ResetTimer { to, timer, duration })?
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
    ) -> Sense<Value> {
        self.given(arguments, [], call)?;
        let plain = *self.types.form(base) == Form::Mutex;
        match (name, plain) {
            ("Lock", true) => self.does(Instr::Lock { mutex: it }),
            ("Unlock", true) => self.does(Instr::Unlock { mutex: it }),
            ("TryLock", true) => self.gives(BOOL, |to| Instr::TryLock { to, mutex: it }),
            ("Lock", false) => self.does(Instr::WriteLock { lock: it }),
            ("Unlock", false) => self.does(Instr::WriteUnlock { lock: it }),
            ("TryLock", false) => self.gives(BOOL, |to| Instr::TryWriteLock { to, lock: it }),
            ("RLock", _) => self.does(Instr::ReadLock { lock: it }),
            ("RUnlock", _) => self.does(Instr::ReadUnlock { lock: it }),
            _ => self.gives(BOOL, |to| Instr::TryReadLock { to, lock: it }),
        }
    }

    fn group_method(&mut self, group: Reg, name: &str, arguments: &[Argument], it: &Expr) -> Sense<Value> {
        match name {
            "Wait" => self.does(Instr::GroupWait { group }),
            "Done" => {
                let by = self.number(-1)?;
                self.does(Instr::GroupAdd { group, by })
            }
            "Add" => {
                let [by] = self.given(arguments, [INT], it)?;
                self.does(Instr::GroupAdd { group, by })
            }
            _ => {
                let function = self.types.of(Form::Function(Signature::default()));
                let [function] = self.given(arguments, [function], it)?;
                self.group_go(group, function, it)?;
                Ok(Value::nothing())
            }
        }
    }

    fn duration_method(&mut self, from: Reg, name: &str) -> Sense<Value> {
        let whole = match name {
            "Nanoseconds" => Some(1),
            "Microseconds" => Some(1_000),
            "Milliseconds" => Some(1_000_000),
            _ => None,
        };
        if let Some(unit) = whole {
            let b = self.number(unit)?;
            return self.gives(INT64, |to| Instr::Binary { op: Binary::Divide, to, a: from, b });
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
        let a = self.gives(FLOAT, |to| Instr::Unary { op: Unary::ToFloat, to, from })?;
        let (a, b) = (self.reg(&a)?, self.temporary(FLOAT)?);
        self.load_constant(b, &Constant::Float(unit))?;
        self.gives(FLOAT, |to| Instr::Binary { op: Binary::FloatDivide, to, a, b })
    }

    fn time_method(&mut self, on: Reg, name: &str, arguments: &[Argument], it: &Expr) -> Sense<Value> {
        let other = match name {
            "Add" => DURATION,
            "Unix" | "UnixNano" => {
                // Programs begin on 10 November 2009.
                let b = self.number(1_257_894_000_000_000_000)?;
                let sum = self.gives(INT64, |to| Instr::Add { to, a: on, b })?;
                let a = self.reg(&sum)?;
                let b = self.number(if name == "Unix" { 1_000_000_000 } else { 1 })?;
                return self.gives(INT64, |to| Instr::Binary { op: Binary::Divide, to, a, b });
            }
            _ => TIME,
        };
        let [b] = self.given(arguments, [other], it)?;
        match name {
            "Add" => self.gives(TIME, |to| Instr::Add { to, a: on, b }),
            "Sub" => self.gives(DURATION, |to| Instr::Binary { op: Binary::Subtract, to, a: on, b }),
            "Before" => self.gives(BOOL, |to| Instr::Binary { op: Binary::Less, to, a: on, b }),
            "After" => self.gives(BOOL, |to| Instr::Binary { op: Binary::Less, to, a: b, b: on }),
            _ => self.gives(BOOL, |to| Instr::Binary { op: Binary::Equal, to, a: on, b }),
        }
    }

    /// The value of a panic.
    pub(crate) fn panic_with(&mut self, value: &Value, expr: &Expr) -> Sense {
        let value = self.fit(value.clone(), ANY, expr, "argument")?;
        let value = self.reg(&value)?;
        self.emit(Instr::Panic { value });
        Ok(())
    }
}
