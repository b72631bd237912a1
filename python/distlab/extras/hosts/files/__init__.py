"""The folder of a host: its initial files, its syncs, and what a crash does to it."""
