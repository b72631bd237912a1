"""The jobs that :func:`distlab.endure` runs on a MapReduce cluster, and the check of their output."""

from __future__ import annotations

from collections import Counter
from itertools import count
from typing import TYPE_CHECKING

from ... import units
from ...cluster.faults.injection import Call
from ...mapreduce import Job
from ...mapreduce.plan import encode_pairs
from .run import JobOp

if TYPE_CHECKING:
    from .cluster import MapReduce

__all__ = ["check_jobs", "plan_jobs"]

PREFIX = "/load-"
"""The path prefix of the jobs' input and output."""

TEXTS = ("to be or not to be", "that is the question", "to sleep to dream", "or not to dream at all")
"""The input texts, with one map task for each."""

MAX_JOBS = 6
"""The maximum number of jobs that are submitted while faults are active."""

MIN_GAP_NS = 2 * units.SECOND
"""The minimum time between two job submissions while faults are active, in nanoseconds."""


def plan_jobs(mr: MapReduce, start: float, until: float) -> None:
    """Schedule word counts from ``start`` on, and a last one after the repair, half a second before ``until``.

    If the user has a job pending on the cluster, only the last word count is scheduled.
    """
    taken = {it.split("/")[1].partition(".")[0] for it in mr.files}
    base = next(it for number in count() if (it := f"{PREFIX}{number}")[1:] not in taken)
    inputs = {f"{base}/{number}": text for number, text in enumerate(TEXTS)}
    mr.install(inputs)
    first, last = round(start * units.SECOND), round(until * units.SECOND) - units.SECOND // 2
    times = range(first, last - units.SECOND // 2, max(MIN_GAP_NS, -(-(last - first) // MAX_JOBS)))
    has_work = any(it.status == "pending" for it in mr.jobs)
    submitted = mr._planned_job(Job("word_count", reduces=2, format="file"), list(inputs))
    for number, time in enumerate([*(() if has_work else times), last]):
        folder = f"{base}.{'last' if time == last else number}"
        saved, spec = mr._as_data(submitted, mr._spec_with_output(submitted, folder, None))
        mr._plan(time, Call("_submit_planned", (saved, spec)))


def check_jobs(mr: MapReduce) -> None:
    """Raise an error if a job of :func:`plan_jobs` has failed without cause, or if its output is wrong."""
    for number, saved in mr._saved_jobs.items():
        if not saved.get("planned"):
            continue
        job, folder = JobOp(mr, number), saved["folder"]
        if job.status == "pending":  # the coordinator is idle, but its last reply may still wait for the disk
            mr.run_until(job, mr.tolerance.heals)
        if job.status == "ok":
            _check_output(mr, job, folder)
        elif folder.endswith(".last") or not _is_lost_with_coordinator(mr, job):
            reason = job.reason or "it has no response"
            raise mr._violation("jobs complete", f"the job that writes {folder} has not succeeded: {reason}")


def _is_lost_with_coordinator(mr: MapReduce, job: JobOp) -> bool:
    """Return True if a crash of the coordinator explains why a job has not succeeded."""
    return job.reason == "forgotten" and mr._setup["checkpoint"] is None


def _is_input_located(mr: MapReduce, folder: str) -> bool:
    """Return whether a master knows where a job's input is. A lossy network causes elections even after the repair."""
    paths = (f"{folder.partition('.')[0]}/{number}" for number in range(len(TEXTS)))
    return mr.master is not None and all(chunk.replicas for path in paths for chunk in mr.chunks(path))


def _check_output(mr: MapReduce, job: JobOp, folder: str) -> None:
    mr.run_until(lambda: _is_input_located(mr, folder), mr.tolerance.heals)
    output = job.output or []
    found, expected = sorted(pair for part in output for pair in part), sorted(Counter(" ".join(TEXTS).split()).items())
    if found != expected:
        detail = f"the job that writes {folder} counted {found}, not {expected}"
        raise mr._violation("correct output", detail, job.completed)
    for number, pairs in enumerate(output):
        path = f"{folder}/part-{number:05}"
        if (stored := _stored(mr, path)) != encode_pairs(pairs):
            raise mr._violation("correct output", f"{path} contains {stored!r}, not {encode_pairs(pairs)!r}")


def _stored(mr: MapReduce, path: str) -> bytes | None:
    """Return a file from the disks, using the latest version of each chunk; None if the file does not exist."""
    if path not in mr.files:
        return None
    parts = []
    for chunk in mr.chunks(path):
        # A master that has just restarted may not have the replica locations yet.
        held = (mr._replicas_on(node).get(chunk.handle) for node in chunk.replicas or mr.machines)
        parts.append(next((bytes(it["data"]) for it in held if it and it["version"] >= chunk.version), b""))
    return b"".join(parts)
