//! Fuzz tests: no input may crash the compiler or the runtime.
use distlab_sim::{Purpose, Rng};

use super::{Options, cases, compile};
use crate::runtime::{NoHost, Run, Settings};

/// The fragments from which random source texts are assembled, separated by `§`.
const PIECES: &str = "func §main§(§)§{§}§[§]§\n§;§,§.§:=§=§+§-§*§/§%§&§<-§go §defer §if §for §range §switch §\
    select §case §default§return §break §var §const §type §struct §interface§map§chan §int§string§x§y§f§0§1§\
    9999999999999999999§1.5§\"a\"§'b'§`c`§nil§true§len§append§make§fmt.Println§sync.Mutex§wg.Done§...§// §é§\
    goto §again§:§continue §fallthrough§.(type)§.(§any§comparable§error§[T any]§[T]§T§~§|§<<§>>§&^§==§&&§++§\
    +=§_§iota§float32§uint8§0x1p-2§1e999§\"\\xff\"§[...]§new§min§clear§copy§recover()§panic§init§log§role§\
    sizer§node§interface{ m() }§struct{}§func()";

/// A program with the syntax that the programs of `cases` lack.
const TOUR_OF_SYNTAX: &str = include_str!("../../../../tests/go/language/tour_of_syntax.go");

fn random_piece(rng: &mut Rng) -> &'static str {
    let pieces: Vec<&str> = PIECES.split('§').collect();
    pieces[rng.below(pieces.len() as u64) as usize]
}

/// Asserts that `text` is either rejected or runs without a Rust panic.
fn try_text(text: &str, label: &str) {
    let found = std::panic::catch_unwind(|| {
        let Ok(compiled) = compile(text, &Options::default()) else { return };
        let settings = Settings { instant: 20_000, ..Settings::default() };
        let mut run = Run::new(std::sync::Arc::new(compiled.program), settings).unwrap();
        let _ = run.run(&mut NoHost, Some(1_000_000_000), None, &mut || false);
    });
    assert!(found.is_ok(), "{label}\n{text}");
}

#[test]
fn mutated_programs_are_rejected_or_run() {
    let cases = cases();
    let texts: Vec<&str> = ["runs", "ends", "times", "explore"]
        .iter()
        .flat_map(|kind| cases[kind].as_array().unwrap())
        .map(|case| case["go"].as_str().unwrap())
        .collect();
    for seed in 0..2_000 {
        let rng = &mut Rng::stream(seed, Purpose::Node, 1, 0);
        let case = texts[rng.below(texts.len() as u64) as usize];
        let mut text = if seed % 2 == 0 { case } else { TOUR_OF_SYNTAX }.to_owned();
        for _ in 0..1 + rng.below(4) {
            let place =
                |rng: &mut Rng, text: &str| next_char(text, rng.below(text.len() as u64 + 1) as usize);
            let from = place(rng, &text);
            let to = next_char(&text, from + rng.below(40) as usize);
            let piece = random_piece(rng);
            match rng.below(4) {
                0 => text.insert_str(from, piece),
                1 => text.replace_range(from..to, piece),
                2 => text.replace_range(from..to, ""),
                _ => {
                    let part = text[from..to].to_owned();
                    let there = place(rng, &text);
                    text.insert_str(there, &part);
                }
            }
        }
        try_text(&text, &format!("seed {seed}"));
    }
}

/// Returns the first character boundary at or after `from`.
fn next_char(text: &str, from: usize) -> usize {
    (from.min(text.len())..text.len()).find(|it| text.is_char_boundary(*it)).unwrap_or(text.len())
}

#[test]
fn random_fragments_are_rejected_or_run() {
    for seed in 0..2_000 {
        let rng = &mut Rng::stream(seed, Purpose::Node, 2, 0);
        let mut text = if rng.below(2) == 0 { "func main() {\n" } else { "" }.to_owned();
        for _ in 0..rng.below(40) {
            text.push_str(random_piece(rng));
        }
        try_text(&text, &format!("seed {seed}"));
    }
}

#[test]
fn oversized_or_deeply_nested_source_is_rejected() {
    let nested = |open: &str, close: &str, count: usize| {
        format!("func main() {{ x := {}1{} }}", open.repeat(count), close.repeat(count))
    };
    for text in [
        nested("(", ")", 100_000),
        nested("-", "", 100_000),
        nested("1+", "", 40_000),
        nested("f(", ")", 50_000),
        nested("func() { y := ", "}", 10_000),
        format!("func main() {}{}", "{".repeat(100_000), "}".repeat(100_000)),
        format!("func main() {{ x{} }}", ".a".repeat(60_000)),
        format!("func main() {{ {} }}", "if x {".repeat(30_000)),
        format!("func main() {{ if x {{}} {} }}", "else if x {}".repeat(15_000)),
        format!("type T {}int", "[]".repeat(100_000)),
        format!("type T [{}]int\nfunc main() {{ var t T }}", 1_u64 << 40),
        "type T [4000000][4000000]int\nfunc main() { var t T; fmt.Println(len(t)) }".to_owned(),
        "x".repeat(super::super::MAX_SOURCE_BYTES + 1),
        "type T struct { t T }\nfunc main() { var t T }".to_owned(),
    ] {
        assert!(compile(&text, &Options::default()).is_err(), "{}", &text[..80]);
    }
}
