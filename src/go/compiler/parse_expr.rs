//! The parser for expressions.
use super::diagnostic::{CompileResult, error};
use super::parser::Parser;
use super::syntax::{Call, Expr, Kind};
use super::token::Token;

/// Returns the precedence of a binary operator, or 0 for any other token.
fn precedence(operator: &str) -> u8 {
    match operator {
        "||" => 1,
        "&&" => 2,
        "==" | "!=" | "<" | "<=" | ">" | ">=" => 3,
        "+" | "-" | "|" | "^" => 4,
        "*" | "/" | "%" | "<<" | ">>" | "&" | "&^" => 5,
        _ => 0,
    }
}

impl Parser {
    pub(super) fn expressions(&mut self) -> CompileResult<Vec<Expr>> {
        let mut found = vec![self.expression()?];
        while self.eat(",") {
            found.push(self.expression()?);
        }
        Ok(found)
    }

    pub(super) fn expression(&mut self) -> CompileResult<Expr> {
        self.nested(|it| it.binary(1))
    }

    fn binary(&mut self, min_precedence: u8) -> CompileResult<Expr> {
        let mut left = self.unary()?;
        while let Token::Operator(operator) = *self.peek()
            && precedence(operator) >= min_precedence
        {
            let at = self.at();
            self.next();
            let right = self.binary(precedence(operator) + 1)?;
            left = Expr::new(at, Kind::Binary(operator, Box::new(left), Box::new(right)))?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> CompileResult<Expr> {
        let at = self.at();
        let kind = match *self.peek() {
            Token::Operator("<-") if *self.peek_second() == Token::Keyword("chan") => {
                return self.type_expr();
            }
            Token::Operator(operator @ ("+" | "-" | "!" | "^" | "&" | "<-")) => {
                self.next();
                Kind::Unary(operator, Box::new(self.nested(Self::unary)?))
            }
            Token::Operator("*") => {
                self.next();
                Kind::Star(Box::new(self.nested(Self::unary)?))
            }
            _ => return self.primary(),
        };
        Expr::new(at, kind)
    }

    fn primary(&mut self) -> CompileResult<Expr> {
        let mut found = self.operand()?;
        loop {
            let at = self.at();
            let inner = |it: Expr| Box::new(it);
            let kind = match self.peek() {
                Token::Operator(".") => {
                    self.next();
                    if self.eat("(") {
                        let of = if self.eat("type") { None } else { Some(inner(self.type_expr()?)) };
                        self.expect(")", "")?;
                        Kind::Assert(inner(found), of)
                    } else {
                        Kind::Select(inner(found), self.name()?)
                    }
                }
                Token::Operator("[") => {
                    self.next();
                    self.index(found)?
                }
                Token::Operator("(") => {
                    self.next();
                    self.call(found)?
                }
                Token::Operator("{") if !self.in_head && names_type(&found) => {
                    self.next();
                    Kind::Composite(Some(inner(found)), self.values()?)
                }
                _ => return Ok(found),
            };
            let at = start_offset(&kind, at);
            found = Expr::new(at, kind)?;
        }
    }

    fn operand(&mut self) -> CompileResult<Expr> {
        let at = self.at();
        let kind = match self.peek().clone() {
            Token::Literal(it) => Kind::Literal(it),
            Token::Name(it) => Kind::Name(it),
            Token::Operator("(") => {
                self.next();
                let outer = std::mem::take(&mut self.in_head);
                let inner = self.expression()?;
                self.in_head = outer;
                self.expect(")", "")?;
                return Expr::new(at, Kind::Grouped(Box::new(inner)));
            }
            Token::Keyword("func") => {
                self.next();
                let signature = self.signature()?;
                if !self.is("{") {
                    return Expr::new(at, Kind::FunctionType(Box::new(signature)));
                }
                let body = self.nested(Self::block)?;
                return Expr::new(at, Kind::Function(Box::new((signature, body))));
            }
            Token::Operator("[") | Token::Keyword("chan" | "map" | "struct" | "interface") => {
                let of = self.type_expr()?;
                if !matches!(of.kind, Kind::ChannelType(..) | Kind::InterfaceType(_)) && self.eat("{") {
                    return Expr::new(at, Kind::Composite(Some(Box::new(of)), self.values()?));
                }
                return Ok(of);
            }
            _ => return self.unexpected(", expected expression"),
        };
        self.next();
        Expr::new(at, kind)
    }

    /// Parses an index or slice expression, after the `[`.
    fn index(&mut self, of: Expr) -> CompileResult<Kind> {
        let outer = std::mem::take(&mut self.in_head);
        let mut bounds: [Option<Expr>; 3] = [None, None, None];
        let mut colons = 0;
        loop {
            if !self.is(":") && !self.is("]") {
                bounds[colons] = Some(self.expression()?);
            }
            if colons == 2 || !self.eat(":") {
                break;
            }
            colons += 1;
        }
        let mut more = Vec::new();
        while colons == 0 && self.eat(",") && !self.is("]") {
            more.push(self.type_expr()?);
        }
        self.expect("]", "")?;
        self.in_head = outer;
        match (colons, bounds) {
            (0, [Some(index), ..]) => {
                Ok(Kind::Index(Box::new(of), [index].into_iter().chain(more).collect()))
            }
            (0, _) => error(self.at(), "syntax error: expected operand"),
            (2, [_, None, _] | [_, _, None]) => {
                error(self.at(), "middle and final index required in 3-index slice")
            }
            (_, bounds) => Ok(Kind::Slice(Box::new(of), Box::new(bounds))),
        }
    }

    /// Parses the arguments of a call, after the `(`.
    fn call(&mut self, callee: Expr) -> CompileResult<Kind> {
        let outer = std::mem::take(&mut self.in_head);
        let mut spreads = false;
        let arguments = self.list(")", "argument list", |it| {
            if spreads {
                return error(it.at(), "can only use ... with final argument in list");
            }
            let argument = it.expression()?;
            spreads |= it.eat("...");
            Ok(argument)
        })?;
        self.in_head = outer;
        Ok(Kind::Call(Box::new(Call { callee, arguments, spreads })))
    }

    /// Parses the elements of a composite literal and their optional keys, after the `{`.
    fn values(&mut self) -> CompileResult<Vec<(Option<Expr>, Expr)>> {
        let outer = std::mem::take(&mut self.in_head);
        let found = self.nested(|it| {
            it.list("}", "composite literal", |it| {
                let first = it.value()?;
                if it.eat(":") { Ok((Some(first), it.value()?)) } else { Ok((None, first)) }
            })
        })?;
        self.in_head = outer;
        Ok(found)
    }

    fn value(&mut self) -> CompileResult<Expr> {
        let at = self.at();
        if self.eat("{") {
            return Expr::new(at, Kind::Composite(None, self.values()?));
        }
        self.expression()
    }
}

/// Returns `true` if the expression could be a type name, so that a following `{` may begin a composite
/// literal.
fn names_type(it: &Expr) -> bool {
    match &it.kind {
        Kind::Name(_) => true,
        Kind::Select(package, _) => matches!(package.kind, Kind::Name(_)),
        Kind::Index(generic, _) => names_type(generic),
        _ => false,
    }
}

/// Returns the source offset of an expression. A composite literal begins at its type.
fn start_offset(kind: &Kind, otherwise: u32) -> u32 {
    match kind {
        Kind::Composite(Some(of), _) => of.at,
        _ => otherwise,
    }
}
