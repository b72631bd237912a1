"""Untyped constant expressions. Their exact values are tracked so that each stays valid Go."""

import operator
from fractions import Fraction
from random import Random

from .gotypes import FLOATS, INTEGERS

_LARGEST = 2**120
_ARITHMETIC = {"+": operator.add, "-": operator.sub, "*": operator.mul}
_BITWISE = {"&": operator.and_, "|": operator.or_, "^": operator.xor, "&^": lambda a, b: a & ~b}


def printable_constant(rng: Random) -> str:
    """Return a constant expression whose value fits its type."""
    text, value = _constant(rng, 3, floats=rng.random() < 0.4)
    fitting = [it for it in INTEGERS if value == int(value) and it.low <= value <= it.high]
    choices = [f"{it.name}({text})" for it in [*fitting, *FLOATS]]
    choices.append(f"{text} {rng.choice(['<', '==', '>='])} {_constant(rng, 2, floats=True)[0]}")
    if isinstance(value, int):
        choices += [f"{text} % 1000003"] * 3
    return rng.choice(choices)


def _constant(rng: Random, depth: int, *, floats: bool) -> tuple[str, int | Fraction]:
    if depth == 0:
        if floats and rng.random() < 0.5:
            text = rng.choice(["0.1", "0.2", "0.3", "2.0", "1e3", "2.5e-3", "7.", ".5"])
            return text, Fraction(text)
        value = rng.choice([rng.randint(0, 12), rng.randint(0, 1000), 2 ** rng.choice([31, 32, 63, 64]) - 1])
        return format(value, rng.choice(["d", "#x"])), value
    left, a = _constant(rng, depth - 1, floats=floats)
    right, b = _constant(rng, rng.randrange(depth), floats=floats)
    options = [(f"({left} {sign} {right})", apply(a, b)) for sign, apply in _ARITHMETIC.items()]
    options += [(f"(-{left})", -a)]
    if isinstance(a, int) and isinstance(b, int):
        count = rng.randint(0, 70)
        options += [(f"({left} {sign} {right})", apply(a, b)) for sign, apply in _BITWISE.items()]
        options += [(f"({left} << {count})", a << count), (f"({left} >> {count})", a >> count), (f"(^{left})", ~a)]
        options += [(f"min({left}, {right})", min(a, b))]
        if b:
            quotient = int(Fraction(a, b))
            options += [(f"({left} / {right})", quotient), (f"({left} % {right})", a - quotient * b)]
    elif b:
        options += [(f"({left} / {right})", a / b)] * 2
    return rng.choice([(text, it) for text, it in options if max(abs(it.numerator), it.denominator) < _LARGEST])
