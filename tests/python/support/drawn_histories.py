"""Draws histories in every format and notation, with edits that change, garble or remove one meaningful part."""

import csv
import io
import json
import random
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import numpy as np

import distlab as dl
from distlab.cli.history_files import Source, detect_format
from support.edited_inputs import Drawn

MAX_EDITS = 60
BARS = ("|-|", "[-]", "<->", "\u251c\u2500\u2524", "|\u2014|")
"""The styles of bars: the opening mark, the dash and the closing mark."""


class Op(NamedTuple):
    """An operation of the client ``row``. Its times are also the columns of the ends of its bar."""

    row: int
    kind: str
    key: str
    value: int
    begin: int
    end: int


def intervals(rng):
    """Return the operations of two or three clients, by client and time. Each is wide enough for its text."""
    ops = []
    for row in range(rng.randint(2, 3)):
        end = 0
        for _ in range(rng.randint(2, 3)):
            begin = end + rng.randint(2 if end else 1, 9)
            end = begin + rng.randint(9, 20)
            ops.append(Op(row, rng.choice(["read", "write"]), rng.choice("xy"), len(ops) + 1, begin, end))
    return ops


def picture(ops, *, names, bar, is_below=False):
    """Draw each operation in a bar, or above it. ``names`` is a pattern, or "some" for a name in the second row."""
    lines = []
    for row in sorted({op.row for op in ops}):
        name = ("P1: " if row == 1 else "") if names == "some" else names.format(row)
        labels, bars = name.ljust(4), "    "
        for op in (op for op in ops if op.row == row):
            label, width = f"{op.kind[0].upper()}({op.key},{op.value})", op.end - op.begin - 1
            bars = bars.ljust(4 + op.begin) + bar[0] + bar[1] * width + bar[2]
            inside = f" {label.center(width)}" if is_below else bar[0] + label.center(width, bar[1]) + bar[2]
            labels = labels.ljust(4 + op.begin) + inside
        lines += [labels, bars] if is_below else [labels]
    return "\n".join(lines)


def contents(history):
    """Return what the checkers and plots see of a history. Its Python columns may hold cells that they ignore."""
    history._require_one_reading()
    return repr(dl.History._wrap(history.native).to_jsonl()), history.initial


def drawn(rng, text, read, edits):
    """Return an input with some of its edits, and of the copies in which a line is removed or garbled."""
    lines = text.split("\n")
    for number, line in enumerate(lines):
        if any(character.isdigit() for character in line):
            edits.append((f"remove line {number + 1}", "\n".join(lines[:number] + lines[number + 1 :])))
            edits.append((f"garble line {number + 1}", "\n".join([*lines[:number], "%&", *lines[number + 1 :]])))
    edits = [edit for edit in edits if edit[1] != text]
    return Drawn(text, read, rng.sample(edits, min(len(edits), MAX_EDITS)))


def field_edits(records, write, is_meaningful=lambda record, name: True):
    """Return the texts in which one field of a record is changed, garbled, blank or removed."""
    edits = []
    for number, record in enumerate(records):
        for name in (name for name in record if is_meaningful(record, name)):
            value, rest = record[name], {other: cell for other, cell in record.items() if other != name}
            others = {"read": "write", "write": "read", "ok": "fail", "fail": "ok", "invoke": "ok", "R": "W", "W": "R"}
            changed = value + 100 if isinstance(value, int) else others.get(str(value), "z")
            copies = {"change": changed, "garble": "%&", "blank": None}
            for verb, copy in [*((verb, record | {name: cell}) for verb, cell in copies.items()), ("remove", rest)]:
                text = write([*records[:number], copy, *records[number + 1 :]])
                edits.append((f"{verb} {name} of record {number + 1}", text))
    return edits


def cells(record, *names):
    return ["" if record.get(name) is None else record[name] for name in names]


# --- typed text ---------------------------------------------------------------------------------------------


def parsed(text, times=None):
    return contents(dl.History.parse(text, times=times))


def typed_records(rng):
    return [op._asdict() | {"kind": op.kind[0].upper()} for op in intervals(rng)]


def by_row(records, form, *, name="P{}: ", between=" ", rows="\n"):
    fields = ("kind", "key", "value", "begin", "end")
    return rows.join(
        name.format(row) + between.join(form.format(*cells(op, *fields)) for op in records if op["row"] == row)
        for row in sorted({record["row"] for record in records})
    )


def notation(rng, forms, times=None, **layout):
    records, form = typed_records(rng), rng.choice(forms)
    write = partial(by_row, form=form, **layout)
    used = ("kind", "key", "value", *(("begin", "end") if "@" in form else ()))
    edits = field_edits(records, write, lambda _, name: name in used)
    return drawn(rng, write(records), partial(parsed, times=times), edits)


def bars(rng, *, is_below=False):
    ops, bar = intervals(rng), rng.choice(BARS)
    draw = partial(picture, names=rng.choice(["P{}: ", "", "some"]), bar=bar, is_below=is_below)
    text, edits = draw(ops), []
    for number, op in enumerate(ops):
        for change in {"begin": op.begin + 2}, {"end": op.end - 2}, {"key": "z"}, {"value": 0}:
            edits.append(
                (f"{change} in bar {number}", draw([*ops[:number], op._replace(**change), *ops[number + 1 :]]))
            )
        label = f"{op.kind[0].upper()}({op.key},{op.value})"
        edits.append((f"remove the label of bar {number}", text.replace(label, (" " if is_below else bar[1]) * 6)))
    for at in (at for at, character in enumerate(text) if character in (bar[0], bar[2])):
        edits += [(f"{mark!r} for the mark at {at}", text[:at] + mark + text[at + 1 :]) for mark in " %"]
    lone = bar[0] + bar[1] * 4 + bar[2]
    edits += [("add a bar", f"{text}  {lone}"), ("add a line with a bar", f"{text}\n     {lone}")]
    return drawn(rng, text, partial(parsed, times="columns"), edits)


def actions(rng):
    steps = [{"kind": op.kind[0].upper(), "number": op.row + 1, "item": op.key} for op in intervals(rng)]
    return rng.sample(steps, len(steps))


def schedule(rng):
    form, end = rng.choice([("{}{}({})", "c1; a2"), ("{}{}[{}]", "a1; c2"), ("T{1}:{0}({2})", "T1:commit; T2:abort")])

    def write(steps):
        return "; ".join([*(form.format(*cells(step, "kind", "number", "item")) for step in steps), end])

    steps = actions(rng)
    edits = [*field_edits(steps, write), ("remove the ends", write(steps).removesuffix(end))]
    return drawn(rng, write(steps), parsed, edits)


def schedule_table(rng):
    steps = actions(rng)
    numbers = sorted({step["number"] for step in steps})

    def write(steps):
        rows = [["{}({})".format(*cells(s, "kind", "item")) * (s["number"] == n) for n in numbers] for s in steps]
        return "\n".join(" | ".join(row) for row in [[f"T{number}" for number in numbers], *rows])

    edits = field_edits(steps, write, lambda _, name: name != "number")
    return drawn(rng, write(steps), lambda text: str(dl.validate(text)) + repr(parsed(text)), edits)


def diagram(rng):
    def write(messages):
        events = {process: [f"{process}0"] for process in "pqr"}
        for message in messages:
            events[message["from"]].append("send({})".format(*cells(message, "sent")))
            events[message["to"]].append("recv({})".format(*cells(message, "received")))
        return "\n".join(f"{process}: {' '.join(own)}" for process, own in events.items())

    def read(text):
        found = dl.causality(text)
        return repr(found.vector_clocks())

    pairs = [rng.sample("pqr", 2) for _ in range(4)]
    messages = [{"from": a, "to": b, "sent": f"m{n}", "received": f"m{n}"} for n, (a, b) in enumerate(pairs)]
    return drawn(rng, write(messages), read, field_edits(messages, write, lambda _, name: name in ("sent", "received")))


# --- logs of events -----------------------------------------------------------------------------------------


def events(rng, values):
    """Return the events of a log. ``values`` is the form of its values: plain, keyed or txn."""
    found = []
    for op in intervals(rng):
        for stage, time in ("invoke", op.begin), ("ok", op.end):
            value = op.value if op.kind == "write" or stage == "ok" else None
            value = {"plain": value, "keyed": [op.key, value], "txn": [[op.kind[0], op.key, value]]}[values]
            function = "txn" if values == "txn" else op.kind
            found.append({"process": op.row, "type": stage, "f": function, "value": value, "time": 10 * time + op.row})
    return sorted(found, key=lambda event: event["time"])


def edn(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f":{name} {edn(field)}" for name, field in value.items()) + "}"
    if isinstance(value, list):
        return f"[{' '.join(map(edn, value))}]"
    return "nil" if value is None else f":{value}" if isinstance(value, str) else str(value)


def tabs(event, prefix=""):
    return prefix + "\t".join(edn(event[name]) for name in ("process", "type", "f", "value") if name in event)


def as_the_command_reads(text):
    return contents(Source("history", text, detect_format(text)).history(initial=None, nil=None, keyed=None))


def log(rng, line, read, values="plain", brackets=("", "", "")):
    def write(records):
        return brackets[0] + f"{brackets[1]}\n".join(map(line, records)) + brackets[2] + "\n"

    def is_meaningful(event, name):
        # One event of a pair may omit what the other has, and an invocation has no result yet.
        is_result = event["type"] == "ok" and (event["f"] == "read" or values == "txn")
        return {"value": is_result, "f": event["type"] == "invoke" and values != "txn", "time": has_times}.get(
            name, True
        )

    records = events(rng, values)
    has_times = "time" in write(records)
    edits = field_edits(records, write, is_meaningful)
    for number, event in enumerate(records):
        copies = {"repeat": [event, event]}
        if event["f"] == "write" and values == "plain":
            copies["change the value of"] = [event | {"value": 100}]
        for verb, copy in copies.items():
            edits.append((f"{verb} event {number + 1}", write([*records[:number], *copy, *records[number + 1 :]])))
    text = write(records)
    edits.append(("cut off the last line", text[: text.rindex("ok") + 1]))
    return drawn(rng, text, read if read is as_the_command_reads else lambda text: contents(read(text)), edits)


def porcupine(rng):
    def read(text):
        return contents(
            dl.History.from_events([json.loads(line) if "[" in line else line for line in text.split("\n")])
        )

    def write(records):
        return "\n".join(json.dumps(list(record.values())) for record in records)

    timed = []
    for op in intervals(rng):
        call = {"stage": "call", "id": op.value, "process": op.row, "kind": op.kind, "key": op.key}
        timed.append((op.begin, call | {"argument": op.value if op.kind == "write" else None}))
        timed.append((op.end, {"stage": "return", "id": op.value, "result": op.value if op.kind == "read" else None}))
    records = [record for _, record in sorted(timed, key=lambda pair: pair[0])]
    return drawn(rng, write(records), read, field_edits(records, write, lambda record, name: record[name] is not None))


# --- tables of operations -----------------------------------------------------------------------------------


def operations(rng):
    return [
        {"process": f"p{op.row}", "kind": op.kind, "key": op.key}
        | {"argument" if op.kind == "write" else "result": op.value}
        | {"status": "fail" if op.kind == "write" and rng.random() < 0.3 else "ok"}
        | {"invoked": op.begin, "completed": op.end}
        for op in intervals(rng)
    ]


def is_not_default(record, name):
    return (name, record[name]) != ("status", "ok")


def json_operations(rng, *, is_array=False):
    def write(records):
        lines = list(map(json.dumps, records))
        return "[" + ",\n".join(lines) + "]\n" if is_array else "\n".join(lines) + "\n"

    records = operations(rng)
    text, edits = write(records), field_edits(records, write, is_not_default)
    head, _, tail = text.rpartition('"key"')
    edits += [("repeat a field", f'{head}"key": "z", "key"{tail}'), ("add text", f"{text}and more")]
    return drawn(rng, text, lambda text: contents(dl.History.from_jsonl(text)), edits)


def read_columns(text):
    """Read a table with a heading into columns, as a library of data frames does."""
    names, *rows = csv.reader(io.StringIO(text))
    cells = [[int(cell) if cell.isdigit() else cell or None for cell in row] for row in rows]
    return {name: [(row + [None] * len(names))[index] for row in cells] for index, name in enumerate(names)}


def frame(rng, read=lambda text: dl.History.from_columns(read_columns(text))):
    names = ("process", "kind", "key", "argument", "result", "status", "invoked", "completed")

    def write(records):
        return "\n".join(",".join(map(str, row)) for row in [names, *(cells(record, *names) for record in records)])

    records = operations(rng)
    text, edits = write(records), field_edits(records, write)
    edits += [(f"rename the column {name}", text.replace(name, f"my_{name}")) for name in names]
    return drawn(rng, text, lambda text: contents(read(text)), edits)


def transaction_arrays(rng):
    def read(text):
        arrays = dict(json.loads(line) for line in text.split("\n") if line.startswith("["))
        return contents(dl.History.from_transactions(**{name: np.array(array) for name, array in arrays.items()}))

    def write(records):
        arrays = {name: [record[name] for record in records if name in record] for name in names}
        return "\n".join(map(json.dumps, (arrays | {"starts": list(range(len(records) + 1))}).items()))

    names = ("process", "status", "invoked", "completed", "function", "key", "value")
    rows = [(op.row, 1 if op.value == 1 else 0, op.begin, op.end, 1, ord(op.key), op.value) for op in intervals(rng)]
    records = [dict(zip(names, row, strict=True)) for row in rows]
    text = write(records)
    edits = [(f"rename the array {name}", text.replace(name, name.upper())) for name in names]
    return drawn(rng, text, read, edits + field_edits(records, write))


CALLS = ["{}({},{})", "{}{}{}", "{}({}){}", "{}({})={}", "{}({}={})", "{}({}) -> {}"]
from_edn, from_jsonl = dl.History.from_edn, dl.History.from_jsonl

FORMATS: dict[str, Callable[[random.Random], Drawn]] = {
    "typed history": partial(notation, forms=CALLS),
    "typed history in one line": partial(notation, forms=CALLS, times="lockstep", name="", rows=" | "),
    "typed history with times": partial(notation, forms=["{}({},{})@[{},{}]"]),
    "typed transactions": partial(notation, forms=["[{}({},{}) R(z,0)]"]),
    "typed history in columns": partial(notation, forms=CALLS, times="columns", between="    "),
    "typed history in cells": partial(notation, forms=CALLS, times="columns", name="| P{} | ", between=" | "),
    "typed history with tabs": partial(notation, forms=CALLS, times="columns", name="P{}:\t", between="\t"),
    "bars": bars,
    "bars below their operations": partial(bars, is_below=True),
    "schedule": schedule,
    "schedule as a table": schedule_table,
    "space-time diagram": diagram,
    "history.edn": partial(log, line=edn, read=from_edn),
    "history.edn as a vector, with keys": partial(
        log, line=edn, read=from_edn, values="keyed", brackets=("[", "", "]")
    ),
    "history.edn of transactions": partial(log, line=edn, read=from_edn, values="txn"),
    "history.txt": partial(log, line=tabs, read=from_edn),
    "jepsen.log": partial(log, line=partial(tabs, prefix="INFO  jepsen.util - "), read=from_edn),
    "events in JSON lines": partial(log, line=json.dumps, read=from_jsonl),
    "events in a JSON array": partial(log, line=json.dumps, read=from_jsonl, values="txn", brackets=("[", ",", "]")),
    "distlab check": lambda rng: log(rng, rng.choice([edn, tabs, json.dumps]), as_the_command_reads),
    "calls and returns": porcupine,
    "operations in JSON lines": json_operations,
    "operations in a JSON array": partial(json_operations, is_array=True),
    "history as a data frame": frame,
    "history in CSV": partial(frame, read=dl.History.from_csv),
    "transactions in arrays": transaction_arrays,
}
