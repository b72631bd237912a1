"""The environment of a command, and the flags that restore it in another terminal."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from ....errors import ParameterError, ParameterTypeError
from ..environment import _DEFAULTS, fixed_environment
from ..go_build import Target

_SECRET = re.compile(r"TOKEN|SECRET|PASSW|CREDENTIAL|AUTH|KEY$", re.IGNORECASE)
_URL_WITH_PASSWORD = re.compile(r"://[^/\s]+@")


def checked_variables(env: object) -> dict[str, str]:
    """Validate the argument ``env``."""
    if not isinstance(env, Mapping) or not all(isinstance(text, str) for pair in env.items() for text in pair):
        raise ParameterTypeError("env", env, "a mapping of names to values, all as text")
    for name, value in env.items():
        if not (name.isascii() and name.isidentifier()) or "\0" in value:
            raise ParameterError("env", name, "a name of letters, digits and underscores, and a value without NUL")
    return dict(env)


def with_environments(
    targets: list[Target], given: dict[str, str], *, inherits: bool
) -> tuple[list[Target], dict[str, str]]:
    """Return the targets with their whole environments, and the variables that give the same without inheriting."""
    bases, named = [], dict(given)
    for target in targets:
        whole, taken = fixed_environment(target.command, target.cwd)
        base = _DEFAULTS | {name: value for name, value in whole.items() if name not in taken}
        java = whole.get("JAVA_TOOL_OPTIONS", "").removesuffix(taken.get("JAVA_TOOL_OPTIONS", "").rstrip())
        bases.append(base | {"JAVA_TOOL_OPTIONS": java.rstrip(), "PYTHONDONTWRITEBYTECODE": "1"})
        if inherits:
            named = {name: taken[name] for name in taken.keys() - {"TMPDIR", "PYTHONDONTWRITEBYTECODE"}} | named
    return [
        target._replace(environment=_merged(base, named) | target.environment)
        for target, base in zip(targets, bases, strict=True)
    ], named


def for_run(environment: dict[str, str], folder: Path) -> list[tuple[str, str]]:
    """Return the variables of a run with a temporary folder, which also gets the caches that would change the next."""
    defaults = {
        "TMPDIR": str(folder),
        "JAVA_TOOL_OPTIONS": f"-Djava.io.tmpdir={folder}",
        "TOX_ENV_DIR": str(folder),  # moves pytest's cache; unlike an option, it is harmless if the cache is disabled
        "HYPOTHESIS_STORAGE_DIRECTORY": f"{folder}/.hypothesis",
        "LSAN_OPTIONS": "detect_leaks=0",  # LeakSanitizer needs ptrace for itself
        "PYTHONFAULTHANDLER": "1",  # for the stacks in a deadlock
    }
    return sorted(_merged(defaults, environment).items())


def variable_flags(variables: Mapping[str, str]) -> list[str]:
    """Return the flags that set exactly these variables. Secrets are only named, since reports end up in CI's logs."""
    flags = ["--clean-env"]
    for name, value in sorted(variables.items()):
        flags += ["--env", name if _SECRET.search(name) or _URL_WITH_PASSWORD.search(value) else f"{name}={value}"]
    return flags


def _merged(base: dict[str, str], additions: dict[str, str]) -> dict[str, str]:
    """Override variables, but extend those that are lists of options."""
    lists = {"JAVA_TOOL_OPTIONS", "LSAN_OPTIONS"} & base.keys() & additions.keys()
    return base | additions | {name: f"{base[name]} {additions[name]}".strip() for name in lists}
