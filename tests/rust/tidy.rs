//! Checks the repository's style and architecture rules. Each rule takes one file and returns its violations.
//! Each is also tested on a bad example, which it must reject, and on a good one, which it must accept.
use std::fs;
use std::path::Path;

const MAX_FILE_LINES: usize = 1_000;
const MAX_FUNCTION_LINES: usize = 70;

/// The layers of crates, lowest first. A crate depends only on lower layers; its tests may depend on any.
const LAYERS: [&[&str]; 13] = [
    &["derive"],
    &["data", "logs"],
    &["sim"],
    &["hashing"],
    &["components", "disk"],
    &["protocols", "check", "memory", "go"],
    &["maelstrom", "interleavings"],
    &["live"],
    &["tracer"],
    &["py-convert", "py-serde"],
    &["py-tools", "py-cluster"],
    &["distlab"],
    &["union-tests", "benches"],
];

/// The crates in `src/extras/`. Of the other crates in `src/`, only the bindings may depend on them.
/// `logs` is exempt, since every reader uses its CSV parser.
const EXTRAS: [&str; 4] = ["disk", "live", "maelstrom", "tracer"];

/// The protocols that the bindings may name. Any other reaches Python as its serialized form.
const BOUND_PROTOCOLS: [&str; 4] = [
    "snapshot",      // wraps any node, also one written in Python
    "sockets",       // the network stack of hosts
    "tcp",           // the options of those sockets
    "load_balancer", // its logs as arrays, its routing for warm caches, and the fast model of plain pools
];

const RULES: [Rule; 10] = [
    layering,
    protocols_in_bindings,
    python_only_in_py,
    ordered_collections,
    no_globals_in_protocols,
    long_functions,
    long_files,
    file_header,
    unfinished,
    machine_specific_paths,
];

type Rule = fn(&File) -> Vec<String>;

/// A file of the repository. Its path is relative to the root, with forward slashes.
struct File {
    path: String,
    text: String,
}

impl File {
    fn new(path: &str, text: &str) -> Self {
        Self { path: path.to_owned(), text: text.to_owned() }
    }
    fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }
    fn is_python(&self) -> bool {
        self.path.ends_with(".py")
    }
    /// Returns `true` if the file belongs to the Python bindings.
    fn is_binding(&self) -> bool {
        self.path.starts_with("src/py/")
    }
    fn violation(&self, line: usize, what: &str) -> String {
        format!("{}:{}: {what}", self.path, line + 1)
    }
}

// --- Rules -----------------------------------------------------------------------------------------------

/// Checks that a crate depends only on crates in lower layers.
fn layering(file: &File) -> Vec<String> {
    let Some((_, name)) = file.text.split_once("\nname = \"").filter(|_| file.path.ends_with("Cargo.toml"))
    else {
        return vec![];
    };
    let own = name.split('"').next().unwrap_or_default();
    let layer = |name: &str| {
        let short = name.strip_prefix("distlab-").unwrap_or(name);
        LAYERS.iter().position(|layer| layer.contains(&short))
    };
    let Some(own_layer) = layer(own) else { return vec![file.violation(0, "the crate is in no layer")] };
    let may_use_extras =
        !file.path.starts_with("src/") || file.is_binding() || file.path.starts_with("src/extras/");
    let mut section = "";
    let mut violations = vec![];
    for (number, line) in file.text.lines().enumerate() {
        if line.starts_with('[') {
            section = line;
        }
        let other = line.split(['.', ' ', '=']).next().unwrap_or_default();
        let is_extra = other.strip_prefix("distlab-").is_some_and(|it| EXTRAS.contains(&it));
        let lower = layer(other).is_none_or(|it| it < own_layer) && (may_use_extras || !is_extra);
        if section == "[dependencies]" && other.starts_with("distlab-") && !lower {
            violations.push(file.violation(number, &format!("`{own}` must not depend on `{other}`")));
        }
    }
    violations
}

/// Checks that only the bindings use pyo3 and numpy.
fn python_only_in_py(file: &File) -> Vec<String> {
    if !file.is_rust() || file.is_binding() {
        return vec![];
    }
    forbid_words(file, &code(&file.text), &["pyo3", "numpy"], "belongs to `py`")
}

/// Checks that the bindings name only the [`BOUND_PROTOCOLS`], as modules or as variants of the unions. Their
/// migrations may name any protocol.
fn protocols_in_bindings(file: &File) -> Vec<String> {
    if !file.is_rust() || !file.is_binding() || file.path.contains("/migrations") {
        return vec![];
    }
    let (code, registry) = (code(&file.text), code(include_str!("../../src/protocols/lib.rs")));
    let words = |text: &str| -> Vec<String> {
        text.split(|c: char| !c.is_alphanumeric() && c != '_').map(str::to_owned).collect()
    };
    let after = |path: &str| code.split(path).skip(1).collect::<Vec<_>>();
    // A statement ends an import, with all the names in its braces.
    let imports = after("distlab_protocols::").into_iter().filter_map(|rest| rest.split(';').next());
    let imported: Vec<String> = imports.flat_map(words).collect();
    let unions =
        ["Node", "Msg", "Timer", "Call", "Reply", "Disk", "Write"].map(|name| format!("Any{name}::"));
    let paths = unions.iter().map(String::as_str).chain(["CompactCall::", "CompactReply::"]);
    let variants: Vec<String> = paths.flat_map(after).map(|rest| words(rest).swap_remove(0)).collect();
    let protocols = registry.lines().map(str::trim).filter_map(|line| match line.strip_prefix("pub mod ") {
        Some(module) => Some((module.strip_suffix(';')?, "")),
        None => line.strip_suffix(',')?.split_once(" => "),
    });
    let is_named = |(module, variant): &(&str, &str)| {
        imported.iter().any(|word| word == module) || variants.iter().any(|word| word == variant)
    };
    let unlisted = protocols.filter(is_named).filter(|(module, _)| !BOUND_PROTOCOLS.contains(module));
    unlisted
        .map(|(module, _)| file.violation(0, &format!("the bindings name the protocol `{module}`")))
        .collect()
}

/// Checks that the core uses no randomly ordered collection and no wall clock. The bindings are exempt,
/// because they need the wall clock to poll for Ctrl-C, and so are `live` and `tracer`, which run real processes.
fn ordered_collections(file: &File) -> Vec<String> {
    let words = ["HashMap", "HashSet", "RandomState", "Instant", "SystemTime"];
    let is_exempt = file.is_binding()
        || ["src/extras/live/", "src/extras/tracer/", "src/extras/disk/"]
            .iter()
            .any(|folder| file.path.starts_with(folder));
    if !file.path.starts_with("src/") || !file.is_rust() || is_exempt {
        vec![]
    } else {
        forbid_words(file, &code(&file.text), &words, "is not deterministic")
    }
}

/// Checks that protocols keep all their state in their nodes. Constant statics are allowed, but mutable or
/// lazily initialized ones are not.
fn no_globals_in_protocols(file: &File) -> Vec<String> {
    if !file.path.starts_with("src/protocols/") || !file.is_rust() {
        return vec![];
    }
    let code = code(&file.text);
    let mut violations = forbid_words(file, &code, &["thread_local", "lazy_static"], "declares a global");
    let is_item = |at: usize| is_word(&code, at, "static") && !code[..at].ends_with('\'');
    for (at, _) in code.match_indices("static").filter(|(at, _)| is_item(*at)) {
        let declaration = code[at..].split('=').next().unwrap_or_default();
        let signs = ["static mut ", "Atomic", "Cell", "Lazy", "Lock", "Mutex", "Once"];
        if signs.iter().any(|it| declaration.contains(it)) {
            violations.push(file.violation(line_of(&code, at), "a static that is mutable or set lazily"));
        }
    }
    violations
}

fn long_functions(file: &File) -> Vec<String> {
    let functions = match () {
        () if file.is_rust() => rust_functions(&code(&file.text)),
        () if file.is_python() => python_functions(&file.text),
        () => vec![],
    };
    functions
        .into_iter()
        .filter(|(_, length)| *length > MAX_FUNCTION_LINES)
        .map(|(line, length)| {
            file.violation(line, &format!("a function of {length} lines (at most {MAX_FUNCTION_LINES})"))
        })
        .collect()
}

fn long_files(file: &File) -> Vec<String> {
    let length = file.text.lines().count();
    if (file.is_rust() || file.is_python()) && length > MAX_FILE_LINES {
        return vec![
            file.violation(length - 1, &format!("a file of {length} lines (at most {MAX_FILE_LINES})")),
        ];
    }
    vec![]
}

/// Checks that every source file of the crates and the package starts with a header comment.
fn file_header(file: &File) -> Vec<String> {
    let opening: &[&str] = match () {
        () if file.is_rust() && file.path.starts_with("src/") => &["//!"],
        () if file.is_python() && file.path.starts_with("python/") => &["\"\"\"", "r\"\"\""],
        () => return vec![],
    };
    if opening.iter().any(|it| file.text.starts_with(it)) {
        return vec![];
    }
    vec![file.violation(0, "does not start with a header comment")]
}

fn unfinished(file: &File) -> Vec<String> {
    // The words are split, so that this file passes its own rule.
    let words = [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("X", "XX")];
    let calls = [
        concat!("todo", "!"),
        concat!("unimplemented", "!"),
        concat!("db", "g!"),
        concat!("breakpoint", "()"),
    ];
    // The first word is also the name of a function in Go's package `context`.
    let is_go_context =
        ["src/go/library/context/", "tests/go/context/"].iter().any(|it| file.path.starts_with(it));
    let words = &words[usize::from(is_go_context)..];
    let mut violations = forbid_words(file, &file.text, words, "marks something unfinished");
    violations.extend(forbid_words(file, &file.text, &calls, "marks something unfinished"));
    violations
}

/// Checks that no file refers to a machine-specific path or to a specific package registry.
fn machine_specific_paths(file: &File) -> Vec<String> {
    let folders =
        [concat!("/ho", "me/"), concat!("/ro", "ot/"), concat!("/Us", "ers/"), concat!("/wo", "rk/")];
    let hosts = [
        concat!("py", "pi.org"),
        concat!("crates", ".io"),
        concat!("npm", "js."),
        concat!("python", "hosted"),
    ];
    let here = env!("CARGO_MANIFEST_DIR");
    let patterns: Vec<&str> = folders.into_iter().chain(hosts).chain([here]).collect();
    forbid(file, &file.text, &patterns, "is specific to one machine or registry", |_| true)
}

/// Returns a violation for each protocol that the registry, `src/protocols/lib.rs`, does not name.
fn unregistered(registry: &str, protocols: &[String]) -> Vec<String> {
    let registry = code(registry);
    let named = |name: &str| registry.match_indices(name).any(|(at, _)| is_word(&registry, at, name));
    protocols
        .iter()
        .filter(|name| !named(name))
        .map(|name| format!("protocol `{name}` is not registered"))
        .collect()
}

// --- Source parsing --------------------------------------------------------------------------------------

fn forbid(
    file: &File,
    text: &str,
    patterns: &[&str],
    why: &str,
    confirm: impl Fn((&str, usize, &str)) -> bool,
) -> Vec<String> {
    let mut violations = Vec::new();
    for (number, line) in text.lines().enumerate() {
        for pattern in patterns {
            if line.match_indices(pattern).any(|(at, _)| confirm((line, at, pattern))) {
                violations.push(file.violation(number, &format!("`{pattern}` {why}")));
            }
        }
    }
    violations
}

fn forbid_words(file: &File, text: &str, words: &[&str], why: &str) -> Vec<String> {
    forbid(file, text, words, why, |(line, at, word)| is_word(line, at, word))
}

/// Returns `true` if the occurrence of `word` at `at` is not part of a longer identifier.
fn is_word(text: &str, at: usize, word: &str) -> bool {
    let inside = |c: char| c.is_alphanumeric() || c == '_';
    let before = text[..at].chars().next_back().is_some_and(inside);
    let after = word.ends_with(inside) && text[at + word.len()..].starts_with(inside);
    !before && !after
}

fn line_of(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count()
}

/// Returns Rust source with its comments and literals replaced with spaces. Line numbers are preserved.
fn code(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = blank_length(rest, out.chars().next_back());
        if length == 0 {
            out.push(first);
            rest = &rest[first.len_utf8()..];
        } else {
            out.extend(rest[..length].chars().map(|c| if c == '\n' { '\n' } else { ' ' }));
            rest = &rest[length..];
        }
    }
    out
}

/// Returns the length in bytes of the comment or literal at the start of `rest`, or 0 if there is none.
fn blank_length(rest: &str, before: Option<char>) -> usize {
    let in_word = before.is_some_and(|c| c.is_alphanumeric() || c == '_');
    let to_the_end = |end: Option<usize>| end.unwrap_or(rest.len());
    if rest.starts_with("//") {
        return to_the_end(rest.find('\n'));
    }
    if rest.starts_with("/*") {
        return to_the_end(rest.find("*/").map(|at| at + 2));
    }
    if rest.starts_with('"') {
        return quoted_length(rest, '"');
    }
    if let Some(inside) = rest.strip_prefix('\'') {
        // Unlike a character literal, a lifetime has no closing quote after its first character.
        let mut chars = inside.chars();
        let is_literal = chars.next() == Some('\\') || chars.next() == Some('\'');
        return if is_literal { quoted_length(rest, '\'') } else { 0 };
    }
    if let (false, Some(raw)) = (in_word, rest.strip_prefix("br").or(rest.strip_prefix('r'))) {
        let fence = raw.len() - raw.trim_start_matches('#').len();
        if raw[fence..].starts_with('"') {
            let close = format!("\"{}", "#".repeat(fence));
            let body = rest.len() - raw.len() + fence + 1;
            return to_the_end(rest[body..].find(&close).map(|at| body + at + close.len()));
        }
    }
    0
}

fn quoted_length(rest: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in rest.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            _ if c == quote => return at + c.len_utf8(),
            _ => {}
        }
    }
    rest.len()
}

/// Returns the first line and the length of every function with a body, from `fn` to its closing brace.
fn rust_functions(code: &str) -> Vec<(usize, usize)> {
    let mut found = Vec::new();
    for (start, _) in code.match_indices("fn ").filter(|(at, _)| is_word(code, *at, "fn ")) {
        let (mut nesting, mut braces, mut end) = (0_i32, 0_i32, None);
        for (at, c) in code[start..].char_indices() {
            match c {
                '(' | '[' => nesting += 1,
                ')' | ']' => nesting -= 1,
                ';' if nesting == 0 && braces == 0 => break, // a signature without a body
                '{' => braces += 1,
                '}' => braces -= 1,
                _ => {}
            }
            if c == '}' && braces <= 0 {
                end = Some(start + at);
                break;
            }
        }
        if let Some(end) = end {
            let first = line_of(code, start);
            found.push((first, line_of(code, end) - first + 1));
        }
    }
    found
}

/// Returns the first line and the length of every function, not counting its docstring and trailing blank
/// lines.
fn python_functions(text: &str) -> Vec<(usize, usize)> {
    let lines: Vec<&str> = text.lines().collect();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let mut found = Vec::new();
    for (first, line) in lines.iter().enumerate() {
        let head = line.trim_start();
        if !head.starts_with("def ") && !head.starts_with("async def ") {
            continue;
        }
        let body = first + signature_length(&lines[first..]);
        let doc = docstring_length(&lines[body..]);
        let inside = |line: &&&str| line.trim().is_empty() || indent(line) > indent(lines[first]);
        let mut end = body + doc + lines[body + doc..].iter().take_while(inside).count();
        while lines[end - 1].trim().is_empty() {
            end -= 1;
        }
        found.push((first, end - first - doc));
    }
    found
}

fn signature_length(lines: &[&str]) -> usize {
    let mut open = 0;
    for (at, line) in lines.iter().enumerate() {
        open += line.matches(['(', '[']).count();
        open -= line.matches([')', ']']).count().min(open);
        if open == 0 {
            return at + 1;
        }
    }
    lines.len()
}

fn docstring_length(lines: &[&str]) -> usize {
    let quotes = "\"\"\"";
    let Some(first) = lines.first().map(|line| line.trim().trim_start_matches('r')) else { return 0 };
    let Some(opening) = first.strip_prefix(quotes) else { return 0 };
    if opening.contains(quotes) {
        return 1;
    }
    1 + lines[1..].iter().position(|line| line.contains(quotes)).map_or(lines.len() - 1, |at| at + 1)
}

/// Returns all text files of the repository that are not generated.
fn repository() -> Vec<File> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a readable folder") {
            let path = entry.expect("a readable entry").path();
            let name = path.strip_prefix(root).expect("below the root").to_string_lossy().replace('\\', "/");
            if is_generated(&name) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if let Ok(text) = fs::read_to_string(&path) {
                files.push(File { text: without_images(&name, text), path: name });
            }
        }
    }
    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
}

/// Removes the embedded images from a notebook, because their Base64 encoding may contain any word.
fn without_images(name: &str, text: String) -> String {
    if !name.ends_with(".ipynb") {
        return text;
    }
    let lines = text.lines().map(|line| if line.contains("\"image/png\":") { "" } else { line });
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns `true` for tool output and third-party data, which are not checked.
fn is_generated(name: &str) -> bool {
    let last = name.rsplit('/').next().unwrap_or(name);
    let hidden = last.starts_with('.') && ![".ci", ".github"].contains(&last);
    hidden
        || [
            "target",
            "out",
            "dist",
            "__pycache__",
            "node_modules",
            "samples",
            "cases",
            "Cargo.lock",
            "LICENSE-THIRD-PARTY",
        ]
        .contains(&last)
}

fn protocols(files: &[File]) -> Vec<String> {
    let inside = files.iter().filter_map(|file| file.path.strip_prefix("src/protocols/"));
    let mut names: Vec<String> =
        inside.filter_map(|path| path.split(['/', '.']).next()).map(str::to_owned).collect();
    names.retain(|name| name != "lib" && name != "Cargo");
    names.dedup();
    names
}

// --- Tests -----------------------------------------------------------------------------------------------

#[test]
fn the_repository_is_tidy() {
    let files = repository();
    assert!(files.iter().any(|file| file.path == "tests/rust/tidy.rs"), "the repository root was not found");
    let mut violations: Vec<String> =
        files.iter().flat_map(|file| RULES.iter().flat_map(|rule| rule(file))).collect();
    let registry = files.iter().find(|file| file.path == "src/protocols/lib.rs").expect("a registry");
    violations.extend(unregistered(&registry.text, &protocols(&files)));
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

/// Asserts that `rule` rejects `bad` and accepts `good` as the contents of `path`.
fn check(rule: Rule, path: &str, bad: &str, good: &str) {
    assert!(!rule(&File::new(path, bad)).is_empty(), "accepted at {path}:\n{bad}");
    assert_eq!(rule(&File::new(path, good)), Vec::<String>::new(), "rejected at {path}:\n{good}");
}

#[test]
fn layering_violations_are_rejected() {
    let manifest = |name: &str, section: &str, other: &str| {
        format!("[package]\nname = \"{name}\"\n\n[{section}]\n{other}.workspace = true\n")
    };
    let check = |name: &str, bad: &str, good: &str| {
        let (bad, good) = (manifest(name, "dependencies", bad), manifest(name, "dependencies", good));
        check(layering, "src/a/Cargo.toml", &bad, &good);
    };
    check("distlab-sim", "distlab-components", "distlab-data");
    check("distlab-check", "distlab-protocols", "distlab-sim");
    check("distlab-protocols", "distlab-py-convert", "serde");
    check("distlab-check", "distlab-disk", "distlab-components");
    let tests = manifest("distlab-check", "dev-dependencies", "distlab-protocols");
    assert_eq!(layering(&File::new("src/a/Cargo.toml", &tests)), Vec::<String>::new());
}

#[test]
fn unregistered_protocols_are_rejected() {
    let folders = ["echo".to_owned(), "raft".to_owned()];
    assert_eq!(unregistered("protocols! { echo => Echo, raft => Raft }", &folders), Vec::<String>::new());
    assert_eq!(unregistered("protocols! { echo => Echo, raft_like => R } // raft", &folders).len(), 1);
    let files =
        ["src/protocols/lib.rs", "src/protocols/echo.rs", "src/protocols/raft/log.rs", "src/sim/lib.rs"];
    assert_eq!(protocols(&files.map(|path| File::new(path, ""))), folders);
}

#[test]
fn unlisted_protocols_in_the_bindings_are_rejected() {
    let good = "use distlab_protocols::{AnyNode, sockets::Stack};\nlet raft = AnyNode::LoadBalancer(pool);";
    for bad in [
        "use distlab_protocols::raft::Node;",
        "use distlab_protocols::{\n    AnyMsg,\n    gossip,\n};",
        "matches!(disk, AnyDisk::TwoPhaseCommit(_))",
    ] {
        check(protocols_in_bindings, "src/py/cluster/lib.rs", bad, good);
        assert!(protocols_in_bindings(&File::new("src/py/cluster/migrations/mod.rs", bad)).is_empty());
    }
}

#[test]
fn banned_words_are_rejected() {
    check(
        python_only_in_py,
        "src/sim/lib.rs",
        "use pyo3::Python;",
        "//! pyo3 lives elsewhere\nfn pyo3_less() {}",
    );
    check(python_only_in_py, "benches/engine.rs", "use numpy::PyArray;", "let s = r#\"numpy \" numpy\"#;");
    check(
        ordered_collections,
        "src/check/lib.rs",
        "type A = HashMap<u8, u8>;",
        "type A<'a> = FxHashMap<&'a u8, u8>;",
    );
    check(ordered_collections, "src/sim/clock.rs", "std::time::Instant::now()", "'\"'; \"Instant::now()\"");
    check(unfinished, "python/distlab/a.py", concat!("x = 1  # TO", "DO: more"), "TODOS = 1");
    check(unfinished, "src/sim/a.rs", concat!("fn f() { todo", "!() }"), "fn todo() {}");
    check(unfinished, "README.md", concat!("FIX", "ME"), "fixed");
    check(machine_specific_paths, "README.md", concat!("see /ho", "me/me/x"), "see ~/x and the home page");
    check(
        machine_specific_paths,
        "a.toml",
        concat!("url = 'https://py", "pi.org/simple'"),
        "pip install distlab",
    );
}

#[test]
fn globals_in_protocols_are_rejected() {
    let good =
        "static EMPTY: [u8; 0] = [];\nstruct A { name: &'static str, cache: OnceLock<u8> } // static mut A";
    for bad in [
        "thread_local! { static A: u8 = 0 }",
        "static mut A: u8 = 0;",
        "pub static A: OnceLock<u8> = OnceLock::new();",
        "fn f() {\n    static A:\n        [AtomicU8; 2] = zeros();\n}",
        "static A: Mutex<u8> = Mutex::new(0);",
    ] {
        check(no_globals_in_protocols, "src/protocols/echo/mod.rs", bad, good);
        assert!(no_globals_in_protocols(&File::new("src/py/cluster/lib.rs", bad)).is_empty());
    }
}

#[test]
fn long_functions_and_files_are_rejected() {
    let rust = |lines: usize| {
        format!("//! Doc.\nfn f(a: [u8; 2]) {{\n{}}}\nfn g() {{}}\n", "    a(); // }\n".repeat(lines - 2))
    };
    let python = |lines: usize| {
        let doc = "    \"\"\"Say much.\n".to_owned() + &"    more\n".repeat(90) + "    \"\"\"\n";
        format!(
            "\"\"\"A.\"\"\"\ndef f(\n    a,\n):\n{doc}{}\n\ndef g(): pass\n",
            "    a()\n".repeat(lines - 3)
        )
    };
    for path in ["src/sim/a.rs", "tests/raft/a.rs"] {
        check(long_functions, path, &rust(MAX_FUNCTION_LINES + 1), &rust(MAX_FUNCTION_LINES));
    }
    check(
        long_functions,
        "python/distlab/a.py",
        &python(MAX_FUNCTION_LINES + 1),
        &python(MAX_FUNCTION_LINES),
    );
    for path in ["src/sim/a.rs", "tests/test_a.py"] {
        check(long_files, path, &"\n".repeat(MAX_FILE_LINES + 1), &"\n".repeat(MAX_FILE_LINES));
    }
}

#[test]
fn missing_headers_are_rejected() {
    check(file_header, "src/sim/a.rs", "use std::fs;", "//! What it is for.\nuse std::fs;");
    check(file_header, "python/distlab/a.py", "import os\n", "\"\"\"What it is for.\"\"\"\n");
}
