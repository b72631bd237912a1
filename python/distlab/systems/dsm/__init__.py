"""Distributed shared memory (lecture notes 2.8; Li and Hudak 1989; Keleher et al. 1994)."""

from .arrays import Array
from .cluster import Dsm, speed_up
from .costs import TREADMARKS, Costs
from .machine import DsmMachine, DsmOp
from .programs import ProgramMachine
from .races import Race
from .run import Run
from .speed import SpeedUp

__all__ = [
    "TREADMARKS",
    "Array",
    "Costs",
    "Dsm",
    "DsmMachine",
    "DsmOp",
    "ProgramMachine",
    "Race",
    "Run",
    "SpeedUp",
    "speed_up",
]
