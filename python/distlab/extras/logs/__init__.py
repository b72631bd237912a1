"""The readers of request logs and CSV files, for ``RequestTrace.read``. ``formats.py`` chooses one."""
