"""Tests of the package's interface: lazy imports, completion, and the signatures of cluster options."""

import inspect
import re
import subprocess
import sys
from importlib import import_module
from typing import get_type_hints

import pytest

import distlab as dl
from distlab.cluster.options import ClusterOptions
from support.tiers import slow

FACADES = [it for name in dl.__all__ if isinstance(it := getattr(dl, name), type) and issubclass(it, dl.Cluster)]
SHARED = [it.name for it in inspect.signature(dl.Cluster).parameters.values() if it.kind is it.KEYWORD_ONLY]


def run(script):
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


# -- names ----------------------------------------------------------------------------------------------------


def test_importing_costs_little():
    """Importing takes at most 50 ms of CPU time beyond numpy. The best of several runs is used, to filter out noise."""
    script = """
import numpy, sys, time
before = time.process_time()
import distlab as dl
print(time.process_time() - before, *(it for it in sys.modules if it.startswith("distlab")))"""
    costs, modules = zip(*(run(script).split(maxsplit=1) for _ in range(5)), strict=True)
    assert min(map(float, costs)) < 0.05
    assert set(modules[0].split()) == {"distlab", "distlab._lazy", "distlab._moved"}


def test_everything_is_listed_before_it_is_imported():
    names, public, unknown = run(
        "import distlab as dl; print(*dir(dl)); print(*dl.__all__); print(hasattr(dl, 'Raftt'))"
    ).splitlines()
    assert set(public.split()) | {"checkers", "errors", "systems", "units"} <= set(names.split())
    assert unknown == "False"


def test_a_star_and_help_find_everything():
    scope = {}
    exec("from distlab import *", scope)
    assert set(dl.__all__) <= set(scope)
    assert "class Raft(" in run("import pydoc, distlab; print(pydoc.plain(pydoc.render_doc(distlab)))")


def test_a_name_that_is_misspelt_is_an_error_with_a_suggestion():
    with pytest.raises(AttributeError, match="module 'distlab' has no attribute 'Raftt'") as error:
        dl.Raftt  # noqa: B018
    assert (error.value.name, error.value.obj) == ("Raftt", dl)
    for name in ("a.b", "", "__wrapped__"):
        assert not hasattr(dl, name)


@pytest.mark.parametrize(
    "text", ["dl.Raft(se", *map(slow, ["dl.Tran", "dl.Ntp(off", "dl.Cluster.of([], tr", "raft.run_u"])]
)
@pytest.mark.parametrize("jedi", [slow(True), False])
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
        section = inspect.getdoc(facade).split("Parameters\n----------\n")[1].split("\n\n")[0]
        named = re.findall(r"^(\S.*?)(?: : .*)?$", section, re.M)
        assert sorted(", ".join(named).split(", ")) == sorted(parameters)


@pytest.mark.parametrize("facade", FACADES, ids=lambda it: it.__name__)
def test_an_unknown_option_is_rejected_by_the_called_class(facade):
    given = [{}] if facade in (dl.AtomicCommit, dl.ClockCluster, dl.Cluster) else []
    given = [{"a": None}] if facade is dl.Hosts else given
    given = [sys.executable] if facade is dl.Processes else given
    with pytest.raises(TypeError, match=rf"^{facade.__name__}\(\) got an unexpected keyword argument 'sed'$"):
        facade(*given, sed=1)


def test_a_user_subclass_keeps_its_own_signature():
    class Small(dl.Raft):
        """Three servers."""

        def __init__(self, seed: int = 0, **options: object) -> None:
            super().__init__(3, seed=seed, **options)

    assert list(inspect.signature(Small).parameters) == ["seed", "options"]  # the use of **options is unknown
    assert Small(1).nodes == ["n0", "n1", "n2"]


# -- saved clusters load as their own class -------------------------------------------------------------------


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
