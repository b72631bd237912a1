"""Lets hosts keep their own clocks inside ``freezegun.freeze_time``, and refuses a program to freeze the time."""

from __future__ import annotations

from datetime import UTC, timedelta
from typing import Any, NoReturn

from ...scheduler.current import refuse
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function
from ..tools.redirect import switch


def install() -> None:
    """Install the patch."""
    after_import("freezegun.api", _adapt)


def _adapt(api: Any) -> None:
    # The original inspects a fixed number of frames, and a switch adds none.
    api._should_use_real_time = switch(api._should_use_real_time, lambda _: True)
    api.get_current_time = switch(api.get_current_time, lambda _: api.real_datetime.now(UTC).replace(tzinfo=None))
    for cls in (api.FakeDate, api.FakeDatetime):
        redirect_function(cls._tz_offset.__func__, lambda *_: timedelta())
    redirect_function(api._freeze_time.start, _refuse)


def _refuse(*_: object) -> NoReturn:
    refuse("freezegun's freeze_time in a program", "It would affect the whole process. Use hosts.freeze or hosts.skew")
