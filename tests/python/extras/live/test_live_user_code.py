"""The user's classes reach the nodes of a live cluster, and their exceptions come back."""

import threading
import traceback
from dataclasses import dataclass

import psutil
import pytest

import distlab as dl
from distlab.extras.live import shipping
from support.live_probes import probes, request, result
from support.platforms import about
from support.scripts import run_script


@pytest.mark.thorough
def test_an_exception_ends_its_node_and_is_raised_once_with_its_traceback():
    with probes().live() as cluster:
        with pytest.raises(KeyError, match="broken on purpose") as raised:
            request(cluster, "a", "break")
        assert 'raise KeyError("broken on purpose")' in "".join(traceback.format_exception(raised.value))
        assert cluster.run_until(lambda: not cluster.up("a"))
        assert request(cluster, "b", "read") == (None, 1)


def test_exceptions_that_do_not_pickle_keep_their_type_and_message():
    class Overdrawn(Exception):
        def __init__(self, amount, guard=None):
            super().__init__(f"by {amount}")
            self.guard = guard

    unknown = shipping.unpack_error("a", shipping.pack_error(Overdrawn(5)))
    assert (type(unknown), str(unknown)) == (dl.LiveError, "Overdrawn: by 5")
    shipping.register([(id(Overdrawn), Overdrawn)])
    for error in (Overdrawn(5), Overdrawn(5, threading.Lock()), OSError(2, "gone", "x"), dl.UnknownNode("x", ("a",))):
        copy = shipping.unpack_error("a", shipping.pack_error(error))
        assert (type(copy), str(copy)) == (type(error), str(error))


@pytest.mark.slow
@pytest.mark.parametrize("step", [1, 10])  # the second class has the name of the first, as in a notebook
def test_a_local_state_machine_with_its_own_data_and_exception(step):
    pytest.importorskip("cloudpickle")

    class Negative(Exception):
        pass

    @dataclass(frozen=True)
    class Total:
        value: int

    class Sum:
        def __init__(self):
            self.total = Total(0)

        def apply(self, command):
            if command < 0:
                raise Negative(command)
            self.total = Total(self.total.value + step * command)
            return self.total.value

    with dl.Raft(1, machine=Sum, compaction=2).live() as raft:
        ann = raft.client("ann")
        assert [result(raft, ann.apply(1)) for _ in range(3)] == [step, 2 * step, 3 * step]
        assert result(raft.crash("n0").recover("n0"), ann.apply(1)) == 4 * step
        assert raft.state("n0")["machine"] == {"total": Total(4 * step)}
        with pytest.raises(Negative):
            result(raft, ann.apply(-1))


SCRIPT = """
import dataclasses, enum, typing
import distlab as dl
from support.live_probes import probes, request

class Color(enum.Enum):
    RED = 1

class Pair(typing.NamedTuple):
    left: int

@dataclasses.dataclass(frozen=True)
class Box:
    item: object

class Wrapper(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, Box(call[2]))

print("started")
"""


@pytest.mark.slow
def test_a_script_needs_no_main_guard(tmp_path):
    pytest.importorskip("cloudpickle")
    use = """
    with dl.Cluster.of([Wrapper()]).live() as cluster:
        assert request(cluster, "n0", "wrap", "x", (Color.RED, Pair(1))) == Box((Color.RED, Pair(1)))
    """
    assert run_script(tmp_path, SCRIPT, use).count("started") == 1


@pytest.mark.slow
def test_without_cloudpickle_only_importable_classes_are_sent(tmp_path):
    use = """
    import sys, pytest
    sys.modules["cloudpickle"] = None
    with pytest.raises(dl.LiveError, match="Wrapper.*pip install cloudpickle"):
        dl.Cluster.of([Wrapper()]).live()
    with probes().live() as cluster:
        assert request(cluster, "a", "read") == (None, 1)
    """
    run_script(tmp_path, SCRIPT, use)


def test_a_class_that_cannot_be_sent_is_refused_before_anything_starts(tmp_path):
    lock = threading.Lock()

    class Locking(dl.Node):
        def on_call(self, cx, op, call):
            cx.reply(op, lock.locked())

    with pytest.raises(dl.LiveError, match="Locking cannot be sent"):
        dl.Cluster.of([Locking()]).live(tmp_path / "data")
    assert not (tmp_path / "data").exists()


@about("psutil.Process.memory_maps")
def test_a_built_in_node_does_not_load_numpy():
    with dl.Raft(1).live() as raft:
        assert "multiarray" not in str(psutil.Process(raft.process("n0")["pid"]).memory_maps())
