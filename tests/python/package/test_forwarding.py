"""The types that wrap other protocols forward every method of a trait, so that no default hides an inner method."""

import re

import pytest

from support.paths import ROOT

PROTOCOL = ("sim/interface/protocol.rs", "pub trait Protocol")
STORAGE = ("sim/interface/storage.rs", "pub trait Storage")

FORWARDERS = [
    (PROTOCOL, "protocols/union.rs", "impl Protocol for AnyNode"),
    (PROTOCOL, "protocols/snapshot/mod.rs", "impl<P: Protocol> Protocol for Snapshot<P>"),
    (PROTOCOL, "py/cluster/actor.rs", "impl Protocol for Actor"),
    (STORAGE, "protocols/union.rs", "impl Storage for AnyDisk"),
    (STORAGE, "py/cluster/actor.rs", "impl Storage for Disk"),
    (("sim/interface/context.rs", "pub trait Backend"), "sim/interface/context.rs", "Backend<Q> for Lifted"),
]

INDIRECT = {
    ("impl<P: Protocol> Protocol for Snapshot<P>", "on_message"): "self.receive(",
    ("impl<P: Protocol> Protocol for Snapshot<P>", "weight"): "size_of_message::<P>",
    ("impl Protocol for Actor", "on_message"): ".on_message_in(",
    ("impl Protocol for Actor", "on_timer"): ".on_timer_in(",
    ("impl Protocol for Actor", "accepts_call"): ".accepts_compact(",
}
"""The methods that forward through a function of another name, with its call."""

ONLY_IF_PACKED = ("sharing_hash_of_call", "sharing_hash_of_reply")
"""They belong to ``PACKS_HISTORY``, which only the outermost protocol, ``Actor``, sets."""

OLD_NAMES = {"says": "self.accepts_message(", "is_asked": "self.accepts_call("}


def methods(path, header):
    """Return the text that follows the name of each method of a trait or an implementation."""
    source = re.sub(r"//.*", "", (ROOT / "src" / path).read_text())
    indent, body = re.search(rf"^( *)[^\n]*?{re.escape(header)}\b[^\n]*\{{\n(.*?)^\1\}}", source, re.M | re.S).groups()
    body = re.sub(r"forward_effect!\((\w+),", r"fn \1() { outer.\1(", body)
    parts = re.split(rf"^{indent}    fn (\w+)", body, flags=re.M)
    return dict(zip(parts[1::2], parts[2::2], strict=True))


def not_forwarded(declared, defined, header):
    def is_forwarded(name):
        body = defined.get(name, "")
        indirect = INDIRECT.get((header, name)) or OLD_NAMES.get(name, f".{name}(")
        return any(call in body for call in (f".{name}(", f"::{name}", indirect))

    return [name for name in declared if not is_forwarded(name) and name not in ONLY_IF_PACKED]


@pytest.mark.parametrize(("trait", "path", "header"), FORWARDERS, ids=[header for *_, header in FORWARDERS])
def test_every_method_is_forwarded(trait, path, header):
    declared, defined = methods(*trait), methods(path, header.removesuffix("<P>"))
    assert len(declared) >= 3
    assert not_forwarded(declared, defined, header) == []
    first = next(iter(declared))
    assert not_forwarded([*declared, "added"], {**defined, first: "() {}"}, header) == [first, "added"]
