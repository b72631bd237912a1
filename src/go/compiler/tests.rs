//! Tests of the output of compiled programs, and of the diagnostics for invalid source.
use std::sync::Arc;

use serde_json::Value;

use super::{Options, compile};
use crate::runtime::{NoHost, Run, Settings};

mod fuzz;
mod library;
mod random;
mod reference;

/// Compiles `text` and runs it to its end.
fn run_with(text: &str, settings: Settings, options: &Options) -> Run {
    let program = compile(text, options).unwrap_or_else(|it| panic!("{it}\n{text}")).program;
    let mut run = Run::new(Arc::new(program), settings).unwrap();
    run.run(&mut NoHost, Some(100_000_000_000), None, &mut || true)
        .unwrap_or_else(|it| panic!("{it}\n{text}"));
    run
}

fn run(text: &str) -> Run {
    run_with(text, Settings::default(), &Options::default())
}

fn cases() -> Value {
    let text = include_str!("../../../tests/cases/concurrency.json");
    serde_json::from_str(text).unwrap()
}

fn text<'a>(case: &'a Value, name: &str) -> &'a str {
    case[name].as_str().unwrap_or_default()
}

#[test]
fn one_processor_prints_what_go_prints() {
    let mut mismatches = Vec::new();
    for case in cases()["runs"].as_array().unwrap() {
        let phase = case["phase"].as_u64().unwrap_or(1) as u32;
        let found =
            run_with(text(case, "go"), Settings { phase, ..Settings::default() }, &Options::default());
        if found.output().text != text(case, "prints") {
            mismatches.push(format!("{}: {:?}", text(case, "name"), found.output().text));
        }
        if let Some(old) = case["prints_before_go_1_22"].as_str() {
            let found = run_with(text(case, "go"), Settings::default(), &Options { shared_loops: true });
            assert_eq!(found.output().text, old);
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn programs_end_as_go_ends_them() {
    for case in cases()["ends"].as_array().unwrap() {
        let found = run(text(case, "go"));
        assert_eq!(found.end().unwrap().message(), text(case, "message"), "{}", text(case, "name"));
        if let Some(waits) = case["waits"].as_array() {
            let waits: Vec<&str> = waits.iter().map(|it| it.as_str().unwrap()).collect();
            let found = found.goroutines();
            assert_eq!(found.iter().map(|it| &*it.what).collect::<Vec<_>>(), waits, "{}", text(case, "name"));
        }
    }
}

#[test]
fn lines_are_printed_at_the_expected_times() {
    for case in cases()["times"].as_array().unwrap() {
        let program = compile(text(case, "go"), &Options::default()).unwrap().program;
        let mut run = Run::new(Arc::new(program), Settings::default()).unwrap();
        let until = case["until"].as_f64().map(|it| (it * 1e9) as u64);
        run.run(&mut NoHost, until, None, &mut || true).unwrap();
        let mut found: Vec<(f64, Vec<&str>)> = Vec::new();
        let (output, mut begin) = (run.output(), 0);
        for part in &output.parts {
            let time = part.time as f64 / 1e9;
            let lines = output.text[begin..part.end as usize].lines();
            begin = part.end as usize;
            match found.last_mut() {
                Some(last) if last.0 == time => last.1.extend(lines),
                _ => found.push((time, lines.collect())),
            }
        }
        found.iter_mut().for_each(|it| it.1.sort_unstable());
        let found = serde_json::to_value(found).unwrap();
        assert_eq!(found, case["lines"], "{}", text(case, "name"));
        if let Some(leaks) = case["leaks"].as_u64() {
            assert_eq!(run.leaks().len() as u64, leaks);
        }
    }
}

/// Returns the output and the exit message of a `main` function with this body.
fn prints(body: &str) -> String {
    let found = run(&format!("package main\nfunc main() {{\n{body}\n}}\n"));
    format!("{}{}", found.output().text, found.end().unwrap().message())
}

#[test]
fn large_unsigned_integers_are_not_negative() {
    for (body, printed) in [
        (
            "fmt.Print(x, any(x), []uint64{x})",
            "18446744073709551615 18446744073709551615 [18446744073709551615]",
        ),
        (
            "fmt.Printf(\"%x %+d %o\", x, x/2+1, x)",
            "ffffffffffffffff +9223372036854775808 1777777777777777777777",
        ),
        (
            "fmt.Print(map[uint64]int{x: 1, 1: 2, x - 1: 3})",
            "map[1:2 18446744073709551614:3 18446744073709551615:1]",
        ),
        ("f := 1e19; fmt.Print(float64(x), uint64(f))", "1.8446744073709552e+19 10000000000000000000"),
        ("fmt.Print(max(x, 5), min(x, 5), int64(x))", "18446744073709551615 5 -1"),
    ] {
        assert_eq!(prints(&format!("var x uint64; x--; {body}")), printed);
    }
}

#[test]
fn arithmetic_matches_go() {
    assert_eq!(
        prints("a, b := -7, 2; fmt.Println(a/b, a%b, a>>1, a*b, a&b, a|3, 7&^2, 1<<10)"),
        "-3 -1 -4 -14 0 -5 5 1024\n"
    );
    assert_eq!(
        prints("x := uint8(250); x += 10; y := int8(127); y++; fmt.Println(x, y, 7.0/2, 7/2, 3*1.5)"),
        "4 -128 3.5 3 4.5\n"
    );
    assert_eq!(
        prints("const n = 1 << 40; var f float64 = n; g := 3.9; fmt.Println(f, n/3, float64(7)/2, int(g*2))"),
        "1.099511627776e+12 366503875925 3.5 7\n"
    );
    assert_eq!(
        prints(
            "s := \"héllo\"; fmt.Println(len(s), s[1:3], s+\"!\", s < \"i\"); for i, c := range s { fmt.Print(i, c, \" \") }"
        ),
        "6 é héllo! true\n0 104 1 233 3 108 4 108 5 111 "
    );
    assert_eq!(
        prints("fmt.Println(min(3, 1, 2), max(2.5, 1)); for i := range 3 { fmt.Print(i) }"),
        "1 2.5\n012"
    );
}

#[test]
fn formatting_matches_go() {
    assert_eq!(
        prints(
            r#"fmt.Printf("%5d|%-5d|%05d|%x|%c|%q|%v|%+d|%t|%%|%s\n", 42, 42, 42, 255, 'A', "hi", 1.5, 7, true, "x")"#
        ),
        "   42|42   |00042|ff|A|\"hi\"|1.5|+7|true|%|x\n"
    );
    assert_eq!(
        prints(
            r#"type P struct { Name string; Age int }; p := P{"Ann", 3}; fmt.Printf("%v %+v %T %v\n", p, p, p, &p)"#
        ),
        "{Ann 3} {Name:Ann Age:3} main.P &{Ann 3}\n"
    );
    assert_eq!(
        prints(r#"fmt.Printf("%.2f %6.1f %d %s\n", 3.14159, 2.0, []int{1, 2}, time.Second*90)"#),
        "3.14    2.0 [1 2] 1m30s\n"
    );
    assert_eq!(
        prints(
            r#"fmt.Printf("%d %s\n", 1); fmt.Println(nil, map[string]int{"b": 2, "a": 1}, errors.New("bad"))"#
        ),
        "1 %!s(MISSING)\n<nil> map[a:1 b:2] bad\n"
    );
}

#[test]
fn structs_and_arrays_are_copied_by_value_and_pointers_are_not() {
    let text = "type P struct { x int; inner struct { y [2]int } }
        a := P{x: 1}; b := a; b.x = 2; b.inner.y[1] = 5; c := &a; c.x = 7; c.inner.y = b.inner.y; b.inner.y[1] = 9
        list := []P{a, b}; for _, it := range list { it.x = 100 }; for i := range list { list[i].x++ }
        fmt.Println(a, b, list, a == b, a == *c)";
    assert_eq!(prints(text), "{7 {[0 5]}} {2 {[0 9]}} [{8 {[0 5]}} {3 {[0 9]}}] false true\n");
    assert_eq!(
        prints(
            "x := 1; p := &x; q := &p; **q = 5; a := [3]int{1, 2, 3}; r := &a[1]; *r = 9; fmt.Println(x, *p == x, a)"
        ),
        "5 true [1 9 3]\n"
    );
    assert_eq!(
        prints(
            "m := map[string][]int{}; m[\"a\"] = append(m[\"a\"], 1, 2); v, ok := m[\"b\"]; delete(m, \"c\"); fmt.Println(m, v, ok, len(m))"
        ),
        "map[a:[1 2]] [] false 1\n"
    );
}

#[test]
fn deferred_calls_run_in_reverse_order_and_can_recover() {
    let text = "package main
func div(a, b int) (result int, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf(\"recovered: %v\", r)
		}
	}()
	defer fmt.Println(\"dividing\", a)
	return a / b, nil
}
func main() {
	fmt.Println(div(7, 2))
	fmt.Println(div(1, 0))
	defer fmt.Println(\"still printed\")
	var list []int
	_ = list[len(list)]
}";
    let found = run(text);
    let printed = "dividing 7\n3 <nil>\ndividing 1\n0 recovered: runtime error: integer divide by zero\nstill printed\n";
    assert_eq!(found.output().text, printed);
    assert_eq!(found.end().unwrap().message(), "panic: runtime error: index out of range [0] with length 0");
}

#[test]
fn labeled_loops_and_switches_branch_correctly() {
    let text = "outer:
	for i := 0; i < 5; i++ {
		for j := 0; ; j++ {
			switch {
			case j == 2: continue outer
			case i == 3: break outer
			case i+j == 1: fallthrough
			case false: fmt.Print(\"*\")
			default: fmt.Print(i, j, \" \")
			}
		}
	}
	switch x := 5; x { case 1, 5: fmt.Println(\"five\"); default: fmt.Println(\"no\") }
	var v any = 3
	switch t := v.(type) { case string: fmt.Println(\"text\", t); case int: fmt.Println(t + 1) }";
    assert_eq!(prints(text), "0 0 **1 1 2 0 2 1 five\n4\n");
}

#[test]
fn methods_and_closures_bind_their_receivers_and_variables() {
    let text = "package main
type Counter struct { sync.Mutex; n int }
func (c *Counter) Inc() int { c.Lock(); defer c.Unlock(); c.n++; return c.n }
type Celsius int
func (c *Celsius) Warm() { *c += 10 }
func apply(f func(int, ...int) int) int { return f(1, 2, 3) }
func main() {
	var c Counter
	for range 3 { c.Inc() }
	t := Celsius(5); t.Warm()
	sum := func(a int, more ...int) int { for _, it := range more { a += it }; return a }
	var fib func(int) int
	fib = func(n int) int { if n < 2 { return n }; return fib(n-1) + fib(n-2) }
	var once sync.Once
	for i := 0; i < 2; i++ { once.Do(func() { fmt.Println(\"once\") }) }
	fmt.Println(c.n, t, apply(sum), fib(15))
}";
    assert_eq!(run(text).output().text, "once\n3 15 6 610\n");
}

#[test]
fn textbook_fragments_run_with_warnings() {
    let compiled = compile(
        "arr := [5]int{1, 2, 3, 4, 5}\nslice := arr[1:3]\nslice[0] = 99 // Modifies\nfmt.Println(arr)\n",
        &Options::default(),
    )
    .unwrap();
    let warnings: Vec<&str> = compiled.warnings.iter().map(|it| &*it.message).collect();
    assert!(warnings.iter().any(|it| it.contains("outside function body")), "{warnings:?}");
    assert_eq!(run("func main() { fmt.Println(1) }").output().text, "1\n");
    let compiled =
        compile("package main\nimport \"time\"\nfunc main() { x := 1 }", &Options::default()).unwrap();
    let warnings: Vec<String> = compiled.warnings.iter().map(ToString::to_string).collect();
    assert_eq!(
        warnings,
        ["line 2, column 8: \"time\" imported and not used", "line 3, column 15: declared and not used: x"]
    );
}

#[test]
fn invalid_source_is_reported_with_its_position() {
    let diagnostic = |text: &str| compile(text, &Options::default()).unwrap_err().to_string();
    let main = |body: &str| diagnostic(&format!("package main\nfunc main() {{\n{body}\n}}"));
    assert!(main("x := 5\ncopy([]int{1}, [2]int{})").contains("copy expects slice arguments"));
    assert!(main("a := [2]int{}; copy(make([]int, 2), a)").ends_with("write a[:]"));
    assert!(main("n := 2; time.Sleep(n * time.Second)").contains("mismatched types int and time.Duration"));
    assert!(main("var x int = \"a\"").contains("cannot use \"a\" (untyped string constant) as int value"));
    let unknown = main("fmt.Scanner()");
    assert!(
        unknown.starts_with("line 3, column 5: fmt.Scanner is not supported; supported members of fmt: ")
    );
    assert!(main("undefined()").contains("undefined: undefined; only one file is compiled"));
    assert!(main("x := 2i").ends_with("complex numbers are not supported"));
    assert!(main("json.Marshal(5)").contains("package json is not supported; supported packages: bufio, "));
    assert!(main("x := 1 / 0").contains("division by zero"));
    assert!(
        diagnostic("package main\nimport \"os/exec\"\nfunc main() {}")
            .contains("package os/exec is not supported")
    );
    assert!(
        diagnostic("task1() {\n lockA.lock() ... lockB.lock()\n}")
            .contains("non-declaration statement outside function body")
    );
    assert!(diagnostic("func f() int { for { break } }\nfunc main() {}").contains("missing return"));
    assert!(diagnostic("func f() {}").contains("function main is undeclared"));
}
