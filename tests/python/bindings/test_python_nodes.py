"""Tests of nodes written in Python: handlers, the context, crashes, exceptions, forking and saving."""

from __future__ import annotations

import copy
import dataclasses
import inspect
import operator
import pickle
import random
import threading
import warnings
from collections.abc import KeysView
from typing import Any, ClassVar

import pytest

import distlab as dl
from distlab._core import World
from distlab._usercode import set_warnings, shared_lists
from distlab._usercode.sorted_sets import SortedFrozenSet, SortedSet, sorted_elements
from distlab.errors._warn import _warned_of_code

SECOND = 1_000_000_000


class Ping(dl.Node):
    """Sends a number back and forth, decrementing it until it reaches zero."""

    def __init__(self) -> None:
        self.seen = 0

    def on_message(self, cx: dl.Context, sender: str, msg: int) -> None:
        self.seen += 1
        if msg:
            cx.send(sender, msg - 1)


class Counter(dl.Node):
    """Stores the argument of each call on its disk."""

    def __init__(self, label: str = "") -> None:
        self.label = label
        self.starts: list[float] = []

    def on_start(self, cx: dl.Context) -> None:
        self.starts.append(cx.now)
        cx.arm("tick", "100ms")

    def on_timer(self, cx: dl.Context, name: str) -> None:
        cx.note(name, 3)

    def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
        cx.write((cx.disk or 0) + call)
        cx.reply(op, {"total": cx.disk, "durable": cx.durable})


def world(nodes: dict[str, Any], **config: Any) -> World:
    made = World({"seed": 7, **config})
    made.spawn(nodes)
    made.run_until(0)
    return made


def run_handler(body: Any, **config: Any) -> Any:
    """Run `body(cx)` inside a handler, and return its result."""
    results: list[Any] = []

    class Probe:
        def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
            RESULTS.append(body(cx))

    RESULTS.clear()
    made = world({"probe": Probe(), "other": Ping()}, **config)
    made.call("probe", None)
    made.run_until(0)
    results.extend(RESULTS)
    return results[0]


RESULTS: list[Any] = []


def test_nodes_exchange_messages() -> None:
    pair = world({"a": Ping(), "b": Ping()})
    pair.inject("a", "b", 9)
    assert pair.run_until(None) == 10
    assert (pair.state("a"), pair.state("b")) == (({"seen": 5}, None), ({"seen": 5}, None))


def test_a_call_can_read_the_disk() -> None:
    counter = world({"c": Counter()})
    first, second = counter.call("c", 2), counter.call("c", 40)
    assert counter.run_op(second)
    assert counter.op(first)["reply"] == {"total": 2, "durable": True}
    assert counter.op(second)["reply"] == {"total": 42, "durable": True}
    assert counter.op(second)["outcome"] == "ok"
    assert counter.state("c")[1] == 42


def test_an_answer_waits_for_the_disk_and_at_once_does_not() -> None:
    class Writer:
        def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
            cx.write(call)
            cx.reply(op, cx.durable, outcome="fail", at_once=call == "at once")

    slow = world({"w": Writer()}, disk={"sync": {"constant": 5_000_000}})
    patient, hasty = slow.call("w", "wait"), slow.call("w", "at once")
    slow.run_until(None)
    assert slow.op(hasty)["replied_ns"] == 0
    assert slow.op(patient)["replied_ns"] == 5_000_000
    assert slow.op(patient)["reply"] is False
    assert slow.op(patient)["outcome"] == "fail"


def test_a_crash_loses_the_object_and_keeps_the_disk() -> None:
    counter = world({"c": Counter("x")})
    counter.call("c", 5)
    counter.run_until(SECOND)
    counter.apply({"crash": {"node": "c"}})
    assert counter.state("c") == (None, 5)
    counter.apply({"recover": {"node": "c"}})
    assert counter.state("c") == ({"label": "x", "starts": [1.0]}, 5)


def test_a_node_is_a_copy_of_the_object_it_was_made_from() -> None:
    original = Ping()
    pair = world({"a": original, "b": original})
    pair.inject("a", "b", 9)
    pair.run_until(None)
    assert original.seen == 0
    assert pair.object("a") is not pair.object("b")
    assert pair.object("a").seen == 5


def test_messages_are_copies() -> None:
    class Sender:
        def on_start(self, cx: dl.Context) -> None:
            payload = {"log": [1]}
            cx.send("b", payload)
            payload["log"].append(2)

    class Receiver(dl.Node):
        def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
            self.got = (sender, msg)

    made = world({"a": Sender(), "b": Receiver()})
    made.run_until(SECOND)
    assert made.state("b")[0] == {"got": ("a", {"log": [1]})}


def test_the_context_exposes_names_time_and_disk() -> None:
    assert run_handler(lambda cx: (cx.id, cx.now, cx.nodes, cx.disk, cx.durable)) == (
        "probe",
        0.0,
        ("probe", "other"),
        None,
        True,
    )
    assert run_handler(repr) == '<Context of "probe">'


def test_choices_are_drawn_from_the_seed() -> None:
    def draw(cx: dl.Context) -> list[int]:
        return [cx.choose(6) for _ in range(50)] + [cx.chance(0.5) for _ in range(50)]

    drawn = run_handler(draw)
    assert set(drawn[:50]) == set(range(6))
    assert set(drawn[50:]) == {True, False}
    assert run_handler(draw) == drawn
    assert run_handler(draw, seed=8) != drawn
    assert run_handler(lambda cx: (cx.choose(1), cx.chance(0), cx.chance(1))) == (0, False, True)


def test_each_node_has_its_own_clock() -> None:
    counter = world({"c": Counter()})
    counter.apply({"crash": {"node": "c"}})
    counter.apply({"clock_jump": {"node": "c", "by": -2 * SECOND}})
    counter.apply({"recover": {"node": "c"}})
    assert counter.state("c")[0]["starts"] == [-2.0]


def test_timers_are_armed_disarmed_and_traced_by_name() -> None:
    class Timers:
        def on_start(self, cx: dl.Context) -> None:
            cx.arm("never", 1.0)
            cx.arm("retry", ("10ms", "20ms"))
            cx.disarm("never")

        def on_timer(self, cx: dl.Context, name: str) -> None:
            cx.note("fired", int(cx.now * 1000))

    timers = world({"t": Timers()}, trace="full")
    assert [it["label"] for it in timers.pending()] == ["retry"]
    timers.run_until(None)
    trace = timers.trace()
    rows = [
        (trace["kinds"][kind], trace["labels"][label])
        for kind, label in zip(trace["kind"], trace["label"], strict=True)
    ]
    assert ("timer", "retry") in rows
    assert ("note", "fired") in rows
    assert 10 <= trace["id"][-1] <= 20


@pytest.mark.parametrize(
    ("body", "error", "text"),
    [
        (lambda cx: cx.send("nobody", 1), dl.UnknownNode, "no node 'nobody'; there are: probe, other"),
        (lambda cx: cx.send(9, 1), dl.UnknownNode, "no node 9"),
        (lambda cx: cx.send(None, 1), dl.ParameterTypeError, "node: expected the name"),
        (lambda cx: cx.send("other", object()), dl.SerializationError, "message: expected None, bool"),
        (lambda cx: cx.write({"x": 1j}), dl.SerializationError, r"disk\['x'\]"),
        (lambda cx: cx.arm("t", -1), dl.ParameterError, "span: expected a duration"),
        (lambda cx: cx.arm("t", ("2s", "1s")), dl.ParameterError, "the shorter duration first"),
        (lambda cx: cx.arm("t", (1, 2, 3)), dl.ParameterError, "a pair"),
        (lambda cx: cx.choose(0), dl.ParameterError, "n: expected an integer from 1"),
        (lambda cx: cx.choose(True), dl.ParameterTypeError, "n: expected an integer"),
        (lambda cx: cx.chance(1.5), dl.ParameterError, "p: expected a probability"),
        (lambda cx: cx.chance("x"), dl.ParameterTypeError, "p: expected a probability"),
        (lambda cx: cx.reply(0, outcome="good"), dl.ParameterError, "outcome: expected 'ok'"),
    ],
)
def test_invalid_context_calls_name_the_allowed_values(body: Any, error: type[Exception], text: str) -> None:
    with pytest.raises(error, match=text):
        run_handler(body)


def test_an_exception_surfaces_as_itself_and_stops_only_its_node() -> None:
    class Fragile(dl.Node):
        def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
            cx.write("half")
            raise LookupError(msg)

    made = world({"f": Fragile(), "p": Ping(), "q": Ping()}, disk={"sync": {"constant": SECOND}})
    made.inject("p", "f", "boom")
    made.inject("p", "q", 3)
    with pytest.raises(LookupError, match="boom") as caught:
        made.run_until(SECOND)
    assert caught.traceback[-1].name == "on_message"
    assert caught.value.__notes__ == ["in a handler of node 'f', at t = 0 s (seed 7); the node was stopped"]
    assert made.state("f") == (None, None)
    made.run_until(SECOND)
    assert made.state("p")[0] == {"seen": 2}
    made.apply({"recover": {"node": "f"}})
    assert made.is_up("f")


def test_the_run_stops_at_the_event_that_raised() -> None:
    class Fragile:
        def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
            raise LookupError

    made = world({"f": Fragile(), "p": Ping(), "q": Ping()}, network={"latency": {"constant": 1000}})
    made.post("p", "q", 1000)
    made.post("p", "f", 0)
    with pytest.raises(LookupError):
        made.run_until(SECOND)
    assert made.now == 1000


def test_a_handler_cannot_run_its_own_cluster() -> None:
    class Greedy:
        def on_start(self, cx: dl.Context) -> None:
            GREEDY[0].run_until(SECOND)

    made = World({})
    GREEDY[:] = [made]
    made.spawn({"g": Greedy()})
    with pytest.raises(dl.ClusterBusy):
        made.run_until(0)
    assert GREEDY[0].run_until(0) == 0


GREEDY: list[World] = []


def test_a_handler_may_run_another_cluster() -> None:
    def inner(cx: dl.Context) -> Any:
        other = world({"a": Ping(), "b": Ping()})
        other.inject("a", "b", 9)
        other.run_until(None)
        return cx.id, other.state("a")[0]

    assert run_handler(inner) == ("probe", {"seen": 5})


def test_a_context_is_invalid_outside_its_handler() -> None:
    cx = run_handler(lambda cx: cx)
    for use in (
        lambda: cx.now,
        lambda: cx.id,
        lambda: cx.send("other", 1),
        lambda: cx.disk,
        lambda: cx.nodes,
    ):
        with pytest.raises(dl.HandlerError, match="while it runs"):
            use()
    assert repr(cx) == "<Context, outside its handler>"


def test_a_context_is_invalid_in_another_thread() -> None:
    def elsewhere(cx: dl.Context) -> Any:
        caught: list[Any] = []

        def use() -> None:
            try:
                cx.send("other", 1)
            except dl.HandlerError as error:
                caught.append(error)

        thread = threading.Thread(target=use)
        thread.start()
        thread.join()
        return len(caught)

    assert run_handler(elsewhere) == 1


@pytest.mark.parametrize("node", [object(), 5, Ping, dl.Node()])
def test_an_object_without_handlers_is_rejected(node: Any) -> None:
    made = World({})
    with pytest.raises(dl.ParameterTypeError, match="node: expected an object with on_message"):
        made.spawn({"ok": Ping(), "bad": node})
    assert made.names == []
    assert made.spawn({"bad": Ping()}) == [0]


def test_an_uncopyable_object_is_rejected() -> None:
    class Locked(Ping):
        def __init__(self) -> None:
            self.lock = threading.Lock()

    with pytest.raises(
        dl.SerializationError, match=r"Locked: a node is copied .* this one failed: TypeError"
    ) as caught:
        World({}).spawn({"l": Locked()})
    assert isinstance(caught.value.__cause__, TypeError)


@pytest.mark.parametrize(
    "send", [lambda w: w.inject("p", "t", 1), lambda w: w.call("p", 1), lambda w: w.fire("p", "x")]
)
def test_an_input_without_a_handler_raises_on_arrival(send: Any) -> None:
    class Starter:
        def on_start(self, cx: dl.Context) -> None:
            pass

    made = world({"p": Starter(), "t": Starter()})

    def run() -> None:
        send(made)
        made.run_until(0)

    with pytest.raises(dl.HandlerError, match="but Starter defines no on_"):
        run()


def test_a_fork_is_independent() -> None:
    pair = world({"a": Ping(), "b": Ping()})
    pair.inject("a", "b", 99)
    pair.run_until(10_000_000)
    fork = pair.fork()
    other = pair.fork(seed=8)
    for it in (pair, fork, other):
        it.run_until(None)
    assert fork.fingerprint == pair.fingerprint
    assert other.fingerprint != pair.fingerprint
    assert fork.state("a") == pair.state("a") == ({"seen": 50}, None)
    assert fork.object("a") is not pair.object("a")


@dataclasses.dataclass
class Item:
    key: str
    value: int


class Store(dl.Node):
    def __init__(self) -> None:
        self.items = [Item("x", 1)]

    def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
        self.items.append(msg)
        cx.write(self.items)


def test_a_saved_cluster_resumes_at_the_same_state() -> None:
    made = world({"s": Store(), "p": Ping()})
    made.post("p", "s", Item("y", 2))
    saved = made.save()
    again = World.load(saved, [Store, Ping, Item])
    for it in (made, again):
        it.run_until(SECOND)
        assert it.state("s")[0] == {"items": [Item("x", 1), Item("y", 2)]}
    assert again.fingerprint == made.fingerprint
    assert again.names == ["s", "p"]


def test_loading_runs_no_code_and_needs_the_classes() -> None:
    made = world({"p": Ping()})
    saved = made.save()
    local = type("Unseen", (Ping,), {"__module__": "nowhere", "__init__": None, "__new__": None})
    with pytest.raises(dl.ParameterTypeError, match="classes of nodes"):
        World.load(saved, ["Ping"])  # type: ignore[list-item]
    assert World.load(saved, [local]).state("p") == ({"seen": 0}, None)


def test_state_that_is_not_plain_data_cannot_be_saved() -> None:
    class Impure(Ping):
        def __init__(self) -> None:
            self.log = {"raw": [1j]}

    made = world({"i": Impure()})
    with pytest.raises(dl.SerializationError, match=r"Impure\.log\['raw'\]\[0\]"):
        made.save()
    assert made.is_up("i")


def test_state_can_be_edited() -> None:
    made = world({"p": Ping()})
    made.edit("p", state={"seen": 40, "more": [1]}, disk="hello")
    assert made.state("p") == ({"seen": 40, "more": [1]}, "hello")
    with pytest.raises(dl.ParameterTypeError, match="state: expected a dict"):
        made.edit("p", state=5)


def test_python_and_builtin_nodes_exchange_messages() -> None:
    class Bridge(dl.Node):
        def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
            cx.send("echo", {"echo": {"ping": call}})

        def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
            self.got = (sender, msg)

    mixed = world({"py": Bridge(), "echo": {"echo": {}}})
    mixed.call("py", 3)
    mixed.run_until(SECOND)
    assert mixed.state("py")[0] == {"got": ("echo", {"echo": {"ping": 2}})}
    assert mixed.state("echo")[0]["echo"]["heard"] == 1
    mixed.inject("py", "echo", {"echo": {"ping": 1}})
    mixed.run_until(2 * SECOND)
    assert mixed.state("py")[0]["got"] == ("echo", {"echo": {"ping": 0}})


def test_a_message_that_a_built_in_node_cannot_read_is_an_error() -> None:
    class Liar:
        def on_start(self, cx: dl.Context) -> None:
            cx.send("echo", {"echo": {"pong": 1}})

    mixed = World({})
    mixed.spawn({"py": Liar(), "echo": {"echo": {}}})
    with pytest.raises(dl.ParameterError, match=r"message\.echo: expected 'ping'"):
        mixed.run_until(SECOND)
    assert mixed.is_up("py")


@pytest.mark.parametrize(
    ("message", "label"),
    [
        (("ping", 3), "ping"),
        ({"append": {"term": 1}}, "append"),
        ({"kind": "vote", "term": 1}, "vote"),
        (Item("x", 1), "Item"),
        ("hello", "hello"),
        ("two words", "str"),
        (7, "int"),
        (None, "None"),
        ({"a": 1, "b": 2}, "dict"),
        ([], "list"),
    ],
)
def test_messages_are_traced_by_their_kind(message: Any, label: str) -> None:
    made = world({"a": Ping(), "b": Ping()})
    made.inject("a", "b", message)
    (pending,) = made.pending()
    assert (pending["label"], pending["payload"], pending["src"], pending["dst"]) == (
        label,
        message,
        "a",
        "b",
    )


def test_a_history_shows_calls_in_the_terms_of_checkers() -> None:
    class Register(dl.Node):
        def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
            match call:
                case ("write", key, value):
                    cx.write({**(cx.disk or {}), key: value})
                    cx.reply(op)
                case ("read", key):
                    cx.reply(op, (cx.disk or {}).get(key))
                case _:
                    cx.reply(op, "what?", outcome="fail")

    register = world({"r": Register()})
    for call in [("write", "x", 1), ("read", "x"), ("cas", "x", 1, 2), {"odd": 1.5}]:
        register.call("r", call)
    register.run_until(0)
    history = register.history()
    kinds = [history["kinds"][kind] for kind in history["kind"]]
    rows = list(zip(kinds, history["key"], history["argument"], history["result"], history["outcome"], strict=True))
    assert rows == [
        ("write", "x", 1, None, 0),
        ("read", "x", None, 1, 0),
        ("cas", "x", [1, 2], "what?", 1),
        ("odd", None, {"odd": 1.5}, "what?", 1),
    ]

    load = {"clients": ["r"], "arrivals": {"fixed": {"rate": 1000.0}}, "keys": {"uniform": {"n": 3}}}
    register.add_load({**load, "mix": {"read": 0.5, "update": 0.5}, "limit": 100})
    register.run_until(SECOND)
    history = register.history(4)
    assert len(history["node"]) == 100
    assert set(history["outcome"]) == {0}
    assert set(history["load"]) == {0}


@pytest.mark.slow
def test_a_thousand_runs_leak_no_memory() -> None:
    import gc
    import tracemalloc

    def once() -> None:
        pair = world({"a": Ping(), "b": Ping()})
        pair.inject("a", "b", 20)
        pair.run_until(None)
        pair.fork().save()

    def growth() -> int:
        before = tracemalloc.get_traced_memory()[0]
        for _ in range(300):
            once()
        gc.collect()
        return tracemalloc.get_traced_memory()[0] - before

    for _ in range(50):
        once()
    gc.collect()
    tracemalloc.start()
    # A real leak grows in every round, while allocations of the test runner's other threads do not.
    grown = min(growth() for _ in range(3))
    tracemalloc.stop()
    assert grown < 20_000


# -- sets -------------------------------------------------------------------------------------------------


def test_sets_in_node_state_have_a_fixed_order() -> None:
    class Keeper(dl.Node):
        def __init__(self) -> None:
            self.first = self.again = {"c", "a", "b"}
            self.groups = {"x": [{"z", "y"}], "frozen": frozenset({("b", 1), ("a", 2)})}

        def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
            self.later = {"q", "p"}
            self.rows = {i: (i, [set(call)]) for i in range(200)}

    made = world({"k": Keeper()})
    made.call("k", {"n", "m"})
    made.run_until(0)
    node = made.object("k")
    assert list(node.first) == ["a", "b", "c"] and node.first is node.again
    assert list(node.groups["x"][0]) == ["y", "z"] and list(node.later) == ["p", "q"]
    assert all(list(row[1][0]) == ["m", "n"] for row in node.rows.values())
    assert isinstance(node.first, set) and isinstance(node.groups["frozen"], frozenset)
    assert made.state("k")[0]["first"] == {"a", "b", "c"} and str(made.state("k")[0]["first"]) == "{'a', 'b', 'c'}"


def test_sorted_sets_behave_like_sets() -> None:
    """Apply thousands of random operations to a set and a sorted set. Only their iteration order may differ."""
    draw = random.Random(1)
    letters = [*"abcdefgh", 1, 2, None, ("a", 1), frozenset("ab")]
    both: list[Any] = [set(), SortedSet()]
    for step in range(20_000):
        few = set(draw.sample(letters, draw.randrange(4)))
        other = draw.choice([few, SortedSet(few), frozenset(few), SortedFrozenSet(few), dict.fromkeys(few).keys()])
        one, kind = draw.choice(letters), draw.choice(["of one", "method", "operator", "reflected", "in place"])
        name = draw.choice(NAMES[kind])
        results = [outcome(it, kind, name, one, other) for it in both]
        assert results[0] == results[1], f"{name} at step {step}"
        assert both[0] == both[1] and len(both[0]) == len(both[1])
        assert list(both[1]) == sorted_elements(both[0]), f"{name} at step {step}"
        if isinstance(results[0], set) and not (kind == "reflected" and isinstance(other, KeysView)):
            assert type(results[1]) in (SortedSet, SortedFrozenSet), name


def outcome(it: Any, kind: str, name: str, one: Any, other: Any) -> Any:
    """Return the result of an operation on a set."""
    if kind == "of one":
        try:
            return getattr(it, name)(one)
        except KeyError as error:
            return type(error)
    if kind == "method":
        return getattr(it, name)(*([] if name in ("copy", "clear") else [other]))
    if kind == "in place":
        return getattr(it, name)(set(other)) == it
    function = getattr(operator, name)
    return function(other, it) if kind == "reflected" else function(it, other)


NAMES = {
    "of one": ["add", "add", "add", "add", "discard", "remove", "__contains__"],
    "method": [
        *("copy", "clear", "union", "intersection", "difference", "symmetric_difference", "issubset", "issuperset"),
        *("update", "update", "update", "intersection_update", "difference_update", "symmetric_difference_update"),
    ],
    "operator": ["or_", "and_", "sub", "xor", "le", "lt", "eq"],
    "reflected": ["or_", "and_", "sub", "xor", "le", "lt", "eq"],
    "in place": ["__ior__", "__iand__", "__isub__", "__ixor__"],
}


def test_sorted_sets_are_copied_shown_and_emptied_in_order() -> None:
    whole = SortedSet("cab")
    for copied in (copy.copy(whole), copy.deepcopy(whole), pickle.loads(pickle.dumps(whole)), whole.copy()):
        assert copied == {"a", "b", "c"} and type(copied) is SortedSet and copied is not whole
    assert (whole.pop(), whole.pop(), str(whole), str(SortedSet())) == ("a", "b", "{'c'}", "set()")
    with pytest.raises(RuntimeError):
        for letter in whole:
            whole.add(letter + "x")
    frozen = SortedFrozenSet("cab")
    assert hash(frozen) == hash(frozenset("abc")) and {frozen: 1}[frozenset("abc")] == 1
    assert str(frozen | {"d"}) == "frozenset({'a', 'b', 'c', 'd'})" and {"d"} - frozen == {"d"}


class OrderDependent:
    """A node that depends on the iteration order of sets. Each line that ends in `!` must cause a warning."""

    def __init__(self) -> None:
        self.names = list(set("ab"))

    def on_start(self, cx: dl.Context) -> None:
        self.peers = set(cx.nodes) - {cx.id}
        self.tell(cx)

    def tell(self, cx: dl.Context) -> None:
        for name in self.peers:  # !
            cx.send(name, 1)

    def on_message(self, cx: dl.Context, sender: str, msg: Any) -> None:
        for name in set(cx.nodes) - {cx.id}:  # !
            cx.send(name, [*{sender, cx.id}])  # !
        first = next(iter({name.lower() for name in msg}))  # !
        known = set(msg)
        known.add(first)
        self.order = [name for name in known if name]  # !
        self.chosen = max(known, key=len)  # !
        self.ranked = sorted(known, key=lambda name: len(name), reverse=True)  # !
        self.ranked = sorted(known, reverse=True), sorted(known, key=lambda name: (len(name), name))
        self.ranked = sorted(known, key=None), min(known, default=None), max(known, key=str), sum(known, start=0)
        self.last = known.pop()  # !

    def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
        for name in sorted(set(cx.nodes)):
            cx.send(name, sorted(name for name in set(call)))
        for name in self.peers - {cx.id}:
            cx.send(name, 1)
        for name in set(cx.nodes) & self.peers:
            cx.send(name, 1)
        for number in {1, 2, 3}:
            cx.send(cx.nodes[number], 1)
        total = 0
        for name in set(call):
            total += len(name)
        cx.reply(op, (total, len(set(call)), all(name in call for name in {sender[:9] for sender in call})))


def test_iteration_over_a_new_set_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    lines, start = inspect.getsourcelines(OrderDependent)
    marked = [start + at for at, line in enumerate(lines) if line.rstrip().endswith("# !")]
    assert sorted({place.line for place in set_warnings.places(OrderDependent)}) == marked
    monkeypatch.setattr(set_warnings._hash_seed, "fixed", lambda: None)
    _warned_of_code.pop(OrderDependent, None)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        world({"a": OrderDependent(), "b": OrderDependent()})
    assert sorted(warning.lineno for warning in caught) == marked and {it.filename for it in caught} == {__file__}
    messages = [str(warning.message) for warning in caught]
    assert any("OrderDependent.tell iterates over self.peers, " in it and "sorted(...)" in it for it in messages)
    world({"a": OrderDependent()})  # the warning is issued only once; a second one would be an error here
    monkeypatch.setattr(set_warnings._hash_seed, "fixed", lambda: "0")
    _warned_of_code.pop(OrderDependent, None)
    world({"a": OrderDependent()})


class Sharing(dl.Node):
    """Mutates class attributes in place, on the lines that end in ``!``."""

    log: ClassVar[list[Any]] = []
    counts: ClassVar[dict[str, int]] = {}
    prices: ClassVar[dict[str, int]] = {"tea": 3}
    own: ClassVar[list[Any]] = []
    total = 0

    def __init__(self) -> None:
        self.own = []  # type: ignore[misc]

    def on_call(self, cx: dl.Context, op: int, call: Any) -> None:
        self.log.append(call)  # !
        self.counts[call] = 1  # !
        self.own.append(call)
        self.total += self.prices.get(call, 0)
        cx.reply(op, self.total)


def test_mutated_class_attributes_are_reported() -> None:
    lines, start = inspect.getsourcelines(Sharing)
    marked = [start + at for at, line in enumerate(lines) if line.rstrip().endswith("# !")]
    for make in (lambda: world({"a": Sharing()}), lambda: world({"a": Sharing()})):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            make()
        assert [warning.lineno for warning in caught] == marked
        marked = []  # the warning is issued only once
    assert sorted(shared_lists.changes(Sharing)) == ["counts", "log"]


def test_sets_of_unordered_objects_are_reported() -> None:
    class Thing:
        pass

    class Keeper(dl.Node):
        def __init__(self) -> None:
            self.things = {Thing(), Thing()}

        def on_start(self, cx: dl.Context) -> None:
            self.all = [1 for _ in self.things]

    with pytest.warns(RuntimeWarning, match="a set of .*Thing objects") as caught:
        world({"a": Keeper()})
    assert {it.filename for it in caught} == {__file__}
