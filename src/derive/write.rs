//! Generates `Serialize` implementations.
use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::{Data, DataEnum, DeriveInput, Error, Fields, Result};

use crate::attributes::{
    Attributes, FIELD_ATTRIBUTES, TUPLE_FIELD_ATTRIBUTES, TYPE_ATTRIBUTES, VARIANT_ATTRIBUTES,
};
use crate::local;

pub fn serialize(input: &DeriveInput) -> Result<TokenStream> {
    let attrs = Attributes::of(&input.attrs, TYPE_ATTRIBUTES)?;
    let body = body(input, &attrs)?;
    let generics = crate::bounded(input, attrs.bound_to_write, &quote!(__::Serialize));
    let (name, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    Ok(quote!(const _: () = {
        use ::distlab_data::derived as __;
        #[automatically_derived]
        impl #parameters __::Serialize for #name #arguments #bounds {
            fn serialize<__S: __::Serializer>(&self, __to: __S) -> __::Result<__S::Ok, __S::Error> { #body }
        }
    };))
}

fn body(input: &DeriveInput, attrs: &Attributes) -> Result<TokenStream> {
    let name = attrs.name(&input.ident);
    if let Some(other) = &attrs.into {
        let copy = quote!(::core::clone::Clone::clone(self));
        return Ok(quote!(__::Serialize::serialize(&::core::convert::Into::<#other>::into(#copy), __to)));
    }
    let fields = match &input.data {
        Data::Struct(it) => &it.fields,
        Data::Enum(it) => return variants(&name, it, attrs),
        Data::Union(_) => return Err(Error::new_spanned(input, "unions are not supported")),
    };
    let Destructured { pattern, names, values } = destructure(fields, attrs)?;
    let count = values.len();
    let written = match (fields, &values[..]) {
        (_, [only]) if attrs.transparent => quote!(__::Serialize::serialize(#only, __to)),
        (Fields::Unit, _) => quote!(__to.serialize_unit_struct(#name)),
        (Fields::Unnamed(_), [only]) => quote!(__to.serialize_newtype_struct(#name, #only)),
        (Fields::Unnamed(_), _) => serialize_compound(
            &quote!(serialize_tuple_struct(#name, #count)),
            &quote!(SerializeTupleStruct),
            None,
            &values,
        ),
        (Fields::Named(_), _) => serialize_compound(
            &quote!(serialize_struct(#name, #count)),
            &quote!(SerializeStruct),
            Some(&names),
            &values,
        ),
    };
    Ok(quote!(let Self #pattern = self; #written))
}

fn variants(of: &str, data: &DataEnum, attrs: &Attributes) -> Result<TokenStream> {
    let mut arms = Vec::new();
    for (number, variant) in (0_u32..).zip(&data.variants) {
        let (own_attrs, ident) = (Attributes::of(&variant.attrs, VARIANT_ATTRIBUTES)?, &variant.ident);
        let Destructured { pattern, names, values } = destructure(&variant.fields, &own_attrs)?;
        let (name, count) = (own_attrs.variant_name(ident, attrs), values.len());
        let written = match (&variant.fields, &values[..]) {
            (Fields::Unit, _) => quote!(__to.serialize_unit_variant(#of, #number, #name)),
            (Fields::Unnamed(_), [only]) => {
                quote!(__to.serialize_newtype_variant(#of, #number, #name, #only))
            }
            (Fields::Unnamed(_), _) => {
                let begin = quote!(serialize_tuple_variant(#of, #number, #name, #count));
                serialize_compound(&begin, &quote!(SerializeTupleVariant), None, &values)
            }
            (Fields::Named(_), _) => {
                let begin = quote!(serialize_struct_variant(#of, #number, #name, #count));
                serialize_compound(&begin, &quote!(SerializeStructVariant), Some(&names), &values)
            }
        };
        arms.push(quote!(Self::#ident #pattern => { #written }));
    }
    Ok(if arms.is_empty() { quote!(match *self {}) } else { quote!(match self { #(#arms)* }) })
}

/// Destructured fields: the pattern that binds them, their serialized names, and the expressions to
/// serialize.
struct Destructured {
    pattern: TokenStream,
    names: Vec<String>,
    values: Vec<TokenStream>,
}

fn destructure(fields: &Fields, attrs: &Attributes) -> Result<Destructured> {
    let (mut bound, mut names, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for (number, (field, member)) in fields.iter().zip(fields.members()).enumerate() {
        let own_attrs = Attributes::of(
            &field.attrs,
            if field.ident.is_some() { FIELD_ATTRIBUTES } else { TUPLE_FIELD_ATTRIBUTES },
        )?;
        let local: Ident = local(number);
        if !own_attrs.skip {
            bound.push(quote!(#member: #local));
            names.extend(field.ident.as_ref().map(|it| own_attrs.field_name(it, attrs)));
            values.push(own_attrs.with.map_or(quote!(#local), |module| quote!(&#module::Write(#local))));
        }
    }
    Ok(Destructured { pattern: quote!({ #(#bound,)* .. }), names, values })
}

/// Generates the code that starts a compound value with `begin`, serializes `values` through the trait
/// `serializer`, and ends it.
fn serialize_compound(
    begin: &TokenStream,
    serializer: &TokenStream,
    names: Option<&[String]>,
    values: &[TokenStream],
) -> TokenStream {
    // The prefix is `distlab_data::derived::FIELD_LIST`. Names are quoted, so that different lists give
    // different strings.
    let field_list = names.map(|names| format!("distlab::Fields{names:?}"));
    let announcement = field_list.map(|text| quote!(__::#serializer::skip_field(&mut __open, #text)));
    let each = values.iter().enumerate().map(|(number, value)| {
        let name = names.map(|it| &it[number]).map(|it| quote!(#it,));
        quote!(__::#serializer::serialize_field(&mut __open, #name #value))
    });
    let steps = announcement.into_iter().chain(each);
    quote! {
        let mut __open = match __to.#begin { __::Ok(it) => it, __::Err(it) => return __::Err(it) };
        #(if let __::Err(it) = #steps { return __::Err(it); })*
        __::#serializer::end(__open)
    }
}
