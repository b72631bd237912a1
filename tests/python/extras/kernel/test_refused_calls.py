"""Each call that the tracer refuses gives the error of a kernel that lacks or forbids it, which programs expect."""

import errno
import re
import subprocess

import distlab as dl
from support.host_commands import printed, python
from support.paths import ROOT

EVERYWHERE = {
    "clone3": (435, errno.ENOSYS),  # glibc uses clone
    "io_uring_setup": (425, errno.ENOSYS),  # libuv uses epoll and threads
    "io_setup": (206, errno.ENOSYS),  # InnoDB uses threads
    "rseq": (334, errno.ENOSYS),  # glibc uses getcpu
    "futex_waitv": (449, errno.ENOSYS),
    "futex_wake": (454, errno.ENOSYS),
    "futex_wait": (455, errno.ENOSYS),
    "futex_requeue": (456, errno.ENOSYS),
    "preadv2": (327, errno.ENOSYS),  # glibc uses preadv and pwritev
    "pwritev2": (328, errno.ENOSYS),
}
ON_HOSTS = {
    "openat2": (437, errno.ENOSYS),
    "splice": (275, errno.EINVAL),  # Go and grep use read and write
    "msgget": (68, errno.ENOSYS),
    "msgsnd": (69, errno.ENOSYS),
    "msgrcv": (70, errno.ENOSYS),
    "msgctl": (71, errno.ENOSYS),
    "mq_open": (240, errno.ENOSYS),
    "mq_unlink": (241, errno.ENOSYS),
    "clock_settime": (227, errno.EPERM),
    "settimeofday": (164, errno.EPERM),
    "sethostname": (170, errno.EPERM),
    "mount": (165, errno.EPERM),
    "reboot": (169, errno.EPERM),
}


def expecting(calls):
    """Return a program that checks the errors. Its arguments are invalid, so a call that got through has no effect."""
    return python(f"""
        import ctypes
        libc = ctypes.CDLL(None, use_errno=True)
        for name, (number, expected) in {calls}.items():
            result = libc.syscall(number, *[ctypes.c_long(-4096)] * 6)
            assert (result, ctypes.get_errno()) == (-1, expected), name
    """)


def test_refused_calls_give_their_errors(tmp_path):
    assert dl.run_command(expecting(EVERYWHERE), seeds=1, cwd=tmp_path)
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, expecting(EVERYWHERE | ON_HOSTS))


def test_no_refused_call_lacks_a_case():
    tables = "".join((ROOT / "src/extras/tracer" / name).read_text() for name in ("syscalls.rs", "host/calls.rs"))
    arms = re.findall(r"((?:SYS_\w+[\s|)]+)+)=>[\s{]*(?:call\.fail|self\.refuse|self\.lack)\(", tables)
    (listed,) = re.findall(r"const UNAVAILABLE[^;]*", tables)
    assert set(re.findall(r"SYS_(\w+)", " ".join([listed, *arms]))) == {*EVERYWHERE, *ON_HOSTS}


def test_no_copy_to_standard_output_is_lost(tmp_path):
    program = python("""
        import ctypes, errno, os
        libc, (reader, writer), file = ctypes.CDLL(None, use_errno=True), os.pipe(), os.memfd_create("")
        os.write(writer, b"x"), os.pwritev(file, [b"x"], 0)
        vector = (ctypes.c_char_p * 2)(b"x", 1)
        for call, *arguments in [
            (libc.sendfile, 1, file, None, 1),
            (libc.tee, reader, 1, 1, 0),
            (libc.splice, reader, None, 1, None, 1, 0),
            (libc.vmsplice, 1, vector, 1, 0),
        ]:
            if call(*arguments) < 0 and ctypes.get_errno() == errno.EINVAL:
                os.write(1, b"x")
        raise SystemExit(1)
    """)
    assert subprocess.run(program, capture_output=True, check=False).stdout == b"xxxx"
    assert dl.run_command(program, seeds=1, cwd=tmp_path).failures[0].output == "xxxx"
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", program).stdout == "xxxx"
