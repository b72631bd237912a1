"""Go types, their literals, and random type declarations."""

from __future__ import annotations

from dataclasses import dataclass, replace
from random import Random


@dataclass(frozen=True)
class Type:
    name: str
    kind: str  # int, float, string, bool, array, struct, slice, map or pointer
    low: int = 0  # the range of an integer type
    high: int = 0
    length: int = 0
    element: Type | None = None
    key: Type | None = None
    fields: tuple[tuple[str, Type], ...] = ()  # an embedded field has the name of its type

    def contains_float(self) -> bool:
        parts = [self.element] if self.element else [it for _, it in self.fields]
        return self.kind == "float" or any(it.contains_float() for it in parts)


def _integer(name: str, bits: int) -> Type:
    low = 0 if name.startswith("u") else -(2 ** (bits - 1))
    return Type(name, "int", low, low + 2**bits - 1)


INTEGERS = [_integer(f"{sign}int{bits}", bits or 64) for sign in ("", "u") for bits in ("", 8, 16, 32, 64)]
FLOATS = [Type("float32", "float"), Type("float64", "float")]
BASIC = {it.name: it for it in [*INTEGERS, *FLOATS, Type("string", "string"), Type("bool", "bool")]}
INT, STRING, BOOL = BASIC["int"], BASIC["string"], BASIC["bool"]

_FLOATS = ["1", "-2", "0.1", "2.5", "-0.75", "3.14159", "1e-7", "1e6", "123456789.0", "1e21", "16777217", "0x1p-3"]
_STRINGS = [
    '""',
    '"a"',
    '"go"',
    '"Raft log"',
    '"a,b,,c"',
    '" 42 "',
    '"-17"',
    '"héllo"',
    '"世界"',
    r'"\t\"x\""',
    r"`a\n`",
]


def literal(rng: Random, of: Type) -> str:
    """Return a literal that is assignable to a type. Slices are never empty, and floats never zero."""
    match of.kind:
        case "int":
            edges = [of.low, of.low + 1, of.high, of.high - 1, of.high // 2 + 1, rng.randint(of.low, of.high)]
            value = rng.choice(edges) if rng.random() < 0.4 else rng.randint(max(of.low, -9), 20)
            return format(value, rng.choice(["d", "d", "d", "_d", "#x", "#o"]))
        case "float":
            return rng.choice(_FLOATS)
        case "string":
            return rng.choice(_STRINGS)
        case "bool":
            return rng.choice(["true", "false"])
        case "struct":
            parts = [f"{name}: {literal(rng, it)}" for name, it in of.fields if rng.random() < 0.8]
        case "map":
            parts = [f"{literal(rng, of.key)}: {_element(rng, of)}"]
        case "array" if rng.random() < 0.2:
            parts = [f"{rng.randrange(of.length)}: {_element(rng, of)}"]
        case _:
            parts = [_element(rng, of) for _ in range(of.length or rng.randint(1, 5))]
    return f"{of.name}{{{', '.join(parts)}}}"


def _element(rng: Random, container: Type) -> str:
    text = literal(rng, container.element)
    return text.removeprefix(container.element.name) if rng.random() < 0.5 else text


def value_types(rng: Random, suffix: str, declarations: dict[str, str]) -> list[Type]:
    """Return a few comparable types without references, and add the named ones to ``declarations``."""
    types = [INT, STRING, BOOL, *rng.sample(INTEGERS[1:], 2), rng.choice(FLOATS)]
    for number, kind in enumerate(["named", "array", "struct", rng.choice(["named", "array"]), "struct"]):
        name = f"T{number}{suffix}"
        if kind == "array":
            element, length = rng.choice(types), rng.randint(1, 3)
            made = Type(f"[{length}]{element.name}", "array", length=length, element=element)
        elif kind == "named":
            underlying = rng.choice([it for it in types if it.kind not in ("bool", "struct")])
            made = replace(underlying, name=name)
            declarations[name] = f"type {name} {underlying.name}"
        else:
            made = Type(name, "struct", fields=_fields(rng, number, types))
            lines = [field if field == it.name else f"{field} {it.name}" for field, it in made.fields]
            declarations[name] = f"type {name} struct {{ {'; '.join(lines)} }}"
        if kind != "array" and rng.random() < 0.25:
            shown = f"x.{made.fields[0][0]}" if made.fields else f"{underlying.name}(x)"
            declarations[name] += f'\nfunc (x {name}) String() string {{ return fmt.Sprint("<", {shown}, ">") }}'
        if made not in types:
            types.append(made)
    return types


def _fields(rng: Random, number: int, types: list[Type]) -> tuple[tuple[str, Type], ...]:
    fields = [(f"{rng.choice('fF')}{number}{letter}", rng.choice(types)) for letter in "abc"[: rng.randint(1, 3)]]
    embedded = [(it.name, it) for it in types if it.kind == "struct" and rng.random() < 0.7]
    return (*fields, *embedded)


def slice_of(element: Type) -> Type:
    return Type(f"[]{element.name}", "slice", element=element)


def map_of(key: Type, element: Type) -> Type:
    return Type(f"map[{key.name}]{element.name}", "map", element=element, key=key)


def pointer_to(element: Type) -> Type:
    return Type(f"*{element.name}", "pointer", element=element)
