"""Plots of any cluster's run: timelines, load, fault plans, histories and counterexamples."""
