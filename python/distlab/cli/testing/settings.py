"""The settings of ``distlab test``, which are checked before anything starts."""

from __future__ import annotations

import random
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import distlab as dl

from ..._support._process import cores
from ..._support._text_files import TextFile
from ...errors import ParameterError, ParameterTypeError
from ...extras.processes.workload import WORKLOADS, latency_distribution
from ...units import canonical
from .. import store
from ..terminal import shell_command
from . import flags

if TYPE_CHECKING:
    from .servers.options import ServerOptions

_DEFAULT_NODES = ("n1", "n2", "n3", "n4", "n5")
_MAX_NODES_FILE_BYTES = 1 << 20


class Settings:
    """A valid command line, with the defaults filled in.

    Attributes
    ----------
    given : dict
        The values of the given flags by keyword. All node names are in ``nodes``.
    command : list of str
        The program and its arguments, or the text of ``--server``.
    servers : ServerOptions or None
        The further options of a test with ``--server``.
    options : dict
        The keywords for ``Processes.workload``.
    seeds : range
        The seed of each test.
    jobs : int
        The number of tests that run at a time.
    """

    def __init__(self, words: Sequence[str]) -> None:
        given, arguments = flags.parse(words)
        _check_combination(given, arguments)
        nodes_flag = next((it for it in ("node_count", "nodes", "nodes_file") if it in given), "node")
        _merge_node_names(given)
        self.given = given
        self.command: list[str] = [given.get("bin") or given["server"], *arguments]
        self.workload: str = canonical(given.get("workload", "lin-kv"), WORKLOADS)
        self.clock: Literal["real", "virtual"] = given.get("clock", "virtual" if "server" in given else "real")
        self.store = Path(given.get("store", store.DEFAULT))
        self.options: dict[str, Any] = {"time_limit": 60.0}
        self.options |= {it.keyword: given[it.keyword] for it in flags.WORKLOAD if it.keyword in given}
        first, count = given.get("seed", random.SystemRandom().randrange(10**9)), given.get("test_count", 1)
        if count > (most := min(2**64 - first, sys.maxsize)):
            raise ParameterError("--test-count", count, f"at most {most} with the seed {first}")
        self.seeds = range(first, first + count)
        if self.clock == "real" and given.get("jobs", 1) > 1:
            raise ParameterError("--jobs", given["jobs"], "1 without --clock virtual")
        self.jobs: int = min(count, given.get("jobs", cores())) if self.clock == "virtual" else 1
        nodes = given.get("node_count") or given.get("nodes", list(_DEFAULT_NODES))
        self.servers: ServerOptions | None = None
        self._check(nodes, nodes_flag)
        self.nodes: list[str] = [f"n{i}" for i in range(nodes)] if isinstance(nodes, int) else nodes

    def _check(self, nodes: int | list[str], nodes_flag: str) -> None:
        """Raise the errors that ``Processes`` or ``Hosts`` would raise, with flags in place of their parameters."""
        from ...extras.processes.checking import (  # slow to import, and not needed for --help
            check_arguments,
            checked_nodes,
        )

        try:
            if "server" in self.given:
                from .servers.options import ServerOptions

                self.servers = ServerOptions(self.given, self.workload, self.options, checked_nodes(nodes), self.store)
            else:
                check_arguments(self.command, nodes, self.clock, self.workload, **self.options)
        except (ParameterError, ParameterTypeError) as error:
            keyword = error.parameter.partition("[")[0].rpartition(".")[2]
            renamed = {"command": "bin", "name": "workload", "until": "time_limit", "nodes": nodes_flag}
            if flag := flags.FLAGS.get(renamed.get(keyword, keyword)):
                error.parameter = flag.name
            raise

    def network(self) -> dl.Network:
        """Return the network with the given latency distribution."""
        mean = self.given.get("latency", 0 if self.servers is None else 1) / 1000
        return dl.Network(latency=latency_distribution(mean, self.given.get("latency_dist", "constant")))

    def repeat_command(self, seed: int, plan: Path | None = None) -> str:
        """Return the shell command that runs the one test with this seed, or a shrunk plan of it."""
        values = {key: value for key, value in self.given.items() if key not in ("test_count", "jobs", "seed")}
        if plan is not None:
            values.pop("shrink_limit", None)
            values["plan"] = plan
        return shell_command(["distlab", "test", *flags.unparse({**values, "seed": seed}, self.command[1:])])


def _check_combination(given: dict[str, Any], arguments: Sequence[str]) -> None:
    """Require one of ``--bin`` and ``--server``, and refuse the flags that only the other takes."""
    if "server" not in given:
        for flag in flags.SERVERS:
            if flag.keyword in given:
                raise ParameterError(flag.name, problem="applies only with --server")
        if "bin" not in given:
            problem = "name the program to test, as in: distlab test -w echo --bin ./node, or use --server and --client"
            raise ParameterError("--bin", problem=problem)
        return
    for keyword in flags.NOT_FOR_SERVERS:
        if keyword in given:
            raise ParameterError(flags.FLAGS[keyword].name, problem="does not apply with --server")
    if given.get("clock") == "real":
        raise ParameterError("--clock", "real", "virtual, the only clock of --server")
    if arguments:
        problem = f"{shell_command(arguments)} belongs to no flag: put each command line in quotes, as one word"
        raise ParameterError("--server", problem=problem)


def _merge_node_names(given: dict[str, Any]) -> None:
    """Replace the three flags that name nodes by ``nodes``, in Jepsen's order. ``node_count`` overrides them."""
    sources = {keyword: given.pop(keyword) for keyword in ("nodes_file", "nodes", "node") if keyword in given}
    if "node_count" in given:
        return
    for keyword, value in sources.items():
        names = _read_names(value, given.get("encoding")) if keyword == "nodes_file" else value
        if not names:
            raise ParameterError(flags.FLAGS[keyword].name, problem="expected at least one node name, found none")
        given.setdefault("nodes", []).extend(names)


def _read_names(path: str, encoding: str | None) -> list[str]:
    """Return the lines of a file, without blank lines and ``#`` comments."""
    try:
        text = TextFile(path, encoding, parameter="--nodes-file").read(_MAX_NODES_FILE_BYTES)
    except OSError as error:
        raise ParameterError("--nodes-file", problem=f"cannot read {path}: {error.strerror}") from None
    return [name for line in text.splitlines() if (name := re.split(r"(?:^|\s)#", line)[0].strip())]
