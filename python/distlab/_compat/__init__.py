"""Versioned pickles, and the migrations that upgrade stored data."""
