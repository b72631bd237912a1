//! The source files of a compilation: the user's text, and the Go text of the library packages in
//! `src/go/library`.
//!
//! All files share one space of source offsets. The user's text starts at 0, and library file `n` at
//! `(n + 1) << FILE_BITS`, so an offset also identifies its file and package.
use std::sync::OnceLock;

use super::diagnostic::{CompileError, CompileResult};
use super::parser::Parser;
use super::resolve::{Resolved, resolve};
use super::syntax::File;
use super::token::tokens;

/// Lists the files of each package.
macro_rules! packages {
    ($($path:literal: $($file:literal)*;)*) => {
        /// The import path, name and text of each library file.
        const FILES: &[(&str, &str, &str)] =
            &[$($(($path, $file, include_str!(concat!("../library/", $path, "/", $file, ".go"))),)*)*];
    };
}

packages! {
    "bufio": "reader" "scanner" "writer";
    "builtin": "convert" "errors" "print" "random";
    "bytes": "buffer" "bytes" "reader";
    "cmp": "cmp";
    "container/heap": "heap";
    "container/list": "list";
    "context": "cancel" "context" "deadline";
    "encoding/gob": "gob";
    "errors": "errors";
    "fmt": "errors" "print" "scan";
    "hash": "hash";
    "hash/fnv": "fnv";
    "io": "io" "pipe";
    "lab": "lab";
    "log": "log";
    "maps": "maps";
    "math": "constants" "functions";
    "math/bits": "bits";
    "math/rand": "rand";
    "math/rand/v2": "rand";
    "net": "address" "conn" "errors" "listen" "queue";
    "net/http": "serve";
    "net/rpc": "client" "server";
    "os": "os" "sockets";
    "runtime": "runtime";
    "runtime/debug": "debug";
    "slices": "edit" "search";
    "sort": "sort" "types";
    "strconv": "format" "parse" "quote";
    "strings": "builder" "reader" "search" "split" "transform";
    "sync": "cond" "generic" "map" "mutex" "pool" "step";
    "sync/atomic": "functions" "generic" "types" "value";
    "testing": "run" "testing";
    "time": "calendar" "duration" "format" "parse" "time" "timer";
    "unicode": "unicode";
    "unicode/utf8": "utf8";
}

/// The import path that stands for the user's package.
pub(crate) const MAIN: &str = "";
/// The package of the functions that generated code calls. Programs cannot import it.
pub(crate) const BUILTIN: &str = "builtin";
/// The end of each error message whose cause may be a declaration in another file of the user's package.
pub(crate) const ONE_FILE: &str = "; only one file is compiled, so copy into it what the package's other files declare, or test the package \
    with `distlab run -- go test`";
/// Number of bits in an offset within one file.
const FILE_BITS: u32 = 20;
/// The offset of generated code, which belongs to no file.
pub(crate) const GENERATED: u32 = u32::MAX;

/// A parsed file with its local names resolved.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) file: File,
    pub(crate) resolved: Resolved,
}

impl Source {
    /// Parses a text whose first byte has the offset `base`.
    pub(crate) fn parse(text: &str, base: u32) -> CompileResult<Self> {
        let file = Parser::new(tokens(text, base)?).file()?;
        Ok(Self { resolved: resolve(&file), file })
    }
}

/// Returns the index of the library file that contains an offset, or `None` if it is in no library file.
fn file_of(at: u32) -> Option<usize> {
    (at >> FILE_BITS).checked_sub(1).map(|it| it as usize).filter(|it| *it < FILES.len())
}

/// Returns `true` if an offset is outside the user's text.
pub(crate) const fn in_library(at: u32) -> bool {
    at >> FILE_BITS != 0
}

/// Returns the import path of the package that contains an offset.
pub(crate) fn package_of(at: u32) -> &'static str {
    file_of(at).map_or(MAIN, |it| FILES[it].0)
}

/// Returns a library file, which is parsed once in each process.
fn parsed(index: usize) -> CompileResult<&'static Source> {
    static PARSED: [OnceLock<CompileResult<Source>>; FILES.len()] = [const { OnceLock::new() }; FILES.len()];
    let parse = || Source::parse(FILES[index].2, (index as u32 + 1) << FILE_BITS);
    PARSED[index].get_or_init(parse).as_ref().map_err(Clone::clone)
}

/// Returns the library file that contains an offset.
pub(crate) fn source_at(at: u32) -> Option<&'static Source> {
    parsed(file_of(at)?).ok()
}

/// Returns the files of a library package.
pub(crate) fn sources(path: &str) -> CompileResult<Vec<&'static Source>> {
    (0..FILES.len()).filter(|it| FILES[*it].0 == path).map(parsed).collect()
}

/// Returns the import paths of all library packages.
pub(crate) fn paths() -> Vec<&'static str> {
    let mut paths: Vec<&str> = FILES.iter().map(|it| it.0).collect();
    paths.dedup();
    paths
}

/// Returns the name of a package: the last element of its path that is not a version.
pub(crate) fn package_name(path: &str) -> &str {
    path.rsplit('/').find(|it| *it != "v2").unwrap_or(path)
}

/// Returns the error message for an unsupported package.
pub(crate) fn unknown_package(path: &str) -> String {
    let known: Vec<&str> = paths().into_iter().filter(|it| *it != BUILTIN).collect();
    let own = "only one file is compiled, so copy into it the code of a package of your own, or test \
        the packages with `distlab run -- go test`";
    format!("package {path} is not supported; supported packages: {}; {own}", known.join(", "))
}

/// Returns the error message for a name that is not declared. Go may know it all the same.
pub(crate) fn undefined(name: &str) -> String {
    const PACKAGES: [&str; 16] = [
        "base64", "binary", "errgroup", "exec", "filepath", "flag", "gob", "ioutil", "iter", "json",
        "reflect", "regexp", "sha256", "signal", "syscall", "unsafe",
    ];
    match name {
        "complex" | "complex64" | "complex128" | "imag" | "real" => {
            format!("{name}: complex numbers are not supported")
        }
        _ if PACKAGES.contains(&name) => unknown_package(name),
        _ => format!("undefined: {name}{ONE_FILE}"),
    }
}

/// Rewrites an error inside a library file so that it names that file and does not blame the program.
pub(crate) fn blame(problem: CompileError) -> CompileError {
    if !in_library(problem.at) {
        return problem;
    }
    let place = file_of(problem.at).map_or("generated code".to_owned(), |index| {
        let (path, name, text) = FILES[index];
        let local = CompileError { at: problem.at % (1 << FILE_BITS), message: String::new() };
        format!("{path}/{name}.go, line {}", local.in_text(text).line)
    });
    CompileError {
        at: 0,
        message: format!("this use of the library is not supported ({place}: {})", problem.message),
    }
}
