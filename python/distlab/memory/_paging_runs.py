"""Runs built-in policies and the user's on a reference string, each with its label and options."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, TypeAlias

import numpy as np
from numpy.typing import NDArray

from .. import _core
from .._support._process import cores
from ..errors import ParameterError, ParameterTypeError
from . import _arguments as arguments
from . import _policies
from ._custom_policies import CustomPolicy
from ._given_frames import Start
from ._paging_room import CUSTOM_PAGE_BYTES, PAGE_BYTES, require_tables

_References: TypeAlias = tuple[NDArray[np.uint64], int, NDArray[np.bool_] | None]
"""The pages or addresses, the number of low bits to drop from them, and the writes."""

_Simulated: TypeAlias = tuple[int, int, int, int, tuple[NDArray[np.uint8], NDArray[np.uint64]] | None]
"""The hits, faults, evictions and write-backs, and the outcome and victim of each reference."""


class Run(NamedTuple):
    """A policy with the native module's options, which include the seed."""

    policy: str | CustomPolicy
    settings: dict[str, Any]

    def tracked_pages(self, frames: int) -> float:
        """Return the most pages that it remembers, with the evicted ones that some policies keep."""
        ghosts: float = max(1, self.settings.get("out_ratio") or 1, self.settings.get("ghost_ratio") or 1)
        return frames * (1 + ghosts)

    def simulate(self, references: _References, frames: int, start: Start, *, details: bool) -> tuple[_Simulated, int]:
        """Return the result for one number of frames, and the number of write-backs whose page stayed in memory."""
        initial, page_bytes = start.native([frames]), PAGE_BYTES if isinstance(self.policy, str) else CUSTOM_PAGE_BYTES
        is_opt = self.policy == "opt"
        tracked = math.inf if is_opt else self.tracked_pages(frames)
        require_tables(*references[:2], tracked, page_bytes=page_bytes, columns=details + is_opt)
        if isinstance(self.policy, str):
            return _core.paging_simulate(*references, self.policy, frames, self.settings, initial, details), 0
        chooser = self.policy.new(frames, self.settings["seed"])
        return _core.paging_simulate_custom(*references, chooser, frames, initial, details)


def runs_of(policies: Sequence[str | CustomPolicy], options: Any, seed: Any) -> list[Run]:
    """Validate the options and the seed that several policies share."""
    settings = {"seed": arguments.seed(seed), **_policies.options(options, policies)}
    return [Run(_policies.with_options(policy, options), settings) for policy in policies]


def labelled_runs(policies: Any, options: Any, seed: Any) -> tuple[list[str], list[Run]]:
    """Validate the policies of a comparison, and return their labels and runs."""
    if isinstance(policies, str | bytes) or not isinstance(policies, Sequence | Mapping) or not policies:
        raise ParameterTypeError("policies", policies, "a sequence of policies, or a mapping of labels to policies")
    if isinstance(policies, Sequence):
        chosen = [_policies.policy(policy, "policies") for policy in policies]
        labels = [str(policy) for policy in chosen]
        if any(isinstance(policy, CustomPolicy) and labels.count(str(policy)) > 1 for policy in chosen):
            raise ParameterError("policies", labels, "different names; give them labels, as in {'label': policy}")
        return labels, runs_of(chosen, options, seed)
    labels = [arguments.text(label, "policies", "labels as strings") for label in policies]
    entries = [_entry(entry, f"policies[{label!r}]") for label, entry in policies.items()]
    runs = runs_of([entry["policy"] for entry in entries], options, seed)
    for at, entry in enumerate(entries):
        if entry.keys() != {"policy"}:
            _policies.options(entry.get("policy_options"), [entry["policy"]])
            own = _policies.options_taken(entry["policy"], options) | dict(entry.get("policy_options") or {})
            [runs[at]] = runs_of([entry["policy"]], own, entry.get("seed", seed))
    return labels, runs


def _entry(entry: Any, parameter: str) -> dict[str, Any]:
    """Return a value of a mapping of policies as arguments of ``simulate``, with a validated policy."""
    given = dict(entry) if isinstance(entry, Mapping) and not hasattr(entry, "victim") else {"policy": entry}
    if "policy" not in given or not given.keys() <= {"policy", "policy_options", "seed"}:
        raise ParameterError(parameter, entry, "a policy, or a mapping with 'policy' and 'policy_options' or 'seed'")
    return given | {"policy": _policies.policy(given["policy"], parameter)}


def totals(references: _References, runs: Sequence[Run], frames: list[int], start: Start) -> NDArray[np.uint64]:
    """Return the hits, faults, evictions and write-backs, in an array of the shape (4, runs, frames)."""
    initial, found = start.native(frames), np.zeros((4, len(runs), len(frames)), np.uint64)
    alike: dict[tuple[Any, ...], list[int]] = {}  # built-in policies with the same options run in parallel
    for row, run in enumerate(runs):
        if isinstance(run.policy, str):
            alike.setdefault(tuple(run.settings.items()), []).append(row)
            continue
        for column, count in enumerate(frames):
            found[:, row, column] = run.simulate(references, count, start, details=False)[0][:4]
    for settings, rows in alike.items():
        names = [str(runs[row].policy) for row in rows]
        if "opt" in names or ("lru" in names and len(frames) > 1):  # next uses and stack distances track every page
            require_tables(*references[:2], columns=1)
        tracked, threads = runs[rows[0]].tracked_pages(max(frames)), min(cores(), len(rows) * len(frames))
        require_tables(*references[:2], tracked, columns="opt" in names, threads=threads)
        columns = _core.paging_compare(*references, names, frames, dict(settings), initial)
        found[:, rows] = np.reshape(columns, (4, len(rows), len(frames)))
    return found
