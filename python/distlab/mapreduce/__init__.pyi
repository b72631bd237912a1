# Lists the module of each public name. Type checkers read this file, and so does _lazy.py when a name is first used.
from .hardware import OSDI04 as OSDI04
from .hardware import OSDI04_GREP as OSDI04_GREP
from .hardware import OSDI04_SORT as OSDI04_SORT
from .hardware import Hardware as Hardware
from .job import Job as Job
from .job import LocalRun as LocalRun
from .samples import published_jobs as published_jobs
from .samples import sample_text as sample_text
from .tasks import count as count
from .tasks import input_file as input_file
