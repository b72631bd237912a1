"""The readers of request logs and CSV files, for ``RequestTrace.read``. ``formats.py`` chooses one.

A reader splits the lines of ``text.py`` with the parser in ``src/extras/logs``, and gives batches of cells to
``traffic/reading.py``. That finds the meaning of the columns, as it does for a table in memory. No further formats are
planned; ``formatted_log.py`` reads any format string of a proxy.
"""
