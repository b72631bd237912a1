"""A Redis primary, two replicas and three Sentinels as hosts, and a client on redis-py."""

import shlex

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

SENTINELS = ["s1", "s2", "s3"]
SERVER_CONFIG = """protected-mode no
appendonly yes
repl-diskless-sync-delay 0
"""
SENTINEL_CONFIG = """protected-mode no
sentinel resolve-hostnames yes
sentinel monitor main n1 6379 2
sentinel down-after-milliseconds main 2000
sentinel failover-timeout main 5000
"""


def command(*flags: str, config: str = SERVER_CONFIG) -> list[str]:
    """Return the command of a server. A failover rewrites its configuration file, so a restart must keep that."""
    script = f"test -s conf || echo {shlex.quote(config)} > conf; exec redis-server conf {shlex.join(flags)}"
    return ["sh", "-c", script]


def programs(*flags: str) -> dict[str, list[str]]:
    """Return the command of each host. The first primary is n1."""
    replica = command(*flags, config=SERVER_CONFIG + "replicaof n1 6379")
    sentinel = command("--sentinel", config=SENTINEL_CONFIG)
    return {"n1": command(*flags), "n2": replica, "n3": replica} | dict.fromkeys(SENTINELS, sentinel)


def primary() -> redis.Redis:
    """Return a client of the server that the Sentinels name. It never retries, since that could write twice."""
    options = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": Retry(NoBackoff(), 0)}
    return redis.Sentinel([(name, 26379) for name in SENTINELS], sentinel_kwargs=options).master_for("main", **options)


class Client:
    """Reads and writes integers on the primary. An ``OSError`` tells the history that an outcome is unknown."""

    def __init__(self) -> None:
        self.primary = primary()

    def send(self, *words: object) -> bytes | None:
        try:
            return self.primary.execute_command(*words)
        except redis.RedisError as error:
            raise OSError(error) from error

    def read(self, key: str) -> int | None:
        value = self.send("GET", key)
        return None if value is None else int(value)

    def write(self, key: str, value: int) -> None:
        self.send("SET", key, value)
