//! Rust programs written against released versions still compile, and give the same results.
#[path = "../released/7ca00897/paths.rs"]
mod paths;
#[path = "../released/7ca00897/program.rs"]
mod program;

#[test]
fn program_of_7ca00897_still_runs() {
    program::main();
}
