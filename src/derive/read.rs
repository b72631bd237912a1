//! The code that is derived to read a type. It is checked and compiled a thousand times, so every token counts: `match` stands where `?`
//! or `map` would call a generic function, which is compiled once more for each type.
use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::{Data, DataEnum, DeriveInput, Error, Field, Fields, FieldsNamed, Result, Type, parse_quote};

use crate::attributes::{Attributes, OF_FIELD, OF_PLACE, OF_TYPE, OF_VARIANT, WAY_OUT};
use crate::local;

/// The bodies of the functions that read a type.
#[derive(Default)]
struct Bodies {
    deserialize: TokenStream,
    from_fields: Option<TokenStream>,
    from_variant: Option<TokenStream>,
}

pub fn deserialize(input: &DeriveInput) -> Result<TokenStream> {
    let said = Attributes::of(&input.attrs, OF_TYPE)?;
    let Bodies { deserialize, from_fields, from_variant } = bodies(input, &said)?;
    let mut generics = crate::bounded(input, said.bound_to_read, &quote!(__::Deserialize<'de>));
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

fn bodies(input: &DeriveInput, said: &Attributes) -> Result<Bodies> {
    let name = said.name(&input.ident);
    let only = |deserialize| Ok(Bodies { deserialize, ..Bodies::default() });
    let any = quote!(__::Deserialize::deserialize(__from));
    if let Some(other) = &said.from {
        return only(then(&any, quote!(it), quote!(<Self as ::core::convert::From<#other>>::from(it))));
    }
    if let Some(other) = &said.try_from {
        return only(quote!(__::try_from::<#other, Self, __D>(__from)));
    }
    let fields = match &input.data {
        Data::Struct(it) => &it.fields,
        Data::Enum(it) => return variants(&name, it, said),
        Data::Union(_) => return Err(Error::new_spanned(input, "a union is no data")),
    };
    let own = quote!(Self);
    match fields {
        Fields::Named(it) if said.transparent && !is_one_plain(it) => Err(Error::new_spanned(
            it,
            format!("transparent, but not one field without attributes: {WAY_OUT}"),
        )),
        Fields::Named(it) if said.transparent => {
            let field = it.named.iter().map(|it| &it.ident);
            only(then(&any, quote!(it), quote!(Self { #(#field: it),* })))
        }
        Fields::Named(it) => {
            let (names, body) = named(&own, &name, it, said, said)?;
            let deserialize = quote!(__::structure(__from, #names));
            Ok(Bodies { deserialize, from_fields: Some(body), from_variant: None })
        }
        Fields::Unnamed(_) if said.transparent || fields.len() != 1 => only(unnamed(&own, fields, &any)?),
        Fields::Unnamed(_) => only(unnamed(&own, fields, &quote!(__::newtype(__from, #name)))?),
        Fields::Unit => only(then(&any, quote!(()), own)),
    }
}

fn is_one_plain(fields: &FieldsNamed) -> bool {
    let is_plain = |field: &Field| !field.attrs.iter().any(|it| it.path().is_ident("serde"));
    fields.named.len() == 1 && fields.named.iter().all(is_plain)
}

fn variants(name: &str, data: &DataEnum, said: &Attributes) -> Result<Bodies> {
    let (mut names, mut aliases) = (Vec::new(), Vec::new());
    let (mut bare, mut holding, mut with_fields) = (Vec::new(), Vec::new(), Vec::new());
    for (number, variant) in data.variants.iter().enumerate() {
        let (of_it, ident) = (Attributes::of(&variant.attrs, OF_VARIANT)?, &variant.ident);
        let (own, name) = (quote!(Self::#ident), of_it.variant_name(ident, said));
        match &variant.fields {
            Fields::Unit => bare.push((number, own)),
            Fields::Unnamed(_) => {
                holding.push((number, unnamed(&own, &variant.fields, &quote!(__::held(__from)))?));
            }
            Fields::Named(fields) => {
                let (names, body) = named(&own, &name, fields, &of_it, said)?;
                holding.push((number, quote!(__::variant_fields(__from, #number, #names))));
                with_fields.push((number, body));
            }
        }
        aliases.extend(of_it.aliases.iter().map(|it| quote!((#it, #number))));
        names.push(name);
    }
    let names = quote!(&__::Names { of: #name, names: &[#(#names),*], aliases: &[#(#aliases),*] });
    if holding.is_empty() && !bare.is_empty() {
        let deserialize =
            then(&quote!(__::bare_variant(__from, #names)), quote!(__variant), by_variant(&bare));
        return Ok(Bodies { deserialize, ..Bodies::default() });
    }
    if !bare.is_empty() {
        holding.push((0, then(&quote!(__from.unit_variant()), quote!(()), by_variant(&bare))));
    }
    let from_fields = (!with_fields.is_empty()).then(|| by_variant(&with_fields));
    Ok(Bodies {
        deserialize: quote!(__::variant(__from, #names)),
        from_fields,
        from_variant: Some(by_variant(&holding)),
    })
}

/// The last one stands for all others, so that nothing is left that could not happen.
fn by_variant(arms: &[(usize, TokenStream)]) -> TokenStream {
    let Some(((_, last), others)) = arms.split_last() else { return quote!(::core::unreachable!()) };
    let others = others.iter().map(|(number, code)| quote!(#number => { #code }));
    quote!(match __variant { #(#others)* _ => { #last } })
}

/// `read`, and if that goes well, a value of what it gave.
fn then(read: &TokenStream, given: TokenStream, value: TokenStream) -> TokenStream {
    quote!(match #read { __::Ok(#given) => __::Ok(#value), __::Err(it) => __::Err(it) })
}

/// Fields without names are read as a tuple; one, as it is.
fn unnamed(own: &TokenStream, fields: &Fields, read: &TokenStream) -> Result<TokenStream> {
    if fields.is_empty() {
        return Err(Error::new_spanned(fields, format!("an empty tuple: {WAY_OUT}")));
    }
    let locals: Vec<Ident> = (0..fields.len()).map(local).collect();
    let mut given = Vec::new();
    for (field, local) in fields.iter().zip(&locals) {
        given.push(wrapped(&Attributes::of(&field.attrs, OF_PLACE)?, quote!(#local)));
    }
    let given = if let [only] = &given[..] { only.clone() } else { quote!((#(#given),*)) };
    Ok(then(read, given, quote!(#own(#(#locals),*))))
}

/// The table of some fields, and the code that reads them. `said` is said of their struct or variant, `of_type` of the type.
fn named(
    own: &TokenStream,
    name: &str,
    fields: &FieldsNamed,
    said: &Attributes,
    of_type: &Attributes,
) -> Result<(TokenStream, TokenStream)> {
    let (mut names, mut aliases, mut required) = (Vec::new(), Vec::new(), 0_u128);
    let (mut locals, mut before, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for field in &fields.named {
        let (of_it, ident) = (Attributes::of(&field.attrs, OF_FIELD)?, field.ident.as_ref().expect("a name"));
        let default = default(field, &of_it, said);
        if of_it.skip {
            values.push(quote!(#ident: #default));
            continue;
        }
        let (number, local) = (names.len(), local(names.len()));
        let bit = 1_u128
            .checked_shl(number as u32)
            .ok_or_else(|| Error::new_spanned(field, "more than 128 fields"))?;
        let unwrapped = of_it.with.as_ref().map(|_| quote!(.0));
        if let Some(default) = default {
            before.push(wrapped(&of_it, default));
            values.push(quote!(#ident: #local #unwrapped));
        } else {
            required |= bit;
            let wrapper = of_it.with.as_ref().map(|module| quote!(::<#module::Read<_>>));
            before.push(quote!(__::Required #wrapper (__::None)));
            values.push(quote!(#ident: #local.given() #unwrapped));
        }
        aliases.extend(of_it.aliases.iter().map(|it| quote!((#it, #number))));
        names.push(of_it.field_name(ident, said));
        locals.push(local);
    }
    let closed = of_type.deny_unknown_fields;
    let table = quote!(&__::Fields {
        names: __::Names { of: #name, names: &[#(#names),*], aliases: &[#(#aliases),*] }, required: #required, closed: #closed
    });
    let default = said.default.as_ref().map(|make| quote!(let __default: Self = #make();));
    let fill =
        then(&quote!(__::fill(__from, &mut [#(&mut #locals),*])), quote!(()), quote!(#own { #(#values),* }));
    Ok((table, quote!(#default #(let mut #locals = #before;)* #fill)))
}

/// What a field is where data does not say; none if it must.
fn default(field: &Field, of_it: &Attributes, said: &Attributes) -> Option<TokenStream> {
    let Field { ident, ty, .. } = field;
    let is_option =
        matches!(ty, Type::Path(it) if it.path.segments.last().is_some_and(|it| it.ident == "Option"));
    match &of_it.default {
        Some(make) => Some(quote!(#make())),
        None if said.default.is_some() => Some(quote!(__default.#ident)),
        None if of_it.skip => Some(quote!(::core::default::Default::default())),
        None => (is_option && of_it.with.is_none()).then(|| quote!(__::None)),
    }
}

/// Inside what reads it, if a module of its own does.
fn wrapped(said: &Attributes, inner: TokenStream) -> TokenStream {
    said.with.as_ref().map_or(inner.clone(), |module| quote!(#module::Read(#inner)))
}
