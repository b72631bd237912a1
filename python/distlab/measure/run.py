"""The interface through which a run is measured."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, Self

from .._core import World

if TYPE_CHECKING:
    from ..cluster.faults.fault_effects import FaultEffects
    from ..cluster.run_view import RunView
    from ..cluster.traits import Traits

__all__ = ["MeasuredRun"]


class MeasuredRun(Protocol):
    """All members of a cluster that this package uses. They are documented where ``Cluster`` defines them."""

    # The run and its records
    _world: World
    _traits: ClassVar[Traits]
    _timeout_advice: ClassVar[str]

    @property
    def _view(self) -> RunView: ...
    @property
    def seed(self) -> int: ...
    @property
    def nodes(self) -> list[str]: ...
    @property
    def metrics(self) -> Mapping[str, Any]: ...
    def _require_full_trace(self, what: str, since_ns: int, dropped: int, oldest_ns: int) -> None: ...

    # The system that it is a part of
    _part_name: str

    @property
    def _whole(self) -> MeasuredRun: ...
    def _named_parts(self) -> Mapping[str, MeasuredRun]: ...
    def _host_of(self, node: str) -> str: ...

    # The time that a request may take
    _client_settings: Mapping[int, tuple[Any, ...]]

    @property
    def _step_ns(self) -> float: ...
    def _allowance_ns(self, clients: int, /) -> float: ...
    def _give_up_ns(self) -> float | None: ...

    # Whether anything but the load can explain a timeout
    _is_real_time: bool
    _effects: FaultEffects

    def _is_built_faulty(self) -> bool: ...
    def _has_lossy_network(self) -> bool: ...

    # The loads of a search for the capacity, which run on forks
    @property
    def _uses_client_nodes(self) -> bool: ...
    @property
    def workload(self) -> Callable[..., object]: ...
    def fork(self) -> Self: ...
    def _adds_clients(self, options: Mapping[str, Any]) -> bool: ...
    def _throughput_limit(self, options: Mapping[str, Any], /) -> float: ...
    def _observe_steps(self, observer: None) -> None: ...
    def _check_each_step(self, predicates: Mapping[str, Callable[[Any], object]]) -> None: ...
