"""Other code learns the properties of a system from its record, and not from its name."""

from dataclasses import replace

import pytest

import distlab as dl
from distlab.cluster import Traits
from distlab.extras.live.refusals import require_startable
from distlab.systems._readable import ReadableCluster
from distlab.widgets._systems import narration
from support.platforms import needs


def variant(system, **changes):
    """Return a subclass of a system with other traits."""
    return type("Variant", (system,), {"_traits": replace(system._traits, **changes)})


def test_a_subclass_inherits_the_record_and_is_loaded_as_its_base():
    class Mine(dl.Raft):
        pass

    assert Mine._traits is dl.Raft._traits and Mine._protocol == "raft"
    assert type(dl.load(variant(dl.Raft)(3).save())) is dl.Raft


def test_a_part_has_the_record_of_its_class():
    assert dl.System({"db": dl.Chain(3)})["db"]._traits is dl.Chain._traits


def test_the_record_says_whether_a_system_can_be_a_part():
    assert dl.System({"db": variant(dl.Raft)(3)}).parts
    with pytest.raises(dl.ParameterError, match="Variant cannot be a part"):
        dl.System({"db": variant(dl.Raft, can_be_part=False)(3)})


@needs("live clusters")
def test_only_the_classes_of_users_inherit_that_a_system_runs_live():
    class Mine(dl.Raft):
        pass

    require_startable(Mine(3))
    assert ReadableCluster._traits.runs_live
    with pytest.raises(dl.LiveError, match="^ReadableCluster has not been tested .* Chain, Dynamo, Paxos"):
        require_startable(ReadableCluster({"a": {"echo": {}}}))


def test_the_player_takes_its_words_from_the_record():
    class Own(dl.Raft):
        _traits = Traits(protocol="raft", can_be_part=True)
        _term_name = "era"

    for cluster, node in ((Own(3), "n0"), (dl.System({"db": Own(3)}), "db.n0")):
        assert narration.meaning(cluster, node, "request_vote") == "RequestVote"
        assert narration.sentence(cluster, "note", node, "", "leader", 2) == f"{node} becomes leader in era 2"
        assert narration.sentence(cluster, "timer", node, "", "election", 0) == f"{node}: election timeout fires"
        assert narration.sentence(cluster, "note", node, "", "truncated", 2) == f"{node}: truncates its log"
    assert narration.meaning(dl.Raft(3), "n0", "request") == ""
