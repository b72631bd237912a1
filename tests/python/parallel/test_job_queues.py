"""Sweeps and swarms on submitit: its own executor for SLURM, against stand-ins for SLURM's programs."""

import re

import pytest

from support import slurm
from support.paths import ROOT
from support.platforms import about
from support.scripts import run_script

pytestmark = [pytest.mark.slow, about("os.fork")]

QUEUE = """
    import os, signal, subprocess, time
    from concurrent.futures import BrokenExecutor
    import pytest, submitit
    import distlab as dl

    submitit.Job._results_timeout_s = 0  # no shared file system delays the results here

    def queue(jobs=2, **options):
        executor = submitit.AutoExecutor("logs", cluster="slurm", **options)
        executor.update_parameters(slurm_array_parallelism=jobs)
        return executor
"""


@pytest.fixture(autouse=True)
def jobs(tmp_path, monkeypatch):
    """Return a function that lists the files of one kind that the jobs have left."""
    pytest.importorskip("submitit")
    folder = slurm.install(tmp_path / "slurm", monkeypatch)
    return lambda suffix="script": list(folder.glob(f"*.{suffix}"))


def test_the_guides_example_gives_the_same_rows_in_few_jobs_and_resumes(tmp_path, jobs):
    guide = (ROOT / "docs" / "guide" / "experiments.md").read_text(encoding="utf-8")
    experiment = re.sub(r"(?m)^(>>>|\.\.\.) ", "", re.search(r"(?s)>>> def outage.*?(?=>>>)", guide)[0])
    example = re.search(r"(?s)```python\n(import submitit.*?)```", guide)[1]
    same = "assert (found['value'] == dl.sweep(outage, found.grid, seeds=1000)['value']).all()"
    run_script(tmp_path, "import distlab as dl", experiment, example, same)
    count = len(jobs())
    assert 8 <= count <= 4 * 8 and all("#SBATCH --time=60" in script.read_text() for script in jobs())
    run_script(tmp_path, "import distlab as dl", experiment, example)
    assert len(jobs()) == count


def test_a_job_returns_its_rows_before_its_time_limit(tmp_path):
    script = """
        def experiment(seed):
            time.sleep(0.3 * (seed > 0))  # the first run makes the others look short
            return os.environ["SLURM_JOB_ID"]

        executor = queue(1)
        executor.update_parameters(timeout_min=1, slurm_signal_delay_s=58)
        found = dl.sweep(experiment, seeds=7, executor=executor)
        ids = found["value"].tolist()
        assert not found.errors and 2 <= max(map(ids.count, ids)) <= 4, ids
    """
    run_script(tmp_path, QUEUE, script)


def test_a_run_that_kills_its_job_is_the_only_error_and_floods_no_queue(tmp_path, jobs):
    script = """
        found = dl.sweep(lambda seed: os._exit(1) if seed == 70 else seed, seeds=100, executor=queue())
        assert found["seed"][found["error"] != ""].tolist() == [70] and (found["value"] == found["seed"]).sum() == 99
        assert found.errors[0].startswith("WorkerDied: job ") and "_log.err" in found.errors[0], found.errors
    """
    run_script(tmp_path, QUEUE, script)
    assert len(jobs()) < 30


def test_a_job_that_ends_with_its_machine_is_repeated(tmp_path):
    script = """
        def experiment(seed):
            if not os.path.exists("has failed"):
                open("has failed", "w").close()
                os.kill(os.getpid(), signal.SIGKILL)
            return 5

        assert dl.sweep(experiment, executor=queue())["value"].tolist() == [5]
    """
    run_script(tmp_path, QUEUE, script)


def test_jobs_that_cannot_start_are_one_error(tmp_path, jobs):
    script = """
        with pytest.raises(dl.ParameterError, match="even a job that does nothing fails.*no-such-python"):
            dl.sweep(lambda seed: seed, seeds=1000, executor=queue(slurm_python="./no-such-python"))
    """
    run_script(tmp_path, QUEUE, script)
    assert len(jobs()) == 2 + 1


def test_scancel_ends_a_sweep_with_its_finished_rows(tmp_path):
    script = """
        def experiment(seed):
            if seed == 1:
                subprocess.run(["scancel", os.environ["SLURM_JOB_ID"]])
            return seed

        found = dl.sweep(experiment, seeds=5, executor=queue(1))
        assert found["value"][0] == 0 and len(found.errors) == 4 and "cancelled" in found.errors[0], found
    """
    run_script(tmp_path, QUEUE, script)


def test_ctrl_c_cancels_the_jobs(tmp_path, jobs):
    script = """
        caller = os.getpid()
        signal.signal(signal.SIGINT, signal.default_int_handler)

        def experiment(seed):
            if seed == 1:
                os.kill(caller, signal.SIGINT)
            time.sleep(100)

        with pytest.raises(KeyboardInterrupt):
            dl.sweep(experiment, seeds=50, executor=queue())
    """
    run_script(tmp_path, QUEUE, script)
    assert len(jobs()) == len(jobs("cancelled")) == 2


def test_jobs_with_several_tasks_are_refused(tmp_path, jobs):
    script = """
        (executor := queue()).update_parameters(nodes=2, tasks_per_node=4)
        with pytest.raises(dl.ParameterError, match="executor: each job has 8 tasks"):
            dl.sweep(lambda seed: seed, executor=executor)
    """
    run_script(tmp_path, QUEUE, script)
    assert not jobs()
