//! Formats operations for messages.
use std::fmt::Write;

use distlab_sim::{Outcome, Value};

use super::{Access, History, Kind, NULL, number};

impl History {
    /// Formats an operation on one line: `alice: write(x, 1)`, `bob: read(x) -> 1`,
    /// `c: txn[r(x, 1) append(y, 2)]`.
    pub fn describe(&self, row: usize) -> String {
        format!("{}: {}", self.names.processes[self.process[row] as usize], self.describe_short(row))
    }

    /// Formats an operation without its process.
    pub fn describe_short(&self, row: usize) -> String {
        if self.kind[row] == Kind::TXN {
            return self.describe_txn(row);
        }
        let mut text = format!("{}(", self.names.kinds.name(self.kind[row]));
        let key = (self.key[row] != NULL).then(|| self.show_key(self.key[row]));
        let argument = (self.argument[row] != NULL).then(|| self.show(self.argument[row]));
        text.push_str(&key.into_iter().chain(argument).collect::<Vec<_>>().join(", "));
        text.push(')');
        match self.status[row] {
            Outcome::Ok if self.result[row] != NULL || self.returns_something(row) => {
                let _ = write!(text, " -> {}", self.show(self.result[row]));
            }
            Outcome::Ok => {}
            Outcome::Fail => text.push_str(" failed"),
            Outcome::Info => text.push_str(" unknown"),
        }
        text
    }

    /// Formats the key of an operation, or "the register" if it has none.
    pub(crate) fn show_object(&self, row: u32) -> String {
        match self.key[row as usize] {
            NULL => String::from("the register"),
            key => self.show_key(key),
        }
    }

    /// Formats a key. A text key such as "3" is quoted only if the history also contains the integer 3.
    fn show_key(&self, key: u32) -> String {
        let values = &self.names.values;
        match values.value(key) {
            Value::Text(text) if text.parse().is_ok_and(|it| values.number(&Value::Int(it)).is_none()) => {
                text.to_string()
            }
            _ => self.show(key),
        }
    }

    fn returns_something(&self, row: usize) -> bool {
        matches!(
            self.kind[row],
            Kind::READ
                | Kind::CAS
                | Kind::CONTAINS
                | Kind::DEQUEUE
                | Kind::POP
                | Kind::SWAP
                | Kind::SCAN
                | Kind::HOLDER
                | Kind::PEEK
        )
    }

    fn describe_txn(&self, row: usize) -> String {
        let mut text = String::from("txn[");
        for (i, (key, access)) in self.accesses.of(row).enumerate() {
            let space = if i > 0 { " " } else { "" };
            let _ = write!(text, "{space}{}", self.describe_access(key, access));
        }
        text.push(']');
        text.push_str(match self.status[row] {
            Outcome::Ok => "",
            Outcome::Fail => " aborted",
            Outcome::Info => " unknown",
        });
        text
    }

    /// Formats one access of a transaction: `r(x, 1)`, `w(x, 2)`, `append(x, 3)`, `r(x, [1, 2])`.
    pub fn describe_access(&self, key: u32, access: Access) -> String {
        let key = self.show(key);
        match access {
            Access::Read(value) => format!("r({key}, {})", self.show(value)),
            Access::ReadUnknown => format!("r({key}, ?)"),
            Access::Write(value) => format!("w({key}, {})", self.show(value)),
            Access::Append(value) => format!("append({key}, {})", self.show(value)),
            Access::ReadList(list) => {
                let elements: Vec<_> = self.accesses.list(list).iter().map(|it| self.show(*it)).collect();
                format!("r({key}, [{}])", elements.join(", "))
            }
        }
    }

    /// Returns the name by which explanations refer to an operation or a transaction. This is the name of its
    /// process, followed by its row unless the process has no other operation: `c3#17` is row 17. A process
    /// whose name is a number always gets the row, because a bare number would look like a row or a value.
    pub fn transaction_name(&self, row: u32) -> String {
        let process = self.process[row as usize];
        let name = &self.names.processes[process as usize];
        // The nearest rows come first, since the other operations of a process usually are among them.
        let is_own = |other: Option<usize>| other.and_then(|other| self.process.get(other)) == Some(&process);
        let row = row as usize;
        let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
        match is_number || (1..self.len()).any(|gap| is_own(row.checked_sub(gap)) || is_own(Some(row + gap)))
        {
            true => format!("{name}#{row}"),
            false => name.to_string(),
        }
    }

    /// Formats an operation with its name, for an explanation: `alice#3: write(x, 1)`.
    pub(crate) fn cite(&self, row: usize) -> String {
        format!("{}: {}", self.transaction_name(row as u32), self.describe_short(row))
    }

    /// Returns `true` if an operation certainly had no effect: it failed, or it was refused.
    pub(crate) fn had_no_effect(&self, row: usize) -> bool {
        match self.status[row] {
            Outcome::Ok if matches!(self.kind[row], Kind::CAS | Kind::ACQUIRE | Kind::RELEASE) => {
                *self.names.values.value(self.result[row]) == Value::Bool(false)
            }
            status => status == Outcome::Fail,
        }
    }

    /// Formats the value with this ID. Most strings have no quotes, like `x` in `read(x)`.
    pub fn show(&self, value: u32) -> String {
        number::format(self.names.values.value(value))
    }

    /// Like [`type_hint_of`](Self::type_hint_of), for the value with this ID.
    pub(crate) fn type_hint(&self, value: u32) -> String {
        self.type_hint_of(self.names.values.value(value))
    }

    /// Returns a remark in parentheses if `value` is not text but the history contains text that prints the
    /// same, and otherwise an empty string. This points out a client that forgets a conversion, and so writes
    /// "3" but reads 3.
    pub(crate) fn type_hint_of(&self, value: &Value) -> String {
        let text = Value::from(&*number::format(value));
        if text == *value || self.names.values.number(&text).is_none() {
            return String::new();
        }
        format!(" (the text {text} is a different value)")
    }
}
