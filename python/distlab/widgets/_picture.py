"""The base class of interactive views, which provides HTML pages, widgets and notebook output."""

from __future__ import annotations

import base64
import io
from collections.abc import Mapping
from functools import cache
from html import escape
from importlib import resources
from pathlib import Path
from types import MappingProxyType
from typing import Any, ClassVar

from .. import units
from .._compat._saved import written
from .._keys import PickledByKey
from .._support._extras import MissingExtra, optional
from ..errors import VacuousWarning, warn
from ..plot.common._style import figure_of
from . import _notebook
from ._page import page

INLINE_BYTES = 8 << 20
"""The largest page, in bytes, that is embedded in a notebook's output if anywidget is not installed."""

PARTS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "spacetime.js": (
            *("shared.js", "trace.js", "marks.js"),
            *("view.js", "arrows.js", "lanes.js", "diagram.js", "spacetime.js"),
        ),
        "player.js": (
            *("shared.js", "recording.js", "columns.js", "hash_ring.js"),
            *("ring.js", "strip.js", "pool.js", "player.js"),
        ),
    }
)
"""The source files that are concatenated into each module. A file may use only those before it."""


class Picture(PickledByKey):
    """An interactive view, rendered by the browser.

    Attributes
    ----------
    payload : dict
        The data for the browser, as JSON with compressed columns in base64.
    height : int
        The height in CSS pixels.
    """

    _module: ClassVar[str]  # key in PARTS
    _kind: ClassVar[str]  # name of the view, for titles
    _traits: ClassVar[Mapping[str, tuple[str, Any]]]  # other synchronized traits: (traitlets class name, default)

    payload: dict[str, Any]
    height: int

    def __init__(self) -> None:
        self._widget: Any = None

    def _values(self) -> dict[str, Any]:
        """Return the values that the module receives in addition to the payload and the height."""
        return {}

    def widget(self) -> Any:
        """Return the widget for Jupyter, VS Code and Marimo. Every call returns the same one.

        Use it as a child of other widgets, such as ``ipywidgets.Tab``.

        Raises
        ------
        MissingExtra
            If anywidget is not installed.
        """
        if self._widget is None:
            kind: type = type(self)
            widget_class = _widget_class(kind, optional("anywidget", "widgets"), optional("traitlets", "widgets"))
            self._widget = widget_class(payload=self.payload, height=self.height, **self._values())
        return self._widget

    def to_html(self, path: str | Path | None = None) -> str | None:
        """Write an HTML page that opens without a server or a network.

        Parameters
        ----------
        path : path, optional
            The file to write; by default the page is returned as text.

        Returns
        -------
        str or None
            The text of the page, if there is no ``path``.

        Examples
        --------
        >>> import distlab as dl
        >>> text = dl.spacetime(dl.Raft(3, trace="full")).to_html()
        >>> text.startswith("<!DOCTYPE html>")
        True
        """
        if path is not None and (notice := self.payload.get("notice")):
            warn(VacuousWarning, "nothing to draw", notice)
        text = page(source(self._module), self.payload | self._values(), self.payload["title"] or self._kind)
        return written(text, path)

    def _sketch(self) -> Any:
        """Draw the static version of the view, and return its axes."""
        raise NotImplementedError

    def _still(self) -> dict[str, Any]:
        """Return the static version as a PNG in a MIME bundle, which is empty if matplotlib is not installed."""
        try:
            figure = figure_of(self._sketch())
        except MissingExtra:
            return {}
        from matplotlib.pyplot import close

        data = io.BytesIO()
        figure.savefig(data, format="png", dpi=100)
        close(figure)
        return {"image/png": base64.b64encode(data.getvalue()).decode("ascii")}

    def _ipython_display_(self) -> None:
        """Display the widget in a notebook, with a static image that replaces it when no kernel is running."""
        if not _notebook.takes_parts():
            raise NotImplementedError  # IPython falls back to _repr_mimebundle_
        try:
            widget, _ = self.widget()._repr_mimebundle_()
        except MissingExtra:
            raise NotImplementedError from None
        _notebook.show({"text/plain": repr(self)} | self._still(), widget)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """Return a static image and the widget, or an HTML page in an iframe if anywidget is not installed."""
        try:
            data, metadata = self.widget()._repr_mimebundle_()
        except MissingExtra:
            return {"text/plain": repr(self), "text/html": self._frame()} | self._still()
        return data | {"text/plain": repr(self)} | self._still(), metadata

    def _frame(self) -> str:
        text = self.to_html()
        assert text is not None
        if len(text) > INLINE_BYTES:
            words = f"{self!r}: a page of {len(text) / 1e6:.1f} MB; write it with to_html(path), or install anywidget"
            return f"<p>{escape(words)}</p>"
        frame = f'style="width:100%;height:{self.height + 16}px;border:0" title="{self._kind}"'
        return f'<iframe sandbox="allow-scripts" {frame} srcdoc="{escape(text)}"></iframe>'


def source(module: str) -> str:
    """Return the source of an ES module: its files in :data:`PARTS`, concatenated."""
    folder = resources.files(__package__)
    return "\n".join(folder.joinpath(it).read_text(encoding="utf-8") for it in PARTS[module])


@cache
def _widget_class(picture: type[Picture], anywidget: Any, traitlets: Any) -> Any:
    """Create the anywidget class for a view. This is done on first use, since anywidget is optional."""
    members = {
        "__doc__": f"The {picture._kind} as a widget.",
        "_esm": source(picture._module),
        "payload": traitlets.Dict().tag(sync=True),
        "height": traitlets.Int(480).tag(sync=True),
        **{it: getattr(traitlets, kind)(default).tag(sync=True) for it, (kind, default) in picture._traits.items()},
    }
    return type(f"{picture.__name__}Widget", (anywidget.AnyWidget,), members)


def height_of(value: Any) -> int:
    """Validate and return the height of a view in CSS pixels, which is at least 120."""
    return units.count(value, "height", least=120)
