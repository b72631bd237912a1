"""Data that version 0.8.0 has stored under names which have changed since. ``support.stored_values`` has written it."""

import copyreg
import json
import pickle
import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import distlab as dl
from distlab._compat.migrations import upgrade
from distlab.checkers import history
from support import stored_values
from support.paths import CASE_FILES
from support.scripts import run_script
from support.stored_values import Keeper, Patient, detectors

FILES = CASE_FILES / "saves" / "renamed"

pytestmark = pytest.mark.filterwarnings("ignore:.*started by distlab")


def assert_present(found):
    """Compare the attributes too: an old field would leave the present one at the default of its class."""
    assert found == detectors()
    assert [[*vars(detector).items()] for detector in found] == [[*vars(detector).items()] for detector in detectors()]


def test_pickled_detectors_have_their_present_names():
    *found, patient, nested, cls, coverage, cluster = pickle.loads((FILES / "values.pickle").read_bytes())
    assert_present(found)
    assert_present(nested.facts["detectors"])
    assert_present(cluster.node("n0").kept)
    assert patient == Patient("80ms", heartbeat="11ms")
    assert cls is dl.PerfectDetector
    assert type(coverage) is dict and coverage


def test_a_pickle_without_a_header_is_upgraded():
    class Plain:
        def __reduce__(self):
            return copyreg._reconstructor, (dl.Timeout, object, None), {"timeout": "80ms", "every": "11ms"}

    assert vars(pickle.loads(pickle.dumps(Plain()))) == {"timeout": "80ms", "heartbeat": "11ms"}


@pytest.mark.parametrize("is_saved_again", [False, True])
def test_detectors_in_nodes_and_messages_have_their_present_names(is_saved_again):
    classes = [Keeper, stored_values.Timeout]
    cluster = dl.load(FILES / "keepers.distlab", classes)
    cluster = dl.load(cluster.save(), classes) if is_saved_again else cluster
    node = cluster.run().node("n0")
    assert_present(node.kept)
    assert_present(node.received)
    assert node.own == stored_values.Timeout(every=3)


@pytest.mark.thorough
def test_a_new_process_finds_a_renamed_class_in_a_saved_cluster(tmp_path):
    script = f"""
        import distlab as dl
        class Keeper(dl.Node): ...
        from dataclasses import make_dataclass
        cluster = dl.load({str(FILES / "keepers.distlab")!r}, [Keeper, make_dataclass("Timeout", ["every"])])
        print(*cluster.node("n0").kept[:2])"""
    assert run_script(tmp_path, script) == "PerfectDetector(after='7ms') Timeout(timeout='80ms', heartbeat='11ms')\n"


def resumed(path, experiment, grid, **options):
    """Resume a sweep, and return it with the lines that it has added to its file."""
    before = path.read_bytes()
    with ThreadPoolExecutor(1) as pool:
        executor = None if hasattr(experiment, "of_seeds") else pool
        found = dl.sweep(experiment, grid, seeds=2, keep=path, executor=executor, **options)
    return found, path.read_bytes().removeprefix(before).splitlines()


@pytest.mark.parametrize("name", stored_values.sweeps())
def test_a_sweep_finds_all_rows_of_its_file(name, tmp_path):
    shutil.copy(FILES / f"{name}.jsonl", path := tmp_path / "runs.jsonl")
    found, added = resumed(path, *stored_values.sweeps()[name])
    assert (found.runs, added, found.errors) == (len(path.read_bytes().splitlines()) - 1, [], [])


def test_an_old_name_does_not_make_other_options_match(tmp_path):
    shutil.copy(FILES / "built-in-with-options.jsonl", path := tmp_path / "runs.jsonl")
    with pytest.raises(dl.ParameterError, match="adopt=True"):
        resumed(path, partial(dl.election_times, count=2, nodes=5), {"timeout": [("50ms", "90ms")]})
    shutil.copy(FILES / "built-in.jsonl", path)
    assert [json.loads(line)["at"] for line in resumed(path, dl.election_times, {"nodes": [5, 7]})[1]] == [
        {"nodes": 7}
    ] * 2


def test_an_edited_experiment_adopts_the_rows_under_their_old_keys(tmp_path):
    shutil.copy(FILES / "grid.jsonl", path := tmp_path / "runs.jsonl")
    experiment, grid = (lambda value, seed: -1), {"value": stored_values.values()}
    for options, lines in (({"adopt": True}, 1), ({}, 0)):
        found, added = resumed(path, experiment, grid, **options)
        assert (set(found["value_"].tolist()), len(added)) == ({0, 1}, lines)


def written(path, head, *rows):
    path.write_text("".join(json.dumps(line) + "\n" for line in ({"format": "distlab sweep 1", **head}, *rows)))
    return path


DESCRIBE = {
    key: json.loads((FILES / "grid.jsonl").read_text().splitlines()[0])[key] for key in ("experiment", "identity")
}


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (dl.PerfectDetector("7ms"), "Told(after='7ms')"),
        (dl.Timeout("80ms", heartbeat="11ms"), "Timeout(timeout='80ms', every='11ms')"),
        (dl.Phi(), "Phi(threshold=8.0, every=None, window=1000, least='100ms', pause=0.0, model='normal')"),
        (dl.Hazard, "<class 'distlab.cluster.faults.Hazard'>"),
        (dl.Raft, "<class 'distlab.systems.raft.Raft'>"),
    ],
)
def test_a_row_without_a_key_is_found_by_the_repr_that_its_value_had(value, text, tmp_path):
    rows = [{"at": {"value": text}, "seed": seed, "result": 77} for seed in range(2)]
    path = written(tmp_path / "runs.jsonl", {"distlab": "0.2.0", **DESCRIBE}, *rows)
    assert resumed(path, stored_values.describe, {"value": [value]})[0]["value_"].tolist() == [77, 77]


def test_a_built_in_experiment_is_not_known_by_its_text(tmp_path):
    head = {"distlab": "0.2.0", "experiment": "distlab.experiments.elections.election_times", "code": "of that version"}
    path = written(tmp_path / "runs.jsonl", head, {"at": {"servers": 3}, "seed": 0, "result": 77})
    assert resumed(path, dl.election_times, {"nodes": [3]})[0]["value"][0] == 77


def test_a_captured_module_keeps_its_row(tmp_path):
    rows = [{"key": "1d3059c41e91b76b73ec545c", "seed": seed, "result": 77} for seed in range(2)]
    path = written(tmp_path / "runs.jsonl", {"distlab": "0.8.0", **DESCRIBE}, *rows)
    assert resumed(path, stored_values.describe, {"value": [history]})[1] == []


def test_a_remark_on_the_steady_state_becomes_a_caveat(tmp_path):
    row = {"at": {"value": 1}, "result": {"p99": 2.0}}
    rows = [row | {"seed": 0, "caveat": "no steady state"}, row | {"seed": 1}]
    path = written(tmp_path / "runs.jsonl", {"distlab": "0.7.0", **DESCRIBE}, *rows)
    found, _ = resumed(path, stored_values.describe, {"value": [1]})
    assert found["caveats"].tolist() == ["no steady state", ""]
    assert [(caveat.kind, caveat.figures) for caveat in found.caveats] == [("no steady state", ("p99",))]


@pytest.mark.parametrize(
    ("version", "text", "collapsed"),
    [
        ("0.5.0", "2 runs: 1 of them (which ones was not recorded): no steady state", 0),
        ("0.7.0", "1 of 2 runs: no steady state", 1),
    ],
)
@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")
def test_a_pickled_sweep_keeps_its_remarks(version, text, collapsed):
    with ThreadPoolExecutor(1) as pool:
        parts = dl.sweep(stored_values.describe, {"value": [1]}, seeds=2, executor=pool)._parts()
    old = (
        {"_remarks": ("1 of 2 runs: no steady state",)} if version == "0.5.0" else {"_caveats": ["no steady state", ""]}
    )
    found = dl.Sweep._made_of(upgrade("Sweep", version, parts | old))
    assert text in repr(found)
    assert found.summary()["collapsed"].tolist() == [collapsed]
