"""Bundled sample data: real keys for ``sample_keys``, and the memory trace of a real program for ``sample_trace``."""
