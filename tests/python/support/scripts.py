"""Runs a script as a user would, so that its functions and classes are those of ``__main__``."""

import os
import signal
import subprocess
import sys
import textwrap
from contextlib import suppress

from support.paths import PYTHON_TESTS


def run_script(folder, *parts, seconds=200):
    """Join ``parts`` into a script, run it in ``folder``, and return its output. Fail on a timeout or an error."""
    script = folder / "script.py"
    script.write_text("\n".join(map(textwrap.dedent, parts)), encoding="utf-8")
    path = os.pathsep.join(filter(None, [str(PYTHON_TESTS), os.environ.get("PYTHONPATH")]))
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    options = {"cwd": folder, "env": os.environ | {"PYTHONPATH": path}, "text": True, "start_new_session": True}
    with subprocess.Popen([sys.executable, script], **pipes, **options) as process:
        try:
            printed = process.communicate(timeout=seconds)[0]
        finally:
            with suppress(OSError, AttributeError):
                os.killpg(process.pid, signal.SIGKILL)  # also kills worker processes that hang
            process.kill()
    assert process.returncode == 0, printed
    return printed
