"""Splits the command lines of ``--server`` and ``--client`` into words, and fills in their placeholders."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

from ....errors import ParameterError

MAX_LENGTH = 10_000
"""The maximum number of characters in a command line, before its placeholders are filled in."""

_PLACEHOLDER = re.compile(
    r"\{(?P<literal>\{\w+\})\}"
    r"|(?<!\$)\{(?P<list>nodes|peers)(?=[:}])(?::(?P<item>(?:[^{}]|\{\w+\})*+))?(?P<end>\})?"
    r"|(?<!\$)\{(?P<field>[A-Za-z]\w*)\}"
)
_SHELL_SYNTAX = re.compile(r"&&?|\|\|?|;|<|[12&]?>>?(&[12])?")
_ALLOWED = "{name}, {index}, {number}, {address}, {nodes} or {peers} (write {{word}} for a literal {word})"


def command_of(text: str, flag: str, addresses: Mapping[str, str], node: str | None) -> list[str]:
    """Return the command of a node, or with None that of all clients. ``addresses`` has each node's IP address.

    Examples
    --------
    >>> command_of("raft --id {index} --peers {peers:{name}:80}", "--server", dict.fromkeys("abc", ""), "b")
    ['raft', '--id', '1', '--peers', 'a:80,c:80']
    """
    indices = {name: index for index, name in enumerate(addresses)}

    def fill(word: str, name: str | None, *, is_item: bool = False) -> str:
        return _PLACEHOLDER.sub(lambda match: replace(match, name, is_item), word)

    def replace(match: re.Match[str], name: str | None, is_item: bool) -> str:
        if match["literal"]:
            return match["literal"]
        if name is None and match["list"] != "nodes":
            allowed = "no placeholder but {nodes}, since a client reads its name and its server from its first line"
            raise ParameterError(flag, match[0], allowed)
        if match["list"]:
            item = "{name}" if match["item"] is None else match["item"]
            if is_item or not match["end"] or "{" not in item:
                raise ParameterError(flag, match[0], "a list such as {nodes:{name}:80}, in one word and not nested")
            listed = [other for other in addresses if match["list"] == "nodes" or other != name]
            return ",".join(fill(item, other, is_item=True) for other in listed)
        assert name is not None
        fields = {"name": name, "index": indices[name], "number": indices[name] + 1, "address": addresses[name]}
        if match["field"] not in fields:
            raise ParameterError(flag, match[0], _ALLOWED)
        return str(fields[match["field"]])

    return [fill(word, node) for word in _words(text, flag)]


def _words(text: str, flag: str) -> list[str]:
    if len(text) > MAX_LENGTH:
        raise ParameterError(flag, text, f"a command line of at most {MAX_LENGTH:,} characters")
    try:
        words = shlex.split(text)
    except ValueError as error:
        raise ParameterError(flag, text, f"a command line with the quoting of a shell ({error})") from None
    if not words:
        raise ParameterError(flag, text, "a command line")
    for word in filter(_SHELL_SYNTAX.fullmatch, words):
        if word in text.split():  # otherwise it was quoted
            raise ParameterError(flag, problem=f"{word} needs a shell: use sh -c '...', or a script")
    return ["env", *words] if re.match(r"\w+=", words[0]) else words
