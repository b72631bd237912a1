"""Reads questions as textbooks print them and answers as students type them, for the solvers of every topic."""
