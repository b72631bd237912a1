"""Forks, repeated runs and replays of hosts, and the views that are built on them."""

import asyncio
import itertools
import random
import signal

import pytest

import distlab as dl
from distlab._core import World
from distlab.extras.hosts import replaying


async def ticker():
    """Count at random intervals, and report the count."""
    count = 0
    dl.here().status = lambda: {"role": "leader" if dl.here().name == "a" else "follower", "count": count}
    while True:
        await asyncio.sleep(random.random() / 10)
        count += 1


async def fails(after=0.1):
    await asyncio.sleep(after)
    raise KeyError


def make(**options):
    return dl.Hosts({"a": ticker, "b": ticker}, **options)


def assert_forks(hosts):
    """Check that a fork and a repetition are at the same point as the original, and go on as it does."""
    with hosts, hosts.fork() as fork, hosts.again() as again, fork.fork() as second:
        found = []
        for it in hosts, fork, again, second:
            before = it.now, it.fingerprint, [(row["id"], row["at"]) for row in it.pending()]
            it.manual = False
            it.run_for("1s")
            found.append((before, it.fingerprint, it.status("a"), it.status("b"), it.metrics, len(it.errors)))
        assert found == found[:1] * 4


def test_every_method_of_the_simulator_is_logged_refused_or_known_to_change_nothing():
    reading = """
        cancel channels clocks cuts events fingerprint fingerprint_of has_node has_started history invariants
        is_complete is_paused is_up last_node metrics names node_count node_load object observe op outcomes pending plan
        python_nodes seed snapshot state status timeline trace workload_schedule workloads
        workload workload_columns workload_count
    """.split()  # noqa: SIM905
    unreachable = ["call_out", "explore", "fork", "load", "open", "replay", "restore", "save", "trials"]
    unreachable += ["adversary_faults", "adversary_steps", "begin_adversary"]  # hosts have no adversary
    unreachable += ["compare_logs", "load_memories"]  # nor invariants with memory
    reading += ["can_schedule_messages", "save_memories", "take_inputs", "violations"]
    reading += ["timers", "missing_states", "take_contents", "past_states", "payloads", "present_states"]
    reading += ["fault_log", "load_columns", "op_count", "record_activity", "request_kinds", "steps", "take_activity"]
    reading += ["select_outcomes", "pool_log", "pool_routing", "request_keys", "waiting_messages", "milestones"]
    reading += ["node_log", "client_count", "cause_reader", "trace_window"]
    unreachable += ["add_client", "round_trips"]  # workloads call hosts directly
    unreachable += ["search_starts", "interrupt_starts"]  # nor handlers that a crash can interrupt
    unreachable += ["record_starts", "remove_costs"]  # nor default costs
    unreachable += ["add_loops", "busy_times", "end_experiment"]  # capacity() refuses hosts
    unreachable += ["origins", "part_nodes", "wire"]  # hosts are no part of a system
    unreachable += ["vary_disks", "add_crash_points", "reached_crash_points"]  # hosts have their own
    unreachable.append("run_until_empty")  # called only by run_job, which is logged
    handled = {*replaying.CHANGES, *replaying.REFUSED, *vars(replaying.LoggedWorld), *reading, *unreachable}
    assert {it for it in dir(World) if not it.startswith("_")} <= handled


def test_a_fork_stops_between_the_events_of_one_instant():
    hosts = make()
    hosts.at("0.1s").crash("a").recover("a").crash("b").recover("b")
    assert hosts.run_until(lambda: not hosts.up("b"))
    hosts.step()
    assert_forks(hosts.pause("a"))


@pytest.mark.thorough
def test_a_fork_repeats_more_calls_than_the_journal_holds():
    hosts = make()
    for _ in range(1_100):
        hosts.heal()
    hosts.execute("a", asyncio.sleep, 0.2)
    assert_forks(hosts)


def test_scheduled_code_is_not_called_again_but_its_effects_and_the_rest_of_the_schedule_are_kept():
    hosts, calls = make(), []
    hosts.at("0.1s").do(lambda it: calls.append(it.execute("a", asyncio.sleep, 0.1, "first")))
    hosts.at("0.8s").do(lambda it: calls.append(it.crash("b").up("b")))
    hosts.at("0.9s").service("1ms", kind="syn").script_messages("a", "b", ["lost"])
    assert_forks(hosts.run(until="0.5s"))
    assert calls == ["first", False, False, False, False]


def test_a_fork_repeats_calls_that_a_condition_makes():
    hosts = make()
    assert hosts.run_until(lambda: hosts.execute("a", random.random) < 0.1)
    assert_forks(hosts)


def test_a_fork_repeats_exceptions_of_functions_and_programs():
    hosts = dl.Hosts({"a": ticker, "b": lambda: fails(0.5)})
    with pytest.raises(KeyError):
        hosts.execute("a", fails)
    with pytest.raises(TimeoutError):
        hosts.execute("a", fails, 0.2, timeout="0.1s")
    with pytest.raises(dl.UnknownNode):
        hosts.crash("c")
    with pytest.raises(KeyError):
        hosts.run_for("1s")
    assert (hosts.now, hosts.up("b"), len(hosts.errors)) == (0.5, False, 1)
    assert_forks(hosts)


def test_a_fork_stops_where_an_invariant_a_condition_or_ctrl_c_stopped_the_run():
    hosts = make(check_invariants={"few": lambda view: view.status("a")["count"] < 3})
    with pytest.raises(dl.InvariantViolation, match="few"):
        hosts.run_for("9s")
    with pytest.raises(dl.InvariantViolation, match="few"):
        hosts.fork().run_for("1s")
    with pytest.raises(ZeroDivisionError):
        hosts.watch(False).run_until(lambda: 1 / (hosts.status("b")["count"] - 9) > 5)
    hosts.watch([lambda view: view.status("a")["count"] < 20 or signal.raise_signal(signal.SIGINT) or 1, "<lambda>"])
    with pytest.raises(KeyboardInterrupt):
        hosts.run_for("9s")
    assert_forks(hosts.watch(False))


def test_a_fork_repeats_manual_steps_and_fault_runs():
    hosts = make(manual=True)
    hosts.deliver(hosts.pending(kind="timer")[-1]["id"])
    assert_forks(hosts)
    hosts = make()
    assert_forks(dl.endure(hosts, [(0.1, {"crash": {"node": "leader"}})], until="0.3s"))


def test_changing_an_argument_later_does_not_change_a_fork():
    programs, fault = {"a": ticker, "b": ticker}, {"partition": {"groups": [["a"], ["b"]]}}
    hosts = dl.Hosts(programs).apply_fault(fault)
    programs.clear(), fault["partition"]["groups"].clear()
    assert hosts.fork().cuts == hosts.cuts != []


@pytest.mark.parametrize("trace", ["full", "off"])
def test_a_run_that_does_not_repeat_is_reported_with_its_first_differing_event(trace):
    runs = itertools.count(1)

    async def program():
        await asyncio.sleep(1)
        await asyncio.sleep(next(runs))

    hosts = dl.Hosts({"a": program}, trace=trace).run_for("9s")
    for repeat in hosts.again, hosts.fork:
        with pytest.raises(dl.ParameterError, match="first event that differs.* timer 'wake' at 'a' at t = .*address"):
            repeat()


def test_a_run_that_differs_only_the_first_time_is_reported_with_an_interval():
    delays = iter([1])
    hosts = dl.Hosts({"a": None}).run_for("3s")
    hosts.execute("a", lambda: asyncio.sleep(next(delays, 2)))
    with pytest.raises(dl.ParameterError, match='between t = 3 s and t = 4 s.*trace="full"'):
        hosts.again()


def test_the_code_of_a_replay_repeats_calls_of_execute_also_those_that_raised(capsys):
    hosts = make(seed=3).run_for("0.1s")
    hosts.execute("a", asyncio.sleep, 0.2)
    with pytest.raises(KeyError):
        hosts.execute("b", fails)
    hosts.at("0.5s").do(lambda it: it.crash("b"))
    with pytest.raises(TimeoutError):
        hosts.execute("a", asyncio.sleep, 9, timeout="0.3s")
    hosts.recover("b").run_for("0.2s").execute("b", asyncio.sleep, 0.1)
    code, scope = hosts._run_record().replay, {}
    exec(code, scope)
    assert (scope["cluster"].now, scope["cluster"].fingerprint) == (hosts.now, hosts.fingerprint), code
    assert "KeyError" in capsys.readouterr().out


def test_status_gives_roles_for_faults_the_timeline_and_tables():
    async def late():
        await asyncio.sleep(1)
        await ticker()

    with dl.Hosts({"a": late, "b": late, "c": None}) as hosts:
        hosts.at("2s").crash("leader").run(until="3s")
        assert [hosts.status(it).get("role") for it in hosts.nodes] == ["down", "follower", None]
        assert {"leader", "follower"} <= set(hosts._timeline()["roles"])
        assert hosts.state("b")["state"] == hosts.status("b") and hosts.node_summary("b").role == "follower"
        assert (
            repr(hosts) == "<Hosts of 3 nodes at 3 s, seed 0, hardware 'ideal'>" and "follower" in hosts._repr_html_()
        )
    assert dl.Hosts({"a": None}).crash("a").status("a") == {}


def test_reading_the_status_does_not_change_the_run():
    async def program():
        dl.here().status = lambda: {"role": "leader", "lot": random.random(), "tasks": len(asyncio.all_tasks())}
        while True:
            await asyncio.sleep(random.random())

    runs = [dl.Hosts({"a": program}, trace=it).run_for("9s") for it in ("off", "full")]
    assert runs[0].fingerprint == runs[1].fingerprint and runs[0].status("a")["tasks"] == 1


def test_a_status_that_is_not_a_dict_is_an_error():
    with pytest.raises(dl.ParameterTypeError, match="status.* of host 'a'"):
        dl.Hosts({"a": lambda: setattr(dl.here(), "status", list)}).status("a")


@pytest.mark.thorough
def test_the_player_repeats_the_run_once_and_again_for_each_branch():
    starts = []
    hosts = dl.Hosts({"a": lambda: starts.append(1) or ticker(), "b": ticker}).run_for("1s")
    player = dl.player(hosts, until="16s")
    assert player._branches[0].recording.position > 512 and len(starts) == 2
    player.branch("crash", lambda it: it.crash("a"), at="15s")
    assert not player._branches[1].recording.cluster.up("a") and len(starts) == 3
    assert hosts.now == 1
