"""Keeps a loop that prints from filling the memory of JupyterLite's kernel. ``web/runtime.js`` imports this."""

import contextlib
from operator import attrgetter
from typing import Any

from pyodide.ffi import create_proxy
from pyodide_kernel import ipython_shell
from pyodide_kernel.kernel import PyodideKernel

_request_proxies: list[Any] = []
"""Pyodide caches a proxy by its address, so one in the place of a freed one would send output to an earlier cell."""


def _set_request(kernel: PyodideKernel, request: dict[str, Any]) -> None:
    kernel._request, kernel._request_proxy = request, create_proxy(request)
    _request_proxies.append(kernel._request_proxy)


# JavaScript reads the current request for each write. Each read of a dict would make a proxy of a kilobyte, which is
# freed only after the cell. The getter runs no bytecode: JupyterLite would swallow a KeyboardInterrupt from there
# while it sends a widget's message.
PyodideKernel._parent_header = property(attrgetter("_request_proxy"), _set_request)
PyodideKernel.get_parent = lambda kernel: kernel._request

# IPython would keep all printed text in its history.
ipython_shell._tee = lambda channel: contextlib.nullcontext()
