"""The watchdog reads the stacks of threads that are running."""

import pytest

from support.scripts import run_script
from support.tiers import scaled


def test_reading_a_stack_survives_collections_that_let_its_thread_run(tmp_path):
    script = f"""
        import gc, threading, time
        from distlab._usercode import watchdog

        def descend(depth):
            return descend(depth - 1) if depth else time.sleep(0)

        def work():
            while not done:
                descend(300), descend(3)
                seen.add(gc.isenabled())

        done, seen = False, set()
        gc.callbacks.append(lambda *_: threading.current_thread() is worker or time.sleep(1e-5))
        worker = threading.Thread(target=work, daemon=True)
        worker.start()
        gc.freeze()
        gc.set_threshold(1)
        assert not any(watchdog.is_debugged(worker.ident) for _ in range({scaled(30, 500)}))
        assert watchdog.frames_of(worker.ident)[-1].f_code.co_name == "_bootstrap"
        done = True
        worker.join()
        assert seen == {{True}}
        gc.disable()
        assert watchdog.frames_of(threading.get_ident()) and not gc.isenabled()
    """
    assert run_script(tmp_path, script) == ""


@pytest.mark.thorough
def test_a_mock_of_sleep_does_not_shorten_the_time_limit(tmp_path):
    script = """
        from time import sleep
        from unittest import mock
        import distlab as dl

        class Slow(dl.Node):
            def on_start(self, ctx):
                sleep(0.2)

        with mock.patch("time.sleep") as mocked:
            dl.Cluster({"a": Slow()}).run()
        print(mocked.call_count)
    """
    assert run_script(tmp_path, script).splitlines()[-1] == "0"
