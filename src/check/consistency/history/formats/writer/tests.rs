//! Tests of the EDN writer: known texts, and round trips through the reader.
use super::*;
use crate::consistency::arbitrary::Rng;
use crate::consistency::history::formats::edn::{self, Element, Form, MAX_DEPTH};
use crate::consistency::history::formats::jepsen::{self, ReadOptions};
use crate::consistency::history::{Builder, NULL};

fn text(it: &str) -> Datum {
    Datum::Text(it.into())
}

fn written(value: &Datum) -> String {
    let mut out = Text::new();
    value.write(&mut out, 0).expect("a shallow value");
    String::from_utf8(out).expect("valid text stays valid")
}

#[test]
fn values_have_their_usual_notation() {
    let map = Datum::Map(vec![(text("b"), Datum::Nil), (text("a"), Datum::Bool(true))]);
    for (value, expected) in [
        (text("_a.b-1"), "_a.b-1"),
        (Datum::List(["nil", "", "1a", "é"].map(text).into()), r#"["nil" "" "1a" "é"]"#),
        (text("\"\\\n\r\t"), r#""\"\\\n\r\t""#),
        (
            Datum::Array(["inf", "-inf", "1e-07"].map(|it| Datum::Number(it.into())).into()),
            "[##Inf ##-Inf 1e-07]",
        ),
        (Datum::Set([9, 10, -1].map(Datum::Int).into()), "#{-1 10 9}"),
        (map, "{b nil, a true}"),
    ] {
        assert_eq!(written(&value), expected);
    }
}

fn random_value(rng: &mut Rng, depth: u64) -> Datum {
    const PIECES: [&str; 20] = [
        "\"", "\\", "\n", "\r", "\t", "\0", "\u{7f}", "\u{2028}", "\u{feff}", "😀", "é", "nil", "true", "a",
        "1", "-", " ", ";", "#_", "\\u0041",
    ];
    const NUMBERS: [&str; 5] =
        ["inf", "-inf", "-2.5", "9223372036854775808", "-1234567890123456789012345678901234567890123"];
    let (choice, count) = (rng.below(if depth == 0 { 6 } else { 9 }), rng.below(4));
    let mut item = || random_value(rng, depth.saturating_sub(1));
    match choice {
        0 => [Datum::Nil, Datum::Bool(false), Datum::Bool(true), Datum::Int(0)][count as usize].clone(),
        1 => Datum::Int([i64::MIN, -1, 10, i64::MAX][count as usize]),
        2 => Datum::Number(NUMBERS[rng.below(5) as usize].into()),
        3..=5 => text(&(0..count).map(|_| PIECES[rng.below(20) as usize]).collect::<String>()),
        6 => Datum::List((0..count).map(|_| item()).collect()),
        7 => Datum::Map((0..count).map(|_| (item(), item())).collect()),
        _ => {
            let mut items: Vec<_> = (0..count).map(|_| item()).collect();
            items.sort_by_key(written);
            Datum::Set(items)
        }
    }
}

fn datum(form: &Form<'_>) -> Datum {
    match &form.what {
        Element::Nil => Datum::Nil,
        Element::Bool(it) => Datum::Bool(*it),
        Element::Int(it) => Datum::Int(*it),
        Element::Number(it) => Datum::Number(it.to_string()),
        Element::Text(it) => text(it),
        Element::List(items) => Datum::List(items.iter().map(datum).collect()),
        Element::Set(items) => Datum::Set(items.iter().map(datum).collect()),
        Element::Map(entries) => {
            Datum::Map(entries.iter().map(|(key, it)| (datum(key), datum(it))).collect())
        }
        other => panic!("no value is written as {other:?}"),
    }
}

#[test]
fn the_reader_returns_every_random_value_unchanged() {
    for seed in 0..3_000 {
        let value = random_value(&mut Rng::new(seed), 3);
        let text = written(&value);
        let forms = edn::read(&text).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(forms.iter().map(datum).collect::<Vec<_>>(), [value], "seed {seed}");
    }
}

fn operation(
    function: &str,
    key: Option<Datum>,
    argument: Option<Datum>,
    result: Option<Datum>,
) -> Operation {
    let (process, kind) = ("0".into(), Kind::named(function));
    Operation { process, function: function.into(), kind, key, argument, result, ..Operation::default() }
}

fn transaction(function: &str, value: Datum) -> Operation {
    let accesses = Some(vec![Access { function: function.into(), key: text("x"), value }]);
    Operation { accesses, ..operation("txn", None, None, None) }
}

/// Writes the log of one successful operation that lasts from 0 to `seconds`.
fn log(operation: Operation, seconds: f64, budget: &Budget<'_>) -> Result<String, Error> {
    let mut builder = Builder::default();
    let process = builder.process("0");
    builder.push(process, Kind::READ, NULL, NULL, NULL, Outcome::Ok, 0, Some(1));
    let history = &builder.finish().expect("one operation");
    let times = &Times { invoked: vec![0.0], completed: vec![seconds], nanoseconds: None };
    let text = Log { history, times, operations: &[operation], initial: None }.write(budget)?;
    Ok(String::from_utf8(text).expect("valid text stays valid"))
}

#[test]
fn events_follow_the_conventions_of_jepsen() {
    let list = |items: &[i64]| Some(Datum::List(items.iter().copied().map(Datum::Int).collect()));
    for (operation, invocation, completion) in [
        (
            operation("get", Some(text("x")), None, Some(Datum::Int(1))),
            ":f :get, :value [x nil], :time 0, :distlab {:key x}",
            ":ok, :process 0, :f :get, :value [x 1], :time 2, :distlab {:key x}",
        ),
        (
            operation("cas", None, list(&[1, 2]), Some(Datum::Bool(false))),
            r#":f :cas, :value [1 2], :time 0, :distlab {:client "0"}"#,
            r#":fail, :process 0, :f :cas, :value [1 2], :time 2, :distlab {:result false, :status ok, :client "0"}"#,
        ),
        (
            operation("transfer", None, list(&[1, 2, 5]), None),
            ":f :transfer, :value {:from 1, :to 2, :amount 5}, :time 0",
            ":ok, :process 0, :f :transfer, :value {:from 1, :to 2, :amount 5}, :time 2",
        ),
        (
            Operation { process: "ann".into(), reads_past: true, ..transaction("r", Datum::Int(1)) },
            ":f :txn, :value [[:r x nil]], :time 0, :distlab {:client ann, :past true}",
            ":ok, :process 0, :f :txn, :value [[:r x 1]], :time 2, :distlab {:client ann, :past true}",
        ),
    ] {
        let expected = format!(
            "{{:index 0, :type :invoke, :process 0, {invocation}}}\n{{:index 1, :type {completion}}}\n"
        );
        assert_eq!(log(operation, 2e-9, &Budget::default()), Ok(expected));
    }
}

#[test]
fn the_writer_refuses_exactly_the_nesting_that_the_reader_would() {
    let shapes: [fn(Datum) -> Operation; 5] = [
        |it| operation("write", None, Some(it), None),
        |it| operation("write", Some(it), None, None),
        |it| operation("add", None, None, Some(it)),
        |it| {
            operation("transfer", Some(text("x")), Some(Datum::List(vec![it, Datum::Nil, Datum::Nil])), None)
        },
        |it| transaction("w", it),
    ];
    let wrappers: [fn(Datum) -> Datum; 3] =
        [|it| Datum::List(vec![it]), |it| Datum::Set(vec![it]), |it| Datum::Map(vec![(Datum::Nil, it)])];
    for (shape, wrap) in shapes.into_iter().flat_map(|shape| wrappers.map(|wrap| (shape, wrap))) {
        let nested = |levels| (0..levels).fold(Datum::Int(777), |it, _| wrap(it));
        let write = |levels| log(shape(nested(levels)), 1.0, &Budget::default());
        assert_eq!(write(5 * MAX_DEPTH), Err(Error::TooDeep { row: 0 }));
        let deepest = (0..=MAX_DEPTH).rev().find_map(|levels| write(levels).ok()).expect("a flat value");
        assert!(jepsen::read(&deepest, &ReadOptions::default()).is_ok());
        assert!(edn::read(&deepest.replace("777", "[777]")).is_err());
    }
}

#[test]
fn huge_times_are_written_in_full_or_refused() {
    let write = |seconds| log(operation("read", None, None, None), seconds, &Budget::default());
    assert!(write(1e11).is_ok_and(|text| text.ends_with(":time 100000000000000000000}\n")));
    assert_eq!(write(1e300), Err(Error::TimeOverflow { row: 0, seconds: 1e300 }));
}

#[test]
fn the_writer_can_be_stopped_and_checks_its_columns() {
    let long = operation("write", None, Some(text(&"a".repeat(5_000))), None);
    assert_eq!(
        log(long.clone(), 1.0, &Budget { stop: &|| true, ..Budget::default() }),
        Err(Error::Exhausted)
    );
    let history = &Builder::default().finish().expect("an empty history");
    let log = Log { history, times: &Times::default(), operations: &[long], initial: None };
    assert_eq!(log.write(&Budget::default()), Err(Error::UnequalColumns));
}
