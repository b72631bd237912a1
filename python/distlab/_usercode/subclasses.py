"""The methods that a user's subclass of a cluster cannot have, because they would not change its runs."""

from __future__ import annotations

import inspect

from .._keys import is_own
from ..errors import ParameterTypeError
from ..errors._overrides import public_methods, refuse_overrides

HANDLERS = ("on_start", "on_message", "on_timer", "on_call", "on_down")

_BYPASSED = {"status", "state", "up", "call", "inject", "deliver", "fire", "drop", "duplicate"}
"""The methods of every cluster, besides its faults, whose work plans, workloads and checks do without them."""

_HONOURED = {"client", "clients", "plot_timeline", "plot_layout", "plot_request"}
"""The methods of systems that stand for no rule."""

_OWN_NODES = "write the protocol as a subclass of distlab.Node, and run it with distlab.Cluster.of([...])"


def check_subclass(cls: type, base: type, faults: type) -> None:
    """Refuse a node's handlers, and overrides of a system's rules.

    ``base`` is the class of every cluster, and ``faults`` the one that gives it the methods for faults.
    """
    for name in HANDLERS:
        if hasattr(cls, name):
            problem = f"a cluster is no node, so this handler would never be called. To handle messages, {_OWN_NODES}"
            raise ParameterTypeError(f"{cls.__name__}.{name}", getattr(cls, name), "no handler", problem)
    _refuse_options_as_attributes(cls)
    of_system = public_methods(cls) - public_methods(base) - _HONOURED
    refuse_overrides(cls, of_system, f"Change a rule by an option of the constructor (see its help), or {_OWN_NODES}")
    way = "To run your own code at a time, use cluster.at(time).do(function); after each step, cluster.watch(...)"
    refuse_overrides(cls, _BYPASSED | public_methods(faults), way)


def _refuse_options_as_attributes(cls: type) -> None:
    """Refuse an attribute or a new method with the name of an option, unless the user's own constructor may read it."""
    if not is_own(constructor := next(base for base in cls.__mro__ if "__init__" in vars(base))):
        return
    for name in inspect.signature(constructor).parameters:
        value = vars(cls).get(name)
        is_override = (callable(value) or inspect.isdatadescriptor(value)) and hasattr(constructor, name)
        if value is not None and not is_override:
            problem = f"a method or class attribute sets no option. Pass {name}= to the constructor"
            raise ParameterTypeError(f"{cls.__name__}.{name}", value, "an argument of the constructor", problem)
