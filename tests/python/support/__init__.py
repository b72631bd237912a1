"""Code that several test modules share. pytest puts the parent folder on ``sys.path``."""
