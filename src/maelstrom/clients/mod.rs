//! The clients of a workload, as a state machine.
