"""Reports the points at which CPython could switch threads, in the user's code and the packages of ``switch_in``.

These are the start of a function, the back edge of a loop, and the return of a call into C or a library. CPython never
switches in ``counter += 1``, or on the return from a Python function.

From Python 3.12 on, ``sys.monitoring`` reports them, and other tools are not affected. Python 3.11 has only one trace
function for each thread, so the one here passes all events on to that of a debugger or of coverage.py.
"""

from __future__ import annotations

import ctypes
import dis
import inspect
import sys
import threading
from functools import lru_cache
from types import CodeType, FrameType
from typing import Any
from weakref import WeakValueDictionary

from ..current import callers, outside_hosts, refuse, running
from .callers import is_atomic_function, is_users_code, package_of, packages, users_files

__all__ = ["stop_watching", "watch_thread"]

_CALLS = ("CALL", "CALL_KW", "CALL_FUNCTION_EX")
_SUSPENDS = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_FREE_TOOLS = (4, 3)  # the identifiers of sys.monitoring that are reserved for no kind of tool

_CALL, _AFTER_CALL, _BACK_EDGE = 1, 2, 4


@lru_cache(maxsize=4096)
def _instructions(code: CodeType) -> dict[int, int]:
    """Return the flags of the instructions that matter, by offset."""
    found, previous, start = {}, "", None
    for instruction in dis.get_instructions(code):
        name, start = instruction.opname, instruction.offset if start is None else start
        if name == "EXTENDED_ARG":  # Python 3.11 reports this prefix in place of its instruction
            continue
        is_back_edge = "JUMP_BACKWARD" in name and name != "JUMP_BACKWARD_NO_INTERRUPT"
        if flags := _CALL * (name in _CALLS) | _AFTER_CALL * (previous in _CALLS) | _BACK_EDGE * is_back_edge:
            found[start] = flags
        previous, start = name, None
    return found


def _is_watched(frame: FrameType) -> bool:
    """Return whether the running thread may be preempted in a frame. Record an installed package where it may not."""
    if is_users_code(frame):
        return not is_atomic_function(frame)
    if not (package := package_of(frame)) or (thread := running.thread) is None or running.collecting:
        return False
    site = thread.incarnation.host.site
    if package not in site.switch_in and len(thread.incarnation.threads) > 1:
        site.unswitched_packages.add(package)
    return package in site.switch_in and not is_atomic_function(frame)


def _reach_point(code: CodeType) -> None:
    thread = running.thread
    if thread is not None and (switches := thread.incarnation.variations.thread_switches) is not None:
        switches.in_code(thread, code.co_name)


def _on_start(code: CodeType) -> None:
    if not code.co_flags & _SUSPENDS:  # a generator is also entered when it is finalized
        _reach_point(code)


def _on_instruction(frame: FrameType, flags: int) -> None:
    if (thread := running.thread) is None or running.collecting:
        return
    if flags & _BACK_EDGE or (flags & _AFTER_CALL and thread.returned_to != id(frame)):
        _reach_point(frame.f_code)
    thread.returned_to = 0


def _on_return(frame: FrameType) -> None:
    if (thread := running.thread) is not None and not running.collecting and not frame.f_code.co_flags & _SUSPENDS:
        thread.returned_to = id(frame.f_back)


class _Monitor:
    """The tool of ``sys.monitoring``. It is registered only while a cluster that needs it is open."""

    def __init__(self) -> None:
        self._api: Any = getattr(sys, "monitoring", None)
        self._tool: int | None = None
        self._sites: set[int] = set()
        self._codes: WeakValueDictionary[int, CodeType] = WeakValueDictionary()
        self._lock = threading.RLock()  # clusters may run in several threads

    def watch_thread(self, site: object) -> None:
        if id(site) not in self._sites:
            with outside_hosts(), self._lock:
                if self._tool is not None or self._register():
                    self._sites.add(id(site))
            if id(site) not in self._sites:
                advice = "Other tools use its free identifiers, 3 and 4. Stop one, or leave out this variation"
                refuse("the variation thread_switches without sys.monitoring", advice)
        for frame in filter(_is_watched, callers()):
            self._instrument(frame.f_code)

    def _register(self) -> bool:
        api, events = self._api, self._api.events
        self._tool = next((tool for tool in _FREE_TOOLS if api.get_tool(tool) is None), None)
        if self._tool is None:
            return False
        api.use_tool_id(self._tool, "distlab")
        api.register_callback(self._tool, events.PY_START, self._start)
        api.register_callback(self._tool, events.PY_RESUME, self._start)
        api.register_callback(self._tool, events.INSTRUCTION, self._instruction)
        api.register_callback(self._tool, events.PY_RETURN, lambda *_: _on_return(sys._getframe(1)))
        api.set_events(self._tool, events.PY_START | events.PY_RESUME)
        return True

    def release(self, site: object) -> None:
        with self._lock:
            self._sites.discard(id(site))
            if self._sites or self._tool is None:
                return
            tool, self._tool = self._tool, None
            self._api.set_events(tool, 0)
            for code in list(self._codes.values()):
                self._api.set_local_events(tool, code, 0)
            self._codes.clear()
            self._api.free_tool_id(tool)

    def _instrument(self, code: CodeType) -> None:
        if id(code) not in self._codes:
            self._api.set_local_events(self._tool, code, self._api.events.INSTRUCTION | self._api.events.PY_RETURN)
            self._codes[id(code)] = code

    def _start(self, code: CodeType, offset: int) -> object:
        # An installed package stays enabled, since another thread or cluster may have to watch or record it.
        if (thread := running.thread) is None or not thread.points_left or thread.incarnation.ended:
            if users_files.get(code.co_filename) or packages.get(code.co_filename):
                return None
            return None if is_users_code(frame := sys._getframe(1)) or package_of(frame) else self._api.DISABLE
        if not _is_watched(sys._getframe(1)):
            return None if packages.get(code.co_filename) else self._api.DISABLE
        self._instrument(code)
        _on_start(code)
        return None

    def _instruction(self, code: CodeType, offset: int) -> object:
        if running.collecting or (incarnation := running.incarnation) is None:
            return None
        if (package := packages.get(code.co_filename)) and package not in incarnation.host.site.switch_in:
            return None  # another cluster has instrumented it
        if (thread := running.thread) is None or not thread.points_left:
            # The code goes on at full speed. Another thread that is in it instruments it again when it continues.
            self._api.set_local_events(self._tool, self._codes.pop(id(code), code), 0)
        elif flags := _instructions(code).get(offset):
            _on_instruction(sys._getframe(1), flags)
        else:
            return self._api.DISABLE
        return None


class _ThreadTracer:
    """The trace function of a thread in Python 3.11. ``outer`` is the one that it has replaced."""

    def __init__(self) -> None:
        self.outer: Any = sys.gettrace()

    @classmethod
    def attach(cls) -> None:
        """Trace the running thread, also in the functions that it has already entered."""
        if type(sys.gettrace()) is not cls:
            for frame in filter(_is_watched, callers()):
                if type(frame.f_trace) is not _FrameTracer:
                    frame.f_trace = _FrameTracer(frame, frame.f_trace)
            sys.settrace(cls())

    @classmethod
    def detach(cls) -> None:
        """Let the running thread go on at full speed."""
        if isinstance(tracer := sys.gettrace(), cls):
            sys.settrace(tracer.outer)
        for frame in callers():
            if isinstance(frame.f_trace, _FrameTracer):
                frame.f_trace.restore(frame)

    def __call__(self, frame: FrameType, event: str, argument: object) -> Any:
        local = None
        if self.outer is not None:
            local = self.outer(frame, event, argument)
            if (present := sys.gettrace()) is not self:  # coverage.py installs itself again at each call
                self.outer = present
                sys.settrace(self)
        if packages.get(frame.f_code.co_filename) == "":  # most calls, so it is tested without another one
            return local
        if not _is_watched(frame) or (thread := running.thread) is None:
            return local
        if thread.points_left:
            _store_locals(frame)
            _on_start(frame.f_code)
        return _FrameTracer(frame, local)


class _FrameTracer:
    """The trace function of a frame in Python 3.11."""

    def __init__(self, frame: FrameType, outer: Any) -> None:
        self._outer, self._flags = outer, _instructions(frame.f_code)
        frame.f_trace_opcodes = True

    def restore(self, frame: FrameType) -> None:
        """Leave a frame to the other tool."""
        frame.f_trace, frame.f_trace_opcodes = self._outer, False

    def __call__(self, frame: FrameType, event: str, argument: object) -> None:
        if event != "opcode":
            if self._outer is not None:
                self._outer = self._outer(frame, event, argument) or self._outer
            if event == "return":
                _on_return(frame)
                self.restore(frame)  # another thread may resume a generator
        elif (flags := self._flags.get(frame.f_lasti)) and (thread := running.thread) is not None:
            if thread.points_left:
                _store_locals(frame)
                _on_instruction(frame, flags)
            else:
                _ThreadTracer.detach()


def _store_locals(frame: FrameType) -> None:
    """Write back ``f_locals`` now. Python 3.11 would do so after the switch, and undo other threads' assignments."""
    if frame.f_code.co_freevars or frame.f_code.co_cellvars:
        ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(frame), 1)


_monitor = _Monitor() if hasattr(sys, "monitoring") else None


def watch_thread(site: object) -> None:
    """Report the points that the running thread reaches, until it has no ``points_left``."""
    if _monitor is None:
        _ThreadTracer.attach()
    else:
        _monitor.watch_thread(site)


def stop_watching(site: object) -> None:
    """Remove the instrumentation of the user's code, unless another cluster needs it."""
    if _monitor is not None:
        _monitor.release(site)
