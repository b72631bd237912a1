"""Closing a channel on which goroutines are blocked."""

import pytest

import distlab as dl

PANIC = "panic: send on closed channel"


def closing(body, channel="make(chan int)"):
    """Return a program that closes ``c`` while a goroutine is blocked in ``body``."""
    return f"""
func main() {{
    c, other := {channel}, make(chan int)
    var mu sync.Mutex
    mu.Lock()
    go func() {{
        {body}
        fmt.Println("went on")
    }}()
    time.Sleep(time.Second)
    close(c)
    time.Sleep(time.Second)
    close(other)
}}"""


@pytest.mark.parametrize("processors", [1, 2])
@pytest.mark.parametrize(
    "program",
    [
        closing("c <- 1"),
        closing("c <- 1; c <- 2", "make(chan int, 1)"),
        closing("c <- 1; mu.Lock()"),
        closing("select { case c <- 1: case <-other: }"),
        closing("select { case c <- 1: case c <- 2: }"),
    ],
    ids=["unbuffered", "full buffer", "before a lock", "select", "two cases"],
)
def test_a_blocked_sender_panics(program, processors):
    run = dl.Goroutines(program, processors=processors).run()
    assert (run.message, run.output, run.now) == (PANIC, "", 1)


def test_a_blocked_sender_can_recover():
    run = dl.Goroutines(closing("defer func() { fmt.Println(recover()) }(); c <- 1")).run()
    assert (run.message, run.output) == ("", "send on closed channel\n")


@pytest.mark.parametrize("cases", ["case <-c: case <-c:", "case c <- 1: case <-c:"])
def test_a_select_with_several_cases_on_the_channel_receives_once(cases):
    run = dl.Goroutines(closing(f"select {{ {cases} }}; time.Sleep(time.Millisecond)")).run()
    assert (run.message, run.output) == ("", "went on\n")


def test_a_blocked_sender_in_python_panics():
    def main(go):
        channel = go.channel()

        def send():
            yield channel.send(1)
            yield go.print("went on")

        yield go(send)
        yield go.sleep(1)
        yield channel.close()
        yield go.sleep(1)

    run = dl.Goroutines(main).run()
    assert (run.message, run.output) == (PANIC, "")


@pytest.mark.parametrize("body", ["c <- 1", "c <- 1; mu.Lock()", "select { case c <- 1: case <-other: }"])
def test_no_schedule_lets_the_sender_go_on(body):
    found = dl.Goroutines(closing(body).replace("close(other)", "<-other")).explore()
    assert set(found.outcomes) == {("", PANIC)}
    assert found.outcomes["", PANIC].replay().run().message == PANIC


def test_a_run_that_is_saved_between_the_close_and_the_panic_still_panics():
    run = dl.Goroutines(closing("c <- 1"))
    while run.step():
        assert dl.Goroutines.load_from(run.save()).run().message == PANIC
