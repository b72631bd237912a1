"""The sequence diagram: a run is read into steps, its subject is chosen, laid out on a sheet, and drawn."""
