"""The command ``distlab``. ``commands.py`` lists its subcommands, each of which is a module with a ``main``."""
