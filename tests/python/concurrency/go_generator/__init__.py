"""A seeded generator of well-typed, terminating and deterministic Go programs.

The programs avoid what the Go specification leaves open:

- Expressions never assign and never panic, so only the order of their calls is visible. Templates cause the panics.
- A slice that ``append`` has reallocated is clipped to its length, because its capacity is unspecified.
- A float is clamped before it is converted to an integer, and each product is rounded, which rules out fused operations.
- No output depends on an address, the order of a map, the scheduler or the clock.
"""

from .cases import Case, generate, outputs_of_cases, program

__all__ = ["Case", "generate", "outputs_of_cases", "program"]
