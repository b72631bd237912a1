//! What `#[serde(...)]` says of a type, a variant or a field.
use syn::meta::ParseNestedMeta;
use syn::parse::Parse;
use syn::punctuated::Punctuated;
use syn::{Attribute, Ident, LitStr, Path, Result, Token, Type, WherePredicate, parse_quote};

/// What to do with a type that is refused here.
pub const WAY_OUT: &str = "derive with serde's own macros for this type";

/// The attributes that are known of a type.
pub const OF_TYPE: &[&str] = &[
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
/// Those of a variant.
pub const OF_VARIANT: &[&str] = &["alias", "rename"];
/// Those of a field with a name.
pub const OF_FIELD: &[&str] = &["alias", "default", "rename", "skip", "with"];
/// Those of a field without.
pub const OF_PLACE: &[&str] = &["with"];

pub type Bounds = Punctuated<WherePredicate, Token![,]>;

/// All that is said in one place.
#[derive(Default)]
pub struct Attributes {
    pub aliases: Vec<String>,
    pub bound_to_read: Option<Bounds>,
    pub bound_to_write: Option<Bounds>,
    /// The function that makes it.
    pub default: Option<Path>,
    pub deny_unknown_fields: bool,
    pub from: Option<Type>,
    pub into: Option<Type>,
    rename: Option<String>,
    /// What stands between the words of a name, which are in lower case then.
    between_words: Option<&'static str>,
    pub skip: bool,
    pub transparent: bool,
    pub try_from: Option<Type>,
    pub with: Option<Path>,
}

impl Attributes {
    /// Refuses what is not `known`: nothing is passed over that serde would heed.
    pub fn of(attributes: &[Attribute], known: &[&str]) -> Result<Self> {
        let mut all = Self::default();
        for attribute in attributes.iter().filter(|it| it.path().is_ident("serde")) {
            attribute.parse_nested_meta(|meta| match known.iter().find(|it| meta.path.is_ident(it)) {
                Some(name) => all.add(name, &meta),
                None => Err(meta.error(format!("not one of {known:?}: {WAY_OUT}"))),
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
                self.between_words = Some(match text(meta)?.value().as_str() {
                    "snake_case" => "_",
                    "kebab-case" => "-",
                    "lowercase" => "",
                    _ => return Err(meta.error("snake_case, kebab-case or lowercase")),
                });
            }
            "skip" => self.skip = true,
            "transparent" => self.transparent = true,
            "try_from" => self.try_from = Some(code(meta)?),
            _ => self.with = Some(code(meta)?),
        }
        Ok(())
    }

    /// The name of a type or a field, as data has it.
    pub fn name(&self, own: &Ident) -> String {
        self.rename.clone().unwrap_or_else(|| own.to_string().trim_start_matches("r#").to_owned())
    }

    /// The name of a field of a struct of which `outer` is said.
    pub fn field_name(&self, own: &Ident, outer: &Self) -> String {
        match outer.between_words {
            Some("-") if self.rename.is_none() => self.name(own).replace('_', "-"),
            _ => self.name(own),
        }
    }

    /// The name of a variant of an enum of which `outer` is said.
    pub fn variant_name(&self, own: &Ident, outer: &Self) -> String {
        let Some(between) = outer.between_words.filter(|_| self.rename.is_none()) else {
            return self.name(own);
        };
        let mut name = String::new();
        for letter in self.name(own).chars() {
            if letter.is_uppercase() && !name.is_empty() {
                name.push_str(between);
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
