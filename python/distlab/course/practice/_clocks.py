"""Problems on clock synchronization: Cristian's algorithm, Berkeley and NTP."""

from __future__ import annotations

from random import Random
from statistics import fmean

from ...systems.timekeeping import clock_offset
from ...systems.timekeeping.ntp import Berkeley, Cristian
from ..questions.answers import Quantity
from ._problem import Problem

SIGN_RULE = "A negative number sets it back."
WRONG_SIGN = "reversing the sign: a clock that is behind needs a positive adjustment"


def cristian(rng: Random) -> Problem:
    """Ask for the adjustment that the best of three requests gives."""
    trips, offset = rng.sample(range(12, 80, 2), 3), rng.randrange(-400, 400)
    sent = [1000 * number + rng.randrange(0, 200, 10) for number in (1, 2, 3)]
    received = [start + trip for start, trip in zip(sent, trips, strict=True)]
    times = [start + rng.randrange(3, trip - 2) + offset for start, trip in zip(sent, trips, strict=True)]
    best, worst = trips.index(min(trips)), trips.index(max(trips))
    estimate = round(float(Cristian.estimate(trips, times).time))
    answer = estimate - received[best]
    return Problem(
        question=[
            "A client asks a time server three times, without changing its own clock. All times are in ms.",
            [
                ("sent (client's clock)", "server's time in the reply", "received (client's clock)"),
                *zip(sent, times, received, strict=True),
            ],
            "It then applies Cristian's algorithm to the request that gives the most accurate estimate.",
            f"How many ms does it add to its clock? {SIGN_RULE}",
        ],
        form=Quantity("ms"),
        answer=answer,
        mistakes={
            "taking the server's time as it is, although the reply took time to arrive": times[best] - received[best],
            "adding the whole round trip, instead of half of it": times[best] - sent[best],
            "using the longest round trip, which has the largest error bound": (
                times[worst] + trips[worst] // 2 - received[worst]
            ),
            WRONG_SIGN: -answer,
        },
        steps=[
            f"The round trips take {', '.join(map(str, trips))} ms. The shortest has the smallest error bound.",
            f"When that reply arrives, the server's time is about {times[best]} + {trips[best]} / 2 = {estimate}.",
            f"The client's clock then shows {received[best]}, so it adds {estimate} - {received[best]} = {answer} ms.",
        ],
        data={"sent": sent, "times": times, "received": received},
    )


def berkeley(rng: Random) -> Problem | None:
    """Ask for the adjustment of one clock, among clocks with an outlier."""
    names = ["master", "A", "B", "C", "D"]
    averaged = [0, *rng.sample(range(-28, 29), 3)]  # seconds ahead of the master
    ahead = averaged.copy()
    ahead.insert(rng.randrange(1, 5), rng.choice((-1, 1)) * rng.randrange(120, 400))
    if sum(averaged) % 12 or sum(ahead) % 5:  # the right and the wrong averages are whole seconds
        return None
    start, asked = rng.randrange(2 * 3600, 11 * 3600, 10), rng.choice(names[1:])
    seconds = {name: start + lead for name, lead in zip(names, ahead, strict=True)}
    times = {name: f"{time // 3600}:{time // 60 % 60:02}:{time % 60:02}" for name, time in seconds.items()}
    result, lead = Berkeley.average(times, gamma=60), seconds[asked] - start
    answer = round(result.adjustments[asked])
    return Problem(
        question=[
            "The master of the Berkeley algorithm reads all clocks at the same instant:",
            [names, list(times.values())],
            "It treats a clock that is more than 60 s from its own as an outlier, but sends each clock an adjustment.",
            f"How many seconds does {asked} add to its clock? {SIGN_RULE}",
        ],
        form=Quantity("s"),
        answer=answer,
        mistakes={
            "including the outlier in the average": round(fmean(ahead)) - lead,
            "leaving the master's own clock out of the average": round(fmean(averaged[1:])) - lead,
            "setting the clock to the master's time, instead of the average": -lead,
            WRONG_SIGN: -answer,
        },
        steps=["Each adjustment is the average, without the outlier, minus the clock's reading.", *result._blocks()],
        data={"times": times, "gamma": 60, "clock": asked},
    )


def ntp(rng: Random) -> Problem:
    """Ask for the offset that the four timestamps of an exchange give."""
    outward, processing, back = (rng.randrange(4, 60, 2) for _ in range(3))
    t1 = rng.randrange(1000, 9000, 10)
    t2 = t1 + outward + rng.randrange(-400, 400)
    t3, t4 = t2 + processing, t1 + outward + processing + back
    offset, delay = (round(value) for value in clock_offset(t1, t2, t3, t4))
    return Problem(
        question=[
            f"An NTP client sends a request at {t1} ms and receives the reply at {t4} ms, by its own clock.",
            f"The server receives the request at {t2} ms and sends the reply at {t3} ms, by the server's clock.",
            f"What is the offset: how many ms should the client add to its clock? {SIGN_RULE}",
        ],
        form=Quantity("ms"),
        answer=offset,
        mistakes={
            "using only the request, whose delay then counts as offset": t2 - t1,
            "not dividing by 2": 2 * offset,
            "counting the server's processing time as network delay": offset + processing // 2,
            "adding T4 - T3 instead of T3 - T4, which gives half the round-trip delay": delay // 2,
            WRONG_SIGN: -offset,
        },
        steps=[
            f"The request gives T2 - T1 = {t2} - {t1} = {t2 - t1} ms: the offset plus its delay.",
            f"The reply gives T3 - T4 = {t3} - {t4} = {t3 - t4} ms: the offset minus its delay.",
            f"NTP assumes equal delays, so the offset is the mean of the two. Its error is at most {delay // 2} ms.",
        ],
        data={"timestamps": (t1, t2, t3, t4)},
    )
