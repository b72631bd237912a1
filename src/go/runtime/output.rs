//! The standard output of a program, with the time and goroutine of each write.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// Everything that was printed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    /// The complete output. Bytes that are not valid UTF-8 appear as U+FFFD.
    pub text: String,
    /// One entry for each print call, in order.
    pub parts: Vec<Printed>,
    /// The first bytes of a character that a later write may complete. `text` ends with U+FFFD for them.
    #[serde(default)]
    pub(super) unfinished: Vec<u8>,
}

/// The output of one print call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Printed {
    /// The time of the call, in nanoseconds.
    pub time: Time,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// The byte offset in [`Output::text`] at which this part ends.
    pub end: u64,
}

impl Output {
    pub(super) fn print(&mut self, time: Time, goroutine: u32, bytes: &[u8]) {
        let mut joined = std::mem::take(&mut self.unfinished);
        let bytes = if joined.is_empty() {
            bytes
        } else {
            // The character now belongs to this write.
            self.text.pop();
            let end = self.text.len() as u64;
            self.parts.iter_mut().rev().take_while(|it| it.end > end).for_each(|it| it.end = end);
            joined.extend(bytes);
            &joined
        };
        self.text.push_str(&String::from_utf8_lossy(bytes));
        let last = bytes[bytes.len().saturating_sub(3)..].utf8_chunks().last();
        let tail = last.map_or(&[][..], |it| it.invalid());
        if str::from_utf8(tail).is_err_and(|it| it.error_len().is_none()) {
            self.unfinished = tail.to_vec();
        }
        self.parts.push(Printed { time, goroutine, end: self.text.len() as u64 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn character_may_be_printed_in_pieces() {
        let mut output = Output::default();
        output.print(0, 1, b"a\xff\xe2");
        assert_eq!(output.text, "a\u{fffd}\u{fffd}");
        output.print(0, 1, b"\x82");
        output.print(0, 1, b"\xac!");
        assert_eq!(output.text, "a\u{fffd}€!");
        assert_eq!(output.parts.iter().map(|it| it.end).collect::<Vec<_>>(), [4, 4, 8]);
    }
}
