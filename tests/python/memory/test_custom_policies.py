"""Replacement policies written in Python: against the built-in ones, with their view of pages, and with mistakes."""

import copy
import functools
import heapq
import pickle
import random
from collections import OrderedDict, deque

import numpy as np
import pytest

import distlab as dl
from distlab import memory
from distlab.memory import Mmu, Swap, Tlb, TlbHierarchy, paging
from support.tiers import scaled


class Fifo:
    def __init__(self):
        self.queue = deque()

    def loaded(self, page):
        self.queue.append(page)

    def victim(self, frames):
        return self.queue.popleft()

    def removed(self, page):
        self.queue.remove(page)


class Lru:
    def __init__(self):
        self.order = OrderedDict()

    def loaded(self, page):
        self.order[page] = None

    def used(self, page):
        self.order.move_to_end(page)

    def victim(self, frames):
        return self.order.popitem(last=False)[0]

    def removed(self, page):
        del self.order[page]


class LruByTime:
    def victim(self, frames):
        return min(frames, key=lambda page: page.used_at)


class Clock:
    hand = 0

    def victim(self, frames):
        while True:
            page = frames[self.hand % len(frames)]
            self.hand = (self.hand + 1) % len(frames)
            if not page.referenced:
                return page
            page.referenced = False


class WsClock:
    """Carr and Hennessy's policy: it evicts a clean page outside the working set, and cleans dirty ones."""

    def __init__(self, window=3):
        self.window, self.hand = window, 0

    def victim(self, frames):
        for _ in range(2 * len(frames)):
            page = frames[self.hand % len(frames)]
            self.hand = (self.hand + 1) % len(frames)
            if page.referenced:
                page.referenced = False
            elif frames.time - page.used_at > self.window:
                if not page.dirty:
                    return page
                frames.write_back(page)
        return min(frames, key=lambda page: (page.dirty, page.used_at))


ORACLES = [("fifo", Fifo), ("lru", Lru), ("clock", Clock)]
SEEDS = range(scaled(25, 400))


def drawn_references(rng, length=300):
    pages = rng.integers(0, rng.integers(2, 40), length).astype(np.uint64)
    return pages * np.uint64(rng.choice([1, 2**30])), rng.random(length) < 0.3


def totals(found):
    return [np.asarray(getattr(found, name)).tolist() for name in ("faults", "evictions", "write_backs")]


@pytest.mark.filterwarnings("ignore:pages or addresses")
@pytest.mark.parametrize(("name", "own"), [*ORACLES, ("lru", LruByTime)])
def test_a_policy_in_python_takes_the_steps_of_the_built_in_one(name, own):
    for seed in SEEDS:
        rng = np.random.default_rng(seed)
        (pages, writes), frames = drawn_references(rng), int(rng.integers(1, 12))
        held = rng.permutation(20)[: rng.integers(0, frames + 1)]
        rows = zip(held, rng.permutation(len(held)), 50 + rng.permutation(len(held)), strict=True)
        table = [f"{page}, {loaded}, {used}, {rng.integers(2)}, {rng.integers(2)}" for page, loaded, used in rows]
        options = {"kinds": writes, "initial": "\n".join(["page, loaded, last used, R, M", *table]) if table else None}
        mine, built_in = (paging.simulate(pages, frames, policy, **options) for policy in (own, name))
        assert (mine.steps(), totals(mine)) == (built_in.steps(), totals(built_in)), seed
        mine, built_in = (paging.simulate(pages, [frames, 15], policy, **options) for policy in (own, name))
        assert totals(mine) == totals(built_in), seed
        both = paging.compare(pages, [frames, 15], {"mine": own(), "built-in": name}, **options)
        assert all(column[0] == column[1] for column in totals(both)), seed


def drawn_life(mmu, seed, *, huge):
    """Return all results of drawn accesses, forks, unmappings, schedules and copies."""
    rng, seen = np.random.default_rng(seed), []
    if huge:
        mmu.mmap("8MiB", 1 << 30, page_size="2MiB", process=0)
    for _ in range(8):
        pages = rng.integers(0, 60, 80) * rng.choice([1, 513])
        if huge:
            pages = np.where(rng.random(80) < 0.1, (1 << 18) + rng.integers(0, 2048, 80), pages)
        addresses, kinds = (pages << 12).astype(np.uint64), rng.integers(0, 2, 80)
        replay = mmu.replay(addresses, kinds, np.sort(rng.choice(mmu.processes, 80)), latencies=True)
        seen += [replay.counters, replay.emat_ns, replay.latencies_ns.tolist(), mmu.translate(0x3000, "fetch")]
        match rng.integers(5):
            case 0:
                mmu.fork()
            case 1:
                mmu.unmap(0, "64KiB")
                mmu.map(0x1000, length="8KiB")
            case 2:
                mmu.invalidate()
            case 3:
                seen.append(mmu.schedule({0: addresses, 1: (addresses, kinds)}, quantum="2us").processes)
            case 4:
                original, mmu = mmu, mmu.copy()
                original.replay(addresses[::-1])
    return seen


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize(("name", "own"), ORACLES)
def test_a_machine_with_a_policy_in_python_equals_the_built_in_one(name, own):
    for seed in SEEDS:
        # CLOCK's hand is an index into the frames, whose number varies among huge pages.
        huge = name != "clock" and seed % 3 == 0
        options = {"frames": 1100 if huge else 4 + seed % 30, "processes": 2, "swap": Swap(write_back_time="1ms")}
        mine, built_in = (drawn_life(Mmu(policy=policy, **options), seed, huge=huge) for policy in (own, name))
        assert mine == built_in, seed


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
@pytest.mark.parametrize(("name", "own"), [("fifo", Fifo), ("lru", Lru)])
def test_tlbs_and_walk_caches_with_a_policy_in_python_equal_the_built_in_ones(name, own):
    def machine(policy, seed):
        ways = [1, 2, 4, 20][seed % 4]
        first, second, small = Tlb(2 * ways, ways, policy), Tlb(32, 8, policy), Tlb(4, 2, policy)
        tlb = TlbHierarchy(first, small if seed % 2 else None, second if seed % 3 else None, tagged=seed % 5 > 0)
        nested = memory.Nested(tlb=Tlb(8, 4, policy)) if seed % 7 == 0 else None
        return Mmu(frames=1100 if seed % 6 == 0 else 40, tlb=tlb, walk_cache=small, nested=nested, processes=2)

    for seed in SEEDS:
        mine, built_in = (drawn_life(machine(policy, seed), seed, huge=seed % 6 == 0) for policy in (own, name))
        assert mine == built_in, seed


def test_clock_in_a_tlb_misses_as_clock_in_as_many_frames():
    pages = memory.generators.zipf(3000, pages=50, seed=1)
    assert Mmu(tlb=Tlb(8, policy=Clock)).replay(pages << 12).counters.walks == paging.simulate(pages, 8, "clock").faults


def test_comparisons_of_machines_take_policies_in_python():
    addresses = memory.generators.zipf(2000, pages=100, seed=1) << 12
    mine, built_in = (
        memory.compare_tlbs(addresses, [8, 16], [2, None], tlb_policy=policy, frames=30, policy=policy)
        for policy in (Fifo, "fifo")
    )
    np.testing.assert_equal(mine.columns(), built_in.columns())
    mine, built_in = (
        memory.compare_geometries(addresses, [3], [12, 13], memory="64KiB", policy=policy)
        for policy in (Clock, "clock")
    )
    np.testing.assert_equal(mine.columns(), built_in.columns())


class Spy:
    def __init__(self):
        self.seen = []

    def loaded(self, page):
        self.seen.append(("loaded", page.process, page.number, page.dirty, page.loaded_at))

    def used(self, page):
        self.seen.append(("used", page.process, page.number, page.dirty, page.used_at, page.uses))

    def victim(self, frames):
        self.seen.append(("victim", [page.number for page in frames], frames.incoming.number, frames.time))
        return frames[0]


@pytest.mark.parametrize("place", ["simulate", "frames", "tlb"])
def test_a_policy_sees_numbers_bits_and_times(place):
    spy, pages, writes = Spy(), np.array([7, 8, 7, 9]), [False, True, True, False]
    if place == "simulate":
        paging.simulate(pages, 2, lambda: spy, kinds=writes)
    else:
        mmu = Mmu(frames=2, policy=lambda: spy) if place == "frames" else Mmu(tlb=Tlb(2, policy=lambda: spy))
        mmu.replay(pages << 12, writes)
    assert spy.seen == [
        ("loaded", 0, 7, False, 0),
        ("loaded", 0, 8, True, 1),
        ("used", 0, 7, True, 2, 2),
        ("victim", [7, 8], 9, 3),
        ("loaded", 0, 9, False, 3),
    ]


def test_the_pages_of_two_processes_differ_and_a_huge_page_has_its_own_number():
    spy = Spy()
    mmu = Mmu(frames=2048, page_size="2MiB", processes=2, policy=lambda: spy)
    mmu.replay([0x601000, 0x7FF000], processes=[0, 1])
    assert spy.seen == [("loaded", 0, 3, False, 0), ("loaded", 1, 3, False, 1)]


def test_a_page_that_returns_is_the_same_object_and_pages_can_be_in_a_heap():
    class Ghosts:
        def __init__(self):
            self.heap, self.evicted, self.returns = [], set(), 0

        def loaded(self, page):
            self.returns += page in self.evicted
            heapq.heappush(self.heap, (0, page))

        def victim(self, frames):
            self.evicted.add(page := heapq.heappop(self.heap)[1])
            return page

    ghosts = Ghosts()
    assert paging.simulate([2, 1, 3, 1], 2, lambda: ghosts).victims.tolist() == [0, 0, 1, 2]
    assert ghosts.returns == 1


def test_remembered_pages_keep_their_identity_among_forgotten_ones_and_in_a_copy():
    class RemembersOdd(Clock):
        def __init__(self):
            self.odd, self.frames = {}, None

        def loaded(self, page):
            assert page.number % 2 == 0 or self.odd.setdefault(page.number, page) is page
            assert all(number == known.number for number, known in self.odd.items())

        def victim(self, frames):
            assert self.frames is None or self.frames is frames
            self.frames = frames
            return super().victim(frames)

    addresses = memory.generators.uniform(500, pages=30, seed=1) << 12
    mine, built_in = Mmu(frames=5, policy=RemembersOdd), Mmu(frames=5, policy="clock")
    for _ in range(2):
        assert mine.replay(addresses).counters == built_in.replay(addresses).counters
        mine = mine.copy()


def test_wsclock_cleans_an_old_dirty_page_and_evicts_it_later_without_a_write():
    found = paging.simulate("1w 2 3 4 5", 3, WsClock(window=1))
    assert [(step.outcome, step.victim) for step in found.steps()[3:]] == [("replaced", 2), ("replaced", 3)]
    assert (found.evictions, found.write_backs, found.clean_drops) == (2, 1, 2)


def test_write_backs_of_a_policy_count_and_cost_the_same_in_a_machine():
    for seed in SEEDS:
        rng = np.random.default_rng(seed)
        pages, writes = rng.integers(0, 12, 300), rng.random(300) < 0.4
        found = paging.simulate(pages, 6, WsClock, kinds=writes)
        mmu = Mmu(frames=6, policy=WsClock, S="1ms", swap=Swap(write_back_time="2ms"))
        replay = mmu.replay(pages << 12, writes, latencies=True)
        assert found.write_backs > found.evictions - found.clean_drops
        assert (replay.page_faults, replay.dirty_write_backs) == (found.faults, found.write_backs)
        assert replay.counters.clean_drops == found.clean_drops
        assert replay.latencies_ns.sum() == pytest.approx(replay.total_ns)
        assert memory.emat(**mmu.emat_terms(replay)) == pytest.approx(replay.emat_ns)


class Drawing:
    def __init__(self, frames, seed=0, share=1.0):
        self.rng, self.candidates = random.Random(seed), max(1, int(share * frames))

    def victim(self, frames):
        return frames[frames.index(self.rng.sample(frames, 1)[0]) % self.candidates]


def test_a_constructor_gets_the_frames_the_seed_and_its_options():
    pages = memory.generators.uniform(500, pages=20, seed=1)

    def victims(policy=Drawing, **options):
        return paging.simulate(pages, 8, policy, **options).victims.tolist()

    assert victims(seed=1) == victims(seed=1) == victims(Drawing(8, 1)) != victims(seed=2)
    assert victims(policy_options={"share": 0.5}) == victims(functools.partial(Drawing, share=0.5)) != victims()
    machine = Mmu(frames=8, policy=Drawing, policy_options={"share": 0.5}, seed=3)
    alone = paging.simulate(pages, 8, Drawing, policy_options={"share": 0.5}, seed=3)
    assert machine.replay(pages << 12).page_faults == alone.faults


def test_an_object_is_copied_for_each_run():
    policy = Fifo()
    assert paging.simulate("1 2 3 1", 2, policy) == paging.simulate("1 2 3 1", 2, policy)
    assert not policy.queue


def test_a_comparison_has_labels_and_options_for_each():
    pages = memory.generators.zipf(2000, pages=60, seed=1)
    policies = {
        "Short": WsClock,
        "long": {"policy": WsClock, "policy_options": {"window": 40}},
        "aging": "aging",
        "other seed": {"policy": "random", "seed": 5},
    }
    found = paging.compare(pages, [8, 16], policies, policy_options={"window": 2, "tick": 7})
    alone = [
        paging.simulate(pages, [8, 16], WsClock(2)),
        paging.simulate(pages, [8, 16], WsClock(40)),
        paging.simulate(pages, [8, 16], "aging", policy_options={"tick": 7}),
        paging.simulate(pages, [8, 16], "random", seed=5),
    ]
    assert [found[label].tolist() for label in policies] == [series.faults.tolist() for series in alone]
    assert [line.get_label() for line in found.plot().lines] == list(policies)
    assert len({line.get_color() for line in found.plot().lines[:3]}) == 3
    assert paging.compare(pages, 8, ["lru", Clock]).policies == ("lru", "Clock")


def test_results_and_tlbs_with_a_policy_in_python_can_be_pickled_and_plotted():
    found = paging.simulate("A B A C", 2, Lru)
    assert pickle.loads(pickle.dumps(found)) == found
    assert found.explain().endswith("Lru: 3 faults in 4 references")
    assert found.plot().lines[0].get_label() == "Lru, 2 frames"
    assert pickle.loads(pickle.dumps(Tlb(8, policy=Lru))) == copy.deepcopy(Tlb(8, policy=Lru))
    assert ", Lru, " in repr(Mmu(frames=2, policy=Lru))


def policy_with(**methods):
    return type("Mine", (), {"victim": lambda self, frames: frames[0], **methods})


RUNS = {
    "simulate": lambda policy: paging.simulate([1, 2, 1, 3, 4], 2, policy),
    "compare": lambda policy: paging.compare([1, 2, 1, 3, 4], [2], ["lru", policy]),
    "replay": lambda policy: Mmu(frames=2, policy=policy).replay("0x1000, 0x2000, 0x1000, 0x3000"),
    "schedule": lambda policy: Mmu(frames=2, policy=policy).schedule({0: [0x1000, 0x2000, 0x1000, 0x3000]}),
    "tlb": lambda policy: Mmu(tlb=Tlb(2, policy=policy)).replay([0x1000, 0x2000, 0x1000, 0x3000]),
}


@pytest.mark.parametrize("run", RUNS.values(), ids=RUNS)
def test_mistakes_of_a_policy_are_named_and_its_exceptions_are_passed_on(run):
    for method in ("victim", "loaded", "used"):
        with pytest.raises(ZeroDivisionError):
            run(policy_with(**{method: lambda self, argument: 1 / 0}))
    for victim in (lambda self, frames: None, lambda self, frames: frames[0].number):
        with pytest.raises(dl.ParameterError, match=r"Mine.victim\(\) returned .* one of the pages in frames"):
            run(policy_with(victim=victim))
    with pytest.raises(dl.ParameterError, match="returned <page 3, .* which is in no frame"):
        run(policy_with(victim=lambda self, frames: frames.incoming))
    with pytest.raises(dl.ParameterTypeError, match=r"Mine.used must be a method used\(self, page\)"):
        run(policy_with(used=lambda self, page, write: None))
    with pytest.raises(dl.ParameterError, match="cannot create Mine: missing a required argument: 'size'"):
        run(policy_with(__init__=lambda self, size: None))
    with pytest.raises(dl.ParameterError, match=r"call frames.write_back\(page\)"):
        run(policy_with(used=lambda self, page: setattr(page, "dirty", False)))
    for wrong in (dict, 3, lambda: 3):
        with pytest.raises(dl.ParameterTypeError, match="victim"):
            run(wrong)


def test_a_machine_makes_no_access_after_its_policy_has_failed():
    mmu = Mmu(frames=1, policy=policy_with(victim=lambda self, frames: 1 / 0))
    with pytest.raises(ZeroDivisionError):
        mmu.replay([0x1000, 0x2000, 0x3000])
    with pytest.raises(dl.ParameterError, match="create a new Mmu"):
        mmu.translate(0x1000)
    assert mmu.counters.accesses == 2


def test_a_policy_that_uses_its_machine_is_refused_and_does_not_hang():
    mmu = Mmu(frames=1, policy=policy_with(loaded=lambda self, page: mmu.counters))
    with pytest.raises(dl.ParameterError, match="is running"):
        mmu.translate(0)


def test_a_policy_with_a_list_of_pages_must_hear_of_removals():
    mmu = Mmu(frames=2, policy=policy_with(loaded=lambda self, page: None))
    mmu.translate(0)
    with pytest.raises(dl.ParameterError, match=r"needs a method removed\(self, page\)"):
        mmu.unmap(0)


def test_a_tlb_cannot_write_back():
    with pytest.raises(dl.ParameterError, match="not in a TLB"):
        RUNS["tlb"](policy_with(victim=lambda self, frames: frames.write_back(frames[0])))


@pytest.mark.parametrize(
    ("policies", "options", "message"),
    [
        ([WsClock(1), WsClock(2)], None, "give them labels"),
        ({"a": {"window": 3}}, None, "a mapping with 'policy'"),
        ({"a": {"policy": "lru", "policy_options": {"tick": 3}}}, None, "an option of lru"),
        ([WsClock], {"widow": 3}, r"an option of WsClock \(window\)"),
        ([WsClock()], {"window": 3}, "there are none"),
    ],
)
def test_bad_labels_and_options_are_refused(policies, options, message):
    with pytest.raises(dl.ParameterError, match=message):
        paging.compare([1, 2], 1, policies, policy_options=options)


@pytest.mark.parametrize("dma", [True, False])
def test_each_process_of_a_schedule_has_the_emat_and_hit_rate_of_its_own_replay(dma):
    jobs = {0: np.arange(0, 1 << 16, 64), 1: memory.generators.uniform(500, pages=40, seed=1) << 12, 2: []}
    options = {"tlb": Tlb(256), "S": "100us"}
    found = Mmu(processes=3, context_switch="1us", **options).schedule(jobs, dma=dma, quantum="5us").processes
    for process in (0, 1):
        alone = Mmu(**options).replay(jobs[process])
        for name in ("accesses", "page_faults", "tlb_hit_rate", "emat_ns"):
            assert found[process][name] == pytest.approx(getattr(alone, name))
    assert np.isnan([found[2]["emat_ns"], found[2]["tlb_hit_rate"]]).all()


def test_a_process_loses_its_hit_rate_to_the_flushes_of_an_untagged_tlb():
    loop = np.tile(np.arange(16) << 12, 100)
    tagged, untagged = (
        Mmu(processes=2, tlb=TlbHierarchy(Tlb(64), tagged=tagged)).schedule({0: loop, 1: loop}, quantum="5us")
        for tagged in (True, False)
    )
    assert untagged.processes[1]["tlb_hit_rate"] < 0.5 < tagged.processes[1]["tlb_hit_rate"]
    assert "TLB hit rate" in tagged._repr_html_()


class Misspelled:
    def use(self, page): ...

    def victim(self, frames):
        return frames[0]


def test_a_misspelled_method_is_refused_unless_the_policy_calls_it():
    class WithHelper(Misspelled):
        def victim(self, frames):
            return self.use(frames[0]) or frames[0]

    with pytest.raises(dl.ParameterError, match=r"nothing calls Misspelled\.use\. Did you mean used\?"):
        dl.memory.paging.simulate("1 2 3 4", 2, Misspelled)
    assert dl.memory.paging.simulate("1 2 3 4", 2, WithHelper).faults == 4


def test_a_function_that_chooses_a_victim_is_told_to_be_a_class():
    with pytest.raises(dl.ParameterTypeError, match="Pass a class with a method victim"):
        dl.memory.paging.simulate("1 2 3 4", 2, lambda frames: min(frames, key=lambda page: page.used_at))


@pytest.mark.parametrize("leaves", ["by writing", "by unmapping"])
def test_a_shared_page_passes_to_the_process_that_still_maps_it(leaves):
    seen = []

    class Spy(Lru):
        def victim(self, frames):
            seen.append({(page.process, page.number) for page in frames})
            return super().victim(frames)

    mmu = Mmu(frames=3, policy=Spy, demand=None)
    heap = mmu.mmap("1MiB")
    mmu.translate(heap, "write")
    child, first = mmu.fork(), heap >> 12
    if leaves == "by unmapping":
        mmu.unmap(heap, "4KiB")
    own = range(first, first + 3) if leaves == "by writing" else range(first + 1, first + 4)
    for number in own:
        mmu.translate(number << 12, "write")
    assert seen == [{(child, first), (0, own[0]), (0, own[1])}]
