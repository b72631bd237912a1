"""State outside of the nodes is found wherever it is kept, and ordinary Python is not mistaken for it."""

import importlib
import sys

import pytest

import distlab as dl
from distlab.course.assignments.isolation import SharedStateError, isolated

MODULE = """
import abc, collections, dataclasses, enum, functools, itertools, logging, os, pathlib, queue, random, re, types, typing
import distlab as dl
{setup}
class Peer(dl.Node):
    table = dict()
    def on_message(self, cx, sender, msg, default=[]):
        {statement}
        if msg < 99:
            cx.send(sender, msg + 1)
"""

SHARING = [
    ("N = 0", "global N; N += 1", "peers.N"),
    ("", "global NEW; NEW = 1", "peers.NEW"),
    ("D = {'a': ([],)}", "D['a'][0].append(1)", "peers.D"),
    ("LATE = set()", "msg == 90 and LATE.add(1)", "peers.LATE"),
    ("BOX = []", "BOX.pop() if BOX else BOX.append(1)", "peers.BOX"),
    ("", "self.table[cx.id] = self", "Peer.table"),
    ("", "type(self).leader = cx.id", "Peer.leader"),
    ("", "default.append(1)", "on_message.__defaults__"),
    ("f = (lambda held: lambda: held.append(1))([])", "f()", "f.held"),
    ("def f(): pass", "f.last = msg", "f.last"),
    ("add = [].append", "add(1)", "peers.add"),
    ("class S: __slots__ = ['x']\ns = S()", "s.x = 1", "peers.s"),
    ("s = types.SimpleNamespace()", "s.x = 1", "s.x"),
    ("q = queue.Queue()", "q.put(1)", "peers.q"),
    ("q = collections.deque()", "q.append(1)", "peers.q"),
    ("ids = itertools.count()", "next(ids)", "peers.ids"),
    ("ids = (it for it in range(999))", "next(ids)", "peers.ids"),
    ("r = random.Random(1)", "r.random()", "peers.r"),
    ("b = bytearray(1)", "b[0] = 1", "peers.b"),
    ("f = functools.cache(lambda: {})", "f()[1] = 1", "peers.f"),
    ("f = functools.lru_cache(lambda: {})", "f()[1] = 1", "peers.f"),
    ("f = functools.cache(lambda: Peer())", "f().x = msg", "peers.f"),
    ("import peer_helper", "peer_helper.ITEMS.append(1)", "peer_helper.ITEMS"),
    ("", "import peer_helper; peer_helper.ITEMS.append(1)", "peer_helper.ITEMS"),
    ("", "delattr(os, 'mailbox') if msg % 2 else setattr(os, 'mailbox', 1)", "os.mailbox"),
    ("", "delattr(dl.Node, '_box') if msg % 2 else setattr(dl.Node, '_box', 1)", "_box"),
    ("", "os.environ.pop('BOX') if msg % 2 else os.environ.update(BOX='1')", "os.environ"),
    ("", "pathlib.Path(__file__).with_name('box').write_text('1')", "line 8 of peers uses a real file"),
]

HARMLESS = [
    ("TIMES = {'retry': [0.1, float('nan')]}", "self.times = list(TIMES['retry'])"),
    ("log = logging.getLogger('peers')", "log.debug('x'); print(msg)"),
    ("f = functools.cache(lambda n: (n // 2, 'x'))", "f(msg)"),
    ("f = functools.lru_cache(2)(lambda n: n // 2)", "f(msg)"),
    ("f = functools.singledispatch(lambda it: it)", "f(msg)"),
    ("F = enum.Flag('F', 'A B')", "F.A | F.B; self.flag = F.A"),
    ("@dataclasses.dataclass\nclass M: x: typing.Optional[int]", "self.m = M(1); cx.write(self.m); repr(cx.disk)"),
    ("class M(typing.NamedTuple): x: int", "cx.write(M(1))"),
    ("class A(abc.ABC): pass", "isinstance(self, A)"),
    ("WORD = re.compile('a')", "WORD.match('a'); re.match('b+c', 'b')"),
    ("", "import peer_helper"),
]


@pytest.fixture
def run(tmp_path, monkeypatch):
    def run(setup, statement):
        (tmp_path / "peer_helper.py").write_text("ITEMS = []")
        (tmp_path / "peers.py").write_text(MODULE.format(setup=setup, statement=statement))
        monkeypatch.syspath_prepend(tmp_path)
        peer = importlib.import_module("peers").Peer
        isolated(lambda: dl.Cluster.of([peer(), peer()]).inject("n0", "n1", 0).run_for("1s"), tmp_path / "tests.py")

    yield run
    for name in ("peers", "peer_helper"):
        sys.modules.pop(name, None)


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("setup", "statement", "named"), SHARING)
def test_shared_state_is_named_and_fails_later_tests_too(run, setup, statement, named):
    with pytest.raises(SharedStateError, match=named):
        run(setup, statement)
    with pytest.raises(SharedStateError, match="in an earlier test"):
        run(setup, statement)


@pytest.mark.parametrize(("setup", "statement"), HARMLESS)
def test_constants_and_caches_are_allowed(run, setup, statement):
    run(setup, statement)
