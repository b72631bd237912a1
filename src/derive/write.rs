//! The code that is derived to write a type.
use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::{Data, DataEnum, DeriveInput, Error, Fields, Result};

use crate::attributes::{Attributes, OF_FIELD, OF_PLACE, OF_TYPE, OF_VARIANT};
use crate::local;

pub fn serialize(input: &DeriveInput) -> Result<TokenStream> {
    let said = Attributes::of(&input.attrs, OF_TYPE)?;
    let body = body(input, &said)?;
    let generics = crate::bounded(input, said.bound_to_write, &quote!(__::Serialize));
    let (name, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    Ok(quote!(const _: () = {
        use ::distlab_data::derived as __;
        #[automatically_derived]
        impl #parameters __::Serialize for #name #arguments #bounds {
            fn serialize<__S: __::Serializer>(&self, __to: __S) -> __::Result<__S::Ok, __S::Error> { #body }
        }
    };))
}

fn body(input: &DeriveInput, said: &Attributes) -> Result<TokenStream> {
    let name = said.name(&input.ident);
    if let Some(other) = &said.into {
        let copy = quote!(::core::clone::Clone::clone(self));
        return Ok(quote!(__::Serialize::serialize(&::core::convert::Into::<#other>::into(#copy), __to)));
    }
    let fields = match &input.data {
        Data::Struct(it) => &it.fields,
        Data::Enum(it) => return variants(&name, it, said),
        Data::Union(_) => return Err(Error::new_spanned(input, "a union is no data")),
    };
    let Taken { pattern, names, values } = taken(fields, said)?;
    let count = values.len();
    let written = match (fields, &values[..]) {
        (_, [only]) if said.transparent => quote!(__::Serialize::serialize(#only, __to)),
        (Fields::Unit, _) => quote!(__to.serialize_unit_struct(#name)),
        (Fields::Unnamed(_), [only]) => quote!(__to.serialize_newtype_struct(#name, #only)),
        (Fields::Unnamed(_), _) => in_turn(
            &quote!(serialize_tuple_struct(#name, #count)),
            &quote!(SerializeTupleStruct),
            None,
            &values,
        ),
        (Fields::Named(_), _) => {
            in_turn(&quote!(serialize_struct(#name, #count)), &quote!(SerializeStruct), Some(&names), &values)
        }
    };
    Ok(quote!(let Self #pattern = self; #written))
}

fn variants(of: &str, data: &DataEnum, said: &Attributes) -> Result<TokenStream> {
    let mut arms = Vec::new();
    for (number, variant) in (0_u32..).zip(&data.variants) {
        let (of_it, ident) = (Attributes::of(&variant.attrs, OF_VARIANT)?, &variant.ident);
        let Taken { pattern, names, values } = taken(&variant.fields, &of_it)?;
        let (name, count) = (of_it.variant_name(ident, said), values.len());
        let written = match (&variant.fields, &values[..]) {
            (Fields::Unit, _) => quote!(__to.serialize_unit_variant(#of, #number, #name)),
            (Fields::Unnamed(_), [only]) => {
                quote!(__to.serialize_newtype_variant(#of, #number, #name, #only))
            }
            (Fields::Unnamed(_), _) => {
                let begin = quote!(serialize_tuple_variant(#of, #number, #name, #count));
                in_turn(&begin, &quote!(SerializeTupleVariant), None, &values)
            }
            (Fields::Named(_), _) => {
                let begin = quote!(serialize_struct_variant(#of, #number, #name, #count));
                in_turn(&begin, &quote!(SerializeStructVariant), Some(&names), &values)
            }
        };
        arms.push(quote!(Self::#ident #pattern => { #written }));
    }
    Ok(if arms.is_empty() { quote!(match *self {}) } else { quote!(match self { #(#arms)* }) })
}

/// Fields, taken apart.
struct Taken {
    pattern: TokenStream,
    names: Vec<String>,
    values: Vec<TokenStream>,
}

fn taken(fields: &Fields, said: &Attributes) -> Result<Taken> {
    let (mut bound, mut names, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for (number, (field, member)) in fields.iter().zip(fields.members()).enumerate() {
        let of_it = Attributes::of(&field.attrs, if field.ident.is_some() { OF_FIELD } else { OF_PLACE })?;
        let local: Ident = local(number);
        if !of_it.skip {
            bound.push(quote!(#member: #local));
            names.extend(field.ident.as_ref().map(|it| of_it.field_name(it, said)));
            values.push(of_it.with.map_or(quote!(#local), |module| quote!(&#module::Write(#local))));
        }
    }
    Ok(Taken { pattern: quote!({ #(#bound,)* .. }), names, values })
}

/// Writes values one after the other, between a beginning and an end.
fn in_turn(
    begin: &TokenStream,
    how: &TokenStream,
    names: Option<&[String]>,
    values: &[TokenStream],
) -> TokenStream {
    // The prefix is `distlab_data::derived::FIELD_LIST`. Names are quoted, so that different lists are different texts.
    let field_list = names.map(|names| format!("distlab::Fields{names:?}"));
    let announcement = field_list.map(|text| quote!(__::#how::skip_field(&mut __open, #text)));
    let each = values.iter().enumerate().map(|(number, value)| {
        let name = names.map(|it| &it[number]).map(|it| quote!(#it,));
        quote!(__::#how::serialize_field(&mut __open, #name #value))
    });
    let steps = announcement.into_iter().chain(each);
    quote! {
        let mut __open = match __to.#begin { __::Ok(it) => it, __::Err(it) => return __::Err(it) };
        #(if let __::Err(it) = #steps { return __::Err(it); })*
        __::#how::end(__open)
    }
}
