"""``python -m distlab`` is the same as the command ``distlab``."""

from .cli.commands import script

if __name__ == "__main__":
    raise SystemExit(script())
