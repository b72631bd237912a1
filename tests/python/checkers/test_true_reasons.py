"""Every claim in the reason of a verdict is true of the whole history, with and without shrinking."""

import re

import pytest

import distlab as dl
from distlab.checkers.verdict import MODELS
from distlab.errors.vacuous import quietly
from support.reasons import convergence, histories, single_objects, weak_models  # noqa: F401

# isort: split
from support.reasons import transactions  # noqa: F401  (it ends with the most general form)
from support.reasons.forms import Case, cited, verify, with_rows
from support.reasons.objects import ACCOUNTS, Own
from support.tiers import scaled

LEVELS = MODELS[MODELS.index("strict-serializable") :]
SESSIONS = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")
FAMILIES = [
    *((model, family) for model in ("linearizable", "sequential") for family in histories.KINDS),
    *((model, "reads and writes") for model in MODELS[: MODELS.index("release")]),
    *(("eventual", family) for family in ("counter", "set")),
    *((model, "locks") for model in ("release", "lazy-release")),
    *((model, "siblings") for model in ("linearizable", "causal", "eventual", *SESSIONS)),
    *((model, family) for model in LEVELS for family in ("registers", "lists", "versions")),
    ("set-full", "growing sets"),
    ("eventual", "growing sets"),
    *((model, "accounts") for model in ("bank", "bank-negative-balances")),
]


def draw(model, family, seed):
    if family in histories.KINDS:
        initial = ACCOUNTS if family == "bank" else None
        return Case(histories.of_objects(seed, family), model, family.split()[0], initial=initial)
    if family == "growing sets":
        return Case(histories.of_growing_sets(seed), model, "set")
    if family == "accounts":
        ops, initial = histories.of_accounts(seed)
        return Case(ops, model, initial=initial)
    if family == "siblings":
        return Case(histories.of_siblings(seed), model, "siblings")
    if model not in LEVELS:
        ops = histories.with_locks(seed) if family == "locks" else histories.of_registers(seed)
        return Case(ops, model, "register" if model in ("linearizable", "sequential") else None)
    ops = histories.of_transactions(seed, family)
    return Case(ops, model, versions=histories.version_order(ops) if family == "versions" else None)


def check(case, history=None, **options):
    history = history or dl.History.from_ops([op.fields() for op in case.ops])
    spec = Own() if case.spec == "own" else case.spec
    with quietly():
        return history.check(case.model, spec, initial=case.initial, versions=case.versions, **options)


def check_claims(case):
    """Check the verdicts on a case, and return whether it has a violation."""
    whole = case.verdict = check(case, shrink=False)
    if whole.ok is not False:
        return False
    shrunk = check(case)
    assert (shrunk.anomaly, shrunk.reason, shrunk.edges) == (whole.anomaly, whole.reason, whole.edges)
    reason = with_rows(case, whole.reason)
    for case.verdict in (whole, shrunk):
        verify(case, reason)
        assert {op.row for op in cited(case, reason) if "#" in case.name(op)} <= set(case.verdict.culprits)
    assert shrunk.culprits[0] == whole.culprits[0] and set(shrunk.culprits) <= set(shrunk.rows)
    assert check(case, shrunk.counterexample, shrink=False).anomaly == whole.anomaly
    return True


@pytest.mark.parametrize(("model", "family"), FAMILIES)
@pytest.mark.thorough
def test_every_claim_of_a_reason_is_true_of_the_whole_history(model, family):
    violations = 0
    for seed in range(20_000):
        case = draw(model, family, seed)
        try:
            violations += check_claims(case)
        except Exception as error:
            error.add_note(f"check_claims(draw({model!r}, {family!r}, {seed})): {case.verdict!r}")
            raise
        if violations == scaled(8, 150):
            break
    assert violations >= 8


def test_a_set_is_shown_with_all_its_elements_if_another_set_is_read():
    assert check_claims(draw("linearizable", "set", 789))


def test_a_reason_that_omits_elements_of_a_stack_has_them_among_its_culprits():
    assert check_claims(draw("linearizable", "stack", 707))


@pytest.mark.parametrize(
    ("model", "spec", "text", "words"),
    [
        ("linearizable", "queue", "c0: enqueue(x,1) enqueue(x,2) dequeue(x)=2 dequeue(x)=1", "began, but"),
        ("linearizable", "stack", "c0: push(x,1) push(x,2) pop(x)=1 pop(x)=2", "on the stack overlap"),
        ("linearizable", "list", "c0: append(x,1) append(x,2) append(x,3) R(x,[2,1,3])", "up to its return"),
        ("linearizable", "own", "c0: W(x,1) R(x,2)", "can only have been 1"),
        ("linearizable", "bank", "c0: R(x,2) R(x,3)", "the balances"),
        ("causal-convergence", None, "c0: W(x,1) R(x,2) | c1: W(x,2) R(x,1)", "No single order"),
        ("causal-memory", None, "c0: W(x,1) | c1: W(x,2) | c2: R(x,1) R(x,2) R(x,1)", "No order of the writes"),
        ("read-your-writes", None, "c0: W(x,1) | c1: R(x,1) W(x,2) R(x,1)", "became visible"),
        ("linearizable", "siblings", "c0: W(x,1)=[]@[0,1] | c1: W(x,2)=[]@[2,9] | c2: R(x,[2])@[0.5,4]", "was invoked"),
        ("linearizable", "siblings", "c0: W(x,1)=[]@[0,9] | c1: W(x,2)=[]@[0,9] | c2: R(x,[1]) R(x,[2])", "each read"),
        ("strict-serializable", None, "c0: [W(x,1)] [R(x,1) W(x,1)] [W(x,3)] [R(x,3)] [R(x,1) W(x,1)]", "overwrites"),
        ("snapshot-isolation", None, "c0: [R(x,[]) append(x,1)] | c1: [R(x,[]) append(x,2)]", "other way round"),
    ],
)
def test_rare_forms_are_true_too(model, spec, text, words):
    history = dl.History.parse(text)
    case = Case([histories.Op(*op, row) for row, op in enumerate(history)], model, spec)
    case.initial = ACCOUNTS if spec == "bank" else None
    assert check_claims(case) and words in case.verdict.reason


def test_every_model_has_random_histories():
    with pytest.raises(dl.ParameterError) as refusal:
        dl.History.parse("W(x,1)").check("?")
    accepted = re.findall(r"[a-z]+(?:-[a-z]+)*", refusal.value.allowed.removeprefix("one of"))
    assert {model for model, _ in FAMILIES} == set(accepted) > set(MODELS)


@pytest.mark.parametrize(
    ("anomaly", "reason"),
    [
        ("stale read", "c1 has read something odd."),
        ("read from nowhere", "c1 reads 3 from x, which was never written."),
        ("aborted read", "c1 reads 3 from x, which was written only by the failed write(x, 3) by c2."),
        ("stale read", "read(x) -> 3 by c1 cannot be explained: before it returned, x can only have been 2."),
        (
            "stale read",
            "read(x) -> 3 by c1 cannot be explained: write(x, 1) by c0#0 had already overwritten the value.",
        ),
    ],
)
def test_a_false_or_unknown_reason_is_rejected(anomaly, reason):
    rows = [("c0", "write", 3, None), ("c0", "write", 1, None), ("c2", "write", 3, None), ("c1", "read", None, 3)]
    ops = [
        histories.Op(process, kind, "x", given, result, "fail" if process == "c2" else "ok", row, row + 0.5, row)
        for row, (process, kind, given, result) in enumerate(rows)
    ]
    case = Case(ops, "linearizable", "register")
    assert check_claims(case)
    case.verdict = dl.Verdict(False, case.model, "", 0, 0, case.verdict.history, reason, anomaly, culprits=(3,))
    with pytest.raises(AssertionError):
        verify(case, with_rows(case, reason))


def test_a_counterexample_has_one_key_if_several_are_not_linearizable():
    pieces = [f"{number}," for number in range(20)]
    calls = [("append", key, piece, None) for piece in pieces for key in "abc"]
    calls += [("read", key, None, "".join([pieces[1], pieces[0], *pieces[2:]])) for key in "abc"]
    events = []
    for number, (*call, result) in enumerate(calls):
        events += [("call", number, "c0", *call), ("return", number, result)]
    verdict = dl.History.from_events(events, initial="").check("linearizable")
    assert {op.key for op in verdict.counterexample} == {"a"}
