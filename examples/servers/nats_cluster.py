"""Three NATS servers with JetStream as hosts, and a client of a replicated key-value bucket on nats-py."""

import nats
from nats.js.errors import KeyNotFoundError
from nats.js.kv import KeyValue

MEMBERS = ["n1", "n2", "n3"]


def programs() -> dict[str, list[str]]:
    """Return the command of each host."""
    routes = ",".join(f"nats://{name}:6222" for name in MEMBERS)
    flags = ["--jetstream", "--store_dir=data", "--cluster_name=main", "--cluster=nats://0.0.0.0:6222"]
    return {name: ["nats-server", f"--name={name}", *flags, f"--routes={routes}"] for name in MEMBERS}


class Client:
    """Reads and writes integers. An ``OSError`` tells the history that an outcome is unknown."""

    connection: nats.NATS | None = None
    bucket: KeyValue | None = None

    async def open(self) -> KeyValue:
        if self.connection is None:
            self.connection = await nats.connect([f"nats://{name}:4222" for name in MEMBERS], error_cb=_ignore)
        if self.bucket is None:
            self.bucket = await self.connection.jetstream(timeout=1).create_key_value(bucket="main", replicas=3)
        return self.bucket

    async def read(self, key: str) -> int | None:
        try:
            return int((await (await self.open()).get(key)).value)
        except KeyNotFoundError:
            return None
        except nats.errors.Error as error:
            raise OSError(error) from error

    async def write(self, key: str, value: int) -> None:
        try:
            await (await self.open()).put(key, b"%d" % value)
        except nats.errors.Error as error:
            raise OSError(error) from error


async def _ignore(error: Exception) -> None:
    """Keep the library from logging each broken connection, after which it reconnects by itself."""
