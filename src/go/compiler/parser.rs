//! The parser for declarations and statements. `parse_expr.rs` and `parse_types.rs` have the rest.
//!
//! The parser is hand-written to save a heavy dependency, such as tree-sitter with its C runtime and generated Go grammar.
use std::sync::Arc;

use super::diagnostic::{CompileResult, error};
use super::literal::Literal;
use super::syntax::{
    Block, Case, Communication, Constants, Declaration, Expr, File, For, Function, Head, If, Kind, Name,
    Signature, Statement, StatementKind, Subject, Switch, TypeDeclaration, Variables,
};
use super::token::{Spanned, Token};

/// Maximum nesting depth of the source.
const MAX_NESTING: u32 = 100;
/// Maximum number of repeated tokens. Nested repetitions multiply.
const MAX_REPEATED_TOKENS: usize = 1 << 20;

pub(crate) struct Parser {
    tokens: Vec<Spanned>,
    position: usize,
    depth: u32,
    /// Number of tokens that stand for several copies, such as the type in `a, b int`.
    repeated: usize,
    /// Whether the parser is in the header of a statement such as `if x == y {`, where `{` begins the block
    /// and not a composite literal.
    pub(super) in_head: bool,
}

/// Go's error message for a statement at the top level.
pub(crate) const STATEMENT_OUTSIDE_FUNCTION: &str =
    "syntax error: non-declaration statement outside function body";

impl Parser {
    pub(crate) fn new(tokens: Vec<Spanned>) -> Self {
        Self { tokens, position: 0, depth: 0, repeated: 0, in_head: false }
    }

    // --- tokens ---------------------------------------------------------------------------------------

    pub(super) fn at(&self) -> u32 {
        self.tokens[self.position].at
    }

    pub(super) fn peek(&self) -> &Token {
        &self.tokens[self.position].token
    }

    pub(super) fn peek_second(&self) -> &Token {
        self.peek_at(1)
    }

    pub(super) fn peek_at(&self, ahead: usize) -> &Token {
        &self.tokens[(self.position + ahead).min(self.tokens.len() - 1)].token
    }

    /// Returns the token after the bracket that closes the one `ahead` tokens from here.
    pub(super) fn peek_after_brackets(&self, ahead: usize) -> &Token {
        let mut open = 0;
        for (at, it) in self.tokens.iter().enumerate().skip(self.position + ahead) {
            match it.token {
                Token::Operator("(" | "[") => open += 1,
                Token::Operator(")" | "]") => open -= 1,
                _ => {}
            }
            if open == 0 {
                return self.peek_at(at + 1 - self.position);
            }
        }
        &Token::End
    }

    /// Returns the number of tokens so far, counting repetitions.
    pub(super) fn size(&self) -> usize {
        self.position + self.repeated
    }

    /// Accounts for a copy of a syntax tree of `size` tokens.
    pub(super) fn repeat(&mut self, size: usize) -> CompileResult {
        self.repeated += size;
        if self.repeated > MAX_REPEATED_TOKENS {
            return error(self.at(), format!("declarations repeat more than {MAX_REPEATED_TOKENS} tokens"));
        }
        Ok(())
    }

    pub(super) fn next(&mut self) -> Token {
        let token = self.tokens[self.position].token.clone();
        self.position = (self.position + 1).min(self.tokens.len() - 1);
        token
    }

    pub(super) fn is(&self, operator: &str) -> bool {
        matches!(self.peek(), Token::Operator(it) | Token::Keyword(it) if *it == operator)
    }

    /// Consumes the next token if it is the given operator or keyword, and returns whether it was.
    pub(super) fn eat(&mut self, operator: &str) -> bool {
        let matched = self.is(operator);
        if matched {
            self.next();
        }
        matched
    }

    pub(super) fn expect(&mut self, operator: &str, context: &str) -> CompileResult<u32> {
        let at = self.at();
        if self.eat(operator) { Ok(at) } else { self.unexpected(&format!(", expected {operator}{context}")) }
    }

    pub(super) fn unexpected<T>(&self, context: &str) -> CompileResult<T> {
        error(self.at(), format!("syntax error: unexpected {}{context}", self.peek()))
    }

    pub(super) fn name(&mut self) -> CompileResult<Name> {
        let at = self.at();
        match self.peek() {
            Token::Name(text) => {
                let text = Arc::clone(text);
                self.next();
                Ok(Name { at, text })
            }
            _ => self.unexpected(", expected name"),
        }
    }

    pub(super) fn semicolon(&mut self, context: &str) -> CompileResult {
        match self.peek() {
            Token::Semicolon(_) => {
                self.next();
                Ok(())
            }
            Token::Operator(")" | "}") | Token::End => Ok(()),
            _ => self.unexpected(context),
        }
    }

    /// Calls `read` one nesting level deeper, or fails if the nesting limit is reached.
    pub(super) fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> CompileResult<T>) -> CompileResult<T> {
        if self.depth == MAX_NESTING {
            return error(self.at(), format!("nested more than {MAX_NESTING} levels deep"));
        }
        self.depth += 1;
        let found = read(self);
        self.depth -= 1;
        found
    }

    /// Parses a comma-separated list, up to and including the closing bracket `close`.
    pub(super) fn list<T>(
        &mut self,
        close: &str,
        context: &str,
        mut read: impl FnMut(&mut Self) -> CompileResult<T>,
    ) -> CompileResult<Vec<T>> {
        let mut found = Vec::new();
        while !self.is(close) {
            found.push(read(self)?);
            if !self.eat(",") && !self.is(close) {
                return self.unexpected(&format!(" in {context}; possibly missing comma or {close}"));
            }
        }
        self.next();
        Ok(found)
    }

    // --- a file ---------------------------------------------------------------------------------------

    pub(crate) fn file(&mut self) -> CompileResult<File> {
        let mut file = File::default();
        self.skip_semicolons();
        if self.eat("package") {
            file.package = Some(self.name()?.text);
            self.semicolon(" after package clause")?;
        }
        loop {
            self.skip_semicolons();
            if !self.eat("import") {
                break;
            }
            if self.eat("(") {
                self.skip_semicolons();
                while !self.eat(")") {
                    file.imports.push(self.import()?);
                    self.semicolon(", expected semicolon, newline, or )")?;
                    self.skip_semicolons();
                }
            } else {
                file.imports.push(self.import()?);
            }
            self.semicolon(" after import")?;
        }
        let begin = self.position;
        match self.declarations() {
            Ok(declarations) => file.declarations = declarations,
            // Books also print bare statements. Treat them as the body of `main`.
            Err(problem) if problem.message == STATEMENT_OUTSIDE_FUNCTION => {
                self.position = begin;
                let Ok(statements) = self.statements() else { return Err(problem) };
                if *self.peek() != Token::End {
                    return Err(problem);
                }
                let main = Name { at: 0, text: "main".into() };
                let (body, signature) = (Some(Block { statements, end: self.at() }), Signature::default());
                let function = Function { name: main, receiver: None, generics: Vec::new(), signature, body };
                (file.declarations, file.snippet) = (vec![Declaration::Function(function)], true);
            }
            Err(problem) => return Err(problem),
        }
        Ok(file)
    }

    pub(super) fn skip_semicolons(&mut self) {
        while matches!(self.peek(), Token::Semicolon(_)) {
            self.next();
        }
    }

    fn import(&mut self) -> CompileResult<(u32, Option<Name>, Arc<str>)> {
        if self.is(".") {
            return error(
                self.at(),
                "dot imports are not supported; write the package's name before its members, or copy a \
                package of your own into this file, because only one file is compiled",
            );
        }
        let name = if let Token::Name(_) = self.peek() { Some(self.name()?) } else { None };
        let at = self.at();
        match self.next() {
            Token::Literal(Literal::Text(path)) => {
                Ok((at, name, String::from_utf8_lossy(&path).trim().into()))
            }
            _ => error(at, "syntax error: missing import path; require quoted string"),
        }
    }

    fn declarations(&mut self) -> CompileResult<Vec<Declaration>> {
        let mut found = Vec::new();
        loop {
            self.skip_semicolons();
            match self.peek() {
                Token::End => return Ok(found),
                Token::Keyword("func")
                    if !matches!(self.peek_second(), Token::Operator("(")) || self.is_method() =>
                {
                    found.push(Declaration::Function(self.function()?));
                }
                Token::Keyword("var" | "const" | "type") => found.extend(self.declaration()?),
                Token::Keyword("import") => {
                    return error(self.at(), "syntax error: imports must appear before other declarations");
                }
                _ => return error(self.at(), STATEMENT_OUTSIDE_FUNCTION),
            }
            self.semicolon(" after top level declaration")?;
        }
    }

    /// Returns `true` if `func (` begins a method declaration, that is, if a name follows the closing
    /// parenthesis.
    fn is_method(&self) -> bool {
        matches!(self.peek_after_brackets(1), Token::Name(_))
    }

    fn function(&mut self) -> CompileResult<Function> {
        self.next();
        let receiver = if self.is("(") {
            let at = self.at();
            let (mut receivers, _) = self.parameters()?;
            if receivers.len() != 1 {
                return error(at, "method has multiple receivers");
            }
            receivers.pop()
        } else {
            None
        };
        let name = self.name()?;
        if self.is("[") && receiver.is_some() {
            return error(self.at(), "syntax error: method must have no type parameters");
        }
        let generics = if self.eat("[") { self.type_parameters()? } else { Vec::new() };
        let signature = self.signature()?;
        if matches!(self.peek(), Token::Semicolon(false)) && *self.peek_second() == Token::Operator("{") {
            return error(self.at(), "syntax error: unexpected semicolon or newline before {");
        }
        let body = if self.is("{") { Some(self.block()?) } else { None };
        Ok(Function { name, receiver, generics, signature, body })
    }

    /// Parses a `var`, `const` or `type` declaration, single or grouped.
    fn declaration(&mut self) -> CompileResult<Vec<Declaration>> {
        let Token::Keyword(keyword) = self.next() else { unreachable!("the caller has seen the keyword") };
        let mut found = Vec::new();
        if !self.eat("(") {
            found.push(self.one_declaration(keyword, 0, None)?);
            return Ok(found);
        }
        self.skip_semicolons();
        // The size of the last constant declaration with values, which the following ones may repeat.
        let mut size = 0;
        while !self.eat(")") {
            let before = match found.last() {
                Some(Declaration::Constants(it)) => Some(it.clone()),
                _ => None,
            };
            let begin = self.position;
            found.push(self.one_declaration(keyword, found.len() as i128, before)?);
            if self.tokens[begin..self.position].iter().any(|it| it.token == Token::Operator("=")) {
                size = self.position - begin;
            } else if keyword == "const" {
                self.repeat(size)?;
            }
            self.semicolon(", expected semicolon, newline, or )")?;
            self.skip_semicolons();
        }
        Ok(found)
    }

    fn one_declaration(
        &mut self,
        keyword: &str,
        iota: i128,
        before: Option<Constants>,
    ) -> CompileResult<Declaration> {
        if keyword == "type" {
            let name = self.name()?;
            let generics =
                if self.at_type_parameters() && self.eat("[") { self.type_parameters()? } else { Vec::new() };
            let alias = self.eat("=");
            return Ok(Declaration::Type(TypeDeclaration { name, generics, alias, of: self.type_expr()? }));
        }
        let mut names = vec![self.name()?];
        while self.eat(",") {
            names.push(self.name()?);
        }
        let ends = |it: &Token| matches!(it, Token::Semicolon(_) | Token::Operator("=" | ")") | Token::End);
        let of = if ends(self.peek()) { None } else { Some(self.type_expr()?) };
        let values = if self.eat("=") { self.expressions()? } else { Vec::new() };
        if keyword == "var" {
            return Ok(Declaration::Variables(Variables { names, of, values }));
        }
        // A constant without a value repeats the previous type and expressions.
        let (of, values) = match before {
            Some(before) if values.is_empty() && of.is_none() => (before.of, before.values),
            _ => (of, values),
        };
        Ok(Declaration::Constants(Constants { names, of, values, iota }))
    }

    // --- statements -----------------------------------------------------------------------------------

    pub(super) fn block(&mut self) -> CompileResult<Block> {
        let outer = std::mem::take(&mut self.in_head);
        self.expect("{", "")?;
        let statements = self.nested(Self::statements)?;
        let end = self.expect("}", "")?;
        self.in_head = outer;
        Ok(Block { statements, end })
    }

    fn statements(&mut self) -> CompileResult<Vec<Statement>> {
        let mut found = Vec::new();
        loop {
            self.skip_semicolons();
            if matches!(self.peek(), Token::End | Token::Operator("}") | Token::Keyword("case" | "default")) {
                return Ok(found);
            }
            found.push(self.statement()?);
            self.semicolon(" at end of statement")?;
        }
    }

    fn statement(&mut self) -> CompileResult<Statement> {
        let at = self.at();
        let stmt = match self.peek().clone() {
            Token::Keyword("var" | "const" | "type") => StatementKind::Declares(self.declaration()?),
            Token::Keyword("go") => StatementKind::Go(self.call_operand("go")?),
            Token::Keyword("defer") => StatementKind::Defer(self.call_operand("defer")?),
            Token::Keyword("return") => {
                self.next();
                let ends = matches!(self.peek(), Token::Semicolon(_) | Token::Operator("}") | Token::End);
                StatementKind::Return(if ends { Vec::new() } else { self.expressions()? })
            }
            Token::Keyword(it @ ("break" | "continue" | "fallthrough" | "goto")) => {
                self.next();
                let label = if let Token::Name(_) = self.peek() { Some(self.name()?) } else { None };
                StatementKind::Leave(it, label)
            }
            Token::Operator("{") => StatementKind::Block(self.block()?),
            Token::Keyword("if") => StatementKind::If(Box::new(self.nested(Self::if_statement)?)),
            Token::Keyword("for") => StatementKind::For(Box::new(self.for_statement()?)),
            Token::Keyword("switch") => StatementKind::Switch(Box::new(self.switch()?)),
            Token::Keyword("select") => StatementKind::Select(self.select()?),
            Token::Name(_) if *self.peek_second() == Token::Operator(":") => {
                let label = self.name()?;
                self.next();
                let empty = self.is("}") || matches!(self.peek(), Token::Semicolon(_));
                let nothing = Statement { at, stmt: StatementKind::Nothing };
                StatementKind::Labeled(
                    label,
                    Box::new(if empty { nothing } else { self.nested(Self::statement)? }),
                )
            }
            _ => self.simple()?,
        };
        Ok(Statement { at, stmt })
    }

    fn call_operand(&mut self, keyword: &str) -> CompileResult<Expr> {
        self.next();
        let call = self.expression()?;
        match call.kind {
            Kind::Call(_) => Ok(call),
            _ => error(call.at, format!("syntax error: expression in {keyword} must be function call")),
        }
    }

    /// Parses a simple statement, which may also appear in the header of `if`, `for` or `switch`.
    fn simple(&mut self) -> CompileResult<StatementKind> {
        let left = self.expressions()?;
        let at = self.at();
        let one = |mut left: Vec<Expr>| match (left.pop(), left.is_empty()) {
            (Some(it), true) => Ok(it),
            _ => error(at, "syntax error: unexpected , at end of statement"),
        };
        match self.peek().clone() {
            Token::Operator(":=") => {
                self.next();
                let mut names = Vec::new();
                for it in left {
                    let Kind::Name(text) = it.kind else {
                        return error(it.at, "non-name on left side of :=");
                    };
                    names.push(Name { at: it.at, text });
                }
                Ok(StatementKind::Define(names, self.expressions()?))
            }
            Token::Operator("=") => {
                self.next();
                Ok(StatementKind::Assign(left, self.expressions()?))
            }
            Token::Operator("<-") => {
                self.next();
                Ok(StatementKind::Send(one(left)?, self.expression()?))
            }
            Token::Operator(it @ ("++" | "--")) => {
                self.next();
                Ok(StatementKind::Step(one(left)?, if it == "++" { 1 } else { -1 }))
            }
            Token::Operator(
                it @ ("+=" | "-=" | "*=" | "/=" | "%=" | "&=" | "|=" | "^=" | "<<=" | ">>=" | "&^="),
            ) => {
                self.next();
                Ok(StatementKind::Update(one(left)?, &it[..it.len() - 1], self.expression()?))
            }
            _ => Ok(StatementKind::Expression(one(left)?)),
        }
    }

    /// Calls `read` in the header of `if`, `for` or `switch`, where `{` begins the block.
    fn head<T>(&mut self, read: impl FnOnce(&mut Self) -> CompileResult<T>) -> CompileResult<T> {
        let outer = std::mem::replace(&mut self.in_head, true);
        let found = read(self);
        self.in_head = outer;
        found
    }

    fn simple_statement(&mut self) -> CompileResult<Option<Statement>> {
        let at = self.at();
        if matches!(self.peek(), Token::Semicolon(_) | Token::Operator("{")) {
            return Ok(None);
        }
        Ok(Some(Statement { at, stmt: self.simple()? }))
    }

    /// Parses the head of an `if` or a `switch`: an optional statement with its semicolon, and the subject.
    fn init_and_subject(&mut self) -> CompileResult<(Option<Statement>, Option<Statement>)> {
        let first = self.simple_statement()?;
        let Token::Semicolon(_) = self.peek() else { return Ok((None, first)) };
        self.next();
        Ok((first, self.simple_statement()?))
    }

    fn if_statement(&mut self) -> CompileResult<If> {
        let at = self.expect("if", "")?;
        let (first, condition) = self.head(|it| {
            let (first, second) = it.init_and_subject()?;
            match second {
                Some(Statement { stmt: StatementKind::Expression(condition), .. }) => Ok((first, condition)),
                Some(it) => error(it.at, "cannot use assignment as value in if; possibly == was meant"),
                None => error(at, "missing condition in if statement"),
            }
        })?;
        let then = self.block()?;
        let at = self.at();
        let otherwise = if !self.eat("else") {
            None
        } else if self.is("if") {
            Some(Statement { at, stmt: StatementKind::If(Box::new(self.nested(Self::if_statement)?)) })
        } else {
            Some(Statement { at, stmt: StatementKind::Block(self.block()?) })
        };
        Ok(If { first, condition, then, otherwise })
    }

    fn for_statement(&mut self) -> CompileResult<For> {
        self.next();
        let head = self.head(Self::for_head)?;
        Ok(For { head, body: self.block()? })
    }

    fn for_head(&mut self) -> CompileResult<Head> {
        let range = |key, value, defines, it: &mut Self| {
            it.next();
            Ok(Head::Range { key, value, defines, over: it.expression()? })
        };
        if self.is("range") {
            return range(None, None, false, self);
        }
        // Look ahead for `range` after an assignment operator, and backtrack if there is none.
        let begin = self.position;
        if !matches!(self.peek(), Token::Semicolon(_) | Token::Operator("{")) {
            let mut left = self.expressions()?;
            if let Token::Operator(operator @ (":=" | "=")) = *self.peek()
                && *self.peek_second() == Token::Keyword("range")
            {
                if left.len() > 2 {
                    return error(left[2].at, "range clause permits at most two iteration variables");
                }
                let value = (left.len() == 2).then(|| left.pop()).flatten();
                self.next();
                return range(left.pop(), value, operator == ":=", self);
            }
            self.position = begin;
        }
        let first = self.simple_statement()?;
        if !matches!(self.peek(), Token::Semicolon(_)) {
            return match first {
                None => Ok(Head::Clauses { first: None, condition: None, after: None }),
                Some(Statement { stmt: StatementKind::Expression(condition), .. }) => {
                    Ok(Head::Clauses { first: None, condition: Some(condition), after: None })
                }
                Some(it) => error(it.at, "syntax error: expected for loop condition"),
            };
        }
        self.next();
        let condition = if let Token::Semicolon(_) = self.peek() { None } else { Some(self.expression()?) };
        match self.peek() {
            Token::Semicolon(_) => {
                self.next();
            }
            _ => return self.unexpected(", expected { after for clause"),
        }
        Ok(Head::Clauses { first, condition, after: self.simple_statement()? })
    }

    fn switch(&mut self) -> CompileResult<Switch> {
        self.next();
        let (first, subject) = self.head(Self::init_and_subject)?;
        let subject = match subject.map(|it| (it.at, it.stmt)) {
            None => Subject::True,
            Some((_, StatementKind::Expression(it))) => match it.kind {
                Kind::Assert(value, None) => Subject::Type(None, *value),
                _ => Subject::Value(it),
            },
            Some((at, StatementKind::Define(mut names, mut values))) => {
                match (names.pop(), values.pop().map(|it| it.kind)) {
                    (Some(name), Some(Kind::Assert(value, None))) if names.is_empty() => {
                        Subject::Type(Some(name), *value)
                    }
                    _ => return error(at, "syntax error: cannot use assignment as value in switch"),
                }
            }
            Some((at, _)) => return error(at, "syntax error: expected a value to switch on"),
        };
        let mut cases = Vec::new();
        self.cases(|it, at, default| {
            let values = if default { None } else { Some(it.expressions()?) };
            cases.push(Case { at, values, body: it.case_body()? });
            Ok(())
        })?;
        Ok(Switch { first, subject, cases })
    }

    fn select(&mut self) -> CompileResult<Vec<Communication>> {
        self.next();
        let mut cases = Vec::new();
        self.cases(|it, at, default| {
            let begin = it.at();
            let stmt = if default { None } else { Some(Statement { at: begin, stmt: it.simple()? }) };
            cases.push(Communication { at, stmt, body: it.case_body()? });
            Ok(())
        })?;
        Ok(cases)
    }

    fn cases(&mut self, mut read: impl FnMut(&mut Self, u32, bool) -> CompileResult) -> CompileResult {
        let outer = std::mem::take(&mut self.in_head);
        self.expect("{", "")?;
        self.skip_semicolons();
        self.nested(|it| {
            while !it.eat("}") {
                let at = it.at();
                let default = it.eat("default");
                if !default {
                    it.expect("case", " or default or }")?;
                }
                read(it, at, default)?;
            }
            Ok(())
        })?;
        self.in_head = outer;
        Ok(())
    }

    fn case_body(&mut self) -> CompileResult<Block> {
        self.expect(":", "")?;
        let statements = self.statements()?;
        Ok(Block { statements, end: self.at() })
    }
}
