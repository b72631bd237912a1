"""The base of interactive pictures: HTML pages, widgets, and output in notebooks."""

from __future__ import annotations

import base64
import io
from collections.abc import Mapping
from html import escape
from importlib import resources
from pathlib import Path
from types import MappingProxyType
from typing import Any, ClassVar

from .. import units
from .._extras import MissingExtra, optional
from .._saved import written
from ..plot._style import figure_of
from . import _notebook
from ._page import page

INLINE_BYTES = 8 << 20
"""Up to how many bytes a page is put into the output of a notebook where anywidget is not installed."""

PARTS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "spacetime.js": (
            *("shared.js", "trace.js", "marks.js"),
            *("view.js", "arrows.js", "lanes.js", "diagram.js", "spacetime.js"),
        ),
        "player.js": ("shared.js", "recording.js", "ring.js", "strip.js", "player.js"),
    }
)
"""The files that make up each module; a file knows only those before it."""


class Picture:
    """An interactive picture, drawn by the browser.

    Attributes
    ----------
    payload : dict
        The data for the browser, as JSON with compressed columns in base64.
    height : int
        The height in CSS pixels.
    """

    _module: ClassVar[str]  # the file of the module
    _kind: ClassVar[str]  # what it is, in words
    _traits: ClassVar[Mapping[str, tuple[str, Any]]]  # what else the module shares: kind of traitlet, default

    payload: dict[str, Any]
    height: int

    def __init__(self) -> None:
        self._widget: Any = None

    def _values(self) -> dict[str, Any]:
        """What the module is given beside payload and height."""
        return {}

    def widget(self) -> Any:
        """Return the widget for Jupyter, VS Code and Marimo. Every call returns the same one.

        Raises
        ------
        MissingExtra
            If anywidget is not installed.
        """
        if self._widget is None:
            self._widget = _widget_class(type(self))(payload=self.payload, height=self.height, **self._values())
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
        text = page(source(self._module), self.payload | self._values(), self.payload["title"] or self._kind)
        return written(text, path)

    def _sketch(self) -> Any:
        """The axes of a still picture that stands for this one."""
        raise NotImplementedError

    def _still(self) -> dict[str, Any]:
        """A still picture as PNG, if matplotlib is there: for where nothing moves."""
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
        """In a notebook: a still picture, and the widget in its place while there is a kernel."""
        if not _notebook.takes_parts():
            raise NotImplementedError  # then IPython asks for the data by MIME type
        try:
            widget = self._widget_data()[0]
        except MissingExtra:
            raise NotImplementedError from None
        _notebook.show({"text/plain": repr(self)} | self._still(), widget)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """As a widget if anywidget is there, otherwise as a page in a frame; and as a still picture."""
        try:
            data, *rest = self._widget_data()
        except MissingExtra:
            return {"text/plain": repr(self), "text/html": self._frame()} | self._still()
        data = dict(data) | {"text/plain": repr(self)} | self._still()
        return (data, *rest) if rest else data

    def _widget_data(self) -> tuple[Any, ...]:
        """What shows the widget, by MIME type, and perhaps what is said about that."""
        bundle = self.widget()._repr_mimebundle_()
        return bundle if isinstance(bundle, tuple) else (bundle,)

    def _frame(self) -> str:
        text = self.to_html()
        assert text is not None
        if len(text) > INLINE_BYTES:
            words = f"{self!r}: a page of {len(text) / 1e6:.1f} MB; write it with to_html(path), or install anywidget"
            return f"<p>{escape(words)}</p>"
        frame = f'style="width:100%;height:{self.height + 16}px;border:0" title="{self._kind}"'
        return f'<iframe sandbox="allow-scripts" {frame} srcdoc="{escape(text)}"></iframe>'


def source(module: str) -> str:
    """An ES module that draws: the parts of :data:`PARTS`, one after the other."""
    folder = resources.files(__package__)
    return "\n".join(folder.joinpath(it).read_text(encoding="utf-8") for it in PARTS[module])


def _widget_class(picture: type[Picture]) -> Any:
    """The class of a picture's widget, made when anywidget is there."""
    anywidget, traitlets = optional("anywidget", "widgets"), optional("traitlets", "widgets")
    members = {
        "__doc__": f"The {picture._kind}, and what is shared with it.",
        "_esm": source(picture._module),
        "payload": traitlets.Dict().tag(sync=True),
        "height": traitlets.Int(480).tag(sync=True),
        **{it: getattr(traitlets, kind)(default).tag(sync=True) for it, (kind, default) in picture._traits.items()},
    }
    return type(f"{picture.__name__}Widget", (anywidget.AnyWidget,), members)


def height_of(value: Any) -> int:
    """A height in CSS pixels."""
    return units.count(value, "height", least=120)
