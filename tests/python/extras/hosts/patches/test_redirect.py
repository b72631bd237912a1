"""Built-in functions that are redirected for hosts stay what they were for all other code."""

import copy
import inspect
import math
import os
import pickle
import time
import traceback
from types import BuiltinFunctionType

import pytest

import distlab as dl
from distlab.extras.hosts.patches.tools.redirect import redirect_builtin, undone_on_error
from support.scripts import run_script


def on_host(function, *arguments):
    with dl.Hosts({"a": None}) as hosts:
        return hosts.execute("a", function, *arguments)


def description(function):
    names = function.__name__, function.__qualname__, function.__module__, function.__doc__, function.__self__
    kind = inspect.isbuiltin(function), function.__class__, function.__text_signature__
    return names, kind, repr(function), hash(function), pickle.dumps(function), copy.copy(function) is function


@pytest.mark.parametrize(
    ("create", "arguments"),
    [
        (lambda: (5).bit_length, ()),
        (lambda: "-".join, ("ab",)),
        (lambda: "a-b".split, ("-",)),
        (lambda: "{}".format, (1,)),
        (lambda: {1: 2}.get, (1,)),
    ],
    ids=["no argument", "one argument", "fast with keywords", "tuple and dict", "fast"],
)
def test_code_that_the_interpreter_has_specialized_is_redirected(create, arguments):
    function = create()
    source = f"lambda: [function({', '.join(map(repr, arguments))}) for _ in range(200)]"  # calls with * stay generic
    calls = eval(source, {"function": function})
    real, before = calls(), description(function)
    original = redirect_builtin(function, lambda incarnation, *given: (incarnation.host.name, given))
    assert on_host(calls) == [("a", arguments)] * 200
    assert calls() == real and on_host(original, *arguments) == real[0] and description(function) == before


def test_redirected_functions_stay_in_sets_and_pickle_by_name():
    on_host(int)
    assert os.stat in os.supports_follow_symlinks and os.truncate in os.supports_fd
    for function in time.time, time.sleep, os.urandom:
        assert type(function) is not BuiltinFunctionType and pickle.loads(pickle.dumps(function)) is function


def test_a_traceback_outside_of_hosts_has_no_further_frame():
    on_host(int)
    with pytest.raises(ValueError, match="non-negative") as raised:
        time.sleep(-1)
    assert len(traceback.extract_tb(raised.tb)) == 1


def test_a_second_redirection_can_call_the_first():
    function = "text".upper
    redirect_builtin(function, lambda _: "first")
    first = redirect_builtin(function, lambda _: first() + " and second")
    assert (on_host(function), function()) == ("first and second", "TEXT")


@pytest.mark.thorough
def test_the_redirections_of_a_patch_that_fails_are_undone():
    on_host(int)
    with pytest.raises(dl.NotSimulated, match="in place of a built-in"), undone_on_error():
        redirect_builtin(math.cbrt, lambda *_: "simulated")
        redirect_builtin(lambda: None, print)
    assert on_host(math.cbrt, 8) == 2 and type(math.cbrt) is BuiltinFunctionType


@pytest.mark.slow
def test_the_first_cluster_can_be_created_while_functions_are_mocked(tmp_path):
    script = """
        import contextlib, datetime, gc, os, random, time, uuid
        from unittest import mock
        import distlab as dl

        with contextlib.ExitStack() as stack:
            for name in "time.time", "time.sleep", "os.urandom", "random.random", "datetime.datetime", "uuid.uuid1":
                stack.enter_context(mock.patch(name))
            gc.freeze()  # hides the originals from the collector
            dl.Hosts({"a": None}, seed=1)

        def read():
            time.sleep(3600)
            return time.time(), datetime.datetime.now(datetime.UTC).hour, os.urandom(8), random.random(), uuid.uuid1()

        first, second = (dl.Hosts({"a": None}, seed=1).execute("a", read, timeout="2h") for _ in range(2))
        print(first == second, *first[:2])
    """
    assert run_script(tmp_path, script, seconds=60) == "True 1767229200.0 1\n"


@pytest.mark.slow
def test_redirected_functions_work_in_running_threads_and_at_exit(tmp_path):
    script = """
        import datetime, os, random, threading, time
        import distlab as dl

        class Last:
            def __del__(self, calls=(time.time, random.random, datetime.datetime.now), write=os.write):
                write(1, b"%d" % len([it() for it in calls]))

        def spin():
            while not done:
                time.sleep(0.001), time.monotonic(), random.random()

        last, done, thread = Last(), False, threading.Thread(target=spin)
        thread.start()
        hosts = dl.Hosts({"a": None}, private=["numpy"])
        done = True
        thread.join()
    """
    assert run_script(tmp_path, script, seconds=60) == "3"


@pytest.mark.slow
def test_a_process_with_green_threads_is_refused_before_anything_is_patched(tmp_path):
    script = """
        import threading, time, types
        import distlab as dl

        threading.local = type("local", (threading.local,), {"__module__": "green.local"})
        try:
            dl.Hosts({"a": None})
        except dl.NotSimulated as error:
            print(error.what, type(time.time) is types.BuiltinFunctionType)
    """
    assert run_script(tmp_path, script, seconds=60) == "green's replacement of threads and queues True\n"
