"""A system's breakdown, which is read from its log of milestones, agrees with the paths of the same requests.

Paths come from the causes in a full trace, so the two share no record. The systems and their faults are drawn.
"""

import random
from collections import Counter

import pytest

import distlab as dl
from distlab.measure.causes import causes_during, legs_of
from distlab.measure.ranking import Ranking
from distlab.systems.joined.milestones import RequestLog, Stage
from distlab.systems.joined.spans import Spans
from support import catalogue
from support.tiers import scaled

pytestmark = catalogue.IGNORE_WARNINGS

WAITS = ("queue", "sleep", "coalescing", "pause", "freeze", "circuit breaker")
TIMERS = ("retry", "hedging delay", "timeout", "unanswered", "backend")
"""The kinds for which a path has only the timer or kill that has ended a wait, and a breakdown what was awaited."""


class Relay(dl.Node):
    def on_call(self, cx, op, call):
        cx.write(op)
        cx.call("db", call, tag=op)

    def on_result(self, cx, tag, outcome, value):
        cx.reply(tag, value, outcome=outcome)


def sleep_and_fan_out(request):
    yield request.sleep("2ms")
    yield [request.call("middle"), request.call("db")]
    yield request.sleep("1ms")


def race_and_go_on(request):
    yield request.first(1, [request.call("middle"), request.call("db")])
    yield request.sleep("3ms")
    return (yield request.call("db"))


def drawn_pool(draw, backend, *, repeats):
    options = {"work": draw.choice(["2ms", ("1ms", "5ms"), dl.Exponential("3ms")]), "workers": draw.choice([1, 4])}
    options |= draw.choice([{}, {}, {"cores": 1}, {"discipline": "lifo"}, {"discipline": "processor-sharing"}])
    cache = {"cache": 2, "hit_work": "1ms", "coalesce": bool(backend)}
    routing = [{}, {"balancers": 2}, {"policy": "queue"}, {"fanout": 2}, cache, {"proxy": dl.HAProxy(maxconn=2)}]
    retries = [
        {"timeout": "60ms"},
        {"timeout": "40ms", "retry": dl.Retry("5ms", tries=3), "errors": 0.1, "breaker": dl.CircuitBreaker(3, "50ms")},
        {"retry": dl.Retry(hedge="8ms", tries=2), "cancel_hedges": True},
        {"redispatch": dl.Redispatch(on=("timeout", "error"), timeout="30ms"), "errors": 0.1, "capacity": 3},
    ]
    while True:
        try:
            chosen = options | draw.choice(routing) | (draw.choice(retries) if repeats else {})
            return dl.LoadBalancer(draw.randint(2, 3), backend=backend, **chosen)
        except dl.ParameterError:  # these options exclude each other
            options = {"work": options["work"]}


def is_sharing(part):
    return isinstance(part, dl.LoadBalancer) and (
        part._settings.discipline == "processor-sharing" or part._settings.cores
    )


def drawn_run(seed, *, is_harsh, trace="full"):
    """Return a system that has run, and its workload. Only a harsh one has timeouts, retries, crashes and losses."""
    draw = random.Random(seed)
    front = draw.choice(["middle", "middle", sleep_and_fan_out, race_and_go_on])
    parts = {
        "web": drawn_pool(draw, front, repeats=is_harsh),
        "middle": drawn_pool(draw, "db", repeats=is_harsh) if draw.random() < 0.7 else dl.Cluster.of([Relay()]),
        "db": draw.choice([dl.Chain(2), catalogue.register(), *[drawn_pool(draw, None, repeats=is_harsh)] * 3]),
    }
    losses = draw.choice([{}, {"loss": 0.01, "duplicate": 0.02}]) if is_harsh else {}
    network = dl.Network(latency=("0.5ms", "1.5ms"), **losses)
    site = dl.System(parts, seed=seed, network=network, trace=trace, call_timeout="80ms" if is_harsh else "10s")
    load = site.workload(rate=60, keys=4, start="0.1s", until="0.9s")
    # The faults of a store's servers would only lengthen the time inside it.
    nodes = [node for node in site.nodes if not node.startswith("db.n")]
    site.service("0.7ms", draw.choice(nodes)).degrade_link(*draw.sample(site.nodes, 2), delay="7ms")
    # Under processor sharing, any arrival arms the timer anew, so that a path sees only the end of a pause or freeze.
    sharing = [name for name in parts if is_sharing(site[name])]
    nodes = [node for node in nodes if not node.startswith(tuple(f"{name}.s" for name in sharing))]
    for start in (0.2, 0.4, 0.6):
        verb = draw.choice(["pause", "pause", "freeze", *["crash", "kill"] * is_harsh])
        verb, options = ("crash", {"lose_unsynced": False}) if verb == "kill" else (verb, {})
        getattr(site.at(start), verb)(draw.choice(nodes), duration=draw.uniform(0.01, 0.05), **options)
    return site.run(until="1.5s"), load


def activity_of(leg):
    if leg.kind == "processor":  # a pool's server names it as the reason of a timer, which no other input has
        return "work" if leg.after.trigger != "deliver" else "waiting"
    return "waiting" if leg.kind in WAITS else leg.kind


def last_handover(root):
    """Return the last time at which a request's try has got the worker of another of its tries, or else 0.

    A path then follows the earlier try, which a breakdown counts as retries and waiting.
    """
    times = [0]
    for span, segment in root.critical_path(root.start, root.end):
        others = (other for other in descendants(root) if other is not span and other.op is None)
        is_same_server = (other for other in others if server_of(other) == server_of(span))
        if segment.use == "waiting" and any(
            segment.end == own.end for other in is_same_server for own in other.segments
        ):
            times.append(segment.end)
    return max(times)


def last_shared_batch(root, legs):
    """Return the last time at which a disk or a chain served two calls of a request, or 0. A path may take either."""

    def calls_during(leg):
        calls = (span for span in descendants(root) if span.op and leg.lane.startswith(span.part))
        return sum(call.start < leg.end and leg.start < call.end for call in calls)

    batched = (leg for leg in legs if leg.kind == "disk" or leg.lane.startswith("db.n"))
    return max((leg.end for leg in batched if calls_during(leg) > 1), default=0)


def descendants(span):
    return [span, *(found for child in span.children for found in descendants(child))]


def server_of(span):
    return span.part, span.label.split()[-1]


def disagreements(site):
    """Yield each stretch of a request for which its spans say something else than its path."""
    spans, causes = Spans(site), causes_during(site, 0, site._world.now, "paths")
    for number in range(site["web"]._world.op_count()):
        root = spans.of("web", number)
        legs = legs_of(causes, causes.owner("web", number), root.start, root.end)
        segments = [segment for _, segment in root.critical_path(root.start, root.end)]
        assert sum(segment.end - segment.start for segment in segments) == root.end - root.start
        if root.op["replied_ns"] is None:  # its path leads to the latest step of any of its tries
            continue
        handover = max(last_handover(root), last_shared_batch(root, legs))
        segments = [segment for segment in segments if segment.start >= handover]
        for index, leg in enumerate(legs):
            is_timer = leg.kind in TIMERS or (leg.after is not None and leg.after.reason in TIMERS)
            is_timer |= leg.kind in ("pause", "freeze", "down") and any(
                other.kind in TIMERS and other.after == leg.after for other in legs[max(index - 2, 0) : index + 3]
            )
            for segment in segments:
                if segment.use == "waiting" and activity_of(leg) == "work" and is_sharing(site[segment.part]):
                    segment = segment._replace(use="work")  # a path does not tell the wait for a core from work
                if segment.start < leg.end and leg.start < segment.end and not agrees(segment, leg, legs, is_timer):
                    yield number, segment, leg[:4]


def agrees(segment, leg, legs, is_timer):
    if segment.use == "retries":  # they end where a later try begins
        return any(other.end == segment.end for other in legs) or is_timer
    if segment.use == "inside":
        return leg.kind == "network" or leg.lane.startswith(segment.part) or leg.kind in (*TIMERS, *WAITS)
    is_same_part = segment.use == "network" or leg.lane.startswith(segment.part)
    return is_timer or (segment.use == activity_of(leg) and is_same_part)


@pytest.mark.thorough
@pytest.mark.parametrize("is_harsh", [False, True])
@pytest.mark.parametrize("seed", range(scaled(6, 60)))
def test_at_each_moment_a_request_does_what_its_path_says(seed, is_harsh):
    site, _ = drawn_run(seed, is_harsh=is_harsh)
    assert not list(disagreements(site))[:3]


@pytest.mark.thorough
@pytest.mark.parametrize("stage", [Stage.STARTED, Stage.WORKED, Stage.ENDED])
def test_a_log_with_late_milestones_breaks_the_law(monkeypatch, stage):
    site, _ = drawn_run(0, is_harsh=False)
    read = RequestLog.of

    def late(*arguments):
        return [row._replace(time=row.time + 1_000) if row.stage == stage else row for row in read(*arguments)]

    monkeypatch.setattr(RequestLog, "of", late)
    assert next(disagreements(site), None)


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(scaled(3, 30)))
def test_the_work_in_a_breakdown_is_that_on_the_paths_of_its_groups(seed):
    site, load = drawn_run(seed, is_harsh=False)
    ops, now = site["web"]._world.select_outcomes((0, None)), site._world.now
    causes, breakdown = causes_during(site, 0, now, "paths"), load.summary(start=0).breakdown()
    for group, rows, _ in Ranking.of_load(ops, 0, 0, None, now).groups():
        work = Counter()
        for number, called, replied in zip(
            *(ops[name][rows].tolist() for name in ("number", "called_ns", "replied_ns")), strict=True
        ):
            for leg in legs_of(causes, causes.owner("web", number), called, replied):
                work[leg.lane.partition(".")[0]] += (
                    (activity_of(leg) == "work") * (leg.end - leg.start) / 1e9 / len(rows)
                )
        for part, times in breakdown[group].items():
            most = times["work"] + (times["waiting"] if is_sharing(site[part]) else 0)
            assert times["work"] - 1e-12 <= work[part] <= most + 1e-12


@pytest.mark.parametrize("sharing", [{"workers": 50, "cores": 1}, {"discipline": "processor-sharing"}])
def test_the_wait_for_a_shared_core_is_no_work(sharing):
    web = dl.LoadBalancer(1, backend="db", work=0, workers=16)
    site = dl.System({"web": web, "db": dl.LoadBalancer(1, work="5ms", **sharing)})
    load = site.workload(clients=16, limit=400)
    site.run()
    times = load.summary().breakdown()["median"]["db"]
    assert times["work"] == pytest.approx(0.005)
    assert times["waiting"] == pytest.approx(15 * 0.005, rel=0.1)


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(scaled(3, 30)))
def test_a_breakdown_does_not_depend_on_the_trace_or_on_saving(seed):
    (_, full), (site, _) = (drawn_run(seed, is_harsh=True, trace=trace) for trace in ("full", "off"))
    copy = dl.load(site.save(), nodes=[Relay, catalogue.Register, sleep_and_fan_out, race_and_go_on])
    assert catalogue.load_of(copy).summary().breakdown() == full.summary().breakdown()
