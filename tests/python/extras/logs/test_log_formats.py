"""Logs are read by their real format, end times become arrivals, and a trace says what was assumed."""

import contextlib
import io
import pickle
import random
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

import distlab as dl
from support.tables import pa
from support.tiers import scaled

NOON = datetime(2024, 5, 1, 12, tzinfo=UTC)
ROWS = [(0, 7), (1, 1), (3, 2)]
"""The arrival and the duration of each request, in seconds. The upstream server takes 80 ms of that."""

NGINX = '192.0.2.1 - - [{end:%d/%b/%Y:%T %z}] "GET {url} HTTP/1.1" 200 5 "-" "my agent 1.5"'
AWS = 'web 192.0.2.1:9 10.0.0.1:80 {rest:.3f} 0.080 0.010 200 200 0 5 "GET {url} HTTP/1.1" "my agent" - -'
ALB = "h2 {end:%FT%T.%fZ} " + AWS + ' arn:aws "Root=1"'
HAPROXY = '::1:9 [{start:%d/%b/%Y:%T}.000] web app/s1 0/0/0/80/{ms} 200 5 - - ---- 1/1/0/0/0 0/0 "GET {url} HTTP/1.1"'
HTTPLOG = "%ci:%cp [%tr] %ft %b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST %B %CC %CS %tsc %ac/%fc/%bc/%sc/%rc %sq/%bq %hr %hs %{+Q}r"
CADDY = '{{"ts":{unix},"request":{{"remote_ip":"::1","method":"GET","uri":"{url}"}},"duration":{s:.3f}}}'
DEFAULTS = [
    ("combined log format", NGINX + " urt=0.080 rt={s:.3f}"),
    ("ingress-nginx", NGINX + " 90 {s:.3f} [web] [] [::2]:80, [::3]:80 0, 5 0.001, 0.080 502, 200 5f2c"),
    ("ingress-nginx", NGINX + " 90 {s:.3f} [web] 10.0.0.1:80 5 0.080 200"),
    ("Envoy", '[{start:%FT%T.%fZ}] "GET {url} HTTP/2" 200 - 0 5 {ms} 80 "-" "curl" "id" "shop" "-"'),
    ("HAProxy", HAPROXY.replace('"GET', "{{" + "long " * 99 + '}} "GET')),
    ("AWS Classic Load Balancer", "{start:%FT%T.%fZ} " + AWS),
    ("AWS Application Load Balancer", ALB),
    ("AWS Application Load Balancer", ALB + ' "-" "-" 0 {start:%FT%T.%fZ} "forward" "-"'),
    ("JSON lines", '{{"t":{unix},"uri":"{url}","request_time":"{s:.3f}","upstream_response_time":0.08,"x":NaN}}'),
]
GIVEN = [
    (
        """log_format timed '$remote_addr - $remote_user [$time_local] "$request" $status '  # it's "combined"
            '$body_bytes_sent "$http_referer" "$http_user_agent" $upstream_response_time $request_time';""",
        NGINX + " 0.001, - : 0.080 {s:.3f}",
    ),
    (
        r"$msec\t$uri$is_args$args\t$http_user_agent ${request_time}s $upstream_response_time",
        "{unix}\t{url}\tmy agent 1.5 {s:.3f}s 0.080",
    ),
    (
        """log_format j escape=json '{"a":"$time_iso8601","b":"$request",'
            '"c":$request_time,"d":"$upstream_response_time"}';""",
        '{{"a":"{end:%FT%T}+00:00","b":"GET {url} HTTP/2.0","c":{s:.3f},"d":"0.080"}}',
    ),
    (
        r'LogFormat "%h %t \"%r\" %>s \"%{User-Agent}i\" %T/%D" timed',
        r'::1 [{start:%d/%b/%Y:%T %z}] "GET {url} HTTP/1.1" 200 "a \" b" 0/80000',
    ),
    ('CustomLog "|rotatelogs a.%Y 60" "%{usec}t "%r" %D"', '{micros} "GET {url} HTTP/1.1" 80000'),
    ("%{%d.%m.%Y %T}t.%{msec_frac}t %m %U%q %{ms}T 100%%", "{start:%d.%m.%Y %T}.000 GET {url} 80 100%"),
    (
        r'inline_string: "%START_TIME(%Y/%m/%d %H:%M:%E3S)% %REQ(X-ENVOY-ORIGINAL-PATH?:PATH):256% %DURATION%\n"',
        "{start:%Y/%m/%d %T}.000 {url} 80",
    ),
    (f'log-format "{HTTPLOG}"', HAPROXY),
    (HTTPLOG, HAPROXY.replace('"GET', '{{my agent|x}} {{}} "GET')),
    (r"log-format %trg\ %HM\ %{+Q}HU\ %Tr", '{start:%d/%b/%Y:%T %z} GET "{url}" 80'),
]
STALL = [(tick / 20, 0.02 + (7 - tick / 20 if 60 <= tick < 140 else 0)) for tick in range(240)]


def written(form, rows=ROWS):
    """Return a log in the order in which its requests end."""
    lines = []
    for arrival, seconds in sorted(rows, key=sum):
        start, end = (NOON + timedelta(seconds=moment) for moment in (arrival, arrival + seconds))
        times = {"start": start, "end": end, "unix": f"{end.timestamp():.3f}", "micros": round(start.timestamp() * 1e6)}
        lines.append(form.format(url=f"/a?{arrival}", s=seconds, ms=round(seconds * 1e3), rest=seconds - 0.09, **times))
    return "\n".join(lines) + "\n"


def read(content, **options):
    return dl.RequestTrace.read(io.BytesIO(content.encode() if isinstance(content, str) else content), **options)


def expected(rows):
    times = [arrival for arrival, _ in rows]
    return dl.RequestTrace(times, [f"/a?{arrival}" for arrival in times], costs=[0.08] * len(rows))


@pytest.mark.parametrize(("name", "form"), DEFAULTS, ids=range(len(DEFAULTS)))
def test_a_default_format_gives_arrivals_and_the_time_of_the_upstream(name, form):
    rows = [(0, 7), (1, 1), (3.5, 2.5)] if "{start" not in form else ROWS
    trace = read(written(form, rows))
    assert trace.without("kinds") == expected(rows) and trace.assumptions["format"] == name


@pytest.mark.parametrize(("log_format", "form"), GIVEN, ids=range(len(GIVEN)))
def test_a_format_string_is_accepted_as_it_stands_in_the_configuration(log_format, form):
    for prefix in "", "May  1 12:00:00 lb web[7]: ", "2025-01-01T00:00:00Z stdout F ", "web-1  | ":
        with pytest.warns(RuntimeWarning, match="skipped 1 of 4 lines that are no requests; the first is line 1"):
            trace = read("starting up\n" + written(prefix + form), log_format=log_format)
        assert trace.without("kinds") == expected(ROWS), prefix


def test_fields_are_chosen_by_the_servers_names_and_by_the_released_ones():
    trace = read(written(GIVEN[0][1]), log_format=GIVEN[0][0], key="path", client="address", cost="$request_time")
    assert (trace.keys[0], trace.clients[0], trace.costs.tolist()) == ("/a", "192.0.2.1", [7, 1, 2])
    assert read(written(DEFAULTS[2][1]), cost="field10") == read(written(DEFAULTS[2][1]))
    assert read(written(DEFAULTS[5][1]), time=0, key=1).keys == ["web"] * 3


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"log_format": "combined"}, "log_format: expected the format string of nginx"),
        ({"log_format": 5}, "log_format: expected"),
        ({"log_format": "$a " * 201}, "at most 200 variables"),
        ({"log_format": 'LogFormat "%t" a\nLogFormat "%t %r" b'}, "one directive"),
        ({"log_format": "$a - - [$time_local] $status $b"}, "line 1: none of .* differs at 'status'"),
        ({"log_format": "$a $b"}, "no column of arrival times"),
        ({"log_format": "%h - - [%{%Y %T}t] %u"}, "line 1, field time: expected a date in the format '%Y %T'"),
        ({"log_format": "$msec", "delimiter": " "}, "delimiter: .* is not allowed"),
        ({"logged_at": "finish"}, "logged_at: expected"),
        ({"logged_at": "end"}, "logged_at: there is no column of durations"),
        ({"logged_at": "end", "cost": "bytes", "cost_unit": "2ms"}, "logged_at: the unit of 'bytes' is not known"),
    ],
)
def test_an_option_that_does_not_fit_is_refused(options, message):
    with pytest.raises(dl.DistlabError, match=message):
        read(written(NGINX), **options)


def test_apaches_end_times_and_whole_seconds():
    content, log_format = written("[{end:%d/%b/%Y:%T %z}] {url} {s}"), "%{end}t %U %T"
    with pytest.raises(dl.ParameterError, match="whole seconds.*cost='duration'"):
        _ = read(content, log_format=log_format).costs
    assert read(content, log_format=log_format, cost="duration").times.tolist() == [0, 1, 3]


@pytest.mark.parametrize("options", [{}, {"cost": None}, {"cost_unit": "2s"}])
def test_steady_traffic_through_a_stall_stays_steady(options):
    assert read(written(CADDY, STALL), **options).times == pytest.approx(np.arange(240) / 20, abs=1e-6)
    rounded = written(NGINX + " {s:.3f}", STALL)
    assert np.bincount(read(rounded, **options).times.astype(int)).max() < 35
    assert np.bincount(read(rounded, logged_at="start", **options).times.astype(int)).max() > 80


def test_the_order_of_the_lines_casts_doubt_on_a_wrong_guess_only():
    rows = [(tick, 0.5 + 9 * (tick % 4 == 0)) for tick in range(40)]
    unknown, nginx = '{{"time":"{end:%FT%T.%f}","url":"{url}","latency_ms":{ms}}}', NGINX + " {s:.3f}"
    for form, truth in (unknown, "end"), (nginx.replace("{end", "{start"), "start"):
        with pytest.raises(dl.ParameterError, match=f"suggests the {truth}; pass logged_at="):
            _ = read(written(form, rows)).times
        assert read(written(form, rows), logged_at=truth).times.tolist() == list(range(40))
    for form in unknown.replace("{end", "{start"), nginx:
        assert len(read(written(form, rows)).times) == 40


def test_a_table_may_have_end_times():
    table = {"end_time": [2, 3], "key": ["a", "b"], "duration_ms": [500, 4_000]}
    with pytest.raises(dl.ParameterError, match="its name suggests the end"):
        _ = dl.RequestTrace.from_columns(table, time=0).times
    with pytest.warns(RuntimeWarning, match="1 of 2 requests began before the origin"):
        assert dl.RequestTrace.from_columns(table, time=0, logged_at="end").times.tolist() == [0, 1.5]
    trace = dl.RequestTrace.from_columns(table, time=0, cost=None, logged_at="end", origin="first", speed=2)
    assert (trace.times.tolist(), trace.keys) == ([0, 1.25], ["b", "a"])


def test_a_missing_duration_is_the_median_and_a_bad_one_is_refused():
    content = "msec;request_time\n5;0,5\n6;-\n"
    with pytest.warns(RuntimeWarning, match="1 of 2 requests have no value in 'request_time'; .* 500 ms"):
        assert read(content, cost=None).times.tolist() == [4.5, 5.5]
    with pytest.raises(dl.ParameterError, match="times are ends.*line 4.*logged_at='start'"):
        _ = read(content + "7;long", cost=None).times
    assert read(content + "7;long", cost=None, logged_at="start").times.tolist() == [5, 6, 7]
    with pytest.raises(dl.TraceError, match="line 4"):
        read(content + "7;long", logged_at="end")


def test_assumptions_are_printed_but_not_saved():
    trace = read("time_ms,key,latency_us,größe\n1000,a,250,7\n")
    assert trace.assumptions == {
        "format": "CSV with a header",
        "time": "column 'time_ms' (ms)",
        "logged_at": "start of each request",
        "key": "column 'key'",
        "cost": "column 'latency_us' (us)",
        "latency": "column 'latency_us'",
        "ignored": ascii("größe"),
    }
    assert all(f"{topic}: {text}" in repr(trace) for topic, text in trace.assumptions.items())
    assert pickle.dumps(trace) == pickle.dumps(read("t,key,work\n1,a,250us\n"))
    assert pickle.loads(pickle.dumps(trace)).assumptions == dl.RequestTrace([1]).assumptions == {}
    assert trace.assumptions.keys() - trace.without("costs").assumptions.keys() == {"cost"}


def test_keys_whose_hashes_collide_stay_distinct():
    draw = random.Random(1).randrange
    keys = [f"/{draw(2**60):x}" for _ in range(200_000)]  # 32 bits: about 5 collisions
    assert read("t,key\n0," + "\n0,".join(keys)).keys == keys


def test_zstd_frames_are_joined_and_a_truncated_one_is_refused():
    content = written(NGINX).encode() * 2_000
    frame, skippable = pa.compress(content, "zstd", asbytes=True), b"\x50\x2a\x4d\x18\x01\0\0\0x"
    assert read(skippable + frame + frame) == read(content * 2)
    for damaged in frame[:-1], frame + frame[:9], frame + b"more text":
        with pytest.raises(dl.TraceError, match="truncated or damaged"):
            read(damaged)


def test_quoted_cells_may_span_blocks_with_any_delimiter():
    key = "a§" + '"\r\n' * 20_000 + "\x1fb"
    content = "time§key\n1§k\n" + '2§ "{}"\n'.format(key.replace('"', '""')) * 8
    assert read(content, delimiter="§").keys == ["k"] + [key] * 8
    with pytest.raises(dl.TraceError, match="line 160011: this row is not valid CSV"):
        read(content + '3§"a"b', delimiter="§")


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore:[a-z ]+. the :RuntimeWarning")
def test_damaged_formats_and_logs_are_read_or_refused():
    def damaged(text):
        for _ in range(rng.randrange(4)):
            at = rng.randrange(len(text) + 1)
            junk = rng.choice([*"$%{}[]()\"'\\ ,:;#-\n\r\0é€\udc80", "", "9" * 19, "%t", "$request", " " * 500])
            text = text[:at] + junk + text[at + rng.choice([0, 1, 9]) :]
        return text

    accepted = 0
    for seed in range(scaled(300, 8_000)):
        rng = random.Random(seed)
        log_format, form = rng.choice(GIVEN + [(None, form) for _, form in DEFAULTS])
        with contextlib.suppress(dl.ParameterError):
            file = io.StringIO(damaged(written(form)))
            trace = dl.RequestTrace.read(file, log_format=log_format and damaged(log_format))
            assert trace.times[0] >= 0 and (np.diff(trace.times) >= 0).all() and repr(trace).isascii(), seed
            accepted += 1
    assert seed / 3 < accepted < seed
