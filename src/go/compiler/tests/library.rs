//! Compiles the whole library. A program compiles only the functions that it reaches, so an error in any other
//! would go unnoticed.
use std::path::Path;

use crate::compiler::compile::Compiler;
use crate::compiler::diagnostic::CompileResult;
use crate::compiler::library::{Source, paths, sources};
use crate::compiler::syntax::{Declaration, Function};
use crate::compiler::types::{Form, INT, Ty};

/// Returns type arguments for a function. By convention, type parameters named `S…` are slices and `M…` maps.
fn type_arguments(compiler: &mut Compiler, function: &Function) -> Vec<Ty> {
    if let Some(receiver) = &function.receiver {
        return vec![INT; receiver.receiver_type().2.len()];
    }
    let names = function.generics.iter().filter_map(|it| it.name.as_ref());
    let argument = |name: &str| match &name[..1] {
        "S" => compiler.types.of(Form::Slice(INT)),
        "M" => compiler.types.of(Form::Map(INT, INT)),
        _ => INT,
    };
    names.map(|it| &*it.text).map(argument).collect()
}

fn compile_package(path: &'static str) -> CompileResult {
    let text = "package main";
    let main = Source::parse(text, 0)?;
    let mut compiler = Compiler::new(text, &main, Default::default());
    compiler.package(path)?;
    for source in sources(path)? {
        compiler.use_all(source)?;
        for declaration in &source.file.declarations {
            if let Declaration::Function(function) = declaration {
                let arguments = type_arguments(&mut compiler, function);
                let id = compiler.instance(function, arguments)?;
                compiler.function_number(id);
            }
        }
    }
    compiler.compile_queue()
}

#[test]
fn every_library_function_compiles() {
    let failure = |path| compile_package(path).err().map(|it| format!("{path}: {}", it.message));
    let errors: Vec<String> = paths().into_iter().filter_map(failure).collect();
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

/// Returns the number of Go files in a folder and below it.
fn count_files(folder: &Path) -> usize {
    let entries = folder.read_dir().unwrap().map(|it| it.unwrap().path());
    let is_go = |file: &Path| file.extension().is_some_and(|it| it == "go");
    entries.map(|it| if it.is_dir() { count_files(&it) } else { is_go(&it).into() }).sum()
}

#[test]
fn every_library_file_is_listed() {
    let listed: usize = paths().into_iter().map(|path| sources(path).unwrap().len()).sum();
    assert_eq!(listed, count_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("library")));
}
