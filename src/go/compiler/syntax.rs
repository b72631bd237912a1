//! The syntax tree. Each node stores its byte offset in the source (`at`), and a variable is identified by
//! the offset of its declaration.
use std::sync::Arc;

use super::diagnostic::{CompileResult, error};
use super::literal::Literal;

/// An identifier and its source offset.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Name {
    pub(crate) at: u32,
    pub(crate) text: Arc<str>,
}

/// A source file.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct File {
    /// The name in the package clause, if there is one.
    pub(crate) package: Option<Arc<str>>,
    /// The source offset, optional local name and path of each import.
    pub(crate) imports: Vec<(u32, Option<Name>, Arc<str>)>,
    pub(crate) declarations: Vec<Declaration>,
    /// Whether the source was a list of bare statements, which became the body of `main`.
    pub(crate) snippet: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Declaration {
    Function(Function),
    Variables(Variables),
    Constants(Constants),
    Type(TypeDeclaration),
}

/// A type declaration, such as `type List[T any] []T` or `type Text = string`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TypeDeclaration {
    pub(crate) name: Name,
    /// The type parameters, each with its constraint.
    pub(crate) generics: Vec<Parameter>,
    pub(crate) alias: bool,
    pub(crate) of: Expr,
}

/// A variable declaration, such as `var a, b int = 1, 2`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Variables {
    pub(crate) names: Vec<Name>,
    pub(crate) of: Option<Expr>,
    pub(crate) values: Vec<Expr>,
}

/// A constant declaration, such as `const a, b = 1, 2`. `iota` is the index of this declaration in its group.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Constants {
    pub(crate) names: Vec<Name>,
    pub(crate) of: Option<Expr>,
    pub(crate) values: Vec<Expr>,
    pub(crate) iota: i128,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Function {
    pub(crate) name: Name,
    pub(crate) receiver: Option<Parameter>,
    /// The type parameters, each with its constraint.
    pub(crate) generics: Vec<Parameter>,
    pub(crate) signature: Signature,
    /// `None` for a library function that is written in Rust.
    pub(crate) body: Option<Block>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Signature {
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) results: Vec<Parameter>,
    /// Whether the last parameter is variadic (`...T`).
    pub(crate) variadic: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Parameter {
    pub(crate) name: Option<Name>,
    pub(crate) of: Expr,
    /// The tag of a struct field, unless it is empty.
    pub(crate) tag: Option<Arc<[u8]>>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Block {
    pub(crate) statements: Vec<Statement>,
    /// The source offset of the end of the block.
    pub(crate) end: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Statement {
    pub(crate) at: u32,
    pub(crate) stmt: StatementKind,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum StatementKind {
    Nothing,
    Declares(Vec<Declaration>),
    Expression(Expr),
    Send(Expr, Expr),
    /// An increment or decrement: the operand, and 1 for `x++` or -1 for `x--`.
    Step(Expr, i128),
    /// An assignment, such as `a, b = 1, 2`.
    Assign(Vec<Expr>, Vec<Expr>),
    /// A short variable declaration, such as `a, b := 1, 2`.
    Define(Vec<Name>, Vec<Expr>),
    /// A compound assignment, such as `a += 1`. The operator is stored without its `=`.
    Update(Expr, &'static str, Expr),
    Go(Expr),
    Defer(Expr),
    Return(Vec<Expr>),
    /// A `break`, `continue`, `goto` or `fallthrough` statement: the keyword and the optional label.
    Leave(&'static str, Option<Name>),
    Block(Block),
    If(Box<If>),
    For(Box<For>),
    Switch(Box<Switch>),
    Select(Vec<Communication>),
    Labeled(Name, Box<Statement>),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct If {
    pub(crate) first: Option<Statement>,
    pub(crate) condition: Expr,
    pub(crate) then: Block,
    pub(crate) otherwise: Option<Statement>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct For {
    pub(crate) head: Head,
    pub(crate) body: Block,
}

#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant)] // a loop is boxed as a whole
pub(crate) enum Head {
    /// A loop with three optional clauses: `for first; condition; after`.
    Clauses { first: Option<Statement>, condition: Option<Expr>, after: Option<Statement> },
    /// A range loop: `for key, value := range over`. `defines` is `true` for `:=` and `false` for `=`.
    Range { key: Option<Expr>, value: Option<Expr>, defines: bool, over: Expr },
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Switch {
    pub(crate) first: Option<Statement>,
    pub(crate) subject: Subject,
    pub(crate) cases: Vec<Case>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Subject {
    /// A switch without a tag, whose cases are conditions: `switch {`.
    True,
    /// An expression switch: `switch x {`.
    Value(Expr),
    /// A type switch: `switch name := x.(type) {`. The name is optional.
    Type(Option<Name>, Expr),
}

/// A case of a `switch`. The default case has no values.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Case {
    pub(crate) at: u32,
    pub(crate) values: Option<Vec<Expr>>,
    pub(crate) body: Block,
}

/// A case of a `select`. The default case has no statement.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Communication {
    pub(crate) at: u32,
    pub(crate) stmt: Option<Statement>,
    pub(crate) body: Block,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Expr {
    pub(crate) at: u32,
    /// The height of the expression's tree; 1 for a leaf.
    pub(crate) height: u16,
    /// Whether it contains a call, a conversion or a receive, outside of function literals.
    pub(crate) has_calls: bool,
    pub(crate) kind: Kind,
}

/// Maximum height of an expression's tree. It bounds the recursion of the passes that walk the tree.
const MAX_EXPR_HEIGHT: u16 = 400;

impl Expr {
    pub(crate) fn new(at: u32, kind: Kind) -> CompileResult<Self> {
        let operands = kind.operands();
        let below = operands.iter().map(|it| it.height).max().unwrap_or(0);
        let has_calls =
            matches!(kind, Kind::Call(_) | Kind::Unary("<-", _)) || operands.iter().any(|it| it.has_calls);
        if below >= MAX_EXPR_HEIGHT {
            return error(at, format!("the expression is nested more than {MAX_EXPR_HEIGHT} levels deep"));
        }
        Ok(Self { at, height: below + 1, has_calls, kind })
    }

    /// Returns the expression without its enclosing parentheses.
    pub(crate) fn ungrouped(&self) -> &Self {
        if let Kind::Grouped(it) = &self.kind { it.ungrouped() } else { self }
    }

    /// Returns `true` if the expression is the identifier `name`.
    pub(crate) fn is_name(&self, name: &str) -> bool {
        matches!(&self.ungrouped().kind, Kind::Name(it) if &**it == name)
    }
}

impl Kind {
    /// Returns the subexpressions that are evaluated with this one, from left to right.
    pub(crate) fn operands(&self) -> Vec<&Expr> {
        match self {
            Self::Select(it, _) | Self::Star(it) | Self::Unary(_, it) | Self::Assert(it, _) => vec![it],
            Self::Grouped(it) => vec![it],
            Self::Binary(_, a, b) => vec![a, b],
            Self::Index(it, indices) => [&**it].into_iter().chain(indices).collect(),
            Self::Slice(it, bounds) => [&**it].into_iter().chain(bounds.iter().flatten()).collect(),
            Self::Call(it) => [&it.callee].into_iter().chain(&it.arguments).collect(),
            Self::Composite(_, values) => values.iter().flat_map(|it| it.0.iter().chain([&it.1])).collect(),
            _ => Vec::new(),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Kind {
    Name(Arc<str>),
    Literal(Literal),
    /// A composite literal, `T{key: value}`. The type may be omitted inside another composite literal.
    Composite(Option<Box<Expr>>, Vec<(Option<Expr>, Expr)>),
    /// A function literal.
    Function(Box<(Signature, Block)>),
    Select(Box<Expr>, Name),
    /// An index expression, or a generic function or type with its type arguments.
    Index(Box<Expr>, Vec<Expr>),
    Slice(Box<Expr>, Box<[Option<Expr>; 3]>),
    Call(Box<Call>),
    /// `*x`: a pointer indirection or a pointer type.
    Star(Box<Expr>),
    Unary(&'static str, Box<Expr>),
    Binary(&'static str, Box<Expr>, Box<Expr>),
    /// A type assertion, `x.(T)`. The type is `None` for `x.(type)`.
    Assert(Box<Expr>, Option<Box<Expr>>),
    Grouped(Box<Expr>),

    // --- types ---------------------------------------------------------------------------------------
    /// An array type with its length, which is `None` for `[...]T`.
    ArrayType(Option<Box<Expr>>, Box<Expr>),
    SliceType(Box<Expr>),
    MapType(Box<Expr>, Box<Expr>),
    /// A channel type: whether it can send, whether it can receive, and the element type.
    ChannelType(bool, bool, Box<Expr>),
    FunctionType(Box<Signature>),
    StructType(Vec<Parameter>),
    /// An interface type. An element with a name is a method. One without is an embedded type or a union,
    /// which is written with the operators `|` and `~`.
    InterfaceType(Vec<Parameter>),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    pub(crate) callee: Expr,
    pub(crate) arguments: Vec<Expr>,
    /// Whether the last argument is a slice that is expanded into the variadic parameter, as in `f(list...)`.
    pub(crate) spreads: bool,
}

/// Returns `true` if a name is visible outside its package.
pub(crate) fn is_exported(name: &str) -> bool {
    name.starts_with(char::is_uppercase)
}

/// Returns a short form of an expression for error messages, in the style of Go's compiler.
pub(crate) fn show(it: &Expr) -> String {
    let list = |items: &[Expr]| items.iter().map(show).collect::<Vec<_>>().join(", ");
    match &it.kind {
        Kind::Name(text) => text.to_string(),
        Kind::Literal(it) => it.to_string(),
        Kind::Select(of, name) => format!("{}.{}", show(of), name.text),
        Kind::Index(of, indices) => format!("{}[{}]", show(of), list(indices)),
        Kind::Call(it) => format!("{}({})", show(&it.callee), list(&it.arguments)),
        Kind::Star(it) => format!("*{}", show(it)),
        Kind::Unary(operator, it) => format!("{operator}{}", show(it)),
        Kind::Binary(operator, a, b) => format!("{} {operator} {}", show(a), show(b)),
        Kind::Grouped(it) => format!("({})", show(it)),
        Kind::Assert(it, of) => format!("{}.({})", show(it), of.as_deref().map_or("type".into(), show)),
        Kind::Slice(of, _) => format!("{}[...]", show(of)),
        Kind::Composite(Some(of), _) => format!("{}{{...}}", show(of)),
        Kind::SliceType(of) => format!("[]{}", show(of)),
        Kind::MapType(key, value) => format!("map[{}]{}", show(key), show(value)),
        Kind::ChannelType(_, _, of) => format!("chan {}", show(of)),
        Kind::Function(_) => "func literal".to_owned(),
        _ => "value".to_owned(),
    }
}

impl Declaration {
    /// Returns the names that the declaration introduces.
    pub(crate) fn names(&self) -> &[Name] {
        match self {
            Self::Function(Function { name, .. }) | Self::Type(TypeDeclaration { name, .. }) => {
                std::slice::from_ref(name)
            }
            Self::Variables(Variables { names, .. }) | Self::Constants(Constants { names, .. }) => names,
        }
    }
}

impl Parameter {
    pub(crate) const fn new(name: Option<Name>, of: Expr) -> Self {
        Self { name, of, tag: None }
    }

    /// Returns the parts of a receiver's type `*Name[T, U]`: whether it is a pointer, the name, and the type
    /// parameters.
    pub(crate) fn receiver_type(&self) -> (bool, &Expr, &[Expr]) {
        let (pointer, of) = match &self.of.kind {
            Kind::Star(to) => (true, &**to),
            _ => (false, &self.of),
        };
        match &of.kind {
            Kind::Index(name, parameters) => (pointer, name, parameters),
            _ => (pointer, of, &[]),
        }
    }
}
