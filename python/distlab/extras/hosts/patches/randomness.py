"""Replaces the sources of randomness: the generator behind the functions of ``random``, and the system's entropy.

The functions of ``random`` use ``incarnation.random``. ``os.urandom``, ``os.getrandom``, the seed of a new ``Random()``
and the names of temporary files come from ``incarnation.entropy``; ``SystemRandom``, ``secrets``, ``uuid4`` and numpy's
``default_rng()`` build on ``os.urandom``.
"""

from __future__ import annotations

import _random
import itertools
import operator
import os
import random
import tempfile
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from ..scheduler.current import outside_hosts, running
from .tools.redirect import redirect_attribute, redirect_builtin

if TYPE_CHECKING:
    from ..scheduler.incarnation import Incarnation

_shared: Any = vars(random)["_inst"]  # the functions of the module are methods of this object
_unrelated = random.Random()  # for finalizers, which the collector runs at any time


def install() -> None:
    """Install the patch."""
    _redirect_generator()
    redirect_builtin(os.urandom, _urandom)
    if hasattr(os, "getrandom"):
        real = redirect_builtin(
            os.getrandom, lambda incarnation, size, flags=0: _urandom(incarnation, len(real(size, flags)))
        )
    _redirect_temporary_names()


def _generator(incarnation: Incarnation) -> random.Random:
    return _unrelated if running.collecting else incarnation.random


def _entropy(incarnation: Incarnation) -> random.Random:
    return _unrelated if running.collecting else incarnation.entropy


def _urandom(incarnation: Incarnation, size: Any, /) -> bytes:
    if (size := operator.index(size)) < 0:
        raise ValueError("negative argument not allowed")
    return _entropy(incarnation).randbytes(size)


def _redirect_generator() -> None:
    """Redirect the primitives on which the methods of ``random.Random`` are built."""
    shared, state = _shared, running

    def own(incarnation: Incarnation | None, generator: Any) -> Any:
        return _generator(incarnation) if generator is shared and incarnation is not None else generator

    def seed(incarnation: Incarnation, generator: Any, value: Any = None, /) -> None:
        real_seed(own(incarnation, generator), _entropy(incarnation).getrandbits(128) if value is None else value)

    def set_spare(generator: Any, value: float | None) -> None:
        own(state.incarnation, generator).__dict__["gauss_next"] = value

    real_seed = redirect_attribute(_random.Random, "seed", seed)
    get = redirect_attribute(_random.Random, "getstate", lambda incarnation, it: get(own(incarnation, it)))
    put = redirect_attribute(
        _random.Random, "setstate", lambda incarnation, it, value: put(own(incarnation, it), value)
    )
    # gauss() computes two values at a time, and keeps the second one for its next call.
    spare = property(lambda generator: own(state.incarnation, generator).__dict__.get("gauss_next"), set_spare)
    random.Random.gauss_next = spare  # type: ignore[attr-defined]

    redirect_builtin(random.random, lambda incarnation: _generator(incarnation).random())
    redirect_builtin(random.getrandbits, lambda incarnation, bits, /: _generator(incarnation).getrandbits(bits))
    for name in ("random", "getrandbits"):  # each access to these methods would bind a new, real one
        setattr(shared, name, _shared_method(name))


def _shared_method(name: str) -> Callable[..., Any]:
    """Return a stand-in for a built-in method of the shared generator. A mock in the class still takes effect."""
    shared, cls, builtin, state = _shared, type(_shared), getattr(_random.Random, name), running

    def call(*arguments: Any) -> Any:
        method = getattr(cls, name)
        if method is builtin:
            incarnation = state.incarnation
            return method(shared if incarnation is None else _generator(incarnation), *arguments)
        return (method.__get__(shared, cls) if hasattr(type(method), "__get__") else method)(*arguments)

    return call


def _redirect_temporary_names() -> None:
    """Draw the first name that ``tempfile`` tries from the host's stream.

    That name may exist already, because a host sees real folders. The further ones are really
    random, so a collision has no effect on the stream.
    """
    sequence = vars(tempfile)["_RandomNameSequence"]

    def candidates(incarnation: Incarnation) -> Iterator[str]:
        return itertools.chain(["".join(_entropy(incarnation).choices(sequence.characters, k=8))], real_candidates())

    def real_name(_: Incarnation, names: object) -> Any:
        with outside_hosts():
            return real_next(names)

    real_candidates = redirect_attribute(tempfile, "_get_candidate_names", candidates)
    real_next = redirect_attribute(sequence, "__next__", real_name)
