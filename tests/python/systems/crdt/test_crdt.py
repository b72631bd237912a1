"""Replicated data types: anomalies, costs, faults, model checking, saving and invalid input."""

import pytest

import distlab as dl
from support.drawn_options import Draw, survives
from support.tiers import slow

SHIPS = ("state", "delta", "operations")


@pytest.mark.parametrize(
    ("kind", "skew", "value"), [("lww-register", 0, "new"), ("lww-register", 5, "old"), ("mv-register", 5, {"new"})]
)
@pytest.mark.filterwarnings("ignore:idle fault. a clock jump")  # on the mv-register, which is the claim
def test_only_last_writer_wins_loses_a_later_write_under_clock_skew(kind, skew, value):
    register = dl.Crdt(kind, check_invariants=True).skew("n0", offset=skew)
    register.update("n0", "set", "old")
    write = register.run_for("1s").update("n1", "set", "new")
    assert list(register.run().values().values()) == [value] * 3 and write.status == "ok"


@pytest.mark.parametrize(("kind", "value"), [("2p-set", set()), ("or-set", {"milk"})])
def test_a_two_phase_set_cannot_add_again(kind, value):
    cart = dl.Crdt(kind)
    for operation in ("add", "remove", "add"):
        cart.update("n0", operation, "milk")
    assert cart.run().value("n2") == value


@pytest.mark.parametrize("causal", [True, False])
def test_operations_diverge_without_causal_order(causal):
    cart = dl.Crdt(ship="operations", causal=causal).script_messages("n0", "n2", ["20ms"])
    cart.update("n0", "add", "milk")
    cart.run_for("5ms").update("n1", "remove", "milk")
    assert cart.run_for("5ms").status("n2")["held_back"] == causal
    assert cart.run().values() == {"n0": set(), "n1": set(), "n2": set() if causal else {"milk"}}


@pytest.mark.parametrize("ship", SHIPS)
def test_only_state_shipping_costs_more_for_a_larger_set(ship):
    def cost(size):
        cart = dl.Crdt(ship=ship)
        for element in range(size):
            cart.update("n0", "add", element)
        before = cart.run().metrics["bytes"]
        cart.update("n0", "add", "milk")
        return cart.run().metrics["bytes"] - before

    assert cost(100) > 5 * cost(10) if ship == "state" else cost(100) == cost(10) > 0


def test_one_delta_carries_all_updates_of_an_interval():
    for ship, kind, count in [("delta", "delta", 2), ("operations", "operation", 40)]:
        counter = dl.Crdt("g-counter", ship=ship)
        for _ in range(20):
            counter.update("n0", "add")
        assert counter.run().message_counts()[kind] == count and counter.value("n1") == 20


@pytest.mark.parametrize("ship", SHIPS)
@pytest.mark.parametrize("kind", dl.Crdt.kinds)
def test_every_type_survives_with_drawn_options(kind, ship):
    def make(seed):
        draw = Draw(seed)
        options = {"nodes": draw.of(2, 3, 5), "sync_interval": draw.of("20ms", "100ms", "3s"), **draw.environment()}
        return dl.Crdt(kind, ship=ship, seed=seed, **options)

    survives(make, 4, until="2s")


def test_the_scorecard_finds_every_mutant():
    assert dl.scorecard(dl.Crdt, runs=40, until="2s").missed == []


@pytest.mark.parametrize("options", [{"ship": it} for it in SHIPS] + [{"ship": "operations", "causal": False}], ids=str)
@pytest.mark.parametrize("crashes", [0, slow(1)])
def test_the_model_checker_finds_divergence_only_without_causal_order(options, crashes):
    cart = dl.Crdt(nodes=2, manual=True, **options)
    cart.update("n0", "add", "milk"), cart.update("n0", "remove", "milk"), cart.update("n1", "add", "milk")
    found = cart.explore(
        faults=dl.Budget(crashes=crashes, duplicates=1, timeouts=1 if options["ship"] == "operations" else 2)
    )
    assert found.ok == options.get("causal", True)


def stormy(kind, ship):
    cluster = dl.Crdt(kind, ship=ship, seed=1, network=dl.Network(loss=0.2), disk=dl.Disk("2ms"), trace="full")
    cluster.workload(rate=100, reads=0.2, until="0.6s")
    return cluster.at("0.2s").crash("n1").at("0.4s").recover("n1").run(until="0.33s")


@pytest.mark.parametrize("ship", SHIPS)
@pytest.mark.parametrize("kind", dl.Crdt.kinds)
def test_a_run_continues_the_same_in_every_copy(kind, ship):
    cluster = stormy(kind, ship)
    assert cluster.state("n0")["disk"] and cluster.pending() and cluster.node_summary("n0").badge
    copies = [cluster.fork(), dl.load(cluster.save()), cluster.again()]
    cluster.run()
    for it in copies:
        assert (it.run().fingerprint, it.values(), it.kind) == (cluster.fingerprint, cluster.values(), kind)


@pytest.mark.parametrize("value", [None, 1.5, ("a", 1), b"x", frozenset({1}), 2**70, ""], ids=repr)
def test_values_keep_their_type_across_a_save(value):
    for kind, expected in [("lww-register", value), ("mv-register", {value})]:
        register = dl.Crdt(kind, ship="operations")
        register.update("n0", "set", value)
        loaded = dl.load(register.run_for("1us").save()).run()
        read = loaded.read("n1")
        assert loaded.run().value("n1") == read.result == expected


@pytest.mark.parametrize(
    ("kind", "update", "reason"),
    [
        ("rga", ("insert", 1, "x"), "beyond the end"),
        ("rga", ("delete", 0), "beyond the end"),
        ("2p-set", ("remove", "x"), "has not seen"),
        ("pn-counter", ("add", -(2**63)), "overflow"),
        ("g-counter", ("add", 2**62), "overflow"),
    ],
)
def test_an_update_whose_precondition_fails_has_no_effect(kind, update, reason):
    cluster = dl.Crdt(kind)
    op = cluster.update("n0", *update)
    assert cluster.run().status("n0")["updates"] == 0 and op.status == "fail" and reason in repr(op)


@pytest.mark.parametrize(
    ("parameter", "call"),
    [
        ("kind", lambda: dl.Crdt("set")),
        ("nodes", lambda: dl.Crdt(nodes=10**9)),
        ("ship", lambda: dl.Crdt(ship="mail")),
        ("causal", lambda: dl.Crdt(causal=False)),
        ("sync_interval", lambda: dl.Crdt(sync_interval=0)),
        ("operation", lambda: dl.Crdt().update("n0", "set", 1)),
        ("arguments", lambda: dl.Crdt().update("n0", "add")),
        ("value", lambda: dl.Crdt().update("n0", "add", [])),
        ("amount", lambda: dl.Crdt("g-counter").update("n0", "add", -1)),
        ("amount", lambda: dl.Crdt("pn-counter").update("n0", "add", 0.5)),
        ("position", lambda: dl.Crdt("rga").update("n0", "insert", -1, "x")),
        ("text", lambda: dl.Crdt("rga").update("n0", "insert", 0, "\ud800")),
        ("keys", lambda: dl.Crdt("rga").workload(keys=3)),
        ("trace", lambda: dl.Crdt("rga").workload(trace=[(1, "x")])),
    ],
)
def test_invalid_input_is_refused_by_name(parameter, call):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=f"^{parameter}: "):
        call()


def test_a_trace_chooses_between_reads_and_updates():
    counter = dl.Crdt("g-counter")
    counter.workload(trace={"time": [1, 2], "op": ["put", "get"]})
    assert [(it.kind, it.result) for it in counter.run().history] == [("add", None), ("read", 1)]


@pytest.mark.parametrize(
    ("kind", "ship", "fingerprint"),
    [
        ("g-counter", "state", 0xB6CE5323A487A9A8),
        ("pn-counter", "delta", 0xBC8B3C572BF00E47),
        ("lww-register", "operations", 0xB50F58E9E16AF795),
        ("mv-register", "state", 0x4A7D119E0B7C5C93),
        ("2p-set", "delta", 0x9BABB6C7FD400560),
        ("or-set", "operations", 0xBB902675F2647F2A),
        ("rga", "state", 0x5A0139596CDAE409),
    ],
)
def test_committed_fingerprints(kind, ship, fingerprint):
    assert hex(stormy(kind, ship).run().fingerprint) == hex(fingerprint)


@pytest.mark.parametrize(("nodes", "inserts", "length"), [(3, 1, 10**7), (200, 1, 10**5), (3, 20, 10**5)])
def test_a_text_that_cannot_fit_into_memory_is_refused(nodes, inserts, length, monkeypatch):
    monkeypatch.setattr("distlab._support._room._memory_limit", lambda: 10**9)
    text = dl.Crdt("rga", nodes)
    with pytest.raises(dl.OutOfMemory, match=f"text = .* characters at {nodes} replicas needs about"):
        for _ in range(inserts):
            text.update("n0", "insert", 0, "x" * length)
    assert text.update("n0", "insert", 0, "short")


def test_a_g_set_only_grows():
    grown = dl.Crdt("g-set", seed=1)
    load = grown.workload(rate=100, limit=60, reads=0.5)
    assert {op.kind for op in grown.run().history} == {"add", "read"} and load.counts()["ok"] == 60
    assert len(grown.value("n0")) == sum(op.kind == "add" for op in grown.history)
    for wrong in (lambda: grown.update("n0", "remove", 1), lambda: grown.workload(keys=3)):
        with pytest.raises(dl.ParameterError):
            wrong()


@pytest.mark.parametrize("kind", [dict, "lww-map", "lww-set"])
def test_the_error_for_another_type_names_the_way(kind):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="own class on a dl.Node"):
        dl.Crdt(kind)


def test_states_and_messages_print_in_the_terms_of_the_type():
    cart = dl.Crdt("or-set", 2, ship="operations", manual=True)
    cart.update("n0", "add", "milk"), cart.update("n0", "add", "eggs"), cart.update("n0", "remove", "milk")
    assert repr(cart.state("n0")) == "<n0: value={'eggs'}, tags={'n0#2': 'eggs'}, seen={'n0': 3}>"
    assert "n0 -> n1 operation n0#3 remove n0#1, after n0#2>" in repr(cart.messages)
    assert repr(cart.crash("n0").state("n0")) == "<n0: value={'eggs'}>"


@pytest.mark.parametrize("ship", SHIPS)
@pytest.mark.parametrize("kind", dl.Crdt.kinds)
def test_no_message_or_state_prints_the_simulators_fields(kind, ship):
    cluster = stormy(kind, ship)
    for _ in range(60):
        cluster.step()
        text = repr(cluster.pending()) + repr(cluster.state("n0"))
        assert "actor" not in text and "origin" not in text and "'crdt'" not in text
