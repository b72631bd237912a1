"""Builds the programs of ``go test`` and ``go run`` outside the tracer, with seeded yields in Go's runtime."""

from .targets import Target, build

__all__ = ["Target", "build"]
