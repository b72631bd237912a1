"""Makes every operation of ``sync/atomic`` a yield point.

Each function, such as ``AddInt32``, is renamed to ``RawAddInt32``, and a new one with the old name yields and calls it.
The compiler would replace a call of the old name with an instruction, so it must not do that outside the standard
library. Locks and descriptors use the raw functions, since they have yield points of their own.
"""

from __future__ import annotations

import re
from collections.abc import Callable

__all__ = ["atomic_sources", "compiler_flags"]

_NO_INTRINSICS = "-d=ssa/intrinsics/off"
_OPERATION = r"(?:Load|Store|Swap|CompareAndSwap|Add|And|Or)"
_FUNCTION = rf"{_OPERATION}(?:Int32|Int64|Uint32|Uint64|Uintptr|Pointer)\b"

_DECLARATIONS = ("sync/atomic/doc.go", "sync/atomic/doc_64.go")
_METHODS = ("sync/atomic/type.go", "sync/atomic/value.go")
_RAW_USERS = (
    *("sync/atomic/asm.s", "runtime/atomic_pointer.go", "runtime/race.go", "runtime/race_amd64.s"),
    *("sync/mutex.go", "internal/sync/mutex.go", "sync/cond.go", "sync/poolqueue.go", "internal/poll/fd_mutex.go"),
)
_MAPS = ("sync/map.go", "internal/sync/hashtriemap.go")
_TYPE_CACHES = ("encoding/gob/type.go", "encoding/gob/encode.go", "encoding/gob/decode.go", "reflect/type.go")
_ONLY_INTRINSIC = "crypto/internal/constanttime/constant_time.go"


def atomic_sources(read: Callable[[str], str]) -> dict[str, str]:
    """Return the changed files of the standard library. ``read`` returns "" for a file that this version lacks."""
    sources = {
        file: re.sub(rf"\b{_FUNCTION}", r"Raw\g<0>", read(file)) for file in _DECLARATIONS + _METHODS + _RAW_USERS
    }
    for file in _DECLARATIONS:
        for name, parameters, result in re.findall(rf"(?m)^func ({_FUNCTION})\((.*?)\)(.*)", read(file)):
            call = f"Raw{name}({', '.join(parameter.split()[0] for parameter in parameters.split(','))})"
            sources[file] += (
                f"\nfunc {name}({parameters}){result} {{ distlabYield(); {'return ' * bool(result)}{call} }}\n"
            )
    for file in _METHODS:
        sources[file] = re.sub(
            rf"(?m)^func \(\w \*\S+\) {_OPERATION}\(.*? \{{", r"\g<0> distlabYield();", sources[file]
        )
    _skip_caches(sources, read)
    # This function has no other definition, and is inlined into the user's code.
    sources[_ONLY_INTRINSIC] = re.sub(r'panic\(".*intrinsic.*', "if b { return 1 }; return 0", read(_ONLY_INTRINSIC))
    return {file: source for file, source in sources.items() if source}


def _skip_caches(sources: dict[str, str], read: Callable[[str], str]) -> None:
    """Yield once in a method of ``sync.Map``, and not in caches of types, which had most yield points of a Raft lab."""
    sources |= {file: read(file).replace(".Load()", ".RawLoad()") for file in _MAPS}
    sources |= {file: read(file).replace(".Load(", ".RawLoad(") for file in _TYPE_CACHES}
    sources["sync/hashtriemap.go"] = read("sync/hashtriemap.go")  # sync.Map in Go 1.24 and 1.25
    for file in ("sync/map.go", "sync/hashtriemap.go", *_METHODS):
        source = re.sub(r"(?m)^func \(m \*Map\) [A-Z].* \{$", r"\g<0> distlabYield();", sources[file])
        loads = re.findall(r"(?m)^(func \(\w \*\S+\) )(Load\(.*?) distlabYield\(\);(.*\}$|\n(?:.*\n)*?\})", source)
        cost = "" if file in _METHODS else " distlabCharge();"
        sources[file] = source + "".join(f"\n{start}Raw{signature}{cost}{body}\n" for start, signature, body in loads)


def compiler_flags(given: list[str]) -> list[str]:
    """Return the values of ``-gcflags`` with the user's. The last one that matches a package applies to it."""
    standard = [value.partition("=")[2] for value in ["all=", *given] if value.startswith(("all=", "std="))]
    return [*(f"{value} {_NO_INTRINSICS}".strip() for value in ["all=", *given]), f"std={standard[-1]}"]
