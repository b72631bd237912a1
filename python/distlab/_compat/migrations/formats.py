"""Reads the earlier formats of plans, counterexamples, live folders, course folders and tables of scores.

These files have the number of a format, or a checksum, in place of a version.
"""

from __future__ import annotations

import base64
import json
import re
import zlib
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..._core import decode
from ...errors import LiveError, SaveFileError
from . import Parts, step, upgrade, version_of
from .pools import upgraded_json_steps

if TYPE_CHECKING:
    from ...exploring.counterexample import Counterexample
    from ...extras.live.folder import Folder

_PLAN_FORMATS = [f"distlab plan {number}" for number in range(1, 9)]
"""Each of these formats adds fields or values to the one before it. Format 8 changes the requests of pools."""

_PLAN_FIELDS = ("faults", "schedule", "variations", "after_repair")


def upgraded_plan(saved: Parts) -> Parts:
    """Return the JSON object of a plan in format 8, if it has an earlier format."""
    if (found := saved.get("format")) not in _PLAN_FORMATS[:-1]:
        return saved
    if found in _PLAN_FORMATS[:3]:  # these allowed other fields, and ignored them
        saved = {name: saved[name] for name in _PLAN_FIELDS if name in saved}
    if "schedule" in saved:
        saved = {**saved, "schedule": upgraded_json_steps(saved["schedule"])}
    return {**saved, "format": _PLAN_FORMATS[-1]}


def counterexample_from_json(content: bytes) -> Parts | None:
    """Return the parts of a counterexample in the text format of 0.1.0, or None if the file is no such text."""
    if not content.lstrip().startswith(b"{"):
        return None
    try:
        saved = json.loads(content)
        if saved.pop("format") != "distlab counterexample 1":
            raise SaveFileError("this is not a saved counterexample")
        packed = {name: decode(_unpacked(saved[name])) for name in ("actions", "states", "before", "calls")}
        return {**saved, **packed, "cluster": None if saved["cluster"] is None else _unpacked(saved["cluster"])}
    except SaveFileError:
        raise
    except (AttributeError, KeyError, TypeError, ValueError, zlib.error) as error:
        raise SaveFileError(f"this saved counterexample is damaged: {error}") from error


def unpickled_counterexample(saved: bytes, known: Parts) -> Counterexample:
    """Return the counterexample of a cluster from a pickle of 0.1.0."""
    from ...cluster import load
    from ...exploring.counterexample import Counterexample

    return Counterexample(load(saved), **known)


def upgraded_counterexample(saved: Parts) -> Parts:
    """Return the parts of a counterexample, with None for the details of a recording that has none."""
    if (cluster := saved.get("cluster")) is not None:
        saved = upgrade("counterexample", version_of(cluster), saved)
    if (recording := saved.get("recording")) is None:
        return saved
    details = _with_whole_steps(recording[3]) if len(recording) > 3 else None
    return {**saved, "recording": (*recording[:3], details)}


@step("Trace", "0.8.0")
def _complete_steps_of_a_counterexample(parts: Parts) -> None:
    if "_details" in parts:
        parts["_details"] = _with_whole_steps(parts["_details"])


def _with_whole_steps(details: Parts | None) -> Parts | None:
    """Give each record of a step the last of its twelve fields: its waits, the text of its timer, and its marks."""
    added = ((), "", None)
    return details and {**details, "steps": [(*fields, *added[len(fields) - 9 :]) for fields in details["steps"]]}


def _unpacked(text: str) -> bytes:
    return zlib.decompress(base64.b85decode(text))


@step("Exploration", "0.6.0")
def _add_unknown_faults(parts: Parts) -> None:
    parts.setdefault("faults", "faults that were not recorded")


def upgraded_live_manifest(data: Any) -> Parts:
    """Return the manifest of a live folder with its format. Format 1 records no format, options, times or history."""
    manifest = {"format": 1, "options": None, **data}
    if manifest["options"] is not None and manifest["identity"].get("protocol") == "raft":
        manifest["options"] = {"quorums": None, **manifest["options"]}  # up to 0.8.0, they were always majorities
    return manifest


def require_unrecorded_live_files(folder: Folder, processes: Sequence[str], local_nodes: Collection[str]) -> None:
    """Raise ``LiveError`` if a live folder of format 1 lacks a file. Its nodes cannot check that themselves."""
    # Every node that has started has a file `stderr`, which a wipe keeps.
    used = {node for node in processes if folder.of(node).is_dir() and any(folder.of(node).iterdir())}
    if not folder.boots_file.exists():
        if used:
            raise folder.missing(folder.boots_file)
        return
    try:
        started = set(json.loads(folder.boots_file.read_bytes()))
    except (ValueError, TypeError) as error:
        raise LiveError(f"{folder.boots_file} is damaged: {error}") from None
    for node in processes:
        if node in local_nodes and node in started and node not in used:
            raise folder.missing(folder.of(node) / "log", ", or wipe() the node first")


def notebook_checksum_files() -> Iterator[Path]:
    """Yield a file for each release, with the checksums of its notebooks. A course folder may have lost its own."""
    return Path(__file__).with_name("notebooks").glob("*.txt")


def upgraded_scores(table: list[list[str]], out: Path) -> list[list[str]]:
    """Add the columns that a table of 0.8.0 lacks. A report has its seed, but a submission's path is unknown."""
    header, *rows = table
    if "submission" in header or "report" not in header:
        return table

    def seed_in(report: Path) -> str:
        page = report.read_bytes() if report.is_file() else b""
        return found[1].decode() if (found := re.search(rb"the seeds of pytest --dl-base=(\d+);", page)) else ""

    return [[*header, "submission", "seed"], *([*row, "", seed_in(out / row[header.index("report")])] for row in rows)]
