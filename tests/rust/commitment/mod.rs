//! Commitment in two phases and in three.
mod three_phase_commit;
mod two_phase_commit;
