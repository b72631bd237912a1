"""Runs the scenarios that were measured on real proxies in pools with presets, and compares the figures."""

import re
import statistics

import distlab as dl
from distlab._core import nanoseconds
from distlab.errors.vacuous import quietly
from distlab.units import seconds
from support.real_proxies import affected, arrivals, figures, methods


@quietly()  # some scenarios have a directive without effect
def preset(scenario):
    """Return the preset with a scenario's directives, each under its own name."""
    settings, options = scenario["settings"], {}
    lines = [line for part in ("backend", "upstream", "location") for line in settings.get(part, [])]
    for line in lines + re.findall(r"[a-z_]+(?:[ =]\d\w*)?", settings["server"]):
        name, value = re.fullmatch(r"((?:option |timeout )?[\w-]+)[ =]?(.*)", line).groups()
        options[re.sub("[ -]", "_", name)] = int(value) if re.fullmatch(r"-?\d+", value) else value or True
    if scenario["proxy"] == "nginx":
        return dl.Nginx(**options)
    return dl.HAProxy(**options, deep_check=options.get("option_httpchk", "GET /health") != "GET /health")


def simulate(scenario, arrival_seed, seed, latency="1ms"):
    """Return the model's figures for the arrivals of one real run. Its shares cover the whole run."""
    client, fault, common = (
        scenario["client"],
        scenario["fault"],
        {"network": dl.Network(latency=latency), "seed": seed},
    )
    options = {
        "servers": scenario["servers"],
        "proxy": preset(scenario),
        "weights": scenario.get("weights"),
        "work": scenario["work"],
        "workers": scenario["slots"],
        "drop_expired": scenario.get("drop_expired", False),
        "listen_backlog": scenario.get("backlog", 4096),
        "timeout": client["timeout"],
        "retry": dl.Retry(client["pause"], tries=client["tries"]) if client["tries"] > 1 else None,
    }
    if "status" in fault:
        options["error_status"] = fault["status"]
    lead = scenario.get("lead", 0)  # the model's proxy starts at 0, so the run starts at this time
    times, keys = map(list, zip(*arrivals(scenario, arrival_seed), strict=True))
    if scenario.get("method", "GET") == "GET":
        cluster = pool = dl.LoadBalancer(**options, **common)
    else:
        cluster = dl.System({"web": dl.LoadBalancer(**options)}, **common)
        pool = cluster["web"]
    kinds, servers = methods(scenario, arrival_seed, len(times)), [f"s{number}" for number in affected(scenario)]
    load = pool.workload(trace=dl.RequestTrace([lead + at for at in times], keys=keys, kinds=kinds))
    if fault["kind"] == "dead":
        pool.crash(*servers, lose_unsynced=False)
    if fault.get("unacknowledged"):  # between the third hop and the fourth, which is the request
        pool.at(lead + times[0] + 3.5 * seconds(nanoseconds(latency, "latency"))).cut("lb0", "s0")
        pool.at(lead + fault["at"]).restore_link("lb0", "s0")
    cluster.run(until=lead + fault["at"])
    match fault["kind"]:
        case "kill" | "restart":
            pool.crash("s0", lose_unsynced=False, duration=fault.get("after"))
        case "lost":
            pool.crash("s0")
        case "reboot":
            pool.crash("s0", duration=fault["after"])
        case "stop":
            pool.pause("s0")
        case "slow":
            pool.slow("s0", factor=fault["factor"])
        case "500":
            pool.fail_fast("s0")
        case "error":
            for server in servers:
                pool.fail_fast(server, fault["probability"])
        case "loss":
            for server in servers:
                pool.degrade_link("lb0", server, loss=fault["probability"], duration=fault.get("after"))
                pool.degrade_link(server, "lb0", loss=fault["probability"], duration=fault.get("after"))
        case "cut":
            for server in servers:
                pool.cut("lb0", server, duration=fault.get("after"))
    cluster.run(until=lead + scenario["until"] + client["tries"] * (client["timeout"] + client["pause"]) + 0.1)
    rows = [
        {"sent": op.invoked - lead, "outcome": "200" if op.status == "ok" else op.status, "latency": op.latency}
        for op in load
    ]
    served = pool.served()
    shares = [round(100 * count / max(1, sum(served.values())), 1) for count in served.values()]
    return figures(scenario, [row | {"server": None, "tries": 1} for row in rows]) | {"shares": shares}


def mean(runs):
    names = ("failed", "goodput", "p50")
    return {name: statistics.fmean([run[name] for run in runs if run[name] is not None] or [0]) for name in names}


def misses(scenario, seeds=3, latency="1ms"):
    """Return the figures that disagree, as (model, real): failures by 5 points, goodput by 10 %, or p50 by 25 %."""
    real, runs = mean(scenario["runs"]), scenario["runs"]
    model = mean(
        [simulate(scenario, run["seed"], 100 * run["seed"] + seed, latency) for run in runs for seed in range(seeds)]
    )
    allowed = {"failed": 5, "goodput": 0.1 * real["goodput"], "p50": 0.25 * real["p50"]}
    return {name: (model[name], real[name]) for name in allowed if abs(model[name] - real[name]) > allowed[name]}
