"""Programming assignments: their handouts, the tools that their tests use, and the grader."""
