//! Generates `Deserialize` implementations. The output is compiled for about a thousand types, so it is kept
//! minimal. For example, it uses `match` instead of `?` or `map`, which would instantiate a generic function
//! for each type.
use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::{Data, DataEnum, DeriveInput, Error, Field, Fields, FieldsNamed, Result, Type, parse_quote};

use crate::attributes::{
    Attributes, FIELD_ATTRIBUTES, TUPLE_FIELD_ATTRIBUTES, TYPE_ATTRIBUTES, VARIANT_ATTRIBUTES, WORKAROUND,
};
use crate::local;

/// The bodies of the generated trait methods.
#[derive(Default)]
struct Bodies {
    deserialize: TokenStream,
    from_fields: Option<TokenStream>,
    from_variant: Option<TokenStream>,
}

pub fn deserialize(input: &DeriveInput) -> Result<TokenStream> {
    let attrs = Attributes::of(&input.attrs, TYPE_ATTRIBUTES)?;
    let Bodies { deserialize, from_fields, from_variant } = bodies(input, &attrs)?;
    let mut generics = crate::bounded(input, attrs.bound_to_read, &quote!(__::Deserialize<'de>));
    generics.params.insert(0, parse_quote!('de));
    let (name, (_, arguments, _), (parameters, _, bounds)) =
        (&input.ident, input.generics.split_for_impl(), generics.split_for_impl());
    let implement = |what, body| quote!(#[automatically_derived] impl #parameters #what<'de> for #name #arguments #bounds { #body });
    let deserialize = implement(
        quote!(__::Deserialize),
        quote!(#[inline(never)] fn deserialize<__D: __::Deserializer<'de>>(__from: __D) -> __::Result<Self, __D::Error> { #deserialize }),
    );
    let from_fields = from_fields.map(|body| implement(
        quote!(__::FromFields),
        quote!(fn from_fields<__A: __::Access<'de>>(__variant: usize, __from: &mut __A) -> __::Result<Self, __A::Error> { #body }),
    ));
    let from_variant = from_variant.map(|body| implement(
        quote!(__::FromVariant),
        quote!(fn from_variant<__A: __::VariantAccess<'de>>(__variant: usize, __from: __A) -> __::Result<Self, __A::Error> { #body }),
    ));
    Ok(quote!(const _: () = { use ::distlab_data::derived as __; #deserialize #from_fields #from_variant };))
}

fn bodies(input: &DeriveInput, attrs: &Attributes) -> Result<Bodies> {
    let name = attrs.name(&input.ident);
    let only = |deserialize| Ok(Bodies { deserialize, ..Bodies::default() });
    let any = quote!(__::Deserialize::deserialize(__from));
    if let Some(other) = &attrs.from {
        return only(map_ok(&any, quote!(it), quote!(<Self as ::core::convert::From<#other>>::from(it))));
    }
    if let Some(other) = &attrs.try_from {
        return only(quote!(__::try_from::<#other, Self, __D>(__from)));
    }
    let fields = match &input.data {
        Data::Struct(it) => &it.fields,
        Data::Enum(it) => return variants(&name, it, attrs),
        Data::Union(_) => return Err(Error::new_spanned(input, "unions are not supported")),
    };
    let constructor = quote!(Self);
    match fields {
        Fields::Named(it) if attrs.transparent && !is_one_plain(it) => Err(Error::new_spanned(
            it,
            format!("`transparent` needs exactly one field, without attributes: {WORKAROUND}"),
        )),
        Fields::Named(it) if attrs.transparent => {
            let field = it.named.iter().map(|it| &it.ident);
            only(map_ok(&any, quote!(it), quote!(Self { #(#field: it),* })))
        }
        Fields::Named(it) => {
            let (names, body) = named(&constructor, &name, it, attrs, attrs)?;
            let deserialize = quote!(__::structure(__from, #names));
            Ok(Bodies { deserialize, from_fields: Some(body), from_variant: None })
        }
        Fields::Unnamed(_) if attrs.transparent || fields.len() != 1 => {
            only(unnamed(&constructor, fields, &any)?)
        }
        Fields::Unnamed(_) => only(unnamed(&constructor, fields, &quote!(__::newtype(__from, #name)))?),
        Fields::Unit => only(map_ok(&any, quote!(()), constructor)),
    }
}

fn is_one_plain(fields: &FieldsNamed) -> bool {
    let is_plain = |field: &Field| !field.attrs.iter().any(|it| it.path().is_ident("serde"));
    fields.named.len() == 1 && fields.named.iter().all(is_plain)
}

fn variants(name: &str, data: &DataEnum, attrs: &Attributes) -> Result<Bodies> {
    let (mut names, mut aliases) = (Vec::new(), Vec::new());
    let (mut bare, mut holding, mut with_fields) = (Vec::new(), Vec::new(), Vec::new());
    for (number, variant) in data.variants.iter().enumerate() {
        let (own_attrs, ident) = (Attributes::of(&variant.attrs, VARIANT_ATTRIBUTES)?, &variant.ident);
        let (constructor, name) = (quote!(Self::#ident), own_attrs.variant_name(ident, attrs));
        match &variant.fields {
            Fields::Unit => bare.push((number, constructor)),
            Fields::Unnamed(_) => {
                holding.push((number, unnamed(&constructor, &variant.fields, &quote!(__::held(__from)))?));
            }
            Fields::Named(fields) => {
                let (names, body) = named(&constructor, &name, fields, &own_attrs, attrs)?;
                holding.push((number, quote!(__::variant_fields(__from, #number, #names))));
                with_fields.push((number, body));
            }
        }
        aliases.extend(own_attrs.aliases.iter().map(|it| quote!((#it, #number))));
        names.push(name);
    }
    let names = quote!(&__::Names { of: #name, names: &[#(#names),*], aliases: &[#(#aliases),*] });
    if holding.is_empty() && !bare.is_empty() {
        let deserialize =
            map_ok(&quote!(__::bare_variant(__from, #names)), quote!(__variant), by_variant(&bare));
        return Ok(Bodies { deserialize, ..Bodies::default() });
    }
    if !bare.is_empty() {
        holding.push((0, map_ok(&quote!(__from.unit_variant()), quote!(()), by_variant(&bare))));
    }
    let from_fields = (!with_fields.is_empty()).then(|| by_variant(&with_fields));
    Ok(Bodies {
        deserialize: quote!(__::variant(__from, #names)),
        from_fields,
        from_variant: Some(by_variant(&holding)),
    })
}

/// Generates a `match` on the variant index. The last arm is the wildcard, so no unreachable arm is needed.
fn by_variant(arms: &[(usize, TokenStream)]) -> TokenStream {
    let Some(((_, last), others)) = arms.split_last() else { return quote!(::core::unreachable!()) };
    let others = others.iter().map(|(number, code)| quote!(#number => { #code }));
    quote!(match __variant { #(#others)* _ => { #last } })
}

/// Generates the equivalent of `read.map(|given| value)`.
fn map_ok(read: &TokenStream, given: TokenStream, value: TokenStream) -> TokenStream {
    quote!(match #read { __::Ok(#given) => __::Ok(#value), __::Err(it) => __::Err(it) })
}

/// Generates the code that reads unnamed fields: several as a tuple, and a single one directly.
fn unnamed(constructor: &TokenStream, fields: &Fields, read: &TokenStream) -> Result<TokenStream> {
    if fields.is_empty() {
        return Err(Error::new_spanned(fields, format!("empty tuples are not supported: {WORKAROUND}")));
    }
    let locals: Vec<Ident> = (0..fields.len()).map(local).collect();
    let mut given = Vec::new();
    for (field, local) in fields.iter().zip(&locals) {
        given.push(wrapped(&Attributes::of(&field.attrs, TUPLE_FIELD_ATTRIBUTES)?, quote!(#local)));
    }
    let given = if let [only] = &given[..] { only.clone() } else { quote!((#(#given),*)) };
    Ok(map_ok(read, given, quote!(#constructor(#(#locals),*))))
}

/// Generates the table of named fields and the code that reads them. `attrs` are the attributes of their
/// struct or variant, and `type_attrs` those of the type.
fn named(
    constructor: &TokenStream,
    name: &str,
    fields: &FieldsNamed,
    attrs: &Attributes,
    type_attrs: &Attributes,
) -> Result<(TokenStream, TokenStream)> {
    let (mut names, mut aliases, mut required) = (Vec::new(), Vec::new(), 0_u128);
    let (mut locals, mut before, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for field in &fields.named {
        let (own_attrs, ident) =
            (Attributes::of(&field.attrs, FIELD_ATTRIBUTES)?, field.ident.as_ref().expect("a name"));
        let default = default(field, &own_attrs, attrs);
        if own_attrs.skip {
            values.push(quote!(#ident: #default));
            continue;
        }
        let (number, local) = (names.len(), local(names.len()));
        let bit = 1_u128
            .checked_shl(number as u32)
            .ok_or_else(|| Error::new_spanned(field, "at most 128 fields are supported"))?;
        let unwrapped = own_attrs.with.as_ref().map(|_| quote!(.0));
        if let Some(default) = default {
            before.push(wrapped(&own_attrs, default));
            values.push(quote!(#ident: #local #unwrapped));
        } else {
            required |= bit;
            let wrapper = own_attrs.with.as_ref().map(|module| quote!(::<#module::Read<_>>));
            before.push(quote!(__::Required #wrapper (__::None)));
            values.push(quote!(#ident: #local.given() #unwrapped));
        }
        aliases.extend(own_attrs.aliases.iter().map(|it| quote!((#it, #number))));
        names.push(own_attrs.field_name(ident, attrs));
        locals.push(local);
    }
    let closed = type_attrs.deny_unknown_fields;
    let table = quote!(&__::Fields {
        names: __::Names { of: #name, names: &[#(#names),*], aliases: &[#(#aliases),*] }, required: #required, closed: #closed
    });
    let default = attrs.default.as_ref().map(|make| quote!(let __default: Self = #make();));
    let fill = map_ok(
        &quote!(__::fill(__from, &mut [#(&mut #locals),*])),
        quote!(()),
        quote!(#constructor { #(#values),* }),
    );
    Ok((table, quote!(#default #(let mut #locals = #before;)* #fill)))
}

/// Returns the expression for the default of a field, or `None` if the field is required.
fn default(field: &Field, own_attrs: &Attributes, attrs: &Attributes) -> Option<TokenStream> {
    let Field { ident, ty, .. } = field;
    let is_option =
        matches!(ty, Type::Path(it) if it.path.segments.last().is_some_and(|it| it.ident == "Option"));
    match &own_attrs.default {
        Some(make) => Some(quote!(#make())),
        None if attrs.default.is_some() => Some(quote!(__default.#ident)),
        None if own_attrs.skip => Some(quote!(::core::default::Default::default())),
        None => (is_option && own_attrs.with.is_none()).then(|| quote!(__::None)),
    }
}

/// Wraps `inner` in `module::Read` if the field has a `with` attribute.
fn wrapped(attrs: &Attributes, inner: TokenStream) -> TokenStream {
    attrs.with.as_ref().map_or(inner.clone(), |module| quote!(#module::Read(#inner)))
}
