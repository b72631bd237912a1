"""The verdicts of ``distlab test --test-count`` do not depend on ``--jobs``."""

import shlex
import subprocess
import sys

import pytest

from support.processes import needs_virtual_clock

CLIENT = """
class Memory:
    data = {}
    async def read(self, key): return self.data.get(key)
    async def write(self, key, value): self.data[key] = value
"""


@needs_virtual_clock
@pytest.mark.thorough
@pytest.mark.parametrize("jobs", [1, 2])
def test_a_client_keeps_no_state_from_an_earlier_test(jobs, tmp_path):
    (tmp_path / "client.py").write_text(CLIENT)
    flags = f"--server 'sleep 999' --client client.py:Memory --nodes n1 --time-limit 3 --seed 1 --test-count 4 --jobs {jobs}"
    command = [sys.executable, "-m", "distlab", "test", *shlex.split(flags)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    assert "All 4 tests are valid" in done.stdout, done.stdout + done.stderr
