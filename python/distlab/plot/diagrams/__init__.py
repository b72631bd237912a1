"""Space-time diagrams: their arrows, the contents of messages, and overlays of causality."""
