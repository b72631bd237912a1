"""The cost model of a distributed shared memory."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ... import units
from ..._compat._setting import Setting

__all__ = ["TREADMARKS", "Costs"]


@dataclass(frozen=True)
class Costs(Setting):
    """The times that messages, locks and barriers take in a distributed shared memory, in seconds.

    Parameters
    ----------
    message : float
        The latency of a message.
    lock : float
        The time to process a lock grant from another machine, in addition to the messages.
    client : float
        The time for the barrier manager to process one arrival. Arrivals are processed one at a time.
    byte : float
        The time to receive one byte of page data.

    Examples
    --------
    >>> import distlab as dl
    >>> costs = dl.dsm.TREADMARKS
    >>> round(1e6 * (2 * costs.message + costs.lock)), round(1e6 * (2 * costs.message + 4096 * costs.byte))
    (827, 2792)
    """

    message: float = 0.0
    lock: float = 0.0
    client: float = 0.0
    byte: float = 0.0

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""
        allowed = "seconds: a number, 0 or more"
        found = {
            name: units.real(getattr(self, name), f"costs.{name}", allowed, most=1e6)
            for name in ("message", "lock", "client", "byte")
        }
        return {
            "lock": round(found["lock"] * 1e9),
            "client": round(found["client"] * 1e9),
            "byte_ps": round(found["byte"] * 1e12),
        }


TREADMARKS = Costs(message=322e-6, lock=183e-6, client=220.3e-6, byte=0.5244e-6)
"""The costs of TreadMarks on eight DECstation-5000/240 and an ATM switch (Keleher et al. 1994).

They are derived from four measurements in the paper: acquiring a lock takes 827 us, or 1,149 us if three machines are
involved; a barrier of eight machines takes 2,186 us; and fetching a page of 4,096 bytes takes 2,792 us.
"""
