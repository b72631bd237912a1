//! Calls: of functions, methods and conversions, at once, later, or in a goroutine of their own.
use super::compile::{Compiler, Meaning, Method};
use super::library::{Member, Std};
use super::problem::{Sense, wrong};
use super::syntax::{Call, Expr, Kind, Name};
use super::types::{Form, INT, Signature, Ty};
use super::value::{Constant, Held, Value, show};
use crate::runtime::{Instr, Kind as Word, Reg};

/// What is called.
pub(crate) enum Callee {
    /// A function by its number, with a receiver or with what it captures.
    Function(u32, Signature, Option<Value>, Vec<Reg>),
    Value(Reg, Signature),
    Std(Std),
    /// A method of a type of Go's packages.
    StdMethod(Value, Name),
    BuiltIn(&'static str),
    Conversion(Ty),
}

/// When something is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum When {
    Deferred,
    InGoroutine,
}

/// The functions that need no package.
const BUILT_IN: [&str; 13] = [
    "append", "cap", "clear", "close", "copy", "delete", "len", "make", "max", "min", "new", "panic",
    "recover",
];

/// An argument: its value, and the expression that it comes from.
pub(crate) type Argument<'a> = (Value, &'a Expr);

/// A method, and the embedded fields that lead to it.
pub(crate) type Found = (Vec<(u16, Ty)>, Option<Method>, Ty);

impl Compiler {
    pub(crate) fn call(&mut self, call: &Call, it: &Expr) -> Sense<Value> {
        let callee = self.callee(&call.callee)?;
        if let Callee::Conversion(to) = callee {
            let [one] = &call.arguments[..] else {
                return wrong(
                    it.at,
                    format!("wrong argument count in conversion to {}", self.types.name(to)),
                );
            };
            return self.convert(one, to, it);
        }
        if let Callee::BuiltIn(name) = callee {
            return self.built_in(name, call, it);
        }
        let arguments = self.arguments(&callee, call, it)?;
        self.call_with(callee, &arguments, it)
    }

    /// What an expression in front of arguments means.
    pub(crate) fn callee(&mut self, it: &Expr) -> Sense<Callee> {
        if let Some(of) = self.type_if(it)? {
            return Ok(Callee::Conversion(of));
        }
        match &it.kind {
            Kind::Grouped(it) => return self.callee(it),
            Kind::Name(name) if !self.resolved.uses.contains_key(&it.at) => match self.meanings.get(name) {
                Some(Meaning::Function(number, signature)) => {
                    return Ok(Callee::Function(*number, signature.clone(), None, Vec::new()));
                }
                None => {
                    if let Some(name) = BUILT_IN.iter().find(|it| **it == &**name) {
                        return Ok(Callee::BuiltIn(name));
                    }
                }
                Some(_) => {}
            },
            Kind::Function(_) => {
                let (number, signature, captures) = self.literal(it)?;
                return Ok(Callee::Function(number, signature, None, captures));
            }
            Kind::Select(of, name) => {
                if let Some(callee) = self.selected(of, name)? {
                    return Ok(callee);
                }
            }
            _ => {}
        }
        let value = self.expr(it, None)?;
        let Form::Function(signature) = self.types.form(value.of).clone() else {
            let description = self.describe(&value, it);
            return wrong(it.at, format!("invalid operation: cannot call non-function {description}"));
        };
        Ok(Callee::Value(self.reg(&value)?, signature))
    }

    /// A function of a package, or a method.
    fn selected(&mut self, of: &Expr, name: &Name) -> Sense<Option<Callee>> {
        if let Kind::Name(package) = &of.kind
            && !self.resolved.uses.contains_key(&of.at)
            && let Some(Meaning::Package(number)) = self.meanings.get(package).cloned()
        {
            return match self.member(number, name)? {
                Member::Function(std) => Ok(Some(Callee::Std(std))),
                _ => wrong(
                    name.at,
                    format!("invalid operation: cannot call non-function {package}.{}", name.text),
                ),
            };
        }
        let receiver = self.expr(of, None)?;
        let Some((way, method, base)) = self.method(receiver.of, &name.text, 0) else {
            if self.way_to_field(receiver.of, &name.text, 0).is_some() {
                return Ok(None);
            }
            let kind = self.types.name(receiver.of).to_owned();
            let known = self.known_methods(receiver.of);
            let known = if known.is_empty() { String::new() } else { format!("; known are {known}") };
            let text = format!(
                "{}.{} undefined (type {kind} has no field or method {}{known})",
                show(of),
                name.text,
                name.text
            );
            return wrong(name.at, text);
        };
        let place = if way.is_empty() {
            None
        } else {
            let reg = self.reg(&receiver)?;
            Some(self.follow(reg, &way)?)
        };
        let receiver = match &place {
            Some(place) => self.read(place)?,
            None => receiver,
        };
        let Some(method) = method else { return Ok(Some(Callee::StdMethod(receiver, name.clone()))) };
        let receiver = self.receiver(receiver, &method, base, of, place)?;
        Ok(Some(Callee::Function(method.function, method.signature, Some(receiver), Vec::new())))
    }

    /// The receiver as the method wants it: `r.area()` may mean `(&r).area()`, and `p.perim()` `(*p).perim()`.
    fn receiver(
        &mut self,
        value: Value,
        method: &Method,
        base: Ty,
        of: &Expr,
        place: Option<super::places::Place>,
    ) -> Sense<Value> {
        let is_pointer = matches!(self.types.form(value.of), Form::Pointer(_));
        let pointer = self.types.of(Form::Pointer(base));
        let is_box = self.types.is_box(base);
        match (method.by_pointer, is_pointer) {
            (true, true) | (false, false) => Ok(value),
            // The reference to a box is a pointer to it.
            (true, false) if is_box => Ok(Value { of: pointer, ..value }),
            (true, false) => {
                let place = match place {
                    Some(place) => Some(place),
                    None => self.place_if(of)?,
                };
                match place {
                    Some(place) => self.pointer_to(&place, of),
                    None => wrong(of.at, format!("cannot call pointer method on {}", self.types.name(base))),
                }
            }
            (false, true) if is_box => {
                let reg = self.reg(&value)?;
                Ok(Value::kept(base, reg))
            }
            (false, true) => {
                let (from, to) = (self.reg(&value)?, self.temporary(base)?);
                self.emit(Instr::Load { to, from, place: 0 });
                Ok(Value::fresh(base, to))
            }
        }
    }

    /// A method of a type, of what it points at, or of an embedded field; without a function, one of Go's packages.
    pub(crate) fn method(&self, of: Ty, name: &str, depth: u32) -> Option<Found> {
        let base = if let Form::Pointer(to) = self.types.form(of) { *to } else { of };
        if let Some(method) = self.methods.get(&(base, name.into())) {
            return Some((Vec::new(), Some(method.clone()), base));
        }
        if std_methods(base, self.types.form(base)).contains(&name) {
            return Some((Vec::new(), None, base));
        }
        let Form::Struct(fields) = self.types.form(base) else { return None };
        if depth > 8 {
            return None;
        }
        fields.iter().enumerate().filter(|(_, it)| it.embedded).find_map(|(at, it)| {
            let (inner, method, base) = self.method(it.of, name, depth + 1)?;
            let mut way = vec![(at as u16, it.of)];
            way.extend(inner);
            Some((way, method, base))
        })
    }

    fn known_methods(&self, of: Ty) -> String {
        let base = if let Form::Pointer(to) = self.types.form(of) { *to } else { of };
        std_methods(base, self.types.form(base)).join(", ")
    }

    // --- arguments ------------------------------------------------------------------------------------

    fn arguments<'a>(&mut self, callee: &Callee, call: &'a Call, it: &'a Expr) -> Sense<Vec<Argument<'a>>> {
        let signature = match callee {
            Callee::Function(_, signature, ..) | Callee::Value(_, signature) => Some(signature.clone()),
            _ => None,
        };
        let Some(signature) = signature else {
            if call.spreads {
                return wrong(
                    it.at,
                    "a list of arguments behind ... is known here only for functions of the program",
                );
            }
            return self.loose_arguments(call);
        };
        let wanted = &signature.parameters;
        // `f(g())`: all results of one call.
        if let ([one], true) = (&call.arguments[..], wanted.len() > 1)
            && matches!(one.kind, Kind::Call(_))
        {
            let value = self.expr(one, None)?;
            if let Held::Several(them) = &value.held {
                let them: Vec<Value> = them.iter().map(|(reg, of)| Value::fresh(*of, *reg)).collect();
                return self.fit_arguments(
                    &signature,
                    them.into_iter().map(|value| (value, one)).collect(),
                    call,
                    it,
                );
            }
            return self.fit_arguments(&signature, vec![(value, one)], call, it);
        }
        let last = wanted.len().saturating_sub(1);
        let mut found = Vec::new();
        for (number, argument) in call.arguments.iter().enumerate() {
            let want = match wanted.get(number.min(last)) {
                Some(of) if signature.variadic && number >= last && !call.spreads => {
                    match self.types.form(*of) {
                        Form::Slice(inner) => Some(*inner),
                        _ => None,
                    }
                }
                other => other.copied(),
            };
            found.push((self.expr(argument, want)?, argument));
        }
        self.fit_arguments(&signature, found, call, it)
    }

    /// Arguments of functions that take many things.
    fn loose_arguments<'a>(&mut self, call: &'a Call) -> Sense<Vec<Argument<'a>>> {
        let mut found = Vec::new();
        for argument in &call.arguments {
            let value = self.expr(argument, None)?;
            match value.held {
                Held::Several(them) if !them.is_empty() => {
                    found.extend(them.into_iter().map(|(reg, of)| (Value::fresh(of, reg), argument)));
                }
                Held::Several(_) => {
                    return wrong(argument.at, format!("{} (no value) used as value", show(argument)));
                }
                _ => found.push((value, argument)),
            }
        }
        Ok(found)
    }

    fn fit_arguments<'a>(
        &mut self,
        signature: &Signature,
        given: Vec<Argument<'a>>,
        call: &'a Call,
        it: &'a Expr,
    ) -> Sense<Vec<Argument<'a>>> {
        let fixed = signature.parameters.len() - usize::from(signature.variadic);
        let packs = signature.variadic && !call.spreads;
        let enough = if packs { given.len() >= fixed } else { given.len() == signature.parameters.len() };
        if !enough {
            let many = if given.len() < fixed { "not enough" } else { "too many" };
            let list = |them: Vec<&str>| them.join(", ");
            let have = list(
                given.iter().map(|it| self.types.name(it.0.of).trim_start_matches("untyped ")).collect(),
            );
            let want = list(signature.parameters.iter().map(|it| self.types.name(*it)).collect());
            return wrong(
                it.at,
                format!("{many} arguments in call to {}: have ({have}), want ({want})", show(&call.callee)),
            );
        }
        let mut found = Vec::new();
        let mut rest = Vec::new();
        for (number, (value, expr)) in given.into_iter().enumerate() {
            if packs && number >= fixed {
                rest.push((value, expr));
            } else {
                found.push((self.fit(value, signature.parameters[number], expr, "argument")?, expr));
            }
        }
        if packs {
            let of = *signature.parameters.last().expect("a variadic function has a last parameter");
            found.push((self.packed(of, rest, it.at)?, it));
        }
        Ok(found)
    }

    /// Arguments that are left, as a slice.
    fn packed(&mut self, of: Ty, them: Vec<Argument>, at: u32) -> Sense<Value> {
        let Form::Slice(inner) = *self.types.form(of) else {
            return wrong(at, "a variadic parameter is a slice");
        };
        if them.is_empty() {
            return Ok(Value::constant(of, Constant::Nil));
        }
        let array = self.types.of(Form::Array(them.len() as u32, inner));
        let into = self.new_box(array, at)?;
        for (place, (value, expr)) in them.into_iter().enumerate() {
            let value = self.fit(value, inner, expr, "argument")?;
            let from = self.own(&value)?;
            let index = self.temporary(INT)?;
            self.load_constant(index, &Constant::Int(place as i128))?;
            if self.types.is_box(inner) {
                let to = self.temporary(inner)?;
                self.emit(Instr::InnerAt { to, from: into, index });
                self.emit(Instr::Assign { into: to, from });
            } else {
                self.emit(Instr::StoreAt { into, index, from });
            }
        }
        for place in 0..3 {
            let to = self.builder.behind(place);
            self.emit(Instr::Int { to, value: -1 });
        }
        let to = self.temporary(of)?;
        self.emit(Instr::SliceOf { to, from: into });
        Ok(Value::fresh(of, to))
    }

    // --- calling --------------------------------------------------------------------------------------

    pub(crate) fn call_with(&mut self, callee: Callee, arguments: &[Argument], it: &Expr) -> Sense<Value> {
        let (instr, signature) = match callee {
            Callee::Std(std) => return self.std(std, arguments, it),
            Callee::StdMethod(receiver, name) => return self.std_method(&receiver, &name, arguments, it),
            Callee::Function(function, signature, receiver, captures) => {
                self.hand_over(receiver.as_ref(), arguments, &captures)?;
                (Instr::Call { function }, signature)
            }
            Callee::Value(function, signature) => {
                self.hand_over(None, arguments, &[])?;
                (Instr::CallValue { function }, signature)
            }
            Callee::BuiltIn(_) | Callee::Conversion(_) => unreachable!("they take other things than values"),
        };
        self.emit(instr);
        let mut results = Vec::new();
        for (place, of) in signature.results.iter().enumerate() {
            let (from, to) = (self.builder.behind(place), self.temporary(*of)?);
            self.emit(Instr::Copy { to, from });
            results.push((to, *of));
        }
        Ok(match results[..] {
            [(reg, of)] => Value::fresh(of, reg),
            _ => Value { of: super::types::NIL, held: Held::Several(results) },
        })
    }

    /// Puts what a function begins with behind the registers.
    fn hand_over(&mut self, receiver: Option<&Value>, arguments: &[Argument], captures: &[Reg]) -> Sense {
        let values: Vec<&Value> = receiver.into_iter().chain(arguments.iter().map(|it| &it.0)).collect();
        let mut regs = Vec::new();
        for value in &values {
            // Constants are made where they are needed.
            regs.push(if let Held::Constant(_) = value.held { None } else { Some(self.own(value)?) });
        }
        for (place, (value, reg)) in values.iter().zip(regs).enumerate() {
            let to = self.builder.behind(place);
            match (reg, &value.held) {
                (Some(from), _) => self.emit(Instr::Copy { to, from }),
                (None, Held::Constant(it)) => self.load_constant(to, it)?,
                _ => unreachable!("it is in a register or constant"),
            }
        }
        for (place, from) in captures.iter().enumerate() {
            let to = self.builder.behind(values.len() + place);
            self.emit(Instr::Copy { to, from: *from });
        }
        Ok(())
    }

    /// `go f(x)` and `defer f(x)`: arguments are worked out now.
    pub(crate) fn call_elsewhere(&mut self, when: When, it: &Expr) -> Sense {
        let Kind::Call(call) = &it.kind else { return wrong(it.at, "expression must be function call") };
        let callee = self.callee(&call.callee)?;
        let go = when == When::InGoroutine;
        match callee {
            Callee::Conversion(_) => wrong(it.at, "expression must be function call"),
            Callee::Function(function, signature, receiver, captures) => {
                let named = Callee::Function(function, signature, None, Vec::new());
                let arguments = self.arguments(&named, call, it)?;
                self.hand_over(receiver.as_ref(), &arguments, &captures)?;
                self.emit(if go { Instr::Go { function } } else { Instr::Defer { function } });
                Ok(())
            }
            Callee::Value(function, signature) => {
                let arguments = self.arguments(&Callee::Value(function, signature), call, it)?;
                self.hand_over(None, &arguments, &[])?;
                self.emit(if go { Instr::GoValue { function } } else { Instr::DeferValue { function } });
                Ok(())
            }
            Callee::Std(_) | Callee::StdMethod(..) | Callee::BuiltIn(_) => self.wrapped(callee, call, it, go),
        }
    }

    /// What is no function of the program gets one around it.
    fn wrapped(&mut self, callee: Callee, call: &Call, it: &Expr, go: bool) -> Sense {
        let arguments = self.loose_arguments(call)?;
        let mut handed: Vec<(Reg, Ty)> = Vec::new();
        let mut inner = |compiler: &mut Self, value: &Value| -> Sense<Value> {
            if let Held::Constant(_) = value.held {
                return Ok(value.clone());
            }
            // A lock is not copied: the method is called on the one that there is.
            let from = if compiler.types.holds_lock(value.of) {
                compiler.reg(value)?
            } else {
                compiler.own(value)?
            };
            handed.push((from, value.of));
            Ok(Value::fresh(value.of, handed.len() as Reg - 1))
        };
        let callee = match callee {
            Callee::StdMethod(receiver, name) => Callee::StdMethod(inner(self, &receiver)?, name),
            other => other,
        };
        let mut given = Vec::new();
        for (value, expr) in &arguments {
            given.push((inner(self, value)?, *expr));
        }
        let (name, line) = (show(&call.callee), self.line_of(it.at));
        let parameters = handed.clone();
        let function = self.inside(&name, line, |compiler| {
            for (_, of) in &parameters {
                let kind = compiler.types.kind(*of);
                compiler.builder.fresh(kind)?;
            }
            compiler.builder.function.parameters = parameters.len() as u16;
            compiler.place(it.at);
            match callee {
                Callee::BuiltIn(name) => compiler.built_in_with(name, &given, it)?,
                callee => compiler.call_with(callee, &given, it)?,
            };
            compiler.emit(Instr::Return);
            Ok(())
        })?;
        for (place, (from, _)) in handed.into_iter().enumerate() {
            let to = self.builder.behind(place);
            self.emit(Instr::Copy { to, from });
        }
        self.emit(if go { Instr::Go { function } } else { Instr::Defer { function } });
        Ok(())
    }

    /// `wg.Go(f)`: adds one, calls `f` in a goroutine, and is done.
    pub(crate) fn group_go(&mut self, group: Reg, function: Reg, it: &Expr) -> Sense {
        let by = self.temporary(INT)?;
        self.load_constant(by, &Constant::Int(1))?;
        self.emit(Instr::GroupAdd { group, by });
        let name = format!("{}.Go", self.function_name());
        let line = self.line_of(it.at);
        let wrapper = self.inside(&name, line, |compiler| {
            let (function, group) =
                (compiler.builder.fresh(Word::Reference)?, compiler.builder.fresh(Word::Reference)?);
            compiler.builder.function.parameters = 2;
            compiler.place(it.at);
            compiler.emit(Instr::CallValue { function });
            let by = compiler.temporary(INT)?;
            compiler.load_constant(by, &Constant::Int(-1))?;
            compiler.emit(Instr::GroupAdd { group, by });
            compiler.emit(Instr::Return);
            Ok(())
        })?;
        for (place, from) in [function, group].into_iter().enumerate() {
            let to = self.builder.behind(place);
            self.emit(Instr::Copy { to, from });
        }
        self.emit(Instr::Go { function: wrapper });
        Ok(())
    }
}

/// The methods of Go's own types that are known.
fn std_methods(of: Ty, form: &Form) -> &'static [&'static str] {
    match (of, form) {
        (super::types::TICKER, _) => &["Reset", "Stop"],
        (super::types::TIMER, _) => &["Reset", "Stop"],
        (_, Form::Mutex) => &["Lock", "TryLock", "Unlock"],
        (_, Form::RwMutex) => &["Lock", "RLock", "RUnlock", "TryLock", "TryRLock", "Unlock"],
        (_, Form::WaitGroup) => &["Add", "Done", "Go", "Wait"],
        (_, Form::Once) => &["Do"],
        (_, Form::Atomic(_)) => &["Add", "CompareAndSwap", "Load", "Store", "Swap"],
        (_, Form::Error) => &["Error"],
        (_, Form::Duration) => {
            &["Hours", "Microseconds", "Milliseconds", "Minutes", "Nanoseconds", "Seconds", "String"]
        }
        (_, Form::Time) => &["Add", "After", "Before", "Equal", "Sub", "Unix", "UnixNano"],
        _ => &[],
    }
}
