"""The interface that the clusters of all protocols share: time, network, disks, faults and workloads.

``base.py`` combines the mixins of this folder. ``options.py`` declares the options of all clusters once, and
``workload_options.py`` those of ``workload()``. ``traits.py`` has the record in which a system declares its properties.
``interface.py`` declares the private members that other folders may use.
"""

from .base import Cluster, load
from .traits import Traits
from .workloads.operation import Op

__all__ = ["Cluster", "Op", "Traits", "load"]
