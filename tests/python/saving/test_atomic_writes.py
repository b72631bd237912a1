"""A file is replaced only when its new content is complete."""

import ast
import os
import re
import stat
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

import pytest

import distlab as dl
from distlab import notebooks
from distlab._compat import _saved
from support.paths import ROOT
from support.platforms import about
from support.system import disk_full_at

PACKAGE = Path(dl.__file__).parent
SOURCES = ROOT / "src"


@cache
def raft():
    cluster = dl.Raft(3, seed=1, trace="full")
    cluster.workload(2, rate=50, until="0.4s")
    return cluster.run(until="0.5s")


def pages():
    return dl.memory.generators.uniform(500, pages=2**30)


WRITERS = {
    "history.jsonl": lambda path: raft().history.to_jsonl(path),
    "history.edn": lambda path: raft().history.to_edn(path),
    "trace.jsonl": lambda path: raft().trace.to_jsonl(path),
    "shiviz.log": lambda path: raft().trace.to_shiviz(path),
    "perfetto.json": lambda path: raft().trace.to_perfetto(path),
    "spacetime.html": lambda path: dl.spacetime(raft()).to_html(path),
    "cluster.save": lambda path: raft().save(path),
    "plan.json": lambda path: dl.Raft(3).nemesis("crash", until="9s").save(path),
    "goroutines.save": lambda path: dl.Goroutines("func main() {}").save(path),
    "lackey.txt": lambda path: dl.memory.MemoryTrace(pages()).save(path),
    "lackey.gz": lambda path: dl.memory.MemoryTrace(pages()).save(path),
    "requests.zst": lambda path: dl.memory.RequestTrace(pages()).save(path),
}


@pytest.mark.parametrize("name", WRITERS)
def test_a_full_disk_leaves_the_earlier_file(name, tmp_path):
    path = tmp_path / name
    WRITERS[name](path)
    earlier = path.read_bytes()
    with pytest.raises(OSError, match=re.escape(name)), disk_full_at(len(earlier) // 2):
        WRITERS[name](path)
    assert path.read_bytes() == earlier
    assert list(tmp_path.iterdir()) == [path]


def test_a_full_disk_leaves_a_changed_notebook(tmp_path):
    notebooks.copy(tmp_path)
    mine, files = min(tmp_path.glob("*.ipynb")), set(tmp_path.rglob("*"))
    mine.write_text("mine")
    with pytest.raises(OSError, match=mine.name), disk_full_at(100):
        notebooks.copy(tmp_path, force=True)
    assert mine.read_text() == "mine" and set(tmp_path.rglob("*")) == files


def test_ctrl_c_leaves_the_earlier_file(tmp_path):
    def interrupted(path):
        with _saved.replacing(path) as draft:
            draft.write_text("half")
            raise KeyboardInterrupt

    (tmp_path / "a").write_text("earlier")
    with pytest.raises(KeyboardInterrupt):
        interrupted(tmp_path / "a")
    assert [it.read_text() for it in tmp_path.iterdir()] == ["earlier"]


@pytest.mark.parametrize("name", ["history.jsonl", "lackey.txt"])
@about("os.mkfifo")  # modes and paths of pipes are those of POSIX
def test_links_permissions_and_pipes_are_kept(name, tmp_path):
    target, link = tmp_path / "target", tmp_path / "link"
    target.touch(0o600)
    link.symlink_to(target)
    WRITERS[name](link)
    assert link.is_symlink()
    assert stat.S_IMODE(target.stat().st_mode) == 0o600
    read, write = os.pipe()
    WRITERS[name](f"/dev/fd/{write}")
    os.close(write)
    with open(read, "rb") as pipe:
        assert pipe.read() == target.read_bytes()


def square(seed):
    return seed * seed


def kept_sweep(path):
    with ThreadPoolExecutor(1) as pool:
        return dl.sweep(square, seeds=20, keep=path, executor=pool)["value"].tolist()


@pytest.mark.parametrize("size", [0, 30, 400])
def test_a_sweep_resumes_after_a_full_disk(size, tmp_path):
    with pytest.raises(OSError, match="too large"), disk_full_at(size):
        kept_sweep(tmp_path / "runs")
    assert kept_sweep(tmp_path / "runs") == [it * it for it in range(20)]


@pytest.mark.parametrize("text", ['{"for', '{"format": "distlab sweep 1", "dis'])
def test_a_sweep_whose_first_line_was_cut_short_starts_again(text, tmp_path):
    (tmp_path / "runs").write_text(text)
    assert len(kept_sweep(tmp_path / "runs")) == 20


def test_a_sweep_does_not_overwrite_another_file_of_one_line(tmp_path):
    (tmp_path / "notes").write_text("my notes")
    with pytest.raises(dl.SaveFileError):
        kept_sweep(tmp_path / "notes")
    assert (tmp_path / "notes").read_text() == "my notes"


# --- no writer bypasses `replacing` -------------------------------------------------------------------------

WRITING = re.compile(
    r"\.(write_text|write_bytes|savefig|tofile|to_csv|to_parquet|write_csv|write_parquet|write_table|truncate)$"
    r"|^shutil\.(copy\w*|move)$|^(copyfile|copy2)$|^np\.save\w*$|^os\.open$|^_core\.\w+_save$"
)

DIRECT = {
    ("extras/hosts/files/prepared_disks.py", "open"): "fills a new folder",
    ("extras/hosts/files/prepared_disks.py", "new.truncate"): "likewise",
    ("extras/hosts/files/prepared_disks.py", "shutil.copyfile"): "likewise",
    ("_support/_keeper.py", "os.open"): "appends to the log of a process",
    ("course/assignments/worker.py", "os.fdopen"): "the pipe to the grader",
    ("course/assignments/worker.py", "os.open"): "the null device",
    ("cli/terminal.py", "open"): "the null device",
    ("extras/live/folder.py", "os.open"): "locks the folder",
    ("cli/scores.py", "os.open"): "likewise",
    ("extras/hosts/files/working_copy.py", "shutil.copy2"): "fills a host's disk",
    ("extras/processes/go_build/overlay.py", "(out / file).write_text"): "a temporary input of the compiler",
    ("extras/processes/go_build/targets.py", "(out / 'overlay.json').write_text"): "likewise",
    (
        "extras/processes/go_build/nested.py",
        "script.with_name('built.json').write_text",
    ): "a temporary file of one search",
    ("extras/processes/_commands/supervisor.py", "(self._shared / 'changers').open"): "likewise",
    ("extras/processes/_commands/causes/go_switches.py", "self._path.open"): "a temporary file that a Go program maps",
    ("extras/processes/_commands/causes/go_switches.py", "file.truncate"): "likewise",
    ("extras/processes/_commands/claims.py", "old.open"): "appends what a program has appended",
    ("extras/processes/_commands/claims.py", "shutil.copyfileobj"): "likewise",
    ("extras/processes/_commands/folders.py", "path.open"): "a lock file",
    ("extras/processes/_commands/ledger.py", "(self.folder / waiter).write_text"): "likewise",
    ("extras/processes/_commands/ledger.py", "file.write_text"): "under a lock, and readers drop a partial entry",
    ("extras/processes/log_index.py", "os.open"): "reads the size of a log",
    ("_compat/_saved.py", "draft.open"): "syncs the draft",
    ("plot/_failure_sequence.py", "style.figure_of(ax).savefig"): "writes into memory",
    ("experiments/sweeps/_checkpoint.py", "self._path.open"): "appends the rows of a sweep",
    ("experiments/sweeps/_checkpoint.py", "file.truncate"): "removes an incomplete last row",
    ("experiments/sweeps/_checkpoint.py", "os.open"): "syncs the folder",
    ("_parallel/_progress.py", "open"): "the null device",
    ("_parallel/_workers.py", "os.fdopen"): "a pipe",
    ("_parallel/_workers.py", "os.open"): "the null device",
    ("extras/hosts/files/initial_files.py", "open"): "fills the new temporary disk of a host",
    ("extras/hosts/patches/filesystem/files.py", "os.open"): "opens such a file for its program",
    ("extras/hosts/patches/filesystem/windows_calls.py", "shutil.copyfile"): "copies such a file for its program",
    ("extras/hosts/patches/filesystem/windows_calls.py", "shutil.copystat"): "likewise",
    ("extras/hosts/commands/mounts.py", "open"): "writes the temporary system files of a host, such as its /etc/hosts",
    ("checkers/verdict.py", "figure.savefig"): "to memory",
    ("widgets/_picture.py", "figure.savefig"): "to memory",
    ("course/practice/sheets.py", "figure.savefig"): "to memory",
}


def direct_writes(node):
    """Yield the calls that write a file outside of a `with replacing(...)` block."""
    if isinstance(node, ast.With) and any(ast.unparse(it).startswith("replacing(") for it in node.items):
        return
    if isinstance(node, ast.Call):
        name = ast.unparse(node.func)
        given = [*node.args, *(it.value for it in node.keywords if it.arg == "mode")]
        modes = [it.value for it in given if isinstance(it, ast.Constant) and isinstance(it.value, str)]
        opens = name.endswith("open") and any(re.fullmatch(r"[rbt]*[wax+][bt+]*", it) for it in modes)
        if opens or WRITING.search(name):
            yield name
    for child in ast.iter_child_nodes(node):
        yield from direct_writes(child)


@pytest.mark.thorough
def test_every_python_writer_replaces_its_file_atomically():
    found = {
        (path.relative_to(PACKAGE).as_posix(), name)
        for path in PACKAGE.rglob("*.py")
        for name in direct_writes(ast.parse(path.read_text(encoding="utf-8")))
    }
    assert found == set(DIRECT), "write files with write_whole, written or replacing of distlab._compat._saved"


def test_rust_writes_only_to_drafts_and_to_the_files_of_processes():
    writing = re.compile(r"File::(create|options)|OpenOptions|\bfs::(write|copy)\b|Sink::(create|in_place)")
    code = {path: path.read_text(encoding="utf-8").split("#[cfg(test)]")[0] for path in SOURCES.rglob("*.rs")}
    found = {path.relative_to(SOURCES).as_posix() for path, text in code.items() if writing.search(text)}
    drafts = {"memory/reference/stream.rs", "py/tools/memory/reference.rs", "extras/live/cluster/owner/boots.rs"}
    logs = {
        "extras/live/cluster/node/mod.rs",
        "extras/live/router/network.rs",
        "extras/live/storage/log.rs",
        "extras/tracer/start.rs",
    }
    of_commands = {"extras/tracer/host/shared_memory.rs", "extras/disk/crash.rs", "extras/disk/real.rs"}
    of_commands |= {
        "extras/tracer/switches/trampolines.rs",
        "extras/tracer/kernel/timers.rs",
        "extras/tracer/kernel/proc.rs",
    }  # via /proc
    assert {it for it in found if "/tests" not in it} == drafts | logs | of_commands
