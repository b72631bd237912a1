"""Stories: observes a failed run, and selects the steps that lead to its violation."""
