"""A column that was only guessed never stops a workload, and none is misread in silence."""

import io
import json
from decimal import Decimal
from fractions import Fraction

import numpy as np
import pytest

import distlab as dl

TIMES = {"time": [0.1, 0.2, 0.3, 0.4]}
GUESSED = {"path": ["/a", "/b", "/a", "/c"], "http_method": ["GET", "POST", "GET", "PUT"]}


class Machine:
    def apply(self, command):
        return command


def read(text, **options):
    return dl.RequestTrace.read(io.StringIO(text), **options)


def dsm():
    return dl.Dsm(2, variables={"x": ("P", 0), "y": ("P", 1)}, seed=1)


def joined_counter():
    parts = {"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3, machine="counter")}
    return dl.System(parts, seed=1)["web"]


SYSTEMS = {
    "dsm": (dsm, {}),
    "dsm without variables": (lambda: dl.Dsm(2, seed=1), {}),
    "dsm with locks": (dsm, {"locked": True}),
    "counter": (lambda: dl.Raft(3, machine="counter", seed=1), {}),
    "own machine": (lambda: dl.Raft(3, machine=Machine, seed=1), {"commands": ["a", "b"]}),
    "g-set": (lambda: dl.Crdt("g-set", seed=1), {}),
    "joined counter": (joined_counter, {}),
}


def replayed(make, trace, **options):
    load = (system := make()).workload(trace=trace, **options)
    system.run(until="3s")
    assert len(load) >= 4
    return repr(list(load.history))


@pytest.mark.parametrize("name", SYSTEMS)
def test_a_system_ignores_the_guessed_columns_that_it_cannot_take(name):
    make, options = SYSTEMS[name]
    assert replayed(make, TIMES | GUESSED, **options) == replayed(make, TIMES, **options)
    for named in dl.RequestTrace.from_columns(TIMES | GUESSED, key="path", kind=None), TIMES | {"key": GUESSED["path"]}:
        with pytest.raises(dl.ParameterError, match="keys"):
            make().workload(trace=named, **options)


@pytest.mark.parametrize(
    ("make", "kept"),
    [
        (lambda: dl.Raft(3, machine="queue", seed=1), "path"),
        (lambda: dl.Crdt("g-counter", seed=1), "http_method"),
    ],
)
def test_the_usable_field_of_a_log_still_applies(make, kept):
    usable = replayed(make, TIMES | {kept: GUESSED[kept]})
    assert (
        replayed(make, as_json(TIMES | GUESSED)) == usable != replayed(make, TIMES) == replayed(make, TIMES | GUESSED)
    )


@pytest.mark.thorough
def test_guessed_keys_that_name_variables_apply_and_a_misspelled_one_is_reported():
    keys = ["x", "y", "y", "x"]
    assert replayed(dsm, TIMES | {"resource": keys}) == replayed(dsm, TIMES | {"key": keys})
    with pytest.warns(dl.NoEffectWarning, match="no key 'z'.*key=None"):
        assert replayed(dsm, TIMES | {"resource": [*keys[:3], "z"]}) == replayed(dsm, TIMES)


def test_the_fields_key_and_op_of_a_log_are_not_dropped():
    for field, value in ("key", "z"), ("op", "embed"), ("method", "embed"):
        with pytest.raises(dl.ParameterError, match=value):
            dsm().workload(trace=read(json.dumps({"time": 1, "key": "x", field: value})))
    assert len(dsm().workload(trace=read('{"time": 1, "url": "/a", "method": "GET"}'))) == 0


def test_guessed_columns_yield_in_a_workload_object_and_in_a_pool():
    assert dl.Workload(["c"], trace=TIMES | GUESSED, keys=3, reads=0.9).trace == dl.RequestTrace(TIMES["time"])
    with pytest.warns(dl.NoEffectWarning, match="no kind 'embed'.*rename="):
        dl.Raft(3).workload(trace=TIMES | {"request_method": ["GET", "embed"] * 2})
    with pytest.raises(dl.ParameterError, match=r'costs cannot be sent with keys=.*without\("costs"\)'):
        dl.LoadBalancer(2).workload(trace=TIMES | {"duration": [0.5] * 4}, keys=3)


def test_a_guessed_column_of_another_shape_is_left_out():
    plain = dl.RequestTrace(TIMES["time"])
    for extra in {"duration": 60}, {"resource": [1, 2]}, {"route": np.zeros((4, 2))}:
        assert dl.RequestTrace.from_columns(TIMES | extra) == plain
    with pytest.warns(RuntimeWarning, match="'request' is not used"):
        assert dl.RequestTrace.from_columns(TIMES | {"request": [{"id": 1}] * 4}) == plain
    assert read("time,path\n1,/a\n2\n").keys == ["/a", "-"]


@pytest.mark.parametrize("number", [Decimal, Fraction, np.float32])
def test_units_apply_to_numbers_of_any_type(number):
    numbers = [number("3"), number("12.5")]
    for column in numbers, np.array(numbers, object), [numbers[0], "12.5ms"]:
        trace = dl.RequestTrace.from_columns({"time_ms": column, "duration_ms": column})
        assert trace.times.tolist() == trace.costs.tolist() == [0.003, 0.0125]
    trace = dl.RequestTrace(numbers, costs=numbers, unit="ms", cost_unit="us", origin=number("2"))
    assert (trace.times.tolist(), trace.costs.tolist()) == ([0.001, 0.0105], [3e-6, 12.5e-6])


def test_decimal_unix_times_keep_their_nanoseconds():
    times = [Decimal(1_714_564_800_000_000_001), Decimal(1_714_564_800_000_000_008)]
    assert dl.RequestTrace(times).times.tolist() == [0, 7e-9]


@pytest.mark.thorough
def test_decimals_of_data_frames_and_lazy_frames():
    import polars as pl
    import pyarrow as pa

    columns = dict.fromkeys(("time_ms", "duration_ms"), (Decimal("3.0"), Decimal("12.5")))
    for table in pl.DataFrame(columns), pl.LazyFrame(columns), pa.table(columns), pa.table(columns).to_pandas():
        trace = dl.RequestTrace.from_columns(table)
        assert trace.times.tolist() == trace.costs.tolist() == [0.003, 0.0125]
    assert dl.Workload(["c"], trace=pl.LazyFrame(columns)).trace == trace


IIS = """\
#Software: Microsoft Internet Information Services 10.0
#Fields: date time s-ip cs-method cs-uri time-taken
2024-05-01 12:00:01 192.0.2.9 GET /a#top 15
"""


@pytest.mark.parametrize(("rows", "newline"), [(1, "\n"), (1, "\r\n"), (9_000, "\n")])
def test_a_later_header_of_a_log_applies_to_the_lines_below_it(rows, newline):
    first = IIS + IIS.splitlines(keepends=True)[-1] * (rows - 1)
    second = "\ufeff#Fields: time-taken cs-uri s-sitename cs-method date time\n46 /c W3SVC1 POST 2024-05-01 12:00:05\n"
    trace = read((first + second).replace("\n", newline), spread=False)
    assert (trace.keys[-2:], trace.kinds[-2:]) == (["/a#top", "/c"], ["read", "update"])
    assert (trace.costs[-2:].tolist(), trace.times[-1]) == ([0.015, 0.046], 3.969)
    with pytest.raises(dl.TraceError, match=f"line {rows + 5}: expected 6 columns"):
        read((first + second + "1 /d\n").replace("\n", newline))
    assert read("#time,key,op\n1,a,get\n# a time,key\n#op,time,key\nput,2,b\n").keys == ["a", "b"]


def test_a_later_header_with_other_fields_is_reported():
    other = "#Fields: date time cs-method time-taken\n2024-05-01 12:00:05 GET 4\n"
    with pytest.raises(dl.ParameterError, match="line 4 drops 'cs-uri'"):
        _ = read(IIS + other).keys
    with pytest.raises(dl.ParameterError, match="line 4 adds 'cs-uri'"):
        _ = read(IIS.splitlines(keepends=True)[0] + other + IIS.partition("\n")[2].replace("s-ip", "s-port")).keys
    with pytest.raises(dl.TraceError, match="line 4: this header has no field 'time'"):
        read(IIS + other.replace(" time ", " clock "))


ALB = {
    "time": ["2024-05-01T12:00:01.050000Z", "2024-05-01T12:00:04.250000Z"],
    "request_processing_time": [0.0, 0.0],
    "target_processing_time": [0.05, 4.25],
    "response_processing_time": [0.0, 0.0],
    "request_url": ["/fast", "/slow"],
    "request_creation_time": ["2024-05-01T12:00:01.000000Z", "2024-05-01T12:00:00.000000Z"],
}


def as_csv(table, **options):
    return read("\n".join(",".join(map(str, row)) for row in [table, *zip(*table.values(), strict=True)]), **options)


def as_json(table, **options):
    rows = zip(*table.values(), strict=True)
    return read("\n".join(json.dumps(dict(zip(table, row, strict=True))) for row in rows), **options)


@pytest.mark.parametrize("reader", [dl.RequestTrace.from_columns, as_csv, as_json])
def test_end_times_and_unused_durations_are_reported(reader):
    with pytest.raises(dl.ParameterError, match="pass .*time='request_creation_time'"):
        _ = reader(ALB, cost=None).times
    assert "target_processing_time" in reader(ALB, time="request_creation_time").assumptions["ignored"]
    trace = reader(ALB, time="request_creation_time", cost="target_processing_time")
    assert (trace.keys, trace.times.tolist(), trace.costs.tolist()) == (["/slow", "/fast"], [0, 1], [4.25, 0.05])
    ends = {name: cells for name, cells in ALB.items() if name != "request_creation_time"}
    with pytest.raises(dl.ParameterError, match="AWS logs .* have the end; pass logged_at='end'"):
        _ = reader(ends, cost=None).times
    assert reader(ends, cost="target_processing_time", logged_at="end") == trace


def test_a_start_that_is_not_earlier_casts_no_doubt():
    assert len(dl.RequestTrace.from_columns({"time": [1, 2], "started": [1.5, 2.5], "begin": [1, 2]})) == 2
    with pytest.raises(dl.ParameterError, match="'start_time', which is earlier"):
        _ = dl.RequestTrace.from_columns({"time": [1, 2], "start_time": [0.5, 1.5]}).times
