"""Runs a function on a host, as a program that tries to swallow its refusal."""

import contextlib

import pytest

import distlab as dl


def refusal(function, *, in_thread=False):
    """Call ``function`` on the host "culprit", and return the :class:`NotSimulated` that the cluster raises."""
    seen = []

    def swallowing():
        with contextlib.suppress(Exception):
            try:
                if hasattr(result := function(), "__await__"):
                    result.send(None)
            except dl.NotSimulated as error:
                seen.append(error)

    async def on_the_loop():
        swallowing()

    with (
        pytest.raises(dl.NotSimulated) as raised,
        dl.Hosts({"culprit": swallowing if in_thread else on_the_loop}) as it,
    ):
        it.run_for("1s")
    assert seen == [raised.value], "the program gets the same error"
    assert raised.value.host == "culprit" and "culprit" in str(raised.value)
    return raised.value
