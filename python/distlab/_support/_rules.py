"""Declarations of what an option needs, or what replaces it. Each gives a warning or an error, and a docstring's text.

Examples
--------
>>> @Rules(sugar=needs(drink="tea"), ice=refused(not_with("hot")))
... def order(drink="water", sugar=0, ice=False, hot=False): ...
>>> order(ice=True, hot=True)
Traceback (most recent call last):
...
distlab.ParameterError: ice: True is not allowed with hot=. Change that, or use False
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import wraps
from textwrap import fill
from typing import Any, NamedTuple, TypeVar

from .. import units
from .._core import nanoseconds
from ..errors import NoEffectWarning, ParameterError, warn
from ..errors._warn import one_call

_Target = TypeVar("_Target", bound=Callable[..., Any])

OTHERS, COMBINATIONS = "Other Parameters", "Combining parameters"
"""The headings of the parameters that a first experiment does not need, and of the list of rules after them."""

_MANY_OPTIONS = 4
_POSITIVE_FORMS = {"without": "needs", "unless": "applies only if"}


class Rule(NamedTuple):
    """A condition under which an option has no effect, or is refused."""

    holds: Callable[[Any], object]  # gets the `Arguments` of the call, or whatever else `Rules.check` is given
    when: str  # completes "It has no effect", as in 'without control="2pl"'
    advice: str = ""  # a further sentence of the message
    is_error: bool = False
    flag: str = ""  # the flag of the option's value that an error is about, if it is not about the whole value


class Arguments:
    """The arguments of a call, as attributes. Those that were left out have their defaults, or are None."""

    def __init__(self, passed: Mapping[str, Any], defaults: Mapping[str, Any]) -> None:
        self._passed, self._defaults = passed, defaults

    def __getattr__(self, name: str) -> Any:
        return self._passed.get(name, self._defaults.get(name))

    def was_passed(self, name: str) -> bool:
        """Return whether the call has this argument, even if with its default."""
        return name in self._passed

    def has(self, *names: str, **values: Any) -> bool:
        """Return whether any named argument is off its default, or any keyword has its value or one of a tuple."""
        return any(not _equals(getattr(self, name), self._defaults.get(name)) for name in names) or any(
            _equals(getattr(self, name), value) for name, value in _pairs(values)
        )


def needs(*names: str, advice: str = "", **values: Any) -> Rule:
    """Return the rule that an option acts only beside one of these arguments, as :meth:`Arguments.has` takes them."""
    return Rule(lambda given: not given.has(*names, **values), f"without {_listed(names, values)}", advice)


def not_with(*names: str, advice: str = "", **values: Any) -> Rule:
    """Return the rule that any of these arguments replaces an option, or switches it off."""
    return Rule(lambda given: given.has(*names, **values), f"with {_listed(names, values)}", advice)


def refused(rule: Rule, flag: str = "") -> Rule:
    """Return a rule that raises an error in place of the warning. It sees the arguments before they are validated."""
    return rule._replace(is_error=True, flag=flag)


def harmless(when: str) -> Rule:
    """Return a rule that is only documented, since no result misleads: a loop may pass one seed to every policy."""
    return Rule(lambda _: False, when)


class Rules:
    """The rules of some options, by their names. For each option, the first rule that holds counts.

    As the decorator of a function or class, it checks every option that is off its default, and documents the rules.
    """

    def __init__(self, **rules: Rule | list[Rule]) -> None:
        self.rules = {name: own if isinstance(own, list) else [own] for name, own in rules.items()}

    def __call__(self, target: _Target) -> _Target:
        decorated: Any = target
        if isinstance(target, type):
            decorated.__init__ = self._checking(decorated.__init__)
        else:
            decorated = self._checking(target)
        return self.document(decorated)  # type: ignore[no-any-return]

    def _checking(self, function: Callable[..., Any]) -> Callable[..., Any]:
        parameters = inspect.signature(function).parameters.values()
        positional = [own.name for own in parameters if own.kind <= own.POSITIONAL_OR_KEYWORD]
        defaults = {own.name: own.default for own in parameters if own.default is not own.empty}
        has_more = any(own.kind is own.VAR_KEYWORD for own in parameters)
        assert has_more or self.rules.keys() <= defaults.keys(), f"rules for no option: {[*self.rules]}"

        @wraps(function)
        def call(*arguments: Any, **options: Any) -> Any:
            passed = dict(zip(positional, arguments, strict=False)) | options
            given = Arguments(passed, defaults)
            used = {name: passed[name] for name in self.rules if name in passed and given.has(name)}
            self.refuse(given, used, defaults)
            result = function(*arguments, **options)
            self.check(given, *used)  # only now, since the function has validated the arguments
            return result

        return one_call(call)

    def refuse(self, given: Any, used: Mapping[str, Any], defaults: Mapping[str, Any]) -> None:
        """Raise an error if a rule refuses one of the ``used`` options."""
        for name, value in used.items():
            if rule := self._broken(name, given, is_error=True):
                condition = rule.when + (rule.advice and f" ({rule.advice})")
                if rule.flag:
                    raise ParameterError(f"{name}.{rule.flag}", True, f"False {condition}")
                raise ParameterError(name, value, f"{defaults.get(name)!r} {condition}")

    def check(self, given: Any, *used: str, of: str = "", once: tuple[Any, str] | None = None) -> None:
        """Warn of those ``used`` options that have no effect. ``of`` names their owner, and ``once`` is a scope."""
        warn(NoEffectWarning, "idle option", *self.reasons(given, *used, of=of), once=once)

    def reasons(self, given: Any, *used: str, of: str = "") -> list[str]:
        """Return the texts of those warnings, for a caller that issues them later."""
        idle = [(name, rule) for name in used if (rule := self._broken(name, given, is_error=False))]
        return [f"{name}={of} has no effect {rule.when}{rule.advice and '. '}{rule.advice}" for name, rule in idle]

    def _broken(self, name: str, given: Any, *, is_error: bool) -> Rule | None:
        return next(
            (rule for rule in self.rules.get(name, ()) if rule.is_error == is_error and rule.holds(given)), None
        )

    def document(self, target: _Target) -> _Target:
        """Add the rules to the entries of their options in a docstring, or else to that of ``**options``.

        If the docstring has other parameters, a list after them takes the rules of the first ones, and states each rule
        that many options share only once.
        """
        doc = inspect.cleandoc(target.__doc__ or "")
        first = entries(doc, "Parameters") if _section(doc, OTHERS) else {}
        sharing: dict[str, list[str]] = {}
        for name, rules in self.rules.items() if first else ():
            for rule in rules:
                sharing.setdefault(_title(rule), []).append(f"``{name}``")
        shared = {title: names for title, names in sharing.items() if len(names) >= _MANY_OPTIONS}
        items = [f"{title}: {', '.join(names)}." for title, names in shared.items()]
        for name, rules in self.rules.items():
            text = _sentences(name, [rule for rule in rules if _title(rule) not in shared])
            if text and name in first:
                items.append(text)
            elif text:
                known = entries(doc) or entries(doc, "Attributes")
                entry = known.get(name) or known.get("**options") or doc.partition("\n")[0]
                indent = "    " if "\n" in entry else ""
                gap = "\n" if indent and "\n\n" not in entry else "\n\n"
                doc = doc.replace(entry, entry + gap + _formatted(text, indent, indent), 1)
        if items:
            heading = "" if _section(doc, COMBINATIONS) else f"\n\n{COMBINATIONS}\n{'-' * len(COMBINATIONS)}"
            last = _section(doc, COMBINATIONS) or _section(doc, OTHERS)
            doc = doc.replace(last, "\n".join([last + heading, *(_formatted(item, "- ", "  ") for item in items)]), 1)
        target.__doc__ = target.__doc__ and doc
        return target


def _condition(rule: Rule) -> str:
    return (rule.flag and f"with {rule.flag}=True ") + rule.when


def _title(rule: Rule) -> str:
    """Return the words that introduce the options which share a rule."""
    return f"These {'are not allowed' if rule.is_error else 'have no effect'} {_condition(rule)}"


def _sentences(name: str, rules: list[Rule]) -> str:
    """Return the rules of an option as text. A refusal that has a positive form, such as "needs", is given in that."""
    conditions: dict[tuple[str, str], list[str]] = {}
    for rule in sorted(rules, key=lambda rule: not rule.is_error):
        word, _, rest = (condition := _condition(rule)).partition(" ")
        if rule.is_error and word in _POSITIVE_FORMS:
            conditions.setdefault((_POSITIVE_FORMS[word], " and "), []).append(rest)
        else:
            verb = "is not allowed" if rule.is_error else "has no effect"
            conditions.setdefault((verb, ", or "), []).append(condition)
    predicates = [f"{verb} {link.join(own)}." for (verb, link), own in conditions.items()]
    return f"``{name}`` {' It '.join(predicates)}" if predicates else ""


def _formatted(text: str, first_indent: str, indent: str) -> str:
    """Mark the arguments in a text as code, and wrap it."""
    text = re.sub(r'\w+=("[^"]*"|[\w.]+\([^)]*\)|[\w.]*\w)?', r"``\g<0>``", text)
    return fill(text, 116, initial_indent=first_indent, subsequent_indent=indent, break_on_hyphens=False)


def _section(doc: str, heading: str) -> str:
    """Return the text below a heading of a docstring, up to the next paragraph that is not indented."""
    return re.split(r"\n\n(?=\S)", doc.partition(f"{heading}\n{'-' * len(heading)}\n")[2])[0]


def entries(doc: str, *sections: str) -> dict[str, str]:
    """Return the entry of each name in some sections of a docstring; by default, that of each parameter."""
    found: dict[str, str] = {}
    for heading in sections or ("Parameters", OTHERS):
        for entry in filter(None, re.split(r"\n(?=\S)", _section(doc, heading))):
            names = entry.partition("\n")[0].partition(" : ")[0]
            found |= dict.fromkeys(names.split(", "), entry)
    return found


def _equals(value: Any, known: Any) -> bool:
    """Return whether an argument, which may be of any type, spells a known word, duration or other value."""
    if value is known or value is None or known is None:
        return value is known
    with suppress(TypeError, ValueError):  # an array has no truth value, and the other may be no duration
        if isinstance(known, float) or (isinstance(known, str) and known[:1].isdigit() and known[-1] in "sh"):
            return nanoseconds(value, "") == nanoseconds(known, "")
        if isinstance(known, str):
            return bool(units.canonical(value, [known]) == known)
        return bool((tuple(value) if isinstance(value, list) else value) == known)
    return False


def _pairs(values: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    return ((name, value) for name, own in values.items() for value in (own if isinstance(own, tuple) else [own]))


def _listed(names: tuple[str, ...], values: Mapping[str, Any]) -> str:
    words = [*(f"{name}=" for name in names), *(f"{name}={value!r}" for name, value in _pairs(values))]
    return " or ".join(words).replace("'", '"')
