"""A variant has one task for all seeds, no other method solves it, and its check and solution explain truthfully."""

import pickle
import re
from itertools import pairwise

import pytest

import distlab as dl
from support import slow_solutions as slow
from support.tiers import scaled

VARIANTS = dl.Exercise.variants
WITH_VARIANTS = sorted({variant.partition(":")[0] for variant in VARIANTS})

#: The words of a question that name its method, and what each variant of the kind has in their place.
METHODS = {
    "consistency": ["linearizable", "sequentially", "causally"],
    "replacement": ["FIFO", "LRU", "OPT", "CLOCK", "LFU"],
    "queue": ["an exponential time with a mean of", "exactly"],
}


def problems(kind, quick, full):
    return [dl.exercise(kind, seed) for seed in range(scaled(quick, full))]


def task(problem):
    """Return the question without its tables, numbers and names."""
    text = re.sub(r"<table>.*?</table>|</?p>|&gt;", " ", problem._repr_html_())
    words = re.findall(r"\b[A-Za-z]\w+", re.sub(r"\b[PSrw]\d\b", "", text))
    return " ".join(words).replace("levels", "level")


def sibling_answers(problem):
    """Solve the question again with each other method in its text."""
    kind, question = problem.kind.partition(":")[0], str(problem.question)
    if kind == "emat":
        return [slow.emat(re.sub(r"[\d.]+% of the page walks.*", "", question)).answer] if "fault" in question else []
    methods = METHODS.get(kind, [])
    stated = next((method for method in methods if method in question), None)
    return [slow.SOLVERS[kind](question.replace(stated, other)).answer for other in methods if other != stated]


@pytest.mark.parametrize("kind", [*VARIANTS, *(kind for kind in dl.Exercise.kinds if kind not in WITH_VARIANTS)])
def test_a_seed_draws_the_numbers_and_never_the_task(kind):
    drawn = problems(kind, 3, 25)
    assert len(set(map(task, drawn))) == 1 < len({problem.question for problem in drawn})


@pytest.mark.parametrize("kind", WITH_VARIANTS)
def test_a_kind_with_variants_mixes_tasks(kind):
    assert len({task(dl.exercise(kind, seed)) for seed in range(8)}) > 1


@pytest.mark.parametrize("variant", VARIANTS)
def test_a_variant_accepts_the_slow_solution_and_no_siblings_answer(variant):
    kind, _, name = variant.partition(":")
    for problem in problems(variant, 2, 25):
        solved = slow.SOLVERS[kind](problem.question)
        assert problem.check(solved.answer), problem
        assert problem._topic.variant_of(problem.data) == name
        assert not any(map(problem.check, sibling_answers(problem))), problem
        assert not any(problem.check(wrong) for wrong in solved.mistakes.values()), problem
        assert pickle.loads(pickle.dumps(problem)) == dl.exercise(problem.kind, problem.seed)


@pytest.mark.parametrize("kind", ["consistency", "replacement"])
def test_the_search_for_siblings_answers_finds_some_in_a_kind_with_mixed_tasks(kind):
    drawn = (dl.exercise(kind, seed) for seed in range(20))
    assert any(problem.check(answer) for problem in drawn for answer in sibling_answers(problem))


def test_the_sequential_answer_to_a_causal_problem_is_named():
    problem = dl.exercise("consistency:causal", 1)
    _, sequential = sibling_answers(problem)
    assert "as sequential consistency does" in problem.check(sequential).message


def test_a_translation_needs_the_indices():
    positions = set()
    for problem in problems("translation:two-level", 20, 100):
        frames = [int(frame, 16) for _, frame in slow.rows(r"\[.*?\]", problem.question)]
        size, address = 2 ** problem.data["page_bits"], problem.data["address"]
        verdicts = [bool(problem.check(frame * size + address % size)) for frame in frames]
        assert sorted(verdicts) == [False, False, False, True]
        positions.add(verdicts.index(True))
    assert len(positions) == 4


@pytest.mark.parametrize("kind", ["consistency:casual", "ntp:causal", "consistency:", ":lru"])
def test_an_unknown_variant_is_refused_with_the_known_ones(kind):
    with pytest.raises(dl.ParameterError, match=r"^kind: .*'consistency:causal'"):
        dl.exercise(kind)


def test_a_variant_takes_no_other_policy():
    with pytest.raises(dl.ParameterError, match=r"^policy"):
        dl.exercise("replacement:lru", policy="fifo")


def off_by_one(answer):
    for step in (-1, 1):
        if isinstance(answer, int):
            yield answer + step
            continue
        for index, value in enumerate(answer):
            if value + step >= 0:
                yield (*answer[:index], value + step, *answer[index + 1 :])


@pytest.mark.parametrize("kind", ["replacement", "raft-log", "quorum:votes", "lamport"])
def test_a_count_that_is_off_by_one_gets_no_definite_cause(kind):
    checks = [problem.check(slip) for problem in problems(kind, 20, 100) for slip in off_by_one(problem.answer)]
    named = [feedback.message for feedback in checks if feedback.mistake]
    assert named and all(message.startswith("Wrong. That may be a slip, or the result of") for message in named)


def test_one_wrong_item_gets_no_definite_cause_and_several_do():
    for kind, distance in [
        ("cuts", lambda wrong, right: len(set(wrong) ^ set(right))),
        ("ring", lambda wrong, right: sum(map(str.__ne__, wrong, right))),
    ]:
        seen = {
            (distance(wrong, problem.answer) == 1, "may be a slip" in problem.check(wrong).message)
            for problem in problems(kind, 5, 50)
            for wrong in problem.mistakes.values()
        }
        assert seen == {(True, True), (False, False)}


@pytest.mark.parametrize("policy", ["lru", "lfu"])
def test_each_mistake_of_a_variant_on_page_faults_is_further_than_a_slip(policy):
    for problem in problems(f"replacement:{policy}", 5, 50):
        assert all("That is the result" in problem.check(wrong).message for wrong in problem.mistakes.values())


def clock_victim(state, frames):
    hand = int(state["hand"])
    order = [frames[(hand + turn) % len(frames)] for turn in range(len(frames))]
    return min(order, key=lambda frame: (frame["R"], frame.get("M")))


#: The frame that each policy evicts, given the state that the solution shows before the step.
VICTIMS = {
    "fifo": lambda _, frames: min(frames, key=lambda frame: frame["loaded"]),
    "lru": lambda _, frames: min(frames, key=lambda frame: frame["last use"]),
    "mru": lambda _, frames: max(frames, key=lambda frame: frame["last use"]),
    "opt": lambda _, frames: max(frames, key=lambda frame: frame["next use"]),
    "lfu": lambda _, frames: min(frames, key=lambda frame: (frame["count"], frame["last use"])),
    "nru": lambda _, frames: min(frames, key=lambda frame: (frame["M"], frame["loaded"])),
    "aging": lambda _, frames: min(frames, key=lambda frame: (frame["counter"], frame["loaded"])),
    "clock": clock_victim,
    "enhanced-second-chance": clock_victim,
}


def frames_in(state, count):
    cells = [{} for _ in range(count)]
    for name, value in state.items():
        if found := re.fullmatch(r"frame (\d): (.*)", name):
            cells[int(found[1])][found[2]] = 99 if value == "-" else int(value)
    return cells


@pytest.mark.parametrize("policy", VICTIMS)
def test_the_state_in_a_solution_explains_each_eviction(policy):
    evictions = 0
    for seed in range(scaled(5, 100)):
        problem = dl.exercise("replacement", seed, policy=policy)
        rows = re.findall("<tr>(.*?)</tr>", problem.solution._repr_html_())
        names, *columns = zip(*(re.findall("<t[hd]>(.*?)</t[hd]>", row) for row in rows), strict=True)
        states = [dict(zip(names, column, strict=True)) for column in columns]
        for before, after in pairwise(states):
            pages = [before[f"frame {frame}"] for frame in range(problem.data["frames"])]
            if after["fault"] and all(pages):
                frames = frames_in(before, len(pages))
                evicted = next(frame for frame, page in enumerate(pages) if after[f"frame {frame}"] != page)
                assert frames[evicted] == VICTIMS[policy](before, frames), (seed, after["step"])
                evictions += 1
    assert evictions


def arc_victim(before, after, page, frames):
    once, target = before["T1"], float(after["p"][0])
    is_over = len(once) > target or (len(once) == target and page in before["B2"])
    return (once if (once and is_over) or not before["T2"] else before["T2"])[0]


def s3_fifo_victim(before, after, page, frames):
    small, main = ([(entry[0], int(entry[2:-1] or 0)) for entry in before[name]] for name in ("small", "main"))
    if len(main) < frames:
        if cold := [page for page, count in small if count < 2]:
            return cold[0]
        main += [(page, 0) for page, _ in small]
    return min(main, key=lambda entry: min(entry[1], 3))[0]


def sieve_victim(before, after, page, frames):
    hand = [entry[0] for entry in before["queue"]].index(before["hand"][0])
    return min(before["queue"][hand:] + before["queue"][:hand], key=len)[0]


#: The page that each policy evicts, given its queues in the solution; and the queues of resident pages.
QUEUE_VICTIMS = {
    "arc": (arc_victim, ["T1", "T2"]),
    "2q": (lambda was, _, __, frames: was["A1in" if len(was["A1in"]) > frames // 4 else "Am"][0], ["A1in", "Am"]),
    "s3-fifo": (s3_fifo_victim, ["small", "main"]),
    "sieve": (sieve_victim, ["queue"]),
}


@pytest.mark.parametrize("policy", QUEUE_VICTIMS)
def test_the_queues_in_a_solution_hold_the_pages_and_explain_each_eviction(policy):
    (victim, resident), evictions = QUEUE_VICTIMS[policy], 0
    for seed in range(scaled(5, 100)):
        problem = dl.exercise("replacement", seed, policy=policy)
        refs, frames = problem.data["refs"], problem.data["frames"]
        rows = re.findall("<tr>(.*?)</tr>", problem.solution._repr_html_())[-len(refs) - 1 :]
        names, *cells = (re.findall("<t[hd]>(.*?)</t[hd]>", row) for row in rows)
        states = [{name: cell.strip("-").split() for name, cell in zip(names, row, strict=True)} for row in cells]
        steps = dl.memory.paging.simulate(refs, frames, policy).steps()
        for (before, after), step in zip(pairwise(states), steps[1:], strict=True):
            assert {int(entry[0]) for name in resident for entry in after[name]} == set(step.frames) - {None}
            if step.victim is not None:
                assert victim(before, after, str(step.page), frames) == str(step.victim), (seed, after["step"])
                evictions += 1
    assert evictions and resident[0] in dl.memory.exercise("replacement", policy=policy).solution.splitlines()[1]


def test_a_solution_of_the_memory_package_shows_the_state_too():
    heading, first = dl.memory.exercise("replacement", 1, policy="clock").solution.splitlines()[1:3]
    assert heading.split() == ["step", "page", "frames", "R", "hand"]
    assert first.split() == ["1", "1", "1", "-", "-", "1", "1", "fault"]


@pytest.mark.parametrize(
    ("kind", "convention"),
    [
        ("emat", "then accesses the data"),
        ("emat:faults", "then accesses the data"),
        ("emat:hit-rate", "then accesses the data"),
        ("lamport", "without the process"),
        ("lamport", "carries the timestamp of its send"),
        ("vector", "Sends and receives are events"),
        ("two-phase-commit", "Instead of only waiting"),
    ],
)
def test_a_question_states_the_convention_in_which_the_lecture_notes_differ(kind, convention):
    assert convention in dl.exercise(kind, 1).question


def test_the_definition_of_emat_in_the_lecture_notes_is_wrong_and_the_solution_says_why():
    for problem in [*problems("emat:tlb", 5, 100), *problems("emat:faults", 5, 100)]:
        h, t, m, n, p, service = map(({"p": 1, "S": 0} | problem.data["terms"]).get, "htmnpS")
        assert not problem.check(round(h * (t + m) + (1 - h) * (t + p * n * m + (1 - p) * service), 1))
        assert "Definition 7.17" in problem.solution
