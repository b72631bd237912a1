"""Every option, off its default, changes a run, a result or a picture, or is refused, or warns.

This also holds beside each word, flag, None and 0 of another option, and beside ``network=``. Conversely, an option that
is said to have no effect changes nothing, and no call gives one warning twice.

A failure names its cases, such as "tries", or "tries&control=none" for a pair. The files are in ``support/options``:

- "silent": if the option cannot act there, declare what it needs with ``Rules``. If it only needs another scenario, add
  one to ``runs.py`` or ``results.py``, or else give the reason in ``exceptions.py``.
- "no value to try": add one to ``values.py``.
"""

import warnings
from functools import partial, wraps
from itertools import count
from typing import Literal

import matplotlib as mpl
import pytest

import distlab as dl
from support.options import exceptions, results
from support.options.subjects import NOT_SUBJECTS, as_in_example, patterns_for, subjects
from support.options.values import parameters_of
from support.options.verdicts import Subject, Trial
from support.public_calls import Call, calls
from support.tiers import slow
from support.tripwire import tripwire  # noqa: F401

mpl.use("Agg")

QUICK = ("Timeout", "Threads", "hashing.HashRing", "memory.Tlb")


def problems(label, subject):
    return exceptions.problems(label, Trial(label, subject).verdicts())


@pytest.mark.filterwarnings("ignore")  # each scenario records its own
@pytest.mark.parametrize("label", [label if label in QUICK else slow(label) for label in subjects()])
def test_every_option_acts_or_is_refused_or_warns(label, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    found = problems(label, subjects()[label])
    assert not found, "\n".join(f"{label}:{case}: {text}" for case, text in found.items())


def test_every_public_call_with_options_is_a_subject_or_has_a_reason():
    tried = [subject.function for subject in subjects().values() if not subject.only]
    others = [
        call for call in calls() if str(call) not in subjects() and call.it not in tried and parameters_of(call.it)
    ]
    assert [str(call) for call in others if not patterns_for(call)] == []
    assert {pattern for call in others for pattern in patterns_for(call)} == set(
        " ".join(NOT_SUBJECTS.values()).split()
    )


def test_exceptions_and_scenarios_name_subjects():
    named = {label for label, *_ in exceptions.entries()} | {*results.scenarios(), *results.SMALLER, *QUICK}
    assert named - set(subjects()) == set()


# ---- planted faults


def warn(name):
    warnings.warn(f"{name}= has no effect", dl.NoEffectWarning, stacklevel=2)


def ignored(size=1, spare=1):
    return size


def ignored_beside_a_flag(size=1, fixed=False):
    return 0 if fixed else size


def equal_words(order: Literal["fifo", "lifo", "stack"] = "fifo"):
    return order == "fifo"


def true_warning(size=1):
    if size != 1:
        warn("size")


def false_warning(is_busy, size=1):
    true_warning(size)
    return size if is_busy else 0


def unknown_type(shape=None):
    return shape


def crashing(size=1):
    return "ab"[size]


def kinds(found):
    return {case: text.partition(":")[0] for case, text in found.items()}


def planted(function, *scenarios):
    return kinds(problems("planted", Subject(function, scenarios or [function])))


def test_an_ignored_option_fails_the_law():
    assert planted(ignored) == {"spare": "silent"}
    assert planted(ignored_beside_a_flag)["size&fixed=True"] == "silent"
    assert planted(equal_words) == {"order=stack": "silent"}


def test_a_warning_that_is_false_in_any_scenario_fails_the_law():
    idle, busy = partial(false_warning, False), partial(false_warning, True)
    assert planted(false_warning, idle) == {}
    assert planted(false_warning, idle, busy) == {"size": "false warning"}


def test_a_repeated_warning_fails_the_law_only_within_one_call():
    def twice():
        for _ in range(2):
            warnings.warn("a= has no effect", dl.NoEffectWarning, stacklevel=2)

    def two_calls(size=1):
        dl.Raft(3).slow("n0", factor=2)
        dl.Raft(3).slow("n0", factor=2)
        return size

    twice.__code__ = twice.__code__.replace(co_filename=dl.__file__)
    assert planted(lambda size=1: twice() or size) == {"(any)": "two warnings"}
    assert planted(two_calls) == {}


def test_an_option_that_cannot_be_tried_fails_the_law():
    assert planted(unknown_type) == {"shape": "no value to try"}
    assert planted(crashing) == {"size": "crash"}
    with pytest.raises(AssertionError, match="does not repeat"):
        ticks = count()
        planted(lambda size=1: next(ticks))
    with pytest.raises(AssertionError, match="needs an example"):
        planted(dl.Entry, partial(as_in_example, Call("", "Entry")))


def test_a_stale_exception_fails_the_law(monkeypatch):
    monkeypatch.setitem(exceptions.SILENT, "a reason", "planted:spare planted:size")
    assert planted(ignored) == {"size": "stale exception"}


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_faults_in_a_system_of_the_catalogue_fail_the_law(monkeypatch):
    original = dl.Bank.__init__

    @wraps(original)
    def faulty(self, balance=None, **options):
        if "nodes" in options:
            warn("nodes")
        original(self, **options)

    monkeypatch.setattr(dl.Bank, "__init__", faulty)
    found = problems("Bank", subjects()["Bank"]._replace(has_pairs=False))
    assert kinds(found) == {"balance": "silent", "nodes": "false warning"}
