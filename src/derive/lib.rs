//! Derive macros for serde's `Serialize` and `Deserialize` that generate little code. The shared logic is in
//! `distlab_data::derived`.
//!
//! They exist to reduce build time: in the protocols, the output of serde's own derive was more than half of
//! the code that the compiler had to check.
mod attributes;
mod read;
mod write;

use proc_macro::TokenStream;
use quote::format_ident;
use syn::{DeriveInput, Error, Generics, Ident, parse_macro_input, parse_quote};

/// Derives serde's `Serialize`. The supported attributes are listed in `distlab_data::derived`.
#[proc_macro_derive(Serialize, attributes(serde))]
pub fn serialize(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    write::serialize(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// Derives serde's `Deserialize`. The supported attributes are listed in `distlab_data::derived`.
#[proc_macro_derive(Deserialize, attributes(serde))]
pub fn deserialize(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    read::deserialize(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// Returns the generics of `input` with the `explicit` bounds or, by default, with the bound `derived` on
/// each type parameter.
fn bounded(
    input: &DeriveInput,
    explicit: Option<attributes::Bounds>,
    derived: &proc_macro2::TokenStream,
) -> Generics {
    let mut generics = input.generics.clone();
    let names = input.generics.type_params().map(|it| &it.ident);
    generics
        .make_where_clause()
        .predicates
        .extend(explicit.unwrap_or_else(|| parse_quote!(#(#names: #derived),*)));
    generics
}

/// Returns the name of the local variable for the field with the given index.
fn local(number: usize) -> Ident {
    format_ident!("__{number}")
}
