"""Counterexamples: the steps that lead to a violation. They can be printed, plotted, replayed and turned into tests."""

from __future__ import annotations

import base64
import html
import inspect
import os
import sys
import zlib
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from .. import units
from .._compat._saved import sealed, unsealed, write_whole
from .._compat.migrations.formats import counterexample_from_json, upgraded_counterexample
from .._core import load_data, save_data
from .._keys import PickledByKey
from .._support._expect import INTEGER, LIST, NONE, PATH, TEXT, expect
from .._support._tables import table
from ..checkers.records import Trace
from ..errors import ParameterError, ParameterTypeError
from ..errors._tla import advises_on_tla
from ._regression_test import source
from ._step_text import StepText
from .explorable import is_cluster
from .specification import Spec
from .specs import BuiltIn

__all__ = ["Counterexample"]

_LOST_WRITES = "unsynced writes lost"
"""The label of the trace's remark on a crash."""

_COLUMN_TYPES = {"time_ns": "i8", "kind": "u1", "node": "i4", "peer": "i4", "label": "u4", "id": "u8", "cause": "u8"}
_KIND = "counterexample"


class Counterexample(PickledByKey):
    """A counterexample: a sequence of steps that violates a property.

    For a specification, ``states`` has its own values and ``actions`` the names of its actions. For a cluster, actions
    are steps (a message is delivered, a timer fires, a node crashes, ...) as data, and a state has the status of every
    node. A notebook shows a cluster's steps with the diagram that :func:`distlab.plot.sequence` draws.

    Attributes
    ----------
    property : str
        The property that does not hold; ``"deadlock"`` if no action is possible in the last state.
    claim : str
        The kind of violation: ``always`` (safety), ``eventually`` (liveness), or ``deadlock``.
    actions : list
        The actions, in order.
    kinds : list of str
        The kind of each action.
    states : list
        The initial state, and the state after each action (except an action that leads back, see ``lasso``).
    lasso : int or None
        For an ``eventually`` property: the index of the state to which the last action leads back, forming a cycle that
        can repeat forever. If no action leads back, the system stays in the last state forever.
    detail : str
        A description of the violation, such as the message of a failed ``assert``; empty if the property provides none.
    before : list
        For a cluster whose nodes had not started yet: the steps by which they start, before the first state.
    replies : list of (int, str, object, object), or None
        For a cluster, the replies to calls: the number of the step (from 1), the node, the call and the reply. None if
        they were not recorded; then only the steps are printed.
    clock : str
        For a cluster, the option ``clock`` of the exploration. If it is ``"frozen"``, no time passes in a replay.
    system : object
        The explored system; for a cluster, a fork in the state in which the exploration began.

    Examples
    --------
    >>> import distlab as dl
    >>> class Lamp(dl.Spec):
    ...     def init(self):
    ...         return 0
    ...     def actions(self, n):
    ...         yield "press", (n + 1) % 4
    ...     @dl.Spec.always
    ...     def low(self, n):
    ...         return n < 2
    >>> print(dl.explore(Lamp()).violation)
    low fails after 2 steps
        0
     1  press -> 1
     2  press -> 2
    """

    # The native trace of a cluster's steps, its number of rows before and after each step, the messages' contents, and
    # the details that a sequence diagram reads (see Trace), or None in place of the details if they are unknown.
    _recording: tuple[Any, ...] | None = None

    def __init__(
        self,
        system: Any,
        name: str,
        claim: str,
        actions: Sequence[Any],
        kinds: Sequence[str],
        states: Sequence[Any],
        lasso: int | None = None,
        detail: str = "",
        predicate: Callable[[Any], object] | None = None,
        before: Sequence[Any] = (),
        calls: Mapping[str, Sequence[Any]] | Sequence[tuple[str, Sequence[Any]]] | None = None,
        replies: Sequence[tuple[int, str, Any, Any]] | None = None,
        clock: str = "refused",
    ) -> None:
        self.system = system
        self.property = name
        self.claim = claim
        self.actions = list(actions)
        self.kinds = list(kinds)
        self.states = list(states)
        self.lasso = lasso
        self.detail = detail
        self.before = list(before)
        self.calls = {node: list(requests) for node, requests in dict(calls or {}).items()}
        self.replies = None if replies is None else list(replies)
        self.clock = clock
        self._predicate = predicate
        self._options: Mapping[str, Any] | None = None  # the options of explore(); None after loading

    @classmethod
    def _of(
        cls,
        system: Any,
        found: Mapping[str, Any],
        predicates: Mapping[str, Callable[[Any], object]] | None = None,
        calls: Sequence[tuple[str, Sequence[Any]]] = (),
        options: Mapping[str, Any] | None = None,
    ) -> Counterexample:
        """Build a counterexample from the result of the native module."""
        name = found["property"]
        made = cls(
            system,
            "deadlock" if name is None else name,
            found["claim"] or "deadlock",
            found["actions"],
            found["kinds"],
            found["states"],
            found["lasso"],
            found["detail"],
            predicate=(predicates or {}).get(name),
            before=found["before"],
            calls=calls,
            replies=found["replies"],
            clock=(options or {}).get("clock", "refused"),
        )
        made._options, made._recording = options, found["recording"]
        return made

    def __len__(self) -> int:
        """The number of actions."""
        return len(self.actions)

    @property
    def closes(self) -> bool:
        """Whether the steps end in a cycle, which can repeat forever."""
        return len(self.actions) == len(self.states)

    # -- printing -------------------------------------------------------------------------------------

    def __str__(self) -> str:
        width = len(str(len(self.actions)))
        lines = [self._headline()]
        if self._is_cluster:
            steps, final = self._rows()
            lines += [f" {number:>{width}}  {it}" for number, it in steps]
            if final:
                lines += ["final state:", *(f" {'':>{width}}  {name}: {it}" for name, it in final)]
        else:
            lines.append(f" {'':>{width}}  {_shown(self.states[0])}")
            for i, action in enumerate(self.actions, 1):
                after = _shown(self.states[i]) if i < len(self.states) else f"back to the state after step {self.lasso}"
                lines.append(f" {i:>{width}}  {_shown(action)} -> {after}")
        return "\n".join(lines)

    def _headline(self) -> str:
        steps = f"{len(self.actions)} step{'s' if len(self.actions) != 1 else ''}"
        if self.claim == "deadlock":
            return f"deadlock: no action is possible after {steps}"
        detail = f": {self.detail}" if self.detail else ""
        if self.claim == "eventually":
            loop = f"repeats from step {self.lasso}" if self.closes else "stays in the same state"
            return f"{self.property} never holds: after {steps} the behavior {loop} forever{detail}"
        return f"{self.property} fails after {steps}{detail}"

    def __repr__(self) -> str:
        return f"<Counterexample: {self._headline()}>"

    def _repr_html_(self) -> str:
        if self._is_cluster:
            steps, final = self._rows()
            text = table(["", "step"], steps, self._headline()) + (table(["", "final state"], final) if final else "")
            if self._recording is None:  # a diagram would need a replay, which runs the handlers
                return text
            from ..plot._failure_sequence import counterexample_excerpt, image_html

            return image_html(counterexample_excerpt(self)) + text
        first: list[list[Any]] = [[0, "", _shown(self.states[0])]]
        rows = [
            [i, _shown(action), _shown(self.states[i]) if i < len(self.states) else f"back to {self.lasso}"]
            for i, action in enumerate(self.actions, 1)
        ]
        return table(["", "action", "state"], first + rows, html.escape(self._headline()))

    def _rows(self) -> tuple[list[list[Any]], list[list[str]]]:
        """Return the steps of a cluster with their replies, and its state after the last one, as rows of text."""
        if self.replies is None:
            return StepText(()).rows(self.actions, (), {}), []
        text = StepText(self.system._world.python_nodes().keys())
        last = self.lasso if self.closes and self.lasso is not None else -1
        rows = text.rows(self.actions, self.replies, self._lost_writes())
        return rows, text.state(self.states[last]) if self.states else []

    def _lost_writes(self) -> dict[int, int]:
        """Return the number of unsynced writes that each step loses, if any."""
        if self._recording is None or _LOST_WRITES not in (raw := self._recording[0])["labels"]:
            return {}
        rows = np.flatnonzero(np.asarray(raw["label"]) == list(raw["labels"]).index(_LOST_WRITES)).tolist()
        return {bisect_right(self._recording[1], row + raw["dropped"]): int(raw["id"][row]) for row in rows}

    @property
    def _is_cluster(self) -> bool:
        return is_cluster(self.system)

    # -- replaying and plotting -----------------------------------------------------------------------

    def replay(self, steps: int | None = None) -> Any:
        """Replay the steps, on a copy of the cluster or on the specification.

        Parameters
        ----------
        steps : int, optional
            The number of steps to replay; all by default.

        Returns
        -------
        Cluster or list
            For a cluster, a fork that has made the steps, in manual mode and with a full trace: an ordinary simulation
            that you can inspect, plot, and continue. For a specification, the states along the way, recomputed.

        Raises
        ------
        StepImpossible
            If a step is no longer possible, because the code of the system has changed.
        """
        expect(INTEGER, NONE, steps=steps)
        actions = self.actions[:steps]
        if self._is_cluster:
            return self._replay(len(actions))
        if isinstance(self.system, Spec):
            return self.system.follow(actions, self.states[0])
        return self.states[: len(actions) + 1]

    def _replay(self, steps: int, **options: Any) -> Any:
        return self.system.replay([*self.before, *self.actions[:steps]], calls=self.calls, clock=self.clock, **options)

    def _keep_recording(self, replayed: Any) -> None:
        """Keep the trace of a cluster that has replayed the steps."""
        world = replayed._world
        details = {
            "operations": [world.op(number) for number in range(world.op_count(None))],
            "timeline": world.timeline(),
            "steps": world.steps(0, sys.maxsize),
            "states": world.past_states(0, 2**63 - 1, 0, sys.maxsize),
        }
        self._recording = world.trace(), replayed._steps[len(self.before) :], world.payloads(), details

    def _recorded_trace(self) -> Trace:
        """Return the trace of a cluster's steps, with the messages' contents and the details that were kept."""
        if self._recording is None:
            self._keep_recording(self.replay())
        assert self._recording is not None
        raw, _, payloads, details = self._recording
        arrays = {name: np.asarray(raw[name], dtype) for name, dtype in _COLUMN_TYPES.items()}
        trace = Trace._of({**raw, **arrays, "level": "full"})
        trace._payloads, trace._details = payloads, details or {"steps": []}
        return trace

    def _trace_by_steps(self) -> Trace:
        recorded = self._recorded_trace()
        assert self._recording is not None
        ends = [end - recorded.dropped for end in self._recording[1]]
        trace = Trace(_by_steps(recorded.columns, ends), recorded.dropped, "full")
        trace._payloads, trace._timeline = recorded._payloads, {"protocols": self.system._timeline()["protocols"]}
        return trace._checked("the drawn steps")

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the steps: as a space-time diagram of a cluster, or as the changes between states of a specification.

        An exploration has no time, so the axis counts steps. See :func:`distlab.plot.spacetime` and
        :func:`distlab.plot.behavior`.
        """
        from .. import plot

        if not self._is_cluster:
            return plot.behavior(self, ax, **options)
        usual = {"seed": self.system.seed, "window": (0.0, len(self.actions) + 0.9)}
        drawn = plot.spacetime(self._trace_by_steps(), ax=ax, **{**usual, **options})
        drawn.set_xlabel("step")
        return drawn

    # -- saving ---------------------------------------------------------------------------------------

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Write the counterexample to a file. It contains data only, no code.

        The file contains the cluster, but not a specification, which must be passed to :meth:`load` again.
        """
        expect(PATH, path=path)
        where = Path(path)
        write_whole(where, save_data(_KIND, self._data()))
        return where

    def _data(self) -> dict[str, Any]:
        """Return the counterexample as data. It includes a cluster, but not a specification."""
        names = ("property", "claim", "kinds", "lasso", "detail", "actions", "before", "calls", "states", "replies")
        cluster = self.system.save() if self._is_cluster else None
        data = {**{name: getattr(self, name) for name in names}, "clock": self.clock, "cluster": cluster}
        if self._recording is not None:
            raw, ends, payloads, details = self._recording
            lists = {name: np.asarray(raw[name], dtype).tolist() for name, dtype in _COLUMN_TYPES.items()}
            data["recording"] = {**raw, **lists}, ends, bytes(payloads), details and _details_as_data(details)
        return data

    @classmethod
    @advises_on_tla
    def load(
        cls, path: str | os.PathLike[str], spec: Spec | BuiltIn | None = None, nodes: Sequence[type] = ()
    ) -> Counterexample:
        """Read a counterexample from a file.

        Parameters
        ----------
        path : path
            The file that :meth:`save` wrote.
        spec : Spec, or a specification of distlab.specs, optional
            The specification; required for the counterexample of a specification.
        nodes : sequence of type
            The classes of the cluster's nodes that are written in Python, and the classes of their data.

        Raises
        ------
        SaveFileError
            If the file is damaged, or not a counterexample.
        """
        expect(PATH, path=path)
        expect(LIST, nodes=nodes)
        if spec is not None and not isinstance(spec, Spec | BuiltIn):
            raise ParameterTypeError("spec", spec, "the specification that was explored")
        return _opened(Path(path).read_bytes(), spec, nodes)

    def to_pytest(self, name: str | None = None) -> str:
        """Return the source code of a pytest test that fails as long as the bug exists.

        The test imports your own predicates and classes from where they are defined. It contains those that cannot be
        imported, such as the classes of a notebook, with what they use. If something cannot be written as code, the
        test names it and raises ``NotImplementedError`` until you have filled it in.

        The test repeats the steps if they alone show the violation, and otherwise repeats the exploration: for a
        deadlock or an ``eventually`` property of a cluster, or a predicate that needs a :class:`View`.

        Parameters
        ----------
        name : str, optional
            The name of the test function; by default made from the name of the property.
        """
        expect(TEXT, NONE, name=name)
        words = "".join(it if it.isalnum() else "_" for it in self.property).strip("_").lower()
        name = name or f"test_{words or 'property'}_holds"
        if not name.isidentifier():
            raise ParameterError("name", name, "an identifier")
        return source(self, name)

    def __reduce__(self) -> tuple[Any, ...]:
        if self._is_cluster:
            own = dict.fromkeys(type(it) for it in self.system._world.python_nodes().values())
            return _opened, (save_data(_KIND, self._data()), None, [it for it in own if _importable(it)])
        left_out = ("system", "property", "replies", "clock", "_predicate", "_options", "_recording")
        known = {name: it for name, it in vars(self).items() if name not in left_out}
        return _pickled, (sealed("Counterexample", (self.system, {**known, "name": self.property})),)


def _opened(content: bytes, spec: Spec | BuiltIn | None = None, nodes: Sequence[type] = ()) -> Counterexample:
    saved = upgraded_counterexample(counterexample_from_json(content) or load_data(_KIND, content, nodes))
    cluster, recording = saved.pop("cluster"), saved.pop("recording", None)
    if cluster is None and spec is None:
        raise ParameterError("spec", spec, "the specification that was explored")
    from ..cluster import load

    system = spec if cluster is None else load(cluster, nodes)
    found = Counterexample(system, saved.pop("property"), **saved)
    found._recording = recording
    return found


def _pickled(saved: Any) -> Counterexample:
    return _made(*unsealed("Counterexample", saved))


def _made(system: Any, known: Mapping[str, Any]) -> Counterexample:
    return Counterexample(system, **known)


def unpacked(text: str) -> bytes:
    """Return the bytes that :meth:`Counterexample.to_pytest` encoded as text."""
    try:
        return zlib.decompress(base64.b85decode(units.text(text, "text")))
    except (ValueError, zlib.error):
        raise ParameterError("text", text, "text that Counterexample.to_pytest wrote") from None


def _details_as_data(details: Mapping[str, Any]) -> dict[str, Any]:
    """Return the details of a recording with lists in place of the timeline's arrays."""
    timeline = details["timeline"]
    lists = {name: column.tolist() for name, column in timeline.items() if isinstance(column, np.ndarray)}
    return {**details, "timeline": {**timeline, **lists}}


def _by_steps(columns: Mapping[str, Any], ends: Sequence[int]) -> dict[str, Any]:
    """Return trace columns in which each row's time is the number of its step, or 0 before the first step."""
    rows = np.arange(len(columns["kind"]))
    step = np.searchsorted(np.asarray(ends), rows, side="right").astype(np.float64)
    kinds = list(columns["kinds"])
    sent = {
        it: step[row] for row, it in enumerate(columns["id"].tolist()) if columns["kind"][row] == kinds.index("send")
    }
    for row in np.flatnonzero(columns["kind"] == kinds.index("drop")):
        if sent.get(int(columns["id"][row])) == step[row]:
            step[row] += 0.4  # dropped in the step that sent it: give the arrow some length
    return {**columns, "time": step}


def _shown(value: Any) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, Mapping):
        return "  ".join(f"{key}={it}" for key, it in value.items())
    return repr(value)


def _importable(predicate: Callable[[Any], object]) -> bool:
    name = getattr(predicate, "__qualname__", "")
    return name.isidentifier() and inspect.getmodule(predicate) is not None
