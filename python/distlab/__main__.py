"""``python -m distlab`` is the same as the command ``distlab``."""

from typing import Any

from .cli.commands import main, script

_DEMO = ("CRASH", "END", "FAULT_SECONDS", "PARTITION", "POWER_FAILURE", "draw", "experiment", "report")
"""The names of the demo, which released programs import from this module."""

__all__ = ["main"]
__all__ += _DEMO


def __getattr__(name: str) -> Any:
    if name not in _DEMO:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from .cli import demo

    return getattr(demo, name)


if __name__ == "__main__":
    raise SystemExit(script())
