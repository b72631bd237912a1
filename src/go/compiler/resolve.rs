//! Which variable a name means, and what is done with it: so that it is known where it must live before it is declared.
//!
//! A variable lives in a register unless somebody else could change it: a function that captures it while it gets new
//! values, or whoever has a pointer to it. What a captured variable holds for good is simply copied.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::syntax::{
    Block, Case, Constants, Declaration, Expr, For, Function, Head, Kind, Name, Signature, Statement,
    Subject, What,
};

/// What is known of all names. Names and functions are known by where they stand in the text.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resolved {
    /// Of a name that means something local, where that is declared.
    pub(crate) uses: SortedMap<u32, u32>,
    pub(crate) variables: SortedMap<u32, Variable>,
    /// Of a function without a name, what it captures, in order.
    pub(crate) captures: SortedMap<u32, Vec<u32>>,
}

/// What is done with a variable.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variable {
    pub(crate) name: Arc<str>,
    pub(crate) used: bool,
    captured: bool,
    /// Whether it gets another value than the first one, and whether that is between the rounds of its loop.
    assigned: bool,
    steps: bool,
    /// Whether somebody takes its address, or calls a method that might.
    pub(crate) pointed_at: bool,
    pub(crate) has_methods_called: bool,
}

impl Variable {
    /// Whether it must be somewhere where others find it. `shared`: loops have one variable for all rounds.
    pub(crate) fn is_boxed(&self, shared: bool) -> bool {
        self.pointed_at || self.captured && (self.assigned || shared && self.steps)
    }
}

#[derive(Default)]
struct Resolver {
    found: Resolved,
    /// Names by scope, with the function in which they are.
    scopes: Vec<Vec<(Arc<str>, u32, usize)>>,
    /// The functions around the present place; each is known by where it stands.
    functions: Vec<u32>,
    /// Whether this is what happens between the rounds of a loop.
    between: bool,
}

/// Looks at a function with a name.
pub(crate) fn resolve(functions: &[&Function], globals: &[&Expr]) -> Resolved {
    let mut resolver = Resolver::default();
    for expr in globals {
        resolver.functions = vec![0];
        resolver.expr(expr);
    }
    for it in functions {
        resolver.functions = vec![it.name.at];
        resolver.scopes.clear();
        resolver.scopes.push(Vec::new());
        if let Some(name) = it.receiver.as_ref().and_then(|it| it.name.as_ref()) {
            resolver.parameter(name);
        }
        resolver.function(&it.signature, &it.body);
    }
    resolver.found
}

impl Resolver {
    fn function(&mut self, signature: &Signature, body: &Block) {
        self.scopes.push(Vec::new());
        for name in signature.parameters.iter().filter_map(|it| it.name.as_ref()) {
            self.parameter(name);
        }
        for name in signature.results.iter().filter_map(|it| it.name.as_ref()) {
            self.parameter(name);
            // Every return gives it a value.
            self.variable(name.at).assigned = true;
        }
        self.block(body);
        self.scopes.pop();
    }

    fn parameter(&mut self, name: &Name) {
        self.declare(name);
        self.variable(name.at).used = true;
    }

    fn variable(&mut self, at: u32) -> &mut Variable {
        self.found.variables.entry(at).or_default()
    }

    fn declare(&mut self, name: &Name) {
        let function = self.functions.len();
        let scope = self.scopes.last_mut().expect("there is a scope");
        scope.push((Arc::clone(&name.text), name.at, function));
        self.variable(name.at).name = Arc::clone(&name.text);
    }

    /// Where a name is declared, if it is local. Functions between there and here capture it.
    fn look_up(&mut self, text: &str, at: u32) -> Option<u32> {
        let all = self.scopes.iter().rev().flat_map(|it| it.iter().rev());
        let (_, declared, function) = all.into_iter().find(|it| &*it.0 == text)?.clone();
        self.found.uses.insert(at, declared);
        for inner in &self.functions[function..] {
            let captures = self.found.captures.entry(*inner).or_default();
            if !captures.contains(&declared) {
                captures.push(declared);
            }
        }
        let (captured, between) = (function < self.functions.len(), self.between);
        let variable = self.variable(declared);
        variable.captured |= captured;
        variable.assigned |= captured && between;
        Some(declared)
    }

    fn assign(&mut self, text: &str, at: u32) {
        let between = self.between;
        if let Some(declared) = self.look_up(text, at) {
            let variable = self.variable(declared);
            if between { variable.steps = true } else { variable.assigned = true }
        }
    }

    // --- statements -----------------------------------------------------------------------------------

    fn block(&mut self, it: &Block) {
        self.scopes.push(Vec::new());
        it.statements.iter().for_each(|it| self.statement(it));
        self.scopes.pop();
    }

    fn statement(&mut self, it: &Statement) {
        match &it.what {
            What::Nothing | What::Leave(..) => {}
            What::Declares(them) => them.iter().for_each(|it| self.declaration(it)),
            What::Expression(it) | What::Go(it) | What::Defer(it) => self.expr(it),
            What::Send(a, b) => [a, b].into_iter().for_each(|it| self.expr(it)),
            What::Step(it, _) => self.target(it),
            What::Update(it, _, value) => {
                self.expr(value);
                self.target(it);
            }
            What::Assign(targets, values) => {
                values.iter().for_each(|it| self.expr(it));
                targets.iter().for_each(|it| self.target(it));
            }
            What::Define(names, values) => {
                values.iter().for_each(|it| self.expr(it));
                for name in names {
                    let scope = self.scopes.last().expect("there is a scope");
                    if scope.iter().any(|it| it.0 == name.text) {
                        self.assign(&name.text, name.at);
                    } else if &*name.text != "_" {
                        self.declare(name);
                    }
                }
            }
            What::Return(them) => them.iter().for_each(|it| self.expr(it)),
            What::Block(it) => self.block(it),
            What::Labeled(_, it) => self.statement(it),
            What::If(it) => {
                self.scopes.push(Vec::new());
                it.first.iter().for_each(|it| self.statement(it));
                self.expr(&it.condition);
                self.block(&it.then);
                it.otherwise.iter().for_each(|it| self.statement(it));
                self.scopes.pop();
            }
            What::For(it) => self.for_loop(it),
            What::Switch(it) => {
                self.scopes.push(Vec::new());
                it.first.iter().for_each(|it| self.statement(it));
                if let Subject::Value(it) | Subject::Type(_, it) = &it.subject {
                    self.expr(it);
                }
                it.cases.iter().for_each(|case| self.case(case, &it.subject));
                self.scopes.pop();
            }
            What::Select(cases) => {
                for case in cases {
                    self.scopes.push(Vec::new());
                    case.what.iter().for_each(|it| self.statement(it));
                    self.block(&case.body);
                    self.scopes.pop();
                }
            }
        }
    }

    /// In a switch on types, every case has a variable of its own, which stands where the case does.
    fn case(&mut self, case: &Case, subject: &Subject) {
        self.scopes.push(Vec::new());
        case.values.iter().flatten().for_each(|it| self.expr(it));
        if let Subject::Type(Some(name), _) = subject {
            self.declare(&Name { at: case.at, text: Arc::clone(&name.text) });
            self.variable(case.at).used = true;
        }
        self.block(&case.body);
        self.scopes.pop();
    }

    fn for_loop(&mut self, it: &For) {
        self.scopes.push(Vec::new());
        match &it.head {
            Head::Clauses { first, condition, after } => {
                first.iter().for_each(|it| self.statement(it));
                let outer = std::mem::replace(&mut self.between, true);
                condition.iter().for_each(|it| self.expr(it));
                after.iter().for_each(|it| self.statement(it));
                self.between = outer;
            }
            Head::Range { key, value, defines, over } => {
                self.expr(over);
                for target in [key, value].into_iter().flatten() {
                    match &target.kind {
                        Kind::Name(text) if *defines && &**text != "_" => {
                            self.declare(&Name { at: target.at, text: Arc::clone(text) });
                            self.variable(target.at).steps = true;
                        }
                        _ => self.target(target),
                    }
                }
            }
        }
        self.block(&it.body);
        self.scopes.pop();
    }

    fn declaration(&mut self, it: &Declaration) {
        match it {
            Declaration::Variables(it) => {
                it.of.iter().chain(&it.values).for_each(|it| self.expr(it));
                it.names.iter().filter(|it| &*it.text != "_").for_each(|it| self.declare(it));
            }
            Declaration::Constants(Constants { names, of, values, .. }) => {
                of.iter().chain(values).for_each(|it| self.expr(it));
                for name in names {
                    self.parameter(name);
                }
            }
            Declaration::Type(name, of) => {
                self.parameter(name);
                self.expr(of);
            }
            Declaration::Function(_) => {}
        }
    }

    // --- expressions ----------------------------------------------------------------------------------

    fn target(&mut self, it: &Expr) {
        match &it.kind {
            Kind::Name(text) => self.assign(text, it.at),
            Kind::Grouped(it) => self.target(it),
            _ => self.expr(it),
        }
    }

    fn expr(&mut self, it: &Expr) {
        match &it.kind {
            Kind::Name(text) => {
                if let Some(declared) = self.look_up(text, it.at) {
                    self.variable(declared).used = true;
                }
            }
            Kind::Function(it_) => {
                self.functions.push(it.at);
                self.found.captures.entry(it.at).or_default();
                // What happens in it does not happen between the rounds of a loop around it.
                let outer = std::mem::replace(&mut self.between, false);
                self.function(&it_.0, &it_.1);
                self.between = outer;
                self.functions.pop();
            }
            Kind::Composite(of, values) => {
                of.iter().for_each(|it| self.expr(it));
                values.iter().for_each(|(key, value)| {
                    key.iter().for_each(|it| self.expr(it));
                    self.expr(value);
                });
            }
            Kind::Call(call) => {
                if let Kind::Select(of, _) = &call.callee.kind {
                    self.note(of, |it| it.has_methods_called = true);
                }
                self.expr(&call.callee);
                call.arguments.iter().for_each(|it| self.expr(it));
            }
            Kind::Unary("&", of) => {
                self.note(of, |it| it.pointed_at = true);
                self.expr(of);
            }
            Kind::Select(of, _)
            | Kind::Star(of)
            | Kind::Unary(_, of)
            | Kind::Grouped(of)
            | Kind::Assert(of, _) => {
                self.expr(of);
            }
            Kind::Index(a, b) | Kind::Binary(_, a, b) | Kind::MapType(a, b) => {
                self.expr(a);
                self.expr(b);
            }
            Kind::Slice(of, bounds) => {
                self.expr(of);
                bounds.iter().flatten().for_each(|it| self.expr(it));
            }
            Kind::ArrayType(length, of) => {
                length.iter().for_each(|it| self.expr(it));
                self.expr(of);
            }
            Kind::SliceType(of) | Kind::ChannelType(_, _, of) => self.expr(of),
            Kind::StructType(fields) => fields.iter().for_each(|it| self.expr(&it.of)),
            Kind::FunctionType(it) => {
                it.parameters.iter().chain(&it.results).for_each(|it| self.expr(&it.of));
            }
            Kind::Int(_) | Kind::Float(_) | Kind::Rune(_) | Kind::Text(_) | Kind::AnyType => {}
        }
    }

    /// Notes something of the variable that an expression is, if it is one.
    fn note(&mut self, it: &Expr, what: impl FnOnce(&mut Variable)) {
        match &it.kind {
            Kind::Grouped(it) => self.note(it, what),
            Kind::Name(text) => {
                if let Some(declared) = self.look_up(text, it.at) {
                    what(self.variable(declared));
                }
            }
            _ => {}
        }
    }
}
