"""The public namespaces of the package."""

NAMESPACES = (
    "",
    "clocks",
    "concurrency",
    "hashing",
    "mapreduce",
    "memory",
    "memory.generators",
    "memory.paging",
    "plot",
    "queueing",
    "specs",
    "widgets",
)
