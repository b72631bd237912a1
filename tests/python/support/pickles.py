"""Access to the saved bytes inside a pickle."""


def body(value):
    """Return the native module's serialized bytes from the pickled form of ``value``."""
    reduced = value.__reduce_ex__(4)
    found = [it for part in reduced if part for it in (part if isinstance(part, tuple) else (part,))]
    return next(it for it in found if isinstance(it, bytes) and it.startswith(b"distlab save "))
