//! Two-phase and three-phase commit.
mod three_phase_commit;
mod two_phase_commit;
