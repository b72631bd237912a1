//! The standard output of a program, with the time and goroutine of each write.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// Everything that was printed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    /// The complete output.
    pub text: String,
    /// One entry for each print call, in order.
    pub parts: Vec<Printed>,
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
    pub(super) fn print(&mut self, time: Time, goroutine: u32, text: &str) {
        self.text.push_str(text);
        self.parts.push(Printed { time, goroutine, end: self.text.len() as u64 });
    }
}
