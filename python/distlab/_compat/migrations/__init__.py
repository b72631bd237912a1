"""Upgrades the data that earlier versions have stored, when it is opened. No other Python code knows those versions."""
