"""A bank of accounts that send each other money: a test application for global snapshots (lecture notes, 2.1)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Unpack

from .. import units
from .._core import nanoseconds
from ..cluster import Cluster, Op, Traits
from ..cluster.faults.machine_use import Uses
from ..cluster.faults.scenarios import Limit
from ..cluster.faults.tolerance import CLOCKS, DELAYS, Tolerance
from ..cluster.hardware import default_to
from ..cluster.network import Network
from ..cluster.options import ClusterOptions
from ..cluster.snapshot import Snapshot
from ..cluster.workload_options import (
    KEY_OPTIONS,
    Clients,
    WorkloadOptions,
    calling_nodes,
    workload_method,
    workload_of,
)
from ..cluster.workloads.workload import Load, think_time
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration
from ._words.bank import WORDS
from .sizes import MAX_CLIENTS, limited_names

__all__ = ["Bank"]

_MAX_MONEY = 2**62

_MAX_LISTED = 100
"""The maximum number of accounts for which each account's state lists all names. Above it, only the count is stored."""


class Bank(Cluster):
    """Accounts that send each other money: a small system to take global snapshots of.

    Accounts have no disks: one that crashes comes back with its initial balance, and :attr:`total` no longer holds.

    Parameters
    ----------
    nodes : int or list of str
        The number of accounts (``n0, n1, ...``; at most 100,000), or their names.
    balance : int or mapping of str to int
        The initial balance of each account.
    every : duration
        The mean time between two transfers of an account. Each sends a random part of its balance to a random other
        account. 0 disables these transfers.
    network : Network, optional
        Latency, loss and bandwidth. Links are FIFO unless it states ``fifo=False``.
    **options
        As for :class:`distlab.Cluster`.

    Examples
    --------
    >>> import distlab as dl
    >>> bank = dl.Bank(3, balance=100, seed=1).run_for("50ms")
    >>> sum(bank.balances.values()) < bank.total, bank.money(bank.snapshot("n1").wait())
    (True, 300)
    """

    _traits = Traits(
        protocol="bank",
        machine_parts=(),
        breaking_point=Limit(
            ("lossy",), options={"nodes": 3, "balance": 100}, check=lambda bank: _check_total(bank, 300)
        ),
        words=WORDS,
        everyday_names="snapshot",
    )
    tolerance = Tolerance(hazards=(*DELAYS, *CLOCKS), load={"rate": 40.0})

    def __init__(
        self,
        nodes: int | Sequence[str] = 3,
        *,
        balance: int | Mapping[str, int] = 100,
        every: Duration = "1ms",
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", most=MAX_CLIENTS)
        if isinstance(balance, Mapping):
            if set(balance) != set(names):
                raise ParameterError("balance", dict(balance), f"an amount for each of {names}")
            balances = {name: units.count(balance[name], f"balance[{name!r}]", least=0) for name in names}
        else:
            balances = dict.fromkeys(names, units.count(balance, "balance", least=0))
        if sum(balances.values()) >= _MAX_MONEY:
            raise ParameterError("balance", balance, "balances that add up to less than 2**62")
        wait = nanoseconds(every, "every")
        default_to(options, Network(fifo=True))
        others = {"peers": names} if len(names) <= _MAX_LISTED else {"accounts": len(names)}
        accounts = {name: {"bank": {"balance": balances[name], "every": wait, **others}} for name in names}
        super().__init__(accounts, **options)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        is_idle = self._node_setting(node, ("every",), None) == 0
        return uses._replace(no_timers="it has no timers with every=0") if is_idle else uses

    @property
    def _spec(self) -> str:
        return "money"

    @property
    def total(self) -> int:
        """The sum of all money in accounts and in flight. A consistent snapshot adds up to this total."""
        waiting = (it["message"] for it in self.pending(kind={"message", "service"}))
        in_flight = sum(int(it["bank"]["money"]) for it in waiting if "bank" in it)
        return in_flight + sum(balance for name, balance in self.balances.items() if self.up(name))

    @property
    def balances(self) -> dict[str, int]:
        """The balance of each account, by name. It excludes money in flight."""
        return {name: int(self.status(name)["balance"]) for name in self.nodes}

    def transfer(self, src: str, dst: str, amount: int) -> Op:
        """Transfer money. Fails (status ``"fail"``) if the account does not have enough.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Bank(["ann", "bob"], every=0)
        >>> done = bank.transfer("ann", "bob", 30)
        >>> bank.run_until(done), bank.run_for("1s").balances
        (True, {'ann': 70, 'bob': 130})
        """
        amount = units.count(amount, "amount", least=0)
        if amount >= _MAX_MONEY:
            raise ParameterError("amount", amount, "less than 2**62")
        call = {"bank": {"transfer": {"to": self._known(dst), "amount": amount}}}
        return self.call(self._known(src), call)

    @workload_method(unused=KEY_OPTIONS, think=None)
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload in which accounts transfer 1 to random accounts, or 0 if they are empty.

        Parameters
        ----------
        clients : int or list of str, optional
            The names of the accounts that make transfers, or a number n for the first n accounts. All by default.
        think : Distribution, duration, or pair of durations, optional
            In a closed loop: how long a client waits before each request. Some requests take no time, so the default is
            1 ms, or 0 with ``limit``.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Bank(3, every=0, seed=1)
        >>> load = bank.workload(rate=100, limit=50)
        >>> bank.run().total, load.counts()["ok"]
        (300, 50)
        """
        names = calling_nodes(self, clients, self.nodes, options)
        return self.load(workload_of(self, names, options, think=think_time(options), keys=10 * len(self.nodes)))

    def _check_results(self) -> None:
        """Check that all money that was sent has arrived or is in flight. This replaces a consistency check."""
        facts = [self.status(name) for name in self.nodes]
        _check_total(self, sum(it["balance"] + it["sent"] - it["received"] for it in facts))

    @staticmethod
    def money(snapshot: Snapshot) -> int:
        """Return the sum of all money in a snapshot, in accounts and in flight."""
        if not isinstance(snapshot, Snapshot) or not isinstance(snapshot.cluster, Bank):
            raise ParameterTypeError("snapshot", snapshot, "a Snapshot of a Bank")
        return int(snapshot.total(lambda it: it["balance"] if "balance" in it else it["money"]))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the balance of each account over time, or its means if it changes too often to be read.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_bank

        return draw(draw_bank, self, ax, **options)


def _check_total(bank: Bank, money: int) -> None:
    """Raise an error if the bank's total differs from ``money``."""
    if bank.total != money:
        raise bank._violation("money is kept", f"there is {bank.total} of {money}")
