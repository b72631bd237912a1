"""Call rate of RPC and segment rate of TCP, compared with Go's net/rpc and ns.py.

The peers are skipped unless the program ``go`` and the package ns.py are installed.
"""

import shutil
import statistics
import subprocess

import pytest

import distlab as dl

CALLS, SEGMENTS = 200_000, 400_000

GO = """
package main
import ("fmt"; "net"; "net/rpc"; "net/rpc/jsonrpc"; "runtime"; "syscall")
func used() float64 {
    var it syscall.Rusage
    syscall.Getrusage(syscall.RUSAGE_SELF, &it)
    return float64(it.Utime.Nano()+it.Stime.Nano()) / 1e9
}
type ArithService int
type Args struct{ A, B int }
func (t *ArithService) Multiply(args *Args, reply *int) error { *reply = args.A * args.B; return nil }
func main() {
    runtime.GOMAXPROCS(1)
    rpc.Register(new(ArithService))
    listener, _ := net.Listen("tcp", "127.0.0.1:0")
    go func() { for { conn, _ := listener.Accept(); go rpc.ServeCodec(jsonrpc.NewServerCodec(conn)) } }()
    client, _ := jsonrpc.Dial("tcp", listener.Addr().String())
    began, n := used(), 20000
    for i := 0; i < n; i++ { var reply int; client.Call("ArithService.Multiply", &Args{7, 8}, &reply) }
    fmt.Println(float64(n) / (used() - began))
}"""


@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
@pytest.mark.parametrize("semantics", ["maybe", "at-least-once", "at-most-once", "exactly-once"])
def test_calls(measured, semantics, transport):
    def setup():
        options = {"semantics": semantics, "transport": transport, "trace": "off", "latency": "1ms"}
        rpc = dl.Rpc("arith", nodes=4, **options)
        rpc.workload("ArithService.Multiply", {"A": 7, "B": 8}, limit=CALLS)
        return rpc

    measured(CALLS, setup)


def test_real_go(benchmark, tmp_path):
    """Call the same service with Go's net/rpc over a loopback connection, on one processor."""
    if shutil.which("go") is None:
        pytest.skip("needs the program go")
    (tmp_path / "main.go").write_text(GO)
    subprocess.run(["go", "build", "-o", "main", "main.go"], cwd=tmp_path, check=True)
    benchmark.pedantic(lambda: None)
    rates = [float(subprocess.check_output([tmp_path / "main"])) for _ in range(5)]
    benchmark.extra_info["per second"] = round(statistics.median(rates))


@pytest.mark.parametrize("congestion", ["none", "reno"])
def test_segments(measured, congestion):
    """Transfer a long stream, with one acknowledgement for each data segment."""
    size = SEGMENTS // 2 * 1000
    programs = {"a": [("connect",), ("send", size)], "b": [("listen",), ("recv", size)]}
    options = {"congestion": congestion, "latency": "1ms", "trace": "off"}
    measured(SEGMENTS, lambda: dl.Tcp(**programs, **options))


def test_ns_py_segments(measured):
    """Transfer a stream with ns.py's Reno over two wires, with 512 bytes per segment."""
    simpy = pytest.importorskip("simpy")
    pytest.importorskip("ns.packet.tcp_generator")
    from ns.flow.cc import TCPReno
    from ns.flow.flow import Flow
    from ns.packet.tcp_generator import TCPPacketGenerator
    from ns.packet.tcp_sink import TCPSink
    from ns.port.wire import Wire

    count = SEGMENTS // 200

    def setup():
        environment = simpy.Environment()
        flow = Flow(fid=0, src="a", dst="b", finish_time=1e9, size=count * 512)
        sender = TCPPacketGenerator(environment, flow=flow, cc=TCPReno(), element_id=0)
        there, back = (Wire(environment, lambda: 0.001, wire_id=number) for number in (1, 2))
        sink = TCPSink(environment, rec_waits=False)
        sender.out, there.out, sink.out, back.out = there, sink, back, sender
        return environment

    measured(2 * count, setup, lambda environment: environment.run(until=1e6))
