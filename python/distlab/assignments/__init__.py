"""The public name by which the tests of an assignment import their tools. The rest is in ``course/assignments/``."""
