"""Randomized fault injection for Gfs, MapReduce and Dsm, with options drawn from the seed."""

import distlab as dl
from support.drawn_options import Draw, survives

PROTOCOLS = ("swap", "ivy", "single_writer", "treadmarks", "eager")


def file_options(draw, servers):
    """Draw every option of a file system except ``ack="eager"``, which violates an invariant by design."""
    timeouts = draw.of(
        {},
        {"lease": "3s", "heartbeat": "0.2s", "retry": "0.1s", "cache": "3s"},
        {"lease": "10s", "heartbeat": "0.5s", "retry": "0.3s", "cache": 0},
    )
    return {
        **draw.of({}, {"chunk_size": 64, "record_limit": 32, "block_size": 16}, {"chunk_size": 1_000}),
        "replicas": min(servers, draw.of(1, 2, 3, 3, 4)),
        "racks": draw.of(None, 2, 3),
        "shadows": draw.of(0, 1, 2, 2, 3),
        "log": draw.of("shipped", "raft"),
        "push": draw.of("pipeline", "chain", "star"),
        "trash": draw.of("3d", "1s"),
        "clones": draw.of(None, 1),
        "clone_rate": draw.of("6.25MB", 1_000),
        **timeouts,
        **draw.environment(),
    }


def commands_of_every_kind():
    for number in range(20):
        text, copy = f"record {number};", f"/copy{number}"
        yield from (("append", "/load", text), ("write", "/file", 7 * number, text), ("read", "/file", 0, 500))
        yield from (("snapshot", "/file", copy), ("stat", copy), ("rename", copy, f"/old{number}"))
        yield from (("delete", f"/old{number - 1}"), ("undelete", f"/old{number - 2}"), ("list", "/"))


def drawn_gfs(seed):
    draw = Draw(seed)
    servers = draw.of(1, 2, 3, 5, 8)
    gfs = dl.Gfs(servers, seed=seed, **file_options(draw, servers))
    if draw.of(False, True):
        gfs.install({"/load": b"", "/file": bytes(150)})
        gfs.workload(3, rate=30, until="5s", commands=list(commands_of_every_kind()))
    return gfs


def drawn_map_reduce(seed):
    draw = Draw(seed)
    machines = draw.of(1, 2, 4, 8)
    mr = dl.MapReduce(
        machines,
        seed=seed,
        map_slots=draw.of(1, 3),
        reduce_slots=draw.of(1, 2),
        launch=draw.of(0, "50ms", "1s"),
        record=draw.of("0.1ms", "50ms"),
        sort=draw.of(None, 1_000),
        write=draw.of(None, 1_000),
        startup=draw.of(0, "2s"),
        checkpoint=draw.of(None, "0.3s", "2s"),
        **file_options(draw, machines),
    )
    if draw.of(False, False, True):
        mr.install({f"/in/{number}": f"to be or not to be {number}\n" * 5 for number in range(6)})
        first = mr.submit(dl.Job("word_count", reduces=3, backups=draw.of(False, 0.5)), "/in/*", "/counts")
        mr.submit(dl.Job("identity", reduces=2), "/copy", after=first)
    return mr


def own_jobs_are_right(mr):
    for job in mr.jobs:
        if job.status == "ok":
            assert job.output == job.local().output
        else:
            assert job.reason in (None, "forgotten", "before"), job


def drawn_dsm(seed):
    draw = Draw(seed)
    protocol, retry = draw.of(*PROTOCOLS), draw.of("1s", "20ms", "2ms", None)
    page_size = draw.of(8, 64, 4_096)
    per_page = min(page_size // 8, draw.of(1, 3))
    variables = {f"v{it}": (f"P{it // per_page}", it % per_page) for it in range(draw.of(0, 1, 3, 6))}
    dsm = dl.Dsm(
        draw.of(1, 2, 3, 6, 10),
        seed=seed,
        protocol=protocol,
        variables=variables,
        initial=draw.of(None, {name: -1 - place for place, name in enumerate(variables)}),
        causal=protocol != "treadmarks" or draw.of(True, True, False),
        start=draw.of(None, "divided", "first"),
        costs=draw.of(None, dl.dsm.TREADMARKS),
        backbone=draw.of(None, None, 1.25e6),
        page_size=page_size,
        retry=retry,
        collect_above=draw.of("256MiB", 16),
        **draw.environment(disk=False, loss=retry is not None),
    )
    work = draw.of(None, None, "races", "program")
    if work == "races" and variables:
        dsm.workload(rate=150, until="2s")
    elif work == "program" and dsm._config["causal"]:
        name, sizes = draw.of(
            ("sum", {"count": 40}),
            ("jacobi", {"rows": 12, "columns": 4, "rounds": 4, "alone": 2}),
            ("quicksort", {"count": 60, "least": 10}),
            ("matmul", {"size": 4, "alone": 2}),
            ("tsp", {"cities": 5}),
        )
        dsm.start(name, **sizes)
    return dsm


def programs_have_ended(dsm):
    assert all(run.status == "ok" for run in dsm.runs), dsm.runs


def test_gfs_survives_with_drawn_options():
    survives(drawn_gfs, 30, until="5s")


def test_map_reduce_survives_with_drawn_options():
    survives(drawn_map_reduce, 25, until="5s", check=own_jobs_are_right)


def test_dsm_survives_with_drawn_options():
    survives(drawn_dsm, 40, until="3s", check=programs_have_ended)
