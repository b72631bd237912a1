"""The executors of other libraries make the same runs as this process, or are refused by name."""

import sys
from concurrent import futures
from types import SimpleNamespace

import pytest

import distlab as dl
from distlab._parallel import _calls, _effects, _payload, _workers
from support import sweeps
from support.executors import POOLS, run_on
from support.platforms import about
from support.scripts import run_script

EVERY_USE = """
    import pytest, warnings

    class Mine(Exception):
        pass

    class Unloadable:
        def __reduce__(self):
            return int, ("no number",)

        def __call__(self, seed):
            return seed

    def elected(seed):
        dl.Berkeley.average([0, 60, 1200, 1260], gamma="2min")  # warns of two equal groups
        raft = dl.Raft(3, seed=seed)
        return raft.run_until(raft.has_leader) and raft.now

    def make(seed):
        return dl.Raft(3, seed=seed)

    def main(pool):
        with pytest.warns(dl.AssumptionWarning, match="equal groups.*in 6 of 6 runs"):
            found = dl.sweep(elected, seeds=6, executor=pool)
        with warnings.catch_warnings(action="ignore"):
            assert found["value"].tolist() == list(map(elected, range(6)))
        with pytest.raises(dl.ParameterError, match="could not load .*no number"):
            dl.sweep(Unloadable(), executor=pool)

        here, there = (dl.swarm(make, 4, until="1s", check=lambda it: it.seed != 2, executor=it) for it in (None, pool))
        assert here.failures and list(map(str, there.failures)) == list(map(str, here.failures))
        assert (there.runs, there.coverage) == (here.runs, here.coverage)

        job, files = dl.Job("word_count"), {"a": "to be", "b": "or not to be"}
        assert job.local(files, executor=pool).output == job.local(files).output
        with pytest.raises(TypeError, match="int"):
            dl.Job(int).local({"a": "x"}, executor=pool)
"""


@pytest.mark.slow
@about("os.fork")
@pytest.mark.parametrize("pool", ["dask", "loky", "joblib", "ipyparallel", "submitit_local", "submitit_debug"])
def test_sweeps_swarms_and_jobs_give_the_same_results_warnings_and_errors(pool, tmp_path):
    run_on(pool, tmp_path, EVERY_USE)


# --- executors with only submit() ---------------------------------------------------------------------------


class OnlySubmit:
    """An executor whose jobs have only the method ``result``."""

    def submit(self, function, *arguments):
        return SimpleNamespace(result=lambda: function(*arguments))


def test_the_jobs_of_an_executor_need_only_a_result():
    assert dl.sweep(sweeps.square, {"x": [2]}, seeds=4, executor=OnlySubmit())["value"].tolist() == [4, 5, 6, 7]
    assert dl.swarm(sweeps.small_raft, runs=4, until="2s", executor=OnlySubmit()).ok
    assert dl.Job("word_count").local({"a": "x x"}, executor=OnlySubmit()).output == [[("x", 2)]]


USES = {
    "sweep": lambda executor: dl.sweep(sweeps.square, {"x": [2]}, executor=executor),
    "swarm": lambda executor: dl.swarm(sweeps.small_raft, executor=executor),
    "job": lambda executor: dl.Job("word_count").local({"a": "x"}, executor=executor),
}


def test_without_threads_an_interrupt_starts_no_further_job(monkeypatch):
    monkeypatch.setattr("distlab._parallel._adapters.HAS_THREADS", False)
    started = []

    def interrupted():
        started.append(True)
        raise KeyboardInterrupt

    executor = SimpleNamespace(submit=lambda *_: SimpleNamespace(result=interrupted))
    with pytest.raises(KeyboardInterrupt):
        dl.Job("word_count").local({"a": "x", "b": "y"}, executor=executor)
    assert len(started) == 1


@pytest.mark.parametrize("use", USES)
def test_an_executor_that_returns_no_future_is_refused(use):
    with pytest.raises(dl.ParameterTypeError, match="executor: the submit.. of SimpleNamespace has returned None"):
        USES[use](SimpleNamespace(submit=lambda *_: None))


@pytest.mark.skipif(not hasattr(futures, "InterpreterPoolExecutor"), reason="it needs Python 3.14, with threads")
@pytest.mark.parametrize("use", USES)
def test_a_pool_of_interpreters_is_refused(use):
    with futures.InterpreterPoolExecutor(1) as pool, pytest.raises(dl.ParameterError, match="InterpreterPoolExecutor"):
        USES[use](pool)


# --- other versions -----------------------------------------------------------------------------------------


def test_a_worker_with_another_python_gets_no_bytecode(monkeypatch):
    pytest.importorskip("cloudpickle")
    with monkeypatch.context() as patch:
        patch.setattr(sys.implementation, "cache_tag", "cpython-399")
        by_value, by_name = next(_payload.payloads(lambda: 1)), next(_payload.payloads(sweeps.square))
    assert _payload.loaded(by_name) is sweeps.square
    with pytest.raises(_payload.NotLoaded, match="compiled by cpython-399"):
        _payload.loaded(by_value)


def test_a_map_task_refuses_a_worker_with_another_version(monkeypatch):
    def submit(function, call):
        with monkeypatch.context() as patch:
            patch.setattr(_calls, "__version__", "99.1.0")
            result = function(call)
        return SimpleNamespace(result=lambda: result)

    with pytest.raises(dl.ParameterError, match="a worker has distlab 99.1.0"):
        USES["job"](SimpleNamespace(submit=submit))


def test_a_cancelled_map_task_says_that_the_executor_was_lost():
    (cancelled := futures.Future()).cancel()
    with pytest.raises(futures.BrokenExecutor, match="the executor was lost"):
        USES["job"](SimpleNamespace(submit=lambda *_: cancelled))


# --- ipyparallel --------------------------------------------------------------------------------------------


@pytest.mark.slow
@about("os.fork")
def test_ipyparallel_takes_its_views_and_loses_only_the_run_that_kills_an_engine(tmp_path):
    pytest.importorskip("ipyparallel")
    script = """
        import pytest

        with ipyparallel(3) as client:
            for executor in (client.executor(), client.load_balanced_view([0, 1])):
                assert dl.sweep(lambda seed: seed, seeds=3, executor=executor)["value"].tolist() == [0, 1, 2]
            for executor in (client[:], client[:].executor):
                with pytest.raises(dl.ParameterError, match="DirectView of ipyparallel"):
                    dl.sweep(lambda seed: seed, executor=executor)
            found = dl.sweep(lambda seed: os._exit(1) if seed == 150 else seed, seeds=200, executor=client)
            assert found["seed"][found["error"] != ""].tolist() == [150], found
            assert found.errors[0].startswith("WorkerDied: ") and len(client.ids) == 1
    """
    run_script(tmp_path, POOLS, script)


ENDINGS = {
    "engines": ("client.cluster.stop_engines_sync()", "all its engines have ended"),
    "controller": ("client.cluster.stop_controller_sync()", "its controller does not respond"),
    "client": ("client.close()", "its client was closed"),
}


@pytest.mark.slow
@about("os.fork")
@pytest.mark.parametrize("ended", ENDINGS)
def test_a_lost_cluster_of_ipyparallel_costs_no_finished_row(ended, tmp_path):
    pytest.importorskip("ipyparallel")
    ending, reason = ENDINGS[ended]
    script = f"""
        import threading
        from distlab._parallel import _adapters

        _adapters.RESPONSE_SECONDS = 5

        def experiment(seed):
            if seed == 1:
                open("running", "w").close()
                time.sleep(100)
            return seed

        def end():
            while not os.path.exists("running"):
                time.sleep(0.05)
            time.sleep(1)  # the first row is on its way
            {ending}

        with ipyparallel(1) as client:
            (ending := threading.Thread(target=end, daemon=True)).start()
            found = dl.sweep(experiment, seeds=5, executor=client)
            ending.join()
        assert found["value"][0] == 0 and len(found.errors) == 4 and {reason!r} in repr(found), found
    """
    run_script(tmp_path, POOLS, script)


# --- profilers ------------------------------------------------------------------------------------------


def test_a_swarm_stays_in_a_process_that_yappi_profiles(monkeypatch):
    monkeypatch.setitem(sys.modules, "yappi", SimpleNamespace(is_running=lambda: True))
    with pytest.raises(_workers.Declined, match="profiler"):
        _effects.require_unobserved()
