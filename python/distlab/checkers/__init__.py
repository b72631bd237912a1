"""What a run records, and how to check it: histories, traces, causal order, and verdicts about consistency."""
