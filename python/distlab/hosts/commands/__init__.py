"""Commands on hosts: finds and starts them under the tracer, and delivers their events."""

from ... import _moved

_moved.keep_names(__name__)
