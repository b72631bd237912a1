"""Records the calls made on a cluster, repeats its run, and writes that run as code."""
