"""Programming assignments: their handouts and the grader. Their tests import ``distlab.assignments.testing``."""
