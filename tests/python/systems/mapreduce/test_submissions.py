"""Each submission calls the job's functions. Forks and repetitions of its run share the results."""

import linecache
import random
import string
import sys
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import distlab as dl
from support.jobs import total, words

FACTOR = 1


def cluster(seed=1):
    return dl.MapReduce(3, seed=seed).install({"/in/a": "x", "/in/b": "y"})


def output_of(mr, job, folder="/out"):
    op = mr.submit(job, "/in/*", folder)
    assert mr.run_until(op)
    return op.output


def finished(mr):
    """Run all jobs of a cluster, and return their outputs."""
    assert all(mr.run_until(op, timeout="1h") for op in mr.jobs)
    return [op.output for op in mr.jobs]


def counts(factor):
    return [[("x", factor), ("y", factor)]]


class Recorded:
    """A job whose functions record their calls, and whose output depends on ``factor``."""

    def __init__(self, **options):
        self.calls, self.factor = [], 1

        def mapper(offset, line):
            self.calls.append("map")
            yield line, self.factor

        def reducer(word, values):
            self.calls.append("reduce")
            return sum(values)

        self.job = dl.Job(mapper, reducer, **options)

    def change(self):
        """Forget the calls so far, and make any further call give another result."""
        self.calls.clear()
        self.factor = 1_000


# -- a new submission -------------------------------------------------------------------------------------


@pytest.fixture(params=["genfromtxt", "library helper", "global", "module attribute", "library attribute"])
def dependency(request, tmp_path, monkeypatch):
    """Return a function that reads a number from outside of a job, and one that sets this number."""
    path = tmp_path / "factor"
    name = str(path)

    def write(factor):
        path.write_text(f"{factor}\n")
        linecache.clearcache()

    def setter(owner, attribute):
        return lambda factor: monkeypatch.setattr(owner, attribute, factor, raising=False)

    settings = type(sys)("settings")
    return {
        "genfromtxt": (lambda: int(np.genfromtxt(name)), write),
        "library helper": (lambda: int(linecache.getline(name, 1)), write),
        "global": (lambda: FACTOR, setter(sys.modules[__name__], "FACTOR")),
        "module attribute": (lambda: settings.factor, setter(settings, "factor")),
        "library attribute": (lambda: string.factor, setter(string, "factor")),
    }[request.param]


@pytest.mark.parametrize("role", ["map", "combine", "reduce"])
def test_the_next_submission_sees_a_change_outside_of_the_job(dependency, role):
    read, write = dependency
    function = (lambda offset, line: [(line, read())]) if role == "map" else (lambda word, ones: read())
    job, mr = dl.Job(**{"map": words, role: function}), cluster()
    write(1)
    assert output_of(mr, job) == counts(1)
    write(2)
    assert output_of(mr, job, "/second") == counts(2)
    write(3)
    assert output_of(cluster(), job) == counts(3)
    write(4)
    assert job.local({"a": "x", "b": "y"}).output == counts(4)
    assert finished(mr) == [counts(1), counts(2)]


def test_each_submission_calls_the_functions_as_a_local_run_does():
    recorded, mr = Recorded(), cluster()
    recorded.job.local({"a": "x", "b": "y"})
    local_calls = list(recorded.calls)
    for number, target in enumerate((mr, mr, mr.fork(), cluster())):
        recorded.calls.clear()
        target.submit(recorded.job, "/in/*", f"/out{number}")
        assert recorded.calls == local_calls == ["map", "map", "reduce", "reduce", "map", "reduce"]


def test_each_run_of_a_sweep_sees_its_own_file(tmp_path):
    name = str(tmp_path / "factor")
    job = dl.Job(lambda offset, line: [(line, int(np.genfromtxt(name)))])

    def experiment(factor, seed):
        np.savetxt(name, [factor])
        return {"found": output_of(cluster(seed), job)[0][0][1]}

    with ThreadPoolExecutor(1) as executor:  # the runs share the file, so they must not overlap
        assert list(dl.sweep(experiment, {"factor": [1, 2, 3]}, executor=executor)["found"]) == [1, 2, 3]


def test_a_chained_job_reads_the_output_of_the_submission_before_it():
    recorded, mr = Recorded(), cluster()
    first = mr.submit(recorded.job, "/in/*", "/out")
    recorded.change()
    mr.submit(dl.Job("identity"), "/copy", after=first)
    assert finished(mr) == [counts(1)] * 2 and recorded.calls == []


def test_a_change_after_the_submission_changes_nothing():
    recorded, mr = Recorded(), cluster()
    mr.submit(recorded.job, "/in/*", "/out")
    recorded.change()
    assert finished(mr) == [counts(1)] and recorded.calls == []


# -- forks and repetitions --------------------------------------------------------------------------------


def test_forks_share_the_results_of_a_submission():
    recorded, mr = Recorded(), cluster()
    mr.submit(recorded.job, "/in/*", "/out")
    recorded.change()
    for seed in range(3):
        fork = mr.fork(seed=seed)
        fork.at("1.5s").crash(fork.machines[seed])
        assert finished(fork) == [counts(1)]
    assert recorded.calls == []


def test_a_swarm_and_its_shrinking_share_the_submission_that_they_fork():
    recorded, mr = Recorded(), cluster()
    mr.submit(recorded.job, "/in/*", "/out")
    recorded.change()
    outputs = []

    def fails(fork):
        outputs.append(fork.jobs[0].output)
        return False

    (failure,) = dl.swarm(lambda seed: mr.fork(seed=seed), 1, until="4s", check=fails).failures
    failure.shrink()
    assert len(outputs) > 1 and outputs[-1] == counts(1) and recorded.calls == []


@pytest.mark.parametrize("deterministic", [True, False])
def test_a_repeated_run_shares_the_results_of_its_submissions(deterministic):
    recorded, mr = Recorded(deterministic=deterministic), cluster()
    assert output_of(mr, recorded.job) == counts(1)
    mr.submit(recorded.job, after=mr.jobs[0], output="/second")
    outputs = finished(mr)
    recorded.change()
    for copy in (mr.again(), mr.fork().again().again(), dl.player(mr, start=0).cluster(mr.now)):
        assert finished(copy) == outputs and copy.jobs[0].job is recorded.job
    assert recorded.calls == []


def test_a_run_is_repeated_after_its_executor_has_shut_down():
    mr = cluster()
    with ThreadPoolExecutor(1) as executor:
        mr.submit(dl.Job(words, total), "/in/*", "/out", executor=executor)
    assert finished(mr) == finished(mr.again()) == [counts(1)]


def test_a_submission_that_is_repeated_on_other_input_calls_the_functions():
    mr = cluster()
    assert output_of(mr, dl.Job(words, total)) == counts(1)
    other = dl.MapReduce(3).install({"/in/a": "x x", "/in/b": "y y"})
    mr._journal.calls[-1].do(other)
    assert finished(other) == [counts(2)]
    assert finished(mr) == finished(mr.again()) == [counts(1)]


def test_the_code_of_a_replay_submits_the_job_anew():
    mr = cluster()
    mr.submit(dl.Job(lambda name, text: [(text, 1)]), "/in/*", output="/out", format="file")
    mr.submit(dl.Job("identity"), "/copy", after=mr.jobs[0])
    mr.submit(dl.Job.modelled(2, 1, "1kB"))
    outputs, scope = finished(mr), {}
    exec(mr._run_record().replay, scope)
    assert scope["cluster"].fingerprint == mr.fingerprint and finished(scope["cluster"]) == outputs


# -- loaded clusters --------------------------------------------------------------------------------------


def test_a_loaded_cluster_and_its_forks_call_the_functions_once():
    recorded, mr = Recorded(), cluster()
    mr.submit(recorded.job, "/in/*", "/out")
    once, loaded = list(recorded.calls), dl.load(mr.save())
    recorded.calls.clear()
    for copy in (loaded.fork(seed=1), loaded.fork(seed=2), loaded):
        assert finished(copy) == [counts(1)]
    assert recorded.calls == once


def test_a_loaded_job_is_refused_while_its_functions_give_another_output(dependency):
    read, write = dependency
    mr = cluster()
    write(1)
    output_of(mr, dl.Job(lambda offset, line: [(line, read())]))
    loaded = dl.load(mr.save())
    write(2)
    with pytest.raises(dl.ParameterError, match="its output is different now"):
        finished(loaded)
    write(1)
    assert finished(loaded) == [counts(1)]


def test_a_nondeterministic_job_keeps_its_output_in_a_saved_fork_with_another_seed():
    mr = cluster()
    mr.submit(dl.Job(lambda offset, line: [(line, random.random())], deterministic=False), "/in/*", "/out")
    fork = mr.fork(seed=9)
    outputs = finished(fork)
    assert finished(dl.load(fork.save())) == outputs
