"""A failure of hosts shows its cause: exceptions, output and a story, in every form of its report."""

import asyncio
import pickle
import socket
import threading
import time
import traceback
from functools import partial

import pytest

import distlab as dl
from support.inner_pytest import runner

pytest_plugins = ["pytester"]

RESTART = [(0.5, {"crash": {"node": "store"}}), (0.6, {"recover": {"node": "store"}})]


def answer(connection, table):
    request = connection.makefile("rb").readline().split()
    print("serving", *(word.decode() for word in request))
    if request[:1] == [b"SET"] and table:
        table["<i>value"] = request[1]
    time.sleep(0.001)
    connection.sendall(table["<i>value"] + b"\n")


def serve(listener, table, caught):
    while True:
        with listener.accept()[0] as connection:
            try:
                answer(connection, table)
            except caught:
                traceback.print_exc()


def store(bug):
    print("<b>started</b>\x1b[2J")
    table = {"<i>value": b"0"} if dl.here().incarnation == 1 or bug in (None, "forgets") else {}
    arguments = socket.create_server(("", 80)), table, KeyError if bug == "logs" else ()
    if bug == "fatal":
        serve(*arguments)
    threading.Thread(target=serve, args=arguments).start()


class Client:
    def send(self, line):
        with socket.create_connection(("store", 80), timeout=0.2) as connection:
            connection.sendall(line)
            if not (response := connection.makefile("rb").readline()):
                raise ConnectionError
            return int(response) or None

    def read(self, key):
        return self.send(b"GET\n")

    def write(self, key, value):
        self.send(b"SET %d\n" % value)


def make(seed, bug="dies"):
    hosts = dl.Hosts({"store": partial(store, bug)}, client=Client, seed=seed)
    load, model = {"clients": 1, "keys": 1, "think": "100ms"}, "linearizable" if bug == "forgets" else None
    hosts.tolerance = dl.Tolerance(("crash",), most_down=1, heals="1s", load=load, consistent=model)
    return hosts


def search(bug):
    return dl.swarm(lambda seed: make(seed, bug), runs=30, until="1s", max_failures=1)


def story_of(programs, **options):
    found = dl.swarm(
        lambda seed: dl.Hosts(programs, seed=seed, **options), 1, until="1s", within=[], check=lambda _: False
    )
    return found.failures[0].story()


@pytest.mark.parametrize(
    ("bug", "heading"),
    [
        ("dies", "Unhandled exception on store at"),
        ("fatal", "Exception on store, which ended"),
        ("logs", "Traceback in the output of store"),
    ],
)
def test_a_failure_shows_the_traceback_once_with_only_the_users_frames(bug, heading):
    text = str(search(bug).failures[0])
    assert heading in text and "KeyError: '<i>value'" in text and text.count(", in answer\n") == 1
    assert "threading.py" not in text and "distlab/extras/hosts" not in text
    assert "Last output of store" in text and "\x1b" not in text


def test_a_correct_program_has_no_failure():
    assert dl.swarm(partial(make, bug=None), runs=3, until="1s").ok


@pytest.mark.thorough
def test_the_story_reaches_back_to_the_fault_and_the_packet_that_caused_the_exception(capsys):
    failure = search("dies").failures[0]
    capsys.readouterr()
    story = failure.story()
    assert capsys.readouterr() == ("", "")
    (raised,) = [step for step in story.steps if step.kind == "exception"]
    before = [step for step in story.steps[: raised.number] if step.time > raised.time - 0.1]
    assert any(step.action.startswith("store receives b'") and step.sent_in for step in before)
    assert {"store crashes", "store starts"} <= {step.action for step in story.steps[: raised.number]}
    assert "seq" not in str(story) and "acknowledgement" not in str(story)
    assert (
        len(story) + story.earlier + sum(step.skipped for step in story.steps) == len(failure.story(10**6)) > len(story)
    )
    assert len(failure.story(3)) == 3


def test_the_story_of_a_lost_write_has_that_write_and_no_later_output():
    failure = search("forgets").failures[0]
    story = failure.story()
    replies = [reply for step in story.steps for reply in step.replies]
    assert "ok to ('write'" in replies[0] and story.steps[story.culprit - 1].replies == ("ok None to ('read', 'k0')",)
    last = dict(story.diagnostics)["Last output of store"].splitlines()[-1]
    assert "serving GET" in last and failure.time - 0.1 < float(last.split()[0]) <= failure.time


def test_the_offending_request_is_shown_after_its_client_has_had_a_timeout():
    with make(1, "forgets") as hosts, pytest.raises(dl.ConsistencyViolation) as raised:
        dl.endure(hosts, RESTART)
    assert "c0 gets the request ('read'" in raised.value.__notes__[0].partition("store starts")[2]


@pytest.mark.thorough
def test_the_page_has_the_cause_as_text(tmp_path):
    failure = search("dies").failures[0]
    for page in (failure.to_html(tmp_path / "page.html").read_text(), failure._repr_html_()):
        assert "in answer" in page and "&lt;b&gt;started" in page and "<b>" not in page and "<i>" not in page


def test_a_failure_that_cannot_be_repeated_keeps_its_cause():
    found = pickle.loads(pickle.dumps(search("dies")))
    assert "cannot be repeated" in str(found.failures[0]) and "in answer" in str(found.failures[0])
    with pytest.raises(dl.InvariantViolation, match="in answer"):
        found.raise_if_bad()


@pytest.mark.thorough
def test_the_exception_of_a_swarm_has_the_cause():
    with pytest.raises(dl.InvariantViolation, match=r"(?s)in answer.*Last output of store.*store raises KeyError"):
        search("dies").raise_if_bad()


def test_the_exception_of_endure_has_the_cause_without_a_second_run(monkeypatch):
    starts, create_server = [], socket.create_server
    monkeypatch.setattr(socket, "create_server", lambda address: starts.append(address) or create_server(address))
    with make(1) as hosts, pytest.raises(dl.InvariantViolation, match=r"(?s)in answer.*0.6000 s  <b>.*store crashes"):
        dl.endure(hosts, RESTART)
    assert len(starts) == 2


@pytest.mark.thorough
@pytest.mark.parametrize(
    "run",
    [
        "dl.endure(hosts, RESTART)",
        "dl.Plan(RESTART).apply(hosts); hosts.workload(think=0.1); assert not hosts.run_for(2).errors",
    ],
)
@pytest.mark.parametrize("bug", ["dies", "fatal"])
def test_the_report_of_a_test_has_the_cause(pytester, monkeypatch, request, run, bug):
    programs = request.path.read_text().partition("def search")[0].replace("from support", "# ")
    pytester.makepyfile(
        f"{programs}\ndef test_store(dl_seed):\n    with make(dl_seed, {bug!r}) as hosts:\n        {run}"
    )
    result = runner(pytester, monkeypatch)(apart=True)
    result.stdout.fnmatch_lines(
        ["story of the hosts*", "*store receives b'*", "*store raises KeyError*", "*in answer", "Last output of store:"]
    )


@pytest.mark.thorough
def test_repeated_exceptions_are_grouped_and_a_report_is_bounded():
    def fail(kind, depth=50):
        if depth:
            fail(kind, depth - 1)
        raise kind(("x" * 1000 + "\n") * 10)

    async def program():
        for kind in (KeyError, KeyError, OSError, TypeError, ValueError, IndexError, EOFError):
            asyncio.get_running_loop().call_later(0.5, fail, kind)

    story = story_of({f"n{number}": program for number in range(7)})
    sections = dict(story.diagnostics)
    heading, text = story.diagnostics[0]
    assert "and 2 more, 14 times, first at 0.5" in heading and "(50 times)" in text
    assert "14 more: IndexError on n" in sections["More unhandled exceptions"] and "More output" in sections
    assert len(str(story)) < 40_000


def test_a_task_is_reported_with_its_causes_unless_it_is_awaited_later():
    async def fail(delay, error):
        await asyncio.sleep(delay)
        raise error from OSError("the root")

    async def grouped():
        async with asyncio.TaskGroup() as group:
            group.create_task(fail(0.3, KeyError("forgotten")))

    async def program():
        tasks = [asyncio.create_task(fail(0.1, ValueError("awaited"))), asyncio.create_task(grouped())]
        await asyncio.sleep(0.5)
        await asyncio.gather(tasks[0], return_exceptions=True)

    story = story_of({"a": program})
    (heading,) = [heading for heading, _ in story.diagnostics if "Variations" not in heading]
    assert "on a at 0.3" in heading and "KeyError: 'forgotten'" in str(story) and "OSError: the root" in str(story)
    assert "awaited" not in str(story)


def test_a_story_has_datagrams_and_refusals():
    def sender():
        time.sleep(0.1)
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"head" + bytes(1000) + b"tail", ("b", 9))
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"PUT /k HTTP/1.1\r\nHost: b\r\n\r\nbody", ("b", 9))
        socket.socket().connect_ex(("b", 81))

    text = str(story_of({"a": sender, "b": None}))
    assert "b receives b'head" in text and "tail' (1,008 bytes) from a" in text
    assert "b receives b'PUT /k HTTP/1.1' ... b'body' from a" in text
    assert "a receives a refusal of its connection to port 81 from b" in text


def test_the_exceptions_of_scripts_are_grouped_across_hosts_and_show_their_code():
    script = "import threading\ndef tick():\n    return 1 / 0\nthreading.Timer(0.5, tick).start()"
    heading, text = story_of({"a": "node.py", "b": "node.py"}, files={"node.py": script}).diagnostics[0]
    assert "2 times" in heading and 'node.py", line 3, in tick\n  return 1 / 0' in text


@pytest.mark.thorough
def test_a_shrunk_failure_names_the_variation_that_it_needs():
    def receiver():
        connection = socket.create_server(("", 80)).accept()[0]
        while data := connection.recv(5):
            if data != b"hello":
                raise ValueError(data)

    def sender():
        with socket.create_connection(("a", 80)) as connection:
            connection.sendall(b"hello" * 20)

    def make(seed):
        return dl.Hosts({"a": receiver, "b": sender}, seed=seed)

    failure = dl.swarm(make, until="1s", within=[], max_failures=1).failures[0].shrink()
    (name,) = failure.plan.variations
    assert f"Variations in this run:\n  {name}\n" in str(failure)
    with pytest.raises(ValueError, match="b'h"):
        exec(failure.replay, {})
