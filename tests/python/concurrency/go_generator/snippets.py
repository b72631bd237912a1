"""Fills in the templates of ``templates/``, which cover what random statements do not.

A template starts with a line ``== title``. If it has package-level declarations, a line ``--`` follows them. Its holes are:

=================  ================================================================================
``$T``, ``$U``     any type of the case; ``$I`` is an integer type, ``$N`` a number, ``$K`` a map key
``$(T)``           an expression of one of these types, or of a basic type, as in ``$(string)``
``$(statements)``  random statements
``$<a|b>``         one of the alternatives
``$_``             a suffix that makes a package-level name unique
=================  ================================================================================
"""

import re
from dataclasses import dataclass
from pathlib import Path
from random import Random

from .gotypes import BASIC
from .statements import Statements, braces


@dataclass(frozen=True)
class Snippet:
    """A statement that no other depends on, with the package-level declarations that only it uses."""

    statement: str
    declarations: str = ""


TEMPLATES = [
    text
    for path in sorted((Path(__file__).parent / "templates").glob("*.txt"))
    for text in re.split(r"^== ", path.read_text(encoding="utf-8"), flags=re.MULTILINE)[1:]
]


def fill(template: str, scope: Statements) -> Snippet:
    types = {
        "T": scope.some_type(),
        "U": scope.some_type(),
        "I": scope.some_type("int"),
        "N": scope.some_type("int", "float"),
        "K": scope.rng.choice([it for it in scope.types if not it.contains_float()]),
    }

    def expression(hole: re.Match[str]) -> str:
        if hole[1] == "statements":
            return scope.body(0)
        return scope.value((BASIC | types)[hole[1]], scope.rng.randint(0, 1))

    title, _, text = template.strip().partition("\n")
    text = re.sub(r"\$<(.*?)>", lambda it: scope.rng.choice(it[1].split("|")), text)
    text = re.sub(r"\$([TUINK])", lambda it: types[it[1]].name, text.replace("$_", scope.fresh("_")))
    declarations, _, statements = text.rpartition("\n--\n")
    return Snippet(braces(f"// {title}", re.sub(r"\$\((\w+)\)", expression, statements)), declarations)


def initialization_order(rng: Random, suffix: str) -> Snippet:
    """Return shuffled package variables that depend on each other, directly and through functions and methods."""
    log, step = f"order{suffix}", f"step{suffix}"
    lines = [
        f"var {log} []int",
        f"func {step}(id, sum int) int {{ {log} = append({log}, id); return id + 2*sum }}",
    ]
    uses = ["1"]
    for number in range(6):
        name = f"g{number}{suffix}"
        lines += [
            f"var {name} = {step}({number}, {' + '.join(rng.sample(uses, min(2, len(uses))))})",
            f"func read_{name}() int {{ return {name} }}",
            f"type reader_{name} struct{{}}\nfunc (reader_{name}) read() int {{ return read_{name}() }}",
        ]
        uses += [
            "2",
            rng.choice([name, f"read_{name}()", f"reader_{name}{{}}.read()", f"func() int {{ return {name} }}()"]),
        ]
    rng.shuffle(lines)
    return Snippet(f"show({log}, {name})", "\n".join(lines))
