"""A grid can be given as keywords, and an experiment needs no seed."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import distlab as dl
from support import sweeps


def swept(experiment, *arguments, **options):
    with ThreadPoolExecutor(1) as executor:
        return dl.sweep(experiment, *arguments, executor=executor, **options)


def test_keywords_follow_the_parameters_of_the_grid():
    found = swept(lambda a, b, seed: 10 * a + b, {"b": [1, 2]}, a=range(2))
    assert found.grid == {"b": [1, 2], "a": [0, 1]} and found["value"].tolist() == [1, 11, 2, 12]
    assert swept(lambda **options: options["n"], n=[3, 5])["value"].tolist() == [3, 5]
    assert dl.sweep(dl.election_times, nodes=[3, 5], seeds=2).runs == 4


@pytest.mark.parametrize("experiment", [sweeps.square, lambda **options: 1, dl.election_times])
@pytest.mark.parametrize(
    ("options", "meant"),
    [({"seedz": range(3)}, "seeds"), ({"runs": 5}, "seeds"), ({"progres": True}, "progress"), ({"kep": "a"}, "keep")],
)
def test_a_misspelt_option_is_no_parameter(experiment, options, meant):
    with pytest.raises(dl.ParameterTypeError, match=f"did you mean {meant}="):
        dl.sweep(experiment, **options)


def test_bad_keywords_are_rejected_by_name():
    with pytest.raises(dl.ParameterTypeError, match="did you mean nodes="):
        dl.sweep(sweeps.elected, node=[3])
    with pytest.raises(dl.ParameterTypeError, match="x: expected a list of values, got 3"):
        dl.sweep(sweeps.square, x=3)
    with pytest.raises(dl.ParameterError, match="x: .*not in both"):
        dl.sweep(sweeps.square, {"x": [1]}, x=[2])
    with pytest.raises(dl.ParameterTypeError, match="did you mean seeds="):
        dl.sweep(sweeps.square, x=[1], seed=3)


@pytest.mark.parametrize("name", ["grid", "seeds", "executor", "keep", "progress"])
@pytest.mark.parametrize("rest", ["", ", seed"])
def test_a_parameter_with_the_name_of_an_option_needs_the_grid(name, rest):
    experiment = eval(f"lambda {name}{rest}: {name}")
    with pytest.raises(dl.ParameterTypeError, match=f"pass grid={{'{name}': "):
        dl.sweep(experiment, **{name: [1, 2]})
    assert swept(experiment, {name: [1, 2]})["value"].tolist() == [1, 2]


def test_a_function_without_a_seed_runs_once_at_each_point(tmp_path):
    for _ in range(2):
        found = swept(partial(lambda base, n: base**n, 2), n=[3, 5], keep=tmp_path / "runs.jsonl")
        assert found["value"].tolist() == [8, 32] and list(found) == ["n", "seed", "value", "error"]
    with pytest.raises(dl.ParameterTypeError, match="seeds: the experiment has no parameter seed.*seed=seed"):
        swept(lambda n: n, n=[3], seeds=2)
