//! The findings of a checker, and the verdict that follows from them.
use std::fmt::Display;

use distlab_check::consistency::Flaw;
use serde_json::Value;

/// The maximum number of examples in a list of the results, such as that of the wrong echoes.
pub(super) const MAX_EXAMPLES: usize = 48;

/// An anomaly with its explanation.
pub(super) struct Finding {
    /// The explanation, followed by one line for each operation involved.
    pub text: String,
    /// The indices of the records involved.
    pub blamed: Vec<usize>,
}

/// The findings of a checker.
#[derive(Default)]
pub(super) struct Report {
    /// The anomalies that make the test invalid.
    pub violations: Vec<Finding>,
    /// The anomalies that make the test invalid only in strict mode.
    pub tolerated: Vec<Finding>,
    /// Remarks that do not affect the verdict.
    pub warnings: Vec<String>,
    /// The reason why the check is inconclusive. A violation takes precedence.
    pub unknown: Option<String>,
    /// The statement of what was verified, which is shown only if the test is valid.
    pub summary: String,
    /// The figures of the checker, as a JSON object, or null if there are none.
    pub figures: Value,
}

impl Report {
    /// Turns the tolerated anomalies into violations or warnings. A history with such a warning lacks the
    /// guarantee of its workload, so the summary no longer states it.
    pub fn classify_tolerated(&mut self, is_strict: bool) {
        for Finding { text, blamed } in self.tolerated.drain(..) {
            if is_strict {
                let text = format!("{text}\nMaelstrom accepts this anomaly, and so does --lenient.");
                self.violations.push(Finding { text, blamed });
            } else {
                self.warnings.push(format!("{text}\nWithout --lenient, this anomaly makes a test invalid."));
                self.summary =
                    "The history has anomalies, but Maelstrom accepts them: see the warnings.".into();
            }
        }
    }

    /// Adds the findings of another checker, and returns that checker's figures with its verdict.
    pub fn merge(&mut self, mut other: Self) -> Value {
        other.figures["valid"] = other.valid();
        self.violations.extend(other.violations);
        self.warnings.extend(other.warnings);
        self.unknown = self.unknown.take().or(other.unknown);
        self.summary += &other.summary;
        other.figures
    }

    /// Returns the verdict: `true`, `false` or `"unknown"`.
    pub fn valid(&self) -> Value {
        match self.unknown {
            Some(_) if self.violations.is_empty() => "unknown".into(),
            _ => self.violations.is_empty().into(),
        }
    }

    /// Returns the explanation of the verdict.
    pub fn reason(&self) -> String {
        if self.violations.is_empty() {
            return self.unknown.as_ref().unwrap_or(&self.summary).clone();
        }
        self.violations.iter().map(|it| it.text.as_str()).collect::<Vec<_>>().join("\n")
    }

    /// Returns the indices of the records of all violations, in ascending order.
    pub fn blamed(&self) -> Vec<usize> {
        let mut blamed: Vec<_> = self.violations.iter().flat_map(|it| it.blamed.clone()).collect();
        blamed.sort_unstable();
        blamed.dedup();
        blamed
    }
}

/// Formats a number with a noun: `1 read`, `2 reads`.
pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Formats the first items of a list, and the number of the others.
pub(super) fn list(items: &[impl Display]) -> String {
    const MAX_ITEMS: usize = 8;
    let shown = items.iter().take(MAX_ITEMS).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match items.len().saturating_sub(MAX_ITEMS) {
        0 => shown,
        rest => format!("{shown} and {rest} more"),
    }
}

/// Formats data from a node for one line of a message, with a limited length and no control characters.
pub(super) fn excerpt(data: &dyn Display) -> String {
    printable(&data.to_string(), 200)
}

/// Returns the explanation of a consistency checker, which may quote data from a node, as one line. It omits
/// a leading name of the anomaly.
pub(super) fn reason_of(flaw: &Flaw) -> String {
    let rest = flaw.reason.strip_prefix(&flaw.anomaly).and_then(|rest| rest.strip_prefix([',', ':']));
    printable(rest.unwrap_or(&flaw.reason).trim_start(), 4000)
}

fn printable(text: &str, max_chars: usize) -> String {
    let mut chars = text.chars().map(|it| if it.is_control() { ' ' } else { it });
    let start: String = chars.by_ref().take(max_chars).collect();
    if chars.next().is_some() { start + "..." } else { start }
}
