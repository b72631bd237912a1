"""A swarm of Python nodes uses worker processes only where a program cannot tell the difference."""

import os
import pickle
import sys
import warnings
from unittest import mock

import numpy as np
import pytest

import distlab as dl
from distlab.cluster.faults.watching import watching
from distlab.experiments.swarms import _placement
from support.platforms import about, needs_threads
from support.scripts import run_script
from support.tiers import slow

pytestmark = needs_threads

RUNS, RARE = 12, 8

PROGRAM = """
import abc, collections, copy, dataclasses, enum, functools, hashlib, heapq, io, itertools, json, logging, math, os
import pathlib, queue, random, re, sys, threading, time, types, typing, warnings
from unittest import mock
import numpy as np
import distlab as dl

{definitions}

class Register(dl.Node):
    def on_start(self, cx):
        self.time, self.queue, self.data = 0, [], cx.disk or dict()

    def on_call(self, cx, op, call):
        if call[0] == "write":
            self.data[call[1]] = call[2]
        cx.write(self.data)
        cx.reply(op, self.data.get(call[1]) if call[0] == "read" else None)

def make(seed):
    cluster = dl.Cluster.of([Register()], seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load=dict(rate=20))
    return cluster

def act(cluster=None):
    {statement}

def check(cluster):
    if cluster.seed == 8:
        act(cluster)
"""

forks = about("os.fork")


class Lab:
    """Runs swarms that use workers from their third seed on, and records the seeds that workers have made."""

    def __init__(self, monkeypatch, folder):
        self.monkeypatch, self.folder, self.in_workers = monkeypatch, folder, []
        tallies_of, require_unpatched = _placement.tallies_of, _placement.require_unpatched

        def record(search, runs, *arguments, **options):
            self.in_workers += runs
            return tallies_of(search, runs, *arguments, **options)

        def require_no_other_patch():
            with mock.patch.multiple(_placement, tallies_of=None, require_unpatched=None):
                require_unpatched()

        settings = {"WORKER_EVENTS": 0, "WORKER_SECONDS": -1, "cores": (2).__int__, "CAN_FORK": hasattr(os, "fork")}
        for name, value in (settings | {"tallies_of": record, "require_unpatched": require_no_other_patch}).items():
            monkeypatch.setattr(_placement, name, value)
        monkeypatch.syspath_prepend(folder)
        monkeypatch.chdir(folder)

    def load(self, definitions="", statement="pass"):
        (self.folder / "user_program.py").write_text(PROGRAM.format(definitions=definitions, statement=statement))
        (self.folder / "user_stats.py").write_text("count = 0\nseen = []")
        return __import__("user_program")

    def swarm(self, program, runs=RUNS, **options):
        return dl.swarm(**{"make": program.make, "check": program.check} | options, runs=runs, until="1s")


@pytest.fixture
def lab(monkeypatch, tmp_path):
    yield Lab(monkeypatch, tmp_path)
    for name in ("user_program", "user_stats"):
        sys.modules.pop(name, None)


EFFECTS = {
    "list": ("seen = []", "seen.append(cluster.seed)", "seen == [8]"),
    "global": ("count = 0", "global count; count += 1", "count == 1"),
    "new global": ("", "global last; last = cluster", "last.seed == 8"),
    "class attribute": ("", "Register.hits = 1", "Register.hits == 1"),
    "function attribute": ("", "act.hits = 1", "act.hits == 1"),
    "nested": ("stats = {'a': [set()]}", "stats['a'][0].add(1)", "stats == {'a': [{1}]}"),
    "default": ("def add(seen=[]): seen.append(1); return seen", "add()", "add() == [1, 1]"),
    "bound method": ("seen = []; add = seen.append", "add(1)", "seen == [1]"),
    "defaultdict": ("seen = collections.defaultdict(list)", "seen[1]", "1 in seen"),
    "slots": ("class Box: __slots__ = ('n',)\nbox = Box()", "box.n = 1", "box.n == 1"),
    "count": ("ids = itertools.count()", "next(ids)", "next(ids) == 1"),
    "iterator": ("ids = iter([0, 1])", "next(ids)", "next(ids) == 1"),
    "generator": ("ids = (n for n in range(3))", "next(ids)", "next(ids) == 1"),
    "array": ("hits = np.zeros(2)", "hits[1] += 1", "hits[1] == 1"),
    "bytearray": ("hits = bytearray(1)", "hits[0] += 1", "hits[0] == 1"),
    "digest": ("digest = hashlib.md5()", "digest.update(b'a')", "digest.digest() == hashlib.md5(b'a').digest()"),
    "own generator": ("rng = random.Random(1)", "rng.random()", "rng.random() != random.Random(1).random()"),
    "global generator": ("random.seed(1)", "random.random()", "random.random() != random.Random(1).random()"),
    "numpy generator": ("np.random.seed(1)", "np.random.rand()", "np.random.rand() > 0.7"),
    "queue": ("seen = queue.Queue()", "seen.put(1)", "seen.qsize() == 1"),
    "event": ("seen = threading.Event()", "seen.set()", "seen.is_set()"),
    "buffer": ("out = io.StringIO()", "print(1, file=out)", "out.getvalue() == '1\\n'"),
    "mock": ("spy = mock.Mock()", "spy(1)", "spy.call_count == 1"),
    "cached list": ("@functools.cache\ndef seen(): return []\nseen()", "seen().append(1)", "seen() == [1]"),
    "globals": ("", "globals()['hit'] = 1", "hit == 1"),
    "module": ("import user_stats", "user_stats.count += 1", "user_stats.count == 1"),
    "getattr": ("import user_stats", "getattr(user_stats, 'se' + 'en').append(1)", "user_stats.seen == [1]"),
    "late import": ("", "from user_stats import seen; seen.append(1)", "sys.modules['user_stats'].seen == [1]"),
    "environment": ("", "os.environ['HIT'] = '1'", "os.environ.pop('HIT') == '1'"),
    "file": ("", "with open('out', 'a') as file: file.write('1')", "pathlib.Path('out').read_text() == '1'"),
    "save": ("", "cluster.save('out')", "os.path.exists('out')"),
    "print": ("", "print('rare')", "output == 'rare\\n'"),
    "caught print": ("", "try: print('rare')\n    except BaseException: pass", "output == 'rare\\n'"),
    "descriptor": ("", "os.write(1, b'rare')", "output == 'rare'"),
    "log": ("log = logging.getLogger('user')", "log.warning('rare')", "logged == ['rare']"),
    "warning": ("", "np.log(np.zeros(1))", "len(warned) == 1"),
}


@pytest.mark.thorough
@forks
@pytest.mark.parametrize("name", EFFECTS)
def test_a_side_effect_of_a_rare_seed_happens_once_in_the_caller(name, lab, capfd, caplog):
    *code, expected = EFFECTS[name]
    program = lab.load(*code)
    with warnings.catch_warnings(record=True, action="always") as warned:
        found = lab.swarm(program)
    assert eval(
        expected, vars(program), {"output": capfd.readouterr().out, "logged": caplog.messages, "warned": warned}
    )
    assert (found.runs, found.ok) == (RUNS, True) and RARE not in lab.in_workers
    assert "one core, because your code" in str(found) and "executor=" in str(found)


HARMLESS = {
    "nothing": ("", "assert cluster.history.check('linearizable').ok"),
    "constants": (
        "TABLE = {'a': [1.5, {'x', 'y'}]}; IDS = range(3); NONE = object()",
        "copy.deepcopy(TABLE), IDS, NONE",
    ),
    "dataclass": (
        "@dataclasses.dataclass(frozen=True)\nclass M:\n  to: list = dataclasses.field(default_factory=list)",
        "repr(dataclasses.replace(M()))",
    ),
    "named tuple": ("class M(typing.NamedTuple):\n  term: int", "M(1)._replace(term=2)"),
    "enum": ("class Role(enum.Enum):\n  A = enum.auto()\nclass Kind(enum.IntEnum):\n  B = 1", "Role.A.name, Kind(1)"),
    "abstract": ("class B(abc.ABC, typing.Generic[typing.AnyStr]):\n  @property\n  def n(self): return 1", "B().n"),
    "unused print": ("DEBUG = False", "DEBUG and print(1)"),
    "silent logger": ("log = logging.getLogger('user')", "log.debug('rare')"),
    "seeded generators": ("", "random.Random(1).random(), np.random.default_rng(1).random()"),
    "numpy": ("WEIGHTS = np.ones(3)", "np.percentile(np.sqrt(WEIGHTS), 50), np.array([1]).mean()"),
    "libraries": ("WORD = re.compile('a')", "WORD.match(json.dumps(math.pi)), hashlib.sha256(b''), heapq.heapify([])"),
    "settings": ("NET = dl.Network(latency=('1ms', '5ms')); DISK = dl.Disk(sync='1ms')", "NET, DISK"),
    "cache": ("@functools.cache\ndef quorum(n): return n // 2 + 1\nquorum(3)", "quorum(3)"),
    "module": ("import user_stats", "user_stats.count"),
}


@pytest.mark.thorough
@pytest.mark.parametrize("start", [pytest.param("fork", marks=forks), slow("spawn")])
@pytest.mark.parametrize("name", HARMLESS)
def test_code_without_side_effects_runs_in_workers(name, start, lab):
    lab.monkeypatch.setattr(_placement, "CAN_FORK", start == "fork")
    found = lab.swarm(lab.load(*HARMLESS[name]))
    assert "one core" not in str(found) and found.ok and lab.in_workers == list(range(2, RUNS))


@pytest.mark.thorough
@forks
@pytest.mark.parametrize("max_failures", [None, 2])
def test_the_result_does_not_depend_on_the_number_of_workers(max_failures, lab):
    program, found = lab.load("def fails(cluster): return cluster.seed % 4 != 3"), []
    for cores in (1, 2, 5):
        lab.monkeypatch.setattr(_placement, "cores", cores.__int__)
        found.append(lab.swarm(program, check=program.fails, max_failures=max_failures))
    assert found[0] == found[1] == found[2] and lab.in_workers.count(7) == 2
    assert str(found[0].failures[1].shrink()) == str(found[2].failures[1].shrink())


@forks
def test_a_seed_after_the_last_failure_has_no_side_effect(lab):
    program = lab.load("", "open('out', 'w').close()")
    check = program.check
    assert lab.swarm(program, check=lambda cluster: check(cluster) or cluster.seed != 7, max_failures=1).runs == 8
    assert lab.in_workers and not os.path.exists("out")


@forks
def test_an_exception_is_raised_by_the_callers_own_run(lab):
    program = lab.load("def broken(seed): return make(seed + 0 // (seed - 8))")
    with pytest.raises(ZeroDivisionError) as caught:
        lab.swarm(program, make=program.broken)
    assert lab.in_workers and caught.traceback[-1].name == "broken"


def test_the_remark_is_not_compared_or_saved(lab):
    program, seen = lab.load(), []
    found = lab.swarm(program, check=lambda cluster: seen.append(cluster.seed))
    assert seen == list(range(RUNS)) and "changes 'seen'" in str(found) and "one core" in found._repr_html_()
    loaded = pickle.loads(pickle.dumps(found))
    assert loaded == found and "one core" not in str(loaded) and str(loaded).startswith(repr(found))


def test_a_small_swarm_starts_no_worker_and_has_no_remark(lab):
    lab.monkeypatch.setattr(_placement, "WORKER_EVENTS", 10_000)
    lab.monkeypatch.setattr(_placement, "WORKER_SECONDS", 1e9)
    program = lab.load()
    assert lab.swarm(program).ok and not lab.in_workers
    assert "one core" not in str(lab.swarm(program, check=[].append))


def test_a_small_but_slow_swarm_names_the_reason_and_the_option(lab):
    lab.monkeypatch.setattr(_placement, "WORKER_EVENTS", 10**9)
    lab.monkeypatch.setattr(_placement, "WORKER_SECONDS", -1)
    rng = np.random.default_rng(1)
    text = str(lab.swarm(lab.load(), check=lambda cluster: rng.random() < 1))
    assert "random generator 'rng'" in text and "executor=" in text


def test_observers_see_every_run(lab):
    program = lab.load()
    with watching():
        assert "pytest plugin" in str(lab.swarm(program))
    with mock.patch.object(dl.Cluster, "watch", autospec=True, side_effect=dl.Cluster.watch) as spy:
        assert "Cluster.watch is patched" in str(lab.swarm(program)) and spy.call_count >= RUNS
    previous = sys.gettrace()
    sys.settrace(lambda *_: None)
    try:
        assert "debugger" in str(lab.swarm(program))
    finally:
        sys.settrace(previous)
    assert not lab.in_workers


@pytest.mark.parametrize("start", [pytest.param("fork", marks=forks), slow("spawn")])
def test_a_patched_constant_holds_in_a_rare_seed(start, lab):
    lab.monkeypatch.setattr(_placement, "CAN_FORK", start == "fork")
    program = lab.load("LIMIT = 1", "assert LIMIT == 1")
    program.LIMIT = 2
    assert [failure.seed for failure in lab.swarm(program).failures] == [RARE]


@pytest.mark.thorough
def test_a_new_process_does_not_repeat_the_output_of_an_import(lab, capfd):
    lab.monkeypatch.setattr(_placement, "CAN_FORK", False)
    assert lab.swarm(lab.load("print('imported')")).ok and "".join(capfd.readouterr()).count("imported") == 1


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("can_fork", "has_cloudpickle"), [pytest.param(True, False, marks=forks), (False, True), (False, False)]
)
def test_a_script_needs_no_guard_and_no_cloudpickle(can_fork, has_cloudpickle, tmp_path):
    script = f"""
        from distlab.experiments.swarms import _placement
        vars(_placement).update(WORKER_EVENTS=0, WORKER_SECONDS=-1, CAN_FORK={can_fork}, cores=(2).__int__)
        if not {has_cloudpickle}:
            sys.modules["cloudpickle"] = None
        os.mkdir("once")
        found = dl.swarm(make, 12, until="1s", check=check)
        assert found.ok and found.runs == 12
        assert "one core" not in str(found) if {can_fork or has_cloudpickle} else "cloudpickle" in str(found), str(found)
    """
    definitions, statements = zip(*(HARMLESS[name] for name in ("dataclass", "enum", "constants")), strict=True)
    run_script(tmp_path, PROGRAM.format(definitions="\n".join(definitions), statement="; ".join(statements)), script)
