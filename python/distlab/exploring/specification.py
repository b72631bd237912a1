"""Specifications written in Python, for model checking: states, actions and properties."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from functools import partial
from typing import Any, ClassVar, TypeVar

from .._support._expect import FLAG, LIST, TEXT, expect
from .._usercode.set_warnings import look_at
from .._usercode.sorted_sets import sorted_elements
from ..errors import ParameterError, ParameterTypeError, SpecError, StepImpossible
from ..errors._tla import with_tla_advice

__all__ = ["Spec"]

_CLAIM = "__distlab_claim__"
_Predicate = TypeVar("_Predicate", bound=Callable[..., object])


def _marked(predicate: _Predicate, claim: str) -> _Predicate:
    """Mark a predicate as a property of the given kind, and return it."""
    if not callable(predicate):
        raise ParameterTypeError("predicate", predicate, "a method (self, state)")
    setattr(predicate, _CLAIM, claim)
    return predicate


class Spec:
    """The base class of specifications written in Python, in the sense of TLA+.

    A specification defines the initial states of a system (:meth:`init`), and for every state the possible actions
    (:meth:`actions`). It has no nodes or messages unless you model them in the state. Properties are methods with the
    decorators :meth:`always`, :meth:`sometimes` and :meth:`eventually`, or a mapping ``invariants`` of names to
    predicates.

    A state is an immutable value: a number, a string, an Enum member, or a tuple, frozenset or frozen dataclass of such
    values. States with equal content are the same state.

    Files in TLA+ cannot be read. The guide "Model checking" shows how to translate one.

    Attributes
    ----------
    invariants : mapping of str to callable, or callable
        Further properties that must hold in every state. It may also be a method: ``invariants(self)`` returns the
        mapping, and ``invariants(self, state)`` returns a bool, or a mapping of names to bools.
    unfair : collection of str
        Kinds of actions that need never happen, such as crashes and losses. All others are weakly fair: if they stay
        enabled forever, they are eventually taken. This affects only ``eventually`` properties.

    Examples
    --------
    >>> import distlab as dl
    >>> class Jugs(dl.Spec):
    ...     '''Four litres, with jugs of three and five.'''
    ...     def init(self):
    ...         return 0, 0
    ...     def actions(self, state):
    ...         three, five = state
    ...         yield "fill 3", (3, five)
    ...         yield "fill 5", (three, 5)
    ...         yield "empty 3", (0, five)
    ...         yield "empty 5", (three, 0)
    ...         moved = min(three, 5 - five)
    ...         yield "3 into 5", (three - moved, five + moved)
    ...         moved = min(five, 3 - three)
    ...         yield "5 into 3", (three + moved, five - moved)
    ...     @dl.Spec.always
    ...     def never_four(self, state):
    ...         return state[1] != 4
    >>> dl.explore(Jugs()).violation.actions
    ['fill 5', '5 into 3', 'empty 3', '5 into 3', 'fill 5', '5 into 3']
    """

    invariants: ClassVar[Any] = {}
    unfair: ClassVar[Iterable[str]] = ()

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        # This does what would happen without it, except for the advice to those who pass a .tla file.
        if super(Spec, type(self)).__init__ is not object.__init__:
            super().__init__(*args, **kwargs)
        elif (args or kwargs) and type(self).__new__ is object.__new__:
            raise TypeError(with_tla_advice(f"{type(self).__name__}() takes no arguments", *args, *kwargs.values()))

    def init(self) -> Any:
        """Return the initial states: one state, or a list, set or generator of them."""
        raise SpecError(type(self).__name__, "init(self) is missing: it returns the initial state, or a list of them")

    def actions(self, state: Any) -> Iterable[tuple[Any, Any]]:
        """Return the actions that are possible in a state, as pairs (name, next state).

        A name is a string, or a tuple that begins with one: ``("send", 3)`` is an action of the kind ``send``. The
        method must return the same pairs in the same order whenever it is called with the same state.

        Parameters
        ----------
        state : object
            The state, which must not be changed.
        """
        raise SpecError(
            type(self).__name__, "actions(self, state) is missing: it yields pairs (name, next state)", state
        )

    # -- properties -----------------------------------------------------------------------------------

    @staticmethod
    def always(predicate: _Predicate) -> _Predicate:
        """Mark a method ``(self, state)`` as a property that must hold in every state (safety)."""
        return _marked(predicate, "always")

    @staticmethod
    def sometimes(predicate: _Predicate) -> _Predicate:
        """Mark a method as a property that must hold in at least one state (reachability)."""
        return _marked(predicate, "sometimes")

    @staticmethod
    def eventually(predicate: _Predicate) -> _Predicate:
        """Mark a method as a property that must hold at some time in every fair run (liveness)."""
        return _marked(predicate, "eventually")

    # -- stepping through states ----------------------------------------------------------------------

    def initial(self) -> list[Any]:
        """Return the states from :meth:`init` as a list."""
        given = self.init()
        if isinstance(given, Set) and not isinstance(given, frozenset):
            given = sorted_elements(given)
        elif isinstance(given, list | Iterator):
            given = list(given)
        else:
            given = [given]
        if not given:
            raise SpecError(type(self).__name__, "init(self) returned no initial state")
        return given

    def follow(self, actions: Iterable[Any], start: Any = None, *, strict: bool = True) -> list[Any]:
        """Return the states along a path of actions.

        Parameters
        ----------
        actions : iterable
            The names of the actions, in order. If several possible actions have the same name, the first is taken.
        start : object, optional
            The state to start from; by default the first initial state from which the path is possible.
        strict : bool
            Whether to raise an error if an action is not possible; otherwise the path ends there.

        Returns
        -------
        list
            The states, beginning with ``start``: one more than there are actions.

        Raises
        ------
        StepImpossible
            If an action is not possible in its state, and ``strict`` is True.
        """
        expect(LIST, actions=actions)
        expect(FLAG, strict=strict)
        path = list(actions)
        starts = self.initial() if start is None else [start]
        longest: list[Any] = []
        for first in starts:
            states = self._follow(path, first)
            if len(states) > len(longest):
                longest = states
            if len(states) == len(path) + 1:
                return states
        if strict:
            at = len(longest) - 1
            raise StepImpossible(at, path[at], [name for name, _ in self.actions(longest[-1])])
        return longest

    def _follow(self, path: list[Any], first: Any) -> list[Any]:
        states = [first]
        for action in path:
            found = [state for name, state in self.actions(states[-1]) if name == action]
            if not found:
                break
            states.append(found[0])
        return states

    def claims(self) -> list[tuple[str, str, Callable[[Any], object]]]:
        """Return every property as (name, kind, predicate), in definition order. A kind is, e.g., ``"always"``."""
        found: dict[str, tuple[str, str, Callable[[Any], object]]] = {}
        for owner in reversed(type(self).__mro__):
            for name, value in vars(owner).items():
                if (claim := getattr(value, _CLAIM, None)) is not None:
                    found[name] = (name, claim, getattr(self, name))
                elif name in found:
                    del found[name]
        return [*found.values(), *self._invariants()]

    def _invariants(self) -> Iterator[tuple[str, str, Callable[[Any], object]]]:
        given = self.invariants
        if callable(given) and not isinstance(given, Mapping):
            if inspect.signature(given).parameters:
                yield from self._of_state(given)
                return
            given = given()
        allowed = "a mapping of names to predicates of a state, or a method that returns one"
        if not isinstance(given, Mapping):
            if isinstance(given, str) or not isinstance(given, Iterable):
                raise ParameterTypeError("invariants", given, allowed)
            functions = list(given)
            if bad := [it for it in functions if not callable(it)]:
                raise ParameterTypeError("invariants", bad[0], allowed)
            given = {getattr(it, "__name__", repr(it)): it for it in functions}
        for name, predicate in given.items():
            if not callable(predicate):
                raise ParameterTypeError(f"invariants[{name!r}]", predicate, "a predicate of a state")
            yield str(name), "always", predicate

    def _of_state(self, check: Callable[[Any], Any]) -> Iterator[tuple[str, str, Callable[[Any], object]]]:
        """Yield the properties of a method ``invariants(self, state)``, which returns a bool or a mapping to bools."""
        first = self.initial()[0]
        try:
            result = check(first)
        except AssertionError:  # the search reports it, as the violation of one property
            result = False
        if not isinstance(result, Mapping):
            yield "invariants", "always", check
            return
        for name in result:
            yield str(name), "always", partial(_one_of, check, name)

    def holds(self, name: str, state: Any) -> bool:
        """Return whether the property with this name holds in a state. It does not if it fails an ``assert``."""
        expect(TEXT, name=name)
        for known, _, predicate in self.claims():
            if known == name:
                try:
                    return bool(predicate(state))
                except AssertionError:
                    return False
        raise ParameterError("name", name, "one of " + ", ".join(it[0] for it in self.claims()))

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in vars(self).items() if not name.startswith("_"))
        return f"{type(self).__name__}({fields})"


def _one_of(check: Callable[[Any], Any], name: Any, state: Any) -> object:
    try:
        return check(state)[name]
    except AssertionError as error:  # it belongs to no single property
        raise AssertionError(f"invariants() failed an assertion before it returned this one: {error}") from error


def parts(spec: Spec, more: Iterable[tuple[str, str, Callable[[Any], object]]] = ()) -> dict[str, Any]:
    """Return the parts of a specification as data for the native module."""
    look_at(type(spec))
    return {
        "spec": spec,
        "initial": spec.initial(),
        "actions": spec.actions,
        "properties": [*spec.claims(), *more],
        "representative": getattr(spec, "representative", None),
        "unfair": [str(it) for it in spec.unfair],
    }
