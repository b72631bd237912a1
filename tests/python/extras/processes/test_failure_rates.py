"""The report of ``distlab run`` names each failed test, with its failure rate."""

import random
import sys

import pytest

import distlab as dl
from distlab.extras.processes._commands.failed_tests import MAX_ROWS, rate_table
from distlab.extras.processes._commands.output import Output
from support.processes import needs_virtual_clock

OUTPUTS = {
    "x--- FAIL: TestA (1s)\n    --- FAIL: TestA/b (1s)\n--- PASS: TestB (1s)\nFAIL": ("TestA", "TestA/b"),
    "\x1b[31mFAILED\x1b[0m a.py::t[1 - 2] - assert [1] - 2\nERROR b.py\nXFAIL a.py::u": ("a.py::t[1 - 2]", "b.py"),
    "FAIL: test_a (m.C.test_a)\nERROR: test_b (m.C.test_b) (i=1)\nFAILED (failures=1)": ("m.C.test_a", "m.C.test_b"),
    "test a ... FAILED\ntest b ... ok\ntest m::c - should panic ... FAILED\nd --- FAILED": ("a", "d", "m::c"),
    "test a ... log\nFAILED\n\nfailures:\n\nfailures:\n    a\n    m::b\n\ntest result: FAILED.": ("a", "m::b"),
    "[  FAILED  ] S.a (0 ms)\n[  FAILED  ] 1 test, listed below:\n[  FAILED  ] S.a": ("S.a",),
    "not ok 1 - a b\nok 2 - c\nnot ok 3 - d # todo": ("a b",),
    "\u2716 a b (1.5ms)\n\u2716 failing tests:": ("a b",),
    "1) bare(p.A)\njava.lang.AssertionError\n2) a step (of three)": ("bare(p.A)",),
    "    MethodSource [className = 'B', methodName = 'eq', methodParameterTypes = '']": ("B.eq",),
    "[ERROR] p.A.eq -- Time elapsed: 0.1 s <<< FAILURE!": ("p.A.eq",),
    "ERROR: timeout (retrying)\nFAILED to connect\nERROR server.py started late": (),
}


def names(*pieces):
    output = Output()
    for piece in pieces:
        output.add(piece)
    return output.failed_tests()


def test_the_tests_of_each_format_are_found():
    for text, expected in OUTPUTS.items():
        assert names(text) == names(*text) == expected


def test_a_test_in_the_omitted_part_of_an_output_counts():
    filler = ("x" * 9999 + "\n") * 100
    assert names(filler, "--- FAIL: TestA (1s)\n", filler, filler) == ("TestA",)


def test_random_text_gives_the_same_names_however_it_is_split():
    draw, source, found = random.Random(0), "\n".join(OUTPUTS), 0
    for _ in range(300):
        pieces = [source[draw.randrange(len(source)) :][: draw.randrange(80)] for _ in range(6)]
        assert names(*pieces) == names("".join(pieces))
        found += len(names(*pieces))
    assert found > 100


def test_broken_tests_do_not_push_a_flaky_one_out_of_the_table():
    tests = {f"broken{number}": list(range(1000)) for number in range(MAX_ROWS)}
    table = rate_table(tests | {"rare": [7], "often": list(range(999))}, [3], 1000)
    *_, often, rare, unnamed, rest = (" ".join(line.split()) for line in table.splitlines())
    assert (often, rare) == ("999 of 1000 99 % 0 often", "1 of 1000 0.1 % 7 rare")
    assert "names no test" in unnamed and rest.startswith("and 2 more")


@needs_virtual_clock
@pytest.mark.thorough
def test_a_broken_test_does_not_hide_a_flaky_one(tmp_path):
    source = """import os, unittest
class T(unittest.TestCase):
    def test_broken(self): self.fail()
    def test_fine(self): pass
    def test_flaky(self): assert os.urandom(1)[0] % 2, "unlucky"
unittest.main()"""
    result = dl.run_command([sys.executable, "-S", "-c", source], 8, cwd=tmp_path)
    unlucky = [run.seed for run in result.failures if "Error: unlucky" in run.output]
    assert 0 < len(unlucky) < 8
    assert result.failed_tests == {"__main__.T.test_broken": list(range(8)), "__main__.T.test_flaky": unlucky}
    assert f"{len(unlucky)} of 8" in repr(result) and "T.test_fine" not in repr(result)
