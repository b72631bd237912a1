"""The techniques with which patches replace functions, methods and classes."""
