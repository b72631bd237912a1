"""Makes psutil report on the real process when it is given the process id of the running incarnation."""

from __future__ import annotations

from typing import Any

from ...interpreter import WINDOWS
from ...scheduler.current import refuse
from ...scheduler.incarnation import Incarnation
from ..process.own_process import real_pid, simulated_pid
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function
from ..tools.redirect import redirect_attribute


def install() -> None:
    """Install the patch."""
    after_import("psutil", _adapt)


def _adapt(psutil: Any) -> None:
    def initialize(incarnation: Incarnation, process: object, pid: int) -> None:
        real_initialize(process, real_pid(incarnation, pid))

    def exists(incarnation: Incarnation, pid: int) -> Any:
        return pid == simulated_pid(incarnation) or real_exists(pid)

    real_initialize = redirect_function(psutil._psplatform.Process.__init__, initialize)
    real_exists = redirect_function(psutil.pid_exists, exists)
    for name in ("kill", "resume", "send_signal", "suspend") if WINDOWS else ():  # elsewhere they call os.kill
        redirect_attribute(psutil._psplatform.Process, name, _refuse_signal)


def _refuse_signal(*_: Any) -> None:
    refuse("a signal through psutil", "Hosts share one real process. To stop a host, call crash() on the cluster")
