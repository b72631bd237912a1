"""Word counts of Python's manual on a cluster beside the same in this process, and the sort of 2004: ``make bench``.

Nothing here asserts a time.
"""

from pydoc_data.topics import topics

import pytest

import distlab as dl

MANUAL = {f"/manual/{name}": text for name, text in topics.items()}


def words(at, line):
    for word in line.split():
        yield word, 1


def total(word, ones):
    return sum(ones)


def run(seed, job, faults=()):
    # A coordinator that crashes goes on, too: else half of the jobs would end early, and look fast.
    mr = dl.MapReduce(nodes=8, seed=seed, trace="off", checkpoint="5s" if faults else None).install(MANUAL)
    if faults:
        mr.nemesis(*faults, until="8s")
    done = mr.submit(job, "/manual/*", "/counts")
    assert mr.run_until(done, timeout="1h")
    assert done.output is not None
    return done.output


def test_word_count_in_this_process(benchmark):
    benchmark(dl.Job(words, total, reduces=4).local, MANUAL, format="file")


def test_word_count_on_a_cluster(benchmark):
    """Functions are called again in each round: each has another constant."""
    rounds = iter(range(10**6))

    def fresh():
        code = (
            f"def words(at, line):\n    number = {next(rounds)}\n    for word in line.split():\n        yield word, 1\n"
        )
        scope = {}
        exec(code, scope)
        return (0, dl.Job(scope["words"], total, reduces=4, format="file")), {}

    benchmark.pedantic(run, setup=fresh, rounds=10)


def test_word_count_with_faults(benchmark, rate):
    """A thousand seeds, one after the other; functions are called for the first only."""
    job, seeds = dl.Job(words, total, reduces=4, format="file"), iter(range(10**6))
    expected = run(0, job)

    def once():
        assert run(next(seeds), job, ("crash", "pause", "lossy")) == expected

    benchmark.pedantic(once, rounds=1_000)
    rate(1, "runs a second", of="mean")


def sort(share, backups=True, killed=0):
    mr = dl.MapReduce(**dl.mapreduce.OSDI04.scaled(share), trace="off")
    job = mr.submit(dl.Job.modelled(round(15_000 * share), round(4_000 * share), "64MiB", 1.125, backups=backups))
    for victim in mr.machines[3 : 3 + 7 * killed : 7]:
        mr.at("300s").crash(victim, lose_unsynced=False).at("300.1s").recover(victim)
    assert mr.run_until(job, timeout="2h")
    return job.latency


@pytest.mark.parametrize("share", [0.1, 1.0])
def test_sort(benchmark, share):
    """Ten billion records on 1,700 machines, or a tenth of that. Published: 891 s."""
    seconds = benchmark.pedantic(sort, (share,), rounds=3 if share < 1 else 1)
    assert seconds == pytest.approx(891, rel=0.1)


@pytest.mark.parametrize(("options", "published"), [({"backups": False}, 1_283), ({"killed": 200}, 933)])
def test_sort_without_backups_and_with_crashes(benchmark, options, published):
    """The same on all 1,700 machines: without backups, and with 200 processes killed after 300 s."""
    seconds = benchmark.pedantic(sort, (1.0,), options, rounds=1)
    assert seconds == pytest.approx(published, rel=0.1)
