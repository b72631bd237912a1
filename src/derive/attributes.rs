//! Parses the `#[serde(...)]` attributes of types, variants and fields.
use syn::meta::ParseNestedMeta;
use syn::parse::Parse;
use syn::punctuated::Punctuated;
use syn::{Attribute, Ident, LitStr, Path, Result, Token, Type, WherePredicate, parse_quote};

/// The advice given in errors about unsupported types and attributes.
pub const WORKAROUND: &str = "derive with serde's own macros for this type";

/// The supported attributes of a type.
pub const TYPE_ATTRIBUTES: &[&str] = &[
    "bound",
    "default",
    "deny_unknown_fields",
    "from",
    "into",
    "rename",
    "rename_all",
    "transparent",
    "try_from",
];
/// The supported attributes of a variant.
pub const VARIANT_ATTRIBUTES: &[&str] = &["alias", "rename"];
/// The supported attributes of a named field.
pub const FIELD_ATTRIBUTES: &[&str] = &["alias", "default", "rename", "skip", "with"];
/// The supported attributes of a tuple field.
pub const TUPLE_FIELD_ATTRIBUTES: &[&str] = &["with"];

pub type Bounds = Punctuated<WherePredicate, Token![,]>;

/// The parsed attributes of one type, variant or field.
#[derive(Default)]
pub struct Attributes {
    pub aliases: Vec<String>,
    pub bound_to_read: Option<Bounds>,
    pub bound_to_write: Option<Bounds>,
    /// The function that returns the default value.
    pub default: Option<Path>,
    pub deny_unknown_fields: bool,
    pub from: Option<Type>,
    pub into: Option<Type>,
    rename: Option<String>,
    /// The word separator of `rename_all`. If it is set, variant names are also converted to lower case.
    separator: Option<&'static str>,
    pub skip: bool,
    pub transparent: bool,
    pub try_from: Option<Type>,
    pub with: Option<Path>,
}

impl Attributes {
    /// Parses `attributes`. Rejects those not in `known`, so that no attribute that serde would honor is
    /// silently ignored.
    pub fn of(attributes: &[Attribute], known: &[&str]) -> Result<Self> {
        let mut all = Self::default();
        for attribute in attributes.iter().filter(|it| it.path().is_ident("serde")) {
            attribute.parse_nested_meta(|meta| match known.iter().find(|it| meta.path.is_ident(it)) {
                Some(name) => all.add(name, &meta),
                None => {
                    Err(meta.error(format!("unsupported attribute, expected one of {known:?}: {WORKAROUND}")))
                }
            })?;
        }
        Ok(all)
    }

    fn add(&mut self, name: &str, meta: &ParseNestedMeta<'_>) -> Result<()> {
        match name {
            "alias" => self.aliases.push(text(meta)?.value()),
            "bound" if meta.input.peek(Token![=]) => {
                self.bound_to_read = Some(bounds(meta)?);
                self.bound_to_write = self.bound_to_read.clone();
            }
            "bound" => meta.parse_nested_meta(|it| {
                let to = if it.path.is_ident("serialize") {
                    &mut self.bound_to_write
                } else {
                    &mut self.bound_to_read
                };
                bounds(&it).map(|bounds| *to = Some(bounds))
            })?,
            "default" if meta.input.peek(Token![=]) => self.default = Some(code(meta)?),
            "default" => self.default = Some(parse_quote!(::core::default::Default::default)),
            "deny_unknown_fields" => self.deny_unknown_fields = true,
            "from" => self.from = Some(code(meta)?),
            "into" => self.into = Some(code(meta)?),
            "rename" => self.rename = Some(text(meta)?.value()),
            "rename_all" => {
                self.separator = Some(match text(meta)?.value().as_str() {
                    "snake_case" => "_",
                    "kebab-case" => "-",
                    "lowercase" => "",
                    _ => return Err(meta.error("expected snake_case, kebab-case or lowercase")),
                });
            }
            "skip" => self.skip = true,
            "transparent" => self.transparent = true,
            "try_from" => self.try_from = Some(code(meta)?),
            _ => self.with = Some(code(meta)?),
        }
        Ok(())
    }

    /// Returns the serialized name of a type or field.
    pub fn name(&self, ident: &Ident) -> String {
        self.rename.clone().unwrap_or_else(|| ident.to_string().trim_start_matches("r#").to_owned())
    }

    /// Returns the serialized name of a field whose struct has the attributes `outer`.
    pub fn field_name(&self, ident: &Ident, outer: &Self) -> String {
        match outer.separator {
            Some("-") if self.rename.is_none() => self.name(ident).replace('_', "-"),
            _ => self.name(ident),
        }
    }

    /// Returns the serialized name of a variant whose enum has the attributes `outer`.
    pub fn variant_name(&self, ident: &Ident, outer: &Self) -> String {
        let Some(separator) = outer.separator.filter(|_| self.rename.is_none()) else {
            return self.name(ident);
        };
        let mut name = String::new();
        for letter in self.name(ident).chars() {
            if letter.is_uppercase() && !name.is_empty() {
                name.push_str(separator);
            }
            name.push(letter.to_ascii_lowercase());
        }
        name
    }
}

fn text(meta: &ParseNestedMeta<'_>) -> Result<LitStr> {
    meta.value()?.parse()
}

fn code<T: Parse>(meta: &ParseNestedMeta<'_>) -> Result<T> {
    text(meta)?.parse()
}

fn bounds(meta: &ParseNestedMeta<'_>) -> Result<Bounds> {
    text(meta)?.parse_with(Punctuated::parse_terminated)
}
