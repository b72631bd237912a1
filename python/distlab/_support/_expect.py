"""Type checks for arguments that are optional or may have several types. They do not convert the values.

The functions in ``units`` check the range of a value of a single type, and convert it.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterable, Mapping
from numbers import Integral, Real
from typing import Any, NamedTuple

import numpy as np

from .. import units
from ..errors import ParameterError, ParameterTypeError


class Kind(NamedTuple):
    """A kind of value: the predicate that accepts it, and its name in error messages."""

    accepts: Callable[[Any], bool]
    description: str


NONE = Kind(lambda it: it is None, "None")
FLAG = Kind(lambda it: isinstance(it, bool | np.bool_), "True or False")
INTEGER = Kind(lambda it: isinstance(it, Integral) and not isinstance(it, bool), "an integer")
NUMBER = Kind(lambda it: isinstance(it, Real) and not isinstance(it, bool) and it == it, "a number")  # not NaN
TEXT = Kind(lambda it: isinstance(it, str), "text")
PATH = Kind(lambda it: isinstance(it, str | os.PathLike), "a path")
LIST = Kind(lambda it: isinstance(it, Iterable) and not isinstance(it, str | bytes), "a list")
MAPPING = Kind(lambda it: isinstance(it, Mapping), "a mapping")
CALLABLE = Kind(callable, "a callable")


def instance_of(cls: type) -> Kind:
    """Return the kind that accepts instances of ``cls``."""
    return Kind(lambda it: isinstance(it, cls), f"a {cls.__name__}")


def expect(*kinds: Kind, **arguments: Any) -> None:
    """Raise an error unless each argument is of one of the kinds. The keyword is the parameter that the error names.

    NaN and text with lone surrogates raise ``ParameterError``; other values raise ``ParameterTypeError``.

    Examples
    --------
    >>> expect(INTEGER, NONE, first=None, last="2")
    Traceback (most recent call last):
    ...
    distlab.ParameterTypeError: last: expected an integer or None, got '2'
    """
    for parameter, value in arguments.items():
        if not any(kind.accepts(value) for kind in kinds):
            *others, last = (kind.description for kind in kinds)
            error = ParameterError if isinstance(value, float) and math.isnan(value) else ParameterTypeError
            raise error(parameter, value, f"{', '.join(others)} or {last}" if others else last)
        if isinstance(value, str):
            units.text(value, parameter)
