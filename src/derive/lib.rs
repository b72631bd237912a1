//! Derives serde's `Serialize` and `Deserialize` in little code; `distlab_data::derived` does the rest.
//!
//! It is hand-written to save build time: the output of serde's own derive was more than half of the code that the compiler
//! had to check in the protocols.
mod attributes;
mod read;
mod write;

use proc_macro::TokenStream;
use quote::format_ident;
use syn::{DeriveInput, Error, Generics, Ident, parse_macro_input, parse_quote};

/// Serde's `Serialize`, with those of its attributes that `distlab_data::derived` lists.
#[proc_macro_derive(Serialize, attributes(serde))]
pub fn serialize(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    write::serialize(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// Serde's `Deserialize`, with those of its attributes that `distlab_data::derived` lists.
#[proc_macro_derive(Deserialize, attributes(serde))]
pub fn deserialize(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    read::deserialize(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// The parameters of a type with the bounds that were said; or else each must be what is derived.
fn bounded(
    input: &DeriveInput,
    said: Option<attributes::Bounds>,
    derived: &proc_macro2::TokenStream,
) -> Generics {
    let mut generics = input.generics.clone();
    let names = input.generics.type_params().map(|it| &it.ident);
    generics
        .make_where_clause()
        .predicates
        .extend(said.unwrap_or_else(|| parse_quote!(#(#names: #derived),*)));
    generics
}

/// The variable for the field of this number.
fn local(number: usize) -> Ident {
    format_ident!("__{number}")
}
