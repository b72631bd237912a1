"""Events that do not pair up are refused with their line, and drains and banks are read as Jepsen means them."""

import itertools
import json
import random

import pytest

import distlab as dl
from support.tiers import scaled


def event(text):
    """Parse ``process type f value``, with the value in JSON."""
    process, stage, function, value = text.split(" ", 3)
    return {"process": int(process) if process.isdigit() else process, "type": stage, "f": function, "value": value}


def as_edn(lines, line="{{:process {process}, :type :{type}, :f :{f}, :value {value}}}\n"):
    named = ({**it, "process": ":" * isinstance(it["process"], str) + str(it["process"])} for it in map(event, lines))
    return "".join(line.format(**it) for it in named).replace("null", "nil")


READERS = {
    "edn": lambda lines: dl.History.from_edn(as_edn(lines)),
    "table": lambda lines: dl.History.from_edn(as_edn(lines, "{process}\t:{type}\t:{f}\t{value}\n")),
    "log": lambda lines: dl.History.from_edn(as_edn(lines, "INFO jepsen.util - {process}\t:{type}\t:{f}\t{value}\n")),
    "json": lambda lines: dl.History.from_jsonl(
        "".join(json.dumps({**it, "value": json.loads(it["value"])}) + "\n" for it in map(event, lines))
    ),
}
each_reader = pytest.mark.parametrize("read", READERS.values(), ids=READERS)


def op(process, function, given, returned=None, outcome="ok"):
    return [f"{process} invoke {function} {given}", f"{process} {outcome} {function} {returned or given}"]


STALE = [*op(0, "write", 1), *op(0, "write", 2), *op(1, "read", "null", 1)]


@each_reader
@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("9 invoke write 1; 0 ok write 1", "line 2.*process 0 has no invocation"),
        ("0 ok write 1; 0 invoke read null; 0 ok read 1", "line 1.*no invocation"),
        ("0 invoke write 1; 0 ok write 1; 0 fail write 1", "line 3.*no invocation"),
        ("0 invoke write 1; 0 ok write 1; monitor info read 1", "line 3.*no invocation"),
        ("0 invoke write 1; 0 invoke write 2", "line 2.*has not completed"),
        ("0 invoke write 1; 0 info write 1; 0 invoke read null", "line 3.*new process"),
        ("0 invoke write 1; 0 info write 1; 0 ok write 1", "line 3.*new process"),
        ("0 invoke write 1; 0 ok read 1", "line 2.*did not invoke"),
        ("0 invoke drain null; 0 ok dequeue [1]", "line 2.*did not invoke"),
        ('0 invoke write 1; 0 ok txn [["w",1,1]]', "line 2.*did not invoke"),
        ('0 invoke write 1; 0 ok write [["w",1,1]]', "line 2.*did not invoke"),
        ("0 invoke write 1; 0 ok write 2", "line 2.*value 2.*has 1"),
        ("0 invoke write 1; 0 info write 2", "line 2.*value 2"),
        ("0 invoke cas [1,2]; 0 ok cas [1,3]", "line 2.*value"),
        ("0 invoke read [1,null]; 0 ok read [2,5]", "line 2.*key 2.*has 1"),
        ("0 invoke read [1,null]; 0 fail read [2,null]", "line 2.*key 2"),
        ('0 invoke txn [["w",1,1]]; 0 ok txn [["w",1,2]]', "line 2.*must repeat"),
        ('0 invoke txn [["w",1,1],["r",2,null]]; 0 ok txn [["r",2,null]]', "line 2.*must repeat"),
        ('0 invoke txn [["r",1,null]]; 0 ok txn [["r",2,1]]', "line 2.*must repeat"),
        ('0 invoke txn [["w",1,1]]; 0 ok txn null', "line 2.*must repeat"),
        ("0 invoke read null; 0 okay read 1", "line 2"),
        ("0 Invoke read null; 0 ok read 1", "line 1"),
        ("0 invoke read null; 0 fail read null; a invoke read null; a OK read 1", "line 4"),
        ("0 invoke read null; a invoke read null; 0 fail read null; a done read 1", "line 4"),
    ],
)
def test_events_that_do_not_pair_up_are_refused_with_their_line(read, script, message):
    with pytest.raises(dl.HistoryError, match=message):
        read(script.split("; "))


@each_reader
def test_only_the_nemesis_is_dropped(read):
    lines = [*STALE[:4], "nemesis info start null", *op("reader", "read", "null", 1)]
    assert [it.process for it in read(lines)] == ["0", "0", "reader"]
    assert read(lines).check().ok is False


@each_reader
@pytest.mark.parametrize(
    "script",
    [
        "0 ok write 1; 1 ok read 1",
        "0 invoke put 1; 0 ok write null; 1 invoke get null; 1 ok read 1",
        "0 invoke write null; 0 ok write 1; 1 invoke read null; 1 ok read 1",
        '0 invoke write 1; 0 info write "timeout"; 1 invoke read null; 1 ok read 1; 2 invoke write 3',
        '0 invoke txn [["w",1,null],["r",2,null]]; 0 ok txn [["r",2,null],["w",1,5]]',
        '0 invoke txn [["w",1,1],["w",2,1]]; 0 info txn [["w",1,1]]; 1 invoke txn null; 1 ok txn [["r",2,1]]',
    ],
)
def test_the_usual_variations_of_a_completion_are_accepted(read, script):
    history = read(script.split("; "))
    assert history.check("serializable" if "txn" in script else "linearizable").ok


@each_reader
def test_no_lost_repeated_or_renamed_event_hides_a_stale_read(read):
    for index, line in enumerate(STALE):
        damaged = [[line, line], ["9" + line[1:]], [line.replace("write", "add").replace("read", "add")]]
        for replacement in damaged + [[]] * ("invoke" in line):
            with pytest.raises(dl.HistoryError, match="line"):
                read([*STALE[:index], *replacement, *STALE[index + 1 :]])


@pytest.mark.parametrize(
    ("read", "text", "message"),
    [
        (dl.History.from_edn, "{:process 0 :type :ok :f :read :value 1\n :process 1}", "line 2.*:process twice"),
        (dl.History.from_jsonl, '\n{"type": "ok", "f": "read", "value": 1, "value": 2}', "line 2.*'value' twice"),
        (dl.History.from_jsonl, '[{"type": "ok", "f": "read", "value": 1},\n', "line 2.*not closed"),
        (dl.History.from_edn, "0\t:invoke\t:write\tone two\n", "line 1.*one value"),
        (dl.History.from_edn, "INFO - 0\t:invoke\t:read\tnil\nINFO - 0 :ok :read 1\n", "line 2.*tabs"),
        (dl.History.from_events, [("call", n, "a", "read", "x", None) for n in (1, 2)], "event 1.*have returned"),
        (dl.History.from_events, [("return", [], 1)], "event 0.*an id"),
    ],
)
def test_damaged_events_are_not_reinterpreted(read, text, message):
    with pytest.raises(dl.HistoryError, match=message):
        read(text)


def test_a_value_may_begin_with_its_key():
    def values(*events):
        log = "".join(f"{{:process 0 :type :ok :key 1 :f {it}}}" for it in events)
        return [(it.argument, it.result) for it in dl.History.from_edn(log)]

    assert values(":write :value 1", ":cas :value [1 2]") == [(1, None), ([1, 2], None)]
    assert values(":append :value 1", ":read :value [1 2]") == [(1, None), (None, [1, 2])]
    assert values(":write :value [1 2]", ":read :value [1 2]") == [(2, None), (None, 2)]


ENQUEUED = "0 invoke enqueue 1; 0 ok enqueue 1; 0 invoke enqueue 2; 0 ok enqueue 2; "
BOTH_DRAIN = ENQUEUED + "1 invoke drain null; 2 invoke drain null; 1 ok drain {}; 2 ok drain {}"
TWO_QUEUES = (
    "0 invoke enqueue [7,1]; 0 ok enqueue [7,1]; 0 invoke enqueue [8,2]; 0 ok enqueue [8,2]; 1 invoke drain [7,null]; "
)


@each_reader
@pytest.mark.parametrize(
    ("script", "is_valid"),
    [
        (ENQUEUED + "1 invoke drain null; 1 ok drain [1,2]", True),
        (ENQUEUED + "1 invoke drain null; 1 ok drain [1]", False),
        (ENQUEUED + "1 invoke drain null; 1 ok drain []", False),
        (ENQUEUED + "1 invoke drain null; 1 ok drain null", False),
        (ENQUEUED + "1 invoke drain null; 1 fail drain null; 1 invoke drain null; 1 ok drain [1,2]", True),
        (ENQUEUED + "2 invoke dequeue null; 2 info dequeue null; 1 invoke drain null; 1 ok drain [2]", True),
        (ENQUEUED + "2 invoke enqueue 3; 2 info enqueue 3; 1 invoke drain null; 1 ok drain [1,2]", True),
        (ENQUEUED + "1 invoke drain null; 0 invoke enqueue 3; 0 ok enqueue 3; 1 ok drain [1,2]", True),
        (ENQUEUED + "1 invoke drain null; 0 invoke enqueue 3; 0 ok enqueue 3; 1 ok drain [1,2,3]", True),
        (ENQUEUED + "1 invoke drain null; 0 invoke enqueue 3; 0 ok enqueue 3; 1 ok drain [1]", False),
        (BOTH_DRAIN.format("[2]", "[1]"), True),
        (BOTH_DRAIN.format("[]", "[1,2]"), True),
        (BOTH_DRAIN.format("[1]", "[]"), False),
        (BOTH_DRAIN.format("[2,1]", "[]"), False),
        (BOTH_DRAIN.format("[1,2]", "[2]"), False),
        (TWO_QUEUES + "1 ok drain [7,[1]]", True),
        (TWO_QUEUES + "2 invoke drain [8,null]; 1 ok drain [7,[1]]; 2 ok drain [8,[]]", False),
    ],
)
def test_a_drain_ends_with_an_empty_queue(read, script, is_valid):
    history = read(script.split("; "))
    copies = dl.History.from_edn(history.to_edn()), dl.History.from_jsonl(history.to_jsonl())
    assert [it.check().ok for it in (history, *copies)] == [is_valid] * 3


def test_a_drained_set_has_no_order():
    lines = [*op(0, "enqueue", 2), *op(0, "enqueue", 1), *op(1, "drain", "null", "#{2 1}")]
    assert READERS["edn"](lines).check().ok


def test_drains_of_a_correct_queue_are_valid_until_an_element_is_lost():
    losses = 0
    for seed in range(scaled(100, 3_000)):
        draw, queue, lines, numbers = random.Random(seed), [], [], itertools.count()

        def client(process, functions, queue=queue, lines=lines, numbers=numbers):
            for function in functions:
                value = next(numbers) if function == "enqueue" else "null"
                yield lines.append(f"{process} invoke {function} {value}")
                if function == "enqueue":
                    yield queue.append(value)
                else:
                    value = []
                    while queue:
                        yield value.append(queue.pop(0))
                    yield
                yield lines.append(f"{process} ok {function} {value}")

        running = [client(process, draw.choices(["enqueue", "enqueue", "drain"], k=4)) for process in range(3)]
        while running:
            if next(chosen := draw.choice(running), "done") == "done":
                running.remove(chosen)
        assert READERS["edn"](lines + op(0, "drain", "null", str(queue))).check().ok, seed
        if queue:
            losses += 1
            assert READERS["edn"](lines + op(0, "drain", "null", str(queue[:-1]))).check().ok is False, seed
    assert losses > 20


@pytest.mark.thorough
def test_unknown_initial_balances_are_any_that_explain_the_history():
    valid = 0
    for seed in range(scaled(40, 400)):
        draw, ops = random.Random(seed), []
        for process in range(4):
            source, begin = draw.randrange(2), draw.randrange(6)
            kinds = [
                ("transfer", None, [source, 1 - source, 1], draw.random() < 0.7, draw.choice(["ok", "ok", "info"])),
                ("read", None, None, [[0, draw.randrange(2)], [1, draw.randrange(2)]], "ok"),
                ("read", source, None, draw.randrange(-1, 3), "ok"),
            ]
            ops.append((process, *draw.choice(kinds), begin, begin + draw.randrange(1, 4)))
        ops.append((9, "read", 0, None, draw.randrange(2), "ok", 10, 11))
        history = dl.History.from_ops(ops)
        for model in ("linearizable", "sequential"):
            starts = ({0: first, 1: second} for first in range(7) for second in range(7))
            expected = any(history.check(model, "bank", initial=it, shrink=False).ok for it in starts)
            assert history.check(model, "bank").ok is expected, (seed, model)
            valid += expected
    assert valid > 10


def test_accounts_that_get_deposits_start_empty():
    assert dl.History.from_ops([("a", "deposit", "x", 5), ("a", "read", "x", None, 10)]).check().ok is False
