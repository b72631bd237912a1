"""The record in which a system declares everything that other code needs to know about it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from .nodes.portrait import FAULT_VERBS, Verb
from .words import Words

if TYPE_CHECKING:
    from .faults.scenarios import Limit, MutantScenario
    from .options import TraceLevel

MachinePart = Literal["disk", "disk at start", "torn writes", "checksums", "disk work", "clock"]
"""A part of a machine that a system may use. ``test_fault_effects.py`` compares the declarations with runs."""


@dataclass(frozen=True, kw_only=True)
class Traits:
    """The properties of a cluster class, which sets them as ``_traits = Traits(...)`` in its body.

    A class without a record, such as a user's subclass, inherits that of its base. A new record replaces the inherited
    one whole, so a member of a family writes ``replace(Family._traits, ...)``. A property that only one class has
    is no trait, but a member of ``interface.py`` that this class overrides.
    """

    protocol: str = ""
    """The protocol's name in the simulator and in saves; empty for users' nodes, and for the base of a family."""
    hardware: Literal["lan", "ideal"] = "ideal"
    """The default hardware: costs for a service, and none for a textbook algorithm or a model with costs of its own."""
    default_trace: TraceLevel = "summary"
    """The trace level that the signature shows. The class itself passes it to the constructor of ``Cluster``."""
    adds_clients: bool = False
    """Whether a workload creates its clients, although the class has no ``client()``."""
    administration: tuple[str, ...] = ()
    """The kinds of operations that are not requests for data, such as membership changes."""
    request_kinds: Collection[str] | None = None
    """The kinds of messages that ``message_counts()`` shows, or None for all. A tuple also sets their order."""
    counts_from_trace: bool = False
    """Whether clearing a full trace also resets ``message_counts()``."""
    check_advice: str = ""
    """The sentences that say what to check instead, if the history need not be linearizable."""
    timeout_notes: tuple[str, ...] = ()
    """The labels of the notes with which a node records that it has given up waiting for another."""
    everyday_names: str = ""
    """The methods of all clusters that completion offers for this system too, separated by spaces; see ``tasks.py``."""
    rare_names: str = ""
    """The system's own methods and attributes that completion leaves out, so that it offers at most 45."""

    # Fault injection
    peer_roles: tuple[str, ...] = ()
    """The roles that several nodes have at once. Users' faults may name them, but random faults do not aim at them."""
    machine_parts: tuple[MachinePart, ...] | None = None
    """The parts of a machine that the protocol uses; a fault of another part warns. With None, it may use all."""
    min_load_after_repair_ns: int = 0
    """The minimum time under load after the last repair, for a fault workload that is planned back from its end."""
    breaking_point: Limit | None = None
    """The faults just beyond the fault model, which break a guarantee."""
    mutant_scenarios: Mapping[str, MutantScenario] = field(default_factory=dict)
    """The scenario that exposes each mutant that needs one."""

    # Joined systems
    can_be_part: bool = False
    """Whether this protocol can be a part of a ``System``: it is a pool, or a store that takes reads and writes."""

    # Live clusters
    runs_live: bool = False
    """Whether it has been tested as real processes. Users' classes inherit this; those of the package do not."""
    simulated_only: Mapping[str, str] = field(default_factory=dict)
    """The system's own methods that a live cluster refuses, each with the reason."""
    membership_attributes: tuple[str, ...] = ()
    """The names of the lists that are restored when a live folder is opened again."""

    # Plots and the player
    words: Words = field(default_factory=Words)
    """The names of its messages, timers and states in diagrams, interactive views and stories."""
    verbs: Mapping[str, Verb] = field(default_factory=lambda: FAULT_VERBS)
    """The actions that the player offers for a node."""
