"""Tests that a host's signal handlers and exit handlers are accepted and never called, and that the outside's stay."""

import asyncio
import signal
import time

import pytest

import distlab as dl
from support.platforms import about
from support.scripts import run_script


def execute(function):
    with dl.Hosts({"a": None}) as hosts:
        return hosts.execute("a", function)


def test_each_incarnation_has_its_own_handlers_which_any_thread_may_set():
    def swap():
        return signal.signal(signal.SIGTERM, print), signal.getsignal(signal.SIGTERM)

    outside = signal.getsignal(signal.SIGTERM)
    with dl.Hosts({"a": None, "b": None}) as hosts:
        assert [hosts.execute(it, swap) for it in "aab"] == [
            (it, print) for it in (signal.SIG_DFL, print, signal.SIG_DFL)
        ]
        assert hosts.crash("a").recover("a").execute("a", swap)[0] is signal.SIG_DFL
    assert signal.getsignal(signal.SIGTERM) is outside


@about("signal.setitimer")
def test_timers_count_down_in_simulated_time_and_never_fire():
    fired = []

    def main():
        signal.signal(signal.SIGALRM, lambda *_: fired.append(1))
        signal.alarm(10)
        time.sleep(3)
        left = signal.setitimer(signal.ITIMER_REAL, 1, 4)
        time.sleep(2)
        return left, signal.getitimer(signal.ITIMER_REAL), signal.alarm(0), signal.alarm(0)

    assert execute(main) == ((7, 0), (3, 4), 3, 0) and not fired


@about("signal.pthread_sigmask")
def test_the_mask_of_the_outside_stays():
    async def main():
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
        return signal.pthread_sigmask(signal.SIG_BLOCK, ())

    assert execute(main) == {signal.SIGUSR1}
    assert signal.SIGUSR1 not in signal.pthread_sigmask(signal.SIG_BLOCK, ())


def test_the_wakeup_descriptor_of_the_outside_stays():
    async def main():
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, print)
        return signal.set_wakeup_fd(1), signal.set_wakeup_fd(1)

    assert execute(main) == (-1, 1) and signal.set_wakeup_fd(-1) == -1


@about("signal.pause")
def test_waiting_for_a_signal_lasts_for_ever():
    with pytest.raises(TimeoutError):
        execute(signal.pause)


@about("signal.sigtimedwait")
def test_waiting_for_a_signal_lasts_until_the_timeout():
    assert execute(lambda: (signal.sigtimedwait({signal.SIGUSR1}, 5), time.monotonic())) == (None, 1005)


@pytest.mark.parametrize(
    "call",
    [
        lambda: signal.signal(0, print),
        lambda: signal.signal(signal.SIGTERM, "handler"),
        lambda: signal.signal(9, print),  # SIGKILL, which Windows lacks
        lambda: signal.getsignal(10**4),
        pytest.param(lambda: signal.setitimer(99, 1), marks=about("signal.setitimer")),
        pytest.param(lambda: signal.alarm(0.5), marks=about("signal.alarm")),
        pytest.param(lambda: signal.pthread_sigmask(99, {signal.SIGUSR1}), marks=about("signal.pthread_sigmask")),
    ],
)
def test_a_bad_argument_gets_the_same_error_as_outside(call):
    with pytest.raises((TypeError, ValueError, OSError)) as outside:
        call()
    with pytest.raises(outside.type):
        execute(call)


@pytest.mark.slow
@about("signal.SIGUSR1")
def test_real_signals_and_the_real_exit_reach_only_the_handlers_of_the_outside(tmp_path):
    (tmp_path / "shared.py").write_text(
        "import atexit, signal\natexit.register(print, 'exit of a shared module')\nsignal.signal(signal.SIGUSR1, print)"
    )
    (tmp_path / "own.py").write_text("import atexit\natexit.register(print, 'exit of a private module')")
    script = """
        import atexit, ctypes, signal, time
        import distlab as dl

        real_raise = getattr(ctypes.CDLL(None), "raise")  # stands for a signal from another process

        def outside(number, frame):
            print(signal.Signals(number).name, "on the real clock:", abs(time.monotonic() - began) < 60)

        async def main():
            import own, shared

            atexit.register(print, "exit of a host")
            for number in signal.SIGUSR1, signal.SIGUSR2:
                signal.signal(number, lambda *_: print("handler of a host"))
                real_raise(number)
            return time.monotonic()

        began = time.monotonic()
        signal.signal(signal.SIGUSR1, outside)
        hosts = dl.Hosts({"a": None}, private=["own"])
        signal.signal(signal.SIGUSR2, outside)
        assert signal.getsignal(signal.SIGUSR1) is signal.signal(signal.SIGUSR2, outside) is outside
        print(hosts.execute("a", main))
    """
    printed = run_script(tmp_path, script, seconds=60).splitlines()
    assert printed == [*(f"SIGUSR{it} on the real clock: True" for it in "12"), "1000.0", "exit of a shared module"]
