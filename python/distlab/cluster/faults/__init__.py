"""Faults: the methods that inject them, fault plans and their shrinking, and fault models."""
