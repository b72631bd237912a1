"""Stories stay short and true with generated requests, retry timers, long leases, roles and lasting faults."""

import itertools
from dataclasses import replace

import pytest

import distlab as dl
from support.story_oracle import Oracle


def orders(_):
    return (("order", number) for number in itertools.count())


def maker(kinds, **tolerance):
    def make(seed):
        cluster = dl.Cluster({name: kind() for name, kind in kinds.items()}, seed=seed)
        cluster.tolerance = dl.Tolerance(**tolerance)
        return cluster

    return make


def first_failure(make, **options):
    return dl.swarm(make, 300, max_failures=1, **options).failures[0]


def true_story(failure):
    story = failure.story()
    print(story)
    Oracle(failure).verify(story)
    return story


class Shop(dl.Node):
    """Retransmits each order with a timer of its own."""

    def on_call(self, cx, op, call):
        self.on_timer(cx, (op, 0))

    def on_timer(self, cx, timer):
        cx.send("mailer", timer)
        cx.arm((timer[0], timer[1] + 1), "200ms")

    def on_message(self, cx, sender, msg):
        cx.disarm((msg[0], msg[1] + 1))
        cx.reply(msg[0])


class Mailer(dl.Node):
    """Mails an order as often as it arrives."""

    def on_start(self, cx):
        self.mailed = []
        cx.arm("idle", "1s")

    def on_timer(self, cx, timer):
        pass

    def on_message(self, cx, sender, msg):
        self.mailed.append(msg[0])
        cx.send(sender, msg)

    def status(self):
        return {"role": "backend"}


SHOP = {"shop": Shop, "mailer": Mailer}


def mailed_once(cluster, describe=len):
    mailed = cluster.node("mailer").mailed
    if len(mailed) > len(set(mailed)):
        raise AssertionError(f"mailed twice: {describe(mailed)}")


@pytest.mark.thorough
@pytest.mark.parametrize(
    "describe",
    [
        str,
        lambda ops: {chr(97 + op % 26): [(op, None)] for op in ops},
        lambda ops: ", ".join(f"o{op}" for op in ops),
        lambda ops: repr("x" * len(ops)),
    ],
    ids=["list", "nested", "joined", "string"],
)
def test_the_data_in_the_message_of_a_check_shrinks(describe):
    make = maker(SHOP, hazards=("lossy",), requests=orders)
    failure = first_failure(make, until="1s", check=lambda cluster: mailed_once(cluster, describe))
    story = true_story(failure.shrink(time_limit="5s"))
    assert [step.kind for step in story.steps] == ["request", "message", "timer", "message"]
    assert "Other messages are lost" in story.remark


@pytest.mark.thorough
def test_another_complaint_of_the_same_line_is_another_failure():
    def check(cluster):
        mailed = cluster.node("mailer").mailed
        if extra := len(mailed) - len(set(mailed)):
            raise AssertionError(f"{mailed} has {'many repeats' if extra > 1 else 'a repeat'}")

    found = dl.swarm(maker(SHOP, hazards=("lossy",), requests=orders), 20, until="1s", check=check)
    assert "many" in next(one for one in found.failures if "many" in one.detail).shrink(time_limit="5s").detail


def test_the_culprit_of_a_check_is_found_among_the_steps_of_one_instant():
    failure = first_failure(maker(SHOP, hazards=("delay",), requests=orders), until="1s", check=mailed_once)
    order = ("10ms", {"call": {"node": "shop", "call": ("order", 0)}})
    held = dl.EventSchedule([order], "300ms", ["requests", "messages"], lossy=False)
    story = true_story(replace(failure, plan=dl.Plan(schedule=held)).shrink())
    assert story.steps[story.culprit - 1].changes == (("mailed", "[0]", "[0, 0]"),)


@pytest.mark.thorough
def test_a_duplicate_is_called_one():
    make = maker(SHOP, hazards=("duplicates",), requests=orders)
    story = true_story(first_failure(make, until="1s", check=mailed_once).shrink())
    marked = [step.number for step in story.steps if step.node == "mailer" and "a duplicate" in step.action]
    assert marked == [story.culprit]


class Impatient(Mailer):
    def on_message(self, cx, sender, msg):
        if msg[1] == 4:
            raise ValueError("a fourth retry")


class Picky(Mailer):
    def on_message(self, cx, sender, msg):
        self.mailed.append(msg[1])
        if self.mailed == [2, 4]:
            raise ValueError("every second retry")


def test_a_request_is_removed_together_with_its_timeouts():
    steps = [{"call": {"node": "shop", "call": ("order", number)}} for number in range(8)]
    for _ in range(2):
        steps += [{"fire": {"node": "shop"}}] * 16
        steps += [{"deliver": {"from": "shop", "to": "mailer", "kind": "tuple", "sent": len(steps) * 1_000_000}}]
    timed = [(f"{at}ms", step) for at, step in enumerate(steps, 1)]
    plan = dl.Plan(schedule=dl.EventSchedule(timed, "50ms", ["requests", "messages", "timers"]))
    failure = first_failure(maker(SHOP | {"mailer": Impatient}, hazards="all", requests=orders), until="1s")
    run = replace(failure.run, make=maker(SHOP | {"mailer": Picky}, hazards="all", requests=orders))
    assert len(replace(failure, plan=plan, run=run).shrink().plan.schedule) == 7


def test_the_headline_of_a_handlers_exception_has_the_seed_and_the_time_once():
    failure = first_failure(maker(SHOP | {"mailer": Impatient}, hazards=("lossy",), requests=orders), until="1s")
    title = failure.story().title
    assert (title.count("seed"), title.count("t = ")) == (1, 1) and "in a handler of node 'mailer'" in title


@pytest.mark.thorough
def test_the_story_of_a_lasting_fault_names_its_node_and_explains_its_early_end():
    lasting = {"crash": {"backend": 1}}
    make = maker(SHOP, hazards=("crash",), most_down=1, requests=orders, serves_despite=lasting, heals=2)
    story = true_story(first_failure(make, until="1s").shrink())
    assert "mailer stays down after step" in story.ending[-1] and "does not fire" not in str(story)
    assert "first round" in story.remark


@pytest.mark.parametrize("hazard", ["crash", "pause", "isolate", "slow", "omit", "disk_slow", "clock_jump"])
def test_a_fault_of_a_role_is_told_in_words_with_its_node(hazard):
    make = maker(SHOP, hazards={"backend": (hazard,), "*": ()}, most_down=1, requests=orders)
    found = dl.swarm(make, 3, until="1s", strategies=["dense"], check=lambda _: False)
    story = next(failure for failure in found.failures if failure.plan).story(300)
    faults = [step.content for step in story.steps if step.kind == "fault" and step.label != "heal"]
    assert faults and all("mailer" in text and "{" not in text for text in faults), faults


class Lease(dl.Node):
    owner, epoch = None, 0

    def on_message(self, cx, sender, epoch):
        assert epoch in (None, self.epoch), "a stale owner"
        if self.owner is None:
            self.owner, self.epoch = sender, self.epoch + 1
        if self.owner == sender:
            cx.arm("expire", "30s")
            cx.send(sender, self.epoch)

    def on_timer(self, cx, timer):
        self.owner = None


class Owner(dl.Node):
    epoch, period = None, "1s"

    def on_start(self, cx):
        cx.arm("renew", self.period)

    def on_timer(self, cx, timer):
        cx.send("lease", self.epoch)
        cx.arm("renew", self.period)

    def on_message(self, cx, sender, epoch):
        self.epoch = epoch


class Eager(Owner):
    period = "8ms"

    def on_start(self, cx):
        cx.arm("renew", "2s")


class Counting(Eager):
    period, renewals = "500ms", 0

    def on_timer(self, cx, timer):
        self.renewals += 1
        super().on_timer(cx, timer)


@pytest.mark.parametrize("rival", [Owner, Counting, pytest.param(Eager, marks=pytest.mark.thorough)])
def test_a_long_lease_is_told_from_its_grant_and_without_idle_time(rival):
    failure = first_failure(maker({"lease": Lease, "a": Owner, "b": Owner}, hazards=("pause",)), until="200s")
    make = maker({"lease": Lease, "a": Owner, "b": rival}, hazards=("pause",))
    owner = make(failure.seed).run(until="2s").node("lease").owner
    plan = dl.Plan([(60.5, {"pause": {"node": owner}}), (95, {"resume": {"node": owner}})])
    story = replace(failure, plan=plan, run=replace(failure.run, make=make), strategy="random").shrink().story()
    assert f"{owner} is paused" in str(story) and len(story) + story.earlier <= 20
    assert story.steps[-1].time < 45 and (rival is Counting or "only restart a timer" in story.remark)


class Batcher(dl.Node):
    """Never finishes a request that arrives in the last 50 ms of a period of 400 ms."""

    def on_start(self, cx):
        self.pending = 0
        self.on_timer(cx, "open")

    def on_timer(self, cx, timer):
        self.is_closed = timer == "close"
        cx.arm(*(("open", "50ms") if self.is_closed else ("close", "350ms")))

    def on_call(self, cx, op, call):
        self.pending += self.is_closed
        cx.reply(op)


def test_idle_time_is_cut_by_whole_periods_of_a_timer():
    failure = first_failure(maker({"n0": Batcher}, hazards=("delay",), requests=orders, idle=("pending",)), until="2s")
    late = dl.EventSchedule([(1.975, {"call": {"node": "n0", "call": ("order", 0)}})], "2s", ["requests"])
    assert replace(failure, plan=dl.Plan(schedule=late)).shrink().plan.schedule.until < 0.4


def test_a_misspelled_field_of_a_plan_is_refused(tmp_path):
    path = dl.Plan(after_repair=0).save(tmp_path / "plan.json")
    path.write_text(path.read_text().replace("after_repair", "after_repiar"))
    with pytest.raises(dl.SaveFileError, match=r"after_repair.*after_repiar"):
        dl.Plan.load(path)
