"""Validates the arguments of ``Processes`` before any process starts."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping, Sequence
from numbers import Integral
from pathlib import Path
from typing import Any

import numpy as np

from ... import units
from ..._core import Router
from ..._support._platform import process_refusal
from ...errors import LiveError, ParameterError, ParameterTypeError
from .command import Command, resolve_command
from .workload import Settings

__all__ = ["check_arguments", "checked_clock", "checked_nodes", "prepared_folder", "request_json"]

MAX_NODES = 1_000
SERVICES = ("lin-kv", "lin-tso", "seq-kv", "lww-kv")


def check_arguments(command: Command, nodes: int | Sequence[str], clock: str, workload_name: str, **flags: Any) -> None:
    """Raise the error that ``Processes`` or its ``workload`` would raise for these arguments, but start nothing."""
    Settings.of(workload_name, flags, len(checked_nodes(nodes)))
    checked_clock(clock)
    resolve_command(command)


def checked_nodes(nodes: int | Sequence[str]) -> list[str]:
    """Return the names of the nodes, which are also the names of their files."""
    if isinstance(nodes, Integral):
        units.count(nodes, "nodes", most=MAX_NODES)
    names = units.names(nodes, "nodes")
    units.count(len(names), "nodes", most=MAX_NODES)
    for name in names:
        if not re.fullmatch(r"\w[\w.:@-]{0,59}", name):
            raise ParameterError("nodes", name, "a letter or digit, then up to 59 letters, digits and '_.:@-'")
        if name in SERVICES or re.fullmatch(r"c[0-9]+", name):
            allowed = f"names other than those of clients (c0, c1, ...) and services ({', '.join(SERVICES)})"
            raise ParameterError("nodes", name, allowed)
    return names


def checked_clock(clock: str) -> str:
    """Return the name of a clock that works on this machine."""
    if refusal := process_refusal("processes need"):
        raise LiveError(refusal)
    clock = units.choice(clock, "clock", ("real", "virtual"))
    if clock == "virtual" and (problem := Router.virtual_clock_problem()):
        raise ParameterError("clock", clock, "'real'", f"'virtual' is not available here: {problem}")
    return clock


def prepared_folder(folder: str | os.PathLike[str]) -> Path:
    """Create the folder of a run, and return its absolute path."""
    path = units.path(folder, "folder").absolute()
    try:
        path.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ParameterError("folder", folder, f"a folder that can be created ({error.strerror})") from None
    if any(path.glob("node-logs/*.log")):  # the checkers assume that the nodes start without data
        raise ParameterError("folder", folder, "a folder without the files of an earlier run")
    return path


def request_json(body: Any) -> str:
    """Return the body of a request as JSON."""
    allowed = "a mapping of JSON data with a 'type', such as {'type': 'read', 'key': 1}"
    if not isinstance(body, Mapping):
        raise ParameterTypeError("body", body, allowed)
    if not isinstance(body.get("type"), str):
        raise ParameterError("body", body, allowed)
    if "msg_id" in body:
        raise ParameterError("body", body, "a body without 'msg_id', which the client adds")
    try:
        return json.dumps(dict(body), allow_nan=False, separators=(",", ":"), default=_from_numpy)
    except (TypeError, ValueError, RecursionError) as error:
        raise ParameterError("body", body, allowed, f"it cannot be written as JSON: {error}") from None


def _from_numpy(value: Any) -> Any:
    if not isinstance(value, np.generic | np.ndarray):
        raise TypeError(f"JSON has no {type(value).__name__}")
    return value.tolist()
