"""Finds the message of a failure in a program's output, and normalizes it so that like failures form a group."""

from __future__ import annotations

import re
import signal

MAX_LENGTH = 300
"""The number of characters of a line that count."""

_COLOR = re.compile(r"\x1b\[[0-9;]*m")
_GO_FAIL = re.compile(r"\s*--- FAIL: (\S+)")
_GO_LOG = re.compile(r"\s+\S+\.go:\d+: ")
_GO_ACCESS = re.compile(r"(?im)^(?:previous )?(?:atomic )?(?:read|write) at .*\n((?:  .*\n)+)")

JUNIT_FAILURE = r"^\d+\) ([\w$]+(?:\[.*\])?\([\w.$]+\))$|^ +MethodSource \[className = '(\S+)', methodName = '(\S+)'.*"
"""The line with which JUnit 4 or 5 names a failed test. The next line has the exception."""

_HINTS = (
    "DATA RACE",
    "FAIL",
    "ERROR",
    "rror",
    "panic",
    "Sanitizer",
    "Traceback",
    "Assert",
    "Exception",
    "throw",
    "not ok",
)
"""Every known format has one of these. Searching for them first keeps long logs cheap."""

_CRASHES = [
    r"^((?:panic|fatal error): .*?)(?: \[recovered.*)?$",  # Go
    r"^SUMMARY: (\w+Sanitizer: .*)",
]
_ERRORS = [
    r"^(?:FAILED|ERROR) (\S+\.py\b.*)",  # pytest without tracebacks
    r"thread '.*'(?: \(\d+\))? (panicked at .*?):?\n(.*)",  # Rust
    r": (\S+:\d+: .*Assertion .* failed)",  # C
    r"^terminate called after throwing an instance of '(.*)'(?:\n +what\(\): +(.*))?",  # C++
    r"^\[ RUN      \] (\S+)\n(?:(?!\[ ).*\n){0,40}?(\S+:\d+): Failure$",  # GoogleTest
    r'Exception in thread ".*?" (.*)',  # Java
    r"^ *(not ok) \d+ (?:- )?(?!.*(?i:# (?:todo|skip)))(.*)",  # TAP
    r"^ *([\w.]*(?:Error|Exception)(?: \[\w+\])?(?:: .*)?)\n(?:.*\n){0,40}?\s+at ",  # Node.js, Java
]
_NO_TESTS = {
    0: r"^testing: warning: no tests to run$|^test result: ok\. 0 passed; 0 failed; \d+ ignored; 0 m"
    r"|^Ran 0 tests in |^[#\u2139] tests 0$",
    5: r"^=* ?(?:no tests ran|\d+ deselected).* in \d|^NO TESTS RAN",
}
_SOME_TESTS = r"^test result: ok\. [1-9]|^Ran [1-9]\d* tests? in |(?<!no tests to run\n)^PASS$"

_VARIABLE = re.compile(
    r"""
      (?P<kept> \.(?:go|py|rs|c|cc|cpp|h|java|js):\d+ | \b[Tt]est\w+ | ^exit\ status\ \d+ )
    | /distlab-[0-9a-f]{12}[^\s'":]*
    | \b0x[0-9a-f]+ | \b[0-9a-f]{8}(?:-[0-9a-f]{4,12}){4} | \b(?=[a-f]*\d)[0-9a-f]{6,}\b
    | -?(?:\d+h)?(?:\d+m(?=\d))?\d+(?:\.\d+)?(?:e[-+]?\d+)?(?:\ ?(?:[nuµm]?s)\b)?
    """,
    re.VERBOSE,
)


def normalized(message: str) -> str:
    """Replace numbers, lists of them, addresses, times and temporary paths. Source lines and names of tests stay.

    Examples
    --------
    >>> normalized("Test3A: raft.go:17: log [4 5 6] at 0xc000012 after 1m2.5s")
    'Test3A: raft.go:17: log [N] at N after N'
    """
    return re.sub(r"N(?:[, ]+N\b)+", "N", _VARIABLE.sub(lambda match: match["kept"] or "N", message))


def ran_no_tests(output: str, status: int) -> bool:
    """Return whether a test runner of Go, Rust, Python or Node.js says that it has selected no test."""
    if status not in _NO_TESTS or not re.search(_NO_TESTS[status], output, re.MULTILINE):
        return False
    return not re.search(_SOME_TESTS, output, re.MULTILINE)


def is_port_in_use(message: str) -> bool:
    """Return whether a failure is that of binding a port."""
    return re.search(r"(?i)address (already )?in use|EADDRINUSE", message) is not None


def known_message(output: str) -> str:
    """Return the message of a failure in a known format, or an empty string."""
    if not any(hint in output for hint in _HINTS):
        return ""
    lines = plain_lines(output)
    text = "\n".join(lines) + "\n"
    message = _go_race(text) or _first(_CRASHES, text) or _go_test(lines) or _pytest(text) or _traceback(text)
    return message or _junit(text) or _first(_ERRORS, text)


def exit_message(output: str, status: int) -> str:
    """Describe a failure in an unknown format by its exit status and last line. A negative status is a signal."""
    if status < 0:
        ending = "killed by " + next((name.name for name in signal.Signals if name == -status), f"signal {-status}")
    else:
        ending = f"exit status {status}"
    last = plain_lines(output.rstrip())[-1].strip()
    return f"{ending}: {last}" if last and (status > 0 or status == -signal.SIGABRT) else ending


def plain_lines(output: str) -> list[str]:
    """Return the start of each line, without colors."""
    return [line[:MAX_LENGTH].rstrip() for line in _COLOR.sub("", output).split("\n")]


def _first(patterns: list[str], text: str) -> str:
    for pattern in patterns:
        if match := re.search(pattern, text, re.MULTILINE):
            return ": ".join(filter(None, match.groups()))
    return ""


def _go_race(text: str) -> str:
    """Name the source lines of the first race, in an order that does not depend on which access came first."""
    _, found, report = text.partition("WARNING: DATA RACE\n")
    if not found:
        return ""
    places: set[str] = set()
    for stack in _GO_ACCESS.findall(report.partition("==========")[0]):
        places.update(re.findall(r"(?m)^  (?!runtime\.|internal/)\S.*\n.*?([^/\s]+\.go:\d+)", stack)[:1])
    return f"DATA RACE at {' and '.join(sorted(places))}" if places else "DATA RACE"


def _go_test(lines: list[str]) -> str:
    """Return the first failed test with its last log line, which is that of ``t.Fatal`` if it was called."""
    start = next((index for index, line in enumerate(lines) if _GO_FAIL.match(line)), None)
    if start is None:
        return ""
    name, message = "", ""
    for line in lines[start:]:
        if failed := _GO_FAIL.match(line):
            if name and not failed[1].startswith(f"{name}/"):
                break
            name = failed[1]
        elif _GO_LOG.match(line):
            message = line
        elif not line.startswith(" "):
            break
    current = ""
    for line in lines[:start]:  # with -v, the log comes first
        if line.startswith("=== "):
            current = line.split()[-1]
        elif current == name and _GO_LOG.match(line):
            message = line
    return f"{name}: {message.strip()}" if message else f"{name} failed"


def _pytest(text: str) -> str:
    """Return the first failed test with its error, which pytest's own summary cuts off."""
    test = re.search(r"(?m)^(?:FAILED|ERROR) (\S+\.py\S*)", text)
    error = re.search(r"(?m)^E   +(.*)", text)
    return f"{test[1]}: {error[1]}" if test and error else ""


def _junit(text: str) -> str:
    """Return the first failed test with its exception."""
    if not (match := re.search(rf"(?m)(?:{JUNIT_FAILURE})\n(?: +=> )?(\w+\.[\w.$]+(?::.*)?)$", text)):
        return ""
    *name, exception = filter(None, match.groups())
    return f"{'.'.join(name)}: {exception}"


def _traceback(text: str) -> str:
    """Return the exception of the last Python traceback, with its innermost source line."""
    _, found, rest = text.rpartition("Traceback (most recent call last):\n")
    if rest.lstrip().startswith("|"):  # a member of an exception group
        rest = re.sub(r"(?m)^ +\| ", "", rest)
    if not found or not (error := re.search(r"(?m)^\S.*", rest)):
        return ""
    frames = re.findall(r'File "(?:.*/)?(.*)", line (\d+)', rest[: error.start()])
    return f"{':'.join(frames[-1])}: {error[0]}" if frames else error[0]
