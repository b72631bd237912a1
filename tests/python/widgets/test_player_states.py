"""The player shows the state of a node in its colour, keeps the shapes of messages, and has readable axes."""

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from support.pictures import launched
from support.players import Live, opening

ORANGE, GREEN, PINK = (230, 159, 0), (0, 158, 115), (204, 121, 167)


def looks(cluster, *nodes):
    return [(summary.role, summary.tone) for summary in map(cluster.node_summary, nodes)]


def transaction(system=dl.TwoPhaseCommit):
    cluster = system(2, network=dl.Network(latency="5ms"))
    cluster.client("ann").transaction({name: [("put", "x", 1)] for name in cluster.participants})
    return cluster


@pytest.mark.parametrize("system", [dl.TwoPhaseCommit, dl.ThreePhaseCommit])
def test_the_summaries_of_atomic_commit_follow_the_protocol(system):
    cluster = transaction(system)
    assert looks(cluster, "tc", "db0") == [("coordinator", "calm"), ("participant", "calm")]
    assert looks(cluster.run(until="12ms"), "tc", "db0") == [("deciding", "leading"), ("in doubt", "running")]
    assert cluster.node_summary("db0").facts == {"locks held": 1}
    assert looks(cluster.run(until="1s"), "tc", "db0") == [("committed", "good")] * 2
    cluster.client("ann").transaction({"db0": [("put", "x", 2)], "db1": [("refuse",)]})
    assert looks(cluster.run(until="2s"), "tc", "db0", "db1") == [("aborted", "bad")] * 3
    assert cluster.crash("db0").node_summary("db0").role == "down"


def test_the_summaries_of_paxos_follow_the_phases():
    synod = dl.Synod(network=dl.Network(latency="5ms"))
    synod.propose("p0", "tea")
    assert looks(synod.run(until="7ms"), "p0", "a0") == [("preparing", "running"), ("promised", "running")]
    assert looks(synod.run(until="17ms"), "p0", "a0") == [("accepting", "leading"), ("accepted", "good")]
    assert looks(synod.run(until="30ms"), "p0", "p1") == [("learned", "good"), ("proposer", "calm")]
    synod.propose("p1", "coffee", ballot=2)
    acceptor = synod.run(until="37ms").node_summary("a0")
    assert (acceptor.role, acceptor.facts) == ("promised", {"ballot": "(2, p1)", "value": "'tea' from (1, p0)"})


def slowed_pool():
    pool = dl.LoadBalancer(4, work="10ms", policy="round-robin", seed=1)
    pool.workload(rate=200)
    return pool.slow("s3", factor=10, duration="0.4s")


def test_a_server_is_marked_while_it_is_slow():
    pool = slowed_pool().run(until="0.3s")
    assert [name for name in pool.servers if pool.node_summary(name).role == "slow"] == ["s3"]
    ax = pool.plot_ring()
    assert "slow" in [text.get_text() for text in ax.get_legend().get_texts()]
    plt.close(ax.figure)
    assert pool.run(until="0.5s").node_summary("s3").role == "busy"


@pytest.fixture(scope="module")
def browser():
    with launched() as found:
        yield found


@pytest.mark.slow
def test_the_browser_colours_states_and_gives_latencies_room(browser, tmp_path):
    with opening(browser, tmp_path) as opened:
        driven = opened(dl.player(transaction(), until="50ms"))
        for time, colour in ((0.012, ORANGE), (0.05, GREEN)):
            driven.seek(time)
            assert driven.pixel("db0", dy=0.75) == colour
        driven = opened(dl.player(slowed_pool(), until="0.3s"))
        driven.seek(0.3)
        assert driven.pixel("s3", dx=0.75) == PINK != driven.pixel("s2", dx=0.75)
        assert driven.page.locator(".dlpl-pool canvas").bounding_box()["height"] > 100


@pytest.mark.slow
def test_messages_keep_their_shapes_when_a_branch_is_added(browser):
    show = dl.player(transaction(), until="1s")
    live = Live(browser.new_page(), show)
    before, order = dict(live.ask("[...r.shapeOf]")), live.ask("r.kinds")
    live.seek(0.012)
    live.page.mouse.click(*live.node_at("tc"))
    live.settle()
    live.page.locator(".dlpl-verbs button").get_by_text("crash").click()
    live.relay()
    assert live.ask("r.kinds")[0] != order[0]  # the blocked participants keep asking for the decision
    assert dict(live.ask("[...r.shapeOf]")).items() >= before.items()


TICKS = """(() => {
  const labels = [], g = document.createElement("canvas").getContext("2d");
  g.fillText = (label) => labels.push(label);
  p.strip.drawStill(g, h);
  return labels;
})()"""


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")
def test_the_time_axis_repeats_no_label(browser, tmp_path):
    with opening(browser, tmp_path) as opened:
        assert opened(dl.player(transaction().run(until="2s"), start="2s")).ask(TICKS) == ["2 s"]
        labels = opened(dl.player(dl.Raft(3).run(until="2s"), until=2.0004)).ask(TICKS)
        assert len(set(labels)) == len(labels) > 3
        assert opened(dl.player(dl.Raft(3), until="1s")).ask(TICKS)[::5] == ["0 s", "500 ms", "1 s"]


def test_a_part_of_a_system_shows_its_decisions():
    site = dl.System({"web": dl.LoadBalancer(1, backend="db"), "db": dl.TwoPhaseCommit(2)}, seed=1)
    site.workload(rate=10, reads=0, limit=2)
    assert site.run(until="2s").node_summary("db.tc").role == "committed"
