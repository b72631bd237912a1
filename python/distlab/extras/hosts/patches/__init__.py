"""Makes the standard library act on the current host. Each module replaces one part, and says what it replaces.

The patches are installed when the first ``Hosts`` is created, and stay. Each of them first tests whether the calling
thread is running a host, and otherwise calls the original, so code outside of hosts sees no change.
"""

from .installation import install
from .process.loggers import separate_loggers
from .process.module_table import separate_modules_for

__all__ = ["install", "separate_loggers", "separate_modules_for"]
