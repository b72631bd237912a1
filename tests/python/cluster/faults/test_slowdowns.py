"""A slowdown and its repair change the speed of work that is already queued, at a processor and at a disk."""

import random

import pytest

import distlab as dl
from support.tiers import scaled

STEP = 1e-4


class Worker(dl.Node):
    def on_start(self, cx):
        self.ends = []

    def on_call(self, cx, op, request):
        verb, number = request
        if verb == "slow":
            self.on_timer(cx, number)
        else:
            cx.work(number, disk=100)

    def on_timer(self, cx, number):
        self.ends.append((number, cx.now))


def worker(verb):
    """Return a cluster in which each job takes 0.1 s at the resource that the fault slows down."""
    options = {"service": "100ms"} if verb == "slow" else {"disk": dl.Disk(speed=1000)}
    return dl.Cluster.of({"a": Worker()}, **options)


def submit(cluster, verb, numbers):
    for number in numbers:
        cluster.call("a", (verb, number))


def ends(cluster):
    numbers, times = zip(*cluster.run_for("1000s").node("a").ends, strict=True)
    assert list(numbers) == sorted(numbers)
    return list(times)


def test_a_backlog_drains_at_full_speed_after_the_repair_also_when_saved():
    for verb in ("slow", "disk_slow"):
        cluster = getattr(worker(verb), verb)("a", factor=100, duration="5s")
        submit(cluster, verb, range(3))
        loaded = dl.load(cluster.run_for("1s").save(), nodes=[Worker])
        assert ends(cluster) == ends(loaded) == pytest.approx([5.05, 5.15, 5.25])


def test_an_input_at_the_instant_of_the_repair_does_not_overtake_the_backlog():
    cluster = dl.Cluster.of({"a": Worker()}, hardware="ideal").slow("a", extra="10s")
    submit(cluster, "slow", range(3))
    submit(cluster.run_for("1s").slow("a"), "slow", [3])
    assert ends(cluster) == pytest.approx([1] * 4)


@pytest.mark.parametrize("jobs", [0, 2])
def test_a_sync_in_the_queue_of_a_disk_speeds_up_after_the_repair(jobs):
    class Writer(Worker):
        def on_call(self, cx, op, request):
            for number in range(jobs):
                cx.work(number, disk=100)
            cx.write(request)
            cx.reply(op, "done")

    cluster = dl.Cluster.of({"a": Writer()}, disk=dl.Disk(sync="100ms", speed=1000))
    cluster.run_until(cluster.disk_slow("a", factor=100, duration="5s").call("a", 1))
    assert cluster.now == pytest.approx(5.05 + jobs / 10)


@pytest.mark.parametrize("verb", ["slow", "disk_slow"])
def test_the_ends_of_jobs_agree_with_a_queue_that_advances_in_small_steps(verb):
    for seed in range(scaled(5, 200)):
        rng, cluster = random.Random(seed), worker(verb)
        submitted, done, expected = 0, 0.0, []
        for phase in range(8):
            factor, extra, count = rng.uniform(0.5, 4), rng.choice([0.0, 0.05]), rng.randrange(1, 5)
            getattr(cluster, verb)("a", factor=factor, extra=f"{extra}s")
            submit(cluster, verb, range(submitted, submitted + count))
            submitted += count
            cluster.run_for("500ms")
            for step in range(5000 if phase < 7 else 200_000):
                if done == submitted:
                    break
                done = min(submitted, done + STEP / (0.1 * factor + extra))
                if int(done) > len(expected):
                    expected.append(phase / 2 + step * STEP)
        assert ends(cluster) == pytest.approx(expected, abs=3 * STEP), seed
