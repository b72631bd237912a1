"""A stand-in for ``ssh`` that runs its command on this machine: ``mock_ssh.py HOME WORD...``.

Like ``ssh``, it joins the words for a shell, prints a banner, starts in the home folder, and forwards standard input
and output, but no signals. It appends the input to the file ``HOME/input``.
"""

import contextlib
import os
import shlex
import subprocess
import sys
import threading
from pathlib import Path


def host(home, ip="127.0.0.1"):
    """Create a home folder, and return an entry for ``hosts`` that uses it."""
    home.mkdir(exist_ok=True)
    return ip, [sys.executable, "-I", "-S", __file__, str(home), shlex.quote(sys.executable)]


def forward(stream, record):
    with contextlib.suppress(ConnectionError), stream, record.open("ab", buffering=0) as file:
        while data := os.read(0, 1 << 16):
            file.write(data)
            stream.write(data)
            stream.flush()


def main(home, *words):
    os.write(2, b"Welcome!\n")
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    shell = subprocess.Popen(["sh", "-c", " ".join(words)], cwd=home, start_new_session=True, **streams)
    threading.Thread(target=forward, args=(shell.stdin, Path(home, "input")), daemon=True).start()
    with contextlib.suppress(ConnectionError), shell.stdout:
        while data := shell.stdout.read1():
            os.write(1, data)
    os._exit(shell.wait())


if __name__ == "__main__":
    main(*sys.argv[1:])
