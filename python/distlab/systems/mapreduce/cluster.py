"""The class ``MapReduce``: a GFS cluster that runs jobs."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from functools import cache, lru_cache
from itertools import zip_longest
from typing import Any, Unpack

from ... import units
from ..._compat.migrations.jobs import guessed_text_of
from ..._core import Content
from ..._parallel._executors import checked
from ..._support._rules import Rules, needs, not_with, refused
from ...cluster import Traits
from ...cluster.contents import Generated
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.scenarios import Limit, MutantScenario
from ...cluster.faults.tolerance import CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.hardware import at_least, state
from ...cluster.network import Disk, Network
from ...cluster.replay.journal import journaled
from ...errors import ParameterError, ParameterTypeError
from ...mapreduce import Job
from ...mapreduce.inputs import FORMATS, File, check_input_size, given_pairs, splits_of
from ...mapreduce.job import partitions
from ...mapreduce.keys import with_plain_containers
from ...mapreduce.plan import Plan
from ...mapreduce.registry import keep_functions
from ...mapreduce.text import Text, text_of
from ...units import Bandwidth, Duration
from ..gfs.client import checked_path
from ..gfs.cluster import ADMINISTRATION, MAX_SERVERS, NO_RACK, Gfs, GfsOptions
from .fault_runs import check_jobs, plan_jobs
from .run import JobOp
from .words import WORDS

__all__ = ["MapReduce"]

MAX_CACHED_TEXT = 2**16
"""The encoded bytes of texts shorter than this are cached."""


@dataclass
class Submitted:
    """One submission of a job, with the results of its tasks. Forks of the cluster share this object.

    The journal records it in place of the job, so that a repetition of the run gets the same results.
    """

    definition: Job | Mapping[str, Any]  # the job, or its saved form until the job is needed
    seed: int  # for the attempts of nondeterministic functions
    data: Any = None  # the input: file paths, pairs, or the number of another job
    form: str | None = None
    plan: Plan | None = None  # in a loaded cluster, None until the results are needed
    planned_input: Any = None  # identifies the contents of the input for which the plan was computed
    read_text: Callable[..., Text] = text_of

    @property
    def job(self) -> Job:
        """The job. A saved one is rebuilt only now, because a cluster can be loaded and run without its functions."""
        if not isinstance(self.definition, Job):
            self.definition = Job._from_data(self.definition)
        return self.definition

    def _as_code(self, listed: Callable[..., str]) -> str:
        return self.job._as_code(listed)


_BOOKS = {f"/in/{number}": f"to be or not to be {number} " * 3 for number in range(14)}
_FAST_OPTIONS: Mapping[str, Any] = {
    "nodes": 6,
    "chunk_size": 64,
    "record_limit": 32,
    "block_size": 16,
    "lease": "3s",
    "timeout": "0.1s",
    "heartbeat": "0.2s",
    "launch": "50ms",
    "record": "10ms",
}


def _count_words(mr: MapReduce) -> None:
    """Submit a job with many short tasks."""
    mr.install(_BOOKS).submit(Job("word_count", reduces=4, backups=0.3), "/in/*", "/out")


@Rules(
    slow_speed=refused(needs("slow_disks")),
    disk=refused(not_with("disk_speed")),
    network=refused(not_with("backbone", "latency")),
)
class MapReduce(Gfs):
    """A cluster whose machines store the files of a Google File System, and run MapReduce jobs on them.

    The nodes are called ``master``, ``m0, m1, ...`` and ``coordinator``. All features of :class:`distlab.Gfs` are
    available too, including clients, files, racks and shadows.

    Parameters
    ----------
    nodes : int
        The number of machines. Each is a chunkserver and a worker.
    record : duration
        The CPU time of a map or reduce function per record.
    slow_disks : int, optional
        The number of machines with a slow disk (stragglers); none by default.
    slow_speed : float or str, optional
        The bandwidth of the slow disks, in bytes per second. Needs ``slow_disks``, and disks with a speed.
    seed, hardware
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    map_slots, reduce_slots : int
        The numbers of map tasks and of reduce tasks that a machine runs concurrently.
    launch : duration
        The time to launch a task.
    sort, write : float or str, optional
        The rates at which a reduce task sorts and writes its output, in bytes per second. None means no limit.
    startup : duration
        The time until all machines work on a new job. They join gradually, at an increasing rate.
    disk_speed, backbone : float or str, optional
        The bandwidth of each disk and the total bandwidth of the network, in bytes per second. With None, the ``disk``
        and ``network`` options apply.
    latency : duration, optional
        The latency of each message. With None, the ``network`` option applies.
    heartbeat : duration
        The heartbeat interval of the machines. A machine that misses 5 heartbeats counts as failed.
    checkpoint : duration, optional
        The interval between the coordinator's checkpoints. With None, a coordinator crash fails its jobs. That includes
        a submission that had not reached the disk, which with checkpoints is sent again. Jobs that had ended keep their
        results.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``MapReduce.mutants``.
    **options
        As for :class:`distlab.Gfs`.

    Examples
    --------
    >>> import distlab as dl
    >>> mr = dl.MapReduce(nodes=8, seed=3)
    >>> mr.install({"/books/a": "to be or not", "/books/b": "to be"})
    >>> job = mr.submit(dl.Job("word_count"), "/books/*", "/counts")
    >>> mr.run_until(job), job.output
    (True, [[('be', 2), ('not', 1), ('or', 1), ('to', 2)]])
    >>> mr.files
    ['/books/a', '/books/b', '/counts/part-00000']
    """

    mutants = ("keep_finished", "trust_the_dead", "count_again", "final_name", "count_pieces")
    _traits = Traits(
        protocol="map_reduce",
        hardware="lan",
        administration=(*ADMINISTRATION, "submit"),
        request_kinds=Gfs._traits.request_kinds,
        machine_parts=("disk", "disk work", "clock"),
        min_load_after_repair_ns=units.SECOND,
        breaking_point=Limit(("wipe",)),
        mutant_scenarios=dict.fromkeys(mutants, MutantScenario(_FAST_OPTIONS, begin=_count_words)),
        words=WORDS,
        rare_names="chunkservers damage locks promote regions replica stale_reads",
    )
    _within = ("map_reduce", "files")
    _prefix = "m"
    _others = ("coordinator",)
    _instant = ("set_up",)
    _kept = ("_setup", "_saved_jobs")
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"),
        heals="200s",
        idle=("lacking", "outstanding", "jobs"),
        load={"clients": 2, "rate": 5.0},
    )

    def __init__(
        self,
        nodes: int = 8,
        *,
        map_slots: int = 1,
        reduce_slots: int = 1,
        launch: Duration = "1s",
        record: Duration = "0.1ms",
        sort: Bandwidth | None = None,
        write: Bandwidth | None = None,
        startup: Duration = 0,
        disk_speed: Bandwidth | None = None,
        backbone: Bandwidth | None = None,
        latency: Duration | None = None,
        slow_disks: int | None = None,
        slow_speed: Bandwidth | None = None,
        heartbeat: Duration = at_least("1s"),
        checkpoint: Duration | None = None,
        mutant: str | None = None,
        **options: Unpack[GfsOptions],
    ) -> None:
        self._jobs: dict[int, Submitted] = {}
        self._saved_jobs: dict[int, Any] = {}  # the jobs as plain data, for saving
        count = units.count(nodes, "nodes", most=MAX_SERVERS)
        options.setdefault("replicas", min(3, count))

        def rate(value: Any, name: str) -> int | None:
            return None if value is None else int(units.bandwidth(value, name))

        self._setup: dict[str, Any] = {
            "coordinator": "coordinator",
            "first": "m0",
            "count": count,
            "slots": (
                units.count(map_slots, "map_slots", most=1_000),
                units.count(reduce_slots, "reduce_slots", most=1_000),
            ),
            "costs": {
                "startup": _fixed_duration(startup, "startup"),
                "launch": _fixed_duration(launch, "launch"),
                "record": _fixed_duration(record, "record"),
                "sort": rate(sort, "sort"),
                "write": rate(write, "write"),
            },
            "checkpoint": None if checkpoint is None else units.positive(checkpoint, "checkpoint"),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        speed, slow = rate(disk_speed, "disk_speed"), rate(slow_speed, "slow_speed")
        if speed is not None:
            state(options, Disk(speed=speed))
        if latency is not None or backbone is not None:
            state(options, Network(latency=latency, backbone=rate(backbone, "backbone")))
        if None not in (speed, latency, backbone) and options.get("hardware") is None:  # a whole model, such as OSDI04
            options["hardware"] = "ideal"
        speed = self._machine_of(options).disk.to_data().get("speed")
        slow_count = 0 if slow_disks is None else units.count(slow_disks, "slow_disks", least=0, most=count)
        if slow_count and (speed is None or slow is None):
            raise ParameterError("slow_disks", slow_disks, "given together with disk_speed and slow_speed")
        heartbeat = self._pace(options, count).fit(heartbeat, 4)
        self._setup["beat"] = units.positive(heartbeat, "heartbeat")
        if interface := self._machine_of(options).network.to_data().get("interface"):
            self._setup["beat_bytes"] = int(min(interface * units.seconds(self._setup["beat"]), 1e18))
        super().__init__(count, heartbeat=heartbeat, **options)
        factor = (speed or 1) / (slow or 1)
        for place in range(slow_count):
            self.disk_slow(self._servers[(2 * place + 1) * count // (2 * slow_count)], factor=factor)
        self._journal.calls.clear()

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        runs_tasks = node is None or node in self._servers
        return super()._configured_use(uses, node)._replace(times_its_work=runs_tasks)

    def _restore(self) -> None:
        super()._restore()
        self._jobs = {number: self._from_saved(saved) for number, saved in self._saved_jobs.items()}
        self._keep_code()

    def _from_saved(self, saved: Mapping[str, Any]) -> Submitted:
        """Return a submission from its saved form, without results."""
        read_text = guessed_text_of if saved.get("guesses_encoding") else text_of
        return Submitted(saved["job"], saved.get("seed", self.seed), saved["data"], saved["form"], read_text=read_text)

    def _keep_code(self) -> None:
        keep_functions(name for saved in self._saved_jobs.values() for name in saved["job"]["functions"])

    # -- fault runs -----------------------------------------------------------------------------------

    def _recovery_ns(self) -> int:
        costs = self._setup["costs"]
        tasks = 60 * (costs["launch"] + 10 * costs["record"])  # time for all jobs of a fault run on one machine
        return int(super()._recovery_ns() + tasks + 2 * costs["startup"])

    def _start_fault_workload(self, start: float, until: float) -> None:
        super()._start_fault_workload(start, until)
        plan_jobs(self, start, until)

    def _submit_planned(self, saved: Mapping[str, Any], spec: Any) -> None:
        """Submit a job of a fault-injection run. The call is not recorded, because replaying that run repeats it."""
        if self.up("coordinator"):
            number = self._world.call("coordinator", {"map_reduce": {"submit": spec}})
            # The jobs of one fault run are the same built-in word count, so they share their results.
            alike = (
                self._jobs[earlier]
                for earlier, other in self._saved_jobs.items()
                if other.get("planned") and other["data"] == saved["data"]
            )
            self._jobs = {**self._jobs, number: next(alike, self._from_saved(saved))}
            self._saved_jobs = {**self._saved_jobs, number: {**saved, "planned": True}}

    def _check_results(self) -> None:
        check_jobs(self)

    # -- nodes ----------------------------------------------------------------------------------------

    def _setup_call(self, call: Any) -> Any:
        return {"map_reduce": {"set_up": {"call": call}}}

    def _server_node(self, rack: int) -> Any:
        client = {"client": {"config": self._config, "rack": rack}}
        server = {"server": {"config": self._config}}
        return {"map_reduce": {"machine": {"config": self._setup, "server": server, "client": client}}}

    def _other_nodes(self) -> dict[str, Any]:
        racks = [self._rack(name) for name in self._servers]
        client = {"client": {"config": self._config, "rack": NO_RACK}}
        return {
            "coordinator": {"map_reduce": {"coordinator": {"config": self._setup, "racks": racks, "client": client}}}
        }

    @property
    def machines(self) -> list[str]:
        """The names of the machines."""
        return self.chunkservers

    # -- jobs -----------------------------------------------------------------------------------------

    @journaled
    def install(self, files: Mapping[str, Any]) -> MapReduce:
        """Preload files, given as bytes or text, onto the machines, in no simulated time. Returns the cluster."""
        if isinstance(files, Mapping):
            files = {
                path: _bytes_of(it, f"files[{path!r}]") if isinstance(it, str) else it for path, it in files.items()
            }
        super().install(files)
        return self

    def submit(
        self,
        job: Job,
        input: Any = None,  # noqa: A002
        output: str | None = None,
        *,
        after: JobOp | None = None,
        format: str | None = None,  # noqa: A002
        executor: Any = None,
    ) -> JobOp:
        """Submit a job. Its functions are called immediately, once per task; the cluster then simulates the tasks.

        Every submission calls the functions. Forks of the cluster share the results, and so does :meth:`again`. To run
        a job with many seeds or faults, submit it once and :meth:`fork` the cluster for each.

        Parameters
        ----------
        job : Job
            The job.
        input : str, list of str, list of pairs, or JobOp
            File paths, which may contain the wildcards ``*``, ``?`` and ``[ab]`` (these do not match the leading dot of
            a hidden name); or (key, value) pairs, with one map task for each; or another job, whose output is the
            input.
        output : str
            The directory for the output, which must not exist yet. It gets a file for each reduce task.
        after : JobOp, optional
            A job that must finish first. Without other input, its output is the input, and a single path argument is
            taken as ``output``. If its functions are nondeterministic, it must already be done.
        format : {"lines", "file", "pairs"}, optional
            Overrides the job's input format.
        executor : concurrent.futures.Executor, optional
            An executor that runs the map functions in parallel.

        Returns
        -------
        JobOp
            The job, which is pending: ``mr.run_until(job)``.

        Raises
        ------
        ParameterError
            If an input file is missing, the output exists, keys cannot be ordered, or the coordinator is down.
        Exception
            Any exception that a function raises, with a note that names the task and the record.

        Examples
        --------
        >>> import distlab as dl
        >>> mr = dl.MapReduce(nodes=4, seed=1).install({"/a": "x y x"})
        >>> counts = mr.submit(dl.Job("word_count"), "/a", "/counts")
        >>> turned = mr.submit(dl.Job(lambda word, count: [(count, word)]), "/turned", after=counts)
        >>> mr.run_until(turned), turned.output
        (True, [[(1, 'y'), (2, 'x')]])
        """
        if isinstance(job, Submitted):  # a repetition of the run, which gets a copy because its input may differ
            submitted: Submitted = replace(job)
        else:
            submitted = Submitted(units.instance(job, "job", Job), self.seed)
        # The executor is not recorded: it does not affect the run, and may have shut down before a repetition.
        options = {"input": input, "output": output, "after": after, "format": format}
        recorded = {name: given for name, given in options.items() if given is not None}
        with self._written("submit", (submitted,), recorded):
            if isinstance(input, JobOp) and after is None:
                input, after = None, input  # noqa: A001
            if after is not None:
                units.instance(after, "after", JobOp)
                if after.number not in self._saved_jobs or not self._shares_lineage(after._cluster):
                    raise ParameterError("after", after, "a job of this cluster")
                if output is None and isinstance(input, str):
                    input, output = None, input  # noqa: A001
            if not self.up("coordinator"):
                raise ParameterError("job", submitted.job, "", "expected a coordinator that is up, but it is down")
            form = None if format is None else units.choice(format, "format", FORMATS)
            if submitted.job.model is not None:
                for name, it in (("format", format), ("executor", executor)):
                    if it is not None:
                        raise ParameterError(name, it, "None for a job without data")
                return self._submit_model(submitted, input, output, after)
            checked(executor)
            folder = self._free_folder(output)
            data = self._output_of(after) if input is None and after is not None else self._resolve_input(input)
            if form not in (None, "pairs") and (isinstance(data, int) or not all(isinstance(it, str) for it in data)):
                raise ParameterError("format", format, '"pairs", if the input does not consist of files')
            submitted.data, submitted.form = data, form
            submitted.plan = self._computed(submitted, executor)
            return self._send_job(submitted, self._spec_with_output(submitted, folder, after))

    def _planned_job(self, job: Job, data: Any) -> Submitted:
        """Return a job with its input and the results of its tasks."""
        submitted = Submitted(job, self.seed, data)
        submitted.plan = self._computed(submitted, None)
        return submitted

    def _spec_with_output(self, submitted: Submitted, folder: str, after: JobOp | None) -> dict[str, Any]:
        """Return the description of a job that writes its output to ``folder``."""
        plan = submitted.plan
        assert plan is not None
        return {
            **self._spec_of(plan, submitted),
            "fails": plan.fails,
            "output": {"files": {"folder": folder, "contents": plan.contents}},
            "after": None if after is None else after.number,
        }

    def _output_of(self, after: JobOp) -> int:
        """Return the number of a job after checking that its output can be used as input."""
        before = self._jobs[after.number].job
        if before.model is not None:
            raise ParameterError("after", after, "a job with data, if there is no other input")
        if before.exact and JobOp(self, after.number).output is None:
            raise ParameterError("after", after, "a job that is done, if its functions are not deterministic")
        return after.number

    def _send_job(self, submitted: Submitted, spec: Any) -> JobOp:
        """Send a job to the coordinator, and record it."""
        saved, spec = self._as_data(submitted, spec)
        number = self.call("coordinator", {"map_reduce": {"submit": spec}}).number
        # Replace the dicts instead of modifying them, because forks share them.
        self._jobs = {**self._jobs, number: submitted}
        self._saved_jobs = {**self._saved_jobs, number: saved}
        return JobOp(self, number)

    @staticmethod
    def _as_data(submitted: Submitted, spec: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the saved form of a job, and its complete description for the coordinator."""
        job, folder = submitted.job, spec["output"].get("files", {}).get("folder")
        saved = {"job": job._to_data(), "data": submitted.data, "form": submitted.form, "folder": folder}
        if job.exact:
            saved["seed"] = submitted.seed  # a fork may have another seed when it is saved
        return saved, {"reduces": job.reduces, "backups": job.backups, "exact": job.exact, **spec}

    def _submit_model(self, submitted: Submitted, data: Any, output: Any, after: JobOp | None) -> JobOp:
        """Submit a job without data. Its input is pseudorandom bytes, and its output is discarded."""
        if data is not None or output is not None:
            raise ParameterError("input", data or output, "no files, for a job without data")
        assert submitted.job.model is not None
        count, size, piece, result, delays = submitted.job.model
        files, number = set(self.files), len(self._saved_jobs)
        while (path := f"/modelled-{number}") in files:
            number += 1
        self._check_size(count * size, -(-count * size // self._config["chunk_size"]), "job")
        self.install({path: Generated(count * size) if count else b""})
        spec = {
            "input": {"parts": {"path": path, "count": count, "bytes": size}},
            "pieces": {"even": piece},
            "output": {"bytes": result},
            "after": None if after is None else after.number,
            "delays": delays,
        }
        return self._send_job(submitted, spec)

    @property
    def jobs(self) -> list[JobOp]:
        """All jobs that were submitted, in order."""
        return [JobOp(self, number) for number in self._saved_jobs]

    def _check_default_workload(self) -> None:
        if not (self._saved_jobs or self._scheduled or self._swarm.is_in_fault_run):
            problem = (
                "a workload only reads and appends to files, and runs no job. Submit one first, as in "
                'install({"/in": text}).submit(dl.Job("word_count"), "/in", "/out"), or pass commands= for the files'
            )
            raise ParameterError("commands", None, "operations on files, or a cluster with a job", problem)

    def _plan_of(self, number: int) -> Plan:
        """Return the results of a job's tasks. A save lacks them, so a loaded cluster computes them again."""
        submitted = self._jobs[number]
        if submitted.plan is not None:
            return submitted.plan
        plan = self._computed(submitted, None)
        if submitted.job.exact:
            # These results cannot be verified, so they are kept from other forks, whose input files may differ.
            self._jobs = {**self._jobs, number: replace(submitted, plan=plan)}
            return plan
        made = self._world.op(number)["call"]["map_reduce"]["submit"]["output"]["files"]["contents"]
        sums = [[(it.digest, it.size) for it in contents] for contents in (made, plan.contents)]
        if sums[0] != sums[1]:
            allowed = "the functions and the input that it had when the cluster was saved"
            raise ParameterError("job", submitted.job, allowed, f"expected {allowed}: its output is different now")
        submitted.plan = plan
        return plan

    def _producer(self, path: str) -> Any:
        """Return the saved form of the last job whose output includes this path; None if there is none."""
        folder, _, name = path.rpartition("/")
        producers = (it for it in reversed(self._saved_jobs.values()) if it.get("folder") == folder)
        return next(producers, None) if name.startswith("part-") else None

    def _lacks_input(self, number: int) -> bool:
        """Return True if a job still has map tasks to run, and some chunk of its input has no replica that is up."""
        paths = self._saved_jobs[number]["data"]
        if not isinstance(paths, list) or not paths or not all(isinstance(it, str) for it in paths):
            return False
        if self.master is None or not self.up("coordinator") or not self.status("coordinator")["maps left"]:
            return False
        known = self._master_state({"names": {"names": dict.fromkeys(paths, True)}, "places": True})
        handles = (handle for it in known["names"]["names"].values() for handle in it["file"]["chunks"])
        places: list[list[str]] = known["places"]
        return any(handle >= len(places) or not any(map(self.up, places[handle])) for handle in handles)

    def _progress(self, number: int) -> Any:
        """Return the coordinator's statistics of an active job; None if they are not available."""
        if not self.up("coordinator"):
            return None
        parts = {"state": {"map_reduce": {"coordinator": {"state": {"jobs": True}}}}}
        state, _ = self._world.state("coordinator", parts)
        job_state = state["map_reduce"]["coordinator"]["state"]["jobs"].get(number)
        if job_state is None:
            return None
        return {"attempts": job_state["rows"], "read": job_state["read"], "moved": job_state["moved"][0]}

    def _work_done(self) -> tuple[dict[int, int], dict[Any, int]]:
        """Return the number of completed tasks of each active job, and the progress of each running attempt."""
        if not self.up("coordinator"):
            return {}, {}
        state, _ = self._world.state(
            "coordinator", {"state": {"map_reduce": {"coordinator": {"state": {"jobs": True}}}}}
        )
        jobs = state["map_reduce"]["coordinator"]["state"]["jobs"]
        attempts = {repr(own["attempt"]): own["progress"] for job in jobs.values() for own in job["live"].values()}
        return {number: sum(job["done"]) for number, job in jobs.items()}, attempts

    # -- input and output -----------------------------------------------------------------------------

    def _free_folder(self, output: Any) -> str:
        """Return the output path after checking that the directory can be created."""
        folder = checked_path(output, "output")
        parent = folder.rpartition("/")[0]
        names = self._master_state({"names": {"names": {folder: True, parent: True}}})["names"]["names"]
        if folder == "/" or folder in names:
            raise ParameterError("output", output, "the path of a directory that does not exist yet")
        if parent and names.get(parent) != "folder":
            raise ParameterError("output", output, f"a path in a directory that exists: {parent} does not")
        others = [number for number, it in self._saved_jobs.items() if it.get("folder") == folder]
        if any(JobOp(self, it).status == "pending" for it in others):
            raise ParameterError("output", output, "the path of a directory that no other job is going to make")
        return folder

    def _resolve_input(self, data: Any) -> Any:
        """Return the input as a list of file paths, with wildcards expanded, or as a list of pairs."""
        if data is None:
            raise ParameterError("input", data, "paths of files, pairs, or a job")
        patterns = [data] if isinstance(data, str) else units.listed(data, "input", "paths of files, pairs, or a job")
        if not patterns or not all(isinstance(it, str) for it in patterns):
            return [tuple(it) if isinstance(it, list) else it for it in map(with_plain_containers, patterns)]
        files, found = dict.fromkeys(self.files), dict[str, None]()
        for pattern in patterns:
            checked_path(pattern, "input")
            matches = [pattern] if pattern in files else [it for it in files if _matches(it, pattern)]
            if not matches:
                raise ParameterError("input", pattern, "the path of a file that exists, or of several")
            found |= dict.fromkeys(matches)
        for path in found:
            if (producer := self._producer(path)) is not None and not producer["job"]["options"]["deterministic"]:
                allowed = (
                    "the job itself, as after=job: its functions are not deterministic, and no file has its output"
                )
                raise ParameterError("input", path, allowed)
        return list(found)

    def _computed(self, submitted: Submitted, executor: Any) -> Plan:
        """Call a job's functions and return their results, unless this submission has results for the same input."""
        job, data = submitted.job, submitted.data
        given: Any
        output: list[list[Any]] = []
        if isinstance(data, int):
            before = self._plan_of(data)
            output = self._output_pairs(data)
            given = (before, repr(output) if self._jobs[data].job.exact else None)
        elif all(isinstance(it, str) for it in data):
            contents = self._contents(data)
            form = submitted.form or job.format or ("pairs" if all(map(self._producer, data)) else "lines")
            given = (
                form,
                self._config["chunk_size"],
                tuple((path, it.digest, it.size) for path, it in contents.items()),
            )
        else:
            given = repr(data)

        if submitted.plan is not None and submitted.planned_input == given:
            return submitted.plan
        submitted.planned_input = given
        if isinstance(data, int):
            splits = partitions(output)
        elif isinstance(given, str):
            splits = given_pairs(data)
        else:
            check_input_size(contents.values(), "input")
            files = [File(path, bytes(it)) for path, it in contents.items()]
            splits = splits_of(files, form, self._config["chunk_size"], job.encoding, submitted.read_text)
        return Plan(job, splits, executor, submitted.seed)

    def _output_pairs(self, number: int) -> list[list[Any]]:
        """Return the output of a job. With nondeterministic functions, this is the output of the winning attempts."""
        if self._jobs[number].job.exact:
            return JobOp(self, number).output or []
        return self._plan_of(number).output

    def _contents(self, paths: Sequence[str]) -> dict[str, Content]:
        """Return the contents of files, reading each chunk from its first replica."""
        known = self._master_state({"names": {"names": dict.fromkeys(paths, True)}, "places": True})
        replicas_on = cache(self._replicas_on)
        size, found = self._config["chunk_size"], dict[str, Content]()
        for path in paths:
            if path not in known["names"]["names"]:
                raise ParameterError("input", path, "a file that still exists")
            handles, whole = known["names"]["names"][path]["file"]["chunks"], Content()
            for place, handle in enumerate(handles):
                places = known["places"][handle] if handle < len(known["places"]) else []
                if not places:
                    raise ParameterError("input", path, "a file with at least one replica of every chunk")
                data = replicas_on(places[0])[handle]["data"]
                last = place == len(handles) - 1
                whole = whole + data if last else whole + data + Content.zeros(size - data.size)
            found[path] = whole
        return found

    def _spec_of(self, plan: Plan, submitted: Submitted) -> dict[str, Any]:
        """Return the locations and sizes of a job's input splits and map outputs, in the simulator's format."""
        if isinstance(submitted.data, int):
            return {"input": {"splits": self._parts_of(submitted.data)}, "pieces": {"table": plan.sizes}}
        if plan.known is None:
            sums = {it.path: Content(b"") for it in plan.splits if it.path is not None}
            sums = self._contents([path for path in sums if path is not None]) if sums else {}
            plan.known = [
                {
                    "path": it.path,
                    "offset": it.offset,
                    "bytes": it.size,
                    "records": len(it.records),
                    "sum": None if it.path is None else sums[it.path][it.offset : it.offset + it.size].digest,
                }
                for it in plan.splits
            ]
        return {"input": {"splits": plan.known}, "pieces": {"table": plan.sizes}}

    def _parts_of(self, number: int) -> list[dict[str, Any]]:
        """Return the output files of another job as input splits."""
        before, folder = (
            self._plan_of(number),
            self._world.op(number)["call"]["map_reduce"]["submit"]["output"]["files"]["folder"],
        )
        exact, output = self._jobs[number].job.exact, self._output_pairs(number)
        return [
            {
                "path": f"{folder}/part-{at:05}",
                "offset": 0,
                "bytes": max(len(it), 1),
                "records": len(output[at]),
                "sum": None if exact else it.digest,
            }
            for at, it in enumerate(before.contents)
        ]

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the map and reduce tasks of all jobs on each machine. ``job.plot()`` shows one job in more detail.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_map_reduce

        return draw(draw_map_reduce, self, ax, **options)


def _bytes_of(text: str, parameter: str) -> Content:
    """Encode a text. Short texts are cached, so that clusters with the same input share the bytes."""
    units.text(text, parameter)
    return _cached_bytes_of(text) if len(text) < MAX_CACHED_TEXT else Content(text.encode())


@lru_cache(maxsize=256)
def _cached_bytes_of(text: str) -> Content:
    return Content(text.encode())


def _fixed_duration(value: Any, parameter: str) -> int:
    """Return a fixed duration in nanoseconds. Raise an error for a range."""
    if isinstance(value, tuple | list):
        raise ParameterTypeError(parameter, value, "one duration, not a range")
    return units.span(value, parameter)["min"]


@lru_cache(maxsize=4_096)
def _matches(path: str, pattern: str) -> bool:
    """Return True if a path matches a pattern component by component, or is directly in the directory that it names."""
    names, parts = path.split("/"), pattern.split("/")
    if len(names) != len(parts) and (len(names) != len(parts) + 1 or set(parts[-1]) & set("*?[")):
        return False
    if any(it.startswith(".") and not part.startswith(".") for it, part in zip_longest(names, parts, fillvalue="")):
        return False  # a hidden name
    return all(it == part or fnmatchcase(it, part) for it, part in zip(names, parts, strict=False))
