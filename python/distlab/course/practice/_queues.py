"""Problems on the mean latency of a queue."""

from __future__ import annotations

from random import Random

from ... import queueing
from ...distributions import Constant
from ..questions.answers import Quantity
from ._problem import Problem


def latency(rng: Random, required: str | None = None) -> Problem | None:
    """Ask for the mean latency of servers behind a random balancer, each an M/M/1 or M/D/1 queue, or as required."""
    servers, work_ms, percent = rng.randrange(2, 9), rng.choice((2, 4, 5, 8, 10, 20, 25, 40, 50)), rng.randrange(40, 96)
    rate, remainder = divmod(10 * percent, work_ms)
    if remainder:
        return None
    utilization, work, is_constant = percent / 100, work_ms / 1000, rng.random() < 0.35
    if required:
        is_constant = required == "M/D/1"
    constant_ms = 1000 * float(queueing.mg1(rate, Constant(work)).latency)
    exponential_ms = 1000 * float(queueing.mm1(rate, work).latency)
    answer = constant_ms if is_constant else exponential_ms
    mistakes = {
        "counting only the wait: the latency includes the service time": answer - work_ms,
        "ignoring the wait: random arrivals queue even below full utilization": float(work_ms),
    }
    if is_constant:
        mistakes["using the formula of M/M/1: constant service times halve the wait"] = exponential_ms
    else:
        mistakes["waiting only for the request in service, and not for those in the queue"] = work_ms * (
            1 + utilization
        )
    service = f"exactly {work_ms} ms" if is_constant else f"an exponential time with a mean of {work_ms} ms"
    model, half = ("M/D/1", " / 2") if is_constant else ("M/M/1", "")
    return Problem(
        question=[
            f"Requests arrive as a Poisson process, {rate * servers} per second. A balancer sends each to one of "
            f"{servers} servers, at random.",
            f"Each server has its own unbounded FIFO queue, and serves one request at a time, which takes {service}.",
            "What is the mean latency in ms, from a request's arrival to its completion, in the steady state?",
            "Round to 0.1 ms.",
        ],
        form=Quantity("ms"),
        answer=answer,
        mistakes=mistakes,
        steps=[
            f"Each server is an {model} queue with {rate * servers} / {servers} = {rate} requests per second.",
            f"utilization: u = {rate} * {work:g} = {utilization:g}",
            f"wait: service time * u / (1 - u){half} = {work_ms} * {utilization:g} / {1 - utilization:g}{half} = "
            f"{answer - work_ms:.5g} ms",
            f"latency: wait + service time = {answer - work_ms:.5g} + {work_ms} ms",
        ],
        data={"rate": rate * servers, "servers": servers, "work": work, "model": model},
        siblings=[exponential_ms if is_constant else constant_ms],
    )
