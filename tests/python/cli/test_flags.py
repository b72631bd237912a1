"""Tests of the flags of ``distlab test``, without starting a node."""

import random
import shlex

import pytest

import distlab as dl
from distlab.cli.commands import main
from distlab.cli.testing import flags
from distlab.cli.testing.settings import Settings
from support.paths import CASE_FILES
from support.tiers import scaled

BIN = ["--bin", str(CASE_FILES / "processes" / "echo.py")]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def settings(line):
    return Settings([*BIN, *shlex.split(line)])


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("-w ehco", "--workload ehco unique-ids"),
        ("--bin missing.py", "--bin missing.py"),
        ("--node-count 0", "--node-count '0'"),
        ("--node-count 99999999999", "--node-count 99999999999"),
        ("--nodes a,a", "--nodes distinct"),
        ("--nodes ,", "--nodes none"),
        ("--nodes ../a", "--nodes ../a"),
        ("--nodes-file missing", "--nodes-file missing"),
        ("--nodes-file /dev/zero", "--nodes-file 1,048,576"),
        ("--time-limit 0", "--time-limit above"),
        ("--rate nan", "--rate nan"),
        ("--rate", "--rate argument"),
        ("--latency -1", "--latency -1"),
        ("--latency-dist normal", "normal exponential"),
        ("--concurrency n", "--concurrency 2n"),
        ("--nemesis partition,fire", "--nemesis fire kill"),
        ("--nemesis ring --node-count 2", "--nemesis ring four"),
        ("--nemesis kill --nemesis-interval 1e-6", "--nemesis-interval"),
        ("--topology ring", "--topology ring tree4"),
        ("--availability 2", "--availability total"),
        ("-w txn-list-append --consistency-models best", "--consistency-models best read-committed"),
        ("--key-count 99999999999", "--key-count 99999999999"),
        ("--clock fast", "fast virtual"),
        ("--jobs 2", "--jobs virtual"),
        (f"--seed {2**64 - 1} --test-count 2", "--test-count seed"),
        ("--time_limit 5", "--time_limit --time-limit?"),
        ("--store /dev/null", "--store /dev/null"),
    ],
)
def test_a_bad_argument_is_named_before_anything_starts(line, expected, tmp_path, capsys):
    assert main(["test", *BIN, *line.split()]) == 254
    message = capsys.readouterr().err
    assert all(word in message for word in expected.split()), message
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("word", ["\u2014nemesis", "\u2013-nemesis=kill", "\u2013w"])
def test_a_flag_with_a_long_dash_is_refused_unless_it_is_for_the_program(word):
    with pytest.raises(dl.ParameterError, match="long dash"):
        flags.parse([word, "kill"])
    assert flags.parse(["\u2014other", "--", word])[1] == ["\u2014other", word]


def test_node_names_are_merged_as_in_jepsen(tmp_path):
    (tmp_path / "names").write_text("f\n")
    assert settings("").nodes == ["n1", "n2", "n3", "n4", "n5"]
    assert settings("-n x --nodes 'a, b' --node y --nodes-file names").nodes == ["f", "a", "b", "x", "y"]
    assert settings("--node-count 2 --nodes a").nodes == ["n0", "n1"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_nodes_file_may_have_comments_and_any_line_ending(encoding, tmp_path):
    (tmp_path / "names").write_bytes("a \r\n\r\n# spare\n\tb # new\rd".encode(encoding))
    assert settings("--nodes-file names").nodes == ["a", "b", "d"]


@pytest.mark.parametrize(
    ("name", "latency"), [("constant", 0.1), ("uniform", dl.Uniform(0, 0.2)), ("exponential", dl.Exponential(0.1))]
)
def test_the_latency_is_the_mean_in_milliseconds(name, latency):
    assert settings(f"--latency 100 --latency-dist {name}").network().latency == latency
    assert settings(f"--latency-dist {name}").network().latency == 0


def test_the_repeat_command_has_one_seed_and_no_ignored_flags():
    given = settings("'a b' --seed 1 --rate 9 --password secret --test-count 9 --rate 1/2 --strict -- --seed 4")
    expected = ["distlab", "test", *BIN, "--rate", "0.5", "--strict", "--seed", "3", "--", "a b", "--seed", "4"]
    assert shlex.split(given.repeat_command(3)) == expected


@pytest.mark.thorough
def test_random_command_lines_are_refused_or_survive_a_round_trip():
    names = [it.name for it in flags.FLAGS.values() if it.name != "--node"]
    texts = ["1", "7", "0", "-1", "2n", "1/3", "1/0", "1e999", "total", "a, b", "", "--", "-x", "²", "9" * 5000]
    accepted = 0
    for seed in range(scaled(300, 10_000)):
        rng, words = random.Random(seed), []
        for _ in range(rng.randint(1, 3)):
            name, text = rng.choice(names), rng.choice(texts)
            words += rng.choice([[name, text], [f"{name}={text}"], [text]])
        try:
            parsed = flags.parse(words)
        except dl.ParameterError:
            continue
        accepted += 1
        assert flags.parse(flags.unparse(*parsed)) == parsed, seed
    assert accepted > 50


def test_the_help_lists_every_flag(capsys):
    with pytest.raises(SystemExit):
        flags.parse(["--help"])
    shown = capsys.readouterr().out
    assert [flag.name for flag in flags.FLAGS.values() if f"{flag.name} {flag.metavar or ''}" not in shown] == []
