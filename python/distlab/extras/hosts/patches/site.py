"""Installs the patches that only some clusters need: those for private packages and scripts."""

from typing import Any

from ..host import Site
from .process.loggers import separate_loggers
from .process.module_table import separate_modules_for


class PatchedSite(Site):
    """A site that installs these patches as its settings and programs need them."""

    _has_scripts = False

    def __init__(self, *settings: Any) -> None:
        super().__init__(*settings)
        if self.private:
            separate_modules_for(self)

    def prepare_for_scripts(self) -> None:
        if not self._has_scripts:
            self._has_scripts = True
            separate_modules_for(self)
            separate_loggers()
