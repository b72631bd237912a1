//! Tests of the wire format, against a full JSON parser and a plain split.
use distlab_sim::{Purpose, Rng};
use serde_json::{Value, json};

use super::*;

fn below(rng: &mut Rng, bound: usize) -> usize {
    rng.below(bound as u64) as usize
}

#[test]
fn a_written_message_parses_to_the_same_names_and_body_text() {
    let body = r#"{ "z":1.50, "a":123456789012345678901234567890, "x":{"type":"inner"}, "type":"\u00e9" }"#;
    let mut line = Vec::new();
    write(&mut line, u64::MAX, "a\"\n", "é\\", body);
    assert_eq!(line.iter().position(|&byte| byte == b'\n'), Some(line.len() - 1));
    assert_eq!(
        parse(&line),
        Ok(Envelope { src: "a\"\n".into(), dest: "é\\".into(), kind: "é".into(), body })
    );
    assert_eq!(serde_json::from_slice::<Value>(&line).unwrap()["id"], u64::MAX);
}

#[test]
fn an_error_shows_the_line_and_the_reason() {
    let cases: [(&[u8], &str); 9] = [
        (b" \r", "It is empty"),
        (b"\x1b[2Jready", "\\u{1b}[2Jready\nIt is not a JSON object"),
        (b"{\xff}", "not valid UTF-8"),
        (b"{'src': 'a'}", "not valid JSON: key must be a string"),
        (br#"{"src":"a","dest":"b","body":{}}{}"#, "trailing characters"),
        (br#"{"src":null,"dest":"b","body":{}}"#, r#"a string as "src""#),
        (br#"{"src":"a","body":{}}"#, r#"a string as "dest""#),
        (br#"{"src":"a","dest":"b","body":[]}"#, r#"an object as "body""#),
        (br#"{"src":"a","dest":"b","body":{},"msg_id":1}"#, r#"the field "msg_id""#),
    ];
    for (line, expected) in cases {
        let text = parse(line).unwrap_err().to_string();
        assert!(text.contains(expected), "{text}");
    }
    let long = format!(r#"{{"{}":1}}"#, "é".repeat(10_000));
    assert!(parse(long.as_bytes()).unwrap_err().to_string().len() < 1000);
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let body = format!(r#"{{"a":{}{}}}"#, "[".repeat(100_000), "]".repeat(100_000));
    let line = format!(r#"{{"src":"a","dest":"b","body":{body}}}"#);
    assert!(parse(line.as_bytes()).unwrap().body == body);
}

/// Returns the source, destination, kind and body of a decoded message.
fn reference(message: &Value) -> Option<Value> {
    let known = message.as_object()?.keys().all(|key| ["src", "dest", "body", "id"].contains(&key.as_str()));
    let body = if message.get("body")?.is_null() { json!({}) } else { message["body"].clone() };
    let kind = body["type"].as_str().unwrap_or("message");
    let (src, dest) = (message["src"].as_str()?, message["dest"].as_str()?);
    (known && body.is_object()).then(|| json!([src, dest, kind, body]))
}

#[test]
fn mutated_lines_parse_as_with_a_full_parser() {
    let lines = [
        r#"{"src":"n1","dest":"c2","body":{"type":"read_ok","value":[1,{"type":null}],"text":"a\"é"}}"#,
        r#" {"id":3, "body": {"type":"a", "t\u0079pe":7}, "\u0073rc":"\n", "dest":"a", "dest":""} "#,
        r#"{"src":"a","dest":"b","body": null }"#,
    ];
    let alphabet = b"{}[]\",:\\ \r\0\xffn1-.";
    let mut accepted = 0;
    for seed in 0..10_000 {
        let rng = &mut Rng::stream(seed, Purpose::Node, 0, 0);
        let mut line = lines[below(rng, lines.len())].as_bytes().to_vec();
        for _ in 0..below(rng, 4) {
            let start = below(rng, line.len());
            let end = line.len().min(start + below(rng, 4));
            line.splice(start..end, alphabet.get(below(rng, 2 * alphabet.len())).copied());
        }
        let expected = serde_json::from_slice(&line).ok().and_then(|message| reference(&message));
        let actual = parse(&line)
            .ok()
            .map(|it| json!([it.src, it.dest, it.kind, serde_json::from_str::<Value>(it.body).unwrap()]));
        assert_eq!(actual, expected, "seed {seed}: {}", line.escape_ascii());
        accepted += usize::from(actual.is_some());
    }
    assert!((3000..7000).contains(&accepted), "{accepted}");
}

#[test]
fn lines_do_not_depend_on_how_the_bytes_arrive() {
    for seed in 0..300 {
        let rng = &mut Rng::stream(seed, Purpose::Node, 0, 0);
        let bytes: Vec<u8> = (0..below(rng, 300)).map(|_| b"\n\rabc\xff"[below(rng, 6)]).collect();
        let (mut lines, mut actual) = (Lines::default(), Vec::new());
        for piece in bytes.chunks(1 + below(rng, 20)) {
            lines.push(piece);
            for _ in 0..below(rng, 5) {
                actual.extend(lines.next_line().unwrap().map(<[u8]>::to_vec));
            }
        }
        while let Some(line) = lines.next_line().unwrap() {
            actual.push(line.to_vec());
        }
        actual.push(lines.rest().to_vec());
        assert_eq!(actual, bytes.split(|&byte| byte == b'\n').collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn the_length_limit_is_exact_and_needs_no_newline() {
    for (last, expected) in [(b"\n", Some(Some(MAX_LINE_BYTES))), (b"x", None)] {
        let mut lines = Lines::default();
        for _ in 0..MAX_LINE_BYTES / 4096 {
            lines.push(&[b'x'; 4096]);
            assert_eq!(lines.next_line(), Ok(None));
        }
        lines.push(last);
        assert_eq!(lines.next_line().ok().map(|line| line.map(<[u8]>::len)), expected);
    }
}

#[test]
fn only_integers_beyond_64_bits_are_quoted() {
    let large = ["18446744073709551616", "-9223372036854775809"];
    let others = [
        "18446744073709551615",
        "-9223372036854775808",
        "0.18446744073709551616",
        "18446744073709551616e-3",
        r#""é\" 18446744073709551616""#,
        r#""\\""#,
        "true",
    ];
    let values = [&large[..], &others].concat();
    for seed in 0..500 {
        let rng = &mut Rng::stream(seed, Purpose::Node, 0, 0);
        let items = [(); 4].map(|()| values[below(rng, values.len())]);
        let quoted = items.map(|it| if large.contains(&it) { format!("{it:?}") } else { it.into() });
        let expected = (quoted != items).then(|| format!("[{}]", quoted.join(",")));
        assert_eq!(quote_large_integers(&format!("[{}]", items.join(","))), expected, "seed {seed}");
    }
}
