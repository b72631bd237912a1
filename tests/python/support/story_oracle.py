"""Checks each claim of a story against the trace, the history and snapshots of another repetition of its run."""

import re
from contextlib import suppress
from types import SimpleNamespace

import distlab as dl
from distlab.cluster.run_view import RunView
from distlab.cluster.vocabulary import Vocabulary
from distlab.experiments.stories.differences import TEXT
from distlab.experiments.stories.recording import rows_of


def ns(seconds):
    return round(seconds * 1e9)


class Oracle:
    """A repetition of a failure, with a snapshot of each node before and after each of its events."""

    def __init__(self, failure):
        self.cluster = cluster = failure.run.make(failure.seed)
        self.world, self.events, self.rows, self.end_ns = cluster._world, [], [], ns(failure.time)
        self.schedule = failure.plan.schedule
        self.words = Vocabulary(cluster._timeline()["protocols"], self.world.names)
        self.world.set_trace("full")
        self.world.take_inputs()
        self.snapshots = {node: self.snapshot(node) for node in self.world.names}
        cluster._swarm.after_step = self.record
        failure.run(failure.seed, cluster, failure.plan)
        with suppress(dl.DistlabError):
            self.record()
        self.ops = [self.world.op(number) for number in range(self.world.op_count(None))]
        self.sends = {row.id: row for row in self.rows if row.kind == "send"}

    def bare(self, value):
        protocols = {part._protocol for part in (self.cluster, *self.cluster._named_parts().values())}
        is_wrapped = isinstance(value, dict) and len(value) == 1 and value.keys() <= protocols
        return next(iter(value.values())) if is_wrapped else value

    def has_words(self, node):
        return self.words.words_of(node) is not None

    def message(self, sender, kind, payload):
        if self.has_words(sender):
            return self.words.message(sender, kind, payload).text
        return repr(kind) if payload is None else TEXT.repr(self.bare(payload))

    def timer(self, node, kind, payload):
        if not self.has_words(node):
            return TEXT.repr(self.bare(payload))
        name = self.words.words_of(node).waits.get(kind) or self.words.timer(node, kind)
        return re.sub(" ?(timer|timeout)$", "", name) or kind.replace("_", " ")

    def request(self, op):
        return self.words.operation(op)[0] if self.has_words(op["node"]) else TEXT.repr(self.bare(op["call"]))

    def note(self, row):
        text = self.has_words(row.node) and self.words.note(row.node, row.label, row.id)
        return (text, 0) if text else (row.label, row.id)

    def input(self, event):
        if event.kind == "message":
            return self.message(event.sender, event.label, event.content)
        if event.kind == "timer":
            return self.timer(event.node, event.label, event.content)
        return self.request(self.ops[event.op]) if self.has_words(event.node) else TEXT.repr(self.bare(event.content))

    def snapshot(self, node):
        world, index = self.world, self.world.names.index(node)
        state, disk = world.state(node)
        if state is not None and node not in world.python_nodes():
            state = self.cluster.status(node)
        timers = {self.timer(node, *timer) for timer in world.timers(node)}
        return SimpleNamespace(
            state=state, disk=self.bare(disk), timers=timers, clock=world.clocks()["hardware_ns"][index]
        )

    def record(self):
        rows = list(rows_of(RunView(self.world), len(self.rows)))
        self.rows += rows
        faults = [row for row in rows if row.kind in ("crash", "pause", "resume", "fault")]
        inputs = [{"kind": "fault", "node": row.node, "label": row.label.replace("_", " ")} for row in faults]
        for fields in inputs + self.world.take_inputs():
            event = SimpleNamespace(**fields, time_ns=self.world.now, first_row=len(self.rows) - len(rows))
            event.rows = [row for row in rows if row.node == event.node]
            event.before = event.after = self.snapshots.get(event.node, SimpleNamespace(state={}, disk=None))
            if event.kind != "fault" or event.label in ("crash", "wipe"):
                event.after = self.snapshots[event.node] = self.snapshot(event.node)
                event.after.state = event.before.state if event.after.state is None else event.after.state
            self.events.append(event)

    def content(self, row):
        part = self.cluster._named_parts().get(row.node.partition(".")[0], self.cluster)
        found = self.world.payloads().read([row.id], part._world.names)
        return self.message(row.node, row.label, found.get(row.id))

    def verify(self, story):
        """Raise an AssertionError unless the steps happened in their order, each as it is told."""
        matched, position = {}, 0
        detailed = {step.node.partition(".")[0] for step in story.steps if step.kind in ("message", "timer")}
        for step in story.steps:
            is_summary = self.cluster._named_parts() and step.node.partition(".")[0] not in detailed
            if step.is_missed:
                self.verify_call(step)
                own = [row for row in self.rows if row.node == step.node and row.time_ns <= ns(step.time)]
                assert [row.kind for row in own if row.kind in ("crash", "start")][-1] == "crash"
                continue
            if step.kind == "event" or (step.kind == "request" and is_summary):
                self.verify_call(step)
                continue
            error = AssertionError(f"no such event: {step}")
            for index, event in enumerate(self.events[position:], position):
                if (event.time_ns, event.kind, event.label) == (ns(step.time), step.kind, step.label):
                    try:
                        (self.verify_fault if step.kind == "fault" else self.verify_input)(step, event, matched)
                    except AssertionError as mismatch:
                        error = mismatch
                        continue
                    matched[step.number], position = event, index + 1
                    break
            else:
                error.add_note(f"in step {step.number} of:\n{story}")
                raise error
        for line in story.ending:
            self.verify_ending(line, story, matched)

    def verify_call(self, step):
        rows = [row for row in self.rows if row.time_ns == ns(step.time) and step.node in (row.node, row.peer)]
        kind = "call" if step.kind == "request" else "reply" if step.label == "response" else step.label
        assert any(kind in (row.kind, row.label) for row in rows)

    def verify_fault(self, step, event, _):
        assert step.node in ("", event.node) and event.node in step.content
        assert set(step.lost_timers) == (event.before.timers if step.label in ("crash", "wipe") else set())
        verify_changes(step.changes, {"disk": event.before.disk}, {"disk": event.after.disk})

    def verify_input(self, step, event, matched):
        assert step.node == event.node
        assert step.kind in ("start", "notice") or step.content == self.input(event)
        verify_changes(step.changes, event.before.state or {}, event.after.state)
        assert list(step.notes) == [self.note(row) for row in event.rows if row.kind == "note"]
        has_written = any(row.kind == "write" for row in event.rows) and event.before.disk != event.after.disk
        if (writes := sum(row.kind == "write" for row in event.rows)) > 1:  # snapshots have only the last one
            assert all(f" of {writes})" in line for line in step.effects if line.startswith("writes")) and step.effects
        assert bool(step.writes) == has_written or (step.writes and writes > 1)
        assert all(shows(new, name, event.after.disk) for name, new in step.writes[-(writes > 1) :])
        self.verify_clock(step, event, matched)
        self.verify_losses(step, event)
        for reply in step.replies:
            assert any(self.is_response(reply, op, event) for op in self.ops)
        if step.kind == "message":
            assert step.sender == event.sender
        if step.is_duplicate:
            inputs = [other for other in self.events[: self.events.index(event)] if other.kind == "message"]
            assert (step.node, step.sender, event.content) in [(one.node, one.sender, one.content) for one in inputs]
        if step.sent_in is not None:
            source = matched[step.sent_in]
            assert source.node == step.sender
            if (send := self.sends.get(event.id)) is not None:
                assert any(self.may_have_caused(one, send) for one in self.possible_sources(source, matched))

    def possible_sources(self, event, matched):
        """Return the events that a step may stand for: if the story omits one of several equal timeouts, any of them."""
        if event.kind != "timer":
            return [event]
        key = event.time_ns, event.node, event.kind, event.label
        alike = [other for other in self.events if (other.time_ns, other.node, other.kind, other.label) == key]
        told = set(map(id, matched.values()))
        return [event] if told.issuperset(map(id, alike)) else alike

    def may_have_caused(self, event, row):
        """Return whether a row belongs to an event, or names its input as the cause after a wait for the disk."""
        inputs = {event.id, *(other.id for other in event.rows if other.kind == "timer")}
        key = event.node, event.label
        arrivals = {other.id for other in self.rows if other.kind == "deliver" and (other.node, other.label) == key}
        if event.kind == "message" and event.id not in arrivals:  # a pause has given it a new id
            inputs |= arrivals
        return row in event.rows or (row.node == event.node and row.cause in inputs)

    def is_response(self, text, op, event):
        outcome, call = op["outcome"], self.request(op)
        short = [f"{outcome} to {call}"] if op["result"] is None else []
        if text not in (f"{outcome} {TEXT.repr(op['result'])} to {call}", *short):
            return False
        return self.may_have_caused(event, next(row for row in self.rows if (row.kind, row.id) == ("reply", op["id"])))

    def verify_clock(self, step, event, matched):
        schedule = self.schedule
        earlier = [other for other in matched.values() if other.node == step.node and other.kind != "fault"]
        if schedule is None or "timers" not in schedule.controls:
            assert not step.clock_jump
        elif earlier and step.time < schedule.until and not any(row.label.startswith("clock_") for row in self.rows):
            assert ns(step.clock_jump) == event.after.clock - earlier[-1].after.clock

    def verify_losses(self, step, event):
        later = self.rows[event.first_row :] if step.lost_messages else []
        for receiver, content, fate in step.lost_messages:
            if fate in ("unsynced", "unsent", "crash"):
                assert ("crash", receiver if fate == "crash" else step.node) in {row[1:3] for row in later}
                continue
            sends = (row for row in later if row[1:4] == ("send", step.node, receiver) and self.content(row) == content)
            ends = {row.id: row.label for row in later if row.kind in ("drop", "deliver")}
            fates = (ends.get(row.id) for row in sends if self.may_have_caused(event, row))
            if fate == "undelivered":  # the end of the schedule drops it, or else delivers it
                assert any(found in (None, "lost") or not self.schedule.lossy for found in fates)
            else:
                assert fate in fates

    def verify_ending(self, line, story, matched):
        def after(number):
            return [
                event for event in self.events[self.events.index(matched[int(number)]) + 1 :] if event.kind != "fault"
            ]

        if found := re.fullmatch(r"(?:No fault begins after (\S+) s. )?The check fails at (\S+) s.*", line):
            assert found[2] == f"{self.end_ns / 1e9:.4f}"
            last_fault = max((event.time_ns for event in self.events if event.kind == "fault"), default=0)
            assert found[1] is None or last_fault <= ns(float(found[1])) + 50_000
        elif found := re.fullmatch(
            r"The request .*(?:step (\d+)|at (\S+) s) (?:gets no response|ends with '(\w+)').*", line
        ):
            time = story.steps[int(found[1]) - 1].time if found[1] else float(found[2])
            ops = [op for op in self.ops if abs(op["called_ns"] - ns(time)) <= 50_000]
            ops = [self.ops[matched[int(found[1])].op]] if int(found[1] or 0) in matched else ops
            assert found[3] in [op["outcome"] for op in ops]
        elif found := re.fullmatch(r"It leads to steps? (.*), in which nothing is sent.", line):
            events = [matched[int(number)] for number in found[1].split(", ")]
            assert not any(row.kind in ("send", "reply") for event in events for row in event.rows)
        elif found := re.fullmatch(r"The timer (.*) of (\S+) does not fire after step (\d+).", line):
            timers = [event for event in after(found[3]) if (event.kind, event.node) == ("timer", found[2])]
            assert found[1] not in [self.input(event) for event in timers]
        elif found := re.fullmatch(r"(\S+) stays down after step (\d+).", line):
            assert not self.world.is_up(found[1]) and found[1] not in [event.node for event in after(found[2])]
        else:
            found = re.fullmatch(r"No message (?:.* \()?'(.*)'\)? from (\S+) reaches (\S+) after step (\d+).", line)
            rows = self.rows[matched[int(found[4])].first_row :]
            assert ("deliver", found[3], found[2], found[1]) not in {row[1:5] for row in rows}


def shows(text, name, state):
    """Return whether a text is that of the named part of a state."""
    first, rest = re.fullmatch(r"([^.\[]*)(.*)", name).groups()
    try:
        value = eval(f"value{rest}", {"value": {str(key): state[key] for key in state}[first] if first else state})
    except LookupError:
        return text == "(none)"
    if text.startswith("{..."):
        return set(eval(text)) - {...} <= value
    return text == TEXT.repr(value) or (text.startswith("...") and text[3:-3] in repr(value))


def verify_changes(changes, before, after):
    for name, old, new in changes:
        assert old != new and shows(old, name, before) and shows(new, name, after), name
    changed = {name for name in {**before, **after} if before.get(name, ...) != after.get(name, ...)}
    assert {re.match(r"[^.\[]*", name)[0] for name, _, _ in changes} == changed
