"""The warning for a result that depends on something that the user did not state."""

from __future__ import annotations

from .base import DistlabError

__all__ = ["AssumptionWarning"]


class AssumptionWarning(DistlabError, RuntimeWarning, UserWarning):
    """A result depends on an assumption that may not be yours. The message names it, and the option that states it.

    It is a ``RuntimeWarning`` and a ``UserWarning``. The result is still returned. To make such calls fail, turn the
    warning into an error: ``warnings.simplefilter("error", dl.AssumptionWarning)``.

    Examples
    --------
    >>> import distlab as dl
    >>> issubclass(dl.AssumptionWarning, RuntimeWarning) and issubclass(dl.AssumptionWarning, UserWarning)
    True
    """

    __module__ = "distlab"
