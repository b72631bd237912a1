"""Parts of CPython's own test suite have the same results for real, under ``distlab run`` and on a host.

Add only tests that keep to their own files and processes: as root, others set the clock or the host's name.
"""

import subprocess

import pytest

import distlab as dl
from support.host_commands import printed, python
from support.platforms import about

SUITES = {
    "_test_eintr": "",
    "test_epoll": "",
    "test_fcntl": "",
    "test_os": "EventfdTests FDInheritanceTests TestInvalidFD PidTests BlockingTests TestSendfile GetRandomTests",
    "test_poll": "",
    "test_select": "",
    "test_selectors": "SelectSelectorTestCase",
    "test_shutil": "TestZeroCopySendfile",
    "test_signal": "PosixTests WakeupSignalTests SiginterruptTest PendingSignalsTests RaiseSignalTest PidfdSignalTest",
    "test_socket": "SendmsgUnixStreamTest RecvmsgUnixStreamTest RecvmsgSCMRightsStreamTest SendRecvFdsTests",
    "test_threadsignals": "",
    "test_wait4": "",
}

RUNNER = """
    import importlib, sys, unittest
    module, names, loader = importlib.import_module("test." + sys.argv[1]), sys.argv[2:], unittest.TestLoader()
    suite = loader.loadTestsFromNames(names, module) if names else loader.loadTestsFromModule(module)
    result = unittest.TextTestRunner(verbosity=2).run(suite)
    assert result.testsRun
    with open("failed", "w") as file:
        print(*[test.id() for test, _ in result.failures + result.errors], file=file)
"""


@pytest.mark.slow
@pytest.mark.parametrize("module", [pytest.param(name, marks=about("test.support")) for name in SUITES])
def test_what_passes_on_linux_passes_in_virtual_time(module, tmp_path):
    command = [*python(RUNNER), module, *SUITES[module].split()]
    result = dl.run_command(command, seeds=1, cwd=tmp_path)
    assert result, str(result)
    failed = {(name, "distlab run") for name in (tmp_path / "failed").read_text().split()}
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, command, timeout=600)
        failed |= {(name, "a host") for name in printed(hosts, "cat failed").split()}
    if failed:
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
        real = (tmp_path / "failed").read_text().split()
        assert not [(name, place) for name, place in failed if name not in real]
