"""A process that was created by ``fork`` can use everything that its parent has used."""

import re

import pytest

from support.paths import ROOT
from support.platforms import about
from support.scripts import run_script
from support.tiers import slow

pytestmark = about("os.fork")

IN_CHILD = """
    import os, signal, threading, traceback
    import distlab as dl

    def in_child(function):
        if (child := os.fork()) == 0:
            signal.alarm(60)
            try:
                function()
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0, function
"""

CHECKS = """
    rows = [(f"p{it % 4}", kind, f"k{it % 7}", *values) for it in range(1, 5000)
            for kind, values in (("write", (it,)), ("read", (None, it)))]
    appends = [(f"p{it % 4}", "txn", None, [("append", f"k{it}", 1), ("r", f"k{it}", [1])]) for it in range(20_000)]

    def use():
        history = dl.History.from_ops(rows)
        found = [history.check(it).ok for it in ("linearizable", "sequential", "causal", "causal-convergence")]
        return [*found, dl.History.from_ops(appends).check("serializable").ok]
"""

TRIALS = """
    def use():
        references = dl.memory.generators.zipf(500, pages=50, seed=1)
        return [
            dl.election_times(nodes=3, count=40).tolist(),
            dl.unavailability_times(6, 2, count=4).tolist(),
            dl.memory.paging.compare(references, frames=[3, 4], policies=["fifo", "opt"]).faults.tolist(),
            dl.memory.compare_tlbs(references << 12, entries=[4, 8], frames=50).tlb_miss_ratio.tolist(),
            dl.Quorum(3, r=1, w=2).simulate(**dl.Quorum.published["LNKD-DISK"], trials=20_000).until(0.9),
            dl.explore(dl.specs.Peterson(), threads=2).ok,
            dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=2, until="1s").coverage,
        ]
"""


@pytest.mark.thorough
@pytest.mark.parametrize("use", [slow(CHECKS, id="checkers"), pytest.param(TRIALS, id="trials")])
def test_a_child_and_a_grandchild_get_the_results_of_their_parent(use, tmp_path):
    compare = """
        expected = use()

        def same():
            assert use() == expected

        in_child(lambda: (same(), in_child(same)))
        same()
    """
    run_script(tmp_path, IN_CHILD, use, compare)


def test_all_parallel_rust_code_chooses_its_pool():
    """A parallel iterator outside of ``in_pool`` would use the global pool, whose threads a child does not have."""
    texts = {it: it.read_text(encoding="utf-8") for it in (ROOT / "src").rglob("*.rs")}
    parallel = {it: text for it, text in texts.items() if re.search(r"\.(into_)?par_\w+\(", text)}
    assert parallel
    assert [it for it, text in parallel.items() if "in_pool(" not in text] == []


@pytest.mark.thorough
def test_a_child_does_not_wait_for_threads_of_its_parent(tmp_path):
    script = """
        begun, done = threading.Event(), threading.Event()

        def waiting(at, line):
            begun.set()
            done.wait()
            yield line, 1

        def count():
            job = dl.Job(lambda at, line: [(line, 1)], deterministic=False)
            assert len(job.local({"a": "x"}).output[0]) == 1

        thread = threading.Thread(target=dl.Job(waiting, deterministic=False).local, args=[{"a": "x"}], daemon=True)
        thread.start()
        begun.wait()
        in_child(count)  # the other thread holds the lock of the random generator
        done.set()

        import gzip

        with gzip.open("trace.gz", "wt") as file:  # only decompression has a thread
            file.write(" L 00001000,4\\n" * 1_000_000)
        chunks = dl.memory.iter_lackey("trace.gz", chunk=100_000)
        next(chunks)

        def go_on():
            try:
                list(chunks)
            except OSError as error:
                assert "forked" in str(error)
            else:
                raise AssertionError("it read the rest")

        in_child(go_on)
        assert sum(map(len, chunks)) == 900_000
    """
    run_script(tmp_path, IN_CHILD, script)


@pytest.mark.slow
def test_the_watchdog_of_a_child_measures_its_cpu_time(tmp_path):
    script = """
        from distlab._usercode import watchdog
        watchdog.BLOCKING_FACTOR = 1_000  # only the limit on CPU time can stop the handler

        class Spinning(dl.Node):
            handler_time_limit = "100ms"

            def on_start(self, cx):
                while True:
                    pass

        def stopped():
            try:
                dl.Cluster.of([Spinning()]).run(until="1s")
            except dl.LivelockError:
                return
            raise AssertionError

        stopped()
        in_child(stopped)
    """
    run_script(tmp_path, IN_CHILD, script)
