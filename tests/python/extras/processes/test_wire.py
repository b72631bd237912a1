"""The router accepts everything that Maelstrom's protocol allows, and explains the failure of any other program."""

import json
import shutil

import pytest

import distlab as dl
from support.node_programs import both_clocks, call, program, source
from support.tiers import scaled, slow

pytestmark = both_clocks


@pytest.fixture
def start(clock):
    return lambda handlers="", nodes=1: dl.Processes(program(handlers), nodes, clock=clock)


def results_of(cluster, workload):
    cluster.workload(workload, rate=500, recovery=0, timeout="60s")
    while len(cluster.history) < 30:
        cluster.run_for("20ms")
    return cluster.results()


def test_a_node_may_call_a_service_while_it_handles_init(start):
    handlers = """
        def on_init(request):
            send("lin-tso", type="ts", msg_id=1)
            print(receive()["body"]["ts"], file=sys.stderr)
            reply(request)
    """
    with start(handlers) as cluster:
        assert cluster.log("n0") == "0\n"


def test_init_is_the_first_line_of_every_incarnation(start):
    handlers = """
        def on_init(request):
            print("init", end=" ", file=sys.stderr, flush=True)
            send("n1", type="hello")
            reply(request)
        def on_hello(message):
            print("hello", end=" ", file=sys.stderr, flush=True)
        print(file=sys.stderr)
    """
    with start(handlers, 2) as cluster:
        cluster.crash("n1").recover("n1").call("n1", {"type": "hello"})
        assert call(cluster, "echo", "n1")
        assert [line.split()[0] for line in cluster.log("n1").strip().splitlines()] == ["init", "init"]


def test_delivery_adds_an_id_and_keeps_the_text_of_the_body(start):
    body = r'{"z": 1.50,"a":123456789012345678901234567890 , "type":"note", "text":"é\u00e9"}'
    handlers = f"""
        def on_go(request):
            write(('{{"body":%s,"dest":"n0","src":"n0"}}\\r\\n' % {body!r}).encode())
            receive()
            reply(request, line=line.decode())
    """
    with start(handlers) as cluster:
        first, second = (call(cluster, "go")["line"] for _ in range(2))
    assert body in first
    assert json.loads(first)["id"] != json.loads(second)["id"]


def test_a_line_may_come_in_pieces_and_standard_error_is_bytes(start):
    handlers = r"""
        def on_go(request):
            sys.stderr.buffer.write(b"\xff\0" * 100_000)
            sys.stderr.flush()
            for byte in response(request, text="?").replace(b"?", "é".encode()):
                write(bytes([byte]))
                time.sleep(0.0002)
    """
    with start(handlers) as cluster:
        assert call(cluster, "go")["text"] == "é"
        assert (cluster.folder / "node-logs" / "n0.log").read_bytes() == b"\xff\0" * 100_000


def test_a_line_may_be_much_longer_than_a_pipe(start):
    text = "x" * scaled(500_000, 63 << 20)
    with start() as cluster:
        assert len(call(cluster, "echo", timeout="600s", echo=text)["echo"]) == len(text)


def test_a_node_that_does_not_read_blocks_no_other_and_loses_nothing(start):
    handlers = """
        seen = []
        def on_wait(request):
            reply(request)
            while not os.path.exists("go"):
                time.sleep(0.005)
        def on_flood(request):
            for number in range(300):
                send("n1", type="note", number=number, padding="x" * 4000)
            reply(request)
        def on_note(message):
            seen.append(message["body"]["number"])
        def on_seen(request):
            reply(request, seen=seen)
    """
    with start(handlers, 2) as cluster:
        assert call(cluster, "wait", "n1")
        assert call(cluster, "flood")
        assert call(cluster.run_for("10ms"), "echo")
        (cluster.process("n1")["folder"] / "go").touch()
        assert call(cluster, "seen", "n1")["seen"] == list(range(300))


def test_a_crash_discards_an_incomplete_line(start):
    with start("def on_go(request): write(response(request) + b'{\"src\":')") as cluster:
        assert call(cluster, "go")
        assert call(cluster.crash("n0").recover("n0"), "echo")


def test_late_and_second_responses_are_dropped(start):
    handlers = """
        held = []
        on_hold = held.append
        def on_go(request):
            reply(held[0], value="late")
            reply(request, value="first")
            reply(request, value="second")
    """
    with start(handlers) as cluster:
        held = cluster.call("n0", {"type": "hold"}, timeout="10ms")
        cluster.run_until(held)
        assert [call(cluster, "go")["value"] for _ in range(2)] == ["first", "first"]
        assert held.reply is None


def test_messages_to_unknown_names_are_dropped_with_a_warning(start):
    handlers = """
        def on_init(request):
            for dest in ("stranger", "", "c99999999999999999999", "c4000000000"):
                send(dest, type="hello")
            reply(request)
    """
    with start(handlers) as cluster:
        results = results_of(cluster, "echo")
    assert results["valid"] is True
    assert any("stranger" in warning for warning in results["warnings"])


def test_a_node_may_forward_under_the_name_of_a_client_but_faults_still_apply(start):
    handlers = """
        def on_go(request):
            if name == "n0":
                write(encode(request["src"], "n1", request["body"]))
            else:
                reply(request, by=name)
    """
    with start(handlers, 2) as cluster:
        assert call(cluster, "go")["by"] == "n1"
        assert call(cluster.isolate("n0"), "go", timeout="50ms") is None
        assert call(cluster, "echo")


def test_null_is_an_empty_collection_and_offsets_may_be_sparse(start):
    handlers = """
        logs = {}
        def on_send(request):
            log = logs.setdefault(request["body"]["key"], [])
            log.append([1000 + 7 * len(log), request["body"]["msg"]])
            reply(request, offset=log[-1][0])
        def on_poll(request):
            offsets = request["body"]["offsets"].items()
            msgs = {key: [it for it in logs.get(key, []) if it[0] >= first] or None for key, first in offsets}
            reply(request, msgs=msgs if any(msgs.values()) else None)
        def on_list_committed_offsets(request):
            reply(request, offsets=None)
        on_commit_offsets = reply
    """
    with start(handlers) as cluster:
        results = results_of(cluster, "kafka")
    assert results["valid"] is True, results["reason"]
    assert results["stats"]["ok-count"] == results["stats"]["count"]


def test_bodies_that_cannot_be_decoded_do_not_stop_the_router(start):
    handlers = r"""
        def on_go(request):
            for value in (b"1e999", rb'"\ud800"', b"[" * 5000 + b"]" * 5000):
                body = {"type": "write", "key": 1, "value": "?", "msg_id": 1, "in_reply_to": -1}
                for dest in ("lin-kv", request["src"]):
                    write(encode(name, dest, body).replace(b'"?"', value))
            reply(request)
        on_error = on_write_ok = id
    """
    with start(handlers) as cluster:
        assert call(cluster, "go")
        assert any("could not decode" in warning for warning in results_of(cluster, "echo")["warnings"])


@pytest.mark.parametrize(("period", "valid"), [(10**9, True), slow(10, False)])
def test_integers_beyond_64_bits_are_exact_in_calls_and_ids(start, period, valid):
    with start(f"def on_generate(request): reply(request, id=2**100 + request['id'] % {period})") as cluster:
        assert call(cluster, "echo", echo=2**70 + 1)["echo"] == 2**70 + 1
        assert results_of(cluster, "unique-ids")["valid"] is valid


def test_a_history_has_numbers_as_numbers_and_text_as_text(start):
    values = [1.5, "1.5", 2**64 - 1, "\0\ufdd0#1.5"]
    with start() as cluster:
        call(cluster, "echo", echo=values)
        assert [op.result for op in cluster.history] == [values]


def test_omission_faults_spare_clients_and_services(start):
    handlers = """
        def on_go(request):
            send("lin-tso", type="ts", msg_id=1)
            reply(request, ts=receive()["body"]["ts"])
    """
    with start(handlers) as cluster:
        assert call(cluster.omit("n0", send=1, receive=1), "go")["ts"] == 0


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("print('hello', flush=True)", "printed a line that is not a message: hello"),
        ("sys.exit()", "exited with status 0"),
        slow("print('hello'); sys.exit(1)", "hello"),
        slow("write(b'\\xff\\n')", "not valid UTF-8"),
        slow("write(b'usage'); sys.exit(2)", "status 2\n.*usage"),
        slow("send(None)", 'a string as "dest"'),
        slow("1 / 0", "ZeroDivisionError"),
        slow("os.kill(os.getpid(), 9)", "was killed by signal 9"),
        slow("while True: write(b'x' * 2**20)", "more than 64 MB"),
        slow("while True: send(name, padding='x' * 2**20)", "more than 256 MB"),
    ],
)
def test_a_failure_shows_the_node_the_reason_and_the_end_of_the_log(start, statement, expected):
    handlers = f"""
        def on_go(request):
            os.write(2, b"noise\\n" * 5000 + b"\\xff last words\\n")
            {statement}
    """
    with start(handlers) as cluster:
        with pytest.raises(dl.LiveError, match=expected) as failure:
            call(cluster, "go")
        with pytest.raises(dl.LiveError, match=expected):
            cluster.run_for("1ms")
    failure.match("(?s)n0.*last words")
    assert len(str(failure.value)) < 10_000


@pytest.mark.slow
def test_a_response_to_init_without_a_newline_is_explained(start):
    with pytest.raises(dl.LiveError, match=r"(?s)n0.*init.*newline"):
        start("def on_init(request): write(response(request).strip())")


def test_a_script_with_a_missing_interpreter_cannot_be_started(clock, tmp_path):
    path = tmp_path / "node"
    path.write_text("#!/no/such/interpreter\n")
    path.chmod(0o755)
    with pytest.raises(dl.LiveError, match=r"n0 could not be started.*interpreter"):
        dl.Processes(path, 1, clock=clock)


def test_a_failure_before_the_first_wait_is_raised(clock, monkeypatch):
    wait_for = dl.Processes._wait_for

    def wait_late(cluster, condition):
        with pytest.raises(dl.LiveError):
            cluster.run_for("30s")
        wait_for(cluster, condition)

    monkeypatch.setattr(dl.Processes, "_wait_for", wait_late)
    with pytest.raises(dl.LiveError, match="n0 exited with status 3"):
        dl.Processes(["sh", "-c", "sleep 0.01; exit 3"], 1, clock=clock)


JAVASCRIPT = """
require("readline").createInterface({input: process.stdin}).on("line", line => {
  const {src, dest, body} = JSON.parse(line);
  console.log(JSON.stringify({src: dest, dest: src, body: {type: body.type + "_ok", in_reply_to: body.msg_id}}));
});
"""


@pytest.mark.parametrize("suffix", ["py", slow("js")])
def test_a_script_need_not_be_executable(clock, tmp_path, suffix):
    if suffix == "js" and not shutil.which("node"):
        pytest.skip("needs Node.js")
    path = tmp_path / f"my node's é.{suffix}"
    path.write_text(JAVASCRIPT if suffix == "js" else source())
    with dl.Processes(path, 1, clock=clock) as cluster:
        assert call(cluster, "echo")["type"] == "echo_ok"
