"""Tests from end to end that clocks, random numbers and orders come from the seed, in any thread and process."""

import asyncio
import dataclasses
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from time import monotonic

import pytest

import distlab as dl
from support.host_story import story
from support.scripts import run_script
from support.tripwire import tripwire  # noqa: F401


@dataclasses.dataclass
class Stamped:
    at: float = dataclasses.field(default_factory=time.time)


class Cache:
    clock = time.monotonic

    def __init__(self, timer=time.monotonic):
        self.timer = timer


async def clocks():
    """Return the seconds that each wall clock and each monotonic clock has advanced since the start."""
    cache, loop, epoch = Cache(), asyncio.get_running_loop(), datetime(2026, 1, 1, tzinfo=UTC).timestamp()
    walls = time.time(), time.time_ns() / 1e9, datetime.now(UTC).timestamp(), Stamped().at
    steady = time.monotonic(), monotonic(), loop.time(), time.perf_counter(), cache.timer(), cache.clock()
    return [it - epoch for it in walls], [it - 1000 for it in steady]


@pytest.mark.parametrize(("host", "wall"), [("a", 20), ("b", 20 - 3600)])
def test_all_clocks_agree_and_only_wall_clocks_jump(host, wall):
    with dl.Hosts({"a": None, "b": None}, seed=1) as hosts:
        walls, steady = hosts.run(until="10s").skew("b", offset="-1h").run(until="20s").execute(host, clocks)
    assert walls == pytest.approx([wall] * 4, abs=1e-5) and steady == pytest.approx([20] * 6, abs=1e-6)


def test_a_fast_clock_shortens_a_sleep():
    with dl.Hosts({"a": None}, seed=1) as hosts:
        hosts.run(until="20s").skew("a", drift_ppm=1_000_000).execute("a", asyncio.sleep, 10)
        assert hosts.now == pytest.approx(25, abs=1e-3)


def test_time_passes_in_a_blocking_sleep_in_a_busy_loop_and_while_spinning_on_the_clock():
    async def blocks():
        began = time.monotonic()
        ticker = asyncio.create_task(asyncio.sleep(1))
        await asyncio.sleep(0)
        time.sleep(3)
        await ticker
        end = time.monotonic() + 0.05
        while time.monotonic() < end:
            await asyncio.sleep(0)
        end = time.monotonic() + 0.05
        while time.monotonic() < end:
            pass
        return time.monotonic() - began

    with dl.Hosts({"a": None}, seed=1) as hosts:
        assert 3.099 < hosts.execute("a", blocks) < 3.11


def test_a_run_depends_on_the_seed_and_the_host_but_not_on_addresses():
    first = story(7)
    assert first[0] != first[1] and story(7, litter=5000) == first != story(8)


@pytest.mark.slow
def test_clusters_in_several_threads_do_not_disturb_each_other():
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(story, [7] * 8)) == [story(7)] * 8


@pytest.mark.slow
def test_other_processes_repeat_a_run_whenever_their_collector_runs(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    script = "import gc\nfrom support.host_story import story\ngc.set_threshold({0})\nprint(story(7, {0}))"
    assert len({run_script(tmp_path, script.format(it)) for it in (50, 3000, 77777)}) == 1
