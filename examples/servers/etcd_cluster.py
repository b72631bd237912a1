"""Three etcd members as hosts, and a client for their JSON gateway that needs only the standard library."""

import base64
import http.client
import json
from typing import Any

import distlab as dl

MEMBERS = ["n1", "n2", "n3"]


def command(name: str, members: list[str], *flags: str) -> list[str]:
    """Return the command of a member. All members use the same ports, and know each other by name."""
    return [
        "etcd",
        f"--name={name}",
        "--data-dir=data",
        "--listen-client-urls=http://0.0.0.0:2379",
        f"--advertise-client-urls=http://{name}:2379",
        "--listen-peer-urls=http://0.0.0.0:2380",
        f"--initial-advertise-peer-urls=http://{name}:2380",
        "--initial-cluster=" + ",".join(f"{member}=http://{member}:2380" for member in members),
        *flags,
    ]


def programs() -> dict[str, list[str]]:
    """Return the command of each host."""
    return {name: command(name, MEMBERS) for name in MEMBERS}


class Client:
    """A client of one member. By default, the workload's hosts c0, c1 and c2 use n1, n2 and n3."""

    serializable = False

    def __init__(self, member: str | None = None, port: int = 2379) -> None:
        self.member = member or MEMBERS[int(dl.here().name[1:]) % len(MEMBERS)]
        self.port = port
        self.idle: list[http.client.HTTPConnection] = []

    def post(self, path: str, **request: object) -> Any:
        """Return the response to a request. An ``OSError`` tells the history that its outcome is unknown."""
        connection = self.idle.pop() if self.idle else http.client.HTTPConnection(self.member, self.port, timeout=2)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(request).encode())
            response = connection.getresponse()
            body = response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            raise OSError(error) from error
        self.idle.append(connection)
        if response.status != 200:
            raise OSError(body)
        return json.loads(body)

    def read(self, key: str) -> Any:
        found = self.post("kv/range", key=_encode(key), serializable=self.serializable).get("kvs")
        return found and json.loads(base64.b64decode(found[0]["value"]))

    def write(self, key: str, value: object) -> None:
        self.post("kv/put", key=_encode(key), value=_encode(value))

    def is_leader(self) -> bool:
        status = self.post("maintenance/status")
        return status.get("leader") == status["header"]["member_id"]


class SerializableClient(Client):
    """A client whose reads skip the quorum, so they may be stale."""

    serializable = True


def _encode(value: object) -> str:
    return base64.b64encode(json.dumps(value).encode()).decode()
