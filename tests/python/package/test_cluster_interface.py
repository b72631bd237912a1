"""Modules outside ``cluster/`` use only the private members of ``Cluster`` that ``cluster/interface.py`` declares.

The check goes by name, since it has no types: ``x._name`` counts as a use of a cluster's member of that name, unless
``x`` is ``self``, ``cls`` or ``super()``. A layer below ``cluster/`` cannot import ``Cluster``, so there a name belongs
to the class of the same package that defines it. If a name of another class is reported in a higher layer, rename one
of the two members.

Swarms, plots and widgets may not even name the simulator's world. They have the view of ``cluster/run_view.py``.
"""

import ast
import re
import tomllib
from functools import cache, cached_property
from pathlib import Path

import pytest

import distlab as dl
from distlab.cluster.run_view import RunDriver
from support.paths import ROOT

PACKAGE = Path(dl.__file__).parent
INTERFACE, EXPLORABLE, MEASURED = "cluster/interface.py", "exploring/explorable.py", "measure/run.py"

MENTION = re.compile(r"""_(?:(?<=[.'"]_)(?<!self\._)(?<!super\(\)\._)|(?<=[( ]_)(?=\w+=))[a-z]\w*\b(?! import)""")
"""Matches at least every use: an attribute, a string or a keyword. Most files therefore need not be parsed."""

ON_OTHER_OBJECT = re.compile(r"\.(?<!self\.)(?<!super\(\)\.)(_\w+)")

CLASS_HEADER = re.compile(r"^class (\w+)\(([^)]*)\)", re.MULTILINE)

WORLD = r"_world|World|_logged\b|_state_view"
"""Matches the world, its proxies, and the members that hold one, also in a string or on ``self``."""

FORBIDDEN = {
    "experiments/": re.compile(WORLD),
    "widgets/": re.compile(WORLD),
    "plot/": re.compile(f"{WORLD}|_driver|RunDriver|_report_changes|attr.*_timeline"),  # looking changes nothing
}

MAX_VIEW_MEMBERS = 41
"""The size of the view with its driver. Before raising it, look for a member or a public method that does the job."""

parse = cache(ast.parse)


def lower_layers():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    layers = settings["tool"]["importlinter"]["contracts"][0]["layers"]
    return set(re.findall(r"\w+", " ".join(layers[layers.index("cluster") + 1 :])))


def classes_in(source):
    return {node.name: node for node in parse(source).body if isinstance(node, ast.ClassDef)}


def is_private(name):
    return name.startswith("_") and not name.endswith("_")


@cache
def members_of(definition):
    """Return the private names that a class defines in its body or assigns on ``self``, and those of its methods."""
    methods = {node.name for node in definition.body if isinstance(node, ast.FunctionDef)}
    names = set(methods)
    for statement in definition.body:
        for node in ast.walk(statement):
            match node:
                case ast.Attribute(ast.Name("self"), name, ast.Store()):
                    names.add(name)
                case ast.Name(name, ast.Store()) if not isinstance(statement, ast.FunctionDef):
                    names.add(name)
    return set(filter(is_private, names)), methods


def accesses_of(node):
    """Return the object, the attribute and whether it is assigned, for each access that a syntax node makes."""
    match node:
        case ast.Attribute(owner, name, context):
            return [(owner, name, not isinstance(context, ast.Load))]
        case ast.Call(
            ast.Name("getattr" | "hasattr" | "setattr" | "delattr" as function), [owner, ast.Constant(name), *_]
        ):
            return [(owner, name, function in ("setattr", "delattr"))]
        case ast.Subscript(mapping, ast.Constant(name), context) if owner := owner_of(mapping):
            return [(owner, name, not isinstance(context, ast.Load))]
        case ast.Compare(ast.Constant(name), [ast.In() | ast.NotIn()], [mapping]) if owner := owner_of(mapping):
            return [(owner, name, False)]
        case ast.Call(ast.Attribute(mapping, method), arguments, keywords) if owner := owner_of(mapping):
            keys = [key for given in arguments[:1] for key in getattr(given, "keys", [given])]
            names = [key.value for key in keys if isinstance(key, ast.Constant)] + [given.arg for given in keywords]
            return [(owner, name, method != "get") for name in names]
    return []


def owner_of(mapping):
    """Return the ``x`` of ``vars(x)`` or ``x.__dict__``, and None for another expression."""
    match mapping:
        case ast.Call(ast.Name("vars"), [owner]) | ast.Attribute(owner, "__dict__"):
            return owner
    return None


@cache
def mentions(source):
    """Return the private names that a module may use, each with whether the text shows that it is only read."""
    found = set()
    for match in MENTION.finditer(source):
        before = source[source.rfind("\n", 0, match.start()) + 1 : match.start()]
        after = source[match.end() : match.end() + 120].partition("\n")[0]
        may_be_target = "=" in after or re.search(r"\b(del|as) |\bfor (?!.* in )", before)
        found.add((match[0], before.endswith(".") and (after.startswith((".", "(")) or not may_be_target)))
    return found


@cache
def uses_in(source):
    """Return the private names that a module uses on other objects, each with its line and whether it is assigned."""
    kinds = (ast.Attribute, ast.Call, ast.Subscript, ast.Compare)
    return [
        (name, node.lineno, is_assigned)
        for node in ast.walk(parse(source))
        if isinstance(node, kinds)
        for owner, name, is_assigned in accesses_of(node)
        if isinstance(name, str) and is_private(name) and ast.unparse(owner) not in ("self", "cls", "super()")
    ]


def package_of(path):
    """Return the prefix of the paths in a module's package. Each system is a package, even if it is one file."""
    if path.startswith("extras/hosts/swarms/"):  # the harness of hosts has the rights and duties of swarms
        return "experiments/"
    return "/".join(path.split("/")[: 2 if path.startswith(("course/", "extras/", "systems/")) else 1]) + "/"


class Package:
    """The sources of distlab by their paths, and the rules for them."""

    def __init__(self, sources):
        self.sources, self.lower_layers = sources, lower_layers()
        self.members, self.methods = set(), set()
        for base in dl.Cluster.__mro__[:-1]:
            path = base.__module__.removeprefix("distlab.").replace(".", "/") + ".py"
            names, methods = members_of(classes_in(sources[path])[base.__name__])
            self.members |= names
            self.methods |= methods
        self.for_readers = self.declared(INTERFACE, "ReaderInterface")
        self.for_packages = {
            "experiments/": self.declared(INTERFACE, "ClusterInterface"),
            "exploring/": self.declared(EXPLORABLE, "Explorable"),
            "measure/": self.declared(MEASURED, "MeasuredRun"),
        }

    def declared(self, path, name):
        return members_of(classes_in(self.sources[path])[name])[0]

    @cached_property
    def subclasses(self):
        """The names of the subclasses of ``Cluster``. A mixin has the base ``_Base``, which is one for mypy."""
        headers = [header for source in self.sources.values() for header in CLASS_HEADER.findall(source)]
        found = {"Cluster", "_Base"}
        while new := {name for name, bases in headers if not found.isdisjoint(re.findall(r"\w+", bases))} - found:
            found |= new
        return found

    def definitions(self, package, name):
        """Return the classes of a package that define a name."""
        sources = (text for path, text in self.sources.items() if f"{path}/".startswith(package) and name in text)
        return {kind for text in sources for kind, node in classes_in(text).items() if name in members_of(node)[0]}

    def allowed(self, path):
        own = self.for_packages.get(package_of(path), set())
        return own if package_of(path) == "measure/" else self.for_readers | own

    def outside(self):
        return ((path, source) for path, source in self.sources.items() if not path.startswith("cluster/"))

    def suspects(self):
        """Yield the uses of members in those modules that may do more than read the declared ones."""
        for path, source in self.outside():
            allowed = self.allowed(path)
            if any(name in self.members and not (is_read and name in allowed) for name, is_read in mentions(source)):
                yield from ((path, *use) for use in uses_in(source) if use[0] in self.members)

    def problem(self, path, name, is_assigned):
        package = package_of(path)
        is_assigned &= name not in self.methods  # mypy refuses that for a cluster, so it is another object's attribute
        if not is_assigned and name in self.allowed(path):
            return None
        owners = self.definitions(package, name)
        if package.rstrip("/") in self.lower_layers and owners - {"Explorable", "MeasuredRun"}:
            return None
        return "assigns" if is_assigned else "uses" if owners.isdisjoint(self.subclasses) else None

    def violations(self):
        found = ((path, line, self.problem(path, name, sets), name) for path, name, line, sets in self.suspects())
        return sorted(f"{path}:{line} {problem} {name}" for path, line, problem, name in found if problem)

    def unused(self):
        """Return the declared members that no module uses which may use them."""
        found = self.for_readers.union(*self.for_packages.values())
        for path, source in self.outside():
            found -= self.allowed(path).intersection(ON_OTHER_OBJECT.findall(source))
        return sorted(found)


@pytest.fixture(scope="module")
def sources():
    paths = (path for path in PACKAGE.rglob("*.py") if "handouts" not in path.parts)
    return {path.relative_to(PACKAGE).as_posix(): path.read_text(encoding="utf-8") for path in paths}


@pytest.fixture(scope="module")
def package(sources):
    return Package(sources)


def test_other_modules_use_only_declared_members_and_assign_none(package):
    assert {"_world", "_added", "_regions", "_copy", "_on_each"} <= package.members
    assert package.violations() == []


def test_every_declared_member_is_used(package):
    assert package.unused() == []


PLANTED = [
    ("experiments/swarms", "cluster._copy()", "uses _copy"),
    ("experiments/swarms", "outcome.cluster.fork()._added", "uses _added"),
    ("experiments/swarms", "getattr(cluster, '_added', None)", "uses _added"),
    ("experiments/swarms", "vars(cluster).get('_added')", "uses _added"),
    ("experiments/swarms", "cluster.__dict__['_added']", "uses _added"),
    ("experiments/swarms", "'_added' in vars(cluster)", "uses _added"),
    ("experiments/swarms", "cluster._loaded += 1", "assigns _loaded"),
    ("experiments/swarms", "first, cluster._world = pair", "assigns _world"),
    ("experiments/swarms", "del cluster._world", "assigns _world"),
    ("experiments/swarms", "for cluster._world in worlds: pass", "assigns _world"),
    ("experiments/swarms", "setattr(cluster, '_world', world)", "assigns _world"),
    ("experiments/swarms", "vars(cluster).update(_world=world)", "assigns _world"),
    ("experiments/swarms", "vars(cluster).pop('_world')", "assigns _world"),
    ("experiments/swarms", "cluster._link_ends(), cluster._view", None),
    ("plot", "cluster._link_ends()", "uses _link_ends"),  # only for swarms
    ("plot", "self._added = cls._kept + super()._copy()", None),
    ("plot", "class Plot(Cluster): f = lambda self, other: other._added", "uses _added"),
    ("widgets", "cluster._steps", "uses _steps"),  # although a class of widgets/ has that name too
    ("systems/joined", "system._relay_nodes()", None),  # System overrides it
    ("systems/joined", "system._warned = set()", "assigns _warned"),
    ("systems", "cluster._relay_nodes()", "uses _relay_nodes"),
    ("errors", "scope._warned = ()", None),  # WarningScope defines it
    ("checkers", "source._added", "uses _added"),
    ("exploring", "fork._steps", None),
    ("exploring", "fork._steps = []", "assigns _steps"),
    ("measure", "run._give_up_ns()", None),
    ("measure", "run._journal", "uses _journal"),  # it has only its own interface
    ("cluster", "cluster._added = {}", None),
]


def test_planted_violations_are_found_and_allowed_uses_are_not(sources):
    # Each has a file of its own, so that no other line causes that file to be parsed.
    planted = {f"{folder}/planted_{number}.py": case for number, (folder, *case) in enumerate(PLANTED)}
    found = Package(sources | {path: code for path, (code, _) in planted.items()}).violations()
    expected = [f"{path}:1 {problem}" for path, (_, problem) in planted.items() if problem]
    assert [violation for violation in found if "planted" in violation] == sorted(expected)


def test_a_planted_member_that_is_not_used_is_found(sources):
    planted = sources[INTERFACE] + "\n    def _planted(self): ...\n"
    assert "_planted" in Package(sources | {INTERFACE: planted}).unused()
    assert "_planted" in Package(sources | {INTERFACE: planted, "plot/planted.py": "cluster._planted()"}).unused()
    used = {INTERFACE: planted, "experiments/planted.py": "cluster._planted()"}
    assert "_planted" not in Package(sources | used).unused()


def forbidden_names(sources):
    """Return the names by which swarms, plots and widgets bypass the view."""
    patterns = ((path, FORBIDDEN[package_of(path)]) for path in sources if package_of(path) in FORBIDDEN)
    return [f"{path} names {match[0]}" for path, pattern in patterns for match in pattern.finditer(sources[path])]


def test_swarms_plots_and_widgets_reach_a_run_only_through_its_view(sources):
    assert forbidden_names(sources) == []


def test_planted_ways_around_the_view_are_found():
    for folder, code, name in [
        ("experiments", "cluster._world.now", "_world"),
        ("experiments", "cluster._view._world", "_world"),
        ("experiments", "hosts._logged.step()", "_logged"),
        ("experiments", "from .._core import World as Simulator", "World"),
        ("widgets", "attrgetter('_world.now')(cluster)", "_world"),
        ("widgets", "cluster._use_world(proxy)", "_world"),
        ("plot", "getattr(cluster, '_world')", "_world"),
        ("plot", "getattr(trace, '_timeline')", "attr(trace, '_timeline"),
        ("plot", "cluster._driver.step(None)", "_driver"),
    ]:
        assert forbidden_names({f"{folder}/planted.py": code}) == [f"{folder}/planted.py names {name}"]
        assert forbidden_names({"systems/planted.py": code}) == []


def test_the_view_is_small_and_each_member_is_used(sources):
    cluster = dl.Raft(3)
    members = {name for name in dir(cluster._driver) if not name.startswith("__")} - {"_world"}
    assert len(members) <= MAX_VIEW_MEMBERS
    assert not hasattr(RunDriver, "__getattr__")
    assert all(getattr(cluster._driver, name) is not cluster._world for name in members)
    users = "".join(source for path, source in sources.items() if package_of(path) in FORBIDDEN)
    assert members <= set(re.findall(r"(?:view|driver)\.(\w+)", users))
