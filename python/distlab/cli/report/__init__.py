"""Self-contained HTML reports of bounded size, which need no server and no optional dependency.

``run`` and ``verdicts`` assemble them from the parts in this folder, and from those in ``widgets/_pages``.
"""

from __future__ import annotations

from .run import write_test_report
from .verdicts import write_check_report

__all__ = ["write_check_report", "write_test_report"]
