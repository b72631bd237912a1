"""Programs and ``execute``: how functions start on a host, how they end, and which arguments are rejected."""

import asyncio
import contextvars
import functools
import pickle
import sys
import time
import traceback

import pytest

import distlab as dl


def one(program=None, **options):
    return dl.Hosts({"a": program}, **options)


def yields():
    yield


async def yields_asynchronously():
    yield


@pytest.mark.parametrize(
    ("make", "error", "text"),
    [
        (lambda: dl.Hosts(["a"]), dl.ParameterTypeError, "programs"),
        (lambda: dl.Hosts({}), dl.ParameterError, "programs"),
        (lambda: dl.Hosts({1: None}), dl.ParameterTypeError, "programs"),
        (lambda: dl.Hosts({"": None}), dl.ParameterError, "programs"),
        (lambda: dl.Hosts({"localhost": None}), dl.ParameterError, "localhost"),
        (lambda: dl.Hosts({"10.0.0.1": None}), dl.ParameterError, "10.0.0.1"),
        (lambda: dl.Hosts({"db": None, "DB": None}), dl.ParameterError, "case"),
        (lambda: dl.Hosts(dict.fromkeys(range(70_000))), dl.ParameterError, "at most"),
        (lambda: one(5), dl.ParameterTypeError, r"programs\['a'\]"),
        (lambda: one(lambda port: None), dl.ParameterTypeError, "'port'"),
        (lambda: one(asyncio.sleep(1)), dl.ParameterTypeError, "without calling it"),
        (lambda: one(yields), dl.ParameterTypeError, "yield"),
        (lambda: one(yields_asynchronously), dl.ParameterTypeError, "yield"),
        (lambda: one(lambda: yields()), dl.HandlerError, "generator"),
        (lambda: one(client=5), dl.ParameterTypeError, "client"),
        (lambda: one(client=lambda url: None), dl.ParameterTypeError, "'url'"),
        (lambda: one(timeout=0), dl.ParameterError, "timeout"),
        (lambda: one(private="json"), dl.ParameterTypeError, "private"),
        (lambda: one(private=["a b"]), dl.ParameterError, "private"),
        (lambda: one(sead=1), TypeError, "sead"),
        (lambda: one().address(["a"]), dl.UnknownNode, "a"),
        (lambda: one().execute("b", int), dl.UnknownNode, "b"),
        (lambda: one().execute("a", 5), dl.ParameterTypeError, "function"),
        (lambda: one().execute("a", asyncio.sleep), dl.ParameterTypeError, "'delay'"),
        (lambda: one().execute("a", int, timeout="soon"), dl.ParameterError, "timeout"),
        (lambda: one().crash("a").execute("a", int), dl.ParameterError, "a host that is up"),
        (lambda: one(manual=True).execute("a", int), dl.ManualModeError, "manual"),
        (lambda: one().node("a"), dl.ParameterError, "status"),
        (lambda: one().save(), dl.SerializationError, "seed"),
        (lambda: pickle.dumps(one()), dl.SerializationError, "seed"),
        (lambda: dl.Hosts.load_from(dl.Raft(1).save()), dl.SerializationError, "source"),
        (lambda: one().explore(), dl.UnexplorableError, "swarm"),
        (lambda: dl.explore(one()), dl.UnexplorableError, "swarm"),
        (lambda: one().replay([]), dl.UnexplorableError, "swarm"),
        (lambda: one(lambda: setattr(dl.here(), "status", {})), dl.ParameterTypeError, "status"),
        (lambda: one(lambda: setattr(dl.here(), "status", asyncio.Event().wait)), dl.ParameterTypeError, "status"),
        (dl.here, dl.HandlerError, "host"),
    ],
)
def test_bad_input_gets_a_typed_error(make, error, text):
    with pytest.raises(error, match=text):
        make()


LIE = {"lie": {"node": "a", "how": "slight"}}


@pytest.mark.parametrize(
    "act",
    [
        lambda it: it.fork(seed=1),
        lambda it: it.snapshot(),
        lambda it: it.edit("a", state={}),
        lambda it: it.edit("a", disk={}),
        lambda it: it.inject("a", "a", ("execute", 0)),
        lambda it: it.fire("a", "wake"),
        lambda it: it.arm("a", "wake", "1s"),
        lambda it: it.disarm("a", "wake"),
        lambda it: it.lie("a", slight=True),
        lambda it: it.lie("leader", slight=True),
        lambda it: it.lie("a", lambda to, message: message),
        lambda it: it.at("1s").lie("a", replay=True),
        lambda it: dl.Plan([(1, LIE)]).apply(it),
        lambda it: it.nemesis("lie", until="1ms"),
        lambda it: dl.endure(it, [(1, LIE)]),
        lambda it: dl.swarm(lambda seed: it, runs=1, beyond=["lie"]),
    ],
)
def test_what_needs_programs_to_be_data_is_refused(act):
    with one() as hosts, pytest.raises(dl.NotSimulated):
        act(hosts)


def test_functions_of_every_kind_return_their_result():
    class Awaitable:
        def __await__(self):
            return asyncio.sleep(1, "awaited").__await__()

    class Callable:
        async def __call__(self):
            return await asyncio.sleep(1, "called")

    kinds = [Awaitable, Callable(), functools.partial(asyncio.sleep, 1, "partial"), lambda: time.sleep(1) or "plain"]
    with one() as hosts:
        assert [hosts.execute("a", it) for it in kinds] == ["awaited", "called", "partial", "plain"]
        assert (hosts.now, len(hosts.history), hosts.metrics["sent"]) == (4.0, 0, 0)


@pytest.mark.parametrize("error", [KeyError("k"), TimeoutError("own"), asyncio.CancelledError(), SystemExit(3)])
def test_an_exception_keeps_its_traceback_and_leaves_the_host_up(error):
    def plain():
        raise error

    async def asynchronous():
        plain()

    with one() as hosts:
        for function in plain, asynchronous:
            with pytest.raises(type(error)) as caught:
                hosts.execute("a", function)
            assert caught.value is error and traceback.extract_tb(caught.tb)[-1].name == "plain"
        assert hosts.up("a") and not hosts.errors


def test_a_function_goes_on_after_the_timeout_and_its_exception_is_reported():
    async def late():
        await asyncio.sleep(2)
        raise KeyError

    with one() as hosts:
        with pytest.raises(TimeoutError, match="late has not ended within 1s"):
            hosts.execute("a", late, timeout="1s")
        assert hosts.now == 1
        assert [(host, type(it)) for host, it in hosts.run_for("2s").errors] == [("a", KeyError)]


def test_a_crash_ends_the_function_and_a_pause_delays_it():
    with one() as hosts:
        hosts.at("1s").crash("a").at("2s").recover("a")
        with pytest.raises(TimeoutError, match="has crashed"):
            hosts.execute("a", asyncio.sleep, 3, timeout="5s")
        with pytest.raises(TimeoutError, match="is paused"):
            hosts.pause("a").execute("a", int, timeout="1s")
        hosts.at("9s").resume("a")
        assert (hosts.execute("a", lambda: dl.here().incarnation), hosts.now) == (2, 9.0)


def test_faults_of_the_network_do_not_keep_a_function_from_starting():
    with one(network=dl.Network(loss=1.0)) as hosts:
        hosts.isolate("a").omit("a", send=1, receive=1)
        assert (hosts.execute("a", int), hosts.now) == (0, 0.0)


def test_each_function_has_its_own_context_variables_and_a_returned_coroutine_inherits_them():
    variable = contextvars.ContextVar("variable", default="unset")

    async def read():
        return variable.get()

    def set_then_read():
        variable.set("set")
        return read()

    variable.set("outside")
    with one(lambda: variable.set("program")) as hosts:
        found = [hosts.execute("a", it) for it in (set_then_read, read, lambda: variable.get())]
    assert found == ["set", "unset", "unset"]


def test_a_program_that_raises_crashes_its_host_and_one_that_exits_cleanly_does_not():
    def program(status):
        time.sleep(1)
        sys.exit(status)

    with one(functools.partial(program, 0)) as hosts:
        assert hosts.run_for("2s").up("a")
    with one(functools.partial(program, 3)) as hosts:
        with pytest.raises(dl.HandlerError, match="status 3"):
            hosts.run_for("2s")
        assert (hosts.now, hosts.up("a")) == (1.0, False)


def test_a_program_may_ask_its_cluster_for_addresses_but_not_run_it():
    with one() as hosts:
        assert hosts.execute("a", hosts.address, "a") == "127.77.0.1"
        for verb in hosts.fork, hosts.close, hosts.heal, hosts.step, lambda: hosts.execute("a", int):
            with pytest.raises(dl.ClusterBusy):
                hosts.execute("a", verb)
        assert hosts.execute("a", int) == 0


def test_a_closed_cluster_can_be_read_and_forked_but_not_run():
    async def program():
        asyncio.create_task(asyncio.sleep("never"))  # noqa: RUF006

    with one(program) as hosts:
        hosts.run_for("1s")
    hosts.close()
    assert [type(it) for _, it in hosts.errors] == [TypeError]
    for run in hosts.step, lambda: hosts.execute("a", int):
        with pytest.raises(dl.ClusterHalted, match="closed"):
            run()
    assert hosts.fork().run_for("1s").now == 2


def test_a_restart_begins_the_second_incarnation():
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.crash("a").recover("a").execute("a", lambda: dl.here().incarnation) == 2
