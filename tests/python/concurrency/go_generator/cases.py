"""Generates the case of a seed, and assembles cases into a program."""

import re
from dataclasses import dataclass, replace
from random import Random
from typing import Self

from .expressions import Variable
from .gotypes import literal, map_of, pointer_to, slice_of
from .snippets import TEMPLATES, Snippet, fill, initialization_order
from .statements import Statements, braces

_PACKAGES = (
    "bytes cmp container/heap container/list context errors fmt maps math slices sort strconv strings sync sync/atomic "
    "time unicode unicode/utf8"
)
_HELPERS = {
    "show": "func show(values ...any) { fmt.Println(values...) }",
    "below": "func below(x, limit int) int { return int(uint(x) % uint(limit)) }",
    "short": "func short(s string) string { return s[:min(len(s), 24)] }",
    "clamp": "func clamp(x, low float64) float64 { if x >= low && x < 100 { return x }; return 7.5 }",
    "try": 'func try(f func()) { defer func() { fmt.Println("recovered:", recover()) }(); f() }',
}


@dataclass(frozen=True)
class Case:
    """A function body. It stays valid without any of its snippets, so a failing case can be shrunk."""

    seed: int
    snippets: tuple[Snippet, ...]
    declarations: dict[str, str]  # package-level declarations by name
    local_variables: dict[str, str]
    results: dict[str, str]  # for each variable, the statement that prints its last value

    def without(self, index: int) -> Self:
        return replace(self, snippets=self.snippets[:index] + self.snippets[index + 1 :])

    def source(self) -> str:
        """Return the function ``case<seed>`` and the declarations that it needs."""
        statements = [it.statement for it in self.snippets]
        own = [it.declarations for it in self.snippets if it.declarations]
        used = _reachable("\n".join(statements + own), self.declarations | self.local_variables)

        def needed(texts: dict[str, str]) -> list[str]:
            return [text for name, text in texts.items() if name in used]

        body = braces(f'show("\\n== {self.seed}")', *needed(self.local_variables), *statements, *needed(self.results))
        return "\n".join([*needed(self.declarations), *own, f"func case{self.seed}() {body}"])


def _reachable(text: str, definitions: dict[str, str]) -> set[str]:
    found, pending = set(), [text]
    while pending:
        new = (set(re.findall(r"\w+", pending.pop())) & definitions.keys()) - found
        found |= new
        pending += [definitions[it] for it in new]
    return found


def generate(seed: int) -> Case:
    """Return the case of a seed. Consecutive seeds take turns through all templates."""
    rng = Random(seed)
    scope = Statements(rng, f"_{seed}")
    local_variables, results = {}, {}
    sliced = slice_of(scope.some_type())
    key = rng.choice([it for it in scope.types if not it.contains_float()])
    references = [sliced, sliced, map_of(key, scope.some_type()), pointer_to(scope.some_type())]
    for of in [*scope.types, *rng.sample(scope.types, 3), *references]:
        name = scope.fresh("v")
        value = f"new({of.element.name})" if of.kind == "pointer" else literal(rng, of)
        (local_variables if rng.random() < 0.8 else scope.declarations)[name] = f"var {name} {of.name} = {value}"
        results[name] = f'show("{name}", {"*" * (of.kind == "pointer")}{name})'
        scope.variables.append(Variable(name, of))
    snippets = [Snippet(scope.statement()) for _ in range(6)]
    snippets.append(fill(TEMPLATES[seed % len(TEMPLATES)], scope))
    if rng.random() < 0.1:
        snippets.append(initialization_order(rng, scope.suffix))
    rng.shuffle(snippets)
    return Case(seed, tuple(snippets), scope.declarations, local_variables, results)


def program(cases: list[Case]) -> str:
    """Return a program that runs cases with different seeds, one after the other."""
    main = braces(*(f"case{it.seed}()" for it in cases), 'show("\\n== end")')
    text = "\n\n".join([*(it.source() for it in cases), f"func main() {main}"])
    used = _reachable(text, _HELPERS)
    text = "\n".join([text, *(helper for name, helper in _HELPERS.items() if name in used)])
    imports = [f'import "{it}"' for it in _PACKAGES.split() if re.search(rf"\b{it.split('/')[-1]}\.[A-Z]", text)]
    return "\n".join(["package main", *imports, text, ""])


def outputs_of_cases(output: str) -> list[str]:
    """Split the output of a program that ran to its end into the outputs of its cases."""
    return re.split(r"\n== (?:\d+|end)\n", output)[1:-1]
