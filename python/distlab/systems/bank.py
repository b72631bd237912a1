"""Accounts that send each other money: an application to take snapshots of (notes 2.1)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Unpack

from .. import units
from .._core import nanoseconds
from .._expect import INTEGER, NONE, NUMBER, TEXT, expect
from ..cluster import Cluster, Op
from ..cluster.network import Network
from ..cluster.options import ClusterOptions
from ..cluster.provocation import Limit
from ..cluster.snapshot import Snapshot
from ..cluster.tolerance import CLOCKS, DELAYS, Tolerance
from ..cluster.workload import Load, Workload, pause
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration
from .sizes import MOST_CLIENTS, limited_names

__all__ = ["Bank"]

_MOST = 2**62

_LISTED = 100
"""Up to this many accounts, the state of each one names all of them; of more it has only the number."""


class Bank(Cluster):
    """Accounts that send each other money: a small system to take global snapshots of.

    Accounts have no disks: one that crashes comes back with its initial balance, and :attr:`total` no longer holds.

    Parameters
    ----------
    accounts : int or list of str
        How many (``n0, n1, ...``; at most 100,000), or their names.
    balance : int or mapping of str to int
        The initial balance of each account.
    every : duration
        The average time between two transfers of an account. Each moves a random part of its balance to another, random
        account. 0: it makes none.
    network : Network, optional
        Latency, loss and bandwidth; by default ``Network(fifo=True)``.
    **options
        As for :class:`distlab.Cluster`.

    Examples
    --------
    >>> import distlab as dl
    >>> bank = dl.Bank(3, balance=100, seed=1).run_for("50ms")
    >>> sum(bank.balances.values()) < bank.total, bank.money(bank.snapshot("n1").wait())
    (True, 300)
    """

    _protocol = "bank"
    _limit = Limit(("lossy",), options={"accounts": 3, "balance": 100}, check=lambda bank: _count(bank, 300))
    tolerance = Tolerance(hazards=(*DELAYS, *CLOCKS), load={"rate": 40.0})

    def __init__(
        self,
        accounts: int | Sequence[str] = 3,
        *,
        balance: int | Mapping[str, int] = 100,
        every: Duration = "1ms",
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(accounts, "accounts", most=MOST_CLIENTS)
        if isinstance(balance, Mapping):
            if set(balance) != set(names):
                raise ParameterError("balance", dict(balance), f"an amount for each of {names}")
            balances = {name: units.count(balance[name], f"balance[{name!r}]", least=0) for name in names}
        else:
            balances = dict.fromkeys(names, units.count(balance, "balance", least=0))
        if sum(balances.values()) >= _MOST:
            raise ParameterError("balance", balance, "less than 2**62 in all")
        wait = nanoseconds(every, "every")
        if options.get("network") is None:
            options["network"] = Network(fifo=True)
        others = {"peers": names} if len(names) <= _LISTED else {"accounts": len(names)}
        nodes = {name: {"bank": {"balance": balances[name], "every": wait, **others}} for name in names}
        super().__init__(nodes, **options)

    @property
    def _spec(self) -> str:
        return "money"

    @property
    def total(self) -> int:
        """The sum of all money, in accounts and under way. No node knows it, but a snapshot must find it."""
        waiting = (it["message"] for it in self.pending(kind={"message", "service"}))
        under_way = sum(int(it["bank"]["money"]) for it in waiting if "bank" in it)
        return under_way + sum(balance for name, balance in self.balances.items() if self.up(name))

    @property
    def balances(self) -> dict[str, int]:
        """The balance of each account, by name. Money under way is in no account."""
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
        if amount >= _MOST:
            raise ParameterError("amount", amount, "less than 2**62")
        call = {"bank": {"transfer": {"to": self._known(dst), "amount": amount}}}
        return self.call(self._known(src), call)

    def workload(
        self,
        *,
        rate: float | None = None,
        arrivals: str = "poisson",
        think: Any = None,
        start: Duration | None = None,
        until: Duration | None = None,
        limit: int | None = None,
    ) -> Load:
        """Start a workload: all accounts transfer 1 at a time to random accounts, or 0 if they are empty.

        Parameters
        ----------
        rate, arrivals, think, until, limit
            As for :class:`distlab.Workload`. A transfer takes no time, so without ``rate`` and ``limit``, ``think`` is
            1 ms by default.
        start : duration, optional
            The time of the first request; now by default.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Bank(3, every=0, seed=1)
        >>> load = bank.workload(rate=100, limit=50)
        >>> bank.run().total, load.counts()["ok"]
        (300, 50)
        """
        expect(NUMBER, NONE, rate=rate)
        expect(TEXT, arrivals=arrivals)
        expect(INTEGER, NONE, limit=limit)
        names, begin = self.nodes, self.now if start is None else start
        wait, keys = pause(think, rate, limit), 10 * len(names)
        return self.load(Workload(names, rate, arrivals, wait, keys, start=begin, until=until, limit=limit))

    def _check_results(self) -> None:
        """Check that all money that was sent has arrived or is in flight. No model applies to the history."""
        facts = [self.status(name) for name in self.nodes]
        _count(self, sum(it["balance"] + it["sent"] - it["received"] for it in facts))

    @staticmethod
    def money(snapshot: Snapshot) -> int:
        """Return the sum of all money in a snapshot: in accounts and under way."""
        if not isinstance(snapshot, Snapshot) or not isinstance(snapshot.cluster, Bank):
            raise ParameterTypeError("snapshot", snapshot, "a Snapshot of a Bank")
        return int(snapshot.total(lambda it: it["balance"] if "balance" in it else it["money"]))


def _count(bank: Bank, money: int) -> None:
    """Raise an error if money was lost or made."""
    if bank.total != money:
        raise bank._complained("money is kept", f"there is {bank.total} of {money}")
