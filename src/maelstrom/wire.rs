//! The wire format: one JSON message per line.
