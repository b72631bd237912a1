"""Random histories, and a check of every claim in the reason of a verdict that shares no code with the checkers."""
