"""Reports about sync, sync/atomic and context, and the limits of the race detector."""

import distlab as dl


def test_leaks_name_the_context_and_the_cond_at_the_lines_of_the_program():
    run = dl.Goroutines("""func main() {
        ctx, _ := context.WithCancel(context.Background())
        cond := sync.NewCond(&sync.Mutex{})
        go func() { <-ctx.Done() }()
        go func() { cond.L.Lock(); cond.Wait() }()
        time.Sleep(time.Second)
    }""").run()
    assert sorted((it.line, it.waits, *it.at) for it in run.leaks) == [
        (4, "chan receive", "ctx.Done()"),
        (5, "sync.Cond.Wait", "cond"),
    ]


def test_race_with_an_atomic_method_has_the_lines_of_the_program():
    run = dl.Goroutines("""func main() {
        var hits atomic.Int64
        go func() { hits.Add(1) }()
        time.Sleep(time.Second)
        hits = atomic.Int64{}
    }""").run()
    assert [(it.variable, it.first.line, it.second.line) for it in run.races] == [("hits", 3, 5)]


def test_goroutines_that_were_waited_for_leave_the_race_detector_its_slots():
    run = dl.Goroutines("""package main
    import "sync"
    func main() {
        total := 0
        for range 50 {
            var wg sync.WaitGroup
            for range 100 {
                wg.Go(func() { _ = total })
            }
            wg.Wait()
            total++
        }
    }""").run()
    assert (run.ended, run.races, run.warnings) == ("exit", [], [])
