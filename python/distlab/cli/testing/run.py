"""Runs one test, and stores its files."""

from __future__ import annotations

import json
from collections import Counter
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

import distlab as dl

from ... import _core, units
from ..._saved import written
from .. import store
from ..status import Status
from .logs import following
from .progress import Progress
from .settings import Settings

_FAULT_NAMES = {"crash": "kill", "pause": "pause", "partition": "partition"}


class Outcome(NamedTuple):
    """A finished test. ``results`` is the content of its ``results.json``, and ``faults`` has counts by kind."""

    seed: int
    folder: Path
    status: Status
    results: dict[str, Any]
    faults: dict[str, int]


def run_test(settings: Settings, seed: int, folder: Path) -> Outcome:
    """Run the test with this seed in an empty folder. No node is running when this returns or raises.

    An interrupted test leaves its history and a report, but no results.
    """
    logs = {node: folder / "node-logs" / f"{node}.log" for node in settings.nodes}
    cluster = load = interrupt = None
    progress = Progress(f"seed {seed}", lambda: "starting the nodes")
    with following(_printed_logs(settings, seed, folder, logs)), progress:
        try:
            with _start(settings, seed, folder) as cluster:
                cluster._index_logs(logs)
                load = cluster.workload(settings.workload, **settings.options)
                progress.describe = partial(_position, settings, cluster)
                import_module("distlab.cli.report")  # takes about 0.1 s, during which the real clock runs the test
                results = cluster.results()
            status = Status.of(results["valid"])
        except dl.LiveError as error:
            status, results = Status.ERROR, {"valid": "unknown", "reason": str(error), "seed": seed}
        except KeyboardInterrupt as error:
            if cluster is None:
                raise
            reason = f"The test was interrupted after {cluster.now:.1f} s, so its history was not checked."
            interrupt, results = error, {"valid": "unknown", "reason": reason, "seed": seed}
        if cluster is not None:
            progress.describe = lambda: "writing the report"
            written("" if load is None else cluster.history_edn(), folder / "history.edn")
            _write_report(cluster, results, folder, settings.repeat_command(seed), logs)
    if interrupt is not None:
        raise interrupt
    faults = {} if cluster is None else _count_faults(cluster)
    text = json.dumps(results, indent=2)
    written(_core.Router.to_edn(text), folder / "results.edn")
    written(text + "\n", folder / "results.json")  # last, so that it marks a complete folder
    return Outcome(seed, folder, status, results, faults)


def _position(settings: Settings, cluster: dl.Processes) -> str:
    """Describe how far the workload is. Another thread runs the cluster, so the time is that of the log index."""
    assert cluster._log_index is not None
    seconds = units.seconds(max(0, cluster._log_index.sampled_ns - cluster._span_ns[0]))
    limit = settings.options["time_limit"]
    if seconds < limit:
        return f"at {seconds:.3f} of {limit:g} s of {settings.clock} time"
    return f"at {seconds:.3f} s of {settings.clock} time, finishing the requests and checking the history"


def _count_faults(cluster: dl.Processes) -> dict[str, int]:
    """Return the number of planned faults of each kind. A fault of several nodes counts once."""
    starts = {(begin, next(iter(fault))) for begin, _, fault in cluster._run_record().plan.episodes}
    return Counter(_FAULT_NAMES.get(kind, "network fault") for _, kind in sorted(starts))


def _start(settings: Settings, seed: int, folder: Path) -> dl.Processes:
    return dl.Processes(
        settings.command,
        settings.nodes,
        clock=settings.clock,
        seed=seed,
        network=settings.network(),
        folder=folder,
        log_net_send="log_net_send" in settings.given,
        log_net_recv="log_net_recv" in settings.given,
    )


def _printed_logs(settings: Settings, seed: int, folder: Path, logs: dict[str, Path]) -> dict[Path, str]:
    """Return the label of each log that the flags ask for."""
    prefix = f"seed {seed} " if len(settings.seeds) > 1 else ""
    labels = {path: prefix + node for node, path in logs.items()} if "log_stderr" in settings.given else {}
    if settings.given.keys() & {"log_net_send", "log_net_recv"}:
        labels[folder / "net.log"] = prefix + "net"
    return labels


def _write_report(
    cluster: dl.Processes, results: dict[str, Any], folder: Path, command: str, logs: dict[str, Path]
) -> None:
    """Write the HTML report. A failure adds a warning to the results, so that the verdict is not lost."""
    from ..report import write_test_report  # slow to import, and not needed for --help

    try:
        write_test_report(
            cluster, results, folder / store.REPORT, command=command, logs=logs, log_index=cluster._log_index
        )
    except Exception as error:
        results.setdefault("warnings", []).append(f"{store.REPORT} could not be written: {error!r}")
