"""Nodes whose summaries have a column, such as those of a pool, are drawn in columns with their queues."""

import pickle

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from support.pictures import launched
from support.players import opening


def pool():
    """Return a pool in which s0 holds 36 requests, and s1 one."""
    made = dl.LoadBalancer(2, work={"s0": "10s", "s1": "1ms"}, policy="round-robin", seed=1)
    for _ in range(71):
        made.request()
        made.run_for("5ms")
    made.slow("s1", factor=10_000).request()
    return made.run_for("10ms")


def test_the_summaries_of_a_pool_give_columns_and_queues():
    made = pool()
    found = [made.node_summary(it) for it in (made.clients[0], made.balancers[0], "s0", "s1")]
    assert [(it.column, it.in_service, it.waiting) for it in found] == [(0, 0, 0), (1, 0, 0), (2, 1, 35), (2, 1, 0)]
    assert made.crash("s0").node_summary("s0").column == 2


def test_the_still_image_has_a_box_for_each_request():
    ax = pool().plot_ring()
    assert [len(it.get_paths()) for it in ax.collections if it.get_gid() == "queue"] == [1, 35, 1]
    assert len({it.center[0] for it in ax.patches}) == 3
    plt.close(ax.figure)


@pytest.mark.parametrize("fields", [{"column": -1}, {"column": "left"}, {"column": 0, "waiting": 1.5}, {"waiting": 1}])
def test_a_summary_refuses_a_queue_that_cannot_be_drawn(fields):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"^(column|waiting)"):
        dl.NodeSummary(**fields)


def test_a_summary_that_was_saved_without_a_column_has_none():
    old = dl.NodeSummary._made_of({"role": "leader"})
    assert pickle.loads(pickle.dumps(old)) == dl.NodeSummary("leader")


BOXES = """(() => {
  const { queue } = r.nodes[r.recording.names.indexOf(v[0])];
  const { data } = r.g.getImageData(queue.x, queue.y - queue.h / 2, queue.w, queue.h);
  let filled = 0;
  for (let i = 0; i < data.length; i += 4) filled += data[i] + data[i + 1] + data[i + 2] < 580;
  return filled;
})()"""


@pytest.mark.slow
def test_the_browser_draws_three_columns_and_a_long_queue_larger(tmp_path):
    made = pool()
    with launched() as browser, opening(browser, tmp_path) as opened:
        driven = opened(dl.player(made, until=made.now + 0.01))
        assert driven.errors == []
        client, balancer, first, second = (driven.node_at(it)[0] for it in (*made.clients, *made.balancers, "s0", "s1"))
        assert client < balancer < first == second
        assert driven.ask(BOXES, "s0") == pytest.approx(36 * driven.ask(BOXES, "s1"), rel=0.2)
        assert driven.ask(BOXES, "s1") > 50
