"""Random expressions of a given type. They are never constant, never panic, and assign to nothing."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import count
from random import Random

from .gotypes import BOOL, INT, STRING, Type, literal, value_types


@dataclass(frozen=True)
class Variable:
    name: str
    type: Type
    writable: bool = True  # false for loop counters, so that every loop ends


@dataclass(frozen=True)
class Place:
    """A variable or a part of one. ``text`` generates new indices at each call."""

    text: Callable[[], str]
    type: Type
    assignable: bool
    addressable: bool


class Expressions:
    """The types, variables and package-level declarations of one case, and expressions over them."""

    def __init__(self, rng: Random, suffix: str) -> None:
        self.rng, self.suffix = rng, suffix
        self.declarations: dict[str, str] = {}
        self.types = value_types(rng, suffix, self.declarations)
        self.variables: list[Variable] = []
        # A captured variable is compiled differently, so some cases must have no function literals.
        self.closures = rng.random() < 0.5
        self._numbers = count()
        self._index_depth = 0

    def fresh(self, prefix: str) -> str:
        return f"{prefix}{next(self._numbers)}{self.suffix}"

    def some_type(self, *kinds: str) -> Type:
        return self.rng.choice([it for it in self.types if not kinds or it.kind in kinds])

    def places(self) -> list[Place]:
        whole = [Place(lambda it=it: it.name, it.type, it.writable, it.writable) for it in self.variables]
        return [part for it in whole for part in self._parts(it)]

    def _parts(self, place: Place) -> Iterator[Place]:
        yield place
        of, text, inner = place.type, place.text, place.addressable
        if of.kind == "pointer":
            yield from self._parts(Place(lambda: f"(*{text()})", of.element, True, True))
            of, inner = (of.element, True) if of.element.kind in ("struct", "array") else (BOOL, False)
        if of.kind == "array":
            yield from self._parts(Place(lambda: f"{text()}[{self._index(of.length)}]", of.element, inner, inner))
        elif of.kind == "slice":
            yield from self._parts(Place(lambda: f"{text()}[{self.index_into(text())}]", of.element, True, True))
        elif of.kind == "map":
            yield from self._parts(Place(lambda: f"{text()}[{self._key(of.key)}]", of.element, True, False))
        promoted = [field for name, it in of.fields if name == it.name for field in it.fields]
        for name, it in [*of.fields, *promoted]:
            yield from self._parts(Place(lambda name=name: f"{text()}.{name}", it, inner, inner))

    def _key(self, of: Type) -> str:
        """Return an operand for use inside a place. Limiting the nesting ends the recursion through places."""
        if self._index_depth > 1 or self.rng.random() < 0.3:
            return self._call("same", of, literal(self.rng, of))
        self._index_depth += 1
        text = self.value(of, self.rng.randint(0, 1))
        self._index_depth -= 1
        return text

    def _index(self, length: int) -> str:
        if self.rng.random() < 0.5:
            return str(self.rng.randrange(length))
        return f"{self.rng.choice(['uint', 'uint8', 'uint64'])}({self._key(self.some_type('int'))})%{length}"

    def index_into(self, nonempty: str) -> str:
        return self.rng.choice(["0", f"len({nonempty})-1", f"below({self._key(INT)}, len({nonempty}))"])

    def _call(self, helper: str, of: Type, argument: str) -> str:
        """Pass a value through ``same``, which makes it non-constant, or ``note``, which also prints it."""
        name = helper + re.sub(r"\W", "_", of.name).removesuffix(self.suffix).title() + self.suffix
        printing = 'fmt.Print("(", x, ")"); ' if helper == "note" else ""
        self.declarations[name] = f"func {name}(x {of.name}) {of.name} {{ {printing}return x }}"
        return f"{name}({argument})"

    def operand(self, of: Type, depth: int = 2) -> str:
        """Return an expression that may also be an untyped constant."""
        return literal(self.rng, of) if self.rng.random() < 0.25 else self.value(of, depth)

    def value(self, of: Type, depth: int = 2) -> str:
        rng = self.rng
        if depth <= 0 or rng.random() < 0.2:
            places = [it for it in self.places() if it.type == of]
            whole = [it.name for it in self.variables if it.type == of]
            if whole and rng.random() < 0.5:
                return rng.choice(whole)
            return rng.choice(places).text() if places else self._call("same", of, literal(rng, of))
        if rng.random() < 0.12:
            return self._call("note", of, self.operand(of, depth - 1))
        if rng.random() < 0.04:
            return f"any({self.value(of, depth - 1)}).({of.name})"
        if self.closures and rng.random() < 0.04:
            return f"func() {of.name} {{ return {self.operand(of, depth - 1)} }}()"
        by_kind = {"int": self._integer, "float": self._float, "string": self._string, "bool": self._boolean}
        return by_kind.get(of.kind, self._composite)(of, depth - 1)

    def _binary(self, of: Type, depth: int, operators: str) -> str:
        operands = [self.value(of, depth), self.operand(of, depth)]
        self.rng.shuffle(operands)
        return f"({operands[0]} {self.rng.choice(operators.split())} {operands[1]})"

    def shift_count(self) -> str:
        of = self.some_type("int")
        return self.rng.choice([str(self.rng.randint(0, 70)), f"({self.value(of, 0)} & {self.rng.choice([7, 127])})"])

    def _integer(self, of: Type, depth: int) -> str:
        rng = self.rng

        def x() -> str:
            return self.value(of, depth)

        def sign() -> str:
            return rng.choice(["+", "-", "*", "&", "|", "^", "&^"])

        sized = [it.name for it in self.variables if it.type.kind in ("string", "slice", "map")]
        forms = [
            lambda: self._binary(of, depth, "+ - *"),
            lambda: self._binary(of, depth, "+ - * & | ^ &^"),
            lambda: f"({x()} {sign()} {x()} {sign()} {x()})",
            lambda: f"({self.operand(of, depth)} {rng.choice('/%')} ({x()} | 1))",
            lambda: f"({x()} {rng.choice('/%')} {rng.choice([1, 2, 7, 16, *([-1, -4] if of.low else [])])})",
            lambda: f"({x()} {rng.choice(['<<', '>>'])} {self.shift_count()})",
            lambda: f"({x()} + 1<<({self.value(INT, 0)} & 63))",
            lambda: f"({rng.choice('-^+')}{x()})",
            lambda: f"{of.name}({self.value(self.some_type('int'), depth)})",
            lambda: f"{of.name}(clamp(float64({self.value(self.some_type('float'), depth)}), {max(of.low, -99)}))",
            lambda: f"{of.name}(len({rng.choice(sized or [self.value(STRING, 0)])}))",
            lambda: f'{of.name}(({self.value(STRING, depth)} + "xy")[{rng.randint(0, 1)}])',
            lambda: f"{rng.choice(['min', 'max'])}({x()}, {self.operand(of, depth)})",
        ]
        return rng.choice(forms)()

    def _float(self, of: Type, depth: int) -> str:
        forms = [
            lambda: self._binary(of, depth, "+ -"),
            lambda: of.name + self._binary(of, depth, "* /"),
            lambda: f"(-{self.value(of, depth)})",
            lambda: f"{of.name}({self.value(self.some_type('int', 'float'), depth)})",
            lambda: f"{self.rng.choice(['min', 'max'])}({self.value(of, depth)}, {self.operand(of, depth)})",
        ]
        return self.rng.choice(forms)()

    def _string(self, of: Type, depth: int) -> str:
        forms = [
            lambda: f"short(string{self._binary(of, depth, '+')})",
            lambda: f'short(string({self.value(of, depth)} + "end")[{self.rng.choice(["1:", ":2", "1:3", ":"])}])',
            lambda: f"rune({self.value(self.some_type('int'), depth)})",
            lambda: f"[]{self.rng.choice(['byte', 'rune'])}({self.value(STRING, depth)})",
            lambda: f"short(fmt.Sprint({self.value(self.some_type(), depth)}))",
            lambda: f"max({self.value(of, depth)}, {self.operand(of, depth)})",
        ]
        return f"{of.name}({self.rng.choice(forms)()})"

    def _boolean(self, of: Type, depth: int) -> str:
        forms = [
            lambda: self._binary(self.some_type("int", "float", "string"), depth, "< <= > >= == !="),
            lambda: self._binary(self.some_type(), depth, "== !="),
            lambda: self._binary(of, depth, "&& ||"),
            lambda: f"({self.value(of, depth)} || {self.value(of, depth)} && {self.value(of, depth)})",
            lambda: f"(any({self.value(self.some_type(), 0)}) == {self.value(self.some_type(), 0)})",
            lambda: f"!{self.value(of, depth)}",
        ]
        return self.rng.choice(forms)()

    def _composite(self, of: Type, depth: int) -> str:
        parts = [it for _, it in of.fields] or [of.element] * of.length
        return f"({of.name}{{{', '.join(self.operand(it, depth) for it in parts)}}})"
