"""Matches a reason with the known forms of sentences, each of which has a function that checks its claims."""

import json
import re
from dataclasses import dataclass
from typing import Any

from .objects import Op

FORMS = []

_SLOTS = {
    "@": r"<(\d+)>",  # an operation
    "$": r"(null|true|false|-?\d+|\[[^\]]*\])",  # a value
    "%": r"([xyl])",  # a key
    "&": r"(<\d+>(?:; <\d+>)*)",  # a path of operations
    "*": r"(.*?)",
}


@dataclass
class Case:
    """A history, the arguments of its check, and the verdict."""

    ops: list[Op]
    model: str
    spec: str | None = None
    versions: dict | None = None
    initial: Any = None
    verdict: Any = None

    @property
    def offender(self):
        return self.ops[self.verdict.culprits[0]]

    def name(self, op):
        is_alone = sum(other.process == op.process for other in self.ops) == 1
        return op.process if is_alone else f"{op.process}#{op.row}"

    def on(self, key, *kinds):
        return [op for op in self.ops if op.key == key and (not kinds or op.kind in kinds)]

    def is_process(self, text, op):
        return text in (op.process, f"<{op.row}>")


def form(template, *anomalies, group="reason"):
    """Register the check of a form. It receives the case and the contents of the slots, and may name the anomaly."""
    slots = [char for char in template if char in _SLOTS]
    pattern = re.compile("".join(_SLOTS.get(char) or re.escape(char) for char in template))

    def register(check):
        FORMS.append((group, template, pattern, slots, anomalies, check))
        return check

    return register


def verify(case, text, group="reason", *more):
    """Check the claims of a text, and return the result of its check. Fails if the text has no known form."""
    for own, template, pattern, slots, anomalies, check in FORMS:
        if own == group and (match := pattern.fullmatch(text)):
            USED.add(template)
            assert not anomalies or case.verdict.anomaly in anomalies
            return check(case, *more, *(_parse(case, *pair) for pair in zip(slots, match.groups(), strict=True)))
    raise AssertionError(f"unknown form of a {group}: {text}")


USED = set()
"""The templates that have matched."""


def _parse(case, slot, text):
    if slot == "&":
        return cited(case, text)
    if slot == "$":
        return json.loads(text.replace("...", '"..."'))
    return case.ops[int(text)] if slot == "@" else text


def cited(case, text):
    return [case.ops[int(row)] for row in re.findall(r"<(\d+)>", text)]


def describe(op):
    given = [text if isinstance(text, str) else json.dumps(text) for text in (op.key, op.argument) if text is not None]
    call = f"{op.kind}({', '.join(given)})"
    if op.status != "ok":
        return f"{call} {'failed' if op.status == 'fail' else 'unknown'}"
    has_result = op.result is not None or op.kind in ("read", "dequeue", "pop", "peek", "swap")
    return f"{call} -> {json.dumps(op.result)}" if has_result else call


def with_rows(case, text):
    """Replace each mention of an operation by ``<row>``. One with a wrong name or description is left over."""
    for op in case.ops:
        name, call = re.escape(case.name(op)), re.escape(describe(op))
        failed = re.escape(describe(op).removesuffix(" failed"))
        mention = rf"{name}: {call}|{call} by {name}|{failed} by {name}|{name}" if op.kind != "txn" else name
        text = re.sub(rf"(?<![\w#])(?:{mention})(?![\w#])", f"<{op.row}>", text)
    return text
