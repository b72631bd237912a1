"""Support for code that users write: deterministic sets, warnings about mistakes, a watchdog, and digests."""
