"""Passes a fixed set of test values to every parameter of a call, and checks which of them are rejected.

A :class:`Call` holds a callable, valid arguments for it, and for each parameter the labels of the test values that are
valid too. Every other value must raise a distlab error that names the parameter.
"""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

import numpy as np

import distlab as dl

VALUES: dict[str, Any] = {
    "None": None,
    "text": "x",
    "empty text": "",
    "bytes": b"x",
    "-1": -1,
    "0": 0,
    "1": 1,
    "1.5": 1.5,
    "nan": float("nan"),
    "inf": float("inf"),
    "2**70": 2**70,
    "-2**70": -(2**70),
    "True": True,
    "list": [],
    "list of text": ["x"],
    "list of one": [[1]],
    "list of None": [None],
    "dict": {},
    "dict of None": {"x": None},
    "object": object(),
    "array of text": np.array("x"),
    "array of nan": np.array([np.nan]),
    "2-d array": np.zeros((2, 2), np.int64),
    "np.int64(-1)": np.int64(-1),
    "lone surrogate": "\ud800",
    "null": "\0",
}

#: The labels of the test values that are valid for common kinds of parameters.
COUNT = frozenset({"1"})
NUMBER = frozenset({"0", "1", "1.5"})
WHOLE = frozenset({"0", "1"})
SIGNED = frozenset({"0", "1", "-1", "np.int64(-1)"})
FLAG = frozenset({"True"})
OPTIONAL = frozenset({"None"})
NAME = frozenset({"text", "lone surrogate", "null"})
NOTHING: frozenset[str] = frozenset()
ANY = frozenset(VALUES)


@dataclass
class Call:
    """A callable (``who``), valid arguments for it (``right``), and the valid test values of each parameter."""

    who: Callable[..., Any]
    right: Mapping[str, Any]
    allowed: Mapping[str, frozenset[str]]
    name: str = ""
    #: For each parameter, other names that its error message may use, separated by spaces.
    named: Mapping[str, str] = field(default_factory=dict)
    #: Parameters that belong to the test's wrapper, and are not tested.
    hidden: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        self.name = self.name or getattr(self.who, "__qualname__", repr(self.who))

    def parameters(self) -> list[str]:
        """Return the names of all parameters that can be passed by keyword."""
        try:
            found = inspect.signature(self.who).parameters.values()
        except ValueError:
            return list(self.right)
        kinds = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
        names = dict.fromkeys([it.name for it in found if it.kind not in kinds] + list(self.right))
        return [it for it in names if it not in self.hidden]

    def complaints(self) -> list[str]:
        """Return a description of each test value that was wrongly accepted or wrongly rejected."""
        found = []
        for parameter in self.parameters():
            allowed = self.allowed.get(parameter, NOTHING)
            for label, value in VALUES.items():
                if wrong := self._try(parameter, value, label in allowed):
                    found.append(f"{self.name}({parameter}={label}): {wrong}")
        return found

    def _try(self, parameter: str, value: Any, is_valid: bool) -> str | None:
        try:
            with warnings.catch_warnings(action="ignore", category=dl.NoEffectWarning):  # it may need another option
                result = self.who(**{**self.right, parameter: value})
            if hasattr(result, "__next__"):
                list(result)
        except (dl.UnknownNode, dl.MissingKey) as error:
            return f"is valid, but raises {error!r}" if is_valid else None  # These name the value only.
        except dl.DistlabError as error:
            names = [parameter, *self.named.get(parameter, "").split()]
            if is_valid:
                return f"is valid, but raises {error!r}"
            if not any(it in str(error) for it in names):
                return f"does not name {parameter}: {error}"
        except OSError as error:
            return None if parameter == "path" else f"raises {error!r}"
        except BaseException as error:
            return f"raises {type(error).__name__}: {error}"
        else:
            if not is_valid:
                return "is not rejected"
        return None
