"""Runs a scheduler, workers and a client of Dask on hosts."""

import pytest

from support.scripts import run_script

pytestmark = pytest.mark.slow

PROGRAMS = """
    import logging, time
    import dask
    import distlab as dl
    from distributed import Client, Scheduler, Worker

    logging.getLogger("distributed").setLevel("ERROR")

    async def scheduler():
        async with Scheduler(host="scheduler", port=8786, dashboard=False, dashboard_address="scheduler:0") as node:
            await node.finished()

    async def worker():
        async with Worker("tcp://scheduler:8786", nthreads=2, dashboard_address=f"{dl.here().name}:0") as node:
            await node.finished()

    def square(number):
        time.sleep(1 + number % 3)
        return number**2, dl.here().name

    def cluster(**options):
        return dl.Hosts({"scheduler": scheduler, "w1": worker, "w2": worker, "client": None}, seed=1, **options)
"""


def test_a_job_survives_the_crash_of_a_worker_and_repeats_in_any_process(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    script = """
        def job():
            with Client("tcp://scheduler:8786") as client:
                client.wait_for_workers(2)
                return dict(client.submit(list, client.map(square, range(20))).result())

        for _ in range(3):
            with cluster() as hosts:
                hosts.at("3s").crash("w1").at("5s").recover("w1")
                result = hosts.execute("client", job, timeout="10min")
                print(sum(result), sorted(set(result.values())), hosts.errors, hosts.fingerprint)
    """
    lines = {line for _ in range(2) for line in run_script(tmp_path, PROGRAMS, script).splitlines()}
    assert len(lines) == 1 and min(lines).startswith("2470 ['w1', 'w2'] []"), lines


def test_a_client_is_the_default_scheduler_only_on_its_host(tmp_path):
    script = """
        def where():
            return dask.delayed(square)(1).compute()[1][0]

        with cluster() as hosts:
            hosts.execute("client", lambda: Client("tcp://scheduler:8786").wait_for_workers(2))
            print(hosts.execute("client", where), hosts.execute("scheduler", where))
        print(dask.delayed(abs)(-1).compute())
    """
    assert run_script(tmp_path, PROGRAMS, script) == "w s\n1\n"


def test_the_scheduler_and_a_worker_run_as_command_lines(tmp_path):
    script = """
        def job():
            with Client("s:8786") as client:
                return client.submit(abs, -3).result()

        programs = {
            "s": "python -m dask scheduler --host s --no-dashboard --dashboard-address s:0",
            "w": "python -m dask worker s:8786 --host w --no-nanny --no-dashboard --dashboard-address w:0",
        }
        with dl.Hosts(programs | {"client": None}) as hosts:
            assert hosts.execute("client", job) == 3 and not hosts.errors
    """
    run_script(tmp_path, PROGRAMS, script)
