"""Replaces the sources of randomness: the generator behind the functions of ``random``, and the system's entropy.

The functions of ``random`` use ``life.random``. ``os.urandom``, ``os.getrandom``, the seed of a new ``Random()`` and
the names of temporary files come from ``life.entropy``; ``SystemRandom``, ``secrets``, ``uuid4`` and numpy's
``default_rng()`` build on ``os.urandom``. ``os.getpid`` is replaced too, because programs use it to make names unique.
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

from ..current import outside_hosts, running
from .redirect import redirect_attribute, redirect_builtin

if TYPE_CHECKING:
    from ..life import Life

_FIRST_PID = 2**22  # above the numbers of all real processes
_PIDS_PER_HOST = 1000

_shared: Any = vars(random)["_inst"]  # the functions of the module are methods of this object
_unrelated = random.Random()  # for finalizers, which the collector runs at any time


def install() -> None:
    """Install the patch."""
    _redirect_generator()
    redirect_builtin(os.urandom, _urandom)
    if hasattr(os, "getrandom"):
        real = redirect_builtin(os.getrandom, lambda life, size, flags=0: _urandom(life, len(real(size, flags))))
    redirect_builtin(os.getpid, lambda life: _FIRST_PID + (life.host.ip & 0xFFFF) * _PIDS_PER_HOST + life.number)
    _redirect_temporary_names()


def _generator(life: Life) -> random.Random:
    return _unrelated if running.collecting else life.random


def _entropy(life: Life) -> random.Random:
    return _unrelated if running.collecting else life.entropy


def _urandom(life: Life, size: Any, /) -> bytes:
    if (size := operator.index(size)) < 0:
        raise ValueError("negative argument not allowed")
    return _entropy(life).randbytes(size)


def _redirect_generator() -> None:
    """Redirect the primitives on which the methods of ``random.Random`` are built."""
    shared, state = _shared, running

    def own(life: Life | None, generator: Any) -> Any:
        return _generator(life) if generator is shared and life is not None else generator

    def seed(life: Life, generator: Any, value: Any = None, /) -> None:
        real_seed(own(life, generator), _entropy(life).getrandbits(128) if value is None else value)

    def set_spare(generator: Any, value: float | None) -> None:
        own(state.life, generator).__dict__["gauss_next"] = value

    real_seed = redirect_attribute(_random.Random, "seed", seed)
    get = redirect_attribute(_random.Random, "getstate", lambda life, it: get(own(life, it)))
    put = redirect_attribute(_random.Random, "setstate", lambda life, it, value: put(own(life, it), value))
    # gauss() computes two values at a time, and keeps the second one for its next call.
    spare = property(lambda generator: own(state.life, generator).__dict__.get("gauss_next"), set_spare)
    random.Random.gauss_next = spare  # type: ignore[attr-defined]

    redirect_builtin(random.random, lambda life: _generator(life).random())
    redirect_builtin(random.getrandbits, lambda life, bits, /: _generator(life).getrandbits(bits))
    for name in ("random", "getrandbits"):  # each access to these methods would bind a new, real one
        setattr(shared, name, _shared_method(name))


def _shared_method(name: str) -> Callable[..., Any]:
    """Return a stand-in for a built-in method of the shared generator. A mock in the class still takes effect."""
    shared, cls, builtin, state = _shared, type(_shared), getattr(_random.Random, name), running

    def call(*arguments: Any) -> Any:
        method = getattr(cls, name)
        if method is builtin:
            life = state.life
            return method(shared if life is None else _generator(life), *arguments)
        return (method.__get__(shared, cls) if hasattr(type(method), "__get__") else method)(*arguments)

    return call


def _redirect_temporary_names() -> None:
    """Draw the first name that ``tempfile`` tries from the host's stream.

    That name may exist already, because folders are real and shared with other runs. The further ones are really
    random, so a collision has no effect on the stream.
    """
    sequence = vars(tempfile)["_RandomNameSequence"]

    def candidates(life: Life) -> Iterator[str]:
        return itertools.chain(["".join(_entropy(life).choices(sequence.characters, k=8))], real_candidates())

    def real_name(_: Life, names: object) -> Any:
        with outside_hosts():
            return real_next(names)

    real_candidates = redirect_attribute(tempfile, "_get_candidate_names", candidates)
    real_next = redirect_attribute(sequence, "__next__", real_name)
