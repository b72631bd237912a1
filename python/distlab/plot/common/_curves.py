"""Lets several runs share one axes, whether they come in one call or in a loop.

A plot draws each run as if it were alone, inside :meth:`Curves.add`. A run that has a name or a neighbour is then
restyled in a colour of its own. All else that a call draws is an annotation, which the next call replaces with one for
all runs.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from ...measure.caveats import Caveat, collected
from . import _caveat_marks, _legends, _theme
from . import _style as style
from ._series import DASHES

if TYPE_CHECKING:
    from matplotlib.axes import Axes

HIDDEN = "_nolegend_"
"""The only label that ``ax.legend(names)`` skips."""

STROKES = ("-", *((0, dashes) for dashes in DASHES if dashes[0] > 1))
DOTS = ".1|_2"
"""The line style and the marker of each run, which tell them apart in grey print."""

THIN_STROKES = {"dotted": ":", "thin": "-", "dash-dotted": "-.", "dashed": "--"}
"""The styles of a run's further lines, by their names in the caption."""

MARKER_NAMES = {"x": "x", "+": "+", "^": "△", "v": "▼"}


@dataclass(eq=False)
class Curve:
    """The artists of one run, and the facts that its annotations need. Times are in seconds."""

    name: str
    colour: Any
    main_role: str
    """The meaning of the main line, such as "median", if the axis does not give it."""
    parts: dict[Any, str] = field(default_factory=dict)
    """Each artist, with the label that the plot gave it."""
    main: list[Any] = field(default_factory=list)
    """The artists that stand for the run. The first is its entry in the legend."""
    is_styled: bool = False
    """Whether it has its look among other runs."""
    faults: Sequence[tuple[float, float, str]] = ()
    end: float = math.inf
    caveats: Sequence[Caveat] = ()
    caption: list[str | None] = field(default_factory=list)
    remark: str = ""
    key: dict[str, str] = field(default_factory=dict)
    """The meaning of each kind of line or marker that the legend leaves out."""
    offered: Any = None
    """The times and rates of a changing offered load."""


class Curves:
    """The runs on one axes. It is an attribute of the axes, so that it is pickled and freed with them."""

    def __init__(self, ax: Axes) -> None:
        self.ax = ax
        self.runs: list[Curve] = []
        self.annotations: list[Any] = []
        self.limits: dict[str, tuple[float, float]] = {}  # those that a plot has chosen, by "x" and "y"
        self.thin_roles: list[str] = []
        self.is_single = True  # whether there is one run, without a name
        self.is_mapping = False  # whether the legend explains every line, and not only the runs
        self.notes_height = 0.0

    def __deepcopy__(self, memo: Any) -> None:
        """Forget the runs in a deep copy of a figure, from which matplotlib cannot remove artists."""

    @property
    def needs_room(self) -> bool:
        """Whether the axes may shrink for their notes. A single run without caveats leaves the user's layout alone."""
        return not self.is_single or bool(self.notes_height)

    @contextmanager
    def add(
        self, name: str | None = None, *, main: str = "", is_styled: bool = False, in_mapping: bool = False
    ) -> Iterator[Curve]:
        """Take what the block draws as one run. ``main`` is the label of its main line, by default the first.

        With ``is_styled``, the block labels its artists itself, and draws them in ``Curve.colour``.
        """
        ax, number = self.ax, len(self.runs)
        colour = self._next_colour(follows_user=not (is_styled or in_mapping))
        run = Curve(name or f"run {number + 1}", colour, main, is_styled=is_styled)
        self.is_single, self.is_mapping = name is None and not number, in_mapping
        if number and not self.runs[0].is_styled:
            self._restyle(self.runs[0], 0, is_finished=True)
        before = set(_artists(ax))
        yield run
        run.parts = {artist: str(artist.get_label()) for artist in _artists(ax) if artist not in before}
        run.main = run.main or [part for part, label in run.parts.items() if main and _role(label) == main][:1]
        run.main = run.main or [*run.parts][:1]
        self.runs.append(run)
        if not (self.is_single or is_styled):
            self._restyle(run, number, is_finished=False)

    def _next_colour(self, *, follows_user: bool) -> Any:
        """Advance the colour cycle of the axes. The palette stands in for matplotlib's default cycle."""
        from matplotlib import rcParamsDefault

        (probe,) = self.ax.plot([], [], scalex=False, scaley=False)
        probe.remove()
        colour, default = _theme.rgba(probe.get_color()), rcParamsDefault["axes.prop_cycle"].by_key()["color"]
        places = {_theme.rgba(known): place for place, known in enumerate(default)}
        used = [_theme.rgba(run.colour) for run in self.runs]
        if follows_user and colour not in places and colour not in used:
            return colour
        first = places.get(colour, len(used)) % len(style.PALETTE)
        choices = style.PALETTE[first:] + style.PALETTE[:first]
        return min(choices, key=lambda choice: used.count(_theme.rgba(choice)))

    def _restyle(self, run: Curve, number: int, *, is_finished: bool) -> None:
        """Give a run's artists its colour and name. A finished one has been adapted to the user's style already."""
        from matplotlib.lines import Line2D
        from matplotlib.patches import StepPatch

        run.is_styled = True
        if run.main and run.main[0].get_label() != run.parts[run.main[0]]:  # the user has named it since
            run.name = run.main[0].get_label()
        colour = _theme.adapted(run.colour, _theme.paper(self.ax)) if is_finished else run.colour
        for part, label in run.parts.items():
            _recolour(part, colour)
            role, is_main = run.main_role if part in run.main else _role(label), part in run.main
            if isinstance(part, Line2D) and part.get_linestyle() == "None":
                if is_main:
                    part.set(marker=DOTS[number % len(DOTS)])
                    part.set(**{"markersize": 4, "markeredgewidth": 0.8, "alpha": 0.8} if number else {})
                elif role and (marker := MARKER_NAMES.get(str(part.get_marker()))):
                    run.key[marker] = role
            elif isinstance(part, Line2D | StepPatch) and (is_main or role):
                look = "thick" if is_main else self._thin_look(role)
                stroke = STROKES[number % len(STROKES)] if look in ("thick", "thin") else THIN_STROKES[look]
                width = 1.5 if is_main else 0.7 if look == "thin" else 1.0
                part.set(linestyle=stroke, linewidth=style.scaled(width) if is_finished else width)
                run.key |= {look: role} if role else {}
            if self.is_mapping and role:
                part.set_label(f"{run.name}: {label}")
            else:
                part.set_label(run.name if part is run.main[0] else HIDDEN)
        run.key = {} if self.is_mapping else run.key

    def _thin_look(self, role: str) -> str:
        """Return the name of the style that lines with this meaning have in all runs."""
        self.thin_roles += [role] * (role not in self.thin_roles)
        return [*THIN_STROKES][self.thin_roles.index(role) % len(THIN_STROKES)]

    def legend(self, **options: Any) -> None:
        """Add the legend. The short one of a loop goes inside the axes if there is room."""
        if not (self.is_single or self.is_mapping):
            options = {name: options[name] for name in options.keys() & {"markerscale"}}
        style.legend(self.ax, **options)

    def shade_faults(self) -> None:
        """Shade each fault once. One that only some runs have gets their names, and the colour of a single one."""
        owners: dict[tuple[float, float, str], list[Curve]] = {}
        for run in self.runs:
            for start, end, label in run.faults:  # a fault without a repair is the same in a longer run
                owners.setdefault((start, math.inf if start < run.end <= end else end, label), []).append(run)
        faults, colours = [], dict[str, Any]()
        for (start, end, label), runs in owners.items():
            if len(runs) < len(self.runs):
                label = f"{', '.join(run.name for run in runs)}: {label}"
                colours |= {label: runs[0].colour} if len(runs) == 1 else {}
            ends = [own[1] for run in runs for own in run.faults if own[0] == start and own[1] >= run.end]
            faults.append((start, max(ends, default=end) if end == math.inf else end, label))
        if faults:
            style.shade_faults(self.ax, faults, colours=colours)

    def _caption(self) -> None:
        """Write the key and the captions of all runs. A part that only some have gets their names."""
        keys = dict.fromkeys(entry for run in self.runs for entry in run.key.items())
        looks = [look for look, _ in keys]
        key = [
            f"{look}: {role}" + (f" ({self._names((look, role))})" if looks.count(look) > 1 else "")
            for look, role in sorted(keys, key=lambda entry: entry[0] != "thick")
        ]
        texts: dict[str, list[str]] = {"": []}
        for text in dict.fromkeys(text for run in self.runs for text in run.caption if text):
            is_shared = all(text in run.caption for run in self.runs)
            texts.setdefault("" if is_shared else f"{self._names(text)}: ", []).append(text)
        parts = [names + ", ".join(own) for names, own in texts.items() if own]
        owners: dict[str, list[str]] = {}
        for run in self.runs:
            owners.setdefault(run.remark, []).append(str(run.name))
        remarks = [f"{', '.join(names)}: " * (not self.is_single) + text for text, names in owners.items() if text]
        if len(remarks) > 3:
            remarks[2:] = [f"{len(remarks) - 2} more runs have such a remark"]
        if self.is_single or (len(self.runs) == 1 and not key):
            return style.caption(self.ax, *parts, remarks=remarks)
        lines = [", ".join(key * (looks != ["thick"])), "; ".join(parts)]
        return style.caption(
            self.ax, remarks=[_caveat_marks.wrapped(self.ax, line) for line in lines + remarks if line]
        )

    def _names(self, having: Any) -> str:
        return ", ".join(run.name for run in self.runs if having in run.caption or having in run.key.items())

    def _order_for_legend(self) -> None:
        """Make the main artists the first that ``ax.legend(names)`` finds."""
        ax, options = self.ax, _legends.pending_legends.get().get(self.ax)
        ours = [*(part for run in self.runs for part in run.parts), *self.annotations]
        if options is not None and not self.is_single:
            rank = {artist: place for place, artist in enumerate(ours)}
            options.setdefault("handles", sorted(_legends.labelled(ax), key=lambda artist: rank.get(artist, -1)))
        main = {artist for run in self.runs for artist in run.main[:1]}
        for artist in ours:
            if artist in main or artist.axes is not ax:
                continue
            if not artist.get_label() or _legends.UNLABELLED.fullmatch(artist.get_label()):
                artist.set_label(HIDDEN)
            elif not self.is_single:
                artist.remove()
                ax.add_artist(artist)

    def _release_limits(self) -> dict[str, tuple[float, float]]:
        """Let the axes autoscale again where a plot, and not the user, has set the limits. Return those limits."""
        found = {}
        for name in "xy":
            limits = getattr(self.ax, f"get_{name}lim")()
            for panel in getattr(self.ax, f"get_shared_{name}_axes")().get_siblings(self.ax):
                if (curves := curves_of(panel)) and curves.runs and curves.limits.get(name) == limits:
                    self.ax.set(**{f"autoscale{name}_on": True})
                    found[name] = limits
        return found


def curves_of(ax: Axes) -> Curves | None:
    """Return the runs that have been drawn on the axes, if any."""
    return getattr(ax, "_distlab_curves", None)


def runs_on(ax: Axes) -> int:
    """Return the number of runs that the axes show."""
    curves, present = curves_of(ax), set(_artists(ax))
    return sum(bool(present.intersection(run.main)) for run in curves.runs) if curves else 0


@contextmanager
def sharing(ax: Axes, *, has_notes: bool = True) -> Iterator[Curves]:
    """Let the block add runs to the axes, then annotate all of them. Figures that it reads do not warn.

    Without ``has_notes``, the caller writes the caption and the sentences of the caveats.
    """
    curves, present = curves_of(ax) or Curves(ax), set(_artists(ax))
    curves.runs = [run for run in curves.runs if present.intersection(run.main)]  # the user may have cleared the axes
    for artist in present.intersection(curves.annotations):
        artist.remove()
    vars(ax)["_distlab_curves"], before = curves, set(_artists(ax))
    earlier = curves._release_limits()
    is_ours = {name: getattr(ax, f"get_autoscale{name}_on")() for name in "xy"}
    with collected():
        yield curves
    for name, (low, high) in earlier.items():
        if not getattr(ax, f"get_autoscale{name}_on")():  # the block has set limits that suit only its own runs
            own_low, own_high = getattr(ax, f"get_{name}lim")()
            ax.set(**{f"{name}lim": (min(low, own_low), max(high, own_high))})
    curves.shade_faults()
    _caveat_marks.tag(ax, curves.runs)
    if has_notes:
        curves._caption()
        _caveat_marks.write_below(curves)
    owned = before.union(*(run.parts for run in curves.runs))
    curves.annotations = [artist for artist in _artists(ax) if artist not in owned]
    curves._order_for_legend()
    limits = {name: getattr(ax, f"get_{name}lim")() for name in "xy"}
    curves.limits = {name: limits[name] for name in "xy" if is_ours[name]}


def _artists(ax: Axes) -> list[Any]:
    """Return the lines, shapes, texts and insets of the axes, in the order in which they were added."""
    own = {*ax.lines, *ax.patches, *ax.collections, *ax.texts, *ax.child_axes}
    return [artist for artist in ax.get_children() if artist in own]


def _role(label: str) -> str:
    """Return a label without its figures, such as "failed" for "failed (12)"; empty for an unlabelled artist."""
    return "" if _legends.UNLABELLED.fullmatch(label) else re.split(r" \(|: ", label.replace("\n", " "))[0]


def _recolour(artist: Any, colour: Any) -> None:
    """Give an artist a colour. A filled step becomes a line, which hides no other run."""
    from matplotlib.lines import Line2D
    from matplotlib.patches import StepPatch

    if isinstance(artist, Line2D):
        is_filled = _theme.rgba(artist.get_markerfacecolor()) == _theme.rgba(artist.get_color())
        artist.set(markeredgecolor=colour, **({"markerfacecolor": colour} if is_filled else {}))
    elif isinstance(artist, StepPatch):
        values, edges, baseline = artist.get_data()
        if artist.get_fill():
            artist.set_data(values := values - baseline, baseline=0)
            artist.set(fill=False, hatch=None, alpha=None)
        # Beside a longer run, the drop to the baseline at the end would look like an outage.
        artist.set_path(StepPatch(values, edges, baseline=None).get_path())  # type: ignore[arg-type]
    artist.set_color(colour)
