"""The words of the systems that have no package of their own."""
