//! The syntax tree. Each node stores its byte offset in the source (`at`), and a variable is identified by
//! the offset of its declaration.
use std::sync::Arc;

use super::diagnostic::{CompileResult, error};

/// An identifier and its source offset.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Name {
    pub(crate) at: u32,
    pub(crate) text: Arc<str>,
}

/// A source file.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct File {
    /// Whether it has a package clause.
    pub(crate) package: bool,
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
    Type(Name, Expr),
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
    pub(crate) signature: Signature,
    pub(crate) body: Block,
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
    /// A `break`, `continue` or `fallthrough` statement: the keyword and the optional label.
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
    pub(crate) kind: Kind,
}

/// Maximum height of an expression's tree. It bounds the recursion of the passes that walk the tree.
const MAX_EXPR_HEIGHT: u16 = 400;

impl Expr {
    pub(crate) fn new(at: u32, kind: Kind) -> CompileResult<Self> {
        let all = |items: &[Expr]| items.iter().map(|it| it.height).max().unwrap_or(0);
        let below = match &kind {
            Kind::Select(it, _)
            | Kind::Star(it)
            | Kind::Unary(_, it)
            | Kind::Assert(it, _)
            | Kind::Grouped(it) => it.height,
            Kind::Index(a, b) | Kind::Binary(_, a, b) => a.height.max(b.height),
            Kind::Slice(it, bounds) => {
                bounds.iter().flatten().map(|it| it.height).max().unwrap_or(0).max(it.height)
            }
            Kind::Call(it) => it.callee.height.max(all(&it.arguments)),
            Kind::Composite(_, values) => values
                .iter()
                .map(|(key, value)| key.as_ref().map_or(0, |it| it.height).max(value.height))
                .max()
                .unwrap_or(0),
            _ => 0,
        };
        if below >= MAX_EXPR_HEIGHT {
            return error(at, format!("the expression is nested more than {MAX_EXPR_HEIGHT} levels deep"));
        }
        Ok(Self { at, height: below + 1, kind })
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Kind {
    Name(Arc<str>),
    Int(i128),
    Float(f64),
    Rune(char),
    Text(Arc<str>),
    /// A composite literal, `T{key: value}`. The type may be omitted inside another composite literal.
    Composite(Option<Box<Expr>>, Vec<(Option<Expr>, Expr)>),
    /// A function literal.
    Function(Box<(Signature, Block)>),
    Select(Box<Expr>, Name),
    Index(Box<Expr>, Box<Expr>),
    Slice(Box<Expr>, Box<[Option<Expr>; 3]>),
    Call(Box<Call>),
    /// `*x`: a pointer indirection or a pointer type.
    Star(Box<Expr>),
    Unary(&'static str, Box<Expr>),
    Binary(&'static str, Box<Expr>, Box<Expr>),
    /// A type assertion, `x.(T)`.
    Assert(Box<Expr>, Box<Expr>),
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
    /// The empty interface, `interface{}`.
    AnyType,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    pub(crate) callee: Expr,
    pub(crate) arguments: Vec<Expr>,
    /// Whether the last argument is a slice that is expanded into the variadic parameter, as in `f(list...)`.
    pub(crate) spreads: bool,
    pub(crate) end: u32,
}
