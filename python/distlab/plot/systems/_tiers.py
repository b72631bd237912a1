"""Plot of a run of a system: a row for each part, with its requests, latency, load and servers over time."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from ... import units
from ..._support._printable import printable
from ...errors import ParameterError
from ..common import _arguments as given
from ..common import _style as style
from ..common._caveat_marks import caveats_of_workloads, write_below_panels
from ..common._curves import Curve, Curves, sharing
from ..common._empty import nothing_to_draw
from ..common._fitting import PAGE, TIGHT, room, rows_that_fit
from ..common._latency import draw_statistic
from ..common._records import Floats, Load, rate, split_at
from ..common._text import literal_text
from ..runs._run import DOWN, Run
from ._pool import MAX_BINS, REQUESTS_PER_BIN
from ._servers import STATES, ServerCounts, commanded_faults, moves_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.patches import StepPatch

    from ...measure.node_load import NodeLoad
    from ...systems.joined import System

PANELS = {
    "requests": "requests / s",
    "latency": "latency",
    "queue": "queue (requests)",
    "utilization": "utilization (%)",
    "servers": "servers",
    "hit_rate": "hit rate (%)",
}

_MAIN = dict(zip(PANELS, ("successes", "median", "in progress", "mean", "in use", "hits"), strict=True))
"""The series of each panel that stands for a run among others."""

_UPRIGHT: dict[str, Any] = {"rotation": 90, "ha": "center", "va": "bottom", "weight": "normal"}

MAX_ROWS = 10
"""The most rows that are drawn unless the caller names the parts."""

NARROW_COLUMNS, ROW_HEIGHT, HEAD_HEIGHT = 2, 24, 70
"""On narrow axes: the columns side by side, and the least height in points of a row and of a column's labels."""

MAX_FAULT_LINES = 12
"""The most faults that are also marked in the rows of other parts."""

MIN_LOOKUPS = 5
"""The fewest lookups whose hit rate is drawn, unless so few are usual. A lone miss would look like a lost cache."""

MIN_FAILURES = 0.01
"""The share of failures above which a bin of latencies is marked."""

NO_REQUEST = "No request was sent in this time. Start a workload and run the system, or choose another window."

_LINES: dict[str, dict[str, Any]] = {
    "arrivals": {"color": "0.15", "linewidth": 1.0, "zorder": 3},
    "with retries": {"color": style.PURPLE, "linewidth": 1.2, "linestyle": (0, (2, 0.8))},
    "successes": {"color": style.SKY, "fill": True, "alpha": 0.75},
    "failures": {"color": style.VERMILLION, "linewidth": 1.2},
    "in progress": {"color": "#C9CDD2", "fill": True},
    "of these, waiting": {"color": "#5B4DB2", "fill": True, "alpha": 0.8},
    "mean": {"color": style.BLUE, "linewidth": 1.4, "zorder": 3},
    "busiest": {"color": style.SKY, "linewidth": 0.9},
    "no balancer": {"color": "#C9CDD2", "fill": True},
    "ejected": {"color": style.PURPLE, "fill": True},
    "unhealthy": {"color": style.VERMILLION, "fill": True},
    "in use": {"color": "#A9D8C3", "fill": True},
    "hits": {"color": style.GREEN, "linewidth": 1.4},
}


def short(text: str, length: int = 24) -> str:
    """Return a user's text on one line of limited length."""
    line = " ".join(printable(text).split())
    return line if len(line) <= length else f"{line[: length - 1]}…"


@literal_text
def tiers(
    system: System,
    ax: Axes | None = None,
    *,
    parts: Any = None,
    window: Any = None,
    show: Any = None,
    label: str | None = None,
) -> Axes:
    """Plot a row of panels for each part: :meth:`distlab.System.plot`."""
    given.check_common(ax)
    begin, end = np.clip((0, system._now) if window is None else given.window(window), 0, system._now).tolist()
    window_ns = max(round(begin * units.SECOND) - 1, 0), round(end * units.SECOND) + 2  # with both ends
    groups, columns, label = _checked_panels(system, window_ns, parts, show, label)
    run = Run.of_faults(system)
    narrow = ax if ax is not None and style.is_narrow(ax, PAGE) else None
    most = min(rows_that_fit(narrow, ROW_HEIGHT, HEAD_HEIGHT + 15), MAX_ROWS) if narrow else MAX_ROWS
    names = list(groups)[: most if parts is None else None]
    rows = {name: _Row(system, groups[name], run, window_ns) for name in names}
    run.episodes += [episode for row in rows.values() for logs in row.pools for episode in commanded_faults(logs, run)]
    run.episodes += moves_of(system)
    columns = _useful(columns, list(rows.values()), is_chosen=show is not None)
    omitted = [f"{len(groups) - len(rows)} more rows: choose with parts="] if len(groups) > len(rows) else []
    if narrow and show is None:
        fitting = NARROW_COLUMNS * rows_that_fit(narrow, HEAD_HEIGHT + ROW_HEIGHT * len(rows), margin=15)
        omitted += [f"no room for {' or '.join(columns[fitting:])}"] if columns[fitting:] else []
        del columns[fitting:]
    loads = [row.requests for row in rows.values()]
    count = max(np.count_nonzero((it.invoked <= end) & ~(it.completed < begin)) for it in loads)
    if not count or begin == end:
        nothing_to_draw(ax := given.axes(ax), NO_REQUEST)
        return ax
    edges = np.linspace(begin, end, int(np.clip(count // REQUESTS_PER_BIN, 20, MAX_BINS)) + 1)
    edges = split_at(edges, [fault.start for fault in run.faults(system._now)])
    grid = _grid(ax, len(rows), len(columns))
    add = partial(_add, edges=edges, load=system.node_load(every=system.node_load().resolution), is_narrow=bool(narrow))
    caption = [*omitted, run.caveat, style.seed_text(system.seed)]
    first: Axes = ax or grid[0, 0]
    if grid.size == 1:
        with sharing(first) as curves:
            curve = add(curves, label, rows[names[0]], columns[0])
            curve.caption, curve.faults = caption, _faults_of(run, groups[names[0]] if curves.is_single else None)
            if curves.is_single:
                _mark_faults([first], run, groups[names[0]], shades=False)
            else:
                first.set_xlabel("time (s)")
                first.set_ylabel(f"{short(names[0], 18)}: {PANELS[columns[0]]}", **_UPRIGHT)
                curves.legend()
        curve.faults = _faults_of(run, None)  # among other runs, it has no dashed lines for those of other parts
        if not curves.is_single:
            return first
    else:
        drawn = _draw_grid(grid, rows, columns, add)
        for panels, name in zip(grid, names, strict=True):
            _mark_faults(panels, run, groups[name], shades=True)
        style.caption(narrow or grid[-1, -1], *caption)
        write_below_panels(first, drawn, is_own_figure=ax is None)
    _name_panels(grid, rows, columns, is_narrow=bool(narrow))
    return first


def _checked_panels(
    system: System, window_ns: tuple[int, int], parts: Any, show: Any, label: str | None
) -> tuple[dict[str, list[str]], list[str], str | None]:
    """Validate the arguments that choose the panels. Return the parts of each row, the columns, and the label."""
    from ...systems.joined.graph import calls_of, groups_of

    if parts is None:
        groups = groups_of(system, calls_of(system, window_ns))
    else:
        groups = {name: [name] for name in _chosen(parts, "parts", system.parts)}
    columns = list(PANELS) if show is None else _chosen(show, "show", list(PANELS))
    if (label := given.label(label)) is not None:  # runs share one panel
        groups = dict([*groups.items()][: 1 if parts is None else None])
        columns = ["latency"] if show is None else columns
        if len(groups) * len(columns) > 1:
            raise ParameterError("label", label, "None, unless parts and show name one panel")
    return groups, columns, label


def _draw_grid(grid: Any, rows: dict[str, _Row], columns: list[str], add: Callable[..., Curve]) -> list[Curve]:
    drawn = []
    for panels, (name, row) in zip(grid, rows.items(), strict=True):
        for panel, column in zip(panels, columns, strict=True):
            with sharing(panel, has_notes=False) as curves:
                drawn.append(add(curves, None, row, column))
                drawn[-1].name = name
    return drawn


def _name_panels(grid: Any, rows: dict[str, _Row], columns: list[str], *, is_narrow: bool) -> None:
    """Write the names of the rows, and the heads of the columns."""
    for panels, (name, row) in zip(grid, rows.items(), strict=True):
        for panel, column in zip(panels, columns, strict=True):
            panel.set_gid(f"{name} {column}")
        title = short(name, 18) + (f"\n({len(row.parts)} parts)" if len(row.parts) > 1 else "")
        for panel in panels[::NARROW_COLUMNS] if is_narrow else panels[:1]:
            panel.set_ylabel(title, rotation=0, ha="right", va="center", weight="bold", labelpad=2 if is_narrow else 8)
    fault_lines = len({text.xyann[1] for text in grid[0, 0].texts if text.get_color() == style.BROWN})
    for column, panels in zip(columns, grid.T, strict=True):
        _head(panels, PANELS[column], fault_lines, len(columns), is_narrow=is_narrow)


def _add(
    curves: Curves, label: str | None, row: _Row, column: str, edges: Floats, load: NodeLoad, *, is_narrow: bool
) -> Curve:
    """Draw one panel of a row as a run, with the caveats of the workloads that enter the system there."""
    ax, (begin, end) = curves.ax, edges[[0, -1]].tolist()
    ax.set_xlim(begin, end)
    with curves.add(label, main=_MAIN[column]) as run:
        if column == "latency":
            _latency(ax, row.awaited(), edges, is_narrow=is_narrow)
        elif column == "hit_rate":
            _hit_rate(ax, row, edges)
        elif column == "utilization":
            _utilization(ax, row, edges, load)
        elif column == "servers":
            _servers(ax, row, (begin, end))
        elif column == "requests":
            _rates(ax, row.rates(edges), edges)
        else:
            _steps(ax, row.queue(edges, load), edges)
    run.end = row.parts[0]._now
    if figure := {"latency": "latency", "requests": "throughput"}.get(column):
        window = () if (begin, end) == (0, run.end) else (begin, end)
        run.caveats = [caveat for part in row.parts for caveat in caveats_of_workloads(part, figure, window)]
    return run


def _useful(columns: list[str], rows: list[_Row], *, is_chosen: bool) -> list[str]:
    """Return the columns that have something to show. One that the caller has chosen must have a subject."""
    subjects = {"hit_rate": any(row.caches for row in rows)} | dict.fromkeys(
        ("utilization", "servers"), any(row.pools for row in rows)
    )
    if is_chosen:
        subjects["utilization"] = any(row.has_service for row in rows)
    else:
        subjects["servers"] = any(np.ptp(pool.by_state, axis=1).any() for row in rows for pool in row.servers)
    if is_chosen and (missing := [column for column in columns if not subjects.get(column, True)]):
        lacking = {"hit_rate": "has a cache", "servers": "is a pool", "utilization": "has a service time"}[missing[0]]
        raise ParameterError("show", missing[0], f"another panel, since none of these parts {lacking}")
    return [column for column in columns if subjects.get(column, True)]


def _chosen(value: Any, parameter: str, allowed: Sequence[str]) -> list[str]:
    listed = [value] if isinstance(value, str) else units.listed(value, parameter, "a name, or a list of names")
    names = [
        (units.exact_choice if parameter == "parts" else units.choice)(name, parameter, allowed) for name in listed
    ]
    if not names or len(set(names)) < len(names):
        raise ParameterError(parameter, value, "at least one name, and none twice")
    return names


class _Row:
    """The requests of one part in a time window, or of several parts together. Times are in seconds."""

    def __init__(self, system: System, names: list[str], run: Run, window_ns: tuple[int, int]) -> None:
        from ...systems.joined.records import PoolLogs, requests_of
        from ...systems.load_balancer import LoadBalancer

        self.parts = [system[name] for name in names]
        self.pools = [PoolLogs(part, window_ns) for part in self.parts if isinstance(part, LoadBalancer)]
        self.servers = [ServerCounts(logs, run) for logs in self.pools]
        self.has_service = any(part._has_service() for part in self.parts)
        self.caches = [logs for logs in self.pools if logs.settings.cache]
        self.nodes = [
            f"{part._part_name}.{node}" for part in self.parts for node in (part.servers if self.pools else part.nodes)
        ]
        self.outages = [[span[:2] for span in run.spans.get(node, ()) if span.state == DOWN] for node in self.nodes]
        each = [requests_of(part, window_ns) for part in self.parts]
        ops = {name: np.concatenate([columns[name] for columns in each]) for name in each[0]}
        self.requests = Load.of_outcomes(ops, system._now)
        self.ended = np.nan_to_num(self.requests.completed, nan=np.inf)
        """The time of each response, or of the crash of a caller that had none yet; otherwise infinity."""
        for caller in np.unique(ops["caller"][np.isinf(self.ended) & (ops["caller"] >= 0)]):
            for crash in (span.start for span in run.spans.get(system._view.names[caller], ()) if span.state == DOWN):
                self.ended[np.isinf(self.ended) & (ops["caller"] == caller) & (self.requests.invoked <= crash)] = crash

    def awaited(self) -> Load:
        """Return the requests, without those whose callers have crashed: their waits say nothing about this part."""
        return self.requests.pick(self.requests.answered | np.isinf(self.ended))

    def rates(self, edges: Floats) -> dict[str, Floats]:
        """Return the requests and the responses per second."""
        requests = self.requests
        rates = {"arrivals": rate(requests.invoked, edges), "successes": requests.throughput(edges)}
        if len(failures := requests.completed[requests.answered & ~requests.succeeded]):
            rates["failures"] = rate(failures, edges)
        retries = [logs.retry_times() for logs in self.pools if logs.settings.retry or logs.settings.redispatch]
        if any(map(len, retries)):
            rates["with retries"] = rate(np.concatenate([requests.invoked, *retries]), edges)
        return rates

    def queue(self, edges: Floats, load: NodeLoad) -> dict[str, Floats]:
        """Return the mean number of requests that a pool's nodes hold, or that another part has not answered."""
        if not self.pools:
            areas = [np.maximum(np.minimum(self.ended, edge) - self.requests.invoked, 0).sum() for edge in edges]
            return {"in progress": np.diff(areas) / np.diff(edges)}
        workers = {
            f"{logs.pool._part_name}.{node}": logs.settings._workers_of(node) if node in logs.settings.work else 1
            for logs in self.pools
            for node in logs.pool.nodes
        }
        weights, lengths = np.array([workers.get(node, 0) for node in load.nodes]), load.matrix("queue_length")
        served = weights[:, None] * load.matrix("utilization")
        for logs in (logs for logs in self.pools if logs.settings.cores):  # their utilization is that of the cores
            own = np.isin(load.nodes, [f"{logs.pool._part_name}.{server}" for server in logs.pool.servers])
            served[own] = np.minimum(lengths[own], weights[own, None])
        held = lengths[weights > 0].sum(axis=0)
        waiting = np.maximum(held - served.sum(axis=0), 0)
        return {"in progress": _rebinned(held, load, edges), "of these, waiting": _rebinned(waiting, load, edges)}

    def running(self, edges: Floats) -> Floats:
        """Return the mean number of servers that are neither down nor drained, in each interval."""
        if not self.pools:
            ups = [np.diff(edges) - sum(np.diff(np.clip(edges, *outage)) for outage in own) for own in self.outages]
            return np.asarray(np.sum(ups, axis=0) / np.diff(edges))
        return np.asarray(sum(np.diff(_integral(it.times, it.running, edges)) / np.diff(edges) for it in self.servers))


def _rebinned(means: Floats, load: NodeLoad, edges: Floats) -> Floats:
    """Convert the means over the intervals of a load to means over others."""
    return np.asarray(np.diff(_integral(load.edges[:-1], means, edges)) / np.diff(edges))


def _integral(times: Floats, levels: Floats, ends: Floats) -> Floats:
    """Return the integral up to each end of a level that changes at these times."""
    edges = np.append(times, max(ends[-1], times[-1]))
    return np.asarray(np.interp(ends, edges, np.append(0, np.cumsum(levels * np.diff(edges)))))


def _grid(ax: Axes | None, rows: int, columns: int) -> Any:
    """Return an array of panels with one time axis, in a new figure or in the area of ``ax``."""
    if ax is None:
        size = max(8.0, 1.0 + min(2.75 * columns, 11.0)), 1.4 + 1.45 * rows  # wider figures are scaled in a notebook
        grid = style.figure(size).subplots(rows, columns, squeeze=False)
    elif rows == columns == 1:
        grid = np.array([[ax]])
    else:
        ax.set_axis_off()
        grid = np.empty((rows, columns), object)
        for row, column in np.ndindex(rows, columns):
            grid[row, column] = ax.inset_axes(_bounds(ax, row, column, rows, columns))
    for (row, column), panel in np.ndenumerate(grid):
        if row or column:
            panel.sharex(grid[0, 0])
        style.axes(panel).tick_params(labelsize=style.scaled(8), labelbottom=row == rows - 1)
        if ax is not None and style.is_narrow(ax, PAGE):
            panel.tick_params(labelsize=style.scaled(7), length=2, pad=1)
    return grid


def _bounds(ax: Axes, row: int, column: int, rows: int, columns: int) -> tuple[float, float, float, float]:
    """Return the bounds of a panel, as fractions of ``ax``. On narrow axes, the columns wrap into several bands."""
    if not style.is_narrow(ax, PAGE):
        return column / columns, 1 - (row + 1) / rows, 0.76 / columns, 0.8 / rows
    across, bands = min(columns, NARROW_COLUMNS), math.ceil(columns / NARROW_COLUMNS)
    gap = 1 / max(room(ax)[1] / style.scaled(HEAD_HEIGHT) - 1.2, bands)
    band, place = divmod(column, across)
    pitch = ((1 + gap) / bands - gap) / (rows - 0.3)
    top = 1 - band * (1 + gap) / bands - row * pitch
    return place * 1.2 / across, top - 0.7 * pitch, 1.2 / across - 0.2, 0.7 * pitch


def _steps(ax: Axes, series: dict[str, Floats], edges: Floats) -> None:
    for name, values in series.items():
        ax.stairs(values, edges, baseline=0 if "fill" in _LINES[name] else None, label=name, **_LINES[name])
    ax.set_ylim(0, 1.08 * max(np.nanmax(values, initial=0) for values in series.values()) or 1)


def _rates(ax: Axes, series: dict[str, Floats], edges: Floats) -> None:
    """Draw rates. The burst that follows an outage would flatten all else, so it is cut off and labelled."""
    _steps(ax, series, edges)
    highest = np.max(list(series.values()), axis=0)
    if 0 < 3 * (usual := np.quantile(highest, 0.95)) < highest.max():
        ax.set_ylim(0, 2 * usual)
        peak = int(highest.argmax())
        at, side, away = (edges[peak + 1], "left", 3) if peak < 0.7 * len(highest) else (edges[peak], "right", -3)
        style.write(ax, f"↑ {highest[peak]:,.0f}", (at, 2 * usual), (away, 0), ha=side, va="top")


def _latency(ax: Axes, requests: Load, edges: Floats, *, is_narrow: bool) -> None:
    """Draw the quantiles by the time of the requests. They leave out failures, whose bins are marked."""
    bins, look = requests.by_bin(edges), dict[str, Any](linewidth=1.1, markersize=1.8, bound="unanswered")
    failures = rate(requests.invoked[requests.answered & ~requests.succeeded], edges)
    if not any(latency.p99 > 0 for latency in bins):
        reason = (
            "every request fails" if failures.any() else "responds at once" if any(map(len, bins)) else "no request"
        )
        return _blank(ax, reason)
    median = draw_statistic(ax, edges, bins, "median", color=style.BLUE, **look)
    p99 = draw_statistic(ax, edges, bins, "p99", color=style.VERMILLION, **look)
    at = ((edges[1:] + edges[:-1]) / 2)[failures > MIN_FAILURES * rate(requests.invoked, edges)]
    if len(at):
        edge: dict[str, Any] = {"transform": ax.get_xaxis_transform(), "markersize": 3, "markeredgewidth": 0.7}
        ax.plot(at, np.full(len(at), 0.04), "x", color=style.BLACK, label="failures", **edge)
    style.log_durations(ax.yaxis)
    ax.set_ylim(min(*p99[p99 > 0], *median[median > 0], np.inf) / (2.5 if len(at) else 1.5), np.nanmax(p99) * 1.5)
    if is_narrow:  # a low panel has room for two numbers
        ticks = [tick for tick in ax.get_yticks() if ax.get_ylim()[0] <= tick <= ax.get_ylim()[1]]
        ax.set_yticks(ticks[:: max(len(ticks) - 1, 1)])
    return ax.grid(axis="y", color=style.grid_colour(ax))


def _utilization(ax: Axes, row: _Row, edges: Floats, load: NodeLoad) -> None:
    """Draw the mean utilization of the servers that are neither down nor drained, and that of the busiest."""
    if not row.has_service:
        return _blank(ax, "no service time")
    servers = np.isin(load.nodes, row.nodes)
    busy = 100 * np.array([_rebinned(means, load, edges) for means in load.matrix("utilization")[servers]])
    members = row.running(edges)
    # A drained server that finishes its requests could raise the mean above the busiest.
    series = {"mean": np.minimum(busy.sum(axis=0) / np.where(members > 0, members, np.nan), busy.max(axis=0))}
    _steps(ax, series | ({"busiest": busy.max(axis=0)} if len(busy) > 1 else {}), edges)
    ax.set(ylim=(0, 104), yticks=[0, 50, 100])
    return ax.grid(axis="y", color=style.grid_colour(ax))


def _servers(ax: Axes, row: _Row, window: tuple[float, float]) -> None:
    """Draw the servers that are in use, with the unhealthy and the ejected ones on top."""
    if not row.pools:
        return _blank(ax, "no pool")
    edges = np.unique(np.concatenate([window, *(pool.times for pool in row.servers)]).clip(*window))
    each = [pool.by_state[:, np.searchsorted(pool.times, edges[:-1], "right") - 1] for pool in row.servers]
    counts = np.sum(each, axis=0)
    layers = [
        layer
        for layer in zip(STATES, counts, counts.cumsum(axis=0), strict=True)
        if layer[1].any() or layer[0] == "in use"
    ]
    _steps(ax, {state: top for state, _, top in reversed(layers)}, edges)
    for patch, (_, own, top) in zip(ax.patches[::-1], layers, strict=False):
        cast("StepPatch", patch).set_data(baseline=top - own)
    return ax.locator_params(axis="y", integer=True, nbins=4)


def _hit_rate(ax: Axes, row: _Row, edges: Floats) -> None:
    if not row.caches:
        return _blank(ax, "no cache")
    times, is_hit = np.concatenate([logs.lookups() for logs in row.caches]).T
    hits, lookups = (np.histogram(times / units.SECOND, edges, weights=weights)[0] for weights in (is_hit, None))
    if not lookups.any():
        return _blank(ax, "no reads")
    enough = min(MIN_LOOKUPS, np.median(lookups[lookups > 0]) / 4)
    _steps(ax, {"hits": 100 * hits / np.where(lookups >= enough, lookups, np.nan)}, edges)
    ax.set(ylim=(0, 104), yticks=[0, 50, 100])
    return ax.grid(axis="y", color=style.grid_colour(ax))


def _blank(ax: Axes, reason: str) -> None:
    ax.set_yticks([])
    ax.spines["left"].set_visible(False)
    style.write(ax, reason, (0.5, 0.5), (0, 0), "axes fraction", ha="center", color=style.GREY)


def _faults_of(run: Run, parts: list[str] | None) -> list[tuple[float, float, str]]:
    """Return the faults of these parts, or of all, and of the network."""
    own = run.only(lambda node: parts is None or node.partition(".")[0] in parts).faults(run.last)
    return style.readable_faults([(start, end, _fault_text(label, parts or [])) for start, end, label in own])


def _mark_faults(panels: Sequence[Axes], run: Run, parts: list[str], *, shades: bool) -> None:
    """Mark the start of every fault. With ``shades``, also shade and label those of these parts."""
    own, starts = _faults_of(run, parts), {fault.start for fault in run.faults(run.last)}
    if shades:
        style.shade_faults(panels[0], own)
    for panel in (panel for panel in panels if panel.spines["left"].get_visible()):
        for start, end, _ in own if panel is not panels[0] else ():
            panel.axvspan(start, end, color=style.ORANGE, alpha=0.16, linewidth=0, zorder=0)
        for start in starts if len(starts) <= MAX_FAULT_LINES else ():
            panel.axvline(start, color=style.ORANGE, linewidth=0.8, linestyle=(0, (3, 2)), zorder=2)


def _fault_text(label: str, parts: list[str]) -> str:
    """Shorten a list of one part's nodes to the form "db.n0, n1 crashed"."""
    part = label.partition(".")[0]
    return short(label.replace(f", {part}.", ", ") if part in parts else label, 40)


def _head(panels: Sequence[Axes], title: str, fault_lines: int, columns: int, *, is_narrow: bool) -> None:
    """Write the title and the legend of a column above it and its faults, and label its time axis."""
    from matplotlib.transforms import offset_copy

    named = {str(artist.get_label()): artist for panel in panels for artist in panel.get_legend_handles_labels()[0]}
    above = offset_copy(
        panels[0].transAxes, style.figure_of(panels[0]), y=style.scaled(9) * fault_lines, units="points"
    )
    look: dict[str, Any] = {
        "handlelength": 1.3,
        "columnspacing": 0.7,
        "handletextpad": 0.4,
        "ncols": 2 if columns > 4 else 4,
    }
    look |= {"title": title, "title_fontsize": style.scaled(10), "bbox_to_anchor": (0.5, 1), "bbox_transform": above}
    if is_narrow:
        look |= TIGHT | {"fontsize": style.scaled(7), "title_fontsize": style.scaled(8), "handlelength": 1.1}
        look["ncols"] = 4 if columns == 1 else 2 if max(map(len, named), default=0) <= 12 else 1
    if named:
        style.legend(panels[0], handles=list(named.values()), loc="lower center", **look)
    else:
        panels[0].set_title(title, fontsize=style.scaled(10))
    panels[-1].set_xlabel("time (s)", fontsize=style.scaled(9), labelpad=1 if is_narrow else None)
