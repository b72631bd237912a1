"""Instances of the public classes, and the modules that their pickles name."""

import inspect
import pickle
import sys
from contextlib import suppress
from functools import partial
from itertools import chain

import cloudpickle
import matplotlib.pyplot as plt

import distlab as dl
from support import public_calls

FIXED = ("distlab", "distlab._core")
"""The modules that are no files of Python code, and so cannot move: the public names, and the native module."""


USER_BASES = (dl.FaultVerbs, dl.Node, dl.Service, dl.Spec)
"""Only users' subclasses of these have instances."""


def reachable(value, found, depth=0):
    """Record the first instance of each of distlab's classes among a value, its items and its public attributes."""
    is_ours = type(value).__module__.partition(".")[0] == "distlab" and not inspect.ismodule(value)
    if is_ours and type(value) in found:
        return
    parts = list(value.values() if isinstance(value, dict) else value if isinstance(value, list | tuple) else ())[:20]
    if is_ours:
        found[type(value)] = value
        for name in dir(type(value)) + list(getattr(value, "__dict__", ())):
            with suppress(Exception):  # a property that does not apply to this object
                parts += [getattr(value, name)] if not name.startswith("_") else []
    for part in parts if depth < 4 else ():
        reachable(part, found, depth + 1)


def documented_objects():
    """Yield an instance of each class that the examples of the public calls lead to."""
    found = {}
    for call in list(public_calls.calls()):
        draws = call.module in ("plot", "widgets") or call.method.startswith("plot")
        if draws or "+SKIP" in (inspect.getdoc(call.it) or ""):
            continue
        known, module = len(found), type(sys)("examples")
        vars(module).update(names := public_calls.run(public_calls.examples(call.it)))
        sys.modules["examples"] = module
        for value in names.values():
            reachable(value, found)
        yield from list(found.values())[known:]
        plt.close("all")


class Counter(dl.Node):
    def on_start(self, cx):
        self.seen, self.detector = {1, 2}, dl.Timeout()
        cx.send("n0", "ping")

    def on_message(self, cx, src, message):
        self.seen.add(3)


class Count(dl.Spec):
    def init(self):
        return 0

    def actions(self, state):
        yield "stay", state


def other_objects():
    """Yield objects that no example keeps, and those that hold more than the examples' do."""
    cluster = dl.Cluster.of([Counter()])
    yield cluster
    yield cluster.node("n0").seen
    yield cluster.explore(invariants={"few": has_few}).violations[0]
    yield dl.explore(Count(), invariants={"never": never}).violations[0]
    yield dl.LoadBalancer(2).at("1s")
    yield dl.ParameterError("detector", dl.Phi(), "another")
    yield dl.Job(lambda at, line: [])
    yield dl.Job("word_count")


def has_few(view):
    return len(view.node("n0").seen) < 3


def never(state):
    return False


def plain_object(cls):
    """Return an instance of a class that no example has made: without contents, or from simple arguments. Else None."""
    makers = (
        lambda: tuple.__new__(cls, [None] * len(cls._fields)),
        lambda: cls._made_of({}),
        lambda: cls(3),
        cls,
        lambda: cls(*["word"] * len(inspect.signature(cls).parameters)),
        lambda: cls(*[3] * len(inspect.signature(cls).parameters)),
        lambda: object.__new__(cls),
    )
    for make in makers:
        with suppress(Exception):
            pickle.loads(pickle.dumps(value := make()))
            return value
    return None


def public_classes():
    """Return the classes of all public namespaces."""
    members = (getattr(module, name) for module in public_calls.MODULES.values() for name in module.__all__)
    return list(dict.fromkeys(member for member in members if isinstance(member, type)))


class HiddenModules:
    """Hides distlab's modules from every unpickler of this process, at any depth. Python cannot remove the hook."""

    def __init__(self):
        self.asked, self.is_hiding = set(), False
        sys.addaudithook(self._audit)

    def _audit(self, event, arguments):
        is_ours = self.is_hiding and event == "pickle.find_class" and arguments[0].startswith("distlab.")
        if is_ours and arguments[0] not in FIXED and arguments != ("distlab._keys", "find"):
            self.asked.add(":".join(arguments))
            raise ModuleNotFoundError(arguments[0])

    def needed_by(self, pickled):
        """Return the hidden names that loading a pickle asks for."""
        self.asked, self.is_hiding = set(), True
        try:
            with suppress(ModuleNotFoundError):
                pickle.loads(pickled)
        finally:
            self.is_hiding = False
        return sorted(self.asked)


def check_public_classes():
    """Return the modules that the pickles of each class need, and the names of the public classes without a pickle."""
    hidden, needs = HiddenModules(), {}

    def check(value):
        with suppress(pickle.PicklingError, AttributeError, TypeError, dl.DistlabError):  # it refuses, or has a lambda
            pickles = [dumps(value) for dumps in (pickle.dumps, partial(pickle.dumps, protocol=2), cloudpickle.dumps)]
            needs.setdefault(type(value), []).extend(chain(*map(hidden.needed_by, pickles)))

    for value in chain(documented_objects(), other_objects()):
        check(value)
    for cls in public_classes():
        if cls not in (*needs, *USER_BASES) and (value := plain_object(cls)) is not None:
            check(value)
    unseen = sorted(cls.__name__ for cls in public_classes() if cls not in needs)
    return {cls.__name__: names for cls, names in needs.items() if names}, unseen
