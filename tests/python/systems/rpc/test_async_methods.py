"""Service methods must not be ``async def``, because a simulation has no event loop to run them."""

import functools

import pytest

import distlab as dl


def logged(method):
    @functools.wraps(method)
    def wrapper(self):
        return method(self)

    return wrapper


class Coroutine(dl.Service):
    async def get(self):
        return 1


class AsyncGenerator(dl.Service):
    async def get(self):
        yield 1


class Inherited(Coroutine):
    def put(self):
        return 1


class Static(dl.Service):
    @staticmethod
    async def get():
        return 1


class Decorated(dl.Service):
    @logged
    async def get(self):
        return 1


class Indirect(dl.Service):
    def get(self):
        return self._load()

    async def _load(self):
        return 1


@pytest.mark.parametrize("service", [Coroutine, AsyncGenerator, Inherited, Static, Decorated])
def test_async_method_is_refused(service):
    with pytest.raises(
        dl.ParameterTypeError, match=rf"services.*{service.__name__}\.get .*async def.*yield self\.call"
    ):
        dl.Rpc({"store": service()})


def test_call_that_returns_a_coroutine_fails_with_the_reason():
    rpc = dl.Rpc(Indirect())
    call = rpc.client("ann").call("Indirect.get")
    rpc.run_until(call)
    assert call.status == "fail" and "async def" in call.error
