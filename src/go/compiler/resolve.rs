//! Name resolution and escape analysis. This pass runs before code generation, which must know where a
//! variable lives when it reaches the declaration.
//!
//! A variable lives in a register unless it escapes: its address is taken, or a closure captures it and it is
//! reassigned. A captured variable that is never reassigned is copied into the closure.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use super::syntax::{
    Block, Case, Constants, Declaration, Expr, File, For, Head, Kind, Name, Parameter, Signature, Statement,
    StatementKind, Subject,
};

/// The result of name resolution. Names and functions are identified by their source offsets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resolved {
    /// Maps each use of a local name to its declaration.
    pub(crate) uses: SortedMap<u32, u32>,
    pub(crate) variables: SortedMap<u32, Variable>,
    /// Maps each function literal to the declarations that it captures, in order.
    pub(crate) captures: SortedMap<u32, Vec<u32>>,
    /// The first name that is declared twice in one block.
    pub(crate) redeclared: Option<Name>,
    /// The names that are used but not declared locally, among them those of the packages in use.
    pub(crate) free: SortedSet<Arc<str>>,
    /// Mistakes that Go rejects but that do not prevent running the program, each with its source offset.
    pub(crate) warnings: Vec<(u32, String)>,
}

/// The ways in which a variable is used.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variable {
    pub(crate) name: Arc<str>,
    pub(crate) used: bool,
    captured: bool,
    /// Whether the variable may be reassigned, not counting the updates by a loop header. Those (`i++`, or
    /// the next element of a `range`) set `steps` instead.
    assigned: bool,
    steps: bool,
    /// Whether its address is taken. `has_methods_called` marks selectors, which may take it implicitly.
    pub(crate) address_taken: bool,
    pub(crate) has_methods_called: bool,
}

impl Variable {
    /// Returns `true` if the variable must be allocated on the heap. `shared` tells whether all iterations of
    /// a loop share its variables.
    pub(crate) fn is_boxed(&self, shared: bool) -> bool {
        self.address_taken || self.captured && (self.assigned || shared && self.steps)
    }
}

#[derive(Default)]
struct Resolver {
    found: Resolved,
    /// The stack of scopes. Each entry is a name, its declaration, and the nesting depth of the declaring
    /// function.
    scopes: Vec<Vec<(Arc<str>, u32, usize)>>,
    /// The source offsets of the enclosing functions.
    functions: Vec<u32>,
    /// Whether the current code runs between iterations: in the condition or post statement of a loop.
    in_loop_header: bool,
    /// The variables that the init statement of that loop declares.
    loop_variables: Vec<u32>,
    current: FunctionNames,
    /// The parameters of type `T` or `[]T`, where the constraint of `T` is `any` or `comparable`: whether each
    /// is a slice, and whether it is comparable.
    unconstrained: SortedMap<u32, (bool, bool)>,
}

/// The names that belong to the innermost function as a whole.
#[derive(Default)]
struct FunctionNames {
    results: Vec<Name>,
    labels: Vec<Name>,
    used_labels: SortedSet<Arc<str>>,
}

/// Resolves the local names of a file.
pub(crate) fn resolve(file: &File) -> Resolved {
    let mut resolver = Resolver { functions: vec![0], ..Resolver::default() };
    for it in &file.declarations {
        match it {
            Declaration::Function(it) => {
                resolver.types(&it.generics);
                resolver.find_unconstrained(&it.generics, &it.signature);
                resolver.function(it.receiver.as_ref(), &it.signature, it.body.as_ref());
            }
            Declaration::Variables(it) => it.of.iter().chain(&it.values).for_each(|it| resolver.expr(it)),
            Declaration::Constants(it) => it.of.iter().chain(&it.values).for_each(|it| resolver.expr(it)),
            Declaration::Type(it) => {
                resolver.types(&it.generics);
                resolver.expr(&it.of);
            }
        }
    }
    resolver.found
}

fn contains_function(it: &Expr) -> bool {
    matches!(it.kind, Kind::Function(_)) || it.kind.operands().into_iter().any(contains_function)
}

/// Returns `true` if a simple statement contains a function literal.
fn has_function_literal(it: &Statement) -> bool {
    match &it.stmt {
        StatementKind::Expression(it) | StatementKind::Update(_, _, it) => contains_function(it),
        StatementKind::Send(_, it) => contains_function(it),
        StatementKind::Assign(_, values) | StatementKind::Define(_, values) => {
            values.iter().any(contains_function)
        }
        _ => false,
    }
}

impl Resolver {
    /// Resolves a function. Its parameters and the outermost declarations of its body share one scope.
    fn function(&mut self, receiver: Option<&Parameter>, signature: &Signature, body: Option<&Block>) {
        let parameters = || receiver.into_iter().chain(&signature.parameters);
        parameters().chain(&signature.results).for_each(|it| self.expr(&it.of));
        self.scopes.push(Vec::new());
        for name in parameters().filter_map(|it| it.name.as_ref()) {
            self.parameter(name);
        }
        for name in signature.results.iter().filter_map(|it| it.name.as_ref()) {
            self.parameter(name);
            // Every `return` assigns to a named result.
            self.variable(name.at).assigned = true;
        }
        let results = signature.results.iter().filter_map(|it| it.name.clone()).collect();
        let outer =
            std::mem::replace(&mut self.current, FunctionNames { results, ..FunctionNames::default() });
        body.iter().flat_map(|it| &it.statements).for_each(|it| self.statement(it));
        let FunctionNames { labels, used_labels, .. } = std::mem::replace(&mut self.current, outer);
        for label in labels.iter().filter(|it| !used_labels.contains(&it.text) && &*it.text != "_") {
            self.found.warnings.push((label.at, format!("label {} defined and not used", label.text)));
        }
        self.scopes.pop();
    }

    /// Warns if a bare `return` at this offset cannot see a named result.
    fn check_results_in_scope(&mut self, at: u32) {
        for name in self.current.results.iter().filter(|it| &*it.text != "_") {
            if self.scopes.iter().flatten().rfind(|it| it.0 == name.text).is_some_and(|it| it.1 != name.at) {
                self.found
                    .warnings
                    .push((at, format!("result parameter {} not in scope at return", name.text)));
            }
        }
    }

    fn find_unconstrained(&mut self, generics: &[Parameter], signature: &Signature) {
        for generic in generics.iter().filter(|it| it.of.is_name("any") || it.of.is_name("comparable")) {
            for (index, parameter) in signature.parameters.iter().enumerate() {
                let (of, slice) = match &parameter.of.kind {
                    Kind::SliceType(of) => (&**of, true),
                    _ => (&parameter.of, signature.variadic && index + 1 == signature.parameters.len()),
                };
                if let (Some(name), Some(variable)) = (&generic.name, &parameter.name)
                    && of.is_name(&name.text)
                {
                    self.unconstrained.insert(variable.at, (slice, generic.of.is_name("comparable")));
                }
            }
        }
    }

    /// Warns about the commonest use of an operator that a constraint does not allow. Later passes cannot,
    /// because they see generic code only with its type arguments.
    fn check_constraint(&mut self, operator: &str, operand: &Expr) {
        let (variable, indexed) = match &operand.kind {
            Kind::Index(of, _) if matches!(of.kind, Kind::Name(_)) => (&**of, true),
            Kind::Name(_) => (operand, false),
            _ => return,
        };
        let declared = self.found.uses.get(&variable.at).and_then(|it| self.unconstrained.get(it));
        if let Some(&(slice, comparable)) = declared
            && slice == indexed
            && !(comparable && matches!(operator, "==" | "!="))
        {
            let message = format!("operator {operator} not defined on a type parameter with this constraint");
            self.found.warnings.push((operand.at, message));
        }
    }

    fn types(&mut self, items: &[Parameter]) {
        items.iter().for_each(|it| self.expr(&it.of));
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
        if &*name.text != "_" && scope.iter().any(|it| it.0 == name.text) {
            self.found.redeclared.get_or_insert_with(|| name.clone());
        }
        scope.push((Arc::clone(&name.text), name.at, function));
        self.variable(name.at).name = Arc::clone(&name.text);
    }

    /// Returns the declaration of a local name. Every function literal between the declaration and this use
    /// captures it.
    fn look_up(&mut self, text: &Arc<str>, at: u32) -> Option<u32> {
        let all = self.scopes.iter().rev().flat_map(|it| it.iter().rev());
        let Some((_, declared, function)) = all.into_iter().find(|it| it.0 == *text).cloned() else {
            self.found.free.insert(Arc::clone(text));
            return None;
        };
        self.found.uses.insert(at, declared);
        for inner in &self.functions[function..] {
            let captures = self.found.captures.entry(*inner).or_default();
            if !captures.contains(&declared) {
                captures.push(declared);
            }
        }
        let captured = function < self.functions.len();
        let variable = self.variable(declared);
        variable.captured |= captured;
        Some(declared)
    }

    fn assign(&mut self, text: &Arc<str>, at: u32) {
        if let Some(declared) = self.look_up(text, at) {
            let steps = self.in_loop_header && self.loop_variables.contains(&declared);
            let variable = self.variable(declared);
            if steps { variable.steps = true } else { variable.assigned = true }
        }
    }

    // --- statements -----------------------------------------------------------------------------------

    fn block(&mut self, it: &Block) {
        self.scopes.push(Vec::new());
        it.statements.iter().for_each(|it| self.statement(it));
        self.scopes.pop();
    }

    fn statement(&mut self, it: &Statement) {
        match &it.stmt {
            StatementKind::Nothing => {}
            StatementKind::Leave(_, label) => {
                self.current.used_labels.extend(label.iter().map(|it| Arc::clone(&it.text)));
            }
            StatementKind::Declares(items) => items.iter().for_each(|it| self.declaration(it)),
            StatementKind::Expression(it) | StatementKind::Go(it) | StatementKind::Defer(it) => self.expr(it),
            StatementKind::Send(a, b) => [a, b].into_iter().for_each(|it| self.expr(it)),
            StatementKind::Step(it, _) => self.updated(it),
            StatementKind::Update(it, _, value) => {
                self.expr(value);
                self.updated(it);
            }
            StatementKind::Assign(targets, values) => {
                values.iter().for_each(|it| self.expr(it));
                targets.iter().for_each(|it| self.target(it));
            }
            StatementKind::Define(names, values) => {
                values.iter().for_each(|it| self.expr(it));
                names.iter().filter(|it| &*it.text != "_").for_each(|it| self.declare_or_assign(it));
            }
            StatementKind::Return(items) if items.is_empty() => self.check_results_in_scope(it.at),
            StatementKind::Return(items) => items.iter().for_each(|it| self.expr(it)),
            StatementKind::Block(it) => self.block(it),
            StatementKind::Labeled(label, it) => {
                self.current.labels.push(label.clone());
                self.statement(it);
            }
            StatementKind::If(it) => {
                self.scopes.push(Vec::new());
                it.first.iter().for_each(|it| self.statement(it));
                self.expr(&it.condition);
                self.block(&it.then);
                it.otherwise.iter().for_each(|it| self.statement(it));
                self.scopes.pop();
            }
            StatementKind::For(it) => self.for_loop(it),
            StatementKind::Switch(it) => {
                self.scopes.push(Vec::new());
                it.first.iter().for_each(|it| self.statement(it));
                if let Subject::Value(it) | Subject::Type(_, it) = &it.subject {
                    self.expr(it);
                }
                let uses = it.cases.iter().filter(|case| self.case(case, &it.subject)).count();
                if let (Subject::Type(Some(name), _), 0) = (&it.subject, uses) {
                    self.found.warnings.push((name.at, format!("declared and not used: {}", name.text)));
                }
                self.scopes.pop();
            }
            StatementKind::Select(cases) => {
                for case in cases {
                    self.scopes.push(Vec::new());
                    case.stmt.iter().for_each(|it| self.statement(it));
                    case.body.statements.iter().for_each(|it| self.statement(it));
                    self.scopes.pop();
                }
            }
        }
    }

    fn declare_or_assign(&mut self, name: &Name) {
        if self.scopes.last().expect("there is a scope").iter().any(|it| it.0 == name.text) {
            self.assign(&name.text, name.at);
        } else {
            self.declare(name);
        }
    }

    /// Resolves one case. In a type switch, each case has its own variable, identified by the offset of the
    /// case. Returns `true` if the case uses it.
    fn case(&mut self, case: &Case, subject: &Subject) -> bool {
        self.scopes.push(Vec::new());
        case.values.iter().flatten().for_each(|it| self.expr(it));
        if let Subject::Type(Some(name), _) = subject {
            self.declare(&Name { at: case.at, text: Arc::clone(&name.text) });
        }
        case.body.statements.iter().for_each(|it| self.statement(it));
        self.scopes.pop();
        // One use in any case is enough, so the variable of a single case is never reported.
        self.found.variables.get_mut(&case.at).is_some_and(|it| std::mem::replace(&mut it.used, true))
    }

    fn for_loop(&mut self, it: &For) {
        self.scopes.push(Vec::new());
        match &it.head {
            Head::Clauses { first, condition, after } => {
                first.iter().for_each(|it| self.statement(it));
                let own = self.scopes.last().into_iter().flatten().map(|it| it.1).collect();
                let outer_variables = std::mem::replace(&mut self.loop_variables, own);
                let outer = std::mem::replace(&mut self.in_loop_header, true);
                condition.iter().for_each(|it| self.expr(it));
                after.iter().for_each(|it| self.statement(it));
                (self.in_loop_header, self.loop_variables) = (outer, outer_variables);
                // A closure that the header creates sees the updates of the header.
                if first.iter().chain(after).any(has_function_literal)
                    || condition.iter().any(contains_function)
                {
                    let own: Vec<u32> = self.scopes.last().into_iter().flatten().map(|it| it.1).collect();
                    own.into_iter().for_each(|it| self.variable(it).assigned = true);
                }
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
            Declaration::Type(it) => {
                self.parameter(&it.name);
                self.expr(&it.of);
            }
            Declaration::Function(_) => {}
        }
    }

    // --- expressions ----------------------------------------------------------------------------------

    /// Resolves the `x` of `x++` or `x += y`, which Go counts as a use.
    fn updated(&mut self, it: &Expr) {
        self.mark(it, |it| it.used = true);
        self.target(it);
    }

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
            Kind::Function(literal) => {
                self.functions.push(it.at);
                self.found.captures.entry(it.at).or_default();
                // The body of a function literal is not part of an enclosing loop header.
                let outer = std::mem::replace(&mut self.in_loop_header, false);
                self.function(None, &literal.0, Some(&literal.1));
                self.in_loop_header = outer;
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
                self.expr(&call.callee);
                call.arguments.iter().for_each(|it| self.expr(it));
            }
            Kind::Unary("&", of) => {
                self.mark(of, |it| it.address_taken = true);
                self.expr(of);
            }
            Kind::Select(of, _) => {
                self.mark(of, |it| it.has_methods_called = true);
                self.expr(of);
            }
            Kind::Star(of) | Kind::Unary(_, of) | Kind::Grouped(of) => self.expr(of),
            Kind::Assert(of, to) => [of].into_iter().chain(to).for_each(|it| self.expr(it)),
            Kind::Index(..) | Kind::Slice(..) => it.kind.operands().into_iter().for_each(|it| self.expr(it)),
            Kind::Binary(operator, a, b) => {
                self.expr(a);
                self.expr(b);
                self.check_constraint(operator, a);
            }
            Kind::MapType(a, b) => [a, b].into_iter().for_each(|it| self.expr(it)),
            Kind::ArrayType(length, of) => {
                length.iter().for_each(|it| self.expr(it));
                self.expr(of);
            }
            Kind::SliceType(of) | Kind::ChannelType(_, _, of) => self.expr(of),
            Kind::StructType(items) | Kind::InterfaceType(items) => self.types(items),
            Kind::FunctionType(it) => {
                it.parameters.iter().chain(&it.results).for_each(|it| self.expr(&it.of));
            }
            Kind::Literal(_) => {}
        }
    }

    /// Applies `update` to the variable that an expression names, if it names one.
    fn mark(&mut self, it: &Expr, update: impl FnOnce(&mut Variable)) {
        match &it.kind {
            Kind::Grouped(it) => self.mark(it, update),
            Kind::Name(text) => {
                if let Some(declared) = self.look_up(text, it.at) {
                    update(self.variable(declared));
                }
            }
            _ => {}
        }
    }
}
