"""Counts the open descriptors of this process on any platform."""

import os
from contextlib import suppress


def open_descriptors():
    count = 0
    for descriptor in range(2048):
        with suppress(OSError):
            os.get_inheritable(descriptor)
            count += 1
    return count
