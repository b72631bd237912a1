//! Converts requests and responses to the operations of a history.
