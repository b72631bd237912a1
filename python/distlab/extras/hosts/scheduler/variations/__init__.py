"""Makes hosts vary what real machines vary: the pieces of streams, the timing of loops and threads, and lookups."""

from .active import ActiveVariations
from .code_points import stop_watching

__all__ = ["ActiveVariations", "stop_watching"]
