//! From tokens to a tree: declarations, types and statements. Expressions stand in `expressions.rs`.
//!
//! The parser is hand-written to save a heavy dependency, such as tree-sitter with its C runtime and generated Go grammar.
use std::sync::Arc;

use super::problem::{Sense, wrong};
use super::syntax::{
    Block, Case, Communication, Constants, Declaration, Expr, File, For, Function, Head, If, Kind, Name,
    Parameter, Signature, Statement, Subject, Switch, Variables, What,
};
use super::token::{Placed, Token};

/// How deep a text may be nested.
const DEEPEST: u32 = 100;

pub(crate) struct Parser {
    tokens: Vec<Placed>,
    place: usize,
    depth: u32,
    /// Whether a brace would begin a block, not a value: in the head of `if x == y {`.
    pub(super) in_head: bool,
}

/// What Go says of statements that stand alone.
pub(crate) const OUTSIDE: &str = "syntax error: non-declaration statement outside function body";

impl Parser {
    pub(crate) fn new(tokens: Vec<Placed>) -> Self {
        Self { tokens, place: 0, depth: 0, in_head: false }
    }

    // --- tokens ---------------------------------------------------------------------------------------

    pub(super) fn at(&self) -> u32 {
        self.tokens[self.place].at
    }

    pub(super) fn peek(&self) -> &Token {
        &self.tokens[self.place].token
    }

    pub(super) fn peek_second(&self) -> &Token {
        &self.tokens[(self.place + 1).min(self.tokens.len() - 1)].token
    }

    pub(super) fn next(&mut self) -> Token {
        let token = self.tokens[self.place].token.clone();
        self.place = (self.place + 1).min(self.tokens.len() - 1);
        token
    }

    pub(super) fn is(&self, sign: &str) -> bool {
        matches!(self.peek(), Token::Sign(it) | Token::Keyword(it) if *it == sign)
    }

    /// Passes over a sign or a keyword, if it is there.
    pub(super) fn takes(&mut self, sign: &str) -> bool {
        let there = self.is(sign);
        if there {
            self.next();
        }
        there
    }

    pub(super) fn expect(&mut self, sign: &str, context: &str) -> Sense<u32> {
        let at = self.at();
        if self.takes(sign) { Ok(at) } else { self.unexpected(&format!(", expected {sign}{context}")) }
    }

    pub(super) fn unexpected<T>(&self, context: &str) -> Sense<T> {
        wrong(self.at(), format!("syntax error: unexpected {}{context}", self.peek()))
    }

    pub(super) fn name(&mut self) -> Sense<Name> {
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

    fn semicolon(&mut self, context: &str) -> Sense {
        match self.peek() {
            Token::Semicolon(_) => {
                self.next();
                Ok(())
            }
            Token::Sign(")" | "}") | Token::End => Ok(()),
            _ => self.unexpected(context),
        }
    }

    /// Reads something that may contain more of its kind, unless it is too deep.
    pub(super) fn deeper<T>(&mut self, read: impl FnOnce(&mut Self) -> Sense<T>) -> Sense<T> {
        if self.depth == DEEPEST {
            return wrong(self.at(), format!("nested more than {DEEPEST} levels deep"));
        }
        self.depth += 1;
        let found = read(self);
        self.depth -= 1;
        found
    }

    /// Things between brackets, with commas between them.
    pub(super) fn list<T>(
        &mut self,
        close: &str,
        context: &str,
        mut read: impl FnMut(&mut Self) -> Sense<T>,
    ) -> Sense<Vec<T>> {
        let mut found = Vec::new();
        while !self.is(close) {
            found.push(read(self)?);
            if !self.takes(",") && !self.is(close) {
                return self.unexpected(&format!(" in {context}; possibly missing comma or {close}"));
            }
        }
        self.next();
        Ok(found)
    }

    // --- a file ---------------------------------------------------------------------------------------

    pub(crate) fn file(&mut self) -> Sense<File> {
        let mut file = File::default();
        self.blank();
        if self.takes("package") {
            self.name()?;
            self.semicolon(" after package clause")?;
            file.package = true;
        }
        loop {
            self.blank();
            if !self.takes("import") {
                break;
            }
            if self.takes("(") {
                self.blank();
                while !self.takes(")") {
                    file.imports.push(self.import()?);
                    self.semicolon(", expected semicolon, newline, or )")?;
                    self.blank();
                }
            } else {
                file.imports.push(self.import()?);
            }
            self.semicolon(" after import")?;
        }
        let begin = self.place;
        match self.declarations() {
            Ok(declarations) => file.declarations = declarations,
            // Books print pieces of functions, too.
            Err(problem) if problem.message == OUTSIDE => {
                self.place = begin;
                let Ok(statements) = self.statements() else { return Err(problem) };
                if *self.peek() != Token::End {
                    return Err(problem);
                }
                let main = Name { at: u32::MAX, text: "main".into() };
                let body = Block { statements, end: self.at() };
                let function = Function { name: main, receiver: None, signature: Signature::default(), body };
                (file.declarations, file.snippet) = (vec![Declaration::Function(function)], true);
            }
            Err(problem) => return Err(problem),
        }
        Ok(file)
    }

    fn blank(&mut self) {
        while matches!(self.peek(), Token::Semicolon(_)) {
            self.next();
        }
    }

    fn import(&mut self) -> Sense<(u32, Option<Name>, Arc<str>)> {
        let name = if let Token::Name(_) = self.peek() { Some(self.name()?) } else { None };
        let at = self.at();
        match self.next() {
            Token::Text(path) => Ok((at, name, path.trim().into())),
            _ => wrong(at, "syntax error: missing import path; require quoted string"),
        }
    }

    fn declarations(&mut self) -> Sense<Vec<Declaration>> {
        let mut found = Vec::new();
        loop {
            self.blank();
            match self.peek() {
                Token::End => return Ok(found),
                Token::Keyword("func")
                    if !matches!(self.peek_second(), Token::Sign("(")) || self.is_method() =>
                {
                    found.push(Declaration::Function(self.function()?));
                }
                Token::Keyword("var" | "const" | "type") => found.extend(self.declaration()?),
                Token::Keyword("import") => {
                    return wrong(self.at(), "syntax error: imports must appear before other declarations");
                }
                _ => return wrong(self.at(), OUTSIDE),
            }
            self.semicolon(" after top level declaration")?;
        }
    }

    /// Whether `func (` begins a method: behind the receiver stands a name.
    fn is_method(&self) -> bool {
        let mut open = 0;
        for (at, it) in self.tokens.iter().enumerate().skip(self.place + 1) {
            match it.token {
                Token::Sign("(") => open += 1,
                Token::Sign(")") => open -= 1,
                _ => {}
            }
            if open == 0 {
                return matches!(self.tokens.get(at + 1).map(|it| &it.token), Some(Token::Name(_)));
            }
        }
        false
    }

    fn function(&mut self) -> Sense<Function> {
        self.next();
        let receiver = if self.is("(") {
            let at = self.at();
            let (mut receivers, _) = self.parameters()?;
            if receivers.len() != 1 {
                return wrong(at, "method has multiple receivers");
            }
            receivers.pop()
        } else {
            None
        };
        let name = self.name()?;
        if self.is("[") {
            return wrong(self.at(), "type parameters are not known here");
        }
        let signature = self.signature()?;
        if !self.is("{") {
            return wrong(name.at, "missing function body");
        }
        let body = self.block()?;
        Ok(Function { name, receiver, signature, body })
    }

    /// `var`, `const` or `type`, alone or in a group.
    fn declaration(&mut self) -> Sense<Vec<Declaration>> {
        let Token::Keyword(what) = self.next() else { unreachable!("it was looked at") };
        let mut found = Vec::new();
        if !self.takes("(") {
            found.push(self.one_declaration(what, 0, None)?);
            return Ok(found);
        }
        self.blank();
        while !self.takes(")") {
            let before = match found.last() {
                Some(Declaration::Constants(it)) => Some(it.clone()),
                _ => None,
            };
            found.push(self.one_declaration(what, found.len() as i128, before)?);
            self.semicolon(", expected semicolon, newline, or )")?;
            self.blank();
        }
        Ok(found)
    }

    fn one_declaration(&mut self, what: &str, iota: i128, before: Option<Constants>) -> Sense<Declaration> {
        if what == "type" {
            let name = self.name()?;
            self.takes("=");
            return Ok(Declaration::Type(name, self.type_expr()?));
        }
        let mut names = vec![self.name()?];
        while self.takes(",") {
            names.push(self.name()?);
        }
        let ends = |it: &Token| matches!(it, Token::Semicolon(_) | Token::Sign("=" | ")") | Token::End);
        let of = if ends(self.peek()) { None } else { Some(self.type_expr()?) };
        let values = if self.takes("=") { self.expressions()? } else { Vec::new() };
        if what == "var" {
            return Ok(Declaration::Variables(Variables { names, of, values }));
        }
        // Constants without a value are made like those before them.
        let (of, values) = match before {
            Some(before) if values.is_empty() && of.is_none() => (before.of, before.values),
            _ => (of, values),
        };
        Ok(Declaration::Constants(Constants { names, of, values, iota }))
    }

    // --- types ----------------------------------------------------------------------------------------

    pub(super) fn signature(&mut self) -> Sense<Signature> {
        let (parameters, variadic) = self.parameters()?;
        let results = match self.peek() {
            Token::Sign("(") => self.parameters()?.0,
            Token::Sign("*" | "[" | "<-")
            | Token::Name(_)
            | Token::Keyword("chan" | "func" | "map" | "struct" | "interface") => {
                vec![Parameter { name: None, of: self.type_expr()? }]
            }
            _ => Vec::new(),
        };
        Ok(Signature { parameters, results, variadic })
    }

    /// Parameters between brackets: either all have names, or none.
    fn parameters(&mut self) -> Sense<(Vec<Parameter>, bool)> {
        self.expect("(", "")?;
        let mut variadic = false;
        let given = self.list(")", "parameter list", |it| {
            let first = if it.is("...") { None } else { Some(it.type_expr()?) };
            let second = match it.peek() {
                Token::Sign("," | ")") => None,
                _ => {
                    variadic |= it.takes("...");
                    Some(it.type_expr()?)
                }
            };
            Ok((first, second))
        })?;
        let named = given.iter().any(|it| it.0.is_some() && it.1.is_some());
        let mut found: Vec<Parameter> = Vec::new();
        let mut of = None;
        for (first, second) in given.into_iter().rev() {
            let (name, own) = match (first, second) {
                (Some(first), second) if named => {
                    let Kind::Name(text) = first.kind else {
                        return wrong(first.at, "syntax error: mixed named and unnamed parameters");
                    };
                    of = second.or(of);
                    (Some(Name { at: first.at, text }), of.clone())
                }
                (first, second) => (None, first.or(second)),
            };
            let Some(of) = own else { return self.unexpected(": mixed named and unnamed parameters") };
            found.push(Parameter { name, of });
        }
        found.reverse();
        Ok((found, variadic))
    }

    pub(super) fn type_expr(&mut self) -> Sense<Expr> {
        self.deeper(|it| {
            let at = it.at();
            let kind = match it.next() {
                Token::Name(text) if it.takes(".") => {
                    let package = Expr::new(at, Kind::Name(text))?;
                    Kind::Select(Box::new(package), it.name()?)
                }
                Token::Name(text) => Kind::Name(text),
                Token::Sign("*") => Kind::Star(Box::new(it.type_expr()?)),
                Token::Sign("(") => {
                    let inner = it.type_expr()?;
                    it.expect(")", "")?;
                    inner.kind
                }
                Token::Sign("[") => it.array_type()?,
                Token::Sign("<-") => {
                    it.expect("chan", "")?;
                    Kind::ChannelType(false, true, Box::new(it.type_expr()?))
                }
                Token::Keyword("chan") => {
                    let sends_only = it.takes("<-");
                    Kind::ChannelType(true, !sends_only, Box::new(it.type_expr()?))
                }
                Token::Keyword("map") => {
                    it.expect("[", "")?;
                    let key = it.type_expr()?;
                    it.expect("]", "")?;
                    Kind::MapType(Box::new(key), Box::new(it.type_expr()?))
                }
                Token::Keyword("func") => Kind::FunctionType(Box::new(it.signature()?)),
                Token::Keyword("struct") => Kind::StructType(it.fields()?),
                Token::Keyword("interface") => {
                    it.expect("{", "")?;
                    if !it.takes("}") {
                        return wrong(
                            at,
                            "interfaces with methods are not known here; known are error and any",
                        );
                    }
                    Kind::AnyType
                }
                token => return wrong(at, format!("syntax error: unexpected {token}, expected type")),
            };
            Expr::new(at, kind)
        })
    }

    /// Behind `[`: a slice, or an array with a length.
    pub(super) fn array_type(&mut self) -> Sense<Kind> {
        if self.takes("]") {
            return Ok(Kind::SliceType(Box::new(self.type_expr()?)));
        }
        let length = if self.takes("...") { None } else { Some(Box::new(self.expression()?)) };
        self.expect("]", "")?;
        Ok(Kind::ArrayType(length, Box::new(self.type_expr()?)))
    }

    fn fields(&mut self) -> Sense<Vec<Parameter>> {
        self.expect("{", "")?;
        let mut fields = Vec::new();
        self.blank();
        while !self.takes("}") {
            let embedded = !matches!(self.peek(), Token::Name(_))
                || matches!(self.peek_second(), Token::Sign("." | "}") | Token::Semicolon(_));
            if embedded {
                fields.push(Parameter { name: None, of: self.type_expr()? });
            } else {
                let mut names = vec![self.name()?];
                while self.takes(",") {
                    names.push(self.name()?);
                }
                let of = self.type_expr()?;
                fields.extend(names.into_iter().map(|name| Parameter { name: Some(name), of: of.clone() }));
            }
            if let Token::Text(_) = self.peek() {
                self.next(); // a tag
            }
            self.semicolon(", expected semicolon, newline, or }")?;
            self.blank();
        }
        Ok(fields)
    }

    // --- statements -----------------------------------------------------------------------------------

    pub(super) fn block(&mut self) -> Sense<Block> {
        let outer = std::mem::take(&mut self.in_head);
        self.expect("{", "")?;
        let statements = self.deeper(Self::statements)?;
        let end = self.expect("}", "")?;
        self.in_head = outer;
        Ok(Block { statements, end })
    }

    fn statements(&mut self) -> Sense<Vec<Statement>> {
        let mut found = Vec::new();
        loop {
            self.blank();
            if matches!(self.peek(), Token::End | Token::Sign("}") | Token::Keyword("case" | "default")) {
                return Ok(found);
            }
            found.push(self.statement()?);
            self.semicolon(" at end of statement")?;
        }
    }

    fn statement(&mut self) -> Sense<Statement> {
        let at = self.at();
        let what = match self.peek().clone() {
            Token::Keyword("var" | "const" | "type") => What::Declares(self.declaration()?),
            Token::Keyword("go") => What::Go(self.called("go")?),
            Token::Keyword("defer") => What::Defer(self.called("defer")?),
            Token::Keyword("return") => {
                self.next();
                let ends = matches!(self.peek(), Token::Semicolon(_) | Token::Sign("}") | Token::End);
                What::Return(if ends { Vec::new() } else { self.expressions()? })
            }
            Token::Keyword(it @ ("break" | "continue" | "fallthrough")) => {
                self.next();
                let label = if let Token::Name(_) = self.peek() { Some(self.name()?) } else { None };
                What::Leave(it, label)
            }
            Token::Keyword("goto") => return wrong(at, "goto is not known here"),
            Token::Sign("{") => What::Block(self.block()?),
            Token::Keyword("if") => What::If(Box::new(self.deeper(Self::if_statement)?)),
            Token::Keyword("for") => What::For(Box::new(self.for_statement()?)),
            Token::Keyword("switch") => What::Switch(Box::new(self.switch()?)),
            Token::Keyword("select") => What::Select(self.select()?),
            Token::Name(_) if *self.peek_second() == Token::Sign(":") => {
                let label = self.name()?;
                self.next();
                self.blank();
                if self.is("}") {
                    What::Nothing
                } else {
                    What::Labeled(label, Box::new(self.deeper(Self::statement)?))
                }
            }
            _ => self.simple()?,
        };
        Ok(Statement { at, what })
    }

    fn called(&mut self, what: &str) -> Sense<Expr> {
        self.next();
        let call = self.expression()?;
        match call.kind {
            Kind::Call(_) => Ok(call),
            _ => wrong(call.at, format!("syntax error: expression in {what} must be function call")),
        }
    }

    /// A statement that may stand in the head of another one.
    fn simple(&mut self) -> Sense<What> {
        let left = self.expressions()?;
        let at = self.at();
        let one = |mut left: Vec<Expr>| match (left.pop(), left.is_empty()) {
            (Some(it), true) => Ok(it),
            _ => wrong(at, "syntax error: unexpected , at end of statement"),
        };
        match self.peek().clone() {
            Token::Sign(":=") => {
                self.next();
                let mut names = Vec::new();
                for it in left {
                    let Kind::Name(text) = it.kind else {
                        return wrong(it.at, "non-name on left side of :=");
                    };
                    names.push(Name { at: it.at, text });
                }
                Ok(What::Define(names, self.expressions()?))
            }
            Token::Sign("=") => {
                self.next();
                Ok(What::Assign(left, self.expressions()?))
            }
            Token::Sign("<-") => {
                self.next();
                Ok(What::Send(one(left)?, self.expression()?))
            }
            Token::Sign(it @ ("++" | "--")) => {
                self.next();
                Ok(What::Step(one(left)?, if it == "++" { 1 } else { -1 }))
            }
            Token::Sign(
                it @ ("+=" | "-=" | "*=" | "/=" | "%=" | "&=" | "|=" | "^=" | "<<=" | ">>=" | "&^="),
            ) => {
                self.next();
                Ok(What::Update(one(left)?, &it[..it.len() - 1], self.expression()?))
            }
            _ => Ok(What::Expression(one(left)?)),
        }
    }

    /// What stands before the block of `if`, `for` and `switch`: braces begin the block.
    fn head<T>(&mut self, read: impl FnOnce(&mut Self) -> Sense<T>) -> Sense<T> {
        let outer = std::mem::replace(&mut self.in_head, true);
        let found = read(self);
        self.in_head = outer;
        found
    }

    fn simple_statement(&mut self) -> Sense<Option<Statement>> {
        let at = self.at();
        if matches!(self.peek(), Token::Semicolon(_) | Token::Sign("{")) {
            return Ok(None);
        }
        Ok(Some(Statement { at, what: self.simple()? }))
    }

    fn if_statement(&mut self) -> Sense<If> {
        let at = self.expect("if", "")?;
        let (first, condition) = self.head(|it| {
            let mut first = it.simple_statement()?;
            let mut second = None;
            if let Token::Semicolon(_) = it.peek() {
                it.next();
                second = it.simple_statement()?;
            } else {
                std::mem::swap(&mut first, &mut second);
            }
            match second {
                Some(Statement { what: What::Expression(condition), .. }) => Ok((first, condition)),
                Some(it) => wrong(it.at, "cannot use assignment as value in if; possibly == was meant"),
                None => wrong(at, "missing condition in if statement"),
            }
        })?;
        let then = self.block()?;
        let at = self.at();
        let otherwise = if !self.takes("else") {
            None
        } else if self.is("if") {
            Some(Statement { at, what: What::If(Box::new(self.deeper(Self::if_statement)?)) })
        } else {
            Some(Statement { at, what: What::Block(self.block()?) })
        };
        Ok(If { first, condition, then, otherwise })
    }

    fn for_statement(&mut self) -> Sense<For> {
        self.next();
        let head = self.head(Self::for_head)?;
        Ok(For { head, body: self.block()? })
    }

    fn for_head(&mut self) -> Sense<Head> {
        let range = |key, value, defines, it: &mut Self| {
            it.next();
            Ok(Head::Range { key, value, defines, over: it.expression()? })
        };
        if self.is("range") {
            return range(None, None, false, self);
        }
        // `range` behind an assignment is looked for before the statement is read.
        let begin = self.place;
        if !matches!(self.peek(), Token::Semicolon(_) | Token::Sign("{")) {
            let mut left = self.expressions()?;
            if let Token::Sign(sign @ (":=" | "=")) = *self.peek()
                && *self.peek_second() == Token::Keyword("range")
            {
                if left.len() > 2 {
                    return wrong(left[2].at, "range clause permits at most two iteration variables");
                }
                let value = (left.len() == 2).then(|| left.pop()).flatten();
                self.next();
                return range(left.pop(), value, sign == ":=", self);
            }
            self.place = begin;
        }
        let first = self.simple_statement()?;
        if !matches!(self.peek(), Token::Semicolon(_)) {
            return match first {
                None => Ok(Head::Clauses { first: None, condition: None, after: None }),
                Some(Statement { what: What::Expression(condition), .. }) => {
                    Ok(Head::Clauses { first: None, condition: Some(condition), after: None })
                }
                Some(it) => wrong(it.at, "syntax error: expected for loop condition"),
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

    fn switch(&mut self) -> Sense<Switch> {
        self.next();
        let (first, subject) = self.head(|it| {
            let mut first = it.simple_statement()?;
            let mut second = None;
            if let Token::Semicolon(_) = it.peek() {
                it.next();
                second = it.simple_statement()?;
            } else {
                std::mem::swap(&mut first, &mut second);
            }
            Ok((first, second))
        })?;
        let subject = match subject.map(|it| (it.at, it.what)) {
            None => Subject::True,
            Some((_, What::Expression(it))) => match it.kind {
                Kind::Assert(value, of) if of.kind == Kind::AnyType && of.at == 0 => {
                    Subject::Type(None, *value)
                }
                _ => Subject::Value(it),
            },
            Some((at, What::Define(mut names, mut values))) => {
                match (names.pop(), values.pop().map(|it| it.kind)) {
                    (Some(name), Some(Kind::Assert(value, of))) if of.at == 0 && names.is_empty() => {
                        Subject::Type(Some(name), *value)
                    }
                    _ => return wrong(at, "syntax error: cannot use assignment as value in switch"),
                }
            }
            Some((at, _)) => return wrong(at, "syntax error: expected a value to switch on"),
        };
        let mut cases = Vec::new();
        self.cases(|it, at, default| {
            let values = if default { None } else { Some(it.case_values()?) };
            cases.push(Case { at, values, body: it.case_body()? });
            Ok(())
        })?;
        Ok(Switch { first, subject, cases })
    }

    /// Values or types: both may be compared with.
    fn case_values(&mut self) -> Sense<Vec<Expr>> {
        self.expressions()
    }

    fn select(&mut self) -> Sense<Vec<Communication>> {
        self.next();
        let mut cases = Vec::new();
        self.cases(|it, at, default| {
            let begin = it.at();
            let what = if default { None } else { Some(Statement { at: begin, what: it.simple()? }) };
            cases.push(Communication { at, what, body: it.case_body()? });
            Ok(())
        })?;
        Ok(cases)
    }

    fn cases(&mut self, mut read: impl FnMut(&mut Self, u32, bool) -> Sense) -> Sense {
        let outer = std::mem::take(&mut self.in_head);
        self.expect("{", "")?;
        self.blank();
        self.deeper(|it| {
            while !it.takes("}") {
                let at = it.at();
                let default = it.takes("default");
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

    fn case_body(&mut self) -> Sense<Block> {
        self.expect(":", "")?;
        let statements = self.statements()?;
        Ok(Block { statements, end: self.at() })
    }
}
