"""``distlab test``: its flags, the execution of one test or of many, and their output."""
