"""Tests servers with other designs: nginx's worker processes, beanstalkd's preallocated log, and gRPC's C core."""

import http.client
import re
import socket
import sys
from contextlib import closing

import pytest

import distlab as dl
from support.server_runs import LAN
from support.servers import require

pytestmark = pytest.mark.slow

NGINX_CONFIG = """
user nobody daemon;  # only root needs this: not every system has the default group
daemon off; pid nginx.pid; worker_processes 2;
events {}
http {
    access_log off;
    keepalive_timeout 0;  # on a kept connection, the proxy would wait for its read timeout
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    upstream backends { server a:81; server b:81 backup; }
    server { listen 80; location / { proxy_pass http://backends; proxy_connect_timeout 2s; } }
    server { listen 81; return 200 $hostname; }
}
"""

GRPC = """
import sys, time, grpc
from concurrent.futures import ThreadPoolExecutor
if sys.argv[1] == "server":
    server = grpc.server(ThreadPoolExecutor(2))
    upper = grpc.unary_unary_rpc_method_handler(lambda request, context: request.upper())
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("text", {"upper": upper})])
    server.add_insecure_port("0.0.0.0:50051")
    server.start()
    server.wait_for_termination()
upper = grpc.insecure_channel("server:50051").unary_unary("/text/upper")
for _ in range(30):
    time.sleep(1)
    try:
        print(upper(b"y", timeout=0.5).decode(), end="")
    except grpc.RpcError:
        print("-", end="")
"""


def test_nginx_turns_to_its_backup_after_the_connect_timeout():
    def get():
        with closing(http.client.HTTPConnection("proxy")) as connection:
            connection.request("GET", "/")
            return connection.getresponse().read()

    require("nginx")
    programs = {name: ["nginx", "-p", ".", "-c", "nginx.conf", "-e", "stderr"] for name in ["proxy", "a", "b"]}
    with dl.Hosts(programs | {"ann": None}, files={"nginx.conf": NGINX_CONFIG}, seed=1, network=LAN) as hosts:
        assert hosts.run(until="1s").execute("ann", get) == b"a"
        assert hosts.run(until="2s").crash("a").execute("ann", get) == b"b"
        assert hosts.now == pytest.approx(4, abs=0.1)
        assert hosts.recover("a").run_for("15s").execute("ann", get) == b"a"
        hosts.again().close()


@pytest.mark.parametrize(("sync_flag", "expected"), [("-f0", b"FOUND 1 3\r\n"), ("-F", b"NOT_FOUND\r\n")])
def test_beanstalkd_keeps_a_job_in_a_power_loss_only_if_it_syncs(sync_flag, expected):
    def send(request):
        with socket.create_connection(("queue", 11300)) as connection, connection.makefile("rb") as responses:
            connection.sendall(request)
            return responses.readline()

    require("beanstalkd")
    command = ["beanstalkd", "-b", ".", "-s", "100000", sync_flag]
    with dl.Hosts({"queue": command, "ann": None}, seed=1, network=LAN) as hosts:
        assert hosts.run_for("1s").execute("ann", send, b"put 0 0 60 3\r\njob\r\n") == b"INSERTED 1\r\n"
        assert hosts.crash("queue").recover("queue").run_for("1s").execute("ann", send, b"peek 1\r\n") == expected
        hosts.again().close()


def test_a_grpcio_channel_reconnects_after_a_crash_of_its_server():
    require(modules=["grpc"])
    with dl.Hosts({"server": [sys.executable, "-c", GRPC, "server"], "ann": None}, seed=1, network=LAN) as hosts:
        hosts.at("10s").crash("server").at("15s").recover("server")
        done = hosts.execute("ann", [sys.executable, "-c", GRPC, "client"])
        assert re.fullmatch("YYY+---+YYY+", done.stdout), done
        hosts.again().close()


@pytest.mark.parametrize("seed", range(3))
def test_erlang_starts_in_little_simulated_time(seed):
    require("erl")
    with dl.Hosts({"a": None}, seed=seed) as hosts:
        hosts.execute("a", ["erl", "-noshell", "-eval", "halt()."]).check_returncode()
        assert hosts.now < 0.3
