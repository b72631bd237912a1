"""Measures the site of ``make browser-site`` in Chromium: its start, Stop, and the speed of simulations.

The peer of the tour is a stock JupyterLite that draws one line, and that of simulations is the distlab that this Python
imports. Costs are CPU seconds, as medians of runs that take turns. Arguments name the parts to run.
"""

import statistics
import sys
import tempfile
import time
from pathlib import Path

import psutil

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests/python"))

from support.browser_site import NOTEBOOK, SITE, LivePage, Tab, build_stock_site
from support.pictures import launched
from support.web_servers import COMPRESSION, MODULES, hosted

RUNS = 5

SETUP = """
import distlab as dl

class Echo(dl.Node):
    def __init__(self, peer):
        self.peer = peer
    def on_start(self, cx):
        cx.send(self.peer, 0)
    def on_message(self, cx, src, msg):
        cx.send(src, msg + 1)

def raft(seed):
    cluster = dl.Raft(5, seed=seed)
    cluster.workload(clients=4, rate=1000)
    cluster.run_for("200s")
"""
SIMULATIONS = {
    "Raft, 200 simulated seconds": "raft(1)",
    "nodes in Python": "dl.Cluster.of([Echo('n1'), Echo('n0')], seed=1).run_for('500s')",
    "compare_policies": "dl.compare_policies(servers=10, requests=200_000, seed=1)",
    "swarm of 20": "dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=20, until='20s', progress=False)",
}


def cpu_seconds():
    """Return the CPU time of all processes of the browser."""
    processes = [process for process in psutil.Process().children(recursive=True) if "chrom" in process.name()]
    return sum(sum(process.cpu_times()[:4]) for process in processes)


def first_plot(folder, notebook):
    """Return the CPU seconds and the megabytes from the link to the plot of the first code cell, in a new browser."""
    with hosted(folder, directives=COMPRESSION + MODULES) as host, launched() as browser:
        tab = Tab(browser.new_page())
        before = cpu_seconds()
        tab.open(host, notebook, animated=True).page.evaluate(f"""() => {{
          const notebook = {NOTEBOOK}.content;
          notebook.activeCellIndex = notebook.widgets.findIndex((cell) => cell.model.type === "code");
          jupyterapp.commands.execute("notebook:clear-cell-output");
        }}""")
        tab.command("notebook:run-cell")
        seconds = cpu_seconds() - before
        assert "image/png" in tab.cells()[0]["outputs"][0]["data"], tab.cells()[0]
        return seconds, sum(size for _, size in host.sent) / 1e6


def first_crash(directives):
    """Return the CPU seconds and the megabytes from the link to a crashed node on the first page, in a new browser."""
    with hosted(directives=directives) as host, launched() as browser:
        page = browser.new_page()
        before = cpu_seconds()
        page.goto(host.address)
        assert LivePage(page).started().crash(1) == "crash n1"
        return cpu_seconds() - before, sum(size for _, size in host.sent) / 1e6, host.sent[0][1] / 1e6


def first_page():
    runs = [(*first_crash(COMPRESSION), *first_plot(SITE, "00_tour.ipynb")) for _ in range(RUNS)]
    seconds, size, page, tour, _ = map(statistics.median, zip(*runs, strict=True))
    print(f"CPU seconds to a crashed node: {seconds:.1f}, the tour's first plot {tour:.1f}, ratio {seconds / tour:.2f}")
    _, plain_size, plain_page = first_crash("")
    print(f"megabytes to a moving cluster: {page:.2f}, without compression {plain_page:.2f}")
    print(f"megabytes to a crashed node: {size:.1f}, without compression {plain_size:.1f}", flush=True)


POLLING = """
import pyodide_js, statistics, time
module = pyodide_js._module
switch = module._Py_EMSCRIPTEN_SIGNAL_HANDLING  # without it, Python never looks at the interrupt buffer

def seconds(code, is_polling):
    dl.Cluster.of([Echo('n1'), Echo('n0')]).run_for("1ms")  # the time limit sets the switch when it starts to poll
    module.HEAP8[switch] = is_polling
    before = time.perf_counter()
    exec(code)
    return time.perf_counter() - before

seconds({code!r}, 1)  # the browser compiles the code meanwhile
runs = [[seconds({code!r}, is_polling) for is_polling in (1, 0, 0, 1)] for _ in range({runs})]
ratios = [(first + last) / (second + third) for first, second, third, last in runs]
round(statistics.median(ratios), 3)
"""


def stop():
    stuck = "class Stuck(dl.Node):\n    def on_start(self, cx):\n        while True: pass\n"
    press = """async () => {
      const before = performance.now();
      document.getElementById("stop").click();
      while (document.getElementById("run").disabled) await new Promise((done) => setTimeout(done, 5));
      return (performance.now() - before) / 1000;
    }"""
    with hosted() as host, launched() as browser:
        (page := browser.new_page(reduced_motion="reduce")).goto(host.address)
        live, times = LivePage(page).started(), []
        for run in range(2 * RUNS):
            live.run(f"{stuck}dl.Cluster.of([Stuck()]).run()", wait=False)
            time.sleep(0.5 + 0.013 * run)
            times.append(page.evaluate(press))
        print(f"seconds until Stop ends a handler: {statistics.median(times):.2f}, at most {max(times):.2f}")
        assert live.run(SETUP) == ""
        for name, code in SIMULATIONS.items():
            print(f"{name}: ratio with polling {live.run(POLLING.format(code=code, runs=3))}", end="", flush=True)


def start():
    with tempfile.TemporaryDirectory() as folder:
        stock = build_stock_site(Path(folder))
        runs = [(first_plot(SITE, "00_tour.ipynb"), first_plot(stock, "line.ipynb")) for _ in range(RUNS)]
    for index, name in enumerate(("CPU seconds", "megabytes")):
        own, peer = (statistics.median(run[side][index] for run in runs) for side in (0, 1))
        print(f"{name} to the first plot: {own:.1f}, stock {peer:.1f}, ratio {own / peer:.2f}", flush=True)


def simulations():
    native = {}
    exec(SETUP, native)
    with hosted() as host, launched() as browser:
        tab = Tab(browser.new_page()).open(host, "README.ipynb")
        assert tab.run(SETUP) == []

        def times(code):
            before = time.process_time()
            exec(code, native)
            own, before = time.process_time() - before, cpu_seconds()
            assert tab.run(f"{code};") == []
            return cpu_seconds() - before, own

        for name, code in SIMULATIONS.items():
            own, peer = map(statistics.median, zip(*(times(code) for _ in range(RUNS)), strict=True))
            print(f"{name}: {own:.2f} s, native {peer:.2f} s, ratio {own / peer:.2f}", flush=True)


if __name__ == "__main__":
    parts = {part.__name__: part for part in (first_page, stop, start, simulations)}
    for name in sys.argv[1:] or parts:
        parts[name]()
