"""Plot of a run of a load balancer: the outcomes and latency of requests, and the load of each server."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ...errors import ParameterError, ParameterTypeError
from ...measure.statuses import FAIL, INFO
from ..common import _arguments as given
from ..common import _style as style
from ..common._caveat_marks import caveats_of_workloads, write_below_panels
from ..common._curves import Curve, Curves, runs_on, sharing
from ..common._empty import nothing_to_draw
from ..common._latency import draw_statistic
from ..common._records import FaultInterval, Floats, Load, rate, split_at
from ..common._text import literal_text
from ..runs._node_load import BUSIEST, GROUPS, MAX_ROWS, draw_curves, draw_heat_map
from ..runs._run import Run, fault_starts
from ._servers import commanded_faults

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...measure.node_load import NodeLoad
    from ...systems.load_balancer import LoadBalancer

PANELS = ("outcomes", "latency", "requests", "queue_length", "utilization", "served")
_BY_SERVER = PANELS[2:]

_TITLES = {"requests": "requests sent", "served": "requests served"}

MAX_BINS, REQUESTS_PER_BIN = 100, 30
"""The maximum number of time bins, and the mean number of requests that a bin should at least have."""

LATE = 20
"""The multiple of the median latency from which a success is set apart, if that is a visible time."""

WAITED = "#F1E77F"

MAX_FAULT_LINES = 6
"""The maximum number of faults that are marked in heat maps. More lines would hide the colours."""


@literal_text
def load_balancer(
    pool: Any, ax: Axes | None = None, *, show: str | Sequence[str] | None = None, label: str | None = None
) -> Axes:
    """Plot a run of a :class:`distlab.LoadBalancer`, in panels over a common time axis with the faults shaded.

    Parameters
    ----------
    pool : LoadBalancer
        A pool that has run.
    ax : matplotlib.axes.Axes, optional
        The axes on which to draw one panel; by default a new figure.
    show : str or list of str, optional
        The panels. ``"outcomes"`` is the rate of requests, divided by how they ended, with their retries on top; those
        that have waited visibly long for their success are set apart. ``"latency"`` has the p99 of all requests as
        in :meth:`distlab.Load.summary`, the mean of those that have not failed, the time to failure of the others, and
        :meth:`distlab.LoadBalancer.prediction` up to the first fault, if a formula applies. ``"requests"`` (the tries
        that are sent to a server), ``"queue_length"``, ``"utilization"`` and ``"served"`` are heat maps by server
        (:func:`node_load`). By default the first four; with ``ax`` or ``label``, the latency.
    label : str, optional
        The name of the run in the legend. Runs on the same axes get a colour each, and share their annotations.
        A heat map becomes curves, as in :func:`node_load`.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the first panel of the new figure.

    Warns
    -----
    VacuousWarning
        If no request was sent. The plot gives the reason too.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(4, policy="random", network=dl.Network(latency=0))
    >>> pool.workload(rate=200, until="2s")
    >>> ax = dl.plot.load_balancer(pool.run(), show="latency")
    >>> ax.get_legend().get_texts()[-1].get_text().splitlines()
    ['predicted mean: 20 ms', '(M/M/1)']
    """
    from ...systems.joined.records import PoolLogs
    from ...systems.load_balancer import LoadBalancer

    if not isinstance(pool, LoadBalancer):
        raise ParameterTypeError("pool", pool, "a distlab.LoadBalancer")
    given.check_common(ax)
    label = given.label(label)
    names, requests = _panel_names(show, only_one=ax is not None or label is not None), _requests(pool)
    if not len(requests.invoked) or not pool._now:
        ax = given.axes(ax)
        ax.set(xlabel="time (s)", yticks=[])
        nothing_to_draw(ax, "The pool has had no request yet: start a workload, and run it.")
        return ax
    forwards = pool._forwards()
    names = ["served" if name == "requests" and forwards is None else name for name in names]
    loads = {name: _node_load(pool, name, forwards) for name in names if name in _BY_SERVER}
    if show is None and ax is None:
        names = [it for it in names if it not in loads or loads[it].busiest(_quantity(it)) is not None]
    panels = [given.axes(ax)] if ax is not None else _new_panels(names, len(pool.servers))
    run = Run.of_faults(pool)
    run.episodes += commanded_faults(PoolLogs(pool), run)
    faults = run.faults(pool._now)
    edges = np.linspace(0, pool._now, int(np.clip(len(requests.invoked) // REQUESTS_PER_BIN, 10, MAX_BINS)) + 1)
    edges, caption = split_at(edges, [*fault_starts(pool), *(fault.start for fault in faults)]), _caption(pool, run)

    def add(curves: Curves, name: str) -> Curve:
        if name in _BY_SERVER:
            return draw_curves(curves, loads[name], _quantity(name), label)
        return _add_requests(curves, name, label, pool, requests, edges, forwards)

    if len(panels) == 1 and (names[0] not in _BY_SERVER or label is not None or runs_on(panels[0])):
        with sharing(panels[0]) as curves:
            curve = add(curves, names[0])
            curve.faults, curve.end, curve.caption = style.readable_faults(faults), pool._now, caption
            panels[0].set_xlim(0, pool._now)
            curves.legend(loc="center left", bbox_to_anchor=(1.0, 0.5))
        return panels[0]
    drawn = []
    for panel, name in zip(panels, names, strict=True):
        if name in _BY_SERVER:
            _heat_map(panel, loads[name], name)
            continue
        with sharing(panel, has_notes=False) as curves:
            drawn.append(add(curves, name))
            panel.set_xlim(0, pool._now)
    _finish(panels, [panel for panel, name in zip(panels, names, strict=True) if name in _BY_SERVER], pool._now, faults)
    style.caption(panels[-1], *caption)
    write_below_panels(panels[-1], drawn, is_own_figure=ax is None)
    return panels[0]


def _heat_map(ax: Axes, load: NodeLoad, name: str) -> None:
    draw_heat_map(ax, load, _quantity(name))
    title = ax.get_title("left").replace("requests", _TITLES.get(name, "requests"), 1)
    ax.set_title(title, loc="left", fontsize=style.scaled(9))
    ax.set_ylabel(ax.get_ylabel().replace(", or ", ", or\n"))


def _add_requests(
    curves: Curves, panel: str, label: str | None, pool: LoadBalancer, requests: Load, edges: Floats, forwards: Any
) -> Curve:
    """Add a run with the outcomes or the latency of its requests."""
    is_latency = panel == "latency"
    has_failures = (requests.answered & ~requests.succeeded).any()
    main = "succeeded" if not is_latency else "mean without failures" if has_failures else "mean"
    with curves.add(label, main=main) as run:
        if is_latency:
            _latency(curves.ax, requests, edges)
            _prediction(curves.ax, pool)
        else:
            _outcomes(curves.ax, requests, edges, forwards)
    run.caveats = caveats_of_workloads(pool, "latency" if is_latency else "throughput")
    if is_latency:  # only the p99 includes failures
        run.caveats = [it for it in run.caveats if it.affects("p99") or not it.kind.endswith(" failures")]
    return run


def _panel_names(show: Any, *, only_one: bool) -> list[str]:
    if show is None:
        return ["latency"] if only_one else list(PANELS[:4])
    listed = [show] if isinstance(show, str) else units.listed(show, "show", "the name of a panel, or a list of them")
    names = [units.choice(it, "show", PANELS) for it in listed]
    if not names or len(set(names)) < len(names):
        raise ParameterError("show", show, "at least one panel, and none twice")
    if only_one and len(names) > 1:
        raise ParameterError("show", show, "a single panel if ax or label is given")
    return names


def _requests(pool: LoadBalancer) -> Load:
    """Return the requests of all clients, without the calls that configure the pool."""
    raw = pool._view.history_from(0)
    kind = np.asarray([*raw["kinds"], ""], dtype=np.str_)[raw["kind"]]
    return Load.of_outcomes(raw, pool._now).pick(~np.isin(kind, pool._traits.administration))


def _new_panels(names: Sequence[str], servers: int) -> list[Axes]:
    rows = servers if servers <= MAX_ROWS else BUSIEST + GROUPS
    heights = [max(1.1, 0.135 * rows) if it in _BY_SERVER else 1.2 if it == "outcomes" else 1.8 for it in names]
    figure = style.figure((8.4, 1.2 + sum(heights) + 0.3 * len(names)))
    return [style.axes(it) for it in figure.subplots(len(names), squeeze=False, height_ratios=heights)[:, 0]]


def _quantity(panel: str) -> str:
    return "requests" if panel == "served" else panel


def _has_held_requests(pool: LoadBalancer) -> bool:
    """Return whether a policy function has made requests wait at the balancers."""
    is_custom = pool.settings.policy == "custom"
    return is_custom and bool(pool.node_load(nodes=pool.balancers).matrix("queue_length").any())


def _node_load(pool: LoadBalancer, panel: str, forwards: NDArray[np.int64] | None) -> NodeLoad:
    """Return the load of the servers. Balancers with a queue have its length too."""
    has_queue = panel == "queue_length" and (pool.settings._has_queue or _has_held_requests(pool))
    load = pool.node_load(nodes=pool.nodes if has_queue else pool.servers)
    if panel == "requests" and forwards is not None:
        rows = {name: row for row, name in enumerate(load.nodes)}
        servers = np.array([rows.get(name, -1) for name in pool._view.names])[forwards[:, 3]]
        sent, _, _ = np.histogram2d(servers, forwards[:, 0] / units.SECOND, [np.arange(len(rows) + 1), load.edges])
        load._sums["requests"] = sent.astype(np.int64)
    return load


def _outcomes(ax: Axes, requests: Load, edges: Floats, forwards: NDArray[np.int64] | None) -> None:
    """Draw the rate of requests by the time at which they were sent, stacked by outcome, and their further tries."""
    below, width = np.zeros(len(edges) - 1), edges[-1] / (len(edges) - 1)
    # As plain successes, the requests that wait out an outage would fill it.
    usual = np.nan_to_num(requests.pick(requests.succeeded).latencies().p50)
    limit = float(np.clip(LATE * usual, width / 10, width))
    is_late = requests.latency > limit
    for chosen, name, colour in (
        (requests.succeeded & ~is_late, "succeeded", style.SKY),
        (requests.succeeded & is_late, f"waited over {style.duration(limit)},\nthen succeeded", WAITED),
        (requests.answered & (requests.status == FAIL), "failed", style.BLACK),
        (requests.answered & (requests.status == INFO), "timed out or lost", style.VERMILLION),
        (~requests.answered, "no response yet", style.GREY),
    ):
        if chosen.any():
            top = below + rate(requests.invoked[chosen], edges)
            ax.stairs(top, edges, baseline=below, fill=True, color=colour, label=f"{name} ({chosen.sum():,})")
            below = top
    if forwards is not None and len(repeated := forwards[forwards[:, 1] > 1]):
        _, firsts = np.unique(repeated[:, 1:3], axis=0, return_index=True)  # a try may have several forwards
        top = below + rate(repeated[firsts, 0] / units.SECOND, edges)
        label = f"retries and hedges ({len(firsts):,})"
        ax.stairs(top, edges, baseline=below, fill=True, color=style.PURPLE, alpha=0.55, label=label)
        below = top
    ax.set(xlabel="time of the request (s)", ylabel="requests / s", ylim=(0, 1.08 * below.max()))


def _latency(ax: Axes, requests: Load, edges: Floats) -> None:
    """Draw the p99, the mean without failures, which formulas predict, and the time to failure."""
    middle, sent = (edges[1:] + edges[:-1]) / 2, requests.invoked
    is_failure = requests.answered & ~requests.succeeded
    at_once, failed = is_failure & (requests.latency == 0), is_failure & (requests.latency > 0)
    if not is_failure.all():
        label, others = "mean without failures" if is_failure.any() else "mean", requests.pick(~is_failure)
        draw_statistic(ax, edges, requests.by_bin(edges), "p99", color=style.PURPLE, linewidth=1, markersize=2.5)
        draw_statistic(ax, edges, others.by_bin(edges), "mean", color=style.BLUE, label=label, markersize=2.5)
    if failed.any():
        to_failure = [latency.mean() for latency in replace(requests.pick(failed), is_by_status=True).by_bin(edges)]
        ax.plot(middle, to_failure, "x", color=style.VERMILLION, ms=4, label=f"time to failure ({failed.sum():,})")
    if at_once.any():
        at = middle[np.histogram(sent[at_once], edges)[0] > 0]
        edge: dict[str, Any] = {"transform": ax.get_xaxis_transform(), "label": f"failed at once ({at_once.sum():,})"}
        ax.plot(at, np.full(len(at), 0.025), "v", color=style.BLACK, markersize=3, gid="at once", **edge)
    ax.set(xlabel="time of the request (s)", ylabel="latency")
    ax.grid(axis="y", color=style.grid_colour(ax))


def _prediction(ax: Axes, pool: LoadBalancer) -> None:
    """Draw the predicted mean latency over the part of the run to which it applies, and scale the axis."""
    from ...systems.load_balancer.theory import steady_load, undisturbed_until

    try:
        rate, start, end = steady_load(pool)
        found = pool.prediction(None if pool._has_load_of_calls() else rate)  # calls would add to this rate
    except ParameterError:  # no formula applies
        pass
    else:
        faults = [it.start for it in Run.of_faults(pool).faults(pool._now)]
        end = min(end, pool._now, undisturbed_until(pool), *faults)
        if start < end and np.isfinite(found.latency):
            label = f"predicted mean: {style.duration(found.latency)}\n({found.model})"
            ax.plot([start, end], [found.latency] * 2, "--", color=style.BLACK, label=label, gid="prediction")
    if any(it.get_gid() != "at once" and np.isfinite(it.get_ydata()).any() for it in ax.lines):
        style.log_durations(ax.yaxis)
    else:
        ax.set_yticks([])


def _offered_text(pool: LoadBalancer, *, has_faults: bool) -> str | None:
    """Return the offered load for the caption, with the parts of the run that it leaves out."""
    from ...systems.load_balancer.settings import OPERATOR

    if pool._has_load_of_calls() or np.isnan(load := pool.offered_load()):
        return None
    text = f"offered load {load:.3g}"
    if OPERATOR in pool._view.names:  # the servers have changed, so the figure may hold for no part of the run
        text += " on the final servers"
    elif load >= 1:
        return f"{text} (overloaded)"
    omitted = ["faults"] * has_faults + ["retries"] * (pool.settings.retry is not None)
    return f"{text} without {' and '.join(omitted)}" if omitted else text


def _caption(pool: LoadBalancer, run: Run) -> list[str | None]:
    offered, count = _offered_text(pool, has_faults=bool(run.faults(pool._now))), len(pool.servers)
    return [f"{count:,} server{'s' * (count != 1)}", pool.policy, offered, run.caveat, style.seed_text(pool.seed)]


def _finish(panels: Sequence[Axes], maps: Sequence[Axes], now: float, faults: list[FaultInterval]) -> None:
    """Align the time axes, and add the faults and the legends."""
    curves = [it for it in panels if it not in maps]
    for ax in curves:
        if ax is curves[0]:
            style.shade_faults(ax, faults)
        else:
            for start, end, _ in faults:
                ax.axvspan(start, end, color=style.ORANGE, alpha=0.16, linewidth=0, zorder=0)
        if maps:  # the legend takes the place that a heat map has for its bars
            ax.set_xticks(maps[0].get_xticks())
            ax.set_xlim(maps[0].get_xlim())
            ax.spines["bottom"].set_bounds(0, now)
            ax.grid(visible=False)
            for tag in (text for text in ax.texts if text.get_gid() == "caveat tag"):  # it stays beside its curve
                tag.set_x(tag.get_position()[0] * now / ax.get_xlim()[1])
        style.legend(ax, loc="center left", bbox_to_anchor=(now / ax.get_xlim()[1], 0.5))
    for ax in maps if len(faults) <= MAX_FAULT_LINES else ():
        for time in {it for start, end, _ in faults for it in (start, end) if 0 < it < now}:
            ax.axvline(time, color=style.ORANGE, linewidth=0.8)
    for ax in panels[:-1]:
        ax.set_xlabel("")
