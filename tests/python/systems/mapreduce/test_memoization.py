"""The results of MapReduce jobs stay correct when functions, files or processes change."""

import random
import subprocess
import sys
from collections import Counter
from typing import Any

import pytest

import distlab as dl
from support.jobs import total, words

TEXTS = {"/a": "x y x", "/b": "x z"}


def cluster(seed: int = 1, **options: Any) -> dl.MapReduce:
    return dl.MapReduce(nodes=4, seed=seed, **options).install(TEXTS)


def run(job: dl.Job, data: Any = "/*", **options: Any) -> dl.JobOp:
    mr = cluster(**options)
    op = mr.submit(job, data, "/out")
    assert mr.run_until(op, timeout="1h")
    return op


class Set:
    least = 1


# -- changed functions ------------------------------------------------------------------------------------


def test_jobs_that_differ_only_in_their_combiner_have_their_own_results():
    combined = run(dl.Job(words, total, combine=total))
    plain = run(dl.Job(words, total))
    nothing = run(dl.Job(words, total, combine=lambda word, ones: 0))
    assert "combine_input_records" in combined.counters
    assert plain.counters == plain.local().counters
    assert nothing.output == nothing.local().output == [[("x", 0), ("y", 0), ("z", 0)]]


def test_a_submission_sees_changes_of_referenced_objects():
    state = {"least": 1, "calls": 0}
    chosen = Set()

    def by_class(at, line):
        return [(word, 1) for word in line.split() if len(word) >= Set.least]

    def by_object(at, line):
        return [(word, 1) for word in line.split() if len(word) >= chosen.least]

    def by_dict(at, line):
        state["calls"] += 1
        return [(word, 1) for word in line.split() if len(word) >= state["least"]]

    def by_itself(at, line):
        return [(word, 1) for word in line.split() if len(word) >= by_itself.least]

    by_itself.least = 1
    functions = (by_class, by_object, by_dict, by_itself)
    assert [len(run(dl.Job(it, total)).output[0]) for it in functions] == [3] * 4
    Set.least = state["least"] = by_itself.least = 5
    try:
        assert [run(dl.Job(it, total)).output for it in functions] == [[[]]] * 4
    finally:
        Set.least = 1


def test_each_caller_gets_its_own_copy_of_the_output():
    job = dl.Job(words, lambda word, ones: [word, ones])
    op = run(job)
    expected = op.local().output
    op.output[0][0][1].append("more")
    del op.output[0][1:]
    assert op.output == run(job, seed=9).output == expected


def test_functions_may_modify_their_arguments():
    def places(at, line):
        return [(word, [at]) for word in line.split()]

    def merged(word, lists):
        first = lists[0]
        for it in lists[1:]:
            first.extend(it)
        return first

    def longer(word, places):
        places.append(-1)
        return [(word, places)]

    first = dl.Job(places, merged).local({"a": "x", "b": "x y z"})
    assert first.output == [[("x", [0, 0]), ("y", [0]), ("z", [0])]]
    assert first.intermediate == [[[("x", [0])]], [[("x", [0]), ("y", [0]), ("z", [0])]]]
    second = dl.Job(longer, lambda word, lists: lists).local(first)
    assert second.output == [[("x", [[0, 0, -1]]), ("y", [[0, -1]]), ("z", [[0, -1]])]]
    assert first.output == [[("x", [0, 0]), ("y", [0]), ("z", [0])]]


# -- functions that are not deterministic ------------------------------------------------------------------


def test_a_nondeterministic_job_can_be_chained_only_when_done():
    mr = cluster(3)
    drawn = dl.Job(lambda at, line: [("k", random.random())], lambda key, values: values, deterministic=False)
    op = mr.submit(drawn, "/*", "/out")
    with pytest.raises(dl.ParameterError, match="after: expected a job that is done"):
        mr.submit(dl.Job("identity"), "/out2", after=op)
    mr.at("0.3s").crash("m0").crash("m1")
    mr.at("0.9s").recover("m0").recover("m1")
    assert mr.run_until(op, timeout="1h")
    copy = mr.submit(dl.Job("identity"), "/out2", after=op)
    assert mr.run_until(copy, timeout="1h")
    assert copy.output == op.output
    with pytest.raises(dl.ParameterError, match="after=job"):
        mr.submit(dl.Job("identity"), "/out/*", "/out3")


def test_functions_that_fail_at_random_are_retried():
    def flaky(at, line):
        if random.random() < 0.5:
            raise OSError("flaky")
        return [(line, 1)]

    assert len(run(dl.Job(flaky, deterministic=False, tries=50)).output[0]) == 2
    for seed in range(10):
        mr = cluster(seed)
        op = mr.submit(dl.Job(flaky, deterministic=False, tries=50), "/b", "/out")
        for it in mr.machines[:3]:
            mr.at("0.4s").crash(it)
            mr.at("0.6s").recover(it)
        assert mr.run_until(op, timeout="10m")
        assert (op.status, op.output) == ("ok", [[("x z", 1)]])
    with pytest.raises(ZeroDivisionError):
        run(dl.Job(lambda at, line: 1 // 0, deterministic=False))


def test_an_undeclared_nondeterministic_reduce_is_rejected():
    with pytest.raises(dl.ParameterError, match="reduce: .*deterministic=False"):
        run(dl.Job(words, lambda word, ones: random.random()))


# -- saved clusters ---------------------------------------------------------------------------------------


def more(by: int) -> Any:
    return lambda at, line: [(line, by)]


def test_saved_jobs_have_their_own_functions():
    mr = cluster()
    jobs = [dl.Job(more(1)), dl.Job(more(10)), dl.Job(lambda at, line: [(line, 1)])]
    ops = [mr.submit(job, "/a", f"/out{number}") for number, job in enumerate(jobs)]
    dl.Job(lambda at, line: [(line, 2)])
    assert all(mr.run_until(it) for it in ops)
    assert [it.output for it in dl.load(mr.save()).jobs] == [it.output for it in ops]


def test_saved_jobs_with_another_input_are_refused():
    mr = cluster()
    op = mr.submit(dl.Job(words, total), "/a", "/out")
    assert mr.run_until(op)
    assert mr.run_until(mr.client("u").write("/a", 0, b"q"))
    with pytest.raises(dl.ParameterError, match="the input that it had"):
        dl.load(mr.save()).jobs[0].output  # noqa: B018


@pytest.mark.thorough
def test_built_in_jobs_are_read_in_another_process(tmp_path):
    mr = cluster()
    names = ("word_count", "grep:z", "inverted_index", "identity")
    ops = [mr.submit(dl.Job(name), "/*", f"/out{number}", format="file") for number, name in enumerate(names)]
    ops.append(mr.submit(dl.Job.modelled(4, 2, "1MB")))
    assert all(mr.run_until(it) for it in ops)
    (tmp_path / "saved").write_bytes(mr.save())
    code = "import sys, distlab as dl; print([it.output for it in dl.load(sys.argv[1]).jobs])"
    told = subprocess.run([sys.executable, "-c", code, str(tmp_path / "saved")], capture_output=True, text=True)
    assert (told.stdout, told.stderr) == (f"{[it.output for it in ops]}\n", "")


def test_jobs_are_chained_after_loading_and_in_repeated_runs():
    mr = cluster()
    first = mr.submit(dl.Job(words, total, reduces=2), "/a", "/o1")
    second = mr.submit(dl.Job("identity"), "/o2", after=first)
    assert mr.run_until(second)
    again = mr.again()
    assert [it.output for it in again.jobs] == [first.output, second.output]
    scope = {"words": words, "total": total}
    exec(mr._run_record().replay, scope)
    assert scope["cluster"].fingerprint == mr.fingerprint
    new = dl.load(mr.save())
    third = new.submit(dl.Job("identity"), "/o3", after=new.jobs[0])
    assert new.run_until(third)
    assert third.output == second.output


# -- jobs without data ------------------------------------------------------------------------------------


def test_modelled_jobs_are_refused_by_name_and_leave_nothing():
    mr = cluster()
    for output in (1e300, 1e308, float("inf")):
        with pytest.raises(dl.ParameterError, match="map_output"):
            mr.submit(dl.Job.modelled(4, 2, "1MB", output))
    assert mr.files == ["/a", "/b"]
    op = mr.submit(dl.Job.modelled(4, 2, "1MB"))
    assert len(op.tasks["task"]) == len(op.rates()["time"]) == 0, "it has only just been submitted"
    with pytest.raises(dl.ParameterError, match="not one from Job.modelled"):
        op.local()
    with pytest.raises(dl.ParameterError, match="after: expected a job with data"):
        mr.submit(dl.Job("identity"), "/o", after=op)
    assert mr.run_until(op)
    new = dl.load(mr.save())
    assert new.run_until(new.submit(dl.Job.modelled(4, 2, "1MB")))


# -- names and keys ---------------------------------------------------------------------------------------


def test_input_paths_select_the_right_files():
    mr = cluster().install({"/book/part-1": "x y", "/a[1].txt": "q", "/de/readme": "haus", "/en/readme": "house haus"})
    counts = mr.submit(dl.Job(words, total), "/book/*", "/o1")
    one = mr.submit(dl.Job(words, total), "/a[1].txt", "/o2")
    index = mr.submit(dl.Job("inverted_index"), "/*/readme", "/o3")
    assert all(map(mr.run_until, (counts, one, index)))
    assert counts.output == [[("x", 1), ("y", 1)]]
    assert one.output == [[("q", 1)]]
    assert index.output == [[("haus", ["de/readme", "en/readme"]), ("house", ["en/readme"])]]


def test_map_may_return_any_collection_of_pairs():
    text = {"t": "y x x"}
    for made in (lambda at, line: Counter(line.split()).items(), lambda at, line: {("x", 2), ("y", 1)}):
        assert dl.Job(made).local(text).output == [[("x", 2), ("y", 1)]]
    with pytest.raises(dl.ParameterTypeError, match="yields pairs"):
        dl.Job(lambda at, line: Counter(line.split())).local(text)


def test_a_negative_zero_is_a_key_of_its_own():
    for reduces in (1, 2, 3):
        job = dl.Job(lambda at, line: [(float(it), 1) for it in line.split()], total, reduces=reduces)
        found = sorted(repr(pair) for part in job.local({"a": "0.0 -0.0 0.0"}).output for pair in part)
        assert found == ["(-0.0, 1)", "(0.0, 2)"]


# -- faults -----------------------------------------------------------------------------------------------


def test_beaten_attempts_leave_no_files():
    job = dl.Job(lambda word, count: [(word, count)], total, format="pairs")
    for seed in (37, 49, 155, 163, 214, 228):
        mr = dl.MapReduce(nodes=8, seed=seed).install({"/books/a": "to be or not", "/books/b": "to be"})
        op = mr.submit(dl.Job("word_count"), "/books/*", "/counts")
        assert mr.run_until(op)
        mr.run_for("60s")
        assert mr.files == ["/books/a", "/books/b", "/counts/part-00000"]
        again = mr.submit(job, "/counts/*", "/o2")
        assert mr.run_until(again)
        assert again.output == op.output


def test_a_chained_job_survives_a_coordinator_crash():
    mr = cluster(checkpoint="1s")
    first = mr.submit(dl.Job("word_count"), "/a", "/o1")
    second = mr.submit(dl.Job("identity"), "/o2", after=first)
    assert mr.run_until(first)
    mr.run_for("0.1s").crash("coordinator").run_for("1s").recover("coordinator")
    assert mr.run_until(second, timeout="10m")
    assert second.output == first.output


def test_a_finished_job_is_not_restarted():
    mr = cluster(checkpoint="0.5s")
    assert mr.run_until(mr.submit(dl.Job("word_count"), "/a", "/out"))
    user = mr.client("u")
    for path in ("/out/part-00000", "/out"):
        assert mr.run_until(user.delete(path))
    mr.crash("coordinator").run_for("1s").recover("coordinator")
    assert mr.status("coordinator")["jobs"] == 0
    other = mr.submit(dl.Job("word_count"), "/b", "/out")
    assert mr.run_until(other, timeout="5m")
    file = user.read("/out/part-00000", 0, 99)
    assert mr.run_until(file)
    assert file.result == b'["x", 1]\n["z", 1]\n'


def test_an_existing_output_file_fails_the_job():
    mr = cluster()
    op = mr.submit(dl.Job("word_count"), "/a", "/out")
    mr.run_for("0.3s")
    assert mr.run_until(mr.client("u").create("/out/part-00000"))
    assert mr.run_until(op, timeout="5m")
    assert (op.status, op.reason) == ("fail", "exists")


def test_a_missing_temporary_file_is_recreated():
    """This also works if a machine has failed meanwhile, whose map output was no longer thought to be needed."""
    mr = cluster(2, heartbeat="0.2s")
    op = mr.submit(dl.Job("word_count", backups=False), "/*", "/out")
    assert mr.run_until(lambda: any("/.drafts/" in it for it in mr.files), timeout="1m")
    mr.cut("coordinator", "master").run_for("1s")
    assert mr.status("coordinator")["maps left"] == 0
    (draft,) = (it for it in mr.files if "/.drafts/" in it)
    assert mr.run_until(mr.client("u").delete(draft))
    tasks = op.tasks
    mr.crash(next(node for node, kind in zip(tasks["node"], tasks["kind"], strict=True) if kind == "map"))
    mr.run_for("3s").heal()
    assert mr.run_until(op, timeout="1h")
    assert op.output == op.local().output
    assert "undone" in op.tasks["how"]


def test_cluster_options_without_effect_are_rejected():
    mr, job = cluster(), dl.Job("word_count")
    for name in ("launch", "record", "startup"):
        with pytest.raises(dl.ParameterTypeError, match=f"{name}: expected one duration"):
            dl.MapReduce(3, **{name: ("0.1s", "5s")})
    with pytest.raises(dl.ParameterError, match="backups"):
        dl.Job("word_count", backups=0.0004)
    with pytest.raises(dl.ParameterError, match="slow_speed: .* is not allowed without slow_disks"):
        dl.MapReduce(3, disk_speed="18MiB", slow_speed="1MiB")
    op = mr.submit(job, "/a", "/out")
    with pytest.raises(dl.ParameterError, match="output: .*no other job"):
        mr.submit(job, "/b", "/out")
    assert mr.run_until(op)
    with pytest.raises(dl.ParameterError, match="every: expected whole seconds"):
        op.rates(every="2.9s")
    mr.crash("coordinator")
    with pytest.raises(dl.ParameterError, match="coordinator that is up"):
        mr.submit(job, "/a", "/out2")
