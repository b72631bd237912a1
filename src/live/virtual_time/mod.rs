//! Runs programs in virtual time.
