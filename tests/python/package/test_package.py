"""Tests of the package's interface: lazy imports, completion, and the signatures of cluster options."""

import inspect
import pickle
import re
import rlcompleter
import subprocess
import sys
from importlib import import_module
from operator import attrgetter
from typing import get_type_hints

import pytest

import distlab as dl
from distlab.cluster.options import ClusterOptions
from support.paths import ROOT
from support.tiers import slow

FACADES = [it for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)]
SHARED = [it.name for it in inspect.signature(dl.Cluster).parameters.values() if it.kind is it.KEYWORD_ONLY]


def run(script):
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


# -- names ----------------------------------------------------------------------------------------------------

FIRST_MODULES = (
    "distlab._compat distlab._compat.migrations distlab._compat.migrations._steps distlab._compat.migrations.names "
    "distlab._keys distlab._support distlab._support._lazy"
)


@pytest.mark.thorough
def test_importing_costs_little():
    """Importing takes at most 50 ms of CPU time beyond numpy. The best of several runs is used, to filter out noise."""
    script = """
import numpy, sys, time
before = time.process_time()
import distlab as dl
print(time.process_time() - before, *(it for it in sys.modules if it.startswith("distlab")))"""
    costs, modules = zip(*(run(script).split(maxsplit=1) for _ in range(5)), strict=True)
    assert min(map(float, costs)) < 0.05
    assert sorted(modules[0].split()) == ["distlab", *FIRST_MODULES.split()]


@pytest.mark.thorough
def test_the_first_cluster_and_its_plot_import_no_other_area():
    script = "import sys, distlab as dl; dl.Raft(3).run_for('1s').plot(); print(*sys.modules)"
    loaded = set(run(script).split())
    others = ("experiments", "hashing", "mapreduce.job", "memory", "plot.sequences", "plot.systems", "traffic.reading")
    assert "distlab.plot.runs" in loaded and not loaded & {f"distlab.{name}" for name in others}


@pytest.mark.thorough
def test_dir_lists_the_names_on_the_first_page_of_the_reference_whatever_was_imported():
    script = "import distlab as dl; print(*dir(dl)); print(*dl.__all__); from distlab import *; print(*dir(dl))"
    before, public, after = ({it for it in line.split() if it[0] != "_"} for line in run(script).splitlines())
    page = (ROOT / "docs/reference.rst").read_text(encoding="utf-8")
    assert before == after == set(re.findall(r"``dl\.(\w+)``", page)) < public
    assert 70 <= len(before) <= 90


def test_completion_offers_every_cluster_class_that_has_traits_of_its_own():
    declared = {facade.__name__ for facade in FACADES if "_traits" in vars(facade)}
    offered = {
        match.removeprefix("dl.").rstrip("()") for match in rlcompleter.Completer({"dl": dl}).attr_matches("dl.")
    }
    assert {"System", "Raft", "Hosts"} <= declared
    assert declared - offered == {"AtomicCommit", "ClockCluster"}  # the bases of families, which run no protocol


@pytest.mark.parametrize("page", ["README.md", "notebooks/00_tour.ipynb", "docs/guide/exam-questions.md"])
def test_completion_offers_what_the_first_pages_call(page):
    called = set(re.findall(r"\bdl\.(\w+)[(.]", (ROOT / page).read_text(encoding="utf-8")))
    assert called and called - set(dir(dl)) == set()


@pytest.mark.thorough
def test_a_star_and_help_find_everything():
    scope = {}
    exec("from distlab import *", scope)
    assert set(dl.__all__) <= set(scope)
    assert "class Raft(" in run("import pydoc, distlab; print(pydoc.plain(pydoc.render_doc(distlab)))")


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("Raftt", "Raft"),
        ("GFS", "Gfs"),
        ("primary_backup", "PrimaryBackup"),
        ("Weibul", "Weibull"),
        ("HashRing", "hashing.HashRing"),
        ("MMU", "memory.Mmu"),
        ("VectorClock", "clocks.Vector"),
        ("ConsistentHashing", "hashing"),
        ("committed_index", "raft.committed_index"),
    ],
)
def test_an_unknown_name_suggests_the_right_one(typed, meant):
    with pytest.raises(AttributeError) as error:
        getattr(dl, typed)
    message = f"module 'distlab' has no attribute {typed!r}. Did you mean distlab.{meant}?"
    assert str(error.value) == str(pickle.loads(pickle.dumps(error.value))) == message
    assert error.value.name == typed and attrgetter(meant)(dl)


@pytest.mark.parametrize("name", ["a.b", "", "__wrapped__", "_repr_html_", "zzzzzz"])
def test_a_name_that_is_like_no_other_has_no_suggestion(name):
    with pytest.raises(AttributeError, match="'$"):
        getattr(dl, name)


def test_probes_import_nothing_and_suggestions_only_their_own_module():
    script = """
import sys, distlab as dl
def loaded(): print(*sorted(it for it in sys.modules if it.startswith("distlab.")))
assert not any(hasattr(dl, it) for it in ("__wrapped__", "_repr_html_", "getdoc", "GFS"))
loaded()
try: dl.HashRing
except AttributeError as error: str(error)
loaded()"""
    assert run(script).splitlines() == [FIRST_MODULES, f"{FIRST_MODULES} distlab._support._names"]


@pytest.mark.parametrize("jedi", [slow(True), False])
def test_notebooks_complete_only_the_common_names(jedi):
    script = f"""
import distlab as dl
from IPython.core.completer import provisionalcompleter
from IPython.core.interactiveshell import InteractiveShell
completer = InteractiveShell(user_ns={{"dl": dl}}).Completer
completer.use_jedi, completer.jedi_compute_type_timeout = {jedi}, 0
with provisionalcompleter():
    print(*(it.text.rpartition(".")[2] for it in completer.completions("dl.", 3)))"""
    assert {it for it in run(script).split() if it[0] != "_"} == {it for it in dir(dl) if it[0] != "_"}


@pytest.mark.parametrize(
    "text", ["dl.Raft(se", *map(slow, ["dl.Tran", "dl.Ntp(off", "dl.Cluster.of([], tr", "raft.run_u"])]
)
@pytest.mark.parametrize("jedi", [slow(True), False])
@pytest.mark.thorough
def test_notebooks_complete(text, jedi):
    """Runs in a separate process, like a notebook kernel, because jedi is confused by pytest's modules."""
    wanted = {
        "dl.Tran": "Transactions",
        "dl.Raft(se": "seed=",
        "dl.Ntp(off": "offsets=",
        "dl.Cluster.of([], tr": "trace=",
    }
    code = f"""if True:
        import distlab as dl
        from IPython.core.completer import provisionalcompleter
        from IPython.core.interactiveshell import InteractiveShell
        completer = InteractiveShell(user_ns={{"dl": dl, "raft": dl.Raft(3)}}).Completer
        completer.use_jedi = {jedi}
        with provisionalcompleter():
            print(*(it.text.lstrip(".") for it in completer.completions({text!r}, {len(text)})), sep="\\n")
    """
    ran = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=120, check=True)
    assert wanted.get(text, "run_until") in ran.stdout.splitlines()


# -- options --------------------------------------------------------------------------------------------------


def test_options_are_those_of_a_cluster():
    assert list(ClusterOptions.__annotations__) == SHARED
    names = vars(import_module("distlab.cluster.base"))
    hints = get_type_hints(dl.Cluster.__init__, names)
    assert get_type_hints(ClusterOptions) == {name: hints[name] for name in SHARED}


@pytest.mark.parametrize("facade", FACADES, ids=lambda it: it.__name__)
def test_a_cluster_class_lists_and_documents_every_option(facade):
    parameters = inspect.signature(facade).parameters
    assert set(SHARED) <= set(parameters)
    assert not [it for it in parameters.values() if it.kind is it.VAR_KEYWORD]
    if "Parameters\n" in inspect.getdoc(facade):
        sections = [re.split(r"\n\n(?=\S)", it)[0] for it in re.split("Parameters\n-+\n", inspect.getdoc(facade))[1:]]
        named = re.findall(r"^(\S.*?)(?: : .*)?$", "\n".join(sections), re.M)
        assert sorted(", ".join(named).split(", ")) == sorted(parameters)


@pytest.mark.parametrize("facade", FACADES, ids=lambda it: it.__name__)
def test_an_unknown_option_is_rejected_by_the_called_class(facade):
    given = [{}] if facade in (dl.AtomicCommit, dl.ClockCluster, dl.Cluster) else []
    given = [{"a": None}] if facade is dl.Hosts else given
    given = [{"db": dl.Raft(1)}] if facade is dl.System else given
    given = [sys.executable] if facade is dl.Processes else given
    with pytest.raises(
        TypeError, match=rf"^{facade.__name__}\(\) got an unexpected keyword argument 'sed': did you mean seed="
    ):
        facade(*given, sed=1)


def test_a_user_subclass_keeps_its_own_signature():
    class Small(dl.Raft):
        """Three servers."""

        def __init__(self, seed: int = 0, **options: object) -> None:
            super().__init__(3, seed=seed, **options)

    assert list(inspect.signature(Small).parameters) == ["seed", "options"]  # the use of **options is unknown
    assert Small(1).nodes == ["n0", "n1", "n2"]


# -- saved clusters load as their own class -------------------------------------------------------------------


@pytest.mark.thorough
def test_loading_imports_the_system_of_a_saved_cluster(tmp_path):
    for kind in (dl.Raft, dl.Transactions, dl.ThreePhaseCommit, dl.Berkeley, dl.Bank, dl.MutualExclusion):
        kind().save(tmp_path / f"{kind.__name__}.save")
    script = f"""
import distlab as dl
from pathlib import Path
for path in Path({str(tmp_path)!r}).iterdir():
    assert type(dl.load(path)).__name__ == path.stem, path"""
    run(script)


def test_a_user_subclass_does_not_capture_other_saved_clusters():
    class Mine(dl.Bank):
        """A bank."""

    assert type(dl.load(dl.Bank(seed=1).save())) is dl.Bank
    assert type(Mine.load_from(Mine().save())) is Mine


class RunRecord(dl.Node):
    """Writes the same data to its disk as a bank account does."""

    def on_start(self, cx):
        cx.write({"bank": {"balance": 5}})


def test_a_user_node_may_store_data_that_looks_builtin():
    cluster = dl.Cluster.of([RunRecord()]).run_for("1s")
    assert type(dl.load(cluster.save(), [RunRecord])) is dl.Cluster
