"""No override of a built-in method is ignored: a subclass has its effect, or is refused with the way that works."""

import pytest

import distlab as dl


def subclass(*bases, **members):
    return type("Mine", bases, {"__module__": __name__, **members})


def method(self, *arguments, **options): ...


@pytest.mark.parametrize(
    ("system", "name"),
    [(dl.Raft, "campaign"), (dl.Paxos, "quorums"), (dl.Dynamo, "preference_list"), (dl.LoadBalancer, "policy")],
)
def test_an_override_of_a_rule_is_refused(system, name):
    with pytest.raises(dl.ParameterTypeError, match=rf"Mine\.{name}.* would be ignored.* an option .*distlab\.Node"):
        subclass(system, **{name: method})


@pytest.mark.parametrize("name", ["crash", "partition", "status"])
def test_an_override_that_plans_and_checks_bypass_is_refused(name):
    with pytest.raises(dl.ParameterTypeError, match=r"would be ignored.*\.do\(function\)"):
        subclass(dl.Cluster, **{name: method})


def test_an_override_in_a_mixin_is_refused_only_if_it_comes_first():
    mixin = subclass(campaign=method)
    with pytest.raises(dl.ParameterTypeError, match="Mine.campaign: this override would be ignored"):
        subclass(mixin, dl.Raft)
    assert subclass(dl.Raft, mixin).campaign is dl.Raft.campaign


@pytest.mark.parametrize("name", ["on_start", "on_message", "on_timer", "on_call", "on_down"])
def test_the_handlers_of_a_node_are_refused(name):
    with pytest.raises(dl.ParameterTypeError, match=rf"Mine\.{name}.* never be called.*Cluster\.of"):
        subclass(dl.Chain, **{name: method})


def test_an_option_as_a_class_attribute_is_refused_unless_a_constructor_reads_it():
    def construct(self):
        dl.Raft.__init__(self, election_timeout=self.election_timeout)

    with pytest.raises(dl.ParameterTypeError, match="Pass election_timeout= to the constructor"):
        subclass(dl.Raft, election_timeout=("5s", "6s"))
    assert not subclass(dl.Raft, election_timeout=("5s", "6s"), __init__=construct)().run_for("4s").has_leader()


@pytest.mark.parametrize("member", [method, property(method), staticmethod(method)], ids=lambda it: type(it).__name__)
def test_a_method_cannot_stand_for_an_option(member):
    with pytest.raises(dl.ParameterTypeError, match="Pass election_timeout= to the constructor"):
        subclass(dl.Raft, election_timeout=member)


def test_a_system_is_no_node():
    with pytest.raises(dl.ParameterTypeError, match="a cluster is no node"):
        subclass(dl.Raft, dl.Node)


@pytest.mark.parametrize(("setting", "name"), [(dl.Retry, "waits"), (dl.Phi, "phi"), (dl.Ramp, "at")])
def test_an_override_of_a_settings_formula_is_refused(setting, name):
    with pytest.raises(dl.ParameterTypeError, match="would be ignored"):
        subclass(setting, **{name: method})


class ReadOnly(dl.Raft):
    def on_election(self):
        return self.leader

    def workload(self, *clients, **options):
        return super().workload(*clients, **options | {"reads": 1.0})


def test_new_methods_and_overrides_that_take_effect_are_allowed():
    raft = ReadOnly(3, seed=1)
    dl.endure(raft, until="1s")
    assert raft.on_election() in raft.nodes
    assert {op.kind for op in raft.history} == {"read"}
    assert dl.System({"db": ReadOnly(3)}).run_for("1s")["db"].on_election()
