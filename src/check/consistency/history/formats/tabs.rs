//! Reads Jepsen's `history.txt` and its log file. Each event is a line with the process, type, function and
//! value, separated by tabs.
//!
//! ```text
//! 0  :invoke  :write  3
//! 0  :ok  :write  3
//! INFO  jepsen.util - 1  :fail  :read  :timed-out
//! ```
//!
//! In a log file, all other lines are skipped.
use super::edn::{Element, Form, Reader};
use super::{Fault, ParseError};

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// If `line` is an event, returns the text before its first tab, its process, and the byte offset of its
/// type.
fn event(line: &str) -> Option<(&str, &str, usize)> {
    let (before, rest) = line.split_once('\t')?;
    let kind = rest.split('\t').next()?;
    let process = before.split_whitespace().next_back()?;
    TYPES.contains(&kind).then_some((before, process, before.len() + 1))
}

/// Returns `true` if `text` is in this format rather than in EDN.
pub(super) fn is_table(text: &str) -> bool {
    let first = text.trim_start_matches(|it: char| it.is_whitespace() || it == '\u{feff}');
    !first.starts_with(['{', '[', '(']) && text.lines().any(|line| event(line).is_some())
}

/// Passes each event to `on_event`, as the map that would represent it in `history.edn`.
pub(super) fn read(
    text: &str,
    mut on_event: impl FnMut(&Form<'_>) -> Result<(), Fault>,
) -> Result<(), ParseError> {
    let (mut at, mut is_log) = (0, None);
    for line in text.split_inclusive('\n') {
        let begin = at;
        at += line.len();
        let bare = line.trim_end();
        let Some((before, process, columns)) = event(bare) else {
            if bare.is_empty() || is_log.unwrap_or(true) {
                continue;
            }
            let problem =
                "expected process, type, function and value, separated by tabs: 0, :invoke, :read, nil";
            return Err(ParseError::at(text, begin, problem));
        };
        is_log.get_or_insert(before.trim() != process);
        let end = begin + bare.len();
        let word = |name: &'static str| Form { at: begin, what: Element::Keyword(name.into()) };
        let mut pairs = Vec::with_capacity(4);
        if let Some(process) = Reader::new(process).next()? {
            pairs.push((word("process"), Form { at: begin, what: process.what }));
        }
        let mut reader = Reader::from(&text[..end], begin + columns);
        for name in ["type", "f", "value"] {
            if let Some(form) = reader.next()? {
                pairs.push((word(name), form));
            }
        }
        on_event(&Form { at: begin, what: Element::Map(pairs) }).map_err(|fault| fault.in_text(text))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::jepsen::{self, ReadOptions};

    fn described(text: &str) -> Vec<String> {
        let history = jepsen::read(text, &ReadOptions::default()).unwrap().history;
        (0..history.len()).map(|row| history.describe(row)).collect()
    }

    #[test]
    fn table_and_log_give_the_same_history() {
        let wanted = ["0: write(3)", "1: read() failed", "2: cas([3, 4]) unknown"];
        let table = "0\t:invoke\t:write\t3\n1\t:invoke\t:read\tnil\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t3\r\n\
                     1\t:fail\t:read\t:timed-out\n2\t:invoke\t:cas\t[3 4]\n2\t:info\t:cas\t[3 4]\tindeterminate: timeout\n";
        assert_eq!(described(table), wanted);
        let log: String =
            table.lines().map(|line| format!("INFO  jepsen.util - {line}\nINFO  other words\n")).collect();
        assert_eq!(described(&log), wanted);
    }

    #[test]
    fn invalid_line_is_reported_with_its_location() {
        let error =
            jepsen::read("0\t:invoke\t:read\tnil\n0\t:OK\t:read\t1", &ReadOptions::default()).unwrap_err();
        assert!(error.to_string().starts_with("line 2, column 1"), "{error}");
        let error =
            jepsen::read("0\t:invoke\t:write\t[1\n0\t:ok\t:write\t1", &ReadOptions::default()).unwrap_err();
        assert!(error.to_string().starts_with("line 1, column 18"), "{error}");
    }
}
