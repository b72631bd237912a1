"""The parts of the pytest plugin, which ``experiments/plugin.py`` imports when a test needs seeds."""
