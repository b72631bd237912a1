"""Small commands for the hosts of tests."""

import subprocess
import sys
import textwrap

from support.paths import ROOT


def sh(script):
    return ["sh", "-c", script]


def python(*parts):
    return [sys.executable, "-S", "-c", "\n".join(map(textwrap.dedent, parts))]


def printed(hosts, command, host="a", **options):
    """Run a command or a shell script, which must succeed, and return its standard output."""
    done = hosts.execute(host, sh(command) if isinstance(command, str) else command, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def compiled(name, folder):
    """Compile a C program of ``tests/cases/commands``, and return its path."""
    subprocess.run(["cc", "-pthread", ROOT / f"tests/cases/commands/{name}.c", "-o", folder / name], check=True)
    return folder / name
