"""The sockets, pipes, locks, threads and command lines of Python programs, built on the scheduler."""
