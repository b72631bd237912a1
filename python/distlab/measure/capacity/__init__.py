"""``Cluster.capacity()``: ``search`` raises the load, ``loads`` measures each one, and ``result`` presents them."""
