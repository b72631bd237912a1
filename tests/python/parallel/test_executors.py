"""Sweeps and swarms in other processes: the user's code gets there, and a dead worker costs only its own run."""

import pickle
from concurrent.futures import BrokenExecutor, Future, ThreadPoolExecutor

import pytest

import distlab as dl
from distlab._parallel import _batches
from support import sweeps
from support.executors import POOLS, run_on
from support.platforms import about
from support.scripts import run_script
from support.tiers import slow

cloudpickle = pytest.importorskip("cloudpickle")

FORK = pytest.param("fork", marks=about("os.fork"))


class Elsewhere:
    """An executor that pickles its tasks and results, and counts them."""

    _max_workers = 2

    def __init__(self):
        self.results = []

    def submit(self, function, *arguments):
        future = Future()
        try:
            self.results.append(pickle.dumps(function(*pickle.loads(pickle.dumps(arguments)))))
            future.set_result(pickle.loads(self.results[-1]))
        except Exception as error:
            future.set_exception(error)
        return future


# --- the user's code ----------------------------------------------------------------------------------------

OWN_CODE = """
    class Fast:
        delay = 1

    class Mode(enum.IntEnum):
        A, B = 1, 2

    @dataclasses.dataclass
    class Config:
        mode: Mode

    class Echo(dl.Node):
        def on_call(self, cx, op, call):
            cx.reply(op, call)

    def words(at, line):
        return [(word, 1) for word in line.split()]

    job = dl.Job(words, lambda word, ones: sum(ones))

    def echoed(cluster, seed):
        cluster = cluster.fork()
        call = cluster.call("n0", seed)
        cluster.run_until(call)
        return call.result

    def main(pool):
        def values(experiment, **grid):
            found = dl.sweep(experiment, grid, seeds=[3], executor=pool)
            assert not found.errors, found.errors
            return found["value"].tolist()

        assert os.getpid() not in values(lambda kind, job, seed: dl and os.getpid(), kind=[Fast], job=[job])
        assert values(lambda kind, seed: kind is Fast and kind.delay, kind=[Fast]) == [1]
        assert values(lambda rule, seed: rule(seed), rule=[lambda n: n + 1, lambda n: 2 * n]) == [4, 6]
        assert values(lambda it, seed: it.mode is Mode.B, it=[Config(Mode.A), Config(Mode.B)]) == [False, True]
        assert values(lambda mode, seed: mode, mode=Mode) == [1, 2]
        assert values(lambda seed: len(job.local({"a": "to be or not to be"}).output[0])) == [4]
        assert values(lambda job, seed: len(job.local({"a": "to be"}).output[0]), job=[job]) == [2]
        assert values(echoed, cluster=[dl.Cluster.of([Echo()])]) == [3]
"""


@pytest.mark.thorough
@pytest.mark.parametrize("pool", [FORK, slow("default"), slow("spawn"), slow("loky"), slow("dask")])
def test_classes_enums_and_jobs_of_a_script_reach_the_workers(pool, tmp_path):
    run_on(pool, tmp_path, OWN_CODE)


@pytest.mark.slow
def test_without_cloudpickle_only_the_code_of_a_script_needs_threads(tmp_path):
    script = """
        import os, sys
        sys.modules["cloudpickle"] = None
        import distlab as dl
        from support import sweeps

        class Three(int):
            pass

        def words(at, line):
            yield line, 1

        assert os.getpid() not in dl.sweep(sweeps.several, {"x": [1]})["process"]
        assert dl.sweep(sweeps.several, {"x": [Three(3)]})["process"].tolist() == [os.getpid()]
        assert dl.sweep(sweeps.slow, {"seconds": [Three(0)]}, seeds=9)["value"].tolist() == list(range(9))
        assert dl.sweep(lambda job, seed: job.reduces, {"job": [dl.Job(words)]})["value"].tolist() == [1]
    """
    run_script(tmp_path, script)


def test_cloudpickle_sends_a_function_that_uses_the_package():
    assert pickle.loads(cloudpickle.dumps(lambda: dl))() is dl


def test_cloudpickle_sees_the_functions_inside_a_value():
    job = dl.Job(lambda at, line: [(line, 1)], lambda word, ones: 5 * sum(ones))
    again = pickle.loads(cloudpickle.dumps(job))
    assert again.program.map is not job.program.map
    assert again.local({"a": "x\nx"}).output == job.local({"a": "x\nx"}).output
    with pytest.raises((pickle.PicklingError, AttributeError), match="lambda"):
        pickle.dumps(job)


@pytest.mark.thorough
@pytest.mark.parametrize("pool", [FORK, slow("spawn")])
def test_runs_see_what_an_initializer_has_set_up(pool, tmp_path):
    script = f"""
        SCALE = 0

        class Settings:
            offset = 0

        def prepare():
            global SCALE
            SCALE, Settings.offset = 10, 1

        def experiment(seed):
            if seed == 3:
                os._exit(1)
            return SCALE * seed + Settings.offset

        if __name__ == "__main__":
            with {pool}(initializer=prepare) as pool:
                assert dl.sweep(experiment, seeds=3, executor=pool)["value"].tolist() == [1, 11, 21]
                assert dl.sweep(lambda seed: SCALE + experiment(seed), executor=pool)["value"].tolist() == [11]

                def later(seed):
                    return SCALE

                assert dl.sweep(later, executor=pool)["value"].tolist() == [10]
                assert dl.sweep(experiment, seeds=[3, 4, 5], executor=pool)["value"].tolist()[1:] == [41, 51]
    """
    run_script(tmp_path, POOLS, script)


@pytest.mark.parametrize("pool", [slow("spawn"), slow("dask"), slow("ipyparallel")])
def test_modules_that_workers_cannot_import_are_sent_by_value(pool, tmp_path):
    (tmp_path / "only_here").mkdir()
    (tmp_path / "only_here" / "my_rules.py").write_text("def double(n):\n    return 2 * n\n")
    (tmp_path / "only_here" / "mine.py").write_text("import my_rules\ndef run(seed):\n    return my_rules.double(seed)")
    script = """
        def main(pool):
            ProcessPoolExecutor.__init__ = None  # a replacement would have the new path
            if isinstance(pool, ProcessPoolExecutor):  # it starts its workers on demand
                [it.result() for it in [pool.submit(time.sleep, 0.2 + it) for it in (0, 0.1)]]
            sys.path.insert(0, os.path.abspath("only_here"))
            import cloudpickle, mine, my_rules
            from functools import partial

            for experiment in (mine.run, partial(mine.run), lambda seed: mine.run(seed)):
                assert dl.sweep(experiment, seeds=3, executor=pool)["value"].tolist() == [0, 2, 4]
            jobs = {"job": [dl.Job(my_rules.double)]}
            assert dl.sweep(lambda job, seed: job.program.map(4), jobs, executor=pool)["value"].tolist() == [8]
            cloudpickle.register_pickle_by_value(mine)
            found = dl.sweep(lambda rule, seed: rule(4), {"rule": [my_rules.double, mine.run]}, executor=pool)
            assert found["value"].tolist() == [8, 8]
            assert cloudpickle.list_registry_pickle_by_value() == {"mine"}
    """
    run_on(pool, tmp_path, script)


@pytest.mark.slow
def test_workers_have_the_source_of_a_notebook_cell(tmp_path):
    script = """
        import linecache, os
        import distlab as dl
        from distlab._usercode.digests import saved_name

        cell = "def words(at, line):\\n    yield line, 1\\n"
        linecache.cache["<cell 1>"] = (len(cell), None, cell.splitlines(True), "<cell 1>")
        exec(compile(cell, "<cell 1>", "exec"))
        found = dl.sweep(lambda seed: {"name": saved_name(words), "process": os.getpid()})
        assert found["name"].tolist() == [saved_name(words)] and os.getpid() not in found["process"]
    """
    run_script(tmp_path, script)


class Unloadable:
    def __reduce__(self):
        return int, ("no number",)

    def __call__(self, seed):
        return seed


def test_code_that_workers_cannot_load_is_one_error():
    with pytest.raises(dl.ParameterError, match="executor: a worker could not load .*no number"):
        dl.sweep(Unloadable(), seeds=5, executor=Elsewhere())
    with pytest.raises(dl.ParameterError, match="executor: a worker could not load .*no number"):
        dl.sweep(sweeps.square, {"x": [Unloadable()]}, executor=Elsewhere())


@pytest.mark.slow
def test_code_that_the_default_workers_cannot_load_runs_in_threads():
    assert dl.sweep(Unloadable(), seeds=5)["value"].tolist() == [0, 1, 2, 3, 4]


# --- workers ------------------------------------------------------------------------------------------------


@about("os.sched_setaffinity")
@pytest.mark.thorough
def test_default_workers_keep_to_the_allowed_cores_and_have_no_input(tmp_path):
    script = """
        import os, sys, threading
        os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
        import distlab as dl

        def experiment(seed):
            print("said by a run")
            return {"process": os.getpid(), "input": len(os.read(0, 1)) + len(sys.stdin.read())}

        found = dl.sweep(experiment, seeds=4)
        assert len(set(found["process"].tolist()) - {os.getpid()}) == 1 and found["input"].tolist() == [0] * 4
        threads = set()
        dl.swarm(lambda seed: dl.Raft(3, seed=seed), 4, until="1s", check=lambda _: threads.add(threading.get_ident()))
        assert len(threads) == 1
    """
    assert run_script(tmp_path, script).count("said by a run") == 4


@pytest.mark.parametrize("pool", [FORK, slow("default"), slow("spawn"), slow("loky"), slow("joblib"), slow("dask")])
@pytest.mark.thorough
def test_only_the_runs_that_end_their_worker_are_errors(pool, tmp_path):
    script = """
        def experiment(seed):
            if seed in (2, 150):
                os._exit(1)
            time.sleep(0.05 if seed < 5 else 0)
            return seed

        def make(seed):
            return os._exit(1) if seed == 2 else dl.Raft(3, seed=seed)

        def main(pool):
            found = dl.sweep(experiment, seeds=200, executor=pool)
            assert found["seed"][found["error"] != ""].tolist() == [2, 150], found.errors
            assert all(it.startswith("WorkerDied: ") for it in found.errors)
            assert (found["value"] == found["seed"]).sum() == 198
            if pool is not None:
                swarm = dl.swarm(make, runs=4, until="1s", executor=pool)
                (failure,) = swarm.failures
                assert (swarm.runs, failure.seed, failure.broken) == (4, 2, "WorkerDied")
                assert failure.shrink() is failure and "dl.swarm(make, runs=1, seed=2" in failure.replay
    """
    run_on(pool, tmp_path, script)


@pytest.mark.slow
@about("os.fork")
def test_a_dead_worker_is_noticed_while_its_child_lives(tmp_path):
    script = """
        import os, time
        import distlab as dl

        def experiment(seed):
            if os.fork() == 0:
                os.closerange(0, 3)
                time.sleep(300)
            os._exit(4)

        assert dl.sweep(experiment).errors == ["WorkerDied: the process ended with exit code 4"]
    """
    run_script(tmp_path, script)


class Breaking(Elsewhere):
    """An executor of an unknown kind that takes no more tasks after its first two."""

    def submit(self, function, *arguments):
        if len(self.results) == 2:
            raise BrokenExecutor("gone")
        return super().submit(function, *arguments)


def test_an_executor_that_stays_broken_loses_no_finished_row():
    found = dl.sweep(sweeps.square, {"x": [2]}, seeds=5, executor=Breaking())
    assert found["value"][:2].tolist() == [4, 5] and found.errors == ["BrokenExecutor: gone"] * 3


def test_finished_rows_are_kept_after_ctrl_c(tmp_path):
    class Interrupted(Elsewhere):
        def submit(self, function, *arguments):
            if len(self.results) == 3:
                raise KeyboardInterrupt
            return super().submit(function, *arguments)

    with pytest.raises(KeyboardInterrupt):
        dl.sweep(sweeps.square, {"x": [2]}, seeds=9, executor=Interrupted(), keep=tmp_path / "runs")
    assert len((tmp_path / "runs").read_text().splitlines()) == 1 + 3


def test_a_batch_that_becomes_slow_hands_back_its_other_runs(monkeypatch):
    monkeypatch.setattr(_batches, "OVERRUN", 0)
    executor = Elsewhere()
    assert dl.sweep(sweeps.square, {"x": [0]}, seeds=200, executor=executor)["value"].tolist() == list(range(200))
    assert len(executor.results) == 200


@pytest.mark.slow
@pytest.mark.parametrize("grow", ["threading.Timer(1, cluster.scale, [1]).start()", "cluster.adapt(maximum=4)"])
def test_dask_workers_that_join_late_get_runs(grow, tmp_path):
    pytest.importorskip("distributed")
    script = f"""
        import threading

        def experiment(seed):
            time.sleep(0.25)
            return threading.get_ident()

        with dask(0, {1 if "adapt" in grow else 8}, processes=False, protocol="tcp://") as client:
            cluster = client.cluster
            {grow}
            found = dl.sweep(experiment, seeds=120, executor=client)
        assert len(set(found["value"].tolist())) >= {2 if "adapt" in grow else 5}
    """
    run_script(tmp_path, POOLS, script)


@pytest.mark.parametrize("executor", [5, ThreadPoolExecutor])
def test_an_executor_must_be_able_to_submit(executor):
    with pytest.raises(dl.ParameterTypeError, match="executor"):
        dl.sweep(sweeps.square, {"x": [1]}, executor=executor)
    with pytest.raises(dl.ParameterTypeError, match="executor"):
        dl.swarm(lambda seed: dl.Raft(3, seed=seed), executor=executor)


# --- swarms -------------------------------------------------------------------------------------------------


def summary(swarm):
    return swarm.runs, list(map(str, swarm.failures)), swarm.coverage, swarm.missing, swarm.evidence, swarm.vacuous


@pytest.mark.parametrize(
    ("mutant", "options"),
    [
        (None, {"seed": 7, "within": ["crash"], "sometimes": {"led": lambda it: it.has_leader(), "no": lambda it: 0}}),
        ("minority_quorum", {"max_failures": 2}),
        (None, {"check": lambda it: it.seed != 4}),
    ],
)
def test_a_swarm_is_the_same_on_an_executor(mutant, options):
    def make(seed):
        return dl.Raft(3, seed=seed, mutant=mutant)

    here, there = (dl.swarm(make, 8, until="1s", executor=it, **options) for it in (None, Elsewhere()))
    assert summary(there) == summary(here) and not there.ok
    assert all(it.run.make is make for it in there.failures)


@pytest.mark.parametrize("pool", [slow("spawn"), slow("loky"), slow("dask")])
def test_a_swarm_of_python_nodes_is_the_same_in_other_processes(pool, tmp_path):
    script = """
        class Forgetful(dl.Node):
            def on_start(self, cx):
                self.data = {}

            def on_call(self, cx, op, call):
                if call[0] == "write":
                    self.data[call[1]] = call[2]
                cx.reply(op, self.data.get(call[1]) if call[0] == "read" else None)

        def make(seed):
            cluster = dl.Cluster.of([Forgetful()], seed=seed)
            cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load={"rate": 20}, consistent="linearizable")
            return cluster

        class Mine(Exception):
            pass

        def refuse(seed):
            raise Mine

        def main(pool):
            here, there = (dl.swarm(make, 10, until="2s", executor=it) for it in (None, pool))
            assert here.failures and list(map(str, there.failures)) == list(map(str, here.failures))
            assert (there.coverage, there.evidence) == (here.coverage, here.evidence)
            assert there.failures[0].shrink().plan == here.failures[0].shrink().plan
            with contextlib.suppress(Mine):
                dl.swarm(refuse, executor=pool)
                raise AssertionError
    """
    run_on(pool, tmp_path, script)


def test_a_swarm_on_an_executor_holds_nothing_for_seeds_that_it_has_not_reached():
    def make(seed):
        return dl.Raft(3, seed=seed)

    found = dl.swarm(make, 10**12, until="0.5s", check=lambda it: it.seed < 3, max_failures=1, executor=Elsewhere())
    assert (found.runs, found.failures[0].seed) == (4, 3)


class Idle(dl.Node):
    def on_start(self, cx):
        pass


def test_a_swarm_on_an_executor_reports_a_bad_setup_and_empty_runs():
    with pytest.raises(dl.ParameterError, match="within"):
        dl.swarm(lambda seed: dl.Raft(3, seed=seed), within=["crush"], executor=Elsewhere())
    with pytest.raises(dl.ParameterError, match="identical"):
        dl.swarm(lambda seed: dl.Raft(3), 2, until="0.5s", executor=Elsewhere())
    assert "no fault" in dl.swarm(lambda seed: dl.Cluster.of([Idle()], seed=seed), 2, executor=Elsewhere()).vacuous


@pytest.mark.thorough
@pytest.mark.parametrize("prelude", ["", "sys.modules['cloudpickle'] = None"], ids=["by value", "on threads"])
def test_a_module_that_sweeps_can_be_imported(prelude, tmp_path):
    lines = ["import distlab as dl", "def double(seed): return 2 * seed", "found = dl.sweep(double, seeds=3)"]
    (tmp_path / "project.py").write_text("\n".join(lines), encoding="utf-8")
    printed = run_script(tmp_path, "import sys", prelude, "import project", "print(project.found['value'])", seconds=60)
    assert printed.strip() == "[0 2 4]"
