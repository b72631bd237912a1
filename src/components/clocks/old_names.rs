//! Former names of public methods, kept so that existing callers compile.

use super::{Discipline, Software};

#[doc(hidden)]
impl Software {
    pub fn aim(&mut self, reading: i64, ahead: i64, discipline: Discipline) -> bool {
        self.correct(reading, ahead, discipline)
    }

    pub fn left(&self, reading: i64) -> i64 {
        self.remaining(reading)
    }
}
