"""Runs Twisted on hosts."""

import pytest

from support.scripts import run_script

pytestmark = pytest.mark.slow

PROGRAMS = """
    import gc, time
    import distlab as dl
    from support.refusals import refusal

    def server():
        from twisted.internet import protocol, reactor

        class Echo(protocol.Protocol):
            def dataReceived(self, data):
                reactor.callLater(1, self.transport.write, data)

        reactor.listenTCP(7, protocol.Factory.forProtocol(Echo))
        reactor.run()

    def client():
        from twisted.internet import endpoints, protocol, reactor

        class Ping(protocol.Protocol):
            def connectionMade(self):
                self.transport.write(b"ping")

            def dataReceived(self, data):
                received.append(data)
                reactor.stop()

        received = []
        endpoints.connectProtocol(endpoints.HostnameEndpoint(reactor, "server", 7), Ping())
        reactor.run()
        return received, round(time.monotonic())

    def idle():
        from twisted.internet import reactor

        reactor.run()
"""


def test_private_reactors_survive_a_crash_and_close_quietly(tmp_path):
    script = """
        with dl.Hosts({"server": server, "client": None}, private=["twisted"], seed=1).run_for("1s") as hosts:
            hosts.crash("server").recover("server").run_for("1s")
            print(*hosts.execute("client", client), hosts.errors)
            hosts.again().close()
        gc.collect()
    """
    assert run_script(tmp_path, PROGRAMS, script) == "[b'ping'] 1003 []\n"


@pytest.mark.parametrize("before", ["", "from twisted.internet import reactor"])
def test_a_shared_reactor_is_refused_by_name_and_still_runs_outside(before, tmp_path):
    script = """
        for program in (server, idle):
            assert "private=['twisted']" in refusal(program, in_thread=True).advice
        try:
            dl.Hosts({"client": client}).run_for("1s")
        except dl.NotSimulated as error:
            print(error.what)
        from twisted.internet import reactor

        reactor.callLater(0, reactor.stop)
        reactor.run()
    """
    assert run_script(tmp_path, before, PROGRAMS, script, seconds=60) == "a Twisted reactor that hosts share\n"
