"""MapReduce jobs (Dean and Ghemawat 2004; lecture notes 2.10): definitions, local runs, sample data and hardware."""

from .hardware import OSDI04, OSDI04_GREP, OSDI04_SORT, Hardware
from .job import Job, LocalRun
from .memo import clear_cache, forget
from .samples import published_jobs, sample_text
from .tasks import count, input_file

__all__ = [
    "OSDI04",
    "OSDI04_GREP",
    "OSDI04_SORT",
    "Hardware",
    "Job",
    "LocalRun",
    "clear_cache",
    "count",
    "forget",
    "input_file",
    "published_jobs",
    "sample_text",
]
