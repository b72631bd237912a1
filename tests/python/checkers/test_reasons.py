"""The reason of a verdict cites only operations that its counterexample and its plot show, by the same names."""

import random
import re

import pytest
from matplotlib.figure import Figure
from matplotlib.text import Annotation

import distlab as dl
from distlab.checkers.verdict import MODELS
from distlab.errors.vacuous import quietly
from support.tiers import scaled

TRANSACTIONAL = MODELS[MODELS.index("strict-serializable") :]


def accesses(rng, count, lists):
    """Return random accesses to two keys, with distinct written values and reads of any of those."""
    keys = [rng.choice("xy") for _ in range(count)]
    writes = [rng.random() < 0.5 for _ in keys]
    found = []
    for value, (key, is_write) in enumerate(zip(keys, writes, strict=True), 1):
        written = [i + 1 for i in range(min(count, value + 2)) if writes[i] and keys[i] == key]
        if is_write:
            found.append(("append" if lists else "w", key, value))
        elif lists:
            found.append(("r", key, [it for it in written if rng.random() < 0.8]))
        else:
            found.append(("r", key, rng.choice([None, *written])))
    return found


def random_history(seed, model):
    rng, ops = random.Random(seed), []
    size = 2 if model in TRANSACTIONAL else 1
    all_ = accesses(rng, 10 * size, lists=size == 2 and seed % 2)
    for i in range(10):
        process, times = f"c{rng.randrange(3)}", (3 * i, 3 * i + 0.5)
        how, key, value = all_[i]
        status = "fail" if rng.random() < 0.05 else "ok"
        if size == 2:
            ops.append((process, "txn", None, all_[2 * i : 2 * i + 2], None, status, *times))
            continue
        ops.append(
            (process, *(("write", key, value, None) if how == "w" else ("read", key, None, value)), status, *times)
        )
        if "release" in model:
            ops.insert(-1, (process, "acquire", "l", None, None, "ok", 3 * i - 1, 3 * i - 0.5))
            ops.append((process, "release", "l", None, None, "ok", 3 * i + 1, 3 * i + 1.5))
    return dl.History.from_ops(ops)


def violations(model, count):
    with quietly():
        verdicts = (random_history(seed, model).check(model) for seed in range(400))
        found = [it for it, _ in zip((it for it in verdicts if it.ok is False), range(count), strict=False)]
    assert len(found) >= 5
    return found


def names(text):
    """Return the names of the transactions and processes in a text, including the processes of those transactions."""
    return set(re.findall(r"\bc\d+#\d+|\bT\d+", text)) | set(re.findall(r"\bc\d+", text))


def drawn(verdict):
    ax = verdict.plot(Figure().add_subplot())
    texts = [it.get_text() for it in [*ax.texts, *ax.get_yticklabels()]]
    return "\n".join(it for it in texts if " ".join(it.split()) != verdict.reason)


@pytest.mark.parametrize("model", MODELS)
def test_the_reason_is_that_of_the_counterexample(model):
    found = violations(model, scaled(8, 25))
    for verdict in found:
        part = verdict.counterexample
        alone = part.check(model, shrink=False)
        assert (verdict.reason, verdict.anomaly) == (alone.reason, alone.anomaly)
        assert verdict.culprits == tuple(verdict.rows[it] for it in alone.culprits)
        assert {row for edge in verdict.edges for row in edge[:2]} <= set(verdict.rows)
        known = {op.process for op in part} | {part.native.name(row) for row in range(len(part))}
        assert names(verdict.reason) <= known, verdict.reason
    for verdict in sorted(found, key=lambda it: -len(names(it.reason)))[: scaled(1, 2)]:
        assert names(verdict.reason) <= names(drawn(verdict)), verdict.reason


def test_a_read_that_is_not_needed_is_not_cited():
    text = "A: W(x,1)@[0,1] | B: W(x,2)@[2,3] | C: R(x,2)@[4,5] R(x,1)@[6,7]"
    verdict = dl.History.parse(text).check("linearizable")
    assert re.findall(r"read\(x\) -> (\d)", verdict.reason) == ["1"] and len(verdict.counterexample) == 3


def sequential_history(*ops):
    return dl.History.from_ops(
        [("a", kind, "x", it, result, "ok", i, i + 0.5) for i, (kind, it, result) in enumerate(ops)]
    )


@pytest.mark.parametrize(
    ("spec", "ops"),
    [
        ("counter", [("increment", 1, None), ("read", None, 1), ("increment", 1, None), ("read", None, 1)]),
        ("set", [("add", 1, None), ("remove", 1, None), ("read", None, []), ("add", 3, None), ("read", None, [])]),
        ("bank", [("deposit", 5, None), ("withdraw", 3, None), ("read", None, 2), ("read", None, 7)]),
        ("counter", [("increment", 1, None)] * 450 + [("read", None, 449)]),
    ],
)
def test_leaving_out_updates_does_not_invent_another_violation(spec, ops):
    history = sequential_history(*ops)
    verdict = history.check(spec=spec)
    assert verdict.culprits[0] == len(ops) - 1
    assert verdict.reason == history.check(spec=spec, shrink=False).reason
    assert verdict.reason == verdict.counterexample.check(spec=spec, shrink=False).reason
    assert dl.plot._history.short(history[len(ops) - 1]) in drawn(verdict)


def test_arrowheads_of_a_cycle_end_outside_the_boxes():
    text = "[R(long_key_1,0) W(long_key_2,1)] | [R(long_key_2,0) W(long_key_3,1)] | [R(long_key_3,0) W(long_key_1,1)]"
    figure = Figure(figsize=(6.4, 3.4))
    ax = dl.History.parse(text).check("serializable").plot(figure.add_subplot())
    figure.draw_without_rendering()
    boxes = [it.get_bbox_patch().get_window_extent() for it in ax.texts if it.get_text().count("long_key") == 2]
    arrows = [it.arrow_patch for it in ax.texts if isinstance(it, Annotation) and it.arrow_patch]
    assert len(boxes) == len(arrows) == 3
    for arrow in arrows:
        head = arrow.get_transform().transform(arrow.get_path().vertices[-4:-1])
        assert not any(box.contains(*point) for box in boxes for point in head)
