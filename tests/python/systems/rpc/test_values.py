"""Arguments and results on the wire: floats, and Go's rules for decoding a struct."""

import pytest

import distlab as dl

FLOATS = [1e20, -1e20, 2.0**63, -(2.0**63), 2.0**62, 1.2345678901234567e18, 1e21, 1e300, 2.0, 0.1, 5e-324]


class Echo(dl.Service):
    def same(self, value):
        return value

    def kind(self, value):
        return type(value).__name__


class Relay(dl.Service):
    def same(self, value):
        return (yield self.call("Echo.same", value))


def called(rpc, method, *args, **options):
    call = rpc.client("ann").call(method, *args, **options)
    assert rpc.run_until(call)
    return call.error or call.result


@pytest.mark.parametrize("codec", ["json", "compact"])
@pytest.mark.parametrize("method", ["Echo.same", "Relay.same"])
def test_floats_come_back_with_their_values(method, codec):
    rpc = dl.Rpc([Echo(), Relay()], codec=codec)
    for value in [*FLOATS, {"all": FLOATS}, 2**63 - 1]:
        assert called(rpc, method, value) == value


def test_whole_float_stays_a_float_where_its_type_is_known():
    assert called(dl.Rpc(Echo(), codec="compact"), "Echo.kind", 2.0) == "float"
    assert called(dl.Rpc(Echo()), "Echo.kind", 1e20) == "float"
    assert repr(called(dl.Rpc(Echo()), "Echo.same", 2.0, reply=float)) == "2.0"


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [  # the results of Go 1.26
        ({"B": "x", "A": "y"}, "json: cannot unmarshal string into Go struct field Args.B of type int"),
        ({"A": True, "a": 3, "B": 2}, "json: cannot unmarshal bool into Go struct field Args.A of type int"),
        ({"b": 1.5, "A": []}, "json: cannot unmarshal number 1.5 into Go struct field Args.B of type int"),
        ({"A": 7, "a": None, "B": 2}, 14),
        ({"A": 7, "a": 3, "C": "x", "B": 2.0}, 6),
    ],
)
def test_arguments_are_decoded_in_their_order_as_in_go(arguments, expected):
    assert called(dl.Rpc("arith"), "ArithService.Multiply", arguments) == expected
