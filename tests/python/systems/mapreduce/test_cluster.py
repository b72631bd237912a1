"""MapReduce on a cluster gives the same results as a local run, also under faults."""

import random
from typing import Any

import numpy as np
import pytest

import distlab as dl
from support.jobs import CASES, as_json, compare, job_of, total, words

HURRIED = {"heartbeat": "0.2s", "launch": "50ms", "record": "10ms", "timeout": "0.1s", "lease": "3s"}
BOOKS = {f"/in/{number}": f"it is the {number} of {number % 3} that counts\n" * 3 for number in range(12)}


def cluster(seed: int = 0, **options: Any) -> dl.MapReduce:
    return dl.MapReduce(**{"nodes": 6, "seed": seed, **HURRIED, **options})


def submitted(mr: dl.MapReduce, case: dict[str, Any]) -> list[dl.JobOp]:
    """Submit all rounds of a case as a chain of jobs."""
    jobs: list[dl.JobOp] = []
    for number, stage in enumerate(case["rounds"]):
        job = job_of(stage, stage.get("skip", False))
        if jobs:
            jobs.append(mr.submit(job, f"/out{number}", after=jobs[-1]))
        elif isinstance(case["input"], dict):
            mr.install({f"/in/{name}": text for name, text in case["input"].items()})
            jobs.append(mr.submit(job, "/in/*", "/out0", format=case["format"]))
        else:
            jobs.append(mr.submit(job, case["input"], "/out0"))
    return jobs


def size_of(case: dict[str, Any]) -> dict[str, Any]:
    size = case.get("chunk_size", "64MiB")
    return {"chunk_size": size, "block_size": min(size, 16) if isinstance(size, int) else "64KiB"}


def test_mapreduce_cases_on_a_cluster():
    for case in CASES["jobs"]:
        mr = cluster(**size_of(case), check_invariants=True)
        jobs = submitted(mr, case)
        assert mr.run_until(jobs[-1], timeout="1h"), case["name"]
        for job, expected in zip(jobs, case["expect"], strict=True):
            compare(case, job, {name: it for name, it in expected.items() if name != "intermediate"})
            assert (job.output, job.counters) == (job.local().output, job.local().counters)


@pytest.mark.thorough
def test_cases_under_random_faults():
    for seed in range(66):
        case = CASES["jobs"][seed % len(CASES["jobs"])]
        mr = cluster(seed, **size_of(case), check_invariants=True, checkpoint="0.5s")
        mr.nemesis("crash", "pause", "lossy", "partition", "duplicates", until="8s", most_down=3)
        jobs = submitted(mr, case)
        assert mr.run_until(jobs[-1], timeout="1h"), (case["name"], seed, jobs)
        for job, expected in zip(jobs, case["expect"], strict=True):
            found = {"partitions": job.output, "counters": job.counters}
            assert as_json(found) == {name: expected[name] for name in found}, (case["name"], seed)


def test_the_output_is_in_files():
    mr = cluster(3).install(BOOKS)
    job = mr.submit(dl.Job(words, total, reduces=3), "/in/*", "/out")
    assert job.output is None
    assert job.counters is None
    assert mr.run_until(job)
    assert [it for it in mr.files if it.startswith("/out")] == [f"/out/part-0000{it}" for it in range(3)]
    user = mr.client("ann")
    for number, part in enumerate(job.output):
        op = user.read(f"/out/part-0000{number}", 0, 10_000)
        assert mr.run_until(op)
        assert op.result.decode() == "".join(f'["{word}", {count}]\n' for word, count in part)
    # The output files can also be passed to another job by path.
    again = mr.submit(dl.Job("identity"), "/out/*", "/again")
    assert mr.run_until(again)
    assert again.output == [sorted(pair for part in job.output for pair in part)]


def test_patterns_stay_in_their_directory():
    mr = cluster().install({"/a": "x", "/b": "y", "/in/c": "z", "/in/deep/d": "q"})
    found = {"/*": "xy", "/in": "z", "/in/*": "z", "/*/c": "z", "/[ab]": "xy", "/in/*/*": "q"}
    for number, (pattern, expected) in enumerate(found.items()):
        job = mr.submit(dl.Job("word_count"), pattern, f"/out{number}")
        assert mr.run_until(job)
        assert "".join(word for word, _ in job.output[0]) == expected, pattern


def test_functions_are_called_once_per_submission():
    calls = []

    def noted(at, line):
        calls.append(at)
        return words(at, line)

    for seed in range(12):
        mr = cluster(seed).install(BOOKS)
        job = mr.submit(dl.Job(noted, lambda word, ones: sum(ones)), "/in/*", "/out")
        mr.at("0.4s").crash(mr.machines[seed % 6])
        fork = mr.fork(seed=99)
        assert mr.run_until(job)
        assert fork.run_until(job)
        assert fork.jobs[-1].output == job.output
    assert len(calls) == 12 * (36 + 3), "three lines in each file, and one file again to check for determinism"


def test_functions_with_different_closures_have_their_own_results():
    least, found = 1, []
    for least in (1, 2):

        def long(at, line):
            return [(word, 1) for word in line.split() if len(word) > least]  # noqa: B023

        mr = cluster().install({"/a": "a bb ccc"})
        job = mr.submit(dl.Job(long), "/a", "/out")
        assert mr.run_until(job)
        found.append([word for word, _ in job.output[0]])
    assert found == [["bb", "ccc"], ["ccc"]]


def test_random_numbers_depend_on_the_attempt():
    """As the MapReduce paper warns, two reduce tasks may get their input from different executions of a map task."""

    def drawn(at, line):
        number = random.random()
        return [(key, number) for key in ("a", "b")]

    job = dl.Job(drawn, lambda key, values: values, reduces=2, partition={"a": 0, "b": 1}, deterministic=False)
    differ = 0
    for seed in range(20):
        mr = cluster(seed).install(BOOKS)
        run = mr.submit(job, "/in/*", "/out")
        for time in (0.4, 0.7, 1.0):
            victim = mr.machines[(seed + int(time * 10)) % 6]
            mr.at(time).crash(victim).at(time + 0.1).recover(victim)
        assert mr.run_until(run, timeout="1h")
        ((_, first),), ((_, second),) = run.output
        assert len(first) == len(second) == 36
        differ += first != second
    assert 0 < differ < 20


def test_failed_attempts_are_retried():
    """As in a local run, a failed attempt is retried. It appears in the task table, and takes simulated time."""

    def flaky(at, line):
        if random.random() < 0.4:
            raise OSError("flaky")
        return [(word, 1) for word in line.split()]

    failed = 0
    for seed in range(10):
        mr = cluster(seed).install({f"/in/{number}": f"a b {number}" for number in range(8)})
        job = mr.submit(dl.Job(flaky, total, deterministic=False, tries=20), "/in/*", "/out")
        assert mr.run_until(job, timeout="1h")
        assert dict(job.output[0])["a"] == 8
        assert job.counters["map_input_records"] == 8
        failed += job.tasks["how"].count("failed")
        numbers = [it for it, how in zip(job.tasks["attempt"], job.tasks["how"], strict=True) if how == "failed"]
        assert max(numbers, default=1) <= 20
    assert failed > 20
    with pytest.raises(OSError, match="flaky"):
        for seed in range(20):
            cluster(seed).install({"/a": "a"}).submit(dl.Job(flaky, deterministic=False, tries=1), "/a", "/out")


def test_every_attempt_is_a_row():
    mr = cluster(1).install(BOOKS)
    job = mr.submit(dl.Job("word_count", reduces=2, backups=False), "/in/*", "/out")
    mr.run_for("0.6s")
    assert "running" in job.tasks["how"]
    victim = next(node for node, how in zip(job.tasks["node"], job.tasks["how"], strict=True) if how == "done")
    had = sum(it == victim and how == "done" for it, how in zip(job.tasks["node"], job.tasks["how"], strict=True))
    assert mr.crash(victim).run_until(job)
    kinds = [kind for kind, how in zip(job.tasks["kind"], job.tasks["how"], strict=True) if how in ("done", "undone")]
    assert kinds.count("map") == 12 + had
    assert sum(job.bytes_read.values()) >= sum(map(len, BOOKS.values()))
    rates = job.rates()
    assert rates["input"].sum() >= sum(map(len, BOOKS.values()))


def test_a_saved_cluster_names_its_functions():
    mr = cluster(1).install(BOOKS)
    job = mr.submit(dl.Job(words, total, reduces=2), "/in/*", "/out")
    again = dl.load(mr.run_for("0.5s").save(), nodes=[words, total])
    assert isinstance(again, dl.MapReduce)
    assert mr.run_until(job)
    assert again.run_until(again.jobs[0])
    assert (again.jobs[0].output, again.fingerprint) == (job.output, mr.fingerprint)


def test_a_coordinator_that_crashes_fails_its_jobs():
    mr = cluster(1).install(BOOKS)
    job = mr.submit(dl.Job("word_count"), "/in/*", "/out")
    mr.at("0.5s").crash("coordinator").at("0.7s").recover("coordinator")
    assert mr.run_until(job)
    assert (job.status, job.reason, job.output) == ("fail", "forgotten", None)
    with pytest.raises(dl.ParameterError, match="forgotten"):
        job.tasks  # noqa: B018


def refusals() -> list[Any]:
    job = dl.Job("word_count")
    model = dl.Job.modelled(4, 2, "1MB")
    return [
        (lambda mr: mr.submit(words, "/a", "/out"), dl.ParameterTypeError, "job: expected a distlab.Job"),
        (lambda mr: mr.submit(job, "/b", "/out"), dl.ParameterError, "input: .*'/b'"),
        (lambda mr: mr.submit(job, "/b*", "/out"), dl.ParameterError, "input"),
        (lambda mr: mr.submit(job, "a", "/out"), dl.ParameterError, "input: expected an absolute path"),
        (lambda mr: mr.submit(job, None, "/out"), dl.ParameterError, "input"),
        (lambda mr: mr.submit(job, "/a", "/a"), dl.ParameterError, "output: .*does not exist yet"),
        (lambda mr: mr.submit(job, "/a", "/x/out"), dl.ParameterError, "output: .*/x does not"),
        (lambda mr: mr.submit(job, "/a"), dl.ParameterTypeError, "output"),
        (lambda mr: mr.submit(job, "/a", "/out", after=3), dl.ParameterTypeError, "after"),
        (lambda mr: mr.submit(job, "/a", "/out", format="csv"), dl.ParameterError, "format"),
        (lambda mr: mr.submit(model, "/a", "/out"), dl.ParameterError, "without data"),
        (lambda mr: mr.submit(dl.Job(lambda at, line: 1 // 0), "/a", "/out"), ZeroDivisionError, "division"),
        (lambda mr: dl.MapReduce(0), dl.ParameterError, "nodes"),
        (lambda mr: dl.MapReduce(3, slow_disks=1), dl.ParameterError, "slow_disks"),
        (lambda mr: dl.MapReduce(3, disk=dl.Disk(), disk_speed=3), dl.ParameterError, "disk"),
        (lambda mr: dl.MapReduce(3, mutant="x"), dl.ParameterError, "mutant"),
        (lambda mr: dl.MapReduce(3, launch=-1), dl.ParameterError, "launch"),
        (lambda mr: dl.mapreduce.OSDI04.scaled(0), dl.ParameterError, "share"),
        (lambda mr: dl.Job.modelled(-1, 2, "1MB"), dl.ParameterError, "maps"),
        (lambda mr: dl.Job("sort"), dl.ParameterError, "map: .*word_count"),
        (lambda mr: model.local({"a": ""}), dl.ParameterError, "not one from Job.modelled"),
    ]


@pytest.mark.parametrize("number", range(len(refusals())))
def test_invalid_submissions_are_rejected(number):
    call, kind, text = refusals()[number]
    mr = cluster().install({"/a": "text"})
    before = mr.fingerprint
    with pytest.raises(kind, match=text):
        call(mr)
    assert (mr.fingerprint, mr.jobs) == (before, [])


# -- real text --------------------------------------------------------------------------------------------


def manual() -> dict[str, str]:
    """Python's own manual, by topic."""
    from pydoc_data.topics import topics

    return {f"/manual/{name}": text for name, text in topics.items()}


@pytest.mark.thorough
def test_words_of_a_manual_are_counted_and_indexed():
    from collections import Counter

    files = manual()
    mr = cluster(7, chunk_size="64KiB").install(files)
    counts = mr.submit(dl.Job("word_count", reduces=5), "/manual/*", "/counts")
    index = mr.submit(dl.Job("inverted_index", reduces=3), "/manual/*", "/index")
    mr.at("1s").crash("m2").at("2s").crash("m4")
    assert mr.run_until(index, timeout="1h")
    assert mr.run_until(counts, timeout="1h")
    expected = Counter(word for text in files.values() for word in text.split())
    assert dict(pair for part in counts.output for pair in part) == expected
    python = mr.submit(dl.Job(words, total, reduces=5), "/manual/*", "/again")
    assert mr.run_until(python, timeout="1h")
    assert (python.output, python.counters) == (counts.output, counts.counters)
    where: dict[str, set[str]] = {}
    for path, text in files.items():
        for word in text.split():
            where.setdefault(word, set()).add(path.rpartition("/")[2])
    assert dict(pair for part in index.output for pair in part) == {word: sorted(it) for word, it in where.items()}


def test_two_tables_are_joined():
    """Join Python's keywords with the lengths of the help topics that explain them, by topic name."""
    from pydoc import Helper

    explained = {word: it if isinstance(it, str) else it[0] for word, it in Helper.keywords.items()}
    sizes = {path.rpartition("/")[2]: len(text) for path, text in manual().items()}

    def tagged(name, record):
        table, value = record
        yield name, [table, value]

    def joined(name, records):
        size = next((value for table, value in records if table == "size"), None)
        for table, word in records:
            if table == "word" and size is not None:
                yield word, size

    rows = [(name, ["word", word]) for word, name in explained.items()]
    rows += [(name, ["size", size]) for name, size in sizes.items()]
    mr = cluster(3)
    job = mr.submit(dl.Job(tagged, joined, reduces=4), rows, "/joined")
    mr.at("0.5s").crash("m1")
    assert mr.run_until(job, timeout="1h")
    found = dict(pair for part in job.output for pair in part)
    assert found == {word: sizes[name] for word, name in explained.items() if name in sizes}
    assert len(found) > 10


# -- data locality ----------------------------------------------------------------------------------------


def test_map_tasks_run_where_their_input_is_and_then_in_its_rack():
    """All input is on two machines in two of four racks. The other machines of those racks prefer rack-local input."""
    for seed in range(5):
        mr = dl.MapReduce(12, seed=seed, replicas=1, racks=4).install({f"/in/{at}": "x y\n" for at in range(240)})
        places = {path: mr.chunks(path)[0].replicas[0] for path in mr.files}
        paths = [path for path, place in places.items() if place in ("m0", "m1")]
        job = mr.submit(dl.Job("word_count", backups=False), paths, "/out")
        mr.run_for("2.5s")
        tasks, seen = job.tasks, set()
        for task, node in zip(tasks["task"], tasks["node"], strict=True):
            near = {"m0": ["m0"], "m1": ["m1"], "m4": ["m0"], "m8": ["m0"], "m5": ["m1"], "m9": ["m1"]}
            if node in near:
                assert places[paths[task]] in near[node], (seed, node)
                seen.add(node)
        assert len(seen) == 6
        assert mr.run_until(job, timeout="1h")
        read = job.bytes_read
        assert min(read.values()) > 0
        assert sum(read.values()) == 4 * len(paths)


@pytest.mark.slow
def test_local_input_does_not_cross_the_network():
    times = []
    for backbone in (None, "1MB"):
        mr = dl.MapReduce(1, seed=1, backbone=backbone).install({"/big": b"a line of text\n" * 2_000_000})
        job = mr.submit(dl.Job(lambda at, line: [], format="file"), "/big", "/out")
        assert mr.run_until(job, timeout="1h")
        assert job.bytes_read == {"same machine": 30_000_000, "same rack": 0, "elsewhere": 0}
        times.append(job.latency)
    assert times[1] < times[0] + 1, "30 s for 30 MB"


# -- jobs without data ------------------------------------------------------------------------------------


@pytest.mark.slow
def test_exponential_tasks_end_by_the_harmonic_law():
    """The last of k tasks ends after H_k / mu, or after half of that if each task runs twice in parallel."""
    k, mean = 12, 100.0
    law = mean * sum(1 / it for it in range(1, k + 1))
    for backups, expected in ((False, law), (1.0, law / 2)):
        ends = []
        for seed in range(60):
            delays = np.random.default_rng(seed).exponential(mean, 2 * k)
            options = {"nodes": 2 * k, "launch": 0, "record": 0, "heartbeat": "0.5s", "seed": seed}
            mr = dl.MapReduce(**options, trace="off")
            job = mr.submit(dl.Job.modelled(k, 1, "1kB", 0.0, backups=backups, delays=delays))
            assert mr.run_until(job, timeout="2h")
            tasks = job.tasks
            maps = [end for kind, end in zip(tasks["kind"], tasks["end"], strict=True) if kind == "map"]
            ends.append(max(maps) - job.invoked)
        error = np.std(ends) / np.sqrt(len(ends))
        assert abs(np.mean(ends) - expected) < 4 * error + 1, (backups, np.mean(ends), expected)


def sort(seed: int = 0, backups: bool = True, killed: int = 0) -> dl.JobOp:
    """Run the sort of Dean and Ghemawat (2004), sections 5.3 to 5.5, with a tenth of the data and machines."""
    mr = dl.MapReduce(**dl.mapreduce.OSDI04.scaled(0.1), trace="off", seed=seed)
    job = mr.submit(dl.Job.modelled(1_500, 400, "64MiB", 1.125, backups=backups))
    for victim in mr.machines[3 : 3 + 7 * killed : 7]:
        mr.at("300s").crash(victim, lose_unsynced=False).at("300.1s").recover(victim)
    assert mr.run_until(job, timeout="2h")
    return job


@pytest.mark.slow
def test_a_tenth_of_the_published_sort():
    """The paper measured 891 s, and 1,283 s without backups. Three percent of the tasks get a backup."""
    normal, alone = sort(), sort(backups=False)
    assert normal.latency == pytest.approx(891, rel=0.1)
    assert alone.latency / normal.latency == pytest.approx(1283 / 891, abs=0.1)
    again = normal.tasks["kind"].count("reduce") - 400
    assert 0 < again <= 0.04 * 400, "backups repeat a few per cent of the reduce tasks"
    # In figure 3, nearly all input is read by 135 s and the rest by 205 s, and output is written from 250 s on.
    maps = [end for kind, end in zip(normal.tasks["kind"], normal.tasks["end"], strict=True) if kind == "map"]
    assert np.nanquantile(maps, 0.97) == pytest.approx(117, rel=0.1)
    assert 117 < np.nanmax(maps) < 210
    rates = normal.rates("10s")
    assert 200 < rates["time"][rates["output"] > 0].min() < 270


@pytest.mark.slow
def test_a_tenth_of_the_published_sort_with_crashes():
    """The paper measured 933 s instead of 891 with 200 of 1,746 workers killed. Backups avoid slow machines."""
    ratios = []
    for seed in range(4):
        killed = sort(seed, killed=20)
        ratios.append(killed.latency / sort(seed).latency)
        slow = {f"m{(2 * place + 1) * 170 // 10}" for place in range(5)}
        tasks = killed.tasks
        rows = list(zip(tasks["kind"], tasks["task"], tasks["node"], tasks["backup"], strict=True))
        for kind, task, _, _ in (it for it in rows if it[3] and it[2] in slow):
            assert not any(it[:2] == (kind, task) and it[2] in slow and not it[3] for it in rows), (seed, kind, task)
    assert np.mean(ratios) == pytest.approx(933 / 891, abs=0.03), ratios
    assert max(ratios) < 1.2, ratios


def test_a_tenth_of_the_published_grep():
    """Section 5.2: a peak above 30 GB/s with 1,764 workers; all input is read after 80 s; 150 s in total."""
    mr = dl.MapReduce(**dl.mapreduce.OSDI04.scaled(0.1), trace="off")
    job = mr.submit(dl.Job.modelled(1_500, 1, "64MiB", 0.00001))
    assert mr.run_until(job, timeout="2h")
    rates = job.rates("5s")
    peak = rates["input"].max() / (170 * 18 * 2**20)
    assert 0.85 < peak <= 1.2, peak
    busy = rates["time"][rates["input"] > 0.05 * rates["input"].max()]
    assert 60 < busy.max() < 90
    assert job.latency == pytest.approx(150, rel=0.1), "with about a minute of startup"
