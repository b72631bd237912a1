"""Records, selects and describes the switches and pauses that may cause a failure."""
