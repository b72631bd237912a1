//! Golden tests: scripts whose complete output is the expectation.
//!
//! A script is a list of blocks. Each has a command, a line `----`, and the command's output up to an empty
//! line. `UPDATE=1` rewrites the files with the current output. Lines that start with `#` are comments.
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

/// Runs every script in `tests/golden/<folder>` and compares its output. `begin` creates the state for one
/// script, and `run` executes one command.
pub fn check<S>(folder: &str, begin: impl Fn() -> S, run: impl Fn(&mut S, &str) -> String) {
    // Some tests are in a nested package, so search upwards for the folder.
    let mut above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().map(|it| it.join("tests/golden"));
    let folder = above.find(|it| it.is_dir()).unwrap().join(folder);
    let mut files: Vec<_> = std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    assert!(!files.is_empty());
    let mut differing = Vec::new();
    for file in files {
        let expected = std::fs::read_to_string(&file).unwrap();
        let mut stage = begin();
        let shown = rerun(&expected, |line| run(&mut stage, line));
        if shown == expected {
            continue;
        }
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(&file, shown).unwrap();
        } else {
            let line = expected.lines().zip(shown.lines()).position(|(a, b)| a != b);
            let line = line.unwrap_or(expected.lines().count().min(shown.lines().count()));
            let at = |text: &str| text.lines().nth(line).unwrap_or("(end)").to_owned();
            let name = file.file_name().unwrap().to_string_lossy().into_owned();
            differing.push(format!("{name}:{}\n  - {}\n  + {}", line + 1, at(&expected), at(&shown)));
        }
    }
    assert!(differing.is_empty(), "{}\nUPDATE=1 rewrites them", differing.join("\n"));
}

/// Returns the script with the current output of its commands.
fn rerun(script: &str, mut run: impl FnMut(&str) -> String) -> String {
    let mut shown = String::new();
    let mut lines = script.lines().peekable();
    while let Some(line) = lines.next() {
        writeln!(shown, "{line}").unwrap();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if lines.next_if_eq(&"----").is_some() {
            while lines.next_if(|line| !line.is_empty()).is_some() {}
        }
        let output = run(line);
        let output = if output.is_empty() { "ok" } else { output.trim_end() };
        writeln!(shown, "----\n{output}").unwrap();
        if lines.peek().is_none_or(|line| !line.is_empty()) {
            writeln!(shown).unwrap();
        }
    }
    format!("{}\n", shown.trim_end())
}

/// A parsed command: its positional words, and its `name=value` options.
pub struct Words<'a> {
    pub plain: Vec<&'a str>,
    pub named: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    pub fn of(line: &'a str) -> Self {
        let (named, plain): (Vec<_>, Vec<_>) = line.split_whitespace().partition(|word| word.contains('='));
        Self { plain, named: named.into_iter().map(|word| word.split_once('=').unwrap()).collect() }
    }
    /// Returns the option `name` as a number.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.named
            .get(name)
            .map(|it| it.parse().unwrap_or_else(|_| panic!("{name}: expected a number, got {it}")))
    }
}
