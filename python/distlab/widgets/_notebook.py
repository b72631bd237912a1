"""Displays interactive views in notebooks, with a static fallback for saved ones, and bounds the memory of players.

A widget needs a running kernel; in a saved notebook JupyterLab reports that its model was not found. A notebook
therefore gets three outputs: a style sheet, a static image, and the widget. While the widget runs, the style sheet
hides the image; without a kernel it hides JupyterLab's error. Viewers without widgets, such as GitHub and nbconvert,
show the image.

A kernel keeps every widget until it is closed, and IPython's ``Out`` keeps the result of every cell. Neither tells
whether the output is still on a screen. So a widget refers to its player weakly, and older players are compressed.
"""

from __future__ import annotations

import pickle
import sys
import weakref
import zlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ._player import Player

WIDGET = "application/vnd.jupyter.widget-view+json"

_PART = ".jp-OutputArea-child"
# Only the style sheet's own output: inside a widget such as `interact`, the enclosing outputs contain it too.
_SHEET = f"{_PART}:has(>*>.distlab-still)"
_STILL = f"{_SHEET}+{_PART}"
STYLE = f"""<style class="distlab-still">
{_SHEET},
{_STILL}:has(+{_PART} .distlab-picture),
{_STILL}+{_PART}>.jupyter-widgets:not(:has(*)){{display:none}}
</style>"""

KEPT = 16
"""The number of most recently used players that stay alive without a reference from the user."""

UNPACKED = 2
"""The number of those that are not compressed."""

FREED = f"This player was freed, since {KEPT} others were shown or used after it. Run its cell again."

_recent: dict[Player, None] = {}  # in the order of their last use


def takes_parts() -> bool:
    """Return whether this is a notebook cell whose outputs share one HTML document, as in JupyterLab.

    VS Code and Colab isolate each output, so they get a single MIME bundle and choose a representation from it.
    """
    ipython = sys.modules.get("IPython")
    shell: Any = None if ipython is None else ipython.get_ipython()
    if getattr(shell, "kernel", None) is None or "google.colab" in sys.modules:
        return False
    parent: dict[str, Any] = getattr(shell, "get_parent", dict)() or {}  # the shell of JupyterLite has none
    cell = parent.get("metadata", {}).get("cellId")
    return not str(cell).startswith("vscode-notebook-cell")


def show(still: Mapping[str, Any], widget: Mapping[str, Any]) -> None:
    """Display the style sheet, a static image and the widget as three outputs of the current cell."""
    from IPython import display

    # The empty HTML is for viewers without widget support. Without it, VS Code reports a missing renderer.
    for data in ({"text/html": STYLE}, still, {WIDGET: widget[WIDGET], "text/html": ""}):
        # Exporters without HTML, such as nbconvert's for LaTeX, warn of an output that has no plain text.
        display.display({"text/plain": "", **data}, raw=True)  # type: ignore[no-untyped-call]


class Packed:
    """The compressed contents of lists and dicts, which are empty until :meth:`unpack` fills them again."""

    def __init__(self, containers: Sequence[Any]) -> None:
        self._containers, self._data = containers, zlib.compress(pickle.dumps(containers), 1)
        for container in containers:
            container.clear()

    def unpack(self) -> None:
        """Restore the contents."""
        for container, contents in zip(self._containers, pickle.loads(zlib.decompress(self._data)), strict=True):
            (container.update if isinstance(container, dict) else container.extend)(contents)


def note_use(player: Player) -> None:
    """Make a player the most recently used one."""
    _recent.pop(player, None)
    _recent[player] = None


def release_others(player: Player) -> None:
    """Note that a player is shown or clicked, compress the older ones, and drop the references to the oldest."""
    note_use(player)
    for older in list(_recent)[:-UNPACKED]:
        older._pack()
    for oldest in list(_recent)[:-KEPT]:
        del _recent[oldest]


def connect(player: Player, widget: Any) -> None:
    """Pass a widget's requests to its player for as long as that exists."""
    reference = weakref.ref(player)

    def on_request(change: Any) -> None:
        if (alive := reference()) is None:
            widget.answer = {"id": change["new"].get("id"), "branch": 0, "problem": FREED}
        else:
            release_others(alive)
            alive._on_request(change)

    def on_close(change: Any) -> None:
        if change["new"] is None and (alive := reference()) is not None:
            _recent.pop(alive, None)

    widget.observe(on_request, names="asked")
    widget.observe(on_close, names="comm")
