"""Translates the log format strings of nginx, Apache, Envoy and HAProxy into literal text and variables."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import NamedTuple

from ... import units
from ...errors import ParameterError

__all__ = ["URL_NAMES", "LogFormat", "Variable", "has_date", "log_format_of"]

MAX_LENGTH = 10_000
"""The maximum number of characters in a format string."""

MAX_VARIABLES = 200
"""The maximum number of variables in it."""

URL_NAMES = ("url", "request_uri", "uri", "document_uri", "path")
"""The variables that hold the URL, the most complete one first."""


class Variable(NamedTuple):
    """A variable of a format string, with the literal text that follows it."""

    name: str
    shape: str = "text"  # see `LogParser.template`
    unit: str | None = None  # of a duration
    logged_at: str | None = None  # for a timestamp: "start" or "end"
    strftime: str | None = None  # for a timestamp: its format, if that can be configured or combined
    literal: str = ""


class LogFormat(NamedTuple):
    """A format string: its description, the text before its first variable, and its variables."""

    name: str
    prefix: str
    variables: list[Variable]


def _timestamp(logged_at: str, strftime: str | None = None, name: str = "time") -> Variable:
    return Variable(name, "time", None, logged_at, strftime)


def _named(name: str) -> Variable:
    name = re.sub(r"\W+", "_", name).strip("_").lower()
    shapes = {"request": "request", "method": "method", "request_method": "method", "status": "number"}
    return Variable(name, shapes.get(name, "text"))


_LOCAL_TIME = "%d/%b/%Y:%H:%M:%S %z"


def _nginx_variable(name: str) -> Variable:
    """Return a variable of nginx, which reads the clock when it writes the line."""
    if name in ("time_local", "time_iso8601", "msec"):
        return _timestamp("end", {"time_local": _LOCAL_TIME, "msec": "%s.%3f"}.get(name), name)
    if re.fullmatch(r"upstream_(addr|status|bytes_\w+|response_length|(connect|header|queue|response)_time)", name):
        return Variable(name, "tries", "s" if name.endswith("_time") else None)
    return Variable(name, "number", "s") if name == "request_time" else _named(name)


_APACHE = {"a": "address", "h": "address", "l": "identity", "u": "remote_user", "r": "request", "s": "status"}
_APACHE |= {"b": "bytes", "B": "bytes", "O": "bytes", "I": "bytes_received", "m": "method", "U": "path", "q": "query"}
_APACHE |= {"v": "host", "V": "host", "p": "port", "H": "protocol"}
_APACHE_TIMES = {"sec": "%s", "msec": "%s%3f", "usec": "%s%6f", "msec_frac": "%3f", "usec_frac": "%6f"}


def _apache(match: re.Match[str]) -> list[str | Variable]:
    argument, letter = match.groups("")
    if letter == "t":
        logged_at, form = "end" if argument.startswith("end") else "start", re.sub("^(begin|end):?", "", argument)
        time = _timestamp(logged_at, _APACHE_TIMES.get(form, form or _LOCAL_TIME))
        return [time] if form else ["[", time, "]"]
    if letter in ("D", "T"):
        unit = "us" if letter == "D" else argument if argument in ("ms", "us") else "s"
        return [Variable("duration", "number", unit)]
    name = _APACHE.get(letter, argument)
    return [_named(name) if name else Variable(f"%{letter}")]


_ENVOY = {"response_code": "status", "bytes_sent": "bytes", "authority": "host", "x_forwarded_for": "address"}
_ENVOY |= {"path": "url", "x_envoy_original_path": "url", "x_envoy_upstream_service_time": "upstream_service_time"}


def _envoy(match: re.Match[str]) -> list[str | Variable]:
    command, argument = match.groups("")
    if command.removesuffix("_LOCAL") in ("START_TIME", "EMIT_TIME"):
        form = re.sub(r"%E[\d*]S", "%S%.f", argument).replace("%Ez", "%z").replace("%E4Y", "%Y").replace("%f", "%9f")
        return [_timestamp("start" if command.startswith("START") else "end", form or None)]
    is_header = command in ("REQ", "RESP", "REQUEST_HEADER", "RESPONSE_HEADER", "REQ_WITHOUT_QUERY")
    name = _named(argument.rpartition("?")[2] if is_header else command).name
    name = _ENVOY.get(name, name)
    is_timer = name.endswith(("duration", "service_time")) and name != "common_duration"
    return [Variable(name, "number", "ms") if is_timer else _named(name)]


_HAPROXY = {"ci": "address", "ST": "status", "B": "bytes", "r": "request", "HM": "method", "HU": "url", "s": "server"}
_HAPROXY |= {"HP": "path", "HPO": "path", "HQ": "query", "[capture.req.uri]": "url", "[capture.req.method]": "method"}
_HAPROXY_TIMES = dict.fromkeys(("T", "Tl", "trg", "trl"), _LOCAL_TIME) | {"Ts": "%s", "ms": "%3f"}
_HAPROXY_TIMES |= dict.fromkeys(("t", "tr"), "%d/%b/%Y:%H:%M:%S.%3f")
_HAPROXY_TIMERS = {"Tr": "upstream_service_time", "Ta": "duration", "Tt": "duration"}


def _haproxy(match: re.Match[str]) -> list[str | Variable]:
    flags, alias, space = match.groups("")
    if alias == "o":  # sets the flags of all later variables
        return []
    if alias in _HAPROXY_TIMES:
        return [_timestamp("start", _HAPROXY_TIMES[alias]), space[:1]]
    if alias.startswith("T"):
        return [Variable(_HAPROXY_TIMERS.get(alias, alias), "number", "ms"), space[:1]]
    if alias in ("hr", "hs") and space:
        return [Variable(alias, "captures")]
    variable = _named(_HAPROXY[alias]) if alias in _HAPROXY else Variable(f"%{alias}")
    is_inherited = "%{+Q}o" in match.string[: match.start()] and "-Q" not in flags
    quote = '"' if ("+Q" in flags or is_inherited) and alias in _HAPROXY and alias not in ("ST", "B") else ""
    return [quote, variable, quote + space[:1]]


_DIALECTS: dict[str, tuple[str, Callable[[re.Match[str]], list[str | Variable]]]] = {
    "nginx": (r"\$(?:\{(\w+)\}|(\w+))", lambda match: [_nginx_variable((match[1] or match[2]).lower())]),
    "Apache": (r"%%|%[<>!\d,]*+(?:\{([^}]*)\})?[<>]?(\^t[io]|[A-Za-z])", _apache),
    "Envoy": (r"%%|%([A-Z][A-Z_\d]+)(?:\(([^)]*)\))?(?::\d+)?%", _envoy),
    "HAProxy": (r"%%|%(?:\{([^}]*)\})?(\[[^\]]*\]|[A-Za-z]+)( *)", _haproxy),
}
"""The pattern of each server's variables, and the function that translates a match."""

_DIRECTIVES = {"log_format": "nginx", "logformat": "Apache", "customlog": "Apache", "log-format": "HAProxy"}
_QUOTED = r""""(?:[^"\\]|\\.)*+"|'(?:[^'\\]|\\.)*+'"""
_WORD = re.compile(rf"#[^\n]*|;|{_QUOTED}|(?:[^\s;\\]|\\.)++", re.DOTALL)
_ALLOWED = "the format string of nginx, Apache, Envoy or HAProxy"


def log_format_of(source: str) -> LogFormat:
    """Translate a format string, or the directive of a configuration file that contains it."""
    if len(units.text(source, "log_format")) > MAX_LENGTH:
        raise ParameterError("log_format", len(source), f"at most {MAX_LENGTH:,} characters")
    server, text = _unwrapped(source.encode(errors="backslashreplace").decode())
    text = re.sub(r"\s*\n\s*", " ", text)
    text = re.sub(r"""\\([nt"' \\])""", lambda match: {"n": "\n", "t": "\t"}.get(match[1], match[1]), text).rstrip()
    server = server or _server_of(text)
    pattern, translate = _DIALECTS[server]
    pieces: list[str | Variable] = []
    end = 0
    for match in re.finditer(pattern, text):
        pieces += [text[end : match.start()], *(["%"] if match[0] == "%%" else translate(match))]
        end = match.end()
    start, *variables = _joined([*pieces, text[end:]])
    if not variables:
        raise ParameterError("log_format", source, f"{_ALLOWED}, or None to recognize a default format")
    if len(variables) > MAX_VARIABLES:
        raise ParameterError("log_format", len(variables), f"at most {MAX_VARIABLES} variables")
    return LogFormat(f"{server}, from log_format", start.literal, variables)


def _unwrapped(source: str) -> tuple[str | None, str]:
    """Return the server if a directive tells it, and the format without the directive and its quotes."""
    text = re.sub(r"\\\r?\n", "", source).strip()
    text = re.sub(
        r"^(?:inline_string|text_format|format|accessLogFormat|log-format-upstream):\s*(?:[|>]-?\s+)?", "", text
    )
    first, *words = [word for word in _WORD.findall(text) if word[0] not in "#;"] or [""]
    server = _DIRECTIVES.get(first.lower())
    if server is None:
        # A format may itself consist of quoted variables, but then each has quotes of its own.
        words = [first, *words]
        is_wrapped = all(re.fullmatch(_QUOTED, word, re.DOTALL) for word in words) and (
            len(words) < 2 or first[0] == "'"
        )
        return None, "".join(word[1:-1] for word in words) if is_wrapped else text
    if any(word.lower() in _DIRECTIVES for word in words[1:]):
        raise ParameterError("log_format", source, "one directive: that of this file")
    if first.lower() in ("log_format", "customlog"):  # a name or a path comes first
        words = [word for word in words[1:] if not word.startswith("escape=")]
    if server != "nginx" and words and words[0].startswith('"'):
        # The outermost quotes count, since a Python string that is not raw loses the backslashes of the inner ones.
        last = next(word for word in reversed(words) if '"' in word)
        return server, text[text.index(words[0]) + 1 : text.rindex(last) + last.rindex('"')]
    words = words if server == "nginx" else words[:1]
    return server, "".join(word[1:-1] if word[0] in "\"'" else word for word in words)


def _server_of(text: str) -> str:
    if re.search(r"%(START_TIME|EMIT_TIME|REQ\()", text):
        return "Envoy"
    if re.search(r"\$\{?\w", text):
        return "nginx"
    return "HAProxy" if re.search(r"%(\[|\{[+-][QEX]|(ci|tr[gl]?|T[alrst]|ST|H[MUP])\b)", text) else "Apache"


def _joined(pieces: list[str | Variable]) -> list[Variable]:
    """Attach literal text to the variable before it, and merge variables that make one value. The first is a dummy."""
    variables = [Variable("")]
    for piece in pieces:
        last = variables[-1]
        if isinstance(piece, str):
            variables[-1] = last._replace(literal=last.literal + piece)
        elif last.strftime and piece.strftime and not has_date(piece) and last.logged_at == piece.logged_at:
            variables[-1] = last._replace(strftime=last.strftime + last.literal + piece.strftime, literal="")
        elif last.literal or len(variables) == 1 or last.shape == "captures":
            variables.append(piece)
        else:  # nothing separates them, as in $uri$is_args$args
            is_url = last.name in URL_NAMES or piece.name in URL_NAMES
            variables[-1] = Variable("url" if is_url else f"{last.name}+{piece.name}")
    return variables


def has_date(variable: Variable) -> bool:
    """Return whether a variable is a timestamp with a year, and not just a part of one."""
    return variable.shape == "time" and re.search("%[YyFDsc+]", variable.strftime or "%Y") is not None
