"""The class ``Dynamo``: a cluster of Dynamo nodes and its clients."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Self, Unpack

import numpy as np

from ... import units
from ..._support._room import fits
from ..._support._rules import Rule, Rules, harmless, needs, not_with, refused
from ...checkers.history import History, Operation
from ...checkers.staleness import StaleRead
from ...cluster import Cluster, Traits
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.scenarios import Limit
from ...cluster.faults.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Amid, Tolerance
from ...cluster.hardware import at_least
from ...cluster.nodes.portrait import NodeSummary, plain_portrait
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...errors import ParameterError, ParameterTypeError
from ...measure.statuses import STATUS
from ...units import Duration, Rate
from .._clients import awaited
from .._limits import allow_recovery, identical, limited_names, narrow
from ..store import ClientCluster
from .client import DynamoClient
from .convergence import read_until_settled
from .mutants import MUTANTS, PROVOKED
from .replacement import with_replaced
from .stored_options import contradictions, stored_options
from .versions import Version, has_write, name_of, short_version, version_of
from .words import WORDS

__all__ = ["Dynamo"]

HINTS = ("substitute", "next", "all", "coordinator", "off")
VERSIONS = ("dotted", "vector", "timestamp")
REPAIRS = ("after", "before", "off")
COORDINATORS = ("any", "first", "fastest", "member")
PLACEMENTS = ("hashed", "even")
MAX_REPLICAS = 1_000
MAX_MEMBERS = 10_000
"""The maximum number of members. It is limited because every node keeps a list of all others."""
MAX_TOKENS = 2**22
"""The maximum number of tokens on the ring, and of partition replicas."""
MAX_LEAVES = 2**24
"""The maximum number of leaves in the Merkle trees of all nodes together. Each takes about 70 bytes."""
MAX_SHOWN_KEYS = 4
"""The maximum number of keys that the interactive views list for a node. With more keys, they list none."""


REQUESTS = ("ask", "told", "pass", "passed", "store", "stored", "read", "holds")
"""The kinds of messages that execute client requests, as opposed to background maintenance."""

OPERATIONS = ("read", "write", "delete")
"""The kinds of client operations. All other kinds are administrative calls."""

_NO_HINTS = Rule(lambda given: given.has(hints="off"), 'with hints="off", except in a change of members')


@Rules(
    sloppy=harmless('with hints="off", where no node is a substitute'),
    hint_window=_NO_HINTS,
    hint_limit=not_with(hints="off"),
    hint_rate=_NO_HINTS,
    clock_limit=refused(needs(versions="vector")),
)
class Dynamo(ClientCluster):
    """A leaderless, eventually consistent key-value store with tunable quorums, modeled on Amazon's Dynamo.

    Every key is replicated on ``n`` consecutive nodes of a consistent-hashing ring, its owners. A write is acknowledged
    when ``w`` nodes have stored it, and a read returns when ``r`` have responded. If an owner is unreachable, another
    node stores the write as a hint, and delivers it when the owner is back (hinted handoff). Concurrent writes create
    several versions of a key, called siblings. A read returns all of them, and a client merges them with its next
    write.

    Parameters
    ----------
    nodes : int or list of str
        The number of nodes (at most 10,000), or their names.
    n : int, optional
        The replication factor: the number of owners of each key. By default 3, or all nodes if there are fewer.
    r, w : int
        The read and write quorums: the number of nodes that must respond to a read, and acknowledge a write. Each is 2
        by default, or ``n`` if that is smaller. If ``r + w <= n``, reads may miss the last write even without faults.
        :class:`distlab.Quorum` predicts how often.
    sloppy : bool
        Whether substitutes for unreachable owners count toward a quorum (a sloppy quorum). If not, only owners count.
    seed, hardware
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    pr, pw : int
        The number of nodes in a read or write quorum that must be owners (primaries) rather than substitutes.
    hints : {"substitute", "next", "all", "coordinator", "off"}, optional
        The node that stores writes for an unreachable owner. ``"substitute"``, the default, follows the paper: the next
        node on the ring that is not an owner, a different one for each owner, or the coordinator if none is left.
        ``"next"``: the next reachable node, even if it is an owner (lecture notes, figure 2.61). ``"all"``: all
        reachable owners. ``"coordinator"``: the coordinator of the write, as in Cassandra; the default without sloppy
        quorums. ``"off"``: no hinted handoff.
    hint_window : duration
        The time for which hints are kept. It starts again when the node that stores them restarts. If an owner is down
        for longer, anti-entropy must repair it: a write that exists only in hints is lost, and further hints for that
        owner are refused, so writes need other owners until it is back.
    hint_limit : int
        The maximum number of keys for which a node stores hints, excluding hints that it forwards during a membership
        change.
    hint_rate : int or str
        The maximum number of hints that a node hands off per second: an integer, or a string such as ``"200/s"``.
        A node sends the hints of 64 keys at a time, and more as they are acknowledged.
    versions : {"dotted", "vector", "timestamp"}
        The conflict resolution rule. ``"dotted"``: dotted version vectors, where a write replaces exactly the versions
        that its client had read. ``"vector"``: vector clocks as in the paper, which can lose concurrent updates that go
        through the same node. ``"timestamp"``: last write wins, by the clocks of the nodes.
    clock_limit : int, optional
        With vector clocks, the maximum number of entries in a clock. Truncation removes the oldest entry, which can
        resurrect overwritten values.
    repair : {"after", "before", "off"}
        The read repair mode. ``"after"``: stale owners are updated after the read returns. ``"before"``: the read
        blocks until its result is on a write quorum, so if ``r + w > n``, no later read returns older data. ``"off"``:
        no read repair.
    anti_entropy : duration, optional
        The interval at which each node compares its Merkle trees with another node's. None disables anti-entropy.
    leaves : int
        The number of leaves in the Merkle tree of a partition. Must be a power of two.
    gossip : duration, optional
        The interval at which each node exchanges membership information with a random other node. None disables gossip,
        and with it membership changes.
    timeout : duration
        The time that a node waits for a response before it marks the other node unreachable. Clients wait three times
        as long, and back off if the next node is silent too.
    probe : duration, optional
        The interval at which a node pings the nodes that it considers unreachable. With None they may stay unreachable,
        and ``tolerance`` guarantees neither hinted handoff nor eventual consistency.
    grace : duration, optional
        The minimum time for which the tombstones of deleted keys are kept. It must be longer than ``hint_window``.
        Tombstones are also kept while any member is down, since it may have older versions. None keeps them forever.
    coordinator : {"any", "first", "fastest", "member"}
        The node to which a client sends a request: a random owner; the first reachable owner, whose reads are never
        stale without faults; the owner that was fastest in its last read of the key; or a random node, which forwards
        the request to an owner, as behind a load balancer.
    placement : {"hashed", "even"}
        Whether the positions of nodes on the ring are hashes of their names, or evenly spaced.
    tokens : int, optional
        The number of ring positions (virtual nodes) per node. By default 64, or 1 if they are evenly spaced.
    partitions : int or None, optional
        The number of equal partitions of the key space. Each belongs to the first ``n`` nodes after its end. With None,
        every key belongs to the nodes after its own position. By default 256, or the number of nodes if they are evenly
        spaced.
    racks : mapping of str to str, optional
        The rack of each node. The owners of a key are in different racks, if there are enough.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: OnlyCoveredGo, HintsKept, TreesEqualStore, NamesOnce,
        AnsweredKept, TombstonesKept, RingsMeet. Vector clocks and timestamps lose writes, which breaks OnlyCoveredGo,
        HintsKept and AnsweredKept.
    mutant : str, optional
        A deliberate bug, for mutation tests: one of ``Dynamo.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If ``n`` is greater than the number of nodes, or ``r`` or ``w`` is 0 or greater than ``n``. Also if the ring has
        more than 2**22 tokens or partition replicas (``partitions`` times ``n``), or all their Merkle trees together
        have more than 2**24 leaves. ``n`` is at most 1,000, and ``partitions`` at most 65,536.

    Notes
    -----
    The simulation cost of a request depends on the number of siblings of its key, not on the number of nodes or the
    length of the run. A key has about one sibling for each concurrent write. A read joins their contexts, each of which
    has an entry for every client of the key.

    With vector clocks or timestamps, building :attr:`history` and checking it can take time quadratic in the number of
    writes to one key. The history that a property sees during model checking lists only the context of each write as
    replaced.

    Examples
    --------
    Ann and Bob change the same shopping cart concurrently:

    >>> import distlab as dl
    >>> shop = dl.Dynamo(["A", "B", "C", "D", "E"], seed=1)
    >>> ann, bob = shop.client("ann"), shop.client("bob")
    >>> shop.run_until(ann.put("cart", ["milk"]))
    >>> shop.run_until(seen := ann.get("cart"))
    >>> ann.put("cart", ["milk", "tea"], context=seen)
    >>> bob.put("cart", ["milk", "rye"], context=seen)
    >>> shop.run_for("1s").run_until(both := bob.get("cart"))
    >>> sorted(both.values)
    [['milk', 'rye'], ['milk', 'tea']]
    >>> shop.run_until(bob.update("cart", "union"))
    >>> shop.run_until(merged := ann.get("cart"))
    >>> sorted(merged.values[0]), shop.lost()
    (['milk', 'rye', 'tea'], [])
    """

    _traits = Traits(
        protocol="dynamo",
        hardware="lan",
        timeout_notes=("unreachable",),
        request_kinds=frozenset(REQUESTS),
        machine_parts=("disk", "clock"),
        breaking_point=Limit(("disk_lies",), within=("crash",)),
        mutant_scenarios=PROVOKED,
        can_be_part=True,
        runs_live=True,
        membership_attributes=("_changes", "_members", "_servers"),
        words=WORDS,
        everyday_names="plot_ring",
        check_advice='Dynamo promises at most eventual consistency: use check("eventual") or staleness()',
    )
    _has_hash_ring = True
    mutants: ClassVar[tuple[str, ...]] = MUTANTS
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        idle=("hints",),
        consistent="eventual",
        load={"clients": 3, "rate": 40.0, "keys": 20},
        amid={"with hints": Amid("hints")},
    )
    _stored_options = stored_options
    _contradicted_options = contradictions
    _kept = ("_changes", "_client_config", "_members", "_servers")

    def __init__(
        self,
        nodes: int | Sequence[str] = 5,
        *,
        n: int | None = None,
        r: int | None = None,
        w: int | None = None,
        pr: int = 0,
        pw: int = 0,
        sloppy: bool = True,
        hints: str | None = None,
        hint_window: Duration = "3h",
        hint_limit: int = 1_000_000,
        hint_rate: Rate = 10_000,
        versions: str = "dotted",
        clock_limit: int | None = None,
        repair: str = "after",
        anti_entropy: Duration | None = "60s",
        leaves: int = 64,
        gossip: Duration | None = at_least("1s"),
        timeout: Duration = at_least("50ms"),
        probe: Duration | None = at_least("1s"),
        grace: Duration | None = "10d",
        coordinator: str = "any",
        placement: str = "hashed",
        tokens: int | None = None,
        partitions: int | str | None = "default",
        racks: Mapping[str, str] | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", MAX_MEMBERS)
        copies = min(3, len(names)) if n is None else units.count(n, "n", most=MAX_REPLICAS)
        if copies > len(names):
            raise ParameterError("n", n, f"at most the number of nodes, which is {len(names)}")
        window, kept = units.positive(hint_window, "hint_window"), _interval(grace, "grace")
        if kept is not None and kept <= window:
            raise ParameterError(
                "grace",
                grace,
                f"longer than hint_window ({units.seconds(window):g} s), so that no hint outlives a tombstone",
            )
        pace = self._pace(options, copies)
        self._client_config = {
            "ring": _ring(names, copies, placement, tokens, partitions, racks),
            "sloppy": units.flag(sloppy, "sloppy"),
            "hints": units.choice(hints or ("substitute" if sloppy else "coordinator"), "hints", HINTS),
            "window": window,
            "most_hints": units.count(hint_limit, "hint_limit", least=0, most=2**32 - 1),
            "hint_rate": _hint_rate(hint_rate),
            "versions": _rule(versions, clock_limit),
            "repair": units.choice(repair, "repair", REPAIRS),
            "compare": _interval(anti_entropy, "anti_entropy"),
            "leaves": _leaves(leaves),
            "gossip": _interval(pace.fit(gossip, 10), "gossip"),
            "timeout": units.positive(pace.fit(timeout, 5), "timeout"),
            "probe": _interval(pace.fit(probe, 10), "probe"),
            "grace": kept,
            "coordinator": units.choice(coordinator, "coordinator", COORDINATORS),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        default = {"r": min(2, copies) if r is None else r, "w": min(2, copies) if w is None else w}
        self._client_config["quorum"] = {"r": 1, "w": 1}
        self._client_config["quorum"] = self._quorum({**default, "pr": pr, "pw": pw})
        _check_size(self._client_config, len(names), compares=anti_entropy is not None)
        self._servers, self._members, self._changes = list(names), list(names), []
        Cluster.__init__(self, identical(names, self._server_data()), **options)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        is_timed = self._client_config["versions"] == "timestamp"
        return uses if is_timed else uses._replace(no_clock='it reads its clock only with versions="timestamp"')

    def _give_up_ns(self) -> float:
        first = 3 * self._client_config["timeout"]  # a client tries each node once, and backs off
        longest = min(8 * first, max(2 * first, units.SECOND))
        return float(sum(min(first << tried, longest) for tried in range(len(self._members))))

    def _fit_tolerance(self) -> None:
        """Adapt the fault model's recovery time to the probe interval, the timeout and the handoff rate."""
        config = self._client_config
        if config["probe"] is None:
            narrow(self, idle=(), consistent=None)
        hand_off = 100 * units.SECOND // config["hint_rate"]  # time to hand off the default workload's 20 keys
        allow_recovery(self, 10 * (config["probe"] or 0) + 50 * config["timeout"] + hand_off)

    _members: list[str]
    """The members after all requested membership changes."""
    _changes: list[dict[str, Any]]
    """All requested membership changes, in the simulator's format."""

    def _new_client(self) -> dict[str, Any]:
        """Return the state of a new client. It gets the latest view, because all initial members may have left."""
        known = [view for name in self._members if (view := self._ring_view(name)) is not None] if self._changes else []
        return {**super()._new_client(), "view": max(known, key=lambda it: it["made"], default=None)}

    def _quorum(self, given: Mapping[str, Any]) -> dict[str, int]:
        """Validate quorum sizes and convert them for the simulator. Missing ones take the cluster's defaults."""
        default, copies = self._client_config["quorum"], self._client_config["ring"]["n"]
        owners = units.count(given["n"], "n", most=copies) if "n" in given else copies
        found = {"n": 0 if owners == copies else owners}
        for name in ("r", "w"):
            number = given.get(name, min(default[name], owners))
            if isinstance(number, str):
                allowed = f"an integer, from 1 to {owners} (a majority of n={owners} is {name}={owners // 2 + 1})"
                raise ParameterTypeError(name, number, allowed)
            found[name] = units.count(number, name, most=owners)
            among = given.get(f"p{name}", min(default.get(f"p{name}", 0), found[name]))
            found[f"p{name}"] = units.count(among, f"p{name}", least=0, most=found[name])
        return found

    # -- nodes ----------------------------------------------------------------------------------------

    @journaled
    def client(self, name: str) -> DynamoClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        return DynamoClient(self, self._client_node(name))

    def preference_list(self, key: str, count: int | None = None) -> list[str]:
        """Return the preference list of a key: its ``n`` owners in order, followed by their substitutes.

        Parameters
        ----------
        key : str
            The key.
        count : int, optional
            The number of nodes to return. By default only the owners.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C", "D", "E"])
        >>> len(shop.preference_list("cart")), sorted(shop.preference_list("cart", 5))
        (3, ['A', 'B', 'C', 'D', 'E'])
        """
        units.text(key, "key", "the name of a key")
        most = self._client_config["ring"]["n"] if count is None else units.count(count, "count", least=0)
        cluster, node = self._responder(self._servers)
        op = awaited(cluster.call(node, {"dynamo": {"owners": {"key": key}}}))
        return list(op.reply["dynamo"]["owners"]["nodes"][:most])

    def view(self, node: str) -> dict[str, list[str]]:
        """Return a node's view of the membership.

        Returns
        -------
        dict
            ``members``: the nodes that own keys. ``joining`` and ``leaving``: the node of the membership change in
            progress. ``unreachable``: the nodes that timed out and have sent no message since. All lists are empty
            while the node is down.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C", "D"]).crash("D")
        >>> for i in range(20):
        ...     shop.client("ann").put(f"k{i}", i)
        >>> shop.run_for("1s").view("A")
        {'members': ['A', 'B', 'C', 'D'], 'joining': [], 'leaving': [], 'unreachable': ['D']}
        """
        parts = {"state": {"dynamo": {"server": {"view": True, "down": True}}}}
        state, _ = self._world.state(self._server(node), parts)
        found: dict[str, list[str]] = {"members": [], "joining": [], "leaving": [], "unreachable": []}
        if state is None:
            return found
        server = state["dynamo"]["server"]
        view = server["view"]
        found["members"], found["unreachable"] = _members(view["ring"]), list(server["down"])
        if view["next"] is not None:
            change = view["next"]["change"]
            found["joining" if change["joins"] else "leaving"].append(change["member"]["node"])
        return found

    # -- stored data ----------------------------------------------------------------------------------

    def _disk(self, node: str, parts: Any) -> Any:
        _, disk = self._world.state(self._server(node), {"disk": {"dynamo": parts}})
        return disk["dynamo"]

    def versions(self, key: str) -> dict[str, list[Version]]:
        """Return the versions of a key in each node's replica. Includes nodes that are down, and excludes hints.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C"], placement="even")
        >>> shop.run_until(shop.client("ann").put("x", 1))
        >>> shop.run_for("10ms")
        >>> {node: found[0].value for node, found in shop.versions("x").items()}
        {'A': 1, 'B': 1, 'C': 1}
        """
        units.text(key, "key", "the name of a key")
        held = {node: self._disk(node, {"copies": {key: True}})["copies"].get(key) for node in self._servers}
        return {node: [] if it is None else [version_of(one) for one in it["siblings"]] for node, it in held.items()}

    def node_summary(self, node: str) -> NodeSummary:
        """Return the node's summary for the interactive views: its role, its status and, if few, its keys and clocks.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C"], placement="even")
        >>> shop.run_until(shop.client("ann").put("x", "milk", node="A"))
        >>> shop.run_for("10ms")
        >>> shop.node_summary("B").facts["x"]
        'milk [A1]'
        """
        base = plain_portrait(self, node)
        if not 0 < base.facts.get("keys", 0) <= MAX_SHOWN_KEYS:
            return base
        copies = self._disk(node, {"copies": True})["copies"]
        shown = {key: " and ".join(short_version(one) for one in it["siblings"]) for key, it in copies.items()}
        return replace(base, facts={**base.facts, **shown})

    def hints(self) -> dict[str, dict[str, list[str]]]:
        """Return the hints: for each node that has some, the keys that each owner has missed.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C", "D"]).crash("A").crash("B").crash("C")
        >>> shop.client("ann").put("x", 1, w=1)
        >>> shop.run_for("1s").hints()["D"]
        {'A': ['x'], 'C': ['x']}
        """
        found: dict[str, dict[str, list[str]]] = {}
        for node in self._servers:
            for key, hint in self._disk(node, {"hints": True})["hints"].items():
                for owner in hint["owners"]:
                    found.setdefault(node, {}).setdefault(owner, []).append(key)
        return found

    # -- administration -------------------------------------------------------------------------------

    @journaled
    def join(self, name: str, rack: str | None = None) -> Self:
        """Add a new node. It receives its share of the keys, and serves when all nodes know of it.

        Membership changes are executed one at a time. A change waits for nodes that are down, until they restart or are
        removed with :meth:`leave`.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C"], seed=1).join("D").run_for("30s")
        >>> shop.view("A")["members"]
        ['A', 'B', 'C', 'D']
        """
        self._check_gossip()
        if units.name(name, "name", "the name of a node") in self._world.names:
            raise ParameterError("name", name, "a name that no other node has")
        if rack is not None:
            units.text(rack, "rack", "the name of a rack")
        _check_size(self._client_config, len(self._members) + 1, compares=self._client_config["compare"] is not None)
        self._join({name: self._server_data()})
        self._servers, self._members = [*self._servers, name], [*self._members, name]
        self._change(name, {"member": {"node": name, "name": name, "rack": rack}, "joins": True})
        return self

    @journaled
    def leave(self, name: str) -> Self:
        """Remove a node after moving its keys and hints to other nodes. A node that is down is removed as lost.

        A lost node counts as permanently failed: no change waits for it, and if it restarts, the other nodes ignore it.
        If a node crashes while it is leaving, call this method again.

        Raises
        ------
        ParameterError
            If fewer than ``n`` nodes would be left, or nodes do not gossip.

        Examples
        --------
        >>> import distlab as dl
        >>> shop = dl.Dynamo(["A", "B", "C", "D"], seed=1).leave("B").run_for("30s")
        >>> shop.view("A")["members"]
        ['A', 'C', 'D']
        """
        self._check_gossip()
        members, lost = self._members, not self.up(self._server(name))
        if name not in members:
            if lost and (contact := next((it for it in self._servers if self._has_member(it, name)), None)):
                is_removal = [it["member"]["node"] == name and not it["joins"] for it in self._changes]
                changes = zip(self._changes, is_removal, strict=True)
                self._changes = [{**it, "lost": True} if this else it for it, this in changes]
                self._announce_changes(contact)
                return self
            raise ParameterError("name", name, f"one of the members: {', '.join(members)}")
        copies = self._client_config["ring"]["n"]
        if len(members) <= copies:
            raise ParameterError("name", name, f"a node without which there are still n={copies} members")
        contact = next((it for it in members if self.up(it) and it != name), None) if lost else name
        if contact is None:
            raise ParameterError("name", name, "a cluster in which some member is up")
        self._members = [it for it in members if it != name]
        self._change(contact, {"member": {"node": name, "name": name}, "joins": False, "lost": lost})
        return self

    def _check_gossip(self) -> None:
        if self._client_config["gossip"] is None:
            raise ParameterError("gossip", None, "a duration, because membership changes spread by gossip")

    def _ring_view(self, node: str) -> Any:
        """Return a node's membership view in the simulator's format, or None while it is down."""
        state, _ = self._world.state(node, {"state": {"dynamo": {"server": {"view": True}}}})
        return None if state is None else state["dynamo"]["server"]["view"]

    def _has_member(self, node: str, member: str) -> bool:
        """Return whether ``node`` is up and still has ``member`` on its ring."""
        view = self._ring_view(node)
        return node != member and view is not None and member in _members(view["ring"])

    def _change(self, node: str, change: dict[str, Any]) -> None:
        """Record the next membership change, and announce it to ``node``, which spreads it by gossip."""
        self._changes = [*self._changes, change]
        self._announce_changes(node)

    def _announce_changes(self, node: str) -> None:
        """Announce all changes that ``node`` has not completed, since a crash may have lost earlier ones."""
        made = (self._ring_view(node) or {"made": 0})["made"]
        for number, change in enumerate(self._changes[made:], made + 1):
            self.call(node, {"dynamo": {"change": {"number": number, "change": change}}})

    @journaled
    def send(self, key: str, src: str, dst: str) -> Self:
        """Make a node send all its versions of a key to another node, as read repair, anti-entropy and handoff do."""
        self.call(self._server(src), {"dynamo": {"send": {"key": key, "to": self._server(dst)}}})
        return self

    @journaled
    def compare(self, node: str, other: str) -> Self:
        """Run anti-entropy between two nodes now: they compare their Merkle trees and exchange the keys that differ."""
        _check_size(self._client_config, len(self._members), compares=True)
        self.call(self._server(node), {"dynamo": {"compare": {"with": self._server(other)}}})
        return self

    @journaled
    def reap(self, key: str, nodes: Sequence[str] | None = None) -> Self:
        """Remove the tombstone of a deleted key from nodes now, even if another node has an older version."""
        chosen = self._servers if nodes is None else units.members(nodes, "nodes", "a list of names of nodes")
        for node in chosen:
            self.call(self._server(node), {"dynamo": {"reap": {"key": key}}})
        return self

    # -- results --------------------------------------------------------------------------------------

    @property
    def _spec(self) -> str | type | None:
        return "siblings"

    def _consistency_model(self) -> str | None:
        """Return the guaranteed consistency model; None without read repair, or with truncated vector clocks."""
        rule = self._client_config["versions"]
        truncates = isinstance(rule, Mapping) and rule["vector"]["limit"] is not None
        return None if truncates or self._client_config["repair"] == "off" else self.tolerance.consistent

    def _final_history(self) -> History:
        """Return the history with its reads replaced by final reads of all keys, which must agree after repair."""
        config, copy = self._client_config, self.fork()
        pause = max(2 * units.SECOND, 2 * (config["probe"] or 0), 10 * config["timeout"])
        since = read_until_settled(copy, sorted({it.key for it in self.history}), units.seconds(pause))
        history = copy.history
        # Earlier reads may precede convergence, so leave them out.
        is_early = [op.kind == "read" and op.invoked < since for op in history]
        return self._with_run(history._without_reads(is_early))

    @property
    def history(self) -> History:
        """The history of all reads, writes and deletes.

        The result of a read is the list of values that it returned. The result of a write lists the values that it
        replaced directly: those in its context, and the latest ones that its timestamp or vector clock supersedes. A
        write that is lost to an earlier one, as when a clock is ahead, does not count as replaced.
        """
        raw = self._records()
        return self._with_run(History._of(raw, self._client_operations(raw), self._spec))

    def _records(self, load: int | None = None) -> Mapping[str, Any]:
        """Return the raw history, in which each write lists all values that it replaced directly."""
        raw, config = self._raw_history(), self._client_config
        reply_of = None if config["versions"] == "dotted" else self._reply_of
        return with_replaced(raw, reply_of, config["grace"])

    def _client_operations(self, raw: Mapping[str, Any]) -> Any:
        """Return a mask of the client operations in a raw history."""
        is_client_kind = np.array([kind in OPERATIONS for kind in raw["kinds"]], dtype=bool)
        chosen = is_client_kind[raw["kind"]] if len(raw["kind"]) else np.zeros(0, dtype=bool)
        chosen[: self._asked_before] = False
        return chosen

    def staleness(self) -> list[StaleRead]:
        """Return the reads that missed an acknowledged write, and how stale each was. See :meth:`History.staleness`."""
        return self.history.staleness()

    def lost(self) -> list[Operation]:
        """Return the lost updates: acknowledged writes that no node stores and that no client knowingly overwrote.

        The search includes hints and the disks of nodes that are down, except for nodes that were removed as lost. A
        delete counts as lost if a value that it deleted has been resurrected. This method scans every key on every
        node.

        Examples
        --------
        With timestamps the last write wins, and the other one is lost:

        >>> import distlab as dl
        >>> shop = dl.Dynamo(3, versions="timestamp")
        >>> one, two = (shop.client(name).put("x", name) for name in ("ann", "bob"))
        >>> len(shop.run_for("1s").lost())
        1
        """
        held: dict[str, list[Any]] = {}
        gone = {it["member"]["node"] for it in self._changes if it.get("lost")}
        for node in self._servers:
            if node in gone:
                continue
            disk = self._disk(node, {"copies": True, "hints": True})
            records = [*disk["copies"].items(), *((key, it["record"]) for key, it in disk["hints"].items())]
            for key, record in records:
                held.setdefault(key, []).extend(record["siblings"])
        raw = self._records()
        chosen = self._client_operations(raw)
        puts: dict[int, Any] = {}
        deletes: dict[str, list[Any]] = {}
        unknown_deletes: dict[str, int] = {}  # for each key, the last delete whose outcome is unknown
        for row in np.flatnonzero(chosen).tolist():
            key, is_delete = raw["key"][row], raw["kinds"][raw["kind"][row]] == "delete"
            kind, answer = self._reply_of(row)
            if kind == "put":
                puts[row] = answer
                if is_delete:  # its tombstone may have been garbage collected since
                    seen = (answer["context"] or {"seen": []})["seen"]
                    deletes.setdefault(key, []).append({**answer, "seen": seen})
            elif is_delete and answer.get("spread", kind == "pending"):
                unknown_deletes[key] = row
        for row in np.flatnonzero(chosen).tolist():
            key, put = raw["key"][row], puts.get(row)
            versions, dead = held.get(key, []), deletes.get(key, [])
            if put is None or has_write(versions, name_of(put)):
                chosen[row] = False
            elif own := [it for it in dead if name_of(it) == name_of(put)]:
                chosen[row] = any(has_write(own, name_of(it)) for it in versions)
            else:
                chosen[row] = row > unknown_deletes.get(key, -1) and not has_write(dead, name_of(put))
        return list(History._of(raw, chosen, self._spec))

    def _reply_of(self, row: int) -> tuple[str, Mapping[str, Any]]:
        """Return the kind and the fields of the reply to the operation in ``row``."""
        answer = (self._world.op(row)["reply"] or {"dynamo": {"pending": {}}})["dynamo"]
        return next(iter(answer.items())) if isinstance(answer, Mapping) else (answer, {})

    def _latest(self, key: str, values: Sequence[Any]) -> Any:
        """Return the most recently written value among the ``values`` that were read from a key."""
        raw = self._world.history()
        rows = [row for row in np.flatnonzero(self._client_operations(raw)).tolist() if raw["key"][row] == key]
        puts = {row: answer for row in rows for kind, answer in (self._reply_of(row),) if kind == "put"}
        known = [{**it, "seen": it["context"]["seen"]} for it in puts.values() if it["context"]]

        def is_replaced(row: int) -> bool:
            name = name_of(puts[row]) if row in puts else None
            return name is not None and has_write([it for it in known if name_of(it) != name], name)

        read = {repr(it) for it in values}  # 1 and True are not the same
        failed = raw["outcome"] == STATUS.index("fail")
        written = [row for row in rows if not failed[row] and repr(raw["argument"][row]) in read]
        return next((raw["argument"][row] for row in reversed(written) if not is_replaced(row)), values[-1])

    def __repr__(self) -> str:
        quorum = self._client_config["quorum"]
        n, r, w = self._client_config["ring"]["n"], quorum["r"], quorum["w"]
        weak = "" if r + w > n else ": r + w <= n, so reads may miss the last write"
        return f"{super().__repr__()[:-1]}, n={n} r={r} w={w}{weak}>"

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the keys, hints and unreachable peers of each node, and the requests of each client by outcome.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_dynamo

        return draw(draw_dynamo, self, ax, **options)


def _members(ring: Mapping[str, Any]) -> list[str]:
    """Return the names of the members of a ring."""
    members = [it["node"] for it in ring["members"]]
    for step in ring.get("steps", ()):
        if "join" in step:
            members.append(step["join"]["node"])
        else:
            members.remove(step["leave"])
    return members


def _ring(
    names: Sequence[str],
    copies: int,
    placement: str,
    tokens: int | None,
    partitions: int | str | None,
    racks: Mapping[str, str] | None,
) -> dict[str, Any]:
    even = units.choice(placement, "placement", PLACEMENTS) == "even"
    if units.canonical(partitions, ("default",)) == "default":
        partitions = len(names) if even else 256
    if partitions is not None:
        units.count(partitions, "partitions", most=2**16)
    if racks is not None and not isinstance(racks, Mapping):
        raise ParameterTypeError("racks", racks, "a mapping of nodes to racks")
    for name in racks or ():
        if name not in names:
            raise ParameterError(f"racks[{name!r}]", name, f"one of {', '.join(names)}")
    rack = {name: units.text(it, f"racks[{name!r}]", "the name of a rack") for name, it in (racks or {}).items()}
    default = 1 if even else 64
    return {
        "members": [{"node": name, "name": name, "rack": rack.get(name)} for name in names],
        "n": copies,
        "tokens": default if tokens is None else units.count(tokens, "tokens", most=2**14),
        "even": even,
        "partitions": partitions,
        "steps": [],
    }


def _check_size(config: Mapping[str, Any], members: int, *, compares: bool) -> None:
    """Refuse a ring, or Merkle trees if nodes compare them, that would not fit into memory."""
    ring = config["ring"]
    if (tokens := members * ring["tokens"]) > MAX_TOKENS:
        raise ParameterError("tokens", ring["tokens"], f"at most {MAX_TOKENS // members:,} with {members:,} nodes")
    if (replicas := (ring["partitions"] or tokens) * ring["n"]) > MAX_TOKENS:
        allowed = f"at most {MAX_TOKENS // ring['n']:,} with n={ring['n']}; None makes one for each token"
        raise ParameterError("partitions", ring["partitions"], allowed)
    if compares and replicas * config["leaves"] > MAX_LEAVES:
        allowed = f"at most {MAX_LEAVES // replicas:,}: each of {replicas:,} replicas of partitions has a Merkle tree"
        raise ParameterError("leaves", config["leaves"], allowed)
    fits(80 * tokens + 20 * replicas, "the number of tokens and of replicas of partitions", (tokens, replicas))


def _interval(period: Duration | None, parameter: str) -> int | None:
    """Convert an optional interval to nanoseconds. None, which means never, is passed through."""
    return None if period is None else units.positive(period, parameter)


def _rule(versions: str, limit: int | None) -> Any:
    versions = units.choice(versions, "versions", VERSIONS)
    if versions == "vector":
        return {"vector": {"limit": None if limit is None else units.count(limit, "clock_limit", most=2**32 - 1)}}
    return versions


def _hint_rate(value: Rate) -> int:
    """Return hints per second. The protocol counts them in integers."""
    found = units.rate(value, "hint_rate")
    if not found.is_integer() or found >= 2**32:
        raise ParameterError("hint_rate", value, "an integer per second, from 1 to 2**32 - 1")
    return int(found)


def _leaves(leaves: int) -> int:
    found = units.count(leaves, "leaves", most=2**16)
    if found & (found - 1):
        raise ParameterError("leaves", leaves, "a power of two")
    return found
