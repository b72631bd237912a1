//! What a program prints, by whom and when.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// Everything that was printed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    /// The text.
    pub text: String,
    /// Its parts, in order.
    pub parts: Vec<Printed>,
}

/// What one statement printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Printed {
    /// When, in nanoseconds.
    pub time: Time,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// Where it ends in the text, in bytes.
    pub end: u64,
}

impl Output {
    pub(super) fn print(&mut self, time: Time, goroutine: u32, text: &str) {
        self.text.push_str(text);
        self.parts.push(Printed { time, goroutine, end: self.text.len() as u64 });
    }
}
