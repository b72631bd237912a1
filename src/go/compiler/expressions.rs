//! From tokens to a tree: expressions.
use super::parser::Parser;
use super::problem::{Sense, wrong};
use super::syntax::{Call, Expr, Kind};
use super::token::Token;

/// How strongly a sign binds what stands on both sides of it.
fn strength(sign: &str) -> u8 {
    match sign {
        "||" => 1,
        "&&" => 2,
        "==" | "!=" | "<" | "<=" | ">" | ">=" => 3,
        "+" | "-" | "|" | "^" => 4,
        "*" | "/" | "%" | "<<" | ">>" | "&" | "&^" => 5,
        _ => 0,
    }
}

impl Parser {
    pub(super) fn expressions(&mut self) -> Sense<Vec<Expr>> {
        let mut found = vec![self.expression()?];
        while self.takes(",") {
            found.push(self.expression()?);
        }
        Ok(found)
    }

    pub(super) fn expression(&mut self) -> Sense<Expr> {
        self.deeper(|it| it.binary(1))
    }

    fn binary(&mut self, least: u8) -> Sense<Expr> {
        let mut left = self.unary()?;
        while let Token::Sign(sign) = *self.peek()
            && strength(sign) >= least
        {
            let at = self.at();
            self.next();
            let right = self.binary(strength(sign) + 1)?;
            left = Expr::new(at, Kind::Binary(sign, Box::new(left), Box::new(right)))?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Sense<Expr> {
        let at = self.at();
        let kind = match *self.peek() {
            Token::Sign("<-") if *self.peek_second() == Token::Keyword("chan") => return self.type_expr(),
            Token::Sign(sign @ ("+" | "-" | "!" | "^" | "&" | "<-")) => {
                self.next();
                Kind::Unary(sign, Box::new(self.deeper(Self::unary)?))
            }
            Token::Sign("*") => {
                self.next();
                Kind::Star(Box::new(self.deeper(Self::unary)?))
            }
            _ => return self.primary(),
        };
        Expr::new(at, kind)
    }

    fn primary(&mut self) -> Sense<Expr> {
        let mut found = self.operand()?;
        loop {
            let at = self.at();
            let inner = |it: Expr| Box::new(it);
            let kind = match self.peek() {
                Token::Sign(".") => {
                    self.next();
                    if self.takes("(") {
                        // `x.(type)` is told by a type that stands nowhere.
                        let of =
                            if self.takes("type") { Expr::new(0, Kind::AnyType)? } else { self.type_expr()? };
                        self.expect(")", "")?;
                        Kind::Assert(inner(found), inner(of))
                    } else {
                        Kind::Select(inner(found), self.name()?)
                    }
                }
                Token::Sign("[") => {
                    self.next();
                    self.index(found)?
                }
                Token::Sign("(") => {
                    self.next();
                    self.call(found)?
                }
                Token::Sign("{") if !self.in_head && names_type(&found) => {
                    self.next();
                    Kind::Composite(Some(inner(found)), self.values()?)
                }
                _ => return Ok(found),
            };
            let at = found_at(&kind, at);
            found = Expr::new(at, kind)?;
        }
    }

    fn operand(&mut self) -> Sense<Expr> {
        let at = self.at();
        let kind = match self.peek().clone() {
            Token::Int(it) => Kind::Int(it),
            Token::Float(it) => Kind::Float(it),
            Token::Rune(it) => Kind::Rune(it),
            Token::Text(it) => Kind::Text(it),
            Token::Name(it) => Kind::Name(it),
            Token::Sign("(") => {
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
                let body = self.deeper(Self::block)?;
                return Expr::new(at, Kind::Function(Box::new((signature, body))));
            }
            Token::Sign("[") | Token::Keyword("chan" | "map" | "struct" | "interface") => {
                let of = self.type_expr()?;
                if self.takes("{") {
                    return Expr::new(at, Kind::Composite(Some(Box::new(of)), self.values()?));
                }
                return Ok(of);
            }
            _ => return self.unexpected(", expected expression"),
        };
        self.next();
        Expr::new(at, kind)
    }

    /// Behind `[`.
    fn index(&mut self, of: Expr) -> Sense<Kind> {
        let outer = std::mem::take(&mut self.in_head);
        let mut bounds: [Option<Expr>; 3] = [None, None, None];
        let mut colons = 0;
        loop {
            if !self.is(":") && !self.is("]") {
                bounds[colons] = Some(self.expression()?);
            }
            if colons == 2 || !self.takes(":") {
                break;
            }
            colons += 1;
        }
        self.expect("]", "")?;
        self.in_head = outer;
        match (colons, bounds) {
            (0, [Some(index), ..]) => Ok(Kind::Index(Box::new(of), Box::new(index))),
            (0, _) => wrong(self.at(), "syntax error: expected operand"),
            (2, [_, None, _] | [_, _, None]) => {
                wrong(self.at(), "middle and final index required in 3-index slice")
            }
            (_, bounds) => Ok(Kind::Slice(Box::new(of), Box::new(bounds))),
        }
    }

    /// Behind `(`.
    fn call(&mut self, callee: Expr) -> Sense<Kind> {
        let outer = std::mem::take(&mut self.in_head);
        let mut spreads = false;
        let arguments = self.list(")", "argument list", |it| {
            let argument = it.expression()?;
            spreads |= it.takes("...");
            Ok(argument)
        })?;
        self.in_head = outer;
        let end = self.at();
        Ok(Kind::Call(Box::new(Call { callee, arguments, spreads, end })))
    }

    /// Behind `{` of a value: what is in it, perhaps with keys.
    fn values(&mut self) -> Sense<Vec<(Option<Expr>, Expr)>> {
        let outer = std::mem::take(&mut self.in_head);
        let found = self.deeper(|it| {
            it.list("}", "composite literal", |it| {
                let first = it.value()?;
                if it.takes(":") { Ok((Some(first), it.value()?)) } else { Ok((None, first)) }
            })
        })?;
        self.in_head = outer;
        Ok(found)
    }

    fn value(&mut self) -> Sense<Expr> {
        let at = self.at();
        if self.takes("{") {
            return Expr::new(at, Kind::Composite(None, self.values()?));
        }
        self.expression()
    }
}

/// Whether a brace behind it could begin a value of that type.
fn names_type(it: &Expr) -> bool {
    match &it.kind {
        Kind::Name(_) => true,
        Kind::Select(package, _) => matches!(package.kind, Kind::Name(_)),
        _ => false,
    }
}

/// A value begins where its type does.
fn found_at(kind: &Kind, otherwise: u32) -> u32 {
    match kind {
        Kind::Composite(Some(of), _) => of.at,
        _ => otherwise,
    }
}
