"""What the player shows of single systems: a pool's rate, Dynamo's ring, the narration, and the still image."""

import bisect
import itertools
import math

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl
from distlab.widgets._finished import TraceRecording
from distlab.widgets._recording import LOST
from distlab.widgets._systems.hash_ring import ring_picture
from distlab.widgets._systems.pool import rate_change, responses
from support.pictures import launched
from support.players import Live, opening


def pool(**workload):
    made = dl.LoadBalancer(4, work="10ms", policy="round-robin", seed=1)
    made.workload(**workload)
    return made


def test_a_new_rate_replaces_the_old_and_keeps_costs_and_proportions():
    original = pool(rate=30, arrivals="fixed", cost="1ms", until="1s")
    original.workload(["other"], rate=10, arrivals="fixed", cost="1ms")
    changed = original.fork()
    for rate in (400, 20, 0):
        rate_change(original, rate)(changed)
        before = len(changed.history)
        assert len(changed.run_for("0.4s").history) - before == pytest.approx(0.4 * rate, abs=2)
    counts = np.unique(changed._world.outcomes()["node"], return_counts=True)[1]
    assert counts[0] / counts[1] == pytest.approx(3, rel=0.1)
    assert responses(changed, 0).latency.max() < 0.009
    assert changed.again().fingerprint == changed.fingerprint


def test_a_rate_that_cannot_be_set_is_refused():
    for workload, rate, reason in [
        ({}, 5, "closed loop"),
        ({"trace": [0, 1]}, 5, "trace"),
        ({"rate": 5}, -1, "from 0"),
    ]:
        with pytest.raises(dl.ParameterError, match=reason):
            rate_change(pool(**workload), rate)


RACKS = [dict(zip("ABCDE", racks, strict=False)) for racks in ("xxyyz", "xxxyy", "xx")]


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"placement": "even"},
        {"partitions": None, "tokens": 3},
        {"partitions": 7},
        *({"racks": racks} for racks in RACKS),
    ],
)
def test_the_ring_agrees_with_the_servers(options):
    shop = dl.Dynamo(list("ABCDE"), **options)
    for change in (lambda: shop, lambda: shop.join("F"), lambda: shop.leave("B")):
        ring = ring_picture(change().run_for("60s")._ring_view("A")["ring"], map(str, range(20)))
        for key, position, replicas in ring["keys"]:
            assert replicas == shop.preference_list(key)
            assert ring["ranges"][bisect.bisect_left(ring["ranges"], [position])][1] == replicas[0]
    assert ring["changes"] == 2


def test_the_ring_follows_a_join_and_notes_name_nodes():
    shop = dl.Dynamo(3, seed=1).join("new").run_for("10s").crash("n0")
    shop.client("ann").put("cart", 1)
    shop.client("ann").put("x", 1)
    show = dl.player(shop.run_for("0.5s"), start=0)
    rings = show.payload["branches"][0]["rings"]
    assert [len({owner for _, owner in ring["ranges"]}) for ring in rings] == [3, 4]
    assert any(text.endswith(" finds n0 unreachable") for text in show._tables.texts)


def still(show):
    figure = show._sketch().figure
    plt.close(figure)
    return figure.axes


def texts(ax):
    return {text.get_text() for text in ax.texts}


def test_the_still_image_has_the_messages_of_each_branch():
    synod = dl.Synod(network=dl.Network(latency="1ms"))
    synod.propose("p0", "tea")
    whole, crashed = still(dl.player(synod, until="9ms", branches={"down": ("1.5ms", lambda run: run.crash("p0"))}))
    prepare, accept = "Prepare(1.p0)", "Accept(1.p0, tea)"
    found = [texts(ax) & {prepare, accept, "crashes"} for ax in (whole, crashed)]
    assert found == [{prepare, accept}, {prepare, "crashes"}]


def test_the_still_image_has_a_call_between_parts_in_the_words_of_the_callee():
    site = dl.System({"web": dl.LoadBalancer(1, backend="db"), "db": dl.Raft(1)}, seed=1).run_for("1s")
    site.client("ann").put("x", 7)
    (ax,) = still(dl.player(site, until="1.1s"))
    assert "put(x=7)" in [text.get_text() for text in ax.texts]


def test_the_still_image_has_roles_and_no_idle_nodes():
    raft = dl.Raft(3, seed=7)
    raft.client("idle")
    (ax,) = still(dl.player(raft, until="0.65s"))
    assert texts(ax) & {"n0", "n1", "n2", "idle"} == {"n0", "n1", "n2"}
    assert "leader, term 1" in texts(ax)


@pytest.mark.thorough
def test_the_still_image_of_a_long_run_shows_its_fault_and_that_of_a_pool_its_queues():
    (ax,) = still(dl.player(dl.Raft(3, seed=1).at("4s").crash("leader").run(until="8s"), start=0))
    assert {"crashes", "RequestVote(term 2)"} <= texts(ax)
    assert any("heartbeats" in text for text in texts(ax))
    slowed = pool(rate=200).slow("s3", factor=50).run(until="0.3s")
    queues, _ = still(dl.player(slowed, start=0))
    (held,) = (line.get_ydata() for line in queues.lines if line.get_label() == "s3")
    assert held[-1] - queues.get_yticks()[3] == slowed.status("s3")["queue"]


@pytest.fixture(scope="module")
def browser():
    with launched() as found:
        yield found


@pytest.mark.slow
def test_the_slider_changes_the_rate_and_the_latency_follows(browser):
    show = dl.player(pool(rate=200), until="0.7s", height=520)
    live = Live(page := browser.new_page(viewport={"width": 960, "height": 660}), show)
    assert 0.7 / live.ask("p.speed") <= 20

    def median_at_the_end(branch):
        live.seek(0.7)
        latest = responses(show._branches[branch].recording.cluster, 0).latency[-100:]
        median = np.quantile(latest, 0.5, method="inverted_cdf")
        assert f"p50 {1e3 * median:.3g} ms" in page.locator(".dlpl-latency").inner_text()
        return median

    before = median_at_the_end(0)
    live.seek(0.2)
    (slider := page.get_by_label("requests per second")).fill("700")
    live.relay()
    assert show.branches == ["as it was", "700 requests / s"]
    assert live.ask("p.playing && h.branch === 1")
    assert median_at_the_end(1) > 4 * before
    assert slider.input_value() == "700"
    live.seek(0.1)
    assert slider.input_value() == "200"
    assert live.errors == []


@pytest.mark.slow
def test_in_a_laptops_notebook_messages_have_room_and_dynamo_has_a_ring(browser, tmp_path):
    raft, shop = dl.Raft(3, seed=7), dl.Dynamo(list("ABCDE"))
    raft.workload(clients=1, rate=10)
    shop.run_until(shop.client("ann").put("cart", 1))
    with opening(browser, tmp_path) as opened:
        driven = opened(dl.player(raft, until="1s"), viewport={"width": 950, "height": 536})
        assert math.dist(driven.node_at("n0"), driven.node_at("n1")) - 2 * driven.ask("r.nodes[0].r") > 130
        assert driven.page.locator(".dlpl-kinds").get_by_text("RequestVote").is_visible()
        driven = opened(dl.player(shop, start=0))
        driven.press("End")
        assert driven.told.startswith("ann receives ")
        with_ring = driven.ink()
        driven.ask("(r.recording.rings = [null], r.draw(h))")
        assert with_ring > driven.ink() + 5_000


@pytest.mark.parametrize("is_finished", [False, True], ids=["recorded", "from the trace"])
def test_lost_messages_have_the_names_of_the_others(is_finished):
    raft = dl.Raft(3, seed=1, trace="full").at("0.4s").isolate("leader").run(until="0.6s")
    recording = TraceRecording(raft, 10_000) if is_finished else dl.player(raft, start=0)._branches[0].recording
    labels, texts = list(recording.tables.labels), list(recording.tables.texts)
    appends = [message for message in recording._messages if labels[message.label] == "append_entries"]
    assert any(message.state == LOST for message in appends)
    assert {texts[message.meaning] for message in appends} == {"AppendEntries"}


SCHEDULES = {
    "a fault": lambda raft: raft.at("1s").pause("n1").at("4s").crash("n0"),
    "code": lambda raft: raft.at("4s").do(lambda cluster: cluster.crash("n0")),
}


@pytest.mark.parametrize("schedule", SCHEDULES)
def test_a_recording_includes_the_last_scheduled_fault(schedule):
    raft = dl.Raft(3, seed=1).run_for("0.5s")
    raft.workload(rate=100)
    SCHEDULES[schedule](raft)
    show = dl.player(raft)
    assert not show.cluster("4.1s").up("n0")
    assert "scheduled" not in show.payload["hint"]


@pytest.mark.parametrize(("time", "limit"), [("3 s", {"until": "1s"}), ("3 s", {"events": 50}), ("9000 s", {})])
def test_a_recording_that_ends_before_a_fault_says_so(time, limit):
    raft = dl.Raft(3, seed=1)
    raft.at(time).crash("n0")
    show = dl.player(raft, **limit)
    assert show._branches[0].recording.position <= limit.get("events", 3_000)
    assert show.payload["hint"].startswith("The recording ends before what is scheduled for ")
    assert not limit or not show.extend("3s").payload["hint"]


@pytest.mark.slow
def test_a_legend_has_each_name_once(browser, tmp_path):
    shop = dl.Dynamo(3, seed=1)
    with opening(browser, tmp_path) as opened:
        for cluster, until, name in [(pool(rate=50), "0.2s", "response"), (shop, "3s", "gossip")]:
            names = opened(dl.player(cluster, until=until)).page.locator(".dlpl-kinds > *").all_inner_texts()
            assert names.count(name) == 1
            assert "ok" not in names


WRITTEN_BOXES = """(() => {
  const boxes = [], write = r.write;
  r.write = (text, x, y, ...style) => {
    write.call(r, text, x, y, ...style);
    const { actualBoundingBoxLeft: left, actualBoundingBoxRight: right } = r.g.measureText(text);
    boxes.push([text, x - left, x + right, y]);
  };
  r.draw(h);
  return boxes;
})()"""


@pytest.mark.slow
@pytest.mark.parametrize("width", [358, 820, 1366])
def test_the_labels_of_dynamo_are_whole_and_apart(browser, tmp_path, width):
    shop = dl.Dynamo(5, seed=1)
    shop.workload(rate=100, keys=5, until="0.3s")
    with opening(browser, tmp_path) as opened:
        driven = opened(dl.player(shop, until="0.4s"), viewport={"width": width, "height": 560})
        boxes = driven.ask(WRITTEN_BOXES)
    assert {text for text, *_ in boxes} >= {f"k{key}" for key in range(5)}
    assert not any(text.endswith("…") for text, *_ in boxes)
    for (first, left, right, y), (second, other_left, other_right, other_y) in itertools.combinations(boxes, 2):
        assert right <= other_left or other_right <= left or abs(y - other_y) >= 10, (first, second)
