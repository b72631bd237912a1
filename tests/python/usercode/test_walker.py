"""The walker finds an object behind every kind of reference, and so do the features that use it."""

import logging
import sys
from collections import OrderedDict, defaultdict, deque
from functools import cache, cached_property, partial, reduce
from pathlib import Path
from types import FunctionType, MappingProxyType, ModuleType, SimpleNamespace

import pytest

from distlab._usercode.digests import identity_of
from distlab._usercode.modules import is_installed
from distlab._usercode.walker import attributes_of, walk
from distlab.course.assignments.module_state import ModuleState
from distlab.mapreduce.variables import shared_variables


class Slotted:
    __slots__ = ("__held", "count", "unset")

    def __init__(self, held):
        self.__held, self.count = held, 0

    def method(self):
        pass


def closure(held):
    return lambda: held


def class_with(member):
    return type("Holder", (), {"member": member})


def module_with(**members):
    module = ModuleType(__name__)
    vars(module).update(members)
    return module


def two_readers_of_a_module(held):
    module = module_with(first=1, second=held)
    return (lambda: module.first), (lambda: module.second)


HOLDERS = {
    "closure": closure,
    "default": lambda held: lambda value=held: value,
    "keyword default": lambda held: lambda *, value=held: value,
    "partial": lambda held: partial(max, key=held),
    "slot": Slotted,
    "method": lambda held: Slotted(held).method,
    "built-in method": lambda held: held.append,
    "containers": lambda held: (deque([OrderedDict(key=frozenset([closure(held)]))]),),
    "dict key": lambda held: {closure(held): 1},
    "default factory": lambda held: defaultdict(closure(held)),
    "mapping proxy": lambda held: MappingProxyType({"key": held}),
    "namespace": lambda held: SimpleNamespace(value=held),
    "base class": lambda held: type("Derived", (class_with(held),), {}),
    "property": lambda held: class_with(property(closure(held))),
    "cached property": lambda held: class_with(cached_property(closure(held))),
    "static method": lambda held: class_with(staticmethod(closure(held))),
    "module": two_readers_of_a_module,
    "module in an object": lambda held: Slotted(module_with(value=held)),
    "deep nesting": lambda held: reduce(lambda inner, _: [inner], range(2000), held),
}


def reaches(root, target):
    return any(reached.value is target for reached in walk([root]))


@pytest.mark.parametrize("holder", HOLDERS)
def test_every_feature_sees_a_change_behind_a_reference(holder):
    target = []
    root = HOLDERS[holder](target)
    variables, state = shared_variables([root]), ModuleState()
    state.add({__name__: module_with(root=root)})
    assert reaches(root, target) and state.changed() is None
    target.append(1)
    assert [variable.holder for variable in variables if variable.has_changed()] == [target]
    assert state.changed().startswith(f"{__name__}.root")


def test_a_function_reaches_only_the_globals_and_module_attributes_that_it_names():
    used, unused = [], []
    scope = {"settings": module_with(used=used, unused=unused), "unused": unused}
    function = cache(FunctionType(compile("lambda: settings.used", "", "eval"), scope))
    assert reaches(function, used) and not reaches(function, unused)


def test_the_internals_of_a_library_are_not_entered():
    logger = logging.getLogger()
    assert reaches(closure(logger), logger) and not reaches(closure(logger), logger.handlers)


def test_a_long_cycle_is_walked_once():
    first = []
    first.append(HOLDERS["deep nesting"](first))
    assert len(list(walk([first]))) == 2001
    assert identity_of(closure(first)) != identity_of(closure(HOLDERS["deep nesting"]([])))


@pytest.mark.parametrize("base", [object, list, dict, set])
def test_walking_runs_no_code_of_the_user(base):
    calls, target = [], []
    hooks = ("__getattribute__", "__getattr__", "__iter__", "__len__", "__eq__", "__reduce_ex__", "items")
    members = dict.fromkeys(hooks, lambda *_: calls.append(1)) | {"__slots__": ("unset", "__dict__")}
    spy = type("Spy", (base,), members)()
    spy.held = target
    assert reaches(spy, target) and not calls


def test_slots_are_restored():
    holder = Slotted(None)
    variables = shared_variables([holder.method])
    holder.count = holder.unset = 5
    for variable in variables:
        variable.restore()
    assert attributes_of(holder) == {"_Slotted__held": None, "count": 0}


def test_the_extension_modules_of_python_for_windows_are_not_the_users(tmp_path):
    assert is_installed(str(Path(sys.base_exec_prefix, "DLLs", "_ctypes.pyd")))
    assert not is_installed(str(tmp_path / "DLLs" / "own.pyd"))
