"""A property that fails an ``assert`` gives a counterexample with the assertion's message."""

import pytest

import distlab as dl

CALLS = {"n0": ["lead"], "n1": ["lead"]}


def fail_unless(condition, message):
    """Fail as an ``assert`` does outside of tests, where pytest does not extend its message."""
    if not condition:
        raise AssertionError(message)
    return True


def at_most_one(view):
    leaders = [name for name in view.nodes if view.node(name).leads]
    return fail_unless(len(leaders) <= 1, f"{leaders} all lead\nand a second line")


class Usurper(dl.Node):
    leads = False

    def on_call(self, cx, op, call):
        self.leads = True
        cx.reply(op)


class Declared(Usurper):
    @dl.invariant
    def one_leader(view):  # noqa: N805
        return at_most_one(view)


@pytest.mark.parametrize("strategy", ["breadth-first", "depth-first", "walks"])
@pytest.mark.parametrize(
    ("node", "claim"),
    [(Declared, {}), *((Usurper, {kind: {"one_leader": at_most_one}}) for kind in ("always", "invariants"))],
)
def test_an_assertion_in_an_invariant_gives_a_counterexample(node, claim, strategy):
    cluster = dl.Cluster.of([node(), node()])
    found = cluster.explore(calls=CALLS, strategy=strategy, max_depth=10, **claim).violation
    assert (found.property, len(found), found.detail) == ("one_leader", 2, "['n0', 'n1'] all lead")
    assert str(found).startswith("one_leader fails after 2 steps: ['n0', 'n1'] all lead\n")
    assert cluster.explore(calls={"n0": ["lead"]}, **claim).ok


def test_the_replay_and_the_regression_test_of_an_assertion_fail_with_its_message():
    cluster = dl.Cluster.of([Usurper(), Usurper()])
    found = cluster.explore(calls=CALLS, always=at_most_one).violation
    with pytest.raises(dl.PropertyViolation, match="all lead"):
        cluster.replay(found.actions, calls=CALLS, always={"one": at_most_one})
    names = {}
    exec(found.to_pytest("test"), names)
    with pytest.raises(dl.PropertyViolation, match="all lead"):
        names["test"]()


def test_an_assertion_only_means_not_yet_for_sometimes_and_eventually():
    cluster = dl.Cluster.of([Usurper(), Usurper()])

    def n1_leads(view):
        return fail_unless(view.node("n1").leads, "n1 does not lead")

    assert cluster.explore(calls=CALLS, sometimes=n1_leads, eventually={"in the end": n1_leads}).ok
    assert cluster.explore(calls={"n0": ["lead"]}, sometimes=n1_leads).properties[0].outcome == "fails"
    assert "forever: n1 does not lead" in str(cluster.explore(calls={"n0": ["lead"]}, eventually=n1_leads).violation)


class Counter(dl.Spec):
    def init(self):
        return 0

    def actions(self, count):
        yield "add", (count + 1) % 4


def below(limit):
    return lambda count: fail_unless(count < limit, f"{count} is too high")


@pytest.mark.parametrize("limit", [0, 2])
def test_an_assertion_in_a_specification_gives_a_counterexample(limit):
    class Marked(Counter):
        @dl.Spec.always
        def low(self, count):
            return below(limit)(count)

    class Method(Counter):
        def invariants(self, count):
            return below(limit)(count)

    for found in (dl.explore(Marked()), dl.explore(Method()), dl.explore(Counter(), always=below(limit))):
        assert (len(found.violation), found.violation.detail) == (limit, f"{limit} is too high")
    assert not Marked().holds("low", 3)
    assert dl.explore(Counter(), always=below(4)).ok


def test_other_mistakes_in_a_property_are_named():
    assert "returned None" in dl.explore(Counter(), always=lambda count: None).violation.detail
    with pytest.raises(ZeroDivisionError):
        dl.explore(Counter(), always=lambda count: 1 / count)
    with pytest.raises(dl.ParameterTypeError, match=r"lazy.*all\(\.\.\.\)"):
        dl.explore(Counter(), always={"lazy": lambda count: (count < limit for limit in (1, 2))})


def test_an_invariant_reads_attributes_as_keys_in_runs_and_in_model_checking():
    class Follower(Usurper):
        def on_start(self, cx):
            self.leads = False

    claim = {"follows": lambda view: not view.state("n0")["leads"]}
    cluster = dl.Cluster.of([Follower()], check_invariants=claim)
    assert cluster.explore(calls={"n0": ["lead"]}).violation.property == "follows"
    with pytest.raises(dl.InvariantViolation, match="follows"):
        cluster.run_until(cluster.call("n0", "lead"))


def test_an_assertion_beside_a_mapping_of_invariants_is_not_taken_for_one_of_them():
    class Counting(dl.Spec):
        def init(self):
            return 0

        def actions(self, count):
            yield "increment", min(count + 1, 3)

        def invariants(self, count):
            fail_unless(count != 2, "two")
            return {"nonnegative": count >= 0}

    assert "invariants() failed an assertion before it returned this one: two" in repr(dl.explore(Counting()).violation)
