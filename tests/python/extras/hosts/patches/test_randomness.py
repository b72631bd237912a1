"""The random numbers of hosts come from the seed, and those outside of hosts do not."""

import gc
import os
import random
import secrets
import tempfile
import uuid
from random import gauss, getrandbits, shuffle
from unittest import mock

import pytest
from numpy.random import default_rng

import distlab as dl


def shuffled():
    shuffle(items := list(range(30)))
    return items


SOURCES = {
    "random": random.random,
    "getrandbits": lambda: getrandbits(64),
    "randrange": lambda: random.randrange(2**60),
    "randbytes": lambda: random.randbytes(8),
    "shuffle": shuffled,
    "gauss": gauss,
    "seed": lambda: (random.seed(), random.random()),
    "Random": lambda: random.Random().random(),
    "SystemRandom": random.SystemRandom().random,
    "urandom": lambda: os.urandom(8),
    "secrets": secrets.token_hex,
    "uuid4": uuid.uuid4,
    "tempfile": lambda: os.path.basename(tempfile.mktemp()),
    "numpy": lambda: default_rng().random(),
} | ({"getrandom": lambda: os.getrandom(8)} if hasattr(os, "getrandom") else {})


def two_hosts(seed=1):
    return dl.Hosts({"a": None, "b": None}, seed=seed)


@pytest.mark.parametrize("draw", SOURCES.values(), ids=SOURCES)
def test_draws_depend_on_the_seed_the_host_and_the_incarnation_alone(draw):
    def draws(seed):
        draw()  # outside of hosts; gauss now has a value in its cache
        state = random.getstate()
        with two_hosts(seed) as hosts:
            drawn = [hosts.execute(it, draw) for it in "aab"] + [hosts.crash("a").recover("a").execute("a", draw)]
        assert random.getstate() == state
        return list(map(repr, drawn))

    first = draws(1)
    assert draws(1) == first and len({*first, *draws(2), repr(draw()), repr(draw())}) == 10


def test_a_host_can_seed_save_and_restore_its_own_generator():
    def use(generator):
        generator.seed("text")
        first, state = generator.gauss(), generator.getstate()
        rest = generator.gauss(), generator.randint(0, 10**9)
        generator.setstate(state)
        return first, rest, generator.gauss(), generator.random()

    with two_hosts() as hosts, two_hosts() as untouched:
        assert hosts.execute("a", use, random) == use(random.Random()) == hosts.execute("a", use, random.Random())
        assert hosts.execute("b", random.random) == untouched.execute("b", random.random)


def test_a_mock_in_the_class_reaches_the_functions_of_the_module():
    with two_hosts() as hosts, mock.patch("random.Random.random", return_value=0.25):
        assert random.uniform(0, 8) == hosts.execute("a", random.uniform, 0, 8) == 2


def test_finalizers_and_status_functions_do_not_draw_from_the_streams():
    class Cycle:
        def __del__(self):
            random.random(), os.urandom(1)

    def disturb():
        dl.here().status = lambda: {"drawn": random.random(), "id": uuid.uuid4().hex}
        cycle = Cycle()
        cycle.me = cycle
        del cycle
        gc.collect(1)

    with two_hosts() as hosts, two_hosts() as untouched:
        hosts.execute("a", disturb)
        hosts.status("a")
        for draw in random.random, uuid.uuid4:
            assert hosts.execute("a", draw) == untouched.execute("a", draw)


def test_a_temporary_name_that_a_real_file_has_does_not_change_the_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run():
        with two_hosts() as hosts:
            name, draw = hosts.execute("a", lambda: (tempfile.mkdtemp(dir=tmp_path), os.urandom(8)))
        os.mkdir(name)
        return name, draw

    names, draws = zip(*(run() for _ in range(3)), strict=True)
    assert len(set(names)) == 3 and len(set(draws)) == 1


def test_each_incarnation_has_a_process_id_of_its_own():
    def pids():
        with two_hosts() as hosts:
            return [hosts.execute(it, os.getpid) for it in "ab"] + [
                hosts.wipe("a").recover("a").execute("a", os.getpid)
            ]

    assert pids() == pids() and len({*pids(), os.getpid()}) == 4


@pytest.mark.parametrize(
    ("function", "argument"),
    [(os.urandom, -1), (os.urandom, 1.0), (getrandbits, -1), (random.random, 1), (random.seed, [])],
)
def test_bad_arguments_raise_what_they_raise_outside(function, argument):
    with pytest.raises((TypeError, ValueError)) as real:
        function(argument)
    with two_hosts() as hosts, pytest.raises(real.type):
        hosts.execute("a", function, argument)
