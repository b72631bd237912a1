"""Generated exercises for the whole course, and sheets of them for a class.

``exercises.py`` has the public interface and the table of kinds. Each other private module draws the problems of one
topic, with the answers to which their typical mistakes lead.
"""
