"""Upgrades the settings that an RPC cluster keeps for the clients that it adds."""

from __future__ import annotations

from . import Parts, step


@step("cluster", "0.8.0")
def _merge_options_into_the_configuration(notes: Parts) -> None:
    if notes.get("system") == "rpc" and (options := notes.pop("_options", None)):
        notes["_config"] = {**notes["_config"], **options}
