"""A live node calls handlers as the simulator does: no cancelled timer fires, and nothing precedes ``on_start``."""

import pytest

import distlab as dl
from support.live_probes import request, result

pytestmark = pytest.mark.filterwarnings("ignore:free syncs:RuntimeWarning")


class Sleeper(dl.Node):
    """Arms timers on request. Its first timer, or a message, cancels or postpones the others."""

    def on_start(self, cx):
        self.calls = []

    def on_call(self, cx, op, call):
        kind, _, delays = call
        if kind == "arm":
            for name, delay in delays.items():
                cx.arm(name, delay)
        elif kind == "revoke":
            self.revoke(cx, kind)
        cx.reply(op, self.calls)

    def on_timer(self, cx, name):
        self.revoke(cx, name)

    def revoke(self, cx, cause):
        self.calls.append(cause)
        cx.disarm("cancelled")
        cx.arm("rearmed", "1h")

    def status(self):
        return {"calls": len(self.calls)}


def test_a_timer_does_not_fire_after_another_that_was_due_with_it_has_revoked_it():
    with dl.Cluster.of({"a": Sleeper()}).live() as cluster:
        request(cluster, "a", "arm", None, {"first": 0, "cancelled": 0, "rearmed": 0})
        assert cluster.run_until(lambda: cluster.status("a")["calls"], timeout="30s")
        assert request(cluster.run_for("50ms"), "a", "read") == ["first"]


@pytest.mark.slow
def test_a_timer_that_expires_during_a_pause_does_not_fire_after_it_is_revoked():
    with dl.Cluster.of({"a": Sleeper()}).live() as cluster:
        request(cluster, "a", "arm", None, {"cancelled": "2s", "rearmed": "2s"})
        revocation = cluster.pause("a").call("a", ("revoke", None, None))
        result(cluster.run_for("2.1s").resume("a"), revocation)
        calls = request(cluster.run_for("50ms"), "a", "read")
    assert calls[-1] == "revoke"  # on a busy machine, a timer may fire before the pause


@pytest.mark.thorough
def test_status_is_not_called_while_a_node_boots_or_is_paused_before_its_start():
    with dl.Cluster.of({"a": Sleeper()}).live() as cluster:
        moment = cluster.crash("a").now + 0.05
        cluster.at(moment).recover("a").at(moment).pause("a")
        assert cluster.run_until(lambda: cluster.up("a"), timeout="30s")
        assert cluster.status("a") == {}
        assert cluster.pause("a").status("a") == {}  # pause() returns once the process is stopped
        assert cluster.resume("a").status("a") == {"calls": 0}


@pytest.mark.thorough
def test_a_node_that_recovers_during_a_pause_is_up_once_it_resumes():
    def ups(cluster):
        return [
            cluster.crash("a").pause("a").recover("a").up("a"),
            cluster.resume("a").up("a"),
            cluster.pause("a").up("a"),
        ]

    with dl.Cluster.of({"a": Sleeper()}).live() as cluster:
        assert ups(cluster) == ups(dl.Cluster.of({"a": Sleeper()})) == [False, True, True]
