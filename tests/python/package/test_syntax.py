"""Source code can be parsed while other threads parse too, as the runs of a swarm do."""

import ast
import gc

from distlab.exploring._definitions import _is_literal


def test_parsing_survives_another_parse_during_a_garbage_collection():
    """A collection inside ``ast.parse`` can switch threads; a callback that parses has the same effect."""
    value = tuple(range(2_000))
    interruptions = []

    def interrupt(phase, info):
        if len(interruptions) < 3:
            interruptions.append(ast.parse("1"))

    gc.collect()
    gc.callbacks.append(interrupt)
    try:
        assert _is_literal(repr(value), value)
    finally:
        gc.callbacks.remove(interrupt)
    assert interruptions
