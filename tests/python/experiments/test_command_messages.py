"""Tests the messages that are found in the output of failed commands, and their groups."""

import pytest

from distlab.extras.processes._commands.messages import normalized, ran_no_tests
from distlab.extras.processes._commands.output import Output

RACE = """WARNING: DATA RACE
Write at 0x00c0 by goroutine 8:
  runtime.mapassign()
      runtime/map.go:1 +0x0
  lab.put()
      lab/b.go:7 +0x3a

Previous read at 0x00c0 by goroutine 7:
  lab.get()
      lab/a.go:9 +0xa4
==================
--- FAIL: TestA (1.00s)
"""

MESSAGES = {
    RACE: "DATA RACE at a.go:9 and b.go:7",
    "--- FAIL: TestA (1s)\n    a.go:1: log\n    a.go:2: bad\n--- FAIL: TestB (1s)\n    a.go:3: x": "TestA: a.go:2: bad",
    "=== RUN   TestA/x\n    a.go:2: bad\n--- FAIL: TestA (1s)\n    --- FAIL: TestA/x (1s)": "TestA/x: a.go:2: bad",
    "--- FAIL: TestA (1s)\npanic: nil map [recovered]\n": "panic: nil map",
    'Traceback (most recent call last):\n  File "/x/a.py", line 3, in f\n    g()\nKeyError: 1\n': "a.py:3: KeyError: 1",
    "E   assert 1 == 3\n\x1b[31mFAILED\x1b[0m a.py::test_a - as...": "a.py::test_a: assert 1 == 3",
    "thread 'a' (82) panicked at r.rs:2:9:\nlost\nnote: run with": "panicked at r.rs:2:9: lost",
    "0 1 c: c.c:8: main: Assertion `n==6' failed.": "c.c:8: main: Assertion `n==6' failed",
    '..Exception in thread "main" java.lang.AssertionError: 5\n\tat J.main': "java.lang.AssertionError: 5",
    "TypeError: x is null\n    at n.js:2\n\nNode.js v20": "TypeError: x is null",
    "1) bare(A)\njava.lang.AssertionError\n\tat A.bare\nTests run: 4,  Failures: 1": "bare(A): java.lang.AssertionError",
    "    MethodSource [className = 'B', methodName = 'eq', types = '']\n    => o.Error: 1 of 2": "B.eq: o.Error: 1 of 2",
    "[ RUN      ] S.a\n[       OK ] S.a\n[ RUN      ] S.b\ng.cc:2: Failure\n[  FAILED  ] S.b (0 ms)": "S.b: g.cc:2",
    "not ok 1 - later # todo\nnot ok 2 - now": "not ok: now",
    "start\nno leader\n\n": "exit status 1: no leader",
    "": "exit status 1",
}


def test_the_message_of_each_format_is_found():
    for text, message in MESSAGES.items():
        output = Output()
        output.add(text)
        assert output.message(1) == message


def test_a_long_output_keeps_its_ends_and_the_message_between_them():
    output, filler = Output(), ("x" * 9999 + "\n") * 100
    for text in ("first\n", filler, "panic: lost\n", filler, filler, "last"):
        output.add(text)
    text = output.text()
    assert text.startswith("first") and text.endswith("last") and len(text) < 1_000_100 and "panic" not in text
    assert output.message(2) == "panic: lost"


@pytest.mark.parametrize(
    ("first", "second", "alike"),
    [
        ("n1 has [1 2] at 0xc0ffee after 1m2.5s", "n20 has [-3] at 0x12 after 40ms", True),
        ("no /tmp/distlab-0123456789ab/tmpxy", "no /tmp/distlab-ba9876543210/tmpz", True),
        ("Test3A failed", "Test4A failed", False),
        ("a.go:1: bad", "a.go:2: bad", False),
        ("exit status 1", "exit status 2", False),
    ],
)
def test_messages_are_alike_if_only_their_data_differ(first, second, alike):
    assert (normalized(first) == normalized(second)) == alike


def test_a_runner_without_tests_is_recognized_unless_another_had_some():
    go, rust = (
        "testing: warning: no tests to run\nPASS\n",
        "test result: ok. {} passed; 0 failed; 0 ignored; 0 measured\n",
    )
    assert ran_no_tests(go, 0) and ran_no_tests(rust.format(0), 0) and ran_no_tests("3 deselected in 0.01s", 5)
    assert not ran_no_tests(go + "PASS\n", 0) and not ran_no_tests(rust.format(0) + rust.format(2), 0)
    assert not ran_no_tests(go, 1)
