"""The keeper: a process that runs one child for its owner, and ensures that the child does not outlive the owner.

The owner controls it by lines on standard input and output, so it also works through a command such as ``ssh``. The
client is ``src/extras/live/keeper/``. Words are separated by one space, and byte strings are hexadecimal.

Commands:

- ``start STREAMS FOLDER LOG PROGRAM ARGUMENT...`` starts the child, once. ``STREAMS`` is ``relay``, or ``IN,OUT``: two
  inherited descriptors that become the child's standard input and output. An empty ``PROGRAM`` is this interpreter.
- ``input BYTES`` writes to the standard input of a relayed child.
- ``signal NAME`` signals the child and its descendants.

Reports: ``started PID``, ``output BYTES``, ``stopped``, and finally ``exited STATUS``, ``killed SIGNAL`` or
``failed TEXT``. The final report is sent after all processes have been reaped.

The keeper kills the child and its descendants when the child ends, when standard input ends, when it receives a
terminating signal, or when the owner, whose process id is the optional argument, is no longer its parent. On Linux this
includes descendants that have left the child's process group.

Every node waits for this script to start, so it imports little, and only from the standard library.
"""

import errno
import os
import select
import sys
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    import signal
else:
    import _signal as signal  # `signal` imports `enum`, which takes as long as the interpreter's start

_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_CHUNK_BYTES = 1 << 16
# A fork of the owner keeps standard input open, so the parent's id is polled as well.
_POLL_SECONDS = 0.2
# The limit for processes that cannot be killed, such as those of another user.
_KILL_SECONDS = 3.0


def _prctl(option: int, value: int) -> None:
    """Set an attribute of this process, if the system is Linux and this Python has ``ctypes``."""
    if sys.platform == "linux":
        try:
            import ctypes

            ctypes.CDLL(None).prctl(option, *map(ctypes.c_ulong, (value, 0, 0, 0)))
        except (ImportError, OSError):
            return


def _numbered_entries(folder: str) -> list[int]:
    """Return the numeric names in a folder, which need not exist."""
    return [int(name) for name in os.listdir(folder) if name.isdigit()] if os.path.isdir(folder) else []


def _descendant_groups() -> set[int]:
    """Return the process groups of all descendants, or none on a system without ``/proc``."""
    children: dict[int, list[tuple[int, int]]] = {}
    for pid in _numbered_entries("/proc"):
        try:
            with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:
                parent, group = map(int, file.read().rpartition(b")")[2].split()[1:3])
        except (OSError, ValueError):  # the process has ended
            continue
        children.setdefault(parent, []).append((pid, group))
    found = children.pop(os.getpid(), [])
    for pid, _ in found:
        found.extend(children.pop(pid, []))
    # The child has its own session, so these groups contain only descendants.
    return {group for _, group in found if group > 1} - {os.getpgrp()}


def _signal_groups(groups: set[int], number: int) -> None:
    for group in groups:
        try:
            os.killpg(group, number)
        except (ProcessLookupError, PermissionError):  # macOS reports the latter for a group of zombies
            continue


def _close_inherited(keep: tuple[int, ...]) -> None:
    """Close the descriptors that the owner has leaked, such as the pipes of a node that started at the same time."""
    for descriptor in _numbered_entries("/dev/fd"):
        if descriptor > 2 and descriptor not in keep:
            os.closerange(descriptor, descriptor + 1)  # no error for the descriptor of the listing itself


def _execute(keeper: int, streams: tuple[int, int], folder: bytes, log: bytes, command: list[bytes]) -> None:
    """Replace the forked process with the program."""
    os.setsid()
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != keeper:
        return
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and programs would inherit that
        signal.signal(number, signal.SIG_DFL)
    for target, source in enumerate((*streams, os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o666))):
        os.dup2(source, target)
        os.close(source)
    os.chdir(folder)
    os.environ["PWD"] = os.getcwd()
    os.execve(command[0], command, os.environb)


def _explain(error: Exception, program: bytes) -> str:
    """Describe why a program could not be started."""
    if not isinstance(error, OSError) or error.filename is None:
        return str(error)
    text = f"{os.fsdecode(error.filename)}: {error.strerror}"
    if error.errno == errno.ENOEXEC:
        return f"{text} (it is built for another system, or it is a script without a #! line)"
    if error.errno == errno.ENOENT and error.filename == program and os.path.exists(program):
        return f"{text} (the file exists, but its interpreter does not; check its #! line)"
    return text


class _Keeper:
    """The event loop. It never blocks on a stream, so that it always notices the end of the owner."""

    def __init__(self, owner: int | None) -> None:
        self.owner = owner
        self.child: int | None = None
        self.final_report: str | None = None
        self.finished = False
        self.commands = bytearray()
        self.unwritten = {1: bytearray()}  # by descriptor
        self.child_input: int | None = None
        self.child_output: int | None = None
        self.wakeup = os.pipe()

    def run(self) -> None:
        """Serve the owner until it or the child has ended."""
        for descriptor in (1, self.wakeup[1]):
            os.set_blocking(descriptor, False)
        signal.set_wakeup_fd(self.wakeup[1], warn_on_full_buffer=False)
        for number in (signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
            signal.signal(number, lambda *_: None)
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        _prctl(_PR_SET_CHILD_SUBREAPER, 1)
        try:
            while not self.finished and self.final_report is None:
                self.poll()
        finally:
            self.kill_all()
        while self.child_output is not None and select.select([self.child_output], [], [], 0)[0]:
            self.relay(self.child_output)
        if self.final_report is not None:
            self.report(self.final_report)
        while self.unwritten[1] and not self.finished:
            self.poll()

    def poll(self) -> None:
        sources = [0, self.wakeup[0]]
        if self.child_output is not None and not self.unwritten[1]:
            sources.append(self.child_output)
        sinks = [descriptor for descriptor, data in self.unwritten.items() if data]
        readable, writable, _ = select.select(sources, sinks, [], _POLL_SECONDS)
        for descriptor in writable:
            self.write(descriptor, b"")
        for descriptor in readable:
            if descriptor == 0:
                self.read_commands()
            elif descriptor == self.child_output:
                self.relay(descriptor)
            else:
                self.finished |= any(number != signal.SIGCHLD for number in os.read(descriptor, _CHUNK_BYTES))
                self.reap()
        self.finished |= self.owner not in (None, os.getppid())

    def write(self, descriptor: int, data: bytes) -> None:
        queue = self.unwritten[descriptor]
        queue += data
        try:
            del queue[: os.write(descriptor, queue)]
        except BlockingIOError:
            pass
        except OSError:
            queue.clear()
            self.finished |= descriptor == 1

    def report(self, line: str) -> None:
        self.write(1, f"{line}\n".encode())

    def relay(self, descriptor: int) -> None:
        if data := os.read(descriptor, _CHUNK_BYTES):
            self.report(f"output {data.hex()}")
        else:
            self.child_output = None

    def read_commands(self) -> None:
        try:
            data = os.read(0, _CHUNK_BYTES)
        except ConnectionError:
            data = b""
        self.finished |= not data
        self.commands += data
        if b"\n" in data:
            *lines, self.commands = self.commands.split(b"\n")
            for line in lines:
                if self.final_report is None:
                    self.handle(line.decode().split(" "))

    def handle(self, words: list[str]) -> None:
        match words:
            case ["start", streams, *strings] if self.child is None:
                folder, log, *command = map(bytes.fromhex, strings)
                command[0] = command[0] or os.fsencode(sys.executable)
                self.start(self.open_streams(streams), folder, log, command)
            case ["input", data] if self.child_input is not None:
                self.write(self.child_input, bytes.fromhex(data))
            case ["signal", name] if self.child is not None:
                _signal_groups({self.child}, getattr(signal, name))
                _signal_groups(_descendant_groups() - {self.child}, getattr(signal, name))
            case _:
                raise ValueError(f"the keeper received an unexpected command: {words[0]!r}")

    def open_streams(self, streams: str) -> tuple[int, int]:
        """Return the descriptors for the child's standard input and output."""
        if streams != "relay":
            reader, writer = map(int, streams.split(","))
            _close_inherited((*self.wakeup, reader, writer))
            return reader, writer
        _close_inherited(self.wakeup)
        reader, self.child_input = os.pipe()
        self.child_output, writer = os.pipe()
        os.set_blocking(self.child_input, False)
        self.unwritten[self.child_input] = bytearray()
        return reader, writer

    def start(self, streams: tuple[int, int], folder: bytes, log: bytes, command: list[bytes]) -> None:
        keeper = os.getpid()
        error_reader, error_writer = os.pipe()  # a successful exec closes it
        self.child = os.fork()
        if self.child == 0:
            try:
                _execute(keeper, streams, folder, log, command)
            except (OSError, ValueError) as error:
                os.write(error_writer, _explain(error, command[0]).encode(errors="replace"))
            finally:
                os._exit(127)
        for descriptor in (*streams, error_writer):
            os.close(descriptor)
        if problem := os.read(error_reader, _CHUNK_BYTES):
            self.final_report = f"failed {problem.hex()}"
        else:
            self.report(f"started {self.child}")
        os.close(error_reader)

    def reap(self) -> bool:
        """Reap the child and adopted orphans if they have ended, and return whether any process remains."""
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG | os.WUNTRACED)
            except ChildProcessError:
                return False
            if pid == 0:
                return True
            if pid != self.child or self.final_report is not None:
                continue
            if os.WIFSTOPPED(status):
                self.report("stopped")
            else:
                code = os.waitstatus_to_exitcode(status)
                self.final_report = f"exited {code}" if code >= 0 else f"killed {-code}"

    def kill_all(self) -> None:
        if self.child is None:
            return
        _signal_groups({self.child}, signal.SIGKILL)
        deadline = time.monotonic() + _KILL_SECONDS
        while self.reap() and time.monotonic() < deadline:
            if select.select([self.wakeup[0]], [], [], 0.01)[0]:
                os.read(self.wakeup[0], _CHUNK_BYTES)
            if self.reap():  # usually false, which saves the search
                _signal_groups(_descendant_groups(), signal.SIGKILL)


if __name__ == "__main__":
    _Keeper(int(sys.argv[1]) if len(sys.argv) > 1 else None).run()
    os._exit(0)  # the owner is waiting, and there is nothing to finalize
