"""Runs a scenario, and reduces its run, result or picture and its warnings to data that can be compared."""

import re
import sys
import warnings
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.patches import Patch

import distlab as dl

TESTS = str(Path(__file__).parents[2])

MEASURED = {"seconds", "memory_bytes", "states_per_second"}
"""The attributes of results that depend on the machine."""


class Outcome(NamedTuple):
    """The outcome of a scenario with some options."""

    parts: dict[str, int] | None  # a digest of each attribute of the result, or None after an error
    error: Exception | None
    warnings: frozenset[str]  # each as "Category: text"
    repeated: list[str]  # the warnings of calls that gave them more than once

    def equals(self, other, name="", value=None):
        """Return whether two results are equal, except that this one may echo the argument ``name=value``."""
        if self.error or other.error:
            return False
        echo = {name: None} if name in self.parts and self.parts[name] == digest(value) else {}
        return self.parts | echo == other.parts | echo


def outcome_of(scenario, options):
    """Call a scenario with these options, and return its outcome."""
    caught, parts, error = [], None, None
    with warnings.catch_warnings(action="always"):
        warnings.showwarning = lambda text, category, *_: caught.append((current_call(), category, text))
        try:
            result = scenario(**options)
            warnings.simplefilter("ignore")
            parts = {key: digest(part) for key, part in (attributes(result) or {"": result}).items()}
        except Exception as raised:
            error = raised.with_traceback(None)
    plt.close("all")
    own = [(call, f"{kind.__name__}: {text}") for call, kind, text in caught if issubclass(kind, RuntimeWarning)]
    repeated = [text for (_, text), count in Counter(own).items() if count > 1]
    return Outcome(parts, error, frozenset(text for *_, text in own), repeated)


def current_call():
    """Return the frame of the innermost call that a test has made, which identifies that call."""
    frame = sys._getframe(2)
    while frame.f_back and not frame.f_back.f_code.co_filename.startswith(TESTS):
        frame = frame.f_back
    return frame


def attributes(result):
    """Return the public attributes of one of distlab's results."""
    kind = type(result)
    if not kind.__module__.startswith("distlab") or isinstance(result, dl.Cluster | Mapping | list | tuple | str):
        return {}
    if isinstance(result, dl.Trace | dl.History):  # the rest is derived, and slow
        return {"columns": result.columns, "initial": getattr(result, "initial", None)}
    found = {}
    for name in dir(result):
        if not name.startswith("_") and name not in MEASURED and not callable(getattr(kind, name, None)):
            try:
                found[name] = getattr(result, name)
            except (dl.DistlabError, AttributeError):
                pass
    return found


def digest(value, depth=2):
    """Return a hash of all that a user sees of a value. Objects nested below ``depth`` count by their text."""
    if isinstance(value, str | bytes | int | float | np.generic | None):
        return hash(repr(value))
    if isinstance(value, np.ndarray):
        return hash(value.tobytes()) if value.dtype.kind in "iufbU" else digest(value.tolist(), depth)
    if isinstance(value, plt.Axes | plt.Figure):
        return digest(picture(value.figure))
    if isinstance(value, dl.Cluster):
        states = [value.status(node) for node in value.nodes if value.up(node)]
        return hash((effects(value), value.fingerprint, repr([value.now, value.metrics, states])))
    if isinstance(value, Mapping):
        return hash(tuple((str(key), digest(item, depth)) for key, item in value.items() if key not in MEASURED))
    if isinstance(value, list | tuple | Iterator):
        return hash(tuple(digest(item, depth) for item in value))
    if depth and (found := attributes(value)):
        return digest(found, depth - 1)
    return hash(re.sub("at 0x[0-9a-fA-F]+", "", repr(value)))


def effects(cluster):
    """Return a hash of what a user measures. The fingerprint would also count a fault that no node notices."""
    metrics, columns = cluster.metrics, cluster.history.columns
    counters = [metrics[key] for key in ("sent", "delivered", "bytes", "syncs")]
    return digest(counters + [columns[key] for key in ("key", "status", "completed")])


DRAWN = "xydata offsets array color facecolor edgecolor linewidth linestyle marker visible clim"


def picture(figure):
    """Return the data of all that a figure shows, which takes a fraction of the time of drawing it."""
    shown, artists = [figure.get_size_inches()], list(figure.texts)
    for ax in [each for parent in figure.axes for each in (parent, *parent.child_axes)]:
        shown += [ax.axis(), ax.get_xlabel(), ax.get_ylabel(), ax.get_xscale(), ax.get_yscale()]
        shown += [axis.major.formatter.format_ticks(axis.get_majorticklocs()) for axis in (ax.xaxis, ax.yaxis)]
        artists += ax.get_children()
    for artist in [*artists, *figure.legends]:
        shown += [getattr(artist, f"get_{name}", list)() for name in DRAWN.split()]
        shown += [path.vertices for path in getattr(artist, "get_paths", list)()]
        shown += [text.get_text() for text in getattr(artist, "texts", [])]
        shown += [str(artist)] if isinstance(artist, Patch | plt.Text) else []
        shown += [getattr(artist, "xy", None)]
    return shown
