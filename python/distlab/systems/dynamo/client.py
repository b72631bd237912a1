"""Clients of Dynamo: they read all versions of a key, and say what their writes replace."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Literal

from ... import units
from ...cluster import Op
from ...errors import ParameterError, ParameterTypeError
from .versions import VersionContext

if TYPE_CHECKING:
    from .cluster import Dynamo

__all__ = ["DynamoClient", "DynamoOp"]

MERGES = ("union", "latest")


class DynamoOp(Op):
    """A read or write of a key, and how it ended.

    Attributes
    ----------
    values : list
        Of an answered read: the values of all versions, each once; several if clients wrote without knowing of each
        other.
    context : VersionContext or None
        What the client knows of the key after this operation: give it to the next write, to replace that. None while
        there is no answer.
    node : str or None
        The node that answered: the coordinator, or one that forwarded the request to it.
    """

    @property
    def _answer(self) -> Mapping[str, Any]:
        reply = (self.reply or {}).get("dynamo")
        return next(iter(reply.values())) if isinstance(reply, Mapping) else {}

    @property
    def values(self) -> list[Any]:
        return [it for it in self._answer.get("values", ()) if it is not None]

    @property
    def context(self) -> VersionContext | None:
        found = self._answer.get("context")
        return None if found is None else VersionContext(self._row["key"], found)

    @property
    def node(self) -> str | None:
        return self._answer.get("node")


class DynamoClient:
    """A client of Dynamo. It knows the ring, and asks another node when one does not answer.

    Every method returns an operation, which is pending until the cluster has run for long enough. It ends as "ok";
    as "info", if too few nodes could be reached, but some may have stored the write; or as "fail", if none has. A node
    that has just restarted cannot tell, and says "info".
    """

    def __init__(self, cluster: Dynamo, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def get(self, key: str, **options: Any) -> DynamoOp:
        """Read all versions of a key.

        Parameters
        ----------
        key : str
            The key.
        **options
            ``r`` and ``pr``: how many nodes must answer, and how many of them must be owners of the key. ``n``: how
            many of the owners take part. ``node``: the name of the node to ask first.
        """
        return self._ask({"get": {"key": key, "manner": self._manner(options, "r")}})

    def put(
        self,
        key: str,
        value: Any,
        *,
        context: VersionContext | DynamoOp | Literal["last"] | None = "last",
        **options: Any,
    ) -> DynamoOp:
        """Write a key.

        Parameters
        ----------
        key : str
            The key.
        value : object
            A bool, an int, a str, or a list of these and None.
        context : VersionContext or DynamoOp, optional
            What the write replaces: what was read, as the operation that read it or its ``context``. By default what
            this client has last read and written of the key. None: nothing, so that there is one more version.
        **options
            ``w`` and ``pw``: how many nodes must acknowledge it, and how many of them must be owners of the key. ``n,
            node``: as for :meth:`get`.

        Raises
        ------
        ParameterError
            If the context is that of another key, or of an operation that has no answer.
        """
        if value is None:
            raise ParameterError("value", value, "a value: delete() removes what is there")
        return self._write(key, value, context, options)

    def delete(
        self, key: str, *, context: VersionContext | DynamoOp | Literal["last"] | None = "last", **options: Any
    ) -> DynamoOp:
        """Delete what the context stands for; other versions stay. Arguments as for :meth:`put`."""
        return self._write(key, None, context, options)

    def update(self, key: str, merge: str | Callable[[list[Any]], Any] = "union", **options: Any) -> DynamoOp:
        """Read a key, merge its versions, and write the result.

        Parameters
        ----------
        key : str
            The key.
        merge : {"union", "latest"} or callable
            ``"union"``: one list with the items of all versions, each once. ``"latest"``: the value that was written
            last; the others are lost. Or a function that is given the list of values and returns a value. For the last
            two the cluster runs until the versions are read.
        **options
            As for :meth:`put`.

        Returns
        -------
        DynamoOp
            The write; or the read, if that was not answered, or if there is no value that ``"union"`` or ``"latest"``
            could merge. Then nothing is written.
        """
        if isinstance(merge, str) and units.choice(merge, "merge", MERGES) == "union":
            return self._ask({"update": {"key": key, "manner": self._manner(options, "w")}})
        if not isinstance(merge, str) and not callable(merge):
            raise ParameterTypeError("merge", merge, "'union', 'latest', or a function of the list of values")
        read = self.get(key)
        self._cluster.run_until(read)
        if read.status != "ok" or not (callable(merge) or read.values):
            return read
        merged = merge(read.values) if callable(merge) else self._cluster._latest(key, read.values)
        return self.put(key, merged, context=read, **options)

    def _write(self, key: str, value: Any, context: Any, options: Mapping[str, Any]) -> DynamoOp:
        asked = {"key": key, "value": value, "manner": self._manner(options, "w")}
        if not isinstance(context, str):
            asked["context"] = _data(key, context)
        elif context != "last":
            raise ParameterError("context", context, "what was read, 'last', or None")
        return self._ask({"put": asked})

    def _ask(self, call: Any) -> DynamoOp:
        ((kind, _),) = call.items()
        with units.called("", f"call.dynamo.{kind}"):
            return DynamoOp(self._cluster, self._cluster.call(self.name, {"dynamo": call}).number)

    def _manner(self, options: Mapping[str, Any], which: str) -> dict[str, Any]:
        """How an operation is done; ``which`` number it is about: ``r`` or ``w``."""
        allowed = (which, f"p{which}", "n", "node")
        for name, given in options.items():
            if name not in allowed:
                raise ParameterTypeError(name, given, f"no such option: only {', '.join(allowed)}")
        node = options.get("node")
        manner: dict[str, Any] = {} if node is None else {"node": self._cluster._server(node)}
        numbers = {name: it for name, it in options.items() if name != "node"}
        return {**manner, "quorum": self._cluster._quorum(numbers)} if numbers else manner

    def __repr__(self) -> str:
        return f"<DynamoClient {self.name} of {self._cluster!r}>"


def _data(key: str, context: Any) -> Any:
    """What a write replaces, as data."""
    if context is None:
        return {}
    found = context.context if isinstance(context, DynamoOp) else context
    if found is None:
        raise ParameterError("context", context, "an operation that was answered: run the cluster first")
    if not isinstance(found, VersionContext):
        raise ParameterTypeError("context", context, "what get() or put() returned, 'last', or None")
    if found.key != key:
        raise ParameterError("context", found, f"the context of {key!r}")
    return found.data
