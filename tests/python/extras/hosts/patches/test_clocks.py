"""The clocks of hosts: ``time``, ``datetime``, log records and time-based UUIDs, and the time that code takes."""

import asyncio
import dataclasses
import datetime as dt
import functools
import gc
import logging
import sys
import time
import uuid
import warnings
from time import monotonic
from uuid import uuid1

import pytest

import distlab as dl
from support.platforms import about, exists

EPOCH = dt.datetime(2026, 1, 1, tzinfo=dt.UTC).timestamp()


class Moment(dt.datetime):
    pass


@dataclasses.dataclass
class Stamped:
    at: dt.datetime = dataclasses.field(default_factory=dt.datetime.now)
    moment: Moment = dataclasses.field(default_factory=Moment.now)
    clock = time.time


def utcnow():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        now = dt.datetime.utcnow()
    assert [it.filename for it in caught] == [__file__] * (sys.version_info >= (3, 12))
    return now.replace(tzinfo=dt.UTC).timestamp()


WALL = [
    time.time,
    functools.partial(time.time),
    lambda: Stamped().clock(),
    lambda: time.time_ns() / 1e9,
    lambda: dt.datetime.now().timestamp(),
    lambda: dt.datetime.now(tz=dt.timezone(dt.timedelta(hours=5))).timestamp(),
    lambda: dt.datetime.today().timestamp(),
    lambda: Moment.now().timestamp(),
    lambda: Stamped().at.timestamp(),
    lambda: Stamped().moment.timestamp(),
    lambda: logging.makeLogRecord({}).created,
    utcnow,
]
STEADY = [
    monotonic,
    time.perf_counter,
    lambda: time.monotonic_ns() / 1e9,
    lambda: time.perf_counter_ns() / 1e9,
    lambda: 1000 + logging.makeLogRecord({}).relativeCreated / 1000,
]
if exists("time.clock_gettime"):
    WALL += [
        lambda: time.clock_gettime(time.CLOCK_REALTIME),
        lambda: time.clock_gettime_ns(time.CLOCK_REALTIME) / 1e9,
    ]
    STEADY += [
        lambda: time.clock_gettime(time.CLOCK_MONOTONIC),
        lambda: time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW) / 1e9,
    ]


def clocks():
    """Return the seconds that the wall clocks show since 2026, and the monotonic ones since the start."""
    (wall,), (steady,) = {round(it() - EPOCH, 4) for it in WALL}, {round(it() - 1000, 4) for it in STEADY}
    return wall, steady


@pytest.fixture
def hosts():
    with dl.Hosts({"a": None, "b": None}, seed=1) as hosts:
        yield hosts


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (lambda it: it.run_for("10s"), (20, 20)),
        (lambda it: it.skew("a", offset="-1h").run_for("10s"), (20 - 3600, 20)),
        (lambda it: it.skew("a", drift_ppm=500_000).run_for("10s"), (25, 25)),
        (lambda it: it.freeze("a").run_for("7s").thaw("a").run_for("3s"), (13, 13)),
        (lambda it: it.pause("a").run_for("10s").resume("a"), (20, 20)),
        (lambda it: it.crash("a").run_for("7s").recover("a").run_for("3s"), (20, 3)),
    ],
    ids=["no fault", "jump", "drift", "frozen", "paused", "restart"],
)
def test_all_clocks_show_the_time_of_their_node(hosts, fault, expected):
    fault(hosts.run_for("10s"))
    assert hosts.execute("a", clocks) == expected
    assert hosts.execute("b", clocks) == (20, 20)


def test_outside_of_hosts_the_clocks_are_real(hosts, tmp_path):
    hosts.execute("a", clocks)
    (tmp_path / "new").touch()
    assert all(abs(it() - (tmp_path / "new").stat().st_mtime) < 600 for it in WALL)


def test_functions_that_default_to_the_current_time_use_the_hosts(hosts):
    def calendar(*seconds):
        local = [time.localtime(*seconds)] * len(seconds)
        texts = time.ctime(*seconds), time.asctime(*local), time.strftime("%c %z", *local)
        return time.gmtime(*seconds), time.localtime(*seconds), *texts

    hosts.run_for(40 * 86400 + 0.75)
    now = EPOCH + 40 * 86400
    assert hosts.execute("a", calendar) == calendar(now)
    assert hosts.execute("a", calendar, 5) == calendar(5)
    assert hosts.execute("a", time.gmtime, None) == time.gmtime(now)
    assert hosts.execute("a", dt.date.today) == dt.date.fromtimestamp(now)
    assert hosts.execute("a", lambda: [type(it()) for it in (Moment.now, Moment.today)]) == [Moment, Moment]


@pytest.mark.parametrize(
    ("function", "arguments"),
    [
        *((time.sleep, (it,)) for it in (-1, -1e-3, float("nan"), float("inf"), 10**30, "1", None, 1j)),
        (time.sleep, ()),
        (time.time, (1,)),
        (time.gmtime, ("now",)),
        (time.strftime, (5,)),
        (time.asctime, (None,)),
        pytest.param(lambda: time.clock_gettime(12345), (), marks=about("time.clock_gettime")),
        pytest.param(lambda: time.clock_gettime(0.0), (), marks=about("time.clock_gettime")),
        (dt.datetime.now, ("UTC",)),
        (dt.date.today, (1,)),
    ],
)
def test_bad_arguments_raise_what_they_raise_outside(hosts, function, arguments):
    with pytest.raises((TypeError, ValueError, OverflowError, OSError)) as real:
        function(*arguments)
    with pytest.raises(real.type):
        hosts.execute("a", function, *arguments)


def test_cpu_time_stays_real(hosts):
    before = time.process_time()
    read = [hosts.execute("a", time.process_time)]
    if exists("time.clock_gettime"):
        read.append(hosts.execute("a", time.clock_gettime, time.CLOCK_PROCESS_CPUTIME_ID))
    assert before <= min(read) <= max(read) <= time.process_time()


def test_a_sleep_follows_a_drift_but_not_a_jump(hosts):
    hosts.skew("a", drift_ppm=1_000_000).at("1s").skew("a", offset="1h")
    hosts.execute("a", time.sleep, 10)
    assert hosts.now == pytest.approx(5)


def test_a_sleep_stops_the_loop_that_calls_it(hosts):
    async def block():
        fired = []
        asyncio.get_running_loop().call_later(1, lambda: fired.append(monotonic() - 1000))
        time.sleep(3)
        await asyncio.sleep(0.5)
        return fired

    assert hosts.execute("a", block) == [3] and hosts.now == pytest.approx(3.5)


def test_a_hundred_turns_without_rest_take_a_millisecond(hosts):
    async def spin():
        for _ in range(1050):
            await asyncio.sleep(0)
        return monotonic() - 1000

    assert hosts.execute("a", spin) == pytest.approx(0.010)


@pytest.mark.parametrize("read", [time.time_ns, time.perf_counter, dt.datetime.now, time.gmtime])
def test_after_a_thousand_readings_each_takes_ten_microseconds(hosts, read):
    def spin():
        for _ in range(1499):
            read()
        return time.monotonic_ns() - 1000 * 10**9

    assert hosts.execute("a", spin) == 500 * 10_000


def test_log_records_and_finalizers_take_no_time(hosts):
    class Cycle:
        def __del__(self):
            for _ in range(2000):
                time.time()

    def work():
        for _ in range(1100):
            logging.makeLogRecord({})
        cycle = Cycle()
        cycle.me = cycle
        del cycle
        gc.collect(1)
        return monotonic()

    assert hosts.execute("a", work) == 1000


def test_time_based_uuids_have_the_hosts_time_and_address(hosts):
    uuid1(node=1)  # the module now remembers a later timestamp
    first, second = hosts.run_for("5s").execute("a", lambda: (uuid1(), uuid1()))
    assert (first.time - 0x01B21DD213814000, second.time - first.time) == ((int(EPOCH) + 5) * 10**7, 1)
    assert first.node == hosts.execute("a", uuid.getnode) != hosts.execute("b", uuid1).node


@pytest.mark.skipif(sys.version_info < (3, 14), reason="uuid6 and uuid7 are new in Python 3.14")
def test_sortable_uuids_have_the_hosts_time(hosts):
    uuid.uuid6(node=1), uuid.uuid7()
    assert hosts.run_for("5s").execute("a", uuid.uuid7).time == (EPOCH + 5) * 1000
    assert hosts.execute("a", uuid.uuid6).time == hosts.execute("a", uuid1).time
