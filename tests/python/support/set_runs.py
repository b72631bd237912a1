"""Runs that depend on the iteration order of sets of strings. They must print the same for every hash seed."""

import dataclasses
import enum
import json

import distlab as dl

NAMES = ["ann", "bob", "cid", "dan", "eve"]


class Color(enum.Enum):
    RED, GREEN, BLUE = "red", "green", "blue"


@dataclasses.dataclass(frozen=True)
class Vote:
    of: str
    term: int


@dataclasses.dataclass(slots=True)
class Slot:
    names: set[str]


class Relay:
    """Forwards a message to the first of its neighbours, in set order."""

    def __init__(self, neighbours):
        self.neighbours = set(neighbours)

    def on_message(self, cx, sender, left):
        if left:
            cx.send(next(iter(self.neighbours)), left - 1)


@dataclasses.dataclass
class Table:
    """A helper object inside a node's state."""

    rows: dict[int, set[str]] = dataclasses.field(default_factory=dict)

    def put(self, key, name):
        self.rows.setdefault(key, set()).add(name)


class Gossip(dl.Node):
    """Stores and sends sets in many different ways, and acts in their iteration order."""

    def __init__(self):
        self.table, self.slot, self.log, self.seen = Table(), Slot(set(NAMES)), [], frozenset(NAMES)
        self.by_group = {frozenset(NAMES[:3]): 0, frozenset(NAMES[2:]): 0}

    def on_start(self, cx):
        self.peers = {name for name in cx.nodes if name != cx.id}
        self.mixed = {None, 1, 2.5, "x", Color.RED, Color.BLUE, Vote("ann", 1), Vote("bob", 1), ("a", frozenset("xyz"))}
        cx.write({"others": set(cx.nodes)})
        cx.arm("go", "1ms")

    def on_timer(self, cx, name):
        for peer in self.peers - {"ann"}:
            cx.send(peer, (3, self.peers | {cx.id}))
        self.log += [str(it) for it in self.mixed]

    def on_message(self, cx, sender, msg):
        left, names = msg
        self.table.put(left, sender)
        self.log.append((*names, *cx.disk["others"], *self.slot.names, *self.seen))
        self.log += [name for group in self.by_group for name in group]
        self.order = dict.fromkeys(name for row in self.table.rows.values() for name in row)
        todo = names - {cx.id}
        if left:
            cx.send(todo.pop(), (left - 1, todo))
            cx.send(next(iter(self.order)), (left - 1, names ^ {sender}))


class Race(dl.Node):
    """Sends a token to three neighbours, so that the invariant "at most one has a token" can fail in three ways."""

    def __init__(self):
        self.peers, self.got = {"bob", "dan", "eve"}, False

    def on_call(self, cx, op, call):
        for peer in self.peers:
            cx.send(peer, "token")

    def on_message(self, cx, sender, msg):
        self.got = True


class Members:
    """A state machine that responds with the first member of its set."""

    def __init__(self):
        self.members = {"zoe"}

    def apply(self, command):
        self.members |= set(command)
        return next(iter(self.members))

    def query(self, question):
        return list(self.members)


class Choose(dl.Spec):
    """Removes names from a set. The invariant fails when only two are left."""

    def init(self):
        return {(frozenset(NAMES), ""), (frozenset(NAMES), "x")}

    def actions(self, state):
        bag, last = state
        for name in bag:
            yield f"take {name}", (bag - {name}, name)

    @dl.Spec.always
    def more_than_two(self, state):
        return len(state[0]) > 2


def gossip():
    cluster = dl.Cluster.of({name: Gossip() for name in NAMES}, seed=3)
    before = cluster.run_for("2.5ms")
    runs = [before.fork(), dl.load(before.save(), nodes=[Gossip, Table, Slot, Vote, Color]), before]
    return [[hex(run.run_for("1s").fingerprint), run.state("bob")["state"]["log"]] for run in runs]


def main():
    relay = dl.Cluster.of({name: Relay(set(NAMES) - {name}) for name in NAMES}, seed=1)
    found = {"relay": hex(relay.inject("ann", "bob", 5).run_for("1s").fingerprint)}
    found["gossip"] = gossip()
    race = dl.Cluster.of({name: Race() for name in NAMES}, seed=1)
    one = {"one": lambda view: sum(view.node(name).got for name in NAMES) < 2}
    found["race"] = str(race.explore(calls={"ann": [("go",)]}, always=one).violation)
    raft = dl.Raft(3, seed=1, machine=Members)
    ops = [raft.client("c").apply(["bob", "ann"]), raft.client("d").query("who")]
    found["machine"] = [op.result for op in ops if raft.run_until(op)]
    found["spec"] = [str(it) for it in dl.explore(Choose()).violation.actions]
    print(json.dumps(found, default=str))


if __name__ == "__main__":
    main()
