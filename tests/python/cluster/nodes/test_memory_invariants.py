"""The memory of an invariant of ``(view, memory)`` is part of the state of a cluster."""

import pickle

import pytest

import distlab as dl


class Voter(dl.Node):
    """Votes for the first candidate that asks. The vote is not on disk, so no single state shows a second vote."""

    vote = None

    def on_start(self, cx):
        self.vote = cx.disk

    def on_call(self, cx, op, candidate):
        if self.vote is None:
            self.vote = candidate
            self.persist(cx)
        cx.reply(op, self.vote)

    def persist(self, cx):
        pass

    @dl.invariant
    def votes_once(view, memory):  # noqa: N805
        node = view.node(view.changed)
        if node is not None and node.vote is not None:
            first = memory.setdefault(view.changed, {"votes": []})["votes"]
            first += [] if first else [node.vote]
            assert first == [node.vote], f"{view.changed} votes for {node.vote} after {first[0]}"
        return True


class DurableVoter(Voter):
    def persist(self, cx):
        cx.write(self.vote)


class Relay(dl.Node):
    """Has no invariant of its own."""

    last = None

    def on_call(self, cx, op, call):
        self.last = call
        cx.reply(op)

    def status(self):
        return {"last": self.last}


def never_repeats(view, memory):
    last = view.status(view.changed).get("last")
    seen = memory.setdefault("seen", [])
    is_new = last is None or last not in seen
    seen.append(last)
    return is_new


def voters(kind=Voter):
    return dl.Cluster.of([kind(), kind()], manual=True, check_invariants=True)


def forgetful():
    """Return a cluster in which only the invariant knows that n0 has voted for a."""
    cluster = voters()
    cluster.call("n0", "a")
    return cluster.crash("n0").recover("n0")


def make(seed):
    cluster = dl.Cluster.of([Voter() for _ in range(3)], seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("crash",), requests=["a", "b"])
    return cluster


def test_the_memory_survives_a_crash():
    cluster = forgetful()
    cluster.call("n1", "b")
    with pytest.raises(dl.InvariantViolation, match="n0 votes for b after a") as caught:
        cluster.call("n0", "b")
    assert (caught.value.invariant, caught.value.node) == ("votes_once", "n0")


def test_a_correct_node_passes_the_same_steps():
    cluster = voters(DurableVoter)
    cluster.call("n0", "a")
    assert cluster.crash("n0").recover("n0").call("n0", "b").result == "a"


def test_clusters_of_one_class_do_not_share_a_memory():
    forgetful()
    assert voters().call("n0", "b").result == "b"


@pytest.mark.parametrize(
    "copy",
    [
        pytest.param(lambda it: it.fork(), id="fork"),
        pytest.param(lambda it: it.fork(seed=5), id="fork with a seed"),
        pytest.param(lambda it: dl.load(it.save(), nodes=[Voter]), id="save"),
        pytest.param(lambda it: dl.load(dl.load(it.save(), nodes=[Voter]).save(), nodes=[Voter]), id="save twice"),
        pytest.param(lambda it: pickle.loads(pickle.dumps(it)), id="pickle"),
    ],
)
def test_a_copy_has_the_memory_and_changes_only_its_own(copy):
    original = forgetful()
    other = copy(original)
    for cluster, candidate in (original, "x"), (other, "y"):
        assert cluster.call("n1", candidate).result == candidate
    for cluster in other, original:
        with pytest.raises(dl.InvariantViolation, match="n0 votes for b after a"):
            cluster.call("n0", "b")


def test_forks_do_not_share_nested_data():
    original = dl.Cluster.of([Relay()], manual=True, check_invariants=never_repeats)
    original.call("n0", 1)
    fork = original.fork()
    original.call("n0", 2), fork.call("n0", 2), fork.call("n0", 3), original.call("n0", 3)
    for cluster in original, fork:
        with pytest.raises(dl.InvariantViolation, match="never_repeats"):
            cluster.call("n0", 1)


def test_loading_warns_about_a_function_that_is_not_saved():
    saved = dl.Cluster.of([Relay()], check_invariants=never_repeats).save()
    with pytest.warns(RuntimeWarning, match="never_repeats"):
        dl.load(saved, nodes=[Relay])


def test_the_invariant_is_called_for_a_crash_and_for_the_restart():
    calls = []

    def record(view, memory):
        calls.append((view.changed, view.up(view.changed), view.status(view.changed)))
        return True

    cluster = dl.Cluster.of([Relay(), Relay()], manual=True, check_invariants=record)
    calls.clear()
    cluster.call("n1", "x")
    cluster.crash("n1").recover("n1")
    assert calls == [("n1", True, {"last": "x"}), ("n1", False, {}), ("n1", True, {"last": None})]


@pytest.mark.parametrize(("kind", "crashes", "ok"), [(Voter, 1, False), (Voter, 0, True), (DurableVoter, 1, True)])
def test_explore_finds_a_violation_that_needs_the_memory(kind, crashes, ok):
    found = dl.Cluster.of([kind() for _ in range(3)]).explore(
        calls={"n0": ["a", "b"]}, faults=dl.Budget(crashes=crashes)
    )
    assert found.ok is ok
    assert ok or found.violation.property == "votes_once"


def test_explore_begins_with_the_memory_of_the_cluster():
    assert forgetful().explore(calls={"n0": ["b"]}).violation.property == "votes_once"
    assert forgetful().explore(calls={"n0": ["a"]}).ok


@pytest.mark.parametrize("bad", [("n0", "n1", "n2"), ("n1", "n0", "n2"), ("n2", "n1", "n0")])
def test_explore_distinguishes_states_that_differ_only_in_the_memory(bad):
    def order(view, memory):
        so_far = memory.get("order", ())
        if view.node(view.changed).last and view.changed not in so_far:
            memory["order"] = (*so_far, view.changed)
        return memory.get("order") != bad

    cluster = dl.Cluster.of([Relay() for _ in range(3)])
    found = cluster.explore(calls={node: ["x"] for node in cluster.nodes}, invariants=order)
    assert found.violation.property == "order"


@pytest.mark.parametrize("shrunk", [False, True])
def test_the_replay_of_a_swarm_failure_fails_in_the_same_way(shrunk):
    (failure,) = dl.swarm(make, runs=30, until="3s", max_failures=1).failures
    failure = failure.shrink() if shrunk else failure
    with pytest.raises(dl.InvariantViolation) as caught:
        exec(failure.replay, {"__name__": "replay"})
    assert (caught.value.invariant, caught.value.detail) == ("votes_once", failure.detail)
    assert caught.value.time == failure.time


@pytest.mark.parametrize(
    "function",
    [
        lambda: True,
        lambda self, memory: True,
        lambda view, other: True,
        lambda memory, view: True,
        lambda view, memory, more: True,
        lambda view, memory=None: True,
        lambda view, *, memory: True,
    ],
)
def test_other_signatures_are_refused(function):
    with pytest.raises(dl.ParameterTypeError, match=r"\(view, memory\)"):
        dl.invariant(function)


def run_with(predicate):
    cluster = dl.Cluster.of([Relay()], manual=True, check_invariants={"mine": predicate})
    cluster.call("n0", "x")
    return cluster


@pytest.mark.parametrize("result", [[False], "no", (False,)])
def test_a_result_that_is_not_a_boolean_is_refused(result):
    with pytest.raises(dl.DistlabError, match="True or False"):
        run_with(lambda view, memory: result)


def test_a_missing_result_is_a_violation():
    with pytest.raises(dl.InvariantViolation, match="returned None"):
        run_with(lambda view, memory: None)


@pytest.mark.parametrize("value", [object(), print, Relay], ids=["object", "function", "class"])
def test_a_memory_that_is_not_plain_data_cannot_be_copied(value):
    cluster = run_with(lambda view, memory: memory.update(kept=value) or True)
    for copy in cluster.save, cluster.explore, lambda: cluster.fork().call("n0", "y"):
        with pytest.raises(dl.SerializationError, match=r"memory\['kept'\]"):
            copy()


def test_an_unknown_node_is_refused():
    with pytest.raises(dl.UnknownNode, match="n9"):
        run_with(lambda view, memory: view.up("n9"))


def test_an_attribute_of_the_full_view_names_the_alternatives():
    with pytest.raises(AttributeError, match=r"no view\.history, only nodes, changed"):
        run_with(lambda view, memory: view.history)


def test_built_in_nodes_refuse_an_invariant_with_memory():
    with pytest.raises(dl.ParameterError, match=r"dl\.Node"):
        dl.Raft(3).watch(never_repeats)


def never_returns(view, memory):
    values = memory.setdefault("values", [None])
    if (last := view.status(view.changed)["last"]) != values[-1]:
        values.append(last)
    return values.count(last) == 1


def test_a_function_that_is_watched_again_after_loading_has_its_memory():
    cluster = dl.Cluster.of([Relay()], manual=True, check_invariants=never_returns)
    for value in (1, 2):
        cluster.call("n0", value)
    with pytest.warns(RuntimeWarning, match="pass them to watch"):
        loaded = dl.load(cluster.save(), nodes=[Relay])
    loaded.watch(never_returns).call("n0", 3)
    with pytest.raises(dl.InvariantViolation, match="never_returns"):
        loaded.call("n0", 1)


def test_a_second_parameter_with_another_name_is_refused():
    with pytest.raises(dl.ParameterTypeError, match=r"\(view, memory\)"):
        dl.Cluster.of([Relay()], check_invariants=lambda view, mem: True)
