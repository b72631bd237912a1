"""Random statements: assignments, slice and map operations, and control flow that always ends."""

from random import Random
from textwrap import indent

from .constants import printable_constant
from .expressions import Expressions, Place, Variable
from .gotypes import BASIC, BOOL, INT, STRING, Type, literal


def braces(*lines: str) -> str:
    return "{\n" + indent("\n".join(lines), "\t") + "\n}"


class Statements(Expressions):
    """Adds statements to the expressions of a case."""

    def __init__(self, rng: Random, suffix: str) -> None:
        super().__init__(rng, suffix)
        self._jumps: list[str] = []  # the jump statements that are valid here

    def statement(self, depth: int = 2) -> str:
        simple = [self._assign, self._assign, self._update, self._update, self._tuple, self._print, self._print]
        simple += [self._format, self._slice, self._map, self._point, self._jump]
        nested = [self._if, self._for, self._range, self._switch, self._type_switch, self._goto, self._shadow]
        nested += [self._function] * 2 * self.closures
        if depth > 0 and self.rng.random() < 0.55:
            return self.rng.choice(nested)(depth - 1)
        return self.rng.choice(simple)()

    def body(self, depth: int, *declared: Variable, jumps: tuple[str, ...] = ()) -> str:
        """Return statements that can use new variables and jumps. They start by printing the variables."""
        outer = self.variables, self._jumps
        names = [it.name for it in declared]
        self.variables = [*(it for it in self.variables if it.name not in names), *declared]
        self._jumps = [*self._jumps, *jumps]
        lines = [f"show({', '.join(names)})"] if names else []
        lines += [self.statement(depth) for _ in range(self.rng.randint(1, 3))]
        self.variables, self._jumps = outer
        return "\n".join(lines)

    def _target(self, *kinds: str) -> Place:
        kinds = kinds or ("int", "float", "string", "bool", "array", "struct")
        places = [it for it in self.places() if it.assignable and it.type.kind in kinds]
        of = self.rng.choice(places).type
        return self.rng.choice([it for it in places if it.type == of][: self.rng.choice([2, None])])

    def _variable(self, *kinds: str) -> Variable:
        return self.rng.choice([it for it in self.variables if it.type.kind in kinds])

    def _assign(self) -> str:
        target = self._target()
        return f"{target.text()} = {self.operand(target.type, 3)}"

    def _update(self) -> str:
        target = self._target("int", "float", "string")
        of = target.type
        if of.kind == "string":
            return f"{target.text()} += {of.name}(short(string({self.value(of)})))"
        forms = ["++", "--", f" {self.rng.choice('+-')}= {self.operand(of)}"]
        if of.kind == "int":
            forms += [
                f" {self.rng.choice(['*', '&', '|', '^', '&^'])}= {self.operand(of)}",
                f" {self.rng.choice('/%')}= {self.value(of)} | 1",
                f" {self.rng.choice(['<<', '>>'])}= {self.shift_count()}",
            ]
        return target.text() + self.rng.choice(forms)

    def _tuple(self) -> str:
        targets = [self._target() for _ in range(self.rng.randint(2, 3))]
        if self.rng.random() < 0.5:
            targets[1] = self.rng.choice([it for it in self.places() if it.assignable and it.type == targets[0].type])
            first, second = targets[0].text(), targets[1].text()
            return f"{first}, {second} = {second}, {first}"
        left = ", ".join("_" if self.rng.random() < 0.1 else it.text() for it in targets)
        right = ", ".join(self.value(it.type, self.rng.randint(0, 1)) for it in targets)
        if self.rng.random() < 0.5:
            return f"{left} = {right}"
        name, parameters = self.fresh("pass"), "abc"[: len(targets)]
        typed = ", ".join(f"{letter} {it.type.name}" for letter, it in zip(parameters, targets, strict=True))
        results = ", ".join(it.type.name for it in targets)
        self.declarations[name] = f"func {name}({typed}) ({results}) {{ return {', '.join(parameters)} }}"
        return f"{left} = {name}({right})"

    def _print(self) -> str:
        if self.rng.random() < 0.25:
            return f"show({printable_constant(self.rng)})"
        return f"show({', '.join(self.value(self.some_type(), 3) for _ in range(self.rng.randint(1, 2)))})"

    def _format(self) -> str:
        rng, of = self.rng, self.some_type()
        verbs = {"int": "vdbcoOqxXU", "float": "veEfFgG", "string": "vsqxX", "bool": "vt"}.get(of.kind, "vvvdsx")
        flags = "".join(it for it in "+-# 0" if rng.random() < 0.15)
        size = rng.choice(["", "", "3", "12"]) + rng.choice(["", "", "", ".0", ".2", ".9"])
        verb = rng.choice(verbs if rng.random() < 0.9 else "Tdsft")
        return f'fmt.Printf("[%{flags}{size}{verb}]\\n", {self.value(of, 1)})'

    def _slice(self) -> str:
        target = self._variable("slice")
        name, element = target.name, target.type.element
        source = self.rng.choice([it.name for it in self.variables if it.type == target.type])
        arrays = [it for it in self.places() if it.addressable and it.type.length and it.type.element == element]
        added = self.rng.choice([self.operand(element), f"{source}[:min(3, len({source}))]..."])
        forms = [
            f"{name} = {source}[{self.index_into(source)}:]",
            f"{name} = {source}[:{self.index_into(source)}+1]",
            f"{name} = {source}[:cap({source})]",
            f"{name} = {source}[0:1:len({source})]",
            f"{name} = make({target.type.name}, {self.rng.randint(1, 3)}, {self.rng.randint(3, 6)})",
            f"{name} = {self.rng.choice(arrays).text()}[:]" if arrays else f"clear({name})",
            f"show(copy({name}[{self.index_into(name)}:], {source}))",
            f"if grown := append({source}, {added}); cap(grown) == cap({source}) "
            f"{{ {name} = grown }} else {{ {name} = grown[:len(grown):len(grown)] }}",
        ]
        return f"{self.rng.choice([*forms, forms[-1]])}\nshow({name}, cap({name}))"

    def _map(self) -> str:
        target = self._variable("map")
        name, key = target.name, self.operand(target.type.key, 0)
        forms = [
            f"delete({name}, {key})",
            f"{name}[{key}] = {self.operand(target.type.element)}",
            f"if found, ok := {name}[{key}]; ok {{ show(found) }} else {{ show(found, len({name})) }}",
            f"for key, element := range {name} {{ if element == {name}[key] {{ delete({name}, key) }} }}",
        ]
        return self.rng.choice(forms)

    def _point(self) -> str:
        pointer = self._variable("pointer")
        of = pointer.type.element
        targets = [f"&{it.text()}" for it in self.places() if it.addressable and it.type == of]
        target = self.rng.choice([*targets, f"new({of.name})"])
        return self.rng.choice([f"{pointer.name} = {target}"] * 3 + [f"show({pointer.name} == {target})"])

    def _jump(self) -> str:
        if not self._jumps:
            return self._print()
        return f"if {self.value(BOOL, 1)} {{ {self.rng.choice(self._jumps)} }}"

    def _if(self, depth: int) -> str:
        text = f"if {self.value(BOOL)} {braces(self.body(depth))}"
        if self.rng.random() < 0.3:
            local = Variable(self.fresh("x"), self.some_type())
            condition = f"{local.name} := {self.value(local.type)}; {local.name} != {self.value(local.type, 0)}"
            text += f" else if {condition} {braces(self.body(depth, local))}"
        return text + (f" else {braces(self.body(depth))}" if self.rng.random() < 0.5 else "")

    def _loop(self, header: str, depth: int, *declared: Variable) -> str:
        label = self.fresh("loop")
        jumps = ("break", "continue", f"break {label}", f"continue {label}")
        self._jumps += jumps
        last = self._jump()
        del self._jumps[-len(jumps) :]
        body = braces(self.body(depth, *declared, jumps=jumps), last, 'show("next")')
        return (f"{label}:\n" if label in body else "") + f"for {header} {body}"

    def _for(self, depth: int) -> str:
        counter = Variable(self.fresh("i"), self.some_type("int"), writable=False)
        i, of, times = counter.name, counter.type.name, self.rng.randint(0, 3)
        headers = [f"{i} := {of}(0); {i} < {times}; {i}++", f"{i} := {of}({times}); {i} > 0; {i} -= 1"]
        return self._loop(self.rng.choice([*headers, f"{i} := range {of}({times})"]), depth, counter)

    def _range(self, depth: int) -> str:
        arrays = [it for it in self.places() if it.type.kind == "array"]
        array, sliced = self.rng.choice(arrays), self._variable("slice")
        subject, element = self.rng.choice(
            [
                (("&" if array.addressable and self.rng.random() < 0.3 else "") + array.text(), array.type.element),
                (f"{sliced.name}[:min(3, len({sliced.name}))]", sliced.type.element),
                (f'({self.value(STRING, 1)} + "añb")[:4]', BASIC["int32"]),
            ]
        )
        index, item = Variable(self.fresh("i"), INT), Variable(self.fresh("x"), element)
        header, declared = self.rng.choice(
            [
                (f"{index.name}, {item.name} :=", [index, item]),
                (f"_, {item.name} :=", [item]),
                (f"{index.name} :=", [index]),
                (f"{self._variable_of(INT)} =", []),
                ("", []),
            ]
        )
        return self._loop(f"{header} range {subject}".strip(), depth, *declared)

    def _variable_of(self, of: Type) -> str:
        return self.rng.choice([it.name for it in self.variables if it.type == of and it.writable])

    def _switch(self, depth: int) -> str:
        rng, of = self.rng, self.some_type()
        tag, labels = rng.choice(
            [
                (f"{self.value(self.some_type('int'))} & 3", ["0", "1, 3", "2"]),
                (self.value(of, 0), [f"{self.value(of, 1)}, {self.value(of, 0)}", self.value(of, 0)]),
                ("", [self.value(BOOL), self.value(BOOL)]),
            ]
        )
        clauses = [f"case {it}:" for it in labels] + ["default:"] * rng.randint(0, 1)
        rng.shuffle(clauses)
        lines = []
        for number, clause in enumerate(clauses, 1):
            falls = "\nfallthrough" if number < len(clauses) and rng.random() < 0.3 else ""
            lines += [clause, indent(self.body(depth, jumps=("break",)) + falls, "\t")]
        return "\n".join([f"switch {tag} {{", *lines, "}"])

    def _type_switch(self, depth: int) -> str:
        name, (first, second, third, other) = self.fresh("x"), self.rng.sample(self.types, 4)
        subject = self.value(self.rng.choice([first, first, second, third, other]), 1)
        return "\n".join(
            [
                f"switch {name} := any({subject}).(type) {{",
                f"case {first.name}:",
                indent(self.body(depth, Variable(name, first), jumps=("break",)), "\t"),
                f'case nil, {second.name}, {third.name}:\n\tfmt.Printf("%T\\n", {name})',
                f"case fmt.Stringer:\n\tshow({name}.String())",
                f"default:\n\tshow({name})\n}}",
            ]
        )

    def _goto(self, depth: int) -> str:
        rounds, again, done = self.fresh("rounds"), self.fresh("again"), self.fresh("done")
        return braces(
            f"{rounds} := 0",
            f"{again}:",
            braces(self.body(depth, jumps=(f"goto {done}",))),
            f"if {rounds}++; {rounds} > 1 {{ goto {done} }}",
            f"goto {again}",
            f"{done}:",
            f"show({rounds})",
        )

    def _shadow(self, depth: int) -> str:
        # Go rejects a bare return while a named result is shadowed.
        outer = self.rng.choice([it for it in self.variables if it.type in self.types and "result" not in it.name])
        name, of = outer.name, outer.type
        declaration = self.rng.choice(
            [f"{name} := {self.value(of)}", f"var {name} {of.name}", f"var {name} {of.name} = {literal(self.rng, of)}"]
        )
        return braces(declaration, self.body(depth, Variable(name, of)), f"show({name})")

    def _function(self, depth: int) -> str:
        """Return a call of a function literal with a named result, a deferred call and early returns."""
        of = self.some_type()
        parameter, result = Variable(self.fresh("x"), of), Variable(self.fresh("result"), of)
        outer, self._jumps = self._jumps, []
        deferred = braces(self.body(0, parameter, result))
        returns = ("return", f"return {self.operand(of, 1)}", f"panic({self.value(self.some_type(), 0)})")
        body = braces(
            "defer func() { show(recover()) }()",
            f"defer func({parameter.name} {of.name}) {deferred}({self.operand(of, 1)})",
            self.body(depth, parameter, result, jumps=returns),
            f"return {parameter.name}",
        )
        self._jumps = outer
        # The call assigns to variables, so it must be alone in its statement.
        return f"show(func({parameter.name} {of.name}) ({result.name} {of.name}) {body}({self.operand(of, 1)}))"
