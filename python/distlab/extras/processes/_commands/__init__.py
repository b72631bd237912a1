"""The parts of :func:`distlab.run_command`."""
