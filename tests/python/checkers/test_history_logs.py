"""Reading histories in the formats of Jepsen, Elle, Knossos and textbooks."""

import json
import random

import pytest

import distlab as dl
from distlab.checkers import _history_text as texts


def described(history):
    return [f"{history[i].process}: {history.describe(i)}" for i in range(len(history))]


def events(*lines):
    """Return a Jepsen log with one event for each string of the form ``process type f value``."""
    parts = [line.split(" ", 3) for line in lines]
    return "\n".join(f"{{:process {p}, :type :{t}, :f :{f}, :value {v}}}" for p, t, f, v in parts)


WRITTEN = events(
    "0 invoke write 1", "0 ok write 1", "1 invoke write 2", "1 ok write 2", "2 invoke read nil", "2 ok read 1"
)


@pytest.mark.parametrize("time", ["", ", :time -1", ", :time 0", ", :time 1700000000000000100"])
def test_log_order_overrides_timestamps(time):
    history = dl.History.from_edn(WRITTEN.replace("}", time + "}"))
    assert history.check().ok is False
    assert history.select([1, 2]).check().ok is False
    assert history.check().counterexample.check().ok is False


def test_keys_in_values():
    text = events(
        "0 invoke write [1 5]",
        "0 ok write [1 5]",
        "1 invoke write [2 6]",
        "1 ok write [2 6]",
        "1 invoke cas [2 [6 7]]",
        "1 ok cas [2 [6 7]]",
        "0 invoke read [1 nil]",
        "0 ok read [1 5]",
    )
    history = dl.History.from_edn(text)
    assert described(history) == ["0: write(1, 5)", "1: write(2, 6)", "1: cas(2, [6, 7]) -> null", "0: read(1) -> 5"]
    assert history.check().ok
    assert dl.History.from_edn(text, keyed=False).check().ok is False
    tagged = text.replace(":value [", ":value #jepsen.independent.Tuple [")
    assert described(dl.History.from_edn(tagged)) == described(history)


def test_an_ambiguous_log_requires_keyed():
    text = events("0 ok write [7 1]", "0 ok read [7 1]")
    with pytest.raises(dl.HistoryError, match="line 2.*keyed="):
        dl.History.from_edn(text)
    assert described(dl.History.from_edn(text, keyed=True)) == ["0: write(7, 1)", "0: read(7) -> 1"]
    assert described(dl.History.from_edn(text, keyed=False))[1] == "0: read() -> [7, 1]"


def test_keys_in_a_field_of_their_own():
    text = """{:process 0, :type :invoke, :f :put, :key "0", :value "x 0"}
    {:process 0, :type :ok, :f :put, :key "0", :value "x 0"}
    {:process 0, :type :invoke, :f :get, :key "1", :value nil}
    {:process 0, :type :ok, :f :get, :key "1", :value ""}"""
    assert described(dl.History.from_edn(text)) == ["0: write(0, x 0)", "0: read(1) -> "]
    assert dl.History.from_edn(text, initial="").check().ok


@pytest.mark.usefixtures("bare_verdicts")
def test_events_without_a_process_are_one_transaction():
    aborted = "{:type :invoke, :value [[:w :x 1]]} {:type :fail, :value [[:w :x 1]]}"
    read = "{:type :invoke, :value [[:r :x nil]]} {:type :ok, :value [[:r :x 1]]}"
    assert dl.History.from_edn(aborted + read).check("read-committed").ok is False
    appended = "{:type :invoke, :value [[:append :x 1]]} {:type :ok, :value [[:append :x 1]]}"
    listed = "{:type :invoke, :value [[:r :x nil]]} {:type :ok, :value [[:r :x [1]]]}"
    assert dl.History.from_edn(appended).check("serializable").ok
    assert dl.History.from_edn(appended + listed).check("serializable").ok
    alone = dl.History.from_edn("{:type :ok, :value [[:append :x 1]]} {:type :ok, :value [[:r :x [1]]]}")
    assert len(alone) == 2
    assert alone.check("serializable").ok


def test_transactions_by_any_name():
    text = events(
        "0 invoke write [[:w 5 1]]",
        "0 ok write [[:w 5 1]]",
        "1 invoke read [[:r 5 nil] [:r 6 nil]]",
        "1 ok read [[:r 5 1] [:r 6 nil]]",
        "1 invoke txn [[:write :x 1] [:read :y nil]]",
        "1 ok txn [[:write :x 1] [:read :y nil]]",
    )
    history = dl.History.from_edn(text)
    assert described(history) == ["0: txn[w(5, 1)]", "1: txn[r(5, 1) r(6, null)]", "1: txn[w(x, 1) r(y, null)]"]
    assert history.check("serializable").ok


def test_the_initial_value_can_be_set():
    text = events("0 invoke read nil", "0 ok read 0")
    assert dl.History.from_edn(text).check().ok is False
    assert dl.History.from_edn(text, initial=0).check().ok
    for history in (dl.History.from_edn(text), dl.History.from_ops(list(dl.History.from_edn(text)))):
        assert history.check().ok is False
        history.initial = 0
        assert history.check().ok
        assert history.select([0]).check().ok
        assert history.columns["initial"] == [0]
        history.initial = None
        assert history.check().ok is False
    assert dl.History.parse("R(x,7)", initial=7).check().ok
    assert dl.History.from_jsonl('{"kind": "read", "result": 7}', initial=7).check().ok


@pytest.mark.usefixtures("bare_verdicts")
def test_the_meaning_of_a_nil_read_is_configurable():
    text = events("0 invoke write 1", "0 ok write 1", "0 invoke read nil", "0 ok read nil")
    assert dl.History.from_edn(text).check().ok is False
    assert dl.History.from_edn(text, nil="unknown").check().ok
    row = '{"kind": "write", "argument": 1}\n{"kind": "read", "result": null}'
    assert dl.History.from_jsonl(row).check().ok is False
    assert dl.History.from_jsonl(row, nil="unknown").check().ok
    with pytest.raises(dl.HistoryError, match="nothing.*unknown"):
        dl.History.from_edn(text, nil="perhaps")


def test_a_drain_dequeues_its_elements():
    text = events("0 invoke enqueue 1", "0 ok enqueue 1", "0 invoke enqueue 2", "0 ok enqueue 2", "1 invoke drain nil")
    assert dl.History.from_edn(text + events("1 ok drain [1 2]")).check(spec="queue").ok
    assert dl.History.from_edn(text + events("1 ok drain [2 1]")).check(spec="queue").ok is False
    assert len(dl.History.from_edn(text + events("1 fail drain nil"))) == 2
    with pytest.raises(dl.HistoryError, match="line 5, column 1: the result of this :drain is unknown"):
        dl.History.from_edn(text + events("1 info drain nil"))


def test_bank_transfers_name_their_parts():
    text = events("0 invoke transfer {:from 0, :to 1, :amount 0}", "0 ok transfer {:from 0, :to 1, :amount 0}")
    balances = events("1 invoke read nil", "1 ok read {1 0, 0 0}")
    history = dl.History.from_edn(text + balances)
    assert described(history) == ["0: transfer([0, 1, 0])", "1: read() -> [[0, 0], [1, 0]]"]
    assert history.check(spec="bank").ok
    as_rows = dl.History.from_ops([("a", "transfer", None, {"from": 0, "to": 1, "amount": 0}, True)])
    assert as_rows.describe(0) == "transfer([0, 1, 0]) -> true"


TABLE = (
    "0\t:invoke\t:write\t1\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n"
)


def test_tab_separated_jepsen_history(tmp_path):
    wanted = ["0: write(1)", "1: read() -> 1"]
    assert described(dl.History.from_edn(TABLE)) == wanted
    (tmp_path / "history.txt").write_text(TABLE)
    assert described(dl.History.from_edn(tmp_path / "history.txt")) == wanted
    assert described(dl.History.from_edn(str(tmp_path / "history.txt"))) == wanted


def test_events_in_json(tmp_path):
    stages = [("invoke", "write", 0, 1), ("ok", "write", 0, 1), ("invoke", "read", 1, None), ("ok", "read", 1, 1)]
    log = [{"process": p, "type": t, "f": f, "value": v, "time": 5} for t, f, p, v in stages]
    log.insert(1, {"process": "nemesis", "type": "info", "f": "start", "value": {"deep": [1.5]}})
    wanted = ["0: write(1)", "1: read() -> 1"]
    for text in (json.dumps(log), json.dumps(log, indent=2), "\n".join(map(json.dumps, log))):
        assert described(dl.History.from_jsonl(text)) == wanted
        (tmp_path / "log.json").write_text(text)
        assert described(dl.History.from_jsonl(tmp_path / "log.json")) == wanted
    balances = [
        {"process": 0, "type": "ok", "f": "transfer", "value": {"from": 0, "to": 1, "amount": 0}},
        {"process": 0, "type": "ok", "f": "read", "value": {"0": 0, "1": 0}},
    ]
    assert dl.History.from_jsonl(json.dumps(balances)).check(spec="bank").ok


def test_textbook_notation():
    assert dl.History.parse("P1: W(x)a\nP2: R(x)a").check().ok
    assert dl.History.parse("P1: W(x)a\nP2: R(x)NIL R(x)a", times="lockstep").check().ok
    assert dl.History.parse("P1: W(x)a W(x)b\nP2: R(x)b R(x)a").check("sequential").ok is False


def test_atoms_of_edn():
    log = "".join(
        f"{{:process 0 :type :ok :f :write :value {it}}}\n" for it in (r'"a\bc"', "[##Inf 3]", r"\,", "1/2", "2N")
    )
    written = [op.argument for op in dl.History.from_edn(log)]
    assert written == ["a\bc", [float("inf"), 3], ",", "1/2", 2]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\n\n"])
def test_files_in_any_encoding_and_line_ending(tmp_path, encoding, end):
    history = dl.History.from_ops(
        [("a", "write", "größe", "ä\u2028\x85é"), ("b", "read", "größe", None, "ä\u2028\x85é")]
    )
    for name, write, read in (
        ("h.edn", history.to_edn, dl.History.from_edn),
        ("h.jsonl", history.to_jsonl, dl.History.from_jsonl),
    ):
        (tmp_path / name).write_bytes(write().replace("\n", end).encode(encoding))
        stated = encoding if encoding.endswith(("-le", "-be")) else None
        assert described(read(tmp_path / name, encoding=stated)) == described(history)
        assert described(read((tmp_path / name).read_bytes(), encoding=stated)) == described(history)
    assert described(dl.History.from_edn("\ufeff" + history.to_edn())) == described(history)


@pytest.mark.parametrize(
    ("read", "text", "named"),
    [
        (dl.History.from_edn, '{"process": 0, "type": "ok"}', "from_jsonl"),
        (dl.History.from_edn, events("0 maybe read nil"), "line 1.*:invoke, :ok, :fail, :info"),
        (dl.History.from_edn, "[" * 1_000_000, "200 levels"),
        (dl.History.from_edn, TABLE + "two words\n", "line 6, column 1.*separated by tabs"),
        (dl.History.from_jsonl, "[" * 1_000_000, "line 1"),
        (dl.History.from_jsonl, '{"kind": "read", "result": ' + "[" * 100_000, "nested too deeply"),
        (dl.History.from_jsonl, '[{"kind": "read"} {"kind": "read"}]', "line 1, column 19.*missing"),
        (dl.History.from_jsonl, '[{"kind": "read"}] 5', "line 1, column 20"),
        (
            dl.History.from_jsonl,
            '\n{"process": 0, "type": "maybe", "f": "read"}',
            "line 2, column 1.*:invoke, :ok, :fail, :info",
        ),
        (dl.History.from_jsonl, '{"process": 0, "kind": "read", "colour": 5}', "colour"),
        (dl.History.parse, "R(x," + "[" * 100_000, "200 levels"),
    ],
)
def test_invalid_text_is_refused_with_its_location(read, text, named):
    with pytest.raises(dl.HistoryError, match=named):
        read(text)


def test_recursive_values_are_refused():
    endless = []
    endless.append(endless)
    with pytest.raises(dl.HistoryError, match="200 levels"):
        dl.History.from_ops([("a", "write", "x", endless)])


@pytest.mark.filterwarnings(r"ignore:.* in all\)")  # damaged input
def test_no_text_makes_a_reader_panic():
    rng = random.Random(5)
    good = (
        WRITTEN + TABLE + '{"kind": "read", "result": [1, {"a": "\\u0041"}], "invoked": 1e3}\nC1: W(x,1)@[0,3]? [R(x)a]'
    )
    for _ in range(400):
        begin = rng.randrange(len(good))
        text = list(good[begin : begin + rng.randrange(1, 200)])
        for _ in range(rng.randrange(4)):
            text[rng.randrange(len(text))] = rng.choice('{}[]()"\\:;#^@,\t\n 0aé\ud800')
        for read in (dl.History.from_edn, dl.History.from_jsonl, dl.History.parse):
            try:
                read("\n" + "".join(text))
            except dl.HistoryError:
                pass


@pytest.mark.thorough
@pytest.mark.usefixtures("bare_verdicts")
@pytest.mark.filterwarnings(r"ignore:.* in all\)")  # damaged input
def test_the_jsonl_fast_path_agrees_with_the_slow_path(monkeypatch):
    rng = random.Random(5)
    columns, quick = texts.columns, 0

    def read(text):
        try:
            history = dl.History.from_jsonl(text)
            return repr(list(history)), history.check().ok
        except dl.DistlabError as error:
            return str(error)

    for _ in range(600):
        rows, now = [], 0
        for number in range(rng.randrange(1, 8)):
            now += rng.choice([0, 1, 2.5])
            kind = rng.choice(["read", "write", "cas", 7] if rng.random() < 0.1 else ["read", "write", "cas"])
            row = {"process": f"p{number}", "kind": kind, "invoked": now}
            row["completed"] = rng.choice([now, now + 1, None, now + 3.5, now - 1 if rng.random() < 0.1 else now + 2])
            more = {"key": "x", "argument": [1, 2], "result": True, "status": rng.choice(["ok", "fail", "info", None])}
            rows.append(row | {name: value for name, value in more.items() if rng.random() < 0.5})
        text = "\n".join(map(json.dumps, rows))
        quick += columns(text) is not None
        found = read(text)
        with monkeypatch.context() as patch:
            patch.setattr(texts, "columns", lambda _: None)
            assert read(text) == found, text
    assert quick > 200


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_every_line_ending_separates_clients(end):
    history = dl.History.parse(f"C1: W(x,1)@[0,3]{end}C2: R(x,1)@[4,7]{end}")
    assert described(history) == ["C1: write(x, 1)", "C2: read(x) -> 1"]
