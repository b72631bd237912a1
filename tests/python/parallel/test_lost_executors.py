"""An executor that ends early costs no finished row and gives no pass, and one with another version is refused."""

import threading
import time
from concurrent.futures import BrokenExecutor, Future, ProcessPoolExecutor, ThreadPoolExecutor
from multiprocessing import get_context

import pytest

import distlab as dl
from support import sweeps
from support.platforms import needs_threads
from support.scripts import run_script


class Ending:
    """An executor that runs three tasks, and gives all later ones to ``end``."""

    _max_workers = 2

    def __init__(self, end):
        self.end, self.tasks = end, 0

    def submit(self, function, *arguments):
        future, self.tasks = Future(), self.tasks + 1
        if self.tasks <= 3:
            future.set_result(function(*arguments))
        else:
            self.end(future)
        return future


def refuse(_future):
    raise RuntimeError("cannot schedule new futures after shutdown")


def disconnect(future):
    future.set_exception(ConnectionResetError("no connection"))


ENDS = {"cancelled": Future.cancel, "after shutdown": refuse, "no connection": disconnect}


def raft(seed):
    return dl.Raft(3, seed=seed)


@pytest.mark.parametrize("reason", ENDS)
def test_a_sweep_returns_its_finished_rows_and_resumes(reason, tmp_path):
    found = dl.sweep(sweeps.square, {"x": [2]}, seeds=50, executor=Ending(ENDS[reason]), keep=tmp_path / "runs")
    assert found["value"][:3].tolist() == [4, 5, 6] and len(found.errors) == 47
    assert "47 of 50 runs" in repr(found) and reason in repr(found)
    with ThreadPoolExecutor(1) as pool:
        assert not dl.sweep(sweeps.square, {"x": [2]}, seeds=50, executor=pool, keep=tmp_path / "runs").errors


@needs_threads
@pytest.mark.parametrize("cancels", [False, True])
def test_a_run_that_outlasts_the_shutdown_of_its_pool_keeps_its_row(cancels):
    pool, finished, is_shut_down = ThreadPoolExecutor(2), [], threading.Event()

    def experiment(seed):
        if seed == 0:
            is_shut_down.wait(60)
            time.sleep(0.2)
        if seed == 5:
            pool.shutdown(wait=False, cancel_futures=cancels)
            is_shut_down.set()
        finished.append(seed)
        return seed

    found = dl.sweep(experiment, seeds=10_000, executor=pool)
    assert found["seed"][found["error"] == ""].tolist() == sorted(finished) and 0 in finished and found.errors


@needs_threads
def test_an_executor_that_never_worked_raises_its_own_error():
    (pool := ThreadPoolExecutor(1)).shutdown()
    with pytest.raises(RuntimeError, match="after shutdown"):
        dl.sweep(sweeps.square, {"x": [2]}, executor=pool)


@pytest.mark.parametrize("reason", ENDS)
def test_a_swarm_that_has_lost_runs_does_not_pass(reason):
    with pytest.raises((BrokenExecutor, RuntimeError, OSError), match=reason):
        dl.swarm(raft, 50, until="0.5s", executor=Ending(ENDS[reason]))


@pytest.mark.slow
@pytest.mark.parametrize("ended", ["cluster", "client"])
def test_a_lost_dask_cluster_costs_no_finished_row(ended, tmp_path):
    pytest.importorskip("distributed")
    script = f"""
        import logging, os, threading, time
        from distributed import Client, LocalCluster
        import distlab as dl

        def experiment(seed):
            time.sleep(0.2)
            if seed == 12:
                open("running", "w").close()
            return seed

        def end():
            while not os.path.exists("running"):
                time.sleep(0.05)
            {ended}.close()

        logging.disable(logging.CRITICAL)
        local = dict(protocol="tcp://", host="127.0.0.1", dashboard_address=None, processes=False)
        cluster = LocalCluster(n_workers=1, threads_per_worker=1, **local)
        client = Client(cluster, timeout="3s")
        (ending := threading.Thread(target=end, daemon=True)).start()
        found = dl.sweep(experiment, seeds=200, executor=client)
        ending.join()
        assert 0 < len(found.errors) < 200 and "the executor was lost" in repr(found), found
    """
    run_script(tmp_path, script)


@pytest.mark.thorough
def test_a_worker_with_another_version_is_refused(tmp_path, monkeypatch):
    (tmp_path / "distlab.py").write_text("__version__ = '99.1.0'")
    monkeypatch.syspath_prepend(tmp_path)  # a spawned worker inherits this
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        with pytest.raises(dl.ParameterError, match=f"distlab 99.1.0, and this process {dl.__version__}"):
            dl.sweep(sweeps.square, {"x": [2]}, seeds=5, executor=pool)
        with pytest.raises(dl.ParameterError, match="distlab 99.1.0"):
            dl.swarm(raft, 5, executor=pool)


def test_a_late_worker_with_another_version_gives_no_row_and_costs_none(monkeypatch):
    class Upgraded(Ending):
        def submit(self, function, *arguments):
            if self.tasks == 3:
                monkeypatch.setattr(dl, "__version__", "99.1.0")
                self.tasks = -100
            return super().submit(function, *arguments)

    found = dl.sweep(sweeps.square, {"x": [2]}, seeds=50, executor=Upgraded(None))
    assert found["value"][:3].tolist() == [4, 5, 6] and len(found.errors) == 47 and "distlab 99.1.0" in repr(found)


def test_the_version_is_also_compared_for_code_that_only_the_executor_can_send(monkeypatch):
    class Upgraded(Ending):
        def submit(self, function, *arguments):
            monkeypatch.setattr("distlab._parallel._batches.__version__", f"99.{self.tasks}.0")
            return super().submit(function, *arguments)

    lock = threading.Lock()
    with pytest.raises(dl.ParameterError, match=r"distlab 99\.0\.0"):
        dl.sweep(lambda seed: lock.locked(), executor=Upgraded(None))
