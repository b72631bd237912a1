"""Upgrades stored failure detectors."""

from __future__ import annotations

from . import Parts, step

RENAMED_FIELDS = {"every": "heartbeat", "least": "min_deviation"}
"""The present names of the fields of ``Timeout`` and ``Phi``."""


@step("Phi", "0.8.0")
@step("Timeout", "0.8.0")
def _rename_fields(parts: Parts) -> None:
    # Fields stay in their order, on which the keys of a sweep's points depend.
    renamed = {RENAMED_FIELDS.get(name, name): part for name, part in parts.items()}
    parts.clear()
    parts.update(renamed)
