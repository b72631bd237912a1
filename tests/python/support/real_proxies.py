"""Measures scenarios against a real HAProxy or nginx, on loopback.

    python tests/python/support/real_proxies.py SOURCE.json TARGET.json [ID ...]

runs each scenario of the source with its two seeds, and writes the target. The variables HAPROXY and NGINX name the
programs, and JOBS the number of parallel runs. ``tests/cases/proxies/README.md`` describes the scenarios and figures.
Measuring needs Linux, and the faults ``loss``, ``cut`` and ``reboot`` also need root, ``ip`` and ``nft``. ``arrivals``,
``methods`` and ``figures`` work on every platform.
"""

import array
import collections
import concurrent.futures
import contextlib
import ctypes
import heapq
import itertools
import json
import math
import os
import random
import selectors
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

HOST = "127.0.0.1"
PROGRAMS = {"haproxy": os.environ.get("HAPROXY", "haproxy"), "nginx": os.environ.get("NGINX", "nginx")}
RESPONSE = b"HTTP/1.1 %d X\r\nConnection: close\r\nX-Server: %d\r\nContent-Length: 0\r\n\r\n"
MAX_LATE_MS = 25
START_TIMEOUT = 10

# Spellings of the path /k<number> that nginx normalizes to the same $uri.
SPELLINGS = ("/k{}", "/%6b{}", "/%6B{}", "//k{}", "///k{}", "/./k{}", "/a/../k{}", "/a/%2e%2e/k{}")

# Linux's constants for socket filters and namespaces, which Python does not export.
CLONE_NEWNET = 0x40000000
SO_ATTACH_FILTER = 26
BPF_RETURN = 0x06


def arrivals(scenario, seed):
    """Return the (time, path) of each request: a Poisson process, in which a share `hot` asks for one key."""
    if "times" in scenario:
        return [(at, "/k0") for at in scenario["times"]]
    rng, fault, keys, now, out = random.Random(seed), scenario["fault"], scenario["keys"], 0.0, []
    while True:
        rate = fault.get("rate", scenario["rate"]) if now >= fault["at"] else scenario["rate"]
        now -= math.log(1 - rng.random()) / rate
        if now >= scenario["until"]:
            return out
        key = 0 if rng.random() < keys["hot"] else int(rng.random() * keys["count"])
        spelling = SPELLINGS[int(rng.random() * len(SPELLINGS)) if keys.get("unnormalized") else 0]
        query = f"?q={int(rng.random() * keys['queries'])}" if "queries" in keys else ""
        out.append((now, spelling.format(key) + query))


def methods(scenario, seed, count):
    """Return the method of each of the first `count` requests, drawn by the weights in `methods`."""
    weights = scenario.get("methods", {scenario.get("method", "GET"): 1})
    return random.Random(f"methods {seed}").choices(list(weights), list(weights.values()), k=count)


def affected(scenario):
    """Return the numbers of the servers that have the fault."""
    servers = scenario["fault"].get("on", "s0")
    return range(scenario["servers"]) if servers == "all" else [int(servers[1:])]


def server_lines(scenario):
    """Return the proxy's directive for each server. The servers listen on the ports that follow the proxy's."""
    lines = []
    for number in range(scenario["servers"]):
        name, weight = (f"s{number} ", "weight ") if scenario["proxy"] == "haproxy" else ("", "weight=")
        line = f"server {name}{HOST}:{scenario['port'] + 1 + number} {scenario['settings']['server']}"
        lines.append(f"{line} {weight}{scenario['weights'][number]}" if "weights" in scenario else line)
    return lines


def configuration(scenario, folder):
    """Return the proxy's whole configuration."""
    settings, address = scenario["settings"], f"{HOST}:{scenario['port']}"
    if scenario["proxy"] == "haproxy":
        lines = ["global", "nbthread 1", "maxconn 9000"]
        lines += ["listen pool", f"bind {address}", "mode http", "timeout client 30s"]
        return "\n".join(lines + settings["backend"] + server_lines(scenario)) + "\n"
    lines = ["daemon off", "master_process off", f"pid {folder}/pid", "error_log stderr emerg"]
    lines += ["user nobody daemon"]  # only root needs this: not every system has the default group
    lines += ["events {", "worker_connections 9000", "}", "http {", "access_log off"]
    lines += [f"{kind}_temp_path {folder}" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")]
    lines += ["upstream pool {", *settings["upstream"], *server_lines(scenario), "}"]
    lines += ["server {", f"listen {address}"]
    lines += ["location / {", "proxy_pass http://pool", *settings["location"], "}", "}", "}"]
    return "".join(line + ("\n" if line[-1] in "{}" else ";\n") for line in lines)


def drop_packets(own_socket):
    """Make one socket discard every packet before TCP handles it, so that it acknowledges nothing."""
    program = array.array("B", struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
    own_socket.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, program.buffer_info()[0]))
    # An orderly close could never finish, and would keep the socket alive into the next run.
    own_socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def be_lost(listener, connections, until):
    """Behave as a lost machine: ignore SYN, and stay silent on open connections, also those not yet accepted."""
    drop_packets(listener)
    listener.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while True:
            connections.append(listener.accept()[0])
    for connection in connections:
        drop_packets(connection)
    time.sleep(max(0, until - time.monotonic()))


def check_lost(port):
    """Raise unless a connect to the lost server times out."""
    with contextlib.suppress(TimeoutError), socket.create_connection((HOST, port), timeout=0.3):
        raise RuntimeError(f"the lost server on port {port} accepted a connection")


@contextlib.contextmanager
def own_network():
    """Move this process to a new network namespace for the block, with only loopback and no cached TCP metrics."""
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/proc/self/ns/net").open("rb") as original:
        if libc.unshare(CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot create a network namespace; this fault needs root")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            if libc.setns(original.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "cannot return to the original network namespace")


def firewall_changes(scenario):
    """Return the (time, nft script) of each change. Packets are dropped on input, so the sender gets no error."""
    fault = scenario["fault"]
    ports = ", ".join(str(scenario["port"] + 1 + number) for number in affected(scenario))
    sample = f"numgen random mod 10000 < {round(10000 * fault['probability'])}" if fault["kind"] == "loss" else ""
    rules = "".join(f"tcp {end} {{ {ports} }} {sample} drop\n" for end in ("sport", "dport"))
    table = "table ip fault {{\nchain input {{\ntype filter hook input priority 0\n{}}}\n}}\n".format
    changes = [(fault["at"], table(rules))]
    if fault.get("unacknowledged"):
        changes.append((0, table(f"tcp dport {{ {ports} }} tcp flags & psh == psh drop\n")))
    if "after" in fault:
        changes.append((fault["at"] + fault["after"], "delete table ip fault\n"))
    return changes


@contextlib.contextmanager
def prepared_nft(script):
    """Start nft in advance, and yield a function that applies the script at once. Use only within `own_network`."""
    with subprocess.Popen(["nft", "-f", "-"], stdin=subprocess.PIPE, text=True) as nft:

        def apply():
            nft.stdin.write(script)
            nft.stdin.close()

        yield apply
    if nft.returncode:
        raise RuntimeError(f"nft refused the script: {script}")


def lifetime(scenario):
    """Return the time of the run at which a server exits by itself, well after the client's last try."""
    client = scenario["client"]
    return scenario["until"] + client["tries"] * (client["timeout"] + client["pause"]) + 5


def has_expired(scenario, request, when):
    """Return whether at most `drop_expired` seconds are left of the timeout of the request's client."""
    deadline = float(request.lower().partition(b"x-deadline:")[2].split()[0])
    return deadline - when <= scenario.get("drop_expired", -math.inf)


def serve(scenario, seed, number, zero, listener):
    """Be one server. Work is booked on an exact schedule, so that a late wake-up costs no capacity."""
    fault, free, due, order = scenario["fault"], [0.0] * scenario["slots"], [], itertools.count()
    selector = selectors.DefaultSelector()
    selector.register(listener, selectors.EVENT_READ)

    def has(kind, when):
        return number in affected(scenario) and fault["kind"] == kind and when >= zero + fault["at"]

    rng = random.Random(f"errors {seed} {number}")
    exit_at = zero + lifetime(scenario)
    reboots = has("reboot", exit_at) and not has("reboot", time.monotonic())
    if reboots:  # its resets leave while the firewall drops them
        exit_at = zero + fault["at"] + fault["after"] / 3
    is_lost = reboots or has("lost", exit_at)
    serve_until = zero + fault["at"] if is_lost else exit_at
    while time.monotonic() < serve_until:
        wake_at = min(due[0][0], serve_until) if due else serve_until
        for key, _ in selector.select(max(0, wake_at - time.monotonic())):
            if key.fileobj is listener:
                selector.register(listener.accept()[0], selectors.EVENT_READ)
                continue
            selector.unregister(key.fileobj)
            try:
                request = key.fileobj.recv(4096)
            except OSError:
                request = b""
            now, is_probe = time.monotonic(), b" /health " in request
            if not request:
                key.fileobj.close()
            elif has("500", now) and not is_probe:
                heapq.heappush(due, (now, next(order), key.fileobj, 500))
            elif has("error", now) and not is_probe and rng.random() < fault["probability"]:
                heapq.heappush(due, (now, next(order), key.fileobj, fault["status"]))
            else:
                start = max(now, heapq.heappop(free))
                is_dropped = start > now and not is_probe and has_expired(scenario, request, start)
                work = scenario["work"] * (fault["factor"] if has("slow", start) else 1)
                end = start if is_probe or is_dropped else start + work
                heapq.heappush(free, end)
                heapq.heappush(due, (end, next(order), key.fileobj, 503 if is_dropped else 200))
        while due and due[0][0] <= time.monotonic():
            _, _, connection, status = heapq.heappop(due)
            with connection, contextlib.suppress(OSError):
                connection.send(RESPONSE % (status, number))
    if is_lost:
        selector.unregister(listener)
        unread = [key.fileobj for key in selector.get_map().values()]
        be_lost(listener, unread + [connection for _, _, connection, _ in due], exit_at)


def listen(scenario, offset):
    """Listen on a port of the scenario. This raises if the port belongs to something else."""
    return socket.create_server((HOST, scenario["port"] + offset), backlog=scenario.get("backlog", 4096))


def start_server(scenario, seed, number, zero, listeners, delay=0):
    """Fork a server and return its process id. With `delay`, it starts to listen only at that time of the run."""
    pid = os.fork()
    if pid == 0:
        try:
            for other in listeners if delay else listeners[:number] + listeners[number + 1 :]:
                other.close()
            if delay:
                time.sleep(zero + delay - time.monotonic())
            serve(scenario, seed, number, zero, listen(scenario, 1 + number) if delay else listeners[number])
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(0)
    return pid


@contextlib.contextmanager
def running_proxy(scenario):
    """Run the proxy for the length of the block. Raise with its output if it does not start, or exits early."""
    listen(scenario, 0).close()
    with tempfile.TemporaryDirectory() as folder:
        path, log = Path(folder, "proxy.conf"), Path(folder, "proxy.log")
        path.write_text(configuration(scenario, folder), encoding="utf-8")
        options = ["-db", "-f", path] if scenario["proxy"] == "haproxy" else ["-e", "stderr", "-p", folder, "-c", path]
        with log.open("wb") as output:
            proxy = subprocess.Popen([PROGRAMS[scenario["proxy"]], *options], stdout=output, stderr=output)
        try:
            if not starts_listening(proxy, scenario["port"]):
                raise RuntimeError(f"the proxy of {scenario['id']} did not start: {log.read_text(encoding='utf-8')}")
            yield
            if proxy.poll() is not None:
                raise RuntimeError(f"the proxy of {scenario['id']} exited early: {log.read_text(encoding='utf-8')}")
        finally:
            proxy.kill()
            proxy.wait()


def starts_listening(proxy, port):
    deadline = time.monotonic() + START_TIMEOUT
    while proxy.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError), socket.create_connection((HOST, port), timeout=1):
            return True
        time.sleep(0.005)
    return False


def send(scenario, method, path):
    """Send one request to the proxy, in one packet, and return its connection."""
    ending = "Content-Length: 2\r\n\r\n{}" if method in ("POST", "PUT", "PATCH") else "\r\n"
    connection = socket.create_connection((HOST, scenario["port"]), timeout=5)
    headers = f"Host: pool\r\nConnection: close\r\nX-Deadline: {time.monotonic() + scenario['client']['timeout']}\r\n"
    connection.sendall(f"{method} {path} HTTP/1.1\r\n{headers}{ending}".encode())
    return connection


def drive(scenario, seed, zero, victim, changes):
    """Send the requests, inject the fault and call each (time, change). Return the requests and timers' lateness."""
    client, fault = scenario["client"], scenario["fault"]
    selector, order = selectors.DefaultSelector(), itertools.count()
    requests = [{"sent": at, "path": path, "tries": 0} for at, path in arrivals(scenario, seed)]
    for request, method in zip(requests, methods(scenario, seed, len(requests)), strict=True):
        request["method"] = method
    timers = [(request["sent"], next(order), "send", request) for request in requests]
    timers.append((fault["at"], next(order), "fault", None))
    timers += [(at, next(order), "change", change) for at, change in changes]
    heapq.heapify(timers)
    left, lateness = len(requests), []

    def finish(connection, outcome, server=None):
        nonlocal left
        request, now = selector.unregister(connection).data, time.monotonic() - zero
        connection.close()
        if outcome != "200" and request["tries"] < client["tries"]:
            heapq.heappush(timers, (now + client["pause"], next(order), "send", request))
        else:
            request.update(outcome=outcome, server=server, latency=now - request["sent"])
            left -= 1

    while left:
        for key, _ in selector.select(max(0, timers[0][0] + zero - time.monotonic())):
            try:
                response = key.fileobj.recv(4096).decode().lower()
            except OSError:
                response = ""
            finish(key.fileobj, response[9:12] or "closed", response.partition("x-server: ")[2][:1])
        while timers and timers[0][0] <= time.monotonic() - zero:
            at, _, action, subject = heapq.heappop(timers)
            now = time.monotonic() - zero
            lateness.append(now - at)
            if action == "send":
                connection = send(scenario, subject["method"], subject["path"])
                subject["tries"] += 1
                selector.register(connection, selectors.EVENT_READ, subject)
                heapq.heappush(timers, (now + client["timeout"], next(order), "expire", connection))
            elif action == "expire" and subject.fileno() >= 0:
                finish(subject, "timeout")
            elif action == "change":
                subject()
            elif action == "fault" and fault["kind"] in ("kill", "restart", "stop"):
                os.kill(victim, signal.SIGSTOP if fault["kind"] == "stop" else signal.SIGKILL)
    selector.close()
    return requests, lateness


def quantile(seconds, share):
    return round(1000 * sorted(seconds)[int(share * len(seconds))], 1) if seconds else None


def figures(scenario, requests):
    """Return the figures of the requests that were first sent after the fault, or after `since`."""
    since = scenario.get("since", scenario["fault"]["at"])
    window = [request for request in requests if request["sent"] >= since]
    good = [request for request in window if request["outcome"] == "200"]
    latencies = [request["latency"] for request in good]
    by_server = collections.Counter(request["server"] for request in good)
    errors = collections.Counter(request["outcome"] for request in window if request["outcome"] != "200")
    return {
        "requests": len(window),
        "failed": round(100 - 100 * len(good) / len(window), 1),
        "goodput": round(len(good) / (scenario["until"] - since), 1),
        "p50": quantile(latencies, 0.5),
        "p99": quantile(latencies, 0.99),
        "shares": [round(100 * by_server[str(n)] / max(1, len(good)), 1) for n in range(scenario["servers"])],
        "errors": dict(sorted(errors.items())),
        "tries": round(sum(request["tries"] for request in window) / len(window), 2),
    }


def end_server(pid):
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)


def run(scenario, seed):
    """Run once, and return the figures. The random lead varies the phase of the proxy's checks."""
    fault, pids = scenario["fault"], []
    dead, changes = affected(scenario) if fault["kind"] == "dead" else [], []
    with contextlib.ExitStack() as stack:
        if fault["kind"] in ("loss", "cut", "reboot"):
            stack.enter_context(own_network())
            changes = firewall_changes(scenario)
        listeners = [stack.enter_context(listen(scenario, 1 + number)) for number in range(scenario["servers"])]
        for number in dead:
            listeners[number].close()
        stack.enter_context(running_proxy(scenario))
        zero = time.monotonic() + scenario.get("lead", 0.2 + 0.5 * random.Random(f"lead {seed}").random())
        for number in range(scenario["servers"]):
            if number not in dead:
                pids.append(start_server(scenario, seed, number, zero, listeners))
                stack.callback(end_server, pids[-1])
        if fault["kind"] in ("restart", "reboot"):
            downtime = fault["after"] * (2 / 3 if fault["kind"] == "reboot" else 1)  # the firewall hides the rest
            stack.callback(end_server, start_server(scenario, seed, 0, zero, listeners, fault["at"] + downtime))
        for listener in listeners:
            listener.close()
        changes = [(at, stack.enter_context(prepared_nft(script))) for at, script in changes]
        requests, lateness = drive(scenario, seed, zero, pids[0], changes)
        if fault["kind"] == "lost":
            check_lost(scenario["port"] + 1)
    return {"seed": seed, **figures(scenario, requests), "late": quantile(lateness, 0.99)}


def measure(scenario):
    """Run both seeds. A run is repeated, at most twice, if the host delayed over 1 % of the client's timers."""
    runs = []
    for seed in scenario["seeds"]:
        attempts = [run(scenario, seed)]
        while attempts[-1]["late"] > MAX_LATE_MS and len(attempts) < 3:
            attempts.append(run(scenario, seed))
        runs.append(min(attempts, key=lambda attempt: attempt["late"]))
    summaries = ["{failed} % failed, p50 {p50}, late {late}".format(**result) for result in runs]
    print(scenario["id"], "; ".join(summaries), flush=True)
    return scenario | {"runs": runs, "unstable": round(abs(runs[0]["failed"] - runs[1]["failed"]), 1) > 5}


def read(path):
    """Return the scenarios of a file by their ids."""
    return {scenario["id"]: scenario for scenario in json.loads(Path(path).read_bytes())["scenarios"]}


def write(path, versions, scenarios):
    rows = ",\n".join(json.dumps(scenario) for scenario in scenarios)
    Path(path).write_text(f'{{"versions": {json.dumps(versions)},\n"scenarios": [\n{rows}\n]}}\n', encoding="utf-8")


def main(source, target, *ids):
    import resource  # absent on Windows

    stored = read(source)
    if unknown := [name for name in ids if name not in stored]:
        sys.exit(f"{source} has no scenario {', '.join(unknown)}")
    scenarios = [scenario for name, scenario in stored.items() if not ids or name in ids]
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 20000), hard))
    versions = {
        "python": sys.version.split()[0],
        "system": " ".join((os.uname().sysname, os.uname().release.split("-")[0])),
    }
    for name, program in PROGRAMS.items():
        versions[name] = subprocess.check_output([program, "-v"], stderr=subprocess.STDOUT).decode().split()[2]
    with concurrent.futures.ProcessPoolExecutor(int(os.environ.get("JOBS", 6))) as pool:
        write(target, versions, list(pool.map(measure, scenarios)))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
