"""``distlab check``: formats, options, exit statuses and bad input."""

import io
import json
import os
import random
import shlex
from pathlib import Path

import pytest

import distlab as dl
from distlab.cli.commands import main
from support.tiers import scaled

STALE = "a: W(x,1)@[0,1] W(x,2)@[2,3] | b: R(x,1)@[4,5]"
LOST_UPDATE = "[R(1,0) W(1,1)] | [R(1,0) W(1,2)]"


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    """Return a function that writes the file ``h``, checks it, and returns the exit status and the output."""
    monkeypatch.chdir(tmp_path)

    def run(content, flags="", file="h"):
        Path("h").write_bytes(content if isinstance(content, bytes) else content.encode())
        return main(["check", file, *shlex.split(flags)]), "".join(capsys.readouterr())

    return run


def log(*operations, line="{{:process {0}, :type :{1}, :f :{2}, :value {3}}}\n"):
    """Return a Jepsen log of consecutive operations, each given as its function and its two values."""
    return "".join(
        line.format(process, "invoke", function, given) + line.format(process, "ok", function, returned)
        for process, (function, given, returned) in enumerate(operations)
    )


def formats(read):
    """Return a history that writes 1 and 2 and then reads ``read``, in every format."""
    text = STALE.replace("R(x,1)", f"R(x,{read})")
    history, operations = dl.History.parse(text), [("write", 1, 1), ("write", 2, 2), ("read", "nil", read)]
    events = log(*operations, line='{{"process": {0}, "type": "{1}", "f": "{2}", "value": {3}}}\n')
    return {
        "text": text,
        "edn": history.to_edn(),
        "edn vector": f"; a comment\n[{log(*operations)}]",
        "edn records": log(*operations).replace("{", "#jepsen.history.Op{"),
        "table": log(*operations, line="{0}\t:{1}\t:{2}\t{3}\n"),
        "json lines": history.to_jsonl(),
        "json array": json.dumps([json.loads(it) for it in history.to_jsonl().splitlines()], indent=2),
        "json events": events.replace("nil", "null"),
    }


@pytest.mark.parametrize("name", formats(1))
def test_every_format_is_detected_from_its_content(check, name):
    assert check(formats(2)[name])[0] == 0
    assert check(formats(1)[name])[0] == 1
    assert check(formats(1)[name].replace("\n", "\r\n").encode("utf-16"))[0] == 1


@pytest.mark.parametrize(
    ("content", "flags", "without", "status"),
    [
        (STALE, "--model sequential,causal", 1, 0),
        (LOST_UPDATE, "-m 'Read Committed'", 1, 0),
        ("a: R(x,7)", "--initial 7", 1, 0),
        ("a: R(x,empty)", "--initial empty", 1, 0),
        (log(("dequeue", "nil", 4)), "--spec queue --initial '[4, 5]'", 1, 0),
        (log(("write", 1, 1), ("read", "nil", "nil"), ("read", "nil", 1)), "--nil unknown", 1, 0),
        (log(("write", "[1 1]", "[1 1]"), ("read", "[2 nil]", "[2 nil]")), "--no-keyed", 0, 1),
        ("[W(1,1)] [W(1,2)] [R(1,2)]", """--versions '{"1": [2, 1]}'""", 0, 1),
        (log(("add", 1, 1), ("read", "nil", "[]")) + log(*[("read", "nil", "[1]")] * 2), "-m eventual", 1, 0),
        (STALE, "--format json", 1, 254),
    ],
)
def test_an_option_changes_the_verdict(check, content, flags, without, status):
    assert (check(content)[0], check(content, flags)[0]) == (without, status)


@pytest.mark.parametrize("flags", ["-m causal -m linearizable", "-m all"])
def test_one_violated_model_makes_the_history_invalid(check, flags):
    status, output = check(STALE, flags)
    assert status == 1
    assert {"causal: valid", "linearizable: invalid (stale read)"} <= set(output.splitlines())


@pytest.mark.parametrize("content", ["", "[]", "; nothing\n", "a: W(x,1)", "a: W(x,1)? | b: R(x,1)!"])
def test_nothing_to_check_is_unknown(check, content):
    status, output = check(content)
    assert (status, "nothing to check" in output) == (2, True)
    assert "nothing to check" in Path("h.html").read_text("utf-8")


def test_a_log_without_values_is_not_valid(check):
    status, output = check(formats(1)["edn vector"].replace(":value", ":val"))
    assert (status, "has no :value" in output) == (254, True)


def test_an_exhausted_budget_is_unknown(check):
    history = "\n".join(f"p{it}: increment(x,{2 << it})@[0,9]" for it in range(14)) + "\nq: R(x,1001)@[0,9]"
    assert check(history, "--spec kv --states 1")[0] == 2


def test_limits_reach_the_checker(check, monkeypatch):
    seen, real = {}, dl.History.check
    monkeypatch.setattr(dl.History, "check", lambda *it, **options: seen.update(options) or real(*it, **options))
    assert check(STALE, "--time-limit 5min --memory 900000000 --no-shrink")[0] == 1
    assert (seen["time_limit"], seen["memory"], seen["shrink"]) == ("5min", 900_000_000, False)


def test_a_specification_is_loaded_from_a_file(check):
    Path("ids.py").write_text(
        "class Unique:\n"
        "    def initial(self): return frozenset()\n"
        "    def step(self, seen, op): return op.result not in seen, seen | {op.result}\n"
    )
    for second, status in ((2, 0), (1, 1)):
        assert check(log(("generate", "nil", 1), ("generate", "nil", second)), "--spec ids.py:Unique")[0] == status
    assert check(STALE, "--spec ids.py:Other") == (254, "distlab: --spec: ids.py does not define Other\n")


@pytest.mark.parametrize(
    ("content", "flags", "message"),
    [
        (STALE, "--model linear1", "--model: expected one of linearizable"),
        (STALE, "--frobnicate", "--frobnicate"),
        (STALE, "--time-limit 0", "--time-limit: expected"),
        (STALE, "--initial '[1,'", "--initial: expected JSON"),
        (STALE, "--initial @absent", "cannot read absent"),
        (STALE, "--spec absent.py:A", "cannot load absent.py"),
        (STALE, "--keyed", "do not apply"),
        (STALE, "--report ./h", "other than the history"),
        (STALE, "--report .", "cannot write"),
        (LOST_UPDATE, """--versions '{"y": [1]}'""", "keys that occur in the history, got 'y'"),
        (log(("write", 1, 1)) + "{:process", "", "h: line 3"),
        (log(("echo", 1, 1)), "-m linearizable", "use --workload"),
    ],
)
def test_bad_input_is_named(check, content, flags, message):
    status, output = check(content, flags)
    assert status == 254
    assert message in output
    assert Path("h").read_text() == content


def test_the_history_may_be_in_a_folder_or_on_standard_input(check, monkeypatch):
    with pytest.raises(FileNotFoundError) as missing:
        os.stat("history.edn")
    assert check("", file=".") == (254, f"distlab: history.edn: cannot read the history: {missing.value.strerror}\n")
    Path("history.edn").write_text(formats(1)["edn"])
    assert check("", file=".")[0] == 1
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(STALE.encode())))
    assert check("", file="-")[0] == 1


def test_the_report_goes_where_it_is_asked_to(check):
    check(LOST_UPDATE, "--no-report")
    check(LOST_UPDATE, "--report new/r.html")
    assert list(Path().rglob("*.html")) == [Path("new/r.html")]
    assert "lost update" in Path("new/r.html").read_text("utf-8")


def test_damaged_files_give_a_verdict_or_a_message(check):
    samples = [it.encode() for it in (*formats(1).values(), LOST_UPDATE)]
    pieces = [*(bytes([it]) for it in b'{}[]":;#\n\t\0\xff\x1b-.'), b"", b"9" * 25, b"1e308", b"1e-320", b"null"]
    for seed in range(scaled(150, 4_000)):
        draw = random.Random(seed)
        data = draw.choice(samples)
        at = draw.randrange(len(data))
        status, output = check(data[:at] + draw.choice(pieces) + data[at + draw.randrange(4) :])
        assert status in (0, 1, 2, 254), (seed, output)
        assert "\x1b" not in output, seed


@pytest.mark.parametrize("header", ["process,kind,key\n", '"process";"kind";"key"\r\n', "\tprocess\tkind\tkey\n"])
def test_a_table_without_times_is_refused_as_such(check, header):
    status, output = check(f"{header}a,write,cart\n")
    assert status == 254 and "No line has process, kind" in output
    assert "No line has" not in check("Wx1, Rx1, Rx2\nW(")[1]
