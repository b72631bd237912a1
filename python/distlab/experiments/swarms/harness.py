"""The test harness of a cluster: it chooses the strategies of fault runs, and tells the stories of their failures."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any, ClassVar

from ...checkers.story import Story
from ...cluster import Cluster
from ...cluster.faults.injection import Hazard
from ...cluster.faults.plan import Plan
from ...cluster.faults.variations import OF_DISKS, PARTIAL_SENDS, PARTIAL_WRITES, allowed_variations
from ..services.lasting_crashes import is_undecided
from .run_lengths import Length, TimeScales, draw_length, has_own_nodes
from .strategies import CYCLE, CYCLE_OF_OWN_NODES, Attempt, Draft, adversary_obstacles, general_obstacles

if TYPE_CHECKING:
    from ..excerpt import Excerpt
    from ._tried import Tried
    from .failure import Failure

__all__ = ["Harness"]


class Harness:
    """The harness of nodes whose state is data. It is ``cluster._harness``, and has no state of its own.

    Another kind of cluster, such as ``Hosts``, returns a subclass there, so that swarms need not know that kind.
    """

    has_adversary: ClassVar[bool] = True
    """Whether the engine's adversary can choose faults, requests and deliveries during a run."""
    shares_objects: ClassVar[bool] = False
    """Whether nodes often share objects with the code that creates them, which a repetition should then run again."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    # -- choosing a run -------------------------------------------------------------------------------

    def cycle(self) -> Sequence[str]:
        """Return the default strategies of consecutive seeds."""
        return CYCLE_OF_OWN_NODES if has_own_nodes(self.cluster) else CYCLE

    def obstacles(
        self, until_ns: int, names: Sequence[str], beyond: Sequence[str], own: Sequence[Hazard]
    ) -> dict[str, str]:
        """Return the strategies that cannot be used, each with what it needs."""
        general = general_obstacles(self.cluster, until_ns, names, beyond, own)
        return general or adversary_obstacles(self.cluster, names, own)

    def suits(self, strategy: str) -> bool:
        """Return whether a default swarm spends runs on a strategy that can be used."""
        return True

    def length(self, strategy: str, until_ns: int, scales: TimeScales) -> Length:
        """Return the length of the run."""
        return draw_length(self.cluster, strategy, until_ns, scales)

    def attempt(self, draft: Draft) -> Attempt:
        """Return the input of the run."""
        return draft.at_random() if draft.strategy in ("random", "dense") else draft.with_adversary()

    def searching(self, adversary: Mapping[str, Any], plan: Plan) -> AbstractContextManager[None]:
        """Choose those faults during the block that the engine does not, and add them to the plan."""
        return nullcontext()

    # -- judging a run that has passed ----------------------------------------------------------------

    def has_assertions(self) -> bool:
        """Return whether the nodes' own code is the property that is tested, if there is no other."""
        return False

    def coverage(self) -> dict[str, int]:
        """Return the counts of rare events that the engine does not see."""
        return {}

    def unreached_points(self) -> list[Mapping[str, Any]]:
        """Return the crash points of the plan that the run has not come to, other than those within handlers."""
        return []

    def blind_spots(self) -> Iterable[str]:
        """Return the doubts about faults that could not have their effect."""
        return ()

    def add_to(self, tried: Tried, plan: Plan | None, metrics: Mapping[str, Any]) -> None:
        """Add to the summary of the run what only this kind of cluster has."""
        if objects := self.cluster._view.python_nodes():
            allowed = allowed_variations(self.cluster.tolerance, (*OF_DISKS, PARTIAL_SENDS))
            allowed += [PARTIAL_WRITES] * (PARTIAL_SENDS in allowed)  # it splits writes too
            tried.excluded_variations = {*OF_DISKS, PARTIAL_SENDS}.difference(allowed)
            crashed = tried.failed.intersection(objects)
            tried.may_stay_down = crashed if is_undecided(self.cluster) and metrics["calls"] else set()

    # -- telling of a failure -------------------------------------------------------------------------

    def story(self, failure: Failure, max_steps: int | None, remark: str) -> tuple[Story, Excerpt | None]:
        """Repeat a failure on this cluster, which is new and has a full trace. Return its story and its excerpt."""
        from .storytelling import story_of  # a search does not wait for this import

        return story_of(failure, self.cluster, max_steps, remark)

    def diagnostics(self, plan: Plan, error: BaseException, end_ns: int) -> tuple[tuple[str, str], ...] | None:
        """Return the headings and texts that a failure keeps, since a repetition may not give them again."""
        return None

    def notes(self, error: BaseException, message: str) -> Sequence[str]:
        """Return the notes of an exception that follow its message in the headline of a failure."""
        return getattr(error, "__notes__", ())

    def explaining(self) -> AbstractContextManager[None]:
        """Add a story to an exception of the block, if that needs no repetition."""
        return nullcontext()

    def report_lines(self, error: BaseException | None, *, may_repeat: bool) -> list[str]:
        """Return a story for the report of a test that has failed outside of a swarm."""
        return []
