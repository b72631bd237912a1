//! The parser for types, signatures and type parameters.
use super::diagnostic::{CompileResult, error};
use super::literal::Literal;
use super::parser::Parser;
use super::syntax::{Expr, Kind, Name, Parameter, Signature};
use super::token::Token;

/// An entry of a parameter list. Only the whole list tells whether a lone identifier is a name or a type.
struct Entry {
    first: Option<Expr>,
    /// The type after the name, with its size in tokens.
    second: Option<(Expr, usize)>,
}

/// Returns `true` if a type can begin with this token, other than with a parenthesis.
fn begins_type(token: &Token) -> bool {
    matches!(
        token,
        Token::Operator("*" | "[" | "<-")
            | Token::Name(_)
            | Token::Keyword("chan" | "func" | "map" | "struct" | "interface")
    )
}

impl Parser {
    pub(super) fn signature(&mut self) -> CompileResult<Signature> {
        let (parameters, variadic) = self.parameters()?;
        let results = match self.peek() {
            Token::Operator("(") => self.parameters()?.0,
            token if begins_type(token) => vec![Parameter::new(None, self.type_expr()?)],
            _ => Vec::new(),
        };
        Ok(Signature { parameters, results, variadic })
    }

    /// Parses a parameter list. Returns the parameters, and whether the last one is variadic.
    pub(super) fn parameters(&mut self) -> CompileResult<(Vec<Parameter>, bool)> {
        self.expect("(", "")?;
        let mut variadic = false;
        let entries = self.list(")", "parameter list", |it| {
            if variadic {
                return error(it.at(), "can only use ... with final parameter in list");
            }
            let first = match it.peek() {
                Token::Operator("...") => None,
                Token::Name(_) if it.at_name_before_array() => Some(it.name_expr()?),
                _ => Some(it.type_expr()?),
            };
            variadic = it.eat("...");
            Ok(Entry { first, second: it.entry_type(variadic, Self::type_expr)? })
        })?;
        Ok((self.group(entries)?, variadic))
    }

    /// Returns `true` if the `[` after the name in a type declaration begins type parameters, not an array.
    pub(super) fn at_type_parameters(&self) -> bool {
        let after = self.peek_at(2);
        self.is("[")
            && matches!(self.peek_second(), Token::Name(_))
            && (begins_type(after) && *after != Token::Operator("*")
                || matches!(after, Token::Operator("," | "~")))
    }

    /// Parses a list of type parameters, after the `[`.
    pub(super) fn type_parameters(&mut self) -> CompileResult<Vec<Parameter>> {
        let at = self.at();
        let entries = self.list("]", "type parameter list", |it| {
            Ok(Entry { first: Some(it.name_expr()?), second: it.entry_type(false, Self::union)? })
        })?;
        let found = self.group(entries)?;
        if found.is_empty() || found.iter().any(|it| it.name.is_none()) {
            return error(at, "syntax error: missing type constraint");
        }
        Ok(found)
    }

    fn name_expr(&mut self) -> CompileResult<Expr> {
        let name = self.name()?;
        Expr::new(name.at, Kind::Name(name.text))
    }

    /// Returns `true` at `name []T` or `name [n]T`, as opposed to the generic type `Name[T]`.
    fn at_name_before_array(&self) -> bool {
        *self.peek_second() == Token::Operator("[") && {
            let after = self.peek_after_brackets(1);
            begins_type(after) || *after == Token::Operator("(")
        }
    }

    /// Parses the type after a parameter's name, unless the entry ends there.
    fn entry_type(
        &mut self,
        required: bool,
        read: fn(&mut Self) -> CompileResult<Expr>,
    ) -> CompileResult<Option<(Expr, usize)>> {
        if !required && matches!(self.peek(), Token::Operator("," | ")" | "]")) {
            return Ok(None);
        }
        let begin = self.size();
        let of = read(self)?;
        Ok(Some((of, self.size() - begin)))
    }

    /// Gives each parameter its type. Either all parameters are named or none is.
    fn group(&mut self, entries: Vec<Entry>) -> CompileResult<Vec<Parameter>> {
        let named = entries.iter().any(|it| it.first.is_some() && it.second.is_some());
        let mut found = Vec::new();
        let mut shared = None;
        for Entry { first, second } in entries.into_iter().rev() {
            if !named {
                found.extend(first.or(second.map(|it| it.0)).map(|of| Parameter::new(None, of)));
                continue;
            }
            let repeats = second.is_none();
            shared = second.or(shared);
            let (Some(Expr { at, kind: Kind::Name(text), .. }), Some((of, size))) = (first, &shared) else {
                return error(self.at(), "syntax error: mixed named and unnamed parameters");
            };
            self.repeat(if repeats { *size } else { 0 })?;
            found.push(Parameter::new(Some(Name { at, text }), of.clone()));
        }
        found.reverse();
        Ok(found)
    }

    pub(super) fn type_expr(&mut self) -> CompileResult<Expr> {
        self.nested(|it| {
            let at = it.at();
            let kind = match it.next() {
                Token::Name(text) => return it.type_name(Expr::new(at, Kind::Name(text))?),
                Token::Operator("*") => Kind::Star(Box::new(it.type_expr()?)),
                Token::Operator("(") => {
                    let inner = it.type_expr()?;
                    it.expect(")", "")?;
                    return Ok(inner);
                }
                Token::Operator("[") => it.array_type()?,
                Token::Operator("<-") => {
                    it.expect("chan", "")?;
                    Kind::ChannelType(false, true, Box::new(it.type_expr()?))
                }
                Token::Keyword("chan") => {
                    let sends_only = it.eat("<-");
                    Kind::ChannelType(true, !sends_only, Box::new(it.type_expr()?))
                }
                Token::Keyword("map") => {
                    it.expect("[", "")?;
                    let key = it.type_expr()?;
                    it.expect("]", "")?;
                    Kind::MapType(Box::new(key), Box::new(it.type_expr()?))
                }
                Token::Keyword("func") => Kind::FunctionType(Box::new(it.signature()?)),
                Token::Keyword("struct") => Kind::StructType(it.members(Self::fields)?),
                Token::Keyword("interface") => Kind::InterfaceType(it.members(Self::interface_element)?),
                token => return error(at, format!("syntax error: unexpected {token}, expected type")),
            };
            Expr::new(at, kind)
        })
    }

    /// Parses what may follow the first identifier of a type name: the name within a package, and type
    /// arguments.
    fn type_name(&mut self, mut found: Expr) -> CompileResult<Expr> {
        let at = found.at;
        if self.eat(".") {
            found = Expr::new(at, Kind::Select(Box::new(found), self.name()?))?;
        }
        if self.eat("[") {
            let arguments = self.list("]", "type argument list", Self::type_expr)?;
            found = Expr::new(at, Kind::Index(Box::new(found), arguments))?;
        }
        Ok(found)
    }

    /// Parses a slice or array type, after the `[`.
    fn array_type(&mut self) -> CompileResult<Kind> {
        if self.eat("]") {
            return Ok(Kind::SliceType(Box::new(self.type_expr()?)));
        }
        let outer = std::mem::take(&mut self.in_head);
        let length = if self.eat("...") { None } else { Some(Box::new(self.expression()?)) };
        self.in_head = outer;
        self.expect("]", "")?;
        Ok(Kind::ArrayType(length, Box::new(self.type_expr()?)))
    }

    /// Parses the braces of a struct or interface type. `read` parses one line.
    fn members(
        &mut self,
        read: fn(&mut Self) -> CompileResult<Vec<Parameter>>,
    ) -> CompileResult<Vec<Parameter>> {
        self.expect("{", "")?;
        let mut found = Vec::new();
        self.skip_semicolons();
        while !self.eat("}") {
            found.extend(read(self)?);
            self.semicolon(", expected semicolon, newline, or }")?;
            self.skip_semicolons();
        }
        Ok(found)
    }

    fn fields(&mut self) -> CompileResult<Vec<Parameter>> {
        let embedded = match (self.peek(), self.peek_second()) {
            (Token::Name(_), Token::Operator("[")) => !self.at_name_before_array(),
            (Token::Name(_), second) => {
                matches!(second, Token::Operator("." | "}") | Token::Semicolon(_) | Token::Literal(_))
            }
            _ => true,
        };
        let mut entries = Vec::new();
        if embedded {
            entries.push(Entry { first: Some(self.type_expr()?), second: None });
        }
        while !embedded && entries.last().is_none_or(|it| it.second.is_none()) {
            let first = Some(self.name_expr()?);
            let second = if self.eat(",") { None } else { self.entry_type(true, Self::type_expr)? };
            entries.push(Entry { first, second });
        }
        let mut fields = self.group(entries)?;
        if let Token::Literal(Literal::Text(tag)) = self.peek() {
            let tag = (!tag.is_empty()).then(|| tag.clone());
            fields.iter_mut().for_each(|field| field.tag.clone_from(&tag));
            self.next();
        }
        Ok(fields)
    }

    fn interface_element(&mut self) -> CompileResult<Vec<Parameter>> {
        if !matches!((self.peek(), self.peek_second()), (Token::Name(_), Token::Operator("("))) {
            return Ok(vec![Parameter::new(None, self.union()?)]);
        }
        let name = self.name()?;
        let of = Expr::new(name.at, Kind::FunctionType(Box::new(self.signature()?)))?;
        Ok(vec![Parameter::new(Some(name), of)])
    }

    /// Parses a type, or a union such as `~int | string`.
    fn union(&mut self) -> CompileResult<Expr> {
        let term = |it: &mut Self| {
            let at = it.at();
            if it.eat("~") {
                Expr::new(at, Kind::Unary("~", Box::new(it.type_expr()?)))
            } else {
                it.type_expr()
            }
        };
        let mut found = term(self)?;
        while self.eat("|") {
            found = Expr::new(found.at, Kind::Binary("|", Box::new(found), Box::new(term(self)?)))?;
        }
        Ok(found)
    }
}
