//! The key-value stores and the timestamp oracle that nodes can call.
