"""Compatibility with released versions: old names of modules, methods and parameters, and versioned pickles."""
