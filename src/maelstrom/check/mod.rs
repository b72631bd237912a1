//! Checks the history of a test, and computes its statistics.
