"""The course: generated exercises, programming assignments, and questions as textbooks print them.

``practice/`` and ``assignments/`` stand on the whole laboratory. ``questions/`` lies below it, since the checkers and
the memory model read their typed questions with it.
"""
