"""Slow solutions of generated exercises, which read only the text of the question.

They use definitions, brute force and the simulated systems, and share no code with ``distlab.course.practice``.
"""

import math
import re
from fractions import Fraction
from functools import cache
from itertools import combinations, count, pairwise, permutations, product
from statistics import mean
from typing import NamedTuple

import numpy as np

import distlab as dl


class Solved(NamedTuple):
    answer: object
    #: The result of each mistake, by a phrase of its description; None if it leads to no result.
    mistakes: dict
    variant: str = ""


# Reading a question


def find(pattern, text):
    """Return the only group of the first match, or all of its groups."""
    matches = re.findall(pattern, text, re.MULTILINE)
    assert matches, f"{pattern!r} is not in {text!r}"
    return matches[0]


def number(pattern, text):
    """Return the number that stands where the pattern has ``#``, exactly."""
    value = Fraction(find(pattern.replace("#", r"(-?\d[\d,]*(?:\.\d+)?)"), text).replace(",", ""))
    return int(value) if value.denominator == 1 else value


def integers(text):
    return [int(digits) for digits in re.findall(r"-?\d+", text)]


def rows(first_cell, text):
    """Return the cells of each table row whose first cell matches the pattern."""
    return [re.split(r" {2,}", line.strip()) for line in text.splitlines() if re.match(rf"({first_cell})(  |$)", line)]


def select(table, condition):
    """Return the keys whose values satisfy the condition."""
    return tuple(name for name, value in table.items() if condition(value))


# Physical clocks


def cristian(question):
    requests = [[int(cell) for cell in row] for row in rows(r"\d+", question)]
    # The server read its clock at some instant of the round trip, and each instant gives a possible offset.
    offsets = [[server - instant for instant in range(sent, received + 1)] for sent, server, received in requests]
    best, second, *_ = offsets = sorted(offsets, key=len)
    assert len(best) < len(second)
    mistakes = {
        "time as it is": min(best),
        "whole round trip": max(best),
        "longest round trip": mean(offsets[-1]),
        "reversing the sign": -mean(best),
    }
    return Solved(mean(best), mistakes)


def berkeley(question):
    times = [integers(time) for time in re.findall(r"\d+:\d\d:\d\d", question)]
    readings = [3600 * hours + 60 * minutes + seconds for hours, minutes, seconds in times]
    clocks = dict(zip(rows("master", question)[0], readings, strict=True))
    own = clocks[find(r"(\w+) add to", question)]
    kept = [reading for reading in readings if abs(reading - clocks["master"]) <= number("more than # s", question)]
    mistakes = {
        "including the outlier": mean(readings) - own,
        "master's own clock out": mean(kept[1:]) - own,
        "to the master's time": clocks["master"] - own,
        "reversing the sign": own - mean(kept),
    }
    return Solved(mean(kept) - own, mistakes)


def ntp(question):
    steps = ("sends .*?request", "receives the request", "sends the reply", "receives the reply")
    t1, t2, t3, t4 = (number(f"{step} at #", question) for step in steps)
    # With these offsets, neither message arrives before it is sent.
    offset = mean(range(t3 - t4, t2 - t1 + 1))
    mistakes = {
        "only the request": t2 - t1,
        "not dividing": 2 * offset,
        "processing time": t3 + (t4 - t1) / 2 - t4,
        "adding T4 - T3": (t2 - t1 + t4 - t3) / 2,
        "reversing the sign": -offset,
    }
    return Solved(offset, mistakes)


# Logical clocks


def ancestors(node, edges):
    """Return the nodes from which a path leads to the node, including itself."""
    found = {node}
    while more := {source for source, target in edges if target in found} - found:
        found |= more
    return found


class EventGraph:
    def __init__(self, question):
        self.processes = [events.split() for _, events in rows(r"P\d", question)]
        self.events = [event for process in self.processes for event in process]
        self.steps = [step for process in self.processes for step in pairwise(process)]
        self.messages = re.findall(r"\b([a-z]) -> ([a-z])\b", question)
        self.edges = self.steps + self.messages
        self.previous = {later: earlier for earlier, later in self.steps}
        self.send_of = {receive: send for send, receive in self.messages}
        assert not any(receive in self.past(send) for send, receive in self.messages), "the events form a cycle"

    def past(self, event):
        return ancestors(event, self.edges)

    def longest_path(self, event):
        return 1 + max((self.longest_path(source) for source, target in self.edges if target == event), default=0)

    def unit_vector(self, event):
        return np.array([int(event in process) for process in self.processes])


def lamport(question):
    graph = EventGraph(question)
    events = re.findall(r"\b[a-z]\b", find(r"timestamps of (.*)\?", question))

    def timestamps(on_receive):
        def clock(event):
            own = clock(graph.previous[event]) if event in graph.previous else 0
            return on_receive(own, clock(graph.send_of[event])) if event in graph.send_of else own + 1

        return tuple(map(clock, events))

    mistakes = {
        "leaving out the maximum": timestamps(lambda own, sent: sent + 1),
        "not adding 1": timestamps(max),
        "ignoring the timestamps": timestamps(lambda own, sent: own + 1),
    }
    return Solved(tuple(map(graph.longest_path, events)), mistakes)


def vector(question):
    graph = EventGraph(question)
    target = find(r"timestamp of ([a-z])\b", question)

    def counts(events):
        return tuple(len(events.intersection(process)) for process in graph.processes)

    def timestamp(merge):
        def clock(event):
            own = clock(graph.previous[event]) if event in graph.previous else 0
            if send := graph.send_of.get(event):
                own = merge(own, clock(send), graph.unit_vector(send))
            return own + graph.unit_vector(event)

        return tuple(clock(target).tolist())

    mistakes = {
        "not counting a receive": counts(graph.past(target) - set(graph.send_of)),
        "sender's own entry": timestamp(lambda own, sent, sender: np.maximum(own, sent * sender)),
        "adding the two vectors": timestamp(lambda own, sent, sender: own + sent),
    }
    return Solved(counts(graph.past(target)), mistakes)


def concurrent(question):
    graph = EventGraph(question)
    target = find(r"concurrent with ([a-z])\b", question)
    others = [event for event in graph.events if event != target]
    [own_process] = [process for process in graph.processes if target in process]

    def unordered(before):
        return tuple(event for event in others if not before(event, target) and not before(target, event))

    def by_one_message(first, second):
        return any(first in ancestors(second, [*graph.steps, message]) for message in graph.messages)

    mistakes = {
        "Lamport timestamps": unordered(lambda first, second: graph.longest_path(first) < graph.longest_path(second)),
        "single messages": unordered(by_one_message),
        "only the event's past": tuple(event for event in others if event not in {*graph.past(target), *own_process}),
    }
    return Solved(unordered(lambda first, second: first in graph.past(second)), mistakes)


def cuts(question):
    graph = EventGraph(question)
    table = {
        name: {event for last in frontier for event in ancestors(last, graph.steps)}
        for name, *frontier in rows(r"C\d", question)
    }

    def without_message(forbidden):
        return select(table, lambda cut: not any(forbidden(cut, send, receive) for send, receive in graph.messages))

    def last_events(cut):
        return cut - {graph.previous.get(event) for event in cut}

    mistakes = {
        "a message crosses": without_message(lambda cut, send, receive: (send in cut) != (receive in cut)),
        "reversing the rule": without_message(lambda cut, send, receive: send in cut and receive not in cut),
        "only the last": without_message(lambda cut, send, receive: receive in last_events(cut) and send not in cut),
    }
    return Solved(select(table, lambda cut: all(graph.past(event) <= cut for event in cut)), mistakes)


# Raft


def raft_logs(question):
    """Return the terms of each log, after asserting that they never decrease and satisfy Log Matching."""
    logs = {name: [int(term) for term in terms] for name, *terms in rows(r"S\d|leader|follower", question)}
    assert all(log == sorted(log) for log in logs.values())
    for first, second in combinations(logs.values(), 2):
        for index in range(min(len(first), len(second))):
            assert first[index] != second[index] or first[:index] == second[:index], "Log Matching is violated"
    return logs


def raft_vote(question):
    logs = raft_logs(question)
    first, second = find(r"(S\d)'s RequestVote.* before .*(S\d)'s", question)
    assert first == find(r"vote for (S\d)", question)

    def voters(*candidates):
        raft = dl.Raft(list(logs), manual=True)
        for name, log in logs.items():
            raft.set_state(name, term=number("are in term #", question), log=log)
        for name in candidates:
            raft.campaign(name)
        for name in candidates:
            raft.deliver(src=name, label="request_vote")
        return tuple(name for name in logs if name != first and raft.state(name)["voted_for"] == first)

    own = logs[first]
    followers = {name: log for name, log in logs.items() if name not in (first, second)}
    answer = voters(first, second)
    mistakes = {
        "only the lengths": select(followers, lambda log: len(log) <= len(own)),
        "only the last terms": select(followers, lambda log: log[-1:] <= own[-1:]),
        "exactly as up to date": tuple(name for name in answer if logs[name] != own),
        "vote twice": voters(first),
    }
    return Solved(answer, mistakes)


def replicate(leader, follower, term):
    """Elect a leader. Return whether the follower accepts its first AppendEntries, and the follower's final log."""
    raft = dl.Raft(["leader", "follower", "voter"], manual=True, noop=False)
    raft.set_state("leader", term=term - 1, log=leader).set_state("follower", term=term - 1, log=follower)
    raft.campaign("leader")
    for label in ("request_vote", "request_vote_reply", "append_entries"):
        raft.deliver(label=label)
    [reply] = raft.pending(src="follower", label="append_entries_reply")
    raft.settle()
    accepted = reply["message"]["raft"]["append_entries_reply"]["success"]
    return accepted, [entry.term for entry in raft.state("follower")["log"]]


def raft_log(question):
    logs, term = raft_logs(question), number("leader of term #", question)
    leader, follower = logs["leader"], logs["follower"]
    # dl.Raft skips indices when it backtracks, so a leader whose log ends at prevLogIndex sends each probe.
    probes = range(len(leader), -1, -1)
    accepted = next(index for index in probes if replicate(leader[:index], follower, term)[0])
    rejected = probes.index(accepted)
    _, repaired = replicate(leader, follower, term)
    deleted = len(set(enumerate(follower)) - set(enumerate(repaired)))
    present = next(index for index in probes if index <= len(follower))
    mistakes = {
        "has an entry at prevLogIndex": (
            probes.index(present),
            present,
            len(follower[present:]) * (present < len(leader)),
        ),
        "confusing prevLogIndex": (rejected, accepted + 1, deleted),
        "counting the accepted": (rejected + 1, accepted, deleted),
        "only the first conflicting": (rejected, accepted, 1),
    }
    return Solved((rejected, accepted, deleted), mistakes)


# Histories and schedules


class Operation(NamedTuple):
    process: str
    kind: str
    value: int
    start: int
    end: int


def has_legal_order(pending, past, value=0):
    """Search the orders in which each operation follows its past, for one whose reads return the latest write."""
    return not pending or any(
        has_legal_order(pending - {op}, past, op.value)
        for op in pending
        if past[op] & pending == {op} and (op.kind == "write" or op.value == value)
    )


def satisfies(history, model):
    pairs = list(permutations(history, 2))
    edges = [(first, then) for first, then in pairs if first.process == then.process and first.start < then.start]
    views = [set(history)]
    if model == "linearizable":
        edges += [(first, then) for first, then in pairs if first.end < then.start]
    if model == "causal-memory":
        edges += [(write, read) for write, read in pairs if write.kind == "write" and write.value == read.value]
        processes = {op.process for op in history}
        views = [{op for op in history if op.kind == "write" or op.process == process} for process in processes]
    past = {op: ancestors(op, edges) for op in history}
    return all(has_legal_order(view, past) for view in views)


def passes_checker(history, model):
    lines = {op.process: f"{op.process}:" for op in history}
    for op in history:
        lines[op.process] += f" {op.kind[0].upper()}(x,{op.value})@[{op.start},{op.end}]"
    return dl.History.parse("\n".join(lines.values())).check(model).ok


def consistency(question):
    models = {"linearizable": "linearizable", "sequentially": "sequential", "causally": "causal-memory"}
    stated = models[find("|".join(models), question)]
    table = rows(r"P\d", question)
    [reader] = [process for process, _, value, *_ in table if value == "?"]
    written = sorted(int(value) for _, kind, value, *_ in table if kind == "write")
    histories = {
        guess: [
            Operation(process, kind, guess if value == "?" else int(value), int(start), int(end))
            for process, kind, value, start, end in table
        ]
        for guess in [0, *written]
    }

    def possible(model, keep=lambda op: True):
        return select(histories, lambda history: satisfies(list(filter(keep, history)), model))

    answer = possible(stated)
    assert answer == select(histories, lambda history: passes_checker(history, stated))
    mistakes = {"ignoring the reads": possible(stated, lambda op: op.kind == "write" or op.process == reader)}
    if stated == "linearizable":
        mistakes["ignoring real time"] = possible("sequential")
    else:
        mistakes["respecting real time"] = possible("linearizable")
    return Solved(answer, mistakes, stated)


def read_schedule(text):
    return [(kind, f"T{digit}", item) for kind, digit, item in re.findall(r"([rw])(\d)\((\w)\)", text)]


def serial_orders(schedule, conflicts=("rw", "wr", "ww")):
    """Return all orders of the transactions that keep the order of each pair of conflicting operations."""
    return [
        order
        for order in permutations(sorted({transaction for _, transaction, _ in schedule}))
        if all(
            order.index(first) <= order.index(later)
            for (kind, first, item), (later_kind, later, later_item) in combinations(schedule, 2)
            if item == later_item and kind + later_kind in conflicts
        )
    ]


def equivalent_order(question):
    schedule = max(map(read_schedule, question.splitlines()), key=len)
    [order], [backwards] = serial_orders(schedule), serial_orders(schedule[::-1])
    transactions = [transaction for _, transaction, _ in schedule]
    mistakes = {
        "edges backwards": backwards,
        "by their starts": tuple(sorted(order, key=transactions.index)),
        "by their ends": tuple(sorted(order, key=transactions[::-1].index, reverse=True)),
    }
    return Solved(order, mistakes, "order")


def serializability(question):
    table = {name: read_schedule(text) for name, text in rows(r"S\d", question)}
    if not table:
        return equivalent_order(question)

    def pairs_are_serializable(schedule):
        pairs = combinations({transaction for _, transaction, _ in schedule}, 2)
        return all(serial_orders([op for op in schedule if op[1] in pair]) for pair in pairs)

    mistakes = {
        "two reads": select(table, lambda schedule: serial_orders(schedule, ("rr", "rw", "wr", "ww"))),
        "a later write": select(table, lambda schedule: serial_orders(schedule, ("wr", "ww"))),
        "three transactions": select(table, pairs_are_serializable),
    }
    return Solved(select(table, serial_orders), mistakes, "schedules")


# Two-phase commit


@cache
def terminate(*others):
    """Drive two-phase commit until the other participants are in the given states, and return A's reaction."""
    states = dict(zip("ABCD", ("voted YES", *others), strict=True))
    cluster = dl.TwoPhaseCommit(list(states), cooperative=True, manual=True, check_invariants=True)
    work = {name: [("refuse",) if "NO" in state else ("put", "x", 1)] for name, state in states.items()}
    transaction = cluster.client("client").transaction(work)

    def time_out(node, label):
        [timer] = cluster.pending(kind="timer", dst=node, label=label)
        cluster.deliver(timer["id"])

    cluster.deliver(src="client")
    cluster.deliver(label="prepare", dst=select(states, lambda state: "not voted" not in state))
    if any("ABORT" in state for state in others):
        time_out("tc", "votes")
    else:
        cluster.deliver(label="vote")
    for name in select(states, lambda state: "received" in state):
        cluster.deliver(src="tc", dst=name)
        assert cluster.decision(name, transaction) == find("COMMIT|ABORT", states[name]).lower(), "unreachable case"
    for message in cluster.messages:
        cluster.drop(message["id"])
    for name in ("tc", *select(states, lambda state: "crashed" in state)):
        cluster.crash(name)
    assert "A" in cluster.in_doubt()
    time_out("A", "decision")
    cluster.settle()
    return cluster.decision("A", transaction) or "wait"


def two_phase_commit(question):
    cases = [states for _, *states in rows(r"\d", question)]
    answer = tuple(terminate(*case) for case in cases)

    def misreading(old, new):
        return tuple(terminate(*(state.replace(old, new) for state in case)) for case in cases)

    mistakes = {
        "aborting when no node": tuple("abort" if action == "wait" else action for action in answer),
        # A cannot learn the vote of a crashed participant.
        "all have voted YES": tuple("commit" if set(case) == {"voted YES"} else terminate(*case) for case in cases),
        "waiting although": misreading("has not voted", "voted YES"),
        "crashed participant": misreading(", then crashed", ""),
    }
    return Solved(answer, mistakes)


# Quorums and rings


def weighted_voting(question):
    votes = integers(find(r"^votes  (.*)", question))
    read, total = number("read needs #", question), sum(votes)

    def with_failures(write, quantifier=all):
        tolerated = [
            size
            for size in range(len(votes))
            if quantifier(total - sum(failed) >= write for failed in combinations(votes, size))
        ]
        return write, max(tolerated)

    def smallest(allowed):
        return next(filter(allowed, count(1)))

    quorum = smallest(lambda write: read + write > total and 2 * write > total)
    for members in product((0, 1), repeat=len(votes)):
        inside = np.dot(members, votes)
        assert inside < quorum or total - inside < min(read, quorum), "two quorums are disjoint"
    mistakes = {
        "just the total": with_failures(smallest(lambda write: read + write >= total and 2 * write >= total)),
        "only one of the rules": with_failures(smallest(lambda write: read + write > total or 2 * write > total)),
        "fewest votes": with_failures(quorum, any),
    }
    return Solved(with_failures(quorum), mistakes, "votes")


def quorum(question):
    if "probability" not in question:
        return weighted_voting(question)
    replicas, write = number("# replicas", question), number("any # of", question)
    uptime = float(number("probability #", question))
    subsets = [set(subset) for size in range(replicas + 1) for subset in combinations(range(replicas), size)]
    writes = [subset for subset in subsets if len(subset) == write]
    read = next(subset for subset in subsets if all(subset & written for written in writes))

    def probability(suffices):
        return sum(uptime ** len(up) * (1 - uptime) ** (replicas - len(up)) for up in subsets if suffices(up))

    mistakes = {
        "r + w = n": probability(lambda up: len(up) >= replicas - write),
        "exactly a quorum": probability(lambda up: len(up) == len(read)),
        "one particular set": probability(read.issubset),
    }
    return Solved(probability(lambda up: len(up) >= len(read)), mistakes, "availability")


def ring(question):
    size, leaver = number("0 to #", question) + 1, find(r"(\w) leaves", question)
    before = {position: name for name, positions in rows("[A-Z]", question) for position in integers(positions)}
    after = {position: name for position, name in before.items() if name != leaver}
    keys = integers(find(r"keys at (.*)\?", question))

    def walk(nodes, steps):
        return tuple(next(filter(None, (nodes.get((key + step) % size) for step in steps))) for key in keys)

    def nearest(key):
        return after[min(after, key=lambda position: min((position - key) % size, (key - position) % size))]

    mistakes = {
        "counterclockwise": walk(after, range(0, -size, -1)),
        "either direction": tuple(map(nearest, keys)),
        "passing over": walk(after, range(1, size + 1)),
        "has left": walk(before, range(size)),
    }
    return Solved(walk(after, range(size)), mistakes)


# Queues


@cache
def mean_in_system(load, exponential):
    """Solve the Markov chain of the number of requests that a departure leaves behind, and return its mean."""
    states = math.ceil(math.log(1e-12, load))  # longer queues have a negligible probability
    # The number of arrivals during one service is geometric for exponential times, and Poisson for constant ones.
    if exponential:
        arrivals = [(load / (1 + load)) ** arrived / (1 + load) for arrived in range(states)]
    else:
        arrivals = [math.exp(arrived * math.log(load) - load - math.lgamma(arrived + 1)) for arrived in range(states)]
    transitions = np.zeros((states, states))
    for state in range(states):
        waiting = max(state - 1, 0)
        transitions[state, waiting:] = arrivals[: states - waiting]
    balance = transitions.T - np.eye(states)
    balance[-1] = 1  # the probabilities add up to 1
    return float(np.linalg.solve(balance, np.eye(states)[-1]) @ np.arange(states))


def queue(question):
    rate = float(number("# per second", question) / number("# servers", question) / 1000)
    service = float(number("# ms", question))
    load, exponential = rate * service, "exponential" in question
    latency = mean_in_system(load, exponential) / rate  # Little's law
    mistakes = {"only the wait": latency - service, "ignoring the wait": service}
    if exponential:
        mistakes["request in service"] = service + load * service
    else:
        mistakes["M/M/1"] = mean_in_system(load, True) / rate
    return Solved(latency, mistakes, "M/M/1" if exponential else "M/D/1")


# Memory


def translation(question):
    address = int(find(r"address is (0x\w+)", question), 16)
    bits, indices = f"{address:0{number('addresses of # bits', question)}b}", []
    for width in integers(find(r"indexed by (.*?) bits", question)):
        indices.append(int(bits[:width], 2))
        bits = bits[width:]
    path = re.escape(" -> ".join(f"[{index:#x}]" for index in indices))
    frame = int(find(rf"(?:^|entry ){path} +(?:holds frame )?(0x\w+)", question), 16)
    size = number("pages of # bytes", question)
    assert size == 2 ** len(bits)
    mistakes = {
        "frame's number": frame + int(bits, 2),
        "leaving out the offset": frame * size,
        "whole virtual address": frame * size + address,
    }
    return Solved(int(f"{frame:b}{bits}", 2), mistakes, "one level" if len(indices) == 1 else "several levels")


@cache
def fewest_faults(pages, frames, resident=frozenset()):
    """Try every victim at every fault."""
    if not pages:
        return 0
    page, rest = pages[0], pages[1:]
    if page in resident:
        return fewest_faults(rest, frames, resident)
    choices = [resident] if len(resident) < frames else [resident - {victim} for victim in resident]
    return 1 + min(fewest_faults(rest, frames, kept | {page}) for kept in choices)


def count_faults(pages, frames, policy):
    if policy == "OPT":
        return fewest_faults(pages, frames)
    uses = {}  # for each resident page, oldest first: its references since it was loaded or got a second chance
    rank = {
        "FIFO": lambda page: uses[page][0],
        "LRU": lambda page: uses[page][-1],
        "LFU": lambda page: (len(uses[page]), uses[page][-1]),
        "CLOCK": lambda page: list(uses).index(page),
    }[policy]
    faults = 0
    for time, page in enumerate(pages):
        faults += page not in uses
        while page not in uses and len(uses) == frames:
            victim = min(uses, key=rank)
            referenced = uses.pop(victim)
            if referenced and policy == "CLOCK":
                uses[victim] = []
        uses.setdefault(page, []).append(time)
    return faults


def replacement(question):
    pages, frames = tuple(integers(find(r"^ *\d+(?:, \d+)+", question))), number("# frames", question)
    policy = find("FIFO|LRU|LFU|CLOCK|OPT", question)
    similar = "FIFO" if policy in ("LRU", "CLOCK") else "LRU"
    faults = count_faults(pages, frames, policy)
    mistakes = {
        "fill the free frames": faults - min(frames, len(set(pages))),
        "counting the hits": len(pages) - faults,
        f"as {similar}": count_faults(pages, frames, similar),
    }
    return Solved(faults, mistakes, policy)


def emat(question):
    lookup, memory = number("lookup takes # ns", question), number("memory access # ns", question)
    levels = number("# level", question)
    has_faults, inverse = "fault" in question, "Which TLB hit rate" in question
    fault_ns = number("#% of the page walks", question) * number("# ms", question) * 10_000 if has_faults else 0
    hit = lookup + memory
    miss = lookup + levels * memory + fault_ns + memory

    def solve(hit_ns, miss_ns):
        if not inverse:
            rate = Fraction(number("hit rate is #%", question), 100)
            return float(rate * hit_ns + (1 - rate) * miss_ns)
        if hit_ns == miss_ns or number("time of # ns", question) > max(hit_ns, miss_ns):
            return None
        return float((miss_ns - number("time of # ns", question)) / (miss_ns - hit_ns))

    mistakes = {
        "forgetting the TLB lookup": solve(hit - lookup, miss - lookup),
        "the data itself": solve(hit - memory, miss - memory),
        "one memory access too few": solve(hit, miss - memory),
        "swapping": solve(miss, hit),
    }
    if has_faults:
        mistakes["forgetting the page faults"] = solve(hit, miss - fault_ns)
        mistakes["to all accesses"] = solve(hit + fault_ns, miss)
    return Solved(solve(hit, miss), mistakes, "hit rate" if inverse else "faults" if has_faults else "time")


SOLVERS = {
    "cristian": cristian,
    "berkeley": berkeley,
    "ntp": ntp,
    "lamport": lamport,
    "vector": vector,
    "concurrent": concurrent,
    "cuts": cuts,
    "raft-vote": raft_vote,
    "raft-log": raft_log,
    "consistency": consistency,
    "serializability": serializability,
    "two-phase-commit": two_phase_commit,
    "quorum": quorum,
    "ring": ring,
    "queue": queue,
    "translation": translation,
    "replacement": replacement,
    "emat": emat,
}
