"""Commands read the clock of their host, and stop with it."""

import re
import subprocess

import pytest

import distlab as dl
from support.host_commands import printed, sh
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


def ticks(hosts):
    """Return the time of the cluster and the host's reading for each tick, in whole seconds."""
    lines = re.findall(r"\[(\d+).*\] (\d+)", hosts.log("a", times=True))
    return [(int(time), int(reading) - 1_767_225_600) for time, reading in lines]


@pytest.mark.parametrize(
    ("fault", "options", "expected"),
    [
        ("skew", {"offset": "100s"}, [(20, 120), (30, 130)]),
        ("skew", {"offset": "-100s"}, [(20, -80), (30, -70)]),
        ("skew", {"drift_ppm": 100_000}, [(19, 20), (28, 30)]),
        ("skew", {"drift_ppm": -100_000}, [(20, 20), (31, 30)]),
        ("pause", {"duration": "8s"}, [(23, 23), (33, 33)]),
        ("freeze", {"duration": "8s"}, [(28, 20)]),
        ("crash", {"duration": "8s"}, [(33, 33)]),
    ],
)
def test_a_fault_changes_timers_and_readings(fault, options, expected):
    with dl.Hosts({"a": sh("while sleep 10; do date +%s; done")}) as hosts:
        getattr(hosts.run(until="15s"), fault)("a", **options).run(until="34s")
        assert printed(hosts, "sleep 0.1; echo done") == "done\n"
        assert ticks(hosts.crash("a")) == [(10, 10), *expected]


def test_a_crash_keeps_the_log_of_a_host_whose_clock_is_slow():
    with dl.Hosts({"a": sh("sleep 90; echo last; sleep 90")}) as hosts:
        assert hosts.skew("a", drift_ppm=-100_000).run(until="101s").crash("a").log("a") == "last\n"


WAITS = """
#include <pthread.h>
#include <stdio.h>
#include <sys/timerfd.h>
#include <unistd.h>
pthread_mutex_t mutex;
pthread_cond_t condition;
int main(int count, char **arguments) {
    struct itimerspec end = {{0}, {time(0) + 100}}, relative = {{0}, {100}};
    int timer = timerfd_create(CLOCK_REALTIME, 0), kind = *arguments[1];
    if (kind == 'c') pthread_mutex_lock(&mutex), pthread_cond_timedwait(&condition, &mutex, &end.it_value);
    if (kind == 's') clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &end.it_value, 0);
    if (kind == 't') timerfd_settime(timer, TFD_TIMER_ABSTIME, &end, 0), read(timer, &end, 8);
    if (kind == 'r') timerfd_settime(timer, 0, &relative, 0), read(timer, &end, 8), sleep(100);
    puts("done");
}
"""


@pytest.fixture(scope="module")
def waits(tmp_path_factory):
    program = tmp_path_factory.mktemp("waits") / "waits"
    subprocess.run(["cc", "-w", "-pthread", "-xc", "-", "-o", program], input=WAITS, text=True, check=True)
    return str(program)


@pytest.mark.parametrize("kind", ["condition", "sleep", "timer", "relative"])
def test_only_a_wait_until_a_time_of_the_wall_clock_follows_a_jump(waits, kind):
    for offset, end in (-60, 160), (60, 40), (3600, 3):
        with dl.Hosts({"a": [waits, kind]}) as hosts:
            log = hosts.run_for("2.5s").skew("a", offset=offset).run_for("300s").log("a", times=True)
        assert log.startswith(f"[{200 if kind == 'relative' else end}.0"), offset
