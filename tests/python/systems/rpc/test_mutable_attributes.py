"""Detection of the attributes that methods may assign, with the same answers in every version of Python."""

import textwrap

import pytest

import distlab as dl

MODULE = """
import contextlib, dataclasses, functools, json, logging, types
import numpy as np
import distlab as dl

def bump(service): service.tax += 1
def show(service): return service.tax
def traced(method):
    @functools.wraps(method)
    def wrapper(*args): return method(*args)
    return wrapper
def bumping(method):
    @functools.wraps(method)
    def wrapper(self):
        self.tax += 1
        return method(self)
    return wrapper
class Helper:
    def bump(self, service): service.tax += 1
@dataclasses.dataclass(frozen=True)
class Bill:
    tax: int
helpers = types.ModuleType("helpers")
helpers.bump = bump
TABLE, BOUND, LOG = {{"bump": bump}}, functools.partial(bump), logging.getLogger("shop")

class Stock(dl.Service):
    def price(self): return 3

class Shop(dl.Service):
    tax = 2
    def quote(self): return self.tax * (yield self.call("Stock.price"))
{more}
"""

READS = [
    "pass",
    "tax: int = 2",
    "def other(self, n: int = 1) -> int:\n  kind = dl.Service\n  return isinstance(self, kind)",
    "def other(self, a): return a, self, [it for it in (a, self)], (lambda: self.tax)()",
    "def other(self): return show(self), Bill(self.tax), f'{self}'",
    "def other(self): LOG.info(json.dumps(np.mean([self.tax])))",
    "def other(self): self.count = self.tax",
    "def other(self):\n  if False: [bump(self) for _ in vars(self)]",
    "def __init__(self): self.tax = 2",
    "@traced\ndef other(self): return self.tax",
]

ASSIGNS = [
    "def other(self): self.tax += 1",
    "def other(self): del self.tax",
    "def other(self, a): a, self.tax = self, a",
    "def other(self):\n  for self.tax in (1, 2): pass",
    "def other(self):\n  with contextlib.nullcontext() as self.tax: pass",
    "def other(self):\n  def inner(): self.tax = 1\n  inner()",
    "def other(self): setattr(self, 'tax', 1)",
    "def other(self): vars(self).update(tax=1)",
    "def other(self): [bump(it) for it in [self]]",
    "def other(self): helpers.bump(self)",
    "def other(self): Helper().bump(self)",
    "def other(self): TABLE['bump'](self)",
    "def other(self): BOUND(self)",
    "def other(self, change=bump): change(self)",
    "@staticmethod\ndef _change(service): service.tax = 1",
    "@traced\ndef other(self): self.tax = 1",
    "@functools.cache\ndef _other(self): self.tax = 1",
    "@bumping\ndef other(self): pass",
]


def latencies(more):
    """Return the latencies of three concurrent calls in milliseconds, if the service has this further member."""
    module = {"__name__": __name__}
    exec(MODULE.format(more=textwrap.indent(more, "    ")), module)  # the classes have no source file
    rpc = dl.Rpc([module["Shop"](), module["Stock"]()], 3, latency="10ms")
    calls = [rpc.client(name).call("Shop.quote") for name in rpc.clients]
    rpc.run()
    assert [it.result for it in calls] == [6] * 3
    return [round(it.latency * 1000) for it in calls]


@pytest.mark.parametrize("more", READS)
def test_methods_that_read_a_constant_run_concurrently(more):
    assert latencies(more) == [40, 40, 40]


@pytest.mark.parametrize("more", ASSIGNS)
def test_methods_that_read_an_attribute_that_may_change_wait_for_each_other(more):
    assert latencies(more) == [40, 60, 80]
